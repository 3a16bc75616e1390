-- add.sql - batch_add(), which decides what is bought for each row of a batch.
--
-- Its steps follow it in this file, and run with its privileges and settings.  Each one gets
-- the batch's options (o) and the row (r), which no step changes, and the row's state (s):
--
--   key, key_hash, number   the dedupe key; for a numbered row, its hash and that number
--   tasks                   the row's tasks, with NULL for each one that does not exist
--   is_misread              an earlier release ordered those tasks with misread cells
--   row_id, take, take_by   as in the row, until batch_add_take() has resolved them
--   chosen_take             the take that is the row's result instead of those tasks
--   is_new, model           no task had this key; the model of the new task
--   restored_input          the input that was given back to a task restored from a receipt
--   is_pattern              batch_add_alike() may copy this task
--   is_deferred             the task has an id, and batch_add_alike() will insert it
--   refusal                 why the row cannot be accepted
--   lacks_member            that is because its input has none of the required members

-- p_rows is an array of {line, name, identity} with "input" or "steps", and:
--   keyed          the input that the key hashes, if it is another
--   trimmed        the same without the prompt's last placeholder, if its cell is empty
--   salt           of its server (batch_server.sql); it extends the identity
--   format         for batch_task.row_format
--   source, print, prints, number, is_numbered   for those columns of batch_task
--   row_id, holder, drops_choice   from batch_match(); row_id 0 is a new row
--   skip           the row is kept only if it has started, and is in no vendor batch
--   retried        the statuses that the start buys again; a skipped row in one is left out
--   redo           who orders it again
--   take, take_by  the take that is to be its result (take.sql), and who orders it
--   retry_failed   who does if it has failed
--   retry          who does also if its answer is unusable
--   former         the print and number of the row as an earlier release read it
--   redo_misread   their tasks are replaced
--   unsigned       what identifies the row without the signatures of its URLs
--   any_signature  the tasks with that "unsigned" stand for the row
--   predecessors   the ended models whose results it keeps
-- Returns the tasks that are new, or in a dry run would be.  If the first row is refused for
-- lack of a required member, the error names the constraint "requires".
CREATE OR REPLACE FUNCTION payonce.batch_add(p_job bigint, p_rows json,
    p_kind text, p_model text, p_customer text, p_is_dry boolean)
RETURNS TABLE (kind text, model text, input jsonb)
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
    SET enable_seqscan = off SET plan_cache_mode = force_generic_plan
AS $$
DECLARE
	o		payonce.batch_options :=
			    payonce.batch_add_options(p_job, p_kind, p_model, p_customer, p_is_dry);
	r		payonce.batch_row;
	s		payonce.batch_row_state;
	v_json		json;
	v_id		bigint;
	v_orders	jsonb[];	-- each has a kind, a model and an input
	v_hashes	bigint[] := '{}'::bigint[];
	v_refusals	text[] := '{}'::text[];
	v_constraint	text := '';
	v_entries	payonce.batch_task[] := '{}'::payonce.batch_task[];
	v_has_choices	boolean := EXISTS (SELECT FROM payonce.batch_task b
			    WHERE b.job_id = p_job AND b.chosen_take IS NOT NULL);
	v_pattern	bigint;		-- the arguments of batch_add_alike()
	v_ids		bigint[];
	v_keys		text[];
	v_inputs	json[];
BEGIN
	FOR v_json IN SELECT json_array_elements(p_rows) LOOP
		r.line := NULL;		-- for the exception handler
		r := json_populate_record(NULL::payonce.batch_row, v_json);
		r.whole := v_json;
		r.parsed_input := r.input;

		-- 1. Find the row's key, and the take that is to be its result.
		s := payonce.batch_add_key(o, r, v_hashes);
		IF s.key_hash IS NOT NULL THEN
			v_hashes := array_append(v_hashes, s.key_hash);
		END IF;
		IF r.take IS NOT NULL THEN
			s := payonce.batch_add_take(o, r, s);
		END IF;

		-- 2. Order the tasks that do not exist.  If another take is chosen, batch_end()
		-- cancels them, so they are not reported as purchases.
		IF s.tasks IS NULL AND s.refusal IS NULL AND r.steps IS NULL THEN
			s := payonce.batch_add_task(o, r, s, v_pattern IS NOT NULL);
			IF s.is_new AND r.skip IS NULL AND s.chosen_take IS NULL THEN
				kind := p_kind;
				model := s.model;
				input := r.parsed_input;
				RETURN NEXT;
			END IF;
		ELSIF s.tasks IS NULL AND s.refusal IS NULL THEN
			PERFORM payonce.batch_check_steps(r.steps::jsonb);
			SELECT array_agg(a.task_id), array_agg(a.spec) FILTER (WHERE a.is_new)
			  INTO s.tasks, v_orders FROM payonce.add_steps(p_job, r.steps, s.key,
			    p_customer, p_is_dry OR r.skip IS TRUE) a;
			RETURN QUERY SELECT n->>'kind',
			    payonce.order_model(n->>'kind', n->>'model', n->'input', NULL), n->'input'
			  FROM unnest(v_orders) n WHERE r.skip IS NULL AND s.chosen_take IS NULL;
		END IF;
		IF s.refusal IS NOT NULL THEN
			IF s.lacks_member AND r.line = (p_rows->0->>'line')::int THEN
				v_constraint := 'requires';
			END IF;
			v_refusals := array_append(v_refusals, s.refusal);
			EXIT WHEN cardinality(v_refusals) = 10;
			CONTINUE;
		ELSIF s.is_deferred THEN
			v_ids := array_append(v_ids, s.tasks[1]);
			v_keys := array_append(v_keys, s.key);
			v_inputs := array_append(v_inputs, r.input);
		ELSIF s.is_pattern THEN
			v_pattern := s.tasks[1];
		END IF;

		-- 3. Buy the row again if an option asks for that.
		IF v_has_choices AND num_nonnulls(r.take, r.redo, r.drops_choice) = 0 THEN
			s.chosen_take := payonce.chosen_take(s.tasks);
		END IF;
		IF r.skip THEN
			CONTINUE WHEN NOT payonce.batch_has_started(s.tasks);
			CONTINUE WHEN s.chosen_take IS NULL AND payonce.batch_is_retried(r.whole, s.tasks);
		ELSIF num_nonnulls(r.redo, s.take_by, r.retry, r.retry_failed) > 0 THEN
			SELECT * INTO s.tasks, v_orders FROM payonce.batch_add_again(o, r, s);
			RETURN QUERY SELECT n->>'kind', n->>'model', n->'input' FROM unnest(v_orders) n;
		END IF;
		CONTINUE WHEN p_is_dry;

		-- 4. Record which tasks stand for the row.
		IF s.chosen_take IS NULL THEN
			FOREACH v_id IN ARRAY s.tasks LOOP
				v_entries := array_append(v_entries, payonce.batch_add_entry(o, r, s, v_id));
			END LOOP;
		ELSE
			v_has_choices := true;
			v_entries := v_entries || payonce.batch_add_choice(o, r, s);
		END IF;
	END LOOP;
	r.line := NULL;

	PERFORM payonce.batch_add_check(o, v_entries, v_refusals);
	PERFORM payonce.check_claims(v_entries) WHERE v_has_choices;
	PERFORM payonce.batch_add_alike(v_pattern, v_ids, v_keys, v_inputs) WHERE v_ids IS NOT NULL;
	PERFORM payonce.batch_add_store(v_entries);
EXCEPTION WHEN data_exception OR program_limit_exceeded THEN
	RAISE EXCEPTION 'payonce: %', concat('line ' || r.line || ': ',
	    replace(SQLERRM, 'payonce: ', ''))
	    USING ERRCODE = 'invalid_parameter_value',
	    CONSTRAINT = CASE WHEN r.line IS NULL THEN v_constraint ELSE '' END,
	    HINT = 'nothing was enqueued; correct it and run the batch again';
END $$;

-- The arguments of batch_add(), and two properties of the kind: input_model is the member
-- of an input that names its model, and each input must have one of the members in requires.
CREATE OR REPLACE FUNCTION payonce.batch_add_options(p_job bigint, p_kind text, p_model text,
    p_customer text, p_is_dry boolean) RETURNS payonce.batch_options
LANGUAGE plpgsql STABLE AS $$
BEGIN
	RETURN ROW(p_job, p_kind, p_model, p_customer, p_is_dry,
	    (SELECT k.input_model FROM payonce.kind k WHERE k.kind = p_kind),
	    ARRAY(SELECT jsonb_array_elements_text(c.rules->'requires') FROM payonce.kind k
		JOIN payonce.provider_chat c USING (provider) WHERE k.kind = p_kind));
END $$;

-- A row's initial state, with its key.  It has tasks only if the row keeps some that were
-- ordered with another request.  p_hashes covers the keys of the chunk's earlier rows.
CREATE OR REPLACE FUNCTION payonce.batch_add_key(o payonce.batch_options, r payonce.batch_row,
    p_hashes bigint[]) RETURNS payonce.batch_row_state
LANGUAGE plpgsql AS $$
DECLARE
	s		payonce.batch_row_state;
	v_is_own	boolean := true;	-- the key is made of this row's model and input
BEGIN
	s.number := r.number;
	s.row_id := r.row_id;
	s.take_by := r.take_by;
	IF num_nonnulls(r.holder, r.trimmed, r.any_signature, r.predecessors) > 0 THEN
		SELECT * INTO s.key, v_is_own FROM payonce.batch_row_key(o.job, r.whole, o.kind, o.model);
	ELSE
		s.key := payonce.batch_key(o.job, concat(r.identity, r.salt), o.kind, o.model,
		    coalesce(r.keyed, r.parsed_input));
	END IF;
	-- The key defines which rows are equal.  If an earlier row has this one,
	-- as with 0 and -0, the row gets the next number.
	WHILE r.number > 0 AND r.steps IS NULL LOOP
		s.key_hash := hashtextextended(s.key, 0);
		IF s.key_hash <> ALL (p_hashes) THEN
			EXIT WHEN o.is_dry;
			PERFORM FROM payonce.generation_task t
			   JOIN payonce.batch_task b ON b.task_id = t.id
			  WHERE t.dedupe_key = s.key AND b.line <> r.line;
			EXIT WHEN NOT FOUND;
		END IF;
		s.number := s.number + 1;
		s.key := payonce.batch_key(o.job, concat('/', s.number, r.salt), o.kind, o.model,
		    coalesce(r.keyed, r.parsed_input));
		v_is_own := true;
	END LOOP;

	IF r.former IS NOT NULL THEN
		s.tasks := payonce.batch_misread(o.job, r.whole, o.kind, o.model, o.is_dry);
	END IF;
	IF s.tasks IS NOT NULL THEN
		s.is_misread := true;
	ELSIF NOT v_is_own OR r.any_signature AND r.steps IS NOT NULL THEN
		s.tasks := CASE WHEN v_is_own
		    THEN payonce.batch_signed_tasks(o.job, r.unsigned || coalesce(r.salt, ''))
		    ELSE ARRAY(SELECT t.id FROM payonce.generation_task t WHERE t.dedupe_key = s.key) END;
		PERFORM payonce.take_signatures(i, coalesce(r.steps, r.input)::jsonb)
		   FROM unnest(s.tasks) i WHERE NOT o.is_dry;
	END IF;
	RETURN s;
END $$;

-- Applies --take, which chooses an existing take or orders the next one.
CREATE OR REPLACE FUNCTION payonce.batch_add_take(o payonce.batch_options, r payonce.batch_row,
    s payonce.batch_row_state) RETURNS payonce.batch_row_state
LANGUAGE plpgsql AS $$
DECLARE
	v_plan	record;
BEGIN
	v_plan := payonce.plan_take(o.job, r.name, coalesce(s.tasks,
	    payonce.batch_tasks(o.job, r.whole, o.kind, o.model)), r.take, r.row_id);
	s.refusal := '--take: ' || v_plan.refusal;
	s.chosen_take := v_plan.chosen;
	s.take := v_plan.number;
	s.row_id := v_plan.row_id;
	s.take_by := CASE WHEN v_plan.is_redo THEN r.take_by END;
	RETURN s;
END $$;

-- Finds or orders the task of a row without steps.
CREATE OR REPLACE FUNCTION payonce.batch_add_task(o payonce.batch_options, r payonce.batch_row,
    s payonce.batch_row_state, p_has_pattern boolean) RETURNS payonce.batch_row_state
LANGUAGE plpgsql AS $$
DECLARE
	v_may_order	boolean := NOT o.is_dry AND r.skip IS NULL;
	v_id		bigint;
	v_is_outdated	boolean;
	v_is_plain	boolean;	-- add_task() would only insert it
	v_text		text;
BEGIN
	SELECT t.id INTO v_id FROM payonce.generation_task t WHERE t.dedupe_key = s.key;
	IF v_may_order AND v_id IS NOT NULL THEN
		SELECT CASE WHEN payonce.is_unstarted(t) THEN payonce.batch_is_outdated(t, r.parsed_input) END
		  INTO v_is_outdated FROM payonce.generation_task t WHERE t.id = v_id;
	END IF;
	-- A row that is still queued gets the request of this run.
	IF v_is_outdated THEN
		PERFORM payonce.withdraw(ARRAY[v_id]);
		SELECT t.id INTO v_id FROM payonce.generation_task t WHERE t.dedupe_key = s.key;
	END IF;
	s.is_new := v_id IS NULL;
	s.model := o.model;
	IF s.is_new AND r.skip IS NULL THEN
		IF r.parsed_input ? o.input_model THEN
			SELECT * INTO s.model, s.refusal FROM payonce.own_model(o.kind, o.model, r.parsed_input);
		END IF;
		IF o.requires <> '{}' AND NOT r.parsed_input ?| o.requires THEN
			s.refusal := format('the kind %s needs "%s" in each input; --prompt or --template '
			    'builds it from columns', o.kind, o.requires[1]);
			s.lacks_member := true;
		END IF;
		IF s.refusal IS NOT NULL THEN
			s.refusal := format('line %s: %s', r.line, s.refusal);
			RETURN s;
		END IF;
	END IF;

	IF v_may_order AND s.is_new THEN
		v_text := r.parsed_input::text;
		v_is_plain := (r.parsed_input ? o.input_model) IS NOT TRUE
		    AND jsonb_typeof(r.parsed_input) = 'object'
		    AND greatest(octet_length(r.input::text), octet_length(v_text)) < 1000000
		    AND strpos(v_text, '"attachment:') = 0
		    AND NOT r.parsed_input @? '$.**{60}';
		IF v_is_plain AND p_has_pattern THEN
			v_id := nextval('payonce.generation_task_id_seq');
			s.is_deferred := true;
		ELSE
			v_id := payonce.add_task(o.kind, r.parsed_input, s.model, s.key, 100, NULL, o.job,
			    NULL, o.customer, r.input, NULL);
			-- A task that a host has just restored is no pattern.
			s.is_pattern := v_is_plain AND v_id = currval('payonce.generation_task_id_seq');
		END IF;
	ELSIF v_may_order AND payonce.lacks_input(v_id) THEN
		-- An earlier release sent what the key hashes.
		s.restored_input := coalesce((SELECT i FROM unnest(ARRAY[r.whole->'keyed', r.trimmed]) i
		    WHERE i IS NOT NULL AND payonce.is_lost_input(v_id, i::jsonb) LIMIT 1), r.input);
		v_id := payonce.add_task(o.kind, s.restored_input::jsonb, s.model, s.key, 100, NULL, o.job,
		    NULL, o.customer, s.restored_input, NULL);
	END IF;
	s.tasks := ARRAY[v_id];
	RETURN s;
END $$;

-- Whether all of these tasks have left the queue, other than for a vendor batch.
CREATE OR REPLACE FUNCTION payonce.batch_has_started(p_ids bigint[]) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
BEGIN
	RETURN cardinality(p_ids) <= (SELECT count(*) FROM payonce.generation_task t
	    WHERE t.id = ANY (p_ids) AND t.status NOT IN ('WAITING', 'PENDING')
	      AND NOT payonce.is_batch_row(t));
END $$;

-- Whether one of these tasks has a status that the row lists as "retried".
CREATE OR REPLACE FUNCTION payonce.batch_is_retried(p_row json, p_ids bigint[]) RETURNS boolean
LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off
AS $$
BEGIN
	RETURN EXISTS (SELECT FROM payonce.generation_task t
	    WHERE t.id = ANY (p_ids) AND (p_row->>'retried')::jsonb ? t.status::text);
END $$;

-- Replaces the row's tasks if --take, --redo or --retry applies to them.  Returns the tasks
-- that the row then has, and the kind, model and input of each one that is bought.
CREATE OR REPLACE FUNCTION payonce.batch_add_again(o payonce.batch_options, r payonce.batch_row,
    s payonce.batch_row_state, OUT tasks bigint[], OUT orders jsonb[])
LANGUAGE plpgsql AS $$
DECLARE
	v_input	json := coalesce(s.restored_input, r.input);
	v_model	text;	-- for a task that has failed
BEGIN
	tasks := s.tasks;
	IF r.retry IS NOT NULL THEN
		SELECT coalesce(m.model, k.model) INTO v_model
		  FROM payonce.own_model(o.kind, o.model, r.parsed_input) m, payonce.kind k
		 WHERE k.kind = o.kind;
	END IF;
	IF (CASE WHEN s.take_by IS NOT NULL THEN true
	    WHEN s.is_misread OR s.chosen_take IS NOT NULL THEN false
	    WHEN r.redo IS NOT NULL THEN payonce.batch_may_redo(tasks)
	    ELSE payonce.batch_may_retry(tasks, r.parsed_input, r.retry IS NOT NULL, v_model) END)
	THEN
		orders := ARRAY(SELECT jsonb_build_object('kind', t.kind,
			'model', coalesce(CASE WHEN t.status <> 'SUCCEEDED' THEN v_model END, t.model),
			'input', coalesce(v_input, r.steps->t.step->'input', '{}')::jsonb)
		    FROM payonce.generation_task t WHERE t.id = ANY (tasks));
		IF NOT o.is_dry THEN
			tasks := payonce.batch_redo(tasks, coalesce(r.redo, s.take_by, r.retry,
			    r.retry_failed), v_input, r.steps, v_model);
		END IF;
	END IF;
END $$;

-- The entry of batch_task for one of the row's tasks.
CREATE OR REPLACE FUNCTION payonce.batch_add_entry(o payonce.batch_options, r payonce.batch_row,
    s payonce.batch_row_state, p_task bigint) RETURNS payonce.batch_task
LANGUAGE plpgsql AS $$
DECLARE
	b	payonce.batch_task;
BEGIN
	b.task_id := p_task;
	b.holder_id := p_task;
	b.job_id := o.job;
	b.name := r.name;
	b.line := r.line;
	b.is_numbered := r.is_numbered;
	b.is_redo := r.redo IS NOT NULL;
	b.source := r.source;
	b.unsigned := r.unsigned || coalesce(r.salt, '');
	b.take := coalesce(s.take, CASE WHEN s.row_id = 0 AND s.is_new THEN 1 END);
	b.row_id := coalesce(nullif(s.row_id, 0), CASE WHEN b.take IS NOT NULL THEN s.tasks[1] END);
	IF s.is_misread THEN
		-- The task keeps the print of what was sent.  It gets its line at once, so that
		-- batch_misread() does not give it to a later row too.
		UPDATE payonce.batch_task u SET line = r.line WHERE u.task_id = p_task;
	ELSE
		b.row_format := r.format;
		b.number := s.number;
		b.print := r.print;
		b.prints := CASE WHEN r.steps IS NULL THEN r.prints END;
	END IF;
	RETURN b;
END $$;

-- The entries for a row whose result is another take.  The tasks of that take get the
-- row's line, and the row's own tasks record the choice.
CREATE OR REPLACE FUNCTION payonce.batch_add_choice(o payonce.batch_options, r payonce.batch_row,
    s payonce.batch_row_state) RETURNS payonce.batch_task[]
LANGUAGE plpgsql AS $$
DECLARE
	v_row		bigint := coalesce((SELECT max(u.row_id) FROM payonce.batch_task u
			    WHERE u.task_id = ANY (s.tasks)), nullif(s.row_id, 0));
	v_chosen	bigint[] := (SELECT k.tasks FROM payonce.row_takes(v_row) k
			    WHERE k.take = s.chosen_take);
	v_entries	payonce.batch_task[];
	v_id		bigint;
	b		payonce.batch_task;
BEGIN
	FOR b IN SELECT * FROM payonce.batch_task u
	    WHERE u.task_id = ANY (v_chosen) AND u.task_id <> ALL (s.tasks)
	LOOP
		b.name := r.name;
		b.line := r.line;
		b.is_numbered := r.is_numbered;
		b.is_redo := NULL;
		b.holder_id := (SELECT max(i) FROM unnest(s.tasks) i);
		v_entries := array_append(v_entries, b);
	END LOOP;
	FOREACH v_id IN ARRAY s.tasks LOOP
		b := payonce.batch_add_entry(o, r, s, v_id);
		b.line := CASE WHEN v_id = ANY (v_chosen) THEN r.line END;
		b.chosen_take := s.chosen_take;
		v_entries := array_append(v_entries, b);
	END LOOP;
	RETURN v_entries;
END $$;

-- Raises one error for all refused rows.
CREATE OR REPLACE FUNCTION payonce.batch_add_check(o payonce.batch_options,
    p_entries payonce.batch_task[], p_refusals text[]) RETURNS void
LANGUAGE plpgsql STABLE AS $$
BEGIN
	-- A task has one line, and without names such steps have one key.
	p_refusals := p_refusals || ARRAY(SELECT format('lines %s and %s have an equal step and no '
		'names; move one of them to another batch, or add a column "name", which buys '
		'finished rows again', min(n.line), max(n.line))
	    FROM unnest(p_entries) n WHERE o.kind IS NULL
	    GROUP BY n.task_id HAVING count(n.line) > 1 LIMIT 1);
	IF p_refusals <> '{}' THEN
		RAISE data_exception USING MESSAGE = array_to_string(p_refusals, E'\n');
	END IF;
END $$;

-- Orders tasks that differ from p_like only in their numbers, keys and inputs, as
-- add_task() would.  One statement for all takes less than half its time.
CREATE OR REPLACE FUNCTION payonce.batch_add_alike(p_like bigint, p_ids bigint[],
    p_keys text[], p_inputs json[]) RETURNS void
LANGUAGE plpgsql
    SET enable_seqscan = off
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

-- Inserts the entries, or merges them with those of an earlier start.
CREATE OR REPLACE FUNCTION payonce.batch_add_store(p_entries payonce.batch_task[]) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
	INSERT INTO payonce.batch_task AS b SELECT * FROM unnest(p_entries)
	ON CONFLICT (task_id) DO UPDATE SET name = EXCLUDED.name,
	    line = EXCLUDED.line, is_redo = EXCLUDED.is_redo,
	    is_numbered = EXCLUDED.is_numbered, name_digest = NULL, holder_id = EXCLUDED.holder_id,
	    -- A release may know more forms of the same request than the one that stored it.
	    prints = CASE WHEN EXCLUDED.prints @> b.prints THEN EXCLUDED.prints
		WHEN b.prints IS NOT NULL THEN b.prints
		WHEN b.print = EXCLUDED.print THEN EXCLUDED.prints
		WHEN (SELECT t.step IS NULL FROM payonce.generation_task t WHERE t.id = b.task_id)
		THEN b.print || EXCLUDED.prints END,
	    source = coalesce(EXCLUDED.source, b.source),
	    print = coalesce(EXCLUDED.print, b.print),
	    number = coalesce(EXCLUDED.number, b.number),
	    unsigned = coalesce(EXCLUDED.unsigned, b.unsigned),
	    row_id = coalesce(b.row_id, EXCLUDED.row_id),
	    take = coalesce(b.take, EXCLUDED.take), chosen_take = EXCLUDED.chosen_take;
END $$;

-- A batch judges and retries its rows itself, so their steps have neither of these members.
CREATE OR REPLACE FUNCTION payonce.batch_check_steps(p_steps jsonb) RETURNS void
LANGUAGE plpgsql STABLE AS $$
DECLARE
	v	record;
BEGIN
	SELECT s.key AS step, m.name INTO v
	  FROM jsonb_each(p_steps) s, unnest('{attempts,optional,start_within,fallback_for}'::text[]) m(name)
	 WHERE s.value ? m.name;
	IF FOUND THEN
		RAISE EXCEPTION 'payonce: step %: a batch''s steps cannot have "%"', v.step, v.name
		    USING ERRCODE = 'invalid_parameter_value',
		    HINT = 'remove it from the template; --retry buys the failed steps again';
	END IF;
END $$;
