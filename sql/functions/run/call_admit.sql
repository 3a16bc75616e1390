-- call_admit.sql - admits one call of a gateway, which may belong to a run.

-- Attaches a caller to an undelivered response, or orders a task.
-- p_fingerprint, p_identity: see is_same_call().
-- p_key: the caller's Idempotency-Key, which then alone decides.
-- p_words: strings of the request that may be ids of objects.
-- p_input: NULL only attaches; call_id is then NULL if there is nothing.
-- p_request: the envelope, followed by the parts that are stored as p_token.
-- p_waited_ms: since the request arrived.
-- Many calls share a transaction, so an error is returned and not raised.
-- State 55P03 means "call again shortly".
CREATE OR REPLACE FUNCTION payonce.call_admit(p_gateway int, p_host text,
    p_client text, p_fingerprint text, p_key text, p_kind text, p_model text,
    p_input text, p_customer text, p_reclaim_s int, p_waited_ms int,
    p_words text[], p_token text, p_request bytea, p_identity text,
    OUT call_id bigint, OUT task_id bigint, OUT is_old boolean,
    OUT is_local boolean, OUT state text, OUT message text)
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
AS $$
#variable_conflict use_column
DECLARE
	v_now	timestamptz := clock_timestamp();
	v_host	text := payonce.call_host(p_host, p_kind);
	v_old	record;
	v_input	jsonb;
	v_is_large boolean;
BEGIN
	is_local := v_host <> '';
	-- The retry of a lost call without a key is recognized only here.
	IF payonce.is_restoring(true) THEN
		RAISE lock_not_available;
	END IF;
	IF p_words <> '{}' THEN
		PERFORM payonce.call_refuse_foreign(p_client, p_words);
	END IF;
	p_key := payonce.run_alias(p_key);
	IF NOT payonce.lock_call(coalesce(p_key, p_fingerprint),
	    coalesce(p_key, p_identity)) THEN
		RAISE lock_not_available;
	END IF;
	v_old := payonce.call_find(p_gateway, p_key, p_fingerprint, p_identity, p_kind,
	    p_reclaim_s, p_waited_ms, v_now, p_model, p_input, p_customer, p_input IS NULL);
	is_old := v_old.call_id IS NOT NULL;
	IF is_old THEN
		call_id := v_old.call_id;
		task_id := v_old.task_id;
		IF p_key IS NOT NULL THEN
			PERFORM payonce.call_take_signatures(task_id, p_input::jsonb, p_token, p_request);
		END IF;
		PERFORM payonce.drop_parts(p_token);
	END IF;
	IF is_old OR p_input IS NULL THEN
		RETURN;
	END IF;
	v_input := p_input::jsonb;
	v_is_large := EXISTS (SELECT FROM payonce.call_body b
	    WHERE b.name = p_token);
	task_id := payonce.call_order(p_client, p_kind, p_model, v_input, p_key,
	    p_customer, v_is_large);
	INSERT INTO payonce.call (task_id, client, fingerprint, gateway, token,
	    is_detached, identity)
	VALUES (task_id, p_client, p_fingerprint, p_gateway, p_token, false,
	    p_identity)
	RETURNING id INTO call_id;
	IF v_is_large THEN
		PERFORM payonce.keep_body(task_id, p_token, p_request, p_kind,
		    p_model, v_input);
	ELSE
		INSERT INTO payonce.call_request VALUES (task_id, p_request);
	END IF;
	PERFORM payonce.call_announce(p_kind, ARRAY[task_id], nullif(v_host, ''));
EXCEPTION WHEN OTHERS THEN
	state := SQLSTATE;
	message := regexp_replace(SQLERRM, '^payonce: ', '');
	-- A host may have restored the call with this key since the lookup.
	IF state = '23505' AND EXISTS (SELECT FROM payonce.generation_task t
	    JOIN payonce.call c ON c.task_id = t.id
	   WHERE t.dedupe_key = p_key
	     AND payonce.is_same_call(c, p_fingerprint, p_identity, p_kind)) THEN
		state := '55P03';
	ELSIF state <> '55P03' AND state NOT LIKE '40%' THEN
		PERFORM payonce.drop_parts(p_token);
	END IF;
END $$;
