-- Page $2 of the calls of run $1 with status $3, or with any if that is NULL.
-- There is a row for each message; the last of a call has is_last.
WITH page AS MATERIALIZED (
	SELECT id
	  FROM payonce.generation_task
	 WHERE job_id = $1 AND ($3::text IS NULL OR status::text = $3)
	 ORDER BY id
	 LIMIT 61 OFFSET 60 * ($2::bigint - 1))
SELECT t.id, t.status, t.reason, t.model, t.cost_actual, t.cost_estimated,
       t.currency, left(coalesce(t.detail, t.reason), 200) AS why,
       t.purged_at IS NOT NULL AS is_purged, left(a.text, 4000) AS answer,
       (SELECT string_agg(format('%s(%s)', name,
		   left(a.arguments->>(i::int - 1), 400)), E'\n')
	  FROM jsonb_array_elements_text(a.tools) WITH ORDINALITY c(name, i)) AS tools,
       t.result #>> '{artifacts,0,path}' AS path,
       t.result #>> '{artifacts,0,type}' AS type,
       r.replays, r.replays * coalesce(t.cost_actual, t.cost_estimated) AS saved,
       coalesce(s.role, 'user') AS role,
       left(CASE WHEN s.role IS NULL THEN @PROMPT_OF(t.input)@
		 ELSE s.text END, 2000) AS said,
       lead(t.id) OVER (ORDER BY t.id, s.n) IS DISTINCT FROM t.id AS is_last
  FROM page
  JOIN payonce.generation_task t USING (id)
 CROSS JOIN payonce.answer(t.id) a
 CROSS JOIN LATERAL (
	SELECT count(*) AS replays
	  FROM payonce.run_call c
	 WHERE c.job_id = $1
	   AND c.print = payonce.run_print_of(t.dedupe_key) COLLATE "C"
	   AND c.n = payonce.run_n_of(t.dedupe_key)
	   AND NOT c.is_buyer AND (c.is_received OR c.token IS NOT NULL)) r
  LEFT JOIN LATERAL (
	SELECT n,
	       CASE WHEN m->>'type' = 'function_call_output'
		    OR m @? '$.content[*] ? (@.type == "tool_result" || exists(@.toolResult))'
		    OR m @? '$.parts[*].functionResponse'
		    THEN 'tool' ELSE coalesce(m->>'role', 'user') END AS role,
	       (SELECT string_agg(s #>> '{}', E'\n')
		  FROM unnest(ARRAY[
			'strict $.**.content ? (@.type() == "string")',
			'strict $.**.text',
			'$.output ? (@.type() == "string")',
			'$.parts[*].functionResponse.response ? (!exists(@.content))']::jsonpath[]) p,
		       jsonb_path_query(m, p, silent => true) s) AS text
	  -- A request repeats the conversation; new is what follows the model's turn.
	  FROM (SELECT m, n
		  FROM (SELECT m, n, max(n) FILTER (
				WHERE m->>'role' IN ('assistant', 'model')
				   OR m->>'type' = 'function_call') OVER () AS last
			  FROM jsonb_array_elements(coalesce((
				SELECT v
				  FROM unnest(ARRAY[t.input->'messages',
				       t.input->'input', t.input->'contents']) v
				 WHERE jsonb_typeof(v->0) = 'object'
				 LIMIT 1), '[]')) WITH ORDINALITY a(m, n)) b
		 WHERE n > coalesce(last, 0)
		 ORDER BY n DESC
		 LIMIT 8) x) s ON true
 ORDER BY t.id, s.n
