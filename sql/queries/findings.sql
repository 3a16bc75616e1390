-- What needs a person, alarms first, with the age of each finding in seconds.
SELECT f.*, CASE WHEN f.since IS NOT NULL
	THEN greatest(0, floor(extract(epoch FROM now() - f.since)))::bigint END AS age_s,
       NULL AS text_only, CASE f.finding WHEN 'held' THEN payonce.hold_word(f.subject) END AS hold_word
  FROM payonce.findings() f
