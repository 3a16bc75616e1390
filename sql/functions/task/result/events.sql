-- events.sql - events for webhooks and for the kind "alert".
--
-- An event is an unpaid task of each kind that subscribes to it, enqueued by
-- the transaction that causes it.

-- Whether this client, or an order by SQL, has a task of this customer.
CREATE OR REPLACE FUNCTION payonce.serves_customer(p_client text, p_customer text) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
BEGIN
	-- This is event_client() as a join, since a customer may have millions of tasks.
	RETURN EXISTS (SELECT FROM payonce.generation_task t
	    WHERE t.customer = p_customer
	      AND NOT EXISTS (SELECT FROM payonce.api_task a
		WHERE a.task_id = t.id AND a.client <> p_client)
	      AND NOT EXISTS (SELECT FROM payonce.call a
		WHERE a.task_id = t.id AND a.client <> p_client)
	      AND coalesce(substring(t.dedupe_key FROM '^(?:api|http):([^:]+):'), p_client) = p_client);
END $$;

-- An event's data as the webhook of the client c gets it; NULL if the event is not its business.
-- p_client has ordered the event's task or job.  A hold's detail may be an operator's note, or
-- a vendor's message about any client's request.
CREATE OR REPLACE FUNCTION payonce.client_event(c payonce.client, p_type text, p_data jsonb,
    p_client text) RETURNS jsonb
LANGUAGE plpgsql STABLE AS $$
BEGIN
	IF p_type = 'budget.threshold' THEN
		RETURN CASE WHEN payonce.serves_customer(c.name, p_data->>'customer') THEN p_data END;
	ELSIF p_type = 'kind.held' THEN
		RETURN (SELECT p_data || '{"detail": null}' FROM payonce.kind k
		    WHERE k.kind = payonce.configured_kind(p_data->>'kind')
		      AND coalesce(k.kind = ANY (c.kinds), k.provider IS NOT NULL));
	END IF;
	RETURN CASE WHEN coalesce(p_client, c.name) = c.name THEN p_data END;
END $$;

-- p_key, if not NULL, names an event that must not be recorded twice.
-- p_text is the alert's sentence; without one there is no alert.
-- p_client has ordered the event's subject, so another client's webhook does not get it.
CREATE OR REPLACE FUNCTION payonce.emit(p_type text, p_data jsonb,
    p_text text, p_key text DEFAULT NULL, p_client text DEFAULT NULL) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
	v_kind	text;
	v_data	jsonb;
BEGIN
	FOR v_kind, v_data IN SELECT k.kind, CASE WHEN c.name IS NULL THEN p_data
		ELSE payonce.client_event(c, p_type, p_data, p_client) END
	   FROM payonce.kind k
	   LEFT JOIN payonce.client c ON starts_with(k.kind, 'webhook-')
	    AND c.name = substr(k.kind, length('webhook-') + 1)
	  WHERE (p_type = ANY (k.events) OR (p_type = 'budget.threshold'
		AND k.kind = 'alert' AND k.events IS NULL AND EXISTS (
		SELECT FROM payonce.host h WHERE 'alert' = ANY (h.local_kinds))))
	    AND (k.kind <> 'alert' OR p_text IS NOT NULL)
	    AND (p_key IS NULL OR NOT EXISTS (
		SELECT FROM payonce.generation_task t
		 WHERE t.dedupe_key = k.kind || ' ' || p_key))
	LOOP
		CONTINUE WHEN v_data IS NULL;
		PERFORM payonce.enqueue(v_kind, CASE WHEN v_kind = 'alert'
			THEN v_data || jsonb_build_object('type', p_type, 'text', p_text)
			ELSE jsonb_build_object('type', p_type, 'data', v_data,
			    'timestamp', clock_timestamp()) END,
		    dedupe_key => v_kind || ' ' || p_key);
	END LOOP;
END $$;

-- The client of a task with this key, which is its job's for a step.  A task can end before
-- its owner is recorded, as when its parent has failed.
CREATE OR REPLACE FUNCTION payonce.event_client(p_task bigint, p_key text) RETURNS text
LANGUAGE plpgsql STABLE AS $$
BEGIN
	RETURN coalesce(payonce.client_of(p_task), substring(p_key FROM '^(?:api|http):([^:]+):'));
END $$;

-- A task has ended or was parked.  Deliveries and alerts cause no events.
CREATE OR REPLACE FUNCTION payonce.emit_task(t payonce.generation_task)
RETURNS void
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
DECLARE
	v_word	text := CASE t.status WHEN 'OUTCOME_UNKNOWN' THEN 'parked'
		    ELSE lower(t.status::text) END;
	v_text	text := concat('task ', t.id, ' of kind ', t.kind, ': ', v_word,
		    ' (' || t.reason || ')');
	v_key	text := t.dedupe_key;
BEGIN
	IF t.provider IS NULL AND (t.kind = 'alert' OR t.kind LIKE 'webhook-%')
	THEN
		RETURN;
	END IF;
	IF v_word = 'parked' THEN
		-- apply_callbacks() resumes it in this transaction
		IF t.remote_request_id IS NULL AND t.result IS NULL AND EXISTS (
		    SELECT FROM payonce.callback c WHERE c.task_id = t.id
		       AND c.attempt = t.attempt AND c.request_id IS NOT NULL) THEN
			RETURN;
		END IF;
		v_text := CASE WHEN payonce.begins_outage('task.parked', t.kind)
		    THEN v_text || '. If more follow, they raise no alert of their own, '
			'and the kind may be held; see payonce status' END;
	END IF;
	IF NOT payonce.is_subscribed('task.' || v_word) THEN
		RETURN;
	END IF;
	IF t.step IS NOT NULL THEN
		SELECT j.dedupe_key INTO v_key FROM payonce.job j WHERE j.id = t.job_id;
	END IF;
	PERFORM payonce.emit('task.' || v_word, jsonb_build_object('id', t.id,
	    'kind', t.kind, 'model', t.model, 'status', t.status,
	    'reason', t.reason, 'customer', t.customer, 'job_id', t.job_id,
	    'step', t.step, 'dedupe_key', t.dedupe_key,
	    'idempotency_key', payonce.client_key(t.id, v_key),
	    'blacked_out', payonce.blacked_out_files(t.result) <> '{}',
	    'cost_actual', t.cost_actual,
	    'currency', t.currency), v_text, p_client => payonce.event_client(t.id, v_key));
END $$;

-- Whether the job of the parked task t does not wait for it.
CREATE OR REPLACE FUNCTION payonce.is_left_parked(t payonce.generation_task) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
BEGIN
	RETURN payonce.effective_status(t) = 'CANCELED' OR payonce.is_replaced_step(t.id);
END $$;

-- Runs at commit, one transaction at a time: of two that end a job's last
-- tasks, the second must see the first.  A job that is retried or edited ends again.
-- A parked step keeps its job open unless it was replaced or canceled.  If a canceled one ends
-- later, so does its job again.
CREATE OR REPLACE FUNCTION payonce.emit_job_end(p_job bigint, p_customer text) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
	v	record;
	v_key	text;
BEGIN
	IF current_setting('payonce.job_checked', true) = p_job::text THEN
		RETURN;
	END IF;
	PERFORM pg_advisory_xact_lock('payonce.job'::regclass::oid::int, 0);
	IF EXISTS (SELECT FROM payonce.generation_task t
	    WHERE t.job_id = p_job AND t.finished_at IS NULL
	      AND (t.status <> 'OUTCOME_UNKNOWN' OR NOT payonce.is_left_parked(t))) THEN
		RETURN;
	END IF;
	PERFORM set_config('payonce.job_checked', p_job::text, true);
	-- Steps that were never sent may be missing, so no status would be reliable.
	IF payonce.has_lost_steps(p_job) THEN
		RETURN;
	END IF;
	SELECT max(t.id) AS last, min(t.id) AS first,
	    coalesce(payonce.combined_status(array_agg(DISTINCT j.effective_status)),
		'SUCCEEDED') AS status,
	    count(*) FILTER (WHERE t.status = 'SUCCEEDED') AS succeeded,
	    count(*) FILTER (WHERE t.status = 'FAILED' AND j.is_counted) AS failed,
	    count(*) FILTER (WHERE j.effective_status = 'CANCELED') AS canceled,
	    nullif(count(*) FILTER (WHERE t.status = 'OUTCOME_UNKNOWN'), 0) AS parked,
	    -- A batch may have too many results to read at a commit.
	    count(*) FILTER (WHERE j.line IS NULL
		AND payonce.blacked_out_files(t.result) <> '{}') AS blacked_out INTO v
	  FROM payonce.job_task j
	  JOIN payonce.generation_task t ON t.id = j.task_id
	 WHERE j.job_id = p_job;
	SELECT j.dedupe_key INTO v_key FROM payonce.job j WHERE j.id = p_job;
	PERFORM payonce.emit('job.ended', to_jsonb(v) - 'last' - 'first' - 'parked'
	    || jsonb_build_object('id', p_job, 'customer', p_customer,
		'dedupe_key', v_key, 'idempotency_key', payonce.client_key(v.first, v_key)),
	    format('job %s ended: %s succeeded, %s failed, %s canceled',
		p_job, v.succeeded, v.failed, v.canceled),
	    concat_ws(' ', 'job', p_job, v.last, (SELECT extract(epoch FROM j.edited_at)
		FROM payonce.job j WHERE j.id = p_job), 'parked ' || v.parked),
	    payonce.event_client(v.first, v_key));
END $$;

CREATE OR REPLACE FUNCTION payonce.emit_job() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	IF NEW.finished_at IS NOT NULL OR payonce.is_left_parked(NEW) THEN
		PERFORM payonce.emit_job_end(NEW.job_id, NEW.customer);
	END IF;
	RETURN NULL;
END $$;

-- An edit may add no task, so that no task's end follows.
CREATE OR REPLACE FUNCTION payonce.emit_changed_job() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off
AS $$
BEGIN
	PERFORM payonce.emit_job_end(NEW.id, t.customer) FROM payonce.generation_task t
	  WHERE t.id = NEW.tasks[1];
	RETURN NULL;
END $$;

CREATE OR REPLACE FUNCTION payonce.is_subscribed(p_type text) RETURNS boolean
LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	RETURN EXISTS (SELECT FROM payonce.kind k WHERE p_type = ANY (k.events));
END $$;

DROP TRIGGER IF EXISTS emit_job ON payonce.generation_task;
CREATE CONSTRAINT TRIGGER emit_job
    AFTER UPDATE OF status, cancel_requested_at ON payonce.generation_task
    DEFERRABLE INITIALLY DEFERRED FOR EACH ROW
    WHEN (NEW.job_id IS NOT NULL AND OLD.finished_at IS NULL
    AND coalesce(NEW.finished_at, NEW.parked_at) IS NOT NULL
    AND payonce.is_subscribed('job.ended'))
    EXECUTE FUNCTION payonce.emit_job();

DROP TRIGGER IF EXISTS emit_changed_job ON payonce.job;
CREATE CONSTRAINT TRIGGER emit_changed_job
    AFTER UPDATE OF tasks ON payonce.job
    DEFERRABLE INITIALLY DEFERRED FOR EACH ROW
    WHEN (OLD.edited_at IS DISTINCT FROM NEW.edited_at AND payonce.is_subscribed('job.ended'))
    EXECUTE FUNCTION payonce.emit_changed_job();

CREATE OR REPLACE FUNCTION payonce.emit_hold() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	PERFORM payonce.emit('kind.held', jsonb_build_object('kind', NEW.kind,
	    'reason', NEW.reason, 'detail', NEW.detail),
	    CASE WHEN NEW.reason <> 'breaker'
		OR payonce.begins_outage('kind.held', NEW.kind)
	    THEN format('kind %s is held (%s)%s', NEW.kind, concat_ws(': ', NEW.reason, NEW.detail),
		CASE WHEN NEW.reason = 'results' THEN '. Its paid results cannot be downloaded or '
		    'read. Once that is fixed: payonce release ' || NEW.kind END) END);
	RETURN NULL;
END $$;

CREATE OR REPLACE TRIGGER emit_hold AFTER INSERT ON payonce.kind_event
    FOR EACH ROW WHEN (NEW.action = 'held')
    EXECUTE FUNCTION payonce.emit_hold();

-- Tells each step of a budget once in its period: to who listens, and to the
-- program of the kind "alert", if a host has such a kind.  p_is_full: a task did
-- not fit any more.
CREATE OR REPLACE FUNCTION payonce.alert_budget(b payonce.budget, p_customer text,
    p_used numeric, p_is_full boolean) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
	v	record;
	v_text	text;
BEGIN
	IF (p_is_full OR p_used >= least(b.soft, 0.8 * b.hard)) IS NOT TRUE THEN
		RETURN;
	END IF;
	FOR v IN SELECT s.step, s.more FROM (VALUES
		('soft', p_used >= b.soft, format('; soft is %s',
		    payonce.amount(b.soft))),
		('80 %', p_used >= 0.8 * b.hard, ''),
		('100 %', p_is_full OR p_used >= b.hard,
		    ', and nothing more fits')) AS s(step, is_reached, more)
	    WHERE s.is_reached
	LOOP
		-- a notification has less than 8000 bytes
		v_text := left(format('budget %s%s: %s%s %s are used%s', b.name,
		    ' of ' || p_customer, payonce.rounded(p_used), ' of ' ||
		    payonce.amount(b.hard), b.currency, v.more), 1900);
		INSERT INTO payonce.alert (budget, customer, since, step,
		    detail)
		VALUES (b.name, coalesce(p_customer, ''),
		    payonce.period_start(b.per), v.step, v_text)
		ON CONFLICT DO NOTHING;
		CONTINUE WHEN NOT FOUND;
		PERFORM pg_notify('payonce_alert', v_text);
		PERFORM payonce.emit('budget.threshold', jsonb_build_object(
		    'budget', b.name, 'customer', p_customer, 'step', v.step),
		    v_text);
	END LOOP;
END $$;
