-- entered_cost.sql - amounts that a person has entered, and their correction.
--
-- The books and the average price follow a corrected amount by their triggers.  What was
-- derived from the wrong one and then stored is undone here.

-- The attempts whose amount a person can set: those that still have an entered one, and those that
-- were left without a bill when their task was decided about or went on.  An open or parked request
-- keeps its reservation, and so does a row that its vendor batch is still to bill (lost_rows.sql).
--   cost         what it counts as; spent is the same without what is at risk
--   decision_id  the row of past_attempt that has the entered amount, or will have it.  A row that
--                was given up with its vendor batch has none yet
CREATE OR REPLACE VIEW payonce.correctable_cost AS
SELECT a.task_id, a.attempt, a.past_id, a.provider, a.model, a.request_id,
    (a.at AT TIME ZONE 'UTC')::date AS day, a.spent + a.at_risk AS cost, a.currency,
    coalesce(d.superseded_at, t.finished_at) AS decided_at, a.is_billed AS is_entered, a.spent,
    d.id AS decision_id, d.reason, a.kind, a.customer, a.job_id, a.at
  FROM payonce.attempt_cost a
  JOIN payonce.generation_task t ON t.id = a.task_id
  LEFT JOIN LATERAL (
	SELECT p.id, p.action, p.reason, p.own_id, p.superseded_at FROM payonce.past_attempt p
	 WHERE p.task_id = a.task_id AND p.attempt = a.attempt AND CASE
		WHEN a.is_billed THEN p.cost_entered = a.spent
		WHEN a.past_id IS NULL THEN p.action IN ('failed', 'succeeded')
		ELSE p.id = a.past_id END
	 ORDER BY p.id LIMIT 1) d ON true
 WHERE CASE
	WHEN a.is_billed THEN d.id IS NOT NULL
	WHEN a.past_id IS NULL THEN t.finished_at IS NOT NULL AND t.reason = 'resolved'
	WHEN d.action = 'requeue' THEN true
	ELSE NOT EXISTS (SELECT FROM payonce.vendor_batch b
	    WHERE b.is_open AND starts_with(d.own_id, b.own_id || '-')) END;

-- The attempts whose amount is still one that a person has entered.
CREATE OR REPLACE VIEW payonce.entered_cost AS
SELECT c.task_id, c.attempt, c.past_id, c.provider, c.model, c.request_id, c.day, c.cost,
    c.currency, c.decided_at AS entered_at
  FROM payonce.correctable_cost c WHERE c.is_entered;

-- A day's dearest bill is a maximum, which a negative row cannot lower.  The day's other tasks
-- are looked for near this one.
CREATE OR REPLACE FUNCTION payonce.unlearn_dearest(v payonce.generation_task,
    p_day date, p_wrong numeric) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
	UPDATE payonce.spend_day d SET dearest = (
		SELECT nullif(max(t.cost_actual), 0) FROM payonce.generation_task t
		 WHERE t.kind = v.kind AND t.status = 'SUCCEEDED' AND t.id > v.id - 100000
		   AND (t.model, t.customer, t.currency)
		    IS NOT DISTINCT FROM (d.model, d.customer, d.currency)
		   AND (t.submit_started_at AT TIME ZONE 'UTC')::date = d.day)
	 WHERE d.day = p_day AND d.kind = v.kind AND d.dearest = p_wrong
	   AND (d.model, d.customer) IS NOT DISTINCT FROM (v.model, v.customer);
END $$;

-- The least that a request would count as if it were marked now, or NULL if that is unknown.
CREATE OR REPLACE FUNCTION payonce.renewed_estimate(t payonce.generation_task)
RETURNS numeric LANGUAGE plpgsql STABLE AS $$
DECLARE
	v_likely	record := payonce.base_estimate(t.kind, coalesce(t.sent_input, t.input), t.model);
	v_stated	numeric := (SELECT k.estimate FROM payonce.kind k WHERE k.kind = t.kind);
	v_dearest	numeric;
BEGIN
	-- A quote rests on no bill, and the mark does not keep the maximum of the others.
	IF t.cost_source IN ('quote', 'open approximate', 'open guess') THEN
		RETURN NULL;
	END IF;
	IF v_likely.currency <> coalesce(t.currency, 'USD') THEN
		RETURN NULL;
	END IF;
	IF t.is_guess THEN
		v_dearest := payonce.dearest_bill(t.provider, t.model, t.currency);
	END IF;
	RETURN greatest(v_likely.cost, v_stated, v_dearest, t.cost_bound, t.cost_announced,
	    payonce.run_estimate(t.id), (SELECT f.estimate FROM payonce.fallback_estimate(t) f));
END $$;

-- Lowers the requests of v's model that were marked since p_since and still have no bill.
-- p_wrong has the wrong amount and the average that it gave.  Once a request has a response,
-- its estimate may come from that, so it is lowered only if it is one of these.
CREATE OR REPLACE FUNCTION payonce.unlearn_estimates(v payonce.generation_task,
    p_since timestamptz, p_wrong numeric[]) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
	t	payonce.generation_task;
	v_cost	numeric;
BEGIN
	FOR t IN SELECT * FROM payonce.generation_task g
		 WHERE g.kind = v.kind AND g.id > v.id - 100000
		   AND g.model IS NOT DISTINCT FROM v.model AND g.updated_at >= p_since
		   AND (g.cost_actual IS NULL AND g.submit_started_at >= p_since OR g.attempt > 1)
	LOOP
		v_cost := payonce.renewed_estimate(t);
		UPDATE payonce.generation_task g SET cost_estimated = v_cost
		 WHERE g.id = t.id AND g.attempt = t.attempt AND g.submit_started_at >= p_since
		   AND g.cost_estimated > v_cost
		   AND num_nonnulls(g.cost_actual, g.cost_partial, g.cost_uncorrected) = 0
		   AND (g.cost_estimated = ANY (p_wrong) OR num_nonnulls(g.result, g.finished_at) = 0);
		UPDATE payonce.past_attempt p SET cost_estimated = v_cost
		 WHERE p.task_id = t.id AND p.action = 'requeue' AND p.submit_started_at >= p_since
		   AND p.model IS NOT DISTINCT FROM t.model AND p.cost_estimated > v_cost
		   AND num_nonnulls(p.cost_actual, p.result, p.cost_uncorrected) = 0;
	END LOOP;
END $$;

-- If reconcile() has since booked the vendor's sum of that day, it has already made up for the
-- wrong amount e.  That sum must stay, so the day's difference takes back the change.
CREATE OR REPLACE FUNCTION payonce.keep_reconciled_sum(e payonce.correctable_cost, p_cost numeric,
    p_currency text) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
	v_currency	text := coalesce(e.currency, 'USD');
	v_change	numeric := -coalesce(e.spent, 0);
BEGIN
	IF coalesce(p_currency, 'USD') = v_currency THEN
		v_change := v_change + p_cost;
	END IF;
	INSERT INTO payonce.spend_day (day, kind, provider, model, currency,
	    attempts, billed, unpriced, spent, estimated)
	SELECT c.day, '(reconciled)', c.provider, c.model, c.currency, 0, 0, 0, -v_change, 0
	  FROM payonce.cost_correction c
	 WHERE (c.day, c.currency) = (e.day, v_currency)
	   AND e.provider = ANY (c.provider || c.providers)
	   AND (c.model IS NULL OR c.model = e.model)
	   AND c.task_id IS NULL AND c.at >= e.decided_at
	 LIMIT 1;
END $$;

-- Enters p_cost for the attempt e of the locked task v.  The commit wakes what waits for a budget.
CREATE OR REPLACE FUNCTION payonce.correct_entered_cost(v payonce.generation_task,
    e payonce.correctable_cost, p_cost numeric, p_currency text, p_actor text) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
	v_average	numeric;
	v_dearest	numeric := payonce.dearest_bill(v.provider, v.model, e.currency);
BEGIN
	-- add_up_spend() would return at once if a host were running it.
	PERFORM pg_advisory_xact_lock('payonce.spend_day'::regclass::oid::int, 0);
	PERFORM payonce.add_up_spend();
	SELECT p.price INTO v_average FROM payonce.price_of(v.kind, v.model) p;

	UPDATE payonce.generation_task t
	   SET cost_actual = p_cost, currency = p_currency, updated_at = now()
	 WHERE t.id = v.id AND e.past_id IS NULL;
	UPDATE payonce.past_attempt p SET cost_actual = p_cost, currency = p_currency
	 WHERE p.id = e.past_id;
	UPDATE payonce.past_attempt p SET cost_entered = p_cost
	 WHERE p.task_id = v.id AND p.attempt = e.attempt
	   AND (p.id = e.decision_id OR (e.is_entered AND p.cost_entered = e.cost));
	INSERT INTO payonce.cost_correction (actor, source, provider, model, day, task_id,
	    request_id, currency, booked, billed)
	VALUES (p_actor, 'resolve', e.provider, e.model, e.day, v.id,
	    e.request_id, coalesce(p_currency, 'USD'), e.cost, p_cost);
	PERFORM payonce.keep_reconciled_sum(e, p_cost, p_currency);
	PERFORM payonce.add_up_spend();
	-- Nothing is learned from a reservation.
	IF NOT e.is_entered OR p_cost >= e.cost THEN
		RETURN;
	END IF;

	-- correct_resends() has raised the attempts that a standing decision replaced.
	UPDATE payonce.past_attempt p
	   SET cost_estimated = greatest(p_cost, v.cost_estimated),
	       cost_uncorrected = CASE WHEN p.cost_uncorrected IS NOT NULL
		THEN greatest(p_cost, v.cost_estimated) END
	 WHERE p.task_id = v.id AND p.resend_scope IS NOT NULL AND p.cost_estimated = e.cost;
	PERFORM payonce.unlearn_dearest(v, e.day, e.cost);
	IF v_dearest = e.cost
	    OR v_average > (SELECT p.price FROM payonce.price_of(v.kind, v.model) p) THEN
		PERFORM payonce.unlearn_estimates(v, e.decided_at, ARRAY[v_average, e.cost]);
	END IF;
END $$;
