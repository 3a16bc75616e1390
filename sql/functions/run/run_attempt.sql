-- run_attempt.sql - what the user decides for one attempt of a named run.

-- An attempt's row, or NULLs.  It refuses one whose `payonce run` was killed.
CREATE OR REPLACE FUNCTION payonce.run_living_attempt(p_job bigint,
    p_attempt text) RETURNS payonce.run_attempt
LANGUAGE plpgsql
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
AS $$
DECLARE
	a	payonce.run_attempt;
BEGIN
	SELECT * INTO a FROM payonce.run_attempt u
	 WHERE u.attempt = p_attempt AND u.job_id = p_job;
	IF a.killed_at IS NOT NULL THEN
		RAISE 'the `payonce run` that started this program was killed, so '
		    'nothing was sent. Run it again: what was paid for is replayed.'
		    USING ERRCODE = 'PO423';
	END IF;
	RETURN a;
END $$;

-- Refuses a request that would go out with another command's key.
CREATE OR REPLACE FUNCTION payonce.run_need_account(a payonce.run_attempt, p_account text)
RETURNS void LANGUAGE plpgsql AS $$
BEGIN
	IF p_account IS NOT NULL AND p_account <> ALL (a.accounts) THEN
		RAISE 'payonce has only another command''s key for %, so nothing was sent. Export '
		    'your own for `payonce run`; if the two differ, wait for that command to end.',
		    p_account USING ERRCODE = 'PO428';
	END IF;
END $$;

-- Whether a `payonce run` is using this job.  If it were deleted, the program would
-- continue without its limit and options.  An attempt whose end was never reported, as
-- after a power cut, counts for a week.
CREATE OR REPLACE FUNCTION payonce.run_is_active(p_job bigint) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
BEGIN
	RETURN EXISTS (SELECT FROM payonce.run_attempt a WHERE a.job_id = p_job AND a.is_open
	    AND a.killed_at IS NULL AND a.began_at > now() - interval '7 days');
END $$;

-- The salt for a request to this address, which the run then remembers.
-- p_choice says what a new address gets: the former one's answers ('replay') or
-- its own ('buy').
CREATE OR REPLACE FUNCTION payonce.run_locate(p_job bigint, p_account text,
    p_address text, p_choice text) RETURNS text
LANGUAGE plpgsql
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
AS $$
DECLARE
	v_salt	text := payonce.run_salt(p_job, p_account, p_address);
	v_old	payonce.run_address;
BEGIN
	IF v_salt IS NOT NULL OR p_address IS NULL THEN
		RETURN v_salt;
	END IF;
	v_old := payonce.run_former_address(p_job, p_account, p_address);
	IF v_old.address IS NULL THEN
		DELETE FROM payonce.run_address r
		 WHERE r.job_id = p_job AND r.account = p_account;
	ELSIF p_choice IS NULL THEN
		RAISE 'this run has responses from % at %, but that account is '
		    'now at %. Nothing was sent. Give `payonce run` '
		    '--new-address replay or --new-address buy, or PUT '
		    '/run/NAME/ATTEMPT?new_address=replay or buy.', p_account,
		    v_old.address, p_address USING ERRCODE = 'PO421';
	END IF;
	v_salt := CASE WHEN v_old.address IS NULL THEN ''
	    WHEN p_choice = 'replay' THEN v_old.salt ELSE p_address END;
	INSERT INTO payonce.run_address VALUES (p_job, p_account, p_address, v_salt)
	    ON CONFLICT DO NOTHING;
	RETURN v_salt;
END $$;

-- Takes a task's key, so that no attempt gets its response again.
CREATE OR REPLACE FUNCTION payonce.run_release_key(t payonce.generation_task,
    p_actor text, p_note text) RETURNS void
LANGUAGE plpgsql
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
AS $$
BEGIN
	UPDATE payonce.generation_task u SET dedupe_key = NULL WHERE u.id = t.id;
	-- Without its key, the task would be taken for an undelivered plain call.
	UPDATE payonce.call c SET is_answered = true WHERE c.task_id = t.id;
	UPDATE payonce.run_call c SET is_buyer = false, is_received = false,
	       task_id = CASE WHEN c.is_received THEN t.id ELSE c.task_id END
	 WHERE c.job_id = t.job_id AND c.print = payonce.run_print_of(t.dedupe_key)
	   AND c.n = payonce.run_n_of(t.dedupe_key);
	PERFORM payonce.add_event(t.id, t.attempt, t.status, 'given_up', p_note, NULL, p_actor);
	PERFORM set_config('synchronous_commit', NULL, true);
END $$;

-- The task of the last response that an attempt got, or with NULL that any did.
-- Attempts of 0.4.0 have recorded neither the task nor the time.
CREATE OR REPLACE FUNCTION payonce.run_last(p_job bigint, p_attempt text)
RETURNS bigint
LANGUAGE plpgsql AS $$
BEGIN
	RETURN (SELECT t.id FROM (SELECT coalesce(c.task_id, (
		    SELECT k.id FROM payonce.generation_task k, payonce.job j
		     WHERE j.id = p_job AND k.dedupe_key = payonce.run_key(
			j.dedupe_key, c.print COLLATE "default", c.n))) AS id,
		    c.received_at
		  FROM payonce.run_call c
		 WHERE c.job_id = p_job AND (c.attempt = p_attempt) IS NOT FALSE
		   AND (c.is_received OR c.task_id IS NOT NULL)
		 ORDER BY 2 DESC NULLS LAST, 1 DESC) s
	      JOIN payonce.generation_task t USING (id)
	     WHERE t.status <> 'OUTCOME_UNKNOWN' AND NOT payonce.run_is_void(t.id)
	     ORDER BY s.received_at DESC NULLS LAST, s.id DESC LIMIT 1);
END $$;

-- The number of the task that "--redo last" stands for, as text.  If the previous
-- attempt had that option too, or the replacement has not been received yet, it is
-- the same task again: otherwise each repeat would discard another response.
CREATE OR REPLACE FUNCTION payonce.run_redo_last(p_job bigint, p_attempt text)
RETURNS text LANGUAGE plpgsql AS $$
DECLARE
	v_task	bigint;
BEGIN
	SELECT a.redo_last INTO v_task FROM payonce.run_attempt a
	 WHERE a.job_id = p_job AND a.began_at = (SELECT max(l.began_at)
		FROM payonce.run_attempt l WHERE l.job_id = p_job AND l.redo_last IS NOT NULL)
	   AND (NOT EXISTS (SELECT FROM payonce.run_attempt n
		WHERE n.job_id = p_job AND n.attempt <> p_attempt
		  AND n.began_at > a.began_at)
	    OR NOT EXISTS (SELECT FROM payonce.run_call old
		JOIN payonce.run_call new USING (job_id, print, n)
		WHERE old.job_id = p_job AND old.task_id = a.redo_last
		  AND new.task_id <> old.task_id AND new.received_at > a.began_at));
	UPDATE payonce.run_attempt a
	   SET redo_last = coalesce(v_task, payonce.run_last(p_job, NULL))
	 WHERE a.attempt = p_attempt AND a.job_id = p_job
	RETURNING a.redo_last INTO v_task;
	RETURN coalesce(v_task::text, 'last');
END $$;

-- --redo: gives up one answer, named by its task's number.  To repeat that changes
-- nothing.
CREATE OR REPLACE FUNCTION payonce.run_redo(p_job bigint, p_client text,
    p_which text) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
	t	payonce.generation_task;
	v_id	bigint := CASE WHEN p_which ~ '^[0-9]{1,18}$' THEN p_which::bigint END;
BEGIN
	SELECT * INTO t FROM payonce.generation_task u
	 WHERE u.id = v_id AND u.job_id = p_job FOR NO KEY UPDATE;
	IF NOT FOUND THEN
		RAISE '%', CASE p_which WHEN 'last'
		    THEN 'this run has received no response that could be '
		        'discarded'
		    ELSE format('this run has no task %s', p_which) END
		    USING ERRCODE = 'invalid_parameter_value';
	ELSIF t.finished_at IS NULL THEN
		RAISE 'task % %', t.id, CASE t.status WHEN 'OUTCOME_UNKNOWN'
		    THEN 'is parked; repeat the run without --redo, or with '
		        '--retry-parked'
		    ELSE format('has not ended; repeat the run without --redo to wait for '
			'it, or with --park %s', t.id) END
		    USING ERRCODE = 'invalid_parameter_value';
	ELSIF t.dedupe_key IS NOT NULL THEN
		PERFORM payonce.run_forget_gone(p_job, t.dedupe_key);
		PERFORM payonce.run_release_key(t, p_client, '--redo');
		INSERT INTO payonce.run_call (job_id, print, n, attempt)
		VALUES (p_job, payonce.run_print_of(t.dedupe_key),
		    payonce.run_n_of(t.dedupe_key), '') ON CONFLICT DO NOTHING;
	END IF;
END $$;

-- Parks a request that was sent, for --park.  Its worker loses the lease, and
-- still writes a late response to the receipt.  To repeat that changes nothing.
CREATE OR REPLACE FUNCTION payonce.run_park(p_job bigint, p_attempt text, p_client text,
    p_which text) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
	t	payonce.generation_task;
	v_id	bigint := CASE WHEN p_which ~ '^[0-9]{1,18}$' THEN p_which::bigint END;
BEGIN
	SELECT * INTO t FROM payonce.generation_task u
	 WHERE u.id = v_id AND u.job_id = p_job FOR NO KEY UPDATE;
	IF NOT FOUND THEN
		RAISE 'this run has no task %', p_which USING ERRCODE = 'invalid_parameter_value';
	ELSIF t.submit_started_at IS NULL AND t.finished_at IS NULL THEN
		RAISE 'task % has not been sent, so there is nothing to park; repeat the '
		    'command without --park', t.id USING ERRCODE = 'invalid_parameter_value';
	ELSIF t.status NOT IN ('RUNNING', 'SUBMITTED') OR t.result IS NOT NULL THEN
		RETURN;
	END IF;
	PERFORM pg_notify('payonce_park', t.lease_token::text);
	UPDATE payonce.run_attempt a SET parked_task = t.id, parked_until = t.send_until
	 WHERE a.attempt = p_attempt AND a.job_id = p_job AND t.status = 'RUNNING';
	t.status := 'OUTCOME_UNKNOWN';
	t.reason := 'parked_by_user';
	t.detail := NULL;
	t.send_until := least(t.send_until, clock_timestamp());
	-- With its host named, the event tells silent_sender() that nobody has gone silent.
	PERFORM payonce.move_task(t, t.reason, NULL, CASE WHEN t.lease_owner = ANY (payonce.live_hosts())
	    THEN payonce.host_of(t.lease_owner) END, p_client);
END $$;

-- Whether a worker may still wait for the response to a request of --park.
CREATE OR REPLACE FUNCTION payonce.run_awaits_response() RETURNS boolean
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	RETURN EXISTS (SELECT FROM payonce.run_attempt a
	    WHERE a.parked_until > now() AND a.job_id NOT IN (TABLE payonce.stopped_job)
	      AND NOT EXISTS (SELECT FROM payonce.task_event e
		WHERE e.task_id = a.parked_task AND starts_with(e.reason, 'receipt_')));
END $$;

-- The last start of `payonce run` before this attempt, or NULLs.  A replay changes nothing,
-- and so does not count.
CREATE OR REPLACE FUNCTION payonce.run_previous_start(a payonce.run_attempt)
RETURNS payonce.run_attempt LANGUAGE plpgsql STABLE AS $$
BEGIN
	RETURN (SELECT e FROM payonce.run_attempt e
	    WHERE e.job_id = a.job_id AND e.began_at < a.began_at AND e.is_open IS NOT NULL
	      AND e.replay IS DISTINCT FROM 'only'
	    ORDER BY e.began_at DESC LIMIT 1);
END $$;

-- Adds to a new start's options those that the run remembers.
CREATE OR REPLACE FUNCTION payonce.run_inherit(a payonce.run_attempt) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
	e	payonce.run_attempt := payonce.run_previous_start(a);
	v_passes text[];
BEGIN
	-- A budget must count every path, and so must a new price.
	IF payonce.run_budget(a.job_id) IS NULL AND a.replay IS DISTINCT FROM 'only' THEN
		v_passes := ARRAY(SELECT p FROM unnest(e.passes) p
		    WHERE NOT payonce.run_path_covers(p, ARRAY(
			SELECT substring(k FROM '/.*') FROM jsonb_object_keys(a.prices) k)));
	END IF;
	IF a.buys_changed THEN
		e.ignores_signatures := false;
		e.ignores_clock := false;
	ELSIF e.ended_whole THEN
		e.ignores_clock := false;
	END IF;
	UPDATE payonce.run_attempt u
	   SET passes = v_passes, estimate = e.estimate,
	       ignores_signatures = a.ignores_signatures OR e.ignores_signatures IS TRUE,
	       ignores_clock = a.ignores_clock OR e.ignores_clock IS TRUE
	 WHERE (u.attempt, u.job_id) = (a.attempt, a.job_id);
	PERFORM payonce.run_inherit_prices(a, e);
END $$;

-- For the report: the options of an attempt that a run remembers, given or inherited.
CREATE OR REPLACE FUNCTION payonce.run_options(p_job bigint, p_attempt text) RETURNS jsonb
LANGUAGE plpgsql AS $$
BEGIN
	RETURN (SELECT jsonb_build_object('ignores_signatures', a.ignores_signatures,
		'ignores_clock', a.ignores_clock, 'estimate', a.estimate::text, 'passes', a.passes,
		'prices', ARRAY(SELECT p.key || '=' || p.value FROM jsonb_each_text(a.prices) p ORDER BY 1))
	      FROM payonce.run_attempt a WHERE (a.attempt, a.job_id) = (p_attempt, p_job));
END $$;

-- Applies the parameters of PUT /run/NAME/ATTEMPT.  p_addresses: {account: URL}.
-- For vendors=, the gateway gives only those vendors' addresses, and adds their kinds to o.
CREATE OR REPLACE FUNCTION payonce.run_change(p_client text, p_run text,
    p_attempt text, o jsonb, p_addresses jsonb) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
	v_job	bigint;
	v_attempt payonce.run_attempt;
BEGIN
	IF o->>'limit' !~ '^(none|[0-9]{1,12}([.][0-9]{1,12})?)$' THEN
		RAISE 'limit must be an amount in USD such as 2.50, or none'
		    USING ERRCODE = 'invalid_parameter_value';
	ELSIF o->>'new_address' NOT IN ('replay', 'buy') THEN
		RAISE 'new_address must be replay or buy'
		    USING ERRCODE = 'invalid_parameter_value';
	ELSIF o->>'replay' NOT IN ('only', 'unreceived') THEN
		RAISE 'replay must be only or unreceived'
		    USING ERRCODE = 'invalid_parameter_value';
	ELSIF o->>'signatures' <> 'ignore' THEN
		RAISE 'signatures must be ignore' USING ERRCODE = 'invalid_parameter_value';
	ELSIF o->>'clock' <> 'ignore' THEN
		RAISE 'clock must be ignore' USING ERRCODE = 'invalid_parameter_value';
	ELSIF o->>'changed' <> 'buy' THEN
		RAISE 'changed must be buy' USING ERRCODE = 'invalid_parameter_value';
	ELSIF o->>'zone' !~ '^-?[0-9]{1,5}(,[0-9]{1,12},-?[0-9]{1,5})?$' THEN
		RAISE 'zone must be the seconds east of UTC, such as 3600'
		    USING ERRCODE = 'invalid_parameter_value';
	ELSIF o->>'max_output' !~ '^[1-9][0-9]{1,8}$' THEN
		RAISE 'max_output must be a number of tokens' USING ERRCODE = 'invalid_parameter_value';
	ELSIF o->>'paths' <> 'all' THEN
		RAISE 'paths must be all' USING ERRCODE = 'invalid_parameter_value';
	ELSIF o->>'price' !~ '^([^ =/]*/[^ =]*=[0-9]{1,12}([.][0-9]{1,12})?( |$))+$' THEN
		RAISE 'price must be PATH=USD, such as /v1/batches=25; blanks separate '
		    'several' USING ERRCODE = 'invalid_parameter_value';
	END IF;
	v_job := payonce.run_job(p_run);
	INSERT INTO payonce.run_attempt (job_id, attempt) VALUES (v_job, p_attempt)
	    ON CONFLICT DO NOTHING;
	UPDATE payonce.run_attempt a
	   SET new_address = coalesce(o->>'new_address', a.new_address),
	       accounts = CASE WHEN o ? 'kinds' THEN ARRAY(SELECT unnest(a.accounts)
		    UNION SELECT jsonb_object_keys(p_addresses)) ELSE a.accounts END,
	       is_open = a.is_open OR o ? 'begin',
	       serves_all = a.serves_all OR o ? 'paths',
	       ignores_signatures = a.ignores_signatures IS TRUE OR o ? 'signatures',
	       ignores_clock = a.ignores_clock IS TRUE OR o ? 'clock',
	       buys_changed = a.buys_changed OR o ? 'changed',
	       ended_whole = a.ended_whole OR o ? 'whole',
	       zone = coalesce(string_to_array(o->>'zone', ',')::bigint[], a.zone),
	       max_output = coalesce((o->>'max_output')::int, a.max_output),
	       directory = coalesce(o->>'directory', a.directory),
	       has_failed = a.has_failed IS TRUE OR o ? 'failed',
	       replay = coalesce(o->>'replay', a.replay),
	       prices = coalesce((SELECT jsonb_object_agg(split_part(p, '=', 1),
		    split_part(p, '=', 2)) FROM string_to_table(o->>'price', ' ') p
		    WHERE p <> ''), a.prices),
	       killed_at = CASE WHEN o ? 'killed' THEN now() ELSE a.killed_at END
	 WHERE a.attempt = p_attempt AND a.job_id = v_job RETURNING a.* INTO v_attempt;
	PERFORM payonce.run_locate(v_job, e.key, e.value, v_attempt.new_address)
	   FROM jsonb_each_text(p_addresses) e
	  WHERE o ?| '{new_address,kinds}' AND v_attempt.new_address IS NOT NULL
	    AND (payonce.run_former_address(v_job, e.key, e.value)).address <> '';
	IF o ? 'killed' THEN
		-- A private run buys nothing after a signal, unless another attempt is active.
		PERFORM payonce.await_key(ARRAY(SELECT q.id FROM payonce.queued_jobs(v_job) q))
		  WHERE v_attempt.serves_all AND NOT payonce.run_is_active(v_job);
	ELSIF v_attempt.replay = 'only' OR v_attempt.killed_at IS NOT NULL
	    OR o ?| '{failed,whole}' THEN
		NULL;
	ELSIF o ? 'kinds' THEN
		PERFORM payonce.resume_run(v_job, p_addresses, o->'kinds');
	ELSE
		PERFORM payonce.resume_job(v_job, p_addresses);
	END IF;
	PERFORM payonce.run_park(v_job, p_attempt, p_client, o->>'park') WHERE o ? 'park';
	PERFORM payonce.run_redo(v_job, p_client, CASE w WHEN 'last'
	    THEN payonce.run_redo_last(v_job, p_attempt) ELSE w END)
	   FROM unnest(string_to_array(o->>'redo', ',')) w;
	IF o ? 'begin' THEN
		UPDATE payonce.run_attempt a SET miss = NULL
		 WHERE a.job_id = v_job AND a.miss IS NOT NULL AND a.killed_at IS NOT NULL;
		PERFORM payonce.request_job_rechecks(v_job)
		  WHERE o->>'replay' IS DISTINCT FROM 'only';
	END IF;
	IF o ? 'limit' THEN
		PERFORM payonce.run_limit(p_run, nullif(o->>'limit', 'none')::numeric);
	END IF;
	-- Calls that the limit has deferred may fit under the cap.
	IF o ? 'max_output' THEN
		PERFORM payonce.lock_budgets();
		PERFORM payonce.wake_tasks('payonce run',
		    jsonb_populate_record(NULL::payonce.budget, jsonb_build_object('job_id', v_job)));
	END IF;
	PERFORM payonce.run_inherit(v_attempt) WHERE o ? 'begin';
	-- Each start without --ignore-clock has bought a chain of responses of its own.
	UPDATE payonce.run_attempt a SET longest_attempt = (SELECT e.attempt
		  FROM payonce.run_attempt e JOIN payonce.run_call c USING (job_id, attempt)
		 WHERE e.job_id = v_job AND c.is_received GROUP BY e.attempt, e.began_at
		 ORDER BY count(*) DESC, e.began_at LIMIT 1)
	 WHERE a.attempt = p_attempt AND a.job_id = v_job AND a.ignores_clock AND o ?| '{begin,clock}';
	PERFORM set_config('synchronous_commit', NULL, true);
END $$;

-- A budget that a passed request would bypass, or NULL.
CREATE OR REPLACE FUNCTION payonce.run_budget(p_job bigint) RETURNS text
LANGUAGE plpgsql AS $$
BEGIN
	RETURN (SELECT min(b.name) FROM payonce.budget b
	    WHERE (b.job_id = p_job) IS NOT FALSE AND payonce.guest_of(b.by_host) IS NULL);
END $$;

-- --rebuy-below and --pass.  Both need an operator's rights, so a gateway's client
-- cannot set them.  False: this database does not have that attempt.
CREATE OR REPLACE FUNCTION payonce.run_decide(p_job bigint, p_attempt text,
    p_actor text, p_below numeric, p_total numeric, p_passes text[])
RETURNS boolean
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	IF p_passes <> '{}' AND payonce.run_budget(p_job) IS NOT NULL THEN
		RAISE 'payonce: --pass would bypass the budget "%"',
		    payonce.run_budget(p_job)
		    USING ERRCODE = 'configuration_limit_exceeded';
	END IF;
	UPDATE payonce.run_attempt a
	   SET rebuy_by = CASE WHEN p_below IS NOT NULL THEN p_actor END,
	       rebuy_below = p_below, rebuy_total = p_total,
	       passes = ARRAY(SELECT DISTINCT unnest(a.passes || p_passes))
	 WHERE a.attempt = p_attempt AND a.job_id = p_job;
	RETURN FOUND;
END $$;

-- Makes the amount of run_decide() an expected cost, and perhaps its total a daily one.
CREATE OR REPLACE FUNCTION payonce.run_decide_expected(p_job bigint, p_attempt text,
    p_is_daily boolean) RETURNS void LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	UPDATE payonce.run_attempt a SET rebuy_is_expected = true, rebuy_is_daily = p_is_daily
	 WHERE a.attempt = p_attempt AND a.job_id = p_job;
END $$;

-- --estimate; NULL removes it.  It decides what a budget counts, so it too needs an operator's rights.
CREATE OR REPLACE FUNCTION payonce.run_set_estimate(p_job bigint, p_attempt text,
    p_estimate numeric) RETURNS void LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	UPDATE payonce.run_attempt a SET estimate = p_estimate
	 WHERE a.attempt = p_attempt AND a.job_id = p_job;
END $$;

-- --protect.  The run remembers the host even before its first request there.
CREATE OR REPLACE FUNCTION payonce.run_protect(p_job bigint, p_account text, p_origin text)
RETURNS void LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	PERFORM payonce.run_locate(p_job, p_account, p_origin, NULL);
END $$;

-- Whether --pass covers a request.  p_paths are the spellings of its path.
CREATE OR REPLACE FUNCTION payonce.run_pass(p_client text, p_name text,
    p_attempt text, p_paths text[], OUT is_passed boolean, OUT state text,
    OUT message text)
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
DECLARE
	a	payonce.run_attempt;
BEGIN
	a := payonce.run_living_attempt((SELECT j.id FROM payonce.job j
	    WHERE j.dedupe_key = payonce.run_job_key(p_client, p_name)), p_attempt);
	is_passed := EXISTS (SELECT FROM unnest(a.passes) p
	    WHERE payonce.run_path_covers(p, p_paths));
	IF is_passed AND payonce.run_budget(a.job_id) IS NOT NULL THEN
		RAISE '--pass would bypass the budget "%". Nothing was sent.',
		    payonce.run_budget(a.job_id)
		    USING ERRCODE = 'configuration_limit_exceeded';
	END IF;
EXCEPTION WHEN OTHERS THEN
	state := SQLSTATE;
	message := SQLERRM;
END $$;

-- Whether a code of run_refusal is among the report's causes.
CREATE OR REPLACE FUNCTION payonce.run_is_cause(p_code text) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$
	SELECT p_code NOT IN ('missing', 'recalled', 'deleted', 'streamed', 'without_preload', 'retry',
	    'to_price')
$$;

-- Counts refused requests: [{client, name, attempt, code, path}, ...].  One whose
-- key was refused has no client, and counts only for an attempt that has a row.
-- The code 'collected' is for run_collected(), and has the task in place of a path.
-- 'seen' is for run_keep_status(), and has the URL as its request_id.
-- 'response' is for run_note_response().
-- 'to_price' goes with a refusal that --price can end, and has VENDOR/PATH (run_price.sql).
-- 'retry' follows the entry of an SDK's retry, and has that entry's code in place of a path.
CREATE OR REPLACE FUNCTION payonce.run_refused(p_requests json) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
DECLARE
	e	json;
	v_has_others boolean := false;
BEGIN
	FOR e IN SELECT json_array_elements(p_requests) LOOP
		IF e->>'code' = 'response' THEN
			PERFORM payonce.run_note_response(e::jsonb);
		ELSE
			v_has_others := true;
		END IF;
	END LOOP;
	IF NOT v_has_others THEN
		RETURN;
	END IF;
	PERFORM payonce.run_collected(r.path::bigint)
	   FROM json_to_recordset(p_requests) AS r(code text, path text)
	  WHERE r.code = 'collected';
	PERFORM payonce.call_keep_response(r.path::bigint, r.request_id, r.response)
	   FROM json_to_recordset(p_requests) AS r(code text, path text, request_id text, response text)
	  WHERE r.code = 'collected' AND r.response IS NOT NULL;
	PERFORM payonce.run_keep_status(r.client, r.name, r.request_id, r.response)
	   FROM json_to_recordset(p_requests) AS r(client text, name text, code text,
		request_id text, response text) WHERE r.code = 'seen';
	PERFORM payonce.run_note_failure(r.client, r.name, r.attempt, r.path, r.code = 'failed_free')
	   FROM json_to_recordset(p_requests) AS r(client text, name text, attempt text,
		code text, path text) WHERE r.code IN ('failed', 'failed_free');
	INSERT INTO payonce.run_refusal AS f
	SELECT u.job_id, r.attempt, r.code, r.path, count(*)
	  FROM json_to_recordset(p_requests) AS r(client text, name text,
		attempt text, code text, path text),
	       LATERAL (SELECT j.id FROM payonce.job j
		WHERE j.id = CASE WHEN r.client = '' THEN (SELECT min(a.job_id)
			FROM payonce.run_attempt a JOIN payonce.run n USING (job_id)
			WHERE a.attempt = r.attempt AND n.name = r.name)
		    ELSE (SELECT k.id FROM payonce.job k WHERE k.dedupe_key
			= payonce.run_job_key(r.client, r.name)) END
		  FOR KEY SHARE SKIP LOCKED) u(job_id)
	 WHERE r.code NOT IN ('collected', 'seen', 'failed', 'failed_free', 'response')
	 GROUP BY 1, 2, 3, 4 ORDER BY 1, 2, 3, 4
	    ON CONFLICT (job_id, attempt, code, path)
	    DO UPDATE SET calls = f.calls + excluded.calls;
END $$;

-- The tasks with these statuses that an attempt has asked for.
CREATE OR REPLACE FUNCTION payonce.run_asked(p_job bigint, p_attempt text,
    p_statuses payonce.task_status[]) RETURNS bigint[]
LANGUAGE plpgsql AS $$
BEGIN
	RETURN ARRAY(SELECT t.id FROM payonce.generation_task t
	    WHERE t.status = ANY (p_statuses) AND t.job_id = p_job
	      AND t.submit_started_at IS NOT NULL AND EXISTS (SELECT FROM payonce.run_call c
		WHERE (c.job_id, c.print, c.n, c.attempt) = (p_job,
		    payonce.run_print_of(t.dedupe_key), payonce.run_n_of(t.dedupe_key),
		    p_attempt)) ORDER BY 1);
END $$;

-- The part of an attempt's report that its advice is made from.
CREATE OR REPLACE FUNCTION payonce.run_stops(p_job bigint, p_attempt text)
RETURNS jsonb LANGUAGE plpgsql AS $$
DECLARE
	v_parked bigint[] := payonce.run_asked(p_job, p_attempt, '{OUTCOME_UNKNOWN}');
	v_open	bigint[] := payonce.run_asked(p_job, p_attempt, '{RUNNING,SUBMITTED}');
	v_last	bigint := payonce.run_last(p_job, p_attempt);
	v_refused bigint[] := ARRAY(SELECT t.id
		    FROM payonce.run_call c JOIN payonce.generation_task t ON t.id = c.task_id
		   WHERE c.job_id = p_job AND c.attempt = p_attempt
		     AND CASE t.status WHEN 'FAILED'
			THEN payonce.failed_cause(t) IN ('model', 'refused_key') END);
BEGIN
	RETURN jsonb_build_object('last_task', v_last,
	    'stale', payonce.run_stale(p_job, p_attempt),
	    'failed', payonce.run_failed(p_job, p_attempt),
	    'unused_batch', payonce.run_unused_batch(p_job, p_attempt),
	    'stops', ARRAY(SELECT s || jsonb_build_object('detail', payonce.client_detail(
		    payonce.client_of((s->>'task')::bigint), s->>'reason', s->>'detail'))
		FROM jsonb_array_elements(payonce.causes_of(v_parked || v_refused)) s),
	    'last_fault', (SELECT CASE t.status WHEN 'FAILED'
		THEN coalesce(t.detail, t.reason)
		ELSE (SELECT coalesce(a.detail, a.fault) FROM payonce.answer(t.id) a
		    WHERE a.fault IS NOT NULL) END
		FROM payonce.generation_task t WHERE t.id = v_last),
	    'queued', (SELECT jsonb_build_object('calls', count(*),
		    'tasks', (array_agg(q.id ORDER BY q.id))[:1000],
		    'are_stopped', bool_and(q.is_stopped))
		FROM payonce.queued_jobs(p_job) q HAVING count(*) > 0),
	    'expiry', (SELECT jsonb_build_object('collect_by', e.at,
		    'is_stopped', EXISTS (SELECT FROM payonce.uncollected() u
			WHERE u.job_id = p_job AND u.uncollected > 0),
		    'advice', payonce.uncollected_advice(e.calls, e.at))
		FROM (SELECT count(t.submit_started_at), min(payonce.collect_by(t))
		    FROM payonce.generation_task t
		   WHERE t.job_id = p_job AND t.finished_at IS NULL
		     AND t.status IN ('RUNNING', 'SUBMITTED')) e(calls, at) WHERE e.at IS NOT NULL),
	    'open', (SELECT jsonb_build_object('tasks', v_open[:5],
		    'calls', cardinality(v_open), 'has_id', t.remote_request_id IS NOT NULL,
		    'age_s', floor(extract(epoch FROM now() - t.submit_started_at)))
		FROM payonce.generation_task t WHERE t.id = v_open[1]),
	    -- No decision covers an unlisted path.
	    'may_rebuy', EXISTS (SELECT FROM payonce.generation_task t
		WHERE t.id = ANY (v_parked) AND NOT payonce.is_unlisted(t.provider)),
	    -- What the remembered decision would compare with its threshold.
	    'rebuy_cost', (SELECT min(p.cost)::text
		FROM payonce.generation_task t, payonce.decision_price(t, true) p
		WHERE t.id = ANY (v_parked[:20]) AND p.currency = 'USD'
		  AND NOT payonce.is_unlisted(t.provider)))
	    -- A request that opts out of storage cannot be looked up, and after an error
	    -- response there is nothing to find.
	    || (SELECT jsonb_build_object('lost_kinds', jsonb_agg(DISTINCT t.kind),
		    'findable_kinds', jsonb_agg(DISTINCT t.kind) FILTER (
			WHERE concat(t.reason, ' ', payonce.error_text(t))
			    !~ '^parked_by_user|http[ _][45][0-9]{2}'))
		FROM payonce.generation_task t
		WHERE t.id = ANY (v_parked) AND payonce.parked_cause(t) = 'lost'
		  AND t.input->'store' IS DISTINCT FROM 'false')
	    || coalesce((SELECT jsonb_build_object('not_rebought_task', t.id,
		    'not_rebought', coalesce(CASE t.status WHEN 'FAILED'
			THEN payonce.run_rebuy_excess(a, t)
			ELSE payonce.run_rebuy_refusal(a, t) END, 'the program did not retry it'),
		    'is_output_bound', EXISTS (SELECT FROM payonce.resend_price(t) p
			WHERE a.rebuy_is_expected IS NOT TRUE AND p.currency = 'USD'
			  AND p.cost >= a.rebuy_below AND p.cost = t.cost_bound
			  AND (t.status = 'FAILED' OR payonce.run_rebuy_refusal(a, t)
			    = payonce.run_rebuy_excess(a, t))),
		    'is_error', t.status = 'FAILED')
		FROM payonce.run_attempt a, payonce.generation_task t
		WHERE a.attempt = p_attempt AND a.job_id = p_job AND a.rebuy_by IS NOT NULL
		  AND t.id = ANY (v_parked[:1] || payonce.run_asked(p_job, p_attempt, '{FAILED}'))
		  AND (t.status <> 'FAILED' OR (payonce.run_is_error(t)
		    AND payonce.run_rebuy_excess(a, t) IS NOT NULL))
		ORDER BY t.status = 'FAILED', t.id LIMIT 1), '{}');
END $$;
