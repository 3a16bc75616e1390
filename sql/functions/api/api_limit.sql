-- api_limit.sql - a customer's limits and spending in the task API.  No other budget is ever shown.
--
-- The gateway builds p_query (frontend/gateway/api_customer.c):
--   customer    the name in the path
--   month       the query of a GET, if it has one
--   max_limit   the client's, if it has one
--   bound       the customers to which clients are bound
--   request     the body of a PUT

-- The hard limits that apply to this customer alone, with what each has left.
CREATE OR REPLACE FUNCTION payonce.customer_limits(p_customer text)
RETURNS TABLE (budget payonce.budget, remaining numeric)
LANGUAGE plpgsql STABLE AS $$
BEGIN
	RETURN QUERY SELECT b, b.hard - u.spent - u.reserved
	  FROM payonce.budget b, payonce.budget_used(b, p_customer) u
	 WHERE coalesce(b.job_id, 0) = 0 AND coalesce(b.customer, '*') IN ('*', p_customer)
	   AND b.customer IS NOT NULL AND b.hard IS NOT NULL
	   -- The customer's own limit may have replaced it.
	   AND b.name IN (SELECT o.name FROM payonce.budgets_of(payonce.task_head(NULL, b.kind,
		b.provider, NULL, NULL, NULL, p_customer, NULL)) o)
	 ORDER BY b.name;
END $$;

-- Clients share the customers' names, so only the operator can open them to a client.
CREATE OR REPLACE FUNCTION payonce.api_need_max_limit(p_query json)
RETURNS numeric LANGUAGE plpgsql STABLE AS $$
BEGIN
	IF p_query->>'max_limit' IS NULL THEN
		RAISE 'this client may not read or set the limits of customers'
		    USING ERRCODE = 'PO403', HINT = 'payonce.conf allows it by: client NAME '
			'{ max_limit = AMOUNT }, with the key that `payonce gateway --add NAME` prints';
	END IF;
	RETURN (p_query->>'max_limit')::numeric;
END $$;

-- What a customer has spent in the client's kinds in the month YYYY-MM, by kind and currency.
CREATE OR REPLACE FUNCTION payonce.api_spending(c payonce.api_client, p_customer text, p_month text)
RETURNS jsonb LANGUAGE plpgsql STABLE
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
    SET enable_hashjoin = off SET enable_mergejoin = off
AS $$
DECLARE
	v_first	date;
	v_next	date;
BEGIN
	IF p_month !~ '^[1-9][0-9]{3}-(0[1-9]|1[0-2])$' THEN
		RAISE '"month" must be a year and a month, such as 2027-01'
		    USING ERRCODE = 'invalid_parameter_value';
	END IF;
	v_first := to_date(p_month, 'YYYY-MM');
	v_next := (v_first + interval '1 month')::date;
	RETURN (SELECT coalesce(jsonb_agg(k ORDER BY k.kind, k.currency), '[]') FROM (
		SELECT s.kind, coalesce(s.currency, 'USD') AS currency,
		    coalesce(sum(s.spent), 0) - coalesce(sum(s.estimated), 0) AS billed,
		    coalesce(sum(s.estimated), 0) AS estimated, sum(s.reserved) AS reserved,
		    coalesce(sum(s.at_risk), 0) AS at_risk,
		    sum(s.attempts) AS attempts, sum(s.unpriced) AS unpriced
		  FROM payonce.spend_amounts s
		 WHERE s.customer = p_customer AND s.day >= v_first AND s.day < v_next
		   -- A paid kind counts also after it has left payonce.conf.
		   AND coalesce(s.kind = ANY (c.kinds), s.provider IS NOT NULL)
		 GROUP BY 1, 2
		HAVING sum(s.attempts) <> 0 OR sum(s.spent) <> 0) k);
END $$;

-- GET /customers/NAME.
CREATE OR REPLACE FUNCTION payonce.api_get_customer(c payonce.api_client, p_query json)
RETURNS jsonb LANGUAGE plpgsql STABLE AS $$
DECLARE
	v_name	text := btrim(payonce.api_customer(c, p_query->>'customer'));
	v_month	jsonb := '{}'::jsonb;
BEGIN
	IF c.customer IS NULL THEN
		PERFORM payonce.api_need_max_limit(p_query);
	END IF;
	IF v_name IN ('', '*') THEN
		RAISE 'name one customer' USING ERRCODE = 'invalid_parameter_value';
	END IF;
	IF p_query->>'month' IS NOT NULL THEN
		v_month := jsonb_build_object('spending', payonce.api_spending(c, v_name, p_query->>'month'));
	END IF;
	RETURN v_month || jsonb_build_object('customer', v_name, 'limits', ARRAY(
	    SELECT jsonb_build_object('name', (l.budget).name, 'period', (l.budget).per,
		'currency', (l.budget).currency, 'limit', (l.budget).hard, 'left', l.remaining,
		'turns_at', nullif(payonce.period_end((l.budget).per), 'infinity'))
	      FROM payonce.customer_limits(v_name) l));
END $$;

-- PUT /customers/NAME/limit.
CREATE OR REPLACE FUNCTION payonce.api_set_limit(c payonce.api_client, p_query json)
RETURNS void LANGUAGE plpgsql AS $$
DECLARE
	v_name		text := btrim(p_query->>'customer');
	v_request	json := p_query->'request';
	v_max		numeric;
	v_amount	numeric;
BEGIN
	-- Otherwise the limit of such a key would protect nothing.
	IF c.customer IS NOT NULL THEN
		RAISE 'a client that is bound to a customer cannot set a limit' USING ERRCODE = 'PO403',
		    HINT = 'the operator sets it with `payonce budget`';
	END IF;
	v_max := payonce.api_need_max_limit(p_query);
	IF v_name IN (SELECT btrim(n) FROM json_array_elements_text(p_query->'bound') n) THEN
		RAISE 'a key is bound to this customer, so only the operator can change the limit'
		    USING ERRCODE = 'PO403';
	END IF;
	PERFORM payonce.api_need_members(v_request, '{"amount": "number", "budget": "string"}');
	v_amount := (v_request->>'amount')::numeric;
	IF v_amount IS NULL THEN
		RAISE '"amount" is required; only the operator can remove a limit'
		    USING ERRCODE = 'invalid_parameter_value';
	END IF;
	IF v_amount > v_max THEN
		RAISE 'this client may set a limit of at most %', v_max USING ERRCODE = 'PO403',
		    HINT = 'that is its max_limit in payonce.conf';
	END IF;
	PERFORM payonce.set_customer_limit(v_name, v_amount, budget => v_request->>'budget');
END $$;

-- What a customer's unsent tasks are estimated to cost.  p_job's steps count only if p_kept
-- names them.  The latest hundred of a model stand for all of a longer backlog.
CREATE OR REPLACE FUNCTION payonce.queued_prices(p_customer text, p_job bigint, p_kept text[])
RETURNS TABLE (kind text, cost numeric, currency text)
LANGUAGE plpgsql STABLE
    SET plan_cache_mode = force_custom_plan
AS $$
BEGIN
	RETURN QUERY WITH backlog AS MATERIALIZED (
		SELECT t.kind, t.model, count(*) AS tasks, (array_agg(t.id ORDER BY t.id DESC))[:100] AS ids
		  FROM payonce.generation_task t
		 -- Each of these states has an index, which a long history makes the shorter way.
		 WHERE t.customer = p_customer AND t.submit_started_at IS NULL
		   AND (t.status IN ('RUNNING', 'SUBMITTED') OR t.status = 'WAITING'
			OR t.status = 'PENDING' AND t.due OR t.status = 'PENDING' AND NOT t.due)
		   -- Its first step stands for a fallback that waits.
		   AND (t.fallback_for IS NULL OR t.status <> 'WAITING')
		   AND (t.job_id = p_job AND t.step <> ALL (p_kept)) IS NOT TRUE
		 GROUP BY t.kind, t.model)
	SELECT b.kind, p.cost * b.tasks / cardinality(b.ids), p.currency
	  FROM backlog b, jsonb_to_recordset(payonce.step_prices((
		SELECT jsonb_object_agg(t.id, jsonb_build_object('kind', t.kind, 'model', t.model,
		    'input', t.input))
		  FROM payonce.generation_task t WHERE t.id = ANY (b.ids)))) p(cost numeric, currency text);
END $$;

-- What a price counts under a customer's limits.  A budget's estimate stands in for a missing
-- price, as it does when a task is sent.  The planner inlines this function.
CREATE OR REPLACE FUNCTION payonce.counted_price(p_customer text, p_kind text, p_cost numeric,
    p_currency text)
RETURNS TABLE (kind text, provider text, cost numeric, currency text)
LANGUAGE sql STABLE AS $$
	SELECT k.kind, k.provider, coalesce(p_cost, f.estimate),
	    coalesce(CASE WHEN p_cost IS NULL THEN f.currency END, p_currency)
	  FROM payonce.kind k
	  LEFT JOIN LATERAL (SELECT e.* FROM payonce.fallback_estimate(payonce.task_head(NULL,
		k.kind, k.provider, NULL, NULL, NULL, p_customer, NULL)) e
		 WHERE p_cost IS NULL OFFSET 0) f ON true
	 WHERE k.kind = p_kind AND k.provider IS NOT NULL
$$;

-- Warnings for each of the customer's limits under which this order may wait.  p_prices are the
-- step_prices() of what it buys, and p_steps all of its steps if it has the key of job p_job.
-- Any client may ask, so the warnings have no amounts.
CREATE OR REPLACE FUNCTION payonce.limit_warnings(p_customer text, p_prices jsonb, p_job bigint,
    p_steps jsonb) RETURNS text[]
LANGUAGE plpgsql STABLE AS $$
DECLARE
	v_kept	text[] := ARRAY(SELECT jsonb_object_keys(p_steps)
		    EXCEPT SELECT p->>'name' FROM jsonb_array_elements(p_prices) p);
BEGIN
	RETURN ARRAY(WITH new AS MATERIALIZED (
		SELECT n.name, p.*
		  FROM jsonb_to_recordset(p_prices) n(name text, kind text, cost numeric, currency text),
		       payonce.counted_price(p_customer, n.kind, n.cost, n.currency) p),
	    queued AS MATERIALIZED (
		SELECT p.* FROM payonce.queued_prices(p_customer, p_job, v_kept) q,
		    payonce.counted_price(p_customer, q.kind, q.cost, q.currency) p)
	    SELECT w.warning FROM payonce.customer_limits(p_customer) l,
		LATERAL (SELECT sum(p.cost) AS added, min(p.name) FILTER (WHERE p.cost IS NULL) AS unpriced,
			bool_or(p.cost IS NULL) AS lacks_price
		      FROM new p WHERE payonce.budget_counts(l.budget, p.kind, p.provider,
			coalesce(p.currency, (l.budget).currency))) s,
		LATERAL (SELECT CASE (l.budget).per WHEN 'day' THEN 'daily'
			WHEN 'month' THEN 'monthly' ELSE 'total' END) t(period),
		LATERAL (SELECT format('by its estimate, this order exceeds what is left of the '
			'customer''s %s limit; what does not fit would wait', t.period)
		      -- The queue is priced only if it decides, since that takes far longer.
		      WHERE CASE WHEN (s.added > 0) IS NOT TRUE THEN false
			WHEN s.added > l.remaining THEN true
			ELSE s.added + (SELECT coalesce(sum(p.cost), 0) FROM queued p
			    WHERE payonce.budget_counts(l.budget, p.kind, p.provider,
				coalesce(p.currency, (l.budget).currency))) > greatest(l.remaining, 0) END
		    UNION ALL
		    SELECT format('%s has no price, so it may wait under the customer''s %s limit',
			coalesce('step ' || s.unpriced, 'this task'), t.period)
		      WHERE s.lacks_price) w(warning));
END $$;
