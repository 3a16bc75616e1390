-- call_order.sql - calls that came over HTTP, and who got their answers.
--
-- The providers' clients send a request again by themselves when its connection
-- broke or their patience ended, and each of these would be bought.  So each
-- answer is handed to one caller: before anything is bought, the oldest answer
-- to an equal request that nobody received is handed over.  Else it is a new
-- order, also where an equal one is under way: who asks for four pictures of one
-- prompt at once gets four.

-- Whether a kind's hold ends without a person, so that a caller should retry.
CREATE OR REPLACE FUNCTION payonce.hold_is_brief(p_kind text) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
BEGIN
	RETURN EXISTS (SELECT FROM payonce.kind_hold h
	    WHERE h.kind = p_kind AND payonce.is_probed(h.reason));
END $$;

-- A call whose caller has its task number stays queued during a brief hold.  So
-- does any call until the barrier is lifted: it may have been sent in lost commits.
CREATE OR REPLACE FUNCTION payonce.outlasts_hold(c payonce.call, p_kind text)
RETURNS boolean LANGUAGE plpgsql STABLE AS $$
DECLARE
	v	payonce.incarnation;
BEGIN
	IF c.is_detached AND payonce.hold_is_brief(p_kind) THEN
		RETURN true;
	END IF;
	SELECT i.* INTO v FROM payonce.newest_incarnation i;
	IF NOT FOUND THEN
		RETURN false;
	END IF;
	RETURN v.lifted_at IS NULL OR NOT payonce.is_same_server(v);
END $$;

-- Enqueues the task of a new call, unless its kind is held.
CREATE OR REPLACE FUNCTION payonce.call_order(p_client text, p_kind text, p_model text,
    p_input jsonb, p_key text, p_customer text,
    p_is_checked boolean DEFAULT false, OUT task_id bigint)
LANGUAGE plpgsql AS $$
DECLARE
	v_hold	record;
BEGIN
	-- Not enqueue(): the caller's body is sent as it is, with its own model.
	task_id := payonce.add_task(p_kind, p_input, p_model, p_key, 100, NULL,
	    payonce.run_job(payonce.run_of(p_key)), NULL, p_customer, NULL, NULL,
	    p_is_checked);
	IF NOT EXISTS (SELECT FROM payonce.kind_hold h WHERE h.kind = p_kind) THEN
		RETURN;
	END IF;
	SELECT * INTO v_hold FROM payonce.call_hold(p_kind, p_client);
	IF v_hold.reason IS NOT NULL
	    AND NOT payonce.start_probe(p_kind, task_id) THEN
		RAISE EXCEPTION 'payonce: %', v_hold.detail
		    USING ERRCODE = CASE WHEN v_hold.reason = 'budget'
			THEN 'configuration_limit_exceeded'
			WHEN payonce.hold_is_brief(p_kind) THEN 'PO503'
			ELSE 'object_not_in_prerequisite_state' END;
	END IF;
END $$;

-- cancel_blocked_calls() and call_states() for a client that asks for its task.
CREATE OR REPLACE FUNCTION payonce.call_answers(p_client text, p_task bigint)
RETURNS TABLE (call_id bigint, task_id bigint, status text, reason text,
    detail text, output text, http_status int, type text, kind text,
    model text, is_over boolean, files text, age_s int)
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
#variable_conflict use_column
DECLARE
	v_calls		bigint[] := ARRAY(SELECT c.id FROM payonce.call c
			    WHERE c.task_id = p_task AND c.client = p_client LIMIT 1);
	v_is_refused	boolean := payonce.cancel_blocked_calls(v_calls);
BEGIN
	FOR call_id, task_id, status, reason, detail, output, http_status, type,
	    kind, model, is_over, files, age_s IN
	SELECT s.call_id, s.task_id, s.status, s.reason, s.detail, s.output,
	    s.http_status, s.type, s.kind, s.model, s.is_over, s.files, s.age_s
	  FROM payonce.call_states(v_calls, v_is_refused) s
	LOOP
		-- Who hears that a task is parked has no answer yet, also where the
		-- order was answered with a number to ask by.
		IF status = 'OUTCOME_UNKNOWN' THEN
			UPDATE payonce.call c SET is_answered = false, gateway = NULL
			 WHERE c.id = call_id;
		END IF;
		RETURN NEXT;
	END LOOP;
END $$;

-- Keeps the request of a new task, with the parts named p_token.
CREATE OR REPLACE FUNCTION payonce.keep_body(p_task bigint, p_token text,
    p_envelope bytea, p_kind text, p_model text, p_input jsonb) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
	v_bytes	bigint;
	v_cost	numeric;
BEGIN
	WITH part AS (
		UPDATE payonce.call_body b SET task_id = p_task
		 WHERE b.name = p_token AND b.task_id IS NULL
		RETURNING length(b.bytes) AS bytes)
	SELECT sum(p.bytes) INTO STRICT v_bytes FROM part p;
	IF v_bytes IS NULL THEN
		-- Its first admission was committed, and has ended unnoticed.
		RAISE 'the body of this call belongs to another task'
		    USING ERRCODE = 'PO412';
	END IF;
	-- Here, and not at the mark, where it would delay other tasks.
	SELECT (payonce.list_estimate(k.provider, coalesce(p_model, k.model),
	    p_input)).cost INTO v_cost FROM payonce.kind k
	 WHERE k.kind = p_kind AND NOT EXISTS (
		SELECT FROM payonce.price_of(p_kind, coalesce(p_model, k.model)));
	INSERT INTO payonce.call_request
	VALUES (p_task, p_envelope, p_token, v_bytes, v_cost);
END $$;
