-- Cancels the attempts $2 of the tasks $1, as shown after changes at $3, for the person $4.  A task
-- has a note where more must be said.
SELECT c.task_id, c.answer IN ('canceled', 'requested', 'parked') AS is_new,
       c.answer = 'repeated' AS is_repeat,
       CASE c.answer
       WHEN 'ended' THEN 'it has already ended'
       WHEN 'too_late' THEN 'it is too late to cancel'
       WHEN 'changed' THEN coalesce((
	   SELECT min((payonce.change_since(s.id, s.attempt, s.seen)).change)
	     FROM unnest($1::bigint[], $2::int[], $3::bigint[]) s(id, attempt, seen)
	    WHERE s.id = c.task_id), 'it is no longer at the attempt that was shown')
       WHEN 'parked' THEN 'it stays parked, since it may have been billed, but it is not '
	   'bought again automatically'
       WHEN 'repeated' THEN coalesce((
	   SELECT format('%s already canceled it at %s UTC', e.actor,
		  to_char(e.at AT TIME ZONE 'UTC', 'YYYY-MM-DD HH24:MI:SS'))
	     FROM payonce.task_event e
	    WHERE e.task_id = c.task_id AND e.reason IN ('canceled', 'cancel_requested')
	      AND e.attempt = (SELECT t.attempt FROM payonce.generation_task t WHERE t.id = c.task_id)
	    ORDER BY e.id LIMIT 1), 'it is already canceled')
       END AS why
  FROM payonce.cancel_shown($1::bigint[], $2::int[], $3::bigint[], $4) c
 ORDER BY c.task_id
