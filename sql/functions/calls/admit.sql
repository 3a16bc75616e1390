-- admit.sql - what the gateway calls.  Nothing here relies on session state.
--
-- A retry attaches to the call of an identical request unless a gateway still
-- has a caller for it.  Gateways show that by renewing a lease.  Taking a live
-- gateway for dead gives one response to two callers; the opposite would pay
-- twice.  So a gateway counts as alive only after it has renewed twice since
-- the retry arrived: by then it has also reported a disconnect.

-- Begins a lease under a new number, for the calls in p_calls.  Whoever had the
-- same address with another socket is dead.
CREATE OR REPLACE FUNCTION payonce.gateway_enter(p_gateway int, p_former int,
    p_address text, p_listener int, p_calls bigint[]) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	DELETE FROM payonce.gateway_lease l WHERE l.gateway = p_former
	    OR (l.address = p_address AND l.listener <> p_listener)
	    OR l.renewed_at < now() - interval '1 day';
	UPDATE payonce.call c SET gateway = p_gateway WHERE c.id = ANY (p_calls);
END $$;

CREATE OR REPLACE FUNCTION payonce.gateway_renew(p_gateway int, p_address text,
    p_listener int) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	INSERT INTO payonce.gateway_lease AS l
	VALUES (p_gateway, p_address, p_listener, clock_timestamp())
	ON CONFLICT (gateway) DO UPDATE
	SET previous_at = l.renewed_at, renewed_at = excluded.renewed_at;
END $$;

-- gateway_renew() that fails if the lease is gone, as after a crash or failover.
-- Reports of disconnects may be lost with it, so the gateway must enter again.
CREATE OR REPLACE FUNCTION payonce.gateway_keep(p_gateway int, p_address text,
    p_listener int) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	IF NOT EXISTS (SELECT FROM payonce.gateway_lease l
	    WHERE l.gateway = p_gateway) THEN
		RAISE 'payonce: the lease of this gateway is gone';
	END IF;
	PERFORM payonce.gateway_renew(p_gateway, p_address, p_listener);
END $$;

-- p_host if it can run a task of that kind, else '' for any host.  A response
-- is only replayed byte for byte on the host that recorded it.
CREATE OR REPLACE FUNCTION payonce.call_host(p_host text, p_kind text)
RETURNS text LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	RETURN coalesce((SELECT h.owner FROM payonce.host h
	    WHERE h.owner = p_host AND (h.kinds->>p_kind)::int > 0
	      AND h.left_at IS NULL
	      AND h.seen_at > now() - h.lease_s * interval '1 second'), '');
END $$;

-- Lets any host run the calls that were meant for one that is gone.
CREATE OR REPLACE FUNCTION payonce.unpin_calls() RETURNS void
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off
AS $$
BEGIN
	UPDATE payonce.generation_task u SET files_host = ''
	 WHERE u.id = ANY (ARRAY(SELECT t.id FROM payonce.generation_task t
		WHERE t.status = 'PENDING' AND t.due AND t.files_host <> ''
		  AND CASE WHEN t.parent_count = 0 AND t.files_host <> payonce.batch_owner()
		    THEN payonce.call_host(t.files_host, t.kind) = '' END
		  FOR NO KEY UPDATE SKIP LOCKED));
END $$;

-- One of these words that is the id of another client's object, or NULL.
CREATE OR REPLACE FUNCTION payonce.call_foreign(p_client text, p_words text[])
RETURNS text LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
    SET enable_hashjoin = off SET enable_mergejoin = off
AS $$
BEGIN
	RETURN (SELECT o.id FROM (SELECT c.id, c.client FROM payonce.call_object c
		UNION ALL
		SELECT t.remote_request_id COLLATE "C", (SELECT a.client
		    FROM payonce.api_task a WHERE a.task_id = t.id
		    UNION ALL SELECT a.client
		    FROM payonce.call a WHERE a.task_id = t.id LIMIT 1)
		  FROM payonce.generation_task t
		 WHERE t.remote_request_id IS NOT NULL) o
	    WHERE o.id = ANY (p_words) GROUP BY o.id
	   HAVING NOT bool_or(o.client = p_client) LIMIT 1);
END $$;

CREATE OR REPLACE FUNCTION payonce.call_refuse_foreign(p_client text,
    p_words text[]) RETURNS void LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
DECLARE
	v_id	text := payonce.call_foreign(p_client, p_words);
BEGIN
	IF v_id IS NOT NULL THEN
		RAISE 'this client has no object %', v_id
		    USING ERRCODE = 'no_data_found';
	END IF;
END $$;

-- Whether a request repeats a call.  Its identity ignores the order of members.
-- Calls and gateways of earlier releases have only the fingerprint, which also
-- tells accounts apart (fingerprint.sql).
CREATE OR REPLACE FUNCTION payonce.is_same_call(c payonce.call,
    p_fingerprint text, p_identity text, p_kind text) RETURNS boolean
LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	IF c.fingerprint = p_fingerprint THEN
		RETURN (c.identity = p_identity) IS NOT FALSE;
	END IF;
	RETURN (c.identity = p_identity) IS TRUE AND EXISTS (
	    SELECT FROM payonce.generation_task t
	     WHERE t.id = c.task_id AND t.kind = p_kind);
END $$;

-- Locks a request against identical ones at other gateways.  False: it is taken.
CREATE OR REPLACE FUNCTION payonce.lock_call(p_fingerprint text, p_identity text)
RETURNS boolean LANGUAGE sql AS $$
	SELECT pg_try_advisory_xact_lock('payonce.call'::regclass::oid::int,
		hashtext(p_fingerprint))
	   AND pg_try_advisory_xact_lock('payonce.call'::regclass::oid::int,
		hashtext(coalesce(p_identity, p_fingerprint)))
$$;

-- Hands the tasks of new calls to p_host, or to any host if that is NULL.
CREATE OR REPLACE FUNCTION payonce.call_announce(p_kind text, p_tasks bigint[],
    p_host text) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	-- With a single host there is nobody else to keep the tasks from.
	IF EXISTS (SELECT FROM payonce.host h
	    WHERE h.owner <> p_host AND h.left_at IS NULL) THEN
		UPDATE payonce.generation_task t SET files_host = p_host
		 WHERE t.id = ANY (p_tasks);
	END IF;
	PERFORM pg_notify('payonce_new', p_kind),
	    set_config('synchronous_commit', NULL, true);
END $$;

-- cancel_abandoned() may have canceled the task since the caller looked it up.
-- The gateway is then told to call again, which orders a new task.
CREATE OR REPLACE FUNCTION payonce.call_attach_or_retry(p_gateway int,
    p_call bigint, p_task bigint) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	PERFORM payonce.call_attach(p_gateway, p_call, p_task);
	IF EXISTS (SELECT FROM payonce.generation_task t WHERE t.id = p_task
	    AND t.status = 'CANCELED' AND t.reason = 'caller_left') THEN
		RAISE lock_not_available;
	END IF;
END $$;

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
	IF p_key IS NOT NULL THEN
		UPDATE payonce.generation_task t SET dedupe_key = NULL
		 WHERE t.dedupe_key = p_key AND t.status = 'FAILED'
		   AND t.reason = 'refused_for_now';
		SELECT c.id, c.task_id, payonce.is_same_call(c, p_fingerprint,
		    p_identity, p_kind) AS is_same INTO v_old
		  FROM payonce.generation_task t
		  JOIN payonce.call c ON c.task_id = t.id
		 WHERE t.dedupe_key = p_key;
		IF NOT v_old.is_same THEN
			RAISE EXCEPTION 'this Idempotency-Key was already used '
			    'for a different request (task %)', v_old.task_id
			    USING ERRCODE = 'unique_violation';
		END IF;
	ELSE
		SELECT c.id, c.task_id, coalesce(l.renewed_at > v_now
			- interval '3 seconds', false) AS is_leased INTO v_old
		  FROM payonce.call c
		  LEFT JOIN payonce.gateway_lease l ON l.gateway = c.gateway
		 WHERE (c.fingerprint = p_fingerprint OR c.identity = p_identity)
		   AND NOT c.is_answered
		   AND payonce.is_same_call(c, p_fingerprint, p_identity, p_kind)
		   AND c.gateway IS DISTINCT FROM p_gateway
		   AND coalesce(l.previous_at <= v_now
			- p_waited_ms * interval '1 millisecond', true)
		   AND (SELECT coalesce(t.finished_at > v_now
			    - p_reclaim_s * interval '1 second', true)
			AND t.status <> 'CANCELED'
			AND payonce.run_of(t.dedupe_key) IS NULL
			AND (t.status <> 'FAILED' OR (t.decided_by IS NULL
			    AND t.reason NOT IN ('refused_for_now',
			    'order_lost')))
			  FROM payonce.generation_task t WHERE t.id = c.task_id)
		 -- Lost commits can bring back an unsent call beside its paid retry.
		 ORDER BY is_leased, (SELECT t.submit_started_at IS NULL
			FROM payonce.generation_task t WHERE t.id = c.task_id), c.id
		 LIMIT 1;
		IF v_old.is_leased THEN
			RAISE lock_not_available;
		END IF;
	END IF;
	is_old := v_old.id IS NOT NULL;
	IF is_old THEN
		call_id := v_old.id;
		task_id := v_old.task_id;
		PERFORM payonce.call_attach_or_retry(p_gateway, call_id, task_id);
		PERFORM payonce.drop_parts(p_token);
	END IF;
	IF is_old OR p_input IS NULL THEN
		RETURN;
	END IF;
	v_input := p_input::jsonb;
	v_is_large := EXISTS (SELECT FROM payonce.call_body b
	    WHERE b.name = p_token);
	task_id := payonce.call_order(p_kind, p_model, v_input, p_key,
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

-- These callers left before a response began, so nobody has their task numbers.
-- That undoes what call_polls() did meanwhile, unless a retry has attached.
CREATE OR REPLACE FUNCTION payonce.call_withdraw(p_calls bigint[]) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
AS $$
BEGIN
	UPDATE payonce.call c SET is_detached = false
	 WHERE c.id = ANY (p_calls) AND c.is_detached
	   AND (SELECT t.submit_started_at IS NULL
		  FROM payonce.generation_task t WHERE t.id = c.task_id)
	   AND NOT EXISTS (SELECT FROM payonce.task_event e
		WHERE e.task_id = c.task_id AND e.reason = 'asked_again');
END $$;

-- These callers are gone, with their responses or without.
CREATE OR REPLACE FUNCTION payonce.call_close(p_gateway int,
    p_delivered bigint[], p_undelivered bigint[]) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
AS $$
BEGIN
	UPDATE payonce.call c SET gateway = nullif(c.gateway, p_gateway),
	       is_answered = c.is_answered OR c.id = ANY (p_delivered)
	 WHERE c.id = ANY (p_delivered || p_undelivered);
END $$;

-- Whether a call's gateway has stopped renewing.  It gets time to reconnect after
-- a database restart, unless it has been silent since before the last failover.
CREATE OR REPLACE FUNCTION payonce.gateway_is_gone(c payonce.call)
RETURNS boolean LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
DECLARE
	v_seen	timestamptz := greatest(c.made_at, (SELECT l.renewed_at
	    FROM payonce.gateway_lease l WHERE l.gateway = c.gateway));
	v_limit	timestamptz := clock_timestamp() - interval '5 seconds';
BEGIN
	IF v_seen >= v_limit THEN
		RETURN false;
	END IF;
	RETURN EXISTS (SELECT FROM payonce.skipped_at_seq s
		WHERE to_timestamp(s.last_value) < v_limit)
	    OR EXISTS (SELECT FROM payonce.incarnation i
		WHERE i.noted_at > v_seen AND i.lifted_at IS NOT NULL);
END $$;

-- Ends these locked, unmarked tasks and frees their keys.  A caller who still
-- waits for one is told to retry.
CREATE OR REPLACE FUNCTION payonce.cancel_unsent_calls(p_host text, p_ids bigint[])
RETURNS void
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	IF p_ids = '{}' THEN
		RETURN;
	END IF;
	INSERT INTO payonce.task_event (task_id, attempt, from_status, to_status,
	    reason, host)
	SELECT t.id, t.attempt, t.status, 'CANCELED', 'caller_left', p_host
	  FROM payonce.generation_task t WHERE t.id = ANY (p_ids);
	UPDATE payonce.generation_task t
	   SET status = 'CANCELED', reason = 'caller_left', detail = NULL,
	       dedupe_key = NULL, lease_owner = NULL, lease_expires_at = NULL,
	       finished_at = clock_timestamp(), updated_at = clock_timestamp()
	 WHERE t.id = ANY (p_ids);
	PERFORM payonce.settle(p_host, p_ids, NULL, true);
END $$;

-- Cancels the tasks that are about to be marked although nobody can receive their
-- response: calls without a key whose caller or gateway is gone.  Until then
-- they keep their place in the queue for a retry.  p_changes is that of write().
CREATE OR REPLACE FUNCTION payonce.cancel_abandoned(p_host text, p_changes json)
RETURNS void
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
DECLARE
	v_ids	bigint[];
BEGIN
	-- Most calls are too young for gateway_is_gone(), or no calls at all.
	IF NOT EXISTS (SELECT
	    FROM json_to_recordset(p_changes) AS a(op text, id bigint)
	    JOIN payonce.call c ON c.task_id = a.id
	   WHERE a.op = 'mark' AND (c.gateway IS NULL
	      OR c.made_at < clock_timestamp() - interval '4 seconds')) THEN
		RETURN;
	END IF;
	v_ids := ARRAY(SELECT t.id
	    FROM json_to_recordset(p_changes) AS a(op text, id bigint, token bigint)
	    JOIN payonce.call c ON c.task_id = a.id
	    JOIN payonce.generation_task t ON t.id = a.id
	   WHERE a.op = 'mark' AND t.lease_token = a.token
	     AND (t.status = 'RUNNING') IS TRUE AND t.submit_started_at IS NULL
	     AND NOT c.is_answered
	     AND (c.gateway IS NULL OR payonce.gateway_is_gone(c))
	     AND NOT c.is_detached
	     -- An operator's own requeue is bought, a standing one is not.
	     AND coalesce((SELECT p.resend_scope IS NOT NULL
		  FROM payonce.past_attempt p
		 WHERE p.task_id = t.id AND p.action = 'requeue'
		 ORDER BY p.id DESC LIMIT 1), t.dedupe_key IS NULL
		OR payonce.run_is_left(t.job_id, t.dedupe_key))
	     FOR NO KEY UPDATE OF t, c SKIP LOCKED);
	PERFORM payonce.cancel_unsent_calls(p_host, v_ids);
END $$;

-- Those of these calls whose task is in flight, but has no host that works on it.
CREATE OR REPLACE FUNCTION payonce.call_unleased(p_calls bigint[])
RETURNS TABLE (call_id bigint) LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	RETURN QUERY SELECT c.id FROM payonce.call c
	  JOIN payonce.generation_task t ON t.id = c.task_id
	 WHERE c.id = ANY (p_calls) AND t.status = 'RUNNING'
	   AND (t.lease_expires_at <> 'infinity' OR NOT EXISTS (
		SELECT FROM payonce.lease l WHERE l.task_id = t.id
		   AND l.expires_at > clock_timestamp()));
END $$;

-- Those of these calls that the database has lost and no host has restored.
CREATE OR REPLACE FUNCTION payonce.call_lost(p_calls bigint[])
RETURNS TABLE (call_id bigint) LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
AS $$
BEGIN
	IF NOT payonce.is_restoring(true) THEN
		RETURN QUERY SELECT unnest(p_calls) EXCEPT
		SELECT c.id FROM payonce.call c WHERE c.id = ANY (p_calls);
	END IF;
END $$;

-- The age of a queue at which asynchronous calls are detached.  With a slot
-- free the host is only slow, and the provider's own response is worth a wait.
CREATE OR REPLACE FUNCTION payonce.call_patience(p_kind text) RETURNS interval
LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	RETURN CASE WHEN (SELECT count(*) FROM payonce.generation_task t
		WHERE t.kind = p_kind AND t.status IN ('RUNNING', 'SUBMITTED'))
	    < (SELECT min(nullif((h.kinds->>p_kind)::int, 0))
		 FROM payonce.host h WHERE h.left_at IS NULL)
	    THEN interval '15 seconds' ELSE interval '2 seconds' END;
END $$;

-- Where the tasks of these calls stand: call_answers() and more.
-- A pending task follows its caller to p_host.  p_queued are calls of
-- asynchronous APIs: where the queue is seconds long, such a call is detached,
-- and its caller gets the task number instead of waiting for a slot.
CREATE OR REPLACE FUNCTION payonce.call_polls(p_calls bigint[], p_host text,
    p_queued bigint[])
RETURNS TABLE (call_id bigint, task_id bigint, status text, reason text,
    detail text, output text, http_status int, type text, kind text,
    model text, is_over boolean, files text, age_s int,
    attempt int, token text, request_id text,
    is_decided boolean, is_detached boolean, stream text, stream_path text)
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
    SET enable_hashjoin = off SET enable_mergejoin = off
AS $$
BEGIN
	IF p_queued <> '{}' THEN
		UPDATE payonce.call c SET is_detached = true
		 WHERE c.id = ANY (p_queued) AND NOT c.is_detached AND EXISTS (
			SELECT FROM payonce.generation_task t
			 WHERE t.id = c.task_id AND t.status = 'PENDING'
			   AND (SELECT CASE WHEN q.run_at > now() - interval '2 seconds'
				    THEN q.run_at > now()
				    ELSE q.run_at < now() - payonce.call_patience(t.kind)
				    END FROM (SELECT o.run_at
				  FROM payonce.generation_task o
				 WHERE o.kind = t.kind AND o.status = 'PENDING'
				   AND (o.due OR o.id = t.id) ORDER BY o.id LIMIT 1) q)
			   FOR NO KEY UPDATE SKIP LOCKED);
		IF FOUND THEN	-- the task number must survive a crash
			PERFORM set_config('synchronous_commit', NULL, true);
		END IF;
	END IF;
	UPDATE payonce.generation_task u SET files_host = s.host
	  FROM (SELECT t.id, w.host FROM payonce.call c
		  JOIN payonce.generation_task t ON t.id = c.task_id,
		  LATERAL (SELECT CASE WHEN NOT c.is_detached
			THEN payonce.call_host(p_host, t.kind) ELSE '' END) w(host)
		 WHERE c.id = ANY (p_calls) AND t.status = 'PENDING'
		   AND t.files_host <> '' AND t.files_host <> w.host
		   FOR NO KEY UPDATE OF t SKIP LOCKED) s
	 WHERE u.id = s.id;
	-- The caller of a parked task waits for the outcome of its recheck.
	IF EXISTS (SELECT FROM payonce.recheck r WHERE r.is_open) THEN
		p_calls := ARRAY(SELECT c.id FROM payonce.call c
		    WHERE c.id = ANY (p_calls) AND NOT payonce.is_rechecking(c.task_id));
	END IF;
	RETURN QUERY
	SELECT a.*, t.attempt, c.token, t.remote_request_id,
	    t.decided_by IS NOT NULL,
	    c.is_detached IS NOT FALSE,
	    t.result->>'stream', (t.result->'stream_path')::text
	  FROM payonce.call_answers(p_calls, p_all => true) a
	  JOIN payonce.call c ON c.id = a.call_id
	  JOIN payonce.generation_task t ON t.id = c.task_id
	 -- it has a later snapshot: a task that moved on is seen next time
	 WHERE a.status = t.status::text
	    -- It has canceled a blocked task, so only this row has the cause.
	    OR a.status = 'PENDING' AND a.reason IN ('budget', 'kind_held');
END $$;

-- Records the owners of new objects: [{id, client, kind, task_id}, ...].
-- With is_awaited a client gets the id next, so the row must survive a crash.
CREATE OR REPLACE FUNCTION payonce.call_own(p_objects json) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	INSERT INTO payonce.call_object (id, client, kind, task_id)
	SELECT o.id, o.client, o.kind, o.task_id
	  FROM json_populate_recordset(NULL::payonce.call_object, p_objects) o
	    ON CONFLICT DO NOTHING;
	IF p_objects::text LIKE '%"is_awaited"%' THEN
		PERFORM set_config('synchronous_commit', NULL, true);
	END IF;
END $$;

-- Authorizes a free call.  p_id is the provider's id of an object, or the
-- number of a task; object_kind is NULL unless it is this client's.
-- p_cancel: 'forwarded' if the caller's own request cancels it at the provider,
-- 'task' if the poll worker is to do that.  state: try again.
CREATE OR REPLACE FUNCTION payonce.call_access(p_client text, p_id text,
    p_words text[], p_cancel text, OUT object_kind text,
    OUT object_task bigint, OUT is_number boolean, OUT poll_url text,
    OUT foreign_id text, OUT request_id text, OUT state text)
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off SET lock_timeout = 20
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
AS $$
BEGIN
	foreign_id := payonce.call_foreign(p_client, p_words);
	-- Of an id that is a path, as Google's are, the last segment is recorded.
	SELECT o.kind, o.task_id INTO object_kind, object_task
	  FROM payonce.call_object o
	 WHERE o.id = regexp_replace(p_id, '^models/[^/]+/operations/', '')
	   AND o.client = p_client;
	IF NOT FOUND THEN
		SELECT t.kind, t.id INTO object_kind, object_task
		  FROM payonce.generation_task t
		  JOIN payonce.call c ON c.task_id = t.id
		 WHERE t.remote_request_id COLLATE "C" = p_id
		   AND c.client = p_client;
	END IF;
	is_number := NOT FOUND AND p_id ~ '^[0-9]{1,18}$';
	IF is_number THEN
		SELECT t.kind, t.id INTO object_kind, object_task
		  FROM payonce.call c
		  JOIN payonce.generation_task t ON t.id = c.task_id
		 WHERE c.task_id = p_id::bigint AND c.client = p_client;
	END IF;
	IF object_kind IS NULL AND p_id IS NOT NULL THEN
		PERFORM payonce.await_restore(false);
	END IF;
	SELECT t.poll_url, t.remote_request_id INTO poll_url, request_id
	  FROM payonce.generation_task t WHERE t.id = object_task;
	IF NOT FOUND OR p_cancel IS NULL OR foreign_id IS NOT NULL THEN
		RETURN;
	END IF;
	PERFORM set_config('synchronous_commit', NULL, true);
	IF is_number OR p_cancel = 'task' THEN
		PERFORM payonce.cancel(object_task);
	ELSE
		UPDATE payonce.generation_task t SET cancel_requested_at = now()
		 WHERE t.id = object_task AND t.result IS NULL
		   AND t.status IN ('RUNNING', 'SUBMITTED')
		   AND t.cancel_requested_at IS NULL;
	END IF;
EXCEPTION WHEN lock_not_available THEN
	state := SQLSTATE;
	object_task := NULL;
END $$;
