-- api_explain.sql - what the task API says about a task that waits.
--
-- An application shows this to its customer, so it has no operator's note, no budget's name
-- and no amounts.

-- Why the provider has not taken a request, by the reason of a task or a pause; or NULL.
CREATE OR REPLACE FUNCTION payonce.unsent_explanation(p_reason text) RETURNS text
LANGUAGE plpgsql IMMUTABLE AS $$
BEGIN
	RETURN CASE
	    WHEN p_reason IN ('unreached', 'connect_failed', 'connect_timeout', 'resolve_failed',
		'tls_failed', 'connection_closed', 'upload_failed', 'quote_failed', 'not_sent', 'unsent')
	    THEN 'It waits because the provider cannot be reached, and is tried again by itself.'
	    WHEN p_reason IN ('throttled', 'http_429', 'batch_full')
	    THEN 'It waits because the provider asks for fewer requests, and is tried again by itself.'
	    WHEN p_reason = 'account' OR starts_with(p_reason, 'http_')
	    THEN 'It waits because the provider refuses it for now, and is tried again by itself.' END;
END $$;

-- Why the provider does not take the unsent task t; or NULL.  The tasks behind a refused one were
-- never tried.
CREATE OR REPLACE FUNCTION payonce.provider_explanation(t payonce.generation_task) RETURNS text
LANGUAGE plpgsql STABLE AS $$
DECLARE
	o	payonce.outage;
BEGIN
	IF NOT EXISTS (SELECT FROM payonce.outage u WHERE u.kind = t.kind
	    UNION ALL SELECT FROM payonce.kind_pause p WHERE p.kind = t.kind) THEN
		RETURN payonce.unsent_explanation(t.reason);
	END IF;
	o := payonce.outage_of(t);
	IF o.since IS NOT NULL THEN
		RETURN format('It waits because %s, and starts once that has ended.', payonce.outage_text(o));
	END IF;
	RETURN coalesce(payonce.unsent_explanation(t.reason), payonce.unsent_explanation(payonce.pause_of(t)));
END $$;

-- What a pending task waits for, unless that is only its time or its turn; or NULL.
CREATE OR REPLACE FUNCTION payonce.waiting_explanation(t payonce.generation_task) RETURNS text
LANGUAGE plpgsql STABLE AS $$
DECLARE
	v_hold		text;
	v_floor		bigint;
	v_trouble	text := payonce.unsent_explanation(t.reason);
BEGIN
	SELECT (SELECT h.reason FROM payonce.kind_hold h WHERE h.kind = t.kind),
	    (SELECT b.max_task_id FROM payonce.barrier b)
	  INTO v_hold, v_floor;
	IF payonce.awaits_order(t) THEN
		RETURN 'It waits until its order is repeated, because the service''s database was restored.';
	ELSIF t.reason = 'reserved' THEN
		RETURN 'It waits for other requests under the same spending limit to end.';
	ELSIF t.reason = 'trying_again' AND t.run_at > now() THEN
		RETURN 'It has failed at no cost, and is tried again in a few seconds.';
	ELSIF t.reason = 'budget' AND NOT t.due THEN
		RETURN 'It waits because a spending limit does not allow it yet.';
	ELSIF t.run_at > now() AND v_trouble IS NULL THEN
		RETURN NULL;
	ELSIF v_hold = 'budget' THEN
		RETURN 'It waits because a spending limit does not allow it yet.';
	ELSIF v_hold = 'breaker' THEN
		RETURN format('It waits because %s, and starts once that has ended.',
		    coalesce(payonce.outage_text(payonce.outage_of(t)), 'the provider is failing'));
	ELSIF v_hold IS NOT NULL THEN
		RETURN 'It waits because tasks of its kind are on hold.';
	ELSIF v_floor IS NOT NULL AND payonce.is_barred(t, v_floor) THEN
		RETURN 'It waits while the service recovers from a failover or a restore of its database.';
	END IF;
	RETURN payonce.provider_explanation(t);
END $$;

-- What delays a task that a host has claimed; NULL while all goes well.
CREATE OR REPLACE FUNCTION payonce.running_explanation(t payonce.generation_task) RETURNS text
LANGUAGE plpgsql STABLE AS $$
DECLARE
	v_request text := payonce.failed_request(payonce.last_error_of(t));
BEGIN
	RETURN CASE
	    WHEN t.provider IS NULL THEN NULL
	    WHEN t.submit_started_at IS NULL THEN payonce.provider_explanation(t)
	    WHEN payonce.is_overdue(t)
	    THEN 'The provider has its request, but takes far longer than usual to respond.'
	    WHEN v_request IN ('poll', 'result')
	    THEN 'The provider has accepted it, but does not say how it is going. It is asked again.'
	    WHEN v_request = 'download'
	    THEN 'Its result cannot be downloaded yet. That is tried again.'
	    -- An earlier attempt's error stays on the row.
	    WHEN t.status = 'RUNNING' AND (t.last_error_at > t.submit_started_at
		OR v_request = 'look-up' OR t.lease_expires_at < 'infinity')
	    THEN 'There is no usable response to its request yet, so the provider is asked about it.'
	    END;
END $$;

-- Whether the detail of t is a vendor's message about a whole vendor batch that has, or may have
-- had, rows of others than this client.  It can repeat any of them.
CREATE OR REPLACE FUNCTION payonce.has_shared_detail(p_client text, t payonce.generation_task)
RETURNS boolean LANGUAGE plpgsql STABLE AS $$
BEGIN
	-- A row's own id is that of its vendor batch, followed by its line.
	IF (length(t.own_id) > 36 AND t.result IS NULL
	    AND t.reason ~ '^(http_|rejected$|batch_parked$)') IS NOT TRUE THEN
		RETURN false;
	END IF;
	RETURN (SELECT bool_and(a.client IS NOT DISTINCT FROM p_client)
	    FROM payonce.vendor_batch b CROSS JOIN unnest(b.tasks) r(id)
	    LEFT JOIN payonce.api_task a ON a.task_id = r.id
	   WHERE b.own_id = left(t.own_id, 36)) IS NOT TRUE;
END $$;

-- A task's detail as the API shows it.  That of a task that a budget has stopped names that
-- budget, and what it has left.
CREATE OR REPLACE FUNCTION payonce.api_detail(c payonce.api_client, t payonce.generation_task)
RETURNS text LANGUAGE plpgsql STABLE AS $$
BEGIN
	RETURN CASE
	    WHEN t.reason IN ('budget', 'reserved', 'blocked_by_budget', 'blocked_without_price')
	    THEN NULL
	    WHEN payonce.has_shared_detail(c.name, t) AND NOT payonce.is_owner(c.name) THEN NULL
	    ELSE payonce.client_detail(c.name, t.reason, t.detail) END;
END $$;
