-- shared_id.sql - one request id, two tasks.

-- Records, once, in the events and the log, that one of these tasks has another task's request id.
-- Such a provider has answered from a cache or mixed them up, and may have charged once or twice.
-- Both tasks go on, since both may have been paid for.  It runs after the statement that saved
-- the ids, so that it also sees two tasks of one list.
CREATE OR REPLACE FUNCTION payonce.note_shared_ids(p_host text, p_ids bigint[])
RETURNS void
LANGUAGE plpgsql
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
    SET enable_hashjoin = off SET enable_mergejoin = off
AS $$
DECLARE
	v	record;
	v_first	text;
	v_count	int := 0;
BEGIN
	FOR v IN
		SELECT t.id, t.attempt, t.status, t.provider,
		    t.remote_request_id AS request_id, o.id AS other,
		    o.attempt AS other_attempt, o.status AS other_status
		  FROM payonce.generation_task t
		 CROSS JOIN LATERAL (
			SELECT s.id, s.attempt, s.status
			  FROM payonce.generation_task s
			 WHERE s.remote_request_id COLLATE "C" =
				t.remote_request_id
			   AND s.provider = t.provider AND s.id <> t.id
			 LIMIT 1) o
		 WHERE t.id = ANY (p_ids)
		   AND NOT EXISTS (SELECT 1 FROM payonce.task_event e
			WHERE e.task_id = t.id AND e.attempt = t.attempt
			  AND e.reason = 'request_id_shared')
	LOOP
		v_count := v_count + 1;
		v_first := coalesce(v_first, format('tasks %s and %s have one '
		    'request id of %s, %s', least(v.id, v.other),
		    greatest(v.id, v.other), v.provider, v.request_id));
		PERFORM payonce.add_event(p.id, p.attempt, p.status, 'request_id_shared',
		    format('task %s of %s has it, too: %s', p.other, v.provider, v.request_id), p_host)
		  FROM (VALUES (v.id, v.attempt, v.status, v.other),
			(v.other, v.other_attempt, v.other_status, v.id))
			AS p(id, attempt, status, other)
		 WHERE NOT EXISTS (SELECT 1 FROM payonce.task_event e
			WHERE e.task_id = p.id AND e.attempt = p.attempt
			  AND e.reason = 'request_id_shared');
	END LOOP;
	IF v_count > 0 THEN
		RAISE WARNING 'payonce: %: check there whether that was one '
		    'request or two, and whose result it is (payonce show)',
		    v_first || CASE WHEN v_count > 2 THEN ', and so have '
			'others' ELSE '' END;
	END IF;
END $$;

-- Whether a provider that repeats its requests' inputs could show one for the
-- other: it may add its defaults, so they must differ in something both have.
CREATE OR REPLACE FUNCTION payonce.may_look_alike(a jsonb, b jsonb) RETURNS boolean
LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT CASE WHEN jsonb_typeof(a) = 'object'
	    AND jsonb_typeof(b) = 'object' THEN NOT EXISTS (
		SELECT FROM jsonb_each(a) m WHERE b ? m.key
		   AND NOT ((b->m.key) @> m.value OR m.value @> (b->m.key)))
	    ELSE coalesce(a @> b OR b @> a, true) END
$$;

-- The task whose earlier attempt has failed under this request id, which may be t itself.
-- If t took that failure for its own, a further attempt would pay beside its lost one.
CREATE OR REPLACE FUNCTION payonce.failed_request_owner(t payonce.generation_task,
    p_request_id text) RETURNS bigint
LANGUAGE plpgsql STABLE
    SET enable_seqscan = off
AS $$
BEGIN
	RETURN (SELECT p.task_id FROM payonce.past_attempt p
	    WHERE p.remote_request_id COLLATE "C" = p_request_id
	      AND (p.action = 'failed_free' AND (p.provider = t.provider OR p.model = t.model)) IS TRUE
	    LIMIT 1);
END $$;

-- Returns another task that may own the request which a look-up has found by the input of p_id, or
-- NULL if it can only be p_id's.  That is a task with this id, or one with a similar request whose
-- id nobody knows, because it was lost, is still in flight, or had the result as its response.
-- The provider's name does not tell them apart, since two names may share an account ("like").
-- Each branch has an index.  p_echo is from provider_find_echo().
CREATE OR REPLACE FUNCTION payonce.other_owner(p_id bigint, p_request_id text,
    p_echo json) RETURNS bigint
LANGUAGE plpgsql
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
AS $$
DECLARE
	t	payonce.generation_task;
	v_other	bigint;
	v_sent	timestamptz;
BEGIN
	SELECT * INTO t FROM payonce.generation_task g WHERE g.id = p_id;
	v_sent := least(payonce.sent_at(t), t.submit_started_at);
	SELECT s.id INTO v_other FROM payonce.generation_task s
	 WHERE s.remote_request_id COLLATE "C" = p_request_id AND s.id <> t.id
	   AND (s.provider = t.provider OR s.model = t.model)
	 LIMIT 1;
	v_other := coalesce(v_other, payonce.failed_request_owner(t, p_request_id));
	IF v_other IS NOT NULL THEN
		RETURN v_other;
	END IF;
	SELECT s.id INTO v_other FROM (
		SELECT g.id, g.attempt, g.model, g.submit_started_at,
		    g.remote_request_id, coalesce(g.sent_input, g.input) AS input
		  FROM payonce.generation_task g
		 WHERE g.status IN ('RUNNING', 'SUBMITTED') AND g.id <> t.id
		UNION ALL
		SELECT g.id, g.attempt, g.model, g.submit_started_at,
		    g.remote_request_id, coalesce(g.sent_input, g.input)
		  FROM payonce.generation_task g
		 WHERE g.status = 'OUTCOME_UNKNOWN' AND g.id <> t.id
		UNION ALL
		SELECT g.id, g.attempt, g.model, g.submit_started_at, NULL,
		    coalesce(g.sent_input, g.input)
		  FROM payonce.generation_task g
		 WHERE g.provider IS NOT NULL AND g.remote_request_id IS NULL
		   AND g.finished_at > v_sent - interval '10 s'
		UNION ALL
		-- an earlier attempt, of this task as well
		SELECT g.id, p.attempt, p.model,
		    CASE p.action WHEN 'receipt' THEN p.superseded_at ELSE p.submit_started_at END,
		    nullif(p.remote_request_id, p_request_id),
		    coalesce(g.sent_input, g.input)
		  FROM payonce.past_attempt p
		  JOIN payonce.generation_task g ON g.id = p.task_id
		 WHERE p.action = 'requeue' OR (p.action = 'receipt'
		   AND p.cost_actual IS DISTINCT FROM 0)
		UNION ALL
		SELECT g.id, p.attempt, p.model, p.submit_started_at, p.remote_request_id,
		    coalesce(g.sent_input, g.input)
		  FROM payonce.past_attempt p
		  JOIN payonce.generation_task g ON g.id = p.task_id
		 WHERE p.action = 'failed_free' AND p.superseded_at > v_sent - interval '10 s') s
	 WHERE s.remote_request_id IS NULL
	   AND s.model IS NOT DISTINCT FROM t.model
	   -- no request takes longer, from its mark to its place in the list
	   AND payonce.sent_before(s.id, s.attempt, s.submit_started_at) > v_sent - interval '1 hour'
	   AND NOT EXISTS (SELECT FROM json_array_elements_text(p_echo) e
		-- a purged input may have been any
		WHERE s.input <> '{}' AND NOT payonce.may_look_alike(
		    s.input #> string_to_array(ltrim(e, '/'), '/'),
		    coalesce(t.sent_input, t.input)
			#> string_to_array(ltrim(e, '/'), '/')))
	 LIMIT 1;
	RETURN v_other;
END $$;

-- What payonce.write() makes of ids that were found by their inputs: where
-- another task may own one, or there are other candidates, its task parks.
CREATE OR REPLACE FUNCTION payonce.judge_found(p_changes payonce.change[])
RETURNS payonce.change[] LANGUAGE plpgsql AS $$
DECLARE
	c	payonce.change;
	v_other	bigint;
	v_reason text;
	v_detail text;
BEGIN
	FOR i IN 1 .. cardinality(p_changes) LOOP
		c := p_changes[i];
		CONTINUE WHEN c.echo IS NULL;
		SELECT payonce.other_owner(t.id, c.request_id, c.echo) INTO v_other
		  FROM payonce.generation_task t
		 WHERE t.id = c.id AND (t.status = 'RUNNING') IS TRUE;
		IF v_other IS NOT NULL THEN
			v_reason := 'lookup_shared';
			v_detail := format('it shows %s, which may be that of %s', c.request_id,
			    CASE v_other WHEN c.id THEN 'an earlier attempt' ELSE 'task ' || v_other END);
		ELSIF payonce.candidates(c.id) IS NOT NULL THEN
			v_reason := 'lookup_missed';
			v_detail := NULL;
		ELSE
			CONTINUE;
		END IF;
		p_changes[i] := json_populate_record(NULL::payonce.change,
		    json_build_object('op', 'park', 'id', c.id, 'token', c.token,
		    'echo', c.echo, 'reason', v_reason, 'detail', v_detail));
	END LOOP;
	RETURN p_changes;
END $$;

-- Adopts the requests that a search of the providers has found, unless another
-- task has one or could own it.  p_found is described in frontend/tasks/search.c.
-- outcome: adopted, shared (with task other), candidate (candidate.sql), changed,
-- or the search's miss.
CREATE OR REPLACE FUNCTION payonce.adopt_found(p_found json, actor text,
    note text, cost numeric DEFAULT NULL, currency text DEFAULT NULL)
RETURNS TABLE (id bigint, outcome text, request_id text, other bigint)
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
DECLARE
	f	record;
BEGIN
	FOR f IN SELECT * FROM json_to_recordset(p_found) AS x(id bigint,
	    attempt int, miss text, request_id text, poll_url text,
	    result_url text, cancel_url text, echo text, lookalikes text) ORDER BY x.id
	LOOP
		id := f.id;
		request_id := f.request_id;
		PERFORM FROM payonce.generation_task t WHERE t.id = f.id
		    AND t.attempt = f.attempt AND t.status = 'OUTCOME_UNKNOWN'
		    AND t.remote_request_id IS NULL FOR NO KEY UPDATE;
		outcome := CASE WHEN FOUND THEN f.miss ELSE 'changed' END;
		IF FOUND AND f.lookalikes IS NOT NULL THEN
			PERFORM payonce.note_candidates(f.id, f.lookalikes::json, f.request_id);
		END IF;
		IF coalesce(outcome, 'none') = 'none' AND payonce.candidates(f.id) IS NOT NULL THEN
			outcome := 'candidate';
		END IF;
		other := CASE WHEN outcome IS NOT NULL THEN NULL
		    WHEN f.echo IS NOT NULL
		    THEN payonce.other_owner(f.id, f.request_id, f.echo::json)
		    ELSE (SELECT min(o.id) FROM payonce.generation_task o
			JOIN payonce.generation_task t ON t.provider = o.provider
			WHERE t.id = f.id
			  AND o.remote_request_id COLLATE "C" = f.request_id) END;
		outcome := coalesce(outcome,
		    CASE WHEN other IS NULL THEN 'adopted' ELSE 'shared' END);
		IF outcome = 'adopted' THEN
			PERFORM payonce.resolve(f.id, 'adopt', actor, note,
			    f.request_id, NULL, cost, currency);
			UPDATE payonce.generation_task t SET poll_url = f.poll_url,
			       result_url = f.result_url, cancel_url = f.cancel_url,
			       is_id_unconfirmed = NULL
			 WHERE t.id = f.id;
			-- A hit by an id of ours is the provider's word, and cannot be taken back.
			UPDATE payonce.past_attempt p SET entered_id = NULL
			 WHERE p.task_id = f.id AND p.entered_id = f.request_id AND f.echo IS NULL;
		END IF;
		RETURN NEXT;
	END LOOP;
END $$;
