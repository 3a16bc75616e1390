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
 WHERE t.job_id IS NOT NULL
   -- A batch's row may have returned to an earlier take.
   AND (t.retried_as IS NULL OR b.line IS NOT NULL AND t.status = 'SUCCEEDED') AND CASE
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

-- Whether a picture model has responded with words alone.  Only an API for text can do so,
-- and a request with a schema, or for text only, expects no picture.
CREATE OR REPLACE FUNCTION payonce.lacks_picture(p_model text, p_input jsonb, p_result jsonb,
    p_rules jsonb, p_has_schema boolean) RETURNS boolean LANGUAGE sql IMMUTABLE
RETURN p_model ~* '-image|banana' AND p_rules ? 'returns_files' AND p_rules->'stop' <> '[]'
    AND NOT p_has_schema AND p_result->'artifacts'->0 IS NULL
    AND pg_catalog.jsonb_typeof(p_result->'output') = 'object'
    AND p_result #> '{output,choices,0,message,images,0}' IS NULL
    AND coalesce(p_input #> '{generationConfig,responseModalities}',
	p_input->'response_modalities', p_input->'modalities', '"image"')::text ~* 'image';

-- Whether --retry buys a row again here; retry_tasks() copies the other failed
-- rows as they are.  With p_is_text, the batch has a prompt, and p_model is the
-- model that a new row would get.  An answer is judged anew, since an earlier
-- release may have been stricter.
CREATE OR REPLACE FUNCTION payonce.batch_may_retry(p_ids bigint[], p_input jsonb,
    p_is_text boolean, p_model text) RETURNS boolean
LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off
AS $$
BEGIN
	RETURN EXISTS (SELECT FROM payonce.generation_task t
	    LEFT JOIN payonce.batch_task b ON b.task_id = t.id
	   WHERE t.id = ANY (p_ids) AND CASE
		WHEN t.status IN ('FAILED', 'CANCELED')
		THEN payonce.batch_is_outdated(t, p_input) OR p_is_text
		    AND t.model <> p_model AND NOT payonce.lacks_input(t.id)
		WHEN b.fault IS NOT NULL AND (SELECT payonce.lacks_picture(t.model, t.input,
			t.result, c.rules, j.answer_schema IS NOT NULL)
		    FROM payonce.job j, payonce.provider_chat c
		    WHERE c.provider = t.provider AND j.id = t.job_id) THEN true
		WHEN p_is_text AND b.fault IS NOT NULL
		THEN (SELECT (payonce.judge_answer(c.rules, t.result, true,
			j.answer_schema::jsonb)).fault IS NOT NULL
		    FROM payonce.job j LEFT JOIN payonce.provider_chat c
			ON c.provider = t.provider WHERE j.id = t.job_id) END);
END $$;

-- Replaces a row's tasks, parents first, and returns the new ones.  They get the
-- row's present input or steps, and a failed one gets p_model unless that is NULL.
CREATE OR REPLACE FUNCTION payonce.batch_redo(p_ids bigint[], p_actor text,
    p_input json, p_steps json, p_model text)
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
		IF t.status <> 'SUCCEEDED' THEN
			t.model := coalesce(p_model, t.model);
		END IF;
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

-- The dedupe key of a row, or the prefix of those of its steps.
CREATE OR REPLACE FUNCTION payonce.batch_key(p_job bigint, p_identity text,
    p_kind text, p_model text, p_input jsonb) RETURNS text
LANGUAGE sql STABLE
RETURN pg_catalog.format('batch %s/%s', p_job, pg_catalog.left(pg_catalog.encode(
    pg_catalog.sha256(pg_catalog.convert_to(payonce.unnamed(
    pg_catalog.jsonb_build_array(p_identity, p_kind, p_model, p_input)::text),
    'UTF8')), 'hex'), 32));

-- The tasks of a row as batch_add() takes it; NULL for each that does not exist.
-- A former row without an identity is found by its print and number.
CREATE OR REPLACE FUNCTION payonce.batch_tasks(p_job bigint, p_row json,
    p_kind text, p_model text) RETURNS bigint[]
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off
AS $$
DECLARE
	v_key	text := (payonce.batch_row_key(p_job, p_row, p_kind, p_model)).key;
BEGIN
	IF p_row->'identity' IS NULL THEN
		RETURN ARRAY(SELECT b.task_id FROM payonce.batch_task b
		    JOIN payonce.generation_task t ON t.id = b.task_id
		   WHERE b.print = (p_row->>'print')::bigint
		     AND b.number = (p_row->>'number')::int
		     -- The index on the job would give all its rows.
		     AND b.job_id + 0 = p_job AND t.dedupe_key IS NOT NULL
		   ORDER BY b.task_id);
	END IF;
	IF p_row->'steps' IS NULL THEN
		RETURN ARRAY[(SELECT t.id FROM payonce.generation_task t WHERE t.dedupe_key = v_key)];
	END IF;
	RETURN coalesce(CASE WHEN p_row->'any_signature' IS NOT NULL
		THEN payonce.batch_signed_tasks(p_job, concat(p_row->>'unsigned', p_row->>'salt')) END,
	    ARRAY(SELECT s.task_id FROM payonce.add_steps(p_job, p_row->'steps', v_key, NULL, true) s));
END $$;

-- The tasks that an earlier release ordered for this row with misread cells, if
-- they still stand for it.  NULL if there are none, if they have not started, or
-- if the row's orders replace them.
CREATE OR REPLACE FUNCTION payonce.batch_misread(p_job bigint, p_row json,
    p_kind text, p_model text, p_is_dry boolean) RETURNS bigint[]
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off
AS $$
DECLARE
	v_own		bigint[];
	v_ids		bigint[];
	v_wrong		bigint[];	-- without the steps that are the same now
	v_queued	bigint[];
BEGIN
	IF p_row->'former' IS NULL THEN
		RETURN NULL;
	END IF;
	v_own := payonce.batch_tasks(p_job, p_row, p_kind, p_model);
	IF array_position(v_own, NULL) IS NULL THEN
		RETURN NULL;
	END IF;
	-- The latest purchase counts.  Two readings may lead different rows to the same
	-- tasks, which then belong to the first.
	FOR v_ids IN SELECT a.ids
	      FROM json_array_elements(p_row->'former') WITH ORDINALITY f(former, n),
		   LATERAL (SELECT payonce.batch_tasks(p_job, f.former, p_kind,
		    p_model) OFFSET 0) a(ids),
		   LATERAL (SELECT max(b.row_format) AS format,
		    bool_and(b.line IS NOT NULL) AS is_taken
		      FROM payonce.batch_task b WHERE b.task_id = ANY (a.ids)) o
	     WHERE a.ids <> '{}' AND array_position(a.ids, NULL) IS NULL
	       AND (p_is_dry OR o.is_taken IS NOT TRUE)
	       AND (f.former->'print' IS NOT NULL OR coalesce(o.format, 0)
		   <= coalesce((f.former->>'format')::int, 0))
	     ORDER BY f.former->'print' IS NULL, o.format DESC NULLS LAST, f.n
	LOOP
		v_wrong := ARRAY(SELECT unnest(v_ids) EXCEPT SELECT unnest(v_own));
		v_queued := ARRAY(SELECT t.id FROM payonce.generation_task t
		    WHERE t.id = ANY (v_wrong) AND payonce.is_unstarted(t));
		-- The lock keeps them from starting before batch_end() cancels them.
		IF NOT p_is_dry THEN
			v_queued := ARRAY(SELECT t.id FROM payonce.generation_task t
			    WHERE t.id = ANY (v_queued)
			      AND payonce.is_unstarted(t)
			    ORDER BY t.id FOR NO KEY UPDATE SKIP LOCKED);
		END IF;
		RETURN (SELECT CASE WHEN v_wrong <@ v_queued THEN NULL
		    WHEN bool_or(t.finished_at IS NULL) THEN v_ids
		    WHEN coalesce(p_row->'redo', p_row->'redo_misread') IS NOT NULL
		    THEN CASE WHEN p_row->'skip' IS NOT NULL THEN v_ids END
		    WHEN coalesce(p_row->'retry', p_row->'retry_failed') IS NOT NULL
			AND (bool_or(t.status <> 'SUCCEEDED')
			OR payonce.batch_may_retry(v_wrong, NULL,
			    p_row->'retry' IS NOT NULL, NULL)) THEN NULL
		    ELSE v_ids END
		    FROM payonce.generation_task t WHERE t.id = ANY (v_wrong));
	END LOOP;
	RETURN NULL;
END $$;

-- Orders tasks that differ from p_like only in their numbers, keys and inputs, as
-- add_task() would.  One statement for all takes less than half its time.
CREATE OR REPLACE FUNCTION payonce.batch_add_alike(p_like bigint, p_ids bigint[],
    p_keys text[], p_inputs json[]) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off
AS $$
DECLARE
	t	payonce.generation_task;
BEGIN
	SELECT * INTO t FROM payonce.generation_task g WHERE g.id = p_like;
	IF payonce.wants_half_price(t) THEN
		t.files_host := payonce.batch_owner();
	END IF;
	INSERT INTO payonce.generation_task (id, kind, input, model, dedupe_key,
	    priority, run_at, due, job_id, customer, files_host, input_json)
	OVERRIDING SYSTEM VALUE
	SELECT a.id, t.kind, i.input, t.model, a.key, t.priority, t.run_at, t.due,
	    t.job_id, t.customer, t.files_host, CASE WHEN a.written::text <> i.input::text
		THEN translate(a.written::text, E'\r\n', '')::json END
	  FROM unnest(p_ids, p_keys, p_inputs) a(id, key, written),
	       LATERAL (SELECT a.written::jsonb OFFSET 0) i(input);
	INSERT INTO payonce.task_event (task_id, attempt, to_status, reason)
	SELECT unnest(p_ids), 1, 'PENDING', 'enqueued';
END $$;

-- p_rows is an array of {line, name, identity} with "input" or "steps", and:
--   keyed          the input that the key hashes, if it is another
--   trimmed        the same without the prompt's last placeholder, if its cell is empty
--   salt           of its server (batch_server.sql); it extends the identity
--   format         for batch_task.row_format
--   source, print, prints, number, is_numbered   for those columns of batch_task
--   row_id, holder, drops_choice   from batch_match(); row_id 0 is a new row
--   skip           the row is kept only if it has started, and is in no vendor batch
--   redo           who orders it again
--   take, take_by  the take that is to be its result (take.sql), and who orders it
--   retry_failed   who does if it has failed
--   retry          who does also if its answer is unusable
--   former         rows as an earlier release may have read this one, each with
--                  the highest row_format that its tasks may have
--   redo_misread   their tasks are replaced
--   unsigned       what identifies the row without the signatures of its URLs
--   any_signature  the tasks with that "unsigned" stand for the row
--   predecessors   the ended models whose results it keeps
-- Returns the tasks that are new, or in a dry run would be.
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
	v_is_own	boolean;	-- that key is made of this row's model and input
	v_is_new	boolean;
	v_hash		bigint;
	v_hashes	bigint[] := '{}'::bigint[];	-- of the keys so far
	v_id		bigint;
	v_ids		bigint[];	-- of the row; NULL where none exists
	v_specs		jsonb[];	-- of its new steps
	v_is_misread	boolean;
	v_is_outdated	boolean;
	v_model		text;		-- of a failed row that is bought again
	v_plan		record;		-- of plan_take()
	v_chosen	int;		-- the take that is the result instead of v_ids
	v_chosen_ids	bigint[];
	v_has_choices	boolean := EXISTS (SELECT FROM payonce.batch_task b
			    WHERE b.job_id = p_job AND b.chosen_take IS NOT NULL);
	v_refusal	text;
	v_refusals	text[] := '{}'::text[];
	v_new		payonce.batch_task[] := '{}'::payonce.batch_task[];
	v_member	text := (SELECT k.input_model FROM payonce.kind k
			    WHERE k.kind = p_kind);
	v_is_plain	boolean;	-- add_task() would only insert it
	v_like		bigint;		-- the arguments of batch_add_alike()
	v_like_ids	bigint[] := '{}'::bigint[];
	v_like_keys	text[] := '{}'::text[];
	v_like_inputs	json[] := '{}'::json[];
	v_requires	text[] := ARRAY(SELECT jsonb_array_elements_text(
			    c.rules->'requires') FROM payonce.kind k
			    JOIN payonce.provider_chat c USING (provider)
			   WHERE k.kind = p_kind);
BEGIN
	FOR r IN SELECT x.*, e.whole FROM json_array_elements(p_rows) e(whole),
	    json_to_record(e.whole) AS x(line int, name text, identity text,
		input json, steps json, keyed jsonb, format smallint, skip boolean,
		redo text, retry_failed text, retry text, former json,
		source bigint[], print bigint, number int, salt text, unsigned text,
		any_signature boolean, take int, take_by text, row_id bigint, trimmed json,
		predecessors json, holder bigint, drops_choice boolean, prints bigint[],
		is_numbered boolean)
	LOOP
		v_line := r.line;
		input := r.input;
		r.unsigned := r.unsigned || coalesce(r.salt, '');
		v_key := NULL;
		v_is_own := true;
		v_is_new := false;
		IF num_nonnulls(r.holder, r.trimmed, r.any_signature, r.predecessors) > 0 THEN
			SELECT * INTO v_key, v_is_own
			  FROM payonce.batch_row_key(p_job, r.whole, p_kind, p_model);
		END IF;
		-- The key defines which rows are equal.  If an earlier row has this one,
		-- as with 0 and -0, the row gets the next number.
		LOOP
			v_key := coalesce(v_key, payonce.batch_key(p_job, concat(r.identity, r.salt),
			    p_kind, p_model, coalesce(r.keyed, input)));
			EXIT WHEN (r.number > 0) IS NOT TRUE OR r.steps IS NOT NULL;
			v_hash := hashtextextended(v_key, 0);
			EXIT WHEN v_hash <> ALL (v_hashes) AND (p_is_dry OR NOT EXISTS (
			    SELECT FROM payonce.generation_task t
			      JOIN payonce.batch_task b ON b.task_id = t.id
			     WHERE t.dedupe_key = v_key AND b.line <> r.line));
			r.number := r.number + 1;
			r.identity := '/' || r.number;
			v_key := NULL;
			v_is_own := true;
		END LOOP;
		v_hashes := array_append(v_hashes, coalesce(v_hash, 0));
		v_ids := CASE WHEN r.former IS NOT NULL THEN payonce.batch_misread(
		    p_job, r.whole, p_kind, p_model, p_is_dry) END;
		v_is_misread := v_ids IS NOT NULL;
		IF NOT v_is_misread AND NOT v_is_own THEN
			v_ids := ARRAY(SELECT t.id FROM payonce.generation_task t WHERE t.dedupe_key = v_key);
		ELSIF NOT v_is_misread AND r.any_signature AND r.steps IS NOT NULL THEN
			v_ids := payonce.batch_signed_tasks(p_job, r.unsigned);
		END IF;
		v_chosen := NULL;
		IF r.take IS NOT NULL THEN
			v_plan := payonce.plan_take(p_job, r.name, coalesce(v_ids,
			    payonce.batch_tasks(p_job, r.whole, p_kind, p_model)), r.take, r.row_id);
			IF v_plan.refusal IS NOT NULL THEN
				v_refusals := v_refusals || ('--take: ' || v_plan.refusal);
				EXIT WHEN cardinality(v_refusals) = 10;
				CONTINUE;
			END IF;
			v_chosen := v_plan.chosen;
			r.take := v_plan.number;
			r.row_id := v_plan.row_id;
			r.take_by := CASE WHEN v_plan.is_redo THEN r.take_by END;
		END IF;
		IF v_ids IS NOT NULL THEN
			PERFORM payonce.take_signatures(i, coalesce(r.steps, r.input)::jsonb)
			   FROM unnest(v_ids) i WHERE NOT p_is_dry AND NOT v_is_misread;
		ELSIF r.steps IS NOT NULL THEN
			SELECT array_agg(s.task_id), array_agg(s.spec)
				FILTER (WHERE s.is_new) INTO v_ids, v_specs
			  FROM payonce.add_steps(p_job, r.steps, v_key, p_customer,
				p_is_dry OR r.skip IS TRUE) s;
			RETURN QUERY SELECT s->>'kind', payonce.order_model(
			    s->>'kind', s->>'model', s->'input', NULL), s->'input'
			  FROM unnest(v_specs) s WHERE r.skip IS NULL AND v_chosen IS NULL;
		ELSE
			SELECT t.id, CASE WHEN payonce.is_unstarted(t)
				THEN payonce.batch_is_outdated(t, batch_add.input) END
			  INTO v_id, v_is_outdated FROM payonce.generation_task t
			 WHERE t.dedupe_key = v_key;
			-- A row that is still queued gets the request of this run.
			IF v_is_outdated AND NOT p_is_dry AND r.skip IS NULL THEN
				PERFORM payonce.withdraw(ARRAY[v_id]);
				SELECT t.id INTO v_id FROM payonce.generation_task t
				 WHERE t.dedupe_key = v_key;
			END IF;
			kind := p_kind;
			model := p_model;
			v_is_new := v_id IS NULL;
			IF v_is_new AND r.skip IS NULL THEN
				v_refusal := NULL;
				IF input ? v_member THEN
					SELECT * INTO model, v_refusal
					  FROM payonce.own_model(p_kind, p_model, input);
				END IF;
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
				-- With a chosen take, batch_end() cancels the new task.
				IF v_chosen IS NULL THEN
					RETURN NEXT;
				END IF;
			END IF;
			IF NOT p_is_dry AND r.skip IS NULL
			    AND (v_id IS NULL OR payonce.lacks_input(v_id)) THEN
				-- An earlier release sent what the key hashes.
				IF v_id IS NOT NULL THEN
					r.input := coalesce((SELECT i FROM unnest(ARRAY[r.whole->'keyed', r.trimmed]) i
					    WHERE i IS NOT NULL AND payonce.is_lost_input(v_id, i::jsonb) LIMIT 1), r.input);
				END IF;
				v_is_plain := v_id IS NULL AND (input ? v_member) IS NOT TRUE
				    AND jsonb_typeof(input) = 'object'
				    AND greatest(octet_length(r.input::text),
					octet_length(input::text)) < 1000000
				    AND strpos(input::text, '"attachment:') = 0
				    AND NOT input @? '$.**{60}';
				IF v_is_plain AND v_like IS NOT NULL THEN
					v_id := nextval('payonce.generation_task_id_seq');
					v_like_ids := array_append(v_like_ids, v_id);
					v_like_keys := array_append(v_like_keys, v_key);
					v_like_inputs := array_append(v_like_inputs, r.input);
				ELSE
					v_id := payonce.add_task(p_kind, r.input::jsonb,
					    model, v_key, 100, NULL, p_job, NULL,
					    p_customer, r.input, NULL);
					-- A task that a host has just restored is no pattern.
					v_like := coalesce(v_like, CASE WHEN v_is_plain AND v_id
					    = currval('payonce.generation_task_id_seq')
					    THEN v_id END);
				END IF;
			END IF;
			v_ids := ARRAY[v_id];
		END IF;
		IF v_has_choices AND num_nonnulls(r.take, r.redo, r.drops_choice) = 0 THEN
			v_chosen := payonce.chosen_take(v_ids);
		END IF;
		v_model := NULL;
		IF r.retry IS NOT NULL THEN
			SELECT coalesce(o.model, k.model) INTO v_model
			  FROM payonce.own_model(p_kind, p_model, input) o, payonce.kind k
			 WHERE k.kind = p_kind;
		END IF;
		IF r.skip THEN
			CONTINUE WHEN cardinality(v_ids) > (SELECT count(*)
			    FROM payonce.generation_task t WHERE t.id = ANY (v_ids)
			     AND t.status NOT IN ('WAITING', 'PENDING')
			     AND NOT payonce.is_batch_row(t));
		ELSIF (CASE WHEN r.take_by IS NOT NULL THEN true
		    WHEN v_is_misread OR v_chosen IS NOT NULL THEN false
		    WHEN r.redo IS NOT NULL THEN payonce.batch_may_redo(v_ids)
		    WHEN coalesce(r.retry, r.retry_failed) IS NOT NULL
		    THEN payonce.batch_may_retry(v_ids, input, r.retry IS NOT NULL,
			v_model) END) THEN
			RETURN QUERY SELECT t.kind, coalesce(CASE WHEN t.status <>
			    'SUCCEEDED' THEN v_model END, t.model), coalesce(r.input,
			    r.steps->t.step->'input', '{}')::jsonb
			  FROM payonce.generation_task t WHERE t.id = ANY (v_ids);
			IF NOT p_is_dry THEN
				v_ids := payonce.batch_redo(v_ids, coalesce(r.redo, r.take_by,
				    r.retry, r.retry_failed), r.input, r.steps, v_model);
			END IF;
		END IF;
		CONTINUE WHEN p_is_dry;
		-- A misread task keeps the print of what was sent.
		IF v_is_misread THEN
			r.print := NULL;
			r.prints := NULL;
			r.number := NULL;
			UPDATE payonce.batch_task b SET line = r.line
			 WHERE b.task_id = ANY (v_ids);
		END IF;
		IF r.row_id = 0 THEN
			r.row_id := NULL;
			r.take := coalesce(r.take, CASE WHEN v_is_new THEN 1 END);
		END IF;
		v_chosen_ids := v_ids;
		IF v_chosen IS NOT NULL THEN
			v_has_choices := true;
			v_chosen_ids := (SELECT k.tasks FROM payonce.row_takes(coalesce(
			    (SELECT max(b.row_id) FROM payonce.batch_task b
			      WHERE b.task_id = ANY (v_ids)), r.row_id)) k WHERE k.take = v_chosen);
			v_new := v_new || ARRAY(SELECT jsonb_populate_record(b, jsonb_build_object(
				'name', r.name, 'is_numbered', r.is_numbered, 'line', r.line, 'is_redo', NULL,
				'holder_id', (SELECT max(i) FROM unnest(v_ids) i)))
			    FROM payonce.batch_task b
			   WHERE b.task_id = ANY (v_chosen_ids) AND b.task_id <> ALL (v_ids));
		END IF;
		FOREACH v_id IN ARRAY v_ids LOOP
			v_new := v_new || (v_id, p_job, r.name,
			    CASE WHEN v_id = ANY (v_chosen_ids) THEN r.line END,
			    r.redo IS NOT NULL, NULL, NULL,
			    CASE WHEN NOT v_is_misread THEN r.format END,
			    NULL, r.source, r.print, r.number, r.unsigned,
			    coalesce(r.row_id, CASE WHEN r.take IS NOT NULL THEN v_ids[1] END),
			    r.take, v_chosen, r.is_numbered, NULL, CASE WHEN r.steps IS NULL THEN r.prints END,
			    v_id)::payonce.batch_task;
		END LOOP;
	END LOOP;
	v_line := NULL;
	-- A task has one line, and without names such steps have one key.
	v_refusals := v_refusals || ARRAY(SELECT format('lines %s and %s have an equal step and no '
		'names; move one of them to another batch, or add a column "name", which buys '
		'finished rows again', min(n.line), max(n.line))
	    FROM unnest(v_new) n WHERE p_kind IS NULL
	    GROUP BY n.task_id HAVING count(n.line) > 1 LIMIT 1);
	IF v_refusals <> '{}' THEN
		RAISE data_exception
		    USING MESSAGE = array_to_string(v_refusals, E'\n');
	END IF;
	IF v_has_choices THEN
		PERFORM payonce.check_claims(v_new);
	END IF;
	IF v_like_ids <> '{}' THEN
		PERFORM payonce.batch_add_alike(v_like, v_like_ids, v_like_keys,
		    v_like_inputs);
	END IF;
	INSERT INTO payonce.batch_task AS b SELECT * FROM unnest(v_new)
	ON CONFLICT (task_id) DO UPDATE SET name = EXCLUDED.name,
	    line = EXCLUDED.line, is_redo = EXCLUDED.is_redo,
	    is_numbered = EXCLUDED.is_numbered, name_digest = NULL, holder_id = EXCLUDED.holder_id,
	    prints = coalesce(b.prints, CASE WHEN b.print = EXCLUDED.print THEN EXCLUDED.prints
		WHEN (SELECT t.step IS NULL FROM payonce.generation_task t WHERE t.id = b.task_id)
		THEN b.print || EXCLUDED.prints END),
	    source = coalesce(EXCLUDED.source, b.source),
	    print = coalesce(EXCLUDED.print, b.print),
	    number = coalesce(EXCLUDED.number, b.number),
	    unsigned = coalesce(EXCLUDED.unsigned, b.unsigned),
	    row_id = coalesce(b.row_id, EXCLUDED.row_id),
	    take = coalesce(b.take, EXCLUDED.take), chosen_take = EXCLUDED.chosen_take;
EXCEPTION WHEN data_exception OR program_limit_exceeded THEN
	RAISE EXCEPTION 'payonce: %', concat('line ' || v_line || ': ',
	    replace(SQLERRM, 'payonce: ', ''))
	    USING ERRCODE = 'invalid_parameter_value',
	    HINT = 'nothing was enqueued; correct it and run the batch again';
END $$;

-- Of these rows, as for batch_add(), the tasks that wait at half price and would be
-- bought at full price without --half-price.
CREATE OR REPLACE FUNCTION payonce.batch_repriced(p_job bigint, p_rows json,
    p_kind text, p_model text)
RETURNS TABLE (kind text, model text, input jsonb)
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off
AS $$
BEGIN
	RETURN QUERY SELECT t.kind, t.model, (r->'input')::jsonb
	  FROM json_array_elements(p_rows) r,
	       unnest(payonce.batch_tasks(p_job, r, p_kind, p_model)) a(id),
	       LATERAL (SELECT * FROM payonce.generation_task g WHERE g.id = a.id OFFSET 0) t
	 WHERE r->'skip' IS NULL AND r->'input' IS NOT NULL
	   AND CASE WHEN payonce.is_unstarted(t) AND t.cancel_requested_at IS NULL
		THEN payonce.wants_half_price(t) END;
END $$;

CREATE OR REPLACE FUNCTION payonce.batch_end(p_job bigint) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
DECLARE
	v_id	bigint;
BEGIN
	DELETE FROM payonce.stopped_job s WHERE s.job_id = p_job;
	-- A task that records the choice of another take keeps its key.
	PERFORM payonce.cancel(t.id) FROM payonce.batch_task b
	   JOIN payonce.generation_task t ON t.id = b.task_id
	  WHERE b.job_id = p_job AND b.line IS NULL AND b.chosen_take IS NOT NULL
	    AND t.finished_at IS NULL AND t.submit_started_at IS NULL;
	PERFORM payonce.withdraw(ARRAY(SELECT b.task_id
	    FROM payonce.batch_task b
	    WHERE b.job_id = p_job AND b.line IS NULL AND b.chosen_take IS NULL));
	-- After a power cut, a removed row may still be on its way back to the queue.
	FOR v_id IN UPDATE payonce.generation_task t SET dedupe_key = NULL
		  FROM payonce.batch_task b, payonce.kind_hold h
		 WHERE b.job_id = p_job AND b.line IS NULL AND t.id = b.task_id
		   AND b.chosen_take IS NULL AND h.kind = t.kind AND h.by_host = 'payonce batch'
		   AND t.status IN ('PENDING', 'RUNNING') AND t.submit_started_at IS NULL
		RETURNING t.id
	LOOP
		PERFORM payonce.cancel(v_id);
	END LOOP;
END $$;

-- The outcome of these lines.  A row of several steps has the status of its worst
-- one, and the files and answer of its last ones.  p_rules serves a kind whose
-- hosts publish none.  Unusable answers are noted, so that they can be counted.
-- With p_tasks, it reads those instead of the tasks of the only line.
CREATE OR REPLACE FUNCTION payonce.read_rows(p_job bigint, p_lines int[],
    p_tasks bigint[], p_rules jsonb)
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
	v_provider	text := '';
	v_rules		jsonb;
	t		record;
	a		record;
BEGIN
	SELECT j.has_prompt IS TRUE, j.answer_schema INTO v_needed, v_schema
	  FROM payonce.job j WHERE j.id = p_job;
	FOR line, name, v_ids, digest, task, status, error, cost, currency IN
	    SELECT l.line, r.*, w.*, m.* FROM unnest(p_lines) l(line), LATERAL (
		SELECT min(b.name), array_agg(b.task_id) AS ids,
		    sum(payonce.row_digest(b.name, g.dedupe_key))
		  FROM (SELECT o.task_id, o.name FROM payonce.batch_task o
			 WHERE p_tasks IS NULL AND o.job_id = p_job AND o.line = l.line
			UNION ALL
			SELECT unnest(p_tasks), NULL) b
		  JOIN payonce.generation_task g ON g.id = b.task_id) r, LATERAL (
		SELECT g.id, g.status, CASE WHEN g.status <> 'SUCCEEDED'
		    THEN coalesce(g.detail, g.reason) END
		  FROM payonce.generation_task g WHERE g.id = ANY (r.ids)
		 ORDER BY array_position('{FAILED,OUTCOME_UNKNOWN,CANCELED,RUNNING,'
		    'SUBMITTED,PENDING,WAITING,SUCCEEDED}', g.status::text),
		    g.id DESC LIMIT 1) w, LATERAL (
		-- with the attempts that were retried or redone
		SELECT CASE WHEN count(*) = count(c.spent + c.at_risk)
			AND (min(c.currency) = max(c.currency)) IS NOT FALSE
			THEN trim_scale(coalesce(sum(c.spent + c.at_risk), 0)) END,
		    min(c.currency)
		  FROM (WITH RECURSIVE try(id) AS (SELECT CASE WHEN g.retried_as IS NULL THEN g.id
			    ELSE payonce.latest_retry(g.id) END
			  FROM payonce.generation_task g WHERE g.id = ANY (r.ids)
			UNION ALL SELECT (SELECT g.id FROM payonce.generation_task g
			    WHERE g.retried_as = try.id)
			  FROM try WHERE try.id IS NOT NULL) TABLE try) y,
		       LATERAL (SELECT * FROM payonce.attempt_cost o
			WHERE o.task_id = y.id OFFSET 0) c) m
	LOOP
		fault := NULL;
		value := NULL;
		embedding := NULL;
		response := NULL;
		v_files := NULL;
		FOR t IN SELECT g.id, g.result, g.purged_at, g.provider,
			b.fault IS NOT NULL AS was_unusable, g.model, g.input
		      FROM payonce.generation_task g
		      JOIN payonce.batch_task b ON b.task_id = g.id
		     WHERE g.id = ANY (v_ids) AND read_rows.status = 'SUCCEEDED'
		       AND (g.step IS NULL OR NOT EXISTS (SELECT
			FROM payonce.task_dep d WHERE d.parent = g.id
			 AND d.child = ANY (v_ids)))
		     ORDER BY g.step
		LOOP
			-- The stored rules are compressed; "||" expands them once.
			IF t.provider IS DISTINCT FROM v_provider THEN
				v_provider := t.provider;
				v_rules := coalesce((SELECT c.rules || '{}'
				    FROM payonce.provider_chat c WHERE c.provider = t.provider),
				    -- a local program's
				    p_rules, '{"text": ["$.text"]}');
			END IF;
			a := payonce.judge_answer(v_rules, t.result, v_needed, v_schema);
			IF a.fault IS NULL AND payonce.lacks_picture(t.model, t.input, t.result,
			    v_rules, v_schema IS NOT NULL) THEN
				a.fault := 'empty';
				a.detail := concat('the response has no picture', ': ' ||
				    left(btrim(a.text, E' \t\r\n'), 1000));
			END IF;
			IF a.fault IS NOT NULL THEN
				fault := a.fault;
				error := a.detail;
				response := t.result->'output';
				UPDATE payonce.batch_task b SET fault = a.fault, detail = a.detail
				 WHERE b.task_id = t.id AND b.fault IS NULL;
			ELSIF t.was_unusable THEN
				UPDATE payonce.batch_task b SET fault = NULL, detail = NULL
				 WHERE b.task_id = t.id;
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
		RETURN NEXT;
	END LOOP;
END $$;

CREATE OR REPLACE FUNCTION payonce.batch_read(p_job bigint, p_lines int[],
    p_rules jsonb)
RETURNS TABLE (line int, name text, digest bigint, task bigint,
    status payonce.task_status, fault text, error text, cost numeric,
    currency text, files json, value jsonb, embedding jsonb, response jsonb)
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	RETURN QUERY SELECT * FROM payonce.read_rows(p_job, p_lines, NULL, p_rules);
END $$;
