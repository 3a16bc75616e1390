-- retry.sql - orders failed or canceled work again.
--
-- A retry is a new task, so an ended task keeps its status, cost and receipts.
-- The new task takes over the dedupe key and the place in the job.  retried_as
-- is set once, under the row's lock: a repeated call buys nothing.

CREATE OR REPLACE FUNCTION payonce.latest_retry(p_id bigint) RETURNS bigint
LANGUAGE plpgsql STABLE AS $$
DECLARE
	v_next	bigint := (SELECT t.retried_as FROM payonce.generation_task t
		    WHERE t.id = p_id);
BEGIN
	RETURN CASE WHEN v_next IS NULL THEN p_id
	    ELSE payonce.latest_retry(v_next) END;
END $$;

CREATE OR REPLACE FUNCTION payonce.current_parents(p_task bigint) RETURNS bigint[]
LANGUAGE plpgsql STABLE AS $$
BEGIN
	RETURN ARRAY(SELECT payonce.latest_retry(d.parent) FROM payonce.task_dep d
	    WHERE d.child = p_task ORDER BY d.ord);
END $$;

-- Whether nobody would get this step's result any more.  It is an unneeded fallback, or a failed
-- optional step of which a dependent runs or has run without it.  That may be its fallback, or
-- the dependent of another missing step.
CREATE OR REPLACE FUNCTION payonce.is_left_out(p_task bigint) RETURNS boolean
LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off
    SET enable_hashjoin = off SET enable_mergejoin = off
AS $$
BEGIN
	RETURN EXISTS (SELECT FROM payonce.generation_task t
		WHERE t.id = p_task AND (t.reason = 'not_needed') IS TRUE) OR EXISTS (
		WITH RECURSIVE down(id, status, is_optional) AS (
			SELECT t.id, t.status, t.is_optional FROM payonce.generation_task t
			 WHERE t.id = p_task AND (t.status = 'FAILED' AND t.reason IS DISTINCT FROM 'taken_back') IS TRUE
			UNION
			SELECT c.id, c.status, c.is_optional
			  FROM down p JOIN payonce.task_dep d ON d.parent = p.id
			  JOIN payonce.generation_task c ON c.id = d.child
			 WHERE p.is_optional AND p.status = 'FAILED'
			   AND (c.step IS NULL OR NOT payonce.is_replaced_step(c.id)))
		SELECT FROM down WHERE down.status NOT IN ('FAILED', 'CANCELED'));
END $$;

-- Why a task cannot be retried with these parents; NULL: it can.
CREATE OR REPLACE FUNCTION payonce.retry_refusal(t payonce.generation_task,
    p_parents bigint[]) RETURNS text
LANGUAGE plpgsql STABLE
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
    SET enable_hashjoin = off SET enable_mergejoin = off
AS $$
DECLARE
	v_fallback	payonce.generation_task;
BEGIN
	IF payonce.fell_back_to(t) IS NOT NULL THEN
		v_fallback := payonce.fallback_of(t);
	END IF;
	RETURN CASE
	    WHEN t.id IS NULL THEN 'there is no such task'
	    WHEN payonce.is_carrier(t.provider) THEN
		'it only carried a vendor batch; retry its rows'
	    WHEN t.purged_at IS NOT NULL THEN 'its content was purged'
	    WHEN EXISTS (SELECT FROM payonce.erasure e WHERE e.task_id = t.id) THEN
		'its customer is being erased'
	    WHEN t.status = 'OUTCOME_UNKNOWN' THEN
		'it is parked and may have been paid for; use resolve'
	    WHEN t.status = 'SUCCEEDED' THEN 'it has succeeded'
	    WHEN t.reason = 'not_needed' AND (payonce.partner_of(t)).finished_at IS NOT NULL THEN
		'it is the fallback of a step that has succeeded'
	    WHEN t.status NOT IN ('FAILED', 'CANCELED') THEN 'it has not ended'
	    WHEN EXISTS (SELECT FROM payonce.call c WHERE c.task_id = t.id
		AND c.token IS NOT NULL) THEN
		'it is a gateway call, which its client must send again'
	    WHEN payonce.lacks_input(t.id) THEN
		'the database has lost its input; repeat the order first'
	    WHEN (t.step IS NOT NULL OR EXISTS (SELECT FROM payonce.batch_task b
		WHERE b.task_id = t.id)) AND NOT EXISTS (
		SELECT FROM payonce.job_task j WHERE j.task_id = t.id) THEN
		'it was changed or removed in a later version of its job'
	    WHEN v_fallback.status = 'SUCCEEDED' THEN
		format('its fallback, %s, has delivered', payonce.step_label(v_fallback))
	    WHEN v_fallback.status NOT IN ('FAILED', 'CANCELED') THEN
		format('its fallback, %s, has taken its place', payonce.step_label(v_fallback))
	    WHEN t.is_optional AND payonce.is_left_out(t.id) THEN
		'its job has gone on without it; order the job again with another "try" in this step'
	    WHEN cardinality(p_parents) < t.parent_count OR EXISTS (
		SELECT FROM payonce.generation_task p
		 WHERE p.id = ANY (p_parents) AND p.purged_at IS NOT NULL) THEN
		'a task that it depends on was purged'
	    WHEN (payonce.retry_model(t)).refusal IS NOT NULL THEN
		(payonce.retry_model(t)).refusal
	    ELSE (SELECT format('it depends on task %s; %s', p.id, CASE s.status
		    WHEN 'OUTCOME_UNKNOWN' THEN 'that one is parked, so resolve it first'
		    ELSE 'retry that one' END)
		FROM payonce.effective_statuses_of(p_parents) p, payonce.statuses_of(ARRAY[p.id]) s
		WHERE p.status IN ('FAILED', 'CANCELED') ORDER BY p.id LIMIT 1)
	    END;
END $$;

CREATE OR REPLACE FUNCTION payonce.add_retry(t payonce.generation_task,
    p_parents bigint[], p_actor text, p_note text) RETURNS bigint
LANGUAGE plpgsql AS $$
DECLARE
	v_id	bigint;
BEGIN
	UPDATE payonce.generation_task g SET dedupe_key = NULL WHERE g.id = t.id;
	v_id := payonce.add_task(t.kind, t.input,
	    (payonce.retry_model(t)).model, t.dedupe_key, t.priority, NULL,
	    t.job_id, p_parents, t.customer, t.input_json, t.step);
	PERFORM payonce.pass_signatures(t, v_id);
	IF num_nonnulls(t.unsigned_step, t.max_attempts, t.is_optional) > 0 THEN
		UPDATE payonce.generation_task g
		   SET unsigned_step = t.unsigned_step, max_attempts = t.max_attempts,
		       is_optional = t.is_optional
		 WHERE g.id = v_id;
	END IF;
	PERFORM payonce.set_fallback(v_id, t.start_within_s, t.fallback_for)
	  WHERE num_nonnulls(t.start_within_s, t.fallback_for) > 0;
	UPDATE payonce.generation_task g SET retried_as = v_id WHERE g.id = t.id;
	UPDATE payonce.task_event e SET actor = p_actor,
	       detail = concat_ws(': ', 'retry of task ' || t.id, p_note)
	 WHERE e.task_id = v_id;
	UPDATE payonce.job j SET tasks = array_replace(j.tasks, t.id, v_id), warnings = NULL
	 WHERE j.id = t.job_id AND t.id = ANY (j.tasks);
	INSERT INTO payonce.batch_task (task_id, job_id, name, line, is_redo,
	    row_format, source, print, number, unsigned, prints, row_id, is_numbered)
	SELECT v_id, b.job_id, b.name, b.line, b.is_redo, b.row_format, b.source,
	    b.print, b.number, b.unsigned, b.prints, b.row_id, b.is_numbered
	  FROM payonce.batch_task b WHERE b.task_id = t.id;
	UPDATE payonce.batch_task b SET line = NULL WHERE b.task_id = t.id;
	RETURN v_id;
END $$;

-- Retries these tasks and the dependents that were canceled because of them.
-- A dependent with another failed parent follows when that one is retried.
-- A failed step and its fallback are retried together.
CREATE OR REPLACE FUNCTION payonce.retry_tasks(ids bigint[], actor text,
    note text DEFAULT NULL)
RETURNS TABLE (task_id bigint, retry_id bigint, is_new boolean, refusal text)
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
    SET enable_seqscan = off
AS $$
DECLARE
	t		payonce.generation_task;
	v_parents	bigint[];
	v_is_named	boolean;
	v_fallbacks	bigint[];
BEGIN
	IF coalesce(btrim(actor), '') = '' THEN
		RAISE EXCEPTION 'payonce: a retry needs the name of whoever '
		    'orders it' USING ERRCODE = 'invalid_parameter_value';
	END IF;
	-- The job first, as in enqueue_job().
	PERFORM FROM payonce.job j WHERE j.id IN (SELECT g.job_id
		FROM payonce.generation_task g WHERE g.id = ANY (ids))
	  ORDER BY j.id FOR NO KEY UPDATE;
	FOR task_id, v_is_named IN
		WITH RECURSIVE related(id, is_named) AS (
			SELECT unnest(ids), true
			UNION
			SELECT f.id, false FROM (SELECT g FROM payonce.generation_task g
				WHERE g.id = ANY (ids) AND (g.fallback_for IS NOT NULL
				  AND g.status IN ('FAILED', 'CANCELED')) IS TRUE OFFSET 0) s,
			    payonce.partner_of(s.g) f
			 WHERE f.status IN ('FAILED', 'CANCELED')
			UNION
			SELECT n.id, false FROM related r, LATERAL (
				SELECT c.id FROM payonce.task_dep d
				  JOIN payonce.generation_task c
				    ON c.id = d.child
				 WHERE d.parent = r.id
				   AND (c.reason IN ('parent_failed', 'taken_back')
				    OR c.fallback_for IS NOT NULL AND c.id = (
					SELECT (payonce.fallback_of(p)).id FROM payonce.generation_task p
					WHERE p.id = r.id AND p.status IN ('FAILED', 'CANCELED'))
				    -- It has failed unsent, for lack of an optional step.
				    OR c.reason = 'bad_input' AND (SELECT p.is_optional AND p.status = 'FAILED'
					FROM payonce.generation_task p WHERE p.id = r.id)
				    -- cancel_together() has ended it while it waited
				    OR c.status = 'CANCELED' AND c.cancel_requested_at = c.finished_at
				    AND (SELECT p.status IN ('FAILED', 'CANCELED')
					FROM payonce.generation_task p WHERE p.id = r.id))
				UNION ALL
				-- an earlier try may still have dependents
				SELECT e.id FROM payonce.generation_task e
				 WHERE e.retried_as = r.id) n)
		SELECT r.id, bool_or(r.is_named) FROM related r
		 GROUP BY r.id ORDER BY payonce.first_try(r.id), r.id
	LOOP
		SELECT * INTO t FROM payonce.generation_task g
		 WHERE g.id = task_id FOR UPDATE;
		v_parents := payonce.current_parents(t.id);
		refusal := CASE WHEN t.retried_as IS NULL
		    THEN payonce.retry_refusal(t, v_parents) END;
		is_new := t.retried_as IS NULL AND refusal IS NULL;
		retry_id := CASE WHEN is_new THEN payonce.add_retry(t,
		    v_parents, actor, note) ELSE t.retried_as END;
		IF is_new AND t.fallback_for IS NOT NULL THEN
			v_fallbacks := v_fallbacks || retry_id;
		END IF;
		IF is_new OR v_is_named THEN
			RETURN NEXT;
		END IF;
	END LOOP;
	PERFORM payonce.end_unsent(NULL, v_fallbacks) WHERE v_fallbacks IS NOT NULL;
END $$;

-- Sorting by this puts parents first, even those retried after their children
-- were created.
CREATE OR REPLACE FUNCTION payonce.first_try(p_id bigint) RETURNS bigint
LANGUAGE plpgsql STABLE AS $$
DECLARE
	v_prior	bigint := (SELECT t.id FROM payonce.generation_task t
		    WHERE t.retried_as = p_id);
BEGIN
	RETURN CASE WHEN v_prior IS NULL THEN p_id
	    ELSE payonce.first_try(v_prior) END;
END $$;

-- Returns the new task's id; the same one if it is called again.
CREATE OR REPLACE FUNCTION payonce.retry(id bigint,
    actor text DEFAULT session_user, note text DEFAULT NULL) RETURNS bigint
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
DECLARE
	r	record;
BEGIN
	SELECT * INTO r FROM payonce.retry_tasks(ARRAY[id], actor, note) x
	 WHERE x.task_id IS NOT DISTINCT FROM id;
	IF r.refusal IS NOT NULL THEN
		RAISE EXCEPTION 'payonce: task % cannot be retried: %', id,
		    r.refusal USING ERRCODE = 'object_not_in_prerequisite_state';
	END IF;
	RETURN r.retry_id;
END $$;
