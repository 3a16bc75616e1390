-- reserve.sql - admits marks under the budgets.

-- Serializes reservations and changes of budgets.
CREATE OR REPLACE FUNCTION payonce.lock_budgets() RETURNS void
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	PERFORM pg_advisory_xact_lock('payonce.budget'::regclass::oid::int, 0);
END $$;

CREATE OR REPLACE FUNCTION payonce.has_budget(p_task bigint) RETURNS boolean
LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	RETURN EXISTS (SELECT FROM payonce.generation_task t,
		payonce.budgets_of(payonce.task_head(t.id, t.kind, t.provider, NULL, NULL, NULL,
		    t.customer, t.job_id))
	     WHERE t.id = p_task);
END $$;

-- Defers one task, without holding its kind or its customer's other tasks.
CREATE OR REPLACE FUNCTION payonce.defer_for_budget(p_id bigint,
    b payonce.budget, p_cause text, p_until timestamptz, p_why text)
RETURNS void LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	UPDATE payonce.generation_task t
	   SET reason = 'budget', detail = p_why, due = false, turn = 0,
	       wait_budget = b.name, wait_cause = p_cause,
	       run_at = least(p_until, clock_timestamp() + interval '1 day')
	 WHERE t.id = (SELECT s.id FROM payonce.generation_task s
		WHERE s.id = p_id FOR NO KEY UPDATE SKIP LOCKED);
END $$;

-- The attempts of a budget that are in flight (is_out), or that may have cost more than
-- they reserved.  excess is that difference: the rest of a capped maximum, or of the
-- dearest bill for a guess.  Both amounts are 0 once the bill is known.  As with
-- price_of(), the planner puts this query into that of its caller.
CREATE OR REPLACE FUNCTION payonce.budget_attempts(b payonce.budget, p_customer text)
RETURNS TABLE (id bigint, is_out boolean, is_billed boolean, is_trial boolean,
    reserved numeric, excess numeric)
LANGUAGE sql STABLE AS $$
	SELECT t.id, t.status IN ('RUNNING', 'SUBMITTED'), t.cost_actual IS NOT NULL,
	    t.is_guess IS TRUE AND d.dearest IS NULL,
	    coalesce(CASE WHEN t.cost_actual IS NULL THEN t.cost_estimated END, 0),
	    CASE WHEN t.cost_actual IS NULL
		THEN greatest(c.excess, d.dearest - t.cost_estimated, 0) ELSE 0 END
	  FROM payonce.generation_task t
	 CROSS JOIN LATERAL (SELECT CASE WHEN t.is_guess
		THEN payonce.dearest_bill(t.provider, t.model, t.currency) END) d(dearest)
	  LEFT JOIN payonce.capped_reservation c ON c.task_id = t.id
	   AND c.attempt = t.attempt AND c.reserved = t.cost_estimated
	 WHERE (t.status IN ('RUNNING', 'SUBMITTED')
	    OR (t.status = 'OUTCOME_UNKNOWN' AND t.is_guess)
	    OR t.id = ANY (ARRAY(SELECT r.task_id FROM payonce.capped_reservation r)))
	   AND coalesce(t.currency, 'USD') = b.currency
	   AND (t.submit_started_at AT TIME ZONE 'UTC')::date
		>= payonce.period_start(b.per)
	   AND (b.kind IS NULL OR t.kind = b.kind)
	   AND payonce.in_budget_scope(b.by_host, b.per, t.kind)
	   AND (b.provider IS NULL OR t.provider = b.provider)
	   AND (b.job_id IS NULL OR t.job_id = b.job_id)
	   AND (b.customer IS NULL OR t.customer = p_customer)
$$;

-- What a budget has left.  spent includes parked attempts; flying is what the
-- attempts in flight (calls) can cost at most; unseen is what other attempts
-- of unknown cost may have cost beyond their reservations; trials are in flight
-- (guess.sql).
CREATE OR REPLACE FUNCTION payonce.budget_load(b payonce.budget, p_customer text,
    OUT spent numeric, OUT flying numeric, OUT calls int, OUT unseen numeric,
    OUT trials int)
LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
    SET plan_cache_mode = force_custom_plan
AS $$
BEGIN
	SELECT u.spent + u.reserved - f.reserved, f.reserved + f.excess, f.calls,
	    f.unseen, f.trials INTO spent, flying, calls, unseen, trials
	  FROM payonce.budget_used(b, p_customer) u, (
		SELECT coalesce(sum(a.reserved) FILTER (WHERE a.is_out), 0) AS reserved,
		    coalesce(sum(a.excess) FILTER (WHERE a.is_out), 0) AS excess,
		    count(*) FILTER (WHERE a.is_out AND NOT a.is_billed) AS calls,
		    coalesce(sum(a.excess) FILTER (WHERE NOT a.is_out), 0) AS unseen,
		    count(*) FILTER (WHERE a.is_out AND a.is_trial) AS trials
		  FROM payonce.budget_attempts(b, p_customer) a) f;
END $$;

-- The detail of a task that waits for reservations, by which it is found again.
CREATE OR REPLACE FUNCTION payonce.reserved_detail(b payonce.budget,
    p_customer text) RETURNS text
LANGUAGE plpgsql IMMUTABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	RETURN format('budget %s%s: what is left is reserved for requests in '
	    'flight', b.name, CASE WHEN b.customer IS NOT NULL
	    THEN ' of ' || p_customer END);
END $$;

-- Defers a task until resume_reserved() finds it.  The time is only a fallback,
-- for reservations that end outside write().  With p_is_full the queue behind it
-- waits too, instead of being claimed and refused task by task.  p_is_trial: it waits
-- for another trial (guess.sql).  p_is_held: what it waits for will not end soon
-- (holder.sql), so a call is refused instead.
CREATE OR REPLACE FUNCTION payonce.await_reserved(t payonce.generation_task,
    b payonce.budget, p_is_full boolean, p_is_trial boolean, p_is_held boolean)
RETURNS void
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
    SET plan_cache_mode = force_custom_plan
AS $$
BEGIN
	IF p_is_held AND EXISTS (SELECT FROM payonce.call c WHERE c.task_id = t.id) THEN
		PERFORM payonce.defer_for_budget(t.id, b, 'held',
		    clock_timestamp() + interval '1 minute',
		    format('budget %s%s has no room while other work holds its reservation',
			b.name, CASE WHEN b.customer IS NOT NULL THEN ' of ' || t.customer END));
		RETURN;
	END IF;
	UPDATE payonce.generation_task u
	   SET reason = 'reserved', due = false, wait_budget = b.name,
	       wait_cause = CASE WHEN p_is_held THEN 'held' WHEN p_is_trial THEN 'trial'
		ELSE 'limit' END,
	       detail = CASE WHEN p_is_trial THEN payonce.trial_detail(b, t.customer)
		ELSE payonce.reserved_detail(b, t.customer) END,
	       run_at = clock_timestamp() + least(interval '1 minute', CASE u.id
		WHEN t.id THEN interval '2 seconds' + (now() - t.created_at) / 4
		END)
	 WHERE u.id = ANY (ARRAY(
		SELECT s.id FROM payonce.generation_task s
		 WHERE s.id = t.id OR (p_is_full
		   AND s.kind = t.kind AND s.status = 'PENDING' AND s.due
		   AND (NOT p_is_trial OR coalesce(s.model, t.model) IS NOT DISTINCT FROM t.model)
		   -- Each call must get its own refusal.
		   AND NOT (p_is_held AND EXISTS (SELECT FROM payonce.call c WHERE c.task_id = s.id))
		   AND (b.customer IS NULL
		    OR (coalesce(s.customer, '') = t.customer AND s.turn > 0))
		   AND (b.job_id IS NULL OR s.job_id = t.job_id))
		   FOR NO KEY UPDATE SKIP LOCKED));
END $$;

-- Of the tasks that wait with this detail, the first p_count of each kind try again.
CREATE OR REPLACE FUNCTION payonce.resume_waiting(p_detail text, p_count bigint)
RETURNS void LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
DECLARE
	v_key	int := hashtext(p_detail);
	v_kind	text := '';
BEGIN
	LOOP
		SELECT s.kind INTO v_kind FROM payonce.generation_task s
		 WHERE s.reason = 'reserved' AND NOT s.due AND s.finished_at IS NULL
		   AND hashtext(s.detail) = v_key AND s.kind > v_kind
		 ORDER BY s.kind LIMIT 1;
		EXIT WHEN NOT FOUND;
		UPDATE payonce.generation_task u SET due = true, run_at = clock_timestamp()
		 WHERE u.id = ANY (ARRAY(SELECT s.id FROM payonce.generation_task s
			 WHERE s.reason = 'reserved' AND NOT s.due AND s.finished_at IS NULL
			   AND hashtext(s.detail) = v_key AND s.kind = v_kind
			 ORDER BY s.priority, s.id LIMIT p_count
			   FOR NO KEY UPDATE SKIP LOCKED));
		PERFORM pg_notify('payonce_new', v_kind);
	END LOOP;
END $$;

-- Called by write() with the tasks that it has seen.  Each that has settled, or
-- got its reservation, lets the next one of each kind try.
CREATE OR REPLACE FUNCTION payonce.resume_reserved(p_ids bigint[]) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
DECLARE
	v	record;
	l	record;
BEGIN
	IF NOT EXISTS (SELECT FROM payonce.generation_task t
	    WHERE t.reason = 'reserved' AND NOT t.due AND t.finished_at IS NULL)
	THEN
		RETURN;
	END IF;
	FOR v IN SELECT b AS budget, count(*) AS tasks, CASE WHEN b.customer
		    IS NOT NULL THEN t.customer END AS customer
		  FROM payonce.generation_task t,
		       payonce.budgets_of(payonce.task_head(t.id, t.kind,
			t.provider, NULL, NULL, NULL, t.customer, t.job_id)) b
		 WHERE t.id = ANY (p_ids) AND b.hard IS NOT NULL
		   AND t.reason IS DISTINCT FROM 'reserved'
		   -- A refused carrier has freed nothing.  If it woke its own rows,
		   -- they would be uploaded and refused without end.
		   AND NOT payonce.is_carrier(t.provider)
		 GROUP BY 1, 3
	LOOP
		l := payonce.budget_load(v.budget, v.customer);
		CONTINUE WHEN l.calls > 0 AND l.spent < (v.budget).hard
		    AND l.spent + l.flying >= (v.budget).hard;
		PERFORM payonce.resume_waiting(payonce.reserved_detail(v.budget, v.customer),
		    v.tasks);
		IF l.trials = 0 THEN
			PERFORM payonce.resume_waiting(payonce.trial_detail(v.budget, v.customer),
			    v.tasks);
		END IF;
	END LOOP;
END $$;

-- Vendor batches hold their reservations for hours, and each try of a row that waits
-- for them costs an upload.  So resume_after() wakes it, and the fallback is late.
CREATE OR REPLACE FUNCTION payonce.await_vendor_batches(p_kind text) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	UPDATE payonce.generation_task u SET run_at = clock_timestamp() + interval '10 minutes'
	 WHERE u.id = ANY (ARRAY(SELECT s.id FROM payonce.generation_task s
		WHERE s.reason = 'reserved' AND NOT s.due AND s.finished_at IS NULL
		  AND s.kind = p_kind AND s.files_host = payonce.batch_owner()
		  AND s.run_at < clock_timestamp() + interval '2 minutes'
		  FOR NO KEY UPDATE SKIP LOCKED));
END $$;

-- The vendor batch of these rows has ended: all that wait for their budgets try again.
CREATE OR REPLACE FUNCTION payonce.resume_after(p_ids bigint[]) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	IF NOT EXISTS (SELECT FROM payonce.generation_task t
	    WHERE t.reason = 'reserved' AND NOT t.due AND t.finished_at IS NULL) THEN
		RETURN;
	END IF;
	UPDATE payonce.generation_task u SET due = true, run_at = clock_timestamp()
	 WHERE u.id = ANY (ARRAY(SELECT s.id FROM payonce.generation_task s
		WHERE s.reason = 'reserved' AND NOT s.due AND s.finished_at IS NULL
		  AND hashtext(s.detail) = ANY (ARRAY(
			SELECT hashtext(payonce.reserved_detail(b, t.customer))
			  FROM (SELECT DISTINCT g.kind, g.provider, g.customer, g.job_id
				FROM payonce.generation_task g WHERE g.id = ANY (p_ids)) t,
			       payonce.budgets_of(payonce.task_head(NULL, t.kind, t.provider,
				NULL, NULL, NULL, t.customer, t.job_id)) b))
		  FOR NO KEY UPDATE SKIP LOCKED));
END $$;

-- Whether a task fits a hard limit; if not, it is made to wait.  p_need is the
-- least that it must reserve.  p_usual is the cost of an ordinary task of its
-- kind: one oversized request must not stop those.
CREATE OR REPLACE FUNCTION payonce.fits_budget(p_host text,
    t payonce.generation_task, b payonce.budget, p_spent numeric,
    p_flying numeric, p_unseen numeric, p_need numeric, p_usual numeric)
RETURNS boolean
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
DECLARE
	v_customer text := CASE WHEN b.customer IS NOT NULL THEN t.customer END;
BEGIN
	IF p_spent + p_flying + p_unseen + p_need <= b.hard THEN
		RETURN true;
	END IF;
	UPDATE payonce.generation_task u SET wait_amount = p_need
	 WHERE u.id = (SELECT s.id FROM payonce.generation_task s
		WHERE s.id = t.id AND s.wait_amount IS DISTINCT FROM p_need
		  FOR NO KEY UPDATE SKIP LOCKED);
	IF p_spent + p_unseen + p_need <= b.hard THEN
		PERFORM payonce.await_reserved(t, b,
		    p_spent + p_flying + p_usual >= b.hard, false,
		    p_spent + p_unseen + p_need + coalesce(sum(h.amount), 0) > b.hard)
		   FROM payonce.budget_holders(b, t.customer, t.job_id) h;
	ELSIF p_spent + p_usual <= b.hard AND p_spent < b.hard THEN
		PERFORM payonce.defer_for_budget(t.id, b, 'limit', CASE
		    WHEN u.spent + p_need > b.hard THEN payonce.period_end(b.per)
		    -- Parked tasks are in the way: back off with the task's age.
		    ELSE clock_timestamp() + least(interval '1 minute',
			interval '1 second' + (now() - t.created_at) / 4) END,
		    format('budget %s%s: %s of %s %s are used, and this request '
			'needs %s', b.name, ' of ' || v_customer,
			payonce.rounded(least(p_spent + p_unseen, b.hard)),
			payonce.amount(b.hard), b.currency,
			payonce.rounded(p_need)))
		   FROM payonce.budget_used(b, t.customer) u;
	ELSE
		PERFORM payonce.alert_budget(b, v_customer, p_spent, true);
		PERFORM payonce.wait_for_budget(p_host, t, b, p_spent, p_usual,
		    b.currency);
	END IF;
	RETURN false;
END $$;

-- The estimate of the task's budgets for a request without a price.  That of a
-- "customer:*" budget also holds where a customer's own limit replaces it.
CREATE OR REPLACE FUNCTION payonce.fallback_estimate(t payonce.generation_task)
RETURNS TABLE (estimate numeric, currency text)
LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	RETURN QUERY
	SELECT b.estimate, b.currency FROM payonce.budgets_matching(t) b
	 WHERE b.estimate IS NOT NULL AND NOT payonce.is_unlisted(t.provider)
	 ORDER BY b.estimate DESC, b.name LIMIT 1;
END $$;

-- Admits the marks among these changes, in their order.  The caller has checked the
-- tokens and locked the rows.  refused: the marks that do not fit.
-- reserved: {task: [amount, currency, is_guess]} for those that a hard limit admits.
--
-- A request that states no bound has a maximum (most) above its bound.  It is
-- admitted if the bound fits, and reserves the maximum or all that is left.
-- Later requests count it at its maximum, so only the last can pass the limit.
--
-- A change with a guess and a caveat has a guessed bound (guess.sql).  Without the
-- caveat, its bound is the model's documented maximum.  Where the kind or a budget has an
-- estimate, the guess is an ordinary approximate bound in both cases.
--
-- A run's --estimate covers all of its models, so it says little about any one.  It only
-- raises the reservation, and ends the wait for a bill that will not come.
CREATE OR REPLACE FUNCTION payonce.reserve(p_host text, p_changes payonce.change[],
    OUT refused bigint[], OUT reserved jsonb)
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
DECLARE
	m		payonce.change;
	l		record;
	t		payonce.generation_task;
	b		payonce.budget;
	v_budgets	payonce.budget[];
	v_need		numeric;
	v_most		numeric;
	v_cost		numeric;	-- what it reserves
	v_average	numeric;
	v_usual		numeric;
	v_is_guess	boolean;
	v_dearest	numeric;
	v_stated	numeric;	-- a run's --estimate
	v_money		text;
	v_customer	text;
	v_key		text;
	v_loads		jsonb;		-- by budget and customer
BEGIN
	refused := '{}';
	reserved := '{}';
	<<marks>>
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
			CONTINUE WHEN NOT EXISTS (
			    SELECT FROM payonce.budgets_of(t));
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

		v_is_guess := false;
		v_dearest := NULL;
		IF m.guess IS NOT NULL OR m.bound IS NULL THEN
			IF m.cost IS NULL
			    AND NOT EXISTS (SELECT FROM payonce.fallback_estimate(t)) THEN
				v_is_guess := m.caveat IS NOT NULL OR m.bound IS NULL;
			ELSIF m.guess IS NOT NULL THEN
				m.bound := m.guess;
				m.caveat := coalesce(m.caveat, 'the estimate counts instead '
				    'of the model''s maximum');
			END IF;
		END IF;
		SELECT p.price, p.currency INTO v_average, v_money
		  FROM payonce.price_of(t.kind, t.model) p
		 WHERE m.is_quoted IS NOT TRUE;
		IF v_money <> m.bound_in THEN
			v_average := NULL;
		END IF;
		v_money := coalesce(CASE WHEN m.is_quoted THEN m.currency END,
		    m.bound_in, v_money, m.currency, 'USD');
		v_usual := CASE WHEN coalesce(m.currency, 'USD') = v_money
		    THEN m.cost END;
		v_need := greatest(v_usual,
		    CASE WHEN m.bound_in = v_money THEN m.bound END,
		    CASE WHEN m.bound IS NULL OR (m.caveat IS NOT NULL
			AND m.most IS NULL) THEN v_average END);
		v_stated := CASE WHEN t.job_id IS NOT NULL AND v_money = 'USD'
		    AND m.is_quoted IS NOT TRUE THEN payonce.run_estimate(t.id) END;
		IF v_is_guess AND coalesce(v_need, v_stated) IS NOT NULL THEN
			-- Without a bound, v_need is the average of the model's bills.
			v_dearest := greatest(payonce.dearest_bill(t.provider, t.model, v_money),
			    CASE WHEN m.bound IS NULL THEN v_need END);
			v_need := greatest(v_need, CASE WHEN m.most IS NULL THEN v_dearest END);
			-- A request with a maximum is an ordinary open one after the first bill.
			v_is_guess := m.most IS NULL OR v_dearest IS NULL;
			IF v_dearest IS NULL
			    AND (m.is_never_billed IS TRUE OR payonce.came_unbilled(t)) THEN
				v_is_guess := v_stated IS NULL;
				m.caveat := payonce.unbilled_caveat();
			END IF;
		END IF;
		v_need := greatest(v_need, v_stated);
		IF v_need IS NULL THEN
			SELECT f.estimate, coalesce(f.currency, v_money)
			  INTO v_need, v_money FROM (SELECT) one
			  LEFT JOIN payonce.fallback_estimate(t) f ON true;
		END IF;
		IF v_need IS NULL OR NOT EXISTS (SELECT FROM unnest(v_budgets) o
		    WHERE o.currency = v_money) THEN
			CONTINUE WHEN payonce.run_is_exempt(t.id);
		END IF;
		v_most := greatest(v_need, v_dearest,
		    CASE WHEN m.bound_in = v_money THEN m.most END,
		    CASE WHEN m.caveat IS NOT NULL THEN v_average END);
		v_cost := v_most;
		v_usual := CASE WHEN m.bound IS NULL THEN v_need
		    ELSE least(v_need, coalesce(greatest(v_usual, v_average), 0))
		    END;

		FOREACH b IN ARRAY v_budgets LOOP
			IF b.hard IS NOT NULL AND v_need IS NULL THEN
				PERFORM payonce.defer_for_budget(t.id, b, 'no_price',
				    clock_timestamp() + interval '1 minute',
				    format('budget %s cannot count this request'
				    '%s; give the budget or kind %s an estimate '
				    '(with --real-money: --estimate USD)',
				    b.name, ': ' || m.caveat, t.kind));
			ELSIF b.currency <> v_money THEN
				-- A limit must not be bypassed in another currency.
				CONTINUE WHEN b.hard IS NULL OR v_need = 0
				    OR EXISTS (SELECT FROM unnest(v_budgets) o
				    WHERE o.hard IS NOT NULL
				      AND o.currency = v_money
				      AND (o.kind, o.provider, o.job_id,
					o.customer IS NULL) IS NOT DISTINCT FROM
					(b.kind, b.provider, b.job_id,
					b.customer IS NULL));
				PERFORM payonce.wait_for_budget(p_host, t, b,
				    NULL, v_need, v_money);
			ELSE
				v_key := ROW(b.name, CASE WHEN b.customer
				    IS NOT NULL THEN t.customer END)::text;
				IF NOT v_loads ? v_key THEN
					v_loads := v_loads || jsonb_build_object(
					    v_key, payonce.budget_load(b,
					    t.customer));
				END IF;
				CONTINUE WHEN b.hard IS NULL;
				SELECT * INTO l FROM jsonb_to_record(v_loads->v_key)
				    AS r(spent numeric, flying numeric,
				    unseen numeric, trials int);
				v_cost := least(v_cost,
				    b.hard - l.spent - l.flying);
				IF payonce.fits_budget(p_host, t, b, l.spent, l.flying,
				    CASE WHEN v_most > v_need OR v_is_guess
				    THEN l.unseen ELSE 0 END, v_need, v_usual) THEN
					CONTINUE WHEN NOT v_is_guess OR v_dearest IS NOT NULL;
					CONTINUE WHEN payonce.admits_trial(t, b, l.trials);
				END IF;
			END IF;
			refused := refused || t.id;
			CONTINUE marks;
		END LOOP;

		FOREACH b IN ARRAY v_budgets LOOP
			CONTINUE WHEN b.currency <> v_money;
			v_customer := CASE WHEN b.customer IS NOT NULL
			    THEN t.customer END;
			v_key := ROW(b.name, v_customer)::text;
			SELECT r.spent, r.unseen, r.calls + 1 AS calls,
			    r.trials + (v_is_guess AND v_dearest IS NULL)::int AS trials,
			    r.flying + coalesce(CASE WHEN b.hard IS NULL
			    THEN v_usual ELSE v_most END, 0) AS flying
			  INTO l FROM jsonb_to_record(v_loads->v_key) AS r(
			    spent numeric, flying numeric, calls int,
			    unseen numeric, trials int);
			v_loads := v_loads || jsonb_build_object(v_key, l);
			-- Maxima are seldom billed, so they raise no alert.
			PERFORM payonce.alert_budget(b, v_customer, l.spent
			    + least(l.flying, l.calls * v_need), false);
			IF b.hard IS NOT NULL THEN
				reserved := reserved || jsonb_build_object(t.id,
				    jsonb_build_array(v_cost, v_money, v_is_guess));
			END IF;
		END LOOP;
		IF v_cost < v_most THEN
			INSERT INTO payonce.capped_reservation
			VALUES (t.id, t.attempt, v_cost, v_most - v_cost)
			ON CONFLICT (task_id) DO UPDATE
			   SET attempt = EXCLUDED.attempt,
			       reserved = EXCLUDED.reserved,
			       excess = EXCLUDED.excess;
		END IF;
		IF m.caveat IS NOT NULL AND reserved ? t.id::text THEN
			INSERT INTO payonce.bound_caveat AS c
			VALUES (t.kind, m.caveat, payonce.period_start('day'),
			    t.id)
			ON CONFLICT (kind, caveat) DO UPDATE
			   SET day = EXCLUDED.day, task_id = EXCLUDED.task_id
			 -- budget_note names the latest trial.
			 WHERE c.day < EXCLUDED.day OR (v_is_guess AND v_dearest IS NULL);
		END IF;
	END LOOP;
END $$;
