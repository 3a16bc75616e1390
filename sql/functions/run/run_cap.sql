-- run_cap.sql - what the closing lines say about --max-output, for frontend/run/cap.c.

-- The answers of an attempt that a cap has cut, as {tasks, calls, max_output}; or NULL.  The
-- worker leaves some requests alone, whose answers then end near their own maximum.
CREATE OR REPLACE FUNCTION payonce.run_cut(p_job bigint, p_attempt text) RETURNS jsonb
LANGUAGE plpgsql AS $$
BEGIN
	RETURN (WITH capped AS MATERIALIZED (SELECT k.task_id, k.max_output
		  FROM payonce.run_call c JOIN payonce.call_terms k USING (task_id)
		 WHERE (c.job_id, c.attempt) = (p_job, p_attempt) AND c.is_received
		   AND k.max_output IS NOT NULL),
	    truncated AS MATERIALIZED (SELECT k.* FROM capped k, payonce.answer(k.task_id) a
		 WHERE lower(a.stop) IN ('length', 'max_tokens', 'max_output_tokens', 'incomplete'))
	    SELECT jsonb_build_object('tasks', (array_agg(t.id ORDER BY t.id))[:1000],
		'calls', count(*), 'max_output', max(k.max_output))
	      FROM truncated k JOIN payonce.generation_task t ON t.id = k.task_id,
		   payonce.output_tokens(t.input) own, payonce.tokens_of(t.result) n
	     WHERE (own <= k.max_output OR n.output > (own + k.max_output) / 2
		* coalesce(jsonb_path_query_first(t.input, '$.n ? (@ > 1)')::numeric, 1)) IS NOT TRUE
	    HAVING count(*) > 0);
END $$;

-- The requests that a cap would have to make room for, with what is left of the run's limit.
-- is_needed: it has waited, is parked, or was the last to be refused.  The other refused ones
-- may have come one after another.
CREATE OR REPLACE FUNCTION payonce.run_cap_needs(p_job bigint, p_attempt text)
RETURNS TABLE (provider text, model text, input text, stored_tokens bigint, is_needed boolean,
    estimate numeric, room numeric, hard numeric)
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
DECLARE
	a		payonce.run_attempt;
	v_blocked	bigint[] := payonce.run_blocked(p_job, p_attempt);
	v_needed	bigint[];
BEGIN
	SELECT * INTO a FROM payonce.run_attempt u WHERE (u.attempt, u.job_id) = (p_attempt, p_job);
	v_needed := v_blocked[:1] || payonce.run_asked(p_job, p_attempt, '{OUTCOME_UNKNOWN}')
	    || ARRAY(SELECT jsonb_array_elements_text(a.crowd->'tasks')::bigint);
	SELECT b.hard - l.spent - l.flying - l.unseen, b.hard INTO room, hard
	  FROM payonce.budget b, payonce.budget_load(b, NULL) l
	 WHERE b.job_id = p_job AND b.by_host = 'payonce run';
	RETURN QUERY SELECT coalesce(t.provider, k.provider), coalesce(t.model, k.model), t.input::text,
	    payonce.stored_tokens(t.id), t.id = ANY (v_needed), a.estimate, room, hard
	  FROM payonce.generation_task t LEFT JOIN payonce.kind k USING (kind)
	 WHERE t.id = ANY (v_needed || v_blocked);
END $$;
