-- cancel.sql - cancels a task.

-- Cancels a task, and returns how far that went:
--   canceled   It had not started.
--   requested  It is in flight.  It stops, or its provider is asked to cancel it, and its end
--              shows whether that came in time.
--   too_late   It has its result, or it is parked.
--   ended      It had ended before.
-- The request stays on the row, so it survives crashes, and no standing decision buys a parked
-- task.  The row stays locked until the caller's transaction ends, so commit soon.
CREATE OR REPLACE FUNCTION payonce.cancel(id bigint) RETURNS text
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
AS $$
#variable_conflict use_column
DECLARE
	t		payonce.generation_task;
	v_answer	text;
	v_is_recorded	boolean;
BEGIN
	SELECT * INTO t FROM payonce.generation_task g WHERE g.id = cancel.id FOR NO KEY UPDATE;
	IF NOT FOUND THEN
		RAISE EXCEPTION 'payonce: there is no task %',
		    coalesce(cancel.id::text, 'NULL')
		    USING ERRCODE = 'no_data_found',
		    HINT = 'payonce list shows the tasks';
	END IF;
	IF t.finished_at IS NOT NULL THEN
		RETURN 'ended';
	END IF;
	v_answer := CASE
	    WHEN t.status IN ('WAITING', 'PENDING') THEN 'canceled'
	    WHEN t.status = 'OUTCOME_UNKNOWN' OR num_nulls(t.submit_started_at, t.result) = 0 THEN 'too_late'
	    ELSE 'requested' END;
	IF t.cancel_requested_at IS NULL THEN
		PERFORM payonce.note_outside_cancel(t.id);
		v_is_recorded := v_answer = 'requested';
		IF t.status = 'OUTCOME_UNKNOWN' THEN
			v_is_recorded := NOT payonce.is_batch_work(t.id);
		END IF;
	END IF;
	-- The input may be large, and is not needed.
	t.input := NULL;
	t.input_json := NULL;
	t.sent_input := NULL;
	IF v_answer = 'canceled' THEN
		t.status := 'CANCELED';
		t.reason := 'canceled';
		t.detail := NULL;
		PERFORM payonce.move_task(t, 'canceled', NULL, NULL);
	ELSIF v_is_recorded THEN
		UPDATE payonce.generation_task g SET cancel_requested_at = clock_timestamp() WHERE g.id = t.id;
		PERFORM payonce.add_event(t.id, t.attempt, t.status, 'cancel_requested', NULL, NULL);
	END IF;
	IF v_answer = 'requested' THEN
		PERFORM pg_notify('payonce_cancel', t.id::text);
	ELSIF t.status IN ('CANCELED', 'OUTCOME_UNKNOWN') THEN
		PERFORM payonce.settle(NULL, ARRAY[t.id], NULL, true)
		  WHERE EXISTS (SELECT FROM payonce.task_dep d WHERE d.parent = t.id);
	END IF;
	RETURN v_answer;
END $$;
