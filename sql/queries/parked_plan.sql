-- payonce.parked_plan() for the tasks $1 and the time $2, with what causes.c needs.
-- $3 are tasks for which a search of the provider has not ruled out a match.
SELECT p.id, p.token, t.provider, t.poll_url, t.lookup_until, t.reason,
       t.remote_request_id AS request_id, t.result IS NOT NULL AS has_result,
       '[' || p.match || ']' AS match, left(coalesce(t.last_error, t.detail), 500) AS detail,
       to_json(payonce.candidates(t.id)) AS candidates, payonce.allows_lookup(t),
       CASE WHEN p.id = ANY ($3::bigint[]) THEN 'ambiguous' ELSE p.cause END AS cause,
       CASE WHEN p.id <> ALL ($3::bigint[]) THEN p.action END AS action
  FROM payonce.parked_plan($1::bigint[], $2::timestamptz) p
  JOIN payonce.generation_task t USING (id)
 ORDER BY p.id
