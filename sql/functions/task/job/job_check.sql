-- job_check.sql - refuses a job or a step that can never run.

CREATE OR REPLACE FUNCTION payonce.check_step_count(p_steps jsonb) RETURNS void
LANGUAGE plpgsql STABLE AS $$
BEGIN
	IF (SELECT count(*) FROM jsonb_object_keys(p_steps)) > 1000 THEN
		RAISE EXCEPTION 'payonce: a job has at most 1000 steps'
		    USING ERRCODE = 'program_limit_exceeded';
	END IF;
END $$;

-- Raises an error unless this has the outer form of a job.
CREATE OR REPLACE FUNCTION payonce.check_job(p_job jsonb) RETURNS void
LANGUAGE plpgsql STABLE AS $$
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
LANGUAGE plpgsql STABLE AS $$
DECLARE
	v_step	jsonb := p_steps->p_name;
	v_after	jsonb := coalesce(v_step->'after', '[]');
	v_fault	text;
	v_hint	text;
	v_names	text[];
	r	record;
	v_kind	payonce.kind;		-- of this step; NULL: unknown
	v_is_local boolean;
	v_is_from_local boolean;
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
	ELSIF (v_step->'attempts')::text !~ '^[1-5]$' THEN
		v_fault := '"attempts" must be a whole number from 1 to 5';
		v_hint := 'it includes the first attempt';
	ELSIF jsonb_typeof(v_step->'optional') <> 'boolean' THEN
		v_fault := '"optional" must be true or false';
	ELSE
		SELECT format('there is no member "%s"', k.name)
		  INTO v_fault FROM jsonb_object_keys(v_step) AS k(name)
		 WHERE k.name NOT IN ('kind', 'model', 'input', 'priority',
			'after', 'try', 'attempts', 'optional', 'start_within', 'fallback_for') LIMIT 1;
		v_hint := 'a step has kind, model, input, priority, after, try, '
		    'attempts, optional, start_within and fallback_for';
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
			v_is_local := FOUND AND v_kind.provider IS NULL;
			v_is_from_local := EXISTS (SELECT FROM payonce.kind k
			    WHERE k.kind = p_steps->r.step->>'kind' AND k.provider IS NULL);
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
			    WHEN r.form = 'url' AND v_is_from_local AND v_is_local
			    THEN format('step %s is a local program, whose '
				'files have no address: take them "as": "file"',
				r.step)
			    -- the earlier steps would be paid in vain
			    WHEN r.form = 'url' AND v_is_from_local
				AND v_kind.file_form = 'url'
			    THEN format('provider %s takes only links, and step '
				'%s is a local program: let it publish its file and '
				'print the link, and take that "as": "text"',
				v_kind.provider, r.step)
			    WHEN r.form IN ('base64', 'upload') AND v_is_local
			    THEN 'a local program gets the path of a file, by '
				'"as": "file"'
			    WHEN r.form = 'upload' AND NOT v_kind.has_upload
			    THEN format('provider %s takes no uploads, which '
				'need a provider file with upload { } and without '
				'idempotency.ttl; write "as": "file" instead',
				v_kind.provider)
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
	IF v_fault IS NULL THEN
		v_fault := payonce.fallback_fault(p_name, p_steps, v_names);
		v_hint := NULL;
	END IF;
	IF v_fault IS NOT NULL THEN
		RAISE EXCEPTION 'payonce: step %: %', p_name, v_fault
		    USING ERRCODE = 'invalid_parameter_value',
		    HINT = coalesce(v_hint, 'see "Jobs" in reference/SQL.md');
	END IF;
	RETURN v_names;
END $$;

-- Checks all steps, and returns an object that lists the parents of each.
CREATE OR REPLACE FUNCTION payonce.check_steps(p_steps json) RETURNS jsonb
LANGUAGE plpgsql STABLE AS $$
DECLARE
	v_steps	jsonb := p_steps;
	v_name	text;
BEGIN
	PERFORM payonce.check_step_count(v_steps);
	SELECT s.key INTO v_name FROM json_each(p_steps) s
	 GROUP BY s.key HAVING count(*) > 1;
	IF FOUND THEN
		RAISE EXCEPTION 'payonce: step % appears twice', v_name
		    USING ERRCODE = 'invalid_parameter_value';
	END IF;
	RETURN (SELECT jsonb_object_agg(k.name, payonce.check_step(k.name, v_steps))
	    FROM jsonb_object_keys(v_steps) AS k(name));
END $$;

-- Sorts the steps of that object so that each follows its parents, or refuses a cycle.
CREATE OR REPLACE FUNCTION payonce.sort_steps(p_waits jsonb) RETURNS text[]
LANGUAGE plpgsql STABLE AS $$
DECLARE
	v_sorted	text[] := '{}'::text[];
	v_ready		text[];
BEGIN
	WHILE p_waits <> '{}' LOOP
		v_ready := ARRAY(SELECT w.key FROM jsonb_each(p_waits) w
			 WHERE NOT EXISTS (
				SELECT FROM jsonb_array_elements_text(w.value)
				    AS p(name) WHERE p_waits ? p.name));
		IF v_ready = '{}' THEN
			RAISE EXCEPTION 'payonce: none of these steps can '
			    'begin, since each waits for another of them: %',
			    (SELECT string_agg(k.name, ', ')
			    FROM jsonb_object_keys(p_waits) AS k(name))
			    USING ERRCODE = 'invalid_parameter_value';
		END IF;
		v_sorted := v_sorted || v_ready;
		p_waits := p_waits - v_ready;
	END LOOP;
	RETURN v_sorted;
END $$;
