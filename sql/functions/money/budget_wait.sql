-- budget_wait.sql - defers the tasks that do not fit a budget, and resumes them.
--
-- A refused task is deferred at once; its writer has locked it.  If the queue behind it
-- would be refused too, a deferral is recorded, and that queue follows in portions: a small
-- one under the budgets' lock, and the rest in tick().  No limit depends on this, since each
-- mark is checked.  wakeup.sql ends a wait early.
--
-- If the rest of a limit covers the average bill but not a request's bound, each task of the
-- queue is claimed and refused once, in its turn.

-- How many queued tasks a transaction may defer or wake while it holds the budgets' lock.
CREATE OR REPLACE FUNCTION payonce.locked_portion() RETURNS int
LANGUAGE sql IMMUTABLE RETURN 200;

-- Defers one task, without holding its kind or its customer's other tasks.
CREATE OR REPLACE FUNCTION payonce.defer_for_budget(p_id bigint,
    b payonce.budget, p_cause text, p_until timestamptz, p_why text)
RETURNS void LANGUAGE plpgsql AS $$
BEGIN
	UPDATE payonce.generation_task t
	   SET reason = 'budget', detail = p_why, due = false, turn = 0,
	       wait_budget = b.name, wait_cause = p_cause, deferred_at = clock_timestamp(),
	       run_at = least(p_until, clock_timestamp() + interval '1 day')
	 WHERE t.id = p_id;
END $$;

-- The queue behind this task, which has just been deferred, is to wait like it.
CREATE OR REPLACE FUNCTION payonce.request_deferral(p_id bigint) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
	INSERT INTO payonce.deferral (task_id, kind, detail, deferred_at)
	SELECT t.id, t.kind, t.detail, t.deferred_at FROM payonce.generation_task t
	 WHERE t.id = p_id AND NOT EXISTS (SELECT FROM payonce.deferral d
		WHERE d.kind = t.kind AND hashtext(d.detail) = hashtext(t.detail));
END $$;

-- Whether the queued task s was in the queue behind t.  The planner inlines this function.
CREATE OR REPLACE FUNCTION payonce.shares_refusal(s payonce.generation_task,
    t payonce.generation_task) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$
	SELECT (s.kind = t.kind AND s.status = 'PENDING'
	    -- A task that was ordered or woken since then gets its own try.
	    AND s.run_at <= t.deferred_at) IS TRUE
$$;

-- Names the tasks that wait for the same thing under budget b, so that they are found again.
-- p_what is 'reservations', 'margins' (of guesses) or 'trial'.
CREATE OR REPLACE FUNCTION payonce.wait_key(p_what text, b payonce.budget, p_customer text)
RETURNS text LANGUAGE plpgsql STABLE AS $$
BEGIN
	RETURN ROW(p_what, b.name, CASE WHEN b.customer IS NOT NULL THEN p_customer END)::text;
END $$;

-- Locks the first due tasks that budget b would refuse like t.  Each scope has its own
-- statement, so that no other customer's or job's queue is read.
--
-- A wait for a trial concerns one model.  One for margins concerns one customer's requests for
-- that model, since the limit still has room for smaller ones.
CREATE OR REPLACE FUNCTION payonce.lock_queue(t payonce.generation_task, b payonce.budget,
    p_limit int) RETURNS bigint[]
LANGUAGE plpgsql
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
    SET enable_bitmapscan = off SET enable_sort = off SET enable_incremental_sort = off
AS $$
DECLARE
	v_key		text := coalesce(CASE t.reason WHEN 'reserved' THEN t.wait_key END, '');
	v_is_margin	boolean := v_key = payonce.wait_key('margins', b, t.customer);
	v_is_by_model	boolean := v_is_margin OR v_key = payonce.wait_key('trial', b, t.customer);
	v_model		text := CASE WHEN v_is_by_model THEN t.model END;
	v_default	text := (SELECT k.model FROM payonce.kind k WHERE k.kind = t.kind);
BEGIN
	IF b.job_id IS NOT NULL THEN
		-- A wakeup that finds t must also find these, so they have t's customer.
		RETURN ARRAY(SELECT s.id FROM payonce.generation_task s
		    WHERE s.job_id = t.job_id AND s.finished_at IS NULL AND s.due >= true
		      AND s.customer IS NOT DISTINCT FROM t.customer AND payonce.shares_refusal(s, t)
		      AND (coalesce(s.model, v_default) = v_model) IS NOT FALSE
		    ORDER BY s.due LIMIT p_limit FOR NO KEY UPDATE SKIP LOCKED);
	ELSIF b.customer IS NOT NULL OR (v_is_margin AND t.customer IS NOT NULL) THEN
		-- With a plain equality for the customer, task_due would have this order too.
		RETURN ARRAY(SELECT s.id FROM payonce.generation_task s
		    WHERE s.kind = t.kind AND s.status = 'PENDING' AND s.due AND s.turn > 0
		      AND coalesce(s.customer, '') BETWEEN t.customer AND t.customer
		      AND payonce.shares_refusal(s, t)
		      AND (coalesce(s.model, v_default) = v_model) IS NOT FALSE
		    ORDER BY coalesce(s.customer, ''), s.files_host, s.priority, s.turn
		    LIMIT p_limit FOR NO KEY UPDATE SKIP LOCKED);
	END IF;
	RETURN ARRAY(SELECT s.id FROM payonce.generation_task s
	    WHERE s.kind = t.kind AND s.status = 'PENDING' AND s.due AND payonce.shares_refusal(s, t)
	      AND (coalesce(s.model, v_default) = v_model) IS NOT FALSE
	      AND (s.customer IS NULL OR NOT v_is_margin)
	    ORDER BY s.files_host, s.priority, s.turn, s.id
	    LIMIT p_limit FOR NO KEY UPDATE SKIP LOCKED);
END $$;

-- Makes at most p_limit tasks wait like the locked task t, and returns their number.
CREATE OR REPLACE FUNCTION payonce.defer_portion(t payonce.generation_task, p_limit int)
RETURNS int LANGUAGE plpgsql
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
    SET enable_hashjoin = off SET enable_mergejoin = off SET enable_bitmapscan = off
    SET enable_sort = off
AS $$
DECLARE
	b	payonce.budget := (SELECT o FROM payonce.budget o WHERE o.name = t.wait_budget);
	v_ids	bigint[] := '{}'::bigint[];
	v_count	int;
BEGIN
	IF b.name IS NULL THEN
		RETURN 0;
	END IF;
	-- Those that waited for reservations now wait for the limit itself.
	-- Only task_reserved has this order.
	IF t.reason = 'budget' THEN
		v_ids := ARRAY(SELECT s.id FROM payonce.generation_task s
		    WHERE s.reason = 'reserved' AND NOT s.due AND s.finished_at IS NULL
		      AND hashtext(s.wait_key) = ANY (ARRAY[
			hashtext(payonce.wait_key('reservations', b, t.customer)),
			hashtext(payonce.wait_key('margins', b, t.customer)),
			hashtext(payonce.wait_key('trial', b, t.customer))])
		      AND s.kind = t.kind
		    ORDER BY hashtext(s.wait_key) LIMIT p_limit FOR NO KEY UPDATE SKIP LOCKED);
	END IF;
	-- If t is still due, its kind is held, and the queue stays as it is.
	IF NOT t.due THEN
		v_ids := v_ids || payonce.lock_queue(t, b, p_limit - cardinality(v_ids));
	END IF;
	UPDATE payonce.generation_task u
	   SET reason = t.reason, detail = t.detail, due = false, wait_budget = t.wait_budget,
	       wait_cause = t.wait_cause, wait_key = t.wait_key, deferred_at = t.deferred_at,
	       run_at = CASE WHEN t.due THEN u.run_at
		WHEN t.reason = 'budget' THEN t.run_at
		WHEN u.files_host = payonce.batch_owner()
		THEN greatest(t.run_at, clock_timestamp() + interval '1 minute')
		ELSE clock_timestamp() + interval '1 minute' END,
	       turn = CASE WHEN t.reason = 'budget' AND NOT t.due THEN 0 ELSE u.turn END
	 WHERE u.id = ANY (v_ids)
	   -- Each call must get its own refusal.
	   AND (t.wait_cause <> 'held'
	    OR NOT EXISTS (SELECT FROM payonce.call c WHERE c.task_id = u.id OFFSET 0));
	GET DIAGNOSTICS v_count = ROW_COUNT;
	RETURN v_count;
END $$;

-- Defers at most p_limit tasks, for the newest deferrals first, and returns their number.
-- A deferral also ends if its task has moved on or is locked; the next refusal renews it.
CREATE OR REPLACE FUNCTION payonce.continue_deferrals(p_limit int) RETURNS int
LANGUAGE plpgsql
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
AS $$
DECLARE
	v_total	int := 0;
	d	payonce.deferral;
	t	payonce.generation_task;
BEGIN
	FOR d IN SELECT * FROM payonce.deferral o ORDER BY o.id DESC LIMIT p_limit
	    FOR UPDATE SKIP LOCKED
	LOOP
		-- This lock makes a concurrent wakeup outlast our commit.
		SELECT s.kind, s.model, s.customer, s.job_id, s.reason, s.detail, s.due, s.run_at,
		    s.wait_budget, s.wait_cause, s.wait_key, s.deferred_at
		  INTO t.kind, t.model, t.customer, t.job_id, t.reason, t.detail, t.due, t.run_at,
		    t.wait_budget, t.wait_cause, t.wait_key, t.deferred_at
		  FROM payonce.generation_task s
		 WHERE s.id = d.task_id AND s.deferred_at = d.deferred_at AND s.detail = d.detail
		   FOR NO KEY UPDATE SKIP LOCKED;
		IF t.reason IN ('budget', 'reserved') THEN
			v_total := v_total + payonce.defer_portion(t, p_limit - v_total);
		END IF;
		EXIT WHEN v_total = p_limit;
		DELETE FROM payonce.deferral o WHERE o.id = d.id;
	END LOOP;
	RETURN v_total;
END $$;

-- Tells people what a wait_key() means.
CREATE OR REPLACE FUNCTION payonce.wait_detail(p_what text, b payonce.budget, p_customer text)
RETURNS text LANGUAGE plpgsql IMMUTABLE AS $$
BEGIN
	RETURN format('budget %s%s: %s%s', b.name,
	    CASE WHEN b.customer IS NOT NULL THEN ' of ' || p_customer END,
	    CASE p_what WHEN 'trial'
		THEN 'the cost is only a guess, so one request runs at a time until the model has a bill'
		ELSE 'what is left is reserved for requests in flight' END,
	    CASE p_what WHEN 'margins' THEN ', where a guessed cost counts twenty times' END);
END $$;

-- Defers a task until resume_reserved() finds it.  The time is only a fallback,
-- for reservations that end outside write().  With p_is_full the queue behind it
-- waits too, instead of being claimed and refused task by task.  p_what is as for
-- wait_key().  p_is_held: what it waits for will not end soon (long_reservation.sql),
-- so a call is refused instead.
CREATE OR REPLACE FUNCTION payonce.await_reserved(t payonce.generation_task,
    b payonce.budget, p_what text, p_is_full boolean, p_is_held boolean)
RETURNS void
LANGUAGE plpgsql AS $$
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
	       wait_key = payonce.wait_key(p_what, b, t.customer),
	       detail = payonce.wait_detail(p_what, b, t.customer),
	       wait_cause = CASE WHEN p_is_held THEN 'held'
		WHEN p_what = 'trial' THEN 'trial' ELSE 'limit' END,
	       deferred_at = clock_timestamp(),
	       -- Each try of a vendor batch costs an upload, so its fallback is late.
	       run_at = clock_timestamp() + CASE WHEN payonce.is_batch_row(u) THEN interval '10 minutes'
		ELSE least(interval '1 minute', interval '2 seconds' + (now() - t.created_at) / 4) END
	 WHERE u.id = t.id;
	IF p_is_full THEN
		PERFORM payonce.request_deferral(t.id);
	END IF;
END $$;

-- Of the tasks that wait under this key, the first p_count of each kind try again.
CREATE OR REPLACE FUNCTION payonce.resume_waiting(p_key text, p_count bigint)
RETURNS void LANGUAGE plpgsql AS $$
DECLARE
	v_key	int := hashtext(p_key);
	v_kind	text := '';
BEGIN
	LOOP
		SELECT s.kind INTO v_kind FROM payonce.generation_task s
		 WHERE s.reason = 'reserved' AND NOT s.due AND s.finished_at IS NULL
		   AND hashtext(s.wait_key) = v_key AND s.kind > v_kind
		 ORDER BY s.kind LIMIT 1;
		EXIT WHEN NOT FOUND;
		UPDATE payonce.generation_task u SET due = true, run_at = clock_timestamp()
		 WHERE u.id = ANY (ARRAY(SELECT s.id FROM payonce.generation_task s
			 WHERE s.reason = 'reserved' AND NOT s.due AND s.finished_at IS NULL
			   AND hashtext(s.wait_key) = v_key AND s.kind = v_kind
			 ORDER BY s.priority, s.id LIMIT p_count
			   FOR NO KEY UPDATE SKIP LOCKED));
		PERFORM pg_notify('payonce_new', v_kind);
	END LOOP;
END $$;

-- Called by write() with the tasks that it has seen.  Each that has settled, or
-- got its reservation, lets the next one of each kind try.
CREATE OR REPLACE FUNCTION payonce.resume_reserved(p_ids bigint[]) RETURNS void
LANGUAGE plpgsql AS $$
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
		PERFORM payonce.resume_waiting(payonce.wait_key('reservations', v.budget, v.customer),
		    v.tasks);
		PERFORM payonce.resume_waiting(payonce.wait_key('margins', v.budget, v.customer),
		    v.tasks);
		IF l.trials = 0 THEN
			PERFORM payonce.resume_waiting(payonce.wait_key('trial', v.budget, v.customer),
			    v.tasks);
		END IF;
	END LOOP;
END $$;

-- The vendor batch of these rows has ended: all that wait for their budgets try again.
CREATE OR REPLACE FUNCTION payonce.resume_after(p_ids bigint[]) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
	IF NOT EXISTS (SELECT FROM payonce.generation_task t
	    WHERE t.reason = 'reserved' AND NOT t.due AND t.finished_at IS NULL) THEN
		RETURN;
	END IF;
	PERFORM payonce.request_wakeups(s.customer, s.job_id, s.kind, 'reserved')
	   FROM (SELECT DISTINCT b.job_id, b.kind,
		    CASE WHEN b.customer IS NOT NULL THEN t.customer END AS customer
		  FROM (SELECT DISTINCT g.kind, g.provider, g.customer, g.job_id
			FROM payonce.generation_task g WHERE g.id = ANY (p_ids)) t,
		       payonce.budgets_of(payonce.task_head(NULL, t.kind, t.provider,
			NULL, NULL, NULL, t.customer, t.job_id)) b) s;
END $$;
