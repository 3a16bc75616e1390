-- restore.sql - orders that were sent, and then lost with the last commits.
--
-- Each receipt carries the identity of its order, but not the input.  When a
-- host replays a receipt whose task is missing, the task is created again under
-- its number and key, so that a repeat finds it.  If the repeat came first, it
-- has been waiting behind the barrier (is_barred), and gets the evidence instead.

-- What a receipt keeps of a task's order.  NULL if it exceeds LIM_ORDER, which
-- the limits of add_task() rule out for new tasks.
CREATE OR REPLACE FUNCTION payonce.order_json(t payonce.generation_task)
RETURNS text
LANGUAGE plpgsql STABLE AS $$
DECLARE
	v_call		json;
	v_job_key	text;
	v_client	text;
	v_retry_of	bigint;
	v_unsigned	text := t.unsigned_input;
	v_needs_media	boolean;
	v_failures	jsonb;
	v_text		text;
BEGIN
	-- No call follows its kind: see will_follow_kind().
	IF t.follows_kind IS NOT TRUE THEN
		SELECT json_build_object('id', c.id, 'client', c.client,
		    'fingerprint', c.fingerprint, 'identity', c.identity, 'token', c.token,
		    'mode', CASE c.is_detached WHEN true THEN 'Q' WHEN false THEN 'W' END)
		  INTO v_call FROM payonce.call c WHERE c.task_id = t.id;
	END IF;
	-- For a call, t is only a task_head().
	IF v_call IS NOT NULL AND t.dedupe_key IS NOT NULL THEN
		SELECT g.unsigned_input INTO v_unsigned FROM payonce.generation_task g
		 WHERE g.id = t.id;
	END IF;
	-- The keys of a job's tasks contain its number.
	IF t.dedupe_key ~ '^(job|batch) [0-9]+/' THEN
		SELECT j.dedupe_key INTO v_job_key FROM payonce.job j WHERE j.id = t.job_id;
	END IF;
	IF t.dedupe_key IS NOT NULL THEN
		SELECT a.client INTO v_client FROM payonce.api_task a WHERE a.task_id = t.id;
	END IF;
	SELECT r.id INTO v_retry_of FROM payonce.generation_task r WHERE r.retried_as = t.id;
	IF v_call IS NULL THEN
		v_needs_media := nullif(payonce.needs_media(t), false);
	END IF;
	IF t.max_attempts > 1 THEN
		v_failures := payonce.free_failures(t.id, t.attempt);
	END IF;
	v_text := json_strip_nulls(json_build_object('kind', t.kind,
	    'provider', t.provider, 'model', t.model, 'own_id', t.own_id,
	    'key', t.dedupe_key, 'customer', t.customer, 'job', t.job_id,
	    'step', t.step, 'fallback_for', t.fallback_for,
	    'call', v_call, 'follows_kind', t.follows_kind,
	    'digest', CASE WHEN t.dedupe_key IS NOT NULL AND v_call IS NULL
		THEN payonce.input_digest(t.input) END,
	    'unsigned_input', v_unsigned, 'unsigned_step', t.unsigned_step,
	    'job_key', v_job_key, 'api_client', v_client, 'retry_of', v_retry_of,
	    'needs_media', v_needs_media, 'attempts', t.max_attempts, 'failures', v_failures));
	RETURN CASE WHEN octet_length(v_text) <= 32768 THEN v_text END;
END $$;

CREATE OR REPLACE FUNCTION payonce.lacks_input(p_task bigint) RETURNS boolean
LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	RETURN EXISTS (SELECT FROM payonce.restored_task r
	    WHERE r.task_id = p_task AND r.lacks_input);
END $$;

-- Whether this is the input that a restored task was ordered with, apart from signatures.
-- A gateway call has no digest, and never gets its input back.
CREATE OR REPLACE FUNCTION payonce.is_lost_input(p_task bigint, p_input jsonb)
RETURNS boolean
LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off
AS $$
BEGIN
	RETURN EXISTS (SELECT FROM payonce.restored_task r
	    JOIN payonce.generation_task t ON t.id = r.task_id
	   WHERE r.task_id = p_task AND r.lacks_input AND r.digest IS NOT NULL
	     AND (r.digest = payonce.input_digest(p_input)
		OR payonce.is_same_unsigned(coalesce(t.unsigned_input, r.digest), coalesce(
		    payonce.unsigned_input(t.dedupe_key, p_input), payonce.input_digest(p_input)))));
END $$;

-- The restored task that this order repeats, if an upload of the order was lost as well.
-- That task was sent, so it can do without its input.  NULL in every other case.
CREATE OR REPLACE FUNCTION payonce.repeat_without_upload(p_key text, p_kind text,
    p_model text, p_input jsonb) RETURNS bigint
LANGUAGE plpgsql
    SET enable_seqscan = off
AS $$
DECLARE
	v_task	bigint;
BEGIN
	IF p_key IS NULL OR NOT payonce.lacks_attachment(p_input) THEN
		RETURN NULL;
	END IF;
	SELECT t.id INTO v_task FROM payonce.generation_task t
	 WHERE t.dedupe_key = p_key AND (t.kind = p_kind) IS TRUE
	   AND (t.model <> p_model) IS NOT TRUE AND payonce.is_lost_input(t.id, p_input);
	-- Right after a failover its receipt may be on the way, so a client tries again.
	IF v_task IS NULL AND payonce.api_caller() IS NOT NULL THEN
		PERFORM payonce.await_restore(true);
	END IF;
	RETURN v_task;
END $$;

-- Gives a restored task the input and the parents of the order that repeats it.
CREATE OR REPLACE FUNCTION payonce.restore_input(p_task bigint, p_input jsonb, p_written json,
    p_attachments text[], p_parents bigint[]) RETURNS void
LANGUAGE plpgsql
    SET enable_seqscan = off
AS $$
DECLARE
	v_is_step	boolean;
	v_count		int;
BEGIN
	SELECT t.step IS NOT NULL INTO v_is_step FROM payonce.generation_task t
	 WHERE t.id = p_task FOR NO KEY UPDATE;
	-- Another repeat may have held the lock.
	IF NOT payonce.lacks_input(p_task) THEN
		RETURN;
	END IF;
	-- A job's steps have no cycle, but a newer task of another order may wait for this one.
	v_count := payonce.add_parents(p_task,
	    ARRAY(SELECT p FROM unnest(p_parents) p WHERE v_is_step OR p < p_task));
	UPDATE payonce.generation_task t
	   SET input = p_input, input_json = p_written, attachments = p_attachments,
	       parent_count = v_count
	 WHERE t.id = p_task;
	UPDATE payonce.restored_task r SET lacks_input = false WHERE r.task_id = p_task;
END $$;

-- The number of the job with this key; a missing job gets its old one if free.
CREATE OR REPLACE FUNCTION payonce.restore_job(p_job bigint, p_key text)
RETURNS bigint
LANGUAGE plpgsql AS $$
BEGIN
	PERFORM setval('payonce.job_id_seq', p_job) FROM payonce.job_id_seq s
	  WHERE p_job >= s.last_value;
	INSERT INTO payonce.job (id, dedupe_key) OVERRIDING SYSTEM VALUE
	VALUES (p_job, p_key) ON CONFLICT DO NOTHING;
	RETURN payonce.lock_job(p_key);
END $$;

-- A repeat with other signatures has given a lost step another key.  Returns that key if
-- such a repeat has come first, and otherwise p_key.
CREATE OR REPLACE FUNCTION payonce.key_of_repeat(p_job bigint, p_key text, o jsonb) RETURNS text
LANGUAGE plpgsql STABLE
    SET enable_seqscan = off
AS $$
DECLARE
	v_unsigned	text := coalesce(o->>'unsigned_step', right(p_key, 64));
	v_key		text;
BEGIN
	-- The rows of a batch have their own rules for matching.
	IF p_key NOT LIKE 'job %' THEN
		RETURN p_key;
	END IF;
	SELECT t.dedupe_key INTO v_key FROM payonce.generation_task t
	 WHERE t.job_id = p_job AND t.step = o->>'step'
	   AND payonce.is_same_unsigned(coalesce(t.unsigned_step, right(t.dedupe_key, 64)), v_unsigned)
	 ORDER BY t.dedupe_key <> p_key NULLS LAST, t.id DESC LIMIT 1;
	RETURN coalesce(v_key, p_key);
END $$;

-- Gives a lost order's evidence to t, which repeats it; false if t is another
-- order or may have been sent itself.
CREATE OR REPLACE FUNCTION payonce.adopt_order(t payonce.generation_task,
    o jsonb) RETURNS boolean
LANGUAGE plpgsql AS $$
BEGIN
	IF t.id IS NULL THEN
		RETURN false;
	END IF;
	IF (t.kind = o->>'kind' AND t.attempt = 1 AND t.finished_at IS NULL
	    AND t.submit_started_at IS NULL
	    AND NOT EXISTS (SELECT FROM payonce.restored_task r
		WHERE r.task_id = t.id)
	    AND (t.model = o->>'model') IS NOT FALSE
	    AND CASE WHEN payonce.is_same_unsigned(t.unsigned_input, o->>'unsigned_input') THEN true
	    WHEN o ? 'call' THEN EXISTS (SELECT FROM payonce.call c
		WHERE c.task_id = t.id
		  AND payonce.is_same_call(c, o #>> '{call,fingerprint}',
		    o #>> '{call,identity}', t.kind))
	    ELSE payonce.input_digest(t.input) = o->>'digest'
		OR payonce.is_same_unsigned(payonce.input_digest(t.input), o->>'unsigned_input')
		OR payonce.is_same_unsigned(t.unsigned_input, o->>'digest') END) IS NOT TRUE
	THEN
		RETURN false;
	END IF;
	UPDATE payonce.call c SET token = o #>> '{call,token}'
	 WHERE c.task_id = t.id;
	RETURN true;
END $$;

-- Creates the row of a lost order, and returns its number, which is a new one if its own is taken.
-- NULL means that somebody has enqueued that key meanwhile.
CREATE OR REPLACE FUNCTION payonce.insert_order(p_id bigint,
    p_created timestamptz, o jsonb, p_key text, p_job bigint, OUT task bigint)
LANGUAGE plpgsql AS $$
BEGIN
	INSERT INTO payonce.generation_task (id, kind, input, dedupe_key, job_id,
	    step, customer, created_at, unsigned_input, unsigned_step, fallback_for)
	OVERRIDING SYSTEM VALUE
	VALUES (CASE WHEN EXISTS (SELECT FROM payonce.generation_task t
		WHERE t.id = p_id)
	    THEN nextval('payonce.generation_task_id_seq') ELSE p_id END,
	    o->>'kind', '{}', p_key, p_job, o->>'step', o->>'customer', p_created,
	    o->>'unsigned_input', o->>'unsigned_step', o->>'fallback_for')
	ON CONFLICT DO NOTHING RETURNING id INTO task;
	IF NOT FOUND THEN
		RETURN;
	END IF;
	IF o ? 'call' THEN
		-- Whether the response was delivered is lost, so a retry gets it.
		INSERT INTO payonce.call (id, task_id, client, fingerprint, token,
		    is_detached, identity) OVERRIDING SYSTEM VALUE
		SELECT CASE WHEN EXISTS (SELECT FROM payonce.call x WHERE x.id = c.id)
		    THEN nextval('payonce.call_id_seq') ELSE c.id END, task, c.client,
		    c.fingerprint, c.token, c.mode = 'Q', c.identity
		  FROM jsonb_to_record(o->'call') AS c(id bigint, client text,
		    fingerprint text, token text, mode text, identity text);
		PERFORM setval('payonce.call_id_seq', (o #>> '{call,id}')::bigint)
		   FROM payonce.call_id_seq s
		  WHERE (o #>> '{call,id}')::bigint >= s.last_value;
	END IF;
	IF o ? 'api_client' THEN
		INSERT INTO payonce.api_task VALUES (task, o->>'api_client');
		-- Its client can cancel the job before the order is repeated.
		INSERT INTO payonce.api_job SELECT j.id, o->>'api_client' FROM payonce.job j
		 WHERE j.id = p_job AND o ? 'step' ON CONFLICT DO NOTHING;
	END IF;
	IF NOT o ? 'retry_of' THEN
		RETURN;
	END IF;
	UPDATE payonce.generation_task t SET retried_as = task
	 WHERE t.id = (o->>'retry_of')::bigint AND t.created_at < p_created
	   AND t.retried_as IS NULL;
	IF FOUND THEN
		UPDATE payonce.job j SET tasks = array_replace(j.tasks,
		    (o->>'retry_of')::bigint, task) WHERE j.id = p_job;
	END IF;
END $$;

-- Ends a call that a restored one replaces, so that its caller retries and
-- attaches to that.  False if it was sent, or if its caller has the task number.
CREATE OR REPLACE FUNCTION payonce.supersede_call(p_host text, p_task bigint)
RETURNS boolean
LANGUAGE plpgsql AS $$
BEGIN
	PERFORM FROM payonce.generation_task t JOIN payonce.call c ON c.task_id = t.id
	  WHERE t.id = p_task AND t.status IN ('PENDING', 'RUNNING')
	    AND t.submit_started_at IS NULL AND NOT c.is_detached
	    FOR NO KEY UPDATE;
	IF NOT FOUND THEN
		RETURN false;
	END IF;
	PERFORM payonce.cancel_unsent_calls(p_host, ARRAY[p_task]);
	RETURN true;
END $$;

-- Ends the oldest unsent retry of the restored call p_task, which has no key.  After a lease the
-- gateways admit calls again, and so also such a retry.
CREATE OR REPLACE FUNCTION payonce.supersede_retry(p_host text, p_task bigint, o jsonb) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
	v_retry	bigint;
BEGIN
	FOR v_retry IN SELECT c.task_id FROM payonce.call c
	    WHERE NOT c.is_answered AND c.task_id <> p_task
	      AND (c.fingerprint = o #>> '{call,fingerprint}'
		OR c.identity = o #>> '{call,identity}')
	      AND payonce.is_same_call(c, o #>> '{call,fingerprint}',
		o #>> '{call,identity}', o->>'kind')
	      AND c.made_at > (SELECT max(i.noted_at) FROM payonce.incarnation i)
	      AND EXISTS (SELECT FROM payonce.generation_task t
		WHERE t.id = c.task_id AND t.dedupe_key IS NULL AND t.input <> '{}'
		  AND t.customer IS NOT DISTINCT FROM o->>'customer')
	    ORDER BY c.id
	LOOP
		EXIT WHEN payonce.supersede_call(p_host, v_retry);
	END LOOP;
END $$;

-- Locks the oldest queued repeat of a lost call without a key whose caller has
-- the task number.  That caller only polls, so it cannot be told to retry.
CREATE OR REPLACE FUNCTION payonce.lock_detached_retry(o jsonb,
    OUT retry payonce.generation_task)
LANGUAGE plpgsql AS $$
DECLARE
	v	payonce.incarnation;
BEGIN
	SELECT i.* INTO v FROM payonce.newest_incarnation i;
	SELECT t.* INTO retry
	  FROM payonce.generation_task t JOIN payonce.call c ON c.task_id = t.id
	 WHERE c.task_id > v.max_task_id AND c.made_at > v.noted_at AND c.is_detached
	   AND c.client = o #>> '{call,client}' AND t.customer IS NOT DISTINCT FROM o->>'customer'
	   AND t.status = 'PENDING' AND t.dedupe_key IS NULL AND t.input <> '{}'
	   AND payonce.is_same_call(c, o #>> '{call,fingerprint}',
		o #>> '{call,identity}', o->>'kind')
	 ORDER BY c.task_id LIMIT 1 FOR UPDATE OF t;
END $$;

-- Finds or creates the row for a lost order.  apply_receipt() then marks it.
CREATE OR REPLACE FUNCTION payonce.restore_order(p_host text, p_id bigint,
    p_created_us bigint, o jsonb) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
	v_created	timestamptz := payonce.time_of_us(p_created_us);
	v_key		text := o->>'key';
	v_job		bigint := (o->>'job')::bigint;
	v_holder	payonce.generation_task;
	v_task		bigint;
BEGIN
	-- Without this lock, the restored call and a concurrent retry would not see each other.
	IF o ? 'call' AND v_key IS NULL THEN
		PERFORM payonce.await_call_lock(o #>> '{call,fingerprint}', o #>> '{call,identity}');
	END IF;
	IF o ? 'job_key' THEN
		v_job := payonce.restore_job(v_job, o->>'job_key');
		v_key := regexp_replace(v_key, '[0-9]+', v_job::text);
		v_key := payonce.key_of_repeat(v_job, v_key, o);
	ELSIF o ? 'call' AND payonce.run_of(v_key) IS NOT NULL THEN
		v_job := payonce.restore_job(v_job, payonce.run_of(v_key));
	ELSIF o #>> '{call,mode}' = 'W' AND v_key IS NULL THEN
		-- Its caller was never given its task number, so that may change.
		v_holder := payonce.lock_detached_retry(o);
		IF payonce.adopt_order(v_holder, o) THEN
			v_task := v_holder.id;
		END IF;
	END IF;
	WHILE v_task IS NULL LOOP
		SELECT * INTO v_holder FROM payonce.generation_task t
		 WHERE t.dedupe_key = v_key FOR UPDATE;
		IF v_holder.id < p_id AND v_holder.created_at < v_created THEN
			-- It had passed the key on, as a retried task does.
			UPDATE payonce.generation_task t SET dedupe_key = NULL
			 WHERE t.id = v_holder.id;
			-- So it had ended, and must not be bought beside the new one.
			IF v_holder.submit_started_at IS NULL
			    AND NOT payonce.supersede_call(p_host, v_holder.id) THEN
				PERFORM payonce.cancel(v_holder.id);
			END IF;
		ELSIF payonce.adopt_order(v_holder, o) THEN
			v_task := v_holder.id;
			EXIT;
		ELSIF v_holder.id IS NOT NULL THEN
			v_key := NULL;
		END IF;
		v_task := payonce.insert_order(p_id, v_created, o, v_key, v_job);
	END LOOP;
	IF o ? 'call' AND NOT o ? 'key' AND v_task IS DISTINCT FROM v_holder.id THEN
		PERFORM payonce.supersede_retry(p_host, v_task, o);
	END IF;
	INSERT INTO payonce.restored_task VALUES (p_id, p_created_us, v_task,
	    v_task IS DISTINCT FROM v_holder.id, o->>'digest', o ? 'needs_media',
	    CASE WHEN o ? 'step' AND concat(o->>'key', o->>'job_key') NOT LIKE 'batch %' THEN v_job END);
	INSERT INTO payonce.task_event (task_id, attempt, from_status, to_status,
	    reason, detail, host)
	SELECT t.id, t.attempt, CASE WHEN t.id = v_holder.id THEN t.status END,
	    t.status, 'order_restored', format('sent as task %s', p_id), p_host
	  FROM payonce.generation_task t WHERE t.id = v_task;
END $$;

-- Restores the tasks of these receipts that are missing and were not purged.
-- Newest first: where a key was passed on, its last task keeps it.
CREATE OR REPLACE FUNCTION payonce.restore_orders(p_host text, p_receipts payonce.receipt[])
RETURNS void LANGUAGE plpgsql
    SET enable_hashjoin = on
AS $$
DECLARE
	r	record;
BEGIN
	FOR r IN WITH missing AS MATERIALIZED (
		SELECT DISTINCT ON (a.id) a.id, a.created_us AS us, a.order_json AS json
		  FROM unnest(p_receipts) a
		 WHERE payonce.may_be_billed(a) AND a.order_json IS NOT NULL AND NOT EXISTS (
			SELECT FROM payonce.generation_task t WHERE t.id = a.id
			   AND payonce.is_task_of(t.created_at, a.created_us) OFFSET 0)
		 ORDER BY a.id, a.attempt DESC)
	    SELECT m.* FROM missing m WHERE NOT EXISTS (
		SELECT FROM payonce.purge_log l,
		    unnest(l.tasks, l.created_us) AS p(id, us)
		 WHERE l.at > (SELECT to_timestamp(min(x.us) / 1e6)
			- interval '1 minute' FROM missing x)
		   AND p.id = m.id AND p.us = m.us)
	      AND NOT EXISTS (SELECT FROM payonce.purge_horizon h
		WHERE to_timestamp(m.us / 1e6) < h.final_at)
	    ORDER BY m.id DESC
	LOOP
		-- Two hosts may each have an attempt of one task.
		PERFORM pg_advisory_xact_lock(
		    'payonce.restored_task'::regclass::oid::int, 0);
		PERFORM setval('payonce.generation_task_id_seq', r.id)
		   FROM payonce.generation_task_id_seq s
		  WHERE r.id >= s.last_value;
		PERFORM payonce.restore_order(p_host, r.id, r.us, r.json::jsonb)
		  WHERE NOT EXISTS (SELECT FROM payonce.restored_task x
			WHERE x.lost_id = r.id AND x.created_us = r.us);
	END LOOP;
END $$;

-- The host has replayed its receipts once, and so restored all of its orders.
CREATE OR REPLACE FUNCTION payonce.host_reported(p_host text,
    p_incarnation uuid) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	UPDATE payonce.host h SET reported = p_incarnation WHERE h.owner = p_host;
END $$;

-- Whether a host may still restore orders; with p_is_brief, only during the first
-- lease of the new history.
CREATE OR REPLACE FUNCTION payonce.is_restoring(p_is_brief boolean)
RETURNS boolean LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
DECLARE
	v	payonce.incarnation;
BEGIN
	SELECT i.* INTO v FROM payonce.newest_incarnation i;
	IF NOT payonce.is_same_server(v) THEN
		RETURN true;	-- no host has noticed yet
	END IF;
	IF v.id IS NULL OR v.lifted_at IS NOT NULL OR (p_is_brief
	    AND clock_timestamp() > v.noted_at + v.lease_s * interval '1 second')
	THEN
		RETURN false;
	END IF;
	RETURN EXISTS (SELECT FROM payonce.awaited a JOIN payonce.host h
	    USING (owner) WHERE h.reported IS DISTINCT FROM v.id);
END $$;

-- Makes the gateway try again while is_restoring(), and then answer 503.
CREATE OR REPLACE FUNCTION payonce.await_restore(p_is_brief boolean)
RETURNS void LANGUAGE plpgsql AS $$
BEGIN
	IF payonce.is_restoring(p_is_brief) THEN
		RAISE lock_not_available;
	END IF;
END $$;
