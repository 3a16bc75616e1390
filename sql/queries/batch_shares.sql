-- A row if job $1 waits for money in a budget of the runs' settings.
-- A row that has waited since 0.6.0 or earlier has only its detail.
SELECT FROM payonce.budget b, payonce.generation_task t
 WHERE b.job_id IS NULL AND b.by_host <> '' AND payonce.guest_of(b.by_host) IS NULL
   AND t.job_id = $1 AND t.finished_at IS NULL AND t.reason IN ('budget', 'reserved')
   AND coalesce(t.wait_budget = b.name AND t.wait_cause = 'limit' AND b.customer IS NULL,
	starts_with(t.detail, 'budget ' || b.name || ':'))
 LIMIT 1
