-- replay.sql - applies a host's receipts to a database that may have lost their tasks.

-- Returns the task that has taken the place of the receipt's own, or NULL if there is none.
CREATE OR REPLACE FUNCTION payonce.restored_as(r payonce.receipt) RETURNS bigint
LANGUAGE plpgsql STABLE AS $$
DECLARE
	v_task		bigint := (SELECT x.task_id FROM payonce.restored_task x
			    WHERE x.lost_id = r.id AND x.created_us = r.created_us);
	v_former	bigint;
BEGIN
	-- A take-back moves one attempt to a new task, and leaves the earlier ones behind.
	WHILE v_task IS NOT NULL LOOP
		SELECT t.id INTO v_former FROM payonce.generation_task t WHERE t.retried_as = v_task
		   AND (t.reason = 'taken_back' AND t.submit_started_at IS NULL AND t.attempt > r.attempt) IS TRUE;
		EXIT WHEN NOT FOUND;
		v_task := v_former;
	END LOOP;
	RETURN v_task;
END $$;

-- Whether the host must rename the files of the receipt r to the number of its restored task.
-- Files under the old number may belong to another task by now.
CREATE OR REPLACE FUNCTION payonce.must_move_files(r payonce.receipt) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
BEGIN
	IF (r.restored_as <> r.id AND r.class <> 'sending') IS NOT TRUE THEN
		RETURN false;
	END IF;
	RETURN (SELECT t.finished_at IS NULL FROM payonce.generation_task t WHERE t.id = r.restored_as)
	    AND NOT EXISTS (SELECT FROM payonce.generation_task t
		WHERE t.id = r.id AND t.status NOT IN ('WAITING', 'PENDING'));
END $$;

-- Repeats the lost purge of tasks whose receipts it had already erased.
CREATE OR REPLACE FUNCTION payonce.purge_again(p_host text, p_ids bigint[])
RETURNS void LANGUAGE plpgsql AS $$
DECLARE
	v_ids	bigint[] := ARRAY(SELECT g.id FROM payonce.generation_task g
		    WHERE g.id = ANY (p_ids) AND g.result = '{"purged": true}'
		      AND (g.status IN ('RUNNING', 'SUBMITTED')) IS TRUE
		    ORDER BY g.id FOR NO KEY UPDATE);
	v_id	bigint;
	t	payonce.generation_task;
BEGIN
	IF v_ids = '{}' THEN
		RETURN;
	END IF;
	FOREACH v_id IN ARRAY v_ids LOOP
		t := payonce.task_without_input(v_id);
		t.status := 'SUCCEEDED';
		PERFORM payonce.move_task(t, 'done', NULL, p_host);
	END LOOP;
	PERFORM payonce.purge_content(v_ids);
END $$;

-- Does what apply_receipts() does, but first restores the tasks that are missing.  The receipt of a
-- request in flight is applied only to such a task, and has no verdict.  moved_to is the task
-- number to which the host must rename the attempt's files.
CREATE OR REPLACE FUNCTION payonce.replay_receipts(p_host text, p_receipts json)
RETURNS TABLE (id bigint, attempt int, verdict text, moved_to bigint)
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
    SET enable_hashjoin = off SET enable_mergejoin = off
AS $$
DECLARE
	v_given	payonce.receipt[] := ARRAY(SELECT json_populate_recordset(NULL::payonce.receipt, p_receipts));
	v_all	payonce.receipt[] := '{}'::payonce.receipt[];
	v_moved	bigint[] := '{}'::bigint[];
	v_n	int;
	r	payonce.receipt;
BEGIN
	PERFORM payonce.restore_orders(p_host, v_given);
	FOREACH r IN ARRAY v_given LOOP
		r.restored_as := payonce.restored_as(r);
		CONTINUE WHEN r.class = 'sending' AND r.restored_as IS NULL;
		moved_to := NULL;
		IF payonce.must_move_files(r) THEN
			moved_to := r.restored_as;
			r.result := replace(r.result, format('/artifacts/%s.%s/', r.id, r.attempt),
			    format('/artifacts/%s.%s/', moved_to, r.attempt));
		END IF;
		v_all := v_all || r;
		v_moved := v_moved || moved_to;
	END LOOP;
	FOR v_n, verdict IN SELECT * FROM payonce.apply_each(p_host, v_all) LOOP
		r := v_all[v_n];
		id := r.id;
		attempt := r.attempt;
		moved_to := v_moved[v_n];
		IF r.class IN ('submitted', 'sent', 'sending') AND verdict <> 'unknown'
		    AND r.order_json LIKE '%"rows"%' THEN
			PERFORM payonce.restore_rows(p_host, r);
		END IF;
		-- Such a task was purged, or it has bought nothing.
		IF verdict = 'unknown' AND r.order_json IS NOT NULL THEN
			verdict := 'known';
		END IF;
		CONTINUE WHEN r.class = 'sending';
		RETURN NEXT;
	END LOOP;
	PERFORM payonce.purge_again(p_host, ARRAY(SELECT coalesce(a.restored_as, a.id) FROM unnest(v_all) a));
END $$;
