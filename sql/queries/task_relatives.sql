-- The retry of task $1, the task that it retries, the other task of its pair, and those that it
-- depends on, unfinished first.
WITH own AS (SELECT t FROM payonce.generation_task t WHERE t.id = $1)
SELECT r.how, t.id, t.step, t.status, t.reason, payonce.fell_back_to(t), count(*) OVER () AS total
  FROM (SELECT 1, 'Retried as', (t).retried_as FROM own
	UNION ALL
	SELECT 2, 'Retry of', id FROM payonce.generation_task WHERE retried_as = $1
	UNION ALL
	SELECT 3, 'Fallback', (payonce.fallback_of(t)).id FROM own
	UNION ALL
	SELECT CASE WHEN f.is_first THEN 3 ELSE 4 END,
	       CASE WHEN f.is_first THEN 'Fallback for' ELSE 'Depends on' END, p.id
	  FROM own, payonce.task_dep d JOIN payonce.generation_task p ON p.id = d.parent,
	       LATERAL (SELECT p.step = (own.t).fallback_for) f(is_first)
	 WHERE d.child = $1) r(n, how, id)
  JOIN payonce.generation_task t USING (id)
 ORDER BY r.n, t.status = 'SUCCEEDED', t.id
 LIMIT 20
