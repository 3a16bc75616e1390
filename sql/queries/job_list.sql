-- Page $1 of the jobs, with one row more.  A batch with unusable answers is no success.
SELECT j.id,
       coalesce(r.client, j.out_path, substring(j.dedupe_key FROM '^batch (.+)'),
	   j.dedupe_key) AS dedupe_key,
       to_char(j.created_at AT TIME ZONE 'UTC', 'YYYY-MM-DD HH24:MI') AS created,
       (SELECT left(string_agg(DISTINCT t.customer, ', '), 200)
	  FROM payonce.generation_task t WHERE t.job_id = j.id) AS customer, c.*,
       c.status = 'RUNNING' AND EXISTS (
	   SELECT FROM payonce.stopped_job s WHERE s.job_id = j.id) AS is_stopped
  FROM (SELECT *
	  FROM payonce.job
	 ORDER BY id DESC
	 LIMIT 31 OFFSET 30 * ($1::bigint - 1)) j
 CROSS JOIN LATERAL (
	SELECT count(*) FILTER (WHERE is_counted) AS total,
	       nullif(payonce.combined_status(array_agg(DISTINCT effective_status)),
		   CASE WHEN count(fault) > 0 THEN 'SUCCEEDED' END) AS status,
	       count(*) FILTER (WHERE status = 'SUCCEEDED' AND fault IS NULL AND is_counted) AS done,
	       concat_ws(', ',
		   nullif(count(*) FILTER (WHERE status = 'FAILED' AND is_counted), 0) || ' failed',
		   nullif(count(fault), 0) || ' unusable') AS failed
	  FROM payonce.job_task
	 WHERE job_id = j.id) c
  LEFT JOIN payonce.run r ON r.job_id = j.id
 ORDER BY j.id DESC
