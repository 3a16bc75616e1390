-- resend.sql - the operator's standing decision, unknown { }.
--
-- It is that operator's resolve(), limited per task and per day.  A queued task
-- is requeued when it parks, or else when its kind is released or at a
-- heartbeat.  A gateway call is requeued only for a caller who waits for it.

-- Whether an attempt that ended for this reason can no longer get a response.
CREATE OR REPLACE FUNCTION payonce.request_is_over(p_reason text) RETURNS boolean
LANGUAGE plpgsql IMMUTABLE AS $$
BEGIN
	RETURN p_reason ~ '^(http_|(no_answer|broken_answer|stream_incomplete)$)';
END $$;

CREATE OR REPLACE FUNCTION payonce.resend_count(p_task bigint) RETURNS bigint
LANGUAGE plpgsql STABLE AS $$
BEGIN
	RETURN (SELECT count(*) FROM payonce.past_attempt p
	    WHERE p.task_id = p_task AND p.resend_scope IS NOT NULL);
END $$;

-- Whether this is a gateway call whose result only its connection can receive.
CREATE OR REPLACE FUNCTION payonce.needs_caller(p_task bigint) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
BEGIN
	RETURN EXISTS (SELECT FROM payonce.call c WHERE c.task_id = p_task
	    AND c.is_detached IS NOT TRUE);
END $$;

-- Whether a parked task has nothing left that could be asked for or kept.  A person who
-- has entered an id, even a wrong one, has seen the request at the provider.
CREATE OR REPLACE FUNCTION payonce.may_resend(t payonce.generation_task)
RETURNS boolean LANGUAGE plpgsql STABLE AS $$
BEGIN
	RETURN num_nonnulls(t.remote_request_id, t.result, t.cancel_requested_at,
	    t.purged_at) = 0 AND (t.reason IN ('id_not_found', 'taken_back')) IS NOT TRUE
	    AND payonce.candidates(t.id) IS NULL;
END $$;

-- The amount by which a decision judges a task: the bound that its request states,
-- or else its estimate.  Under a limit, cost_estimated is a reservation and not a
-- price.  A request to an unlisted path has none.
CREATE OR REPLACE FUNCTION payonce.resend_price(t payonce.generation_task,
    OUT cost numeric, OUT currency text)
LANGUAGE plpgsql AS $$
BEGIN
	SELECT p.cost, coalesce(p.currency, 'USD') INTO cost, currency FROM (
		-- Without a limit on the output, the bound covers only the input.
		SELECT t.cost_bound, t.currency, CASE WHEN payonce.output_limit(
		    coalesce(t.sent_input, t.input)) IS NULL THEN 3 ELSE -1 END
		UNION ALL
		SELECT t.cost_estimated, t.currency, CASE WHEN t.status = 'FAILED'
		    OR EXISTS (SELECT FROM payonce.budgets_of(t) b
			WHERE b.hard IS NOT NULL) THEN 2 ELSE 0 END
		UNION ALL
		SELECT e.cost, e.currency, 1 FROM payonce.base_estimate(t.kind,
		    coalesce(t.sent_input, t.input), t.model) e)
		AS p(cost, currency, rank)
	 WHERE p.rank < 3 AND NOT payonce.is_unlisted(t.provider)
	 ORDER BY p.cost IS NULL, p.rank LIMIT 1;
	-- Amounts that lack a fee are in no average, but they are a lower bound.
	IF cost IS NOT NULL AND t.cost_source IS DISTINCT FROM 'firm' AND EXISTS (
	    SELECT FROM payonce.missing_fee f
	     WHERE f.provider = t.provider AND hashtext(f.model) = hashtext(coalesce(t.model, '')))
	THEN
		cost := greatest(cost, (SELECT round(avg(coalesce(o.cost_actual, o.cost_partial)), 9)
		    FROM unnest(payonce.quote_sample(t.kind, t.model, t.job_id)) s(id)
		    JOIN payonce.generation_task o USING (id)
		   WHERE coalesce(o.currency, 'USD') = resend_price.currency
		  HAVING bool_or(o.cost_actual IS NULL)));
	END IF;
END $$;

-- The same by what the task is expected to cost: the mean of its job's latest bills for
-- that model, scaled up if its input is longer than theirs.  Without a bill it is the
-- estimate for an ordinary task.
CREATE OR REPLACE FUNCTION payonce.expected_price(t payonce.generation_task,
    OUT cost numeric, OUT currency text)
LANGUAGE plpgsql AS $$
DECLARE
	v_size	numeric := length(t.input::text);
	v_mean	numeric;
	v_is_whole boolean;
BEGIN
	SELECT p.cost, p.currency INTO cost, currency FROM payonce.resend_price(t) p;
	SELECT avg(b.cost) * greatest(1, v_size / avg(b.size)), bool_and(b.is_whole)
	  INTO v_mean, v_is_whole
	  FROM (SELECT coalesce(g.cost_actual, g.cost_partial) AS cost,
		    g.cost_actual IS NOT NULL AS is_whole, length(g.input::text) AS size
		  FROM (SELECT o.cost_actual, o.cost_partial, o.input FROM payonce.generation_task o
			 WHERE o.job_id = t.job_id AND o.status = 'SUCCEEDED'
			   AND o.kind = t.kind AND o.model IS NOT DISTINCT FROM t.model
			   AND coalesce(o.cost_actual, o.cost_partial) > 0 AND o.purged_at IS NULL
			   AND coalesce(o.currency, 'USD') = coalesce(expected_price.currency, 'USD')
			 ORDER BY o.id DESC LIMIT 20) g) b;
	IF v_mean IS NOT NULL AND NOT payonce.is_unlisted(t.provider) THEN
		SELECT least(round(v_mean, 9), CASE WHEN payonce.output_limit(t.input) IS NOT NULL
		    AND (v_is_whole OR t.cost_source = 'firm')
		    THEN t.cost_bound END), coalesce(currency, 'USD') INTO cost, currency;
	ELSIF cost = t.cost_bound THEN
		-- The estimate assumes a usual answer, where the bound has the longest.
		cost := least(cost, (SELECT e.cost FROM payonce.base_estimate(t.kind,
		    payonce.without_labels(t.input, '{max_tokens,max_completion_tokens,'
			'max_output_tokens,generationConfig.maxOutputTokens}'), t.model) e
		    WHERE e.currency = expected_price.currency));
	END IF;
END $$;

CREATE OR REPLACE FUNCTION payonce.decision_price(t payonce.generation_task,
    p_is_expected boolean, OUT cost numeric, OUT currency text)
LANGUAGE plpgsql AS $$
BEGIN
	-- What the lost attempt cost says nothing about another model.
	IF EXISTS (SELECT FROM payonce.kind k
	    WHERE k.kind = t.kind AND payonce.would_move(t, k.provider, k.model)) THEN
		SELECT e.cost, coalesce(e.currency, 'USD') INTO cost, currency
		  FROM payonce.base_estimate(t.kind, t.input, NULL) e;
		RETURN;
	END IF;
	IF p_is_expected THEN
		SELECT * INTO cost, currency FROM payonce.expected_price(t);
	ELSE
		SELECT * INTO cost, currency FROM payonce.resend_price(t);
	END IF;
	IF cost IS NOT NULL AND t.cost_source IN ('quote', 'firm') AND t.expected_currency = currency THEN
		cost := greatest(cost, payonce.corrected(t.cost_announced,
		    payonce.bill_ratio(t.tariff, payonce.bill_owners(t.job_id, t.customer),
			t.cost_announced)));
	END IF;
END $$;

-- What the decision with this scope has bought again since then.
CREATE OR REPLACE FUNCTION payonce.resend_sum(p_scope text, p_since timestamptz)
RETURNS numeric LANGUAGE plpgsql AS $$
BEGIN
	RETURN (SELECT coalesce(sum(p.resend_cost), 0) FROM payonce.past_attempt p
	    WHERE p.resend_scope = p_scope AND p.superseded_at >= p_since);
END $$;

-- Whether the decision waits for this task's look-up.  Nobody waits for a single row
-- of a batch, so the remembered decision has no reason to skip that free step.
CREATE OR REPLACE FUNCTION payonce.looks_up_first(t payonce.generation_task)
RETURNS boolean LANGUAGE plpgsql STABLE AS $$
BEGIN
	RETURN EXISTS (SELECT FROM payonce.kind k, payonce.batch_task b
	    WHERE k.kind = t.kind AND k.resend_is_expected AND b.task_id = t.id);
END $$;

-- What a requeue counts against per_day; NULL if the decision does not cover it.
CREATE OR REPLACE FUNCTION payonce.resend_cost(t payonce.generation_task)
RETURNS numeric LANGUAGE plpgsql AS $$
DECLARE
	k	payonce.kind;
BEGIN
	SELECT * INTO k FROM payonce.kind u WHERE u.kind = t.kind;
	-- A request that always fails must not use up the day's sum.
	IF k.resend_by IS NULL OR NOT payonce.may_resend(t)
	    OR payonce.resend_count(t.id) >= 3 THEN
		RETURN NULL;
	END IF;
	IF t.step IS NOT NULL AND payonce.is_replaced_step(t.id) THEN
		RETURN NULL;
	END IF;
	-- A cancel is not recorded on a batch's parked row.
	IF EXISTS (SELECT FROM payonce.erasure e WHERE e.task_id = t.id) THEN
		RETURN NULL;
	END IF;
	-- The row was removed from its sheet, or the provider may have its result.
	IF EXISTS (SELECT FROM payonce.batch_task b WHERE b.task_id = t.id AND b.line IS NULL)
	    OR (t.status = 'OUTCOME_UNKNOWN' AND payonce.looks_up_first(t)
	    AND payonce.parked_cause(t) IN ('match', 'other_key')) THEN
		RETURN NULL;
	END IF;
	RETURN (SELECT p.cost FROM payonce.decision_price(t, k.resend_is_expected) p
	    WHERE p.cost < k.resend_below
	      AND p.currency = CASE WHEN k.resend_is_shared THEN 'USD'
		ELSE coalesce(k.currency, 'USD') END
	      AND p.cost + payonce.resend_sum(CASE WHEN k.resend_is_shared THEN ''
		ELSE k.kind END, payonce.period_start('day')::timestamp
		AT TIME ZONE 'UTC') <= k.resend_per_day);
END $$;

-- Requeues a parked task in the name of whoever made the decision.
CREATE OR REPLACE FUNCTION payonce.requeue_decided(t payonce.generation_task,
    p_actor text, p_note text, p_cost numeric, p_scope text) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
	PERFORM payonce.resolve(t.id, 'requeue', p_actor, p_note, force => true);
	UPDATE payonce.past_attempt p
	   SET resend_cost = p_cost, resend_scope = p_scope
	 WHERE p.task_id = t.id AND p.attempt = t.attempt AND p.action = 'requeue';
END $$;

-- The bill of a repeated request is the best guess at what its lost attempts cost.
-- What is at risk is never lowered, since it may be a limit's reservation.
CREATE OR REPLACE FUNCTION payonce.correct_resends() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	IF NEW.status <> 'SUCCEEDED' OR NEW.cost_actual IS NULL THEN
		RETURN NULL;
	END IF;
	UPDATE payonce.past_attempt p
	   SET resend_cost = NEW.cost_actual,
	       cost_estimated = greatest(p.cost_estimated, NEW.cost_actual),
	       cost_uncorrected = CASE WHEN p.cost_uncorrected IS NOT NULL
		THEN greatest(p.cost_uncorrected, NEW.cost_actual) END,
	       cost_provisional = nullif(least(coalesce(p.cost_provisional, 0),
		greatest(p.cost_estimated - NEW.cost_actual, 0)), 0)
	 WHERE p.task_id = NEW.id AND p.resend_scope IS NOT NULL
	   AND coalesce(p.currency, 'USD') = coalesce(NEW.currency, 'USD');
	RETURN NULL;
END $$;

CREATE OR REPLACE TRIGGER correct_resends
    AFTER UPDATE OF cost_actual ON payonce.generation_task FOR EACH ROW
    WHEN (NEW.attempt > 1)
    EXECUTE FUNCTION payonce.correct_resends();

-- Whether the decision will requeue a parked task without a caller or an
-- operator, at the latest when its request has timed out, its callback is overdue
-- and a hold has ended.
CREATE OR REPLACE FUNCTION payonce.awaits_resend(p_task bigint) RETURNS boolean
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	RETURN EXISTS (SELECT FROM payonce.generation_task t
	    WHERE t.id = p_task AND t.status = 'OUTCOME_UNKNOWN'
	      AND payonce.resend_cost(t) IS NOT NULL
	      AND NOT payonce.is_stopped(t, (SELECT payonce.stopped_work()))
	      AND NOT payonce.needs_caller(t.id) AND NOT payonce.lacks_input(t.id)
	      AND payonce.silent_sender(t.id, t.attempt) IS NULL);
END $$;

-- Serializes the daily sums.  The wait is bounded: its callers hold task rows.
CREATE OR REPLACE FUNCTION payonce.lock_resends() RETURNS boolean
LANGUAGE plpgsql AS $$
BEGIN
	FOR i IN 1..20 LOOP
		IF pg_try_advisory_xact_lock(
		    'payonce.past_attempt'::regclass::oid::int, 0) THEN
			RETURN true;
		END IF;
		PERFORM pg_sleep(0.005);
	END LOOP;
	RETURN false;
END $$;

-- Requeues those of these tasks that are parked and covered.  For a task that
-- lacks its input that is a failure, after which its caller's retry is bought.
CREATE OR REPLACE FUNCTION payonce.resend(p_ids bigint[], p_has_caller boolean)
RETURNS void LANGUAGE plpgsql AS $$
DECLARE
	t	payonce.generation_task;
	k	payonce.kind;
	v_cost	numeric;
	v_count	bigint;
BEGIN
	FOR t IN SELECT g.* FROM payonce.generation_task g
		 WHERE g.id = ANY (p_ids) AND g.status = 'OUTCOME_UNKNOWN'
		   AND (g.send_until > clock_timestamp()) IS NOT TRUE
		   AND NOT EXISTS (SELECT FROM payonce.kind_hold h
			WHERE h.kind = g.kind
			  -- A step with a deadline waits for the outage in the queue, where it can expire.
			  AND (h.reason <> 'breaker' OR g.start_within_s IS NULL)
			  AND coalesce(h.until_at > now(), true))
		   AND CASE WHEN p_has_caller THEN payonce.resend_cost(g) IS NOT NULL
			AND payonce.silent_sender(g.id, g.attempt) IS NULL
			ELSE payonce.awaits_resend(g.id) END
		 ORDER BY g.id FOR NO KEY UPDATE SKIP LOCKED
	LOOP
		CONTINUE WHEN payonce.is_barred(t, payonce.barrier_floor());
		CONTINUE WHEN payonce.looks_up_first(t) AND payonce.is_rechecking(t.id);
		CONTINUE WHEN NOT p_has_caller AND payonce.callback_due_at(t) > clock_timestamp();
		EXIT WHEN NOT payonce.lock_resends();
		v_cost := payonce.resend_cost(t);
		CONTINUE WHEN v_cost IS NULL;
		v_count := payonce.resend_count(t.id);
		SELECT * INTO k FROM payonce.kind u WHERE u.kind = t.kind;
		PERFORM payonce.requeue_decided(t, k.resend_by,
		    format('decided beforehand: below %s, at most %s a day',
			k.resend_below, k.resend_per_day), v_cost,
		    CASE WHEN k.resend_is_shared THEN '' ELSE k.kind END);
		UPDATE payonce.generation_task g SET due = false,
		       run_at = g.run_at + v_count ^ 2 * interval '1 second'
		 WHERE g.id = t.id AND g.status = 'PENDING' AND v_count > 0;
	END LOOP;
END $$;

-- Prepares the changes of write().  A covered task whose request is over parks
-- instead of being looked up, unless its idempotency key makes a repeat free, or
-- looks_up_first() applies.
CREATE OR REPLACE FUNCTION payonce.park_for_resend(p_changes payonce.change[])
RETURNS payonce.change[] LANGUAGE plpgsql AS $$
DECLARE
	c	payonce.change;
BEGIN
	IF NOT EXISTS (SELECT FROM payonce.kind k WHERE k.resend_by IS NOT NULL) THEN
		RETURN p_changes;
	END IF;
	FOR i IN 1 .. cardinality(p_changes) LOOP
		c := p_changes[i];
		CONTINUE WHEN c.op NOT IN ('park', 'expire');
		INSERT INTO payonce.unannounced
		SELECT t.id, t.attempt, clock_timestamp() + interval '1 minute'
		  FROM payonce.generation_task t
		 WHERE t.id = c.id AND CASE WHEN t.status = 'RUNNING' AND (c.op = 'park'
			OR (payonce.request_is_over(c.reason) AND NOT payonce.looks_up_first(t)
			AND (t.idempotency_expires_at > now()) IS NOT TRUE))
			THEN payonce.resend_cost(t) IS NOT NULL END
		    ON CONFLICT (task_id, attempt) DO UPDATE SET due_at = excluded.due_at;
		CONTINUE WHEN NOT FOUND;
		c.op := 'park';
		p_changes[i] := c;
	END LOOP;
	RETURN p_changes;
END $$;

-- Applies the decision to all parked tasks, and announces those that it left.
CREATE OR REPLACE FUNCTION payonce.resend_lost() RETURNS void
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
DECLARE
	t	payonce.generation_task;
BEGIN
	PERFORM payonce.resend(ARRAY(SELECT g.id FROM payonce.kind k
	    JOIN payonce.generation_task g ON g.kind = k.kind
	    WHERE k.resend_by IS NOT NULL AND g.status = 'OUTCOME_UNKNOWN'), false);
	FOR t IN WITH due AS (
		DELETE FROM payonce.unannounced u
		 WHERE (u.task_id, u.attempt) IN (SELECT s.task_id, s.attempt
			FROM payonce.unannounced s WHERE s.due_at <= now()
			 -- The decision still waits for a callback.
			 AND (SELECT payonce.callback_due_at(g) > now()
				FROM payonce.generation_task g WHERE g.id = s.task_id) IS NOT TRUE
			FOR UPDATE SKIP LOCKED) RETURNING u.*)
		SELECT g.* FROM due d JOIN payonce.generation_task g
		    ON g.id = d.task_id AND g.attempt = d.attempt
		 WHERE g.status = 'OUTCOME_UNKNOWN'
	LOOP
		PERFORM pg_notify('payonce_done', t.id::text);
		PERFORM payonce.emit_task(t);
	END LOOP;
END $$;

-- The callers of these calls have received nothing, and their tasks are parked.
-- Returns those that are covered but must come back after an outage.
CREATE OR REPLACE FUNCTION payonce.call_resend(p_gateway int, p_calls bigint[])
RETURNS TABLE (call_id bigint) LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	-- call_advance() has let go of them
	UPDATE payonce.call c SET gateway = p_gateway
	 WHERE c.id = ANY (p_calls) AND c.gateway IS NULL;
	PERFORM payonce.resend(ARRAY(SELECT c.task_id FROM payonce.call c
	    WHERE c.id = ANY (p_calls)), true);
	RETURN QUERY SELECT c.id FROM payonce.call c
	  JOIN payonce.generation_task t ON t.id = c.task_id
	 WHERE c.id = ANY (p_calls) AND t.status = 'OUTCOME_UNKNOWN'
	   AND payonce.request_is_over(t.reason)
	   AND NOT EXISTS (SELECT FROM payonce.kind_hold h WHERE h.kind = t.kind
		AND h.reason NOT IN ('breaker', 'account'))
	   AND payonce.resend_cost(t) IS NOT NULL;
END $$;
