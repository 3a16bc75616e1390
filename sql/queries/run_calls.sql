-- A page of the calls of run $1: the first 60 and one more after task $2 that have
-- status $3 and text $4, either of which may be NULL.  A search covers 3000 calls, and
-- if more follow, "resume" is the last of them.
WITH near AS MATERIALIZED (
	SELECT id
	  FROM payonce.generation_task
	 WHERE job_id = $1 AND id > $2::bigint AND ($3::text IS NULL OR status::text = $3)
	 ORDER BY id
	 LIMIT CASE WHEN $4::text IS NULL THEN 61 ELSE 3000 END),
page AS MATERIALIZED (
	SELECT id
	  FROM near
	 WHERE $4 IS NULL OR (SELECT payonce.mentions(t, $4)
		 FROM payonce.generation_task t WHERE t.id = near.id)
	 LIMIT 61),
latest AS MATERIALIZED (
	SELECT attempt FROM payonce.run_attempt WHERE job_id = $1
	 ORDER BY began_at DESC LIMIT 1)
SELECT t.id, t.status, t.reason, t.model, t.cost_actual, t.cost_estimated,
       t.currency, left(coalesce(t.detail, t.reason), 200) AS why,
       t.purged_at IS NOT NULL AS is_purged, left(a.text, 2000) AS answer,
       (SELECT string_agg(format('%s(%s)', name,
		   left(a.arguments->>(i::int - 1), 400)), E'\n')
	  FROM jsonb_array_elements_text(a.tools) WITH ORDINALITY c(name, i)) AS tools,
       t.result #>> '{artifacts,0,path}' AS path,
       t.result #>> '{artifacts,0,type}' AS type, r.replays,
       CASE WHEN t.submit_started_at IS NULL AND t.cost_actual IS NULL THEN NULL
	    WHEN NOT EXISTS (SELECT FROM latest)
	    THEN CASE WHEN r.replays > 0 THEN 'replayed' ELSE 'bought' END
	    WHEN r.is_bought THEN 'bought'
	    WHEN r.is_replayed THEN 'replayed' ELSE 'bought earlier' END AS use,
       -- The beginning of a long prompt is the same in every call.
       (SELECT CASE WHEN length(s) > 200 THEN left(s, 50) || ' … ' || right(s, 150)
		    ELSE s END
	  FROM payonce.prompt_of(t.input) o(s)) AS prompt,
       (SELECT max(id) FROM near HAVING count(*) = 3000) AS resume
  FROM (SELECT) one
  LEFT JOIN (page
  JOIN payonce.generation_task t USING (id)
 CROSS JOIN LATERAL payonce.answer(t.id) a
 CROSS JOIN LATERAL (
	SELECT count(*) FILTER (WHERE NOT o.has_paid) AS replays,
	       bool_or(o.has_paid AND c.attempt = (TABLE latest)) AS is_bought,
	       bool_or(c.attempt = (TABLE latest)) AS is_replayed
	  FROM payonce.run_call c, LATERAL (SELECT c.is_buyer
		OR (t.attempt > 1 AND payonce.run_bought_again(c, t.id))) o(has_paid)
	 WHERE c.job_id = $1
	   AND c.print = payonce.run_print_of(t.dedupe_key) COLLATE "C"
	   AND c.n = payonce.run_n_of(t.dedupe_key)
	   AND (c.is_buyer OR c.is_received OR c.token IS NOT NULL)) r) ON true
 ORDER BY t.id
