-- delivery.sql - an admitted call, until its caller has a response or is gone.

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
	      OR c.made_at < payonce.gateway_cutoff())) THEN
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
