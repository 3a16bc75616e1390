-- unadopt.sql - takes back a request id that a person has entered for the wrong task.
--
-- The order is parked again with its original mark.  A task that has a result or has ended cannot
-- go back, since its files and its cost belong to its number.  It fails as "taken_back", and a
-- retry that is parked from the start takes its place.  Whatever was made from the wrong result
-- fails in the same way.  Such a result moves to past_attempt, and its files stay (law 7).

-- The decision with which the task's request id was entered; NULL if the provider gave that id.
CREATE OR REPLACE FUNCTION payonce.entering_decision(p_task bigint, p_attempt int, p_request_id text)
RETURNS payonce.past_attempt LANGUAGE plpgsql STABLE
    SET enable_seqscan = off
AS $$
BEGIN
	-- A late receipt or callback leaves the provider's own id in that row.
	RETURN (SELECT p FROM payonce.past_attempt p
	    WHERE p.task_id = p_task AND p.attempt = p_attempt AND p.entered_id = p_request_id
	      AND p.remote_request_id IS DISTINCT FROM p_request_id
	    ORDER BY p.id LIMIT 1);
END $$;

-- Whether a person has ended this attempt or supplied its request id.  A task that parks again
-- loses its decided_by.
CREATE OR REPLACE FUNCTION payonce.rests_on_decision(t payonce.generation_task) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
BEGIN
	RETURN t.decided_by IS NOT NULL
	    OR (payonce.entering_decision(t.id, t.attempt, t.remote_request_id)).id IS NOT NULL;
END $$;

-- Why the task's request id cannot be taken back; NULL if it can.
CREATE OR REPLACE FUNCTION payonce.unadopt_refusal(t payonce.generation_task) RETURNS text
LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off
AS $$
BEGIN
	RETURN CASE
	    WHEN t.remote_request_id IS NULL THEN 'it has no request id'
	    WHEN (payonce.entering_decision(t.id, t.attempt, t.remote_request_id)).id IS NULL
	    THEN 'the provider itself gave its request id'
	    WHEN EXISTS (SELECT FROM payonce.call c WHERE c.task_id = t.id)
	    THEN 'it is a gateway call, whose caller may have the response'
	    WHEN payonce.is_batch_work(t.id) THEN 'it belongs to a batch, where --redo buys a row again'
	    WHEN t.purged_at IS NOT NULL THEN 'its content was purged'
	    WHEN t.retried_as IS NOT NULL THEN format('it was retried as task %s', t.retried_as)
	    WHEN payonce.lacks_input(t.id) THEN 'the database has lost its input; repeat the order first'
	    END;
END $$;

-- Whether a task was started with a result that has been taken back since.
CREATE OR REPLACE FUNCTION payonce.has_wrong_parent(p_task bigint) RETURNS boolean
LANGUAGE sql STABLE AS $$
	SELECT EXISTS (SELECT FROM payonce.task_dep d WHERE d.child = p_task AND (
	    SELECT p.status = 'FAILED' AND p.reason = 'taken_back'
	      FROM payonce.generation_task p WHERE p.id = d.parent))
$$;

-- Returns the row of such a task without its result, for task_status_guard().  The task was in
-- flight or parked at the time of the take-back, and is ending now.
CREATE OR REPLACE FUNCTION payonce.without_wrong_result(t payonce.generation_task, p_actor text)
RETURNS payonce.generation_task LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	PERFORM payonce.keep_attempt(t, 'taken_back', p_actor);
	t.status := 'FAILED';
	t.reason := 'taken_back';
	t.detail := 'it was made from a result that was taken back';
	t.result := NULL;
	RETURN t;
END $$;

-- Fails the task p_id, and takes its result from every reader.
CREATE OR REPLACE FUNCTION payonce.withhold_result(p_id bigint, p_actor text, p_detail text,
    p_cost numeric) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
	t	payonce.generation_task := payonce.lock_task(p_id);
BEGIN
	PERFORM payonce.keep_attempt(t, 'taken_back', p_actor, p_detail);
	t.status := 'FAILED';
	t.reason := 'taken_back';
	t.detail := p_detail;
	t.result := NULL;
	t.cost_actual := p_cost;
	t.lease_token := nextval('payonce.lease_token_seq');
	PERFORM payonce.move_task(t, 'taken_back', p_detail, NULL, p_actor);
END $$;

-- Takes the result of the locked task p from its dependents.  Those that have not used it wait
-- for p_next, or for the retry of p if that is NULL.
CREATE OR REPLACE FUNCTION payonce.recall_dependents(p payonce.generation_task, p_next bigint,
    p_actor text) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
	t		payonce.generation_task;
	v_is_unsent	boolean;
	v_has_used	boolean;
BEGIN
	FOR t IN SELECT g.* FROM payonce.generation_task g
	    WHERE g.id = ANY (ARRAY(SELECT d.child FROM payonce.task_dep d WHERE d.parent = p.id))
	    ORDER BY g.id FOR NO KEY UPDATE
	LOOP
		-- This asks again, since it may also depend on an earlier one of this loop.
		t := payonce.lock_task(t.id);
		v_is_unsent := t.status IN ('WAITING', 'PENDING') OR t.status = 'RUNNING'
		    AND t.provider IS NOT NULL AND num_nonnulls(t.submit_started_at, t.cancel_requested_at) = 0;
		v_has_used := NOT v_is_unsent AND (t.provider IS NULL OR EXISTS (
		    SELECT FROM payonce.references_in(t.input) r
		     WHERE r.ref->>'from' = coalesce(p.fallback_for, p.step)));
		IF v_is_unsent AND t.status <> 'WAITING' THEN
			t.status := 'WAITING';
			t.start_by := NULL;
			t.lease_token := nextval('payonce.lease_token_seq');
			PERFORM payonce.move_task(t, 'parent_taken_back', NULL, NULL, p_actor);
		ELSIF v_has_used AND t.status = 'SUCCEEDED' THEN
			PERFORM payonce.withhold_result(t.id, p_actor,
			    'it was made from a result that was taken back', t.cost_actual);
			PERFORM payonce.recall_dependents(t, NULL, p_actor);
		END IF;
		IF p_next IS NOT NULL AND NOT v_has_used AND (t.finished_at IS NULL OR t.status = 'SUCCEEDED') THEN
			UPDATE payonce.task_dep d SET parent = p_next WHERE d.child = t.id AND d.parent = p.id;
		ELSIF NOT v_has_used AND NOT v_is_unsent AND t.finished_at IS NULL THEN
			-- It has only waited for p, so its result will be right.
			DELETE FROM payonce.task_dep d WHERE d.child = t.id AND d.parent = p.id;
			UPDATE payonce.generation_task g SET parent_count = g.parent_count - 1 WHERE g.id = t.id;
		END IF;
	END LOOP;
END $$;

-- Parks the task p_id with the request of t as it was before the decision d.
CREATE OR REPLACE FUNCTION payonce.park_as_before(p_id bigint, t payonce.generation_task,
    d payonce.past_attempt, p_actor text, p_note text) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
	n	payonce.generation_task := payonce.with_attempt_of(payonce.lock_task(p_id), t);
BEGIN
	-- That may have been a wrong id as well.
	IF (payonce.entering_decision(t.id, t.attempt, d.remote_request_id)).id IS NOT NULL THEN
		d.remote_request_id := NULL;
		d.submitted_at := NULL;
		d.poll_url := NULL;
		d.result_url := NULL;
		d.cancel_url := NULL;
		d.result := NULL;
		d.cost_actual := NULL;
	END IF;
	SELECT d.remote_request_id, d.submitted_at, d.poll_url, d.result_url, d.cancel_url, d.result,
	    d.trace_id, d.cost_estimated, d.cost_provisional, d.cost_uncorrected, d.cost_actual, d.currency
	  INTO n.remote_request_id, n.submitted_at, n.poll_url, n.result_url, n.cancel_url, n.result,
	    n.trace_id, n.cost_estimated, n.cost_provisional, n.cost_uncorrected, n.cost_actual, n.currency;
	-- These belong to the wrong request.
	n.is_id_unconfirmed := NULL;
	n.result_at := NULL;
	n.fetch_before := NULL;
	n.cost_partial := NULL;
	n.progress := NULL;
	n.last_error := NULL;
	n.decided_by := NULL;

	n.status := 'OUTCOME_UNKNOWN';
	n.reason := 'taken_back';
	n.detail := p_note;
	n.cancel_requested_at := t.cancel_requested_at;
	-- A task that is parked already is parked anew.
	n.parked_at := NULL;
	n.lease_token := nextval('payonce.lease_token_seq');
	PERFORM payonce.move_task(n, 'resolved_unadopt', p_note, NULL, p_actor);
END $$;

-- Replaces the locked task t by a parked one.  No other transaction sees that one unmarked.
CREATE OR REPLACE FUNCTION payonce.replace_by_parked(t payonce.generation_task,
    d payonce.past_attempt, p_actor text, p_note text) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
	v_fallback	payonce.generation_task := payonce.partner_of(t);
	v_next		bigint := payonce.add_retry(t, payonce.current_parents(t.id), p_actor, p_note);
	v_spare		bigint;
	v_emptied	payonce.generation_task;
BEGIN
	UPDATE payonce.generation_task g SET sent_input = t.sent_input WHERE g.id = v_next;
	PERFORM payonce.park_as_before(v_next, t, d, p_actor, p_note);
	-- The receipt and the time of the request now belong to the new task.
	UPDATE payonce.restored_task r SET task_id = v_next WHERE r.task_id = t.id;
	INSERT INTO payonce.restored_task (lost_id, created_us, task_id, lacks_input)
	VALUES (t.id, (extract(epoch FROM t.created_at) * 1000000)::bigint, v_next, false)
	    ON CONFLICT DO NOTHING;
	UPDATE payonce.restored_mark m SET task_id = v_next WHERE m.task_id = t.id AND m.attempt = t.attempt;

	-- The bill is that of the request's true owner, and the lost attempt is at risk again.
	PERFORM payonce.withhold_result(t.id, p_actor, format('its request id was taken back; '
	    'task %s has its place', v_next), 0);
	v_emptied := payonce.at_attempt(payonce.lock_task(t.id), t.attempt);
	v_emptied.decided_by := t.decided_by;
	PERFORM payonce.move_task(v_emptied, NULL, NULL, NULL);
	PERFORM payonce.recall_dependents(t, v_next, p_actor);
	-- A fallback that has ended unsent is needed again if the step is requeued.
	IF v_fallback.reason IN ('not_needed', 'not_tried') AND v_fallback.purged_at IS NULL THEN
		v_spare := payonce.add_retry(v_fallback, payonce.current_parents(v_fallback.id), p_actor, p_note);
		UPDATE payonce.task_dep e SET parent = v_spare WHERE e.parent = v_fallback.id AND (
		    SELECT c.status = 'WAITING' FROM payonce.generation_task c WHERE c.id = e.child);
	END IF;
END $$;

-- Takes back the entered id of a task, as the action "unadopt" of resolve().  A repeat changes nothing.
CREATE OR REPLACE FUNCTION payonce.resolve_unadopt(p_id bigint, p_attempt int, p_actor text,
    p_note text) RETURNS void
LANGUAGE plpgsql
    SET enable_seqscan = off
AS $$
DECLARE
	t		payonce.generation_task;
	d		payonce.past_attempt;
	v_refusal	text;
BEGIN
	-- The job first, as in enqueue_job().
	PERFORM payonce.lock_steps(g.job_id) FROM payonce.generation_task g WHERE g.id = p_id;
	t := payonce.resolve_lock(p_id, p_attempt, 'unadopt', NULL);
	IF t.reason = 'taken_back' AND (t.status = 'OUTCOME_UNKNOWN' OR t.submit_started_at IS NULL
	    AND t.retried_as IS NOT NULL) THEN
		RETURN;
	END IF;
	v_refusal := payonce.unadopt_refusal(t);
	IF v_refusal IS NOT NULL THEN
		RAISE EXCEPTION 'payonce: no id of task % can be taken back: %', p_id, v_refusal
		    USING ERRCODE = 'object_not_in_prerequisite_state';
	END IF;
	d := payonce.entering_decision(t.id, t.attempt, t.remote_request_id);
	PERFORM set_config('payonce.evidence', 'resolve', true);
	PERFORM payonce.keep_attempt(t, 'unadopt', p_actor, p_note);
	IF t.status = 'SUBMITTED' THEN
		PERFORM pg_notify('payonce_park', t.lease_token::text);
	END IF;
	IF num_nonnulls(t.result, t.finished_at) = 0 THEN
		PERFORM payonce.park_as_before(t.id, t, d, p_actor, p_note);
	ELSE
		PERFORM set_config('payonce.taking_back', 'on', true);
		PERFORM payonce.replace_by_parked(t, d, p_actor, p_note);
		PERFORM set_config('payonce.taking_back', '', true);
	END IF;
	PERFORM set_config('payonce.evidence', '', true);
END $$;
