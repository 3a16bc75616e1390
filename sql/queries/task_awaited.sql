-- The first few tasks that task $1 still waits for.
SELECT t.id, t.step, t.status, t.reason, count(*) OVER () AS total
  FROM payonce.task_dep d JOIN payonce.generation_task t ON t.id = d.parent
 WHERE d.child = $1 AND payonce.effective_status(t) <> 'SUCCEEDED'
 ORDER BY payonce.status_rank(t.status), d.ord
 LIMIT 3
