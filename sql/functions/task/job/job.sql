-- job.sql - creates and updates jobs.
--
-- A step is an ordinary task with a name.  job_check.sql validates it, and
-- reference.sql resolves what its input takes from other steps.

-- The end of a step's dedupe key.  Released keys must match, so it never changes.
CREATE OR REPLACE FUNCTION payonce.step_digest(p_step jsonb, p_parents jsonb) RETURNS text
LANGUAGE plpgsql STABLE AS $$
BEGIN
	RETURN encode(sha256(convert_to(payonce.unnamed(jsonb_build_array(
	    p_step - ARRAY['priority', 'after', 'attempts', 'optional', 'start_within'],
	    p_parents)::text), 'UTF8')), 'hex');
END $$;

-- Whether the task t has this definition and these parents, with inputs compared by value.
CREATE OR REPLACE FUNCTION payonce.is_same_step(t payonce.generation_task, p_step jsonb,
    p_parents jsonb) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
DECLARE
	v_as_stored	jsonb := jsonb_set(p_step, '{input}', t.input, create_if_missing => false);
BEGIN
	RETURN right(t.dedupe_key, 64) = payonce.step_digest(v_as_stored, p_parents)
	    AND payonce.is_same_input(t.input, coalesce(p_step->'input', '{}'));
END $$;

-- Whether the task has failed, perhaps because of its input.  That is not so if its fallback ran.
CREATE OR REPLACE FUNCTION payonce.may_have_bad_input(t payonce.generation_task) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
BEGIN
	IF t.status = 'FAILED' AND t.start_within_s IS NOT NULL AND t.fallback_for IS NULL THEN
		RETURN (payonce.partner_of(t)).submit_started_at IS NULL;
	END IF;
	RETURN t.status = 'FAILED';
END $$;

-- Whether this order spells the input of a failed step differently.  A provider may have
-- refused 7.0 where it takes 7, and would then also refuse the steps that it has not seen.
CREATE OR REPLACE FUNCTION payonce.corrects_spelling(p_job bigint, p_steps jsonb) RETURNS boolean
LANGUAGE plpgsql STABLE
    SET enable_seqscan = off
AS $$
DECLARE
	v_listed	bigint[] := (SELECT j.tasks FROM payonce.job j WHERE j.id = p_job);
BEGIN
	RETURN EXISTS (SELECT FROM payonce.generation_task t
	    WHERE t.id = ANY (v_listed) AND (t.status = 'FAILED') IS TRUE
	      AND t.input = p_steps->t.step->'input'
	      AND t.input::text <> (p_steps->t.step->'input')::text
	      AND payonce.may_have_bad_input(t));
END $$;

-- Whether the task t stays if its input is only spelled differently.
CREATE OR REPLACE FUNCTION payonce.survives_respelling(t payonce.generation_task,
    p_is_correction boolean) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
DECLARE
	v_is_unsent	boolean := t.status IN ('WAITING', 'PENDING', 'CANCELED')
			    AND t.submit_started_at IS NULL;
BEGIN
	IF payonce.may_have_bad_input(t) OR (p_is_correction AND v_is_unsent) THEN
		-- A new signature corrects nothing.
		RETURN EXISTS (SELECT FROM payonce.signed_urls(t.input));
	END IF;
	RETURN true;
END $$;

-- The digests that a step would have if its job were stripped at each level of
-- signed_url.sql.  p_digests has those of the earlier steps.  Unlike the input, they outlast a
-- purge, and receipts have them.
CREATE OR REPLACE FUNCTION payonce.unsigned_step(p_step jsonb, p_parent_names jsonb,
    p_digests jsonb) RETURNS text
LANGUAGE plpgsql STABLE AS $$
DECLARE
	v_has_query	boolean := strpos(p_step::text, '?') > 0;
	v_stripped	jsonb := p_step;
	v_parents	jsonb;
	v_digests	text;
BEGIN
	FOR v_level IN 1 .. 4 LOOP
		-- A parent of a release before 0.16 may lack the last level, and then so does this step.
		EXIT WHEN v_level = 4 AND EXISTS (SELECT FROM jsonb_array_elements_text(p_parent_names) p
		    WHERE length(p_digests->>p) > 64 AND NOT payonce.has_all_words(p_digests->>p));
		SELECT jsonb_agg(payonce.digest_at(p_digests->>p.name, v_level) ORDER BY p.ord)
		  INTO v_parents
		  FROM jsonb_array_elements_text(p_parent_names) WITH ORDINALITY AS p(name, ord);
		IF v_has_query THEN
			v_stripped := payonce.unsigned(p_step, v_level);
		END IF;
		v_digests := concat_ws(' ', v_digests, payonce.step_digest(v_stripped, v_parents));
	END LOOP;
	RETURN v_digests;
END $$;

-- The job's tasks that these steps edit, although their digests do not show that, and the
-- tasks that depend on them.
CREATE OR REPLACE FUNCTION payonce.reworded_tasks(p_job bigint, p_steps jsonb) RETURNS bigint[]
LANGUAGE plpgsql STABLE
    SET enable_seqscan = off
AS $$
BEGIN
	RETURN ARRAY(WITH RECURSIVE edited AS (
		SELECT t.id FROM payonce.generation_task t
		 WHERE t.job_id = p_job AND CASE WHEN NOT payonce.has_all_words(t.unsigned_step)
			AND t.input <> p_steps->t.step->'input'
		    THEN payonce.is_reworded(t, p_steps->t.step->'input') END
		UNION
		SELECT d.child FROM edited e JOIN payonce.task_dep d ON d.parent = e.id)
	    SELECT e.id FROM edited e);
END $$;

-- The digest under which a step is stored.  If one of the earlier tasks of that name has
-- the same input in another spelling, or with other signatures, the step keeps its digest.
CREATE OR REPLACE FUNCTION payonce.stored_digest(p_step jsonb, p_parents jsonb,
    p_unsigned text, p_earlier bigint[], p_is_correction boolean) RETURNS text
LANGUAGE plpgsql STABLE
    SET enable_seqscan = off
AS $$
DECLARE
	v_exact		text := payonce.step_digest(p_step, p_parents);
	v_earlier	text;
BEGIN
	IF p_earlier IS NULL THEN
		RETURN v_exact;
	END IF;
	SELECT d.digest INTO v_earlier
	  FROM payonce.generation_task t, right(t.dedupe_key, 64) d(digest)
	 WHERE t.id = ANY (p_earlier) AND (d.digest = v_exact
	    OR payonce.is_same_unsigned(coalesce(t.unsigned_step, d.digest), p_unsigned)
	    OR payonce.is_same_step(t, p_step, p_parents)
		AND payonce.survives_respelling(t, p_is_correction))
	 ORDER BY d.digest <> v_exact NULLS LAST, t.id DESC LIMIT 1;
	RETURN coalesce(v_earlier, v_exact);
END $$;

-- add_task() for a step, whose name is added to an error.
CREATE OR REPLACE FUNCTION payonce.add_step(p_job bigint, p_name text, p_step jsonb,
    p_written json, p_key text, p_parents bigint[], p_customer text) RETURNS bigint
LANGUAGE plpgsql AS $$
DECLARE
	v_model		text;
	v_state		text;
	v_message	text;
	v_hint		text;
BEGIN
	v_model := payonce.order_model(p_step->>'kind', p_step->>'model', p_step->'input', p_key);
	RETURN payonce.add_task(p_step->>'kind', coalesce(p_step->'input', '{}'),
	    model => v_model, dedupe_key => p_key,
	    priority => coalesce((p_step->>'priority')::int, 100),
	    job_id => p_job, after => p_parents, customer => p_customer,
	    run_at => NULL, step => p_name, input_json => p_written);
EXCEPTION WHEN invalid_parameter_value OR program_limit_exceeded THEN
	GET STACKED DIAGNOSTICS v_state = RETURNED_SQLSTATE, v_message = MESSAGE_TEXT,
	    v_hint = PG_EXCEPTION_HINT;
	RAISE EXCEPTION 'payonce: step %: %', p_name, replace(v_message, 'payonce: ', '')
	    USING ERRCODE = v_state, HINT = coalesce(nullif(v_hint, ''), 'nothing was enqueued');
END $$;

-- Finds or creates the task of each step, parents first.  p_prefix begins their
-- dedupe keys.  A dry run creates none.  digests are those of unsigned_step().
CREATE OR REPLACE FUNCTION payonce.add_steps(p_job bigint, p_steps json,
    p_prefix text, p_customer text, p_is_dry boolean)
RETURNS TABLE (task_id bigint, is_new boolean, spec jsonb, step_name text, parents jsonb,
    parent_digests jsonb, digests text)
LANGUAGE plpgsql AS $$
DECLARE
	v_steps			jsonb := p_steps;
	v_waits			jsonb := payonce.check_steps(p_steps);
	v_written		jsonb;			-- step: the text of its input
	v_earlier		jsonb;			-- step: its tasks of earlier orders
	v_ids			jsonb := '{}'::jsonb;	-- step: its task
	v_digests		jsonb := '{}'::jsonb;	-- step: its digest
	v_unsigned_steps	jsonb := '{}'::jsonb;	-- step: its unsigned_step()
	v_reworded		bigint[] := '{}'::bigint[];
	v_is_correction		boolean := false;
	v_is_signed		boolean := false;
	v_found			record;
	v_unsigned		text;
	v_parent_ids		bigint[];
	v_digest		text;
	v_key			text;
BEGIN
	SELECT p.steps, p.waits INTO v_steps, v_waits FROM payonce.pair_steps(v_steps, v_waits) p;
	SELECT jsonb_object_agg(s.key, (s.value->'input')::text) INTO v_written
	  FROM json_each(p_steps) s;
	-- The rows of a batch have their own rules for matching.
	IF p_prefix LIKE 'job %' THEN
		v_is_correction := payonce.corrects_spelling(p_job, v_steps);
		-- An earlier order may have signed a link that this one has without a signature.
		v_is_signed := EXISTS (SELECT FROM payonce.signed_urls(v_steps, 3)) OR EXISTS (
		    SELECT FROM payonce.generation_task t
		     WHERE t.job_id = p_job AND t.unsigned_step IS NOT NULL);
		IF v_is_signed THEN
			v_reworded := payonce.reworded_tasks(p_job, v_steps);
		END IF;
		SELECT jsonb_object_agg(e.step, e.ids::text) INTO v_earlier
		  FROM (SELECT t.step, array_agg(t.id) AS ids FROM payonce.generation_task t
			 WHERE t.job_id = p_job AND t.step IS NOT NULL AND t.id <> ALL (v_reworded)
			 GROUP BY t.step) e;
	END IF;
	-- A step that is replaced as unsent must not be claimed before it is withdrawn.
	IF v_is_correction AND NOT p_is_dry THEN
		PERFORM FROM payonce.generation_task t WHERE t.job_id = p_job AND t.finished_at IS NULL
		  ORDER BY t.id FOR NO KEY UPDATE;
	END IF;
	FOREACH step_name IN ARRAY payonce.sort_steps(v_waits) LOOP
		spec := v_steps->step_name;
		parents := v_waits->step_name;
		SELECT jsonb_agg(v_digests->p.name ORDER BY p.ord),
		    coalesce(array_agg((v_ids->>p.name)::bigint ORDER BY p.ord), '{}')
		  INTO parent_digests, v_parent_ids
		  FROM jsonb_array_elements_text(parents) WITH ORDINALITY AS p(name, ord);
		v_unsigned := NULL;
		IF v_is_signed THEN
			v_unsigned := payonce.unsigned_step(spec, parents, v_unsigned_steps);
		END IF;
		v_digest := payonce.stored_digest(spec, parent_digests, v_unsigned,
		    (v_earlier->>step_name)::bigint[], v_is_correction);
		v_key := p_prefix || format('/%s/%s', step_name, v_digest);
		SELECT t.id, t.unsigned_step, t.purged_at IS NULL AND payonce.lacks_input(t.id)
		    AS is_restored, t.max_attempts, t.is_optional
		  INTO v_found FROM payonce.generation_task t WHERE t.dedupe_key = v_key;
		task_id := v_found.id;
		is_new := task_id IS NULL;
		-- Children build on what is stored, which may have another spelling.
		IF NOT is_new THEN
			v_unsigned := coalesce(v_found.unsigned_step, v_digest);
		END IF;
		IF NOT is_new AND NOT p_is_dry THEN
			PERFORM payonce.take_signatures(task_id, spec->'input');
		END IF;
		IF (is_new OR v_found.is_restored) AND NOT p_is_dry THEN
			task_id := payonce.add_step(p_job, step_name, spec, (v_written->>step_name)::json,
			    v_key, v_parent_ids, p_customer);
		END IF;
		IF is_new AND v_unsigned <> concat_ws(' ', v_digest, v_digest, v_digest, v_digest)
		    AND NOT p_is_dry THEN
			UPDATE payonce.generation_task t SET unsigned_step = v_unsigned WHERE t.id = task_id;
		END IF;
		-- The latest order sets these, also on a task that it keeps.
		IF NOT p_is_dry AND (v_found.max_attempts, v_found.is_optional)
		    IS DISTINCT FROM ((spec->'attempts')::smallint, (spec->'optional')::boolean) THEN
			UPDATE payonce.generation_task t
			   SET max_attempts = (spec->'attempts')::smallint,
			       is_optional = (spec->'optional')::boolean
			 WHERE t.id = task_id;
		END IF;
		IF NOT p_is_dry AND spec ?| '{start_within,fallback_for}' THEN
			PERFORM payonce.set_fallback(task_id, (spec->'start_within')::int, spec->>'fallback_for');
		END IF;
		IF NOT p_is_dry AND spec ? 'fallback_for' AND (is_new OR v_found.is_restored) THEN
			PERFORM payonce.extend_to_fallback((v_ids->>(spec->>'fallback_for'))::bigint, task_id);
		END IF;
		v_digests := v_digests || jsonb_build_object(step_name, v_digest);
		IF v_is_signed THEN
			v_unsigned_steps := v_unsigned_steps || jsonb_build_object(step_name, v_unsigned);
		END IF;
		v_ids := v_ids || jsonb_build_object(step_name, task_id);
		digests := coalesce(v_unsigned, v_digest);
		RETURN NEXT;
	END LOOP;
END $$;

CREATE OR REPLACE FUNCTION payonce.lock_job(p_key text) RETURNS bigint
LANGUAGE plpgsql
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
AS $$
DECLARE
	v_job	bigint;
BEGIN
	IF btrim(p_key) = ''
	    OR octet_length(p_key) > 1024 THEN
		RAISE EXCEPTION 'payonce: dedupe_key must have 1 to 1024 bytes'
		    USING ERRCODE = 'invalid_parameter_value',
		    HINT = 'leave it out, or NULL, for a job without one';
	END IF;
	-- Who calls with the same key waits here until the first has committed.
	SELECT j.id INTO v_job FROM payonce.job j
	 WHERE j.dedupe_key = p_key FOR NO KEY UPDATE;
	IF v_job IS NULL THEN
		PERFORM payonce.check_numbers();
		INSERT INTO payonce.job AS j (dedupe_key)
		VALUES (p_key)
		ON CONFLICT (dedupe_key) DO UPDATE SET dedupe_key = j.dedupe_key
		RETURNING id INTO v_job;
	END IF;
	RETURN v_job;
END $$;

-- The customer of an order for this job: the one that it names, or else the job's.
CREATE OR REPLACE FUNCTION payonce.job_customer(p_job bigint, p_named text) RETURNS text
LANGUAGE plpgsql STABLE
    SET enable_seqscan = off
AS $$
DECLARE
	v_named		text := nullif(btrim(p_named), '');
	-- IS TRUE keeps the planner from an index of all customers' tasks.
	v_customers	text[] := ARRAY(SELECT t.customer FROM payonce.generation_task t
			    WHERE t.job_id = p_job AND (t.step IS NOT NULL AND t.customer <> '') IS TRUE
			    GROUP BY t.customer ORDER BY max(t.id) DESC);
BEGIN
	IF v_customers <> '{}' AND v_named <> ALL (v_customers) THEN
		RAISE EXCEPTION 'payonce: dedupe_key % belongs to job %, which is another customer''s',
		    (SELECT quote_literal(j.dedupe_key) FROM payonce.job j WHERE j.id = p_job), p_job
		    USING ERRCODE = 'unique_violation',
		    HINT = 'nothing was enqueued; use a key that a restore of the '
			'database cannot repeat, such as a UUID';
	END IF;
	RETURN coalesce(v_named, v_customers[1]);
END $$;

-- Cancels replaced tasks that have not started.  They give up their keys, in
-- case the change is reverted.  A row at the vendor is withdrawn if it comes back
-- (requeue_rows()).  A tick may hold a task's lock for a moment.  If that task were
-- skipped it would be bought, so this waits.
CREATE OR REPLACE FUNCTION payonce.withdraw(p_ids bigint[]) RETURNS void
LANGUAGE plpgsql
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
AS $$
DECLARE
	v_id	bigint;
BEGIN
	FOREACH v_id IN ARRAY ARRAY(
		SELECT t.id FROM payonce.generation_task t
		 WHERE t.id = ANY (p_ids) AND payonce.is_unstarted(t)
		 ORDER BY t.id FOR NO KEY UPDATE)
	LOOP
		UPDATE payonce.generation_task t SET dedupe_key = NULL
		 WHERE t.id = v_id;
		PERFORM payonce.cancel(v_id);
	END LOOP;
END $$;

-- enqueue_job() enqueues all steps of a job, or none, and returns the job's id:
--   {"steps": {"still": {"kind": "image", "input": {"prompt": "a red fox"}},
--              "clip":  {"kind": "clip", "input": {"prompt": "it runs",
--                        "image_url": {"from": "still", "as": "url"}}},
--              "film":  {"kind": "render", "after": ["clip"]}}}
-- A reference takes of another step's result
--   "as": "url"    the provider's address of a file, or else the file; "index" counts from 0
--   "as": "file"   the file itself: a data: URI, or for a local program a path
--   "as": "base64" its bytes alone
--   "as": "upload" the address or id that it gets at the provider beforehand
--   "as": "answer" a model's text, or the part of its JSON at the pointer "at"
--   "as": "text"   what is at the JSON pointer "at" (/output), as a string
--   "as": "value"  the same as it is
-- With the dedupe_key of an earlier job this one takes its place: each step
-- that is the same, and whose parents are, is the task that it was, whatever
-- became of that.  Others are new tasks, and what they replace is canceled
-- where it was not begun.  "try" has no meaning but that another number makes
-- another step, which buys it again.  job_edit.sql refuses the new steps that
-- look like a mistake.  attempts.sql has "attempts", parents.sql "optional", and fallback.sql
-- "start_within" and "fallback_for".
-- Errors are those of enqueue(), with the name of the step.
CREATE OR REPLACE FUNCTION payonce.enqueue_job(job jsonb, dedupe_key text DEFAULT NULL,
    customer text DEFAULT NULL) RETURNS bigint
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	RETURN payonce.enqueue_job_json(job::json, dedupe_key, customer);
END $$;

-- The same, keeping the member order of each input.
CREATE OR REPLACE FUNCTION payonce.enqueue_job_json(job json,
    dedupe_key text DEFAULT NULL, customer text DEFAULT NULL) RETURNS bigint
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
    SET enable_hashjoin = off SET enable_mergejoin = off
AS $$
DECLARE
	v_job	bigint;
	v_ids	bigint[];
	v_is_edit boolean;
	v_was_lost boolean;
	v_rows	jsonb[];
	v_warnings text[];
	v_warning text;
	v_refusal text;
BEGIN
	PERFORM payonce.check_job(job::jsonb);
	v_job := payonce.lock_job(dedupe_key);
	customer := payonce.job_customer(v_job, customer);
	v_is_edit := EXISTS (SELECT FROM payonce.job j WHERE j.id = v_job AND j.tasks <> '{}');
	v_was_lost := payonce.has_lost_steps(v_job);
	SELECT array_agg(s.task_id ORDER BY s.task_id),
	    array_agg(to_jsonb(s) ORDER BY s.ordinality) FILTER (WHERE v_is_edit OR v_was_lost)
	  INTO v_ids, v_rows
	  FROM payonce.add_steps(v_job, job->'steps', CASE WHEN dedupe_key IS NOT NULL
		THEN 'job ' || v_job END, customer, false) WITH ORDINALITY s;
	-- Until this commits, a standing decision would still see these steps as wanted, and a
	-- host could start one that review_edit() has found unstarted.
	PERFORM FROM payonce.generation_task t
	  WHERE t.id = ANY (ARRAY(SELECT unnest(j.tasks) FROM payonce.job j WHERE j.id = v_job
		EXCEPT SELECT unnest(v_ids)))
	    AND t.finished_at IS NULL ORDER BY t.id FOR NO KEY UPDATE;
	IF v_is_edit OR v_was_lost THEN
		SELECT e.warnings, e.refusal INTO v_warnings, v_refusal
		  FROM payonce.review_edit(v_job, v_rows) e;
	END IF;
	IF v_refusal IS NOT NULL THEN
		RAISE EXCEPTION 'payonce: %', v_refusal USING ERRCODE = 'unique_violation',
		    CONSTRAINT = 'repeated_step', HINT = 'nothing was enqueued';
	END IF;
	-- An order that brings a lost list back counts as an edit, so that job.ended follows.
	UPDATE payonce.job j SET tasks = v_ids, warnings = v_warnings, ordered_at = clock_timestamp(),
	       edited_at = CASE WHEN v_was_lost THEN clock_timestamp()
		WHEN j.tasks = '{}' OR (j.tasks @> v_ids AND j.tasks <@ v_ids)
		THEN j.edited_at ELSE clock_timestamp() END
	 WHERE j.id = v_job;
	PERFORM payonce.withdraw(ARRAY(SELECT t.id FROM payonce.generation_task t
	    WHERE t.job_id = v_job AND t.step IS NOT NULL
	      AND t.id <> ALL (v_ids)));
	PERFORM payonce.end_unsent(NULL, v_ids) WHERE v_is_edit OR v_was_lost;
	FOREACH v_warning IN ARRAY coalesce(v_warnings, '{}') LOOP
		RAISE WARNING 'payonce: %', v_warning;
	END LOOP;
	RETURN v_job;
END $$;
