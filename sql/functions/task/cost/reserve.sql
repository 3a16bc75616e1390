-- reserve.sql - admits marks under the budgets.

-- Whether a task fits a hard limit; if not, it is made to wait.  One oversized or
-- corrected request must not stop those of its kind that cost the usual amount.
CREATE OR REPLACE FUNCTION payonce.fits_budget(p_host text,
    t payonce.generation_task, b payonce.budget, p_spent numeric,
    p_flying numeric, p_margins numeric, p_unseen numeric, r payonce.cost_range)
RETURNS boolean
LANGUAGE plpgsql AS $$
DECLARE
	v_customer text := CASE WHEN b.customer IS NOT NULL THEN t.customer END;
	v_lack	numeric := p_spent + p_unseen + r.need - b.hard;
	v_taken	numeric := p_spent + p_flying;
	v_what	text := 'reservations';
BEGIN
	IF v_lack + p_flying + p_margins <= 0 THEN
		RETURN true;
	END IF;
	-- By its tariff, the task is woken when that correction ends.
	UPDATE payonce.generation_task u
	   SET wait_amount = r.need, tariff = CASE WHEN r.ratio IS NOT NULL THEN r.tariff END
	 WHERE u.id = t.id;
	IF v_lack <= 0 THEN
		IF v_lack + p_flying <= 0 THEN
			v_what := 'margins';
			v_taken := v_taken + p_margins;
		END IF;
		PERFORM payonce.await_reserved(t, b, v_what, v_taken + r.usual >= b.hard,
		    v_lack + coalesce(sum(h.amount), 0) > 0)
		   FROM payonce.budget_holders(b, t.customer, t.job_id) h;
	ELSIF r.source = 'unlisted' AND r.is_trial AND p_spent < b.hard
	    AND payonce.run_estimate(t.id) IS NULL THEN
		-- The amount is another model's, so an estimate is better advice than a higher limit.
		PERFORM payonce.defer_for_price(t, b, format('the model has no price, and the most '
		    'expensive listed one would need %s %s', payonce.rounded(r.need), b.currency));
	ELSIF r.source = 'unlisted' AND p_spent < b.hard AND payonce.run_estimate(t.id) IS NULL
	    AND r.need > nullif(payonce.dearest_bill(t.provider, t.model, r.currency), 0) THEN
		PERFORM payonce.defer_for_price(t, b, format('the model has no price, and a request '
		    'of this size is guessed at %s %s', payonce.rounded(r.need), b.currency));
	ELSIF p_spent + r.usual <= b.hard AND p_spent < b.hard THEN
		PERFORM payonce.defer_for_budget(t.id, b, 'limit', CASE
		    WHEN u.spent + r.need > b.hard THEN least(payonce.period_end(b.per),
			-- Later bills or a new price may end a correction.
			CASE WHEN r.most > r.uncorrected THEN clock_timestamp()
			    + interval '1 minute' + (now() - t.created_at) / 4 END)
		    -- Parked tasks are in the way: back off with the task's age.
		    ELSE clock_timestamp() + least(interval '1 minute',
			interval '1 second' + (now() - t.created_at) / 4) END,
		    format('%s%s: %s of %s %s are used, and this request '
			'needs %s%s%s', payonce.budget_title(b), ' of ' || v_customer,
			payonce.rounded(least(p_spent + p_unseen, b.hard)),
			payonce.amount(b.hard), b.currency,
			payonce.rounded(r.need), CASE WHEN r.most > r.uncorrected
			THEN '; ' || payonce.correction_text(coalesce(t.model, t.provider),
			    r.source = 'quote', payonce.bill_ratio(r.tariff,
				payonce.bill_owners(t.job_id, t.customer))) END,
			payonce.parked_note(b, t.customer, v_lack)))
		   FROM payonce.budget_used(b, t.customer) u;
	ELSE
		PERFORM payonce.alert_budget(b, v_customer, p_spent, true);
		PERFORM payonce.wait_for_budget(p_host, t, b, p_spent, r.usual,
		    b.currency, payonce.parked_note(b, t.customer, v_lack));
	END IF;
	RETURN false;
END $$;

-- Whether a request that has no price or another currency may pass a hard limit.  If not,
-- the task is made to wait.  p_budgets are all budgets of the task.
CREATE OR REPLACE FUNCTION payonce.passes_uncounted(p_host text, t payonce.generation_task,
    r payonce.cost_range, b payonce.budget, p_budgets payonce.budget[]) RETURNS boolean
LANGUAGE plpgsql AS $$
BEGIN
	IF r.need IS NULL THEN
		PERFORM payonce.defer_for_price(t, b, r.caveat);
	ELSIF r.need = 0 OR EXISTS (SELECT FROM unnest(p_budgets) o
	    WHERE o.hard IS NOT NULL AND o.currency = r.currency
	      AND (o.kind, o.provider, o.job_id, o.customer IS NULL) IS NOT DISTINCT FROM
		(b.kind, b.provider, b.job_id, b.customer IS NULL)) THEN
		RETURN true;
	ELSE
		-- A limit must not be bypassed in another currency.
		PERFORM payonce.wait_for_budget(p_host, t, b, NULL, r.need, r.currency);
	END IF;
	RETURN false;
END $$;

-- Checks what a request may cost against its budgets.  "reserved" is NULL unless a hard
-- limit has admitted it.  An open request reserves its maximum or all that is left.  Later
-- requests count it at its maximum, so only the last one can exceed the limit.
--
-- The marks of one list are written together, so "loads" carries two things from one
-- request to the next: each budget's load, and what the list has added to it.
CREATE OR REPLACE FUNCTION payonce.admit_request(p_host text, t payonce.generation_task,
    r payonce.cost_range, p_budgets payonce.budget[], INOUT loads jsonb,
    OUT is_admitted boolean, OUT reserved numeric)
LANGUAGE plpgsql AS $$
DECLARE
	b		payonce.budget;
	l		record;
	v_customer	text;
	v_key		text;
	v_amount	numeric;
	v_unsettled	numeric;
	v_margins	numeric;
	v_own_margin	numeric := 0;
	v_asked		payonce.cost_range;	-- r, as this limit judges it
	-- While bills correct anything, a budget's load depends on who is asking.
	v_owners	text[] := (SELECT payonce.bill_owners(t.job_id, t.customer)
			    FROM payonce.recent_bill o WHERE o.owner = '*' LIMIT 1);
	v_view		text := concat(' for ', v_owners);
BEGIN
	is_admitted := false;
	IF r.is_guess AND r.caveat_code IS DISTINCT FROM 'unbilled' THEN
		v_own_margin := payonce.guess_margin(t.id, r.source, r.most);
	END IF;
	FOREACH b IN ARRAY p_budgets LOOP
		IF b.hard IS NOT NULL AND (r.need IS NULL OR b.currency <> r.currency)
		    AND NOT payonce.passes_uncounted(p_host, t, r, b, p_budgets) THEN
			RETURN;
		END IF;
		CONTINUE WHEN b.currency <> r.currency;
		v_key := ROW(b.name, CASE WHEN b.customer IS NOT NULL THEN t.customer END)::text;
		IF NOT loads ? (v_key || v_view) THEN
			loads := jsonb_build_object(v_key,
			    '{"flying": 0, "calls": 0, "trials": 0, "margins": 0, "largest_margin": 0}'::jsonb,
			    v_key || v_view, payonce.corrected_load(b, t, v_owners)) || loads;
		END IF;
		CONTINUE WHEN b.hard IS NULL;
		SELECT o.spent, o.unseen, o.provisional, o.flying + a.flying AS flying,
		    o.trials + a.trials AS trials, o.margins + a.margins AS margins,
		    greatest(o.largest_margin, a.largest_margin) AS largest_margin INTO l
		  FROM jsonb_to_record(loads->(v_key || v_view))
		    AS o(spent numeric, flying numeric, unseen numeric, provisional numeric, trials int,
			margins numeric, largest_margin numeric),
		       jsonb_to_record(loads->v_key)
		    AS a(flying numeric, trials int, margins numeric, largest_margin numeric);
		v_unsettled := l.provisional
		    + CASE WHEN r.most > r.need OR r.is_guess THEN l.unseen ELSE 0 END;
		-- This comes first, since the other trial's bill may change what this one needs.
		IF r.is_trial AND NOT payonce.admits_trial(t, b, l.trials) THEN
			RETURN;
		END IF;
		v_asked := r;
		IF b.customer IS NOT NULL AND r.own_need IS NOT NULL THEN
			v_asked.need := r.own_need;
			v_asked.usual := least(r.usual, r.own_need);
		END IF;
		v_margins := payonce.counted_margins(v_asked, v_own_margin, l.margins, l.largest_margin);
		IF NOT payonce.fits_budget(p_host, t, b, l.spent, l.flying, v_margins, v_unsettled,
		    v_asked) THEN
			RETURN;
		END IF;
		v_amount := least(v_amount, r.most, b.hard - l.spent - l.flying - l.provisional);
	END LOOP;

	is_admitted := true;
	reserved := v_amount;
	FOREACH b IN ARRAY p_budgets LOOP
		CONTINUE WHEN b.currency <> r.currency;
		v_customer := CASE WHEN b.customer IS NOT NULL THEN t.customer END;
		v_key := ROW(b.name, v_customer)::text;
		SELECT a.calls + 1 AS calls, a.trials + r.is_trial::int AS trials, a.flying
		    + coalesce(CASE WHEN b.hard IS NULL THEN r.usual ELSE r.most END, 0) AS flying,
		    a.margins + v_own_margin AS margins,
		    greatest(a.largest_margin, v_own_margin) AS largest_margin
		  INTO l FROM jsonb_to_record(loads->v_key)
		    AS a(flying numeric, calls int, trials int, margins numeric, largest_margin numeric);
		loads := loads || jsonb_build_object(v_key, l);
		-- Maxima are seldom billed, so they raise no alert.
		PERFORM payonce.alert_budget(b, v_customer,
		    o.spent + least(o.flying + l.flying, (o.calls + l.calls) * r.need), false)
		   FROM jsonb_to_record(loads->(v_key || v_view))
		    AS o(spent numeric, flying numeric, calls int);
	END LOOP;
END $$;

-- Records why a request may cost more than it has reserved.
CREATE OR REPLACE FUNCTION payonce.note_reservation(t payonce.generation_task,
    r payonce.cost_range) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
	IF r.reserved < r.most THEN
		INSERT INTO payonce.capped_reservation
		VALUES (t.id, t.attempt, r.reserved, r.most - r.reserved)
		ON CONFLICT (task_id) DO UPDATE
		   SET attempt = EXCLUDED.attempt, reserved = EXCLUDED.reserved,
		       excess = EXCLUDED.excess;
	END IF;
	IF r.caveat IS NOT NULL AND r.reserved IS NOT NULL THEN
		INSERT INTO payonce.bound_caveat AS c
		VALUES (t.kind, r.caveat, payonce.period_start('day'), t.id, r.caveat_code)
		ON CONFLICT (kind, caveat) DO UPDATE
		   SET day = EXCLUDED.day, task_id = EXCLUDED.task_id
		 -- budget_note names the latest trial.
		 WHERE c.day < EXCLUDED.day OR r.is_trial;
	END IF;
END $$;

-- Admits the marks among these changes, in their order.  The caller has checked the
-- tokens and locked the rows.  refused: the marks that do not fit.
-- reserved: {task: its request_cost()} for those that were checked against a budget.
CREATE OR REPLACE FUNCTION payonce.reserve(p_host text, p_changes payonce.change[],
    OUT refused bigint[], OUT reserved jsonb)
LANGUAGE plpgsql AS $$
DECLARE
	m		payonce.change;
	t		payonce.generation_task;
	r		payonce.cost_range;
	v_budgets	payonce.budget[];
	v_loads		jsonb;
	v_is_admitted	boolean;
BEGIN
	refused := '{}';
	reserved := '{}';
	FOREACH m IN ARRAY p_changes LOOP
		CONTINUE WHEN m.op <> 'mark';
		SELECT g.id, g.kind, g.provider, g.model, g.customer, g.job_id,
		    g.created_at, g.attempt
		  INTO t.id, t.kind, t.provider, t.model, t.customer, t.job_id,
		    t.created_at, t.attempt
		  FROM payonce.generation_task g
		 WHERE g.id = m.id
		   AND (g.status = 'RUNNING' AND g.submit_started_at IS NULL) IS TRUE;
		CONTINUE WHEN NOT FOUND;
		IF v_loads IS NULL THEN
			CONTINUE WHEN NOT EXISTS (SELECT FROM payonce.budgets_matching(t));
			PERFORM payonce.lock_budgets();
			v_loads := '{}';
			DELETE FROM payonce.capped_reservation c
			 WHERE NOT EXISTS (SELECT FROM payonce.generation_task g
				WHERE g.id = c.task_id AND g.attempt = c.attempt
				  AND g.cost_estimated = c.reserved
				  AND g.cost_actual IS NULL);
		END IF;
		v_budgets := ARRAY(SELECT u FROM payonce.budgets_of(t) u);
		CONTINUE WHEN cardinality(v_budgets) = 0;

		r := payonce.request_cost(t, m);
		SELECT * INTO v_loads, v_is_admitted, r.reserved
		  FROM payonce.admit_request(p_host, t, r, v_budgets, v_loads);
		IF v_is_admitted THEN
			PERFORM payonce.note_reservation(t, r);
		ELSE
			refused := refused || t.id;
		END IF;
		reserved := reserved || jsonb_build_object(t.id, r);
	END LOOP;
	IF refused <> '{}' THEN
		PERFORM payonce.continue_deferrals(payonce.locked_portion());
	END IF;
END $$;
