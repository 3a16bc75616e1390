-- pair.sql - which two tasks are a step and its fallback, and which of them stands for both.
--
-- fallback.sql decides which of them is sent.

-- Returns the other task of a pair, or a row of nulls.  A restored task may lack its parents, so the
-- job's list decides.  The index task_pair finds the candidates without reading the job's tasks.
CREATE OR REPLACE FUNCTION payonce.partner_of(t payonce.generation_task)
RETURNS payonce.generation_task LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off
AS $$
DECLARE
	v_partner	payonce.generation_task;
BEGIN
	SELECT o.* INTO v_partner FROM payonce.generation_task o
	 WHERE coalesce(o.job_id, 0) = t.job_id
	   AND coalesce(o.fallback_for, o.step) = coalesce(t.fallback_for, t.step)
	   AND CASE WHEN (o.fallback_for IS NULL) <> (t.fallback_for IS NULL)
		THEN (SELECT t.id = ANY (j.tasks) AND o.id = ANY (j.tasks) FROM payonce.job j
		    WHERE j.id = t.job_id) END;
	RETURN v_partner;
END $$;

-- Returns the fallback of the step t, or a row of nulls.  A step that was retried or replaced is no
-- longer in its job's list, but its fallback still depends on it.
CREATE OR REPLACE FUNCTION payonce.fallback_of(t payonce.generation_task)
RETURNS payonce.generation_task LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off
AS $$
DECLARE
	v_fallback	payonce.generation_task;
BEGIN
	IF t.start_within_s IS NULL OR t.fallback_for IS NOT NULL THEN
		RETURN v_fallback;
	END IF;
	v_fallback := payonce.partner_of(t);
	IF v_fallback.id IS NULL THEN
		SELECT o.* INTO v_fallback FROM payonce.generation_task o
		 WHERE o.id = ANY (ARRAY(SELECT d.child FROM payonce.task_dep d WHERE d.parent = t.id))
		   AND (o.fallback_for = t.step) IS TRUE
		 ORDER BY o.id + 0 DESC LIMIT 1;
	END IF;
	RETURN v_fallback;
END $$;

-- These tasks, each followed by its fallback if it has one.
CREATE OR REPLACE FUNCTION payonce.with_fallbacks(p_ids bigint[]) RETURNS bigint[]
LANGUAGE plpgsql STABLE
    SET enable_seqscan = off
AS $$
DECLARE
	v_ids		bigint[] := ARRAY[]::bigint[];
	v_id		bigint;
	v_fallback	bigint;
BEGIN
	FOREACH v_id IN ARRAY p_ids LOOP
		SELECT (payonce.fallback_of(t)).id INTO v_fallback FROM payonce.generation_task t
		 WHERE t.id = v_id AND (t.start_within_s IS NOT NULL) IS TRUE;
		v_ids := v_ids || v_id || array_remove(ARRAY[v_fallback], NULL);
	END LOOP;
	RETURN v_ids;
END $$;

-- The fallback that was sent in place of the failed step t, or else t.
CREATE OR REPLACE FUNCTION payonce.sent_for(t payonce.generation_task)
RETURNS payonce.generation_task LANGUAGE plpgsql STABLE AS $$
DECLARE
	v_fallback	payonce.generation_task;
BEGIN
	IF t.status = 'FAILED' THEN
		v_fallback := payonce.fallback_of(t);
	END IF;
	RETURN CASE WHEN v_fallback.submit_started_at IS NULL THEN t ELSE v_fallback END;
END $$;

-- The fallback that has taken the place of this failed step, whatever has become of it; or NULL.
CREATE OR REPLACE FUNCTION payonce.fallback_in_place(p_task bigint) RETURNS bigint
LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off
AS $$
DECLARE
	t		payonce.generation_task := payonce.task_without_input(p_task);
	v_fallback	payonce.generation_task;
BEGIN
	IF t.status <> 'FAILED' THEN
		RETURN NULL;
	END IF;
	v_fallback := payonce.fallback_of(t);
	IF v_fallback.submit_started_at IS NOT NULL THEN
		RETURN v_fallback.id;
	END IF;
	IF payonce.effective_status(t) = 'FAILED' OR v_fallback.reason IN ('not_tried', 'not_needed') THEN
		RETURN NULL;
	END IF;
	RETURN v_fallback.id;
END $$;

-- fallback_in_place() for a row.  The planner inlines this function, so other tasks cost no call.
CREATE OR REPLACE FUNCTION payonce.fell_back_to(t payonce.generation_task) RETURNS bigint
LANGUAGE sql STABLE AS $$
	SELECT CASE WHEN t.status = 'FAILED' AND t.start_within_s IS NOT NULL
	    THEN payonce.fallback_in_place(t.id) END
$$;

-- Whether this fallback has taken the place of its step, or its job no longer has that step.
CREATE OR REPLACE FUNCTION payonce.has_taken_over(p_fallback bigint) RETURNS boolean
LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
DECLARE
	v_first	payonce.generation_task := payonce.partner_of(payonce.task_without_input(p_fallback));
BEGIN
	RETURN v_first.id IS NULL OR payonce.fell_back_to(v_first) IS NOT NULL;
END $$;

-- Whether a task counts as one of its job's steps.  Of a pair exactly one does: the first, until
-- it has fallen back.  The planner inlines this function.
CREATE OR REPLACE FUNCTION payonce.is_counted_step(t payonce.generation_task) RETURNS boolean
LANGUAGE sql STABLE AS $$
	SELECT CASE
	    WHEN t.fallback_for IS NULL THEN payonce.fell_back_to(t) IS NULL
	    WHEN t.reason = 'not_needed' THEN false
	    ELSE payonce.has_taken_over(t.id) END
$$;
