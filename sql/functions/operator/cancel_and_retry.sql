-- cancel_and_retry.sql - cancels and retries the attempts that a person was shown, and no later ones.
--
-- p_ids, p_attempts and p_seen are the parts of the words of forms.sql.

-- Whether a cancel of the attempt that was shown applies to the task's current one.  A free
-- refusal or failure, such as a 429, begins another attempt although nothing was bought or decided.
CREATE OR REPLACE FUNCTION payonce.continues_attempt(p_task bigint, p_shown int, p_current int)
RETURNS boolean LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off
AS $$
BEGIN
	RETURN p_current - p_shown = (SELECT count(DISTINCT a.attempt) FROM payonce.past_attempt a
	    WHERE a.task_id = p_task AND a.attempt >= p_shown AND a.attempt < p_current
	      AND a.action IN ('released', 'failed_free'));
END $$;

-- The answer is that of cancel(), or:
--   changed   the task has changed since it was shown, or is gone
--   repeated  it was canceled before
--   parked    it stays parked, but no standing decision buys it again
CREATE OR REPLACE FUNCTION payonce.cancel_shown(p_ids bigint[], p_attempts int[], p_seen bigint[],
    p_actor text)
RETURNS TABLE (task_id bigint, answer text)
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off
AS $$
DECLARE
	v_attempt	int;
	v_seen		bigint;
	v		payonce.generation_task;
BEGIN
	PERFORM set_config('payonce.actor', p_actor, true);
	-- Children first, or they would be canceled as dependents.
	FOR task_id, v_attempt, v_seen IN
	    SELECT DISTINCT * FROM unnest(p_ids, p_attempts, p_seen) ORDER BY 1 DESC
	LOOP
		SELECT t.* INTO v FROM payonce.generation_task t WHERE t.id = task_id FOR NO KEY UPDATE;
		IF payonce.continues_attempt(task_id, v_attempt, v.attempt) IS NOT TRUE THEN
			answer := 'changed';
		ELSIF v.status = 'CANCELED' OR v.cancel_requested_at IS NOT NULL THEN
			answer := 'repeated';
		ELSIF (payonce.change_since(task_id, v_attempt, v_seen)).change IS NOT NULL THEN
			answer := 'changed';
		ELSE
			answer := payonce.cancel(task_id);
		END IF;
		IF answer = 'too_late' AND EXISTS (SELECT FROM payonce.generation_task t
		    WHERE t.id = task_id AND t.cancel_requested_at IS NOT NULL) THEN
			answer := 'parked';
		END IF;
		RETURN NEXT;
	END LOOP;
	PERFORM set_config('payonce.actor', '', true);
END $$;

-- Returns the rows of retry_tasks().  It retries nothing if that would also buy a dependent whose
-- price was not shown, because its other parent has been retried meanwhile.
CREATE OR REPLACE FUNCTION payonce.retry_shown(p_ids bigint[], p_attempts int[], p_actor text,
    p_note text)
RETURNS TABLE (task_id bigint, retry_id bigint, is_new boolean, refusal text)
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off
AS $$
DECLARE
	-- A task that has ended keeps its attempt, so this needs no lock.
	v_ended	bigint[] := ARRAY(SELECT t.id FROM unnest(p_ids, p_attempts) s(id, attempt)
		    JOIN payonce.generation_task t USING (id, attempt)
		   WHERE t.finished_at IS NOT NULL);
	v_rows	jsonb;
	v_extra	bigint;
BEGIN
	RETURN QUERY SELECT o.id, NULL::bigint, false, 'it did not end with the attempt that was shown'
	  FROM (SELECT unnest(p_ids) EXCEPT SELECT unnest(v_ended)) o(id) ORDER BY 1;
	BEGIN
		SELECT jsonb_agg(r), min(r.task_id) FILTER (WHERE r.is_new AND s.id IS NULL)
		  INTO v_rows, v_extra FROM payonce.retry_tasks(v_ended, p_actor, p_note) r
		  LEFT JOIN (SELECT DISTINCT unnest(v_ended)) s(id) ON s.id = r.task_id;
		IF v_extra IS NOT NULL THEN
			RAISE USING ERRCODE = 'PO100';
		END IF;
	EXCEPTION WHEN SQLSTATE 'PO100' THEN
		RETURN QUERY SELECT unnest(v_ended), NULL::bigint, false,
		    format('a retry would now also buy task %s%s; open the page again', v_extra, (
			SELECT format(', since %s has retried task %s', e.actor, p.id)
			  FROM payonce.task_dep d
			  JOIN payonce.generation_task p ON p.id = d.parent
			  JOIN payonce.task_event e ON e.task_id = p.retried_as AND e.from_status IS NULL
			 WHERE d.child = v_extra ORDER BY e.id DESC LIMIT 1));
		RETURN;
	END;
	RETURN QUERY SELECT * FROM jsonb_to_recordset(v_rows)
	    AS r(task_id bigint, retry_id bigint, is_new boolean, refusal text);
END $$;

-- Whether a retry of this task alone would order it again.
CREATE OR REPLACE FUNCTION payonce.can_retry(p_task bigint) RETURNS boolean
LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off
AS $$
DECLARE
	t	payonce.generation_task := (SELECT g FROM payonce.generation_task g WHERE g.id = p_task);
BEGIN
	IF t.status NOT IN ('FAILED', 'CANCELED') OR t.retried_as IS NOT NULL THEN
		RETURN false;
	END IF;
	RETURN payonce.retry_refusal(t, payonce.current_parents(t.id)) IS NULL;
END $$;
