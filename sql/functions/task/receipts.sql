-- receipts.sql - applies the receipts of a host to their tasks.
--
-- A receipt is evidence for one attempt, and needs no lease.  Each takes three steps: a row that
-- is behind it catches up (restore/lost_mark.sql), receipt_action() decides, and that is done.
-- migrations/*-receipt-records.sql explains the members of a receipt.

-- Whether a receipt's task is this one: an id that the database has forgotten
-- may be given again.  0 and NULL: the receipt does not say.
CREATE OR REPLACE FUNCTION payonce.is_task_of(p_created_at timestamptz, p_us bigint)
RETURNS boolean LANGUAGE sql STABLE AS $$
	SELECT coalesce(p_us, 0) = 0
	    OR (extract(epoch FROM p_created_at) * 1000000)::bigint = p_us
$$;

-- Returns what the receipt r does to the row t.  The first case that applies wins.
--   submit, result  The row takes the request id or the result.
--   restore_id      The task has ended, but a failover has lost its request id.
--   reject, unmark  The provider has refused the request, for good or for now.
--   known           Nothing, since the row has it already or does not need it.
--   noted           The request may have left, and only the books can take that.
--   superseded      The row cannot take it, since a person has decided or another attempt has begun.
CREATE OR REPLACE FUNCTION payonce.receipt_action(t payonce.generation_task, r payonce.receipt)
RETURNS text LANGUAGE plpgsql STABLE AS $$
DECLARE
	v_is_open	boolean := t.status IN ('RUNNING', 'OUTCOME_UNKNOWN')
			    AND num_nonnulls(t.remote_request_id, t.result) = 0;
	-- After a failover the same attempt may be sent again, so a receipt covers only its own mark.
	v_is_own_mark	boolean := (t.mark_token = r.token) IS TRUE;
	v_is_refusal	boolean := r.class IN ('throttled', 'account');
BEGIN
	RETURN CASE
	    WHEN r.class IN ('sent', 'sending') AND t.attempt < r.attempt THEN 'superseded'
	    WHEN r.class IN ('sent', 'sending') THEN 'noted'

	    WHEN r.class = 'unsent' AND t.attempt = r.attempt AND v_is_own_mark AND v_is_open
		AND num_nonnulls(t.idempotency_key, t.decided_by) = 0 THEN 'unmark'
	    WHEN r.class = 'unsent' THEN 'known'

	    WHEN t.attempt <> r.attempt AND payonce.is_settled(t.id, r.attempt, v_is_refusal) THEN 'known'
	    WHEN t.attempt <> r.attempt THEN 'superseded'
	    WHEN r.class = 'submitted' AND t.remote_request_id = r.request_id THEN 'known'
	    WHEN t.decided_by IS NOT NULL THEN 'superseded'

	    WHEN r.class = 'submitted' AND r.request_id IS NULL THEN 'superseded'
	    WHEN r.class = 'submitted' AND t.remote_request_id IS NOT NULL THEN 'superseded'
	    WHEN r.class = 'submitted' AND t.status IN ('RUNNING', 'OUTCOME_UNKNOWN') THEN 'submit'
	    WHEN r.class = 'submitted' AND t.status IN ('SUCCEEDED', 'FAILED') AND v_is_own_mark
		THEN 'restore_id'
	    WHEN r.class = 'submitted' THEN 'superseded'

	    WHEN r.class = 'result' AND t.result IS NOT NULL THEN 'known'
	    WHEN r.class = 'result' AND r.result IS NOT NULL
		AND t.status IN ('RUNNING', 'SUBMITTED', 'OUTCOME_UNKNOWN') THEN 'result'
	    WHEN r.class <> 'rejected' AND NOT v_is_refusal THEN 'superseded'

	    -- It may have been sent twice, and one refusal says nothing about the other.
	    WHEN t.idempotency_key IS NOT NULL THEN 'known'
	    WHEN v_is_refusal AND (t.submit_started_at IS NULL OR NOT v_is_own_mark) THEN 'known'
	    WHEN v_is_refusal AND v_is_open THEN 'unmark'
	    WHEN v_is_refusal THEN 'superseded'
	    WHEN t.status = 'FAILED' AND t.submit_started_at IS NULL THEN 'known'
	    WHEN v_is_open THEN 'reject'
	    ELSE 'superseded' END;
END $$;

-- Whether past_attempt says enough about this earlier attempt: that it has failed at no cost, or,
-- for the receipt of a refusal, that no person has had to decide about it.
CREATE OR REPLACE FUNCTION payonce.is_settled(p_task bigint, p_attempt int, p_is_refusal boolean)
RETURNS boolean LANGUAGE plpgsql STABLE AS $$
BEGIN
	RETURN EXISTS (SELECT FROM payonce.past_attempt p
	    WHERE p.task_id = p_task AND p.attempt = p_attempt AND (p.action = 'failed_free'
		OR p_is_refusal AND p.action IN ('released', 'receipt')) IS TRUE);
END $$;

-- Returns t with the URLs and the bill of the response in r.
CREATE OR REPLACE FUNCTION payonce.with_response(t payonce.generation_task, r payonce.receipt)
RETURNS payonce.generation_task LANGUAGE plpgsql IMMUTABLE AS $$
BEGIN
	t.poll_url := coalesce(r.poll_url, t.poll_url);
	t.result_url := coalesce(r.result_url, t.result_url);
	t.cancel_url := coalesce(r.cancel_url, t.cancel_url);
	t.cost_actual := coalesce(r.cost, t.cost_actual);
	t.currency := coalesce(r.currency, t.currency);
	RETURN t;
END $$;

-- Moves the locked task t by an action of receipt_action() that changes the row.
CREATE OR REPLACE FUNCTION payonce.take_receipt(p_host text, t payonce.generation_task,
    r payonce.receipt, p_action text) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
	v_was_parked	boolean := t.status = 'OUTCOME_UNKNOWN';
BEGIN
	IF p_action IN ('reject', 'unmark') THEN
		t.reason := coalesce(r.reason, r.class);
		t.detail := r.detail;
		t.due := true;
	END IF;
	t := payonce.with_response(t, r);
	CASE p_action
	WHEN 'restore_id' THEN
		t.remote_request_id := r.request_id;
	WHEN 'submit' THEN
		t := payonce.accepted(t, r.request_id, r.deadline_s);
	WHEN 'result' THEN
		-- The task stays in flight, or returns to that, since its files come next.
		IF v_was_parked THEN
			t.status := 'SUBMITTED';
			t.submitted_at := coalesce(t.submitted_at, clock_timestamp());
		END IF;
		t.reason := NULL;
		t.detail := NULL;
		t.due := true;
		t.result := payonce.safe_jsonb(r.result);
		t.files_host := payonce.host_with(t.result::text, p_host);
	WHEN 'reject' THEN
		t := payonce.without_request(t);
		t.status := 'FAILED';
		t.result := payonce.safe_jsonb(r.result);
		t.cost_actual := 0;
	WHEN 'unmark' THEN
		t := payonce.release_attempt(t, 'receipt', p_host, t.cancel_requested_at IS NULL);
		t.status := CASE
		    WHEN t.cancel_requested_at IS NULL THEN 'PENDING'
		    -- A parked task cannot become CANCELED.
		    WHEN v_was_parked THEN 'FAILED'
		    ELSE 'CANCELED' END::payonce.task_status;
	END CASE;
	PERFORM payonce.move_task(t, 'receipt_' || r.class,
	    coalesce(r.detail, 'request id ' || r.request_id), p_host);
END $$;

-- Applies one receipt, and returns its verdict:
--   applied    The row has changed.
--   forgotten  The database had lost this request's mark, so it has gone back in time.
--   unknown    There is no such task, and the receipt is left to its host.
-- The other verdicts are the actions of receipt_action() that leave the row as it is.
CREATE OR REPLACE FUNCTION payonce.apply_receipt(p_host text, r payonce.receipt) RETURNS text
LANGUAGE plpgsql AS $$
DECLARE
	t		payonce.generation_task;
	v_was_behind	boolean;
	v_action	text;
BEGIN
	SELECT * INTO t FROM payonce.generation_task g WHERE g.id = coalesce(r.restored_as, r.id)
	   AND (r.restored_as IS NOT NULL OR payonce.is_task_of(g.created_at, r.created_us))
	   FOR NO KEY UPDATE;
	IF NOT FOUND THEN
		-- A number that the lost history has given is not given again.
		PERFORM setval('payonce.generation_task_id_seq', r.id)
		   FROM payonce.generation_task_id_seq s WHERE r.id > s.last_value;
		RETURN 'unknown';
	END IF;
	r.request_id := nullif(r.request_id, '');
	-- A late receipt must not bring purged content back.
	IF t.purged_at IS NOT NULL THEN
		r.result := NULL;
		r.detail := NULL;
	END IF;

	IF r.order_json LIKE '%"attempts"%' AND payonce.shows_request(r) THEN
		t := payonce.restore_attempts(p_host, t, r);
	END IF;
	v_was_behind := payonce.is_behind(t, r);
	IF v_was_behind THEN
		t := payonce.catch_up(p_host, t, r);
	ELSIF t.reason = 'host_waived' AND t.status = 'OUTCOME_UNKNOWN' AND t.attempt = r.attempt
	    AND payonce.may_be_billed(r) THEN
		t := payonce.replace_waived_mark(p_host, t, r);
	END IF;

	v_action := payonce.receipt_action(t, r);
	IF v_action NOT IN ('known', 'noted', 'superseded') THEN
		PERFORM set_config('payonce.evidence', 'receipt', true);
		PERFORM payonce.take_receipt(p_host, t, r, v_action);
		PERFORM set_config('payonce.evidence', '', true);
		v_action := 'applied';
	ELSIF v_action <> 'known' AND payonce.may_be_billed(r) THEN
		PERFORM payonce.count_request(p_host, t, r);
	ELSIF r.class IN ('throttled', 'account', 'unsent') AND r.attempt < t.attempt THEN
		PERFORM payonce.count_as_free(p_host, t.id, r.attempt);
	END IF;
	IF v_action = 'superseded' THEN
		PERFORM payonce.add_event(t.id, r.attempt, t.status, 'receipt_superseded',
		    format('a receipt says "%s" for attempt %s%s%s', r.class, r.attempt,
			', request id ' || r.request_id, ', cost ' || r.cost), p_host)
		  WHERE NOT EXISTS (SELECT FROM payonce.task_event e
			WHERE e.task_id = t.id AND e.attempt = r.attempt AND e.reason = 'receipt_superseded');
	END IF;
	RETURN CASE WHEN v_was_behind THEN 'forgotten' ELSE v_action END;
END $$;

-- Applies these receipts, and returns the verdict of each with its place n in the list.  A task's
-- latest attempt goes first, so that the row follows that one.
CREATE OR REPLACE FUNCTION payonce.apply_each(p_host text, p_receipts payonce.receipt[])
RETURNS TABLE (n int, verdict text) LANGUAGE plpgsql AS $$
DECLARE
	v_id	bigint;
	v_ids	bigint[];
BEGIN
	FOR n, v_id IN SELECT r.ordinality, coalesce(r.restored_as, r.id)
	    FROM unnest(p_receipts) WITH ORDINALITY r ORDER BY 2, r.attempt DESC, 1
	LOOP
		verdict := payonce.apply_receipt(p_host, p_receipts[n]);
		v_ids := v_ids || v_id;
		RETURN NEXT;
	END LOOP;
	PERFORM payonce.note_shared_ids(p_host, v_ids);
	IF EXISTS (SELECT FROM payonce.task_dep d WHERE d.parent = ANY (v_ids)) THEN
		PERFORM payonce.settle(p_host, v_ids, NULL, true);
	END IF;
END $$;

-- Applies a JSON list of receipts to the tasks that exist, and returns their verdicts.
CREATE OR REPLACE FUNCTION payonce.apply_receipts(p_host text, p_receipts json)
RETURNS TABLE (id bigint, attempt int, verdict text)
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
    SET enable_hashjoin = off SET enable_mergejoin = off
AS $$
DECLARE
	v_all	payonce.receipt[] := ARRAY(SELECT json_populate_recordset(NULL::payonce.receipt, p_receipts));
BEGIN
	RETURN QUERY SELECT (v_all[v.n]).id, (v_all[v.n]).attempt, v.verdict
	  FROM payonce.apply_each(p_host, v_all) v;
END $$;
