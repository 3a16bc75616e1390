-- run_rebuy.sql - the user's standing decision for one attempt: --rebuy-below, or
-- --rebuy-expected, which differs only in its price.
--
-- It differs from unknown { } (resend.sql) in that only the program's own retry
-- buys a call again.  So the vendor gets no request that it would not have got
-- without payonce.

CREATE OR REPLACE FUNCTION payonce.run_rebuy_option(a payonce.run_attempt) RETURNS text
LANGUAGE sql IMMUTABLE AS $$
	SELECT CASE WHEN a.rebuy_is_daily THEN 'the remembered decision for calls below '
	    WHEN a.rebuy_is_expected THEN '--rebuy-expected ' ELSE '--rebuy-below ' END
	    || a.rebuy_below::text
$$;

-- The remembered decision shares its total with the top-level unknown { } of batches.
CREATE OR REPLACE FUNCTION payonce.run_rebuy_scope(a payonce.run_attempt) RETURNS text
LANGUAGE sql IMMUTABLE AS $$
	SELECT CASE WHEN a.rebuy_is_daily THEN '' ELSE 'run ' || a.job_id::text END
$$;

CREATE OR REPLACE FUNCTION payonce.run_rebuy_used(a payonce.run_attempt) RETURNS numeric
LANGUAGE plpgsql AS $$
BEGIN
	RETURN payonce.resend_sum(payonce.run_rebuy_scope(a), CASE WHEN a.rebuy_is_daily
	    THEN payonce.period_start('day')::timestamp AT TIME ZONE 'UTC' ELSE '-infinity' END);
END $$;

-- What buying a task again counts against the run's total; NULL: not covered.
CREATE OR REPLACE FUNCTION payonce.run_rebuy_cost(a payonce.run_attempt,
    t payonce.generation_task) RETURNS numeric
LANGUAGE plpgsql AS $$
BEGIN
	RETURN (SELECT p.cost FROM payonce.decision_price(t, a.rebuy_is_expected) p
	    WHERE p.currency = 'USD' AND p.cost < a.rebuy_below
	      AND p.cost + payonce.run_rebuy_used(a)
		<= a.rebuy_total);
END $$;

-- Why the decision's amounts do not cover a task; NULL: they do.
CREATE OR REPLACE FUNCTION payonce.run_rebuy_excess(a payonce.run_attempt,
    t payonce.generation_task) RETURNS text
LANGUAGE plpgsql AS $$
DECLARE
	p	record := payonce.decision_price(t, a.rebuy_is_expected);
	v_price	text := '$' || trim_scale(round(p.cost, 6));
BEGIN
	RETURN CASE
	    WHEN payonce.run_rebuy_cost(a, t) IS NOT NULL THEN NULL
	    WHEN p.cost IS NULL OR p.currency <> 'USD' THEN 'it has no price in USD'
	    WHEN p.cost >= a.rebuy_below THEN format('its %s is %s, which is not below $%s',
		CASE WHEN a.rebuy_is_expected THEN 'expected cost'
		WHEN p.cost = t.cost_bound THEN 'price at its limit of output tokens'
		ELSE 'price' END, v_price, a.rebuy_below)
	    ELSE format('its price is %s, and $%s of %s%s are used', v_price,
		trim_scale(round(payonce.run_rebuy_used(a), 6)),
		CASE WHEN a.rebuy_is_daily THEN 'today''s $' ELSE '--rebuy-total ' END,
		a.rebuy_total) END;
END $$;

-- Which condition keeps the decision from buying a parked task again; NULL: none.
CREATE OR REPLACE FUNCTION payonce.run_rebuy_refusal(a payonce.run_attempt,
    t payonce.generation_task) RETURNS text
LANGUAGE plpgsql AS $$
DECLARE
	v_host	text := payonce.silent_sender(t.id, t.attempt);
BEGIN
	RETURN CASE
	    WHEN t.cancel_requested_at IS NOT NULL THEN 'it was canceled'
	    WHEN NOT payonce.may_resend(t) THEN 'its result may still be at the provider'
	    WHEN t.send_until > clock_timestamp() AND t.reason <> 'timeout'
		AND NOT payonce.request_is_over(t.reason)
	    THEN format('its response may still arrive for %s more seconds',
		ceil(extract(epoch FROM t.send_until - clock_timestamp())))
	    WHEN v_host IS NOT NULL
	    THEN format('host %s has sent it, and may have its response', v_host)
	    ELSE payonce.run_rebuy_excess(a, t) END;
END $$;

-- Whether the provider has accepted a call and answered it with an error.  A refusal by
-- the model is an answer.
CREATE OR REPLACE FUNCTION payonce.run_is_error(t payonce.generation_task) RETURNS boolean
LANGUAGE plpgsql AS $$
BEGIN
	RETURN t.status = 'FAILED' AND NOT payonce.run_is_void(t.id)
	    AND (t.result @? '$.*.**{0 to 3}.error ? (@ != null)') IS TRUE;
END $$;

-- Releases the key of such a call, if the decision covers it.  That counts even if an
-- identical call follows it: a program that samples then lacks one at the end.
CREATE OR REPLACE FUNCTION payonce.run_release_error(a payonce.run_attempt,
    p_key text) RETURNS boolean
LANGUAGE plpgsql
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
AS $$
DECLARE
	t	payonce.generation_task;
	v_cost	numeric;
BEGIN
	SELECT * INTO t FROM payonce.generation_task u
	 WHERE u.dedupe_key = p_key AND (u.status = 'FAILED') IS TRUE FOR NO KEY UPDATE;
	IF NOT FOUND OR NOT payonce.run_is_error(t) THEN
		RETURN false;
	ELSIF NOT payonce.lock_resends() THEN
		RAISE lock_not_available;
	END IF;
	v_cost := payonce.run_rebuy_cost(a, t);
	IF v_cost IS NULL THEN
		RETURN false;
	END IF;
	PERFORM payonce.keep_attempt(t, 'given_up', a.rebuy_by,
	    p_resend_cost => v_cost, p_resend_scope => payonce.run_rebuy_scope(a));
	PERFORM payonce.run_release_key(t, a.rebuy_by, payonce.run_rebuy_option(a));
	RETURN true;
END $$;

-- A request that follows an identical one's error is taken for its retry.  If p_key has
-- nothing to replay, the purchase replaces that call, and the decision must cover it.
-- True: the error has released its key.
CREATE OR REPLACE FUNCTION payonce.run_follow_error(a payonce.run_attempt, p_key text,
    p_waited_ms int) RETURNS boolean
LANGUAGE plpgsql
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
AS $$
DECLARE
	t	payonce.generation_task;
	v_print	text := payonce.run_print_of(p_key);
BEGIN
	FOR t IN SELECT g.* FROM payonce.run_call c JOIN payonce.generation_task g
		    ON g.dedupe_key = payonce.run_key(payonce.run_of(p_key), v_print, c.n)
		 WHERE (c.job_id, c.attempt, c.print) = (a.job_id, a.attempt, v_print)
		   AND c.is_received AND c.is_followed IS NULL ORDER BY c.n
	LOOP
		-- A caller gets its response a moment before the row does.
		IF t.status = 'RUNNING' AND p_waited_ms < 1000 THEN
			RAISE lock_not_available;
		END IF;
		CONTINUE WHEN t.finished_at IS NULL;
		IF payonce.run_is_error(t) AND payonce.run_find_or_release(p_key) IS NULL THEN
			IF payonce.run_release_error(a, t.dedupe_key) THEN
				RETURN true;
			END IF;
			RAISE 'task % was billed and ended with an error, and % does not buy '
			    'it again: %. Nothing was sent.', t.id, payonce.run_rebuy_option(a),
			    payonce.run_rebuy_excess(a, t) USING ERRCODE = 'PO426';
		END IF;
		UPDATE payonce.run_call c SET is_followed = true
		 WHERE (c.job_id, c.print, c.n, c.attempt)
		    = (a.job_id, v_print, payonce.run_n_of(t.dedupe_key), a.attempt);
		EXIT WHEN payonce.run_is_error(t);
	END LOOP;
	RETURN false;
END $$;

-- The caller with slot p_token waits for a parked task.  p_is_retry: this request
-- has not been sent for it yet.  Returns what the gateway does:
--   'wait'   the task was requeued;
--   'cut'    close the connection, as the provider did, so that the caller retries;
--   'later'  the kind is held;
--   NULL     the decision does not cover the task.
CREATE OR REPLACE FUNCTION payonce.run_rebuy(p_token text, p_task bigint,
    p_is_retry boolean) RETURNS text
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
DECLARE
	a	payonce.run_attempt;
	t	payonce.generation_task;
	v_cost	numeric;
BEGIN
	SELECT u.* INTO a FROM payonce.run_call c
	  JOIN payonce.run_attempt u USING (job_id, attempt)
	 WHERE c.token = p_token AND u.rebuy_by IS NOT NULL
	   AND u.killed_at IS NULL;
	SELECT * INTO t FROM payonce.generation_task g
	 WHERE g.id = p_task AND g.job_id = a.job_id
	   AND g.status = 'OUTCOME_UNKNOWN' FOR NO KEY UPDATE;
	IF NOT FOUND OR payonce.run_rebuy_refusal(a, t) IS NOT NULL THEN
		RETURN NULL;
	ELSIF payonce.is_barred(t, payonce.barrier_floor())
	    OR NOT payonce.lock_resends() THEN
		RETURN 'later';
	END IF;
	v_cost := payonce.run_rebuy_cost(a, t);
	IF v_cost IS NULL THEN
		RETURN NULL;
	ELSIF NOT p_is_retry THEN
		RETURN 'cut';
	ELSIF payonce.hold_is_brief(t.kind) THEN
		RETURN 'later';
	END IF;
	PERFORM payonce.requeue_decided(t, a.rebuy_by, format('%s, at most %s in all',
	    payonce.run_rebuy_option(a), a.rebuy_total), v_cost,
	    payonce.run_rebuy_scope(a));
	PERFORM set_config('synchronous_commit', NULL, true);
	RETURN 'wait';
END $$;
