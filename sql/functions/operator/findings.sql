-- findings.sql - the one list of what needs a person.
--
-- Home, `status`, `doctor` and the metrics show this list, and judge nothing themselves.  It is
-- computed from the present state, so a finding goes with its cause.  Nothing here walks over the
-- ended tasks.  The columns of the type payonce.finding are described at findings().

-- Whether a hold stays until `payonce release`.
CREATE OR REPLACE FUNCTION payonce.needs_release(h payonce.kind_hold) RETURNS boolean
LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	RETURN CASE h.reason
	    WHEN 'operator' THEN true
	    WHEN 'breaker' THEN EXISTS (SELECT FROM payonce.kind k WHERE k.kind = h.kind
		AND (k.breaker_cooldown_s = 0 OR k.breaker_probes_queue IS NOT TRUE))
	    ELSE false END;
END $$;

CREATE OR REPLACE FUNCTION payonce.shell_word(p_word text) RETURNS text
LANGUAGE sql IMMUTABLE
RETURN CASE WHEN p_word ~ '^[A-Za-z0-9_./:@-]+$' THEN p_word
    ELSE '''' || pg_catalog.replace(p_word, '''', '''\''''') || '''' END;

-- count_open() stops counting above 10000.
CREATE OR REPLACE FUNCTION payonce.count_text(p_count numeric, p_one text, p_several text)
RETURNS text LANGUAGE sql IMMUTABLE
RETURN CASE WHEN p_count = 1 THEN '1 ' || p_one
    WHEN p_count > 10000 THEN 'more than 10000 ' || p_several
    ELSE p_count::text || ' ' || p_several END;

-- People know a private batch's kind by its folder.
CREATE OR REPLACE FUNCTION payonce.kind_label(p_kind text) RETURNS text
LANGUAGE plpgsql STABLE AS $$
BEGIN
	IF payonce.guest_of(p_kind) IS NULL THEN
		RETURN p_kind;
	END IF;
	RETURN coalesce((SELECT f.label FROM payonce.batch_folder f
	    WHERE f.guest = payonce.guest_of(p_kind) ORDER BY f.job_id DESC LIMIT 1), p_kind);
END $$;

CREATE OR REPLACE FUNCTION payonce.host_findings() RETURNS SETOF payonce.finding
LANGUAGE plpgsql STABLE AS $$
BEGIN
	IF payonce.is_private() THEN
		RETURN;
	END IF;
	RETURN QUERY WITH open AS MATERIALIZED (SELECT * FROM payonce.count_open())
	SELECT 'no_host', NULL::text, true, (SELECT max(h.seen_at) FROM payonce.host h), o.tasks,
	    'no payonced is alive; ' || CASE WHEN o.tasks = 0 THEN 'no task waits'
		ELSE payonce.count_text(o.tasks, 'task waits', 'tasks wait') END,
	    NULL::text, 'start payonced, and read its log if it exits. To check its host',
	    'payonce doctor', NULL::bigint
	  FROM (SELECT coalesce(sum(c.pending + c.scheduled + c.running + c.submitted), 0)::bigint
		FROM open c) o(tasks)
	 WHERE NOT EXISTS (SELECT FROM payonce.alive_hosts())
	UNION ALL
	SELECT 'unserved', c.kind, true, greatest(
		coalesce(c.pending_since, (SELECT t.created_at FROM payonce.generation_task t
		    WHERE t.id = (SELECT (payonce.newest_tasks(c.kind, 'PENDING', 1))[1]))),
		(SELECT max(h.seen_at) FROM payonce.host h WHERE h.kinds ? c.kind)),
	    c.pending + c.scheduled,
	    format('%s of kind %s, which no running host serves',
		payonce.count_text(c.pending + c.scheduled, 'pending', 'pending'), c.kind),
	    NULL, coalesce(payonce.sandbox_advice(c.kind),
		format('start payonced with a `kind %s` in its configuration', c.kind))
		|| '. To list them',
	    'payonce list --status pending --kind ' || payonce.shell_word(c.kind), NULL::bigint
	  FROM open c
	 WHERE c.pending + c.scheduled > 0
	   AND NOT EXISTS (SELECT FROM payonce.alive_hosts() h WHERE h.kinds ? c.kind)
	   -- Then the configuration is right, and the silent host has a finding of its own.
	   AND (EXISTS (SELECT FROM payonce.alive_hosts()) OR NOT EXISTS (SELECT FROM payonce.host h
		WHERE h.kinds ? c.kind AND h.left_at IS NULL AND h.seen_at > now() - interval '1 day'));

	RETURN QUERY SELECT 'silent_host', h.owner, true, h.seen_at, NULL::bigint,
	    format('%s (pid %s) is silent', h.owner, h.pid),
	    'It did not shut down, and may have receipts and files that no other host has.',
	    'start payonced there; if it is gone for good',
	    format('payonce waive %s --note WHY', payonce.shell_word(h.owner)), NULL::bigint
	  FROM payonce.host h
	 WHERE h.seen_at > now() - interval '1 day' AND h.left_at IS NULL AND h.pid <> 0
	   AND h.owner NOT IN (SELECT a.owner FROM payonce.alive_hosts() a
		UNION SELECT a.owner FROM payonce.awaited a
		UNION SELECT f.owner FROM payonce.files_awaited f);
END $$;

-- Work that cannot go on without a certain host, provider file or store.
CREATE OR REPLACE FUNCTION payonce.stranded_findings() RETURNS SETOF payonce.finding
LANGUAGE plpgsql STABLE AS $$
BEGIN
	RETURN QUERY SELECT 'uncollected', NULL::text, true,
	    (SELECT max(h.seen_at) FROM payonce.host h
		WHERE h.owner NOT IN (SELECT a.owner FROM payonce.alive_hosts() a)),
	    u.uncollected, 'sent requests have no host', u.advice,
	    CASE WHEN payonce.is_private()
		THEN 'repeat the gateway, run or batch that sent them, with its key and server'
		ELSE 'start payonced with their kinds in its configuration' END || '. To list them',
	    'payonce list --status submitted', NULL::bigint
	  FROM payonce.uncollected() u WHERE u.job_id IS NULL;

	RETURN QUERY SELECT 'files', f.owner, true,
	    (SELECT h.seen_at FROM payonce.host h WHERE h.owner = f.owner), f.tasks,
	    format('%s of kind %s, whose files are on %s', f.tasks, f.kind, f.owner), NULL::text,
	    f.step, f.command, NULL::bigint
	  FROM payonce.files_awaited f;

	RETURN QUERY SELECT 'missing_provider', m.kind, true,
	    (SELECT t.updated_at FROM payonce.generation_task t WHERE t.id = m.first_task), m.tasks,
	    m.problem, NULL::text, m.advice || '. To see the first', 'payonce show ' || m.first_task,
	    m.first_task
	  FROM payonce.missing_providers() m;

	-- Releases up to 0.6.0 wrote only the note.
	RETURN QUERY SELECT 'store', t.kind, true, min(t.result_at), count(*),
	    format('%s finished of kind %s, whose files the store does not take', count(*), t.kind),
	    'Its response: ' || left(substring(min(t.progress_note) FROM ': (.*)'), 300),
	    CASE WHEN EXISTS (SELECT FROM payonce.store_prefix p
		    WHERE p.other IS NOT NULL AND NOT p.has_stored)
		THEN 'give the store a prefix that no other installation has marked, then'
		ELSE 'correct the store''s address, region, key or quota, then' END, 'payonce reload',
	    min(t.id)
	  FROM payonce.generation_task t
	 WHERE t.status IN ('RUNNING', 'SUBMITTED') AND t.progress_note IS NOT NULL
	   AND coalesce(t.progress_code = 'store_failed', t.progress_note LIKE 'waits for the store: %')
	 GROUP BY t.kind;
END $$;

CREATE OR REPLACE FUNCTION payonce.restore_findings() RETURNS SETOF payonce.finding
LANGUAGE plpgsql STABLE AS $$
BEGIN
	RETURN QUERY SELECT 'awaited', a.owner, true, a.noted_at, NULL::bigint,
	    'the database is a copy that is older than the receipts that are kept',
	    'Because of receipt_retention, nobody knows what was paid since the copy was made.',
	    'park what may have been paid, or add --unsent if nothing was',
	    'payonce waive removed-receipts --note WHY', NULL::bigint
	  FROM payonce.awaited a WHERE a.owner = 'removed-receipts';

	RETURN QUERY SELECT 'awaited', a.owner, NOT a.is_applying, a.noted_at, NULL::bigint,
	    format('tasks wait for %s to apply its receipts', a.owner), NULL::text,
	    CASE WHEN a.is_applying
		THEN 'it is running, and finishes when its requests in flight have ended'
		ELSE 'start payonced there. If no commit was lost, you may instead add --unsent to '
		    'this command, which then parks nothing. If the host is gone for good' END,
	    CASE WHEN NOT a.is_applying
		THEN format('payonce waive %s --note WHY', payonce.shell_word(a.owner)) END, NULL::bigint
	  FROM payonce.awaited_status a
	 WHERE a.owner <> 'removed-receipts';

	-- Nothing but a repeat ends this for a job without unsent steps, so it counts for a day.
	RETURN QUERY SELECT 'lost_order', NULL::text, true, max(i.noted_at), count(*),
	    payonce.count_text(count(*), 'job waits for its order',
		'jobs wait for their orders') || ' to be repeated',
	    'The database was restored, and has lost the latest steps of these jobs: '
		|| array_to_string((array_agg(j.id ORDER BY j.id))[:20], ', ')
		|| CASE WHEN count(*) > 20 THEN ', and more.' ELSE '.' END,
	    'let the application repeat each order under its key, which buys nothing twice, or '
	    'cancel the job. To see the first', 'payonce show --job ' || min(j.id),
	    (array_agg(j.task ORDER BY j.id))[1]
	  FROM (SELECT r.step_of, min(r.task_id) FROM payonce.restored_task r
		 WHERE r.step_of IS NOT NULL AND r.lacks_input GROUP BY r.step_of) j(id, task)
	  LEFT JOIN payonce.newest_incarnation i ON true
	 WHERE CASE WHEN i.noted_at > now() - interval '1 day' OR EXISTS (
		SELECT FROM payonce.generation_task t
		 WHERE t.job_id = j.id AND t.finished_at IS NULL AND t.submit_started_at IS NULL)
	    THEN payonce.has_lost_steps(j.id) END
	HAVING count(*) > 0;
END $$;

-- The vendor of a kind, for a sentence.
CREATE OR REPLACE FUNCTION payonce.vendor_label(p_kind text) RETURNS text
LANGUAGE plpgsql STABLE AS $$
BEGIN
	RETURN coalesce((SELECT k.provider FROM payonce.kind k WHERE k.kind = p_kind), 'the provider');
END $$;

-- How many orders of a kind wait, and a sentence that adds how many steps fell back since then.
CREATE OR REPLACE FUNCTION payonce.outage_effect(p_kind text, p_since timestamptz,
    OUT waiting bigint, OUT sentence text)
LANGUAGE plpgsql STABLE AS $$
DECLARE
	v_read		constant int := 300;
	v_ids		bigint[] := payonce.newest_tasks(p_kind, 'FAILED', v_read);
	v_failed	bigint;
	v_fell_back	bigint;
BEGIN
	SELECT coalesce(sum(c.pending + c.scheduled), 0) INTO waiting
	  FROM payonce.count_open() c WHERE c.kind = p_kind;
	SELECT count(*), count(payonce.fell_back_to(t)) INTO v_failed, v_fell_back
	  FROM payonce.generation_task t WHERE t.id = ANY (v_ids) AND (t.finished_at >= p_since) IS TRUE;
	sentence := concat(payonce.count_text(waiting, 'order waits', 'orders wait'),
	    CASE WHEN v_fell_back > 0 THEN format(', and %s%s fell back',
		CASE WHEN v_failed = v_read THEN 'at least ' END, v_fell_back) END, '.');
END $$;

-- The largest amount of the last day that a person has entered far above its estimate.
CREATE OR REPLACE FUNCTION payonce.suspect_amount(OUT task bigint, OUT sentence text)
LANGUAGE plpgsql STABLE AS $$
BEGIN
	SELECT p.task_id, format('A person has entered %s %s for task %s; if that is a slip, correct it.',
	    p.cost_entered, coalesce(p.currency, 'USD'), p.task_id) INTO task, sentence
	  FROM (SELECT * FROM payonce.past_attempt a ORDER BY a.id DESC LIMIT 2000) p
	 WHERE p.superseded_at > now() - interval '1 day' AND p.cost_entered > 5 * p.cost_estimated
	 ORDER BY p.cost_entered DESC LIMIT 1;
END $$;

-- A person who holds a kind knows of it.  The hold of a batch that is not buying is no finding.
CREATE OR REPLACE FUNCTION payonce.hold_findings() RETURNS SETOF payonce.finding
LANGUAGE plpgsql STABLE AS $$
BEGIN
	RETURN QUERY SELECT 'held', h.kind, h.reason <> 'operator', coalesce(o.since, h.since), e.waiting,
	    concat(payonce.kind_label(h.kind), ' is held', CASE h.reason
		WHEN 'breaker' THEN format(', because %s is down', payonce.vendor_label(h.kind)) END),
	    concat_ws(' ', payonce.outage_text(o, payonce.vendor_label(h.kind)) || '.', e.sentence, s.sentence,
	    CASE h.reason WHEN 'operator' THEN 'Held by ' || h.detail
	    ELSE concat_ws(': ', concat('Held',
		CASE WHEN NOT payonce.is_private() THEN ' by ' || h.by_host END, ' (', h.reason, ')'),
		CASE h.reason
		    WHEN 'account' THEN 'the key or the account does not work'
		    WHEN 'breaker' THEN 'too many submissions in a row got no usable response'
		    WHEN 'results' THEN 'paid results cannot be downloaded or read' END,
		h.detail) END),
	    CASE
	    WHEN h.reason = 'account'
	    THEN 'fix the key or the account; it then resumes by itself, or at once'
	    WHEN h.reason = 'breaker' AND payonce.needs_release(h)
	    THEN 'check that the provider has recovered, since one more such response holds it again'
	    WHEN h.reason = 'breaker' THEN 'it resumes by itself when the provider responds; sooner, '
		'at the risk of more parked orders'
	    WHEN h.reason = 'results' THEN 'fix what keeps its paid results from being downloaded or '
		'read; it then resumes by itself, or at once'
	    WHEN h.reason = 'budget' AND h.until_at IS DISTINCT FROM 'infinity'
	    THEN 'it resumes by itself; sooner: raise the limit in payonce.conf, then'
	    WHEN h.reason = 'budget' THEN 'raise the limit in payonce.conf, then'
	    ELSE 'to resume it' END,
	    -- A release alone would not end a budget's hold.
	    CASE WHEN h.reason = 'budget' THEN 'payonce reload'
		ELSE 'payonce release ' || payonce.shell_word(h.kind) END, s.task
	  FROM payonce.kind_hold h
	  LEFT JOIN payonce.outage o ON h.reason = 'breaker' AND o.kind = h.kind AND o.model = '*'
	  LEFT JOIN LATERAL (SELECT * FROM payonce.outage_effect(h.kind, coalesce(o.since, h.since))
		WHERE h.reason = 'breaker' OFFSET 0) e ON true
	  LEFT JOIN LATERAL (SELECT * FROM payonce.suspect_amount()
		WHERE h.reason = 'budget' OFFSET 0) s ON true
	 WHERE h.by_host IS DISTINCT FROM 'payonce batch';
END $$;

-- Tasks that a standing decision will buy again are no alarm.
CREATE OR REPLACE FUNCTION payonce.parked_findings() RETURNS SETOF payonce.finding
LANGUAGE plpgsql STABLE AS $$
BEGIN
	RETURN QUERY SELECT 'parked', NULL::text, a.is_alarm, p.since, p.tasks,
	    payonce.count_text(p.tasks, 'task waits', 'tasks wait')
		|| CASE WHEN a.is_alarm THEN ' for a person' ELSE ' to be bought again' END,
	    NULL::text, 'see why, and decide', 'payonce parked', NULL::bigint
	  FROM (SELECT count(*) AS tasks, min(s.parked_at) AS since, array_agg(s.id) AS ids
		  FROM (SELECT t.id, t.parked_at FROM payonce.generation_task t
			 WHERE t.status = 'OUTCOME_UNKNOWN' AND NOT payonce.is_carrier(t.provider)
			 LIMIT 10001) s) p,
	       LATERAL (SELECT p.tasks > 100 OR EXISTS (SELECT FROM unnest(p.ids) u(id)
		WHERE NOT payonce.awaits_resend(u.id))) a(is_alarm)
	 WHERE p.tasks > 0;
END $$;

-- Whether a task of this kind has got through such a request since then.
CREATE OR REPLACE FUNCTION payonce.has_worked(p_kind text, p_request text, p_since timestamptz)
RETURNS boolean LANGUAGE plpgsql STABLE AS $$
BEGIN
	RETURN EXISTS (SELECT FROM payonce.generation_task t
	    WHERE t.id = ANY ((SELECT payonce.newest_tasks(p_kind, 'SUCCEEDED', 20)
		|| payonce.newest_tasks(p_kind, 'SUBMITTED', 100))::bigint[])
	      AND CASE
		WHEN p_request = 'look-up' THEN t.submit_started_at > p_since
		WHEN t.status = 'SUCCEEDED' THEN t.finished_at > p_since
		-- A younger task may not have been polled yet.
		ELSE p_request = 'poll' AND t.submitted_at < now() - interval '1 minute'
		    AND t.last_error IS NULL AND t.result IS NULL END);
END $$;

-- Free refusals that have lasted.  Other outages hold their kind, and are found as holds.
CREATE OR REPLACE FUNCTION payonce.outage_findings() RETURNS SETOF payonce.finding
LANGUAGE plpgsql STABLE AS $$
BEGIN
	RETURN QUERY SELECT DISTINCT ON (o.kind) 'vendor', o.kind, true, o.since, e.waiting,
	    format(CASE o.class WHEN 'unsent' THEN 'no order of kind %s can be sent'
		ELSE 'the vendor takes no order of kind %s' END, payonce.kind_label(o.kind)),
	    concat('Model ' || nullif(o.model, '') || ': ', payonce.outage_text(o, payonce.vendor_label(o.kind)),
		'. ', e.sentence, (SELECT ' The latest error: ' || left(coalesce(t.last_error, t.detail), 300)
		    FROM payonce.generation_task t WHERE t.id = o.task_id)),
	    CASE o.class WHEN 'unsent' THEN 'read the log of payonced'
		ELSE 'check the vendor''s status and account, and the network' END
		|| '; payonce keeps trying, resumes by itself, and buys nothing twice. To see what waits',
	    'payonce list --kind ' || payonce.shell_word(payonce.configured_kind(o.kind)), NULL::bigint
	  FROM payonce.outage o, payonce.outage_effect(o.kind, o.since) e
	 WHERE o.model <> '*' AND payonce.is_recent(o.last_at)
	   AND o.last_at >= o.since + (payonce.health_rules()).finding_after
	   AND EXISTS (SELECT FROM payonce.alive_hosts() h WHERE h.kinds ? o.kind)
	   AND o.kind NOT IN (SELECT h.kind FROM payonce.kind_hold h)
	 ORDER BY o.kind, o.since;
END $$;

-- Free requests about sent tasks that have failed for a minute, in which no other task got through.
-- A hold explains the look-ups of its kind.
CREATE OR REPLACE FUNCTION payonce.vendor_findings() RETURNS SETOF payonce.finding
LANGUAGE plpgsql STABLE AS $$
DECLARE
	v_stopped payonce.stopped := payonce.stopped_work();
BEGIN
	RETURN QUERY WITH failure AS (
		SELECT t.kind, t.id, t.last_error AS error, t.last_error_at AS since,
		    replace(payonce.failed_request(t.last_error), 'result', 'poll') AS request
		  FROM payonce.generation_task t
		 WHERE t.last_error IS NOT NULL AND t.finished_at IS NULL
		   AND (t.last_error_at < now() - interval '1 minute' AND t.parked_at IS NULL
		   AND t.submit_started_at IS NOT NULL AND t.is_id_unconfirmed IS NOT TRUE
		   AND NOT payonce.is_stopped(t, v_stopped)) IS TRUE),
	trouble AS MATERIALIZED (
		SELECT f.kind, f.request, count(*) AS tasks, min(f.id) AS task,
		    min(f.since) AS since, max(f.since) AS latest,
		    (array_agg(f.error ORDER BY f.id))[1] AS error
		  FROM failure f WHERE f.request IN ('poll', 'download', 'look-up')
		 GROUP BY f.kind, f.request)
	SELECT 'vendor', r.kind, true, r.since, r.tasks,
	    format('every %s of kind %s fails', r.request, payonce.kind_label(r.kind)),
	    concat('Task ' || r.task || ': ', left(r.error, 300)),
	    'check the vendor''s status and account, and the network; payonce keeps trying, and '
	    'buys nothing twice. To see what waits',
	    'payonce list --kind ' || payonce.shell_word(payonce.configured_kind(r.kind)), r.task
	  FROM trouble r
	 WHERE EXISTS (SELECT FROM payonce.alive_hosts() h WHERE h.kinds ? r.kind)
	   AND (r.request <> 'look-up' OR r.kind NOT IN (SELECT h.kind FROM payonce.kind_hold h))
	   AND NOT payonce.has_worked(r.kind, r.request, r.latest);
END $$;

-- The advice to retry failures like this one, unless that is refused, as after a fallback.
CREATE OR REPLACE FUNCTION payonce.retry_clause(p_task bigint) RETURNS text
LANGUAGE plpgsql STABLE AS $$
BEGIN
	RETURN CASE WHEN payonce.can_retry(p_task) THEN ', and retry them' ELSE '' END;
END $$;

-- Steps of the last hour that have expired in a row.  One that is sent between them breaks the row,
-- and a customer's own limit does its job.  An outage or a hold has a finding of its own.
CREATE OR REPLACE FUNCTION payonce.expiry_findings() RETURNS SETOF payonce.finding
LANGUAGE plpgsql STABLE AS $$
BEGIN
	RETURN QUERY SELECT 'expiring', k.kind, true, s.since, s.tasks,
	    format('%s steps of kind %s have expired in a row', s.tasks, payonce.kind_label(k.kind)),
	    format('Task %s: %s', l.id, l.detail),
	    CASE l.expiry_cause
		WHEN 'backlog' THEN 'raise the kind''s concurrency, or the steps'' start_within'
		WHEN 'rate_limit' THEN 'ask the vendor for a higher rate limit, or raise the steps'' start_within'
		ELSE 'remove the cause' || payonce.retry_clause(l.id) END || '. To see the latest',
	    'payonce show ' || l.id, l.id
	  FROM payonce.kind k,
	       LATERAL (SELECT count(*) AS tasks, min(t.finished_at) AS since, max(t.id) AS latest
		  FROM payonce.generation_task t
		 WHERE t.id = ANY ((SELECT payonce.newest_tasks(k.kind, 'FAILED', 100))::bigint[])
		   AND CASE WHEN t.expiry_cause <> 'customer_limit' THEN t.finished_at > (
			SELECT greatest(now() - interval '1 hour', payonce.last_accepted_at(k.kind))) END) s
	  JOIN payonce.generation_task l ON l.id = s.latest
	 WHERE s.tasks >= (payonce.health_rules()).expiries
	   AND k.kind NOT IN (SELECT h.kind FROM payonce.kind_hold h
		UNION ALL SELECT f.subject FROM payonce.outage_findings() f);
END $$;

-- The failures of the last hour since a kind's newest success, without those that a person has
-- caused.  p_is_input selects either those for the order's input or content, or the others.
CREATE OR REPLACE FUNCTION payonce.recent_failures(p_kind text, p_is_input boolean) RETURNS bigint[]
LANGUAGE plpgsql STABLE AS $$
DECLARE
	v_success bigint := coalesce((payonce.newest_tasks(p_kind, 'SUCCEEDED', 1))[1], 0);
	v_ids	bigint[] := payonce.newest_tasks(p_kind, 'FAILED', 100);
BEGIN
	IF (v_ids[5] > v_success) IS NOT TRUE THEN
		RETURN '{}'::bigint[];
	END IF;
	RETURN ARRAY(SELECT t.id FROM payonce.generation_task t
	    WHERE t.id = ANY (v_ids) AND CASE
		WHEN t.id < v_success OR t.finished_at < now() - interval '1 hour' THEN false
		WHEN t.reason IN ('resolved', 'expired', 'not_tried', 'order_lost', 'taken_back') THEN false
		WHEN t.cancel_requested_at IS NOT NULL THEN false
		ELSE (payonce.failed_cause(t) IN ('moderated', 'request')) = p_is_input END
	    ORDER BY t.id);
END $$;

-- The rows of those failures.  A failure often comes sooner than a success, so an order that is
-- still under way between them breaks the row.  A client's own name is the customer of the orders
-- that name none.
CREATE OR REPLACE FUNCTION payonce.failure_rows(p_kind text, p_is_input boolean)
RETURNS TABLE (tasks bigint, since timestamptz, latest bigint, has_one_customer boolean)
LANGUAGE plpgsql STABLE AS $$
DECLARE
	v_ids	bigint[] := payonce.recent_failures(p_kind, p_is_input);
BEGIN
	IF v_ids = '{}' THEN
		RETURN;
	END IF;
	RETURN QUERY SELECT count(*), min(t.finished_at), max(t.id),
	    count(c.named) = count(*) AND count(DISTINCT c.named) = 1
	  FROM unnest(v_ids) f(id)
	  JOIN payonce.generation_task t USING (id),
	       LATERAL (SELECT nullif(t.customer, payonce.event_client(t.id, t.dedupe_key))) c(named),
	       LATERAL (SELECT max(o.id) FROM payonce.generation_task o
		 WHERE o.kind = p_kind AND o.status IN ('RUNNING', 'SUBMITTED')
		   AND o.id + 0 < t.id) b(open_before)
	 GROUP BY b.open_before;
END $$;

-- Five orders in a row have failed, or ten for their input or content.  One customer may well send
-- ten bad inputs, but those of several point to the application or the vendor.
CREATE OR REPLACE FUNCTION payonce.failure_findings() RETURNS SETOF payonce.finding
LANGUAGE plpgsql STABLE AS $$
BEGIN
	RETURN QUERY SELECT r.code, k.kind, true, s.since, s.tasks,
	    format('%s orders of kind %s have failed in a row%s', s.tasks, payonce.kind_label(k.kind),
		CASE WHEN r.is_input THEN ', for their input or content' END),
	    format('Task %s: %s', l.id, left(coalesce(payonce.error_text(l), l.reason), 300)),
	    CASE WHEN r.is_input
		THEN 'check whether a release of the application, or a change at the vendor, has broken '
		    'the requests; such failures may be billed'
		ELSE 'fix the cause' || payonce.retry_clause(l.id) END || '. To see the latest',
	    'payonce show ' || l.id, l.id
	  FROM payonce.kind k, (VALUES ('failing', false, 5), ('refused', true, 10)) r(code, is_input, tasks),
	       LATERAL (SELECT * FROM payonce.failure_rows(k.kind, r.is_input) f
		WHERE f.tasks >= r.tasks AND NOT (r.is_input AND f.has_one_customer)
		ORDER BY f.latest DESC LIMIT 1) s
	  JOIN payonce.generation_task l ON l.id = s.latest;

	RETURN QUERY SELECT 'account_failures', a.kind, false, a.since, a.tasks, a.problem, NULL::text,
	    'check the account at the vendor'
		|| CASE WHEN a.command IS NULL THEN '' ELSE ', then order them again' END, a.command,
	    NULL::bigint
	  FROM payonce.account_failures() a;
END $$;

-- Tasks whose results a take-back has withheld within a day, and that nobody has ordered again.
CREATE OR REPLACE FUNCTION payonce.take_back_findings() RETURNS SETOF payonce.finding
LANGUAGE plpgsql STABLE AS $$
BEGIN
	RETURN QUERY SELECT 'taken_back', NULL::text, true, min(p.at), count(*),
	    payonce.count_text(count(*), 'task has', 'tasks have')
		|| ' failed, because a result was taken back',
	    format('Made from the wrong result: %s%s.',
		array_to_string((array_agg(concat('task ', t.id, ' (' || t.step || ')') ORDER BY t.id))[:20], ', '),
		CASE WHEN count(*) > 20 THEN ', and more' END),
	    'retry each, which pays for it again. To see the first', 'payonce show ' || min(t.id), min(t.id)
	  FROM (SELECT a.task_id, max(a.superseded_at) FROM payonce.past_attempt a
		 WHERE a.action = 'taken_back' AND a.superseded_at > now() - interval '1 day'
		 GROUP BY a.task_id) p(id, at)
	  JOIN payonce.generation_task t USING (id)
	 WHERE CASE WHEN t.retried_as IS NULL AND t.purged_at IS NULL
	    THEN t.step IS NULL OR NOT payonce.is_replaced_step(t.id) END
	HAVING count(*) > 0;
END $$;

-- The command that imports the price for which this task waits, or NULL.
CREATE OR REPLACE FUNCTION payonce.price_command(t payonce.generation_task) RETURNS text
LANGUAGE plpgsql STABLE AS $$
DECLARE
	v_import text := (SELECT k.price_import FROM payonce.kind k WHERE k.kind = t.kind);
BEGIN
	IF t.wait_cause IS DISTINCT FROM 'no_price' OR t.model IS NULL OR v_import IS NULL
	    OR (payonce.list_entry(t.provider, t.model)).rules <> '{}' THEN
		RETURN NULL;
	END IF;
	IF v_import = 'general' THEN
		RETURN 'payonce prices import';
	END IF;
	-- Such a name would be an option, or would break the line.
	IF t.model ~ '^-|[[:cntrl:]]' THEN
		RETURN NULL;
	END IF;
	RETURN format('payonce prices import %s %s', payonce.shell_word(t.provider),
	    payonce.shell_word(t.model));
END $$;

-- Orders for which a limit has no room today.  The limit of one customer or one run does its job,
-- and is a notice.  A request that a limit cannot count waits for the operator.  Only 1000
-- deferred tasks are read, and 100 of each customer, so that one backlog hides no other.
CREATE OR REPLACE FUNCTION payonce.limit_findings() RETURNS SETOF payonce.finding
LANGUAGE plpgsql STABLE AS $$
BEGIN
	RETURN QUERY WITH RECURSIVE waiter(customer) AS (
		SELECT NULL::text
		UNION
		SELECT (SELECT coalesce(g.customer, '') FROM payonce.generation_task g
			 WHERE coalesce(g.reason, '') = ANY ('{budget,reserved}') AND g.finished_at IS NULL
			   AND coalesce(g.customer, '') > coalesce(w.customer, '')
			 ORDER BY 1 LIMIT 1)
		  FROM waiter w),
	deferred AS MATERIALIZED (
		SELECT w.customer, s.g FROM waiter w, LATERAL (
			SELECT g FROM payonce.generation_task g
			 WHERE coalesce(g.reason, '') = ANY ('{budget,reserved}') AND g.finished_at IS NULL
			   AND coalesce(g.customer, '') = coalesce(w.customer, '') LIMIT 100) s
		 LIMIT 1000),
	waiting AS MATERIALIZED (
		SELECT t.kind, t.wait_budget, t.wait_cause, count(*) AS tasks, min(t.id) AS task,
		    min(t.created_at) AS since
		  FROM deferred d, LATERAL (SELECT (d.g).*) t
		 WHERE t.reason = 'budget' AND t.status = 'PENDING' AND NOT t.due
		   AND NOT payonce.is_stopped(d.g, (SELECT payonce.stopped_work()))
		 GROUP BY 1, 2, 3)
	SELECT 'limit', s.kind, s.is_alarm, s.since, s.tasks,
	    format('%s%s for %s',
		CASE WHEN (SELECT count(*) FROM deferred) = 1000 OR EXISTS (
		    SELECT FROM deferred d GROUP BY d.customer HAVING count(*) = 100) THEN 'at least ' END,
		payonce.count_text(s.tasks,
		    format('order of kind %s waits', payonce.kind_label(s.kind)),
		    format('orders of kind %s wait', payonce.kind_label(s.kind))),
		CASE WHEN s.is_alarm THEN 'a limit that will not admit them today'
		    ELSE 'the limit of a customer or job' END),
	    format('Task %s: %s', s.task, f.detail),
	    CASE WHEN i.command IS NULL
		THEN 'if they should go on, change the limit as that says. To see the limits'
		ELSE 'if the model is new, import the current prices on each host' END,
	    coalesce(i.command, 'payonce budget'), s.task
	  FROM (SELECT w.kind, w.wait_cause <> 'limit' OR num_nonnulls(b.customer, b.job_id) = 0
			AS is_alarm, sum(w.tasks)::bigint AS tasks, min(w.since) AS since,
		    coalesce(min(w.task) FILTER (WHERE w.wait_cause = 'no_price'), min(w.task)) AS task
		  FROM waiting w JOIN payonce.budget b ON b.name = w.wait_budget
		 WHERE w.wait_cause IN ('no_price', 'currency') OR (w.wait_cause = 'limit'
		   AND payonce.period_end(b.per) > payonce.period_end('day'))
		 GROUP BY 1, 2) s
	  JOIN payonce.generation_task f ON f.id = s.task, payonce.price_command(f) i(command);
END $$;

-- finding is a code, and subject the kind or host that it is about, or NULL.  A finding that is
-- no alarm is a notice.  title says what is wrong, cause may add why, and advice leads up to
-- command, which begins with "payonce ".  since and tasks are NULL where nobody knows them.  task is
-- one of the tasks that it is about, or NULL.
CREATE OR REPLACE FUNCTION payonce.findings() RETURNS SETOF payonce.finding
LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off
    SET enable_hashjoin = off SET enable_mergejoin = off
AS $$
BEGIN
	RETURN QUERY SELECT f.* FROM (
		SELECT * FROM payonce.host_findings()
		UNION ALL SELECT * FROM payonce.restore_findings()
		UNION ALL SELECT * FROM payonce.stranded_findings()
		UNION ALL SELECT * FROM payonce.hold_findings()
		UNION ALL SELECT * FROM payonce.outage_findings()
		UNION ALL SELECT * FROM payonce.vendor_findings()
		UNION ALL SELECT * FROM payonce.expiry_findings()
		UNION ALL SELECT * FROM payonce.failure_findings()
		UNION ALL SELECT * FROM payonce.take_back_findings()
		UNION ALL SELECT * FROM payonce.limit_findings()
		UNION ALL SELECT * FROM payonce.parked_findings()) f
	 ORDER BY NOT f.is_alarm, f.finding, f.subject, f.title;
END $$;
