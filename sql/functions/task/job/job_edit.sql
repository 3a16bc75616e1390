-- job_edit.sql - what a new order under a job's key would buy, and what is doubtful or refused.

-- Why no new step can follow this task, and what helps; NULL if one can.  p_step is the step
-- as it is ordered now, since a dry run has not stored its "optional".
CREATE OR REPLACE FUNCTION payonce.step_obstacle(p_task bigint, p_step jsonb) RETURNS text
LANGUAGE plpgsql STABLE AS $$
DECLARE
	t	payonce.generation_task;
	v_try	text := coalesce('the "try" of step ' || (p_step->>'fallback_for'), 'that step''s "try"');
BEGIN
	SELECT * INTO t FROM payonce.generation_task g WHERE g.id = p_task;
	t.is_optional := (p_step->'optional')::boolean;
	IF t.purged_at IS NOT NULL THEN
		RETURN format('%s was purged; change %s', payonce.step_label(t), v_try);
	ELSIF payonce.effective_status(t) = 'CANCELED' AND t.status = 'OUTCOME_UNKNOWN' THEN
		RETURN format('%s is parked, and was canceled; see `payonce show %s`',
		    payonce.step_label(t), t.id);
	ELSIF payonce.effective_status(t) IN ('FAILED', 'CANCELED') THEN
		RETURN format('%s ended as %s; change %s, or run `payonce retry %s`',
		    payonce.step_label(t), t.status, v_try, t.id);
	END IF;
	RETURN NULL;
END $$;

-- Whether these are the steps that the job has, so that ordering them would change nothing.
CREATE OR REPLACE FUNCTION payonce.is_repeated_job(p_job bigint, p_steps json) RETURNS boolean
LANGUAGE plpgsql
    SET enable_seqscan = off
AS $$
DECLARE
	v_ids	bigint[];	-- NULL for a step that is new, or that has other settings
BEGIN
	PERFORM payonce.check_job(jsonb_build_object('steps', p_steps));
	-- "attempts", "optional" and "start_within" are no part of a step's key, but an order sets them.
	v_ids := ARRAY(SELECT (SELECT t.id FROM payonce.generation_task t
		WHERE t.id = s.task_id AND (t.start_within_s IS NOT NULL OR NOT s.spec ? 'start_within')
		  AND coalesce(t.max_attempts, 1) = coalesce((s.spec->'attempts')::smallint, 1)
		  AND coalesce(t.is_optional, false) = coalesce((s.spec->'optional')::boolean, false))
	    FROM payonce.add_steps(p_job, p_steps, 'job ' || p_job, NULL, true) s);
	RETURN EXISTS (SELECT FROM payonce.job j
	    WHERE j.id = p_job AND j.tasks @> v_ids AND j.tasks <@ v_ids);
END $$;

-- Whether the task has failed, and is known to have cost nothing in any attempt.
CREATE OR REPLACE FUNCTION payonce.has_failed_for_free(t payonce.generation_task) RETURNS boolean
LANGUAGE plpgsql STABLE
    SET enable_seqscan = off
AS $$
BEGIN
	IF t.status <> 'FAILED' THEN
		RETURN false;
	END IF;
	RETURN NOT EXISTS (SELECT FROM payonce.attempt_cost a
	    WHERE a.task_id = t.id AND (a.is_billed AND a.spent = 0) IS NOT TRUE);
END $$;

-- Pairs new steps with the tasks that this order does not keep, and that have their definition.
-- has_same_links: the task was bought under another name, and differs at most in signatures;
-- only the first such step is returned.  Otherwise it has the step's name, and other query
-- strings in its links.  p_new has the new steps' rows of add_steps(), and p_kept the kept tasks.
--
-- A job may have a thousand samples of one input, so no digest is computed for each pair.
CREATE OR REPLACE FUNCTION payonce.similar_steps(p_job bigint, p_new jsonb[], p_kept bigint[])
RETURNS TABLE (name text, task_id bigint, has_same_links boolean)
LANGUAGE plpgsql STABLE
    SET enable_seqscan = off SET enable_hashjoin = on SET enable_nestloop = off
AS $$
DECLARE
	v_ordered	bigint[] := p_kept || array_remove(ARRAY(
			    SELECT (n->>'task_id')::bigint FROM unnest(p_new) n), NULL);
BEGIN
	-- A task that was withdrawn or retried has no key.
	RETURN QUERY WITH replaced AS MATERIALIZED (
		SELECT t.id, t.step, t.input, right(t.dedupe_key, 64) AS digest,
		    coalesce(t.unsigned_step, right(t.dedupe_key, 64)) AS digests,
		    CASE WHEN t.status = 'FAILED' THEN (payonce.sent_for(t)).status
			WHEN t.submit_started_at IS NOT NULL THEN t.status
			END NOT IN ('FAILED', 'CANCELED') AS is_bought
		  FROM payonce.generation_task t
		 WHERE t.job_id = p_job AND t.step IS NOT NULL AND t.id <> ALL (v_ordered)
		   AND (t.dedupe_key IS NOT NULL) IS TRUE),
	added AS MATERIALIZED (
		SELECT n.place, n.v->>'step_name' AS step, n.v->'spec' AS spec,
		    n.v->'parent_digests' AS parents, n.v->>'digests' AS digests,
		    coalesce(n.v #> '{spec,input}', '{}') AS input
		  FROM unnest(p_new) WITH ORDINALITY n(v, place)),
	-- The new steps, grouped by all but the spelling of their input.
	definition AS MATERIALIZED (
		SELECT payonce.comparable_input(a.input) AS comparable, a.parents,
		    jsonb_set(a.spec, '{input}', '{}', create_if_missing => false)::text AS spec,
		    array_agg(a.place) AS places
		  FROM added a GROUP BY 1, 2, 3),
	-- The digests that they would have in each spelling that was bought.
	respelled AS MATERIALIZED (
		SELECT d.places, payonce.step_digest(jsonb_set(d.spec::jsonb, '{input}',
		    s.input::jsonb, create_if_missing => false), d.parents) AS digest
		  FROM (SELECT DISTINCT r.input::text FROM replaced r WHERE r.is_bought) s
		  JOIN definition d ON d.comparable = payonce.comparable_input(s.input::jsonb)),
	twin AS (
		-- The digests also find a task whose input is purged or lost.
		SELECT a.place, r.id, r.step
		  FROM added a JOIN replaced r
		    ON payonce.digest_at(a.digests, 2) = payonce.digest_at(r.digests, 2)
		 WHERE r.is_bought AND payonce.is_same_unsigned(a.digests, r.digests)
		UNION ALL
		SELECT a.place, r.id, r.step
		  FROM added a JOIN replaced r
		    ON payonce.digest_at(a.digests, 1) = payonce.digest_at(r.digests, 1)
		 WHERE r.is_bought AND payonce.is_same_unsigned(a.digests, r.digests)
		UNION ALL
		-- The input also finds one that spells a number differently.
		SELECT unnest(s.places), r.id, r.step FROM respelled s JOIN replaced r USING (digest)
		 WHERE r.is_bought)
	SELECT p_new[min(w.place)]->>'step_name', w.id, true
	  FROM twin w JOIN added a USING (place) WHERE a.step <> w.step GROUP BY w.id
	UNION ALL
	SELECT a.step, r.id, false FROM added a JOIN replaced r USING (step)
	 WHERE CASE WHEN payonce.digest_at(a.digests, 3) = payonce.digest_at(r.digests, 3)
		-- What level 2 strips as well is a known signature, or the words after it.
		THEN payonce.digest_at(a.digests, 2) <> payonce.digest_at(r.digests, 2)
		    AND NOT payonce.is_same_unsigned(a.digests, r.digests)
		-- The link may be inside a text, or the task may have no digest of level 3.
		WHEN r.digest = payonce.step_digest(
		    jsonb_set(a.spec, '{input}', r.input, create_if_missing => false), a.parents)
		THEN payonce.without_queries(a.input) = payonce.without_queries(r.input)
		    AND NOT payonce.is_same_input(payonce.unsigned(a.input, 2),
			payonce.unsigned(r.input, 2)) END;
END $$;

-- Why these new steps are refused, or NULL.  A link that an unknown store has signed anew, or
-- a name that depends on a position, would otherwise buy the same work again unnoticed.
-- p_runnable has the new steps that can run, by name.
CREATE OR REPLACE FUNCTION payonce.edit_refusal(p_job bigint, p_new jsonb[], p_kept bigint[],
    p_runnable jsonb) RETURNS text
LANGUAGE plpgsql STABLE
    SET enable_seqscan = off
AS $$
DECLARE
	v_names	text[] := ARRAY(SELECT n->>'step_name' FROM unnest(p_new) n);
	s	record;
	t	payonce.generation_task;
BEGIN
	-- Parents come first, since they are the cause.
	FOR s IN SELECT * FROM payonce.similar_steps(p_job, p_new, p_kept) p
	    ORDER BY array_position(v_names, p.name), p.task_id DESC
	LOOP
		t := payonce.task_without_input(s.task_id);
		IF s.has_same_links THEN
			-- The new step is a further sample if the order keeps another try of that step,
			-- or keeps its twin and an earlier edit has replaced that step.
			CONTINUE WHEN EXISTS (SELECT FROM payonce.generation_task k, payonce.generation_task o
			    WHERE k.id = ANY (p_kept) AND o.id = t.id
			      AND (k.step = o.step OR payonce.is_replaced_step(o.id))
			      AND k.kind = o.kind AND k.model IS NOT DISTINCT FROM o.model
			      AND payonce.is_same_input(k.input, o.input));
			RETURN format('step %s would buy the work of %s again under another name; keep the '
			    'name %s to keep that result, or give step %s another "try" to buy it again',
			    s.name, payonce.step_label(t), t.step, s.name);
		END IF;
		CONTINUE WHEN payonce.is_unstarted(t);
		CONTINUE WHEN payonce.is_replaced_step(t.id);
		CONTINUE WHEN payonce.has_failed_for_free(t)
		    AND payonce.has_failed_for_free(payonce.sent_for(t));
		-- It never started, and this edit replaces the step that stopped it.
		CONTINUE WHEN t.reason = 'parent_failed' AND p_runnable ? s.name;
		RETURN format('step %s differs from the %s that it replaces only in the query string of '
		    'a link; send the former link to keep that task, or give step %s another "try" to '
		    'order it again', s.name, payonce.step_label(t), s.name);
	END LOOP;
	RETURN NULL;
END $$;

-- p_rows has an order's rows of add_steps(), from a dry run or a real one.  new_steps has the
-- steps that this order adds and that can run.  Nothing is changed.
CREATE OR REPLACE FUNCTION payonce.review_edit(p_job bigint, p_rows jsonb[],
    OUT new_steps jsonb, OUT warnings text[], OUT refusal text)
LANGUAGE plpgsql AS $$
DECLARE
	v_row		jsonb;
	s		record;
	v_obstacles	jsonb := '{}'::jsonb;	-- step: why nothing can follow it
	v_obstacle	text;
	v_kept		bigint[] := '{}'::bigint[];
	v_new		jsonb[];
	v_runnable	jsonb[];
BEGIN
	warnings := '{}';
	FOREACH v_row IN ARRAY p_rows LOOP
		SELECT * INTO s FROM jsonb_to_record(v_row)
		    r(task_id bigint, is_new boolean, step_name text, parents jsonb);
		SELECT min(v_obstacles->>p.name) INTO v_obstacle
		  FROM jsonb_array_elements_text(s.parents) p(name);
		IF NOT s.is_new THEN
			v_kept := v_kept || s.task_id;
			CONTINUE WHEN payonce.step_obstacle(s.task_id, v_row->'spec') IS NULL;
			-- The advice names the first cause.
			v_obstacle := coalesce(v_obstacle, payonce.step_obstacle(s.task_id, v_row->'spec'));
		ELSIF v_obstacle IS NULL THEN
			v_new := v_new || v_row;
			v_runnable := v_runnable || v_row;
			CONTINUE;
		ELSE
			v_new := v_new || v_row;
			warnings := warnings || format('step %s can never run, because %s',
			    s.step_name, v_obstacle);
		END IF;
		v_obstacles := v_obstacles || jsonb_build_object(s.step_name, v_obstacle);
	END LOOP;
	SELECT jsonb_object_agg(n->>'step_name', n->'spec') INTO new_steps FROM unnest(v_runnable) n;
	refusal := payonce.fallback_edit_refusal(p_job, p_rows, v_kept);
	IF refusal IS NULL AND v_new IS NOT NULL THEN
		refusal := payonce.edit_refusal(p_job, v_new, v_kept, new_steps);
	END IF;
END $$;

-- The steps that enqueue_job() would buy under this key, or NULL, and the warnings or the
-- refusal that it would give.
CREATE OR REPLACE FUNCTION payonce.steps_to_buy(p_job jsonb, p_key text, OUT steps jsonb,
    OUT warnings text[])
LANGUAGE plpgsql AS $$
DECLARE
	v_job		bigint;
	v_rows		jsonb[];
	v_refusal	text;
BEGIN
	PERFORM payonce.check_job(p_job);
	steps := p_job->'steps';
	warnings := '{}';
	SELECT j.id INTO v_job FROM payonce.job j WHERE j.dedupe_key = p_key;
	IF FOUND THEN
		v_rows := ARRAY(SELECT to_jsonb(s)
		    FROM payonce.add_steps(v_job, steps::json, 'job ' || v_job, NULL, true) s);
		SELECT e.* INTO steps, warnings, v_refusal FROM payonce.review_edit(v_job, v_rows) e;
	END IF;
	IF v_refusal IS NOT NULL THEN
		warnings := ('this order would be refused: ' || v_refusal) || warnings;
	END IF;
END $$;

-- The price of those steps.
CREATE OR REPLACE FUNCTION payonce.estimate_job(job jsonb, dedupe_key text, OUT cost numeric,
    OUT currency text, OUT based_on text, OUT warnings text[])
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
DECLARE
	v_steps	jsonb;
BEGIN
	SELECT b.* INTO v_steps, warnings FROM payonce.steps_to_buy(job, dedupe_key) b;
	SELECT * INTO cost, currency, based_on FROM payonce.total_price(payonce.step_prices(v_steps));
END $$;
