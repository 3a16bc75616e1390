-- mark.sql - the mark: the commit that permits one paid request (laws 1 and 2).
--
-- A worker sends only if it has won the mark, and only after the commit.  From then on
-- the task may have been paid for.  The conventions of transitions.sql apply.

-- Those of these tasks that are steps and must not be marked now, although they were claimed.
CREATE OR REPLACE FUNCTION payonce.unsendable_steps(p_ids bigint[]) RETURNS bigint[]
LANGUAGE plpgsql
    SET enable_seqscan = off
AS $$
BEGIN
	RETURN ARRAY(SELECT t.id FROM payonce.generation_task t
	    WHERE t.id = ANY (p_ids) AND CASE WHEN payonce.awaits_order(t) THEN true
		WHEN num_nonnulls(t.start_within_s, t.fallback_for) > 0
		THEN (payonce.send_refusal(t)).reason IS NOT NULL END);
END $$;

-- Whether the task's kind is held, so that a request would probably be lost.  Any host may have
-- claimed the task before the hold, and then returns it unsent.
CREATE OR REPLACE FUNCTION payonce.is_held_back(p_id bigint) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
BEGIN
	RETURN EXISTS (SELECT FROM payonce.kind_hold h
	    WHERE h.kind = (SELECT t.kind FROM payonce.generation_task t WHERE t.id = p_id)
	      AND h.reason IN ('breaker', 'results') AND h.probe_task IS DISTINCT FROM p_id);
END $$;

-- p_over_budget and p_reserved are from reserve().
CREATE OR REPLACE FUNCTION payonce.write_mark(p_changes payonce.change[],
    p_now timestamptz, p_owner text, p_over_budget bigint[], p_reserved jsonb)
RETURNS SETOF payonce.transition LANGUAGE plpgsql AS $$
BEGIN
	RETURN QUERY UPDATE payonce.generation_task t
	   SET submit_started_at = p_now, mark_token = c.token, key_digest = c.key_digest,
	       -- What recovery may do if no response is saved (law 3).
	       send_until = p_now + c.send_s * interval '1 second',
	       idempotency_key = CASE WHEN c.idem_ttl_s > 0 THEN t.own_id END,
	       idempotency_expires_at = payonce.window_end(p_now, c.idem_ttl_s),
	       lookup_until = payonce.window_end(p_now, c.lookup_s),
	       (cost_bound, cost_estimated, currency, is_guess, cost_source, cost_expected,
		expected_currency, tariff, cost_announced, cost_provisional,
		cost_uncorrected) = ROW(cost.*),
	       cost_partial = NULL, reason = NULL, detail = NULL, trace_id = NULL, updated_at = p_now
	  FROM unnest(p_changes) c, payonce.cost_at_mark(c, p_reserved->c.id::text) cost
	 WHERE c.op = 'mark' AND t.id = c.id
	   -- Law 2: the token matches, the row is unmarked, and the lease has not expired.
	   AND (t.lease_token = c.token
	   AND t.status = 'RUNNING' AND t.submit_started_at IS NULL
	   AND t.lease_expires_at > p_now AND EXISTS (SELECT FROM payonce.host_lease h
		WHERE h.owner = p_owner AND h.expires_at > clock_timestamp())
	   -- It is a paid request, which its caller, budgets and run or batch still allow.
	   AND t.provider IS NOT NULL AND t.own_id IS NOT NULL
	   AND t.cancel_requested_at IS NULL AND t.id <> ALL (p_over_budget)
	   AND NOT EXISTS (SELECT FROM payonce.collected_job j WHERE j.job_id = t.job_id
		AND NOT EXISTS (SELECT FROM payonce.task_exception e WHERE e.task_id = t.id))
	   AND NOT EXISTS (SELECT FROM payonce.task_exception e
		WHERE e.task_id = t.id AND e.awaits = 'key')
	   ) IS TRUE
	RETURNING t.id, t.attempt, t.status, t.status, 'marked', t.detail, false;
END $$;

-- Marks a carrier and all its rows, or nothing, and returns whether it has.  write_carriers() has
-- checked the token and locked the carrier.  The change's "rows" has the bound of each row and
-- the upload.
CREATE OR REPLACE FUNCTION payonce.mark_carrier(p_owner text, b payonce.vendor_batch,
    p_change payonce.change)
RETURNS boolean LANGUAGE plpgsql
    SET enable_seqscan = off
AS $$
DECLARE
	v_host		text := payonce.host_of(p_owner);
	v_ids		bigint[] := payonce.lock_rows(b);
	v_rows		jsonb := p_change.rows::jsonb;
	v_marks		payonce.change[];
	v_refused	bigint[];
	v_reserved	jsonb;
	c		payonce.generation_task;
	e		record;
BEGIN
	SELECT * INTO c FROM payonce.generation_task t WHERE t.id = b.carrier;
	IF (c.status = 'RUNNING' AND c.attempt = 1
	    AND num_nonnulls(c.submit_started_at, c.cancel_requested_at) = 0
	    AND c.lease_expires_at > clock_timestamp()
	    AND v_ids IS NOT NULL AND payonce.barrier_floor() = 0
	    AND payonce.is_sendable(b) AND NOT payonce.is_held_back(c.id)) IS NOT TRUE THEN
		RETURN false;
	END IF;
	p_change.rows := NULL;
	-- Cheap rows reserve first, so that an expensive one keeps none of them waiting.
	v_marks := ARRAY(SELECT jsonb_populate_record(p_change,
		a.bound || jsonb_build_object('id', t.id,
		'cost', k.estimate / 2, 'currency', k.currency)
		|| CASE WHEN a.bound->'has_caveat' = 'false'
		    THEN '{"caveat": null, "caveat_code": null}'::jsonb ELSE '{}' END)
	    FROM ROWS FROM (unnest(b.tasks), jsonb_array_elements(v_rows->'bounds')) a(id, bound)
	    JOIN payonce.generation_task t ON t.id = a.id
	    JOIN payonce.kind k USING (kind)
	   ORDER BY coalesce(a.bound->>'most', a.bound->>'bound')::numeric, t.id);
	IF EXISTS (SELECT FROM payonce.budget) THEN
		SELECT * INTO v_refused, v_reserved FROM payonce.reserve(v_host, v_marks);
	END IF;
	-- The refused rows are no longer due, so the others are gathered without them.
	IF cardinality(v_refused) > 0 THEN
		PERFORM payonce.requeue_rows(v_host, v_ids, 'batch_unsent', 'released');
		RETURN false;
	END IF;
	SELECT p.cost / 2 AS cost, p.currency INTO e FROM payonce.generation_task t,
	       payonce.base_estimate(t.kind, t.input, t.model) p WHERE t.id = v_ids[1];
	-- The host's lease is checked last, since the budgets may have taken long.
	UPDATE payonce.generation_task t
	   SET submit_started_at = clock_timestamp(), mark_token = t.lease_token,
	       key_digest = p_change.key_digest,
	       send_until = clock_timestamp() + p_change.send_s * interval '1 second',
	       lookup_until = payonce.window_end(clock_timestamp(), p_change.lookup_s),
	       cost_estimated = 0, currency = e.currency, reason = NULL,
	       detail = NULL, updated_at = clock_timestamp()
	 WHERE t.id = c.id AND EXISTS (SELECT FROM payonce.host_lease h
		WHERE h.owner = p_owner AND h.expires_at > clock_timestamp())
	RETURNING t.* INTO c;
	IF NOT FOUND THEN
		RETURN false;
	END IF;
	PERFORM payonce.add_event(c.id, c.attempt, c.status, 'marked', NULL, v_host);
	UPDATE payonce.vendor_batch o SET upload = v_rows #>> '{upload,file}'
	 WHERE o.carrier = b.carrier;
	PERFORM payonce.record_row_costs(v_marks, v_reserved, e.cost, e.currency);
	PERFORM payonce.board_rows(v_host, b, v_ids, c);
	RETURN true;
END $$;

-- NULL if the provider offers no such window.
CREATE OR REPLACE FUNCTION payonce.window_end(p_now timestamptz, p_seconds int)
RETURNS timestamptz LANGUAGE sql STABLE AS $$
	SELECT CASE WHEN p_seconds > 0 THEN p_now + p_seconds * interval '1 second' END
$$;
