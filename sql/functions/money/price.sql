-- price.sql - price estimates.

-- The two values of based_on that programs compare.
CREATE OR REPLACE FUNCTION payonce.based_on_list() RETURNS text
LANGUAGE sql IMMUTABLE AS $$
	SELECT 'the price list'::text
$$;

CREATE OR REPLACE FUNCTION payonce.based_on_conf() RETURNS text
LANGUAGE sql IMMUTABLE AS $$
	SELECT 'payonce.conf'::text
$$;

-- What a task most likely costs.  This is the only order among the sources:
--   1. p_firm, what the list's formula gives for its input, unless the kind has
--      an estimate;
--   2. the average of recent bills, in the currency that most were billed in;
--   3. the kind's estimate;
--   4. p_guess, any other amount from the list.  It is evaluated only if needed.
-- No row: unknown.  Without the last two arguments: an ordinary task of the kind.
-- write() asks for each mark.  So this has neither SECURITY DEFINER nor SET, and
-- the planner puts the query into that of its caller, who has the rights.  It is
-- PARALLEL UNSAFE, so the branches of UNION ALL run in their order.
CREATE OR REPLACE FUNCTION payonce.price_of(p_kind text, p_model text,
    p_firm numeric DEFAULT NULL, p_guess numeric DEFAULT NULL)
RETURNS TABLE (price numeric, currency text, based_on text)
LANGUAGE sql STABLE PARALLEL UNSAFE AS $$
	SELECT p_firm, 'USD', payonce.based_on_list()
	 WHERE p_firm > 0 AND NOT EXISTS (SELECT FROM payonce.kind k
		WHERE k.kind = p_kind AND k.estimate IS NOT NULL)
	UNION ALL
	(SELECT p.price, p.currency, format('%s bills', p.tasks)
	   FROM payonce.price p
	  WHERE p.kind = p_kind AND p.model = coalesce(p_model,
		(SELECT k.model FROM payonce.kind k WHERE k.kind = p_kind), '')
	  ORDER BY p.tasks DESC)
	UNION ALL
	SELECT k.estimate, coalesce(k.currency, 'USD'), payonce.based_on_conf()
	  FROM payonce.kind k
	 WHERE k.kind = p_kind AND k.estimate IS NOT NULL
	UNION ALL
	SELECT l.cost, 'USD', payonce.based_on_list()
	  FROM (SELECT p_guess OFFSET 0) l(cost) WHERE l.cost > 0
	LIMIT 1
$$;

-- The --estimate for a task, in USD, or NULL.  It is that of the latest run attempt that
-- has asked for the task.  An unlisted path has only --price.
CREATE OR REPLACE FUNCTION payonce.run_estimate(p_task bigint) RETURNS numeric
LANGUAGE plpgsql STABLE
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
AS $$
BEGIN
	RETURN (SELECT a.estimate FROM payonce.generation_task t
	    JOIN payonce.run_call c ON (c.job_id, c.print, c.n) = (t.job_id,
		payonce.run_print_of(t.dedupe_key), payonce.run_n_of(t.dedupe_key))
	    JOIN payonce.run_attempt a ON (a.attempt, a.job_id) = (c.attempt, c.job_id)
	   WHERE t.id = p_task AND NOT payonce.is_unlisted(t.provider)
	   ORDER BY a.began_at DESC LIMIT 1);
END $$;

-- price_of() for a task that has not been ordered.  Reservations, restores and standing
-- decisions use this; people are shown estimate().
CREATE OR REPLACE FUNCTION payonce.base_estimate(kind text, input jsonb DEFAULT NULL,
    model text DEFAULT NULL, OUT cost numeric, OUT currency text,
    OUT based_on text)
LANGUAGE plpgsql STABLE
    SET plan_cache_mode = force_generic_plan
AS $$
DECLARE
	v_listed	numeric;
	v_is_firm	boolean;
BEGIN
	model := coalesce($3, (payonce.own_model($1, NULL, $2)).model);
	-- The list is slow to search, and loses against the kind's estimate.
	SELECT l.cost, l.is_firm AND $2 IS NOT NULL INTO v_listed, v_is_firm
	  FROM payonce.kind k,
	       payonce.list_estimate(k.provider, coalesce($3, k.model), $2) l
	 WHERE k.kind = $1 AND k.estimate IS NULL;
	SELECT p.price, p.currency, p.based_on INTO cost, currency, based_on
	  FROM payonce.price_of($1, $3, CASE WHEN v_is_firm THEN v_listed END,
		v_listed) p;
END $$;

-- learn_prices() is part of add_up_spend(): averages of the last month, from
-- three bills on.  A provider that changes a price is believed after three of the
-- new ones: what was billed up to the last day that was a tenth away counts no
-- more.  A row of a vendor batch counts with its full price.
CREATE OR REPLACE FUNCTION payonce.learn_prices() RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
	WITH day AS (
		SELECT d.kind, coalesce(d.model, '') AS model,
		    coalesce(d.currency, 'USD') AS currency, d.day,
		    sum(d.spent - d.estimated) + coalesce(sum(d.discount), 0) AS paid,
		    sum(d.billed) AS tasks
		  FROM payonce.spend_day d
		 WHERE d.day > (now() AT TIME ZONE 'UTC')::date - 30
		   AND d.provider IS NOT NULL
		 GROUP BY 1, 2, 3, 4 HAVING sum(d.billed) > 0),
	clear AS (
		SELECT d.*, d.paid / d.tasks AS price,
		    first_value(d.paid / d.tasks) OVER (PARTITION BY d.kind,
			d.model, d.currency ORDER BY d.day DESC) AS latest
		  FROM day d WHERE d.tasks >= 3),
	old AS (
		SELECT c.kind, c.model, c.currency, max(c.day) AS day
		  FROM clear c WHERE abs(c.price - c.latest) > c.latest / 10
		 GROUP BY 1, 2, 3),
	seen AS (
		SELECT d.kind, d.model, d.currency,
		    round(sum(d.paid) / sum(d.tasks), 6) AS price,
		    sum(d.tasks) AS tasks, min(d.day) AS since,
		    count(o.day) > 0 AS is_new
		  FROM day d LEFT JOIN old o USING (kind, model, currency)
		 WHERE (d.day > o.day) IS NOT FALSE
		 GROUP BY 1, 2, 3 HAVING sum(d.tasks) >= 3),
	gone AS (
		DELETE FROM payonce.price p
		 WHERE NOT EXISTS (SELECT FROM seen s WHERE s.kind = p.kind
			AND s.model = p.model AND s.currency = p.currency))
	INSERT INTO payonce.price AS p (kind, model, currency, price, tasks,
	    since)
	SELECT s.kind, s.model, s.currency, s.price, s.tasks,
	    CASE WHEN s.is_new THEN s.since ELSE least(s.since, b.since) END
	  FROM seen s LEFT JOIN payonce.price b USING (kind, model, currency)
	ON CONFLICT (kind, model, currency) DO UPDATE
	   SET price = EXCLUDED.price, tasks = EXCLUDED.tasks,
	       since = EXCLUDED.since
	 WHERE (p.price, p.tasks, p.since) <> (EXCLUDED.price, EXCLUDED.tasks,
		EXCLUDED.since);
END $$;

-- What payonce.conf says of a task's price beside what was billed; drift in per
-- cent.  The estimate is for the model of the kind, not for others.
CREATE OR REPLACE VIEW payonce.catalog AS
SELECT m.kind, k.provider, nullif(m.model, '') AS model,
    coalesce(p.currency, k.currency, 'USD') AS currency, d.price AS documented,
    p.price AS billed, coalesce(p.tasks, 0) AS tasks,
    round(100 * (p.price / nullif(d.price, 0) - 1), 1) AS drift, p.since
  FROM (SELECT k.kind, coalesce(k.model, '') AS model
	  FROM payonce.kind k WHERE k.provider IS NOT NULL
	UNION SELECT p.kind, p.model FROM payonce.price p) m
  LEFT JOIN payonce.kind k ON k.kind = m.kind
  LEFT JOIN payonce.price p ON p.kind = m.kind AND p.model = m.model
  LEFT JOIN LATERAL (SELECT k.estimate AS price
	 WHERE m.model = coalesce(k.model, '')
	   AND coalesce(p.currency, k.currency) = k.currency) d ON true;
