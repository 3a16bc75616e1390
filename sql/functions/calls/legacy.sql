-- legacy.sql - entry points that only the programs of earlier releases call.
-- They keep those programs working during a rolling upgrade.

-- A number for a gateway.  Its session holds a lock of that number, so everybody
-- sees when it is gone, and its callers with it.  p_calls: those that still wait
-- there, when it was only the connection that had gone.
CREATE OR REPLACE FUNCTION payonce.gateway_begin(p_calls bigint[]) RETURNS int
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
DECLARE
	v_gateway	int := nextval('payonce.gateway_seq');
BEGIN
	PERFORM pg_advisory_lock('payonce.gateway_seq'::regclass::oid::int,
	    v_gateway);
	UPDATE payonce.call c SET gateway = v_gateway WHERE c.id = ANY (p_calls);
	RETURN v_gateway;
END $$;

CREATE OR REPLACE FUNCTION payonce.gateway_lives(p_gateway int) RETURNS boolean
LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	RETURN EXISTS (SELECT FROM pg_locks l
	    WHERE l.locktype = 'advisory' AND l.granted
	      AND l.classid = 'payonce.gateway_seq'::regclass::oid
	      AND l.objid = p_gateway::oid AND l.database = (
		SELECT d.oid FROM pg_database d
		 WHERE d.datname = current_database()));
END $$;

-- call_admit() for the gateway of 0.2.
CREATE OR REPLACE FUNCTION payonce.call_begin(p_gateway int, p_client text,
    p_fingerprint text, p_key text, p_kind text, p_model text, p_input jsonb,
    p_customer text, p_reclaim_s int, OUT call_id bigint, OUT task_id bigint,
    OUT is_old boolean)
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
#variable_conflict use_column
BEGIN
	PERFORM pg_advisory_xact_lock('payonce.call'::regclass::oid::int,
	    hashtext(coalesce(p_key, p_fingerprint)));
	SELECT * INTO call_id, task_id FROM payonce.call_find(p_gateway, p_key,
	    p_fingerprint, NULL, p_kind, p_reclaim_s, NULL, now());
	is_old := call_id IS NOT NULL;
	IF is_old THEN
		RETURN;
	END IF;
	task_id := payonce.call_order(p_kind, p_model, p_input, p_key,
	    p_customer);
	INSERT INTO payonce.call (task_id, client, fingerprint, gateway)
	VALUES (task_id, p_client, p_fingerprint, p_gateway)
	RETURNING id INTO call_id;
END $$;

-- The caller has the answer, or is gone without it.
CREATE OR REPLACE FUNCTION payonce.call_end(p_call bigint, p_is_answered boolean)
RETURNS void LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	UPDATE payonce.call c
	   SET gateway = NULL, is_answered = (c.is_answered OR p_is_answered)
	       AND t.status <> 'OUTCOME_UNKNOWN'
	  FROM payonce.generation_task t
	 WHERE c.id = p_call AND t.id = c.task_id;
END $$;

-- A client takes back a task of its own; NULL: it has no such task.
CREATE OR REPLACE FUNCTION payonce.call_cancel(p_client text, p_task bigint) RETURNS text
LANGUAGE sql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
	SELECT payonce.cancel(c.task_id) FROM payonce.call c
	 WHERE c.task_id = p_task AND c.client = p_client LIMIT 1
$$;

-- call_admit() for the gateways of 0.3.0 and 0.4.0.
CREATE OR REPLACE FUNCTION payonce.call_open(p_gateway int, p_host text,
    p_client text, p_fingerprint text, p_key text, p_kind text, p_model text,
    p_input text, p_customer text, p_reclaim_s int, p_waited_ms int,
    p_words text[], p_token text, p_request bytea,
    OUT call_id bigint, OUT task_id bigint, OUT is_old boolean,
    OUT is_local boolean, OUT state text, OUT message text)
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	SELECT * INTO call_id, task_id, is_old, is_local, state, message
	  FROM payonce.call_admit($1, $2, $3, $4, $5, $6, $7, $8, $9, $10,
	    $11, $12, $13, $14, NULL);
END $$;

-- run_admit() for the gateway of 0.4.0.
CREATE OR REPLACE FUNCTION payonce.run_take(p_gateway int, p_host text,
    p_client text, p_name text, p_attempt text, p_fingerprint text,
    p_account text, p_kind text, p_key text, p_waited_ms int, p_token text,
    OUT key text, OUT call_id bigint, OUT task_id bigint, OUT is_old boolean,
    OUT is_local boolean, OUT status int, OUT response text, OUT state text,
    OUT message text)
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	SELECT a.key, a.call_id, a.task_id, a.is_old, a.is_local, a.status, a.response,
	    a.state, a.message
	  INTO key, call_id, task_id, is_old, is_local, status, response, state, message
	  FROM payonce.run_admit($1, $2, $3, $4, $5, $6, $7, $8, $9, $10,
	    $11, NULL, NULL) a;
END $$;

-- run_settle() for the gateway of 0.4.0.  Each list has tokens between blanks.
CREATE OR REPLACE FUNCTION payonce.run_close(p_gateway int, p_received text,
    p_errors text, p_left text, p_open text) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	PERFORM payonce.run_settle(p_gateway, json_agg(json_build_object(
	    'token', t.token, 'state', l.state)))
	  FROM (VALUES ('received', p_received), ('error', p_errors),
		('left', p_left), ('open', p_open)) l(state, tokens),
	       unnest(string_to_array(l.tokens, ' ')) t(token);
END $$;

-- run_summary() for the gateway of 0.4.0.
CREATE OR REPLACE FUNCTION payonce.run_report(p_client text, p_name text,
    p_attempt text, p_limit text, OUT body json, OUT is_running boolean,
    OUT state text, OUT message text)
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	SELECT (s.body - 'causes')::json, s.is_running, s.state, s.message
	  INTO body, is_running, state, message
	  FROM payonce.run_summary($1, $2, $3, $4 IS NOT NULL,
	    jsonb_strip_nulls(jsonb_build_object('limit', $4)), false, '{}', '{}') s;
END $$;

-- call_advance() and call_states() for the gateways of 0.3.0 to 0.6.0.
CREATE OR REPLACE FUNCTION payonce.call_polls(p_calls bigint[], p_host text,
    p_queued bigint[])
RETURNS TABLE (call_id bigint, task_id bigint, status text, reason text,
    detail text, output text, http_status int, type text, kind text,
    model text, is_over boolean, files text, age_s int,
    attempt int, token text, request_id text,
    is_decided boolean, is_detached boolean, stream text, stream_path text)
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	PERFORM payonce.call_advance(p_calls, p_host, p_queued);
	RETURN QUERY SELECT * FROM payonce.call_states(p_calls, true);
END $$;

-- claim_tasks() and take_over_tasks() with large bodies in the rows, for supervisors
-- of earlier releases.
CREATE OR REPLACE FUNCTION payonce.claim(p_owner text, p_kinds text[],
    p_providers text[], p_models text[], p_limits int[], p_lease_s int,
    p_incarnation uuid, p_beacon bigint, p_heads payonce.place[])
RETURNS SETOF payonce.claimed
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	RETURN QUERY SELECT w.* FROM payonce.claim_tasks($1, $2, $3, $4, $5, $6,
	    $7, $8, $9) c, payonce.with_body(c) w;
END $$;

CREATE OR REPLACE FUNCTION payonce.take_over(p_owner text, p_kinds text[],
    p_providers text[], p_models text[], p_limits int[], p_lease_s int,
    p_incarnation uuid, p_beacon bigint, p_heads payonce.place[])
RETURNS SETOF payonce.claimed
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	RETURN QUERY SELECT w.* FROM payonce.take_over_tasks($1, $2, $3, $4, $5, $6,
	    $7, $8, $9) c, payonce.with_body(c) w;
END $$;
