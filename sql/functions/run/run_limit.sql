-- run_limit.sql - what a named run has spent, and its limit.

-- As count_spend(), so that a limit need not add up all tasks of its run before
-- each purchase.  Rows are only appended here: ending tasks wait for no lock.
CREATE OR REPLACE FUNCTION payonce.count_run_spend() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
AS $$
DECLARE
	v_may_be_call	boolean := coalesce(NEW.dedupe_key LIKE 'payonce-run %', NEW.step IS NULL);
	v_may_be_row	boolean := (NEW.dedupe_key LIKE 'batch %' OR NEW.step IS NOT NULL) IS TRUE;
BEGIN
	IF NOT v_may_be_call AND NOT v_may_be_row THEN
		RETURN NULL;
	END IF;
	-- The sum is kept for every run, and for a batch that has a limit.
	IF v_may_be_call THEN
		PERFORM FROM payonce.job j
		  WHERE j.id = NEW.job_id AND j.dedupe_key LIKE 'payonce-run %';
	END IF;
	IF NOT FOUND THEN
		PERFORM FROM payonce.budget b WHERE b.name = payonce.batch_limit_name(NEW.job_id);
	END IF;
	IF NOT FOUND THEN
		RETURN NULL;
	END IF;
	INSERT INTO payonce.run_spend
	SELECT NEW.job_id, coalesce(c.currency, 'USD'), c.cost
	  FROM (VALUES (NEW.currency, CASE WHEN num_nonnulls(
		    NEW.submit_started_at, NEW.cost_actual) > 0
		THEN coalesce(NEW.cost_actual, NEW.cost_estimated) END),
	    (OLD.currency, CASE WHEN OLD.finished_at IS NOT NULL
		    AND num_nonnulls(OLD.submit_started_at, OLD.cost_actual) > 0
		THEN -coalesce(OLD.cost_actual, OLD.cost_estimated) END))
	    AS c(currency, cost)
	 WHERE c.cost <> 0;
	-- A run's rows are added up when its calls are admitted.
	IF FOUND AND v_may_be_row THEN
		PERFORM payonce.add_up_run_spend(NEW.job_id);
	END IF;
	RETURN NULL;
END $$;

CREATE OR REPLACE TRIGGER count_run_spend
    AFTER UPDATE OF finished_at, cost_actual, cost_estimated, currency
    ON payonce.generation_task FOR EACH ROW
    WHEN (NEW.job_id IS NOT NULL AND NEW.finished_at IS NOT NULL)
    EXECUTE FUNCTION payonce.count_run_spend();

CREATE OR REPLACE FUNCTION payonce.add_up_run_spend(p_job bigint) RETURNS void
LANGUAGE plpgsql
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
    SET enable_bitmapscan = off
AS $$
BEGIN
	IF (SELECT count(*) FROM payonce.run_spend s WHERE s.job_id = p_job) > 32
	    AND pg_try_advisory_xact_lock('payonce.run_spend'::regclass::oid::int,
	    hashint8(p_job)) THEN
		WITH old AS (DELETE FROM payonce.run_spend s
			WHERE s.job_id = p_job RETURNING s.*)
		INSERT INTO payonce.run_spend SELECT p_job, o.currency,
		    sum(o.spent) FROM old o GROUP BY o.currency;
	END IF;
END $$;

-- A run's limit is a budget of its job.  NULL removes it.
CREATE OR REPLACE FUNCTION payonce.run_limit(p_run text, p_amount numeric)
RETURNS void LANGUAGE plpgsql AS $$
DECLARE
	v_job	bigint := payonce.run_job(p_run);
	v_name	text := (SELECT format('run %s (job %s)', r.name, r.job_id)
		    FROM payonce.run r WHERE r.job_id = v_job);
	v_scope	payonce.budget;
BEGIN
	IF p_amount IS NOT DISTINCT FROM (SELECT b.hard FROM payonce.budget b
	    WHERE b.name = v_name) THEN
		RETURN;
	END IF;
	PERFORM payonce.lock_budgets();
	DELETE FROM payonce.alert a WHERE a.budget = v_name;
	DELETE FROM payonce.budget b WHERE b.name = v_name;
	INSERT INTO payonce.budget (name, hard, currency, per, job_id, by_host)
	SELECT v_name, p_amount, 'USD', 'ever', v_job, 'payonce run'
	 WHERE p_amount IS NOT NULL;
	v_scope.job_id := v_job;
	PERFORM payonce.wake_tasks('payonce run', v_scope);
	PERFORM set_config('synchronous_commit', NULL, true);
END $$;

-- The last tasks that a limit has refused for their amounts since an attempt began, newest first.
CREATE OR REPLACE FUNCTION payonce.run_blocked(p_job bigint, p_attempt text) RETURNS bigint[]
LANGUAGE plpgsql STABLE AS $$
BEGIN
	RETURN ARRAY(SELECT t.id FROM payonce.generation_task t, payonce.run_attempt a
	    WHERE t.job_id = p_job AND (a.attempt, a.job_id) = (p_attempt, p_job)
	      AND t.reason IN ('blocked_by_run_limit', 'blocked_by_budget', 'budget')
	      AND t.wait_amount IS NOT NULL AND (t.finished_at < a.began_at) IS NOT TRUE
	    ORDER BY t.id DESC LIMIT 100);
END $$;

-- If calls of an attempt were refused: the run_demand() of the last, and limit_report() for the
-- run's own limit and for that of the private instance which has refused them.  The advised room
-- is the limit again, at least a dollar, and twice the last refused call's price or reservation.
CREATE OR REPLACE FUNCTION payonce.run_limit_reports(p_job bigint, p_attempt text)
RETURNS jsonb LANGUAGE plpgsql STABLE AS $$
DECLARE
	t	payonce.generation_task;
BEGIN
	IF NOT EXISTS (SELECT FROM payonce.run_refusal f WHERE f.job_id = p_job
	    AND f.attempt = p_attempt AND f.code IN ('run_limit', 'budget_exceeded')) THEN
		RETURN NULL;
	END IF;
	SELECT * INTO t FROM payonce.generation_task g WHERE g.job_id = p_job
	   AND g.reason IN ('blocked_by_run_limit', 'blocked_by_budget', 'budget')
	 ORDER BY g.id DESC LIMIT 1;
	RETURN jsonb_build_object('demand', (SELECT payonce.run_demand(g) FROM payonce.generation_task g
		WHERE g.id = (payonce.run_blocked(p_job, p_attempt))[1]))
	    || (SELECT jsonb_object_agg(CASE WHEN b.job_id IS NULL THEN 'instance' ELSE 'run' END,
		payonce.limit_report(b.name, greatest(b.hard, 1, 2 * q.cost, 2 * t.wait_amount, q.cost
		    + payonce.output_tokens(t.input) * (s.basis->'rate_out')::numeric)))
	      FROM payonce.budget b, payonce.quote_basis(t.kind, t.model, p_job) s(basis),
		   payonce.quote(t.kind, t.input, t.model, s.basis) q
	     WHERE (b.by_host = 'payonce run' AND b.job_id = p_job)
		OR (b.by_host = 'payonce budget' AND (b.name = t.wait_budget OR EXISTS (
		    SELECT FROM payonce.alert a WHERE a.budget = b.name AND a.step = '100 %'
		       AND a.since = payonce.period_start(b.per)))));
END $$;

-- The limit and sums of a run or batch are purged with it.
CREATE OR REPLACE FUNCTION payonce.run_purged() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	DELETE FROM payonce.run_spend s WHERE s.job_id = OLD.id;
	DELETE FROM payonce.server_error e WHERE e.job_id = OLD.id;
	WITH gone AS (DELETE FROM payonce.budget b
		WHERE b.job_id = OLD.id AND b.by_host IN ('payonce run', 'payonce batch')
		RETURNING b.name)
	DELETE FROM payonce.alert a WHERE a.budget IN (TABLE gone);
	RETURN NULL;
END $$;

CREATE OR REPLACE TRIGGER run_purged AFTER DELETE ON payonce.job FOR EACH ROW
    WHEN (OLD.dedupe_key LIKE 'payonce-run %')
    EXECUTE FUNCTION payonce.run_purged();

CREATE OR REPLACE FUNCTION payonce.batch_limit_name(p_job bigint) RETURNS text
LANGUAGE sql IMMUTABLE RETURN 'max-spend (job ' || p_job::text || ')';
