-- parents.sql - what waits for other tasks.
--
-- A child goes on when its parents have SUCCEEDED and is CANCELED when one of
-- them did not.  Here a parent's status is its effective_status().

-- What a task's status means to its dependents and its job.  An optional step that has
-- failed counts as done, unless it was to be canceled or was taken back, and so does an unneeded
-- fallback.  Nobody waits for a parked task of a job once it was canceled; batches and runs have
-- their own rules.  The planner inlines this function.
CREATE OR REPLACE FUNCTION payonce.effective_status(t payonce.generation_task)
RETURNS payonce.task_status LANGUAGE sql IMMUTABLE AS $$
	SELECT CASE
	    WHEN t.is_optional AND t.status = 'FAILED' AND t.cancel_requested_at IS NULL
		AND t.reason IS DISTINCT FROM 'taken_back' THEN 'SUCCEEDED'
	    WHEN t.status = 'CANCELED' AND t.reason = 'not_needed' THEN 'SUCCEEDED'
	    WHEN t.status = 'OUTCOME_UNKNOWN' AND t.cancel_requested_at IS NOT NULL AND t.job_id IS NOT NULL
		AND (t.dedupe_key ~ '^(batch [0-9]+/|payonce-run )') IS NOT TRUE THEN 'CANCELED'
	    ELSE t.status END
$$;

-- files_host() is where a task of that kind must run: the files of a result lie
-- on the host that completed it, and a program on another one would not find
-- them.  It is asked once, when the last parent has succeeded.
-- '' (any host): no files; a person's result; a host that was waived and not
-- seen since; a folder that this host and all that serve the kind share
-- (shared_artifacts in payonce.conf); a paid kind, which sends its input, and
-- only the files of those steps that its input names (p_sent; reference_file.sql,
-- files_sent).  A kind that no host has served yet counts as local: too strict
-- is put right by a person, a step that failed is not.
-- Files in the object store bind no task if all hosts of the kind read it.
-- Kind '' asks for who removes the files, and that may be any host.
CREATE OR REPLACE FUNCTION payonce.files_host(p_kind text, p_parents bigint[],
    p_sent text[]) RETURNS text
LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
    SET enable_hashjoin = off SET enable_mergejoin = off
AS $$
BEGIN
	RETURN (SELECT coalesce(string_agg(DISTINCT e.host, ' and '), '')
	  FROM payonce.generation_task p
	  JOIN payonce.task_event e ON e.task_id = p.id
	   AND e.to_status = 'SUCCEEDED'
	 WHERE p.id = ANY (p_parents)
	   AND jsonb_path_exists(p.result, '$.artifacts[*].path')
	   AND NOT EXISTS (SELECT FROM payonce.host h
		WHERE h.owner = e.host AND h.waived_at > h.seen_at)
	   AND EXISTS (SELECT FROM payonce.host h
		WHERE NOT h.shares_files AND (h.owner = e.host
		    OR (h.kinds ? p_kind OR p_kind = '')
		    AND h.seen_at > clock_timestamp() - interval '1 day'))
	   AND (p_kind = '' OR jsonb_path_exists(p.result,
		'$.artifacts[*] ? (exists(@.path) && !exists(@.store_url))')
	    OR EXISTS (SELECT FROM payonce.host h WHERE h.kinds ? p_kind
		AND h.owner NOT IN (TABLE payonce.store_reader)
		AND h.left_at IS NULL
		AND h.seen_at > clock_timestamp() - interval '1 day'))
	   AND (coalesce(p.fallback_for, p.step) = ANY (p_sent) OR NOT EXISTS (
		SELECT FROM payonce.host h
		 WHERE h.kinds ? p_kind AND p_kind <> ALL (h.local_kinds))));
END $$;

-- host_with() is the host that must go on with a saved result: the one that has
-- the files which the provider's answer came with (transfer/result.h), or ''.
-- Another one would not find them, and end the task without what was paid for.
CREATE OR REPLACE FUNCTION payonce.host_with(p_result text, p_host text) RETURNS text
LANGUAGE plpgsql STABLE AS $$
BEGIN
	RETURN CASE WHEN strpos(p_result, '"' || payonce.file_mark()) > 0
	    AND NOT EXISTS (SELECT FROM payonce.host h
		WHERE h.owner = p_host AND h.shares_files)
	    THEN p_host ELSE '' END;
END $$;

-- The statuses of these tasks, NULL for a missing one.  With "id = ANY", a plan for a small
-- table may read all of task_found.  The planner inlines this function and the next two.
CREATE OR REPLACE FUNCTION payonce.statuses_of(p_ids bigint[])
RETURNS TABLE (id bigint, status payonce.task_status) LANGUAGE sql STABLE AS $$
	SELECT a.id, (SELECT t.status FROM payonce.generation_task t WHERE t.id = a.id)
	  FROM unnest(p_ids) a(id) OFFSET 0
$$;

CREATE OR REPLACE FUNCTION payonce.effective_statuses_of(p_ids bigint[])
RETURNS TABLE (id bigint, status payonce.task_status) LANGUAGE sql STABLE AS $$
	SELECT a.id,
	    (SELECT payonce.effective_status(t) FROM payonce.generation_task t WHERE t.id = a.id)
	  FROM unnest(p_ids) a(id) OFFSET 0
$$;

CREATE OR REPLACE FUNCTION payonce.parents_of(p_child bigint)
RETURNS TABLE (id bigint, status payonce.task_status) LANGUAGE sql STABLE AS $$
	SELECT d.parent,
	    (SELECT payonce.effective_status(p) FROM payonce.generation_task p WHERE p.id = d.parent)
	  FROM payonce.task_dep d WHERE d.child = p_child OFFSET 0
$$;

-- settle() lets go what waited for these parents: a child whose parents have
-- all SUCCEEDED becomes PENDING; every descendant of a FAILED or CANCELED one
-- is CANCELED.  It reads only rows, so a repeat does no harm.  The waiting
-- rows are locked in id order before they are judged by a new snapshot: of
-- two parents that end at the same time, the later one sees both.
-- Two parents that end at once wait for each other's commit, a moment.  An
-- application may hold a row for long, with a cancel that it does not commit:
-- then nothing is done, false is returned, and a tick finds the children
-- (settle_missed).  Else the ends and marks that are written together with
-- this one would wait for that application.
-- p_wait false: not even a moment.
CREATE OR REPLACE FUNCTION payonce.settle(p_host text, p_parents bigint[],
    p_kids bigint[], p_wait boolean) RETURNS boolean
LANGUAGE plpgsql
    SET lock_timeout = '100ms'
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
    SET enable_hashjoin = off SET enable_mergejoin = off
AS $$
DECLARE
	v_doomed	bigint[];
	v_all		bigint[];
	v_locked	int;
BEGIN
	-- Tasks are looked up by id.  In a plan for a small table, a join or a bare
	-- condition on the status may read all of them.
	WITH RECURSIVE down AS (
		SELECT d.child FROM payonce.task_dep d
		 WHERE d.parent = ANY (p_parents)
		   AND (SELECT payonce.effective_status(p) IN ('FAILED', 'CANCELED')
			FROM payonce.generation_task p WHERE p.id = d.parent)
		UNION
		SELECT unnest(ARRAY(SELECT d.child FROM payonce.task_dep d
			WHERE d.parent = down.child))
		  FROM down
		 WHERE (SELECT t.status = 'WAITING'
			FROM payonce.generation_task t WHERE t.id = down.child))
	SELECT array_agg(down.child) INTO v_doomed FROM down;

	v_all := v_doomed || p_kids || ARRAY(
	    SELECT d.child FROM payonce.task_dep d WHERE d.parent = ANY (p_parents));
	SELECT array_agg(DISTINCT t.id ORDER BY t.id) INTO v_all
	  FROM payonce.statuses_of(v_all) t WHERE t.status = 'WAITING';
	IF v_all IS NULL THEN
		RETURN true;
	END IF;

	IF p_wait THEN
		BEGIN
			PERFORM 1 FROM payonce.generation_task t
			  WHERE t.id = ANY (v_all) AND (t.status = 'WAITING') IS TRUE
			  ORDER BY t.id FOR NO KEY UPDATE;
		EXCEPTION WHEN lock_not_available THEN
			RETURN false;
		END;
	ELSE
		SELECT count(*) INTO v_locked FROM (
			SELECT 1 FROM payonce.generation_task t
			 WHERE t.id = ANY (v_all) AND (t.status = 'WAITING') IS TRUE
			 ORDER BY t.id FOR NO KEY UPDATE SKIP LOCKED) s;
		IF v_locked <> cardinality(v_all) THEN
			RETURN false;
		END IF;
	END IF;

	WITH upd AS (
		UPDATE payonce.generation_task t
		   SET status = 'CANCELED', reason = 'parent_failed',
		       detail = (SELECT format('task %s, which this one waits '
				    'for, ended as %s', p.id,
				    CASE WHEN p.status = 'FAILED' THEN 'FAILED'
				    ELSE 'CANCELED' END)
				   FROM payonce.parents_of(t.id) p
				  WHERE (p.status IN ('FAILED', 'CANCELED')
				     OR p.id = ANY (v_doomed))
				  ORDER BY p.id LIMIT 1),
		       finished_at = clock_timestamp(),
		       updated_at = clock_timestamp()
		 WHERE t.id = ANY (v_doomed) AND (t.status = 'WAITING') IS TRUE
		RETURNING t.id, t.attempt, t.reason, t.detail)
	INSERT INTO payonce.task_event (task_id, attempt, from_status,
	    to_status, reason, detail, host)
	SELECT u.id, u.attempt, 'WAITING', 'CANCELED', u.reason, u.detail,
	    p_host FROM upd u;

	-- A fallback that must not run never enters the queue.
	PERFORM payonce.end_unsent(p_host, v_all);

	WITH upd AS (
		UPDATE payonce.generation_task t
		   SET status = 'PENDING',
		       files_host = payonce.files_host(t.kind, ARRAY(
			SELECT d.parent FROM payonce.task_dep d
			 WHERE d.child = t.id),
			payonce.files_sent(t.step, t.input)),
		       due = t.run_at <= clock_timestamp(),
		       updated_at = clock_timestamp()
		 WHERE t.id = ANY (v_all) AND (t.status = 'WAITING') IS TRUE
		   AND NOT EXISTS (
			SELECT 1 FROM payonce.parents_of(t.id) p WHERE p.status <> 'SUCCEEDED')
		RETURNING t.id, t.attempt)
	INSERT INTO payonce.task_event (task_id, attempt, from_status,
	    to_status, reason, host)
	SELECT u.id, u.attempt, 'WAITING', 'PENDING', 'parents_succeeded',
	    p_host FROM upd u;
	RETURN true;
END $$;

-- settle(), which the next tick repeats if a child is locked.
CREATE OR REPLACE FUNCTION payonce.settle_soon(p_host text, p_parents bigint[], p_wait boolean)
RETURNS void LANGUAGE plpgsql AS $$
BEGIN
	IF NOT payonce.settle(p_host, p_parents, NULL, p_wait) THEN
		INSERT INTO payonce.unsettled SELECT unnest(p_parents) ON CONFLICT DO NOTHING;
	END IF;
END $$;

-- Repeats settle() for the parents that settle_soon() has left.
CREATE OR REPLACE FUNCTION payonce.settle_again(p_host text) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
	v_parent bigint;
BEGIN
	FOR v_parent IN SELECT u.task_id FROM payonce.unsettled u LIMIT 300 FOR UPDATE SKIP LOCKED LOOP
		IF payonce.settle(p_host, ARRAY[v_parent], NULL, false) THEN
			DELETE FROM payonce.unsettled u WHERE u.task_id = v_parent;
		END IF;
	END LOOP;
END $$;

-- settle_missed() finds the children that their parents' end could not see,
-- because enqueue() had not committed yet (it locks no parent: an application's
-- open transaction must not hold up the supervisor).  Such a child is young, so
-- each call judges the newest that wait, and some of the others, from where
-- the last call ended (waiting_seq).
CREATE OR REPLACE FUNCTION payonce.settle_missed(p_host text) RETURNS void
LANGUAGE plpgsql
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
    SET enable_hashjoin = off SET enable_mergejoin = off
AS $$
DECLARE
	v_from	bigint := (SELECT s.last_value FROM payonce.waiting_seq s);
	v_new	bigint[] := ARRAY(SELECT t.id FROM payonce.generation_task t
		 WHERE t.status = 'WAITING' ORDER BY t.id DESC LIMIT 300);
	v_old	bigint[] := ARRAY(SELECT t.id FROM payonce.generation_task t
		 WHERE t.status = 'WAITING' AND t.id > v_from
		   AND t.id < v_new[300] ORDER BY t.id LIMIT 300);
	v_child	bigint;
BEGIN
	FOR v_child IN
		SELECT c.id FROM unnest(v_new || v_old) AS c(id)
		 WHERE (SELECT bool_and(p.status = 'SUCCEEDED')
			    OR bool_or(p.status IN ('FAILED', 'CANCELED'))
			  FROM payonce.parents_of(c.id) p)
	LOOP
		PERFORM payonce.settle(p_host, ARRAY(
			SELECT d.parent FROM payonce.task_dep d
			 WHERE d.child = v_child), ARRAY[v_child], false);
	END LOOP;
	-- fewer than 300: the end, it begins again
	IF coalesce(v_old[300], 0) <> v_from THEN
		PERFORM setval('payonce.waiting_seq', coalesce(v_old[300], 0));
	END IF;
END $$;
