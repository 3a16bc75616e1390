-- tick.sql - how tasks become due, and how a supervisor learns of them.

-- A task gets its turn when it becomes due, and keeps it when it comes back.
-- Tasks without a customer take turns as if they had one in common; where nobody
-- has named any customer yet, they all have turn 0, and the first in is the
-- first out.
-- No lock is taken: two that are enqueued at the same time may get one turn.
CREATE OR REPLACE FUNCTION payonce.task_take_turn() RETURNS trigger
LANGUAGE plpgsql
    SET search_path = pg_catalog, pg_temp SET jit = off
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
AS $$
DECLARE
	v_turn	bigint := (SELECT q.turn FROM payonce.queue q
		 WHERE q.kind = NEW.kind AND q.files_host = NEW.files_host
		   AND q.priority = NEW.priority);
BEGIN
	IF num_nonnulls(v_turn, NEW.customer) = 0 THEN
		RETURN NEW;
	END IF;
	-- Beyond v_turn there is little that was claimed already, so that an
	-- old snapshot does not make this walk over all that came and went.
	-- The whole order of task_customer is spelled out, or the planner might
	-- search task_due for the customer.
	v_turn := coalesce(v_turn, 0);
	NEW.turn := 1 + coalesce((SELECT t.turn FROM payonce.generation_task t
		 WHERE t.kind = NEW.kind
		   AND t.status = 'PENDING' AND t.due AND t.turn > 0
		   AND (coalesce(t.customer, ''), t.files_host, t.priority,
			t.turn) > (coalesce(NEW.customer, ''), NEW.files_host,
			NEW.priority, v_turn)
		   AND (coalesce(t.customer, ''), t.files_host, t.priority)
			<= (coalesce(NEW.customer, ''), NEW.files_host,
			NEW.priority)
		 ORDER BY coalesce(t.customer, '') DESC, t.files_host DESC,
		    t.priority DESC, t.turn DESC LIMIT 1), v_turn);
	RETURN NEW;
END $$;

DROP TRIGGER IF EXISTS task_take_turn ON payonce.generation_task;
CREATE TRIGGER task_take_turn
    BEFORE INSERT OR UPDATE OF status, due ON payonce.generation_task
    FOR EACH ROW WHEN (NEW.status = 'PENDING' AND NEW.due AND NEW.turn = 0)
    EXECUTE FUNCTION payonce.task_take_turn();

-- tick() is what an idle supervisor asks, once a second: it makes due what was
-- scheduled until now, lets children go that nobody else could, and says of
-- each kind what there is to do.
-- next_ms: until the next scheduled task; NULL: there is none.  It is 0 while a
-- backlog is being deferred or woken.
-- is_late, only with p_in_flight: a lease has run out, take_over() finds it.
-- It is also set if a parked task is to be rechecked (recheck.sql).
-- head: where the due tasks begin.  While an old snapshot lives, the server keeps
-- every row that came and went since, and a claim from the front of the queue
-- passes them all each time; so a supervisor whose claims are slow lets them
-- start here.  Where nothing is due, the head follows the kind's newest committed
-- task, and has its priority.  The sequence's next id could split an open order.
-- What becomes due before the head (a late commit, a requeue, a more urgent
-- task) is found by the next tick.
-- p_news_of: of these kinds it wants to hear of new tasks (has_news()).
-- p_sweeps: it also looks for missed children, which is costly while many steps wait.
CREATE OR REPLACE FUNCTION payonce.tick(p_owner text, p_kinds text[],
    p_in_flight boolean, p_news_of text[], p_sweeps boolean DEFAULT true)
RETURNS TABLE (kind text, next_ms bigint, is_late boolean, is_due boolean,
    head payonce.place)
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
    SET enable_hashjoin = off SET enable_mergejoin = off
AS $$
#variable_conflict use_column
DECLARE
	v_now	timestamptz := clock_timestamp();
	v_live	text[] := payonce.live_hosts();
	-- lifts the barrier, when it is time
	v_floor	bigint := payonce.barrier_floor();
	v_last	bigint;
	v_moved	int;
	v_host	text := payonce.host_of(p_owner);
	v_stopped payonce.stopped := payonce.stopped_work();
	v_providers text[] := payonce.host_providers(v_host);
	v_rechecks text[] := payonce.recheck_kinds(v_host, v_live, v_floor);
BEGIN
	-- To the planner it is as cheap to walk over ten tasks as to look for
	-- one.  Its plans last until the server counts again, once a minute, and
	-- meanwhile each write may walk over ten thousand.  So a small table is
	-- counted now, when it has four times the pages (of 8 kB) it had then.
	IF (SELECT c.reltuples >= 0 AND c.relpages < 1000
	    AND pg_relation_size(c.oid) / 32768 > c.relpages + 10
	    FROM pg_class c WHERE c.oid = 'payonce.generation_task'::regclass)
	THEN
		ANALYZE (SKIP_LOCKED) payonce.generation_task (id);
	END IF;
	PERFORM payonce.settle_again(v_host);
	IF p_sweeps THEN
		PERFORM payonce.settle_missed(v_host);
	END IF;
	IF p_in_flight THEN
		PERFORM payonce.forget_outages();
	END IF;
	DELETE FROM payonce.kind_hold h WHERE h.until_at <= v_now;
	IF EXISTS (SELECT FROM payonce.kind_hold) THEN
		PERFORM payonce.settle_probes();
		PERFORM payonce.settle_result_holds();
		PERFORM payonce.probe_queues(v_host, p_kinds, v_floor);
	END IF;
	-- A step that is due as a probe has been chosen by now.
	IF v_floor = 0 THEN
		PERFORM payonce.hasten_steps(v_now);
	END IF;
	PERFORM payonce.expire_steps(v_host, v_now);
	v_moved := payonce.continue_wakeups(1000) + payonce.continue_deferrals(1000);
	UPDATE payonce.generation_task t SET due = true
	  FROM (SELECT s.id FROM unnest(p_kinds) AS k(kind)
		 CROSS JOIN LATERAL (
			SELECT r.id FROM payonce.generation_task r
			 WHERE r.kind = k.kind AND r.status = 'PENDING'
			   AND NOT r.due AND r.run_at <= v_now
			 ORDER BY r.run_at LIMIT 1000
			   FOR NO KEY UPDATE SKIP LOCKED) s) old
	 WHERE t.id = old.id;
	SELECT s.last_value INTO v_last FROM payonce.generation_task_id_seq s;

	RETURN QUERY
	WITH first AS MATERIALIZED (
		SELECT k.kind, h.*
		  FROM unnest(p_kinds) AS k(kind)
		  LEFT JOIN LATERAL (
			SELECT f.* FROM unnest(ARRAY['', v_host]) AS w(host)
			 CROSS JOIN LATERAL (
				SELECT t.files_host, t.priority, t.turn, t.id
				  FROM payonce.generation_task t
				 WHERE t.kind = k.kind AND t.files_host = w.host
				   AND t.status = 'PENDING' AND t.due
				   AND payonce.may_claim(t, v_stopped, v_providers, v_floor)
				 ORDER BY t.priority, t.turn, t.id LIMIT 1) f
			 ORDER BY f.priority, f.turn, f.id LIMIT 1) h ON true),
	newest AS MATERIALIZED (
		SELECT t.kind, max(t.id) AS id,
		    (max(ARRAY[t.id, t.priority]))[2]::smallint AS priority
		  FROM payonce.generation_task t
		 WHERE t.id > v_last - 1000 GROUP BY t.kind),
	-- Where new turns begin.  Where nothing is left, that is behind all that
	-- were given, which are hardly ever greater than the last id; then now
	-- and then will do.
	reached AS (
		INSERT INTO payonce.queue AS q (kind, files_host, priority,
		    turn)
		SELECT f.kind, f.files_host, f.priority, f.turn FROM first f
		 WHERE f.turn > 0 AND NOT EXISTS (SELECT FROM payonce.queue o
			WHERE o.kind = f.kind AND o.files_host = f.files_host
			  AND o.priority = f.priority AND o.turn >= f.turn)
		UNION ALL
		SELECT o.kind, o.files_host, o.priority, v_last
		  FROM first f JOIN payonce.queue o ON o.kind = f.kind
		   AND o.files_host IN ('', v_host)
		   AND (f.id IS NULL OR o.priority < f.priority)
		 WHERE o.turn < v_last - 1000
		 ORDER BY 1, 2, 3
		ON CONFLICT (kind, files_host, priority) DO UPDATE
		   SET turn = EXCLUDED.turn WHERE q.turn < EXCLUDED.turn)
	SELECT k.kind, CASE WHEN v_moved > 0 THEN 0 ELSE (
		SELECT greatest(0, ceil(extract(epoch FROM t.run_at - v_now)
		    * 1000))::bigint
		  FROM payonce.generation_task t
		 WHERE t.kind = k.kind AND t.status = 'PENDING' AND NOT t.due
		 ORDER BY t.run_at LIMIT 1) END,
	    k.kind = ANY (v_rechecks) OR p_in_flight AND EXISTS (
		SELECT FROM payonce.generation_task t
		 WHERE t.kind = k.kind AND t.status IN ('RUNNING', 'SUBMITTED')
		   AND NOT payonce.is_stopped(t, v_stopped)
		   AND NOT payonce.lacks_provider(t, v_providers)
		   AND payonce.is_held(t, v_host, v_now, v_live) IS NOT TRUE),
	    k.id IS NOT NULL, CASE WHEN k.id IS NOT NULL
		THEN ROW(k.priority, k.turn, k.id)::payonce.place
		ELSE ROW(coalesce(n.priority, 100), coalesce((
			SELECT min(q.turn) + 1 FROM payonce.queue q
			 WHERE q.kind = k.kind AND q.priority = n.priority
			   AND q.files_host IN ('', v_host)), 0),
		    coalesce(n.id, 0) + 1)::payonce.place END
	  FROM first k
	  LEFT JOIN LATERAL (SELECT w.id, w.priority FROM newest w
		WHERE w.kind = k.kind AND k.id IS NULL OFFSET 0) n ON true;
	-- last: a renewal waits for this row's lock
	UPDATE payonce.host_lease l SET news_of = p_news_of
	 WHERE l.owner = p_owner AND l.news_of <> p_news_of;
END $$;

-- Whether a supervisor waits for a new task of that kind.  PostgreSQL lets
-- transactions that notify commit one after the other, in the whole cluster,
-- each with its write to the disk.  So applications announce a task only where
-- that helps: a supervisor with enough to do looks for itself.
CREATE OR REPLACE FUNCTION payonce.has_news(p_kind text) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
BEGIN
	RETURN EXISTS (SELECT FROM payonce.host_lease l
	    WHERE p_kind = ANY (l.news_of)
	      AND l.expires_at > clock_timestamp());
END $$;
