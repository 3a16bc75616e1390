-- history.sql - a database that forgets: incarnations and the barrier.
--
-- A failover to a lagging standby, or a restored copy, has lost the last
-- marks and ids.  Each such history is an incarnation.  Under a new one no
-- task that is older than it is claimed until every host has told what its
-- receipts know (DESIGN, 7); newer tasks without a key go on at once.
--
-- One case goes undetected: a copy of the data directory is restored without
-- recovery, and the first host to connect has never seen the database.  The
-- next host that has seen it detects the change.

-- Identifies the installation: every copy of its database has the same first history.
-- NULL if no host has entered yet, or if the database was rebuilt from receipts.
CREATE OR REPLACE FUNCTION payonce.installation() RETURNS text
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	RETURN (SELECT i.id FROM payonce.incarnation i WHERE i.why = 'first'
	    ORDER BY i.n LIMIT 1);
END $$;

-- What a host was told last must still be here: its incarnation, and the
-- number that it wrote with host_seen().  Is it not, the database went back.
-- p_is_behind: a receipt of the host knows what this database had answered
-- for and does not know.
-- Without is_applied, the caller replays its receipts (replay_bound.sql).
-- p_kept_since: receipts that it filed before (Unix seconds) are removed.  Is
-- the database a copy that knows nothing so young, what they knew is lost:
-- "removed-receipts" is waited for like a host, until a person waives it.
-- p_is_lossless: the operator states that a promoted server has every commit.
CREATE OR REPLACE FUNCTION payonce.enter(p_owner text, p_hostname text, p_pid int,
    p_version text, p_known uuid, p_beacon bigint, p_lease_s int,
    p_retention_s int, p_is_behind boolean,
    p_kept_since bigint, p_is_lossless boolean)
RETURNS TABLE (incarnation uuid, why text, is_new boolean,
    is_applied boolean, max_task_id bigint, is_too_old boolean)
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
#variable_conflict use_column
DECLARE
	v		payonce.incarnation;
	v_host		payonce.host;
	v_system	text := payonce.server_system();
	v_timeline	bigint := payonce.server_timeline();
	v_place		text := payonce.server_place();
	v_why		text;
	v_applied	boolean;
	v_too_old	boolean;
	v_name		text := payonce.host_of(p_owner);
BEGIN
	-- A new life begins: the leases of those before it are over.
	DELETE FROM payonce.host_lease l
	 WHERE payonce.host_of(l.owner) = v_name AND NOT EXISTS (
		SELECT FROM payonce.host_lease o WHERE o.owner = p_owner);
	LOCK TABLE payonce.incarnation IN SHARE ROW EXCLUSIVE MODE;
	PERFORM payonce.check_numbers();
	DELETE FROM payonce.numbering n
	 WHERE n.started_at <> pg_postmaster_start_time();
	SELECT i.* INTO v FROM payonce.newest_incarnation i;
	SELECT h.* INTO v_host FROM payonce.host h WHERE h.owner = v_name;
	-- Such a promotion counts as a restart, so a barrier that is up stays up.
	IF p_is_lossless
	    AND payonce.is_lossless_promotion(v, v_host, p_known, p_beacon, p_is_behind) THEN
		UPDATE payonce.incarnation i SET system_id = v_system, timeline = v_timeline
		 WHERE i.id = v.id RETURNING i.* INTO v;
		RAISE WARNING 'payonce: the database has failed over; by lossless_failover it '
		    'has every commit, so no task waits for receipts';
	END IF;
	v_why := CASE
	    WHEN v.id IS NULL AND p_known IS NULL THEN 'first'
	    WHEN v.id IS NULL THEN 'forgotten'
	    WHEN v.system_id <> v_system THEN 'system'
	    WHEN v.timeline <> v_timeline THEN 'timeline'
	    WHEN v.place <> v_place THEN 'restored'
	    WHEN p_known IS NOT NULL AND NOT EXISTS (
		SELECT 1 FROM payonce.incarnation i WHERE i.id = p_known)
		THEN 'forgotten'
	    WHEN p_is_behind
		OR (p_known = v.id AND coalesce(v_host.beacon, -1) < p_beacon)
		THEN 'went_back'
	    END;
	IF v_why <> 'first' THEN
		PERFORM payonce.skip_numbers(false);
	END IF;
	IF v_why IS NOT NULL THEN
		-- ids that transactions under way hold are old ones as well
		INSERT INTO payonce.incarnation AS i (system_id, timeline,
		    place, trace_at, max_task_id, lease_s, retention_s,
		    noted_by, why, lifted_at)
		SELECT v_system, v_timeline, v_place, coalesce(greatest(
		    (SELECT max(h.seen_at) FROM payonce.host h),
		    (SELECT t.created_at FROM payonce.generation_task t
			ORDER BY t.id DESC LIMIT 1)), clock_timestamp()),
		    CASE WHEN s.is_called
		    THEN s.last_value ELSE 0 END, p_lease_s, p_retention_s,
		    v_name, v_why, CASE v_why WHEN 'first'
		    THEN clock_timestamp() END
		  FROM payonce.generation_task_id_seq s
		RETURNING i.* INTO v;
		-- no token of the lost history is ever given again
		PERFORM setval('payonce.lease_token_seq',
		    s.last_value + 4294967296) FROM payonce.lease_token_seq s;
	ELSE
		UPDATE payonce.incarnation i
		   SET lease_s = greatest(i.lease_s, p_lease_s),
		       retention_s = greatest(i.retention_s, p_retention_s)
		 WHERE i.id = v.id AND i.lifted_at IS NULL;
	END IF;
	v_applied := coalesce(v_host.incarnation = v.id, false)
	    AND coalesce(p_known = v.id, false);
	-- A receipt has disproved the time, or the host's files do not agree with it.
	IF p_is_behind OR (v_host.incarnation = v.id AND NOT v_applied) THEN
		UPDATE payonce.host h SET told_at = NULL WHERE h.owner = v_name;
	END IF;
	-- a minute: two clocks
	v_too_old := v.lifted_at IS NULL AND NOT v_applied
	    AND v.trace_at < to_timestamp(p_kept_since) + interval '1 minute';
	IF v_too_old THEN
		INSERT INTO payonce.host AS h (owner, hostname, pid, version,
		    kinds, seen_at)
		VALUES ('removed-receipts', 'no host', 0, '', '{}', v.noted_at)
		ON CONFLICT (owner) DO UPDATE SET seen_at = EXCLUDED.seen_at;
	END IF;
	-- Forgotten hosts come back this way, and are waited for.
	-- What was lost is noted by now: their claims go on from their beacon.
	INSERT INTO payonce.host AS h (owner, hostname, pid, version, kinds,
	    beacon)
	VALUES (v_name, p_hostname, p_pid, p_version, '{}', p_beacon)
	ON CONFLICT (owner) DO UPDATE SET seen_at = clock_timestamp(),
	    left_at = NULL, pid = EXCLUDED.pid,
	    started_at = CASE WHEN h.pid = EXCLUDED.pid
		AND h.hostname = EXCLUDED.hostname THEN h.started_at
		ELSE EXCLUDED.started_at END,
	    beacon = greatest(h.beacon, EXCLUDED.beacon);
	RETURN QUERY SELECT v.id, v.why, v_why IS NOT NULL, v_applied,
	    v.max_task_id, v_too_old;
END $$;

-- All receipts of the host are applied under that incarnation.  The number never
-- falls: two machines with a copy of one state folder have one name, and to the
-- other one a smaller number would look like a database that went back.
CREATE OR REPLACE FUNCTION payonce.host_applied(p_host text, p_incarnation uuid,
    p_beacon bigint) RETURNS boolean
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	UPDATE payonce.host h
	   SET incarnation = p_incarnation,
	       beacon = greatest(h.beacon, p_beacon),
	       seen_at = clock_timestamp()
	 WHERE h.owner = p_host AND p_incarnation = (
		SELECT i.id FROM payonce.newest_incarnation i);
	RETURN FOUND;
END $$;

-- Who is waited for, while the barrier is up: hosts that were there not long
-- before the copy ends, and have not retired.  In a private instance with guests,
-- each kind has one host, which applies its receipts before it claims.
-- A waive also holds in later histories, until the host is seen again.
CREATE OR REPLACE VIEW payonce.awaited AS
SELECT h.owner, h.hostname, h.seen_at, i.noted_at, i.why, i.max_task_id
  FROM payonce.newest_incarnation i
  JOIN payonce.host h ON h.incarnation IS DISTINCT FROM i.id
	AND h.waived IS DISTINCT FROM i.id
	AND (h.waived IS NULL OR h.seen_at > h.waived_at)
	AND (h.retired_at = h.left_at) IS NOT TRUE
	AND (h.pid = 0 OR NOT payonce.has_guests())
	AND h.seen_at > i.trace_at - i.retention_s * interval '1 second'
 WHERE i.lifted_at IS NULL;

-- Tasks up to this id are not claimed; 0: the barrier is down.  One lease
-- must pass besides: until then a host that the database has forgotten may
-- come, and what it leased still belongs to it.
CREATE OR REPLACE FUNCTION payonce.barrier_floor() RETURNS bigint
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
DECLARE
	v	payonce.incarnation;
BEGIN
	SELECT i.* INTO v FROM payonce.newest_incarnation i;
	IF v.id IS NULL OR v.lifted_at IS NOT NULL THEN
		RETURN 0;
	END IF;
	IF clock_timestamp() < v.noted_at + v.lease_s * interval '1 second'
	    OR EXISTS (SELECT 1 FROM payonce.awaited) THEN
		RETURN v.max_task_id;
	END IF;
	UPDATE payonce.incarnation i SET lifted_at = clock_timestamp()
	 WHERE i.id = v.id AND i.lifted_at IS NULL;
	PERFORM pg_notify('payonce_new', '*');
	RETURN 0;
END $$;

-- Parks the older unmarked tasks of a waived host's paid kinds, and returns their number.  The
-- host may have sent them, and its receipts are lost.  Another host's lease proves nothing, since
-- it may be as old as the copy.  Nobody can have sent a task whose ordered time is still ahead, or
-- its dependents.
CREATE OR REPLACE FUNCTION payonce.park_waived(p_host payonce.host,
    p_history payonce.incarnation, p_detail text) RETURNS bigint
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
DECLARE
	v_now	timestamptz := clock_timestamp();
	v_ids	bigint[];
	v_id	bigint;
	v	payonce.generation_task;
	v_known_until	timestamptz;
BEGIN
	-- A task that a budget or a retry has deferred has a reason.
	WITH RECURSIVE scheduled(id) AS (
		SELECT t.id FROM payonce.generation_task t
		 WHERE t.status IN ('WAITING', 'PENDING') AND t.run_at > v_now AND t.reason IS NULL
		UNION
		SELECT d.child FROM scheduled p JOIN payonce.task_dep d ON d.parent = p.id)
	SELECT array_agg(s.id) INTO v_ids FROM (
		SELECT t.id FROM payonce.generation_task t
		 WHERE t.id <= p_history.max_task_id AND t.submit_started_at IS NULL
		   AND NOT EXISTS (SELECT FROM scheduled n WHERE n.id = t.id)
		   AND t.status IN ('WAITING', 'PENDING', 'RUNNING')
		   AND (p_host.kinds = '{}' OR p_host.kinds ? t.kind)
		   AND NOT EXISTS (SELECT 1 FROM payonce.host h
			WHERE t.kind = ANY (h.local_kinds))
		 ORDER BY t.id FOR NO KEY UPDATE) s;
	FOREACH v_id IN ARRAY coalesce(v_ids, '{}') LOOP
		v := payonce.task_without_input(v_id);
		v.status := 'OUTCOME_UNKNOWN';
		v.reason := 'host_waived';
		v.detail := p_detail;
		v.due := true;
		-- Nobody knows when it was sent, or how long it may run.
		v.submit_started_at := v_now;
		v.send_until := v_now + interval '10 minutes';
		PERFORM payonce.move_task(v, v.reason, p_detail, p_host.owner);
	END LOOP;
	-- sent_at() is then the earliest possible time.  The database has the host's marks up
	-- to its last heartbeat before the loss.
	IF p_host.seen_at < p_history.noted_at THEN
		v_known_until := p_host.seen_at;
	END IF;
	INSERT INTO payonce.restored_mark (task_id, attempt, sent_at)
	SELECT t.id, t.attempt, greatest(t.created_at, v_known_until)
	  FROM payonce.generation_task t WHERE t.id = ANY (v_ids)
	    ON CONFLICT DO NOTHING;
	RETURN coalesce(cardinality(v_ids), 0);
END $$;

-- What waits for the files of that host goes to any other one: a person may have
-- brought the files there.  Where not, a step's program fails and says so, and a
-- result whose files are lost is parked.
CREATE OR REPLACE FUNCTION payonce.free_waived(p_host text) RETURNS bigint
LANGUAGE plpgsql AS $$
DECLARE
	v_count	bigint;
BEGIN
	UPDATE payonce.generation_task t
	   SET files_host = array_to_string(array_remove(s.hosts, p_host),
		' and ')
	  FROM (SELECT w.id, string_to_array(w.files_host, ' and ') AS hosts
		  FROM payonce.generation_task w
		 -- a person may have a parked result read again
		 WHERE w.status IN ('PENDING', 'RUNNING', 'SUBMITTED',
			'OUTCOME_UNKNOWN') AND p_host
			= ANY (string_to_array(w.files_host, ' and '))
		 ORDER BY w.id FOR NO KEY UPDATE) s
	 WHERE t.id = s.id;
	GET DIAGNOSTICS v_count = ROW_COUNT;
	PERFORM pg_notify('payonce_new', '*');
	RETURN v_count;
END $$;

-- A host that nobody waits for ends that way, too: else it would be called silent
-- until a day has passed.
-- unsent: the person knows that it sent nothing that was forgotten.
CREATE OR REPLACE FUNCTION payonce.waive(host text, actor text, note text,
    force boolean DEFAULT false, unsent boolean DEFAULT false)
RETURNS TABLE (awaited bigint, parked bigint, freed bigint)
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
#variable_conflict use_column
DECLARE
	v	payonce.incarnation;
	v_host	payonce.host;
	v_is_awaited	boolean;
	v_is_silent	boolean;
	v_parked	bigint := 0;
	v_freed		bigint;
BEGIN
	IF coalesce(btrim(waive.actor), '') = ''
	    OR coalesce(btrim(waive.note), '') = '' THEN
		RAISE EXCEPTION 'payonce: waive needs an actor (who decides) '
		    'and a note (why)'
		    USING ERRCODE = 'invalid_parameter_value';
	END IF;
	SELECT h.* INTO v_host FROM payonce.host h
	 WHERE h.owner = waive.host;
	IF NOT FOUND THEN
		RAISE EXCEPTION 'payonce: there is no host %; payonce status '
		    'names them', coalesce(quote_literal(waive.host), 'NULL')
		    USING ERRCODE = 'no_data_found';
	END IF;
	v_is_awaited := EXISTS (SELECT 1 FROM payonce.awaited a
	    WHERE a.owner = waive.host);
	v_is_silent := v_host.left_at IS NULL AND v_host.seen_at
	    < clock_timestamp() - v_host.lease_s * interval '1 second';
	v_freed := payonce.free_waived(waive.host);
	IF v_freed > 0 AND v_host.left_at IS NULL
	    AND EXISTS (SELECT FROM unnest(payonce.live_hosts()) AS l(owner)
		WHERE payonce.host_of(l.owner) = waive.host)
	    AND NOT coalesce(waive.force, false) THEN
		RAISE EXCEPTION 'payonce: host % is alive, and has the files '
		    'that tasks wait for', waive.host
		    USING ERRCODE = 'object_not_in_prerequisite_state',
		    HINT = 'copy them to another host first, then --force '
			'(in SQL: force => true) lets that one run the tasks';
	END IF;
	IF NOT v_is_awaited AND v_freed = 0 AND NOT v_is_silent THEN
		RAISE EXCEPTION 'payonce: nobody waits for host %, which %',
		    waive.host, CASE WHEN v_host.left_at IS NOT NULL
		    THEN 'has ended' ELSE format('was seen %s seconds ago',
		    extract(epoch FROM clock_timestamp()
		    - v_host.seen_at)::int) END
		    USING ERRCODE = 'object_not_in_prerequisite_state';
	END IF;
	SELECT i.* INTO v FROM payonce.newest_incarnation i;
	IF v_is_awaited AND NOT coalesce(waive.force, false)
	    AND v_host.seen_at >
	    clock_timestamp() - v.lease_s * interval '1 second'
	    AND v_host.seen_at > v.noted_at THEN
		RAISE EXCEPTION 'payonce: host % was seen % seconds ago and is '
		    'applying its receipts; wait for it (force gives up what '
		    'it knows)', waive.host,
		    extract(epoch FROM clock_timestamp() - v_host.seen_at)::int
		    USING ERRCODE = 'object_not_in_prerequisite_state';
	END IF;
	IF v_is_awaited AND NOT coalesce(waive.unsent, false) THEN
		v_parked := payonce.park_waived(v_host, v, format(
		    'host %s may have sent it before it was lost with its '
		    'receipts (%s)', waive.host, waive.note));
	END IF;
	-- If a loss is still undetected, nothing was parked, so its barrier must await the host.
	UPDATE payonce.host h
	   SET waived = CASE WHEN v_is_awaited OR payonce.is_history_checked(v) THEN v.id END,
	       waived_by = waive.actor,
	       waived_note = waive.note, waived_at = clock_timestamp(),
	       left_at = CASE WHEN v_is_silent THEN h.seen_at ELSE h.left_at END
	 WHERE h.owner = waive.host;
	RETURN QUERY SELECT count(*), v_parked, v_freed FROM payonce.awaited;
END $$;
