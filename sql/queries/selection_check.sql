-- Which of the tasks $1, shown at the attempts $2 after changes at $3, are still open to the
-- console's action $4.  The first row has their ids.  The other tasks have a reason.
WITH s AS (
	SELECT s.id, s.attempt, t.status, t.attempt AS current_attempt, t.finished_at, c.change,
	       coalesce(CASE $4
		   WHEN 'retry' THEN t.attempt = s.attempt
		   WHEN 'cancel' THEN c.change IS NULL AND t.finished_at IS NULL
		       AND payonce.continues_attempt(s.id, s.attempt, t.attempt)
		   ELSE c.change IS NULL AND t.attempt = s.attempt AND (t.status = 'OUTCOME_UNKNOWN'
		       OR $4 = 'found' AND payonce.has_unconfirmed_id(t)) END,
		   false) AS is_open
	  FROM unnest($1::bigint[], $2::int[], $3::bigint[]) s(id, attempt, seen)
	  LEFT JOIN payonce.generation_task t USING (id),
	       payonce.change_since(s.id, s.attempt, s.seen) c)
SELECT NULL AS id, array_agg(DISTINCT id) AS ids, NULL AS why
  FROM s WHERE is_open
UNION ALL
SELECT s.id, NULL, CASE
       WHEN s.status IS NULL THEN 'there is no such task'
       WHEN $4 = 'cancel' AND s.finished_at IS NOT NULL THEN 'it has already ended'
       WHEN s.change IS NOT NULL THEN s.change
       WHEN s.current_attempt <> s.attempt THEN
	   format('attempt %s was shown, and it is now at attempt %s', s.attempt, s.current_attempt)
       ELSE 'it is not parked' END
  FROM s
 WHERE NOT s.is_open
 ORDER BY id NULLS FIRST
