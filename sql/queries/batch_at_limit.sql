-- A row if job $1 has open rows, and each waits for a budget whose period never ends,
-- or that cannot count it.
-- is_own: one waits for its --max-spend.
-- A row that has waited since 0.6.0 or earlier has only its detail.
SELECT bool_or(b.name = payonce.batch_limit_name($1)) AS is_own
  FROM payonce.generation_task t
  LEFT JOIN payonce.budget b ON (b.per = 'ever' OR t.wait_cause <> 'limit')
   AND t.submit_started_at IS NULL
   AND NOT EXISTS (SELECT FROM payonce.wakeup w WHERE payonce.awaits_wakeup(t, w))
   AND t.reason = 'budget' AND coalesce(t.wait_budget = b.name,
	starts_with(t.detail, 'budget ' || b.name)
	AND substr(t.detail, length(b.name) + 8) ~ '^(:| of | cannot | limits )')
 WHERE t.job_id = $1 AND t.status IN ('PENDING', 'RUNNING', 'SUBMITTED')
HAVING bool_and(b.name IS NOT NULL)
