-- delivery.sql - an admitted call, until its caller has a response or is gone.

-- These callers left before a response began, so nobody has their task numbers.
-- That undoes what call_advance() did meanwhile, unless a retry has attached.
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
LANGUAGE plpgsql STABLE AS $$
BEGIN
	RETURN CASE WHEN (SELECT count(*) FROM payonce.generation_task t
		WHERE t.kind = p_kind AND t.status IN ('RUNNING', 'SUBMITTED'))
	    < (SELECT min(nullif((h.kinds->>p_kind)::int, 0))
		 FROM payonce.host h WHERE h.left_at IS NULL)
	    THEN interval '15 seconds' ELSE interval '2 seconds' END;
END $$;

-- The oldest due task of a kind.  Only task_found has this order.  A deferred backlog
-- may come first there, and then the tasks that are next in turn stand for the queue.
CREATE OR REPLACE FUNCTION payonce.queue_head(p_kind text) RETURNS bigint
LANGUAGE plpgsql STABLE
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_sort = off
    SET enable_incremental_sort = off
AS $$
BEGIN
	RETURN coalesce(
	    (SELECT o.id FROM (SELECT t.id, t.due FROM payonce.generation_task t
		WHERE t.kind = ANY (ARRAY[p_kind]) AND t.status = 'PENDING'
		ORDER BY t.kind, t.status, t.id LIMIT 100) o WHERE o.due LIMIT 1),
	    (SELECT min(o.id) FROM (SELECT t.id FROM payonce.generation_task t
		WHERE t.kind = p_kind AND t.status = 'PENDING' AND t.due
		ORDER BY t.files_host, t.priority, t.turn, t.id LIMIT 100) o));
END $$;

-- Why the pending call c is refused although its task's kind is not held; or NULL.  It tries the
-- provider whenever the pause ends.  A laptop's network comes back, so its calls wait.
CREATE OR REPLACE FUNCTION payonce.unreached_refusal(c payonce.call, p_kind text, p_dedupe_key text)
RETURNS text LANGUAGE plpgsql STABLE AS $$
BEGIN
	RETURN (SELECT format('kind %s is paused: %s. Nothing was sent that costs money. Retry.',
		p_kind, payonce.outage_text(o))
	    FROM payonce.outage o
	   WHERE o.kind = p_kind AND o.class = 'unreached'
	     AND o.last_at >= o.since + (payonce.health_rules()).refuse_calls_after
	     AND EXISTS (SELECT FROM payonce.kind_pause p
		WHERE p.kind = p_kind AND p.reason = o.class AND p.until_at > now())
	     AND NOT c.is_detached AND payonce.run_of(p_dedupe_key) IS NULL AND NOT payonce.is_private());
END $$;

-- Cancels those of these calls that wait for a budget, a hold or an unreachable provider, since nobody
-- would be there to receive their responses.  The task keeps the cause.  A task
-- that a host is claiming is left alone.  Returns whether any was canceled.
CREATE OR REPLACE FUNCTION payonce.cancel_blocked_calls(p_calls bigint[]) RETURNS boolean
LANGUAGE plpgsql
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
    SET enable_hashjoin = off SET enable_mergejoin = off
AS $$
DECLARE
	r	record;
BEGIN
	FOR r IN SELECT t.id, coalesce(h.detail, u.refusal, t.detail) AS detail, CASE
		    WHEN h.reason = 'budget' THEN 'blocked_by_budget'
		    WHEN h.reason IS NOT NULL THEN CASE WHEN payonce.hold_is_brief(t.kind)
			THEN 'blocked_by_outage' ELSE 'blocked_by_hold' END
		    WHEN u.refusal IS NOT NULL THEN 'blocked_by_outage'
		    WHEN t.wait_cause = 'no_price' THEN 'blocked_without_price'
		    WHEN (SELECT b.by_host FROM payonce.budget b WHERE b.name = t.wait_budget)
			= 'payonce run' THEN 'blocked_by_run_limit'
		    ELSE 'blocked_by_budget' END AS reason
		  FROM payonce.call c
		  JOIN payonce.generation_task t ON t.id = c.task_id
		  LEFT JOIN LATERAL payonce.call_hold(t.kind, c.client) h
		    ON h.reason IS NOT NULL AND NOT payonce.is_probe(t.id)
		  LEFT JOIN payonce.unreached_refusal(c, t.kind, t.dedupe_key) u(refusal)
		    ON t.reason IS DISTINCT FROM 'budget'
		 WHERE c.id = ANY (p_calls) AND (t.status = 'PENDING') IS TRUE
		   AND CASE WHEN num_nonnulls(h.reason, u.refusal) > 0 OR t.reason = 'budget'
			THEN NOT payonce.outlasts_hold(c, t.kind) END
		   FOR NO KEY UPDATE OF t SKIP LOCKED
	LOOP
		PERFORM payonce.cancel_unsent_calls(NULL, ARRAY[r.id], r.reason, r.detail);
		-- The caller is told that nothing is bought, so this must survive a crash.
		PERFORM set_config('synchronous_commit', NULL, true);
	END LOOP;
	RETURN FOUND;
END $$;

-- The code under which a run counts a call that was canceled for this reason, or
-- NULL if the reason is not one of cancel_blocked_calls().
CREATE OR REPLACE FUNCTION payonce.call_refusal(p_reason text) RETURNS text
LANGUAGE sql IMMUTABLE AS $$
	SELECT CASE p_reason
	    WHEN 'blocked_by_hold' THEN 'kind_held'
	    WHEN 'blocked_by_outage' THEN 'kind_held'
	    WHEN 'blocked_by_budget' THEN 'budget_exceeded'
	    WHEN 'blocked_by_run_limit' THEN 'run_limit'
	    WHEN 'blocked_without_price' THEN 'no_price' END
$$;

-- Makes the changes that are due for calls whose callers wait.  A parked call
-- becomes undelivered, a pending task follows its caller to p_host, and a blocked
-- one is canceled.  p_queued are calls of asynchronous APIs: where the queue is
-- seconds long, such a call is detached, and its caller gets the task number.
CREATE OR REPLACE FUNCTION payonce.call_advance(p_calls bigint[], p_host text,
    p_queued bigint[]) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
    SET enable_hashjoin = off SET enable_mergejoin = off
AS $$
DECLARE
	v_parked	bigint[];
	v_pending	bigint[];
	v_may_block	boolean;
BEGIN
	SELECT array_agg(c.id) FILTER (WHERE t.status = 'OUTCOME_UNKNOWN'),
	    array_agg(c.id) FILTER (WHERE t.status = 'PENDING'),
	    bool_or(t.reason = 'budget') OR EXISTS (SELECT FROM payonce.kind_hold
		UNION ALL SELECT FROM payonce.outage o WHERE o.class = 'unreached')
	  INTO v_parked, v_pending, v_may_block
	  FROM payonce.call c JOIN payonce.generation_task t ON t.id = c.task_id
	 WHERE c.id = ANY (p_calls);
	IF v_parked IS NOT NULL THEN
		UPDATE payonce.call c SET is_answered = false, gateway = NULL
		 WHERE c.id = ANY (v_parked) AND NOT payonce.is_rechecking(c.task_id);
	END IF;
	IF v_pending IS NULL THEN
		RETURN;
	END IF;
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
				 WHERE o.id = least(t.id, payonce.queue_head(t.kind))) q)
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
		 WHERE c.id = ANY (v_pending) AND t.status = 'PENDING'
		   AND t.files_host <> '' AND t.files_host <> w.host
		   FOR NO KEY UPDATE OF t SKIP LOCKED) s
	 WHERE u.id = s.id;
	IF v_may_block THEN
		PERFORM payonce.cancel_blocked_calls(v_pending);
	END IF;
END $$;

-- Whether a task is parked with a file on a host that is not allowed.  Its caller may
-- download from there, and so gets the result.
CREATE OR REPLACE FUNCTION payonce.call_has_foreign_file(p_status text, p_files jsonb)
RETURNS boolean LANGUAGE sql IMMUTABLE AS $$
	SELECT p_status = 'OUTCOME_UNKNOWN'
	   AND (p_files @> '[{"lost": "host not allowed"}]') IS TRUE
$$;

-- The poll: the state of these calls' tasks.  p_is_waiting is false if the client
-- asks by task number.  For a waiting caller, a call that was canceled as blocked
-- has the form in which gateways of all releases expect a refusal: PENDING, with
-- the reason budget or kind_held.  Its output is then the call_refusal().
CREATE OR REPLACE FUNCTION payonce.call_states(p_calls bigint[], p_is_waiting boolean)
RETURNS TABLE (call_id bigint, task_id bigint, status text, reason text,
    detail text, output text, http_status int, type text, kind text,
    model text, is_over boolean, files text, age_s int,
    attempt int, token text, request_id text,
    is_decided boolean, is_detached boolean, stream text, stream_path text)
LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
    SET enable_hashjoin = off SET enable_mergejoin = off
AS $$
DECLARE
	v_refusal	text;
BEGIN
	FOR call_id, task_id, status, reason, detail, output, http_status, type, kind,
	    model, is_over, files, age_s, attempt, token, request_id, is_decided,
	    is_detached, stream, stream_path IN
	SELECT c.id, t.id, CASE WHEN t.purged_at IS NOT NULL AND NOT p_is_waiting
		THEN 'FAILED' ELSE t.status::text END,
	    CASE WHEN t.purged_at IS NOT NULL THEN 'purged'
		-- The gateway explains a parked task by its cause.
		WHEN t.status = 'OUTCOME_UNKNOWN'
		THEN payonce.parked_cause(payonce.task_without_input(t.id))
		WHEN t.status <> 'PENDING' THEN t.reason END,
	    CASE WHEN t.detail IS NOT NULL THEN payonce.client_detail(c.client, t.reason, t.detail) END,
	    coalesce(t.result->'output', CASE t.status WHEN 'SUCCEEDED'
		THEN t.result ELSE t.result->'error' END)::text,
	    CASE WHEN jsonb_typeof(t.result->'http_status') = 'number'
		THEN (t.result->>'http_status')::int END,
	    t.result #>> '{artifacts,0,type}', t.kind, t.model,
	    t.finished_at IS NOT NULL OR t.status = 'OUTCOME_UNKNOWN',
	    (t.result->'artifacts')::text, extract(epoch FROM now() - t.finished_at)::int,
	    t.attempt, c.token, t.remote_request_id, t.decided_by IS NOT NULL,
	    c.is_detached IS NOT FALSE, t.result->>'stream', (t.result->'stream_path')::text
	  FROM payonce.call c JOIN payonce.generation_task t ON t.id = c.task_id
	 WHERE c.id = ANY (p_calls)
	   -- The caller of a parked task waits for the outcome of its recheck.
	   AND CASE WHEN p_is_waiting AND EXISTS (SELECT FROM payonce.recheck r WHERE r.is_open)
		THEN NOT payonce.is_rechecking(t.id) ELSE true END
	LOOP
		IF payonce.call_has_foreign_file(status, files::jsonb) THEN
			status := 'SUCCEEDED';
		ELSIF status = 'CANCELED' THEN
			v_refusal := payonce.call_refusal(reason);
			IF v_refusal IS NOT NULL AND p_is_waiting THEN
				SELECT 'PENDING', false, v_refusal,
				    CASE v_refusal WHEN 'kind_held' THEN v_refusal ELSE 'budget' END,
				    CASE reason WHEN 'blocked_by_outage' THEN 503 END,
				    detail || coalesce(CASE WHEN v_refusal <> 'kind_held'
					THEN payonce.holders_text(task_id) END, '')
				  INTO status, is_over, output, reason, http_status, detail;
			ELSIF v_refusal IS NOT NULL THEN
				reason := 'canceled';
			-- Release 0.6.0 stored only this text.  Its caller is told to retry.
			ELSIF p_is_waiting
			    AND detail = 'not sent: its kind was held, or a budget was spent' THEN
				reason := 'caller_left';
			END IF;
		END IF;
		RETURN NEXT;
	END LOOP;
END $$;
