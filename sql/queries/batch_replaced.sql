-- The rows of job $1 that have a result, but none from the ended model $2 or its successor $3.
SELECT FROM payonce.batch_task b
  JOIN payonce.generation_task t ON t.id = b.task_id
 WHERE b.job_id = $1 AND t.status = 'SUCCEEDED'
 GROUP BY coalesce(b.row_id, t.id)
HAVING NOT bool_or(t.model IN ($2, $3))
