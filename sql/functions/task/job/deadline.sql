-- deadline.sql - when a step's "start_within" ends its wait, and why it had to wait.

-- Why the step t is still unsent: a code for programs, and a clause for people.  Clients read both.
CREATE OR REPLACE FUNCTION payonce.unsent_cause(t payonce.generation_task, OUT code text,
    OUT clause text)
LANGUAGE plpgsql STABLE AS $$
DECLARE
	v_hold		text := (SELECT h.reason FROM payonce.kind_hold h WHERE h.kind = t.kind);
	v_outage	text := payonce.outage_text(payonce.outage_of(t));
	v_is_deferred	boolean := t.reason IN ('budget', 'reserved') AND NOT t.due;
BEGIN
	code := CASE
	    WHEN v_is_deferred AND EXISTS (SELECT FROM payonce.budget b
		WHERE b.name = t.wait_budget AND b.customer IS NOT NULL) THEN 'customer_limit'
	    WHEN v_is_deferred OR v_hold = 'budget' THEN 'limit'
	    WHEN v_hold <> 'breaker' THEN 'hold'
	    WHEN v_hold = 'breaker' OR v_outage IS NOT NULL THEN 'outage'
	    WHEN t.reason IN ('http_429', 'throttled') OR payonce.pause_of(t) = 'throttled' THEN 'rate_limit'
	    WHEN t.last_error IS NOT NULL THEN 'outage'
	    ELSE 'backlog' END;
	clause := CASE code
	    WHEN 'customer_limit' THEN 'its customer''s spending limit did not allow it'
	    WHEN 'limit' THEN 'a spending limit did not allow it'
	    WHEN 'hold' THEN 'tasks of its kind were on hold'
	    WHEN 'outage' THEN coalesce(v_outage, 'the provider did not take requests')
	    WHEN 'rate_limit' THEN 'the provider asked for fewer requests'
	    ELSE 'it was still waiting for its turn' END;
END $$;

-- For how long the outage o was seen to last; NULL while a probe may be about to end it.
CREATE OR REPLACE FUNCTION payonce.seen_for(o payonce.outage) RETURNS interval
LANGUAGE plpgsql AS $$
BEGIN
	IF o.model <> '*' THEN
		RETURN o.last_at - o.since;
	END IF;
	RETURN (SELECT greatest(o.last_at, h.probe_failed_at,
		CASE WHEN h.check_fails OR h.url_fails THEN h.checked_at END) - o.since
	    FROM payonce.kind_hold h
	   WHERE h.kind = o.kind AND h.reason = 'breaker' AND h.passed_probes = 0
	     AND NOT (payonce.ends_by_itself(h) AND payonce.probe_is_due(h, false)));
END $$;

-- Whether the outage o keeps the unsent step t from being tried, and its fallback's kind is healthy.
CREATE OR REPLACE FUNCTION payonce.should_fall_back(t payonce.generation_task, o payonce.outage)
RETURNS boolean LANGUAGE plpgsql STABLE AS $$
DECLARE
	f	payonce.generation_task;
BEGIN
	IF (payonce.outage_of(t)).model IS DISTINCT FROM o.model OR payonce.is_probe(t.id) THEN
		RETURN false;
	END IF;
	-- Free refusals only pause, and a step tries for itself once the pause has ended.
	IF o.model <> '*' AND t.reason IS DISTINCT FROM o.reason
	    AND NOT EXISTS (SELECT FROM payonce.kind_pause p
		WHERE p.kind = t.kind AND p.model IN ('', o.model) AND p.until_at > now()) THEN
		RETURN false;
	END IF;
	f := payonce.partner_of(t);
	RETURN f.status = 'WAITING' AND (payonce.outage_of(f)).since IS NULL
	    AND NOT EXISTS (SELECT FROM payonce.kind_hold h WHERE h.kind = f.kind);
END $$;

-- Part of each tick: an outage that was seen to last a step's "start_within" ends that step's wait.
-- Only the deadline moves, so every rule of an expiry applies.
CREATE OR REPLACE FUNCTION payonce.hasten_steps(p_now timestamptz) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
	o	payonce.outage;
	v_seen	interval;
	v_latest timestamptz;
	v_ids	bigint[];
BEGIN
	FOR o IN SELECT * FROM payonce.outage u WHERE u.since IS NOT NULL LOOP
		v_seen := payonce.seen_for(o);
		CONTINUE WHEN v_seen IS NULL;
		v_latest := clock_timestamp() + v_seen;
		v_ids := ARRAY(SELECT t.id FROM payonce.generation_task t
		    WHERE t.start_by > p_now AND t.start_by <= v_latest
		      AND t.status IN ('PENDING', 'RUNNING') AND t.submit_started_at IS NULL
		      AND (t.kind = o.kind AND t.is_optional AND t.fallback_for IS NULL
		      AND t.start_within_s * interval '1 second' <= v_seen) IS TRUE
		    ORDER BY t.start_by LIMIT 300);
		UPDATE payonce.generation_task u SET start_by = p_now WHERE u.id = ANY (ARRAY(
		    SELECT t.id FROM payonce.generation_task t WHERE t.id = ANY (v_ids)
		       AND CASE WHEN t.submit_started_at IS NULL THEN payonce.should_fall_back(t, o) END
		       FOR NO KEY UPDATE SKIP LOCKED));
	END LOOP;
END $$;

-- Part of each tick.  A step that it leaves for the next one still cannot be marked.
CREATE OR REPLACE FUNCTION payonce.expire_steps(p_host text, p_now timestamptz) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
	v_ids	bigint[] := ARRAY(SELECT t.id FROM payonce.generation_task t
		    WHERE t.start_by <= p_now AND t.status IN ('PENDING', 'RUNNING')
		      AND t.submit_started_at IS NULL
		    ORDER BY t.start_by LIMIT 300);
BEGIN
	IF v_ids <> '{}' THEN
		PERFORM payonce.end_unsent(p_host, v_ids);
	END IF;
END $$;

-- Part of write(): parks the steps whose look-up has had no usable response for their
-- "start_within", so that a person or a standing decision can end their orders.  A miss is a usable
-- response.  The look-up continues as a recheck.
CREATE OR REPLACE FUNCTION payonce.park_stuck_lookups(p_changes payonce.change[])
RETURNS payonce.change[] LANGUAGE plpgsql STABLE AS $$
DECLARE
	c	payonce.change;
BEGIN
	FOR i IN 1 .. cardinality(p_changes) LOOP
		c := p_changes[i];
		CONTINUE WHEN c.op <> 'expire' OR c.reason IS NOT NULL OR c.request IS DISTINCT FROM 'look-up'
		    OR c.error IS NULL;
		CONTINUE WHEN NOT EXISTS (SELECT FROM payonce.generation_task t WHERE t.id = c.id
		    AND (t.status = 'RUNNING' AND payonce.failed_request(t.last_error) = 'look-up'
		    AND t.last_error_at < now() - t.start_within_s * interval '1 second') IS TRUE);
		c.op := 'park';
		c.reason := 'lookup_failed';
		p_changes[i] := c;
	END LOOP;
	RETURN p_changes;
END $$;
