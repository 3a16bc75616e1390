-- estimate.sql - the price of a task or a job, for an application to show.
--
-- A vendor may bill more or less than its documented formula gives, so recent bills scale
-- that formula.  Limits have their own, more cautious correction (correction.sql).

-- How a model's bills compare with its formula: {ratio, bills, rules}.  NULL if the model is
-- priced by tokens, the kind has an estimate, or there are fewer than three bills since the
-- price last changed.
CREATE OR REPLACE FUNCTION payonce.formula_scale(p_kind text, p_model text) RETURNS jsonb
LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off
AS $$
DECLARE
	k		payonce.kind := (SELECT u FROM payonce.kind u WHERE u.kind = p_kind);
	v_model		text := coalesce(p_model, k.model);
	v_entry		record;
	v_lines		text;
	v_dated		text;
	v_sample	bigint[];
BEGIN
	IF k.provider IS NULL OR k.estimate IS NOT NULL THEN
		RETURN NULL;
	END IF;
	v_entry := payonce.list_entry(k.provider, v_model);
	v_lines := array_to_string(v_entry.rules, ' ');
	IF v_lines !~ '(^| )(cost|bound|about)=' OR v_lines ~ '(^| )tokens=' THEN
		RETURN NULL;
	END IF;
	-- A line with from=DATE changes the price without a reload.
	SELECT coalesce(max(m[1]), '') INTO v_dated
	  FROM regexp_matches(v_lines, '(?:^| )from=(\S+)', 'g') m
	 WHERE m[1] <= to_char(now() AT TIME ZONE 'UTC', 'YYYY-MM-DD');
	v_sample := payonce.quote_sample(p_kind, v_model, NULL);

	RETURN (WITH bill AS (
		SELECT payonce.full_price(t.cost_actual, t.id, t.kind, t.submit_started_at)
		    / f.cost AS ratio,
		    -- The tariff also covers the settings by which a bill is read.
		    t.tariff <> first_value(t.tariff) OVER (PARTITION BY t.cost_source
			ORDER BY t.submit_started_at DESC) AS is_outdated
		  FROM payonce.generation_task t,
		       payonce.rules_estimate(v_entry.rules, coalesce(t.sent_input, t.input)) f
		 WHERE t.id = ANY (v_sample) AND t.provider = k.provider
		   AND coalesce(t.currency, 'USD') = 'USD' AND t.cancel_requested_at IS NULL
		   AND t.submit_started_at >= v_entry.changed_at
		   AND to_char(t.submit_started_at AT TIME ZONE 'UTC', 'YYYY-MM-DD') >= v_dated)
	    SELECT jsonb_build_object('rules', v_entry.rules, 'bills', count(*),
		'ratio', percentile_cont(0.5) WITHIN GROUP (ORDER BY b.ratio))
	      FROM bill b WHERE b.ratio IS NOT NULL AND b.is_outdated IS NOT TRUE
	    HAVING count(*) >= 3);
END $$;

-- estimate() for a caller with many inputs, which computes formula_scale() once.
CREATE OR REPLACE FUNCTION payonce.scaled_estimate(p_kind text, p_input jsonb, p_model text,
    p_scale jsonb, OUT cost numeric, OUT currency text, OUT based_on text)
LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
DECLARE
	v_ratio		numeric := (p_scale->'ratio')::numeric;
	v_percent	numeric := trim_scale(payonce.difference(1, v_ratio));
BEGIN
	IF p_scale IS NOT NULL AND p_input IS NOT NULL THEN
		SELECT f.cost INTO cost FROM payonce.rules_estimate(
		    ARRAY(SELECT jsonb_array_elements_text(p_scale->'rules')), p_input) f;
	END IF;
	IF cost IS NULL THEN
		SELECT * INTO cost, currency, based_on
		  FROM payonce.base_estimate(p_kind, p_input, p_model);
		RETURN;
	END IF;
	currency := 'USD';
	based_on := 'the price list';
	IF v_percent <> 0 THEN
		cost := trim_scale(round(cost * v_ratio, 9));
		based_on := format('the price list, %s by %s %% to match %s bills',
		    CASE WHEN v_percent > 0 THEN 'raised' ELSE 'lowered' END, abs(v_percent),
		    p_scale->'bills');
	END IF;
END $$;

-- What a task will most likely cost.  The cost is NULL if it is unknown.
CREATE OR REPLACE FUNCTION payonce.estimate(kind text, input jsonb DEFAULT NULL,
    model text DEFAULT NULL, OUT cost numeric, OUT currency text,
    OUT based_on text)
LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
DECLARE
	v_model	text := coalesce(model, (payonce.own_model(kind, NULL, input)).model);
	v_scale	jsonb;
BEGIN
	IF input IS NOT NULL THEN
		v_scale := payonce.formula_scale(kind, v_model);
	END IF;
	SELECT * INTO cost, currency, based_on
	  FROM payonce.scaled_estimate(kind, input, v_model, v_scale);
END $$;

-- The sum of estimate() over a job's steps.  If there is no cost, based_on says why.
-- References are not checked, so a caller can price just the steps that it will make again.
CREATE OR REPLACE FUNCTION payonce.estimate_job(job jsonb, OUT cost numeric,
    OUT currency text, OUT based_on text)
LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
DECLARE
	v_unpriced	text;
	v_currencies	text[];
BEGIN
	PERFORM payonce.check_job(job);
	WITH step AS MATERIALIZED (
		SELECT s.key AS name, i.kind, i.input, coalesce(s.value->>'model',
		    (payonce.own_model(i.kind, NULL, i.input)).model) AS model
		  FROM jsonb_each(job->'steps') s,
		       LATERAL (SELECT s.value->>'kind', coalesce(s.value->'input', '{}')) i(kind, input)),
	scaled AS MATERIALIZED (
		SELECT s.kind, s.model, payonce.formula_scale(s.kind, s.model) AS scale
		  FROM step s GROUP BY s.kind, s.model)
	SELECT sum(e.cost), array_agg(DISTINCT e.currency) FILTER (WHERE e.cost IS NOT NULL),
	    string_agg(DISTINCT s.kind || ': ' || e.based_on, '; '),
	    min(CASE WHEN k.kind IS NULL THEN format('step %s has no known kind', s.name)
		WHEN k.provider IS NOT NULL AND e.cost IS NULL
		THEN format('step %s has no price', s.name) END)
	  INTO cost, v_currencies, based_on, v_unpriced
	  FROM step s
	  LEFT JOIN scaled m ON m.kind = s.kind AND m.model IS NOT DISTINCT FROM s.model
	  LEFT JOIN payonce.kind k ON k.kind = s.kind,
	       payonce.scaled_estimate(s.kind, s.input, s.model, m.scale) e;

	IF v_unpriced IS NOT NULL THEN
		cost := NULL;
		based_on := v_unpriced;
	ELSIF cardinality(v_currencies) > 1 THEN
		cost := NULL;
		based_on := 'the steps are priced in ' || array_to_string(v_currencies, ' and ');
	ELSIF cost IS NULL THEN
		cost := 0;
		based_on := 'no step is paid';
	ELSE
		currency := v_currencies[1];
	END IF;
END $$;
