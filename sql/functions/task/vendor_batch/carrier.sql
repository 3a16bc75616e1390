-- carrier.sql - the rows of a vendor batch follow the task that carries them.
--
-- A carrier is sent at most once, and a row's attempt has at most one carrier.
--
-- Row n has the id OWN-n, where OWN is the carrier's.  A line of the results therefore belongs
-- to one attempt, and identifies a vendor batch that has no label.  An adopted vendor batch
-- proves nothing until its label or a line shows that it is ours.  After a throttled create, a
-- new carrier takes over the rows, the upload and OWN, since no vendor batch has that id.

-- NULL if an application has locked one: a supervisor never waits for that.
CREATE OR REPLACE FUNCTION payonce.lock_rows(b payonce.vendor_batch)
RETURNS bigint[] LANGUAGE plpgsql
    SET enable_seqscan = off
AS $$
BEGIN
	PERFORM FROM payonce.generation_task t WHERE t.id = ANY (ARRAY(
	    SELECT r.id FROM payonce.rows_of(b) r))
	  ORDER BY t.id FOR NO KEY UPDATE NOWAIT;
	RETURN ARRAY(SELECT r.id FROM payonce.rows_of(b) r);
EXCEPTION WHEN lock_not_available THEN
	RETURN NULL;
END $$;

CREATE OR REPLACE FUNCTION payonce.wants_half_price(t payonce.generation_task)
RETURNS boolean LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off
AS $$
BEGIN
	RETURN EXISTS (SELECT FROM payonce.batch_queue q
	    JOIN payonce.kind k USING (kind)
	   WHERE q.kind = t.kind AND q.provider = coalesce(t.provider, k.provider)
	     AND (q.is_default OR (SELECT j.is_half_price OR EXISTS (
		SELECT FROM payonce.batch_task b
		 WHERE b.task_id = t.id AND b.keeps_half_price)
		FROM payonce.job j WHERE j.id = t.job_id))
	     -- Only hand_out() checks a model that the enqueue could not.
	     AND (t.model IS NOT NULL OR (t.input ? k.input_model) IS NOT TRUE)
	     -- Its kind may have got half_price after the order.
	     AND num_nonnulls(t.start_within_s, t.fallback_for) = 0
	     AND NOT EXISTS (SELECT FROM payonce.call c WHERE c.task_id = t.id));
END $$;

-- Those of these tasks that a later version of their batch or job no longer has.
CREATE OR REPLACE FUNCTION payonce.replaced_rows(p_ids bigint[]) RETURNS bigint[]
LANGUAGE plpgsql STABLE
    SET enable_seqscan = off
    SET enable_hashjoin = off SET enable_mergejoin = off
AS $$
BEGIN
	RETURN ARRAY(SELECT a.id FROM unnest(p_ids) a(id)
	    LEFT JOIN payonce.batch_task b ON b.task_id = a.id
	   WHERE CASE WHEN b.task_id IS NOT NULL THEN b.line IS NULL
		-- Not EXISTS, which the planner may turn into a hash of every step.
		ELSE (SELECT (SELECT t.id <> ALL (j.tasks) FROM payonce.job j WHERE j.id = t.job_id)
		    FROM payonce.generation_task t
		   WHERE t.id = a.id AND (t.step IS NOT NULL) IS TRUE) END);
END $$;

-- Whether an unsent vendor batch is still wanted as it is.
CREATE OR REPLACE FUNCTION payonce.is_sendable(b payonce.vendor_batch)
RETURNS boolean LANGUAGE plpgsql STABLE
    SET enable_seqscan = off
AS $$
BEGIN
	RETURN payonce.is_sending(b.kind)
	   AND cardinality(b.tasks) = (SELECT count(*) FROM payonce.rows_of(b) r
		WHERE NOT r.is_canceled AND NOT r.is_marked)
	   AND payonce.replaced_rows(b.tasks) = '{}'
	   AND payonce.unsendable_steps(b.tasks) = '{}'
	   AND (SELECT payonce.wants_half_price(t) FROM payonce.generation_task t
		WHERE t.id = b.tasks[1]);
END $$;

-- Returns rows to the queue as new attempts, or cancels those that nobody wants.
-- For a marked row the caller has proof that it never ran (p_action 'released'), or
-- a person's word ('requeue').
CREATE OR REPLACE FUNCTION payonce.requeue_rows(p_host text, p_ids bigint[],
    p_reason text, p_action text, p_is_canceled boolean DEFAULT false)
RETURNS void LANGUAGE plpgsql
    SET enable_seqscan = off
AS $$
DECLARE
	v_replaced	bigint[] := payonce.replaced_rows(p_ids);
	v_canceled	bigint[];
	v_id		bigint;
	t		payonce.generation_task;
	v_kept		payonce.generation_task;
BEGIN
	PERFORM set_config('payonce.evidence', 'carrier', true);
	FOREACH v_id IN ARRAY p_ids LOOP
		t := payonce.lock_task(v_id);
		IF t.cancel_requested_at IS NOT NULL OR p_is_canceled THEN
			v_canceled := v_canceled || t.id;
		END IF;
		IF t.submit_started_at IS NOT NULL THEN
			v_kept := t;
			v_kept.reason := p_reason;
			-- A row's request id is only its own id.
			v_kept.remote_request_id := NULL;
			v_kept.cost_actual := CASE p_action WHEN 'released' THEN 0 END;
			PERFORM payonce.keep_attempt(v_kept, p_action, p_host);
		END IF;
		t := payonce.at_attempt(t, t.attempt + 1);
		t.status := 'PENDING';
		t.files_host := CASE WHEN payonce.wants_half_price(t) THEN payonce.batch_owner() ELSE '' END;
		t.cancel_requested_at := NULL;
		-- A row that a budget has deferred keeps that reason.
		IF t.due THEN
			t.reason := p_reason;
			t.detail := CASE WHEN p_reason = 'batch_retry' THEN t.detail END;
		END IF;
		PERFORM payonce.move_task(t, p_reason, t.detail, p_host);
	END LOOP;
	PERFORM set_config('payonce.evidence', '', true);
	PERFORM payonce.withdraw(v_replaced) WHERE v_replaced <> '{}';
	PERFORM payonce.cancel(a.id) FROM unnest(v_canceled) a(id);
END $$;

-- After a full queue: wait for our other vendor batches, or else halve the size.  A
-- 429 may also have been a rate limit that passes (p_is_throttled).
CREATE OR REPLACE FUNCTION payonce.narrow_queue(b payonce.vendor_batch,
    p_is_throttled boolean)
RETURNS void LANGUAGE plpgsql AS $$
DECLARE
	v_others	int := (SELECT count(*) FROM payonce.vendor_batch o
			    JOIN payonce.generation_task t ON t.id = o.carrier
			   WHERE o.kind = b.kind AND o.is_open AND t.status = 'SUBMITTED'
			     AND o.carrier <> b.carrier
			     AND EXISTS (SELECT FROM payonce.rows_of(o)));
BEGIN
	UPDATE payonce.batch_queue q
	   SET open_now = greatest(v_others, 1),
	       rows_now = CASE WHEN v_others > 0 AND NOT q.is_probing THEN q.rows_now
		ELSE greatest(cardinality(b.tasks) / 2, 1) END,
	       is_probing = p_is_throttled AND v_others = 0,
	       not_before = CASE WHEN v_others = 0 AND cardinality(b.tasks) = 1
		THEN clock_timestamp() + q.gather_s * interval '6 seconds' END
	 WHERE q.kind = b.kind;
END $$;

-- After a throttled create, another carrier takes the same rows with the same
-- upload.  That file has their ids, so the own id passes on too; the refusal has
-- proved that no vendor batch has it.  False if the rows are no longer the same.
CREATE OR REPLACE FUNCTION payonce.try_again(p_host text, b payonce.vendor_batch,
    c payonce.generation_task)
RETURNS boolean LANGUAGE plpgsql
    SET enable_seqscan = off
AS $$
BEGIN
	IF cardinality(b.tasks) > (SELECT count(*) FROM payonce.generation_task t
	    WHERE t.id = ANY (b.tasks) AND t.status = 'PENDING'
	      AND t.files_host = payonce.batch_owner()) THEN
		RETURN false;
	END IF;
	PERFORM payonce.free_own_id(b.own_id);
	b.refusals := b.refusals + 1;
	PERFORM payonce.load_carrier(p_host, b, left(c.provider, -length('.batch')),
	    c.model, greatest(c.run_at, clock_timestamp()
		+ least(2 ^ (b.refusals - 1), 600) * interval '1 second'));
	RETURN true;
END $$;

CREATE OR REPLACE FUNCTION payonce.free_own_id(p_own_id text)
RETURNS void LANGUAGE plpgsql
    SET enable_seqscan = off
AS $$
BEGIN
	UPDATE payonce.vendor_batch b SET own_id = b.own_id || '/' || b.carrier, upload = NULL
	 WHERE b.own_id = p_own_id;
END $$;

-- Returns the rows of the unmarked carrier c to the queue, or fails them with it.  c was never sent,
-- was refused, or was requeued by a person.  worker/submit/load.c gives the reasons that end in
-- "_busy" and "_full".
CREATE OR REPLACE FUNCTION payonce.dissolve(p_host text, b payonce.vendor_batch,
    c payonce.generation_task, p_ids bigint[])
RETURNS void LANGUAGE plpgsql
    SET enable_seqscan = off
AS $$
DECLARE
	v_actor	text := (SELECT max(p.superseded_by) FROM payonce.past_attempt p
		    WHERE p.task_id = c.id AND p.action = 'requeue');
	v_is_busy boolean := c.attempt > 1 AND c.reason ~ '^http_\d+_busy$';
BEGIN
	IF v_actor IS NULL THEN
		PERFORM payonce.bill_past_rows(b, '{"rest": "unsent"}');
	END IF;
	IF v_actor IS NOT NULL THEN
		PERFORM payonce.requeue_rows(v_actor, p_ids, 'resolved', 'requeue');
	ELSIF c.status = 'FAILED' AND c.result ? 'lines' THEN
		PERFORM payonce.apply_lines(p_host, b, c.result, false);
	ELSIF c.status = 'FAILED' AND c.reason <> 'order_lost'
	    AND (c.reason !~ '^http_(413|429_full)$' OR cardinality(b.tasks) = 1) THEN
		PERFORM payonce.end_rows_alike(p_host, p_ids, jsonb_build_object(
		    'status', 'FAILED', 'reason', c.reason, 'cost', 0,
		    'detail', c.detail));
	ELSE
		PERFORM payonce.requeue_rows(p_host, p_ids, 'batch_unsent', 'released',
		    c.status = 'CANCELED');
		IF c.reason = 'http_429_full' THEN
			PERFORM payonce.narrow_queue(b, true);
		END IF;
		UPDATE payonce.batch_queue q
		   SET not_before = greatest(q.not_before,
			CASE WHEN c.attempt > 1 OR b.refusals = 0 THEN c.run_at END),
		       rows_now = CASE c.reason WHEN 'http_413'
			THEN cardinality(b.tasks) / 2 ELSE q.rows_now END
		 WHERE q.kind = b.kind;
		-- If its upload is left over, a worker claims it once more to delete that.
		IF (CASE WHEN c.status <> 'PENDING' THEN false
		    WHEN v_is_busy THEN NOT payonce.try_again(p_host, b, c)
		    ELSE c.attempt = 1 END) AND b.upload IS NOT NULL THEN
			UPDATE payonce.generation_task t SET due = true, run_at = now()
			 WHERE t.id = c.id;
			RETURN;
		END IF;
	END IF;
	PERFORM payonce.cancel(c.id);
END $$;

-- Brings the rows to their carrier's state (law 3).  It may be repeated, and what
-- is locked is left for the next tick.
CREATE OR REPLACE FUNCTION payonce.follow(p_host text, b payonce.vendor_batch)
RETURNS void LANGUAGE plpgsql
    SET enable_seqscan = off
AS $$
DECLARE
	c	payonce.generation_task;
	v_ids	bigint[];
BEGIN
	SELECT * INTO c FROM payonce.generation_task t WHERE t.id = b.carrier;
	IF c.status IN ('RUNNING', 'SUBMITTED') AND c.cancel_requested_at IS NULL
	    AND NOT EXISTS (SELECT FROM payonce.rows_of(b) r WHERE NOT r.is_canceled)
	    AND EXISTS (SELECT FROM payonce.rows_of(b)) THEN
		PERFORM payonce.cancel(t.id) FROM payonce.generation_task t
		  WHERE t.id = c.id FOR NO KEY UPDATE SKIP LOCKED;
	END IF;
	IF c.status = b.followed OR c.status = 'RUNNING' OR (CASE
	    WHEN c.status = 'PENDING' AND c.attempt = 1 THEN payonce.is_sendable(b) END) THEN
		RETURN;
	END IF;
	PERFORM FROM payonce.generation_task t
	  WHERE t.id = c.id AND t.status = c.status AND t.attempt = c.attempt
	    FOR NO KEY UPDATE SKIP LOCKED;
	-- Since the caller read b, another transaction may have closed it and passed its
	-- own id on (try_again()).  The rows under that id are then another carrier's.
	IF FOUND THEN
		SELECT * INTO b FROM payonce.vendor_batch v
		 WHERE v.carrier = c.id AND v.is_open;
	END IF;
	v_ids := CASE WHEN FOUND THEN payonce.lock_rows(b) END;
	IF v_ids IS NULL THEN
		RETURN;
	ELSIF c.submit_started_at IS NULL THEN
		PERFORM payonce.dissolve(p_host, b, c, v_ids);
	ELSIF c.status = 'FAILED' AND c.decided_by IS NOT NULL THEN
		PERFORM payonce.end_rows_alike(p_host, v_ids, jsonb_build_object(
		    'status', 'FAILED', 'reason', 'resolved', 'detail', c.detail),
		    c.decided_by);
	ELSIF c.status = 'SUBMITTED' THEN
		PERFORM payonce.board_rows(p_host, b, ARRAY(SELECT r.id
		    FROM payonce.rows_of(b) r WHERE r.status <> 'SUBMITTED'), c);
	ELSE
		-- Lost commits can leave a marked carrier with unmarked rows.
		PERFORM payonce.board_rows(p_host, b, ARRAY(SELECT r.id
		    FROM payonce.rows_of(b) r WHERE r.status = 'RUNNING'), c);
		PERFORM payonce.end_rows(p_host, jsonb_agg(jsonb_build_object('task', t.id,
		    'status', 'OUTCOME_UNKNOWN', 'reason', 'batch_parked', 'detail',
		    format('its vendor batch is task %s (%s); `payonce show %1$s` shows '
			'the next step', c.id, concat_ws(': ', c.reason, coalesce(t.detail,
			CASE WHEN c.reason = 'lines_missing' THEN c.detail END))))))
		   FROM payonce.rows_of(b) r JOIN payonce.generation_task t ON t.id = r.id
		  WHERE r.status = 'SUBMITTED';
	END IF;
	IF c.status NOT IN ('PENDING', 'SUBMITTED') THEN
		PERFORM payonce.resume_after(b.tasks);
	END IF;
	UPDATE payonce.batch_queue q
	   SET open_now = q.open_now + 1, rows_now = least(q.max_rows, q.rows_now
		+ CASE c.status WHEN 'SUBMITTED' THEN q.rows_now ELSE q.rows_now / 4 + 1 END)
	 WHERE q.kind = b.kind AND num_nonnulls(q.open_now, q.rows_now) > 0
	   AND (c.status = 'SUCCEEDED' OR (c.status = 'SUBMITTED' AND q.is_probing));
	UPDATE payonce.vendor_batch o
	   SET followed = c.status, is_open = c.submit_started_at IS NOT NULL
		AND c.finished_at IS NULL
	 WHERE o.carrier = b.carrier;
END $$;

-- Makes these rows of b SUBMITTED under the mark of the carrier c.
CREATE OR REPLACE FUNCTION payonce.board_rows(p_host text, b payonce.vendor_batch,
    p_ids bigint[], c payonce.generation_task)
RETURNS void LANGUAGE plpgsql
    SET enable_seqscan = off
    SET enable_hashjoin = off SET enable_mergejoin = off
AS $$
DECLARE
	v_row	record;
	t	payonce.generation_task;
	v_event	text;
BEGIN
	PERFORM set_config('payonce.evidence', 'carrier', true);
	FOR v_row IN SELECT a.id, a.n FROM unnest(b.tasks) WITH ORDINALITY a(id, n) WHERE a.id = ANY (p_ids) LOOP
		t := payonce.task_without_input(v_row.id);
		v_event := CASE WHEN t.submit_started_at IS NULL THEN 'marked' ELSE 'accepted' END;
		t.own_id := b.own_id || '-' || v_row.n;
		-- A carrier that was canceled after its mark was lost has none.
		t.submit_started_at := coalesce(c.submit_started_at, t.submit_started_at);
		t.submitted_at := t.submit_started_at;
		t := payonce.accepted(t, t.own_id, NULL);
		t.send_until := c.send_until;
		t.lease_owner := payonce.batch_owner();
		t.lease_expires_at := 'infinity';
		PERFORM payonce.move_task(t, v_event, 'with task ' || c.id, p_host);
	END LOOP;
	PERFORM set_config('payonce.evidence', '', true);
END $$;

-- write() for changes among which are those of carriers.  A carrier's "result" is
-- a part for apply_lines(), and end_carrier() decides what its "done" means.
CREATE OR REPLACE FUNCTION payonce.write_carriers(p_owner text, p_changes json)
RETURNS TABLE (id bigint, is_busy boolean)
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off
AS $$
DECLARE
	v_host		text := payonce.host_of(p_owner);
	v_rest		payonce.change[];
	v_carriers	bigint[] := '{}'::bigint[];
	b		payonce.vendor_batch;
	c		payonce.generation_task;
	a		payonce.change;
	v_list		record := payonce.lock_changes(p_changes);
	v_rechecks	record := payonce.write_rechecks(p_owner, v_list.changes);
BEGIN
	RETURN QUERY SELECT unnest(v_rechecks.won), false
	    UNION ALL SELECT unnest(v_list.busy), true;
	FOREACH a IN ARRAY v_rechecks.rest LOOP
		SELECT * INTO b FROM payonce.vendor_batch v WHERE v.carrier = a.id;
		id := a.id;
		IF b.carrier IS NOT NULL THEN
			v_carriers := v_carriers || a.id;
		END IF;
		IF b.carrier IS NULL OR a.op NOT IN ('mark', 'result', 'done', 'reject', 'park')
		THEN
			-- A task that is no known carrier must not be marked as one.
			IF a.op <> 'mark' OR a.is_carrier IS NULL THEN
				v_rest := v_rest || a;
			END IF;
			CONTINUE;
		END IF;
		SELECT * INTO c FROM payonce.generation_task t WHERE t.id = a.id;
		is_busy := false;
		IF a.op = 'mark' THEN
			IF payonce.mark_carrier(p_owner, b, a) THEN
				RETURN NEXT;
			END IF;
		ELSIF a.op = 'result' THEN
			CONTINUE WHEN c.status <> 'SUBMITTED';
			-- In lost commits a host that has not reported may have sent the
			-- unrun rows again.  A later claim reads these results once more.
			CONTINUE WHEN CASE WHEN NOT payonce.may_gather()
			    THEN a.result::jsonb @@ 'exists($.rest)
				|| $.lines[*].status == "PENDING"
				|| $.lines[*].status == "CANCELED"' END;
			is_busy := NOT payonce.apply_lines(v_host, b, a.result::jsonb,
			    c.cancel_requested_at IS NOT NULL);
			RETURN NEXT;
		ELSE
			v_rest := v_rest || payonce.end_carrier(v_host, b, c, a);
		END IF;
	END LOOP;
	IF cardinality(v_rest) > 0 THEN
		RETURN QUERY SELECT * FROM payonce.write(p_owner, array_to_json(v_rest));
	END IF;
	IF payonce.may_gather() THEN
		PERFORM payonce.follow(v_host, v) FROM payonce.vendor_batch v
		  WHERE v.carrier = ANY (v_carriers) AND v.is_open;
	END IF;
END $$;
