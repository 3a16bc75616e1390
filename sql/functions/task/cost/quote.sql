-- quote.sql - the price that a person is shown before a purchase.
--
-- quote_basis() summarizes the latest bills of a model, and quote() applies that
-- summary to one input.  Reservations use neither.

-- The bytes of the attached documents and recordings, or NULL.  The price of a
-- picture does not follow its bytes.
CREATE OR REPLACE FUNCTION payonce.document_size(p_input jsonb) RETURNS numeric
LANGUAGE plpgsql STABLE AS $$
BEGIN
	RETURN (SELECT sum(a.size) FROM payonce.attachment a
	    WHERE a.type NOT LIKE 'image/%' AND payonce.may_use_attachment(a.id)
	      AND a.id = ANY (ARRAY(SELECT r->>'from'
		FROM jsonb_path_query(p_input, 'strict $.** ? (exists(@.from))') r)));
END $$;

-- The listed prices of an input token and an output token, or NULL if the model is
-- not priced by tokens.  They are the slopes of list_estimate().
CREATE OR REPLACE FUNCTION payonce.token_rates(p_provider text, p_model text,
    OUT rate_in numeric, OUT rate_out numeric)
LANGUAGE plpgsql STABLE AS $$
BEGIN
	SELECT i.cost - b.cost, o.cost - b.cost INTO rate_in, rate_out
	  FROM payonce.list_estimate(p_provider, p_model, '{"": "", "max_tokens": 1}') b,
	       payonce.list_estimate(p_provider, p_model, '{"": "four", "max_tokens": 1}') i,
	       payonce.list_estimate(p_provider, p_model, '{"": "", "max_tokens": 2}') o
	 WHERE i.cost > b.cost;
END $$;

-- output_limit() as a number; NULL if it is absent or not a positive number.
CREATE OR REPLACE FUNCTION payonce.output_tokens(p_input jsonb) RETURNS numeric
LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
DECLARE
	v	jsonb := payonce.output_limit(p_input);
BEGIN
	RETURN CASE WHEN v BETWEEN '1' AND '1000000000' THEN v::numeric END;
END $$;

-- The last 200 tasks of a kind that have succeeded.  Only task_found has this order.
CREATE OR REPLACE FUNCTION payonce.latest_results(p_kind text) RETURNS bigint[]
LANGUAGE plpgsql STABLE
    SET enable_sort = off
AS $$
BEGIN
	RETURN ARRAY(SELECT t.id FROM payonce.generation_task t
	    WHERE t.kind = ANY (ARRAY[p_kind]) AND t.status = 'SUCCEEDED'
	    ORDER BY t.kind DESC, t.status DESC, t.id DESC LIMIT 200);
END $$;

-- Up to 20 billed tasks to judge by: those that the job consists of now, or else its
-- earlier ones, or else at least three of the kind's from the last month.
CREATE OR REPLACE FUNCTION payonce.quote_sample(p_kind text, p_model text, p_job bigint)
RETURNS bigint[]
LANGUAGE plpgsql STABLE
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_bitmapscan = off
AS $$
DECLARE
	v_ids	bigint[] := ARRAY(SELECT t.id FROM payonce.generation_task t
		    WHERE t.job_id = p_job LIMIT 200);
BEGIN
	-- For a small job, this might search all results of the kind.  The best index depends on
	-- the values, so it is planned each time.
	IF cardinality(v_ids) = 200 THEN
		EXECUTE 'SELECT ARRAY(SELECT t.id FROM payonce.generation_task t
		    WHERE t.kind = $1 AND t.status = ''SUCCEEDED'' AND t.job_id = $2
		    ORDER BY t.id DESC LIMIT 200)' INTO v_ids USING p_kind, p_job;
	END IF;
	v_ids := v_ids || payonce.latest_results(p_kind);
	RETURN (SELECT (array_agg(t.id ORDER BY t.id DESC))[:20]
	      FROM (SELECT DISTINCT unnest(v_ids)) a(id),
		   LATERAL (SELECT * FROM payonce.generation_task o WHERE o.id = a.id OFFSET 0) t,
		   LATERAL (SELECT CASE WHEN (t.job_id = p_job) IS NOT TRUE THEN 3
			WHEN (SELECT b.line IS NULL FROM payonce.batch_task b
			    WHERE b.task_id = t.id) THEN 2 ELSE 1 END OFFSET 0) r(rank)
	     WHERE t.kind = p_kind AND t.status = 'SUCCEEDED'
	       AND t.model IS NOT DISTINCT FROM p_model
	       AND coalesce(t.cost_actual, t.cost_partial) > 0
	       -- A restored task has the input {}.
	       AND t.purged_at IS NULL AND pg_column_size(t.input) > 8
	       AND (r.rank < 3 OR t.finished_at > now() - interval '30 days')
	     GROUP BY r.rank, t.currency HAVING r.rank < 3 OR count(*) >= 3
	     ORDER BY r.rank, count(*) DESC LIMIT 1);
END $$;

-- A task's bill without the discount of a vendor batch.
CREATE OR REPLACE FUNCTION payonce.full_price(p_bill numeric, p_task bigint, p_kind text,
    p_marked_at timestamptz) RETURNS numeric
LANGUAGE plpgsql STABLE
    SET enable_seqscan = off
AS $$
BEGIN
	IF EXISTS (SELECT FROM payonce.vendor_batch v
	    JOIN payonce.generation_task c ON c.id = v.carrier
	   WHERE v.carrier > p_task AND v.kind = p_kind AND p_task = ANY (v.tasks)
	     AND (c.finished_at < p_marked_at) IS NOT TRUE) THEN
		RETURN 2 * p_bill;
	END IF;
	RETURN p_bill;
END $$;

-- The means of the sample, at full price:
--   cost, size     the bill and input_size()
--   lacks_fee      a cost in the sample is only its priced part (missing_fee.sql)
--   documents      document_size()
--   listed         list_estimate(), for a model that is not priced by tokens
--   tokens         of an answer; "longest" is their maximum, and "allowed" their limit
--   rate_in, rate_out   the prices of a token
--   long_rates     [size, rate_in, rate_out] for inputs above each size, largest first
--   scale          formula_scale(), unless the bills are the job's own
CREATE OR REPLACE FUNCTION payonce.quote_basis(p_kind text, p_model text, p_job bigint)
RETURNS jsonb
LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
AS $$
DECLARE
	k	payonce.kind := (SELECT u FROM payonce.kind u WHERE u.kind = p_kind);
	v_model	text := coalesce(p_model, k.model);
	v_ids	bigint[] := payonce.quote_sample(p_kind, v_model, p_job);
	r	record := payonce.token_rates(k.provider, v_model);
	s	record;
	v_scale	jsonb;
BEGIN
	SELECT count(*) AS bills, coalesce(min(t.currency), 'USD') AS currency,
	    bool_or(t.job_id = p_job) AS is_own,
	    nullif(bool_or(t.cost_actual IS NULL), false) AS lacks_fee,
	    avg(payonce.full_price(coalesce(t.cost_actual, t.cost_partial), t.id, t.kind,
		t.submit_started_at)) AS cost,
	    greatest(1, avg(payonce.input_size(t.input))) AS size,
	    nullif(avg(coalesce(payonce.document_size(t.input), 0)), 0) AS documents,
	    avg(CASE WHEN r.rate_in IS NULL
		THEN (payonce.list_estimate(k.provider, v_model, t.input)).cost END) AS listed,
	    avg(u.input) AS tokens_in, coalesce(avg(u.output), 0) AS tokens,
	    max(u.output) AS longest, max(payonce.output_tokens(t.input)) AS allowed
	  INTO s FROM payonce.generation_task t, payonce.tokens_of(t.result) u
	 WHERE t.id = ANY (v_ids);
	-- Without listed rates, an output token is assumed to cost four input tokens.
	IF s.currency <> 'USD' OR (r.rate_in IS NULL AND s.listed IS NULL) THEN
		r.rate_in := s.cost / nullif(s.tokens_in + 4 * s.tokens, 0);
		r.rate_out := 4 * r.rate_in;
	END IF;
	IF s.listed IS NOT NULL AND s.is_own IS NOT TRUE THEN
		v_scale := payonce.formula_scale(p_kind, v_model);
	END IF;
	RETURN jsonb_strip_nulls(to_jsonb(s) || to_jsonb(r) || jsonb_build_object('scale', v_scale)
	    || jsonb_build_object('provider', k.provider, 'model', v_model, 'long_rates', (
		SELECT jsonb_agg(m::numeric[] ORDER BY m[1]::numeric DESC)
		  FROM unnest((payonce.list_entry(k.provider, v_model)).rules) line,
		       regexp_match(line, '^above=(\d+) tokens=(.+),(.+)') m
		 WHERE m IS NOT NULL AND s.currency = 'USD')));
END $$;

-- The basis as if its sample had been billed at the rates for an input of this size.
CREATE OR REPLACE FUNCTION payonce.basis_at(p_basis jsonb, p_size numeric) RETURNS jsonb
LANGUAGE plpgsql IMMUTABLE AS $$
DECLARE
	v_short	jsonb := jsonb_build_array(0, p_basis->'rate_in', p_basis->'rate_out');
	v_path	jsonpath := 'strict $.long_rates[*] ? (@[0] < $size)'::jsonpath;
	v_old	jsonb := coalesce(jsonb_path_query_first(p_basis, v_path,
		    jsonb_build_object('size', p_basis->'size')), v_short);
	v_new	jsonb := coalesce(jsonb_path_query_first(p_basis, v_path,
		    jsonb_build_object('size', p_size)), v_short);
	v_cost	numeric := (p_basis->'cost')::numeric;
	v_answer numeric := least(v_cost, (p_basis->'tokens')::numeric * (v_old->2)::numeric);
BEGIN
	RETURN p_basis || jsonb_build_object('rate_in', v_new->1, 'rate_out', v_new->2, 'cost',
	    (v_cost - v_answer) * coalesce((v_new->1)::numeric / nullif((v_old->1)::numeric, 0), 1)
	    + v_answer * coalesce((v_new->2)::numeric / nullif((v_old->2)::numeric, 0), 1));
END $$;

-- The answer is expected to be as long as the sample's.  A shorter input costs less in
-- proportion, and what a longer one adds costs the full rate, since it is not cached.
CREATE OR REPLACE FUNCTION payonce.token_quote(p_input jsonb, p_basis jsonb)
RETURNS numeric
LANGUAGE plpgsql STABLE AS $$
DECLARE
	v_size		numeric := payonce.input_size(p_input);
	v_limit		numeric := payonce.output_tokens(p_input);
	v_mean_size	numeric := (p_basis->'size')::numeric;
	v_mean_cost	numeric := (p_basis->'cost')::numeric;
	v_tokens	numeric := (p_basis->'tokens')::numeric;
	v_answer	numeric := least(v_mean_cost,
			    v_tokens * (p_basis->'rate_out')::numeric);
	v_documents	numeric := 0;	-- their part of the mean cost
	v_scale		numeric := 0;
BEGIN
	IF p_basis ? 'documents' THEN
		v_documents := greatest(0, v_mean_cost - v_answer
		    - greatest(0, v_mean_size - 1000) * (p_basis->'rate_in')::numeric);
		v_scale := coalesce(payonce.document_size(p_input), 0)
		    / (p_basis->'documents')::numeric;
	END IF;
	RETURN (v_mean_cost - v_answer - v_documents) * least(1, v_size / v_mean_size)
	    + v_documents * v_scale
	    + greatest(0, v_size - v_mean_size) * (p_basis->'rate_in')::numeric
	    + v_answer * CASE WHEN v_limit < least(v_tokens, (p_basis->'allowed')::numeric)
		THEN v_limit / v_tokens ELSE 1 END;
END $$;

-- What a task is expected to cost at full price.  The cost is NULL if it is unknown.
-- A caller with many inputs computes p_basis once.
CREATE OR REPLACE FUNCTION payonce.quote(p_kind text, p_input jsonb, p_model text,
    p_basis jsonb DEFAULT NULL, OUT cost numeric, OUT currency text, OUT based_on text)
LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
DECLARE
	b	jsonb := coalesce(p_basis, payonce.quote_basis(p_kind,
		    coalesce(p_model, (payonce.own_model(p_kind, NULL, p_input)).model), NULL));
	v_mean	numeric := CASE WHEN p_input IS NOT NULL THEN (b->'cost')::numeric END;
BEGIN
	IF b ?& '{long_rates,rate_in}' THEN
		b := payonce.basis_at(b, payonce.input_size(p_input));
	END IF;
	IF v_mean IS NOT NULL THEN
		IF p_input ? 'file' THEN
			cost := v_mean * payonce.document_size(p_input) / (b->'documents')::numeric;
		ELSIF b ? 'rate_in' THEN
			cost := payonce.token_quote(p_input, b);
		ELSIF b ? 'listed' AND NOT b ? 'scale' THEN
			-- A firm list price yields only to the job's own bills.
			SELECT v_mean * l.cost / (b->'listed')::numeric INTO cost
			  FROM payonce.list_estimate(b->>'provider', b->>'model', p_input) l
			 WHERE NOT l.is_firm OR b->'is_own' = 'true';
		END IF;
		cost := trim_scale(round(coalesce(cost,
		    CASE WHEN b->'is_own' = 'true' THEN v_mean END), 9));
	END IF;
	IF cost IS NOT NULL THEN
		currency := b->>'currency';
		based_on := format('%s bills%s', b->'bills',
		    CASE WHEN b ? 'lacks_fee' THEN ', without a fee that has no price' END);
		RETURN;
	END IF;
	SELECT * INTO cost, currency, based_on
	  FROM payonce.scaled_estimate(p_kind, p_input, p_model, b->'scale');
	-- An average may be that of shorter inputs, and the list overlooks attachments.
	IF based_on <> payonce.based_on_conf() AND currency = 'USD' AND b ? 'rate_in' THEN
		cost := greatest(cost, payonce.input_size(p_input) * (b->'rate_in')::numeric);
	END IF;
END $$;

-- The unsent tasks of a job, in groups of similar size.  A batch may have a million, so
-- one task of each group is quoted, and cost is the sum for the group.  A pair counts once.
CREATE OR REPLACE FUNCTION payonce.job_quote(p_job bigint)
RETURNS TABLE (tasks bigint, cost numeric, currency text, input jsonb, basis jsonb)
LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	RETURN QUERY
	WITH g AS MATERIALIZED (
		SELECT t.kind, t.model, count(*) AS n, min(t.id) AS id
		  FROM payonce.generation_task t
		 WHERE t.job_id = p_job AND t.finished_at IS NULL
		   AND t.status IN ('WAITING', 'PENDING', 'RUNNING')
		   AND t.submit_started_at IS NULL AND payonce.is_counted_step(t)
		 GROUP BY t.kind, t.model, round(4 * ln(pg_column_size(t.input)))),
	b AS MATERIALIZED (
		SELECT g.kind, g.model, payonce.quote_basis(g.kind, g.model, p_job) AS basis
		  FROM g GROUP BY g.kind, g.model)
	SELECT g.n, q.cost * g.n * CASE WHEN payonce.wants_half_price(t) THEN 0.5 ELSE 1 END,
	    q.currency, t.input, b.basis
	  FROM g JOIN b ON b.kind = g.kind AND b.model IS NOT DISTINCT FROM g.model
	  JOIN payonce.generation_task t ON t.id = g.id,
	       payonce.quote(t.kind, t.input, t.model, b.basis) q;
END $$;
