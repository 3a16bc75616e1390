-- job_edit.sql - what a new order under a job's key would buy, and what is doubtful about it.

-- Why no new step can follow this task, and what helps; NULL if one can.
CREATE OR REPLACE FUNCTION payonce.obstacle(p_task bigint) RETURNS text
LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
DECLARE
	t	payonce.generation_task;
BEGIN
	SELECT * INTO t FROM payonce.generation_task g WHERE g.id = p_task;
	IF t.purged_at IS NOT NULL THEN
		RETURN format('%s was purged; change that step''s "try"', payonce.step_label(t));
	ELSIF t.status IN ('FAILED', 'CANCELED') THEN
		RETURN format('%s ended as %s; change that step''s "try", or run `payonce retry %s`',
		    payonce.step_label(t), t.status, t.id);
	END IF;
	RETURN NULL;
END $$;

-- Warns of new steps that repeat the paid work of a replaced step with another name.
-- p_new has their rows of add_steps(), and p_kept the tasks that the job keeps.
CREATE OR REPLACE FUNCTION payonce.renaming_warnings(p_job bigint, p_new jsonb[],
    p_kept bigint[]) RETURNS text[]
LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
    SET enable_seqscan = off SET enable_hashjoin = on SET enable_nestloop = off
AS $$
BEGIN
	RETURN ARRAY(WITH replaced AS MATERIALIZED (
		SELECT DISTINCT ON (right(t.dedupe_key, 64)) t AS task,
		    payonce.comparable_input(t.input) AS input
		  FROM payonce.generation_task t
		 WHERE t.job_id = p_job AND t.step IS NOT NULL AND t.id <> ALL (p_kept)
		   AND (t.submit_started_at IS NOT NULL AND t.status NOT IN ('FAILED', 'CANCELED')) IS TRUE
		 ORDER BY right(t.dedupe_key, 64), t.id DESC),
	added AS MATERIALIZED (
		SELECT n->>'step_name' AS name, n->'spec' AS spec, n->'parent_digests' AS parents,
		    payonce.comparable_input(coalesce(n #> '{spec,input}', '{}')) AS input
		  FROM unnest(p_new) n)
	SELECT DISTINCT ON (a.name) format('step %s buys the work of %s again under another name; '
		'a step keeps its result only under its own name', a.name, payonce.step_label(r.task))
	  FROM added a JOIN replaced r USING (input)
	 WHERE (r.task).step <> a.name AND payonce.is_same_step(r.task, a.spec, a.parents)
	 ORDER BY a.name);
END $$;

-- p_rows has an order's rows of add_steps(), from a dry run or a real one.  new_steps has the
-- steps that this order adds and that can run.  Nothing is changed.
CREATE OR REPLACE FUNCTION payonce.review_edit(p_job bigint, p_rows jsonb[],
    OUT new_steps jsonb, OUT warnings text[])
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
DECLARE
	v_row		jsonb;
	s		record;
	v_obstacles	jsonb := '{}'::jsonb;	-- step: why nothing can follow it
	v_obstacle	text;
	v_kept		bigint[] := '{}'::bigint[];
	v_new		jsonb[];
BEGIN
	warnings := '{}';
	FOREACH v_row IN ARRAY p_rows LOOP
		SELECT * INTO s FROM jsonb_to_record(v_row)
		    r(task_id bigint, is_new boolean, step_name text, parents jsonb);
		SELECT min(v_obstacles->>p.name) INTO v_obstacle
		  FROM jsonb_array_elements_text(s.parents) p(name);
		IF NOT s.is_new THEN
			v_kept := v_kept || s.task_id;
			CONTINUE WHEN payonce.obstacle(s.task_id) IS NULL;
			-- The advice names the first cause.
			v_obstacle := coalesce(v_obstacle, payonce.obstacle(s.task_id));
		ELSIF v_obstacle IS NULL THEN
			v_new := v_new || v_row;
			CONTINUE;
		ELSE
			warnings := warnings || format('step %s can never run, because %s',
			    s.step_name, v_obstacle);
		END IF;
		v_obstacles := v_obstacles || jsonb_build_object(s.step_name, v_obstacle);
	END LOOP;
	IF v_new IS NOT NULL THEN
		SELECT jsonb_object_agg(n->>'step_name', n->'spec') INTO new_steps FROM unnest(v_new) n;
		warnings := warnings || payonce.renaming_warnings(p_job, v_new, v_kept);
	END IF;
END $$;

-- The price of enqueue_job() under this key, and the warnings that it would give.
CREATE OR REPLACE FUNCTION payonce.estimate_job(job jsonb, dedupe_key text, OUT cost numeric,
    OUT currency text, OUT based_on text, OUT warnings text[])
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
DECLARE
	v_job	bigint;
	v_steps	jsonb := job->'steps';
	v_rows	jsonb[];
BEGIN
	PERFORM payonce.check_job(job);
	warnings := '{}';
	SELECT j.id INTO v_job FROM payonce.job j WHERE j.dedupe_key = estimate_job.dedupe_key;
	IF FOUND THEN
		v_rows := ARRAY(SELECT to_jsonb(s)
		    FROM payonce.add_steps(v_job, v_steps::json, 'job ' || v_job, NULL, true) s);
		SELECT e.* INTO v_steps, warnings FROM payonce.review_edit(v_job, v_rows) e;
	END IF;
	IF v_steps IS NULL THEN
		cost := 0;
		based_on := 'no step would be bought';
		RETURN;
	END IF;
	SELECT e.* INTO cost, currency, based_on
	  FROM payonce.estimate_job(jsonb_build_object('steps', v_steps)) e;
END $$;
