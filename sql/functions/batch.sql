-- batch.sql - a job whose tasks come from the rows of a file.
--
-- One transaction calls batch_begin(), batch_add() for each chunk of rows, and
-- batch_end().  A row's dedupe key is a digest of its identity and content, so
-- its position in the file does not matter.

-- The tasks that a job consists of now, without replaced and retried ones.
CREATE OR REPLACE VIEW payonce.job_task AS
SELECT t.job_id, t.id AS task_id, t.status,
    nullif(concat_ws('/', b.name, t.step), '') AS name, b.line, b.fault,
    b.detail
  FROM payonce.generation_task t
  LEFT JOIN payonce.batch_task b ON b.task_id = t.id
 WHERE t.job_id IS NOT NULL AND t.retried_as IS NULL AND CASE
	WHEN b.task_id IS NOT NULL THEN b.line IS NOT NULL
	WHEN t.step IS NOT NULL THEN (SELECT t.id = ANY (j.tasks)
	    FROM payonce.job j WHERE j.id = t.job_id)
	-- an application's own job number may equal a batch's
	ELSE (SELECT min(o.line) FROM payonce.batch_task o
	    WHERE o.job_id = t.job_id) IS NULL END;

-- Summed over a row's tasks.  A key stands for the row's content, and a retry
-- takes it over.
CREATE OR REPLACE FUNCTION payonce.row_digest(p_name text, p_key text)
RETURNS bigint LANGUAGE sql STABLE
RETURN pg_catalog.hashtextextended(pg_catalog.concat(p_name, '/', p_key), 0) >> 24;

CREATE OR REPLACE FUNCTION payonce.batch_begin(p_key text) RETURNS bigint
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
DECLARE
	v_job	bigint;
BEGIN
	PERFORM payonce.check_numbers();
	-- Skip numbers that applications have given to enqueue().
	WHILE NOT EXISTS (SELECT FROM payonce.job j WHERE j.dedupe_key = p_key)
	LOOP
		v_job := nextval('payonce.job_id_seq');
		INSERT INTO payonce.job (id, dedupe_key) OVERRIDING SYSTEM VALUE
		SELECT v_job, p_key WHERE NOT EXISTS (SELECT
		    FROM payonce.generation_task t WHERE t.job_id = v_job)
		ON CONFLICT DO NOTHING;
	END LOOP;
	v_job := payonce.lock_job(p_key);
	UPDATE payonce.batch_task b SET line = NULL
	 WHERE b.job_id = v_job AND b.line IS NOT NULL;
	RETURN v_job;
END $$;

-- What the rows' answers must be.
CREATE OR REPLACE FUNCTION payonce.batch_expect(p_job bigint,
    p_has_prompt boolean, p_schema json) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	UPDATE payonce.job j SET has_prompt = p_has_prompt, answer_schema = p_schema
	 WHERE j.id = p_job;
END $$;

-- Whether --redo buys these tasks of a row again: all have ended, and the last
-- run did not name the row.  A task that was restored from its receipt is in no
-- batch yet, and may be such a purchase itself.
CREATE OR REPLACE FUNCTION payonce.batch_may_redo(p_ids bigint[]) RETURNS boolean
LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off
AS $$
BEGIN
	RETURN cardinality(p_ids) = (SELECT count(*)
	    FROM payonce.generation_task t
	    JOIN payonce.batch_task b ON b.task_id = t.id
	   WHERE t.id = ANY (p_ids) AND t.finished_at IS NOT NULL
	     AND b.is_redo IS NOT TRUE AND NOT payonce.lacks_input(t.id));
END $$;

-- Whether a task has another input than its row has now.  Their keys are equal,
-- so they differ in how the request is built, or the task was purged.
CREATE OR REPLACE FUNCTION payonce.batch_is_outdated(t payonce.generation_task,
    p_input jsonb) RETURNS boolean
LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	RETURN t.input <> p_input AND NOT payonce.lacks_input(t.id)
	    AND payonce.unnamed(t.input::text) <> payonce.unnamed(p_input::text);
END $$;

-- Whether --retry buys a row again here.  retry_tasks() copies the other failed
-- rows as they are.  p_is_text: the batch has a prompt.
CREATE OR REPLACE FUNCTION payonce.batch_may_retry(p_ids bigint[], p_input jsonb,
    p_is_text boolean) RETURNS boolean
LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off
AS $$
BEGIN
	RETURN EXISTS (SELECT FROM payonce.generation_task t
	    LEFT JOIN payonce.batch_task b ON b.task_id = t.id
	   WHERE t.id = ANY (p_ids) AND CASE
		WHEN t.status IN ('FAILED', 'CANCELED')
		THEN payonce.batch_is_outdated(t, p_input)
		ELSE p_is_text AND b.fault IS NOT NULL END);
END $$;

-- Replaces a row's tasks, parents first, and returns the new ones.  They get the
-- row's present input or steps.
CREATE OR REPLACE FUNCTION payonce.batch_redo(p_ids bigint[], p_actor text,
    p_input json, p_steps json)
RETURNS bigint[] LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off
AS $$
DECLARE
	t	payonce.generation_task;
BEGIN
	FOR i IN 1 .. cardinality(p_ids) LOOP
		SELECT * INTO t FROM payonce.generation_task g
		 WHERE g.id = p_ids[i] FOR UPDATE;
		t.input_json := coalesce(p_input, p_steps->t.step->'input', '{}');
		t.input := t.input_json;
		IF (payonce.retry_model(t)).refusal IS NOT NULL THEN
			RAISE data_exception
			    USING MESSAGE = (payonce.retry_model(t)).refusal;
		END IF;
		p_ids[i] := payonce.add_retry(t, ARRAY(
		    SELECT payonce.latest_retry(d.parent) FROM payonce.task_dep d
		     WHERE d.child = t.id ORDER BY d.ord), p_actor, 'batch --redo');
	END LOOP;
	RETURN p_ids;
END $$;

-- p_rows is an array of {line, name, identity} with "input" or "steps".  "redo"
-- names who orders the row again, "retry_failed" who does if it has failed, and
-- "retry" who also does if its answer is unusable.
-- With "skip", a row is kept only if it has started.  Returns the tasks that are
-- new, or in a dry run would be.
CREATE OR REPLACE FUNCTION payonce.batch_add(p_job bigint, p_rows json,
    p_kind text, p_model text, p_customer text, p_is_dry boolean)
RETURNS TABLE (kind text, model text, input jsonb)
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
    SET enable_seqscan = off SET plan_cache_mode = force_generic_plan
AS $$
DECLARE
	r		record;
	v_line		int;
	v_key		text;
	v_id		bigint;
	v_ids		bigint[];	-- of the row; NULL where none exists
	v_specs		jsonb[];	-- of its new steps
	v_refusal	text;
	v_refusals	text[] := '{}'::text[];
	v_new		payonce.batch_task[] := '{}'::payonce.batch_task[];
	v_requires	text[] := ARRAY(SELECT jsonb_array_elements_text(
			    c.rules->'requires') FROM payonce.kind k
			    JOIN payonce.provider_chat c USING (provider)
			   WHERE k.kind = p_kind);
BEGIN
	FOR r IN SELECT * FROM json_to_recordset(p_rows) AS x(line int, name text,
	    identity text, input json, steps json, redo text, retry text,
	    retry_failed text, skip boolean)
	LOOP
		v_line := r.line;
		input := r.input;
		v_key := format('batch %s/%s', p_job, left(encode(sha256(
		    convert_to(payonce.unnamed(jsonb_build_array(r.identity,
		    p_kind, p_model, input)::text), 'UTF8')), 'hex'), 32));
		IF r.steps IS NOT NULL THEN
			SELECT array_agg(s.task_id), array_agg(s.spec)
				FILTER (WHERE s.is_new) INTO v_ids, v_specs
			  FROM payonce.add_steps(p_job, r.steps, v_key, p_customer,
				p_is_dry OR r.skip IS TRUE) s;
			RETURN QUERY SELECT s->>'kind', payonce.order_model(
			    s->>'kind', s->>'model', s->'input', NULL), s->'input'
			  FROM unnest(v_specs) s WHERE r.skip IS NULL;
		ELSE
			SELECT t.id INTO v_id FROM payonce.generation_task t
			 WHERE t.dedupe_key = v_key;
			kind := p_kind;
			model := p_model;
			IF v_id IS NULL AND r.skip IS NULL THEN
				SELECT * INTO model, v_refusal
				  FROM payonce.own_model(p_kind, p_model, input);
				IF v_requires <> '{}' AND NOT input ?| v_requires THEN
					v_refusal := format('the kind %s needs "%s" in '
					    'each input; --prompt or --template builds it '
					    'from columns', p_kind, v_requires[1]);
				END IF;
				IF v_refusal IS NOT NULL THEN
					v_refusals := v_refusals || format('line %s: %s',
					    r.line, v_refusal);
					EXIT WHEN cardinality(v_refusals) = 10;
					CONTINUE;
				END IF;
				RETURN NEXT;
			END IF;
			IF NOT p_is_dry AND r.skip IS NULL
			    AND (v_id IS NULL OR payonce.lacks_input(v_id)) THEN
				v_id := payonce.add_task(p_kind, input, model, v_key,
				    100, NULL, p_job, NULL, p_customer, r.input, NULL);
			END IF;
			v_ids := ARRAY[v_id];
		END IF;
		IF r.skip THEN
			CONTINUE WHEN cardinality(v_ids) > (SELECT count(*)
			    FROM payonce.generation_task t WHERE t.id = ANY (v_ids)
			     AND t.status NOT IN ('WAITING', 'PENDING'));
		ELSIF (CASE WHEN r.redo IS NOT NULL THEN payonce.batch_may_redo(v_ids)
		    WHEN coalesce(r.retry, r.retry_failed) IS NOT NULL
		    THEN payonce.batch_may_retry(v_ids, input, r.retry IS NOT NULL) END) THEN
			RETURN QUERY SELECT t.kind, t.model, coalesce(r.input,
			    r.steps->t.step->'input', '{}')::jsonb
			  FROM payonce.generation_task t WHERE t.id = ANY (v_ids);
			IF NOT p_is_dry THEN
				v_ids := payonce.batch_redo(v_ids, coalesce(r.redo,
				    r.retry, r.retry_failed), r.input, r.steps);
			END IF;
		END IF;
		CONTINUE WHEN p_is_dry;
		FOREACH v_id IN ARRAY v_ids LOOP
			v_new := v_new || (v_id, p_job, r.name, r.line,
			    r.redo IS NOT NULL, NULL, NULL, NULL)::payonce.batch_task;
		END LOOP;
	END LOOP;
	IF v_refusals <> '{}' THEN
		v_line := NULL;
		RAISE data_exception
		    USING MESSAGE = array_to_string(v_refusals, E'\n');
	END IF;
	INSERT INTO payonce.batch_task SELECT * FROM unnest(v_new)
	ON CONFLICT (task_id) DO UPDATE SET name = EXCLUDED.name,
	    line = EXCLUDED.line, is_redo = EXCLUDED.is_redo;
EXCEPTION WHEN data_exception OR program_limit_exceeded THEN
	RAISE EXCEPTION 'payonce: %', concat('line ' || v_line || ': ',
	    replace(SQLERRM, 'payonce: ', ''))
	    USING ERRCODE = 'invalid_parameter_value',
	    HINT = 'nothing was enqueued; correct it and run the batch again';
END $$;

CREATE OR REPLACE FUNCTION payonce.batch_end(p_job bigint) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	PERFORM payonce.withdraw(ARRAY(SELECT b.task_id
	    FROM payonce.batch_task b
	    WHERE b.job_id = p_job AND b.line IS NULL));
END $$;

-- The outcome of these lines.  A row of several steps has the status of its worst
-- one, and the files and answer of its last ones.  p_rules serves a kind whose
-- hosts publish none.  Unusable answers are noted, so that they can be counted.
CREATE OR REPLACE FUNCTION payonce.batch_read(p_job bigint, p_lines int[],
    p_rules jsonb)
RETURNS TABLE (line int, name text, digest bigint, task bigint,
    status payonce.task_status, fault text, error text, cost numeric,
    currency text, files json, value jsonb, embedding jsonb, response jsonb)
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
    SET enable_seqscan = off SET enable_bitmapscan = off
    SET enable_hashjoin = off SET enable_mergejoin = off
    SET plan_cache_mode = force_generic_plan
AS $$
#variable_conflict use_column
DECLARE
	v_needed	boolean;
	v_schema	jsonb;
	v_ids		bigint[];
	v_files		json[];
	t		record;
	a		record;
BEGIN
	SELECT j.has_prompt IS TRUE, j.answer_schema INTO v_needed, v_schema
	  FROM payonce.job j WHERE j.id = p_job;
	FOREACH line IN ARRAY p_lines LOOP
		SELECT min(b.name), array_agg(b.task_id),
		    sum(payonce.row_digest(b.name, g.dedupe_key))
		  INTO name, v_ids, digest FROM payonce.batch_task b
		  JOIN payonce.generation_task g ON g.id = b.task_id
		 WHERE b.job_id = p_job AND b.line = batch_read.line;
		CONTINUE WHEN v_ids IS NULL;
		fault := NULL;
		value := NULL;
		embedding := NULL;
		response := NULL;
		v_files := NULL;
		SELECT g.id, g.status, CASE WHEN g.status <> 'SUCCEEDED'
		    THEN coalesce(g.detail, g.reason) END INTO task, status, error
		  FROM payonce.generation_task g WHERE g.id = ANY (v_ids)
		 ORDER BY array_position('{FAILED,OUTCOME_UNKNOWN,CANCELED,RUNNING,'
		    'SUBMITTED,PENDING,WAITING,SUCCEEDED}', g.status::text),
		    g.id DESC LIMIT 1;
		FOR t IN SELECT g.id, g.result, g.purged_at, coalesce(c.rules,
			-- a local program's
			p_rules, '{"text": ["$.text"]}') AS rules
		      FROM payonce.generation_task g
		      LEFT JOIN payonce.provider_chat c ON c.provider = g.provider
		     WHERE g.id = ANY (v_ids) AND batch_read.status = 'SUCCEEDED'
		       AND (g.step IS NULL OR NOT EXISTS (SELECT
			FROM payonce.task_dep d WHERE d.parent = g.id
			 AND d.child = ANY (v_ids)))
		     ORDER BY g.step
		LOOP
			a := payonce.judge_answer(t.rules, t.result, v_needed, v_schema);
			IF a.fault IS NOT NULL THEN
				fault := a.fault;
				error := a.detail;
				response := t.result->'output';
				UPDATE payonce.batch_task b SET fault = a.fault, detail = a.detail
				 WHERE b.task_id = t.id AND b.fault IS NULL;
			END IF;
			IF t.result->'artifacts'->0 IS NULL OR v_needed THEN
				value := coalesce(a.value, value);
				embedding := coalesce(a.embedding, embedding);
			END IF;
			IF t.result->'artifacts'->0 IS NOT NULL THEN
				v_files := v_files || ARRAY(SELECT json_build_object(
				    'task', t.id, 'path', f->>'path')
				  FROM jsonb_array_elements(t.result->'artifacts') f);
			ELSIF NOT v_needed OR t.purged_at IS NOT NULL
			    OR jsonb_typeof(t.result->'output') = 'string' THEN
				v_files := v_files || json_build_object('task', t.id,
				    'purged', t.purged_at, 'path', CASE WHEN
					jsonb_typeof(t.result->'output') = 'string'
					THEN substring(t.result->>'output'
					FROM '^' || payonce.file_mark() || '(.*)') END,
				    'text', a.text, 'json', CASE WHEN a.text <> ''
					THEN NULL ELSE coalesce(t.result->'output',
					t.result)::text END);
				IF a.text <> '' AND a.arguments IS NOT NULL THEN
					v_files := v_files || json_build_object('json',
					    a.arguments::text);
				END IF;
			END IF;
		END LOOP;
		files := array_to_json(v_files);
		-- with the attempts that were retried or redone
		SELECT CASE WHEN count(*) = count(c.spent + c.at_risk)
			AND count(DISTINCT c.currency) < 2
			THEN trim_scale(coalesce(sum(c.spent + c.at_risk), 0)) END,
		    min(c.currency) INTO cost, currency
		  FROM (WITH RECURSIVE try(id) AS (SELECT unnest(v_ids)
			UNION ALL SELECT (SELECT g.id FROM payonce.generation_task g
			    WHERE g.retried_as = try.id)
			  FROM try WHERE try.id IS NOT NULL) TABLE try) y,
		       LATERAL (SELECT * FROM payonce.attempt_cost o
			WHERE o.task_id = y.id OFFSET 0) c;
		RETURN NEXT;
	END LOOP;
END $$;
