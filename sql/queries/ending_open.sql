-- The responses and jobs of job $1 that a command waits for before its container ends.
-- Tasks after $2, which may be NULL, are those of another attempt of the same run.  A task that
-- is not yet marked may be sent at any moment, unless its job is stopped.
SELECT count(*) FILTER (WHERE q.id IS NULL AND (t.status = 'RUNNING' OR t.result IS NOT NULL))
	AS requests,
    count(*) FILTER (WHERE t.status = 'SUBMITTED' AND t.result IS NULL) AS jobs,
    count(*) FILTER (WHERE NOT q.is_blocked) AS queued,
    count(*) FILTER (WHERE t.submit_started_at IS NULL) AS unsent,
    coalesce($2::bigint, max(t.id)) AS last,
    min(coalesce(t.last_error, CASE WHEN payonce.is_unreached(t.reason) THEN t.detail END)) AS error,
    payonce.uncollected_advice(count(*) FILTER (WHERE t.status = 'SUBMITTED'),
	min(payonce.collect_by(t))) AS advice
  FROM payonce.generation_task t LEFT JOIN payonce.queued_jobs($1) q USING (id),
       payonce.stopped_work() s
 WHERE t.job_id = $1 AND (t.status IN ('RUNNING', 'SUBMITTED') OR q.id IS NOT NULL)
   AND (t.id <= $2::bigint) IS NOT FALSE
   AND NOT payonce.is_stopped(t, s) AND NOT payonce.is_batch_row(t)
   AND payonce.refuses_key(t.last_error) IS NOT TRUE
   AND t.kind IN (SELECT jsonb_object_keys(h.kinds) FROM payonce.host h
	WHERE h.owner IN (SELECT payonce.host_of(unnest(payonce.live_hosts()))))
   AND (t.submit_started_at IS NOT NULL OR (t.job_id = ANY (s.jobs)) IS NOT TRUE)
   -- A queue does not advance behind a job whose key is refused.
   AND (q.id IS NULL OR NOT EXISTS (SELECT FROM payonce.generation_task o
	WHERE o.status = 'SUBMITTED' AND o.job_id = $1 AND payonce.refuses_key(o.last_error)))
