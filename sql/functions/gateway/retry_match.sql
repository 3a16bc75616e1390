-- retry_match.sql - which earlier call, if any, a repeated request gets.
--
-- Every admission takes the same three steps, under the request's advisory lock:
--
--  1. One statement reads the candidates, so all facts come from one snapshot.
--     That is call_find(), or run_choose() for the requests of a named run.
--  2. call_choice() judges each candidate.  It reads no table.
--  3. call_take() locks the chosen call, and checks that it is still usable.
--
-- p_match says how a request names its candidates: by its 'content', by the
-- caller's 'key', or by its position in a 'run'.

-- What a task has for a repeated request:
--   'none'     there is no task;
--   'void'     it has nothing to replay, so its key may be used again;
--   'running'  a host is sending it;
--   'kept'     it has a response, or may still get one.
CREATE OR REPLACE FUNCTION payonce.call_outcome(p_match text, t payonce.generation_task)
RETURNS text LANGUAGE sql IMMUTABLE AS $$
	SELECT CASE
	    WHEN t.status IS NULL THEN 'none'
	    WHEN t.status = 'RUNNING' THEN 'running'
	    WHEN t.status = 'CANCELED' AND p_match <> 'key' THEN 'void'
	    WHEN t.status = 'FAILED' AND CASE p_match
		WHEN 'key' THEN t.reason = 'refused_for_now'
		WHEN 'content' THEN t.decided_by IS NOT NULL
		    OR t.reason IN ('refused_for_now', 'order_lost')
		WHEN 'run' THEN t.decided_by IS NOT NULL OR t.submit_started_at IS NULL
		    OR (t.remote_request_id IS NULL AND coalesce(t.cost_actual, 0) = 0
		    AND t.result->>'http_status' LIKE '4__') END THEN 'void'
	    ELSE 'kept' END
$$;

-- What a request does about one candidate: 'attach' to it, 'order' a task in its
-- place, 'skip' it, or 'wait' until more is known.
-- p_outcome: from call_outcome().
-- p_holder: the gateway_liveness() of the gateway that has a caller for it.
-- p_has_error: some caller has received an error for it.
-- p_is_received: this requester has had its response.
CREATE OR REPLACE FUNCTION payonce.call_choice(p_match text, p_outcome text,
    p_holder text, p_has_error boolean, p_is_received boolean)
RETURNS text LANGUAGE plpgsql IMMUTABLE AS $$
BEGIN
	RETURN CASE
	    WHEN p_holder = 'alive' THEN 'skip'
	    WHEN p_match = 'content' AND p_outcome = 'void' THEN 'skip'
	    WHEN p_holder = 'unsure' THEN 'wait'
	    WHEN p_outcome IN ('none', 'void') THEN 'order'
	    -- A caller gets a refusal a moment before the row does.
	    WHEN p_outcome = 'running' AND p_has_error THEN 'wait'
	    WHEN p_is_received THEN 'skip'
	    ELSE 'attach' END;
END $$;

-- The calls that a request without a key may repeat.  A gateway reports its own
-- disconnects before it admits a call, so the calls that it holds are excluded.
CREATE OR REPLACE FUNCTION payonce.call_candidates(p_gateway int, p_fingerprint text,
    p_identity text) RETURNS SETOF payonce.call LANGUAGE sql STABLE AS $$
	SELECT * FROM payonce.call c
	 WHERE (c.fingerprint = p_fingerprint OR c.identity = p_identity)
	   AND NOT c.is_answered AND c.gateway IS DISTINCT FROM p_gateway
$$;

-- Attaches a caller to the chosen call.  Returns false if the call has become
-- unusable since it was read.  The row lock of the update excludes cancel_abandoned().
CREATE OR REPLACE FUNCTION payonce.call_take(p_gateway int, p_match text, p_key text,
    p_call bigint) RETURNS boolean
LANGUAGE plpgsql
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
AS $$
DECLARE
	v_task	bigint;
	v	record;
BEGIN
	UPDATE payonce.call c SET gateway = p_gateway
	 WHERE c.id = p_call AND (p_key IS NOT NULL OR NOT c.is_answered)
	RETURNING c.task_id INTO v_task;
	SELECT t.attempt, t.status, t.purged_at INTO v FROM payonce.generation_task t
	 WHERE t.id = v_task AND (p_key IS NULL OR t.dedupe_key = p_key)
	   AND payonce.call_outcome(p_match, t) <> 'void';
	IF NOT FOUND THEN
		UPDATE payonce.call c SET gateway = nullif(c.gateway, p_gateway) WHERE c.id = p_call;
		RETURN false;
	ELSIF v.purged_at IS NOT NULL THEN
		PERFORM payonce.refuse_purged(ARRAY[v_task]);
	ELSIF v.status <> 'SUCCEEDED' THEN
		PERFORM payonce.resume_task(v_task);
	END IF;
	PERFORM payonce.add_event(v_task, v.attempt, v.status, 'asked_again', NULL, NULL)
	 WHERE NOT EXISTS (SELECT FROM payonce.task_event e
		WHERE e.task_id = v_task AND e.reason = 'asked_again');
	RETURN true;
END $$;

-- Frees the key of a task, if the task is still void.
CREATE OR REPLACE FUNCTION payonce.call_release_key(p_match text, p_task bigint)
RETURNS void LANGUAGE plpgsql
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
AS $$
BEGIN
	UPDATE payonce.generation_task t SET dedupe_key = NULL
	 WHERE t.id = p_task AND payonce.call_outcome(p_match, t) = 'void';
END $$;

-- Attaches a request to the call that it repeats, or returns NULLs if it is a new
-- order.  The arguments are those of call_admit().
-- p_is_large: the input comes only with a second try, if this one finds nothing.
CREATE OR REPLACE FUNCTION payonce.call_find(p_gateway int, p_key text,
    p_fingerprint text, p_identity text, p_kind text, p_reclaim_s int, p_waited_ms int,
    p_now timestamptz, p_model text, p_input text, p_customer text,
    p_is_large boolean, OUT call_id bigint, OUT task_id bigint)
LANGUAGE plpgsql
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
AS $$
DECLARE
	v_match	text := CASE WHEN p_key IS NULL THEN 'content' ELSE 'key' END;
	v_choice text;
	v_is_same boolean;
BEGIN
	LOOP
		IF p_key IS NOT NULL THEN
			SELECT c.id, t.id, payonce.call_choice('key',
				payonce.call_outcome('key', t), NULL, false, false),
			    payonce.is_same_call(c, p_fingerprint, p_identity, p_kind)
			  INTO call_id, task_id, v_choice, v_is_same
			  FROM payonce.generation_task t
			  JOIN payonce.call c ON c.task_id = t.id
			 WHERE t.dedupe_key = p_key;
		ELSE
			SELECT c.id, c.task_id, s.choice INTO call_id, task_id, v_choice
			  FROM payonce.call_candidates(p_gateway, p_fingerprint, p_identity) c,
			  LATERAL (SELECT t.submit_started_at, payonce.call_choice('content',
				    payonce.call_outcome('content', t),
				    (SELECT payonce.gateway_liveness(l, p_now, p_waited_ms)
					FROM payonce.gateway_lease l WHERE l.gateway = c.gateway),
				    false, false) AS choice
				  FROM payonce.generation_task t
				 WHERE t.id = c.task_id AND payonce.run_of(t.dedupe_key) IS NULL
				   AND t.customer IS NOT DISTINCT FROM nullif(btrim(p_customer), '')
				   AND coalesce(t.finished_at
					> p_now - p_reclaim_s * interval '1 second', true)
				OFFSET 0) s
			 WHERE s.choice <> 'skip'
			   AND payonce.is_same_call(c, p_fingerprint, p_identity, p_kind)
			 -- Lost commits can bring back an unsent call beside its paid retry.
			 ORDER BY s.choice = 'wait', s.submit_started_at IS NULL, c.id LIMIT 1;
		END IF;
		EXIT WHEN NOT FOUND;
		IF v_choice = 'wait' THEN
			RAISE lock_not_available;
		ELSIF v_choice = 'order' THEN
			PERFORM payonce.call_release_key(v_match, task_id);
		ELSIF NOT v_is_same AND p_is_large AND EXISTS (
		    SELECT FROM payonce.generation_task t WHERE t.id = task_id
		       AND (t.unsigned_input IS NOT NULL
			OR EXISTS (SELECT FROM payonce.signed_urls(t.input)))) THEN
			call_id := NULL;
			task_id := NULL;
			EXIT;
		ELSIF (CASE WHEN NOT v_is_same THEN
		    NOT payonce.is_signed_anew(task_id, p_kind, p_model, p_input::jsonb) END) THEN
			RAISE 'payonce: this Idempotency-Key was already used for a different '
			    'request (task %)', task_id USING ERRCODE = 'unique_violation';
		ELSE
			EXIT WHEN payonce.call_take(p_gateway, v_match, p_key, call_id);
		END IF;
	END LOOP;
END $$;
