-- call_terms.sql - what a run adds to the envelope of a call, for its worker (provider/forward.h).
--
-- The terms are chosen at each claim of an unmarked task.  The mark fixes them, so a re-send has
-- the same bytes.

-- The most tokens of the stored conversation that a run's request continues, or NULL if they
-- are unknown.  They are the input and output of the response that it names.
CREATE OR REPLACE FUNCTION payonce.stored_tokens(p_task bigint) RETURNS bigint
LANGUAGE plpgsql STABLE
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
AS $$
DECLARE
	v	record;
	e	payonce.generation_task;
BEGIN
	SELECT t.job_id, t.kind, i.thread->>'previous_message_id' AS in_thread,
	    array_remove(ARRAY[i.previous_response_id, i.previous_interaction_id,
		i.thread->>'previous_message_id'], NULL) AS ids INTO v
	  FROM payonce.generation_task t, jsonb_to_record(t.input)
		i(previous_response_id text, previous_interaction_id text, thread jsonb)
	 WHERE t.id = p_task;
	IF cardinality(v.ids) IS DISTINCT FROM 1 THEN
		RETURN NULL;
	END IF;
	SELECT t.* INTO e FROM payonce.call_object o JOIN payonce.generation_task t ON t.id = o.task_id
	 WHERE o.id = v.ids[1] AND ((t.job_id, t.kind) = (v.job_id, v.kind)
	   AND t.status IN ('RUNNING', 'SUBMITTED', 'SUCCEEDED')) IS TRUE LIMIT 1;
	-- Anthropic's threads also keep the tools of their first request.  The vendor may run those
	-- itself, or load their definitions later.
	IF v.in_thread IS NOT NULL AND (e.cost_source IN ('firm', 'open')
	    AND NOT e.input @? '$.tools[*] ? (@.defer_loading == true)'
	    AND (e.input #> '{thread,previous_message_id}' IS NULL
		OR EXISTS (SELECT FROM payonce.call_terms c
		    WHERE c.task_id = e.id AND c.stored_tokens IS NOT NULL))) IS NOT TRUE THEN
		RETURN NULL;
	END IF;
	-- Of Google's interactions, tokens_of() reads only the total.
	RETURN (SELECT n.input + coalesce(n.output, CASE WHEN e.result #> '{output,usage}' ? 'total_tokens'
		THEN 0 END) FROM payonce.tokens_of(e.result) n);
END $$;

-- The --max-output for a task: that of the latest open run attempt that has asked for it, or
-- else that of the run's latest start, whose --retry-parked may have requeued it.
CREATE OR REPLACE FUNCTION payonce.run_max_output(p_task bigint, p_job bigint) RETURNS int
LANGUAGE plpgsql STABLE
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
AS $$
DECLARE
	v_key	text;
BEGIN
	IF NOT EXISTS (SELECT FROM payonce.run_attempt a
	    WHERE a.job_id = p_job AND a.max_output IS NOT NULL) THEN
		RETURN NULL;
	END IF;
	v_key := (SELECT t.dedupe_key FROM payonce.generation_task t WHERE t.id = p_task);
	RETURN (SELECT a.max_output FROM payonce.run_attempt a
	    WHERE a.job_id = p_job AND a.replay IS DISTINCT FROM 'only'
	    ORDER BY a.is_open IS TRUE AND a.killed_at IS NULL AND EXISTS (
		SELECT FROM payonce.run_call c WHERE (c.job_id, c.print, c.n, c.attempt)
		    = (p_job, payonce.run_print_of(v_key), payonce.run_n_of(v_key), a.attempt)) DESC,
		a.began_at DESC LIMIT 1);
END $$;

-- The envelope of a call that is being claimed, with its terms; NULL if it has none.
CREATE OR REPLACE FUNCTION payonce.with_terms(p_envelope bytea, p_task bigint, p_job bigint,
    p_is_marked boolean) RETURNS bytea
LANGUAGE plpgsql STRICT
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
AS $$
DECLARE
	v	payonce.call_terms;
BEGIN
	IF p_is_marked THEN
		SELECT * INTO v FROM payonce.call_terms c WHERE c.task_id = p_task;
	ELSE
		v := ROW(p_task, payonce.run_max_output(p_task, p_job), payonce.stored_tokens(p_task));
		DELETE FROM payonce.call_terms c WHERE c.task_id = p_task;
		INSERT INTO payonce.call_terms SELECT v.* WHERE num_nonnulls(v.max_output, v.stored_tokens) > 0;
	END IF;
	IF num_nonnulls(v.max_output, v.stored_tokens) = 0 THEN
		RETURN NULL;
	END IF;
	RETURN overlay(p_envelope PLACING convert_to(format(';%s;%s', v.max_output, v.stored_tokens), 'UTF8')
	    FROM position(' '::bytea IN p_envelope) FOR 0);
END $$;
