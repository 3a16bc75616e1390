-- enqueue.sql - orders a task.

-- Inside the application's own transaction: the task is there when that
-- commits, and only then.  The same call with the same dedupe_key returns the
-- first one's id and changes nothing.  No parent is locked (parents.sql,
-- settle_missed).
-- Errors begin with "payonce: " and say what to do.  SQLSTATE 22023: a wrong
-- value; 54000: too large; 23503: after names no task; 23505: the dedupe_key is
-- that of a task with another kind, model, input or customer.
-- A kind that no host has ever named is most likely mistyped: a warning says so.
CREATE OR REPLACE FUNCTION payonce.enqueue(kind text, input jsonb,
    model text DEFAULT NULL, dedupe_key text DEFAULT NULL,
    priority int DEFAULT 100, run_at timestamptz DEFAULT NULL,
    job_id bigint DEFAULT NULL, after bigint[] DEFAULT NULL,
    customer text DEFAULT NULL)
RETURNS bigint
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
DECLARE
	v_id	bigint;
BEGIN
	v_id := payonce.add_task(kind, input,
	    payonce.order_model(kind, model, input, dedupe_key), dedupe_key,
	    priority, run_at, job_id, after, customer, NULL, NULL);
	IF dedupe_key IS NOT NULL AND customer IS NOT NULL THEN
		PERFORM payonce.check_task_customer(v_id, customer);
	END IF;
	RETURN v_id;
END $$;

-- The provider gets the members in the order written.  An overload of enqueue()
-- would make calls with an untyped literal ambiguous.
CREATE OR REPLACE FUNCTION payonce.enqueue_json(kind text, input json,
    model text DEFAULT NULL, dedupe_key text DEFAULT NULL,
    priority int DEFAULT 100, run_at timestamptz DEFAULT NULL,
    job_id bigint DEFAULT NULL, after bigint[] DEFAULT NULL,
    customer text DEFAULT NULL)
RETURNS bigint
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
DECLARE
	v_input	jsonb := input;
	v_id	bigint;
BEGIN
	v_id := payonce.add_task(kind, v_input,
	    payonce.order_model(kind, model, v_input, dedupe_key), dedupe_key,
	    priority, run_at, job_id, after, customer, input, NULL);
	IF dedupe_key IS NOT NULL AND customer IS NOT NULL THEN
		PERFORM payonce.check_task_customer(v_id, customer);
	END IF;
	RETURN v_id;
END $$;

-- Raises an error if an order's key has found the task of another customer.  A client's own
-- name is only the default of its orders, and names nobody.
CREATE OR REPLACE FUNCTION payonce.check_task_customer(p_task bigint, p_named text) RETURNS void
LANGUAGE plpgsql STABLE
    SET enable_seqscan = off
AS $$
DECLARE
	v_named	text := nullif(btrim(p_named), '');
	v_key	text;
	v_owner	text;
BEGIN
	-- Without IS TRUE, a plan for a table without customers reads all of task_owner.
	SELECT t.dedupe_key, t.customer INTO v_key, v_owner FROM payonce.generation_task t
	 WHERE t.id = p_task AND (t.customer <> v_named) IS TRUE;
	IF NOT FOUND THEN
		RETURN;
	END IF;
	IF payonce.api_caller() IN (v_named, v_owner) THEN
		RETURN;
	END IF;
	RAISE EXCEPTION 'payonce: dedupe_key % belongs to task %, which is another customer''s',
	    quote_literal(v_key), p_task USING ERRCODE = 'unique_violation',
	    HINT = 'nothing was enqueued; give each customer''s order a key of its own';
END $$;

-- Raises an error if these cannot be a task's values.  Returns whether the input
-- may refer to attachments.  input_text is the input as text, or NULL.
CREATE OR REPLACE FUNCTION payonce.check_task(kind text, input jsonb,
    input_text text, input_json json, model text, dedupe_key text, customer text,
    priority int, run_at timestamptz) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
DECLARE
	v_bytes	int := greatest(octet_length(input_text),
		    octet_length(input_json::text));
BEGIN
	IF kind IS NULL
	    OR length(kind) > 64
	    OR kind !~ '^[a-z][a-z0-9_-]*$' THEN
		RAISE EXCEPTION 'payonce: kind % must be a word of a-z, 0-9, _ '
		    'and -, begin with a letter, and have at most 64 characters',
		    coalesce(quote_literal(kind), 'NULL')
		    USING ERRCODE = 'invalid_parameter_value',
		    HINT = 'payonce status shows the kinds that are served';
	END IF;
	IF input IS NULL OR jsonb_typeof(input) <> 'object' THEN
		RAISE EXCEPTION 'payonce: input must be a JSON object, not %',
		    coalesce(jsonb_typeof(input), 'NULL')
		    USING ERRCODE = 'invalid_parameter_value';
	END IF;
	IF v_bytes > 16777216 THEN
		RAISE EXCEPTION 'payonce: input has % bytes, more than 16777216; '
		    'put big data elsewhere and enqueue its address',
		    v_bytes
		    USING ERRCODE = 'program_limit_exceeded';
	END IF;
	IF jsonb_path_exists(input, '$.**{60}') THEN
		RAISE EXCEPTION 'payonce: input is nested more than 60 levels '
		    'deep, counting the innermost value'
		    USING ERRCODE = 'program_limit_exceeded',
		    HINT = 'provider files cannot read deeper: put that part '
			'into a string, or elsewhere';
	END IF;
	IF btrim(model) = '' THEN
		RAISE EXCEPTION 'payonce: model is empty'
		    USING ERRCODE = 'invalid_parameter_value',
		    HINT = 'leave it out, or NULL, for the model of the kind';
	END IF;
	IF octet_length(model) > 1024 THEN
		RAISE EXCEPTION 'payonce: model has % bytes, more than 1024',
		    octet_length(model)
		    USING ERRCODE = 'program_limit_exceeded',
		    HINT = 'it is the provider''s name of a model; what '
			'belongs to the task goes into input';
	END IF;
	IF octet_length(dedupe_key) > 1024 THEN
		RAISE EXCEPTION 'payonce: dedupe_key has % bytes, more than '
		    '1024', octet_length(dedupe_key)
		    USING ERRCODE = 'program_limit_exceeded',
		    HINT = 'give a digest of it, such as '
			'encode(sha256(...), ''hex'')';
	END IF;
	IF octet_length(customer) > 2048 THEN
		RAISE EXCEPTION 'payonce: customer has % bytes, more than 2048',
		    octet_length(customer)
		    USING ERRCODE = 'program_limit_exceeded',
		    HINT = 'use the customer''s name or number';
	END IF;
	IF btrim(dedupe_key) = '' THEN
		RAISE EXCEPTION 'payonce: dedupe_key is empty, and would make '
		    'one task of all that have none'
		    USING ERRCODE = 'invalid_parameter_value',
		    HINT = 'leave it out, or NULL, for a task without one';
	END IF;
	IF priority IS NULL
	    OR priority NOT BETWEEN 0 AND 32767 THEN
		RAISE EXCEPTION 'payonce: priority % must be between 0 (first) '
		    'and 32767', coalesce(priority::text, 'NULL')
		    USING ERRCODE = 'invalid_parameter_value';
	END IF;
	IF NOT isfinite(run_at) THEN
		RAISE EXCEPTION 'payonce: run_at % is not a time at which a '
		    'task could run', run_at
		    USING ERRCODE = 'invalid_parameter_value',
		    HINT = 'leave it out to run at once; for "not yet", '
			'enqueue later, or behind another task (after)';
	END IF;
	RETURN strpos(input_text, '"from": "attachment:') > 0;
END $$;

-- The value of generation_task.input_json: NULL if the input was written as jsonb prints it.
-- It is on one line, for JSON Lines output.
CREATE OR REPLACE FUNCTION payonce.written_input(p_written json, p_printed text) RETURNS json
LANGUAGE plpgsql IMMUTABLE AS $$
BEGIN
	RETURN CASE WHEN p_written::text <> p_printed
	    THEN replace(replace(p_written::text, E'\n', ''), E'\r', '')::json END;
END $$;

-- Returns the number of distinct parents.
CREATE OR REPLACE FUNCTION payonce.add_parents(p_child bigint, p_parents bigint[]) RETURNS int
LANGUAGE plpgsql AS $$
DECLARE
	v_count	int;
BEGIN
	INSERT INTO payonce.task_dep (child, parent, ord)
	SELECT p_child, a.id, min(a.ord)
	  FROM unnest(p_parents) WITH ORDINALITY AS a(id, ord)
	 GROUP BY a.id;
	GET DIAGNOSTICS v_count = ROW_COUNT;
	RETURN v_count;
END $$;

-- Creates one task.  is_checked: the gateway has checked the size of a large
-- input, which refers to no attachments, so it need not be printed.
CREATE OR REPLACE FUNCTION payonce.add_task(kind text, input jsonb, model text,
    dedupe_key text, priority int, run_at timestamptz, job_id bigint,
    after bigint[], customer text, input_json json, step text,
    is_checked boolean DEFAULT false)
RETURNS bigint
LANGUAGE plpgsql
    SET enable_seqscan = off
AS $$
#variable_conflict use_column
DECLARE
	v_id		bigint;
	v_other		text;
	v_at		timestamptz := coalesce(add_task.run_at, now());
	v_parents	bigint[];
	v_missing	text;
	v_ended		bigint;
	v_open		int := 0;
	v_is_due	boolean;
	v_kinds		text;
	v_written	json;
	v_attachments	text[];
	v_text		text := CASE WHEN NOT is_checked
			    THEN add_task.input::text END;
	v_has_attachments boolean;
	v_unsigned	text;
BEGIN
	v_has_attachments := payonce.check_task(add_task.kind, add_task.input,
	    v_text, add_task.input_json, add_task.model, add_task.dedupe_key,
	    add_task.customer, add_task.priority, v_at);
	IF cardinality(add_task.after) > 0 THEN
		-- pair_steps() has done this for a step, whose key covers its parents.
		IF add_task.step IS NULL THEN
			after := payonce.with_fallbacks(add_task.after);
		END IF;
		SELECT array_agg(DISTINCT a.id) INTO v_parents
		  FROM unnest(add_task.after) AS a(id);
		SELECT min(t.id) FILTER (WHERE t.status IN ('FAILED',
			'CANCELED')),
		    count(*) FILTER (WHERE t.status <> 'SUCCEEDED'),
		    string_agg(coalesce(t.id::text, 'NULL'), ', ') FILTER (WHERE t.status IS NULL)
		  INTO v_ended, v_open, v_missing FROM payonce.effective_statuses_of(v_parents) t;
		IF v_missing IS NOT NULL THEN
			RAISE EXCEPTION 'payonce: after names tasks that do '
			    'not exist: %', v_missing
			    USING ERRCODE = 'foreign_key_violation',
			    HINT = 'enqueue those first and use the ids that '
				'it returns; payonce list shows the tasks';
		END IF;
	END IF;

	PERFORM payonce.check_numbers();
	v_is_due := v_at <= clock_timestamp();
	v_written := payonce.written_input(add_task.input_json, v_text);
	IF v_has_attachments THEN
		-- The repeat of a purged order must not be reported as an invalid attachment.
		PERFORM payonce.refuse_purged(ARRAY(SELECT t.id FROM payonce.generation_task t
		    WHERE t.dedupe_key = add_task.dedupe_key));
		v_id := payonce.repeat_without_upload(add_task.dedupe_key, add_task.kind,
		    add_task.model, add_task.input);
		IF v_id IS NOT NULL THEN
			RETURN v_id;
		END IF;
		v_attachments := payonce.attachments_in(add_task.input, add_task.step IS NOT NULL);
		PERFORM payonce.check_local_attachments(add_task.kind, add_task.input);
	END IF;
	-- Most inputs have no URL with a query, and need no closer look.
	IF add_task.dedupe_key IS NOT NULL AND (is_checked OR strpos(v_text, '?') > 0) THEN
		v_unsigned := payonce.unsigned_input(add_task.dedupe_key, add_task.input);
	END IF;
	INSERT INTO payonce.generation_task (kind, input, model, dedupe_key,
	    priority, run_at, due, job_id, customer, status, parent_count,
	    files_host, step, input_json, attachments, unsigned_input)
	VALUES (add_task.kind, add_task.input, add_task.model,
	    add_task.dedupe_key, add_task.priority, v_at, v_is_due,
	    add_task.job_id, nullif(btrim(add_task.customer), ''),
	    CASE WHEN v_open > 0 THEN 'WAITING'
	    ELSE 'PENDING' END::payonce.task_status,
	    coalesce(cardinality(v_parents), 0),
	    CASE WHEN v_open > 0 OR v_parents IS NULL THEN ''
	    ELSE payonce.files_host(add_task.kind, v_parents,
		payonce.files_sent(add_task.step, add_task.input)) END,
	    add_task.step, v_written, v_attachments, v_unsigned)
	ON CONFLICT (dedupe_key) WHERE dedupe_key IS NOT NULL DO NOTHING
	RETURNING id INTO v_id;
	IF v_id IS NULL THEN
		-- An application that repeats its transaction sends the same
		-- once more.  Anything else under this key would be lost
		-- without a word.  Who names no model takes that of the kind,
		-- which the first claim writes on the row.
		SELECT t.id, concat_ws(' and ', CASE WHEN t.kind <>
			add_task.kind THEN format('another kind (%s, not %s)',
			t.kind, add_task.kind) END,
		    CASE WHEN t.model <> add_task.model THEN format(
			'another model (%s, not %s)', t.model, add_task.model)
			END,
		    CASE WHEN CASE WHEN payonce.lacks_input(t.id)
			THEN NOT payonce.is_lost_input(t.id, add_task.input)
			ELSE NOT payonce.is_same_input(t.input, add_task.input) END
			THEN 'another input' END)
		  INTO v_id, v_other FROM payonce.generation_task t
		 WHERE t.dedupe_key = add_task.dedupe_key;
		IF v_id IS NULL THEN
			RAISE EXCEPTION 'payonce: the task with dedupe_key % '
			    'was removed at this moment, enqueue again',
			    quote_literal(add_task.dedupe_key)
			    USING ERRCODE = 'serialization_failure';
		END IF;
		PERFORM payonce.refuse_purged(ARRAY[v_id]);
		IF v_other <> '' THEN
			RAISE EXCEPTION 'payonce: dedupe_key % is that of task '
			    '%, which has %', quote_literal(add_task.dedupe_key),
			    v_id, v_other
			    USING ERRCODE = 'unique_violation',
			    HINT = format('`payonce show %s` shows that task; '
				'give this one a key of its own', v_id);
		END IF;
		IF payonce.lacks_input(v_id) THEN
			PERFORM payonce.restore_input(v_id, add_task.input, v_written, v_attachments,
			    add_task.after);
		END IF;
		PERFORM payonce.take_signatures(v_id, add_task.input);
		RETURN v_id;
	END IF;

	IF v_parents IS NOT NULL THEN
		PERFORM payonce.add_parents(v_id, add_task.after);
		PERFORM payonce.refuse_purged(v_parents);
	END IF;
	INSERT INTO payonce.task_event (task_id, attempt, to_status, reason)
	VALUES (v_id, 1, CASE WHEN v_open > 0 THEN 'WAITING' ELSE 'PENDING'
	    END::payonce.task_status, 'enqueued');
	IF v_ended IS NOT NULL THEN
		PERFORM payonce.settle(NULL, ARRAY[v_ended], NULL, true);
	ELSIF v_open = 0 AND v_is_due AND payonce.has_news(add_task.kind) THEN
		PERFORM pg_notify('payonce_new', add_task.kind);
	END IF;
	-- No error: an application may be there before its host.
	IF NOT EXISTS (SELECT FROM payonce.kind k
	    WHERE k.kind = add_task.kind) THEN
		SELECT string_agg(k.kind, ', ' ORDER BY k.kind) INTO v_kinds
		  FROM payonce.kind k;
		IF v_kinds IS NOT NULL THEN
			RAISE WARNING 'payonce: no host has ever served the '
			    'kind %, and task % waits until one does',
			    add_task.kind, v_id
			    USING HINT = 'the hosts have served ' || v_kinds;
		END IF;
	END IF;
	RETURN v_id;
END $$;
