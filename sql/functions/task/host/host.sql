-- host.sql - what a supervisor says of itself and of its kinds.

CREATE OR REPLACE FUNCTION payonce.host_seen(p_host text, p_hostname text, p_pid int,
    p_version text, p_kinds jsonb, p_beacon bigint,
    p_local_kinds text[], p_shares_files boolean,
    p_lease_s int) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
DECLARE
	v_beacon	bigint;
BEGIN
	-- A number on top of one that is not here would hide that it is not.
	SELECT h.beacon INTO v_beacon FROM payonce.host h
	 WHERE h.owner = p_host FOR UPDATE;
	IF coalesce(v_beacon, 0) < p_beacon - 1 THEN
		PERFORM payonce.refuse_history();
	END IF;
	INSERT INTO payonce.host AS h (owner, hostname, pid, version, kinds,
	    local_kinds, shares_files, beacon, lease_s)
	VALUES (p_host, p_hostname, p_pid, p_version, p_kinds, p_local_kinds,
	    p_shares_files, p_beacon, p_lease_s)
	ON CONFLICT (owner) DO UPDATE
	   SET beacon = greatest(h.beacon, EXCLUDED.beacon),
	       hostname = EXCLUDED.hostname, pid = EXCLUDED.pid,
	       version = EXCLUDED.version, kinds = EXCLUDED.kinds,
	       local_kinds = EXCLUDED.local_kinds,
	       shares_files = EXCLUDED.shares_files,
	       lease_s = EXCLUDED.lease_s,
	       seen_at = EXCLUDED.seen_at, left_at = NULL;
	PERFORM payonce.unpin_calls();
	PERFORM payonce.drop_parts(NULL);
	PERFORM payonce.drop_stale_upload();
	PERFORM payonce.add_up_spend();
	PERFORM payonce.refresh_corrections();
	PERFORM payonce.use_freed_money(p_host);
	PERFORM payonce.resend_lost();
END $$;

-- A process ends, and people need not wait for its silence to tell.  Nothing
-- else looks at it: who waits for the receipts of this host goes on waiting,
-- for it may hold what a restored database has forgotten.  A process that
-- another one has followed already (p_pid) says nothing.
CREATE OR REPLACE FUNCTION payonce.host_left(p_host text, p_pid int) RETURNS boolean
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	UPDATE payonce.host h SET left_at = clock_timestamp()
	 WHERE h.owner = p_host AND h.pid = p_pid;
	RETURN FOUND;
END $$;

-- The first reason for a hold stays until the kind is released.
CREATE OR REPLACE FUNCTION payonce.hold_kind(p_host text, p_kind text, p_reason text,
    p_detail text) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
DECLARE
	v_is_relapse	boolean := false;
BEGIN
	IF p_reason = 'breaker' AND payonce.run_retries_itself(p_kind) THEN
		RETURN;
	END IF;
	INSERT INTO payonce.kind_hold (kind, reason, detail, by_host)
	VALUES (p_kind, p_reason, p_detail, p_host)
	ON CONFLICT (kind) DO NOTHING;
	IF NOT FOUND THEN
		RETURN;
	END IF;
	IF p_reason = 'breaker' THEN
		v_is_relapse := payonce.note_switch(p_kind);
		-- The supervisor logs every message that has this code.
		RAISE INFO 'kind=% held, reason: %; it resumes when the provider accepts requests', p_kind,
		    concat_ws(': ', p_reason, p_detail) USING ERRCODE = 'PO100';
	END IF;
	-- Only 'held' reaches webhooks and alerts.
	INSERT INTO payonce.kind_event (kind, action, reason, detail, actor)
	VALUES (p_kind, CASE WHEN v_is_relapse THEN 'held again' ELSE 'held' END, p_reason, p_detail,
	    p_host);
END $$;

-- p_ms: how long from now; 0: all pauses of the kind are over.  A provider that
-- asks for patience every few seconds leaves an event every ten minutes, not one
-- each time.  p_model '': the whole kind.
CREATE OR REPLACE FUNCTION payonce.pause_model(p_host text, p_kind text, p_reason text,
    p_detail text, p_ms bigint, p_model text) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
DECLARE
	v_now	timestamptz := clock_timestamp();
	v_until	timestamptz := v_now + p_ms * interval '1 millisecond';
BEGIN
	DELETE FROM payonce.kind_pause k
	 WHERE k.kind = p_kind AND k.owner = p_host
	   AND k.until_at < v_now - CASE WHEN p_ms > 0 THEN interval '10 minutes'
		ELSE interval '0' END;
	IF p_ms <= 0 THEN
		DELETE FROM payonce.kind_pause k
		 WHERE k.kind = p_kind AND k.owner = p_host;
		IF FOUND THEN
			INSERT INTO payonce.kind_event (kind, action, reason,
			    actor)
			VALUES (p_kind, 'resumed', p_reason, p_host);
		END IF;
		RETURN;
	END IF;
	INSERT INTO payonce.kind_pause AS k (kind, owner, reason, detail,
	    until_at, told_at, at, model)
	VALUES (p_kind, p_host, p_reason, p_detail, v_until, v_now, v_now, p_model)
	ON CONFLICT (kind, owner, model) DO UPDATE
	   SET reason = EXCLUDED.reason, detail = EXCLUDED.detail,
	       until_at = EXCLUDED.until_at, at = v_now,
	       told_at = CASE WHEN k.reason = EXCLUDED.reason
		AND k.told_at > v_now - interval '10 minutes'
		THEN k.told_at ELSE v_now END;
	INSERT INTO payonce.kind_event (kind, action, reason, detail, actor)
	SELECT p_kind, 'paused', p_reason, p_detail, p_host
	  FROM payonce.kind_pause k
	 WHERE k.kind = p_kind AND k.owner = p_host AND k.told_at = v_now;
END $$;

-- The reason of the pause that keeps a task waiting, or NULL.  A pause that has just ended still
-- counts, since the next try may take that long to fail.
CREATE OR REPLACE FUNCTION payonce.pause_of(t payonce.generation_task) RETURNS text
LANGUAGE plpgsql STABLE AS $$
BEGIN
	RETURN (SELECT p.reason FROM payonce.kind_pause p JOIN payonce.kind k USING (kind)
	    WHERE p.kind = t.kind AND p.model IN ('', coalesce(t.model, k.model))
	      AND p.until_at > now() - interval '5 seconds'
	    ORDER BY p.until_at DESC LIMIT 1);
END $$;

-- host_left() for good, by a host that has applied all its receipts.  A copy of
-- the database that has this commit has all of the host's marks, so its barrier
-- need not wait for the host.  enter() ends the retirement: the host then joins
-- like a new one.  Returns why it is refused, or NULL.
CREATE OR REPLACE FUNCTION payonce.host_retire(p_host text, p_pid int,
    p_beacon bigint) RETURNS text
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
DECLARE
	v_task	bigint;
BEGIN
	IF NOT payonce.host_left(p_host, p_pid) THEN
		RETURN 'another process uses its name';
	END IF;
	IF NOT EXISTS (SELECT FROM payonce.host h JOIN payonce.incarnation i ON i.id = h.incarnation
	    WHERE h.owner = p_host AND i.id = (SELECT n.id FROM payonce.newest_incarnation n)
	      AND h.beacon >= p_beacon AND payonce.is_same_server(i)) THEN
		RETURN 'the database has just failed over or was restored';
	END IF;
	-- Gateway calls only prefer this host.
	UPDATE payonce.generation_task t SET files_host = ''
	 WHERE t.status = 'PENDING' AND (t.due OR NOT t.due)	-- two indexes
	   AND t.files_host = p_host AND t.parent_count = 0;
	SELECT t.id INTO v_task FROM payonce.generation_task t
	 WHERE ((t.status = 'PENDING' AND t.due)
	    OR (t.status = 'PENDING' AND NOT t.due)
	    OR t.status IN ('RUNNING', 'SUBMITTED')
	    OR t.status = 'OUTCOME_UNKNOWN')
	   AND p_host = ANY (string_to_array(t.files_host, ' and '))
	   AND (t.status = 'PENDING'
	    OR strpos(t.result::text, '"' || payonce.file_mark()) > 0);
	IF v_task IS NOT NULL THEN
		RETURN format('task %s needs files on its disk', v_task);
	END IF;
	UPDATE payonce.host h SET retired_at = h.left_at WHERE h.owner = p_host;
	RETURN NULL;
END $$;
