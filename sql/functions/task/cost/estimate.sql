-- estimate.sql - the price of a task or a job, for an application to show.
--
-- A vendor may bill more or less than its documented formula gives, so recent bills scale
-- that formula.  Limits have their own, more cautious correction (correction.sql).

-- A bound assumes the worst about whatever a request leaves open, so some requests cost less
-- even at true prices.  This array has what may bring a request closer to its bound: its line
-- of the price list, the members that it states for that line, and the options that it turns on.
-- A length that the model chooses is not stated.  It gives {"is_at_maximum": true} instead,
-- which sets the request apart from one that gets a fixed default.
-- The value of a member that the line only requires to be present is {"any": ...}.
CREATE OR REPLACE FUNCTION payonce.price_traits(p_line text, p_input jsonb) RETURNS jsonb
LANGUAGE plpgsql STABLE AS $$
DECLARE
	v_traits	jsonb := jsonb_build_array(p_line);
	v_member	record;
	v_value		text;
BEGIN
	FOR v_member IN
		SELECT m[1] = 'length:' AS counts_bytes, m[2] AS path, m[3] AS condition,
		    m[4] IS NOT NULL AS has_maximum, m[4] AS default_value
		  FROM regexp_matches(p_line, '(^|[ =*+]|\w+:)/([^ =*+|]+)(=\*|=|)(?:\|([^ *+|]+)\|)?', 'g') m
	LOOP
		v_value := p_input #>> string_to_array(v_member.path, '/');
		IF v_member.has_maximum
		    AND payonce.is_auto_length(coalesce(v_value, v_member.default_value)) THEN
			v_traits := v_traits || jsonb_build_object('is_at_maximum', true);
			CONTINUE;
		END IF;
		CONTINUE WHEN v_value IS NULL;
		-- In other scripts than Latin, bytes overstate the billed characters.
		CONTINUE WHEN v_member.counts_bytes AND octet_length(v_value) > 1.1 * length(v_value);
		IF v_member.condition = '=*' THEN
			v_traits := v_traits || jsonb_build_object('any', v_member.path || '=' || md5(v_value));
		ELSIF v_member.condition = '=' THEN
			v_traits := v_traits || to_jsonb(v_member.path || '=' || md5(v_value));
		ELSE
			v_traits := v_traits || to_jsonb(v_member.path);
		END IF;
	END LOOP;
	RETURN v_traits || jsonb_path_query_array(p_input, '$.keyvalue() ? (@.value == true).key',
	    silent => true);
END $$;

-- How a model's bills compare with its formula: {rules, bills: [{ratio, listed, traits,
-- is_loose}]}.  "listed" is the formula's amount, and is_loose means that a loose formula may
-- explain the ratio.  NULL if the model is priced by tokens, the kind has an estimate, or there
-- are fewer than three bills since the price last changed.
CREATE OR REPLACE FUNCTION payonce.formula_scale(p_kind text, p_model text) RETURNS jsonb
LANGUAGE plpgsql STABLE
    SET enable_seqscan = off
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
	-- The next plan is costly to start.
	IF v_sample IS NULL THEN
		RETURN NULL;
	END IF;

	RETURN (WITH bill AS (
		SELECT payonce.full_price(t.cost_actual, t.id, t.kind, t.submit_started_at)
		    / f.cost AS ratio, f.cost AS listed, f.is_firm, f.line, i.input,
		    -- The tariff also covers the settings by which a bill is read.
		    t.tariff <> first_value(t.tariff) OVER (PARTITION BY t.cost_source
			ORDER BY t.submit_started_at DESC) AS is_outdated
		  FROM payonce.generation_task t,
		       -- The purge of a parent erases sent_input.
		       coalesce(nullif(t.sent_input, '{}'), t.input) i(input),
		       payonce.rules_estimate(v_entry.rules, i.input) f
		 WHERE t.id = ANY (v_sample) AND t.provider = k.provider
		   AND coalesce(t.currency, 'USD') = 'USD' AND t.cancel_requested_at IS NULL
		   AND t.submit_started_at >= v_entry.changed_at
		   AND to_char(t.submit_started_at AT TIME ZONE 'UTC', 'YYYY-MM-DD') >= v_dated)
	    SELECT jsonb_build_object('rules', v_entry.rules, 'bills', jsonb_agg(jsonb_build_object(
		'ratio', b.ratio, 'listed', b.listed,
		'traits', payonce.price_traits(b.line, b.input),
		'is_loose', NOT b.is_firm OR (b.ratio < 1 AND b.line ~ '(^| )bound='))))
	      FROM bill b WHERE b.ratio IS NOT NULL AND b.is_outdated IS NOT TRUE
	    HAVING count(*) >= 3);
END $$;

-- Whether a request with the traits p_more has every option of one with p_fewer.
CREATE OR REPLACE FUNCTION payonce.has_options_of(p_more jsonb, p_fewer jsonb) RETURNS boolean
LANGUAGE plpgsql IMMUTABLE AS $$
BEGIN
	RETURN p_more @> jsonb_path_query_array(p_fewer, '$[*] ? (!exists(@."any"))');
END $$;

-- The median ratio and the number of the bills that have a request's traits and about its
-- size.  Size matters because of minimum charges.
CREATE OR REPLACE FUNCTION payonce.similar_ratio(p_bills jsonb, p_listed numeric, p_traits jsonb,
    OUT ratio numeric, OUT bills bigint)
LANGUAGE plpgsql IMMUTABLE AS $$
DECLARE
	v_large_ratio	float8;
BEGIN
	-- Much larger requests show the ratio without a minimum charge.
	SELECT percentile_cont(0.5) WITHIN GROUP (ORDER BY greatest(b.ratio, 1)) INTO v_large_ratio
	  FROM jsonb_to_recordset(p_bills) b(ratio float8, listed numeric, traits jsonb)
	 WHERE b.traits = p_traits AND b.listed > p_listed * 5;

	WITH alike AS (
		SELECT b.ratio, b.ratio * b.listed AS amount,
		    b.listed < p_listed AND b.ratio > v_large_ratio AS is_minimum
		  FROM jsonb_to_recordset(p_bills) b(ratio float8, listed numeric, traits jsonb)
		 WHERE b.traits = p_traits AND b.listed BETWEEN p_listed / 5 AND p_listed * 5),
	-- A minimum charge does not grow with the request, so only its amount counts.
	adjusted AS (
		SELECT CASE WHEN a.is_minimum THEN greatest(v_large_ratio, a.amount / p_listed)
		    ELSE a.ratio END AS ratio
		  FROM alike a)
	SELECT percentile_cont(0.5) WITHIN GROUP (ORDER BY a.ratio), count(*) INTO ratio, bills
	  FROM adjusted a;
END $$;

-- The median ratio and the number of the bills that say something about an unlike request.
-- "unexplained" counts those above double or below half for which neither size nor an option
-- can be the reason.
CREATE OR REPLACE FUNCTION payonce.unlike_ratio(p_bills jsonb, p_listed numeric, p_traits jsonb,
    p_is_firm boolean, OUT ratio numeric, OUT bills bigint, OUT unexplained bigint)
LANGUAGE plpgsql IMMUTABLE AS $$
DECLARE
	v_is_rate	boolean;
BEGIN
	-- Bills of different sizes with one ratio are neither a minimum charge nor a fee.
	SELECT max(b.listed) >= 1.4 * min(b.listed) AND max(b.ratio) <= 1.05 * min(b.ratio)
	  INTO v_is_rate FROM jsonb_to_recordset(p_bills) b(ratio float8, listed numeric);

	WITH usable AS (
		SELECT b.* FROM jsonb_to_recordset(p_bills)
		    b(ratio float8, listed numeric, traits jsonb, is_loose boolean)
		 -- A loose bill changes a firm price only if it has all of this request's traits.
		 WHERE (NOT p_is_firm OR NOT b.is_loose OR b.traits @> p_traits)
		   -- A clip that was shorter than its maximum says nothing about the rate.
		   AND NOT (b.ratio < 1 AND b.traits @> '[{"is_at_maximum": true}]')),
	judged AS (
		SELECT u.ratio,
		    v_is_rate OR u.listed BETWEEN p_listed / 5 AND p_listed * 5 AS fits_size,
		    -- A high bill may be due to an option that this request lacks, and a low
		    -- one to the lack of an option that this request has.
		    u.ratio > 2 AND payonce.has_options_of(p_traits, u.traits) AS is_high,
		    u.ratio < 0.5 AND payonce.has_options_of(u.traits, p_traits) AS is_low
		  FROM usable u)
	SELECT percentile_cont(0.5) WITHIN GROUP (ORDER BY j.ratio), count(*),
	    count(*) FILTER (WHERE j.fits_size AND (j.is_high OR j.is_low))
	  INTO ratio, bills, unexplained
	  FROM judged j;
END $$;

-- The median ratio of the bills in formula_scale() that apply to a request, and their number.
-- The other arguments describe the request.  The ratio is NULL if the formula stands.
CREATE OR REPLACE FUNCTION payonce.scale_ratio(p_bills jsonb, p_listed numeric, p_traits jsonb,
    p_is_firm boolean, OUT ratio numeric, OUT bills bigint)
LANGUAGE plpgsql IMMUTABLE AS $$
DECLARE
	v_unexplained	bigint;
BEGIN
	-- 1. Similar bills decide alone, however few.
	SELECT * INTO ratio, bills FROM payonce.similar_ratio(p_bills, p_listed, p_traits);
	IF bills > 0 THEN
		RETURN;
	END IF;

	-- 2. Otherwise it takes three bills of unlike requests.
	SELECT * INTO ratio, bills, v_unexplained
	  FROM payonce.unlike_ratio(p_bills, p_listed, p_traits, p_is_firm);
	IF bills < 3 THEN
		ratio := NULL;
		RETURN;
	END IF;

	-- 3. These can show a discount or a surcharge.  A greater difference counts only if most
	-- of them have no other explanation.
	IF ratio NOT BETWEEN 0.5 AND 2 AND v_unexplained * 2 <= bills THEN
		ratio := NULL;
	END IF;
END $$;

-- estimate() for a caller with many inputs, which computes formula_scale() once.
CREATE OR REPLACE FUNCTION payonce.scaled_estimate(p_kind text, p_input jsonb, p_model text,
    p_scale jsonb, OUT cost numeric, OUT currency text, OUT based_on text)
LANGUAGE plpgsql STABLE AS $$
DECLARE
	v_is_firm	boolean;
	v_line		text;
	v_bills		bigint;
	v_ratio		numeric;
	v_percent	numeric;
BEGIN
	IF p_scale IS NOT NULL AND p_input IS NOT NULL THEN
		SELECT f.cost, f.is_firm, f.line INTO cost, v_is_firm, v_line FROM payonce.rules_estimate(
		    ARRAY(SELECT jsonb_array_elements_text(p_scale->'rules')), p_input) f;
	END IF;
	IF cost IS NULL THEN
		SELECT * INTO cost, currency, based_on
		  FROM payonce.base_estimate(p_kind, p_input, p_model);
		RETURN;
	END IF;
	currency := 'USD';
	based_on := payonce.based_on_list();
	SELECT r.ratio, r.bills INTO v_ratio, v_bills FROM payonce.scale_ratio(p_scale->'bills', cost,
	    payonce.price_traits(v_line, p_input), v_is_firm) r;
	v_percent := trim_scale(payonce.difference(1, v_ratio));
	IF v_percent <> 0 THEN
		cost := trim_scale(round(cost * v_ratio, 9));
		based_on := format('the price list, %s by %s %% to match %s bill%s',
		    CASE WHEN v_percent > 0 THEN 'raised' ELSE 'lowered' END, abs(v_percent),
		    v_bills, CASE WHEN v_bills > 1 THEN 's' END);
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

-- estimate() for each of a job's steps: [{name, kind, cost, currency, based_on}], or NULL if
-- there are none.
CREATE OR REPLACE FUNCTION payonce.step_prices(p_steps jsonb) RETURNS jsonb
LANGUAGE plpgsql STABLE AS $$
BEGIN
	RETURN (WITH step AS MATERIALIZED (
		SELECT s.key AS name, i.kind, i.input, coalesce(s.value->>'model',
		    (payonce.own_model(i.kind, NULL, i.input)).model) AS model
		  FROM jsonb_each(p_steps) s,
		       LATERAL (SELECT s.value->>'kind', coalesce(s.value->'input', '{}')) i(kind, input)
		 -- At most one of a step and its fallback is billed.
		 WHERE NOT s.value ? 'fallback_for'),
	    scaled AS MATERIALIZED (
		SELECT s.kind, s.model, payonce.formula_scale(s.kind, s.model) AS scale
		  FROM step s GROUP BY s.kind, s.model)
	    SELECT jsonb_agg(jsonb_build_object('name', s.name, 'kind', s.kind) || to_jsonb(e))
	      FROM step s
	      LEFT JOIN scaled m ON m.kind = s.kind AND m.model IS NOT DISTINCT FROM s.model,
		   payonce.scaled_estimate(s.kind, s.input, s.model, m.scale) e);
END $$;

-- The sum of step_prices().  If there is no cost, based_on says why.
CREATE OR REPLACE FUNCTION payonce.total_price(p_prices jsonb, OUT cost numeric,
    OUT currency text, OUT based_on text)
LANGUAGE plpgsql STABLE AS $$
DECLARE
	v_unpriced	text;
	v_currencies	text[];
BEGIN
	SELECT sum(s.cost), array_agg(DISTINCT s.currency) FILTER (WHERE s.cost IS NOT NULL),
	    string_agg(DISTINCT s.kind || ': ' || s.based_on, '; '),
	    min(CASE WHEN k.kind IS NULL THEN format('step %s has no known kind', s.name)
		WHEN k.provider IS NOT NULL AND s.cost IS NULL
		THEN format('step %s has no price', s.name) END)
	  INTO cost, v_currencies, based_on, v_unpriced
	  FROM jsonb_to_recordset(p_prices)
	    s(name text, kind text, cost numeric, currency text, based_on text)
	  LEFT JOIN payonce.kind k ON k.kind = s.kind;

	IF p_prices IS NULL THEN
		cost := 0;
		based_on := 'no step would be bought';
	ELSIF v_unpriced IS NOT NULL THEN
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

-- The sum of estimate() over a job's steps.  References are not checked, so a caller can price
-- just the steps that it will make again.
CREATE OR REPLACE FUNCTION payonce.estimate_job(job jsonb, OUT cost numeric,
    OUT currency text, OUT based_on text)
LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	PERFORM payonce.check_job(job);
	SELECT * INTO cost, currency, based_on
	  FROM payonce.total_price(payonce.step_prices(job->'steps'));
END $$;
