-- api_job.sql - the operations of the task API that order, cancel, retry or read a job.
--
-- p_began is the request's X-Payonce-Began-At; see api_late.sql.

-- An application may give its own tasks any job_id, so ownership is checked.  The planner inlines
-- this function.
CREATE OR REPLACE FUNCTION payonce.api_own_tasks(c payonce.api_client, p_job bigint)
RETURNS SETOF bigint LANGUAGE sql STABLE AS $$
	SELECT j.task_id FROM payonce.job_task j
	 WHERE j.job_id = p_job
	   AND c.name = (SELECT a.client FROM payonce.api_task a WHERE a.task_id = j.task_id)
$$;

CREATE OR REPLACE FUNCTION payonce.api_job_tasks(c payonce.api_client,
    p_id bigint) RETURNS bigint[]
LANGUAGE plpgsql STABLE
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
    SET enable_hashjoin = off SET enable_mergejoin = off
AS $$
BEGIN
	RETURN ARRAY(SELECT t.id FROM payonce.api_own_tasks(c, p_id) t(id) ORDER BY 1);
END $$;

-- These jobs as the API shows them, in the same order; NULL for an id that is NULL.  The amounts
-- are those of job_cost, for the tasks that the client may read.
CREATE OR REPLACE FUNCTION payonce.api_jobs_json(c payonce.api_client, p_ids bigint[])
RETURNS jsonb[] LANGUAGE plpgsql STABLE
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
    SET enable_hashjoin = off SET enable_mergejoin = off
AS $$
BEGIN
	RETURN ARRAY(SELECT CASE WHEN j.id IS NOT NULL THEN jsonb_build_object('id', j.id,
		'url', format('%s/jobs/%s', c.base, j.id),
		'status', coalesce(payonce.combined_status(s.statuses), 'SUCCEEDED'),
		'warnings', coalesce((SELECT o.warnings FROM payonce.job o WHERE o.id = j.id), '{}'),
		'tasks', coalesce(s.tasks, '[]'),
		'currency', CASE WHEN m.currencies < 2 THEN m.currency END,
		-- Zero would say that a request without a price was free.
		'spent', CASE WHEN m.currencies < 2 AND (m.unpriced = 0 OR m.spent <> 0)
		    THEN coalesce(m.spent, 0) END,
		'estimated', CASE WHEN m.currencies < 2 AND (m.unpriced = 0 OR m.spent <> 0)
		    THEN coalesce(m.estimated, 0) END,
		'at_risk', CASE WHEN m.currencies < 2 AND (m.unpriced_risks = 0 OR m.at_risk <> 0)
		    THEN coalesce(m.at_risk, 0) END) END
	      FROM unnest(p_ids) WITH ORDINALITY j(id, n),
		   LATERAL (SELECT array_agg(t.status) AS statuses,
			jsonb_agg(payonce.api_task_json(c, t.id, false) ORDER BY t.id) AS tasks
		      FROM (SELECT coalesce(
			    CASE WHEN c.reads_sql_orders THEN payonce.api_sql_job_tasks(c, j.id) END,
			    ARRAY(SELECT o.id FROM payonce.api_own_tasks(c, j.id) o(id))) OFFSET 0) l(ids),
			   payonce.effective_statuses_of(l.ids) t) s,
		   LATERAL (SELECT sum(a.spent) AS spent, count(*) - count(a.spent) AS unpriced,
			sum(a.estimated) AS estimated,
			sum(a.at_risk) AS at_risk, count(*) - count(a.at_risk) AS unpriced_risks,
			min(a.currency) AS currency, count(DISTINCT a.currency) AS currencies
		      FROM payonce.attempt_cost a
		     WHERE a.job_id = j.id AND CASE
			WHEN c.name = (SELECT o.client FROM payonce.api_task o WHERE o.task_id = a.task_id)
			THEN true ELSE payonce.api_reads_sql_task(c, a.task_id) END) m
	     ORDER BY j.n);
END $$;

-- The customer of an order for this job.  A client's own name is only the default for a
-- job that has no customer yet.
CREATE OR REPLACE FUNCTION payonce.api_job_customer(c payonce.api_client, p_job bigint,
    p_named text) RETURNS text
LANGUAGE plpgsql STABLE AS $$
DECLARE
	v_customer	text := payonce.api_customer(c, p_named);
BEGIN
	IF num_nonnulls(c.customer, p_named) = 0 AND v_customer = c.name THEN
		RETURN coalesce(payonce.job_customer(p_job, NULL), v_customer);
	END IF;
	RETURN payonce.job_customer(p_job, v_customer);
END $$;

CREATE OR REPLACE FUNCTION payonce.api_enqueue_job(c payonce.api_client,
    p_body json, p_key text, p_began text, p_traceparent text) RETURNS bigint
LANGUAGE plpgsql
    SET enable_seqscan = off
AS $$
DECLARE
	v_id		bigint;
	v_customer	text;
	v_edited_at	timestamptz;
	v_call		text;
	v_later		timestamptz;
BEGIN
	PERFORM payonce.api_need_members(p_body, '{"steps": "object",
	    "dedupe_key": "string", "customer": "string"}');
	PERFORM payonce.api_need_kind(c, k.kind), payonce.api_need_model(k.kind,
	    s.value->>'model', s.value->'input')
	   FROM json_each(p_body->'steps') s
	   JOIN payonce.kind k ON k.kind = s.value->>'kind';
	v_id := payonce.lock_job(p_key);
	v_customer := payonce.api_job_customer(c, v_id, p_body->>'customer');
	v_later := payonce.api_superseded_at(v_id, 'order', p_began);
	IF v_later IS NOT NULL THEN
		IF NOT payonce.is_repeated_job(v_id, p_body->'steps') THEN
			PERFORM payonce.api_refuse_late(v_id, 'edit', p_began, v_later);
		END IF;
		RETURN v_id;
	END IF;
	-- Only the first order names the trace, and W3C Trace Context ignores an invalid header.
	IF p_traceparent ~ '^(?!ff)[0-9a-f]{2}-(?!0{32})[0-9a-f]{32}-(?!0{16})[0-9a-f]{16}-[0-9a-f]{2}(-|$)'
	THEN
		UPDATE payonce.job j SET traceparent = left(p_traceparent, 55)
		 WHERE j.id = v_id AND j.tasks = '{}';
	END IF;
	SELECT j.edited_at INTO v_edited_at FROM payonce.job j WHERE j.id = v_id;
	PERFORM payonce.enqueue_job_json(json_build_object('steps', p_body->'steps'), p_key,
	    v_customer);
	INSERT INTO payonce.api_job VALUES (v_id, c.name) ON CONFLICT DO NOTHING;
	INSERT INTO payonce.api_task SELECT unnest(j.tasks), c.name
	  FROM payonce.job j WHERE j.id = v_id ON CONFLICT DO NOTHING;
	-- This refuses unknown kinds.  The rows' models may be earlier ones of their kinds.
	PERFORM payonce.api_need_kind(c, s.value->>'kind') FROM json_each(p_body->'steps') s;
	SELECT CASE WHEN j.edited_at IS DISTINCT FROM v_edited_at THEN 'edit' ELSE 'order' END
	  INTO v_call FROM payonce.job j WHERE j.id = v_id;
	PERFORM payonce.api_note_call(v_id, v_call, p_began);
	RETURN v_id;
END $$;

CREATE OR REPLACE FUNCTION payonce.api_cancel_job(c payonce.api_client, p_id bigint,
    p_began text) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
	v_later	timestamptz := payonce.api_superseded_at(p_id, 'cancel', p_began);
	v_open	bigint[];
BEGIN
	v_open := ARRAY(SELECT a.task_id FROM payonce.api_task a
	    WHERE a.task_id = ANY (ARRAY(SELECT payonce.open_tasks(p_id)))
	      AND a.client = c.name ORDER BY a.task_id);
	IF v_later IS NULL THEN
		PERFORM payonce.api_note_call(p_id, 'cancel', p_began);
		PERFORM FROM payonce.cancel_together(v_open);
	ELSIF EXISTS (SELECT FROM payonce.generation_task t
	    WHERE t.id = ANY (v_open) AND t.cancel_requested_at IS NULL) THEN
		PERFORM payonce.api_refuse_late(p_id, 'cancel', p_began, v_later);
	END IF;
END $$;

-- Raises an error if a retry that has added nothing would have added a task but for its lost
-- input.  While an earlier retry is still open, the call counts as its repeat.
CREATE OR REPLACE FUNCTION payonce.api_refuse_lost_input(p_job bigint, p_tasks bigint[])
RETURNS void LANGUAGE plpgsql STABLE
    SET enable_seqscan = off
AS $$
DECLARE
	v_task	bigint := (SELECT min(t.id) FROM payonce.statuses_of(p_tasks) t
		    WHERE t.status IN ('FAILED', 'CANCELED') AND payonce.lacks_input(t.id));
BEGIN
	IF v_task IS NOT NULL AND NOT EXISTS (SELECT FROM payonce.open_tasks(p_job) o(id)
	    WHERE payonce.first_try(o.id) <> o.id) THEN
		RAISE 'job % cannot be retried: the database has lost the input of task %', p_job, v_task
		    USING ERRCODE = 'object_not_in_prerequisite_state',
		    HINT = 'upload its files again, repeat its order under the same key, and then retry';
	END IF;
END $$;

CREATE OR REPLACE FUNCTION payonce.api_retry_job(c payonce.api_client, p_id bigint,
    p_key text, p_began text) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
	v_later	timestamptz := payonce.api_superseded_at(p_id, 'retry', p_began);
	v_tasks	bigint[];
	v_added	bigint;
BEGIN
	-- The list that is left may have steps that an edit has replaced.
	IF payonce.has_lost_steps(p_id) THEN
		RETURN;
	END IF;
	IF NOT payonce.api_take_retry_key(p_id, p_key) THEN
		RETURN;
	END IF;
	v_tasks := payonce.api_job_tasks(c, p_id);
	PERFORM payonce.api_need_orders(c, ARRAY(SELECT t.id FROM payonce.statuses_of(v_tasks) t
	    WHERE t.status <> 'SUCCEEDED'));
	SELECT count(*) INTO v_added FROM payonce.retry_tasks(v_tasks, 'client ' || c.name) r
	 WHERE r.is_new;
	IF v_added = 0 THEN
		PERFORM payonce.api_refuse_lost_input(p_id, v_tasks);
	END IF;
	IF v_later IS NULL THEN
		PERFORM payonce.api_note_call(p_id, 'retry', p_began);
	ELSIF v_added > 0 THEN
		-- The error takes those tasks back.
		PERFORM payonce.api_refuse_late(p_id, 'retry', p_began, v_later);
	END IF;
END $$;

-- A task's cancel is never late, since no newer call can have created that task.
CREATE OR REPLACE FUNCTION payonce.api_cancel_task(p_id bigint, p_began text) RETURNS text
LANGUAGE plpgsql AS $$
DECLARE
	v_answer	text;
BEGIN
	PERFORM payonce.api_note_call(payonce.api_job_of(p_id), 'cancel', p_began);
	v_answer := payonce.cancel(p_id);
	-- After a lost response, an earlier attempt of this call has canceled it.
	IF v_answer = 'ended' AND EXISTS (SELECT FROM payonce.generation_task t
	    WHERE t.id = p_id AND t.status = 'CANCELED'
	      AND t.finished_at >= payonce.api_began_at(p_began)) THEN
		RETURN 'canceled';
	END IF;
	RETURN v_answer;
END $$;

-- Returns the new task.  A late retry of a step returns an earlier retry, if there is one.
CREATE OR REPLACE FUNCTION payonce.api_retry_task(c payonce.api_client, p_id bigint,
    p_began text) RETURNS bigint
LANGUAGE plpgsql AS $$
DECLARE
	v_job	bigint := payonce.api_job_of(p_id);
	v_later	timestamptz := payonce.api_superseded_at(v_job, 'retry', p_began);
	v_retry	bigint;
BEGIN
	IF v_later IS NOT NULL THEN
		SELECT t.retried_as INTO v_retry FROM payonce.generation_task t WHERE t.id = p_id;
		IF v_retry IS NULL THEN
			PERFORM payonce.api_refuse_late(v_job, 'retry', p_began, v_later);
		END IF;
		RETURN v_retry;
	END IF;
	PERFORM payonce.api_note_call(v_job, 'retry', p_began);
	PERFORM payonce.api_need_orders(c, ARRAY[p_id]);
	v_retry := payonce.retry(p_id, 'client ' || c.name);
	INSERT INTO payonce.api_task VALUES (v_retry, c.name) ON CONFLICT DO NOTHING;
	RETURN v_retry;
END $$;
