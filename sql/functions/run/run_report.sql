-- run_report.sql - what an attempt of a named run has cost, and why it missed.

-- The number of characters with which both texts begin.
CREATE OR REPLACE FUNCTION payonce.common_length(a text, b text) RETURNS int
LANGUAGE plpgsql IMMUTABLE STRICT AS $$
DECLARE
	v_low	int := 0;
	v_high	int := least(length(a), length(b));
	v_mid	int;
BEGIN
	WHILE v_low < v_high LOOP
		v_mid := (v_low + v_high + 1) / 2;
		IF left(a, v_mid) = left(b, v_mid) THEN
			v_low := v_mid;
		ELSE
			v_high := v_mid - 1;
		END IF;
	END LOOP;
	RETURN v_low;
END $$;

-- The first place at which two values differ, and the JSON of both around it.
-- A value that is absent is NULL, and so is the path if they are equal.
CREATE OR REPLACE FUNCTION payonce.first_difference(a jsonb, b jsonb,
    OUT path text, OUT old text, OUT new text)
LANGUAGE plpgsql IMMUTABLE AS $$
DECLARE
	v_key	text;
	v_index	int;
	v_from	int;
BEGIN
	IF a = b THEN
		RETURN;
	END IF;
	path := '';
	WHILE jsonb_typeof(a) = jsonb_typeof(b)
	    AND jsonb_typeof(a) IN ('object', 'array') LOOP
		IF jsonb_typeof(a) = 'object' THEN
			SELECT k INTO v_key FROM jsonb_object_keys(a || b) k
			 WHERE a->k IS DISTINCT FROM b->k LIMIT 1;
			path := path || CASE WHEN v_key !~ '^[A-Za-z_][\w-]*$'
			    THEN '[' || to_json(left(v_key, 60)) || ']'
			    WHEN path = '' THEN v_key ELSE '.' || v_key END;
			SELECT a->v_key, b->v_key INTO a, b;
		ELSE
			SELECT min(n) - 1 INTO v_index
			  FROM jsonb_array_elements(a) WITH ORDINALITY x(v, n)
			  FULL JOIN jsonb_array_elements(b) WITH ORDINALITY y(v, n)
				USING (n)
			 WHERE x.v IS DISTINCT FROM y.v;
			path := format('%s[%s]', path, v_index);
			SELECT a->v_index, b->v_index INTO a, b;
		END IF;
	END LOOP;
	v_from := greatest(1, payonce.common_length(a::text, b::text) - 50);
	SELECT min(s.part) FILTER (WHERE v.is_old),
	    min(s.part) FILTER (WHERE NOT v.is_old) INTO old, new
	  FROM (VALUES (a::text, true), (b::text, false)) v(json, is_old),
	       LATERAL (SELECT CASE WHEN v_from > 1 THEN '...' ELSE '' END
		|| substr(v.json, v_from, 120) || CASE WHEN length(v.json)
		>= v_from + 120 THEN '...' ELSE '' END) s(part);
END $$;

-- Only for showing a difference; run_match() decides what is replayed.
CREATE OR REPLACE FUNCTION payonce.without_times(v jsonb) RETURNS jsonb
LANGUAGE sql IMMUTABLE AS $$
	SELECT regexp_replace(v::text, '(?<!u[0-9a-f]{0,3})[0-9]{4}-[0-9-]{5}[T ][0-9:]{5,8}([.][0-9]+)?',
	    '(time)', 'g')::jsonb
$$;

-- A task's model and input without the labels.
CREATE OR REPLACE FUNCTION payonce.run_request(p_task bigint, p_labels text[])
RETURNS jsonb LANGUAGE plpgsql STABLE AS $$
BEGIN
	RETURN payonce.without_labels((SELECT jsonb_build_object('model', t.model) || t.input
	    FROM payonce.generation_task t WHERE t.id = p_task), p_labels);
END $$;

-- The number of bytes with which both values begin, or with p_at_end, end.  Unlike
-- common_length(), it decodes no characters, so it can compare many long prompts.
CREATE OR REPLACE FUNCTION payonce.common_bytes(a bytea, b bytea, p_at_end boolean)
RETURNS int LANGUAGE plpgsql IMMUTABLE STRICT AS $$
DECLARE
	v_low	int := 0;
	v_high	int := least(length(a), length(b));
	v_mid	int;
BEGIN
	WHILE v_low < v_high LOOP
		v_mid := (v_low + v_high + 1) / 2;
		IF substr(a, 1 + CASE WHEN p_at_end THEN length(a) - v_mid ELSE v_low END, v_mid - v_low)
		 = substr(b, 1 + CASE WHEN p_at_end THEN length(b) - v_mid ELSE v_low END, v_mid - v_low)
		THEN
			v_low := v_mid;
		ELSE
			v_high := v_mid - 1;
		END IF;
	END LOOP;
	RETURN v_low;
END $$;

-- The most similar of these tasks, and how a request differs from it.
CREATE OR REPLACE FUNCTION payonce.run_nearest(p_request jsonb, p_tasks bigint[],
    p_labels text[], OUT old_task bigint, OUT path text, OUT old text, OUT new text)
LANGUAGE plpgsql AS $$
DECLARE
	v_bytes	bytea := convert_to(p_request::text, getdatabaseencoding());
BEGIN
	-- The gateway's other calls wait meanwhile, so large requests get fewer.
	SELECT o.id INTO old_task
	  FROM unnest(p_tasks[:1 + 10000000 / (length(v_bytes) + 1)]) o(id),
	       LATERAL (SELECT convert_to(payonce.run_request(o.id, p_labels)::text,
		getdatabaseencoding()) OFFSET 0) r(bytes)
	 ORDER BY payonce.common_bytes(r.bytes, v_bytes, false)
	    + payonce.common_bytes(r.bytes, v_bytes, true) DESC, o.id LIMIT 1;
	IF FOUND THEN
		SELECT * INTO path, old, new FROM payonce.first_difference(
		    payonce.run_request(old_task, p_labels), p_request);
	END IF;
END $$;

-- Refuses a request that --replay-only has no response for.  The attempt keeps how its
-- first miss differs from the nearest call, preferably one that it has not used.
-- p_input is NULL for an upload or a large body.
CREATE OR REPLACE FUNCTION payonce.run_miss(p_client text, p_name text, p_attempt text,
    p_kind text, p_model text, p_input text, p_labels text[], OUT state text,
    OUT message text)
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	state := 'PO424';
	message := 'This run has no response for this request, and --replay-only buys none.';
	UPDATE payonce.run_attempt a SET miss = to_jsonb(payonce.run_nearest(
		payonce.without_labels(jsonb_build_object('model', p_model)
		    || payonce.safe_jsonb(p_input), p_labels),
		ARRAY(SELECT t.id FROM payonce.generation_task t
		 WHERE t.job_id = a.job_id AND t.kind = p_kind AND t.status = 'SUCCEEDED'
		   AND t.dedupe_key IS NOT NULL AND t.purged_at IS NULL
		 ORDER BY t.id IN (SELECT u.task_id FROM payonce.run_use u
			WHERE u.job_id = a.job_id AND u.attempt = p_attempt), t.id LIMIT 100),
		p_labels))
	  FROM payonce.job j
	 WHERE j.dedupe_key = payonce.run_job_key(p_client, p_name) AND a.job_id = j.id
	   AND a.attempt = p_attempt AND a.miss IS NULL AND p_input IS NOT NULL;
END $$;

-- The answers from before an attempt's first purchase that it has not used.
CREATE OR REPLACE FUNCTION payonce.run_unused(p_job bigint, p_attempt text) RETURNS bigint[]
LANGUAGE plpgsql AS $$
DECLARE
	v_is_fresh boolean := EXISTS (SELECT FROM payonce.run_attempt a
		    WHERE a.job_id = p_job AND a.attempt = p_attempt AND a.replay = 'unreceived');
BEGIN
	RETURN ARRAY(WITH used AS MATERIALIZED (
		SELECT u.task_id, u.is_replay OR u.is_bought_again AS is_old FROM payonce.run_use u
		 WHERE u.job_id = p_job AND u.attempt = p_attempt)
	    SELECT t.id FROM payonce.generation_task t
	     WHERE t.job_id = p_job AND t.status = 'SUCCEEDED'
	       AND t.dedupe_key IS NOT NULL AND t.purged_at IS NULL
	       AND t.id < (SELECT min(u.task_id) FROM used u WHERE NOT u.is_old)
	       -- Under --no-replay, an answer that the program has kept is not unused.
	       AND NOT (v_is_fresh AND payonce.run_is_taken(p_job, payonce.run_of(t.dedupe_key),
		    p_attempt, payonce.run_print_of(t.dedupe_key), payonce.run_n_of(t.dedupe_key)))
	    EXCEPT SELECT u.task_id FROM used u
	    -- Under --ignore-clock, neither is an earlier second purchase of a replayed request.
	    EXCEPT SELECT t.id FROM payonce.run_call c JOIN payonce.job j ON j.id = c.job_id
	      JOIN payonce.generation_task t
		ON t.dedupe_key = payonce.run_key(j.dedupe_key, c.print COLLATE "default", c.n)
	     WHERE c.job_id = p_job AND c.timeless_print IN (SELECT o.timeless_print
		FROM payonce.run_attempt a JOIN payonce.run_call o USING (job_id, attempt)
	       WHERE (a.attempt, a.job_id) = (p_attempt, p_job) AND a.ignores_clock
	       GROUP BY 1 HAVING NOT bool_or(o.is_buyer)));
END $$;

-- If an attempt has bought calls and left older answers unused: its first such
-- call, the most similar of the oldest 100 unused ones, and their difference.
-- Without p_attempt it is the latest attempt that bought something.
CREATE OR REPLACE FUNCTION payonce.run_difference(p_job bigint, p_attempt text,
    p_labels text[])
RETURNS TABLE (task bigint, old_task bigint, unused bigint, path text, old text,
    new text)
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
DECLARE
	v_kind	text;
	v_old	bigint[];
	v_unused bigint[];
BEGIN
	IF p_attempt IS NULL THEN
		SELECT u.attempt INTO p_attempt FROM payonce.run_use u
		 WHERE u.job_id = p_job AND NOT u.is_replay AND NOT u.is_bought_again
		 ORDER BY u.task_id DESC LIMIT 1;
	END IF;
	v_unused := payonce.run_unused(p_job, p_attempt);
	IF v_unused = '{}' THEN
		RETURN;
	END IF;
	WITH used AS MATERIALIZED (SELECT u.task_id, u.is_replay OR u.is_bought_again AS is_old
		  FROM payonce.run_use u
		 WHERE u.job_id = p_job AND u.attempt = p_attempt),
	left_over AS MATERIALIZED (SELECT t.id, t.kind FROM payonce.generation_task t
		 WHERE t.id = ANY (v_unused))
	SELECT t.id, t.kind, (SELECT count(*) FROM left_over), ARRAY(
	    SELECT l.id FROM left_over l WHERE l.kind = t.kind ORDER BY 1 LIMIT 100)
	  INTO task, v_kind, unused, v_old
	  FROM used u JOIN payonce.generation_task t ON t.id = u.task_id
	 WHERE NOT u.is_old AND t.purged_at IS NULL
	   AND t.kind IN (SELECT l.kind FROM left_over l)
	   AND NOT payonce.run_is_redone(p_job, payonce.run_print_of(t.dedupe_key),
		payonce.run_n_of(t.dedupe_key))
	 ORDER BY t.id LIMIT 1;
	IF v_kind IS NULL THEN
		RETURN;
	END IF;
	SELECT * INTO old_task, path, old, new FROM payonce.run_nearest(
	    payonce.run_request(task, p_labels), v_old, p_labels);
	-- Under --ignore-clock, any other difference explains more than one in a timestamp.
	RETURN QUERY SELECT task, old_task, unused, d.* FROM payonce.first_difference(
		payonce.without_times(payonce.run_request(old_task, p_labels)),
		payonce.without_times(payonce.run_request(task, p_labels))) d
	 WHERE d.path IS NOT NULL AND EXISTS (SELECT FROM payonce.run_attempt a
		WHERE (a.attempt, a.job_id) = (p_attempt, p_job) AND a.ignores_clock);
	IF NOT FOUND THEN
		RETURN NEXT;
	END IF;
END $$;

-- How an attempt compares with the start before it, which shows if its program skips finished work:
--   was_fresh    that start had --no-replay
--   skips_first  it has not asked for the first response of that start
--   asks_fewer   it has asked for a request less often than that start has got it
--   is_unclear   that start was cut short, and has got only requests that this one repeats
-- p_prints are those requests.
CREATE OR REPLACE FUNCTION payonce.run_skipping(p_job bigint, p_attempt text, p_prints text[])
RETURNS jsonb LANGUAGE plpgsql AS $$
DECLARE
	e	payonce.run_attempt := (SELECT payonce.run_previous_start(a) FROM payonce.run_attempt a
		    WHERE (a.attempt, a.job_id) = (p_attempt, p_job));
BEGIN
	RETURN (SELECT jsonb_build_object('was_fresh', e.replay = 'unreceived',
		'skips_first', (array_agg(o.asked = 0 ORDER BY o.first_at))[1],
		'asks_fewer', bool_or(o.asked BETWEEN 1 AND o.got - 1),
		'is_unclear', NOT e.ended_whole AND bool_and(o.is_repeated))
	      FROM (SELECT count(*) AS got, min(c.received_at) AS first_at,
			c.print = ANY (p_prints) AS is_repeated, (SELECT count(*) FROM payonce.run_call n
			    WHERE (n.job_id, n.print, n.attempt) = (p_job, c.print, p_attempt)) AS asked
		      FROM payonce.run_call c
		     WHERE (c.job_id, c.attempt) = (p_job, e.attempt) AND c.is_received
		     GROUP BY c.print) o);
END $$;

-- If an attempt has replayed samples of a repeated request that another one had taken:
-- {samples, calls, cost}, where the last two are what --no-replay would have bought, with the
-- members of run_skipping().
CREATE OR REPLACE FUNCTION payonce.run_repeated(p_job bigint, p_run text, p_attempt text)
RETURNS jsonb LANGUAGE plpgsql AS $$
DECLARE
	v_prints text[] := ARRAY(SELECT c.print FROM payonce.run_call c
		    WHERE c.job_id = p_job AND c.attempt = p_attempt AND c.is_received
		    GROUP BY 1 HAVING count(*) > 1 AND bool_or(NOT c.is_buyer));
BEGIN
	IF v_prints = '{}' THEN
		RETURN NULL;
	END IF;
	RETURN (SELECT jsonb_build_object('samples', count(s.print), 'calls', count(*),
		'cost', (sum(coalesce(t.cost_actual, t.cost_estimated))
		    FILTER (WHERE coalesce(t.currency, 'USD') = 'USD'))::text)
		|| payonce.run_skipping(p_job, p_attempt, v_prints)
	      FROM payonce.run_call c
	      JOIN payonce.generation_task t ON t.dedupe_key = payonce.run_key(p_run,
		c.print COLLATE "default", c.n)
	      LEFT JOIN unnest(v_prints) s(print) ON s.print = c.print
		AND t.status = 'SUCCEEDED'
	     WHERE c.job_id = p_job AND c.attempt = p_attempt AND c.is_received
	       AND NOT c.is_buyer
	       AND payonce.run_is_taken(p_job, p_run, p_attempt, c.print COLLATE "default", c.n)
	    HAVING count(s.print) > 1);
END $$;

-- Whether a task's last try ended before it had a connection to the provider.
CREATE OR REPLACE FUNCTION payonce.is_unreached(p_reason text) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$
	SELECT coalesce(p_reason IN ('connect_failed', 'connect_timeout',
	    'resolve_failed', 'tls_failed'), false)
$$;

-- The number of an attempt's requests that got the provider's error or no response, and whose
-- retries did no better.  Those that payonce has refused or parked have counts of their own, and
-- so have the refusals that --replay-only has served.
CREATE OR REPLACE FUNCTION payonce.run_without_result(p_job bigint, p_run text, p_attempt text)
RETURNS bigint LANGUAGE plpgsql AS $$
DECLARE
	a	payonce.run_attempt;
	v_failed bigint;
	v_left	bigint;
BEGIN
	SELECT * INTO a FROM payonce.run_attempt u WHERE (u.attempt, u.job_id) = (p_attempt, p_job);
	-- A retry takes the place of an error status, but follows a failure that came under a 200.
	SELECT count(*) INTO v_failed
	  FROM payonce.run_call c JOIN payonce.generation_task t ON t.id = c.task_id
	 WHERE (c.job_id, c.attempt) = (p_job, p_attempt)
	   AND (t.status = 'FAILED' OR t.id = ANY (a.failed_tasks))
	   AND (a.replay = 'only' AND payonce.run_is_refusal(t)) IS NOT TRUE
	   AND (c.got_error OR NOT EXISTS (SELECT FROM payonce.run_call r
		WHERE (r.job_id, r.print, r.n, r.attempt) = (p_job, c.print, c.n + 1, p_attempt)));
	-- The caller has left before the response, as after a timeout.
	SELECT count(*) INTO v_left
	  FROM payonce.run_call c JOIN payonce.generation_task t
	    ON t.dedupe_key = payonce.run_key(p_run, c.print COLLATE "default", c.n)
	 WHERE (c.job_id, c.attempt) = (p_job, p_attempt) AND a.killed_at IS NULL
	   AND NOT c.is_received AND c.task_id IS NULL AND c.token IS NULL
	   AND t.submit_started_at IS NOT NULL AND t.status <> 'OUTCOME_UNKNOWN';
	RETURN v_failed + v_left;
END $$;

-- The number of an attempt's calls that have got a recorded refusal under --replay-only.
CREATE OR REPLACE FUNCTION payonce.run_replayed_refusals(p_job bigint, p_attempt text)
RETURNS bigint LANGUAGE plpgsql AS $$
BEGIN
	RETURN (SELECT count(*) FROM payonce.run_attempt a JOIN payonce.run_call c USING (job_id, attempt)
	      JOIN payonce.generation_task t ON t.id = c.task_id
	     WHERE (a.attempt, a.job_id) = (p_attempt, p_job) AND a.replay = 'only'
	       AND payonce.run_is_refusal(t));
END $$;

-- The counts and sums of an attempt's marked calls.  One that was requeued since the
-- attempt began counts as bought, and what its lost attempts may have cost as at risk.
-- So does one that an earlier attempt had left unsent, as under a limit.
-- "spent" is the sum of "reserved" and "settled", and "unbilled" is part of the latter.
CREATE OR REPLACE FUNCTION payonce.run_totals(p_job bigint, p_attempt text,
    OUT body jsonb, OUT is_running boolean)
LANGUAGE plpgsql AS $$
DECLARE
	v_retried bigint[] := payonce.run_retried(p_job, p_attempt);
BEGIN
	WITH asked AS MATERIALIZED (
		SELECT t.id, t.status, t.provider, coalesce(t.currency, 'USD') AS currency,
		    CASE WHEN payonce.is_unlisted(t.provider) THEN t.model END AS path,
		    coalesce(t.cost_actual, t.cost_estimated) AS cost,
		    t.cost_actual IS NULL AS is_estimate, p.lost, p.at_risk,
		    CASE WHEN t.status = 'OUTCOME_UNKNOWN' THEN 'at_risk'
			WHEN c.is_buyer OR p.lost > 0 THEN 'spent'
			WHEN t.attempt = 1 AND a.began_at BETWEEN t.created_at
			    AND t.submit_started_at THEN 'spent'
			WHEN p.requeues > 0 AND payonce.run_bought_again(c, t.id) THEN 'spent'
			ELSE 'saved' END AS class
		  FROM payonce.run_call c
		  JOIN payonce.job j ON j.id = c.job_id
		  JOIN payonce.generation_task t ON t.dedupe_key = payonce.run_key(
			j.dedupe_key, c.print COLLATE "default", c.n)
		  LEFT JOIN payonce.run_attempt a
		    ON a.attempt = c.attempt AND a.job_id = c.job_id
		 CROSS JOIN LATERAL (SELECT count(*) AS requeues,
			count(*) FILTER (WHERE o.is_own) AS lost,
			sum(coalesce(p.cost_actual, p.cost_estimated))
			    FILTER (WHERE o.is_own) AS at_risk
			  FROM payonce.past_attempt p, LATERAL (SELECT c.is_buyer
				OR p.superseded_at >= a.began_at) o(is_own)
			 WHERE t.attempt > 1 AND p.task_id = t.id
			   AND p.action = 'requeue') p
		 WHERE c.job_id = p_job AND c.attempt = p_attempt
		   AND (c.is_buyer OR c.is_received OR c.token IS NOT NULL
		    OR c.task_id = t.id OR t.status = 'OUTCOME_UNKNOWN')
		   AND t.submit_started_at IS NOT NULL),
	touched AS MATERIALIZED (TABLE asked UNION ALL
		SELECT t.id, t.status, t.provider, coalesce(t.currency, 'USD'),
		    CASE WHEN payonce.is_unlisted(t.provider) THEN t.model END,
		    coalesce(t.cost_actual, t.cost_estimated), t.cost_actual IS NULL, 1,
		    (SELECT coalesce(p.cost_actual, p.cost_estimated) FROM payonce.past_attempt p
		      WHERE p.task_id = t.id AND p.action = 'requeue' ORDER BY p.id DESC LIMIT 1),
		    CASE t.status WHEN 'OUTCOME_UNKNOWN' THEN 'at_risk' ELSE 'spent' END
		  FROM payonce.generation_task t
		 WHERE t.id = ANY (v_retried) AND t.submit_started_at IS NOT NULL
		   AND t.id NOT IN (SELECT u.id FROM asked u)),
	parts (class, currency, cost) AS (
		SELECT m.class, u.currency, m.cost FROM touched u,
		    LATERAL (SELECT u.is_estimate AND u.status IN
			('PENDING', 'RUNNING', 'SUBMITTED')) o(is_open),
		    LATERAL (VALUES (u.class, u.cost), ('at_risk', u.at_risk),
			(CASE WHEN u.class = 'spent' THEN CASE WHEN o.is_open
			    THEN 'reserved' ELSE 'settled' END END, u.cost),
			(CASE WHEN u.class = 'spent' AND u.is_estimate AND NOT o.is_open
			    THEN 'unbilled' END, nullif(u.cost, 0))) m(class, cost)
		UNION ALL
		-- The second purchase was refused, but the first may have been billed.
		SELECT 'at_risk', coalesce(p.currency, 'USD'),
		    coalesce(p.cost_actual, p.cost_estimated)
		  FROM payonce.run_attempt a
		  JOIN payonce.generation_task t ON t.job_id = a.job_id
		  JOIN payonce.past_attempt p ON p.task_id = t.id
		 WHERE a.job_id = p_job AND a.attempt = p_attempt AND t.attempt > 1
		   AND t.submit_started_at IS NULL AND p.action = 'requeue'
		   AND p.superseded_at >= a.began_at
		   AND t.id NOT IN (SELECT u.id FROM touched u)),
	sums AS (SELECT m.class, m.currency, sum(m.cost) AS cost FROM parts m
		WHERE m.cost IS NOT NULL GROUP BY 1, 2)
	SELECT jsonb_build_object(
	    'replayed', count(*) FILTER (WHERE u.class = 'saved'),
	    'bought', count(*) FILTER (WHERE u.class = 'spent'),
	    'unpriced', count(*) FILTER (WHERE u.cost IS NULL),
	    'unpriced_path', min(u.path) FILTER (WHERE u.cost IS NULL AND u.class <> 'saved'),
	    'paths_to_price', payonce.run_paths_to_price(
		payonce.run_refused_paths(p_job, p_attempt, 'unpriced_path') || array_agg(DISTINCT u.path)
		FILTER (WHERE u.cost IS NULL AND u.class <> 'saved' AND u.path IS NOT NULL)),
	    'replayed_hosts', (SELECT jsonb_agg(h ORDER BY h.origin) FROM (
		SELECT r.address AS origin, count(*) AS calls FROM touched s
		  JOIN payonce.run_address r ON (r.job_id, r.account || '.unlisted') = (p_job, s.provider)
		 WHERE s.class = 'saved' AND starts_with(s.provider, 'protected_') GROUP BY 1) h),
	    'estimated', count(u.cost) FILTER (WHERE u.is_estimate),
	    'parked', count(*) FILTER (WHERE u.class = 'at_risk'),
	    'parked_task', min(u.id) FILTER (WHERE u.class = 'at_risk'),
	    'rebought', coalesce(sum(u.lost), 0))
	    || (SELECT jsonb_object_agg(k, (SELECT coalesce(jsonb_object_agg(
		s.currency, s.cost::text), '{}') FROM sums s WHERE s.class = k))
		FROM unnest('{saved,spent,at_risk,reserved,settled,unbilled}'::text[]) k),
	    coalesce(bool_or(u.status IN ('RUNNING', 'SUBMITTED')), false)
	  INTO body, is_running FROM touched u;
END $$;

-- Why calls of a run have been queued for half a second: 'connection',
-- 'trial', 'reservation', 'slot' or NULL.  "+ 0" keeps the plan off the job's index.
-- The watcher asks each second, so it must not read the calls that have ended.
CREATE OR REPLACE FUNCTION payonce.run_waiting(p_job bigint) RETURNS jsonb
LANGUAGE plpgsql
    SET enable_seqscan = off
    SET enable_hashjoin = off SET enable_mergejoin = off
AS $$
BEGIN
	RETURN (SELECT jsonb_build_object('for', CASE WHEN q.error IS NOT NULL
		THEN 'connection' WHEN q.is_trial THEN 'trial'
		WHEN q.is_reserved THEN 'reservation' ELSE 'slot' END, 'kind', q.kind, 'error', q.error,
		'calls', q.calls, 'running', r.calls, 'is_never_billed', EXISTS (
		    SELECT FROM payonce.bound_caveat s, payonce.generation_task t
		     WHERE s.kind = q.kind AND s.code = 'unbilled'
		       AND t.id = s.task_id AND t.model = q.model))
	  FROM (SELECT t.kind, count(*) AS calls,
		    min(t.model) FILTER (WHERE t.wait_cause = 'trial') AS model,
		    bool_or(t.reason = 'reserved') AS is_reserved,
		    bool_or(t.reason = 'reserved' AND t.wait_cause = 'trial') AS is_trial,
		    max(coalesce(t.detail, t.reason))
			FILTER (WHERE payonce.is_unreached(t.reason)) AS error
		  FROM (SELECT c.task_id FROM payonce.call c WHERE NOT c.is_answered
			-- A caller that has got the task number waits too.
			UNION SELECT s.id FROM payonce.generation_task s
			 WHERE s.reason = 'reserved' AND NOT s.due AND s.finished_at IS NULL
			   AND s.job_id + 0 = p_job) c
		  JOIN payonce.generation_task t ON t.id = c.task_id
		 WHERE t.status = 'PENDING'
		   AND t.job_id + 0 = p_job
		   AND t.created_at < now() - interval '0.5 seconds'
		 GROUP BY 1) q,
	       -- A claimed call has a slot, but it reserves nothing before its mark.
	       LATERAL (SELECT count(*) FROM payonce.generation_task t
		WHERE t.kind = q.kind AND t.status IN ('RUNNING', 'SUBMITTED')
		  AND (q.is_reserved IS NOT TRUE OR t.submit_started_at IS NOT NULL))
		r(calls)
	 WHERE q.error IS NOT NULL OR q.is_reserved
	    OR r.calls >= (SELECT min(nullif(
		(h.kinds->>q.kind)::int, 0)) FROM payonce.host h
		WHERE h.left_at IS NULL) LIMIT 1);
END $$;

-- Whether the program may have read an open job's stream to its end at the vendor, as at
-- Replicate.  The next poll then gets the result from which a rerun's stream is made.
CREATE OR REPLACE FUNCTION payonce.run_awaits_stream(p_job bigint, p_attempt text)
RETURNS boolean LANGUAGE plpgsql AS $$
BEGIN
	RETURN EXISTS (SELECT FROM payonce.run_attempt a
	      JOIN payonce.run_refusal f USING (job_id, attempt)
	      JOIN payonce.generation_task t ON t.kind = f.path
	     WHERE a.job_id = p_job AND a.attempt = p_attempt AND a.serves_all AND a.killed_at IS NULL
	       AND f.code = 'streamed' AND t.job_id + 0 = p_job AND t.status = 'SUBMITTED');
END $$;

-- The members of the report that say why its amounts may be too low.
CREATE OR REPLACE FUNCTION payonce.run_caveats(p_job bigint) RETURNS jsonb
LANGUAGE plpgsql AS $$
BEGIN
	RETURN jsonb_build_object(
	    'missing_fees', (SELECT string_agg(DISTINCT f.fee, ', ') FROM payonce.missing_fee f
		WHERE f.job_id = p_job),
	    'corrections', ARRAY(SELECT payonce.correction_notes(p_job)));
END $$;

-- GET and PUT /run/NAME/ATTEMPT, with the query's parameters in o.  is_running: a
-- response has reached its caller but not yet its row, so the cost will change.
-- p_is_last: the gateway will not ask again even then.  p_keys: the digests of its keys.
CREATE OR REPLACE FUNCTION payonce.run_summary(p_client text, p_name text,
    p_attempt text, p_is_put boolean, o jsonb, p_is_last boolean,
    p_addresses jsonb, p_labels text[], p_keys text[], OUT body jsonb,
    OUT is_running boolean, OUT awaits_failure boolean,
    OUT state text, OUT message text)
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
DECLARE
	v_run	text := payonce.run_job_key(p_client, p_name);
	v_job	bigint;
	v_errors jsonb;
	v_refused text;		-- a kind whose key is refused
BEGIN
	IF p_is_put THEN
		PERFORM payonce.run_change(p_client, v_run, p_attempt, o,
		    p_addresses);
	END IF;
	SELECT j.id INTO v_job FROM payonce.job j WHERE j.dedupe_key = v_run;
	-- Only the closing lines repeat the errors of calls that have ended.
	SELECT coalesce(jsonb_agg(e), '[]'), min(e.kind) FILTER (
	    WHERE payonce.refuses_key(e.last_error)) INTO v_errors, v_refused
	  FROM payonce.errors(coalesce(v_job, 0), (SELECT a.began_at
		FROM payonce.run_attempt a WHERE o ? 'settled'
		 AND a.job_id = v_job AND a.attempt = p_attempt)) e;
	IF o ?| '{waiting,failed,whole}' THEN
		body := jsonb_build_object('waiting', payonce.run_waiting(v_job),
		    'crowd', payonce.run_note_crowd(v_job, p_attempt) - 'tasks',
		    'clock_miss', payonce.run_clock_miss(v_job, v_run, p_attempt, NULL),
		    'unused_batch', payonce.run_unused_batch(v_job, p_attempt),
		    'errors', v_errors, 'key_refused', v_refused)
		    || payonce.run_caveats(v_job);
		RETURN;
	END IF;
	SELECT * INTO body, is_running FROM payonce.run_totals(v_job, p_attempt);
	body := body || jsonb_build_object('name', p_name, 'job_id', v_job,
	    'limit', (SELECT b.hard::text FROM payonce.budget b
		WHERE b.job_id = v_job AND b.by_host = 'payonce run'),
	    'arrived', (SELECT count(*) FROM payonce.run_call c
		WHERE c.job_id = v_job AND c.attempt = p_attempt),
	    'has_responded', EXISTS (SELECT FROM payonce.run_attempt a
		WHERE (a.attempt, a.job_id) = (p_attempt, v_job) AND a.last_request IS NOT NULL),
	    'budget', payonce.run_budget(v_job), 'errors', v_errors,
	    'key_refused', v_refused, 'options', payonce.run_options(v_job, p_attempt),
	    'clock_miss', payonce.run_clock_miss(v_job, v_run, p_attempt, p_labels),
	    'last_directory', (SELECT a.directory FROM payonce.run_attempt a
		WHERE a.job_id = v_job AND a.attempt <> p_attempt AND a.directory IS NOT NULL
		ORDER BY a.began_at DESC LIMIT 1),
	    'has_decision', EXISTS (SELECT FROM payonce.kind k
		WHERE k.resend_by IS NOT NULL AND payonce.guest_of(k.kind) IS NULL),
	    'moved', (SELECT coalesce(jsonb_agg(jsonb_build_object('account', e.key,
		'from', f.address, 'to', e.value)), '[]')
		FROM jsonb_each_text(p_addresses) e,
		    payonce.run_former_address(v_job, e.key, e.value) f
		WHERE f.address IS NOT NULL),
	    'refused', (SELECT coalesce(sum(f.calls), 0) FROM payonce.run_refusal f
		WHERE f.job_id = v_job AND f.attempt = p_attempt
		  AND f.code <> 'passed' AND payonce.run_is_cause(f.code)),
	    'without_preload', (SELECT min(f.path) FROM payonce.run_refusal f
		WHERE f.job_id = v_job AND f.attempt = p_attempt AND f.code = 'without_preload'),
	    'causes', (SELECT coalesce(jsonb_agg(s), '[]') FROM (
		SELECT f.code, sum(f.calls) AS calls, min(nullif(f.path, '')) AS path,
		    count(nullif(f.path, '')) AS paths
		  FROM payonce.run_refusal f
		 WHERE f.job_id = v_job AND f.attempt = p_attempt
		   AND payonce.run_is_cause(f.code)
		 GROUP BY 1 ORDER BY 1) s));
	-- The most finished calls that any advice can buy again.
	IF o ? 'settled' OR body->'moved' <> '[]' THEN
		body := body || jsonb_build_object('recorded', (SELECT count(t.dedupe_key)
		    FROM payonce.generation_task t WHERE t.job_id = v_job AND t.status = 'SUCCEEDED'));
	END IF;
	-- What the advice for a refusal depends on; see frontend/run/refusals.c.
	IF (body->>'refused')::int > 0 THEN
		body := body || jsonb_build_object('is_unused', NOT EXISTS (
			SELECT FROM payonce.generation_task t
			 WHERE t.job_id = v_job AND t.submit_started_at IS NOT NULL),
		    'refused_retries', (SELECT jsonb_object_agg(f.path, f.calls) FROM payonce.run_refusal f
			 WHERE (f.job_id, f.attempt, f.code) = (v_job, p_attempt, 'retry')
			   AND payonce.run_is_cause(f.path)),
		    'unknown_hosts', (payonce.run_refused_paths(v_job, p_attempt, 'unknown_host'))[:8],
		    'to_price', payonce.run_paths_to_price(
			payonce.run_refused_paths(v_job, p_attempt, 'to_price')),
		    'purged_tasks', ARRAY(SELECT t.id FROM payonce.generation_task t
			 WHERE body->'causes' @> '[{"code": "purged"}]' AND t.job_id = v_job
			   AND t.purged_at IS NOT NULL AND payonce.run_of(t.dedupe_key) IS NOT NULL
			 ORDER BY t.id LIMIT 100));
	END IF;
	body := body || payonce.run_caveats(v_job);
	awaits_failure := is_running AND (payonce.run_awaits_failure(v_job, p_attempt)
	    OR payonce.run_awaits_stream(v_job, p_attempt));
	-- A quick program ends before its --retry-parked has sent anything.
	IF o ? 'settled' AND EXISTS (SELECT FROM unnest(payonce.run_retried(v_job, p_attempt)) r(id)
	    JOIN payonce.generation_task t USING (id)
	   WHERE t.status IN ('PENDING', 'RUNNING') AND t.submit_started_at IS NULL
	     AND t.reason IS DISTINCT FROM 'budget') THEN
		SELECT true, true INTO is_running, awaits_failure;
	END IF;
	IF o ? 'redo' THEN
		body := body || jsonb_build_object('redo_last', (
		    SELECT jsonb_build_object('task', a.redo_last, 'is_new', NOT EXISTS (
			SELECT FROM payonce.run_attempt e WHERE e.job_id = v_job
			   AND e.redo_last = a.redo_last AND e.attempt <> a.attempt))
		      FROM payonce.run_attempt a
		     WHERE a.attempt = p_attempt AND a.job_id = v_job));
	END IF;
	IF o ? 'settled' AND (p_is_last OR NOT is_running) THEN
		body := body || payonce.run_stops(v_job, p_attempt) || jsonb_build_object(
		    'missing', payonce.run_missing(v_job, p_attempt, p_keys),
		    'recalled', (SELECT min(f.path) FROM payonce.run_refusal f
			WHERE (f.job_id, f.attempt, f.code) = (v_job, p_attempt, 'recalled')),
		    'difference', (SELECT to_jsonb(d) || payonce.run_redo_bill(
			    payonce.run_unused(v_job, p_attempt))
			FROM payonce.run_difference(v_job, p_attempt, p_labels) d),
		    'uncompared', payonce.run_uncompared(v_job, p_attempt),
		    'stuck', payonce.run_stuck(v_job, p_attempt, p_keys),
		    'without_result', payonce.run_without_result(v_job, v_run, p_attempt),
		    'partial', payonce.run_partial(v_job, p_attempt),
		    'limits', payonce.run_limit_reports(v_job, p_attempt),
		    'cut', payonce.run_cut(v_job, p_attempt),
		    'waited', payonce.run_waited(v_job, p_attempt),
		    'rebuy_limit', payonce.run_rebuy_limit(v_job, p_attempt),
		    'replayed_refusals', payonce.run_replayed_refusals(v_job, p_attempt),
		    'repeated', payonce.run_repeated(v_job, v_run, p_attempt),
		    'miss', (SELECT a.miss FROM payonce.run_attempt a
			WHERE a.attempt = p_attempt AND a.job_id = v_job));
		-- The miss quotes prompts, which a purge would not find here.
		UPDATE payonce.run_attempt a SET miss = NULL, is_open = false
		 WHERE a.attempt = p_attempt AND a.job_id = v_job
		   AND (a.is_open OR a.miss IS NOT NULL);
	END IF;
EXCEPTION WHEN OTHERS THEN
	state := SQLSTATE;
	message := regexp_replace(SQLERRM, '^payonce: ', '');
END $$;
