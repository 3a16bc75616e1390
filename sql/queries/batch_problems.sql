-- The first rows of job $1 that failed, are parked or have an unusable answer.
-- is_explained: the closing advice covers its error.  It only counts the rows that a content
-- filter refused before $2, the time of this start.
SELECT j.*, coalesce(j.detail, payonce.error_text(t), t.reason) AS why,
       j.fault IS NULL AND j.detail IS NULL AND NOT payonce.awaits_resend(t.id)
       AND (t.finished_at < nullif($2, '')::timestamptz
	   AND payonce.task_cause(t) = 'moderated') IS NOT TRUE AS is_explained
  FROM payonce.job_task j
  JOIN payonce.generation_task t ON t.id = j.task_id
 WHERE j.job_id = $1
   AND (j.status IN ('FAILED', 'OUTCOME_UNKNOWN') OR j.fault IS NOT NULL)
 ORDER BY j.fault NULLS FIRST, j.status, j.line
 LIMIT 10
