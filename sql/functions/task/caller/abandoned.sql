-- abandoned.sql - cancels unsent calls whose callers have left, and drops their uploads.

-- Whether this is the key of a named call for which no attempt waits, and to
-- which no caller has given a key of its own.
CREATE OR REPLACE FUNCTION payonce.run_is_left(p_job bigint, p_key text)
RETURNS boolean LANGUAGE plpgsql
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
AS $$
BEGIN
	IF payonce.run_of(p_key) IS NULL THEN
		RETURN false;
	END IF;
	RETURN NOT EXISTS (SELECT FROM payonce.run_call c
	    WHERE c.job_id = p_job AND c.print = payonce.run_print_of(p_key)
	      AND c.n = payonce.run_n_of(p_key)
	      AND (c.caller_key IS NOT NULL OR payonce.gateway_cutoff() < (
		SELECT l.renewed_at
		  FROM payonce.gateway_lease l WHERE l.gateway = c.gateway)));
END $$;

-- Ends these locked, unmarked tasks and frees their keys.  With the default reason,
-- a caller who still waits for one is told to retry.
CREATE OR REPLACE FUNCTION payonce.cancel_unsent_calls(p_host text, p_ids bigint[],
    p_reason text DEFAULT 'caller_left', p_detail text DEFAULT NULL) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
	v_id	bigint;
	t	payonce.generation_task;
BEGIN
	IF coalesce(p_ids, '{}') = '{}' THEN
		RETURN;
	END IF;
	FOREACH v_id IN ARRAY p_ids LOOP
		t := payonce.task_without_input(v_id);
		t.status := 'CANCELED';
		t.reason := p_reason;
		t.detail := p_detail;
		t.dedupe_key := NULL;
		PERFORM payonce.move_task(t, p_reason, NULL, p_host);
	END LOOP;
	PERFORM payonce.settle_soon(p_host, p_ids, p_host IS NULL);
END $$;

-- Cancels the tasks that are about to be marked although nobody can receive their
-- response: calls without a key whose caller or gateway is gone.  Until then
-- they keep their place in the queue for a retry.  p_changes is that of write().
-- If the gateway may return, the task goes back to the queue for a second instead.
-- Returns the changes without the marks of those tasks.
CREATE OR REPLACE FUNCTION payonce.cancel_abandoned(p_host text, p_changes payonce.change[])
RETURNS payonce.change[]
LANGUAGE plpgsql AS $$
DECLARE
	v_ids		bigint[];
	v_silent	bigint[];
BEGIN
	-- Most calls are too young for gateway_is_gone(), or no calls at all.
	IF NOT EXISTS (SELECT FROM unnest(p_changes) a
	    JOIN payonce.call c ON c.task_id = a.id
	   WHERE a.op = 'mark' AND (c.gateway IS NULL
	      OR c.made_at < payonce.gateway_cutoff())) THEN
		RETURN p_changes;
	END IF;
	v_ids := ARRAY(SELECT t.id FROM unnest(p_changes) a
	    JOIN payonce.call c ON c.task_id = a.id
	    JOIN payonce.generation_task t ON t.id = a.id
	   WHERE a.op = 'mark'
	     AND (t.status = 'RUNNING') IS TRUE AND t.submit_started_at IS NULL
	     AND NOT c.is_answered
	     AND (c.gateway IS NULL OR payonce.gateway_is_gone(c))
	     AND NOT c.is_detached
	     -- An operator's own requeue is bought, a standing one is not.
	     AND coalesce((SELECT p.resend_scope IS NOT NULL
		  FROM payonce.past_attempt p
		 WHERE p.task_id = t.id AND p.action = 'requeue'
		 ORDER BY p.id DESC LIMIT 1), t.dedupe_key IS NULL
		OR payonce.run_is_left(t.job_id, t.dedupe_key))
	     FOR NO KEY UPDATE OF c SKIP LOCKED);
	IF v_ids = '{}' THEN
		RETURN p_changes;
	END IF;
	v_silent := ARRAY(SELECT t.id FROM payonce.call c
	    JOIN payonce.generation_task t ON t.id = c.task_id
	   WHERE c.task_id = ANY (v_ids) AND payonce.caller_may_wait(c, t.job_id, t.dedupe_key));
	UPDATE payonce.generation_task t
	   SET reason = 'gateway_silent', detail = NULL, due = false,
	       run_at = clock_timestamp() + interval '1 second'
	 WHERE t.id = ANY (v_silent);
	PERFORM payonce.cancel_unsent_calls(p_host,
	    ARRAY(SELECT unnest(v_ids) EXCEPT SELECT unnest(v_silent)));
	RETURN ARRAY(SELECT c FROM unnest(p_changes) c WHERE c.id <> ALL (v_silent));
END $$;

-- For a heartbeat, which must be short: one upload that a dead gateway has left.
CREATE OR REPLACE FUNCTION payonce.drop_stale_upload() RETURNS void
LANGUAGE plpgsql
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
    SET enable_hashjoin = off SET enable_mergejoin = off
AS $$
BEGIN
	DELETE FROM payonce.attachment d WHERE d.id = (SELECT a.id FROM payonce.attachment a
	    WHERE a.id LIKE 'partial:%' AND a.created_at < now() - interval '15 minutes'
	    ORDER BY a.created_at LIMIT 1 FOR UPDATE SKIP LOCKED);
END $$;
