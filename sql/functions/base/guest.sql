-- guest.sql - batches that share the private instance (frontend/instance/README.md).
--
-- Such a batch is a guest.  It has a host of its own, batch--NAME, and only that
-- host serves its kinds, PROVIDER--NAME.

-- The guest's name in that of a kind or host; NULL for any other.
CREATE OR REPLACE FUNCTION payonce.guest_of(p_name text) RETURNS text
LANGUAGE sql IMMUTABLE
RETURN CASE WHEN pg_catalog.strpos(p_name, '--') > 0 THEN pg_catalog.substring(p_name,
    '--([0-9a-f]{12})(?:-vendor-batch)?$') END;

-- Whether this database is a private instance that has had a guest.
CREATE OR REPLACE FUNCTION payonce.has_guests() RETURNS boolean
LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	RETURN EXISTS (SELECT FROM payonce.host h
	    WHERE payonce.guest_of(h.owner) IS NOT NULL);
END $$;

-- Whether a purge may reach a task.  By default it reaches all but the guests'.
-- A session can set payonce.purge_scope to "*", or to one job.
CREATE OR REPLACE FUNCTION payonce.in_purge_scope(p_kind text, p_job bigint)
RETURNS boolean LANGUAGE sql STABLE
RETURN CASE coalesce(pg_catalog.current_setting('payonce.purge_scope', true), '')
    WHEN '' THEN payonce.guest_of(p_kind) IS NULL
    WHEN '*' THEN true
    ELSE pg_catalog.current_setting('payonce.purge_scope', true)
	IS NOT DISTINCT FROM p_job::text END;

-- Whether a budget of this host and period counts a kind.  A guest's budget without
-- a period is the total of that batch, as when each batch had its own database.
CREATE OR REPLACE FUNCTION payonce.in_budget_scope(p_host text, p_per text, p_kind text)
RETURNS boolean LANGUAGE sql IMMUTABLE
RETURN p_per <> 'ever' OR payonce.guest_of(p_host) IS NULL
    OR payonce.guest_of(p_host) IS NOT DISTINCT FROM payonce.guest_of(p_kind);

-- Called when a guest's host has stopped, so that the reports of an instance with
-- many batches list only kinds that were used, and holds that keep a task waiting.
CREATE OR REPLACE FUNCTION payonce.guest_stopped(p_guest text) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	DELETE FROM payonce.kind_hold h WHERE payonce.guest_of(h.kind) = p_guest
	   AND NOT EXISTS (SELECT FROM payonce.generation_task t
		WHERE t.kind = h.kind AND t.finished_at IS NULL);
	DELETE FROM payonce.kind k WHERE payonce.guest_of(k.kind) = p_guest
	   AND NOT EXISTS (SELECT FROM payonce.generation_task t WHERE t.kind = k.kind);
END $$;

-- Whether this is a private instance, whose hosts come and go with its commands.
CREATE OR REPLACE FUNCTION payonce.is_private() RETURNS boolean
LANGUAGE sql STABLE
RETURN (pg_catalog.current_setting('payonce.is_private', true) = 'on') IS TRUE;
