-- recorded_cost.sql - what the mark records about money.

-- The task's columns for the mark m.  p_checked is its request_cost() if reserve() has
-- computed that.  p_likely is its likely cost, in p_currency.  Without a hard limit it
-- counts with that or with p_counted, but with at least the corrected quote or bound.
--   cost_estimated   what it counts as until it has a bill
--   cost_expected    the estimate that reports show beside the bill
-- correction.sql explains tariff, cost_announced, cost_provisional and cost_uncorrected.
CREATE OR REPLACE FUNCTION payonce.recorded_cost(t payonce.generation_task, m payonce.change,
    p_checked jsonb, p_counted numeric, p_likely numeric, p_currency text,
    OUT cost_estimated numeric, OUT currency text, OUT is_guess boolean, OUT cost_source text,
    OUT cost_expected numeric, OUT expected_currency text, OUT tariff text,
    OUT cost_announced numeric, OUT cost_provisional numeric, OUT cost_uncorrected numeric)
LANGUAGE plpgsql STABLE AS $$
DECLARE
	r	payonce.cost_range := CASE WHEN p_checked IS NULL THEN payonce.request_cost(t, m, false)
		    ELSE jsonb_populate_record(NULL::payonce.cost_range, p_checked) END;
	v_plain	numeric;	-- without a correction
	v_common numeric;	-- with the correction for everyone
BEGIN
	cost_source := r.source;
	cost_expected := coalesce(r.expected,
	    CASE WHEN coalesce(p_currency, 'USD') = r.currency THEN p_likely END,
	    CASE r.source WHEN 'estimate' THEN r.need END);
	expected_currency := r.currency;
	tariff := r.tariff;
	IF r.reserved IS NOT NULL THEN
		cost_estimated := r.reserved;
		currency := r.currency;
		-- A guess that no bill can correct must not keep other models' trials waiting.
		is_guess := nullif(r.is_guess AND m.caveat_code IS DISTINCT FROM 'unbilled', false);
		cost_announced := r.announced_most;
		v_plain := r.uncorrected;
	ELSE
		cost_estimated := coalesce(p_counted, p_likely);
		currency := p_currency;
		cost_announced := r.announced;
		v_plain := coalesce(cost_estimated, r.announced);
		IF r.ratio IS NOT NULL AND coalesce(currency, r.currency) = r.currency THEN
			cost_estimated := greatest(v_plain, payonce.corrected(r.announced, r.ratio));
			currency := r.currency;
		END IF;
	END IF;
	IF r.ratio IS NOT NULL THEN
		v_common := payonce.corrected(cost_announced,
		    payonce.bill_ratio(r.tariff, '{}', cost_announced));
		cost_provisional := nullif(greatest(0, cost_estimated - greatest(v_plain, v_common)), 0);
		cost_uncorrected := v_plain;
	END IF;
END $$;

-- The bound and recorded_cost() of a single request.  Its likely cost is a known price or
-- else the kind's estimate, and a run's --estimate raises those.  The provider's quote and
-- the row's own amount take precedence.  The planner inlines this function.
CREATE OR REPLACE FUNCTION payonce.cost_at_mark(c payonce.change, p_checked jsonb)
RETURNS TABLE (cost_bound numeric, cost_estimated numeric, currency text, is_guess boolean,
    cost_source text, cost_expected numeric, expected_currency text, tariff text,
    cost_announced numeric, cost_provisional numeric, cost_uncorrected numeric)
LANGUAGE sql STABLE AS $$
	SELECT CASE WHEN c.bound_in = coalesce(t.currency, p.currency, c.currency, 'USD')
		THEN c.bound END, o.*
	  FROM payonce.generation_task t
	 CROSS JOIN (SELECT CASE WHEN c.is_listed AND c.bound_in = 'USD' THEN c.bound END) l(listed)
	  LEFT JOIN payonce.price_of(t.kind, t.model,
		CASE WHEN c.caveat IS NULL THEN l.listed END,
		CASE WHEN c.cost IS NULL THEN coalesce(l.listed, payonce.list_guess(t.id)) END) p
	    ON true
	 CROSS JOIN LATERAL (SELECT CASE WHEN t.dedupe_key LIKE 'payonce-run %'
		AND coalesce(p.currency, c.currency, 'USD') = 'USD'
		THEN payonce.run_estimate(t.id) END OFFSET 0) r(estimate)
	 CROSS JOIN payonce.recorded_cost(
		payonce.task_head(t.id, t.kind, t.provider, t.model, NULL, NULL, t.customer, t.job_id),
		c, p_checked, coalesce(c.estimate, CASE WHEN c.is_quoted THEN c.cost END,
		    t.cost_estimated - greatest(t.cost_provisional, t.cost_estimated - t.cost_uncorrected, 0)),
		greatest(coalesce(p.price, c.cost), r.estimate),
		CASE WHEN c.is_quoted THEN coalesce(c.currency, t.currency)
		    ELSE coalesce(t.currency, p.currency, c.currency,
			CASE WHEN r.estimate IS NOT NULL THEN 'USD' END) END) o
	 WHERE t.id = c.id
$$;

-- The same for the rows of a vendor batch, whose marks these are.  Its rows never wait for a
-- trial, so is_guess is not recorded.
CREATE OR REPLACE FUNCTION payonce.record_row_costs(p_marks payonce.change[], p_checked jsonb,
    p_likely numeric, p_currency text) RETURNS void
LANGUAGE plpgsql
    SET enable_seqscan = off
    SET enable_hashjoin = off SET enable_mergejoin = off
AS $$
BEGIN
	UPDATE payonce.generation_task t
	   SET (cost_estimated, currency, cost_source, cost_expected, expected_currency, tariff,
		cost_announced, cost_provisional, cost_uncorrected, cost_partial) = (
		SELECT o.cost_estimated, o.currency, o.cost_source, o.cost_expected,
		    o.expected_currency, o.tariff, o.cost_announced, o.cost_provisional,
		    o.cost_uncorrected, NULL::numeric
		  FROM payonce.recorded_cost(payonce.task_head(t.id, t.kind, t.provider, t.model,
			NULL, NULL, t.customer, t.job_id), m, p_checked->m.id::text,
			coalesce(p_likely, t.cost_estimated), p_likely,
			coalesce(p_currency, t.currency)) o)
	  FROM unnest(p_marks) m WHERE t.id = m.id;
END $$;
