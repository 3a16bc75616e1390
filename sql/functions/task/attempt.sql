-- attempt.sql - the columns of an attempt, and the one function that moves a single task.
--
-- To move a task, lock its row, change a copy, and give that to move_task().  Call nothing that
-- writes the row in between.  Only the claim, the operations of write() and settle() change the
-- status in statements of their own, since they work on many rows at once.

-- The columns that a request and its response fill, each with the value null.
CREATE OR REPLACE FUNCTION payonce.request_columns() RETURNS jsonb
LANGUAGE sql IMMUTABLE AS $$
	SELECT '{"submit_started_at": null, "mark_token": null, "send_until": null, "key_digest": null,
	    "idempotency_key": null, "idempotency_expires_at": null, "lookup_until": null,
	    "remote_request_id": null, "is_id_unconfirmed": null, "submitted_at": null,
	    "poll_url": null, "result_url": null, "cancel_url": null, "poll_deadline_at": null,
	    "result": null, "result_at": null, "fetch_before": null, "trace_id": null,
	    "progress": null, "cost_actual": null, "cost_partial": null, "decided_by": null}'::jsonb
$$;

-- All columns of an attempt, in the same form: also its own id, and what it is expected to cost.
CREATE OR REPLACE FUNCTION payonce.attempt_columns() RETURNS jsonb
LANGUAGE sql IMMUTABLE AS $$
	SELECT payonce.request_columns() || '{"attempt": null, "own_id": null, "cost_estimated": null,
	    "cost_bound": null, "is_guess": null, "cost_source": null, "cost_expected": null,
	    "expected_currency": null, "tariff": null, "cost_announced": null,
	    "cost_provisional": null, "cost_uncorrected": null}'
$$;

-- Returns t as if its attempt had not been sent.
CREATE OR REPLACE FUNCTION payonce.without_request(t payonce.generation_task)
RETURNS payonce.generation_task LANGUAGE plpgsql STABLE AS $$
BEGIN
	RETURN jsonb_populate_record(t, payonce.request_columns());
END $$;

-- Returns t at the start of the attempt p_attempt.  If t has a mark, call keep_attempt() first.
CREATE OR REPLACE FUNCTION payonce.at_attempt(t payonce.generation_task, p_attempt int)
RETURNS payonce.generation_task LANGUAGE plpgsql STABLE AS $$
BEGIN
	t := jsonb_populate_record(t, payonce.attempt_columns());
	t.attempt := p_attempt;
	RETURN t;
END $$;

-- Returns t with the attempt of the task o, including the provider and model to which it went.
CREATE OR REPLACE FUNCTION payonce.with_attempt_of(t payonce.generation_task,
    o payonce.generation_task) RETURNS payonce.generation_task
LANGUAGE plpgsql STABLE AS $$
BEGIN
	t.provider := o.provider;
	t.model := o.model;
	t.follows_kind := o.follows_kind;
	RETURN jsonb_populate_record(t, (SELECT jsonb_object_agg(c.key, c.value)
	    FROM jsonb_each(to_jsonb(o)) c WHERE payonce.attempt_columns() ? c.key));
END $$;

-- Returns t with evidence that the provider has accepted its request, which is polled from now on.
CREATE OR REPLACE FUNCTION payonce.accepted(t payonce.generation_task, p_request_id text,
    p_deadline_s int) RETURNS payonce.generation_task
LANGUAGE plpgsql AS $$
DECLARE
	v_now	timestamptz := clock_timestamp();
BEGIN
	t.status := 'SUBMITTED';
	t.reason := NULL;
	t.detail := NULL;
	t.due := true;
	t.remote_request_id := p_request_id;
	t.submitted_at := coalesce(t.submitted_at, v_now);
	t.send_until := NULL;
	t.poll_deadline_at := v_now + p_deadline_s * interval '1 second';
	RETURN t;
END $$;

-- Copies the attempt of t to past_attempt.  p_entered and p_entered_id are the amount and the
-- request id that a person has given.  The last two arguments are those of a standing decision.
CREATE OR REPLACE FUNCTION payonce.keep_attempt(t payonce.generation_task, p_action text,
    p_by text, p_note text DEFAULT NULL, p_entered numeric DEFAULT NULL,
    p_entered_id text DEFAULT NULL, p_resend_cost numeric DEFAULT NULL,
    p_resend_scope text DEFAULT NULL) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
	INSERT INTO payonce.past_attempt (task_id, attempt, status, reason, detail, provider, model,
	    own_id, idempotency_key, idempotency_expires_at, lookup_until, submit_started_at,
	    submitted_at, remote_request_id, is_id_unconfirmed, poll_url, result_url, cancel_url,
	    trace_id, result, cost_estimated, cost_actual, currency, expected_currency, tariff,
	    cost_announced, cost_provisional, cost_uncorrected,
	    action, superseded_by, note, cost_entered, entered_id, resend_cost, resend_scope)
	VALUES (t.id, t.attempt, t.status, t.reason, t.detail, t.provider, t.model,
	    t.own_id, t.idempotency_key, t.idempotency_expires_at, t.lookup_until, t.submit_started_at,
	    t.submitted_at, t.remote_request_id, t.is_id_unconfirmed, t.poll_url, t.result_url, t.cancel_url,
	    t.trace_id, t.result, t.cost_estimated, t.cost_actual, t.currency, t.expected_currency, t.tariff,
	    t.cost_announced, t.cost_provisional, t.cost_uncorrected,
	    p_action, p_by, p_note, p_entered, p_entered_id, p_resend_cost, p_resend_scope);
END $$;

-- Keeps the marked attempt of t as one that has provably cost nothing, and returns t without it.
-- A task that goes on gets a new attempt, so that the old receipt stays as it is.
CREATE OR REPLACE FUNCTION payonce.release_attempt(t payonce.generation_task, p_action text,
    p_host text, p_goes_on boolean) RETURNS payonce.generation_task
LANGUAGE plpgsql AS $$
DECLARE
	v_estimate	numeric := t.cost_estimated;
BEGIN
	t.cost_actual := 0;
	PERFORM payonce.keep_attempt(t, p_action, p_host);
	t := payonce.at_attempt(t, t.attempt + p_goes_on::int);
	t.cost_estimated := v_estimate;
	RETURN t;
END $$;

-- Locks the task, and returns its row as it is now.  Every column is NULL if there is no such task.
CREATE OR REPLACE FUNCTION payonce.lock_task(p_id bigint) RETURNS payonce.generation_task
LANGUAGE plpgsql
    SET enable_seqscan = off
AS $$
DECLARE
	t	payonce.generation_task;
BEGIN
	SELECT * INTO t FROM payonce.generation_task g WHERE g.id = p_id FOR NO KEY UPDATE;
	RETURN t;
END $$;

-- Adds an event that leaves the task's status as it is.
CREATE OR REPLACE FUNCTION payonce.add_event(p_task bigint, p_attempt int,
    p_status payonce.task_status, p_reason text, p_detail text, p_host text,
    p_actor text DEFAULT NULL) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
	INSERT INTO payonce.task_event (task_id, attempt, from_status, to_status, reason, detail,
	    host, actor)
	VALUES (p_task, p_attempt, p_status, p_status, p_reason, p_detail, p_host,
	    payonce.actor_or_default(p_actor));
END $$;

-- Returns p_actor, or else the default of task_event.actor.
CREATE OR REPLACE FUNCTION payonce.actor_or_default(p_actor text) RETURNS text
LANGUAGE sql STABLE AS $$
	SELECT coalesce(p_actor, nullif(current_setting('payonce.actor', true), ''), session_user::text)
$$;

-- Saves the copy t over its locked row, and records the event.  The lease, the token and the times
-- follow from the status.  Without p_event, the event has the row's reason and detail, and there
-- is none if the status stays.  A trigger may choose another status, which the result then has.
CREATE OR REPLACE FUNCTION payonce.move_task(t payonce.generation_task, p_event text,
    p_detail text, p_host text, p_actor text DEFAULT NULL) RETURNS payonce.transition
LANGUAGE plpgsql
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
AS $$
DECLARE
	v_now	timestamptz := clock_timestamp();
	m	payonce.transition;
BEGIN
	-- Not every write sets updated_at, except in the tests' builds (sql/strict.sql).
	SELECT g.id, g.attempt, g.status INTO m.id, m.attempt, m.from_status
	  FROM payonce.generation_task g WHERE g.id = t.id AND g.updated_at = t.updated_at;
	IF NOT FOUND THEN
		RAISE 'payonce: task % was written between its reading and move_task()', t.id
		    USING ERRCODE = 'internal_error';
	END IF;
	-- A queued task gets a mark only by way of a claim.
	IF m.from_status = 'WAITING' AND t.submit_started_at IS NOT NULL THEN
		UPDATE payonce.generation_task g SET status = 'PENDING'
		 WHERE g.id = t.id RETURNING g.start_by INTO t.start_by;
	END IF;
	IF m.from_status IN ('WAITING', 'PENDING') AND t.submit_started_at IS NOT NULL
	    AND t.status <> 'RUNNING' THEN
		UPDATE payonce.generation_task g
		   SET status = 'RUNNING', lease_owner = '', lease_token = 0, lease_expires_at = v_now
		 WHERE g.id = t.id;
	END IF;
	IF t.status NOT IN ('RUNNING', 'SUBMITTED') THEN
		t.lease_owner := NULL;
		t.lease_expires_at := NULL;
		t.progress_note := NULL;
		t.progress_code := NULL;
	END IF;
	t.expiry_cause := CASE WHEN t.reason = 'expired' THEN t.expiry_cause END;
	-- Nothing that a worker writes late can undo a parking, or its end.
	IF t.lease_owner IS NULL AND t.status <> m.from_status
	    AND 'OUTCOME_UNKNOWN' IN (t.status, m.from_status) THEN
		t.lease_token := nextval('payonce.lease_token_seq');
	END IF;
	t.parked_at := CASE WHEN t.status = 'OUTCOME_UNKNOWN' THEN coalesce(t.parked_at, v_now) END;
	t.finished_at := CASE WHEN t.status IN ('SUCCEEDED', 'FAILED', 'CANCELED')
	    THEN coalesce(t.finished_at, v_now) END;
	UPDATE payonce.generation_task g
	   SET (status, reason, detail, last_error, dedupe_key, run_at, due, start_by, requeues,
		max_attempts, files_host, lease_owner, lease_token, lease_expires_at,
		cancel_requested_at, parked_at, finished_at, updated_at, progress_note, progress_code,
		expiry_cause, provider, model, follows_kind, currency,
		attempt, own_id, cost_estimated, cost_bound, is_guess, cost_source, cost_expected,
		expected_currency, tariff, cost_announced, cost_provisional, cost_uncorrected,
		submit_started_at, mark_token, send_until, key_digest, idempotency_key,
		idempotency_expires_at, lookup_until, remote_request_id, is_id_unconfirmed,
		submitted_at, poll_url, result_url, cancel_url, poll_deadline_at, result, result_at,
		fetch_before, trace_id, progress, cost_actual, cost_partial, decided_by)
	     = (t.status, t.reason, t.detail, t.last_error, t.dedupe_key, t.run_at, t.due, t.start_by, t.requeues,
		t.max_attempts, t.files_host, t.lease_owner, t.lease_token, t.lease_expires_at,
		t.cancel_requested_at, t.parked_at, t.finished_at, v_now, t.progress_note, t.progress_code,
		t.expiry_cause, t.provider, t.model, t.follows_kind, t.currency,
		t.attempt, t.own_id, t.cost_estimated, t.cost_bound, t.is_guess, t.cost_source, t.cost_expected,
		t.expected_currency, t.tariff, t.cost_announced, t.cost_provisional, t.cost_uncorrected,
		t.submit_started_at, t.mark_token, t.send_until, t.key_digest, t.idempotency_key,
		t.idempotency_expires_at, t.lookup_until, t.remote_request_id, t.is_id_unconfirmed,
		t.submitted_at, t.poll_url, t.result_url, t.cancel_url, t.poll_deadline_at, t.result, t.result_at,
		t.fetch_before, t.trace_id, t.progress, t.cost_actual, t.cost_partial, t.decided_by)
	 WHERE g.id = t.id RETURNING g.status, g.reason, g.detail INTO m.to_status, m.reason, m.detail;
	-- The event belongs to the attempt that has the mark, or else to the one that has ended.
	IF t.submit_started_at IS NOT NULL THEN
		m.attempt := t.attempt;
	END IF;
	IF p_event IS NOT NULL THEN
		m.reason := p_event;
		m.detail := p_detail;
	ELSIF m.to_status = 'SUCCEEDED' THEN
		m.reason := coalesce(m.reason, 'done');
	END IF;
	IF p_event IS NOT NULL OR m.to_status <> m.from_status THEN
		INSERT INTO payonce.task_event (task_id, attempt, from_status, to_status, reason, detail,
		    host, actor)
		VALUES (m.id, m.attempt, m.from_status, m.to_status, m.reason, m.detail, p_host,
		    payonce.actor_or_default(p_actor));
	END IF;
	-- write() must not record it again.
	m.is_silent := true;
	RETURN m;
END $$;
