-- The parked tasks of job $1; the first row also has the totals.  A task that
-- was adopted once and has parked again is bought.  The rows of a vendor batch
-- are only counted, and their carrier is resolved.
WITH parked AS (
	SELECT t.id, b.carrier
	  FROM payonce.job_task j
	  JOIN payonce.generation_task t ON t.id = j.task_id
	  LEFT JOIN payonce.vendor_batch b ON t.reason = 'batch_parked'
	   AND b.own_id = left(t.own_id, 36) AND b.is_open
	 WHERE j.job_id = $1 AND j.status = 'OUTCOME_UNKNOWN'),
r AS (
	SELECT x.id AS row_id, t.id, t.attempt, t.provider,
	       t.reason <> 'batch_parked' AND
	       num_nonnulls(t.remote_request_id, t.result) > 0 AND NOT EXISTS (
		SELECT FROM payonce.past_attempt p
		 WHERE p.task_id = t.id AND p.attempt = t.attempt
		   AND p.action = 'adopt') AS is_free
	  FROM parked x
	  JOIN payonce.generation_task t ON t.id = coalesce(x.carrier, x.id))
SELECT *
  FROM (SELECT DISTINCT id, attempt, provider, is_free FROM r) s
  LEFT JOIN (
	SELECT min(id) AS id, array_agg(id) FILTER (WHERE id = row_id) AS ids,
	       count(*) FILTER (WHERE is_free) AS free,
	       array_agg(row_id) FILTER (WHERE NOT is_free) AS paid
	  FROM r) first USING (id)
 ORDER BY id
