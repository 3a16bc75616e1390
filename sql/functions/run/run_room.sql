-- run_room.sql - what a run's limit has had no room for, for frontend/run/room.c.

-- What a task reserves, or has asked for in vain.
CREATE OR REPLACE FUNCTION payonce.run_amount(t payonce.generation_task) RETURNS numeric
LANGUAGE plpgsql STABLE AS $$
BEGIN
	IF t.submit_started_at IS NULL THEN
		RETURN t.wait_amount;
	END IF;
	RETURN t.cost_estimated + coalesce((SELECT c.excess FROM payonce.capped_reservation c
	    WHERE (c.task_id, c.attempt) = (t.id, t.attempt)), 0);
END $$;

-- That amount and its source, as {amount, currency, source, tokens}; NULL if it is unknown.
CREATE OR REPLACE FUNCTION payonce.run_demand(t payonce.generation_task) RETURNS jsonb
LANGUAGE plpgsql STABLE AS $$
DECLARE
	v_amount	numeric := payonce.run_amount(t);
	v_tokens	numeric := payonce.output_tokens(t.input);
BEGIN
	IF v_amount IS NULL THEN
		RETURN NULL;
	END IF;
	RETURN jsonb_build_object('amount', v_amount::text, 'tokens', v_tokens,
	    'currency', (SELECT b.currency FROM payonce.budget b WHERE b.name = t.wait_budget),
	    'source', CASE
		WHEN v_amount = (SELECT a.estimate FROM payonce.run_attempt a
		    WHERE a.job_id = t.job_id ORDER BY a.began_at DESC LIMIT 1) THEN 'estimate'
		WHEN t.cost_source LIKE 'open%' THEN 'open'
		WHEN v_tokens > (SELECT c.max_output FROM payonce.call_terms c WHERE c.task_id = t.id)
		    THEN 'capped'
		WHEN v_tokens IS NOT NULL THEN 'tokens'
		ELSE 'price' END);
END $$;

-- If calls of a run wait for the reservations of its others: {budget, calls, running, tasks,
-- demand}, where demand is that of the dearest.  Otherwise NULL.  The watcher asks each
-- second, so this must not read the calls that have ended.
CREATE OR REPLACE FUNCTION payonce.run_crowd(p_job bigint) RETURNS jsonb
LANGUAGE plpgsql STABLE
    SET enable_seqscan = off
AS $$
DECLARE
	v_budget text;
BEGIN
	SELECT b.name INTO v_budget
	  FROM payonce.generation_task t JOIN payonce.budget b ON b.name = t.wait_budget
	 WHERE t.reason = 'reserved' AND NOT t.due AND t.finished_at IS NULL AND t.job_id + 0 = p_job
	   AND t.wait_key = payonce.wait_key('reservations', b, t.customer)
	 ORDER BY b.job_id LIMIT 1;
	IF NOT FOUND THEN
		RETURN NULL;
	END IF;
	RETURN (SELECT jsonb_build_object('budget', v_budget, 'calls', count(*),
		'running', count(t.submit_started_at), 'tasks', array_agg(t.id),
		'demand', (SELECT payonce.run_demand(d) FROM payonce.generation_task d
		    WHERE d.job_id = p_job AND d.finished_at IS NULL AND d.status <> 'OUTCOME_UNKNOWN'
		    ORDER BY payonce.run_amount(d) DESC NULLS LAST, d.submit_started_at LIMIT 1))
	      FROM payonce.generation_task t
	     WHERE t.job_id = p_job AND t.finished_at IS NULL AND t.status <> 'OUTCOME_UNKNOWN'
	    HAVING count(t.submit_started_at) > 0);
END $$;

-- Returns run_crowd(), and lets the attempt remember the largest one.
CREATE OR REPLACE FUNCTION payonce.run_note_crowd(p_job bigint, p_attempt text) RETURNS jsonb
LANGUAGE plpgsql AS $$
DECLARE
	v_crowd	jsonb := payonce.run_crowd(p_job);
BEGIN
	UPDATE payonce.run_attempt a SET crowd = v_crowd
	 WHERE (a.attempt, a.job_id) = (p_attempt, p_job) AND v_crowd->'demand' <> 'null'
	   AND a.replay IS DISTINCT FROM 'only'
	   AND (a.crowd->'calls' >= v_crowd->'calls') IS NOT TRUE;
	RETURN v_crowd;
END $$;

-- The attempt's largest run_crowd(), with a limit_report() that has room for it; or NULL.
CREATE OR REPLACE FUNCTION payonce.run_waited(p_job bigint, p_attempt text) RETURNS jsonb
LANGUAGE plpgsql STABLE AS $$
BEGIN
	RETURN (SELECT a.crowd - 'tasks' || jsonb_build_object('limit', payonce.limit_report(
		a.crowd->>'budget', (a.crowd->'calls')::int * (a.crowd #>> '{demand,amount}')::numeric))
	      FROM payonce.run_attempt a WHERE (a.attempt, a.job_id) = (p_attempt, p_job));
END $$;

-- The limit_report() of the run's own limit for a second purchase of the attempt's parked
-- calls, or NULL.  The reservation of one that server_error.sql covers shrinks at its requeue.
CREATE OR REPLACE FUNCTION payonce.run_rebuy_limit(p_job bigint, p_attempt text) RETURNS jsonb
LANGUAGE plpgsql AS $$
DECLARE
	v_more	numeric;
BEGIN
	SELECT max(coalesce(t.cost_bound, t.cost_estimated)) - coalesce(sum(payonce.run_amount(t)
		- least(e.reserved, greatest(e.bound, e.dearest))) FILTER (WHERE e.dearest > 0), 0)
	  INTO v_more
	  FROM unnest(payonce.run_asked(p_job, p_attempt, '{OUTCOME_UNKNOWN}')) p(id)
	  JOIN payonce.generation_task t USING (id)
	  LEFT JOIN payonce.server_error e ON (e.task_id, e.attempt) = (t.id, t.attempt)
	 WHERE payonce.may_resend(t);
	RETURN (SELECT payonce.limit_report(b.name, v_more) FROM payonce.budget b
	    WHERE b.job_id = p_job AND b.by_host = 'payonce run' AND v_more IS NOT NULL);
END $$;
