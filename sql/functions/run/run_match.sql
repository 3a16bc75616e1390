-- run_match.sql - a run's requests under --ignore-signatures and --ignore-clock (DESIGN.md 9).
--
-- Every request records what both options go by, so they also find earlier purchases.
-- For the clock, that is its identity without timestamps, and for each timestamp a digest and
-- whether it was current.  Two requests match if each pair is equal, or both were current.

-- The PRINT for the n-th of several identities that the gateway has joined, or NULL.
CREATE OR REPLACE FUNCTION payonce.run_nth_print(p_identities text, p_n int, p_scope text)
RETURNS text LANGUAGE sql STABLE AS $$
	SELECT encode(sha256(convert_to(
	    nullif(substr(p_identities, 64 * p_n - 63, 64), '') || p_scope, 'UTF8')), 'hex')
$$;

-- An element for each ";TEXT,SECONDS,OFFSET" of a request, or NULL if none is the current time.
-- It has 16 characters of the text's digest.  For the current time a star follows, and then
-- the offset, unless that is the one of UTC or of the attempt's zone.
CREATE OR REPLACE FUNCTION payonce.run_read_times(a payonce.run_attempt, p_times text) RETURNS text[]
LANGUAGE plpgsql AS $$
DECLARE
	v_window int8range := int8range(floor(extract(epoch FROM least(a.began_at,
		    clock_timestamp())))::bigint - 60,
		    ceil(extract(epoch FROM clock_timestamp()))::bigint, '[]');
	v_before int8range := v_window * int8range(NULL, a.zone[2]);
BEGIN
	RETURN (SELECT array_agg(concat(left(encode(payonce.url_digest(f[1]), 'hex'), 16), m.mark)
		    ORDER BY t.n)
	      FROM string_to_table(substr(p_times, 2), ';') WITH ORDINALITY t(item, n),
		   string_to_array(t.item, ',', '') f,
		   LATERAL (SELECT f[2]::bigint, f[3]::bigint) s(local, east),
		   LATERAL (SELECT CASE WHEN s.local - coalesce(s.east, 0) <@ v_window
			OR (s.east IS NULL AND (s.local - a.zone[1] <@ v_before
			    OR s.local - a.zone[3] <@ v_window - v_before))
		    THEN concat('*', nullif(nullif(nullif(s.east, 0), a.zone[1]), a.zone[3])) END) m(mark)
	    HAVING count(m.mark) > 0);
END $$;

-- Whether request r has a signed link, alone or inside a text.
CREATE OR REPLACE FUNCTION payonce.run_is_signed(r payonce.run_call) RETURNS boolean
LANGUAGE sql IMMUTABLE
RETURN coalesce(r.unsigned_print, r.inner_print) IS NOT NULL;

-- Whether two lists of run_read_times() match.  Two timestamps do if they are equal or were both
-- current, since a request may also quote the time from a replayed response.
CREATE OR REPLACE FUNCTION payonce.run_times_match(p_old text[], p_new text[]) RETURNS boolean
LANGUAGE sql IMMUTABLE
RETURN NOT EXISTS (SELECT FROM unnest(p_old, p_new) p(old, new)
    WHERE (left(p.old, 16) = left(p.new, 16)
	OR nullif(substr(p.old, 17), '') = substr(p.new, 17)) IS NOT TRUE);

-- The call whose response request r gets under these options, among those that the attempt has
-- not had.  An identical one comes first.  p_unsigned: r's PRINTs without signatures, of this
-- release and of earlier ones.
CREATE OR REPLACE FUNCTION payonce.run_match(a payonce.run_attempt, p_run text, r payonce.run_call,
    p_unsigned text[], p_signatures boolean, p_clock boolean, OUT print text, OUT task bigint)
LANGUAGE plpgsql
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
AS $$
BEGIN
	SELECT c.print, t.id INTO print, task
	  FROM (SELECT u.print, u.n, min(u.rank) AS rank,
		    bool_or(u.attempt = a.longest_attempt) AS is_preferred
		  FROM (SELECT s.print, s.n, s.attempt, 0 AS rank FROM payonce.run_call s
			 WHERE s.job_id = a.job_id AND s.print = r.print
			UNION ALL
			SELECT s.print, s.n, s.attempt, array_position(p_unsigned, s.unsigned_print)
			  FROM payonce.run_call s
			 WHERE p_signatures AND s.job_id = a.job_id
			   AND s.unsigned_print = ANY (p_unsigned)
			   AND (s.worded_print <> r.worded_print) IS NOT TRUE
			UNION ALL
			SELECT s.print, s.n, s.attempt, 1 + cardinality(p_unsigned)
			  FROM payonce.run_call s
			 WHERE p_signatures AND s.job_id = a.job_id AND s.inner_print = r.inner_print
			UNION ALL
			SELECT s.print, s.n, s.attempt, 2 + cardinality(p_unsigned)
			  FROM payonce.run_call s
			 WHERE p_clock AND s.job_id = a.job_id AND s.timeless_print = r.timeless_print
			   AND (p_signatures OR s.timeless_signed IS NOT DISTINCT FROM r.timeless_signed)
			   AND (s.worded_timeless <> r.worded_timeless) IS NOT TRUE
			   AND payonce.run_times_match(s.times, r.times)
			UNION ALL
			SELECT s.print, s.n, s.attempt, 3 + cardinality(p_unsigned)
			  FROM payonce.run_call s
			 WHERE p_signatures AND p_clock AND s.job_id = a.job_id
			   AND s.inner_timeless = r.inner_timeless
			   AND payonce.run_times_match(s.inner_times, r.inner_times)) u
		 GROUP BY 1, 2) c
	  JOIN payonce.generation_task t
	    ON t.dedupe_key = payonce.run_key(p_run, c.print COLLATE "default", c.n)
	 WHERE payonce.call_outcome('run', t) <> 'void'
	   -- Its link may have expired, and an attempt that is only a URL has nobody to say so.
	   AND (a.is_open IS NULL AND t.status = 'FAILED' AND t.cost_actual = 0) IS NOT TRUE
	   AND NOT EXISTS (SELECT FROM payonce.run_call o
		WHERE (o.job_id, o.print, o.n, o.attempt) = (a.job_id, c.print, c.n, a.attempt)
		  AND (o.is_received OR o.token IS NOT NULL))
	   AND CASE WHEN a.replay = 'unreceived'
		THEN NOT payonce.run_is_taken(a.job_id, p_run, a.attempt, c.print, c.n) ELSE true END
	 ORDER BY c.rank, c.is_preferred IS NOT TRUE, t.id LIMIT 1;
END $$;

-- Request r is about to be bought.  Refuses it if an unused call differs from it only in what the
-- user has not decided on.  After a whole start, a new time is taken for a new question.
-- An attempt that is only a URL has nobody to decide.
CREATE OR REPLACE FUNCTION payonce.run_refuse_near_miss(a payonce.run_attempt, p_run text,
    r payonce.run_call, p_unsigned text[]) RETURNS void
LANGUAGE plpgsql
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
AS $$
DECLARE
	v_asks_signatures boolean := payonce.run_is_signed(r) AND NOT a.ignores_signatures;
	v_asks_clock	boolean := r.times IS NOT NULL AND NOT a.ignores_clock;
	v_case		record;
	v_match		record;
BEGIN
	IF a.is_open IS NULL OR a.buys_changed THEN
		RETURN;
	END IF;
	IF v_asks_clock THEN
		v_asks_clock := (payonce.run_previous_start(a)).ended_whole IS FALSE;
	END IF;
	FOR v_case IN SELECT * FROM (VALUES
		(true, false, 'PO431', 'the signature of a link', '--ignore-signatures'),
		(false, true, 'PO432', 'the current time', '--ignore-clock'),
		(true, true, 'PO433', 'the signature of a link and the current time',
		    '--ignore-signatures --ignore-clock')) c(signatures, clock, state, what, options)
		 WHERE (v_asks_signatures OR NOT c.signatures) AND (v_asks_clock OR NOT c.clock)
	LOOP
		v_match := payonce.run_match(a, p_run, r, p_unsigned,
		    a.ignores_signatures OR v_case.signatures, a.ignores_clock OR v_case.clock);
		IF v_match.print <> r.print THEN
			RAISE 'this request differs from task % only in %, so nothing was sent. Give '
			    '`payonce run` % to replay that task, or --buy-changed to buy anew.',
			    v_match.task, v_case.what, v_case.options USING ERRCODE = v_case.state;
		END IF;
	END LOOP;
END $$;

-- Request r is about to be bought.  Notes it if --ignore-clock would have replayed it.
CREATE OR REPLACE FUNCTION payonce.run_note_clock_miss(a payonce.run_attempt, p_run text,
    r payonce.run_call) RETURNS void
LANGUAGE plpgsql
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
AS $$
DECLARE
	v_task	bigint;
	v_needs_both boolean;
BEGIN
	IF a.clock_miss IS NOT NULL OR a.ignores_clock OR a.buys_changed OR NOT EXISTS (
	    SELECT FROM payonce.run_attempt e WHERE e.job_id = a.job_id AND e.attempt <> a.attempt) THEN
		RETURN;
	END IF;
	v_task := (payonce.run_match(a, p_run, r, '{}', a.ignores_signatures, true)).task;
	v_needs_both := v_task IS NULL AND coalesce(r.timeless_signed, r.inner_timeless) IS NOT NULL;
	IF v_needs_both THEN
		v_task := (payonce.run_match(a, p_run, r, '{}', true, true)).task;
	END IF;
	UPDATE payonce.run_attempt u SET clock_miss = jsonb_build_object('print', r.print, 'n', r.n,
		'old_task', v_task, 'needs_signatures', v_needs_both)
	  FROM payonce.generation_task t
	 WHERE (u.attempt, u.job_id) = (a.attempt, a.job_id) AND t.id = v_task
	   AND t.status IN ('RUNNING', 'SUBMITTED', 'SUCCEEDED')
	   AND payonce.run_print_of(t.dedupe_key) <> r.print
	   AND NOT EXISTS (SELECT FROM payonce.run_call c WHERE c.job_id = a.job_id
		AND c.print = payonce.run_print_of(t.dedupe_key)
		AND ARRAY(SELECT left(x, 16) FROM unnest(c.times) x)
		    = ARRAY(SELECT left(x, 16) FROM unnest(r.times) x));
END $$;

-- For the report, once that request has a task: {task, old_task, needs_signatures}, or NULL.
-- With p_labels it also has the members of first_difference().
CREATE OR REPLACE FUNCTION payonce.run_clock_miss(p_job bigint, p_run text, p_attempt text,
    p_labels text[]) RETURNS jsonb
LANGUAGE plpgsql
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
AS $$
DECLARE
	v_miss	jsonb := (SELECT a.clock_miss FROM payonce.run_attempt a
		    WHERE (a.attempt, a.job_id) = (p_attempt, p_job));
	v_task	bigint;
BEGIN
	SELECT coalesce(c.task_id, (SELECT t.id FROM payonce.generation_task t
		WHERE t.dedupe_key = payonce.run_key(p_run, v_miss->>'print', c.n))) INTO v_task
	  FROM payonce.run_call c WHERE (c.job_id, c.print, c.n, c.attempt)
	    = (p_job, v_miss->>'print', (v_miss->>'n')::int, p_attempt);
	IF v_task IS NULL THEN
		RETURN NULL;
	END IF;
	RETURN v_miss - 'print' - 'n' || jsonb_build_object('task', v_task)
	    || CASE WHEN p_labels IS NULL THEN '{}' ELSE to_jsonb(payonce.first_difference(
		payonce.run_request((v_miss->>'old_task')::bigint, p_labels),
		payonce.run_request(v_task, p_labels))) END;
END $$;
