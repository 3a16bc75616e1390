-- What needs a person, alarms first, with the age of each finding in seconds.  The console also
-- gets the job of its task, and the hold that it is about.
SELECT f.*, CASE WHEN f.since IS NOT NULL
	THEN greatest(0, floor(extract(epoch FROM now() - f.since)))::bigint END AS age_s,
       NULL AS text_only, (SELECT t.job_id FROM payonce.generation_task t WHERE t.id = f.task), h.*
  FROM payonce.findings() f
  LEFT JOIN LATERAL (
	SELECT payonce.hold_word(o.kind), o.reason AS hold_reason,
	       payonce.needs_release(o) AS hold_needs_release
	  FROM payonce.kind_hold o WHERE f.finding = 'held' AND o.kind = f.subject OFFSET 0) h ON true
