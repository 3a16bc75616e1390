-- breaker.sql - how the holds for an outage or a refused account end.
--
-- A host repeats two free requests, the check: the provider's key check, and a GET of
-- the paid URL.  If the check has failed and then passes often enough, the hold ends.  But it
-- may pass while paid requests fail.  So after a cool-down one task, the probe, may also be
-- claimed in spite of the hold: a new gateway call, or a queued task.  Probes
-- rotate, so that one bad request cannot keep the hold.  health.sql has the numbers.
-- Other holds are never probed.

-- Carriers (task/vendor_batch/grouping.sql) have the settings of their rows' kind.
CREATE OR REPLACE FUNCTION payonce.configured_kind(p_kind text) RETURNS text
LANGUAGE plpgsql STABLE AS $$
BEGIN
	RETURN coalesce((SELECT q.kind FROM payonce.batch_queue q
	    WHERE q.kind || '-vendor-batch' = p_kind), p_kind);
END $$;

CREATE OR REPLACE FUNCTION payonce.is_probed(p_reason text) RETURNS boolean
LANGUAGE plpgsql IMMUTABLE AS $$
BEGIN
	RETURN p_reason IN ('breaker', 'account');
END $$;

-- When the next probe may start; NULL: not now.  A gateway call waits a fifth of the hold's
-- age, so that callers are served soon after an outage.  A queued task can wait, and a probe
-- may park it, so it waits the outage's whole age.  A configured cool-down doubles with each
-- failed probe instead.
CREATE OR REPLACE FUNCTION payonce.probe_due_at(h payonce.kind_hold, p_is_call boolean)
RETURNS timestamptz LANGUAGE plpgsql AS $$
DECLARE
	v_last	timestamptz := coalesce(h.probe_failed_at, h.since);
	v_wait	interval := greatest('3 seconds', (v_last - h.since) / 5);
	v_is_down boolean := CASE WHEN p_is_call THEN h.check_fails AND NOT h.check_flickers
		    ELSE h.check_fails OR h.url_fails END;
	v_age	interval := v_last - least(h.since, (SELECT o.since FROM payonce.outage o
		    WHERE o.kind = h.kind AND o.model = '*' AND o.class <> 'silent'));
	v_set	int;
BEGIN
	IF NOT payonce.is_probed(h.reason) OR h.probe_task IS NOT NULL THEN
		RETURN NULL;
	ELSIF h.passed_probes > 0 THEN
		RETURN v_last;
	ELSIF h.reason = 'account' THEN
		-- Nothing more is bought while the key cannot fetch results.
		RETURN CASE WHEN NOT EXISTS (SELECT FROM payonce.generation_task t
		    WHERE t.kind = h.kind AND t.status = 'SUBMITTED'
		      AND t.progress_note = h.detail)
		    THEN v_last + least(v_wait, '1 minute') END;
	END IF;
	SELECT k.breaker_cooldown_s INTO v_set FROM payonce.kind k
	 WHERE k.kind = payonce.configured_kind(h.kind);
	v_wait := CASE
	    WHEN v_set IS NOT NULL
	    THEN nullif(v_set, 0) * 2 ^ least(h.failed_probes, 6) * interval '1 second'
	    WHEN p_is_call THEN least(v_wait, '10 minutes')
	    WHEN v_is_down THEN greatest('10 seconds', v_age)
	    ELSE greatest('10 seconds', least(v_age, '5 minutes')) END;
	-- The check itself may be what is broken.
	RETURN v_last + v_wait + CASE WHEN v_is_down THEN '10 minutes' ELSE interval '0' END;
END $$;

CREATE OR REPLACE FUNCTION payonce.probe_is_due(h payonce.kind_hold, p_is_call boolean)
RETURNS boolean LANGUAGE plpgsql AS $$
BEGIN
	RETURN coalesce(clock_timestamp() >= payonce.probe_due_at(h, p_is_call), false);
END $$;

-- Whether a hold may end without a gateway call, by its kind's settings.
CREATE OR REPLACE FUNCTION payonce.ends_by_itself(h payonce.kind_hold)
RETURNS boolean LANGUAGE plpgsql AS $$
BEGIN
	RETURN h.reason = 'account' OR (h.reason = 'breaker' AND EXISTS (
	    SELECT FROM payonce.kind k WHERE k.kind = payonce.configured_kind(h.kind)
	       AND k.breaker_probes_queue
	       AND (k.breaker_cooldown_s IS NULL OR clock_timestamp() >= h.since
		+ nullif(k.breaker_cooldown_s, 0) * interval '1 second')));
END $$;

-- How many checks in a row must pass to end the hold h.  One that has never failed shows nothing.
CREATE OR REPLACE FUNCTION payonce.passes_needed(h payonce.kind_hold) RETURNS int
LANGUAGE plpgsql IMMUTABLE AS $$
BEGIN
	RETURN CASE WHEN h.reason = 'breaker' AND (h.check_fails OR h.url_fails)
	    THEN (payonce.health_rules()).passing_checks ELSE 1 END;
END $$;

-- For the one host that is to check this kind now: how often a passing check is repeated, and
-- whether it includes the paid URL.  That URL does not keep a hold once a failing key check passes
-- again, since a server may answer every such GET with an error.  Other hosts get NULL.
CREATE OR REPLACE FUNCTION payonce.take_check(p_kind text, OUT checks int, OUT checks_url boolean)
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	UPDATE payonce.kind_hold u SET checked_at = clock_timestamp()
	 WHERE u.kind = (SELECT h.kind FROM payonce.kind_hold h
		WHERE h.kind = p_kind AND payonce.ends_by_itself(h)
		  AND (h.checked_at + least((h.checked_at - h.since) / 25,
		    '30 seconds') > clock_timestamp()) IS NOT TRUE
		  FOR UPDATE SKIP LOCKED)
	RETURNING payonce.passes_needed(u), NOT u.check_fails INTO checks, checks_url;
END $$;

-- Takes a worker's last check, and the number of its checks that passed.  p_result is that of the
-- key check: 'ok', 'refused' or 'down' (no response, or a 5xx).  The paid URL says nothing about
-- an account.
CREATE OR REPLACE FUNCTION payonce.note_check(p_kind text, p_result text, p_url_fails boolean,
    p_passes int)
RETURNS void LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
DECLARE
	h		payonce.kind_hold;
	v_key_fails	boolean;
	v_fails		boolean;
BEGIN
	SELECT * INTO h FROM payonce.kind_hold u
	 WHERE u.kind = p_kind AND payonce.is_probed(u.reason) FOR UPDATE;
	IF NOT FOUND OR (h.reason = 'account' AND p_result = 'down') THEN
		RETURN;
	END IF;
	v_key_fails := p_result = CASE h.reason WHEN 'breaker' THEN 'down' ELSE 'refused' END;
	v_fails := v_key_fails OR (h.reason = 'breaker' AND p_url_fails AND NOT h.check_fails);
	IF NOT v_fails AND (h.check_fails OR h.url_fails)
	    AND greatest(p_passes, 1) >= payonce.passes_needed(h) THEN
		PERFORM payonce.release_kind(p_kind, 'a free request');
		RETURN;
	END IF;
	UPDATE payonce.kind_hold u
	   SET check_fails = u.check_fails OR v_key_fails,
	       url_fails = u.url_fails OR (v_fails AND NOT v_key_fails),
	       check_flickers = p_passes > 0
	 WHERE u.kind = p_kind;
END $$;

CREATE OR REPLACE FUNCTION payonce.is_probe(p_task bigint) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
BEGIN
	RETURN EXISTS (SELECT FROM payonce.kind_hold h
	    WHERE h.probe_task = p_task AND payonce.is_probed(h.reason));
END $$;

-- Makes a pending task the probe of its kind; false if no probe is due.  If only
-- an old refusal was repeated, an untried task need not wait: a refusal is free.
CREATE OR REPLACE FUNCTION payonce.start_probe(p_kind text, p_task bigint,
    p_is_call boolean DEFAULT true)
RETURNS boolean LANGUAGE plpgsql AS $$
BEGIN
	UPDATE payonce.kind_hold h
	   SET probe_task = t.id, probe_token = t.lease_token,
	       probe_is_repeat = t.attempt > 1
	  FROM payonce.generation_task t
	 WHERE h.kind = p_kind AND t.id = p_task AND (payonce.probe_is_due(h, p_is_call)
	    OR (h.reason = 'account' AND h.probe_is_repeat AND t.attempt = 1
	    AND payonce.probe_due_at(h, p_is_call) IS NOT NULL));
	IF NOT FOUND THEN
		RETURN false;
	END IF;
	PERFORM pg_notify('payonce_new', p_kind);
	RETURN true;
END $$;

-- Whether the hold h outlasts its accepted probe.  A caller waits beside a gateway call, so one of
-- those is enough, as is one with nothing else to try.
CREATE OR REPLACE FUNCTION payonce.needs_next_probe(h payonce.kind_hold) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
BEGIN
	RETURN h.reason = 'breaker' AND h.passed_probes + 1 < (payonce.health_rules()).passing_probes
	    AND payonce.ends_by_itself(h)
	    AND NOT EXISTS (SELECT FROM payonce.call c WHERE c.task_id = h.probe_task)
	    AND EXISTS (SELECT FROM payonce.outage o
		WHERE o.kind = h.kind AND o.model = '*' AND o.since IS NOT NULL)
	    AND EXISTS (SELECT FROM payonce.generation_task t
		WHERE t.kind = h.kind AND t.status = 'PENDING' AND t.due);
END $$;

-- Accepted probes lift the hold.  One that was parked, is overdue, lost its response or
-- went back to the queue has failed.  One that was canceled or rejected says
-- nothing about the outage, so the next may start at once.
CREATE OR REPLACE FUNCTION payonce.settle_probes() RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
	v	record;
BEGIN
	FOR v IN SELECT h AS hold, h.kind, t.id, t.status, t.lease_expires_at,
		    t.lease_token IS DISTINCT FROM h.probe_token AS was_claimed,
		    t.due, payonce.is_overdue(t)
		  FROM payonce.kind_hold h
		  LEFT JOIN payonce.generation_task t ON t.id = h.probe_task
		 WHERE payonce.is_probed(h.reason) AND h.probe_task IS NOT NULL
		   FOR UPDATE OF h SKIP LOCKED
	LOOP
		IF v.status IN ('SUBMITTED', 'SUCCEEDED') AND payonce.needs_next_probe(v.hold) THEN
			UPDATE payonce.kind_hold h SET probe_task = NULL,
			    passed_probes = h.passed_probes + 1 WHERE h.kind = v.kind;
		ELSIF v.status IN ('SUBMITTED', 'SUCCEEDED') THEN
			PERFORM payonce.release_kind(v.kind,
			    format('probe (task %s)', v.id));
		ELSIF v.status = 'OUTCOME_UNKNOWN' OR v.is_overdue
		    OR v.lease_expires_at < 'infinity'
		    OR (v.status = 'PENDING' AND (v.was_claimed OR NOT v.due))
		THEN
			UPDATE payonce.kind_hold h SET probe_task = NULL,
			    failed_probes = h.failed_probes + 1, passed_probes = 0,
			    probe_failed_at = clock_timestamp()
			 WHERE h.kind = v.kind;
		ELSIF (v.status IN ('PENDING', 'RUNNING')) IS NOT TRUE THEN
			UPDATE payonce.kind_hold h SET probe_task = NULL
			 WHERE h.kind = v.kind;
		END IF;
	END LOOP;
END $$;

-- When a hold ends that has nothing to probe with; NULL: not now.  It outlasts a quiet spell,
-- so that the next order risks only one task.  But a gateway's callers would be refused beside
-- that probe, and what awaits unknown { } is sent again only after the hold.
CREATE OR REPLACE FUNCTION payonce.idle_hold_ends_at(h payonce.kind_hold)
RETURNS timestamptz LANGUAGE plpgsql AS $$
BEGIN
	RETURN CASE
	    WHEN h.check_fails THEN NULL
	    WHEN NOT h.url_fails AND (h.reason = 'account' OR EXISTS (
		SELECT FROM payonce.generation_task t JOIN payonce.call c ON c.task_id = t.id
		 WHERE t.kind = h.kind AND t.status = 'OUTCOME_UNKNOWN'
		   AND t.parked_at > h.since - interval '1 minute'))
	    THEN payonce.probe_due_at(h, true) + interval '20 seconds'
	    WHEN EXISTS (SELECT FROM payonce.kind k JOIN payonce.generation_task t USING (kind)
		 WHERE k.kind = h.kind AND k.resend_by IS NOT NULL
		   AND t.status = 'OUTCOME_UNKNOWN' AND payonce.awaits_resend(t.id))
	    THEN payonce.probe_due_at(h, false) + interval '20 seconds'
	    WHEN NOT h.url_fails THEN payonce.probe_due_at(h, false) + interval '10 minutes' END;
END $$;

-- Chooses probes among queued tasks.  p_floor is barrier_floor().
CREATE OR REPLACE FUNCTION payonce.probe_queues(p_host text, p_kinds text[],
    p_floor bigint) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
	h	payonce.kind_hold;
	v_stopped payonce.stopped := payonce.stopped_work();
	v_providers text[] := payonce.host_providers(p_host);
	v_is_due boolean;
BEGIN
	FOR h IN SELECT u.* FROM payonce.kind_hold u
		 WHERE u.kind = ANY (p_kinds) AND payonce.ends_by_itself(u)
		   AND (payonce.probe_is_due(u, true) OR payonce.probe_is_due(u, false))
		   FOR UPDATE SKIP LOCKED
	LOOP
		v_is_due := payonce.probe_is_due(h, false);
		CONTINUE WHEN payonce.start_probe(h.kind, (
		    SELECT q.id FROM (
			SELECT t.id, t.files_host, t.priority, t.turn,
			       -- when it was last tried; NULL: never
			       CASE WHEN t.attempt > 1 OR t.reason NOT IN ('not_started', 'mark_lost')
				THEN t.updated_at END AS tried_at
			  FROM payonce.generation_task t
			 WHERE t.kind = h.kind AND t.files_host IN ('', p_host)
			   AND t.status = 'PENDING' AND t.due
			   AND payonce.may_claim(t, v_stopped, v_providers, p_floor)
			   -- Probes would use up the resends that bring a step to its deadline.
			   AND CASE WHEN t.start_by IS NULL THEN true
				ELSE payonce.resend_count(t.id) = 0 END
			 ORDER BY t.files_host, t.priority, t.turn, t.id
			 LIMIT 1000) q
		     -- The call of an asynchronous API stays queued, and its caller polls.
		     WHERE v_is_due OR EXISTS (SELECT FROM payonce.call c WHERE c.task_id = q.id)
		     ORDER BY q.tried_at NULLS FIRST, q.files_host, q.priority,
			q.turn, q.id LIMIT 1), NOT v_is_due);
		CONTINUE WHEN EXISTS (SELECT FROM payonce.generation_task t
		    WHERE t.kind = h.kind AND t.status = 'PENDING' AND t.due
		      AND NOT payonce.lacks_provider(t, v_providers)
		      AND NOT payonce.is_stopped(t, v_stopped));
		IF clock_timestamp() > payonce.idle_hold_ends_at(h) AND EXISTS (
		    SELECT FROM payonce.kind k
		     WHERE k.kind = payonce.configured_kind(h.kind) AND k.provider IS NOT NULL) THEN
			PERFORM payonce.release_kind(h.kind, 'an empty queue');
		END IF;
	END LOOP;
END $$;

-- Whether the newest task of a kind belongs to an attempt with a decision.  Such a
-- program retries by itself, and the breaker's hold would use up its retries.
CREATE OR REPLACE FUNCTION payonce.run_retries_itself(p_kind text) RETURNS boolean
LANGUAGE plpgsql AS $$
BEGIN
	IF NOT EXISTS (SELECT FROM payonce.run_attempt a
	    WHERE a.rebuy_by IS NOT NULL) THEN
		RETURN false;
	END IF;
	RETURN (SELECT a.rebuy_by IS NOT NULL FROM payonce.run_attempt a
	    WHERE a.job_id = (SELECT t.job_id FROM payonce.generation_task t
		WHERE t.kind = p_kind ORDER BY t.updated_at DESC LIMIT 1)
	    ORDER BY a.began_at DESC LIMIT 1) IS TRUE;
END $$;
