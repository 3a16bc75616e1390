-- gateway.sql - calls that came over HTTP, and who got their answers.
--
-- The providers' clients send a request again by themselves when its connection
-- broke or their patience ended, and each of these would be bought.  So each
-- answer is handed to one caller: before anything is bought, the oldest answer
-- to an equal request that nobody received is handed over.  Else it is a new
-- order, also where an equal one is under way: who asks for four pictures of one
-- prompt at once gets four.
--
-- The other functions for calls are in calls/.

-- Why nothing of a kind is sent, for longer than a caller can wait; NULL: it is.
CREATE OR REPLACE FUNCTION payonce.call_hold(p_kind text, OUT reason text, OUT detail text)
LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	SELECT h.reason, h.detail INTO reason, detail FROM payonce.kind_hold h
	 WHERE h.kind = p_kind AND coalesce(h.until_at > now(), true);
	IF reason <> 'budget' THEN
		detail := format('kind %s is held (%s). Nothing was sent that '
		    'costs money. ', p_kind, concat_ws(': ', reason, detail))
		    || CASE WHEN payonce.is_probed(reason) THEN 'Retry.'
		    ELSE 'Once the cause is fixed: payonce release ' || p_kind
		    END;
		reason := 'kind_held';
	END IF;
END $$;

-- Whether a kind's hold ends without a person, so that a caller should retry.
CREATE OR REPLACE FUNCTION payonce.hold_is_brief(p_kind text) RETURNS boolean
LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	RETURN EXISTS (SELECT FROM payonce.kind_hold h
	    WHERE h.kind = p_kind AND payonce.is_probed(h.reason));
END $$;

-- A call whose caller has its task number stays queued during a brief hold.  So
-- does any call until the barrier is lifted: it may have been sent in lost commits.
CREATE OR REPLACE FUNCTION payonce.outlasts_hold(c payonce.call, p_kind text)
RETURNS boolean LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	RETURN (payonce.hold_is_brief(p_kind)
	    AND c.is_detached IS TRUE)
	    OR (SELECT i.lifted_at IS NULL
		OR i.timeline <> payonce.server_timeline()
		  FROM payonce.incarnation i ORDER BY i.n DESC LIMIT 1) IS TRUE;
END $$;

-- Enqueues the task of a new call, unless its kind is held.
CREATE OR REPLACE FUNCTION payonce.call_order(p_kind text, p_model text,
    p_input jsonb, p_key text, p_customer text,
    p_is_checked boolean DEFAULT false, OUT task_id bigint)
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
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
	SELECT * INTO v_hold FROM payonce.call_hold(p_kind);
	IF v_hold.reason IS NOT NULL
	    AND NOT payonce.start_probe(p_kind, task_id) THEN
		RAISE EXCEPTION 'payonce: %', v_hold.detail
		    USING ERRCODE = CASE WHEN v_hold.reason = 'budget'
			THEN 'configuration_limit_exceeded'
			WHEN payonce.hold_is_brief(p_kind) THEN 'PO503'
			ELSE 'object_not_in_prerequisite_state' END;
	END IF;
END $$;

-- What there is to say to these callers by now; p_all: whatever state their tasks
-- are in, and so to a client that asks how it goes with a task of its own.  One
-- that waits for its budget, or for a person who releases its kind, is canceled:
-- nobody will be there to receive it.  Its Idempotency-Key is free again.
CREATE OR REPLACE FUNCTION payonce.call_answers(p_calls bigint[],
    p_client text DEFAULT NULL, p_task bigint DEFAULT NULL,
    p_all boolean DEFAULT false)
RETURNS TABLE (call_id bigint, task_id bigint, status text, reason text,
    detail text, output text, http_status int, type text, kind text,
    model text, is_over boolean, files text, age_s int)
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
#variable_conflict use_column
DECLARE
	v_task		bigint;
	v_blocked	bigint[];
	v_dropped	constant text := 'not sent: its kind was held, or a budget was spent';
BEGIN
	IF p_task IS NOT NULL THEN
		p_calls := ARRAY(SELECT c.id FROM payonce.call c
		    WHERE c.task_id = p_task AND c.client = p_client LIMIT 1);
		p_all := true;
	END IF;
	FOR call_id, task_id, status, reason, detail, output, http_status, type,
	    kind, model, is_over, files, age_s IN
	SELECT c.id, t.id, CASE WHEN t.purged_at IS NOT NULL AND t.id = p_task
		THEN 'FAILED' ELSE t.status::text END,
	    CASE WHEN t.purged_at IS NOT NULL THEN 'purged'
		-- The gateway explains a parked task by its cause.
		WHEN t.status = 'OUTCOME_UNKNOWN' THEN payonce.parked_cause(t)
		-- An earlier poll has canceled it, but the caller still waits, so
		-- that poll's result was lost.  This reason makes the caller retry.
		WHEN t.status = 'CANCELED' AND t.detail = v_dropped
		    AND p_all AND p_task IS NULL THEN 'caller_left'
		ELSE coalesce(h.reason, t.reason) END,
	    coalesce(h.detail, t.detail),
	    coalesce(t.result->'output', CASE t.status WHEN 'SUCCEEDED'
		THEN t.result ELSE t.result->'error' END)::text,
	    CASE WHEN jsonb_typeof(t.result->'http_status') = 'number'
		THEN (t.result->>'http_status')::int
		WHEN h.reason <> 'budget' AND payonce.hold_is_brief(t.kind)
		THEN 503 END,
	    t.result #>> '{artifacts,0,type}', t.kind, t.model,
	    t.finished_at IS NOT NULL OR t.status = 'OUTCOME_UNKNOWN',
	    (t.result->'artifacts')::text,
	    extract(epoch FROM now() - t.finished_at)::int
	  FROM payonce.call c
	  JOIN payonce.generation_task t ON t.id = c.task_id
	  LEFT JOIN LATERAL payonce.call_hold(t.kind) h
	    ON h.reason IS NOT NULL AND t.status = 'PENDING'
	   AND NOT payonce.is_probe(t.id)
	   AND NOT payonce.outlasts_hold(c, t.kind)
	 WHERE c.id = ANY (p_calls)
	   AND (p_all OR t.finished_at IS NOT NULL
	    OR t.status = 'OUTCOME_UNKNOWN' OR h.reason IS NOT NULL
	    OR (t.status = 'PENDING' AND t.reason = 'budget'))
	LOOP
		IF status = 'PENDING' AND reason IN ('budget', 'kind_held') THEN
			-- The wait may have just ended, and a host may be claiming it.
			PERFORM FROM payonce.generation_task t
			 WHERE t.id = call_answers.task_id AND t.status = 'PENDING'
			   FOR NO KEY UPDATE SKIP LOCKED;
			IF FOUND THEN
				v_blocked := v_blocked || call_id;
			ELSE
				CONTINUE WHEN NOT p_all;
				SELECT NULL, NULL, NULL INTO reason, detail, http_status;
			END IF;
		END IF;
		RETURN NEXT;
	END LOOP;
	-- Exactly those whose callers are told why; a hold may change meanwhile.
	FOR v_task IN
		SELECT t.id FROM payonce.call c
		  JOIN payonce.generation_task t ON t.id = c.task_id
		 WHERE c.id = ANY (v_blocked) AND t.status = 'PENDING'
		   AND NOT payonce.is_probe(t.id)
		   AND NOT payonce.outlasts_hold(c, t.kind)
	LOOP
		IF payonce.cancel(v_task) = 'canceled' THEN
			UPDATE payonce.generation_task t
			   SET dedupe_key = NULL, detail = v_dropped
			 WHERE t.id = v_task;
		END IF;
	END LOOP;
	-- Who hears that a task is parked has no answer yet, also where the
	-- order was answered with a number to ask by.
	UPDATE payonce.call c SET is_answered = false, gateway = NULL
	  FROM payonce.generation_task t
	 WHERE c.id = ANY (p_calls) AND t.id = c.task_id
	   AND t.status = 'OUTCOME_UNKNOWN';
END $$;
