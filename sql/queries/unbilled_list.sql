-- The attempts that have neither a bill nor an entered amount, and can be corrected; the largest
-- amount comes first.  $1 to $5 are the kind, the provider, the reason of the parking, the earliest
-- time of sending, and the job.  $6 and $7 are the first and the last day.
SELECT c.task_id AS id, c.attempt, c.kind, c.provider, c.model, c.customer, c.reason, c.cost,
       c.currency, to_char(c.at, 'YYYY-MM-DD HH24:MI:SS TZ') AS sent, c.day,
       NULL AS text_only, payonce.form_word(c.task_id, c.attempt)
  FROM (SELECT DISTINCT t.id
	  FROM payonce.past_attempt p,
	       -- A decision about a vendor batch is one about its rows.
	       unnest(p.task_id || (SELECT b.tasks FROM payonce.vendor_batch b
		WHERE b.carrier = p.task_id)) t(id)
	 WHERE p.action IN ('requeue', 'failed', 'succeeded', 'receipt') AND p.cost_actual IS NULL
	   AND ($4::text IS NULL OR p.submit_started_at >= (SELECT payonce.time_of($4)))
	   AND ($6::date IS NULL OR p.submit_started_at >= $6::timestamp AT TIME ZONE 'UTC')
	   AND ($7::date IS NULL OR p.submit_started_at < ($7 + 1)::timestamp AT TIME ZONE 'UTC')) d,
       LATERAL (SELECT * FROM payonce.correctable_cost o WHERE o.task_id = d.id OFFSET 0) c
 WHERE NOT c.is_entered
   AND ($1::text IS NULL OR c.kind = $1)
   AND ($2::text IS NULL OR c.provider = $2)
   AND ($3::text IS NULL OR c.reason = $3)
   AND ($4 IS NULL OR c.at >= (SELECT payonce.time_of($4)))
   AND ($5::bigint IS NULL OR c.job_id = $5)
   AND c.day BETWEEN coalesce($6, '-infinity') AND coalesce($7, 'infinity')
 ORDER BY c.cost DESC, c.task_id, c.attempt
