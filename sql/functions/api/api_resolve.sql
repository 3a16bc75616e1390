-- api_resolve.sql - a client's decision about a parked task.
--
-- The gateway has checked may_decide.  A client can give a task up or buy it again, but it
-- cannot enter a result, a request id or an amount, and it has no force.

-- Why a client cannot requeue the parked task t, however long it waits; NULL if it can.
CREATE OR REPLACE FUNCTION payonce.api_requeue_refusal(t payonce.generation_task) RETURNS text
LANGUAGE plpgsql STABLE
    SET enable_seqscan = off
AS $$
BEGIN
	RETURN CASE
	    WHEN EXISTS (SELECT FROM payonce.call c WHERE c.task_id = t.id)
	    THEN 'it is a gateway call, about which only an operator can decide'
	    WHEN payonce.unwanted(t) IS NOT NULL
		OR EXISTS (SELECT FROM payonce.erasure e WHERE e.task_id = t.id)
	    THEN 'it was canceled or replaced, so it can only be given up'
	    WHEN NOT payonce.may_resend(t) OR payonce.parked_cause(t) IN ('match', 'ambiguous')
	    THEN format('its provider may still have the result; an operator finds the free steps '
		'with `payonce show %s`', t.id)
	    WHEN payonce.lacks_input(t.id) THEN 'the database has lost its input; repeat the order first'
	    -- A program that always requeued would be a standing decision without a limit (law 4).
	    WHEN (SELECT count(*) FROM payonce.past_attempt p
		WHERE p.task_id = t.id AND p.action = 'requeue') >= 3
	    THEN 'it was requeued three times; give it up, or ask an operator'
	    END;
END $$;

-- From when a client can requeue the parked task t; NULL if it cannot, or if that is unknown.
CREATE OR REPLACE FUNCTION payonce.api_requeue_at(t payonce.generation_task) RETURNS timestamptz
LANGUAGE plpgsql STABLE AS $$
BEGIN
	IF payonce.api_requeue_refusal(t) IS NOT NULL
	    OR payonce.silent_sender(t.id, t.attempt) IS NOT NULL
	    OR EXISTS (SELECT FROM payonce.barrier b WHERE payonce.is_barred(t, b.max_task_id)) THEN
		RETURN NULL;
	END IF;
	RETURN greatest(t.parked_at, t.send_until, payonce.callback_due_at(t));
END $$;

-- POST /tasks/ID/resolve.  The attempt names the decision, so a repeat changes nothing.
CREATE OR REPLACE FUNCTION payonce.api_resolve(c payonce.api_client, p_id bigint, p_body json)
RETURNS void LANGUAGE plpgsql
    SET enable_seqscan = off
AS $$
DECLARE
	v_action	text := p_body->>'action';
	v_actor		text := btrim(p_body->>'actor');
	v_attempt	int;
	v_refusal	text;
	t		payonce.generation_task;
BEGIN
	PERFORM payonce.api_need_members(p_body,
	    '{"action": "string", "attempt": "number", "actor": "string"}');
	IF (v_action IN ('requeue', 'failed') AND p_body->>'attempt' ~ '^[1-9][0-9]{0,8}$'
	    AND length(v_actor) BETWEEN 1 AND 200) IS NOT TRUE THEN
		RAISE 'a decision needs "action" (requeue or failed), the task''s "attempt", and an "actor" '
		    'of at most 200 characters who decides' USING ERRCODE = 'invalid_parameter_value';
	END IF;
	v_attempt := (p_body->>'attempt')::int;
	SELECT * INTO t FROM payonce.generation_task g WHERE g.id = p_id FOR NO KEY UPDATE;
	IF EXISTS (SELECT FROM payonce.past_attempt p
	    WHERE p.task_id = p_id AND p.attempt = v_attempt AND p.action = v_action) THEN
		RETURN;
	END IF;
	IF t.status <> 'OUTCOME_UNKNOWN' OR t.attempt <> v_attempt THEN
		v_refusal := format('attempt %s is not parked; it is %s at attempt %s', v_attempt, t.status,
		    t.attempt);
	ELSIF v_action = 'requeue' OR EXISTS (SELECT FROM payonce.call a WHERE a.task_id = p_id) THEN
		v_refusal := payonce.api_requeue_refusal(t);
	END IF;
	IF v_refusal IS NULL AND v_action = 'requeue'
	    AND (payonce.api_requeue_at(t) <= clock_timestamp()) IS NOT TRUE THEN
		v_refusal := coalesce('its response may still arrive; try again after '
		    || (to_jsonb(payonce.api_requeue_at(t)) #>> '{}'),
		    'a host may still have its response; try again once the task has a requeue_at');
	END IF;
	IF v_refusal IS NOT NULL THEN
		RAISE 'nothing was decided about task %: %', p_id, v_refusal
		    USING ERRCODE = 'object_not_in_prerequisite_state';
	END IF;
	IF v_action = 'requeue' THEN
		PERFORM payonce.api_need_orders(c, ARRAY[p_id]);
	END IF;
	PERFORM payonce.resolve(p_id, v_action, format('%s (client %s)', v_actor, c.name),
	    'decided through the task API', attempt => v_attempt);
END $$;
