-- cause.sql - why a task has stopped, in the terms that decide the next step.
--
-- frontend/lib/report/causes.c has the explanation and the commands of each cause.

-- Returns the cause of a parked task.
-- "absent" means that the provider said so, under the key that bought the attempt, and after
-- its find.lag.  Until then the cause is "lagging", or "lagging_search" if only a person's
-- command reads the list.
CREATE OR REPLACE FUNCTION payonce.parked_cause(t payonce.generation_task) RETURNS text
LANGUAGE plpgsql STABLE AS $$
DECLARE
	r	payonce.recheck;
	v_listed_at timestamptz;
	v_has_find boolean;
BEGIN
	IF payonce.is_batch_row(t) THEN
		RETURN CASE WHEN payonce.carrier_of(t) IS NULL THEN 'lost' ELSE 'batch_row' END;
	END IF;
	IF payonce.candidates(t.id) IS NOT NULL THEN
		RETURN 'ambiguous';
	END IF;
	SELECT * INTO r FROM payonce.recheck o
	 WHERE o.task_id = t.id AND o.token = t.lease_token;
	SELECT payonce.sent_before(t.id, t.attempt, t.submit_started_at) + l.lag_s * interval '1 second',
	    k.has_find AND k.provider = t.provider
	  INTO v_listed_at, v_has_find FROM payonce.kind k,
	       LATERAL (SELECT CASE WHEN k.provider = t.provider THEN k.find_lag_s
		ELSE k.former_find_lag_s END) l(lag_s)
	 WHERE k.kind = t.kind AND l.lag_s > 0
	   AND num_nonnulls(t.remote_request_id, t.result) = 0;
	RETURN CASE
	    WHEN t.reason IN ('answer_too_big', 'result_too_large') THEN 'too_large'
	    WHEN t.reason = 'store_refused' THEN 'store'
	    WHEN t.reason IN ('foreign_url', 'foreign_poll_url') THEN 'foreign_host'
	    WHEN t.reason IN ('unstorable', 'json_too_deep') THEN 'unreadable'
	    WHEN t.reason = 'nothing_to_poll' THEN 'no_poll'
	    -- These come from a complete response, so the key was the right one.
	    WHEN t.reason IN ('lines_missing', 'ended_with_nothing') THEN 'absent'
	    WHEN r.finding = 'absent' OR t.reason IN ('gone', 'provider_gone',
		'results_expired') THEN CASE
		WHEN t.key_digest IS NULL THEN 'unknown_key'
		WHEN t.key_digest <> r.key_digest THEN 'other_key'
		WHEN now() < v_listed_at THEN 'lagging'
		WHEN r.updated_at < v_listed_at THEN 'lookup' ELSE 'absent' END
	    WHEN r.finding = 'no_lookup' THEN 'lost'
	    WHEN r.finding IS NOT NULL THEN r.finding
	    WHEN t.reason = 'lookup_shared' THEN 'ambiguous'
	    WHEN t.result IS NOT NULL AND t.reason <> 'not_json' THEN 'download'
	    WHEN t.remote_request_id IS NOT NULL THEN 'poll'
	    WHEN num_nulls(t.own_id, t.lookup_until) = 0 THEN 'lookup'
	    WHEN now() < v_listed_at AND (NOT v_has_find OR payonce.allows_lookup(t))
	    THEN 'lagging_search'
	    ELSE 'lost' END;
END $$;

-- The codes in a vendor's error response, separated by spaces.  Each has its own place, since
-- a response may also repeat the input.
CREATE OR REPLACE FUNCTION payonce.failure_codes(p_response jsonb) RETURNS text
LANGUAGE plpgsql IMMUTABLE AS $$
BEGIN
	RETURN (SELECT string_agg(c.code #>> '{}', ' ')
	    FROM unnest(ARRAY['$.code', '$.error.code', '$.errors.code',
		'$.error.type ? (@ == "request_too_large")',	-- Anthropic
		'$.status',					-- BFL
		'$.output.code',				-- DashScope
		'$.error_type', '$.detail.type',		-- fal
		'$.candidates.finishReason',			-- Gemini
		'$.failure_code',				-- Luma
		'$.failureCode'					-- Runway
		]::jsonpath[]) p(path), jsonb_path_query(p_response, p.path) c(code));
END $$;

CREATE OR REPLACE FUNCTION payonce.failed_cause(t payonce.generation_task) RETURNS text
LANGUAGE plpgsql IMMUTABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
DECLARE
	v_status text := coalesce(substring(t.reason FROM '^http_([0-9]{3})$'),
			    t.result->>'http_status');
	v_error	 text := t.detail;
	v_codes	 text := payonce.failure_codes(t.result->'error');
BEGIN
	-- Vendors also call a request's add-ons models.  A missing one fails only that request.
	IF strpos(t.detail, t.model) = 0 THEN
		v_error := regexp_replace(v_error, '\m(lora|adapter|controlnet|voice) models?\M', '', 'gi');
	END IF;
	RETURN CASE
	    WHEN t.status = 'CANCELED' OR t.cancel_requested_at IS NOT NULL THEN 'canceled'
	    WHEN t.reason = 'resolved' THEN CASE
		WHEN num_nonnulls(t.remote_request_id, t.result) > 0 THEN 'given_up'
		ELSE 'failed' END
	    -- The provider file's rule has said so.  The words below serve files without one.
	    WHEN t.result->>'cause' = 'model' THEN 'model'
	    WHEN (v_status LIKE '4__' OR t.reason = 'rejected') AND (v_error ~* (
		'model_not_found|\m(invalid|unknown|no such) model\M|\mmodels?\M.*'
		'(not exist|not found|decommissioned)')
		OR v_status = '404' AND v_error ~* '\mmodels?\M') THEN 'model'
	    WHEN concat(t.detail, ' ', v_codes) ~* ('moderation_blocked|'
		'content.(moderat|policy|filter)|request moderated|safety system|'
		'nsfw content|flagged as sensitive|SensitiveContent|DataInspectionFailed|'
		'risk control system|responsible ai|usage guidelines')
		OR v_codes ~ ('SAFETY|PROHIBITED_CONTENT|BLOCKLIST|SPII|RECITATION|RiskDetection|'
		    'DataInspection|IPInfringement|(FaqRule|CustomRole)Blocked|(bio|cyber)_policy')
		OR t.result @? '$.error.promptFeedback.blockReason'
		OR t.result @? '$.error.**{1 to 2}.respect_moderation ? (@ == false)'
		OR t.result @? '$.error.response.**.raiMediaFilteredCount ? (@ > 0)' THEN 'moderated'
	    WHEN v_status IN ('401', '402', '403') THEN 'refused_key'
	    WHEN v_status IN ('400', '404', '405', '413', '415', '422')
		OR v_codes ~* ('\m(invalid(?!.?api.?key)|missing.?param|unsupported|bad_request|'
		    'context_length_exceeded|failed_precondition|empty_image_file|'
		    '(image|request)_\w*(too_large|too_small|parse_error|not_found))')
		-- Google's numbers for an invalid argument, a failed precondition and a range.
		OR string_to_array(v_codes, ' ') && '{3,9,11,400}'
		-- Replicate's code for an invalid input is a part of its message.
		OR strpos(t.detail, '(E006)') > 0
		OR t.reason IN ('rejected', 'bad_input') THEN 'request'
	    ELSE 'failed' END;
END $$;

-- NULL for a task that has succeeded or goes on by itself.
CREATE OR REPLACE FUNCTION payonce.task_cause(t payonce.generation_task) RETURNS text
LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	RETURN CASE WHEN t.status = 'OUTCOME_UNKNOWN' THEN payonce.parked_cause(t)
	    WHEN t.reason = 'not_needed' THEN NULL
	    WHEN t.is_optional AND payonce.is_left_out(t.id) THEN 'left_out'
	    WHEN t.status IN ('FAILED', 'CANCELED') THEN payonce.failed_cause(t) END;
END $$;

-- The causes for which these tasks have stopped: [{cause, tasks, carriers, task,
-- status, reason, detail}, ...].  The last four are of the first task, or of its
-- carrier if that decides for it.  So is "candidates", if it has any.
CREATE OR REPLACE FUNCTION payonce.causes_of(p_ids bigint[]) RETURNS jsonb
LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	RETURN (SELECT coalesce(jsonb_agg(jsonb_build_object('cause', s.cause,
		'tasks', s.tasks, 'carriers', s.carriers, 'task', f.id,
		'status', f.status, 'reason', f.reason,
		'detail', left(payonce.error_text(f), 500))
		|| jsonb_strip_nulls(jsonb_build_object('candidates', payonce.candidates(f.id)))
		ORDER BY f.id), '[]')
	  FROM (SELECT payonce.task_cause(t) AS cause, sum(d.tasks) AS tasks,
		    count(*) FILTER (WHERE payonce.is_carrier(t.provider)) AS carriers,
		    min(t.id) AS first
		  FROM (SELECT coalesce(payonce.carrier_of(g), g.id) AS id, count(*) AS tasks
			  FROM payonce.generation_task g WHERE g.id = ANY (p_ids)
			 GROUP BY 1) d
		  JOIN payonce.generation_task t USING (id) GROUP BY 1) s
	  JOIN payonce.generation_task f ON f.id = s.first
	 WHERE s.cause IS NOT NULL);
END $$;

-- What --retry-parked does with each task that decides for p_ids, after rechecks
-- that were requested at p_since: 'requeue', 'adopt' (it is still running), 'match'
-- (of adopt_found()), 'failed' (its owner had canceled or replaced it), or NULL for nothing.
-- With a NULL p_since the last findings count, for a dry run.
CREATE OR REPLACE FUNCTION payonce.parked_plan(p_ids bigint[], p_since timestamptz)
RETURNS TABLE (id bigint, token bigint, cause text, action text, match json)
LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	RETURN QUERY SELECT t.id, t.lease_token, c.cause, CASE
	    WHEN payonce.has_free_step(t) AND p_since IS NOT NULL
		AND (NOT r.is_open AND r.updated_at >= p_since
		AND r.key_digest IS NOT NULL) IS NOT TRUE THEN NULL
	    WHEN c.cause = 'match' THEN 'match'
	    WHEN c.cause = 'running' AND w.is_wanted THEN 'adopt'
	    WHEN c.cause IN ('absent', 'lost', 'no_poll', 'lagging', 'lagging_search') THEN CASE
		WHEN w.is_wanted THEN 'requeue' ELSE 'failed' END
	    END, r.match
	  FROM payonce.generation_task t
	  LEFT JOIN payonce.recheck r ON r.task_id = t.id AND r.token = t.lease_token,
	       payonce.parked_cause(t) c(cause),
	       -- If a stopped run's parked call were given up, the rerun would buy it unasked.
	       LATERAL (SELECT (t.cancel_requested_at IS NULL AND payonce.unwanted(t) IS NULL)
		   OR (t.cancel_requested_at > t.parked_at
		   AND payonce.run_of(t.dedupe_key) IS NOT NULL)) w(is_wanted)
	 WHERE t.id = ANY (payonce.deciding_tasks(p_ids)) AND t.status = 'OUTCOME_UNKNOWN'
	 ORDER BY t.id;
END $$;
