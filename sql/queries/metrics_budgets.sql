-- What each budget has used.  A budget for each customer reports at most 20 of those who
-- have had an alert.  A run's limit is left out once the run has been inactive for a day.
SELECT b.name AS budget, s.customer, b.currency, s.spent + s.reserved AS budget_used,
       coalesce(b.hard, b.soft) AS budget_limit
  FROM payonce.budget b JOIN payonce.budget_use s USING (name)
 WHERE b.customer IS DISTINCT FROM '*' AND (b.by_host <> 'payonce run' OR b.job_id IN (
	SELECT a.job_id FROM payonce.run_attempt a WHERE a.began_at > now() - interval '1 day'
	UNION
	SELECT t.job_id FROM payonce.generation_task t WHERE t.status IN ('RUNNING', 'SUBMITTED')
	UNION
	SELECT t.job_id FROM payonce.generation_task t JOIN payonce.budget r USING (job_id)
	 WHERE t.id BETWEEN (SELECT payonce.id_at(now() - interval '1 day')) AND 9223372036854775807
	   AND t.created_at > now() - interval '1 day'))
UNION ALL
SELECT b.name, c.customer, b.currency, u.spent + u.reserved, coalesce(b.hard, b.soft)
  FROM payonce.budget b,
       LATERAL (SELECT DISTINCT a.customer FROM payonce.alert a
	 WHERE a.budget = b.name AND a.since = payonce.period_start(b.per) ORDER BY 1 LIMIT 20) c,
       payonce.budget_used(b, c.customer) u
 WHERE b.customer = '*'
 ORDER BY 1, 2
