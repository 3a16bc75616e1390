-- server.sql - the identity, settings and schema version of the server.

-- Where WAL functions are refused, as on Aurora, the server's start time stands
-- in.  It changes with every failover, and also with a plain restart.
CREATE OR REPLACE FUNCTION payonce.server_timeline() RETURNS bigint LANGUAGE plpgsql AS $$
BEGIN
	-- the control file tells a new timeline only after a checkpoint
	RETURN ('x' || substr(pg_walfile_name(pg_current_wal_insert_lsn()),
	    1, 8))::bit(32)::bigint;
EXCEPTION WHEN OTHERS THEN
	IF pg_is_in_recovery() THEN
		RAISE;
	END IF;
	RETURN extract(epoch FROM pg_postmaster_start_time()) * 1000000;
END $$;

-- The start time stands in here too, since timelines of two servers can match.
CREATE OR REPLACE FUNCTION payonce.server_system() RETURNS text
LANGUAGE plpgsql AS $$
BEGIN
	RETURN (pg_control_system()).system_identifier;
EXCEPTION WHEN OTHERS THEN
	RETURN (extract(epoch FROM pg_postmaster_start_time()) * 1000000)::bigint;
END $$;

-- Other numbers stand here after pg_restore, into the same server as well.  Every gateway
-- call and claim asks, and PL/pgSQL keeps the plan.
CREATE OR REPLACE FUNCTION payonce.server_place() RETURNS text LANGUAGE plpgsql AS $$
BEGIN
	RETURN (SELECT format('%s/%s', d.oid, 'payonce.generation_task'::regclass::oid)
	  FROM pg_catalog.pg_database d
	 WHERE d.datname = pg_catalog.current_database());
END $$;

-- The history that the database is in, unless is_same_server() denies it.
CREATE OR REPLACE VIEW payonce.newest_incarnation AS
SELECT i.* FROM payonce.incarnation i ORDER BY i.n DESC LIMIT 1;

-- A payonced that knows this schema version, or a later one, works with the
-- schema as it is.  A migration that the payonced before it cannot live with
-- puts its own number here.
CREATE OR REPLACE FUNCTION payonce.serves_from() RETURNS int LANGUAGE sql IMMUTABLE
    SET search_path = pg_catalog, pg_temp SET jit = off
AS 'SELECT 162';

-- What a supervisor must know of the server before it claims.  problem says
-- what to change; NULL: nothing.
CREATE OR REPLACE FUNCTION payonce.settings_for(p_durable_storage boolean)
RETURNS TABLE (system_id text,
    timeline bigint, schema_version int, serves_from int, problem text)
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
#variable_conflict use_column
DECLARE
	v_or	text := ' (on a managed server, see durable_storage in payonce.conf(5))';
BEGIN
	RETURN QUERY
	SELECT payonce.server_system(),
	    CASE WHEN pg_is_in_recovery() THEN 0
	    ELSE payonce.server_timeline() END,
	    coalesce((SELECT max(m.version) FROM payonce.migration m), 0),
	    payonce.serves_from(), (SELECT string_agg(p.problem, '; ') FROM (VALUES
		(CASE WHEN pg_is_in_recovery() THEN 'the server is a standby: '
		    'connect to the primary' END),
		(CASE WHEN current_setting('server_encoding') <> 'UTF8' THEN
		    format('the database is encoded in %s and cannot store '
		    'every response: use one that was created with ENCODING '
		    'UTF8 (and TEMPLATE template0)',
		    current_setting('server_encoding')) END),
		(CASE WHEN current_setting('fsync') <> 'on'
		    AND NOT p_durable_storage THEN
		    'fsync is off: a crash of the server may lose a mark; set '
		    'fsync = on in postgresql.conf and reload' || v_or END),
		(CASE WHEN current_setting('full_page_writes') <> 'on'
		    AND NOT p_durable_storage THEN
		    'full_page_writes is off: a crash of the server may '
		    'damage the task table; set full_page_writes = on in '
		    'postgresql.conf and reload' || v_or END),
		(CASE WHEN current_setting('synchronous_commit') = 'off' THEN
		    'synchronous_commit is off: a mark may be lost after it '
		    'was confirmed; ' || format('ALTER ROLE %I SET '
		    'synchronous_commit = on (or remove it from '
		    'postgresql.conf, the database or the connection)',
		    session_user) END)
	    ) AS p(problem));
END $$;

CREATE OR REPLACE FUNCTION payonce.settings() RETURNS TABLE (system_id text,
    timeline bigint, schema_version int, serves_from int, problem text)
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	RETURN QUERY SELECT * FROM payonce.settings_for(false);
END $$;
