-- The first few tasks that task $1 still waits for, or for which it was canceled.  A pair is one.
SELECT t.id, t.step, t.status, t.reason, count(*) OVER () AS total
  FROM payonce.task_dep d JOIN payonce.generation_task t ON t.id = d.parent
 WHERE d.child = $1 AND payonce.is_counted_step(t) AND t.status <> 'SUCCEEDED'
   AND (payonce.effective_status(t) <> 'SUCCEEDED'
    OR payonce.effective_status(payonce.fallback_of(t)) = 'FAILED')
 ORDER BY payonce.status_rank(t.status), d.ord
 LIMIT 3
