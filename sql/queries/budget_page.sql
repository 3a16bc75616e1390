-- The hard limits on the Money page: all of the service's own, and then 20 each of customers and of
-- runs and batches, of which "total" has the whole number.  $1 keeps only the customers whose names
-- contain it.  The most used come first, but runs and batches that have no request in flight come
-- last, the newest first.
WITH scoped AS (
	SELECT s, name, customer, currency, per, hard, "left", turns_at,
	       least(1000, 1000 * (hard - "left") / nullif(hard, 0))::int AS used,
	       CASE WHEN name IN (SELECT o.name FROM payonce.budget o
		    WHERE o.by_host IN ('payonce run', 'payonce batch')) THEN 'job'
		   WHEN customer IS NOT NULL THEN 'customer'
		   ELSE 'service' END AS scope,
	       CASE WHEN job_id NOT IN (SELECT coalesce(t.job_id, 0) FROM payonce.generation_task t
		    WHERE t.status IN ('RUNNING', 'SUBMITTED')) THEN job_id END AS idle_job
	  FROM payonce.budget_status s
	 WHERE hard IS NOT NULL AND ($1::text IS NULL OR customer IS NULL
	    OR payonce.name_contains(customer, (SELECT payonce.search_form($1))))),
ranked AS (
	SELECT *, count(*) OVER (PARTITION BY scope) AS total, row_number() OVER (PARTITION BY scope
		   ORDER BY idle_job DESC NULLS FIRST, used DESC, name, customer COLLATE "C") AS rank
	  FROM scoped)
SELECT name, customer, strpos(name, ':' || customer) > 0 AS has_customer_in_name, scope, total, rank,
       currency, per, hard, a.*, "left", used,
       to_char(turns_at AT TIME ZONE 'UTC', 'YYYY-MM-DD HH24:MI') AS turns
  FROM (SELECT * FROM ranked WHERE scope = 'service' OR rank <= 20 OFFSET 0) b,
       payonce.budget_amounts(b.s) a
 ORDER BY array_position('{service,customer,job}', scope), rank
