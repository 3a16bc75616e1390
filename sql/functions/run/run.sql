-- run.sql - named runs (doc/RUNS.md).
--
-- A run is the job with the key "payonce-run CLIENT NAME".  Its n-th identical
-- request is an ordinary keyed call, with the key "JOB'S KEY/PRINT/N", so it is
-- recovered like any other.  This file only chooses n.  If lost commits take a
-- row of run_call, an attempt may get a response again, but nothing is bought.
-- Only base/run_key.sql builds these keys or takes them apart.

-- The note with which frontend/run/run_options.c requeues a task.  Stored attempts are
-- recognized by it, so it is a code and must never be reworded.
CREATE OR REPLACE FUNCTION payonce.run_retry_note() RETURNS text
LANGUAGE sql IMMUTABLE AS $$
	SELECT 'run --retry-parked'::text
$$;

-- Whether this use of an earlier task is a second purchase, and so no replay.  That holds
-- if the task was requeued while the use's attempt was the latest, or if it was requeued and
-- no earlier attempt got its response or bought it with --retry-parked.
-- An attempt without a PUT has no time.
CREATE OR REPLACE FUNCTION payonce.run_bought_again(c payonce.run_call, p_task bigint)
RETURNS boolean LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
DECLARE
	v_began	timestamptz := (SELECT a.began_at FROM payonce.run_attempt a
		    WHERE (a.attempt, a.job_id) = (c.attempt, c.job_id));
BEGIN
	RETURN NOT c.is_buyer AND EXISTS (SELECT FROM payonce.past_attempt p
	    WHERE p.task_id = p_task AND p.action = 'requeue'
	      AND (v_began = (SELECT max(a.began_at) FROM payonce.run_attempt a
		    WHERE a.job_id = c.job_id AND a.began_at <= p.superseded_at)
	       OR NOT EXISTS (SELECT FROM payonce.run_call o
		     LEFT JOIN payonce.run_attempt e USING (job_id, attempt)
		    WHERE (o.job_id, o.print, o.n) = (c.job_id, c.print, c.n)
		      AND o.attempt <> c.attempt AND (e.began_at < v_began) IS NOT FALSE
		      AND o.is_received AND NOT o.got_error)
	      AND (p.note = payonce.run_retry_note() AND v_began > (SELECT t.submit_started_at
		    FROM payonce.generation_task t WHERE t.id = p_task)) IS NOT TRUE));
END $$;

-- The tasks that an attempt's --retry-parked has requeued.  Its program may not ask for them.
CREATE OR REPLACE FUNCTION payonce.run_retried(p_job bigint, p_attempt text) RETURNS bigint[]
LANGUAGE plpgsql AS $$
BEGIN
	RETURN ARRAY(SELECT DISTINCT t.id FROM payonce.generation_task t
	      JOIN payonce.past_attempt p ON p.task_id = t.id
	     WHERE t.job_id = p_job AND t.attempt > 1 AND p.action = 'requeue'
	       AND p.note = payonce.run_retry_note()
	       AND p_attempt = (SELECT a.attempt FROM payonce.run_attempt a
		    WHERE a.job_id = p_job AND a.began_at <= p.superseded_at
		    ORDER BY a.began_at DESC LIMIT 1));
END $$;

-- Each call of a run that an attempt has bought, or got without paying.
CREATE OR REPLACE VIEW payonce.run_use AS
SELECT c.job_id, c.attempt, t.id AS task_id, NOT (c.is_buyer OR r.is_bought_again) AS is_replay,
    coalesce(t.cost_actual, t.cost_estimated) AS cost,
    coalesce(t.currency, 'USD') AS currency, t.status,
    t.cost_actual IS NULL AS is_estimate, r.is_bought_again
  FROM payonce.run_call c
  JOIN payonce.job j ON j.id = c.job_id
  JOIN payonce.generation_task t
    ON t.dedupe_key = payonce.run_key(j.dedupe_key, c.print COLLATE "default",
	c.n)
 CROSS JOIN LATERAL (SELECT t.attempt > 1 AND payonce.run_bought_again(c, t.id)) r(is_bought_again)
 WHERE (c.is_buyer OR c.is_received OR c.token IS NOT NULL)
   AND t.submit_started_at IS NOT NULL;

-- Whether a task has nothing to replay: it was refused or canceled, or an
-- operator has declared it failed.
CREATE OR REPLACE FUNCTION payonce.run_is_void(p_task bigint) RETURNS boolean
LANGUAGE plpgsql
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
AS $$
BEGIN
	RETURN EXISTS (SELECT FROM payonce.generation_task t WHERE t.id = p_task
	    AND payonce.call_outcome('run', t) = 'void');
END $$;

-- The task that a key stands for, or NULL.  A void task releases its key here.
CREATE OR REPLACE FUNCTION payonce.run_find_or_release(p_key text) RETURNS bigint
LANGUAGE plpgsql
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
AS $$
DECLARE
	v	record;
BEGIN
	SELECT t.id, payonce.call_outcome('run', t) AS outcome INTO v
	  FROM payonce.generation_task t WHERE t.dedupe_key = p_key;
	IF v.outcome = 'void' THEN
		PERFORM payonce.call_release_key('run', v.id);
		RETURN NULL;
	END IF;
	RETURN v.id;
END $$;

-- Whether --redo has given up the n-th answer.  Its replacement is bought in the
-- same place, so that the samples after it keep theirs.
CREATE OR REPLACE FUNCTION payonce.run_is_redone(p_job bigint, p_print text,
    p_n int) RETURNS boolean
LANGUAGE plpgsql
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
AS $$
BEGIN
	RETURN EXISTS (SELECT FROM payonce.run_call c
	    WHERE (c.job_id, c.print, c.n, c.attempt) = (p_job, p_print, p_n, ''));
END $$;

-- Whether another attempt has got the final answer of the n-th such request, so that
-- --no-replay passes over it.  An upload or an unlisted call is no answer.
CREATE OR REPLACE FUNCTION payonce.run_is_taken(p_job bigint, p_run text,
    p_attempt text, p_print text, p_n int) RETURNS boolean
LANGUAGE plpgsql STABLE
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
AS $$
BEGIN
	RETURN EXISTS (SELECT FROM payonce.generation_task t, payonce.run_call c
	    WHERE t.dedupe_key = payonce.run_key(p_run, p_print, p_n)
	      AND (c.job_id, c.print, c.n) = (p_job, p_print, p_n)
	      AND c.attempt <> p_attempt AND c.is_received
	      AND t.status <> 'OUTCOME_UNKNOWN' AND NOT payonce.is_unlisted(t.provider)
	      -- A job that ended in its first response was never polled.
	      AND (c.awaits_result IS NOT TRUE OR (t.finished_at IS NOT NULL
		AND NOT EXISTS (SELECT FROM payonce.task_event e
		    WHERE e.task_id = t.id AND e.to_status = 'SUBMITTED'))));
END $$;

-- The lowest n that has a call which this attempt has neither open nor
-- received; otherwise the lowest that has no call.  With p_is_fresh, a call that
-- another attempt has taken counts as received.  The caller holds the advisory
-- lock of the run and p_print.
CREATE OR REPLACE FUNCTION payonce.run_choose(p_gateway int, p_job bigint,
    p_run text, p_attempt text, p_print text, p_waited_ms int,
    p_is_fresh boolean) RETURNS int
LANGUAGE plpgsql
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
    SET enable_bitmapscan = off SET enable_sort = off
AS $$
DECLARE
	v_now		timestamptz := clock_timestamp();
	v_n		int;
	v_gap		int;
	v_choice	text;
	v_must_wait	boolean := false;
	-- The positions that this attempt has not received, in order: first those that
	-- it has asked for, then the new ones.  A cursor computes only the rows fetched.
	-- Ordering by is_received keeps the plan on the index run_call_next.
	candidates NO SCROLL CURSOR FOR
	WITH asked AS (SELECT c.n, c.gateway, c.got_error FROM payonce.run_call c
		WHERE (c.job_id, c.attempt, c.print) = (p_job, p_attempt, p_print)
		  AND c.is_received <= false ORDER BY c.is_received, c.n)
	SELECT s.*, t.id AS task_id, o.has_error, o.is_redone,
	    coalesce(t.outcome, (SELECT 'kept' FROM payonce.run_upload u
		WHERE u.key = payonce.run_key(p_run, p_print, s.n)
		  AND payonce.run_upload_holds(u)), 'none') AS outcome,
	    (SELECT payonce.gateway_liveness(l, v_now, p_waited_ms)
	       FROM payonce.gateway_lease l WHERE l.gateway = s.gateway) AS holder,
	    CASE WHEN s.is_new AND p_is_fresh
		THEN payonce.run_is_taken(p_job, p_run, p_attempt, p_print, s.n)
		ELSE s.got_error END AS is_received,
	    (SELECT c.n FROM payonce.run_call c WHERE c.job_id = p_job AND c.print = p_print
		AND c.n > s.n ORDER BY c.n LIMIT 1) IS NULL AS is_last
	  FROM (SELECT a.*, false AS is_new FROM asked a
		 WHERE a.gateway IS DISTINCT FROM p_gateway
		UNION ALL
		SELECT generate_series(1 + greatest(0, (SELECT max(a.n) FROM asked a), (
			SELECT c.n FROM payonce.run_call c
			 WHERE (c.job_id, c.attempt, c.print) = (p_job, p_attempt, p_print)
			   AND c.is_received >= true
			 ORDER BY c.is_received DESC, c.n DESC LIMIT 1)), 2147483647),
		    NULL, false, true) s
	  LEFT JOIN LATERAL (SELECT g.id, payonce.call_outcome('run', g) AS outcome
		  FROM payonce.generation_task g
		 WHERE g.dedupe_key = payonce.run_key(p_run, p_print, s.n) OFFSET 0) t ON true,
	  LATERAL (SELECT bool_or(c.got_error) AS has_error, bool_or(c.attempt = '') AS is_redone
		  FROM payonce.run_call c
		 WHERE (c.job_id, c.print, c.n) = (p_job, p_print, s.n)) o;
BEGIN
	-- Whoever got a task number and then heard that it is parked has nothing.
	PERFORM FROM payonce.run_call c
	  WHERE (c.job_id, c.attempt, c.print) = (p_job, p_attempt, p_print)
	    AND c.is_received >= true ORDER BY c.is_received LIMIT 1;
	IF FOUND THEN
		FOR v_n IN SELECT payonce.run_n_of(t.dedupe_key) FROM payonce.generation_task t
			 WHERE t.status = 'OUTCOME_UNKNOWN' AND t.job_id + 0 = p_job
			   AND payonce.run_print_of(t.dedupe_key) = p_print
			   AND (SELECT NOT k.is_answered FROM payonce.call k
				WHERE k.task_id = t.id LIMIT 1)
		LOOP
			UPDATE payonce.run_call c SET is_received = false
			 WHERE (c.job_id, c.print, c.n, c.attempt) = (p_job, p_print, v_n, p_attempt);
		END LOOP;
	END IF;
	FOR r IN candidates LOOP
		v_choice := payonce.call_choice('run', r.outcome, r.holder, r.has_error,
		    r.is_received);
		v_must_wait := v_must_wait OR v_choice = 'wait';
		IF v_must_wait AND r.is_new THEN
			EXIT;
		ELSIF v_choice = 'attach' THEN
			RETURN r.n;
		ELSIF v_choice = 'order' THEN
			IF r.task_id IS NOT NULL THEN
				PERFORM payonce.call_release_key('run', r.task_id);
			END IF;
			v_gap := least(v_gap, r.n);
			IF r.is_redone THEN
				RETURN r.n;
			ELSIF r.is_new AND r.is_last THEN
				RETURN v_gap;
			ELSIF r.is_new THEN
				-- A refusal has left a gap, to which this attempt may return.
				INSERT INTO payonce.run_call (job_id, print, n, attempt)
				VALUES (p_job, p_print, r.n, p_attempt);
			END IF;
		ELSIF v_choice = 'skip' AND r.got_error AND r.holder IS NULL THEN
			-- The error was no refusal, so it was this attempt's response.
			UPDATE payonce.run_call c SET is_received = true, got_error = false
			 WHERE (c.job_id, c.print, c.n, c.attempt) = (p_job, p_print, r.n, p_attempt);
		END IF;
	END LOOP;
	RAISE lock_not_available;
END $$;

-- The dedupe key of the task that was ordered with a caller's Idempotency-Key,
-- in a run or outside one; p_key itself if there is none.
CREATE OR REPLACE FUNCTION payonce.run_alias(p_key text) RETURNS text
LANGUAGE plpgsql STRICT
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
AS $$
DECLARE
	v_key	text;
BEGIN
	FOR v_key IN SELECT payonce.run_key((SELECT j.dedupe_key
		FROM payonce.job j WHERE j.id = c.job_id), c.print, c.n)
	      FROM payonce.run_call c WHERE c.caller_key = p_key
	     ORDER BY c.token IS NULL
	LOOP
		-- An open one may be about to be ordered.
		IF payonce.run_find_or_release(v_key) IS NOT NULL OR EXISTS (
		    SELECT FROM payonce.run_call c WHERE c.caller_key = p_key
		       AND c.token IS NOT NULL) THEN
			RETURN v_key;
		END IF;
	END LOOP;
	RETURN p_key;
END $$;

-- The PRINT of a request.  Earlier releases derive it from the fingerprint, and
-- a run that has such calls keeps them.
CREATE OR REPLACE FUNCTION payonce.run_print(p_job bigint, p_run text,
    p_old_print text, p_identity text, p_account text, p_salt text) RETURNS text
LANGUAGE plpgsql
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
AS $$
BEGIN
	IF p_salt = '' AND (EXISTS (SELECT FROM payonce.run_call c
		WHERE c.job_id = p_job AND c.print = p_old_print)
	    OR EXISTS (SELECT FROM payonce.generation_task t
		WHERE t.dedupe_key = payonce.run_key(p_run, p_old_print, 1))) THEN
		RETURN p_old_print;
	END IF;
	RETURN encode(sha256(convert_to(p_identity || p_account || ' ' || p_salt,
	    'UTF8')), 'hex');
END $$;

-- The first of a request's identities under which the run has a call or an upload, or NULL.
-- One with the prefix "u" counts only if an unlisted call has had it, even a redone one.
CREATE OR REPLACE FUNCTION payonce.run_known_identity(p_job bigint, p_run text,
    p_aliases text[], p_account text, p_salt text) RETURNS text
LANGUAGE plpgsql
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
AS $$
DECLARE
	v_alias	text;
	v_print	text;
	v_key	text;
BEGIN
	FOREACH v_alias IN ARRAY p_aliases LOOP
		v_print := payonce.run_print(p_job, p_run, NULL, right(v_alias, 64), p_account, p_salt);
		IF v_alias LIKE 'u%' THEN
			CONTINUE WHEN NOT (SELECT bool_or(payonce.is_unlisted(t.provider))
			    FROM payonce.run_call c JOIN payonce.generation_task t
			      ON t.id = c.task_id OR t.dedupe_key = payonce.run_key(p_run, v_print, c.n)
			   WHERE c.job_id = p_job AND c.print = v_print);
		END IF;
		FOR v_key IN SELECT payonce.run_key(p_run, v_print, s.n) FROM (SELECT 1 UNION ALL
		    SELECT c.n FROM payonce.run_call c
		     WHERE c.job_id = p_job AND c.print = v_print) s(n)
		LOOP
			IF EXISTS (SELECT FROM payonce.generation_task t WHERE t.dedupe_key = v_key
				AND payonce.call_outcome('run', t) <> 'void')
			    OR EXISTS (SELECT FROM payonce.run_upload u WHERE u.key = v_key) THEN
				RETURN right(v_alias, 64);
			END IF;
		END LOOP;
	END LOOP;
	RETURN NULL;
END $$;

-- Whether the vendor has refused this task's request at no cost, and not for its key or account.
-- A caller's refusals of the account have the same reason as rate limits, so the status and the
-- vendor's code tell them apart (conf/refusals.c).
CREATE OR REPLACE FUNCTION payonce.run_is_refusal(t payonce.generation_task) RETURNS boolean
LANGUAGE plpgsql IMMUTABLE AS $$
DECLARE
	v_status text := t.result->>'http_status';
BEGIN
	RETURN CASE
	    WHEN t.status <> 'FAILED' OR payonce.call_outcome('run', t) <> 'void' THEN false
	    WHEN v_status IS NULL OR num_nonnulls(t.decided_by, t.purged_at) > 0 THEN false
	    WHEN t.reason IS DISTINCT FROM 'refused_for_now' THEN payonce.failed_cause(t) <> 'refused_key'
	    WHEN v_status IN ('400', '401', '402', '403') THEN false
	    ELSE concat(t.result->'error', t.result->'output')
		!~* 'insufficient_quota|billing_|credit|balance|spend(ing)?.(limit|cap)|usage.limit' END;
END $$;

-- The task with the last such refusal of the n-th request, unless that request has ever
-- been accepted.  A refused task loses its key, so the attempts' records are searched.
CREATE OR REPLACE FUNCTION payonce.run_recorded_refusal(p_job bigint, p_run text, p_print text,
    p_n int) RETURNS bigint
LANGUAGE plpgsql
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
AS $$
BEGIN
	IF payonce.run_find_or_release(payonce.run_key(p_run, p_print, p_n)) IS NOT NULL THEN
		RETURN NULL;
	END IF;
	RETURN (SELECT max(t.id) FILTER (WHERE payonce.run_is_refusal(t))
	      FROM payonce.run_call c JOIN payonce.generation_task t ON t.id = c.task_id
	     WHERE (c.job_id, c.print, c.n) = (p_job, p_print, p_n)
	    HAVING bool_and(payonce.call_outcome('run', t) = 'void'));
END $$;

-- Under --replay-only, refuses a request unless this key has a final response.
CREATE OR REPLACE FUNCTION payonce.run_need_response(a payonce.run_attempt, p_key text)
RETURNS void LANGUAGE plpgsql
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
AS $$
DECLARE
	v	record;
BEGIN
	SELECT t.id, t.status, t.finished_at IS NOT NULL
	    OR payonce.call_has_foreign_file(t.status::text, t.result->'artifacts') AS has_response
	  INTO v FROM payonce.generation_task t WHERE t.dedupe_key = p_key;
	IF FOUND AND NOT v.has_response THEN
		RAISE 'task % %, so --replay-only has no response for this request.', v.id,
		    CASE v.status WHEN 'OUTCOME_UNKNOWN' THEN 'is parked'
		    ELSE 'has not ended' END USING ERRCODE = 'PO424';
	ELSIF NOT FOUND AND NOT EXISTS (SELECT FROM payonce.run_upload u
	    WHERE u.key = p_key AND u.job_id = a.job_id AND payonce.run_upload_holds(u)) THEN
		RAISE 'not recorded' USING ERRCODE = 'PO425';
	END IF;
END $$;

-- Opens a request of an attempt, until run_settle() names p_token.  It returns
-- the call to attach to, or an upload's response, or else the key under which
-- to make the request.  p_key, the caller's own, decides only if it is known,
-- because some SDKs invent one for each request.  p_words: as in call_admit().
-- p_aliases: see frontend/gateway/identity.c.  p_path is that of an unlisted request.
-- p_unsigned: its identity without signatures, if it has any (signed_url.sql).  Those
-- of earlier releases may follow it, and after a space those that lack the words after a link.
-- After a semicolon come its identity with all of those words, and the same without timestamps.
-- p_timeless: its identity without timestamps, and then without signatures too if it has any.
-- p_times: see run_read_times().
-- p_inner: its identity without the signatures of any link, even inside a text, if it has one.
-- If timestamps remain, the same without them follows, and then their list as in p_times.
-- is_polled: the run has polled that call's job to its end.
-- Errors are returned, as by call_admit().
CREATE OR REPLACE FUNCTION payonce.run_admit(p_gateway int, p_host text,
    p_client text, p_name text, p_attempt text, p_fingerprint text,
    p_account text, p_kind text, p_key text, p_waited_ms int, p_token text,
    p_identity text, p_address text, p_words text[],
    p_aliases text[], p_path text, p_is_batch boolean,
    p_unsigned text, p_timeless text, p_times text, p_inner text,
    OUT key text, OUT call_id bigint, OUT task_id bigint, OUT is_old boolean,
    OUT is_local boolean, OUT status int, OUT response text, OUT state text,
    OUT message text, OUT is_unlisted boolean, OUT is_polled boolean)
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
AS $$
#variable_conflict use_column
DECLARE
	v_run	text := payonce.run_job_key(p_client, p_name);
	v_old	text := encode(sha256(convert_to(p_fingerprint || p_account,
		    'UTF8')), 'hex');
	a	payonce.run_attempt;
	v_print	text;
	v_job	bigint;
	v_n	int;
	v_is_retry boolean;
	v_salt	text;
	v_scope	text;
	v_unsigned text[] := '{}'::text[];
	v_worded text := split_part(p_unsigned, ';', 2);
	v_matcher payonce.run_attempt;
	v_refused bigint;	-- the task whose refusal is replayed
	r	payonce.run_call;
BEGIN
	PERFORM payonce.await_restore(true);
	v_job := payonce.run_job(v_run);
	a := payonce.run_living_attempt(v_job, p_attempt);
	-- The name of a run that is only a URL is a job's id, so it counts like a caller's key.
	IF a.is_open IS NULL AND a.buys_changed IS NOT TRUE THEN
		a.ignores_signatures := true;
	END IF;
	PERFORM payonce.run_need_account(a, p_account);
	v_salt := coalesce(payonce.run_locate(v_job, p_account, p_address, a.new_address), '');
	v_print := payonce.run_print(v_job, v_run, v_old, coalesce(CASE WHEN p_aliases[2] <> ''
	    THEN payonce.run_known_identity(v_job, v_run, p_aliases, p_account, v_salt) END,
	    p_identity), p_account, v_salt);
	v_scope := p_account || ' ' || v_salt;
	r.print := v_print;
	r.unsigned_print := payonce.run_nth_print(p_unsigned, 1, v_scope);
	r.worded_print := payonce.run_nth_print(v_worded, 1, v_scope);
	IF p_times <> '' AND a.began_at IS NOT NULL THEN
		r.times := payonce.run_read_times(a, p_times);
	END IF;
	IF r.times IS NOT NULL THEN
		r.timeless_print := payonce.run_nth_print(right(p_timeless, 64), 1, v_scope);
		r.timeless_signed := nullif(left(p_timeless, -64), '');
		r.worded_timeless := payonce.run_nth_print(v_worded, 2, v_scope);
	END IF;
	r.inner_print := payonce.run_nth_print(p_inner, 1, v_scope);
	IF substr(p_inner, 129) <> '' AND r.times IS NOT NULL THEN
		r.inner_times := payonce.run_read_times(a, substr(p_inner, 129));
	END IF;
	IF r.inner_times IS NOT NULL THEN
		r.inner_timeless := payonce.run_nth_print(p_inner, 2, v_scope);
	END IF;
	-- As among p_aliases, the identity of 0.9 comes first.  Those without the words would take
	-- an edit for a new signature, so they count only under the option, as in 0.13.
	IF p_unsigned <> '' THEN
		v_unsigned := ARRAY(SELECT payonce.run_nth_print(u.list, i.place, v_scope)
		    FROM string_to_table(split_part(p_unsigned, ';', 1), ' ') WITH ORDINALITY u(list, n),
			 unnest('{2,1,3}'::int[]) WITH ORDINALITY i(place, n)
		   WHERE u.n = 1 OR a.ignores_signatures ORDER BY u.n, i.n);
	END IF;
	IF (a.ignores_signatures AND payonce.run_is_signed(r))
	    OR (a.ignores_clock AND r.times IS NOT NULL) THEN
		-- The attempt may have no row.
		v_matcher := a;
		v_matcher.job_id := v_job;
		v_matcher.attempt := p_attempt;
		v_print := coalesce((payonce.run_match(v_matcher, v_run, r, v_unsigned,
		    a.ignores_signatures, a.ignores_clock)).print, v_print);
	END IF;
	IF NOT pg_try_advisory_xact_lock('payonce.run_call'::regclass::oid::int,
	    hashtext(v_run || v_print)) OR NOT pg_try_advisory_xact_lock(
	    'payonce.call'::regclass::oid::int, hashtext(p_key)) THEN
		RAISE lock_not_available;
	END IF;
	-- An attempt that is only a URL has not announced itself to run_change().
	DELETE FROM payonce.stopped_job s WHERE s.job_id = v_job AND a.job_id IS NULL;
	key := payonce.run_alias(p_key);
	IF payonce.run_of(key) = v_run AND payonce.run_print_of(key) = v_print THEN
		v_n := payonce.run_n_of(key);
	ELSIF key <> p_key OR payonce.run_find_or_release(key) IS NOT NULL THEN
		PERFORM payonce.run_need_response(a, key) WHERE a.replay = 'only';
		RETURN;		-- another request's, or ordered elsewhere
	ELSE
		LOOP
			v_n := payonce.run_choose(p_gateway, v_job, v_run,
			    p_attempt, v_print, p_waited_ms, a.replay = 'unreceived');
			key := payonce.run_key(v_run, v_print, v_n);
			EXIT WHEN a.rebuy_by IS NULL;
			CONTINUE WHEN payonce.run_release_error(a, key);
			EXIT WHEN v_is_retry;
			v_is_retry := payonce.run_follow_error(a, key, p_waited_ms);
			EXIT WHEN NOT v_is_retry;
		END LOOP;
	END IF;
	IF a.replay = 'only' THEN
		v_refused := payonce.run_recorded_refusal(v_job, v_run, v_print, v_n);
		PERFORM payonce.run_need_response(a, key) WHERE v_refused IS NULL;
	ELSIF p_path IS NOT NULL THEN
		-- A token is never replayed.  Its task has a placeholder
		-- (provider/auth_token.h).
		PERFORM payonce.run_release_key(t, 'payonce run', 'its response was a token')
		   FROM payonce.generation_task t
		  WHERE t.dedupe_key = run_admit.key AND (t.status = 'SUCCEEDED') IS TRUE
		    AND CASE WHEN starts_with(t.provider, 'protected_')
			THEN t.result #>> '{output,access_token}' = 'replay-only' END;
	END IF;
	IF a.serves_all AND p_words <> '{}' AND NOT payonce.run_only_adds(p_path) THEN
		message := payonce.run_stale_refusal(a, key, p_words);
		IF message IS NOT NULL THEN
			state := 'PO427';
			RETURN;
		END IF;
	END IF;
	SELECT c.id, c.task_id, payonce.is_unlisted(t.provider) INTO call_id, task_id, is_unlisted
	  FROM payonce.generation_task t JOIN payonce.call c ON c.task_id = t.id
	 WHERE t.dedupe_key = run_admit.key;
	IF v_refused IS NOT NULL THEN
		SELECT c.id, c.task_id, payonce.is_unlisted(t.provider) INTO call_id, task_id, is_unlisted
		  FROM payonce.generation_task t JOIN payonce.call c ON c.task_id = t.id
		 WHERE t.id = v_refused;
	END IF;
	is_old := FOUND;
	IF is_old THEN
		is_local := payonce.call_host(p_host, p_kind) <> '';
		is_polled := EXISTS (SELECT FROM payonce.run_call c
		    WHERE (c.job_id, c.print, c.n) = (v_job, v_print, v_n) AND NOT c.awaits_result
		      AND (c.task_id <> run_admit.task_id) IS NOT TRUE);
		IF (CASE WHEN v_refused IS NULL
		    THEN NOT payonce.call_take(p_gateway, 'run', key, call_id) END) THEN
			RAISE lock_not_available;
		END IF;
	ELSE
		SELECT u.status, u.response INTO status, response
		  FROM payonce.run_upload u
		 WHERE u.key = run_admit.key AND payonce.run_upload_holds(u);
		-- A caller gets a response a moment before the row does, and stored_tokens() needs it.
		IF p_words <> '{}' AND p_waited_ms < 2000 AND EXISTS (
		    SELECT FROM payonce.call_object o JOIN payonce.generation_task t ON t.id = o.task_id
		     WHERE o.id = ANY (p_words)
		       AND (t.job_id = v_job AND t.status = 'RUNNING' AND t.result IS NULL) IS TRUE) THEN
			RAISE lock_not_available;
		END IF;
		PERFORM payonce.add_up_run_spend(v_job);
		IF payonce.run_is_signed(r) OR r.times IS NOT NULL THEN
			PERFORM payonce.run_refuse_near_miss(a, v_run, r, v_unsigned)
			  WHERE NOT payonce.run_is_redone(v_job, v_print, v_n);
		END IF;
		IF r.times IS NOT NULL THEN
			r.n := v_n;
			PERFORM payonce.run_note_clock_miss(a, v_run, r);
		END IF;
		IF p_is_batch THEN
			PERFORM payonce.run_note_batch(a, key, p_kind, p_path);
		END IF;
		-- These belong to an earlier call that bought nothing.
		UPDATE payonce.run_call c SET is_buyer = false, got_error = false,
		       caller_key = CASE WHEN c.token IS NOT NULL
			THEN c.caller_key END
		 WHERE c.job_id = v_job AND c.print = v_print AND c.n = v_n;
	END IF;
	INSERT INTO payonce.run_call AS c (job_id, print, n, attempt, gateway,
	    token, is_buyer, caller_key, unsigned_print, timeless_print, timeless_signed, times,
	    worded_print, worded_timeless, inner_print, inner_timeless, inner_times)
	VALUES (v_job, v_print, v_n, p_attempt, p_gateway, p_token, NOT is_old,
	    p_key, r.unsigned_print, r.timeless_print, r.timeless_signed, r.times,
	    r.worded_print, r.worded_timeless, r.inner_print, r.inner_timeless, r.inner_times)
	ON CONFLICT (job_id, print, n, attempt) DO UPDATE
	SET gateway = excluded.gateway, token = excluded.token,
	    is_buyer = c.is_buyer OR excluded.is_buyer,
	    caller_key = coalesce(excluded.caller_key, c.caller_key);
	IF a.serves_all AND p_words <> '{}' THEN
		PERFORM payonce.run_add_mentions(v_job, key, p_words);
	END IF;
EXCEPTION WHEN OTHERS THEN
	state := SQLSTATE;
	message := regexp_replace(SQLERRM, '^payonce: ', '');
END $$;

-- Reports the state of open requests: [{token, state, task, age_ms, is_job, is_partial}, ...].
-- state: received, error, left, or open under a new lease.  task and age_ms are
-- present if a response has begun.  is_job: that response has only an id.
CREATE OR REPLACE FUNCTION payonce.run_settle(p_gateway int, p_slots json)
RETURNS void
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
    SET enable_bitmapscan = off SET enable_hashjoin = off
    SET enable_mergejoin = off
AS $$
BEGIN
	UPDATE payonce.run_call c
	   SET gateway = CASE WHEN s.state = 'open' THEN p_gateway END,
	       token = CASE WHEN s.state = 'open' THEN c.token END,
	       is_received = c.is_received OR s.state = 'received',
	       got_error = s.state = 'error',
	       awaits_result = coalesce(c.awaits_result, s.is_job), is_partial = s.is_partial,
	       task_id = coalesce(s.task, c.task_id),
	       received_at = coalesce(now() - s.age_ms * interval '1 millisecond',
		c.received_at)
	  FROM json_to_recordset(p_slots)
		AS s(token text, state text, task bigint, age_ms float8,
		    is_job boolean, is_partial boolean)
	 WHERE c.token = s.token;
END $$;

-- A poll has returned the end of a run's task to its program.
CREATE OR REPLACE FUNCTION payonce.run_collected(p_task bigint)
RETURNS void LANGUAGE plpgsql
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
AS $$
BEGIN
	-- A program that keeps the id polls it without repeating the request.
	UPDATE payonce.run_call c SET awaits_result = false
	  FROM payonce.generation_task t
	 WHERE t.id = p_task AND c.job_id = t.job_id
	   AND c.print = payonce.run_print_of(t.dedupe_key)
	   AND c.n = payonce.run_n_of(t.dedupe_key);
END $$;

-- Saves an upload's response, and returns the one that counts: overlapping
-- attempts must get the same id, or their next requests would differ.
CREATE OR REPLACE FUNCTION payonce.run_save_upload(p_key text, p_client text,
    p_kind text, p_object text, p_status int, p_response text,
    OUT status int, OUT response text)
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
DECLARE
	v_until	timestamptz;
BEGIN
	BEGIN
		SELECT CASE json_typeof(e) WHEN 'number'
		    THEN to_timestamp(e::text::float8)
		    ELSE (e #>> '{}')::timestamptz END INTO v_until
		  FROM coalesce(p_response::json->'expires_at',
		    p_response::json #> '{file,expirationTime}') e;
	EXCEPTION WHEN data_exception THEN
		v_until := NULL;
	END;
	INSERT INTO payonce.call_object (id, client, kind)
	VALUES (p_object, p_client, p_kind) ON CONFLICT DO NOTHING;
	INSERT INTO payonce.run_upload AS u
	VALUES (p_key, payonce.run_job(payonce.run_of(p_key)), p_object,
	    p_status, p_response, coalesce(v_until, 'infinity'))
	ON CONFLICT (key) DO UPDATE SET object = excluded.object,
	    status = excluded.status, response = excluded.response,
	    expires_at = excluded.expires_at WHERE NOT payonce.run_upload_holds(u);
	SELECT u.status, u.response INTO status, response
	  FROM payonce.run_upload u WHERE u.key = p_key;
	PERFORM set_config('synchronous_commit', NULL, true);
END $$;

-- The client is about to delete this object, so a rerun uploads it again unless
-- run_upload_holds() keeps it.
CREATE OR REPLACE FUNCTION payonce.run_drop_upload(p_client text, p_object text)
RETURNS void LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	UPDATE payonce.run_upload u SET expires_at = least(u.expires_at, now())
	 WHERE u.object = p_object AND EXISTS (SELECT FROM payonce.run r
		WHERE r.job_id = u.job_id AND payonce.run_job_key(r.client, r.name)
		    = payonce.run_job_key(p_client, r.name));
END $$;
