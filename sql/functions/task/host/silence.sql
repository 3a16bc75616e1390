-- silence.sql - requests that have waited far longer than usual for the first byte of a response.
--
-- Only a worker knows when a request has left and whether its response is arriving, so each host
-- reports its silent requests.  A request is never cut: silence only holds the kind (health.sql).

CREATE OR REPLACE FUNCTION payonce.is_overdue(t payonce.generation_task) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
BEGIN
	RETURN t.status = 'RUNNING' AND t.result_at IS NULL AND EXISTS (
	    SELECT FROM payonce.overdue_request r WHERE r.task_id = t.id AND r.token = t.lease_token);
END $$;

-- The ids of a kind's newest tasks with a status.  Only task_found has this order.
CREATE OR REPLACE FUNCTION payonce.newest_tasks(p_kind text, p_status payonce.task_status,
    p_limit int) RETURNS bigint[]
LANGUAGE plpgsql STABLE AS $$
BEGIN
	RETURN ARRAY(SELECT t.id FROM payonce.generation_task t
	    WHERE t.kind = ANY (ARRAY[p_kind]) AND t.status = p_status
	    ORDER BY t.kind DESC, t.status DESC, t.id DESC LIMIT p_limit);
END $$;

-- The ids of a kind's newest tasks that the provider has accepted.
CREATE OR REPLACE FUNCTION payonce.accepted_tasks(p_kind text) RETURNS bigint[]
LANGUAGE plpgsql STABLE AS $$
DECLARE
	v_count	int := (payonce.health_rules()).compared_tasks;
BEGIN
	RETURN payonce.newest_tasks(p_kind, 'SUCCEEDED', v_count)
	    || payonce.newest_tasks(p_kind, 'SUBMITTED', v_count);
END $$;

-- When the latest of those tasks was sent, or NULL.
CREATE OR REPLACE FUNCTION payonce.last_accepted_at(p_kind text) RETURNS timestamptz
LANGUAGE plpgsql STABLE AS $$
DECLARE
	v_ids	bigint[] := payonce.accepted_tasks(p_kind);
BEGIN
	RETURN (SELECT max(t.submit_started_at) FROM payonce.generation_task t WHERE t.id = ANY (v_ids));
END $$;

-- Whether the row of this attempt got the response as it arrived.  A receipt, a look-up, a callback
-- or a person may bring it at any later time.
CREATE OR REPLACE FUNCTION payonce.has_direct_response(p_task bigint, p_attempt int) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
BEGIN
	RETURN (SELECT e.reason IN ('accepted', 'result_saved', 'done') FROM payonce.task_event e
	    WHERE e.task_id = p_task AND e.attempt = p_attempt
	      AND (e.reason IN ('result_saved', 'recovered', 'receipt_result', 'receipt_recollected')
		OR e.to_status IN ('SUBMITTED', 'SUCCEEDED', 'OUTCOME_UNKNOWN'))
	    ORDER BY e.id LIMIT 1) IS TRUE;
END $$;

-- The longest wait among a model's recent requests, or NULL.
CREATE OR REPLACE FUNCTION payonce.longest_wait(p_kind text, p_model text) RETURNS interval
LANGUAGE plpgsql STABLE AS $$
DECLARE
	v_ids	bigint[] := payonce.accepted_tasks(p_kind);
BEGIN
	RETURN (SELECT max(coalesce(t.submitted_at, t.result_at) - t.submit_started_at)
	    FROM payonce.generation_task t
	   WHERE t.id = ANY (v_ids) AND t.model IS NOT DISTINCT FROM p_model
	     AND payonce.has_direct_response(t.id, t.attempt));
END $$;

-- Those of these silent requests that are overdue, as rows of overdue_request.
CREATE OR REPLACE FUNCTION payonce.find_overdue(p_host text, p_ids bigint[], p_waited_ms bigint[])
RETURNS SETOF payonce.overdue_request LANGUAGE plpgsql STABLE AS $$
DECLARE
	v_rules	record := payonce.health_rules();
BEGIN
	RETURN QUERY WITH silent AS MATERIALIZED (
		SELECT t.id, t.lease_token, t.kind, t.model, t.submit_started_at, t.send_until, w.waited
		  FROM unnest(p_ids, p_waited_ms) a(id, ms), LATERAL (SELECT a.ms * interval '1 ms') w(waited),
		       LATERAL (SELECT * FROM payonce.generation_task g WHERE g.id = a.id OFFSET 0) t
		 WHERE w.waited > v_rules.silent_after AND t.status = 'RUNNING'
		   AND payonce.host_of(t.lease_owner) = p_host),
	usual AS MATERIALIZED (
		SELECT m.kind, m.model, payonce.longest_wait(m.kind, m.model) AS longest,
		    payonce.last_accepted_at(m.kind) AS latest
		  FROM (SELECT DISTINCT s.kind, s.model FROM silent s) m)
	SELECT s.id, s.lease_token, p_host, now() - s.waited
	  FROM silent s JOIN usual u ON u.kind = s.kind AND u.model IS NOT DISTINCT FROM s.model
	 WHERE s.waited > coalesce(v_rules.slower_by * u.longest,
		(s.send_until - s.submit_started_at) / v_rules.timeout_share)
	   AND (u.latest > s.submit_started_at) IS NOT TRUE;
END $$;

-- Takes all silent requests of a host, holds each kind that has `breaker` overdue ones on all hosts
-- together, and returns the overdue ones of this host.
CREATE OR REPLACE FUNCTION payonce.note_silence(p_host text, p_ids bigint[], p_waited_ms bigint[])
RETURNS SETOF bigint LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off
AS $$
DECLARE
	v	record;
	t	payonce.generation_task;
BEGIN
	DELETE FROM payonce.overdue_request r WHERE r.host = p_host;
	RETURN QUERY INSERT INTO payonce.overdue_request
	SELECT * FROM payonce.find_overdue(p_host, p_ids, p_waited_ms)
	    ON CONFLICT DO NOTHING RETURNING task_id;
	IF NOT FOUND THEN
		RETURN;
	END IF;
	FOR v IN SELECT g.kind, count(*) AS tasks, min(r.since) AS since
		  FROM payonce.overdue_request r, payonce.task_without_input(r.task_id) g
		 WHERE payonce.is_overdue(g) AND NOT EXISTS (SELECT FROM payonce.outage o
			WHERE o.kind = g.kind AND o.switched_at > g.submit_started_at)
		   AND NOT EXISTS (SELECT FROM payonce.kind_hold h WHERE h.kind = g.kind)
		 GROUP BY g.kind
		HAVING count(*) >= (SELECT k.breaker FROM payonce.kind k
			WHERE k.kind = payonce.configured_kind(g.kind))
		   AND (count(DISTINCT g.customer) + count(*) FILTER (WHERE g.customer IS NULL) > 1
			OR min(r.since) < now() - (payonce.health_rules()).lone_silent_after)
	LOOP
		CONTINUE WHEN NOT payonce.lock_outage(v.kind);
		t.kind := v.kind;
		PERFORM payonce.note_bad(p_host, t, 'silent', NULL,
		    format('%s requests wait far longer than usual for a response', v.tasks), v.since);
	END LOOP;
END $$;
