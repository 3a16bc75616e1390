-- A job's recent rate, and what limits it (common/task/bottleneck.h).  The pace
-- changes, so the last 20 seconds count if they have enough rows.
WITH t AS (
	SELECT finished_at FROM payonce.generation_task
	 WHERE job_id = $1 AND status = 'SUCCEEDED' AND finished_at > now() - interval '10 min'
	 ORDER BY 1 DESC LIMIT 2000)
SELECT count(*) AS recent,
       (1000 * extract(epoch FROM now() - min(finished_at)))::bigint AS recent_ms,
       (SELECT coalesce(payonce.recent_bottleneck(k),
		   CASE WHEN k.per_minute IS NULL THEN 1 ELSE 2 END)
	  FROM payonce.kind k
	 WHERE k.kind = (SELECT kind FROM payonce.generation_task
			  WHERE job_id = $1 AND status = 'PENDING' AND due LIMIT 1)) AS bottleneck
  FROM (SELECT *, row_number() OVER (ORDER BY finished_at DESC) FROM t) r
 WHERE row_number <= 64 OR finished_at > now() - interval '20 s'
