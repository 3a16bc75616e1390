-- results.sql - the results of a vendor batch reach its rows.
--
-- worker/poll/unload.c sends them in parts, and then ends the carrier.  All of it
-- may be repeated, since only rows that still follow the carrier are changed.
--
-- The carrier ends by listing the rows that had no clear line, and parks with them.  If any
-- other row is still open, a failover has lost its line, and the results are read again.

-- Returns the row t of a vendor batch with the outcome that its line l gives.
CREATE OR REPLACE FUNCTION payonce.with_line(t payonce.generation_task, l jsonb, p_host text)
RETURNS payonce.generation_task LANGUAGE plpgsql AS $$
BEGIN
	t.status := (l->>'status')::payonce.task_status;
	t.reason := l->>'reason';
	t.detail := l->>'detail';
	t.lease_owner := NULL;
	t.lease_expires_at := NULL;
	t.progress := CASE t.status WHEN 'SUCCEEDED' THEN 1 END;
	t.result := nullif(l->'result', 'null');
	t.result_at := CASE WHEN t.result IS NOT NULL THEN clock_timestamp() END;
	t.cost_actual := (l->>'cost')::numeric;
	t.currency := coalesce(l->>'currency', t.currency);
	t.cost_partial := NULL;
	IF l->>'missing_fee' IS NOT NULL THEN
		t.cost_partial := (l->>'estimate')::numeric;
		t.cost_estimated := payonce.note_missing_fee(t.id, l->>'missing_fee', t.cost_partial,
		    l->>'currency', t.status <> 'FAILED', 0.5);
	END IF;
	IF t.result IS NOT NULL OR t.status IN ('SUCCEEDED', 'FAILED') THEN
		t.remote_request_id := NULL;
	END IF;
	IF t.status IN ('SUCCEEDED', 'FAILED', 'CANCELED') THEN
		-- The wait says nothing about how long a request takes.
		t.submitted_at := NULL;
	ELSIF t.result IS NOT NULL THEN
		t.files_host := payonce.host_with(t.result::text, p_host);
	END IF;
	-- As after any refusal, a row that has cost nothing has no mark.
	IF t.status = 'FAILED' AND t.cost_actual = 0 THEN
		t.submit_started_at := NULL;
	END IF;
	RETURN t;
END $$;

-- Gives locked rows their outcomes.  p_lines has for each its "task", a "status", and what is known
-- of "reason", "detail", "result", "cost", "estimate", "missing_fee" and "currency".  A row that
-- stays SUBMITTED has files in its result, which an ordinary poll worker saves.
CREATE OR REPLACE FUNCTION payonce.end_rows(p_host text, p_lines jsonb,
    p_actor text DEFAULT NULL)
RETURNS void LANGUAGE plpgsql
    SET enable_seqscan = off
    SET enable_hashjoin = off SET enable_mergejoin = off
AS $$
DECLARE
	l	jsonb;
	t	payonce.generation_task;
	v_ids	bigint[];
BEGIN
	PERFORM set_config('payonce.evidence', 'carrier', true);
	FOR l IN SELECT jsonb_array_elements(payonce.fail_lines_without_media(p_lines)) LOOP
		t := payonce.with_line(payonce.task_without_input((l->>'task')::bigint), l, p_host);
		t.decided_by := p_actor;
		PERFORM payonce.move_task(t, CASE t.status WHEN 'SUBMITTED' THEN 'result_saved' END,
		    t.detail, p_host);
		v_ids := v_ids || t.id;
	END LOOP;
	PERFORM set_config('payonce.evidence', '', true);
	INSERT INTO payonce.spend_day (day, kind, provider, model, customer,
	    currency, attempts, billed, unpriced, discount)
	SELECT (g.submit_started_at AT TIME ZONE 'UTC')::date, g.kind, g.provider,
	    g.model, g.customer, g.currency, 0, 0, 0, sum(g.cost_actual)
	  FROM payonce.generation_task g
	 WHERE g.id = ANY (v_ids) AND (g.cost_actual > 0 AND g.status <> 'OUTCOME_UNKNOWN') IS TRUE
	 GROUP BY 1, 2, 3, 4, 5, 6;
	v_ids := ARRAY(SELECT s.id FROM payonce.statuses_of(v_ids) s
	    WHERE s.status IN ('SUCCEEDED', 'FAILED', 'CANCELED'));
	IF EXISTS (SELECT FROM payonce.task_dep d WHERE d.parent = ANY (v_ids)) THEN
		PERFORM payonce.settle(p_host, v_ids, NULL, true);
	END IF;
END $$;

CREATE OR REPLACE FUNCTION payonce.end_rows_alike(p_host text, p_ids bigint[],
    p_line jsonb, p_actor text DEFAULT NULL)
RETURNS void LANGUAGE plpgsql AS $$
BEGIN
	PERFORM payonce.end_rows(p_host, jsonb_agg(jsonb_strip_nulls(p_line)
	    || jsonb_build_object('task', a.id)), p_actor) FROM unnest(p_ids) a(id);
END $$;

-- Whether, in commits that were lost, a waived host may have sent the rows of b again.
CREATE OR REPLACE FUNCTION payonce.may_be_resent(b payonce.vendor_batch)
RETURNS boolean LANGUAGE plpgsql STABLE
    SET enable_seqscan = off
AS $$
BEGIN
	RETURN EXISTS (SELECT FROM payonce.generation_task c
	    JOIN payonce.incarnation i ON i.noted_at > payonce.sent_after(c)
	    JOIN payonce.host h ON h.waived_at > i.noted_at WHERE c.id = b.carrier);
END $$;

-- Keeps the further lines of rows that have several, each as an earlier attempt's
-- result.  p_lines is as for end_rows(), with "others".
CREATE OR REPLACE FUNCTION payonce.keep_other_lines(p_host text, p_lines jsonb)
RETURNS void LANGUAGE plpgsql
    SET enable_seqscan = off
AS $$
DECLARE
	v	record;
	t	payonce.generation_task;
BEGIN
	FOR v IN SELECT l, o FROM jsonb_array_elements(p_lines) l, jsonb_array_elements(l->'others') o LOOP
		t := payonce.task_without_input((v.l->>'task')::bigint);
		t.reason := 'batch_other_line';
		t.remote_request_id := NULL;
		t.cost_estimated := NULL;
		t.cost_actual := (v.o->>'cost')::numeric;
		t.currency := coalesce(v.l->>'currency', t.currency);
		t.result := jsonb_build_object('output', v.o->'line');
		-- Without an id it is no line of the vendor batch that could still be read.
		t.own_id := NULL;
		PERFORM payonce.keep_attempt(t, 'receipt', p_host);
	END LOOP;
END $$;

-- A row with a free, transient error is sent again up to three times.  Returns its
-- line, which says FAILED after that.
CREATE OR REPLACE FUNCTION payonce.limit_retries(p_task bigint, p_line jsonb)
RETURNS jsonb LANGUAGE plpgsql STABLE
    SET enable_seqscan = off
AS $$
BEGIN
	RETURN CASE WHEN (SELECT count(*) FROM payonce.past_attempt p
		WHERE p.task_id = p_task AND p.reason = 'batch_retry') < 3 THEN p_line
	    ELSE p_line || '{"status": "FAILED", "reason": "failed_by_provider"}' END;
END $$;

-- Applies a part of a vendor batch's results; false if a row is locked.  Each of
-- "lines" names its row by "n", and is as for end_rows() or has the status PENDING,
-- CANCELED or UNCLEAR.  "rest" is the vendor's word that no other row ran: the queue
-- was "full", or the file "invalid".
CREATE OR REPLACE FUNCTION payonce.apply_lines(p_host text, b payonce.vendor_batch,
    p_part jsonb, p_is_canceled boolean)
RETURNS boolean LANGUAGE plpgsql
    SET enable_seqscan = off
AS $$
DECLARE
	v_ids		bigint[] := payonce.lock_rows(b);
	v_tasks		bigint[] := b.tasks;	-- not decompressed for each line
	v_ended		jsonb;
	v_repeated	jsonb;
	v_messages	jsonb;
	v_unrun		bigint[];
	v_retried	bigint[];
	v_canceled	bigint[];
BEGIN
	IF v_ids IS NULL THEN
		RETURN false;
	END IF;
	SELECT jsonb_agg(l) FILTER (WHERE s.status NOT IN ('PENDING', 'CANCELED', 'UNCLEAR')),
	    jsonb_agg(l) FILTER (WHERE l ? 'others'),
	    jsonb_agg(l) FILTER (WHERE s.status = 'UNCLEAR' OR s.is_retry),
	    array_agg(r.id) FILTER (WHERE s.status = 'PENDING' AND NOT s.is_retry),
	    array_agg(r.id) FILTER (WHERE s.is_retry),
	    array_agg(r.id) FILTER (WHERE s.status = 'CANCELED')
	  INTO v_ended, v_repeated, v_messages, v_unrun, v_retried, v_canceled
	  FROM jsonb_array_elements(p_part->'lines') given,
	       LATERAL (SELECT v_tasks[(given->>'n')::int] OFFSET 0) r(id),
	       LATERAL (SELECT CASE WHEN given->>'reason' = 'batch_retry'
		THEN payonce.limit_retries(r.id, given) WHEN given ? 'task' THEN given
		ELSE given || jsonb_build_object('task', r.id) END OFFSET 0) x(l),
	       LATERAL (SELECT l->>'status', (l->>'reason' = 'batch_retry') IS TRUE)
		s(status, is_retry)
	 -- A failover can renumber a task, whose files the worker must then write again.
	 WHERE r.id = ANY (v_ids) AND (l->>'task')::bigint = r.id;
	-- If a failover lost the mark, the worker's report has restored only the carrier's.
	PERFORM payonce.board_rows(p_host, b, r.ids, c)
	   FROM payonce.generation_task c, (SELECT array_agg(u.id)
		FROM payonce.rows_of(b) u WHERE NOT u.is_marked) r(ids)
	  WHERE c.id = b.carrier AND r.ids IS NOT NULL;
	PERFORM payonce.bill_past_rows(b, p_part);
	PERFORM payonce.keep_other_lines(p_host, v_repeated) WHERE v_repeated IS NOT NULL;
	PERFORM payonce.end_rows(p_host, v_ended);
	UPDATE payonce.generation_task t SET detail = m->>'detail'
	  FROM jsonb_array_elements(v_messages) m WHERE t.id = (m->>'task')::bigint;
	IF payonce.may_be_resent(b) THEN
		RETURN true;
	END IF;
	PERFORM payonce.requeue_rows(p_host, v_unrun, 'batch_expired', 'released',
	    p_is_canceled) WHERE v_unrun IS NOT NULL;
	PERFORM payonce.requeue_rows(p_host, v_retried, 'batch_retry', 'released',
	    p_is_canceled) WHERE v_retried IS NOT NULL;
	PERFORM payonce.requeue_rows(p_host, v_canceled, 'canceled_by_provider',
	    'released', true) WHERE v_canceled IS NOT NULL;
	IF NOT p_part ? 'rest' THEN
		RETURN true;
	END IF;
	v_ids := ARRAY(SELECT r.id FROM payonce.rows_of(b) r);
	IF p_part->>'rest' = 'invalid' AND v_ended IS NULL THEN
		PERFORM payonce.end_rows_alike(p_host, v_ids, jsonb_build_object(
		    'status', 'FAILED', 'reason', 'rejected', 'cost', 0,
		    'detail', p_part->'detail'));
	ELSE
		PERFORM payonce.requeue_rows(p_host, v_ids, CASE p_part->>'rest'
		    WHEN 'full' THEN 'batch_full' ELSE 'batch_invalid' END, 'released',
		    p_is_canceled);
	END IF;
	IF p_part->>'rest' = 'full' THEN
		PERFORM payonce.narrow_queue(b, false);
		UPDATE payonce.vendor_batch o SET is_open = false
		 WHERE o.carrier = b.carrier;
	END IF;
	RETURN true;
END $$;

-- Rows that have no result at the vendor are canceled if nobody wants them.  Their
-- estimate stands, unless the vendor's counts show that they never ran.
CREATE OR REPLACE FUNCTION payonce.drop_unwanted(p_host text, b payonce.vendor_batch,
    c payonce.generation_task, p_is_free boolean)
RETURNS void LANGUAGE plpgsql
    SET enable_seqscan = off
AS $$
DECLARE
	v_ids	bigint[] := payonce.lock_rows(b);
BEGIN
	IF v_ids IS NULL THEN
		RETURN;
	END IF;
	v_ids := ARRAY(SELECT r.id FROM payonce.rows_of(b) r
	    WHERE r.status = 'SUBMITTED' AND (c.cancel_requested_at IS NOT NULL
		OR r.is_canceled OR r.id IN (SELECT unnest(payonce.replaced_rows(v_ids)))));
	IF p_is_free AND c.cancel_requested_at IS NOT NULL THEN
		PERFORM payonce.requeue_rows(p_host, v_ids, 'canceled_by_provider',
		    'released', true);
	ELSE
		PERFORM payonce.end_rows_alike(p_host, v_ids, jsonb_build_object('status',
		    'CANCELED', 'reason', 'canceled_by_provider', 'detail',
		    'its vendor batch has no result for it, and it may have been billed'));
	END IF;
END $$;

-- Returns the change for write() that ends the carrier c.  The output of a "done" has
-- the numbers of the rows that the worker found no clear line for ("missing"), the
-- vendor's message ("why"), and whether its counts cover all lines ("is_counted").
CREATE OR REPLACE FUNCTION payonce.end_carrier(p_host text, b payonce.vendor_batch,
    c payonce.generation_task, p_change payonce.change)
RETURNS payonce.change LANGUAGE plpgsql
    SET enable_seqscan = off
AS $$
DECLARE
	v_op	text := p_change.op;
	v_said	jsonb := payonce.safe_jsonb(p_change.result)->'output';
	v_left	int;
BEGIN
	IF v_op = 'reject' AND NOT b.is_open AND c.status = 'RUNNING' THEN
		-- It was claimed only to delete its upload.
		PERFORM payonce.cancel(c.id);
		p_change.op := 'release';
		RETURN p_change;
	ELSIF v_op = 'reject' OR (v_op = 'park'
	    AND p_change.reason IS DISTINCT FROM 'results_expired') THEN
		RETURN p_change;
	END IF;
	-- A failover has lost lines that were saved, so the next claim reads them again.
	IF v_said ? 'missing' AND NOT payonce.may_be_resent(b) AND EXISTS (SELECT
	    FROM payonce.rows_of(b) r WHERE NOT v_said->'missing' @> to_jsonb(r.n)) THEN
		RETURN json_populate_record(NULL::payonce.change,
		    json_build_object('op', 'expire', 'id', c.id, 'token', c.lease_token));
	END IF;
	IF (v_op = 'park' OR v_said->'missing' <> '[]') AND payonce.may_gather() THEN
		PERFORM payonce.drop_unwanted(p_host, b, c, (v_said->'is_counted' = 'true') IS TRUE);
	END IF;
	SELECT count(*) INTO v_left FROM payonce.rows_of(b);
	IF v_left = 0 THEN
		p_change.op := 'done';
		p_change.cost := 0;
		p_change.result := '{"output": {}, "artifacts": []}';
	ELSIF v_op <> 'park' THEN
		p_change.op := 'park';
		p_change.cost := NULL;
		p_change.reason := 'lines_missing';
		p_change.detail := format('no clear result for %s of its %s rows%s', v_left,
		    cardinality(b.tasks), '; the vendor says ' || nullif(v_said->>'why', ''));
	END IF;
	RETURN p_change;
END $$;

-- The id that a person gave is not that of this carrier's vendor batch.  Without it,
-- the carrier can be looked up by its label again.
CREATE OR REPLACE FUNCTION payonce.forget_foreign() RETURNS trigger
LANGUAGE plpgsql AS $$
BEGIN
	IF NEW.status <> 'OUTCOME_UNKNOWN' OR OLD.reason = NEW.reason THEN
		RETURN NEW;
	END IF;
	NEW.remote_request_id := NULL;
	NEW.submitted_at := NULL;
	RETURN NEW;
END $$;

DROP TRIGGER IF EXISTS forget_foreign ON payonce.generation_task;
CREATE TRIGGER forget_foreign
    BEFORE UPDATE OF reason ON payonce.generation_task FOR EACH ROW
    WHEN (NEW.reason = 'batch_foreign')
    EXECUTE FUNCTION payonce.forget_foreign();
