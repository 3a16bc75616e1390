-- lost_mark.sql - gives a request whose mark was lost its place in the books.
--
-- Each request that may have left counts once, on the day of its sending: on its task's row if
-- that can still take it, and otherwise in past_attempt.

-- Whether the receipt shows that its attempt had a mark, and was not returned to the queue.
CREATE OR REPLACE FUNCTION payonce.shows_request(r payonce.receipt) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$
	SELECT r.class IN ('submitted', 'result', 'sent', 'sending', 'rejected')
$$;

-- Whether the receipt's request may have cost something.
CREATE OR REPLACE FUNCTION payonce.may_be_billed(r payonce.receipt) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$
	SELECT r.class IN ('submitted', 'result', 'sent', 'sending')
$$;

-- Returns t with the mark that the receipt r stands for.  This is the only source of a lost mark's
-- provider, time and estimate.  It has no idempotency key, since nobody knows when that expires.
CREATE OR REPLACE FUNCTION payonce.with_lost_mark(t payonce.generation_task, r payonce.receipt)
RETURNS payonce.generation_task LANGUAGE plpgsql AS $$
DECLARE
	o		jsonb := r.order_json::jsonb;
	m		payonce.generation_task := payonce.at_attempt(t, r.attempt);
	v_created	timestamptz := coalesce(payonce.time_of_us(nullif(r.created_us, 0)), t.created_at);
BEGIN
	-- The kind may have changed since, so only the receipt says where the request went.
	IF o ? 'provider' THEN
		m.provider := o->>'provider';
		m.model := o->>'model';
		m.follows_kind := (o->>'follows_kind')::boolean;
	END IF;
	m.own_id := coalesce(o->>'own_id', CASE WHEN t.attempt = r.attempt THEN t.own_id END);
	-- The host's time counts only between two times of the database.
	m.submit_started_at := least(clock_timestamp(),
	    CASE WHEN r.sent_s > 0 THEN greatest(to_timestamp(r.sent_s), v_created) END);
	-- The worker may yet report that it has sent nothing.
	IF r.class = 'sending' THEN
		m.mark_token := r.token;
	END IF;

	IF payonce.is_carrier(m.provider) THEN
		-- The cost of a vendor batch is on its rows, and its label can be looked up.
		m.cost_estimated := 0;
		m.lookup_until := clock_timestamp() + interval '2 days';
	ELSIF t.cost_estimated IS NOT NULL AND t.model IS NOT DISTINCT FROM m.model
	    AND payonce.is_batch_row(t) = (r.is_batch_row IS TRUE) THEN
		-- Another try of the same request has left its quote or reservation.
		m.cost_estimated := t.cost_estimated;
	ELSE
		SELECT CASE WHEN r.is_batch_row THEN e.cost / 2 ELSE e.cost END,
		    coalesce(e.currency, t.currency) INTO m.cost_estimated, m.currency
		  FROM payonce.base_estimate(t.kind, nullif(t.input, '{}'), m.model) e;
	END IF;
	RETURN m;
END $$;

-- Returns the request of the receipt r as an attempt of t that only past_attempt will have.
CREATE OR REPLACE FUNCTION payonce.lost_attempt(t payonce.generation_task, r payonce.receipt)
RETURNS payonce.generation_task LANGUAGE plpgsql AS $$
BEGIN
	t := payonce.with_response(payonce.with_lost_mark(t, r), r);
	t.status := 'SUBMITTED';
	t.reason := r.reason;
	t.detail := r.detail;
	t.remote_request_id := r.request_id;
	t.result := payonce.safe_jsonb(r.result);
	RETURN t;
END $$;

-- Whether the database has lost the mark of the receipt r, and the row t can still take it.
CREATE OR REPLACE FUNCTION payonce.is_behind(t payonce.generation_task, r payonce.receipt)
RETURNS boolean LANGUAGE plpgsql IMMUTABLE AS $$
BEGIN
	RETURN CASE
	    WHEN NOT payonce.shows_request(r) THEN false
	    WHEN t.finished_at IS NOT NULL OR t.attempt > r.attempt THEN false
	    -- The row's own request may still succeed, so it gives way only to another accepted one.  But
	    -- a step's earlier attempt has failed, an entered id was denied, and a row has left its batch.
	    WHEN t.attempt < r.attempt AND t.status = 'SUBMITTED' AND r.class NOT IN ('submitted', 'result')
		THEN (t.max_attempts > 1 OR t.is_id_unconfirmed OR payonce.is_batch_row(t)) IS TRUE
	    WHEN t.attempt < r.attempt THEN true
	    WHEN t.submit_started_at IS NOT NULL THEN false
	    -- A claimed task can take a refusal as it is.
	    WHEN t.status = 'RUNNING' AND r.class = 'rejected' THEN payonce.is_batch_row(t)
	    ELSE true END;
END $$;

-- Gives the locked task t the mark of the receipt r, and returns its new row.  A parked task stays
-- parked.  Any other gets a lease that has ended, so that the next claim decides by the row (law 3).
CREATE OR REPLACE FUNCTION payonce.catch_up(p_host text, t payonce.generation_task,
    r payonce.receipt) RETURNS payonce.generation_task
LANGUAGE plpgsql AS $$
DECLARE
	m	payonce.generation_task := payonce.with_lost_mark(t, r);
BEGIN
	IF t.submit_started_at IS NOT NULL AND NOT payonce.has_free_failure(t.id, t.attempt) THEN
		-- Only the refusal of a vendor batch passes the ids of its rows on (try_again()).
		IF payonce.is_batch_row(t) AND t.own_id = m.own_id THEN
			t.cost_actual := 0;
		END IF;
		PERFORM payonce.keep_attempt(t, 'receipt', p_host);
	END IF;
	IF m.status <> 'OUTCOME_UNKNOWN' THEN
		m.status := 'RUNNING';
		m.due := true;
		m.lease_owner := p_host;
		m.lease_expires_at := clock_timestamp();
	END IF;
	IF m.files_host = payonce.batch_owner() THEN
		m.files_host := '';
	END IF;
	m.lease_token := nextval('payonce.lease_token_seq');
	PERFORM payonce.move_task(m, 'receipt_recollected', format('a receipt records a request of '
	    'attempt %s, which this database had lost', r.attempt), p_host);
	IF payonce.may_be_billed(r) AND r.is_batch_row IS NOT TRUE THEN
		INSERT INTO payonce.restored_mark (task_id, attempt, sent_at)
		VALUES (m.id, m.attempt, coalesce(to_timestamp(nullif(r.sent_s, 0)), m.submit_started_at))
		    ON CONFLICT DO NOTHING;
	END IF;
	RETURN payonce.lock_task(m.id);
END $$;

-- Replaces the mark that a waive has assumed for the locked task t by that of the receipt r, and
-- returns the new row.
CREATE OR REPLACE FUNCTION payonce.replace_waived_mark(p_host text, t payonce.generation_task,
    r payonce.receipt) RETURNS payonce.generation_task
LANGUAGE plpgsql AS $$
DECLARE
	m	payonce.generation_task := payonce.with_lost_mark(t, r);
BEGIN
	m.send_until := t.send_until;
	PERFORM payonce.move_task(m, NULL, NULL, p_host);
	RETURN payonce.lock_task(m.id);
END $$;

-- Counts the request of the receipt r, which the locked row t does not take.
CREATE OR REPLACE FUNCTION payonce.count_request(p_host text, t payonce.generation_task,
    r payonce.receipt) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
	v_is_on_row	boolean := t.attempt = r.attempt AND CASE
			    WHEN t.submit_started_at IS NULL
				THEN t.status <> 'CANCELED' AND NOT payonce.has_failed_unsent(t)
			    ELSE (t.remote_request_id <> r.request_id) IS NOT TRUE END;
	v_replaces	boolean;	-- whether its bill replaces an entered amount
BEGIN
	IF NOT v_is_on_row AND NOT EXISTS (SELECT FROM payonce.past_attempt p
	    WHERE p.task_id = t.id AND p.attempt = r.attempt) THEN
		PERFORM payonce.keep_attempt(payonce.lost_attempt(t, r), 'receipt', p_host);
		RETURN;
	END IF;
	-- The books have it already, perhaps without its response.
	IF r.class NOT IN ('submitted', 'result') THEN
		RETURN;
	END IF;
	v_replaces := r.cost IS NOT NULL AND EXISTS (SELECT FROM payonce.entered_cost e
	    WHERE e.task_id = t.id AND e.attempt = r.attempt);
	UPDATE payonce.past_attempt p
	   SET remote_request_id = coalesce(p.remote_request_id, r.request_id),
	       cost_actual = CASE WHEN v_replaces THEN r.cost ELSE coalesce(p.cost_actual, r.cost) END,
	       currency = CASE WHEN v_replaces THEN coalesce(r.currency, p.currency)
		ELSE coalesce(p.currency, r.currency) END,
	       result = coalesce(p.result, payonce.safe_jsonb(r.result))
	 WHERE p.task_id = t.id AND p.attempt = r.attempt;
	-- If a person has ended the task, its row is the one that counts.
	IF v_is_on_row AND t.decided_by IS NOT NULL AND r.cost IS NOT NULL
	    AND (v_replaces OR num_nonnulls(t.remote_request_id, t.cost_actual) = 0) THEN
		t.cost_actual := r.cost;
		t.currency := coalesce(r.currency, t.currency);
		PERFORM payonce.move_task(t, NULL, NULL, p_host);
	END IF;
END $$;

-- Records that an attempt which catch_up() has passed over was refused or never sent.  The
-- receipt must be that of the host which marked it, and no re-send can have followed.
CREATE OR REPLACE FUNCTION payonce.count_as_free(p_host text, p_task bigint, p_attempt int)
RETURNS void LANGUAGE plpgsql AS $$
BEGIN
	UPDATE payonce.past_attempt p SET cost_actual = 0, cost_entered = NULL
	 WHERE p.task_id = p_task AND p.attempt = p_attempt
	   AND (p.action = 'receipt' AND nullif(p.cost_actual, p.cost_entered) IS NULL
	   AND num_nonnulls(p.remote_request_id, p.result, p.idempotency_key) = 0) IS TRUE
	   AND EXISTS (SELECT FROM payonce.task_event e WHERE e.task_id = p_task
		AND e.attempt = p_attempt AND e.reason = 'marked' AND e.host = p_host);
END $$;
