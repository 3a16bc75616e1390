-- resolve.sql - a person's decision about a parked task.
--
-- resolve(), at the end, calls the steps above it.  They run with its rights and settings,
-- and v is the task's row, which it has locked.

-- Raises an error if the arguments are invalid for any task.
CREATE OR REPLACE FUNCTION payonce.resolve_check_arguments(p_action text, p_actor text,
    p_note text, p_result jsonb, p_cost numeric) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
	IF coalesce(btrim(p_actor), '') = ''
	    OR coalesce(btrim(p_note), '') = '' THEN
		RAISE EXCEPTION 'payonce: resolve needs an actor (who decides) '
		    'and a note (why)'
		    USING ERRCODE = 'invalid_parameter_value';
	END IF;
	-- NaN is above all numbers
	IF NOT (p_cost >= 0 AND p_cost < 'Infinity') THEN
		RAISE EXCEPTION 'payonce: cost % is not an amount of money',
		    p_cost USING ERRCODE = 'invalid_parameter_value';
	END IF;
	IF jsonb_typeof(p_result) <> 'object' OR jsonb_path_exists(
	    p_result, '$.artifacts[*] ? (!exists (@.path))') THEN
		RAISE EXCEPTION 'payonce: result must be a JSON object, and '
		    'each of its artifacts an object with a path'
		    USING ERRCODE = 'invalid_parameter_value',
		    HINT = 'applications read it like any other: '
			'{"artifacts": [{"path": "/path/of/it.png"}]}';
	END IF;
	IF (p_action IN ('adopt', 'requeue', 'failed', 'succeeded', 'correct', 'unadopt')) IS NOT TRUE THEN
		RAISE EXCEPTION 'payonce: action % must be adopt, requeue, '
		    'failed, succeeded, correct or unadopt',
		    coalesce(quote_literal(p_action), 'NULL')
		    USING ERRCODE = 'invalid_parameter_value';
	END IF;
END $$;

-- Locks the task, and raises an error unless it is at that attempt, and parked if it must be.
CREATE OR REPLACE FUNCTION payonce.resolve_lock(p_id bigint, p_attempt int, p_action text,
    p_request_id text, p_now timestamptz) RETURNS payonce.generation_task
LANGUAGE plpgsql AS $$
DECLARE
	v	payonce.generation_task;
BEGIN
	SELECT t.* INTO v FROM payonce.generation_task t
	 WHERE t.id = p_id FOR NO KEY UPDATE;
	IF NOT FOUND THEN
		RAISE EXCEPTION 'payonce: there is no task %',
		    coalesce(p_id::text, 'NULL')
		    USING ERRCODE = 'no_data_found';
	END IF;
	IF v.attempt <> p_attempt THEN
		RAISE EXCEPTION 'payonce: the decision is about attempt % of task %, '
		    'which is now at attempt %', p_attempt, v.id, v.attempt
		    USING ERRCODE = 'object_not_in_prerequisite_state',
		    HINT = format('`payonce show %s` shows what has happened since', v.id);
	END IF;
	-- An id that a person gave may be mistyped.  To ask for another one
	-- costs nothing, and the old lease token ends.
	IF v.status = 'SUBMITTED' AND p_action = 'adopt'
	    AND v.decided_by IS NOT NULL AND v.result IS NULL
	    AND p_request_id <> v.remote_request_id THEN
		PERFORM pg_notify('payonce_park', v.lease_token::text);
		UPDATE payonce.generation_task t
		   SET status = 'OUTCOME_UNKNOWN', reason = 'resolved',
		       parked_at = p_now, lease_owner = NULL,
		       lease_expires_at = NULL,
		       lease_token = nextval('payonce.lease_token_seq')
		 WHERE t.id = v.id RETURNING t.* INTO v;
	END IF;
	IF v.status <> 'OUTCOME_UNKNOWN' AND p_action <> 'unadopt' THEN
		RAISE EXCEPTION 'payonce: task % is %, not parked '
		    '(OUTCOME_UNKNOWN): there is nothing to resolve',
		    v.id, v.status
		    USING ERRCODE = 'object_not_in_prerequisite_state';
	END IF;
	RETURN v;
END $$;

-- Refuses a requeue while the first request's response may still arrive.
CREATE OR REPLACE FUNCTION payonce.resolve_check_requeue(v payonce.generation_task,
    p_force boolean, p_now timestamptz) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
	IF payonce.is_barred(v, payonce.barrier_floor()) THEN
		RAISE EXCEPTION 'payonce: task % may be older than this history of '
		    'the database, and a host may know of a request that the '
		    'database has lost: wait for the hosts that payonce status '
		    'names, or waive them', v.id
		    USING ERRCODE = 'object_not_in_prerequisite_state';
	END IF;
	IF p_force THEN
		RETURN;
	END IF;
	IF v.send_until > p_now THEN
		RAISE EXCEPTION 'payonce: the request of task % may still be '
		    'running: wait % seconds before a requeue', v.id,
		    ceil(extract(epoch FROM v.send_until - p_now))::int
		    USING ERRCODE = 'object_not_in_prerequisite_state',
		    HINT = 'its response may arrive with an id; --force (in '
			'SQL: force => true) gives that up, and may pay twice';
	END IF;
	IF v.result IS NULL AND (v.remote_request_id IS NULL OR v.is_id_unconfirmed)
	    AND payonce.silent_sender(v.id, v.attempt) IS NOT NULL THEN
		RAISE EXCEPTION 'payonce: host % has sent task % and is '
		    'silent; its receipt may have the response',
		    payonce.silent_sender(v.id, v.attempt), v.id
		    USING ERRCODE = 'object_not_in_prerequisite_state',
		    HINT = 'start payonced there; if that host is gone for '
			'good, --force (in SQL: force => true) pays again';
	END IF;
END $$;

-- Refuses an adoption that has nothing to poll, or that takes another task's request.
CREATE OR REPLACE FUNCTION payonce.resolve_check_adopt(v payonce.generation_task,
    p_request_id text, p_force boolean) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
	v_other	bigint;
BEGIN
	IF v.reason = 'batch_parked' THEN
		RAISE EXCEPTION 'payonce: task % cannot be adopted alone', v.id
		    USING ERRCODE = 'object_not_in_prerequisite_state', HINT = v.detail;
	END IF;
	-- a saved answer is read again, by the provider's file as it is now
	IF p_request_id IS NULL AND v.result IS NULL THEN
		RAISE EXCEPTION 'payonce: adopt needs the request_id that the '
		    'provider shows for task %', v.id
		    USING ERRCODE = 'invalid_parameter_value',
		    HINT = 'add --request-id ID (in SQL: request_id => ...); '
			'the provider''s dashboard or the receipt has it';
	END IF;
	IF NOT coalesce(p_force, false)
	    AND p_request_id IS DISTINCT FROM v.remote_request_id THEN
		SELECT min(t.id) INTO v_other FROM payonce.generation_task t
		 WHERE t.remote_request_id COLLATE "C" = p_request_id
		   AND t.provider = v.provider AND t.id <> v.id;
		v_other := coalesce(v_other, payonce.failed_request_owner(v, p_request_id));
		IF v_other IS NOT NULL THEN
			RAISE EXCEPTION 'payonce: task % has the request id % '
			    'of % already', v_other, quote_literal(
			    p_request_id), v.provider
			    USING ERRCODE = 'object_not_in_prerequisite_state',
			    HINT = 'check which request belongs to this task; '
				'--force (in SQL: force => true) gives both '
				'the same';
		END IF;
	END IF;
END $$;

-- Copies the attempt to past_attempt.  After a requeue, only that row has its cost.
CREATE OR REPLACE FUNCTION payonce.resolve_keep_attempt(v payonce.generation_task,
    p_action text, p_actor text, p_note text, p_cost numeric, p_currency text) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
	INSERT INTO payonce.past_attempt (task_id, attempt, status, reason,
	    detail, provider, model, own_id, idempotency_key,
	    idempotency_expires_at, lookup_until, submit_started_at,
	    submitted_at, remote_request_id, poll_url, result_url, cancel_url,
	    cost_estimated, cost_actual, currency, result, action,
	    superseded_by, note, trace_id, expected_currency, tariff,
	    cost_announced, cost_provisional, cost_uncorrected, is_id_unconfirmed, cost_entered)
	VALUES (v.id, v.attempt, v.status, v.reason, v.detail, v.provider,
	    v.model, v.own_id, v.idempotency_key, v.idempotency_expires_at,
	    v.lookup_until, v.submit_started_at, v.submitted_at,
	    v.remote_request_id, v.poll_url, v.result_url, v.cancel_url,
	    v.cost_estimated, CASE p_action WHEN 'requeue'
	    THEN coalesce(p_cost, v.cost_actual) ELSE v.cost_actual END,
	    coalesce(v.currency, p_currency), v.result, p_action,
	    p_actor, p_note, v.trace_id, v.expected_currency,
	    v.tariff, v.cost_announced, v.cost_provisional, v.cost_uncorrected,
	    v.is_id_unconfirmed, p_cost);
	PERFORM payonce.count_server_errors(ARRAY[v.id]);
END $$;

-- Begins a new attempt, and returns its status.
CREATE OR REPLACE FUNCTION payonce.resolve_requeue(v payonce.generation_task, p_note text,
    p_now timestamptz) RETURNS payonce.task_status
LANGUAGE plpgsql AS $$
DECLARE
	v_to	payonce.task_status;
BEGIN
	UPDATE payonce.generation_task t
	   SET status = 'PENDING', reason = 'resolved',
	       detail = p_note, run_at = p_now, due = true,
	       attempt = t.attempt + 1, requeues = 0, parked_at = NULL,
	       lease_token = nextval('payonce.lease_token_seq'),
	       lease_owner = NULL, lease_expires_at = NULL,
	       submit_started_at = NULL, mark_token = NULL,
	       send_until = NULL,
	       remote_request_id = NULL, trace_id = NULL,
	       submitted_at = NULL, poll_url = NULL, result_url = NULL,
	       cancel_url = NULL, poll_deadline_at = NULL,
	       own_id = NULL, idempotency_key = NULL,
	       idempotency_expires_at = NULL, lookup_until = NULL,
	       fetch_before = NULL, progress = NULL,
	       progress_note = NULL, progress_code = NULL, cost_estimated = NULL,
	       cost_actual = NULL, result = NULL, result_at = NULL,
	       files_host = payonce.files_host(t.kind, ARRAY(
		SELECT d.parent FROM payonce.task_dep d
		 WHERE d.child = t.id),
		payonce.files_sent(t.step, t.input)),
	       decided_by = NULL, is_id_unconfirmed = NULL,
	       -- A decision restarts the deadline, but a further attempt does not.
	       start_by = CASE WHEN t.status <> 'OUTCOME_UNKNOWN' THEN t.start_by END,
	       cancel_requested_at = NULL, updated_at = p_now
	 WHERE t.id = v.id
	-- task_requeue_guard() may choose another status.
	RETURNING t.status INTO v_to;
	-- A call is sent from its envelope, which keeps its signatures.
	IF NOT EXISTS (SELECT FROM payonce.call c WHERE c.task_id = v.id) THEN
		PERFORM payonce.pass_signatures(v, v.id);
	END IF;
	RETURN v_to;
END $$;

-- Hands the task to a poll worker.
CREATE OR REPLACE FUNCTION payonce.resolve_adopt(v payonce.generation_task, p_actor text,
    p_note text, p_request_id text, p_cost numeric, p_currency text, p_now timestamptz)
RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
	UPDATE payonce.generation_task t
	   SET status = 'SUBMITTED', reason = 'resolved',
	       detail = p_note, parked_at = NULL,
	       lease_token = nextval('payonce.lease_token_seq'),
	       remote_request_id = p_request_id,
	       is_id_unconfirmed = t.is_id_unconfirmed
		OR p_request_id IS DISTINCT FROM t.remote_request_id,
	       submitted_at = coalesce(t.submitted_at, p_now),
	       poll_url = CASE WHEN p_request_id = t.remote_request_id
		THEN t.poll_url END,
	       result_url = CASE WHEN p_request_id =
		t.remote_request_id THEN t.result_url END,
	       cancel_url = CASE WHEN p_request_id =
		t.remote_request_id THEN t.cancel_url END,
	       poll_deadline_at = p_now + CASE
		WHEN t.poll_deadline_at > t.submitted_at
		THEN t.poll_deadline_at - t.submitted_at
		ELSE interval '1 hour' END,
	       cost_actual = coalesce(p_cost, t.cost_actual),
	       currency = coalesce(p_currency, t.currency),
	       decided_by = p_actor,
	       -- who adopts it wants it
	       cancel_requested_at = NULL, updated_at = p_now
	 WHERE t.id = v.id;
END $$;

-- Ends the task as SUCCEEDED or FAILED.
CREATE OR REPLACE FUNCTION payonce.resolve_end(v payonce.generation_task,
    p_to payonce.task_status, p_actor text, p_note text, p_request_id text, p_result jsonb,
    p_cost numeric, p_currency text, p_now timestamptz) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
	UPDATE payonce.generation_task t
	   SET status = p_to, reason = 'resolved',
	       detail = p_note, parked_at = NULL,
	       lease_token = nextval('payonce.lease_token_seq'),
	       remote_request_id = p_request_id,
	       result = CASE p_to WHEN 'SUCCEEDED'
		THEN coalesce(p_result, t.result)
		ELSE t.result END,
	       cost_actual = coalesce(p_cost, t.cost_actual),
	       currency = coalesce(p_currency, t.currency),
	       decided_by = p_actor, finished_at = p_now,
	       updated_at = p_now
	 WHERE t.id = v.id;
END $$;

-- Records the event, and updates the tasks that depend on this one.
CREATE OR REPLACE FUNCTION payonce.resolve_propagate(v payonce.generation_task,
    p_to payonce.task_status, p_action text, p_actor text, p_note text) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
	INSERT INTO payonce.task_event (task_id, attempt, from_status,
	    to_status, reason, detail, actor)
	VALUES (v.id, v.attempt, 'OUTCOME_UNKNOWN', p_to,
	    'resolved_' || p_action, p_note, p_actor);
	IF p_to = 'SUBMITTED' THEN
		PERFORM payonce.note_shared_ids(NULL, ARRAY[v.id]);
		PERFORM pg_notify('payonce_new', '*');
	END IF;
	PERFORM payonce.end_unsent(NULL, ARRAY[v.id]);
	PERFORM payonce.settle(NULL, ARRAY[v.id], NULL, true);
	PERFORM payonce.follow(NULL, b) FROM payonce.vendor_batch b
	  WHERE b.carrier = v.id AND CASE WHEN b.is_open THEN payonce.may_gather() END;
END $$;

-- The entered amount of a task that a correction is about.
CREATE OR REPLACE FUNCTION payonce.resolve_find_entered(p_id bigint, p_attempt int)
RETURNS payonce.entered_cost LANGUAGE plpgsql AS $$
DECLARE
	v_all	payonce.entered_cost[] := ARRAY(SELECT e FROM payonce.entered_cost e
		    WHERE e.task_id = p_id AND e.attempt = coalesce(p_attempt, e.attempt)
		    ORDER BY e.attempt);
BEGIN
	IF cardinality(v_all) = 0 THEN
		RAISE EXCEPTION 'payonce: task % has no amount that a person has entered%',
		    p_id, coalesce(' for attempt ' || p_attempt, '')
		    USING ERRCODE = 'object_not_in_prerequisite_state',
		    HINT = '`payonce reconcile` records the amounts of a provider''s bill';
	END IF;
	IF cardinality(v_all) > 1 THEN
		RAISE EXCEPTION 'payonce: task % has several entered amounts: %', p_id,
		    (SELECT string_agg(format('%s for attempt %s', e.cost, e.attempt), ', ')
		       FROM unnest(v_all) e)
		    USING ERRCODE = 'object_not_in_prerequisite_state',
		    HINT = 'add --attempt N (in SQL: attempt => N)';
	END IF;
	RETURN v_all[1];
END $$;

-- Corrects an entered amount, whatever the task's status, which it returns.
CREATE OR REPLACE FUNCTION payonce.resolve_correct(p_id bigint, p_attempt int, p_actor text,
    p_note text, p_cost numeric, p_currency text) RETURNS payonce.task_status
LANGUAGE plpgsql AS $$
DECLARE
	v	payonce.generation_task;
	e	payonce.entered_cost;
BEGIN
	IF p_cost IS NULL THEN
		RAISE EXCEPTION 'payonce: correct needs the amount that was billed'
		    USING ERRCODE = 'invalid_parameter_value',
		    HINT = 'add --cost AMOUNT (in SQL: cost => ...)';
	END IF;
	SELECT t.* INTO v FROM payonce.generation_task t WHERE t.id = p_id FOR NO KEY UPDATE;
	e := payonce.resolve_find_entered(p_id, p_attempt);
	p_currency := coalesce(p_currency, e.currency);
	IF (p_cost, p_currency) IS NOT DISTINCT FROM (e.cost, e.currency) THEN
		RETURN v.status;
	END IF;
	PERFORM set_config('payonce.evidence', 'resolve', true);
	PERFORM payonce.correct_entered_cost(v, e, p_cost, p_currency, p_actor);
	PERFORM set_config('payonce.evidence', '', true);
	-- home_decisions.sql shows what follows the first "; " as the note, also for old events.
	INSERT INTO payonce.task_event (task_id, attempt, from_status, to_status, reason,
	    detail, actor)
	VALUES (v.id, e.attempt, v.status, v.status, 'cost_corrected',
	    format('%s %s instead of %s for attempt %s; %s', p_cost, coalesce(p_currency, 'USD'),
		e.cost, e.attempt, p_note), p_actor);
	RETURN v.status;
END $$;

-- A person's decision about a parked task; the only way out besides a
-- receipt.  The attempt's facts go to past_attempt first, whatever is
-- decided.  The old lease token ends here, so nothing late can undo it.
--   adopt       request_id: poll it.  Without one, what the provider answered
--               is read once more
--   requeue     a new attempt, which pays again.  Refused while the old request
--               may still run (send_until)
--   succeeded   result: a person has it
--   failed      nobody wants it any more
--   correct     cost: replaces the one of an earlier decision, and changes nothing else
--   unadopt     takes back a request id that was entered (unadopt.sql)
-- force: although it may still run, or another task has that request id.
-- attempt: the one that the person saw, so that a repeated requeue buys nothing.
CREATE OR REPLACE FUNCTION payonce.resolve(id bigint, action text, actor text,
    note text, request_id text DEFAULT NULL, result jsonb DEFAULT NULL,
    cost numeric DEFAULT NULL, currency text DEFAULT NULL,
    force boolean DEFAULT false, attempt int DEFAULT NULL) RETURNS text
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
DECLARE
	v		payonce.generation_task;
	v_to		payonce.task_status;
	v_request_id	text;
	v_now		timestamptz := clock_timestamp();
BEGIN
	PERFORM payonce.resolve_check_arguments(action, actor, note, result, cost);
	IF action = 'correct' THEN
		RETURN payonce.resolve_correct(id, attempt, actor, note, cost, currency)::text;
	ELSIF action = 'unadopt' THEN
		PERFORM payonce.resolve_unadopt(id, attempt, actor, note);
		RETURN 'OUTCOME_UNKNOWN';
	END IF;
	request_id := nullif(payonce.trim_typed(request_id), '');
	v := payonce.resolve_lock(id, attempt, action, request_id, v_now);
	v_request_id := coalesce(request_id, v.remote_request_id);
	IF octet_length(v_request_id) > 1024 THEN
		RAISE EXCEPTION 'payonce: a request id has at most 1024 bytes, '
		    'this one %', octet_length(v_request_id)
		    USING ERRCODE = 'invalid_parameter_value';
	END IF;
	IF action = 'requeue' THEN
		PERFORM payonce.resolve_check_requeue(v, force, v_now);
	ELSIF action = 'adopt' THEN
		PERFORM payonce.resolve_check_adopt(v, v_request_id, force);
	ELSIF action = 'succeeded' AND result IS NULL AND v.result IS NULL THEN
		RAISE EXCEPTION 'payonce: succeeded needs the result of task %',
		    v.id USING ERRCODE = 'invalid_parameter_value',
		    HINT = 'add --result JSON (in SQL: result => ...)';
	ELSIF action = 'succeeded' AND payonce.has_wrong_parent(v.id) THEN
		RAISE EXCEPTION 'payonce: task % was made from a result that was taken back', v.id
		    USING ERRCODE = 'object_not_in_prerequisite_state',
		    HINT = 'resolve it as failed, and then retry it';
	END IF;

	PERFORM payonce.resolve_keep_attempt(v, action, actor, note, cost, currency);
	UPDATE payonce.past_attempt p SET entered_id = v_request_id
	 WHERE v_request_id IS DISTINCT FROM v.remote_request_id
	   AND p.id = (SELECT max(o.id + 0) FROM payonce.past_attempt o WHERE o.task_id = v.id);
	PERFORM set_config('payonce.evidence', 'resolve', true);
	IF action = 'requeue' THEN
		v_to := payonce.resolve_requeue(v, note, v_now);
	ELSIF action = 'adopt' THEN
		v_to := 'SUBMITTED'::payonce.task_status;
		PERFORM payonce.resolve_adopt(v, actor, note, v_request_id, cost, currency, v_now);
	ELSE
		v_to := upper(action)::payonce.task_status;
		PERFORM payonce.resolve_end(v, v_to, actor, note, v_request_id, result, cost,
		    currency, v_now);
	END IF;
	PERFORM set_config('payonce.evidence', '', true);
	PERFORM payonce.resolve_propagate(v, v_to, action, actor, note);
	RETURN v_to::text;
END $$;

-- The host that had a lost attempt in its hands and is silent; NULL: there is
-- none.  Its receipt may have the answer that is missing here, so nobody should
-- pay again before it is back.  One that parked the task itself, or was there
-- when another one did and has stopped since, has told all that it knew.
CREATE OR REPLACE FUNCTION payonce.silent_sender(p_task bigint, p_attempt int)
RETURNS text
LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	RETURN (SELECT h.owner FROM payonce.task_event e
	  JOIN payonce.generation_task t ON t.id = e.task_id
	  JOIN payonce.host h ON h.owner = e.host
	 WHERE e.task_id = p_task AND e.attempt = p_attempt
	   -- who recovered it may have sent it again under its key
	   AND e.reason IN ('marked', 'recovered')
	   AND (h.left_at > t.parked_at) IS NOT TRUE
	   AND (h.waived_at > h.seen_at) IS NOT TRUE
	   AND NOT EXISTS (SELECT FROM payonce.task_event o
		WHERE o.task_id = e.task_id AND o.attempt = e.attempt
		  AND o.host = e.host AND o.to_status = 'OUTCOME_UNKNOWN')
	   -- one that comes back leases first, and then tells its receipts
	   AND (h.seen_at <= t.parked_at
	    OR NOT EXISTS (SELECT FROM payonce.host_lease l
		WHERE payonce.host_of(l.owner) = h.owner
		  AND l.expires_at > clock_timestamp()))
	 LIMIT 1);
END $$;

-- A text that was copied from a web page may have invisible characters around it.
CREATE OR REPLACE FUNCTION payonce.trim_typed(p_text text) RETURNS text
LANGUAGE plpgsql IMMUTABLE AS $$
BEGIN
	RETURN regexp_replace(p_text, '^[\s\u00a0\u200b\ufeff]+|[\s\u00a0\u200b\ufeff]+$', '', 'g');
END $$;
