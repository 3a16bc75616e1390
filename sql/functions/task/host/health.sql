-- health.sql - whether a kind's provider is in trouble, since when, and why.
--
-- Only this file writes payonce.outage.  The supervisor gives each response a class: good, lost
-- (the task may park), refused (a free overload), unreached or unsent.  A rate limit has none.
-- The row with the model '*' counts a kind's lost responses and its silence, and holds the kind.
-- The other rows count what is free, and only explain a pause.  The record outlives a hold, so
-- a relapse continues the outage.  It never says whether something was billed.

-- The numbers of the rule.
CREATE OR REPLACE FUNCTION payonce.health_rules(OUT bad_weight int, OUT quiet interval,
    OUT passing_checks int, OUT passing_probes int,
    OUT silent_after interval, OUT lone_silent_after interval, OUT slower_by int,
    OUT compared_tasks int, OUT timeout_share int, OUT finding_after interval,
    OUT refuse_calls_after interval, OUT expiries int)
LANGUAGE plpgsql IMMUTABLE AS $$
BEGIN
	-- A good response weighs 1, so an outage ends where fewer than a third of the requests fail.
	bad_weight := 2;
	-- Trouble after so long a rest is a new outage, with a new alert.
	quiet := '10 minutes';
	-- If half of all requests fail, so many pass in a row once in 4096 tries.  A check that has
	-- always failed needs as many, since it would also do so at 80 % errors.
	passing_checks := 12;
	-- Fewer pass by luck too often, and more would delay a kind whose generations are long.
	passing_probes := 3;
	-- A healthy provider may stall for a few seconds.
	silent_after := '20 seconds';
	-- One customer's requests may simply be long.
	lone_silent_after := '75 seconds';
	-- A request is overdue at this multiple of the longest among so many recent ones.
	slower_by := 4;
	compared_tasks := 20;
	-- Without any to compare, it is overdue at its timeout divided by this.
	timeout_share := 3;
	-- Free refusals that end sooner need nobody's attention.
	finding_after := '20 seconds';
	-- A gateway call outlasts a shorter loss of the network.
	refuse_calls_after := '30 seconds';
	-- So many steps in a row do not expire by chance.
	expiries := 5;
END $$;

-- Locks a kind's record if it is free.  Nobody waits, since its writers have locked tasks or a hold.
CREATE OR REPLACE FUNCTION payonce.lock_outage(p_kind text) RETURNS boolean
LANGUAGE plpgsql AS $$
BEGIN
	RETURN pg_try_advisory_xact_lock('payonce.outage'::regclass::oid::int, hashtext(p_kind));
END $$;

-- Whether something that happened then still belongs to the present outage.
CREATE OR REPLACE FUNCTION payonce.is_recent(p_at timestamptz) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
BEGIN
	RETURN (p_at > now() - (payonce.health_rules()).quiet) IS TRUE;
END $$;

-- The record that concerns a task, or NULL.  Its since is NULL until the trouble is an outage.
CREATE OR REPLACE FUNCTION payonce.outage_of(t payonce.generation_task) RETURNS payonce.outage
LANGUAGE plpgsql STABLE AS $$
BEGIN
	RETURN (SELECT o FROM payonce.outage o
	    WHERE o.kind = t.kind AND o.score > 0 AND CASE o.model
		WHEN '*' THEN EXISTS (SELECT FROM payonce.kind_hold h
		    WHERE h.kind = t.kind AND h.reason = 'breaker')
		ELSE payonce.is_recent(o.last_at) AND o.model IN ('', coalesce(t.model,
		    (SELECT k.model FROM payonce.kind k WHERE k.kind = t.kind))) END
	    ORDER BY o.since LIMIT 1);
END $$;

-- A clause that describes the record o, or NULL.  Clients read it, so it lacks the provider's
-- message, which may repeat another client's prompt.
CREATE OR REPLACE FUNCTION payonce.outage_text(o payonce.outage, p_vendor text DEFAULT 'the provider')
RETURNS text LANGUAGE plpgsql STABLE AS $$
BEGIN
	RETURN CASE o.class
	    WHEN 'lost' THEN p_vendor || ' has been failing'
	    WHEN 'silent' THEN p_vendor || ' has not responded'
	    WHEN 'refused' THEN p_vendor || ' has been refusing requests'
	    WHEN 'unreached' THEN p_vendor || ' has been unreachable'
	    WHEN 'unsent' THEN 'the service has been unable to send requests' END
	    || concat(' since ' || to_char(o.since AT TIME ZONE 'UTC', CASE
		WHEN o.since > now() - interval '12 hours' THEN 'HH24:MI:SS "UTC"'
		ELSE 'YYYY-MM-DD HH24:MI "UTC"' END),
	    ' (' || replace(o.reason, '_', ' ') || ')');
END $$;

-- Counts a bad response to the task t, and holds its kind if that is due.  With p_since it
-- begins an outage at that time, whatever the score.  The caller has locked the record.
CREATE OR REPLACE FUNCTION payonce.note_bad(p_host text, t payonce.generation_task, p_class text,
    p_reason text, p_detail text, p_since timestamptz DEFAULT NULL) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
	o		payonce.outage;
	v_weight	int := (payonce.health_rules()).bad_weight;
	v_limit		int := (SELECT v_weight * nullif(k.breaker, 0) FROM payonce.kind k
			    WHERE k.kind = payonce.configured_kind(t.kind));
	v_model		text := CASE WHEN p_class IN ('lost', 'silent') THEN '*'
			    WHEN p_class = 'refused' THEN coalesce(nullif(t.model, '*'), '') ELSE '' END;
BEGIN
	IF v_limit IS NULL THEN
		RETURN;
	END IF;
	INSERT INTO payonce.outage (kind, model, last_at) VALUES (t.kind, v_model, now())
	ON CONFLICT DO NOTHING;
	SELECT * INTO o FROM payonce.outage u WHERE u.kind = t.kind AND u.model = v_model;
	-- A request from before the latest hold or release says nothing new.
	IF t.submit_started_at < o.switched_at THEN
		RETURN;
	END IF;
	o.customer := CASE WHEN o.score = 0 OR o.customer = t.customer THEN t.customer END;
	o.score := CASE WHEN p_since IS NULL THEN least(v_limit, o.score + v_weight) ELSE v_limit END;
	IF o.score = v_limit THEN
		o.since := coalesce(o.since, p_since, now());
	END IF;
	UPDATE payonce.outage u SET score = o.score, since = o.since, customer = o.customer,
	       class = p_class, reason = p_reason, task_id = t.id, last_at = now()
	 WHERE u.kind = t.kind AND u.model = v_model;
	IF o.score = v_limit AND v_model = '*' THEN
		PERFORM payonce.hold_kind(p_host, t.kind, 'breaker', p_detail);
	END IF;
END $$;

-- Counts a good response to the task t.  One is enough to end trouble that was free, silent, or
-- only another customer's.  The caller has locked the record.
CREATE OR REPLACE FUNCTION payonce.note_good(t payonce.generation_task) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
	o	payonce.outage;
BEGIN
	DELETE FROM payonce.outage u WHERE u.kind = t.kind AND u.model IN ('', nullif(t.model, '*'));
	SELECT * INTO o FROM payonce.outage u WHERE u.kind = t.kind AND u.model = '*' AND u.score > 0;
	IF NOT FOUND OR (o.class <> 'silent' AND t.submit_started_at < o.switched_at) THEN
		RETURN;
	END IF;
	o.score := CASE WHEN o.since IS NULL OR o.class = 'silent' OR o.customer <> t.customer
	    THEN 0 ELSE o.score - 1 END;
	UPDATE payonce.outage u SET score = o.score, since = CASE WHEN o.score > 0 THEN u.since END
	 WHERE u.kind = t.kind AND u.model = '*';
	IF o.class = 'silent' THEN
		PERFORM payonce.release_kind(h.kind, format('a response (task %s)', t.id))
		   FROM payonce.kind_hold h
		  WHERE h.kind = t.kind AND h.reason = 'breaker' AND payonce.ends_by_itself(h);
	END IF;
END $$;

-- Part of write(): counts the responses among the changes that were made.
CREATE OR REPLACE FUNCTION payonce.note_responses(p_host text, p_changes payonce.change[],
    p_made payonce.transition[]) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
	v	record;
	t	payonce.generation_task;
	v_kinds	text[] := ARRAY(SELECT o.kind FROM payonce.outage o WHERE o.score > 0);
BEGIN
	FOR v IN SELECT c.id, c.health, c.reason, c.detail,
		    (SELECT g.kind FROM payonce.generation_task g WHERE g.id = c.id)
	      FROM unnest(p_changes) c JOIN unnest(p_made) m USING (id)
	     WHERE c.health IS NOT NULL AND m.from_status = 'RUNNING' ORDER BY c.id
	LOOP
		CONTINUE WHEN v.health = 'good' AND v.kind <> ALL (v_kinds);
		CONTINUE WHEN NOT payonce.lock_outage(v.kind);
		t := payonce.task_without_input(v.id);
		IF v.health = 'good' THEN
			PERFORM payonce.note_good(t);
			CONTINUE;
		END IF;
		-- Whatever the provider has said, it was reached.
		DELETE FROM payonce.outage o WHERE o.kind = t.kind AND v.health IN ('lost', 'refused')
		   AND o.class IN ('unreached', 'unsent');
		PERFORM payonce.note_bad(p_host, t, v.health, v.reason, v.detail);
		v_kinds := v_kinds || v.kind;
	END LOOP;
END $$;

-- Records that the breaker has held or released a kind, and returns whether it did so recently.
CREATE OR REPLACE FUNCTION payonce.note_switch(p_kind text) RETURNS boolean
LANGUAGE plpgsql AS $$
DECLARE
	v_last_at	timestamptz := (SELECT o.switched_at FROM payonce.outage o
			    WHERE o.kind = p_kind AND o.model = '*');
BEGIN
	IF payonce.lock_outage(p_kind) THEN
		UPDATE payonce.outage o SET switched_at = clock_timestamp(), last_at = now()
		 WHERE o.kind = p_kind AND o.model = '*';
	END IF;
	RETURN payonce.is_recent(v_last_at);
END $$;

-- Whether an alert for this event is the first of an outage.  For alerts, an outage lasts while the
-- breaker holds the kind, and until it has been quiet.
CREATE OR REPLACE FUNCTION payonce.begins_outage(p_type text, p_kind text) RETURNS boolean
LANGUAGE plpgsql AS $$
DECLARE
	v_last_at	timestamptz;
BEGIN
	IF NOT EXISTS (SELECT FROM payonce.kind k WHERE k.kind = 'alert' AND p_type = ANY (k.events))
	    OR NOT payonce.lock_outage(p_kind) THEN
		RETURN false;
	END IF;
	SELECT o.alerted_at INTO v_last_at FROM payonce.outage o WHERE o.kind = p_kind AND o.model = '*';
	INSERT INTO payonce.outage (kind, last_at, alerted_at) VALUES (p_kind, now(), now())
	ON CONFLICT (kind, model) DO UPDATE SET alerted_at = now();
	RETURN v_last_at IS NULL OR (NOT payonce.is_recent(v_last_at)
	    AND (p_type = 'kind.held' OR NOT EXISTS (
		SELECT FROM payonce.kind_hold h WHERE h.kind = p_kind AND h.reason = 'breaker')));
END $$;

-- Part of a tick: deletes the records that have been quiet.  A few lost responses in a row stay for
-- a week, so that a shop with two orders an hour is held too.
CREATE OR REPLACE FUNCTION payonce.forget_outages() RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
	DELETE FROM payonce.outage o WHERE CASE
	    WHEN payonce.is_recent(greatest(o.last_at, o.alerted_at)) THEN false
	    WHEN o.model = '*' AND o.score > 0 AND o.since IS NULL
		AND o.last_at > now() - interval '7 days' THEN false
	    WHEN EXISTS (SELECT FROM payonce.kind_hold h
		WHERE h.kind = o.kind AND h.reason = 'breaker') THEN false
	    ELSE payonce.lock_outage(o.kind) END;
	DELETE FROM payonce.overdue_request r WHERE r.task_id IN (
	    SELECT s.task_id FROM payonce.overdue_request s
	     WHERE NOT payonce.is_overdue(payonce.task_without_input(s.task_id)) FOR UPDATE SKIP LOCKED);
END $$;
