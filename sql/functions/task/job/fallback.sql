-- fallback.sql - the members "start_within" and "fallback_for" of a step.
--
-- A fallback is an ordinary step, with its own key and receipt, that waits for its first step.
-- The first step is stored as optional, so the fallback has the outcome of the pair, and
-- dependents wait for both.  send_refusal() guards the mark, so at most one of them is billed.

-- Returns what is wrong with these members of a step, or NULL.  p_parents has the steps that it names.
CREATE OR REPLACE FUNCTION payonce.fallback_fault(p_name text, p_steps jsonb, p_parents text[])
RETURNS text LANGUAGE plpgsql STABLE AS $$
DECLARE
	v_step	jsonb := p_steps->p_name;
	v_first	text := v_step->>'fallback_for';
	v_named	text;
BEGIN
	FOREACH v_named IN ARRAY p_parents LOOP
		IF p_steps->v_named ? 'fallback_for' THEN
			RETURN format('it names the fallback "%s"; name "%s" instead, which gives whichever '
			    'has succeeded', v_named, p_steps->v_named->>'fallback_for');
		END IF;
	END LOOP;
	IF NOT v_step ?| '{start_within,fallback_for}' THEN
		RETURN NULL;
	END IF;
	RETURN CASE
	    WHEN (v_step->'start_within')::text !~ '^[1-9][0-9]*$' OR v_step->'start_within' > '604800'
	    THEN '"start_within" must be a whole number of seconds, from 1 to 604800'
	    WHEN EXISTS (SELECT FROM payonce.kind k WHERE k.kind = v_step->>'kind' AND k.provider IS NULL)
	    THEN 'a local program cannot have "start_within" or "fallback_for"'
	    WHEN EXISTS (SELECT FROM payonce.batch_queue q WHERE q.kind = v_step->>'kind' AND q.is_default)
	    THEN 'a kind with half_price cannot have "start_within" or "fallback_for"'
	    WHEN NOT v_step ? 'fallback_for' THEN NULL
	    WHEN jsonb_typeof(v_step->'fallback_for') <> 'string' OR NOT p_steps ? v_first
	    THEN '"fallback_for" must name another step of this job'
	    WHEN p_steps->v_first ? 'fallback_for'
	    THEN format('"%s" is a fallback itself, and cannot have one', v_first)
	    WHEN NOT p_steps->v_first ? 'start_within'
	    THEN format('"%s" needs "start_within", or it could wait for its vendor without end', v_first)
	    WHEN v_step ? 'optional'
	    THEN format('write "optional" on "%s", where it covers both steps', v_first)
	    WHEN v_first = ANY (p_parents)
	    THEN format('it runs only if "%s" has failed, so it cannot use that step', v_first)
	    END;
END $$;

-- The name of each fallback, under that of its first step; NULL if there is none.
CREATE OR REPLACE FUNCTION payonce.fallbacks_in(p_steps jsonb) RETURNS jsonb
LANGUAGE plpgsql IMMUTABLE AS $$
BEGIN
	RETURN (SELECT jsonb_object_agg(s.value->>'fallback_for', s.key) FROM jsonb_each(p_steps) s
	    WHERE s.value->>'fallback_for' IS NOT NULL);
END $$;

-- Adds what "fallback_for" implies to checked steps, and to the lists of their parents.  It refuses
-- a second fallback, since a check of each step would read the whole job every time.
CREATE OR REPLACE FUNCTION payonce.pair_steps(INOUT steps jsonb, INOUT waits jsonb)
LANGUAGE plpgsql IMMUTABLE AS $$
DECLARE
	v_fallbacks	jsonb := payonce.fallbacks_in(steps);
	v_second	record;
BEGIN
	IF v_fallbacks IS NULL THEN
		RETURN;
	END IF;
	SELECT s.key, s.value->>'fallback_for' AS first INTO v_second FROM jsonb_each(steps) s
	 WHERE v_fallbacks->>(s.value->>'fallback_for') <> s.key;
	IF FOUND THEN
		RAISE 'payonce: step %: "%" has another fallback, and can have only one', v_second.key,
		    v_second.first USING ERRCODE = 'invalid_parameter_value';
	END IF;
	SELECT jsonb_object_agg(w.key, (
		SELECT coalesce(jsonb_agg(n.name ORDER BY p.ord, n.ord), '[]')
		  FROM jsonb_array_elements_text(w.value || coalesce(steps->w.key->'fallback_for', '[]'))
			WITH ORDINALITY p(name, ord),
		       unnest(ARRAY[p.name, v_fallbacks->>p.name]) WITH ORDINALITY n(name, ord)
		 WHERE n.name <> w.key))
	  INTO waits FROM jsonb_each(waits) w;
	SELECT steps || jsonb_object_agg(s.name, steps->s.name || s.implied) INTO steps
	  FROM jsonb_each_text(v_fallbacks) f(first, fallback), LATERAL (VALUES
		(f.first, '{"optional": true}'),
		(f.fallback, jsonb_strip_nulls(jsonb_build_object('optional', steps->f.first->'optional'))))
		s(name, implied);
END $$;

-- Stores both members.  A repeated order does not move a deadline.
CREATE OR REPLACE FUNCTION payonce.set_fallback(p_task bigint, p_within_s int, p_first text)
RETURNS void LANGUAGE plpgsql
    SET enable_seqscan = off
AS $$
BEGIN
	UPDATE payonce.generation_task t
	   SET fallback_for = p_first, start_within_s = p_within_s,
	       start_by = CASE WHEN t.status IN ('PENDING', 'RUNNING')
		THEN clock_timestamp() + p_within_s * interval '1 second' END
	 WHERE t.id = p_task AND t.start_within_s IS NULL
	   AND (p_within_s IS NOT NULL OR t.fallback_for IS DISTINCT FROM p_first);
END $$;

-- Makes the tasks that wait for the step p_first wait for its fallback too.  They were ordered
-- while that step was restored, and its job had not been repeated.
CREATE OR REPLACE FUNCTION payonce.extend_to_fallback(p_first bigint, p_fallback bigint) RETURNS void
LANGUAGE plpgsql
    SET enable_seqscan = off
AS $$
DECLARE
	v_dep	payonce.task_dep;
BEGIN
	FOR v_dep IN SELECT * FROM payonce.task_dep d WHERE d.parent = p_first ORDER BY d.child LOOP
		UPDATE payonce.generation_task t SET parent_count = t.parent_count + 1
		 WHERE t.id = v_dep.child AND (t.step IS NULL AND t.status = 'WAITING') IS TRUE
		   AND NOT EXISTS (SELECT FROM payonce.task_dep d
			WHERE d.child = v_dep.child AND d.parent = p_fallback);
		CONTINUE WHEN NOT FOUND;
		INSERT INTO payonce.task_dep (child, parent, ord) VALUES (v_dep.child, p_fallback, v_dep.ord);
	END LOOP;
END $$;

-- Why the fallback of the ended step t is not tried; NULL if it is.
CREATE OR REPLACE FUNCTION payonce.fallback_refusal(t payonce.generation_task) RETURNS text
LANGUAGE plpgsql STABLE AS $$
BEGIN
	RETURN CASE
	    WHEN t.id IS NULL THEN 'its job no longer has this step'
	    WHEN t.status <> 'FAILED' THEN format('%s was canceled', payonce.step_label(t))
	    WHEN payonce.rests_on_decision(t)
	    THEN format('a person has decided about %s', payonce.step_label(t))
	    WHEN t.submit_started_at IS NOT NULL AND t.cost_actual IS DISTINCT FROM 0
		OR payonce.has_other_request(t)
	    THEN format('%s may have been billed', payonce.step_label(t))
	    WHEN t.reason IN ('no_media', 'canceled_by_provider')
		OR payonce.failed_cause(t) NOT IN ('failed', 'model', 'refused_key')
	    THEN format('%s was refused or canceled at its provider', payonce.step_label(t))
	    END;
END $$;

-- Why the step t must not be sent; reason is NULL if it may.  'waits' passes, and the other
-- reasons end it.  A step that has passed its deadline has no detail yet.
CREATE OR REPLACE FUNCTION payonce.send_refusal(t payonce.generation_task,
    OUT reason text, OUT detail text)
LANGUAGE plpgsql AS $$
DECLARE
	o	payonce.generation_task := payonce.partner_of(t);
BEGIN
	IF t.fallback_for IS NULL THEN
		-- Only lost commits bring a step back after its fallback has been marked.
		IF o.submit_started_at IS NOT NULL THEN
			reason := 'expired';
			detail := format('its fallback, %s, was sent instead', payonce.step_label(o));
		END IF;
	ELSIF o.id IS NOT NULL AND o.finished_at IS NULL THEN
		reason := 'waits';
	ELSIF o.status = 'SUCCEEDED' THEN
		reason := 'not_needed';
		detail := format('%s has succeeded', payonce.step_label(o));
	ELSIF payonce.fallback_refusal(o) IS NOT NULL THEN
		reason := 'not_tried';
		detail := payonce.fallback_refusal(o);
	END IF;
	IF reason IS NULL AND t.status <> 'WAITING' AND t.start_by <= clock_timestamp() THEN
		reason := 'expired';
	END IF;
END $$;

-- Whether a receipt may still show that the unmarked task t was sent.
CREATE OR REPLACE FUNCTION payonce.awaits_receipts(t payonce.generation_task) RETURNS boolean
LANGUAGE plpgsql AS $$
BEGIN
	RETURN (SELECT payonce.is_history_checked(i) FROM payonce.newest_incarnation n
		JOIN payonce.incarnation i USING (id)) IS NOT TRUE
	    OR EXISTS (SELECT FROM payonce.barrier b WHERE payonce.is_barred(t, b.max_task_id));
END $$;

-- Ends those of these steps that must not be sent, and lets their dependents go on.
CREATE OR REPLACE FUNCTION payonce.end_unsent(p_host text, p_ids bigint[]) RETURNS void
LANGUAGE plpgsql
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
AS $$
DECLARE
	v_id		bigint;
	t		payonce.generation_task;
	v_refusal	record;
BEGIN
	FOR v_id IN SELECT g.id FROM payonce.generation_task g
	    WHERE g.id = ANY (p_ids) AND (num_nonnulls(g.start_within_s, g.fallback_for) > 0
	      AND (g.status IN ('WAITING', 'PENDING') OR g.status = 'RUNNING' AND g.provider IS NOT NULL)
	      AND num_nonnulls(g.submit_started_at, g.cancel_requested_at) = 0) IS TRUE
	    ORDER BY g.id FOR NO KEY UPDATE SKIP LOCKED
	LOOP
		t := payonce.task_without_input(v_id);
		-- An earlier turn of this loop may have ended it.
		CONTINUE WHEN t.finished_at IS NOT NULL;
		v_refusal := payonce.send_refusal(t);
		CONTINUE WHEN coalesce(v_refusal.reason, 'waits') = 'waits';
		IF payonce.awaits_receipts(t) THEN
			-- Its deadline is now, so that each tick looks at it again.
			UPDATE payonce.generation_task g SET start_by = clock_timestamp()
			 WHERE g.id = t.id AND (g.start_by <= clock_timestamp()) IS NOT TRUE;
			CONTINUE;
		END IF;
		IF v_refusal.detail IS NULL THEN
			SELECT c.code, 'it was not sent in time: ' || c.clause
			  INTO t.expiry_cause, v_refusal.detail FROM payonce.unsent_cause(t) c;
		END IF;
		t.status := CASE v_refusal.reason WHEN 'not_needed' THEN 'CANCELED'
		    ELSE 'FAILED' END::payonce.task_status;
		t.reason := v_refusal.reason;
		t.detail := v_refusal.detail;
		-- A worker that has it loses its mark.
		t.lease_token := nextval('payonce.lease_token_seq');
		PERFORM payonce.move_task(t, NULL, NULL, p_host);
		PERFORM payonce.settle_soon(p_host, ARRAY[t.id], false)
		  WHERE EXISTS (SELECT FROM payonce.task_dep d WHERE d.parent = t.id);
	END LOOP;
END $$;

-- Why an edit is refused because it keeps a step and changes its fallback, or NULL.  The keys
-- of the step's dependents would change.  p_rows has the order's rows of add_steps().
CREATE OR REPLACE FUNCTION payonce.fallback_edit_refusal(p_job bigint, p_rows jsonb[],
    p_kept bigint[]) RETURNS text
LANGUAGE plpgsql STABLE
    SET enable_seqscan = off
AS $$
DECLARE
	v_listed	bigint[] := (SELECT j.tasks FROM payonce.job j WHERE j.id = p_job);
	v_is_new	jsonb;		-- first step: whether this order's fallback is new
	v_has_key	jsonb;		-- first step: whether its listed fallback has a key
BEGIN
	SELECT jsonb_object_agg(r #>> '{spec,fallback_for}', r->'is_new') INTO v_is_new
	  FROM unnest(p_rows) r WHERE r->'spec' ? 'fallback_for';
	SELECT jsonb_object_agg(t.fallback_for, t.dedupe_key IS NOT NULL) INTO v_has_key
	  FROM payonce.generation_task t WHERE t.id = ANY (v_listed) AND t.fallback_for IS NOT NULL;
	IF num_nonnulls(v_is_new, v_has_key) = 0 THEN
		RETURN NULL;
	END IF;
	-- A fallback without a key has failed as order_lost, and is made anew.
	RETURN (SELECT format('%s stays, so its fallback cannot be added, changed or removed; give step '
		'%s another "try", which is free while it is unsent', payonce.step_label(t), t.step)
	    FROM payonce.generation_task t
	   WHERE t.id = ANY (p_kept) AND t.id = ANY (v_listed)
	     AND (v_is_new->t.step = 'true' AND v_has_key->t.step IS DISTINCT FROM 'false'
		OR v_is_new->t.step IS NULL AND v_has_key ? t.step)
	   ORDER BY t.id LIMIT 1);
END $$;
