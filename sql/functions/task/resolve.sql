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

-- Locks the task and returns its row.  Raises an error unless it is at that attempt, and parked if
-- it must be.
CREATE OR REPLACE FUNCTION payonce.resolve_lock(p_id bigint, p_attempt int, p_action text,
    p_request_id text) RETURNS payonce.generation_task
LANGUAGE plpgsql AS $$
DECLARE
	v	payonce.generation_task := payonce.lock_task(p_id);
BEGIN
	IF v.id IS NULL THEN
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
		v.status := 'OUTCOME_UNKNOWN';
		v.reason := 'resolved';
		PERFORM payonce.move_task(v, 'id_replaced', NULL, NULL);
		v := payonce.lock_task(p_id);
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

-- The task that has this request id, so that v cannot adopt it; or NULL.
CREATE OR REPLACE FUNCTION payonce.request_owner(v payonce.generation_task, p_request_id text)
RETURNS bigint LANGUAGE plpgsql STABLE AS $$
BEGIN
	RETURN coalesce((SELECT min(t.id) FROM payonce.generation_task t
		WHERE t.remote_request_id COLLATE "C" = p_request_id
		  AND t.provider = v.provider AND t.id <> v.id),
	    payonce.failed_request_owner(v, p_request_id));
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
		v_other := payonce.request_owner(v, p_request_id);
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

-- Returns the task v, queued for its next attempt.
CREATE OR REPLACE FUNCTION payonce.requeued(v payonce.generation_task)
RETURNS payonce.generation_task LANGUAGE plpgsql AS $$
BEGIN
	v := payonce.at_attempt(v, v.attempt + 1);
	-- A decision restarts the deadline, but a further attempt does not.
	IF v.status = 'OUTCOME_UNKNOWN' THEN
		v.start_by := NULL;
	END IF;
	v.status := 'PENDING';
	v.run_at := clock_timestamp();
	v.due := true;
	v.requeues := 0;
	v.cancel_requested_at := NULL;
	v.files_host := payonce.files_host(v.kind,
	    ARRAY(SELECT d.parent FROM payonce.task_dep d WHERE d.child = v.id),
	    payonce.files_sent(v.step, v.input));
	RETURN v;
END $$;

-- Returns the task v, ready for a poll of this request id.
CREATE OR REPLACE FUNCTION payonce.adopted(v payonce.generation_task, p_request_id text)
RETURNS payonce.generation_task LANGUAGE plpgsql AS $$
DECLARE
	v_now	timestamptz := clock_timestamp();
BEGIN
	IF (p_request_id = v.remote_request_id) IS NOT TRUE THEN
		v.poll_url := NULL;
		v.result_url := NULL;
		v.cancel_url := NULL;
	END IF;
	v.is_id_unconfirmed := v.is_id_unconfirmed OR p_request_id IS DISTINCT FROM v.remote_request_id;
	v.poll_deadline_at := v_now + CASE WHEN v.poll_deadline_at > v.submitted_at
	    THEN v.poll_deadline_at - v.submitted_at ELSE interval '1 hour' END;
	v.submitted_at := coalesce(v.submitted_at, v_now);
	v.status := 'SUBMITTED';
	-- Whoever adopts it wants it.
	v.cancel_requested_at := NULL;
	RETURN v;
END $$;

-- Carries out a checked decision, and returns the task's new status.  The attempt goes to
-- past_attempt, whatever is decided.  After a requeue, only that row has its cost.
CREATE OR REPLACE FUNCTION payonce.resolve_move(v payonce.generation_task, p_action text,
    p_actor text, p_note text, p_request_id text, p_result jsonb, p_cost numeric, p_currency text)
RETURNS payonce.task_status LANGUAGE plpgsql AS $$
DECLARE
	v_kept	payonce.generation_task := v;
	v_to	payonce.task_status;
BEGIN
	v_kept.currency := coalesce(v.currency, p_currency);
	IF p_action = 'requeue' THEN
		v_kept.cost_actual := coalesce(p_cost, v.cost_actual);
	END IF;
	PERFORM payonce.keep_attempt(v_kept, p_action, p_actor, p_note, p_cost,
	    nullif(p_request_id, v.remote_request_id));
	PERFORM payonce.count_server_errors(ARRAY[v.id]);

	CASE p_action
	WHEN 'requeue' THEN
		v := payonce.requeued(v);
	WHEN 'adopt' THEN
		v := payonce.adopted(v, p_request_id);
	WHEN 'succeeded' THEN
		v.status := 'SUCCEEDED';
		v.result := coalesce(p_result, v.result);
	WHEN 'failed' THEN
		v.status := 'FAILED';
	END CASE;
	IF p_action <> 'requeue' THEN
		v.remote_request_id := p_request_id;
		v.cost_actual := coalesce(p_cost, v.cost_actual);
		v.currency := coalesce(p_currency, v.currency);
		v.decided_by := p_actor;
	END IF;
	v.reason := 'resolved';
	v.detail := p_note;
	PERFORM set_config('payonce.evidence', 'resolve', true);
	v_to := (payonce.move_task(v, 'resolved_' || p_action, p_note, NULL, p_actor)).to_status;
	PERFORM set_config('payonce.evidence', '', true);
	-- A call is sent from its envelope, which keeps its signatures.
	IF p_action = 'requeue' AND NOT EXISTS (SELECT FROM payonce.call c WHERE c.task_id = v.id) THEN
		PERFORM payonce.pass_signatures(v, v.id);
	END IF;
	RETURN v_to;
END $$;

-- Updates the tasks that depend on the task p_id, whose status is now p_to.
CREATE OR REPLACE FUNCTION payonce.resolve_propagate(p_id bigint, p_to payonce.task_status)
RETURNS void LANGUAGE plpgsql AS $$
BEGIN
	IF p_to = 'SUBMITTED' THEN
		PERFORM payonce.note_shared_ids(NULL, ARRAY[p_id]);
		PERFORM pg_notify('payonce_new', '*');
	END IF;
	PERFORM payonce.end_unsent(NULL, ARRAY[p_id]);
	PERFORM payonce.settle(NULL, ARRAY[p_id], NULL, true);
	PERFORM payonce.follow(NULL, b) FROM payonce.vendor_batch b
	  WHERE b.carrier = p_id AND CASE WHEN b.is_open THEN payonce.may_gather() END;
END $$;

-- Says why the task v has no amount to correct, for p_attempt or else for any attempt.
CREATE OR REPLACE FUNCTION payonce.why_uncorrectable(v payonce.generation_task, p_attempt int)
RETURNS text LANGUAGE plpgsql AS $$
BEGIN
	RETURN (SELECT CASE
	    WHEN bool_or(NOT a.is_billed AND a.past_id IS NULL AND a.status = 'OUTCOME_UNKNOWN')
		THEN 'a parked request keeps its reservation until it is resolved'
	    WHEN bool_or(NOT a.is_billed AND a.status NOT IN ('SUCCEEDED', 'FAILED', 'CANCELED'))
		THEN 'its request is still open, and keeps its reservation'
	    WHEN bool_or(a.is_billed) THEN 'the provider has billed it'
	    ELSE 'it has no request that was given up or requeued' END
	  FROM payonce.attempt_cost a
	 WHERE a.task_id = v.id AND a.attempt = coalesce(p_attempt, a.attempt));
END $$;

-- Returns the attempt of the task v that a correction is about.  Unless p_attempt names it, that is
-- the one with an entered amount, or else the one without a bill.
CREATE OR REPLACE FUNCTION payonce.corrected_attempt(v payonce.generation_task, p_attempt int)
RETURNS int LANGUAGE plpgsql AS $$
DECLARE
	c	record;
BEGIN
	SELECT min(e.attempt) AS first, max(e.attempt) AS last,
	    string_agg(format('%s for attempt %s', coalesce(e.cost::text, 'an unknown one'), e.attempt),
		', ' ORDER BY e.attempt) AS amounts INTO c
	  FROM payonce.correctable_cost e
	 WHERE e.task_id = v.id AND e.attempt = coalesce(p_attempt, e.attempt)
	 GROUP BY e.is_entered ORDER BY e.is_entered DESC LIMIT 1;
	IF NOT FOUND THEN
		RAISE EXCEPTION 'payonce: task % has no amount to correct%: %', v.id,
		    coalesce(' for attempt ' || p_attempt, ''), payonce.why_uncorrectable(v, p_attempt)
		    USING ERRCODE = 'object_not_in_prerequisite_state',
		    HINT = '`payonce reconcile` records the amounts of a provider''s bill';
	END IF;
	IF c.first <> c.last THEN
		RAISE EXCEPTION 'payonce: task % has several amounts: %', v.id, c.amounts
		    USING ERRCODE = 'object_not_in_prerequisite_state',
		    HINT = 'add --attempt N (in SQL: attempt => N)';
	END IF;
	RETURN c.first;
END $$;

-- Gives a row that was given up with its vendor batch a record of that decision, and returns its id.
CREATE OR REPLACE FUNCTION payonce.keep_row_decision(v payonce.generation_task) RETURNS bigint
LANGUAGE plpgsql AS $$
DECLARE
	v_id	bigint;
BEGIN
	v.status := 'OUTCOME_UNKNOWN';
	v.reason := 'batch_parked';
	PERFORM payonce.keep_attempt(v, 'failed', v.decided_by, v.detail);
	UPDATE payonce.past_attempt p SET superseded_at = v.finished_at
	 WHERE p.task_id = v.id AND p.attempt = v.attempt AND p.action = 'failed' RETURNING p.id INTO v_id;
	RETURN v_id;
END $$;

-- Sets the amount of an attempt in correctable_cost, and returns the task's status, which stays.
CREATE OR REPLACE FUNCTION payonce.resolve_correct(p_id bigint, p_attempt int, p_actor text,
    p_note text, p_cost numeric, p_currency text) RETURNS payonce.task_status
LANGUAGE plpgsql AS $$
DECLARE
	v		payonce.generation_task;
	e		payonce.correctable_cost;
	v_currency	text;
BEGIN
	IF p_cost IS NULL THEN
		RAISE EXCEPTION 'payonce: correct needs the amount that was billed'
		    USING ERRCODE = 'invalid_parameter_value',
		    HINT = 'add --cost AMOUNT (in SQL: cost => ...)';
	END IF;
	v := payonce.lock_task(p_id);
	IF v.id IS NULL THEN
		RAISE EXCEPTION 'payonce: there is no task %', coalesce(p_id::text, 'NULL')
		    USING ERRCODE = 'no_data_found';
	END IF;
	p_attempt := payonce.corrected_attempt(v, p_attempt);
	-- After lost commits, two requests can have one attempt's number.
	FOR e IN SELECT * FROM payonce.correctable_cost c WHERE c.task_id = p_id AND c.attempt = p_attempt
	LOOP
		v_currency := coalesce(p_currency, e.currency);
		CONTINUE WHEN e.is_entered AND (p_cost, v_currency) IS NOT DISTINCT FROM (e.cost, e.currency);
		IF e.decision_id IS NULL THEN
			e.decision_id := payonce.keep_row_decision(v);
		END IF;
		PERFORM set_config('payonce.evidence', 'resolve', true);
		PERFORM payonce.correct_entered_cost(v, e, p_cost, v_currency, p_actor);
		PERFORM set_config('payonce.evidence', '', true);
		-- home_decisions.sql shows what follows the first "; " as the note, also for old events.
		PERFORM payonce.add_event(v.id, e.attempt, v.status, 'cost_corrected',
		    format('%s %s instead of %s for attempt %s; %s', p_cost, coalesce(v_currency, 'USD'),
			coalesce(e.cost::text, 'an unknown amount'), e.attempt, p_note), NULL, p_actor);
	END LOOP;
	RETURN v.status;
END $$;

-- Applies a person's decision to a parked task, and returns its new status.  Besides evidence,
-- this is the only way out.  The old lease token ends here, so nothing late can undo it.
--   adopt       request_id: poll it.  Without one, what the provider answered
--               is read once more
--   requeue     a new attempt, which pays again.  Refused while the old request
--               may still run (send_until)
--   succeeded   result: a person has it
--   failed      nobody wants it any more
--   correct     cost: sets that of a decided attempt without a bill, and changes nothing else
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
	v := payonce.resolve_lock(id, attempt, action, request_id);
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

	v_to := payonce.resolve_move(v, action, actor, note, v_request_id, result, cost, currency);
	PERFORM payonce.resolve_propagate(v.id, v_to);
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
