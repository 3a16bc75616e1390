-- recheck.sql - repeats the free steps of a parked task.
--
-- A recheck is one more poll, download or look-up.  The task stays parked
-- meanwhile (law 4), so its lease is kept in payonce.recheck and not on its row.
-- The supervisor gets it as a recovered task that cannot be sent, and
-- write_rechecks() ends the parking only if the worker reports evidence.
--
-- A slow poll is a recheck that nobody has asked for.  It keeps the result of a task that
-- was parked at its poll deadline from expiring.  It takes no slot, no command waits for
-- it, and it leaves an event only if it learns something.

CREATE OR REPLACE FUNCTION payonce.has_free_step(t payonce.generation_task)
RETURNS boolean LANGUAGE sql IMMUTABLE AS $$
	SELECT t.status = 'OUTCOME_UNKNOWN' AND t.reason <> 'batch_parked'
	    AND (num_nonnulls(t.remote_request_id, t.result) > 0
		OR num_nulls(t.own_id, t.lookup_until) = 0)
$$;

-- The tasks that decide for those of p_ids that are parked: each itself, or the
-- carrier of its vendor batch.
CREATE OR REPLACE FUNCTION payonce.deciding_tasks(p_ids bigint[]) RETURNS bigint[]
LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	RETURN ARRAY(SELECT DISTINCT coalesce(payonce.carrier_of(t), t.id)
	    FROM payonce.generation_task t
	   WHERE t.id = ANY (p_ids) AND t.status = 'OUTCOME_UNKNOWN' ORDER BY 1);
END $$;

-- Asks for a recheck of these tasks, and returns how many have a free step.  It
-- buys nothing and decides nothing, so applications may call it.
CREATE OR REPLACE FUNCTION payonce.request_rechecks(p_ids bigint[]) RETURNS int
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
DECLARE
	v_count	int;
BEGIN
	INSERT INTO payonce.recheck AS r (task_id, token, is_open)
	SELECT t.id, coalesce(t.lease_token, 0), true FROM payonce.generation_task t
	 WHERE t.id = ANY (payonce.deciding_tasks(p_ids)) AND payonce.has_free_step(t)
	 -- The lock yields the latest token, if a host is just claiming the task.
	 ORDER BY t.id FOR SHARE
	    ON CONFLICT (task_id) DO UPDATE
	   SET owner = CASE WHEN r.is_open AND r.token = excluded.token THEN r.owner END,
	       token = excluded.token, updated_at = excluded.updated_at,
	       is_open = true, is_slow = false, claims = 0, finding = NULL,
	       key_digest = NULL, match = NULL;
	GET DIAGNOSTICS v_count = ROW_COUNT;
	IF v_count > 0 THEN
		PERFORM pg_notify('payonce_new', '*');
	END IF;
	RETURN v_count;
END $$;

-- The same for all parked tasks of a batch or run.  "+ 0" keeps the plan on the
-- index of parked tasks, since a job may be large.
CREATE OR REPLACE FUNCTION payonce.request_job_rechecks(p_job bigint) RETURNS int
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	RETURN payonce.request_rechecks(ARRAY(SELECT t.id FROM payonce.generation_task t
	    WHERE t.status = 'OUTCOME_UNKNOWN' AND t.job_id + 0 = p_job));
END $$;

-- Whether a recheck of the task or of its carrier is worth waiting for.  If no host
-- has claimed or ended any recheck for a minute, none may be serving its kind.
CREATE OR REPLACE FUNCTION payonce.is_rechecking(p_task bigint) RETURNS boolean
LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	RETURN EXISTS (SELECT FROM payonce.generation_task g
	    JOIN payonce.generation_task t ON t.id = coalesce(payonce.carrier_of(g), g.id)
	    JOIN payonce.recheck r ON r.task_id = t.id
	   WHERE g.id = p_task AND r.is_open AND r.token = coalesce(t.lease_token, 0)
	     AND NOT r.is_slow AND NOT payonce.is_stopped(t, (SELECT payonce.stopped_work()))
	     AND (r.owner = ANY (payonce.live_hosts()) OR now() - interval '1 minute'
		< (SELECT max(o.updated_at) FROM payonce.recheck o WHERE NOT o.is_slow)));
END $$;

-- Whether this host may claim the recheck r of t.  A result whose files are on
-- another host is left to that one.
CREATE OR REPLACE FUNCTION payonce.is_recheck_due(r payonce.recheck,
    t payonce.generation_task, p_host text, p_live text[], p_floor bigint)
RETURNS boolean LANGUAGE sql STABLE AS $$
	SELECT (r.owner = ANY (p_live)) IS NOT TRUE AND r.token = coalesce(t.lease_token, 0)
	   AND (t.status = 'OUTCOME_UNKNOWN') IS TRUE
	   AND (t.result IS NULL OR t.files_host IN ('', p_host))
	   AND NOT payonce.is_barred(t, p_floor)
$$;

-- The pause before the next slow poll grows with the time that the task has been parked.
-- It leaves half of the time for which the provider keeps a result.
CREATE OR REPLACE FUNCTION payonce.slow_poll_pause(t payonce.generation_task)
RETURNS interval LANGUAGE plpgsql STABLE AS $$
DECLARE
	v_pause	interval := greatest((now() - t.parked_at) / 4, interval '1 minute');
	v_kept	interval := payonce.collect_by(t) - t.submit_started_at;
BEGIN
	-- No shipped provider file states less than this.
	v_kept := coalesce(v_kept, interval '10 minutes');
	RETURN least(v_pause, v_kept / 2, interval '1 hour');
END $$;

-- Whether the result of a task that was parked at its poll deadline may still appear.  So
-- may that of an entered id, if only another account has denied it, and that of a step whose
-- look-up has had no usable response yet.
CREATE OR REPLACE FUNCTION payonce.awaits_late_result(t payonce.generation_task)
RETURNS boolean LANGUAGE plpgsql STABLE AS $$
BEGIN
	IF t.status = 'OUTCOME_UNKNOWN' AND t.start_within_s IS NOT NULL AND t.lookup_until > now()
	    AND num_nonnulls(t.remote_request_id, t.result) = 0 THEN
		RETURN payonce.parked_cause(t) IN ('lookup', 'lagging');
	END IF;
	IF t.status <> 'OUTCOME_UNKNOWN' OR t.reason NOT IN ('poll_deadline', 'id_not_found') THEN
		RETURN false;
	END IF;
	IF t.parked_at < now() - interval '7 days' OR NOT payonce.has_free_step(t) THEN
		RETURN false;
	END IF;
	-- A miss under another key proves nothing, and the right key may return.
	RETURN payonce.parked_cause(t) IN ('running', 'poll', 'other_key');
END $$;

-- Part of each tick: opens the slow polls that are due, and schedules or ends each series.
CREATE OR REPLACE FUNCTION payonce.open_slow_polls() RETURNS void
LANGUAGE plpgsql
    SET enable_seqscan = off
AS $$
DECLARE
	r	payonce.recheck;
	t	payonce.generation_task;
BEGIN
	FOR r IN SELECT * FROM payonce.recheck o WHERE o.due_at <= now()
		  ORDER BY o.due_at LIMIT 100 FOR NO KEY UPDATE SKIP LOCKED
	LOOP
		t := payonce.task_without_input(r.task_id);
		IF NOT payonce.awaits_late_result(t) THEN
			-- A slow poll that no host has claimed is withdrawn.
			UPDATE payonce.recheck o SET due_at = NULL,
			       is_open = o.is_open AND (NOT o.is_slow OR o.owner IS NOT NULL)
			 WHERE o.task_id = t.id;
			CONTINUE;
		END IF;
		UPDATE payonce.recheck o SET due_at = now() + payonce.slow_poll_pause(t)
		 WHERE o.task_id = t.id;
		CONTINUE WHEN r.is_open;
		CONTINUE WHEN payonce.is_stopped(t, payonce.stopped_work());
		CONTINUE WHEN payonce.lacks_provider(t, payonce.kind_providers(t.kind));
		UPDATE payonce.recheck o SET is_open = true, is_slow = true, claims = 0,
		       token = coalesce(t.lease_token, 0)
		 WHERE o.task_id = t.id;
	END LOOP;
END $$;

-- Part of each tick: the kinds that have a recheck for this host.
CREATE OR REPLACE FUNCTION payonce.recheck_kinds(p_host text, p_live text[],
    p_floor bigint) RETURNS text[]
LANGUAGE plpgsql
    SET enable_seqscan = off
AS $$
BEGIN
	IF EXISTS (SELECT FROM payonce.recheck r WHERE r.due_at <= now()) THEN
		PERFORM payonce.open_slow_polls();
	END IF;
	IF NOT EXISTS (SELECT FROM payonce.recheck r WHERE r.is_open) THEN
		RETURN '{}'::text[];
	END IF;
	-- A decision or a takeover has ended these.
	DELETE FROM payonce.recheck d WHERE d.task_id = ANY (ARRAY(
	    SELECT r.task_id FROM payonce.recheck r
	     WHERE r.is_open AND r.token <> (SELECT coalesce(t.lease_token, 0)
		FROM payonce.generation_task t WHERE t.id = r.task_id)
	       FOR UPDATE SKIP LOCKED));
	RETURN ARRAY(SELECT DISTINCT t.kind FROM payonce.recheck r
	    JOIN payonce.generation_task t ON t.id = r.task_id
	   WHERE r.is_open AND payonce.is_recheck_due(r, t, p_host, p_live, p_floor)
	     AND NOT payonce.is_stopped(t, (SELECT payonce.stopped_work())));
END $$;

-- Leases the locked tasks p_ids for their rechecks.  Without an idempotency window,
-- a marked task is only polled or looked up (law 3).  Its deadline has passed, and
-- a failing poll is repeated only for the age that it is given here.
CREATE OR REPLACE FUNCTION payonce.hand_out_rechecks(p_owner text, p_ids bigint[],
    p_kinds text[], p_providers text[], p_models text[], p_lease_s int)
RETURNS SETOF payonce.claimed LANGUAGE plpgsql
    SET enable_seqscan = off
AS $$
DECLARE
	c	payonce.claimed;
BEGIN
	FOR c IN SELECT * FROM payonce.hand_out($1, $2, $3, $4, $5, $6, true) LOOP
		UPDATE payonce.recheck r
		   SET token = c.lease_token, owner = p_owner, claims = r.claims + 1,
		       updated_at = clock_timestamp()
		 WHERE r.task_id = c.id RETURNING r.is_slow INTO c.is_slow_poll;
		IF c.is_slow_poll THEN
			-- It only reads, or it would repeat a cancel for a week.
			c.cancel_requested := false;
		ELSE
			PERFORM payonce.add_event(c.id, c.attempt, 'OUTCOME_UNKNOWN', 'recheck', NULL,
			    payonce.host_of(p_owner));
		END IF;
		-- If the saved response has no result, a poll or look-up may find one.
		IF EXISTS (SELECT FROM payonce.generation_task t WHERE t.id = c.id AND CASE
		    WHEN t.remote_request_id IS NULL
		    THEN t.reason = 'not_json' AND t.lookup_until IS NOT NULL
		    ELSE t.reason IN ('not_json', 'ended_with_nothing')
			AND t.poll_deadline_at IS NOT NULL END) THEN
			c.has_result := false;
			c.result := NULL;
		END IF;
		c.status := CASE WHEN c.has_result OR c.remote_request_id IS NOT NULL
		    THEN 'SUBMITTED' ELSE 'RUNNING' END;
		c.idem_window := 0;
		c.lookup_window := 1;
		c.poll_left_ms := 1;
		c.out_ms := 3000;
		RETURN NEXT c;
	END LOOP;
END $$;

-- Moves a parked task on, because the provider has shown a request or result that
-- is its own.  It keeps its lease token, its cancel and whoever adopted it.
CREATE OR REPLACE FUNCTION payonce.end_parking(p_owner text, p_task bigint,
    p_change payonce.change) RETURNS void
LANGUAGE plpgsql
    SET enable_seqscan = off
AS $$
DECLARE
	v_host	text := payonce.host_of(p_owner);
	t	payonce.generation_task := payonce.task_without_input(p_task);
BEGIN
	t := payonce.accepted(t, coalesce(t.remote_request_id, p_change.request_id),
	    coalesce(p_change.deadline_s, 3600));
	t.lease_owner := p_owner;
	t.lease_expires_at := 'infinity';
	t.result := CASE WHEN p_change.op <> 'record' THEN t.result END;
	t.poll_url := coalesce(t.poll_url, p_change.poll_url);
	t.result_url := coalesce(t.result_url, p_change.result_url);
	t.cancel_url := coalesce(t.cancel_url, p_change.cancel_url);
	t.cost_actual := coalesce(t.cost_actual, p_change.cost);
	t.currency := coalesce(p_change.currency, t.currency);
	PERFORM set_config('payonce.evidence', 'recheck', true);
	PERFORM payonce.move_task(t, 'recheck_found', 'request id ' || t.remote_request_id, v_host);
	PERFORM set_config('payonce.evidence', '', true);
	PERFORM payonce.note_shared_ids(v_host, ARRAY[t.id]);
	PERFORM payonce.follow(v_host, b) FROM payonce.vendor_batch b
	  WHERE b.carrier = t.id AND CASE WHEN b.is_open THEN payonce.may_gather() END;
END $$;

-- Records how a change ends a task's free steps, whether in a recheck or before
-- the task parks.
CREATE OR REPLACE FUNCTION payonce.note_finding(p_change payonce.change, p_finding text,
    p_match json DEFAULT NULL) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
	INSERT INTO payonce.recheck (task_id, token, is_open, finding, key_digest, match)
	VALUES (p_change.id, p_change.token, false, p_finding,
	    p_change.key_digest, p_match)
	    ON CONFLICT (task_id) DO UPDATE
	   SET token = excluded.token, updated_at = excluded.updated_at, is_open = false,
	       owner = NULL, finding = excluded.finding, key_digest = excluded.key_digest,
	       match = excluded.match;
	IF p_change.reason IN ('poll_deadline', 'id_not_found', 'lookup_failed') THEN
		UPDATE payonce.recheck r
		   SET due_at = now() + payonce.slow_poll_pause(payonce.task_without_input(r.task_id))
		 WHERE r.task_id = p_change.id;
	END IF;
END $$;

-- Whether this change ends a slow poll that has learned nothing about the request.
CREATE OR REPLACE FUNCTION payonce.is_idle_slow_poll(t payonce.generation_task,
    c payonce.change) RETURNS boolean
LANGUAGE plpgsql STABLE
    SET enable_seqscan = off
AS $$
BEGIN
	IF NOT EXISTS (SELECT FROM payonce.recheck r WHERE r.task_id = t.id AND r.is_slow) THEN
		RETURN false;
	END IF;
	IF c.reason IN ('gone', 'id_not_found') THEN
		RETURN (t.key_digest <> c.key_digest) IS TRUE;
	END IF;
	RETURN c.op <> 'park' OR c.reason = 'poll_deadline';
END $$;

-- Applies a change of write() to a parked task.  Returns false if the change is
-- evidence: then the task is SUBMITTED, and the change is still to be written.
CREATE OR REPLACE FUNCTION payonce.write_recheck(p_owner text, t payonce.generation_task,
    c payonce.change) RETURNS boolean
LANGUAGE plpgsql
    SET enable_seqscan = off
AS $$
BEGIN
	PERFORM payonce.note_errors(ARRAY[c]);
	IF c.op IN ('done', 'fail') OR (c.op = 'result' AND t.result IS NULL)
	    OR (c.op = 'record' AND c.echo IS NULL) THEN
		PERFORM payonce.end_parking(p_owner, t.id, c);
		RETURN false;
	ELSIF c.op = 'record' THEN
		-- A match by the input is not an id of ours, so a person adopts it.
		PERFORM payonce.note_finding(c, CASE WHEN payonce.other_owner(t.id,
		    c.request_id, c.echo) IS NULL THEN 'match' ELSE 'ambiguous' END,
		    (jsonb_strip_nulls(to_jsonb(c)) || jsonb_build_object('attempt', t.attempt))::json);
	ELSIF c.op = 'result' THEN
		UPDATE payonce.generation_task g SET result = payonce.safe_jsonb(c.result),
		       files_host = payonce.host_with(c.result, payonce.host_of(p_owner)),
		       cost_actual = coalesce(c.cost, g.cost_actual),
		       currency = coalesce(c.currency, g.currency)
		 WHERE g.id = t.id;
	ELSIF c.op = 'expire' AND c.key_digest IS NULL THEN
		-- The worker has died or was stopped.  Three hosts or workers may try.
		UPDATE payonce.recheck r SET owner = NULL, is_open = r.claims < 3
		 WHERE r.task_id = t.id;
	ELSE
		PERFORM payonce.note_finding(c, c.finding);
		IF payonce.is_idle_slow_poll(t, c) THEN
			RETURN true;
		END IF;
		-- After a look-up, the reason still says how the response was lost.
		UPDATE payonce.generation_task g SET reason = c.reason, detail = c.detail,
		       result = CASE WHEN c.reason = 'store_refused'
			THEN coalesce(payonce.safe_jsonb(c.result), g.result) ELSE g.result END
		 WHERE g.id = t.id AND c.op = 'park' AND c.reason !~ '^lookup_'
		   AND num_nonnulls(t.remote_request_id, t.result) > 0;
		PERFORM payonce.add_event(t.id, t.attempt, t.status, coalesce(c.reason, 'lookup_failed'),
		    c.detail, payonce.host_of(p_owner));
	END IF;
	RETURN true;
END $$;

-- Takes the changes of rechecks out of those of lock_changes(), and records the
-- findings of tasks that park.  won is what write() returns for the former.
CREATE OR REPLACE FUNCTION payonce.write_rechecks(p_owner text, p_changes payonce.change[],
    OUT rest payonce.change[], OUT won bigint[])
LANGUAGE plpgsql
    SET enable_seqscan = off
AS $$
DECLARE
	a	record;
	t	payonce.generation_task;
	v_taken	bigint[] := '{}'::bigint[];
BEGIN
	FOR a IN SELECT c.op, c.id, c.finding, c AS change, r.is_open FROM unnest(p_changes) c
		  LEFT JOIN LATERAL (SELECT o.is_open FROM payonce.recheck o
			WHERE o.task_id = c.id AND o.token = c.token OFFSET 0) r ON true
		 WHERE r.is_open AND c.op NOT IN ('progress', 'error')
		    OR (c.op = 'park' AND (c.key_digest IS NOT NULL OR c.reason = 'poll_deadline'))
	LOOP
		SELECT * INTO t FROM payonce.generation_task g WHERE g.id = a.id;
		IF (CASE WHEN a.is_open AND t.status = 'OUTCOME_UNKNOWN'
		    THEN payonce.write_recheck(p_owner, t, a.change) END) THEN
			v_taken := v_taken || a.id;
			-- If a match by the input won, the supervisor would poll it.
			won := CASE a.op WHEN 'record' THEN won ELSE won || a.id END;
		ELSIF a.op <> 'result' THEN
			-- A recheck that has found a result lasts until that is saved.
			PERFORM payonce.note_finding(a.change, a.finding);
		END IF;
	END LOOP;
	IF v_taken <> '{}' THEN
		PERFORM payonce.withdraw_entered_ids(v_taken);
		PERFORM payonce.resend(v_taken, false);
	END IF;
	rest := ARRAY(SELECT c FROM unnest(p_changes) c WHERE c.id <> ALL (v_taken));
END $$;
