-- Retries the attempts $2 of the tasks $1 for the person $3, with the note $4.
SELECT r.task_id, r.is_new, NOT r.is_new AND r.refusal IS NULL AS is_repeat,
       CASE WHEN NOT r.is_new THEN coalesce(r.refusal, concat('already retried as #', r.retry_id, (
	   SELECT ' by ' || e.actor FROM payonce.task_event e
	    WHERE e.task_id = r.retry_id ORDER BY e.id LIMIT 1))) END AS why
  FROM payonce.retry_shown($1::bigint[], $2::int[], $3, $4) r
