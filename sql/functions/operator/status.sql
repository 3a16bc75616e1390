-- status.sql - status views for operators.

-- In how many seconds a generation is likely to be done, by the usual time of its
-- model; 0: any moment; NULL: it is not under way, or nobody knows.
CREATE OR REPLACE FUNCTION payonce.left_s(t payonce.generation_task) RETURNS int
LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
	SELECT greatest(0, d.usual_ms / 1000.0
	    - extract(epoch FROM now() - t.submitted_at))::int
	  FROM payonce.duration d
	 WHERE d.kind = t.kind AND d.model = coalesce(t.model, '')
	   AND t.status = 'SUBMITTED' AND t.result IS NULL
$$;

-- Since when the oldest of the due tasks of a kind could have begun.  Each
-- priority has a line of its own, and a less urgent one may stand still while
-- the others move.  The first of a line may have just come back from a refusal,
-- so a hundred of each are looked at, whatever stands behind them.
CREATE OR REPLACE FUNCTION payonce.pending_since(p_kind text) RETURNS timestamptz
LANGUAGE sql STABLE
    SET enable_seqscan = off SET enable_bitmapscan = off
AS $$
	WITH RECURSIVE line AS (
		(SELECT t.files_host, t.priority FROM payonce.generation_task t
		  WHERE t.kind = p_kind AND t.status = 'PENDING' AND t.due
		  ORDER BY t.files_host, t.priority LIMIT 1)
		UNION ALL
		SELECT n.* FROM line l CROSS JOIN LATERAL (
			SELECT t.files_host, t.priority
			  FROM payonce.generation_task t
			 WHERE t.kind = p_kind AND t.status = 'PENDING'
			   AND t.due AND (t.files_host, t.priority)
				> (l.files_host, l.priority)
			 ORDER BY t.files_host, t.priority LIMIT 1) n)
	SELECT min(f.since)
	  FROM (SELECT * FROM line LIMIT 100) l CROSS JOIN LATERAL (
		-- a step could not begin before its parents had ended
		SELECT CASE WHEN t.parent_count = 0 THEN t.run_at
			ELSE greatest(t.run_at, t.updated_at) END AS since
		  FROM payonce.generation_task t
		 WHERE t.kind = p_kind AND t.status = 'PENDING' AND t.due
		   AND t.files_host = l.files_host AND t.priority = l.priority
		 -- an ORDER BY would walk over the ended tasks, by their ids
		 LIMIT 100) f
$$;

-- Open tasks by kind.  People put that into "watch", so nothing here walks over
-- the ended ones, and a count ends at 10001, which stands for "more".  Each is
-- of one index; the settings keep the planner from the table, which it
-- would rather scan for so many rows.
CREATE OR REPLACE FUNCTION payonce.count_open() RETURNS TABLE (kind text, waiting bigint,
    pending bigint, scheduled bigint, running bigint, submitted bigint,
    parked bigint, canceling bigint, pending_since timestamptz,
    parked_since timestamptz)
LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
    SET enable_seqscan = off SET enable_bitmapscan = off
AS $$
#variable_conflict use_variable
BEGIN
	kind := '';
	LOOP
		kind := (SELECT min(t.kind) FROM payonce.generation_task t
		    WHERE t.kind > kind);
		EXIT WHEN kind IS NULL;
		waiting := (SELECT count(*) FROM (
		    SELECT FROM payonce.generation_task t
		     WHERE t.kind = kind AND t.status = 'WAITING'
		     LIMIT 10001) c);
		pending := (SELECT count(*) FROM (
		    SELECT FROM payonce.generation_task t
		     WHERE t.kind = kind AND t.status = 'PENDING' AND t.due
		     LIMIT 10001) c);
		scheduled := (SELECT count(*) FROM (
		    SELECT FROM payonce.generation_task t
		     WHERE t.kind = kind AND t.status = 'PENDING'
		       AND NOT t.due LIMIT 10001) c);
		SELECT count(*) FILTER (WHERE c.status = 'RUNNING'),
		    count(*) FILTER (WHERE c.status = 'SUBMITTED'),
		    count(c.cancel_requested_at)
		  INTO running, submitted, canceling FROM (
		    SELECT t.status, t.cancel_requested_at
		      FROM payonce.generation_task t
		     WHERE t.kind = kind
		       AND t.status IN ('RUNNING', 'SUBMITTED')
		     LIMIT 10001) c;
		SELECT count(*), min(c.parked_at) INTO parked, parked_since
		  FROM (SELECT t.parked_at FROM payonce.generation_task t
		     WHERE t.kind = kind AND t.status = 'OUTCOME_UNKNOWN'
		     LIMIT 10001) c;
		pending_since := payonce.pending_since(kind);
		-- all tasks of a kind may have ended
		IF waiting + pending + scheduled + running + submitted
		    + parked > 0 THEN
			RETURN NEXT;
		END IF;
	END LOOP;
END $$;

CREATE OR REPLACE VIEW payonce.kind_status AS
SELECT coalesce(c.kind, h.kind) AS kind, coalesce(c.waiting, 0) AS waiting,
    coalesce(c.pending, 0) AS pending, coalesce(c.scheduled, 0) AS scheduled,
    coalesce(c.running, 0) AS running, coalesce(c.submitted, 0) AS submitted,
    coalesce(c.parked, 0) AS parked,
    coalesce(c.canceling, 0) AS canceling,	-- of running and submitted
    c.pending_since, c.parked_since,		-- of the oldest
    h.reason AS held_reason, h.detail AS held_detail, h.since AS held_since,
    h.by_host AS held_by, h.until_at AS held_until,
    -- These count ended tasks, but only in a query that selects them.
    (SELECT count(*) FROM payonce.generation_task t WHERE t.status = 'SUCCEEDED'
	AND t.kind = coalesce(c.kind, h.kind)) AS succeeded,
    (SELECT count(*) FROM payonce.generation_task t WHERE t.status = 'FAILED'
	AND t.kind = coalesce(c.kind, h.kind)) AS failed,
    (SELECT count(*) FROM payonce.generation_task t WHERE t.status = 'CANCELED'
	AND t.reason IS DISTINCT FROM 'not_needed'
	AND t.kind = coalesce(c.kind, h.kind)) AS canceled
  FROM payonce.count_open() c
  FULL JOIN payonce.kind_hold h ON h.kind = c.kind;

-- What no host can take, because the one that has the files of a step's parents, or
-- of a result, is not there or does not serve the kind; and what a person may do.
CREATE OR REPLACE VIEW payonce.files_awaited AS
SELECT s.files_host AS owner, s.kind, s.tasks, a.step || ': ' || a.command AS advice,
    a.step, a.command
  FROM (SELECT w.files_host, w.kind, count(*) AS tasks FROM (
		SELECT t.files_host, t.kind FROM payonce.generation_task t
		 WHERE t.status = 'PENDING' AND t.due AND t.files_host <> ''
		   AND t.files_host <> payonce.batch_owner()
		UNION ALL
		SELECT t.files_host, t.kind FROM payonce.generation_task t
		 WHERE t.status IN ('RUNNING', 'SUBMITTED')
		   AND t.files_host <> '' AND t.result IS NOT NULL) w
	 GROUP BY w.files_host, w.kind) s,
       LATERAL (SELECT strpos(s.files_host, ' and ') > 0) f(is_spread),
       LATERAL (SELECT CASE WHEN f.is_spread
		THEN 'no host has all of them: copy them to one host, into the same directory '
		    'as now, and give up the others'
		ELSE format('start payonced there, with a kind %s; if the host is gone for good, '
		    'or its files were copied to the same directory on another', s.kind) END,
	    format('payonce waive %s%s --note WHY', split_part(s.files_host, ' and ', 1),
		CASE WHEN f.is_spread THEN ' --force' END)) a(step, command)
 WHERE NOT EXISTS (SELECT FROM payonce.host h
	JOIN payonce.host_lease l ON payonce.host_of(l.owner) = h.owner
	 AND l.expires_at > clock_timestamp()
	WHERE h.owner = s.files_host AND h.left_at IS NULL
	  AND h.kinds ? s.kind);

-- The pauses that still last.  One of a former life of its supervisor ended
-- with that.  Of a kind's paused models, the one with the longest wait is shown.
CREATE OR REPLACE VIEW payonce.pause_status AS
SELECT DISTINCT ON (p.kind, p.owner) p.kind, p.owner, p.reason, p.detail,
    p.until_at,
    ceil(extract(epoch FROM p.until_at - clock_timestamp()))::bigint AS left_s,
    nullif(p.model, '') AS model
  FROM payonce.kind_pause p
  JOIN payonce.host h ON h.owner = p.owner AND h.started_at <= p.at
   AND h.left_at IS NULL
 WHERE p.until_at > clock_timestamp()
   AND NOT EXISTS (SELECT 1 FROM payonce.kind_hold k WHERE k.kind = p.kind)
 ORDER BY p.kind, p.owner, p.until_at DESC;

CREATE OR REPLACE VIEW payonce.host_status AS
SELECT h.owner, h.hostname, h.pid, h.version, h.kinds, h.started_at,
    h.seen_at, h.left_at,
    extract(epoch FROM clock_timestamp() - h.seen_at)::bigint AS silent_s,
    coalesce(f.in_flight, 0) AS in_flight,
    coalesce(f.lease_lost, 0) AS lease_lost
  FROM payonce.host h
  LEFT JOIN (SELECT l.owner, count(*) AS in_flight,
	    count(*) FILTER (WHERE l.expires_at <= clock_timestamp())
		AS lease_lost
	  FROM payonce.lease l GROUP BY l.owner) f ON f.owner = h.owner;
