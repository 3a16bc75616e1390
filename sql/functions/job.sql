-- job.sql - jobs: named steps, of which one feeds the next.
--
-- A step is a task like any other.  What makes it a step is its name, and that
-- its input may say what it takes from another one's result: a reference,
-- {"from": STEP, "as": ...}.  The input stays as it was written.  A claim
-- puts the values in the places of the references and keeps what it made
-- (sent_input).  From the mark on that is fixed, so that a request that is sent
-- again is the same one.

-- An object with both members is a reference, wherever it stands.
CREATE OR REPLACE FUNCTION payonce.references_in(p_input jsonb)
RETURNS TABLE (place text[], ref jsonb)
LANGUAGE plpgsql IMMUTABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	RETURN QUERY
	WITH RECURSIVE node AS (
		SELECT '{}'::text[] AS place, p_input AS v
		UNION ALL
		SELECT n.place || c.name, c.v FROM node n CROSS JOIN LATERAL (
			SELECT m.key AS name, m.value AS v
			  FROM jsonb_each(CASE WHEN jsonb_typeof(n.v) = 'object'
				AND NOT n.v ?& ARRAY['from', 'as']
				THEN n.v END) m
			UNION ALL
			SELECT (e.ord - 1)::text, e.value
			  FROM jsonb_array_elements(CASE WHEN jsonb_typeof(n.v)
				= 'array' THEN n.v END)
				WITH ORDINALITY AS e(value, ord)) c
		 WHERE jsonb_typeof(c.v) IN ('object', 'array'))
	SELECT n.place, n.v FROM node n
	 WHERE jsonb_typeof(n.v) = 'object' AND n.v ?& ARRAY['from', 'as']
	 ORDER BY n.place;
END $$;

-- The steps whose files an input has in itself; NULL for what is no step.
CREATE OR REPLACE FUNCTION payonce.files_sent(p_step text, p_input jsonb) RETURNS text[]
LANGUAGE plpgsql IMMUTABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	RETURN CASE WHEN p_step IS NOT NULL THEN ARRAY(
		SELECT r.ref->>'from' FROM payonce.references_in(p_input) r
		 WHERE r.ref->>'as' IN ('file', 'base64', 'upload')) END;
END $$;

-- A JSON pointer (RFC 6901) as a path; NULL: it is none.
CREATE OR REPLACE FUNCTION payonce.pointer_path(p_pointer text) RETURNS text[]
LANGUAGE plpgsql IMMUTABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	RETURN CASE WHEN p_pointer ~ '^(/([^~]|~[01])*)?$' THEN ARRAY(
		SELECT replace(replace(s.word, '~1', '/'), '~0', '~')
		  FROM unnest((string_to_array(p_pointer, '/'))[2:])
			WITH ORDINALITY AS s(word, ord) ORDER BY s.ord) END;
END $$;

-- What a result has where a pointer ends, for the person who compares both.
CREATE OR REPLACE FUNCTION payonce.describe_end(p_result jsonb, p_path text[])
RETURNS text
LANGUAGE plpgsql IMMUTABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
DECLARE
	v	jsonb := p_result;
	v_at	text := '';
BEGIN
	FOR i IN 1 .. cardinality(p_path) LOOP
		EXIT WHEN v #> p_path[i:i] IS NULL;
		v := v #> p_path[i:i];
		v_at := v_at || '/' || p_path[i];
	END LOOP;
	RETURN format('%s is %s', CASE v_at WHEN '' THEN 'the result'
	    ELSE v_at END, CASE jsonb_typeof(v)
	    WHEN 'object' THEN 'an object with ' || coalesce((
		SELECT string_agg(k.name, ', ')
		  FROM (SELECT jsonb_object_keys(v) AS name LIMIT 20) k),
		'nothing in it')
	    WHEN 'array' THEN format('a list of %s', jsonb_array_length(v))
	    ELSE left(v::text, 100) END);
END $$;

-- Whether a safety filter replaced this artifact with a black image.  fal
-- reports that beside the images, and calls the request a success.
CREATE OR REPLACE FUNCTION payonce.is_blacked_out(p_result jsonb, p_n int)
RETURNS boolean LANGUAGE plpgsql IMMUTABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
DECLARE
	v_flags	jsonb := coalesce(p_result #> '{output,has_nsfw_concepts}',
	    p_result #> '{output,nsfw_content_detected}');
	v_n	int;
BEGIN
	IF v_flags IS NULL THEN
		RETURN false;
	END IF;
	-- images with the same URL are one artifact
	SELECT min(i.ord) - 1 INTO v_n
	  FROM jsonb_path_query(p_result, '$.output.images[*]')
		WITH ORDINALITY AS i(image, ord)
	 WHERE i.image->>'url' IN (p_result->'artifacts'->p_n->>'url',
		payonce.file_mark() || (p_result->'artifacts'->p_n->>'path'));
	RETURN coalesce(v_flags->coalesce(v_n, p_n) @> 'true', false);
END $$;

-- Why a part of a parent's result cannot be passed on as it is; NULL: it can.
-- common/transfer/result.h says which strings are references to files.
CREATE OR REPLACE FUNCTION payonce.value_fault(p_value jsonb, p_result jsonb,
    p_parent bigint, p_is_paid boolean, p_is_expired boolean)
RETURNS text LANGUAGE plpgsql IMMUTABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
DECLARE
	v_text	text;
	v_n	int;
BEGIN
	FOR v_text IN SELECT s #>> '{}' FROM jsonb_path_query(p_value,
	    'strict $.** ? (@ starts with $mark || @ starts with "http")',
	    jsonb_build_object('mark', payonce.file_mark())) s
	LOOP
		SELECT min(a.ord) - 1 INTO v_n
		  FROM jsonb_path_query(p_result, '$.artifacts[*]')
			WITH ORDINALITY AS a(file, ord)
		 WHERE p_is_paid AND v_text = coalesce(a.file->>'url',
			payonce.file_mark() || (a.file->>'path'));
		IF starts_with(v_text, payonce.file_mark()) THEN
			IF v_n IS NOT NULL
			    OR p_result->'output' = to_jsonb(v_text)
			    OR (p_is_paid AND NOT p_result ? 'has_literals'
			    AND payonce.response_file(to_jsonb(v_text), p_parent)
				IS NOT NULL) THEN
				RETURN 'is in a file; "as": "file" takes a '
				    'file';
			END IF;
		ELSIF v_n IS NOT NULL AND p_is_expired THEN
			RETURN 'has a URL that has expired; "as": "file" '
			    'takes the file';
		ELSIF payonce.is_blacked_out(p_result, v_n) THEN
			RETURN 'has an image that the provider''s safety '
			    'filter blacked out';
		END IF;
	END LOOP;
	RETURN NULL;
END $$;

-- The value of one reference.  NULL, and a sentence in fault: there is none.
-- A local program gets the path of a file.  For a provider a mark stands before
-- it, "payonce-file:" and the like: the worker puts in its place the bytes, or
-- the address that the file got from the provider.
CREATE OR REPLACE FUNCTION payonce.referred(p_child bigint, p_ref jsonb,
    p_is_local boolean, OUT value jsonb, OUT fault text)
LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
DECLARE
	v_as	text := p_ref->>'as';
	v_n	int := coalesce((p_ref->>'index')::int, 0);
	v_path	text[] := payonce.pointer_path(coalesce(p_ref->>'at',
	    '/output'));
	v_who	text;
	v	jsonb;
	v_id	bigint;
	v_paid	boolean;
	v_old	boolean;
BEGIN
	-- the last tenth of a URL's lifetime is left for the provider's queue
	SELECT t.result, format('step %s (task %s)', t.step, t.id), t.id,
	    t.provider IS NOT NULL, now() > t.fetch_before - greatest(
		(t.fetch_before - t.result_at) / 10, interval '0')
	  INTO v, v_who, v_id, v_paid, v_old
	  FROM payonce.task_dep d
	  JOIN payonce.generation_task t ON t.id = d.parent
	 WHERE d.child = p_child AND t.step = p_ref->>'from';
	IF v_as = 'answer' THEN
		SELECT a.value, v_who || ': ' || a.fault INTO value, fault
		  FROM payonce.step_answer(v_id,
			payonce.pointer_path(p_ref->>'at')) a;
		RETURN;
	ELSIF v_as IN ('base64', 'upload') AND p_is_local THEN
		fault := 'a local program gets the path of a file, by "as": '
		    '"file"';
		RETURN;
	ELSIF v_as IN ('url', 'file', 'base64', 'upload') THEN
		IF payonce.is_blacked_out(v, v_n) THEN
			fault := format('file %s of %s was blacked out by the '
			    'provider''s safety filter; change that step''s '
			    'input, or take another "index"', v_n, v_who);
			RETURN;
		ELSIF v_as = 'url' AND v_old AND v->'artifacts'->v_n ? 'url' THEN
			IF p_is_local THEN
				fault := format('the URL of file %s of %s has '
				    'expired; "as": "file" takes the file',
				    v_n, v_who);
				RETURN;
			END IF;
			v_as := 'file';
		END IF;
		value := v->'artifacts'->v_n->CASE v_as WHEN 'url' THEN 'url'
		    ELSE 'path' END;
		IF jsonb_typeof(value) = 'string' THEN
			IF v_as <> 'url' AND NOT p_is_local THEN
				value := to_jsonb(format('payonce-%s:%s', v_as,
				    value #>> '{}'));
			END IF;
			RETURN;
		END IF;
		value := NULL;
		fault := format('%s has no %s %s: %s', v_who, CASE v_as
		    WHEN 'url' THEN 'address for file' ELSE 'file' END, v_n,
		    CASE WHEN v->'artifacts'->v_n IS NULL THEN format(
			'it has %s, counted from 0',
			jsonb_array_length(CASE jsonb_typeof(v->'artifacts')
			WHEN 'array' THEN v->'artifacts' ELSE '[]' END))
		    ELSE 'nobody named one; "as": "file" sends the file itself'
		    END);
		RETURN;
	END IF;
	value := v #> v_path;
	-- a local program has the files, whatever became of their URLs
	fault := payonce.value_fault(value, v, v_id, v_paid,
	    v_old AND NOT p_is_local);
	-- Replicate returns a language model's text as a list of tokens
	IF v_as = 'text' AND v_paid AND v_path = '{output,output}'
	    AND jsonb_typeof(value) = 'array' AND v->'artifacts'->0 IS NULL
	    AND NOT jsonb_path_exists(value,
		'strict $[*] ? (@.type() != "string")', silent => true) THEN
		value := to_jsonb(array_to_string(ARRAY(
		    SELECT jsonb_array_elements_text(value)), ''));
	END IF;
	IF value IS NULL OR (v_as = 'text' AND (value = 'null'
	    OR (v_paid AND NOT p_is_local AND value #>> '{}' ~ '^\s*$'))) THEN
		value := NULL;
		fault := format('%s has nothing at %s: %s', v_who,
		    coalesce(p_ref->>'at', '/output'),
		    payonce.describe_end(v, v_path));
	ELSIF fault IS NOT NULL THEN
		value := NULL;
		fault := format('what %s has at %s %s', v_who,
		    coalesce(p_ref->>'at', '/output'), fault);
	ELSIF v_as = 'text' THEN
		value := to_jsonb(value #>> '{}');
	END IF;
END $$;

-- fill_input() is what is sent for a step: its input with the values.  NULL:
-- the input as it is; a string: why there is none.  It never fails, because a
-- claim takes many tasks at once.
CREATE OR REPLACE FUNCTION payonce.fill_input(p_task bigint, p_input jsonb,
    p_is_local boolean) RETURNS jsonb
LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
DECLARE
	r	record;
	v	record;
	v_input	jsonb := p_input;
BEGIN
	FOR r IN SELECT * FROM payonce.references_in(p_input) LOOP
		IF r.ref->>'from' LIKE 'attachment:%' THEN
			SELECT * INTO v FROM payonce.attached(p_task, r.ref,
			    r.place, p_is_local);
		ELSE
			SELECT * INTO v FROM payonce.referred(p_task, r.ref,
			    p_is_local);
		END IF;
		IF v.value IS NULL THEN
			RETURN to_jsonb(format('%s: %s', array_to_string(
			    r.place, '/'), v.fault));
		END IF;
		v_input := jsonb_set(v_input, r.place, v.value);
		-- what enqueue() takes, too
		IF pg_column_size(v_input) > 16777216 THEN
			RETURN to_jsonb(format('%s: with what it takes from '
			    'step %s the input has more than 16777216 bytes',
			    array_to_string(r.place, '/'), r.ref->>'from'));
		END IF;
	END LOOP;
	RETURN nullif(v_input, p_input);
END $$;

-- Serializes p_value with its members in the order that p_written has them.
CREATE OR REPLACE FUNCTION payonce.in_order(p_value jsonb, p_written json)
RETURNS text LANGUAGE plpgsql IMMUTABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	CASE jsonb_typeof(p_value) || '/' || json_typeof(p_written)
	WHEN 'object/object' THEN
		RETURN (SELECT concat('{', string_agg(to_jsonb(v.key)::text ||
		    ': ' || payonce.in_order(v.value, w.value), ', '
		    ORDER BY w.ordinality, v.ordinality), '}')
		  FROM jsonb_each(p_value) WITH ORDINALITY v
		  LEFT JOIN json_each(p_written) WITH ORDINALITY w USING (key));
	WHEN 'array/array' THEN
		RETURN (SELECT concat('[', string_agg(payonce.in_order(v.value,
		    w.value), ', ' ORDER BY ordinality), ']')
		  FROM jsonb_array_elements(p_value) WITH ORDINALITY v
		  LEFT JOIN json_array_elements(p_written) WITH ORDINALITY w
			USING (ordinality));
	ELSE
		RETURN p_value::text;
	END CASE;
END $$;

-- A step's input as its worker gets it.  The worker finds files by the spelling
-- of "payonce-file:" and the like, so every such string that no reference made
-- is spelled with a JSON escape (worker/file/input.c).
CREATE OR REPLACE FUNCTION payonce.worker_input(p_input jsonb, p_sent jsonb,
    p_written json DEFAULT NULL)
RETURNS text LANGUAGE plpgsql IMMUTABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
DECLARE
	v_text	text := p_sent::text;
	v_tag	text;
	v_place	text[];
BEGIN
	IF jsonb_typeof(p_sent) = 'string' OR strpos(v_text, '"payonce-') = 0
	THEN
		RETURN payonce.in_order(p_sent, p_written);
	END IF;
	-- hides the real ones meanwhile: no text contains its own digest
	v_tag := encode(sha256(convert_to(v_text, 'UTF8')), 'hex');
	FOR v_place IN SELECT r.place FROM payonce.references_in(p_input) r
	    WHERE r.ref->>'as' NOT IN ('text', 'value', 'answer')
	LOOP
		p_sent := jsonb_set(p_sent, v_place,
		    to_jsonb(v_tag || (p_sent #>> v_place)));
	END LOOP;
	RETURN replace(regexp_replace(payonce.in_order(p_sent, p_written),
	    '(?<!\\)"payonce-',
	    '"\\u0070ayonce-', 'g'), v_tag, '');
END $$;

CREATE OR REPLACE FUNCTION payonce.check_step_count(p_steps jsonb) RETURNS void
LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	IF (SELECT count(*) FROM jsonb_object_keys(p_steps)) > 1000 THEN
		RAISE EXCEPTION 'payonce: a job has at most 1000 steps'
		    USING ERRCODE = 'program_limit_exceeded';
	END IF;
END $$;

-- Raises an error unless this has the outer form of a job.
CREATE OR REPLACE FUNCTION payonce.check_job(p_job jsonb) RETURNS void
LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
DECLARE
	v_steps	jsonb := p_job->'steps';
BEGIN
	IF jsonb_typeof(v_steps) IS DISTINCT FROM 'object' OR v_steps = '{}'
	    OR p_job - 'steps' <> '{}' THEN
		RAISE EXCEPTION 'payonce: a job must be an object with one '
		    'member, "steps", and that an object with a member for '
		    'each step'
		    USING ERRCODE = 'invalid_parameter_value',
		    HINT = 'such as {"steps": {"still": {"kind": "image", '
			'"input": {"prompt": "a red fox"}}}}';
	END IF;
	PERFORM payonce.check_step_count(v_steps);
END $$;

-- check_step() refuses what can never run, and returns the steps that this one
-- waits for: those of "after" first, since a local program gets its files in
-- that order.
CREATE OR REPLACE FUNCTION payonce.check_step(p_name text, p_steps jsonb) RETURNS text[]
LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
DECLARE
	v_step	jsonb := p_steps->p_name;
	v_after	jsonb := coalesce(v_step->'after', '[]');
	v_fault	text;
	v_hint	text;
	v_names	text[];
	r	record;
	v_kind	payonce.kind;		-- of this step; NULL: unknown
BEGIN
	IF p_name !~ '^[A-Za-z0-9][A-Za-z0-9_.-]{0,63}$' THEN
		v_fault := 'its name must be a word of at most 64 letters, '
		    'digits, _, . and -, and begin with a letter or digit';
	ELSIF jsonb_typeof(v_step) <> 'object' THEN
		v_fault := format('it must be an object, not %s',
		    jsonb_typeof(v_step));
		v_hint := 'such as {"kind": "image", "input": {"prompt": "a '
		    'red fox"}}';
	ELSIF jsonb_typeof(v_after) <> 'array' OR jsonb_path_exists(v_after,
	    'strict $[*] ? (@.type() != "string")') THEN
		v_fault := '"after" must be a list of steps';
		v_hint := 'such as "after": ["still"]';
	ELSIF v_step->'priority' NOT BETWEEN '0' AND '32767'
	    OR v_step->>'priority' !~ '^[0-9]+$' THEN
		v_fault := '"priority" must be a whole number from 0 (first) '
		    'to 32767';
	ELSE
		SELECT format('there is no member "%s"', k.name)
		  INTO v_fault FROM jsonb_object_keys(v_step) AS k(name)
		 WHERE k.name NOT IN ('kind', 'model', 'input', 'priority',
			'after', 'try') LIMIT 1;
		v_hint := 'a step has kind, model, input, priority, after and '
		    'try';
	END IF;
	IF v_fault IS NULL THEN
		-- half a reference would be sent, and paid, as it is
		SELECT format('{"from": "%s"} does not say "as" what: url, '
		    'file, base64, upload, text, value or answer', o.v->>'from')
		  INTO v_fault
		  FROM jsonb_path_query(v_step->'input',
			'strict $.** ? (@.type() == "object")') AS o(v)
		 WHERE o.v - 'from' = '{}' AND p_steps ? (o.v->>'from')
		 LIMIT 1;
	END IF;
	IF v_fault IS NULL THEN
		v_names := ARRAY(SELECT jsonb_array_elements_text(v_after));
		FOR r IN SELECT array_to_string(f.place, '/') AS place, f.ref,
			    f.ref->>'from' AS step, f.ref->>'as' AS form,
			    payonce.pointer_path(f.ref->>'at') AS path
			  FROM payonce.references_in(v_step->'input') f
			 WHERE (f.ref->>'from' LIKE 'attachment:%') IS NOT TRUE
		LOOP
			SELECT k.* INTO v_kind FROM payonce.kind k
			 WHERE k.kind = v_step->>'kind';
			v_names := v_names || r.step;
			v_hint := NULL;
			v_fault := coalesce(nullif(r.place, ''), 'input') ||
			    ': ' || CASE
			    WHEN r.place = '' THEN 'it must be an object of '
				'its own, with references in it'
			    WHEN r.form IS NULL OR r.form NOT IN ('url', 'file',
				'base64', 'upload', 'answer', 'text', 'value')
			    THEN format('"as" must be url, file, base64, upload, '
				'text, value or answer, not %s', r.ref->'as')
			    WHEN r.form NOT IN ('answer', 'text', 'value')
				AND r.ref - ARRAY['from', 'as', 'index'] <> '{}'
			    THEN format('only "index" is allowed beside "from" '
				'and "as": "%s"', r.form)
			    WHEN r.form IN ('answer', 'text', 'value')
				AND r.ref - ARRAY['from', 'as', 'at'] <> '{}'
			    THEN format('only "at" is allowed beside "from" '
				'and "as": "%s"', r.form)
			    WHEN r.ref ? 'index' AND r.ref->>'index'
				!~ '^[0-9]{1,4}$'
			    THEN format('"index" must be the number of a file, '
				'counted from 0, not %s', r.ref->'index')
			    WHEN r.ref ? 'at' AND (jsonb_typeof(r.ref->'at')
				<> 'string' OR r.path IS NULL
				OR r.form <> 'answer'
				AND r.path[1] NOT IN ('output', 'artifacts'))
			    THEN format('"at" must be a JSON pointer into a '
				'result, such as "/output/text" or '
				'"/artifacts/0/type", not %s', r.ref->'at')
			    -- its bill would be in vain
			    WHEN r.form = 'url' AND EXISTS (
				SELECT FROM payonce.kind k
				 WHERE k.kind = p_steps->r.step->>'kind'
				   AND k.provider IS NULL)
			    THEN format('step %s is a local program, whose '
				'files have no address: take them "as": "file"',
				r.step)
			    WHEN r.form IN ('base64', 'upload') AND
				v_kind.kind IS NOT NULL AND v_kind.provider IS NULL
			    THEN 'a local program gets the path of a file, by '
				'"as": "file"'
			    WHEN r.form = 'upload' AND NOT v_kind.has_upload
			    THEN format('provider %s takes no uploads: its '
				'file has no upload { }, or idempotency.ttl as '
				'well; take it "as": "file"', v_kind.provider)
			    END;
			EXIT WHEN v_fault IS NOT NULL;
		END LOOP;
	END IF;
	IF v_fault IS NULL THEN
		SELECT CASE WHEN n.name = p_name THEN 'it waits for itself'
			ELSE format('it waits for "%s", and this job has no '
			'such step', n.name) END,
		    'the steps are ' || (SELECT string_agg(k.name, ', ')
			FROM (SELECT jsonb_object_keys(p_steps) AS name
			LIMIT 50) k)
		  INTO v_fault, v_hint FROM unnest(v_names) AS n(name)
		 WHERE n.name = p_name OR NOT p_steps ? coalesce(n.name, '')
		 LIMIT 1;
	END IF;
	IF v_fault IS NOT NULL THEN
		RAISE EXCEPTION 'payonce: step %: %', p_name, v_fault
		    USING ERRCODE = 'invalid_parameter_value',
		    HINT = coalesce(v_hint, 'see JOBS in payonce(1)');
	END IF;
	RETURN v_names;
END $$;

-- The end of a step's dedupe key.  Released keys must match, so it never changes.
CREATE OR REPLACE FUNCTION payonce.step_digest(p_step jsonb, p_parents jsonb) RETURNS text
LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	RETURN encode(sha256(convert_to(payonce.unnamed(jsonb_build_array(
	    p_step - ARRAY['priority', 'after'], p_parents)::text), 'UTF8')), 'hex');
END $$;

-- Finds or creates the task of each step, parents first.  p_prefix begins their
-- dedupe keys.  A dry run creates none.
CREATE OR REPLACE FUNCTION payonce.add_steps(p_job bigint, p_steps json,
    p_prefix text, p_customer text, p_is_dry boolean)
RETURNS TABLE (task_id bigint, is_new boolean, spec jsonb)
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
#variable_conflict use_column
DECLARE
	v_steps		jsonb := p_steps;
	v_written	jsonb;		-- step: the text of its input
	v_waits		jsonb := '{}';	-- step: those it waits for
	v_ids		jsonb := '{}';	-- step: its task
	v_digests	jsonb := '{}';
	v_step		jsonb;
	v_parents	jsonb;		-- their digests
	v_digest	text;
	v_ready		text[];
	v_name		text;
	v_key		text;
	v_id		bigint;
	v_state		text;
	v_message	text;
	v_hint		text;
BEGIN
	PERFORM payonce.check_step_count(v_steps);
	SELECT s.key INTO v_name FROM json_each(p_steps) s
	 GROUP BY s.key HAVING count(*) > 1;
	IF FOUND THEN
		RAISE EXCEPTION 'payonce: step % appears twice', v_name
		    USING ERRCODE = 'invalid_parameter_value';
	END IF;
	SELECT jsonb_object_agg(s.key, (s.value->'input')::text) INTO v_written
	  FROM json_each(p_steps) s;
	SELECT jsonb_object_agg(k.name, payonce.check_step(k.name, v_steps))
	  INTO v_waits FROM jsonb_object_keys(v_steps) AS k(name);

	WHILE v_waits <> '{}' LOOP
		v_ready := ARRAY(SELECT w.key FROM jsonb_each(v_waits) w
			 WHERE NOT EXISTS (
				SELECT FROM jsonb_array_elements_text(w.value)
				    AS p(name) WHERE v_waits ? p.name));
		IF v_ready = '{}' THEN
			RAISE EXCEPTION 'payonce: none of these steps can '
			    'begin, since each waits for another of them: %',
			    (SELECT string_agg(k.name, ', ')
			    FROM jsonb_object_keys(v_waits) AS k(name))
			    USING ERRCODE = 'invalid_parameter_value';
		END IF;
		FOREACH v_name IN ARRAY v_ready LOOP
			v_step := v_steps->v_name;
			v_parents := (SELECT jsonb_agg(v_digests->p.name ORDER BY p.ord)
			    FROM jsonb_array_elements_text(v_waits->v_name)
				WITH ORDINALITY AS p(name, ord));
			v_digest := payonce.step_digest(v_step, v_parents);
			-- Under the key of a job, a step keeps the digest of its first signatures.
			IF p_prefix LIKE 'job %'
			    AND EXISTS (SELECT FROM payonce.signed_urls(v_step->'input')) THEN
				v_digest := coalesce((SELECT d.digest
				    FROM payonce.generation_task t, payonce.step_digest(jsonb_set(
					v_step, '{input}', t.input), v_parents) d(digest)
				   WHERE t.job_id = p_job AND t.step = v_name
				     AND t.dedupe_key = p_prefix || format('/%s/%s', v_name, d.digest)
				     AND payonce.is_same_input(t.input, v_step->'input')
				   ORDER BY d.digest <> v_digest, t.id DESC LIMIT 1), v_digest);
			END IF;
			v_digests := v_digests || jsonb_build_object(v_name, v_digest);
			v_key := p_prefix || format('/%s/%s', v_name,
			    v_digests->>v_name);
			SELECT t.id INTO v_id FROM payonce.generation_task t
			 WHERE t.dedupe_key = v_key;
			is_new := v_id IS NULL;
			IF NOT is_new AND NOT p_is_dry THEN
				PERFORM payonce.take_signatures(v_id, v_step->'input');
			END IF;
			IF (is_new OR payonce.lacks_input(v_id))
			    AND NOT p_is_dry THEN
				BEGIN
					v_id := payonce.add_task(v_step->>'kind',
					    coalesce(v_step->'input', '{}'),
					    model => payonce.order_model(
						v_step->>'kind', v_step->>'model',
						v_step->'input', v_key),
					    dedupe_key => v_key,
					    priority => coalesce((v_step
						->>'priority')::int, 100),
					    job_id => p_job, after => ARRAY(
						SELECT (v_ids->>p.name)::bigint
						  FROM jsonb_array_elements_text(
							v_waits->v_name)
							AS p(name)),
					    customer => p_customer,
					    run_at => NULL, step => v_name,
					    input_json => (v_written
						->>v_name)::json);
				EXCEPTION WHEN invalid_parameter_value
				    OR program_limit_exceeded THEN
					GET STACKED DIAGNOSTICS
					    v_state = RETURNED_SQLSTATE,
					    v_message = MESSAGE_TEXT,
					    v_hint = PG_EXCEPTION_HINT;
					RAISE EXCEPTION 'payonce: step %: %',
					    v_name, replace(v_message,
						'payonce: ', '')
					    USING ERRCODE = v_state,
					    HINT = coalesce(nullif(v_hint, ''),
						'nothing was enqueued');
				END;
			END IF;
			v_ids := v_ids || jsonb_build_object(v_name, v_id);
			task_id := v_id;
			spec := v_step;
			RETURN NEXT;
		END LOOP;
		v_waits := v_waits - v_ready;
	END LOOP;
END $$;

CREATE OR REPLACE FUNCTION payonce.lock_job(p_key text) RETURNS bigint
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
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

-- Cancels replaced tasks that have not started.  They give up their keys, in
-- case the change is reverted.  A row at the vendor is withdrawn if it comes back
-- (requeue_rows()).  A tick may hold a task's lock for a moment.  If that task were
-- skipped it would be bought, so this waits.
CREATE OR REPLACE FUNCTION payonce.withdraw(p_ids bigint[]) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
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
--   "as": "url"    the provider's address of a file; "index" counts from 0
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
-- another step, which buys it again.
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
BEGIN
	PERFORM payonce.check_job(job::jsonb);
	v_job := payonce.lock_job(dedupe_key);
	IF (SELECT bool_and(t.customer <> nullif(enqueue_job_json.customer, ''))
	    FROM payonce.generation_task t
	   WHERE t.job_id = v_job AND t.step IS NOT NULL AND t.customer <> '') THEN
		RAISE EXCEPTION 'payonce: dedupe_key % belongs to job %, which is '
		    'another customer''s', quote_literal(dedupe_key), v_job
		    USING ERRCODE = 'unique_violation',
		    HINT = 'nothing was enqueued; use a key that a restore of the '
			'database cannot repeat, such as a UUID';
	END IF;
	v_ids := ARRAY(SELECT s.task_id FROM payonce.add_steps(v_job,
	    job->'steps', CASE WHEN dedupe_key IS NOT NULL
	    THEN 'job ' || v_job END, customer, false) s ORDER BY 1);
	-- Until this commits, a standing decision would still see these steps as wanted.
	PERFORM FROM payonce.generation_task t
	  WHERE t.id = ANY (ARRAY(SELECT unnest(j.tasks) FROM payonce.job j WHERE j.id = v_job
		EXCEPT SELECT unnest(v_ids)))
	    AND t.finished_at IS NULL ORDER BY t.id FOR NO KEY UPDATE;
	UPDATE payonce.job j SET tasks = v_ids WHERE j.id = v_job;
	PERFORM payonce.withdraw(ARRAY(SELECT t.id FROM payonce.generation_task t
	    WHERE t.job_id = v_job AND t.step IS NOT NULL
	      AND t.id <> ALL (v_ids)));
	RETURN v_job;
END $$;
