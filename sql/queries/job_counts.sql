-- The tasks of job $1, counted by state.  A step and its fallback count once.
SELECT count(*) AS total, count(fault) AS unusable,
       count(*) FILTER (WHERE status = 'SUCCEEDED' AND fault IS NULL) AS done,
       count(*) FILTER (WHERE status = 'FAILED') AS failed,
       count(*) FILTER (WHERE status = 'CANCELED') AS canceled,
       count(*) FILTER (WHERE status = 'OUTCOME_UNKNOWN'
	   AND NOT payonce.awaits_resend(task_id)
	   AND NOT payonce.is_rechecking(task_id)) AS parked,
       count(*) FILTER (WHERE status = 'WAITING') AS waiting,
       count(*) FILTER (WHERE status IN ('RUNNING', 'SUBMITTED')
	   OR status = 'OUTCOME_UNKNOWN' AND payonce.is_rechecking(task_id)) AS in_flight
  FROM payonce.job_task
 WHERE job_id = $1 AND is_counted
