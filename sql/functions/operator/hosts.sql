-- hosts.sql - what reports say about the hosts: which are alive, and how busy.
--
-- The planner inlines these functions into the programs' queries.

-- Each payonced renews seen_at three times in a lease, and sets left_at when it ends.  A host that
-- is silent for a lease, and some seconds for a slow database, has lost its tasks to the others.
CREATE OR REPLACE FUNCTION payonce.is_alive(h payonce.host) RETURNS boolean
LANGUAGE sql STABLE AS $$
	SELECT h.pid <> 0 AND h.left_at IS NULL
	   AND h.seen_at > now() - (h.lease_s + 10) * interval '1 second'
$$;

CREATE OR REPLACE FUNCTION payonce.alive_hosts() RETURNS SETOF payonce.host
LANGUAGE sql STABLE AS $$
	SELECT * FROM payonce.host h WHERE payonce.is_alive(h)
$$;

CREATE OR REPLACE FUNCTION payonce.host_state(h payonce.host) RETURNS text
LANGUAGE sql STABLE AS $$
	SELECT CASE
	    WHEN payonce.is_alive(h) THEN 'alive'
	    WHEN h.left_at IS NULL THEN 'silent'
	    ELSE 'stopped' END
$$;

-- The hosts whose receipts are awaited.  One that is applying them runs in the new history.
CREATE OR REPLACE VIEW payonce.awaited_status AS
SELECT a.owner, a.hostname, a.seen_at, a.noted_at, a.why, a.max_task_id,
    a.seen_at > a.noted_at
	AND a.owner IN (SELECT h.owner FROM payonce.alive_hosts() h) AS is_applying
  FROM payonce.awaited a;

-- A task has a slot only under a lease that its host renews, so not in a vendor batch, and not
-- while it is stopped.
CREATE OR REPLACE VIEW payonce.slot_use AS
SELECT t.kind, payonce.host_of(l.owner) AS owner, count(*) AS tasks
  FROM payonce.generation_task t
  JOIN payonce.host_lease l ON l.owner = t.lease_owner
 WHERE t.status IN ('RUNNING', 'SUBMITTED')
   AND least(t.lease_expires_at, l.expires_at) > now()
 GROUP BY 1, 2;

-- What a supervisor has recently found to limit the kind; see common/task/bottleneck.h.
CREATE OR REPLACE FUNCTION payonce.recent_bottleneck(k payonce.kind) RETURNS int
LANGUAGE sql STABLE AS $$
	SELECT CASE WHEN k.bottleneck_at > now() - interval '15 s' THEN k.bottleneck END
$$;
