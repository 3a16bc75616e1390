-- The latest decisions about parked tasks, and corrections of their amounts.  Those that one
-- person made in one minute with one note are one row.  $1 is a page of 50, with one row more.
-- Page 0 is Home's: it has 8, and reads only the newest rows.
-- form_words names the attempts of a row that has entered amounts, for their correction.
-- A correction's note is stored only in its event, after the first "; " (resolve.sql).
SELECT s.*, (SELECT string_agg(payonce.form_word(a.task, a.attempt), ' ')
	FROM unnest(s.entered_tasks, s.entered_attempts) a(task, attempt)) AS form_words FROM (
SELECT action, actor, note, count(DISTINCT task_id) AS tasks, min(task_id) AS task,
       array_to_string((array_agg(DISTINCT task_id ORDER BY task_id))[2:], ' ') AS others,
       sum(cost) AS cost, currency, max(at) AS at,
       array_agg(task_id) FILTER (WHERE num_nulls(cost, attempt) = 0) AS entered_tasks,
       array_agg(attempt) FILTER (WHERE num_nulls(cost, attempt) = 0) AS entered_attempts,
       to_char(max(at) AT TIME ZONE 'UTC', 'YYYY-MM-DD HH24:MI') AS time
  FROM (SELECT action, superseded_by, note, task_id, attempt, cost_entered, currency, superseded_at
	  FROM (SELECT * FROM payonce.past_attempt ORDER BY id DESC
		LIMIT CASE WHEN $1::bigint = 0 THEN 2000 END) p
	 WHERE action IN ('adopt', 'unadopt', 'requeue', 'failed', 'succeeded')
	UNION ALL
	SELECT 'correct', actor, (
		SELECT substring(e.detail FROM '; (.*)') FROM payonce.task_event e
		 WHERE e.task_id = c.task_id AND e.reason = 'cost_corrected' AND e.at >= c.at
		 ORDER BY e.id LIMIT 1), task_id, NULL, billed, currency, at
	  FROM (SELECT * FROM payonce.cost_correction ORDER BY id DESC
		LIMIT CASE WHEN $1 = 0 THEN 200 END) c
	 WHERE source = 'resolve') d(action, actor, note, task_id, attempt, cost, currency, at)
 GROUP BY action, actor, note, currency, date_trunc('minute', at)
 ORDER BY max(at) DESC, task
 LIMIT CASE WHEN $1 = 0 THEN 8 ELSE 51 END OFFSET 50 * greatest($1 - 1, 0)) s
 ORDER BY s.at DESC, s.task
