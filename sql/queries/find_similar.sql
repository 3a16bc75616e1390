-- Up to 21 customers whose names contain the text $1, and with $2 up to ten keys that contain it,
-- of the newest 3000 tasks.  The keys that payonce gives to steps, rows and calls are left out.
WITH newest AS MATERIALIZED (
	SELECT dedupe_key, job_id, step FROM payonce.generation_task
	 WHERE $2::boolean ORDER BY id DESC LIMIT 3000)
SELECT name, true AS is_customer FROM payonce.customers_containing($1, 21) name
UNION ALL
(SELECT DISTINCT name, false FROM (
	SELECT dedupe_key FROM newest WHERE step IS NULL
	UNION ALL
	SELECT dedupe_key FROM payonce.job WHERE id = ANY (ARRAY(SELECT job_id FROM newest))) n(name)
  WHERE strpos(lower(name), lower(btrim($1))) > 0 AND name !~ '^(batch|payonce-run) ' LIMIT 10)
ORDER BY is_customer DESC, name
