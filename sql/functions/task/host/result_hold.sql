-- result_hold.sql - the hold of a kind whose paid results cannot be downloaded or read.
--
-- Its provider accepts requests, so a probe would only buy another lost result.  The parked
-- tasks are rechecked instead, and the hold lasts until a task succeeds or a person ends it.

-- Why a parked task lacks its paid result: 'kind' if the next task would probably lack it too,
-- 'input' if its own request may be the cause, and NULL if it was parked for something else.
CREATE OR REPLACE FUNCTION payonce.result_fault(t payonce.generation_task) RETURNS text
LANGUAGE plpgsql STABLE AS $$
DECLARE
	v_cause	text;
BEGIN
	IF t.provider IS NULL OR num_nonnulls(t.remote_request_id, t.result) = 0 THEN
		RETURN NULL;
	END IF;
	v_cause := payonce.parked_cause(t);
	RETURN CASE
	    -- Its files may have expired while payonce was stopped.
	    WHEN t.result_at > payonce.collect_by(t) THEN NULL
	    -- A restore brings back old requests, whose files say nothing about the next one's.
	    WHEN payonce.has_restored_mark(t)
		OR t.submit_started_at < (SELECT i.noted_at FROM payonce.newest_incarnation i) THEN NULL
	    -- The order has asked for its result in the user's own bucket.
	    WHEN v_cause = 'bucket' THEN NULL
	    WHEN v_cause = 'too_large' OR t.reason = 'ended_with_nothing' THEN 'input'
	    WHEN v_cause IN ('foreign_host', 'unreadable') THEN 'kind'
	    WHEN t.reason IN ('artifact_lost', 'not_json', 'results_unreadable') THEN 'kind' END;
END $$;

-- Part of write(), for tasks that may just have parked.  What a customer's own inputs may have
-- caused counts once, so that no customer can stop the others.
CREATE OR REPLACE FUNCTION payonce.hold_for_results(p_host text, p_ids bigint[]) RETURNS void
LANGUAGE plpgsql SET enable_seqscan = off AS $$
DECLARE
	t	payonce.generation_task;
	v_fault	text;
BEGIN
	FOR t IN SELECT * FROM payonce.generation_task g
	    WHERE g.id = ANY (p_ids) AND (g.status = 'OUTCOME_UNKNOWN') IS TRUE ORDER BY g.kind, g.id
	LOOP
		v_fault := payonce.result_fault(t);
		CONTINUE WHEN v_fault IS NULL;
		INSERT INTO payonce.missed_result
		VALUES (t.kind, t.id, v_fault = 'input') ON CONFLICT DO NOTHING;
		-- Every client sees a hold's detail, and the task's own has a link to its result.
		PERFORM payonce.hold_kind(p_host, t.kind, 'results',
		    format('%s, see payonce show %s', t.reason, t.id))
		   FROM payonce.kind k
		  WHERE k.kind = payonce.configured_kind(t.kind) AND k.breaker <= (
			SELECT count(*) FILTER (WHERE NOT m.is_by_input)
			    + count(DISTINCT coalesce(g.customer, '')) FILTER (WHERE m.is_by_input)
			  FROM payonce.missed_result m
			  JOIN payonce.generation_task g ON g.id = m.task_id
			 WHERE m.kind = t.kind);
	END LOOP;
END $$;

-- Part of write(), for tasks that have just ended: a success breaks its kind's series.
CREATE OR REPLACE FUNCTION payonce.note_collected(p_ids bigint[]) RETURNS void
LANGUAGE plpgsql SET enable_seqscan = off AS $$
BEGIN
	DELETE FROM payonce.missed_result d WHERE (d.kind, d.task_id) IN (
	    SELECT m.kind, m.task_id FROM payonce.missed_result m
	     WHERE m.kind = ANY (ARRAY(SELECT t.kind FROM payonce.generation_task t
		WHERE t.id = ANY (p_ids) AND (t.status = 'SUCCEEDED') IS TRUE))
	       FOR UPDATE SKIP LOCKED);
END $$;

-- Part of each tick while a kind is held.
CREATE OR REPLACE FUNCTION payonce.settle_result_holds() RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
	h	payonce.kind_hold;
	v_ids	bigint[];
BEGIN
	FOR h IN SELECT * FROM payonce.kind_hold u WHERE u.reason = 'results' FOR UPDATE SKIP LOCKED
	LOOP
		v_ids := ARRAY(SELECT m.task_id FROM payonce.missed_result m WHERE m.kind = h.kind);
		IF v_ids = '{}' THEN
			PERFORM payonce.release_kind(h.kind, 'a collected result');
		ELSIF coalesce(h.checked_at, h.since) < now() - interval '1 minute' THEN
			UPDATE payonce.kind_hold u SET checked_at = now() WHERE u.kind = h.kind;
			PERFORM payonce.recheck_idle(v_ids);
		END IF;
	END LOOP;
END $$;
