-- result_hold.sql - the hold of a kind whose paid results cannot be downloaded or read.
--
-- Its provider accepts requests, so a probe would only buy another lost result.  The parked
-- tasks are rechecked instead, and the hold lasts until a task succeeds or a person ends it.

-- Whether the input of t may be why its result is lost: a customer has chosen it, at a kind that has
-- delivered within an hour, or to somebody else.  With p_as_text, that kind must deliver texts.
CREATE OR REPLACE FUNCTION payonce.is_input_suspect(t payonce.generation_task, p_as_text boolean)
RETURNS boolean LANGUAGE plpgsql STABLE AS $$
DECLARE
	-- write() must not read the whole history of a kind that has one customer.
	v_ids	bigint[] := payonce.newest_tasks(t.kind, 'SUCCEEDED', 1000);
BEGIN
	RETURN t.customer IS NOT NULL
	    AND EXISTS (SELECT FROM payonce.generation_task g WHERE g.id = ANY (v_ids)
		AND (g.finished_at > now() - interval '1 hour'
		    OR g.customer IS DISTINCT FROM t.customer) IS TRUE)
	    AND (NOT p_as_text OR EXISTS (SELECT FROM payonce.generation_task g
		WHERE g.id = v_ids[1] AND g.result->'artifacts' = '[]'));
END $$;

-- Why a parked task lacks its paid result: 'kind' if the next task would probably lack it too,
-- 'input' if its own request may be the cause, and NULL if it was parked for something else.
CREATE OR REPLACE FUNCTION payonce.result_fault(t payonce.generation_task, p_host text) RETURNS text
LANGUAGE plpgsql STABLE AS $$
DECLARE
	v_cause		text;
	v_is_gone	boolean := t.reason IN ('gone', 'provider_gone');
BEGIN
	IF t.provider IS NULL OR num_nonnulls(t.remote_request_id, t.result) = 0 THEN
		RETURN NULL;
	END IF;
	v_cause := payonce.parked_cause(t);
	RETURN CASE
	    -- Its result may have expired while payonce was stopped.
	    WHEN coalesce(t.result_at, now()) > payonce.collect_by(t) THEN NULL
	    WHEN v_is_gone AND t.submit_started_at
		< (SELECT h.started_at FROM payonce.host h WHERE h.owner = p_host) THEN NULL
	    -- Another key does not know the requests of the former one.
	    WHEN v_is_gone AND v_cause <> 'absent' THEN NULL
	    -- A restore brings back old requests, whose files say nothing about the next one's.
	    WHEN payonce.has_restored_mark(t)
		OR t.submit_started_at < (SELECT i.noted_at FROM payonce.newest_incarnation i) THEN NULL
	    -- The order has asked for its result in the user's own bucket.
	    WHEN v_cause = 'bucket' THEN NULL
	    WHEN v_is_gone OR v_cause IN ('too_large', 'foreign_host') OR t.reason = 'ended_with_nothing'
	    THEN CASE WHEN payonce.is_input_suspect(t, v_cause = 'foreign_host') THEN 'input' ELSE 'kind' END
	    WHEN v_cause = 'unreadable' THEN 'kind'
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
		v_fault := payonce.result_fault(t, p_host);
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
