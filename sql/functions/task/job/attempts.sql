-- attempts.sql - tries a step again after a failure that is known to have cost nothing.
--
-- The next attempt is the same task, so the step keeps its key and its dependents.  It takes
-- the ordinary claim, reservation and mark.  The failure goes to past_attempt as 'failed_free'.

-- The task's attempts before this one that were followed by another: [{attempt, request_id}].
-- NULL if there are none.  The receipt of each attempt has this list.
CREATE OR REPLACE FUNCTION payonce.free_failures(p_task bigint, p_attempt int) RETURNS jsonb
LANGUAGE plpgsql STABLE
    SET enable_seqscan = off
AS $$
BEGIN
	RETURN (SELECT jsonb_agg(DISTINCT jsonb_build_object('attempt', p.attempt,
		'request_id', p.remote_request_id))
	    FROM payonce.past_attempt p
	   WHERE p.task_id = p_task AND p.attempt < p_attempt AND (p.action = 'failed_free') IS TRUE);
END $$;

CREATE OR REPLACE FUNCTION payonce.has_free_failure(p_task bigint, p_attempt int) RETURNS boolean
LANGUAGE plpgsql STABLE
    SET enable_seqscan = off
AS $$
BEGIN
	RETURN EXISTS (SELECT FROM payonce.past_attempt p
	    WHERE p.task_id = p_task AND p.attempt = p_attempt AND (p.action = 'failed_free') IS TRUE);
END $$;

-- Which of a step's "attempts" this is, from 1.  A rate limit or a person's resend raises
-- the column attempt too, but uses up none of them.
CREATE OR REPLACE FUNCTION payonce.attempts_used(t payonce.generation_task) RETURNS int
LANGUAGE plpgsql STABLE AS $$
BEGIN
	RETURN 1 + coalesce(jsonb_array_length(payonce.free_failures(t.id, t.attempt)), 0);
END $$;

-- The row with the failure that c reports.
CREATE OR REPLACE FUNCTION payonce.with_failure(t payonce.generation_task, c payonce.change)
RETURNS payonce.generation_task LANGUAGE plpgsql IMMUTABLE AS $$
BEGIN
	t.reason := c.reason;
	t.detail := c.detail;
	t.result := coalesce(payonce.safe_jsonb(c.result), t.result);
	t.remote_request_id := coalesce(c.request_id, t.remote_request_id);
	t.trace_id := coalesce(c.trace_id, t.trace_id);
	t.cost_actual := coalesce(c.cost, t.cost_actual);
	t.currency := coalesce(c.currency, t.currency);
	RETURN t;
END $$;

-- Whether a receipt shows a request of this or a later attempt that the row could not take.
CREATE OR REPLACE FUNCTION payonce.has_other_request(t payonce.generation_task) RETURNS boolean
LANGUAGE plpgsql STABLE
    SET enable_seqscan = off
AS $$
BEGIN
	RETURN EXISTS (SELECT FROM payonce.past_attempt p
	    WHERE p.task_id = t.id AND p.attempt >= t.attempt AND p.action = 'receipt');
END $$;

-- Returns why this failure ends the step t, or NULL if another attempt follows.
CREATE OR REPLACE FUNCTION payonce.attempt_refusal(t payonce.generation_task, c payonce.change)
RETURNS text LANGUAGE plpgsql STABLE
    SET enable_seqscan = off
AS $$
DECLARE
	v_failed	payonce.generation_task := payonce.with_failure(t, c);
	v_cause		text := payonce.failed_cause(v_failed);
BEGIN
	IF t.provider IS NOT NULL AND v_failed.cost_actual IS DISTINCT FROM 0 THEN
		RETURN 'it may have been billed';
	ELSIF t.provider IS NOT NULL AND (t.result IS NOT NULL OR c.reason = 'no_media') THEN
		RETURN 'the provider has given its result';
	ELSIF c.reason = 'canceled_by_provider' THEN
		RETURN 'it was canceled at the provider';
	ELSIF v_cause <> 'failed' THEN
		RETURN 'the same request would fail again';
	-- The failure may be that of another request, and this attempt's own may be billed.
	ELSIF payonce.rests_on_decision(t) THEN
		RETURN 'a person has supplied its request id';
	ELSIF payonce.has_other_request(t) THEN
		RETURN 'a receipt shows another request, which may have been billed';
	-- A waive parks the next attempt only if it was waiting already.
	ELSIF EXISTS (SELECT FROM payonce.host h JOIN payonce.incarnation i ON i.id = h.waived
	    WHERE h.waived_at > h.seen_at AND i.noted_at > payonce.sent_after(t)) THEN
		RETURN 'a host that was waived may have bought its next attempt';
	ELSIF payonce.attempts_used(t) >= t.max_attempts THEN
		RETURN format('that was the last of its %s attempts', t.max_attempts);
	ELSIF payonce.is_replaced_step(t.id) THEN
		RETURN 'its job no longer has this step';
	ELSIF EXISTS (SELECT FROM payonce.erasure e WHERE e.task_id = t.id) THEN
		RETURN 'its customer is being erased';
	ELSIF payonce.lacks_input(t.id) THEN
		RETURN 'the database has lost its input';
	END IF;
	RETURN NULL;
END $$;

-- For write(): turns the failure of a step with "attempts" into 'try_again', or adds to its
-- detail why it is final.
CREATE OR REPLACE FUNCTION payonce.judge_failures(p_changes payonce.change[])
RETURNS payonce.change[] LANGUAGE plpgsql AS $$
DECLARE
	c		payonce.change;
	t		payonce.generation_task;
	v_refusal	text;
BEGIN
	FOR i IN 1 .. cardinality(p_changes) LOOP
		c := p_changes[i];
		CONTINUE WHEN c.op <> 'fail';
		SELECT * INTO t FROM payonce.generation_task g
		 WHERE g.id = c.id AND (g.max_attempts > 1 AND g.status IN ('RUNNING', 'SUBMITTED')
		   AND g.cancel_requested_at IS NULL) IS TRUE;
		CONTINUE WHEN NOT FOUND;
		v_refusal := payonce.attempt_refusal(t, c);
		IF v_refusal IS NULL THEN
			c.op := 'try_again';
		ELSIF payonce.lacks_input(t.id) AND payonce.is_restoring(false) THEN
			-- A host that has not reported may have bought the next attempt, whose
			-- result an ended task could not take.  This attempt is polled again.
			c.op := 'expire';
			c.reason := 'awaits_receipts';
		ELSE
			c.detail := concat_ws('; ', c.detail, 'not tried again: ' || v_refusal);
		END IF;
		p_changes[i] := c;
	END LOOP;
	RETURN p_changes;
END $$;

-- Queues the next attempt of each 'try_again', after a backoff of 2, 4, 8 or 16 seconds.  The
-- conventions of transitions.sql apply.
CREATE OR REPLACE FUNCTION payonce.write_try_again(p_changes payonce.change[],
    p_now timestamptz, p_host text)
RETURNS SETOF payonce.transition LANGUAGE plpgsql AS $$
DECLARE
	c	payonce.change;
	t	payonce.generation_task;
	v_used	int;
BEGIN
	FOREACH c IN ARRAY p_changes LOOP
		CONTINUE WHEN c.op <> 'try_again';
		t := payonce.lock_task(c.id);
		v_used := payonce.attempts_used(t);
		PERFORM payonce.keep_attempt(payonce.with_failure(t, c), 'failed_free', p_host);
		RAISE INFO 'task=%.% kind=% failed at no cost, reason: %; it is tried again', t.id,
		    t.attempt, t.kind, c.reason USING ERRCODE = 'PO100';
		-- It keeps its token, so a write that is sent again finds this change on the row.
		t := payonce.requeued(t);
		t.reason := 'trying_again';
		t.detail := concat_ws(': ', format('attempt %s of %s has failed', v_used, t.max_attempts),
		    coalesce(c.detail, c.reason));
		t.due := false;
		t.run_at := p_now + 2 ^ v_used * interval '1 second';
		RETURN NEXT payonce.move_task(t, NULL, NULL, p_host);
		PERFORM payonce.pass_signatures(t, t.id);
	END LOOP;
END $$;

-- Returns the locked task t with the "attempts" of the receipt r, if it is behind that receipt.
-- The failures that r lists then count, cost nothing, and keep their request ids from look-ups.
CREATE OR REPLACE FUNCTION payonce.restore_attempts(p_host text, t payonce.generation_task,
    r payonce.receipt) RETURNS payonce.generation_task
LANGUAGE plpgsql AS $$
DECLARE
	o		jsonb := r.order_json::jsonb;
	v_failure	payonce.receipt;
BEGIN
	IF t.finished_at IS NOT NULL OR t.attempt > r.attempt
	    OR t.attempt = r.attempt AND t.submit_started_at IS NOT NULL THEN
		RETURN t;
	END IF;
	t.max_attempts := greatest(t.max_attempts, (o->'attempts')::smallint);
	FOR v_failure IN SELECT * FROM jsonb_populate_recordset(NULL::payonce.receipt, o->'failures') f
	    WHERE NOT payonce.has_free_failure(t.id, f.attempt)
	LOOP
		v_failure.order_json := (o - 'own_id')::text;
		v_failure.cost := 0;
		PERFORM payonce.keep_attempt(payonce.lost_attempt(t, v_failure), 'failed_free', p_host);
	END LOOP;
	RETURN t;
END $$;
