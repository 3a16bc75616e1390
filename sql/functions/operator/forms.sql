-- forms.sql - refuses a decision if what its form has shown has changed since.
--
-- A decision or new evidence can change an attempt and keep its number.  So a form names a task, an
-- attempt, and the time of that attempt's last change, which is 0 if there was none.  An event's
-- number would not do, since a restored database gives it again.

-- The last event by which a person or evidence has changed this attempt, or a row of nulls.
CREATE OR REPLACE FUNCTION payonce.last_change(p_task bigint, p_attempt int)
RETURNS payonce.task_event LANGUAGE plpgsql STABLE AS $$
DECLARE
	v_event	payonce.task_event;
BEGIN
	SELECT * INTO v_event FROM payonce.task_event e
	 WHERE e.task_id = p_task AND e.attempt = p_attempt
	   AND (starts_with(e.reason, 'resolved_')
	    OR e.reason IN ('cost_corrected', 'cancel_requested', 'taken_back')
	    OR e.from_status = 'OUTCOME_UNKNOWN' AND e.to_status <> e.from_status)
	 ORDER BY e.id DESC LIMIT 1;
	RETURN v_event;
END $$;

-- The time of an event in microseconds, or NULL.
CREATE OR REPLACE FUNCTION payonce.event_us(e payonce.task_event) RETURNS bigint
LANGUAGE plpgsql STABLE AS $$
BEGIN
	RETURN (extract(epoch FROM e.at) * 1000000)::bigint;
END $$;

-- The word by which a form names this attempt as it is now: "TASK.ATTEMPT" or "TASK.ATTEMPT-TIME".
CREATE OR REPLACE FUNCTION payonce.form_word(p_task bigint, p_attempt int) RETURNS text
LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off
AS $$
BEGIN
	RETURN concat(p_task, '.', p_attempt, '-' || payonce.event_us(payonce.last_change(p_task, p_attempt)));
END $$;

-- Says who has changed this attempt since the time p_seen, and how; NULL if nobody has.
-- is_decision is true if a person has thereby ended its parking.
CREATE OR REPLACE FUNCTION payonce.change_since(p_task bigint, p_attempt int, p_seen bigint,
    OUT change text, OUT is_decision boolean)
LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off
AS $$
DECLARE
	e	payonce.task_event := payonce.last_change(p_task, p_attempt);
	v_us	bigint := coalesce(payonce.event_us(e), 0);
BEGIN
	IF v_us = p_seen THEN
		RETURN;
	END IF;
	-- A restore may have lost the change that was shown.
	IF v_us < p_seen THEN
		change := 'it is no longer as it was shown';
		is_decision := false;
		RETURN;
	END IF;
	is_decision := e.reason IN ('resolved_requeue', 'resolved_adopt', 'resolved_failed',
	    'resolved_succeeded');
	change := format(CASE e.reason
	    WHEN 'resolved_requeue' THEN '%1$s already sent it again at %2$s UTC'
	    WHEN 'resolved_adopt' THEN '%1$s already asked the provider for it at %2$s UTC'
	    WHEN 'resolved_failed' THEN '%1$s already gave it up at %2$s UTC'
	    WHEN 'resolved_succeeded' THEN '%1$s already took its result at %2$s UTC'
	    WHEN 'resolved_unadopt' THEN '%1$s already took its id back at %2$s UTC'
	    WHEN 'taken_back' THEN '%1$s already took its result back at %2$s UTC'
	    WHEN 'cost_corrected' THEN '%1$s already corrected its amount at %2$s UTC'
	    WHEN 'cancel_requested' THEN '%1$s already canceled it at %2$s UTC'
	    ELSE 'payonce has learned more about its request at %2$s UTC' END,
	    e.actor, to_char(e.at AT TIME ZONE 'UTC', 'YYYY-MM-DD HH24:MI:SS'));
END $$;

-- resolve() for the attempt as it was shown.  refusal is NULL if the decision has changed something.
CREATE OR REPLACE FUNCTION payonce.resolve_shown(p_task bigint, p_attempt int, p_seen bigint,
    p_action text, p_actor text, p_note text, p_request_id text, p_force boolean, p_cost numeric,
    OUT refusal text, OUT is_repeat boolean)
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off
AS $$
DECLARE
	v_before	bigint;
BEGIN
	-- The job first, as in resolve_unadopt().
	PERFORM payonce.lock_steps(t.job_id) FROM payonce.generation_task t
	  WHERE t.id = p_task AND p_action = 'unadopt';
	PERFORM payonce.lock_task(p_task);
	SELECT c.change, c.is_decision AND p_action NOT IN ('correct', 'unadopt')
	  INTO refusal, is_repeat FROM payonce.change_since(p_task, p_attempt, p_seen) c;
	IF refusal IS NOT NULL THEN
		RETURN;
	END IF;
	v_before := (payonce.last_change(p_task, p_attempt)).id;
	PERFORM payonce.resolve(p_task, p_action, p_actor, p_note, request_id => p_request_id,
	    force => p_force, cost => p_cost, attempt => p_attempt);
	-- resolve() accepts a repeat of these two, and then does nothing.
	IF (payonce.last_change(p_task, p_attempt)).id IS NOT DISTINCT FROM v_before THEN
		refusal := CASE p_action
		    WHEN 'correct' THEN 'it has that amount already'
		    WHEN 'unadopt' THEN 'its id was taken back already' END;
	END IF;
END $$;

-- The entered request ids that would belong to two tasks.  p_entered has each id under the number
-- of its task.
CREATE OR REPLACE FUNCTION payonce.entered_id_faults(p_entered json)
RETURNS TABLE (task_id bigint, fault text)
LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off
AS $$
BEGIN
	RETURN QUERY WITH entered AS MATERIALIZED (
		SELECT t.id, t.provider, r.request_id, CASE
		    WHEN r.request_id IS DISTINCT FROM t.remote_request_id
		    THEN payonce.request_owner(t, r.request_id) END AS owner
		  FROM json_each_text(p_entered) e
		  JOIN payonce.generation_task t ON t.id = e.key::bigint,
		       payonce.trim_typed(e.value) r(request_id))
	SELECT e.id, CASE
	    WHEN e.owner IS NOT NULL THEN format('task %s has the id %s already', e.owner, e.request_id)
	    ELSE format('the id %s was also entered for task %s', e.request_id, twin.id) END
	  FROM entered e, LATERAL (SELECT min(o.id) FROM entered o
		WHERE (o.provider, o.request_id) = (e.provider, e.request_id) AND o.id <> e.id) twin(id)
	 WHERE num_nonnulls(e.owner, twin.id) > 0
	 ORDER BY e.id;
END $$;

-- The word by which a form names the present hold of a kind; NULL if it is not held.  The detail
-- of an automatic hold may change while the hold stays.
CREATE OR REPLACE FUNCTION payonce.hold_word(p_kind text) RETURNS text
LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	RETURN (SELECT concat_ws('-', h.reason, extract(epoch FROM h.since),
		CASE h.reason WHEN 'operator' THEN hashtextextended(h.detail, 0) END)
	    FROM payonce.kind_hold h WHERE h.kind = p_kind);
END $$;

-- Holds a kind with that note, or releases it if p_note is NULL.  Returns why it has done neither,
-- or NULL.  An automatic hold that has begun meanwhile does not keep a person from stopping a kind.
CREATE OR REPLACE FUNCTION payonce.switch_shown_hold(p_kind text, p_seen text, p_actor text,
    p_note text) RETURNS text
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
DECLARE
	v_reason	text := (SELECT h.reason FROM payonce.kind_hold h WHERE h.kind = p_kind FOR UPDATE);
BEGIN
	IF p_note IS NOT NULL AND v_reason IS DISTINCT FROM 'operator' THEN
		PERFORM payonce.hold(p_kind, p_actor, p_note);
		RETURN NULL;
	END IF;
	IF p_note IS NULL AND p_seen = payonce.hold_word(p_kind) THEN
		PERFORM payonce.release_kind(p_kind, p_actor);
		RETURN NULL;
	END IF;
	RETURN coalesce((SELECT format('%s has %s it at %s UTC%s', e.actor,
		CASE e.action WHEN 'released' THEN 'resumed' ELSE 'held' END,
		to_char(e.at AT TIME ZONE 'UTC', 'YYYY-MM-DD HH24:MI:SS'),
		CASE WHEN e.action <> 'released' THEN ': ' || e.detail END)
	    FROM payonce.kind_event e
	   WHERE e.kind = p_kind AND CASE WHEN v_reason IS NULL THEN e.action = 'released'
		ELSE e.action IN ('held', 'held again') END
	   ORDER BY e.id DESC LIMIT 1), 'its hold is not the one that was shown');
END $$;
