-- The tasks that wait for a budget, by kind and cause, with the explanation of the oldest.
SELECT g.kind, g.reason, g.tasks, g.task, coalesce(t.detail, g.reason) AS detail
  FROM (SELECT kind, reason, count(*) AS tasks, min(id) AS task
	  FROM payonce.generation_task
	 WHERE coalesce(reason, '') = ANY ('{budget,reserved}') AND finished_at IS NULL
	   AND status = 'PENDING' AND NOT due
	 GROUP BY kind, reason, wait_cause) g
  JOIN payonce.generation_task t ON t.id = g.task
 ORDER BY g.kind, g.task
