-- lost_rows.sql - the rows of a vendor batch whose commits were lost.
--
-- The carrier's receipt lists its rows, but does not say why one of them was sent again later.
-- Such an earlier attempt is therefore at risk, until its vendor batch shows what it has cost.

-- Restores and marks the rows that the receipt r of a carrier lists.  r has been applied.
CREATE OR REPLACE FUNCTION payonce.restore_rows(p_host text, r payonce.receipt) RETURNS void
LANGUAGE plpgsql
    SET enable_seqscan = off
AS $$
DECLARE
	o	jsonb := r.order_json::jsonb;
	c	payonce.generation_task := payonce.lock_task(coalesce(r.restored_as, r.id));
	b	payonce.vendor_batch;
	v_rows	payonce.receipt[];
	v_ids	bigint[];
BEGIN
	-- Only proof or a person gives a carrier a second attempt, or fails it unmarked.
	IF NOT o ? 'rows' OR c.attempt > 1 OR (c.submit_started_at IS NULL AND c.status <> 'CANCELED')
	    OR EXISTS (SELECT FROM payonce.vendor_batch v
		WHERE v.own_id = o->>'own_id' AND v.carrier > c.id) THEN
		RETURN;
	END IF;
	-- An earlier carrier with this own id was refused (try_again()).
	PERFORM payonce.free_own_id(v.own_id) FROM payonce.vendor_batch v
	  WHERE v.own_id = o->>'own_id' AND v.carrier < c.id;
	v_rows := ARRAY(SELECT jsonb_populate_record(NULL::payonce.receipt, jsonb_build_object(
		'id', e->'id', 'attempt', e->'attempt', 'created_us', e->'created', 'class', 'sent',
		'order_json', e->>'order', 'sent_s', r.sent_s, 'is_batch_row', true))
	    FROM jsonb_array_elements(o->'rows') WITH ORDINALITY a(e, n) ORDER BY a.n);
	PERFORM payonce.restore_orders(p_host, v_rows);
	FOR i IN 1 .. cardinality(v_rows) LOOP
		v_rows[i].restored_as := payonce.restored_as(v_rows[i]);
		v_ids := v_ids || coalesce(v_rows[i].restored_as, v_rows[i].id);
	END LOOP;
	INSERT INTO payonce.vendor_batch AS v (carrier, kind, job_id, own_id, tasks, is_open)
	SELECT c.id, o #>> '{rows,0,order,kind}',
	    (SELECT t.job_id FROM payonce.generation_task t WHERE t.id = v_ids[1]),
	    o->>'own_id', v_ids, c.finished_at IS NULL
	ON CONFLICT (carrier) DO UPDATE SET tasks = EXCLUDED.tasks RETURNING v.* INTO b;
	UPDATE payonce.kind k SET has_half_price = true
	 WHERE k.kind = b.kind AND k.has_half_price IS NULL;

	v_ids := ARRAY(SELECT v_ids[a.n] FROM payonce.apply_each(p_host, v_rows) a
	    WHERE a.verdict = 'forgotten');
	IF v_ids = '{}' THEN
		RETURN;
	END IF;
	PERFORM payonce.board_rows(p_host, b, v_ids, c);
	IF c.status = 'CANCELED' THEN
		PERFORM payonce.end_rows_alike(p_host, v_ids, jsonb_build_object('status',
		    'OUTCOME_UNKNOWN', 'reason', 'batch_parked', 'detail', format('its '
		    'vendor batch, task %s, may have been sent before a failover', c.id)));
	END IF;
	UPDATE payonce.vendor_batch v
	   SET followed = NULL, is_open = c.status <> 'CANCELED' WHERE v.carrier = c.id;
END $$;

-- Returns the attempts of b's rows that have no bill because receipts have shown a later attempt.
CREATE OR REPLACE FUNCTION payonce.past_rows_of(b payonce.vendor_batch)
RETURNS TABLE (past_id bigint, id bigint, attempt int, n bigint)
LANGUAGE sql STABLE AS $$
	SELECT p.id, p.task_id, p.attempt, a.n
	  FROM unnest(b.tasks) WITH ORDINALITY a(id, n),
	       LATERAL (SELECT * FROM payonce.past_attempt o WHERE o.task_id = a.id OFFSET 0) p
	 WHERE p.action = 'receipt' AND nullif(p.cost_actual, p.cost_entered) IS NULL
	   AND p.own_id = b.own_id || '-' || a.n
$$;

-- Records what those attempts have cost, by a part of b's results as apply_lines() takes it.
CREATE OR REPLACE FUNCTION payonce.bill_past_rows(b payonce.vendor_batch, p_part jsonb) RETURNS void
LANGUAGE plpgsql
    SET enable_seqscan = off
AS $$
DECLARE
	v_lines	jsonb;
BEGIN
	IF NOT EXISTS (SELECT FROM payonce.past_rows_of(b)) THEN
		RETURN;
	END IF;
	SELECT jsonb_object_agg(l->>'n', l) INTO v_lines FROM jsonb_array_elements(p_part->'lines') l;
	UPDATE payonce.past_attempt p
	   SET cost_actual = CASE
		WHEN x.line IS NULL AND p_part ? 'rest' THEN coalesce(p.cost_actual, 0)
		WHEN x.line->>'status' IN ('PENDING', 'CANCELED') THEN 0
		ELSE coalesce((x.line->>'cost')::numeric, p.cost_actual) END,
	       currency = coalesce(x.line->>'currency', p.currency)
	  FROM payonce.past_rows_of(b) r, LATERAL (SELECT v_lines->r.n::text) x(line)
	 WHERE p.id = r.past_id;
END $$;
