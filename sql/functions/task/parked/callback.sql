-- callback.sql - a provider's callback as evidence of a request id, and as a
-- reason to poll.
--
-- The response itself says more (URLs, the cost).  So a callback that comes
-- while the task runs is only stored, and is applied if the task is parked.

-- Part of write(): records the callbacks' secrets of the marks that have won.
CREATE OR REPLACE FUNCTION payonce.expect_callbacks(p_changes payonce.change[],
    p_won bigint[]) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
	INSERT INTO payonce.callback
	SELECT decode(c.callback, 'hex'), t.id, t.attempt, c.deadline_s
	  FROM unnest(p_changes) c JOIN payonce.generation_task t ON t.id = c.id
	 WHERE c.id = ANY (p_won) AND c.callback ~ '^[0-9a-f]{64}$'
	    ON CONFLICT DO NOTHING;
END $$;

-- Until when a callback is expected for the parked task t, so that a requeue would pay twice.
-- NULL if its attempt has no callback, or if the provider has responded with an error.
CREATE OR REPLACE FUNCTION payonce.callback_due_at(t payonce.generation_task) RETURNS timestamptz
LANGUAGE plpgsql STABLE AS $$
BEGIN
	IF starts_with(t.reason, 'http_') OR NOT EXISTS (SELECT FROM payonce.callback c
	    WHERE c.task_id = t.id AND c.attempt = t.attempt) THEN
		RETURN NULL;
	END IF;
	RETURN payonce.sent_at(t) + coalesce((SELECT d.usual_ms * interval '2 milliseconds'
	    FROM payonce.duration d WHERE d.kind = t.kind AND d.model = coalesce(t.model, '')),
	    interval '1 minute');
END $$;

-- Resumes those of these locked tasks that are parked although a callback has given their id.
CREATE OR REPLACE FUNCTION payonce.apply_callbacks(p_host text, p_ids bigint[])
RETURNS void
LANGUAGE plpgsql
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
    SET enable_hashjoin = off SET enable_mergejoin = off
AS $$
DECLARE
	v	payonce.callback;
BEGIN
	PERFORM set_config('payonce.evidence', 'receipt', true);
	FOR v IN SELECT DISTINCT ON (c.task_id) c.* FROM payonce.callback c
	    JOIN payonce.generation_task t ON t.id = c.task_id AND t.attempt = c.attempt
	   WHERE c.task_id = ANY (p_ids) AND c.request_id IS NOT NULL
	     AND t.status = 'OUTCOME_UNKNOWN' AND num_nonnulls(t.remote_request_id, t.result) = 0
	LOOP
		PERFORM payonce.move_task(payonce.accepted(payonce.task_without_input(v.task_id),
		    v.request_id, v.deadline_s), 'callback', 'request id ' || v.request_id, p_host);
		PERFORM pg_notify('payonce_new', '*');
	END LOOP;
	PERFORM set_config('payonce.evidence', '', true);
END $$;

-- Part of callback_take(): has the host that holds the task poll it.
--
-- An attempt may do that five times at once, and then every two seconds.  A
-- plain interval would drop the callback of an end that closely follows that of
-- the start.  Beyond the limit, a callback writes nothing.
CREATE OR REPLACE FUNCTION payonce.request_poll(p_hash bytea) RETURNS void
LANGUAGE plpgsql
    SET enable_seqscan = off
AS $$
DECLARE
	v_burst		CONSTANT int := 5;
	v_refill	CONSTANT interval := interval '2 seconds';
	v_task		bigint;
BEGIN
	-- Another gateway that has locked the row is about to notify.
	SELECT c.task_id INTO v_task FROM payonce.callback c
	 WHERE c.secret_hash = p_hash
	   AND c.refilled_at <= now() + (v_burst - 1) * v_refill
	   FOR NO KEY UPDATE SKIP LOCKED;
	IF NOT FOUND THEN
		RETURN;
	END IF;
	UPDATE payonce.callback c
	   SET refilled_at = greatest(c.refilled_at, now()) + v_refill
	 WHERE c.secret_hash = p_hash;
	PERFORM pg_notify('payonce_poll', v_task::text);
END $$;

-- Takes a callback, and returns its task's provider and model, or no row for an unknown secret.
-- The gateway calls it again with p_request_id once the signature and a poll have confirmed that id.
-- is_open: the attempt still lacks its id.  state: try again.
CREATE OR REPLACE FUNCTION payonce.callback_take(p_secret text,
    p_request_id text, p_host text)
RETURNS TABLE (provider text, model text, is_open boolean, state text)
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
    SET enable_seqscan = off
AS $$
DECLARE
	v_hash	bytea := sha256(convert_to(p_secret, 'UTF8'));
	v	record;
BEGIN
	IF p_request_id IS NOT NULL THEN
		-- The provider does not repeat an acknowledged callback.
		PERFORM set_config('synchronous_commit', NULL, true);
		PERFORM FROM payonce.callback c
		  JOIN payonce.generation_task t ON t.id = c.task_id
		 WHERE c.secret_hash = v_hash FOR NO KEY UPDATE OF t NOWAIT;
	END IF;
	SELECT t.id, c.attempt, t.status, t.provider, t.model,
	    t.attempt > c.attempt OR t.finished_at IS NOT NULL AS is_late,
	    coalesce(c.request_id, CASE WHEN t.attempt = c.attempt
		AND t.is_id_unconfirmed IS NOT TRUE THEN t.remote_request_id END) AS request_id INTO v
	  FROM payonce.callback c
	  JOIN payonce.generation_task t ON t.id = c.task_id
	 WHERE c.secret_hash = v_hash;
	IF NOT FOUND THEN
		RETURN;
	END IF;
	IF v.request_id IS NULL AND p_request_id IS NOT NULL AND NOT EXISTS (
	    SELECT FROM payonce.generation_task t WHERE t.provider = v.provider
	       AND t.remote_request_id COLLATE "C" = p_request_id) THEN
		v.request_id := p_request_id;
		UPDATE payonce.callback c SET request_id = p_request_id
		 WHERE c.secret_hash = v_hash;
		PERFORM payonce.apply_callbacks(p_host, ARRAY[v.id]);
		UPDATE payonce.past_attempt p SET remote_request_id = p_request_id
		 WHERE p.task_id = v.id AND p.attempt = v.attempt
		   AND p.remote_request_id IS NULL;
		PERFORM payonce.add_event(v.id, v.attempt, v.status, 'callback_late',
		    'request id ' || p_request_id, p_host) WHERE v.is_late;
	END IF;
	IF v.status = 'SUBMITTED' AND NOT v.is_late THEN
		PERFORM payonce.request_poll(v_hash);
	END IF;
	RETURN QUERY SELECT v.provider, v.model, v.request_id IS NULL,
	    NULL::text;
EXCEPTION WHEN lock_not_available THEN
	state := SQLSTATE;
	RETURN NEXT;
END $$;
