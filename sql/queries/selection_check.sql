-- Which of the tasks $1, shown at the attempts $2, are still open to the console's action $3.
-- The first row has their ids.  The other tasks have a reason, which is a decision if is_repeat.
WITH s AS (
	SELECT s.id, s.attempt, t.status, t.attempt AS current_attempt, t.finished_at,
	       coalesce(CASE $3 WHEN 'cancel' THEN payonce.continues_attempt(s.id, s.attempt, t.attempt)
		       AND t.finished_at IS NULL
		   ELSE t.attempt = s.attempt AND ($3 = 'retry' OR t.status = 'OUTCOME_UNKNOWN'
		       OR $3 = 'found' AND payonce.has_unconfirmed_id(t)) END,
		   false) AS is_open
	  FROM unnest($1::bigint[], $2::int[]) s(id, attempt)
	  LEFT JOIN payonce.generation_task t USING (id))
SELECT NULL AS id, array_agg(DISTINCT id) AS ids, NULL AS is_repeat, NULL AS why
  FROM s WHERE is_open
UNION ALL
SELECT s.id, NULL, e.at IS NOT NULL, CASE
       WHEN s.status IS NULL THEN 'there is no such task'
       WHEN $3 = 'cancel' AND s.finished_at IS NOT NULL THEN 'it has already ended'
       WHEN e.at IS NOT NULL THEN format('%s already %s at %s UTC', e.actor, CASE e.reason
	   WHEN 'resolved_requeue' THEN 'sent it again'
	   WHEN 'resolved_adopt' THEN 'asked the provider for it'
	   WHEN 'resolved_failed' THEN 'gave it up'
	   ELSE 'took its result' END, to_char(e.at AT TIME ZONE 'UTC', 'YYYY-MM-DD HH24:MI:SS'))
       WHEN s.current_attempt <> s.attempt THEN
	   format('attempt %s was shown, and it is now at attempt %s', s.attempt, s.current_attempt)
       ELSE 'it is not parked' END
  FROM s LEFT JOIN LATERAL (
	SELECT * FROM payonce.task_event e
	 WHERE e.task_id = s.id AND e.attempt = s.attempt AND starts_with(e.reason, 'resolved_')
	 ORDER BY e.id DESC LIMIT 1) e ON true
 WHERE NOT s.is_open
 ORDER BY id NULLS FIRST
