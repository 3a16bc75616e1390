-- job_state.sql - a job's status, its cancel, and the tasks that it no longer wants.

-- The status of a job whose tasks have these statuses; NULL if it has no task.
CREATE OR REPLACE FUNCTION payonce.combined_status(p_statuses payonce.task_status[])
RETURNS text
LANGUAGE plpgsql IMMUTABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	RETURN CASE
	    WHEN p_statuses && '{PENDING,RUNNING,SUBMITTED}' THEN 'RUNNING'
	    WHEN 'OUTCOME_UNKNOWN' = ANY (p_statuses) THEN 'OUTCOME_UNKNOWN'
	    WHEN 'WAITING' = ANY (p_statuses) THEN 'RUNNING'
	    WHEN 'FAILED' = ANY (p_statuses) THEN 'FAILED'
	    WHEN 'CANCELED' = ANY (p_statuses) THEN 'CANCELED'
	    WHEN 'SUCCEEDED' = ANY (p_statuses) THEN 'SUCCEEDED' END;
END $$;

-- Replaced and retried tasks do not count.  NULL while a restore has lost the job's steps.
CREATE OR REPLACE FUNCTION payonce.job_status(id bigint) RETURNS text
LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off
AS $$
BEGIN
	IF payonce.has_lost_steps(id) THEN
		RETURN NULL;
	END IF;
	RETURN payonce.combined_status(ARRAY(SELECT DISTINCT j.effective_status
	    FROM payonce.job_task j WHERE j.job_id = job_status.id));
END $$;

-- Whether this is a step that its job no longer lists.  That is not recorded on the task,
-- because a later order may list it again.  A batch has its own rules for removed rows.
CREATE OR REPLACE FUNCTION payonce.is_replaced_step(p_task bigint) RETURNS boolean
LANGUAGE plpgsql STABLE
    SET enable_seqscan = off
AS $$
BEGIN
	IF payonce.is_batch_work(p_task) OR payonce.replaced_rows(ARRAY[p_task]) = '{}' THEN
		RETURN false;
	END IF;
	RETURN NOT payonce.is_in_lost_list(p_task);
END $$;

-- Whether this is a replaced step that no person has requeued since its job's last edit.
CREATE OR REPLACE FUNCTION payonce.must_withdraw(p_task bigint) RETURNS boolean
LANGUAGE plpgsql STABLE
    SET enable_seqscan = off
AS $$
DECLARE
	v_edited_at	timestamptz;
BEGIN
	IF NOT payonce.is_replaced_step(p_task) THEN
		RETURN false;
	END IF;
	SELECT coalesce(j.edited_at, '-infinity') INTO v_edited_at FROM payonce.job j
	 WHERE j.id = (SELECT t.job_id FROM payonce.generation_task t WHERE t.id = p_task);
	RETURN NOT EXISTS (SELECT FROM payonce.past_attempt p
	    WHERE p.task_id = p_task AND p.action = 'requeue' AND p.superseded_at > v_edited_at);
END $$;

-- Whether this task belongs to a row of a batch, or carries a vendor batch.
CREATE OR REPLACE FUNCTION payonce.is_batch_work(p_task bigint) RETURNS boolean
LANGUAGE plpgsql STABLE
    SET enable_seqscan = off
AS $$
BEGIN
	RETURN EXISTS (SELECT FROM payonce.batch_task b WHERE b.task_id = p_task)
	    OR EXISTS (SELECT FROM payonce.vendor_batch v WHERE v.carrier = p_task);
END $$;

-- Why nobody waits for a parked task's result: 'canceled', 'replaced', or NULL.
CREATE OR REPLACE FUNCTION payonce.unwanted(t payonce.generation_task) RETURNS text
LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	IF t.status <> 'OUTCOME_UNKNOWN' THEN
		RETURN NULL;
	ELSIF t.cancel_requested_at IS NOT NULL AND NOT payonce.is_batch_work(t.id) THEN
		RETURN 'canceled';
	ELSIF t.step IS NOT NULL AND payonce.is_replaced_step(t.id) THEN
		RETURN 'replaced';
	END IF;
	RETURN NULL;
END $$;

-- The tasks that a cancel of this job reaches, including parked and replaced ones.
CREATE OR REPLACE FUNCTION payonce.open_tasks(p_job bigint) RETURNS SETOF bigint
LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off
AS $$
BEGIN
	RETURN QUERY SELECT t.id FROM payonce.generation_task t
	 WHERE t.job_id = p_job AND t.finished_at IS NULL;
END $$;

-- Waits for an order or a retry that is adding steps, which a cancel would otherwise miss.
CREATE OR REPLACE FUNCTION payonce.lock_steps(p_job bigint) RETURNS void
LANGUAGE plpgsql
    SET enable_seqscan = off
AS $$
BEGIN
	PERFORM FROM payonce.job j WHERE j.id = p_job AND j.tasks <> '{}' FOR NO KEY UPDATE;
END $$;

-- Cancels these tasks of a job together, so that the retry of one brings its dependents back.
-- Their order decides whether a dependent's reason is 'canceled' or 'parent_failed'.
CREATE OR REPLACE FUNCTION payonce.cancel_together(p_ids bigint[])
RETURNS TABLE (task_id bigint, step text, answer text)
LANGUAGE plpgsql
    SET enable_seqscan = off
AS $$
DECLARE
	v_was	payonce.task_status;
BEGIN
	FOR task_id, step, v_was IN SELECT t.id, t.step, t.status
	    FROM unnest(p_ids) WITH ORDINALITY g(id, n) JOIN payonce.generation_task t USING (id)
	   ORDER BY g.n
	LOOP
		answer := 'ended';
		IF v_was NOT IN ('SUCCEEDED', 'FAILED', 'CANCELED') THEN
			answer := payonce.cancel(task_id);
		END IF;
		-- This column tells retry_tasks() that the task was not canceled on its own.
		IF v_was = 'WAITING' THEN
			UPDATE payonce.generation_task t SET cancel_requested_at = t.finished_at
			 WHERE t.id = task_id AND (t.status = 'CANCELED') IS TRUE;
			IF FOUND THEN
				answer := 'canceled';
			END IF;
		END IF;
		RETURN NEXT;
	END LOOP;
END $$;

-- Cancels a job's open tasks.  Returns those and its other current tasks, the last first,
-- each with the answer of cancel().
CREATE OR REPLACE FUNCTION payonce.cancel_job(id bigint)
RETURNS TABLE (task_id bigint, step text, answer text)
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off
AS $$
DECLARE
	v_ids	bigint[];
BEGIN
	PERFORM payonce.lock_steps(id);
	v_ids := ARRAY(SELECT payonce.open_tasks(cancel_job.id)
	    UNION SELECT j.task_id FROM payonce.job_task j WHERE j.job_id = cancel_job.id
	    ORDER BY 1 DESC);
	RETURN QUERY SELECT * FROM payonce.cancel_together(v_ids);
END $$;

-- The tasks that a job consists of now, without replaced and retried ones.  Of a step and its
-- fallback, one is_counted.
CREATE OR REPLACE VIEW payonce.job_task AS
SELECT t.job_id, t.id AS task_id, t.status,
    nullif(concat_ws('/', b.name, t.step), '') AS name, b.line, b.fault,
    b.detail, payonce.effective_status(t), payonce.is_counted_step(t) AS is_counted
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
