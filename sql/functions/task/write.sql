-- write.sql - what a supervisor writes of a task that it holds.
--
-- One call carries the changes of many tasks in one commit.  The operations
-- themselves are in mark.sql and transitions.sql.

-- Text from a provider must never cost a paid result: what is no JSON for
-- PostgreSQL (a \u0000 in it, a lone surrogate) is kept as text.  Its callers have
-- pinned the search_path: to do that here costs as much as the rest.
CREATE OR REPLACE FUNCTION payonce.safe_jsonb(p_text text) RETURNS jsonb
LANGUAGE plpgsql IMMUTABLE STRICT AS $$
BEGIN
	RETURN p_text::jsonb;
EXCEPTION WHEN data_exception OR program_limit_exceeded THEN
	RETURN jsonb_build_object('unreadable_json', p_text);
END $$;

-- Law 8: a write needs the lease.  Parses the list, and locks the rows whose token
-- matches.  It returns their changes in the order of their ids, and what those contain.
-- No row is waited for, since a lease could end meanwhile: busy are the tasks that
-- someone else has locked, for example with a cancel in an open transaction.
--
-- A task gets one change.  If the list has several, a mark goes first, so that the
-- success of another change cannot be taken for that of the mark.
CREATE OR REPLACE FUNCTION payonce.lock_changes(p_changes json,
    OUT changes payonce.change[], OUT busy bigint[], OUT ops text[],
    OUT has_echo boolean, OUT has_request boolean, OUT has_callback boolean,
    OUT has_budgets boolean, OUT has_rechecks boolean, OUT has_missing_fee boolean,
    OUT has_adopted boolean, OUT has_holds boolean, OUT has_trouble boolean, OUT steps bigint[])
LANGUAGE plpgsql AS $$
DECLARE
	v_all	payonce.change[];
	v_ids	bigint[] := '{}'::bigint[];
	v_row	record;
	c	payonce.change;
BEGIN
	SELECT ARRAY(SELECT json_populate_recordset(NULL::payonce.change, p_changes)),
	    EXISTS (SELECT FROM payonce.budget),
	    EXISTS (SELECT FROM payonce.recheck r WHERE r.is_open),
	    EXISTS (SELECT FROM payonce.kind_hold h
		WHERE h.reason IN ('breaker', 'results') OR h.probe_task IS NOT NULL),
	    EXISTS (SELECT FROM payonce.outage o WHERE o.score > 0)
	  INTO v_all, has_budgets, has_rechecks, has_holds, has_trouble;
	-- The budgets' lock is waited for, so it is taken before any row's.
	IF has_budgets THEN
		PERFORM payonce.lock_budgets() WHERE EXISTS (SELECT FROM unnest(v_all) a
		    WHERE CASE WHEN a.op = 'mark' THEN payonce.has_budget(a.id) END);
	END IF;
	changes := '{}';
	FOR v_row IN SELECT a.change, leased.decided_by, leased.step
	  FROM (SELECT u.change, (u.change).id, (u.change).token
		  FROM (SELECT unnest(v_all) AS change) u ORDER BY 2, (u.change).op <> 'mark') a,
	    LATERAL (SELECT t.decided_by, t.step FROM payonce.generation_task t
		 WHERE t.id = a.id AND t.lease_token = a.token
		   FOR NO KEY UPDATE SKIP LOCKED) leased
	LOOP
		c := v_row.change;
		CONTINUE WHEN c.id = v_ids[cardinality(v_ids)];
		v_ids := v_ids || c.id;
		changes := changes || c;
		ops := ops || c.op;
		has_echo := has_echo OR c.echo IS NOT NULL;
		has_request := has_request OR c.request IS NOT NULL;
		has_callback := has_callback OR c.callback IS NOT NULL;
		has_missing_fee := has_missing_fee OR c.missing_fee IS NOT NULL;
		has_trouble := has_trouble OR c.health <> 'good';
		has_adopted := has_adopted OR v_row.decided_by IS NOT NULL;
		IF v_row.step IS NOT NULL AND c.op IN ('mark', 'release') THEN
			steps := steps || c.id;
		END IF;
	END LOOP;
	IF cardinality(changes) < cardinality(v_all) THEN
		busy := ARRAY(SELECT a.id FROM unnest(v_all) a WHERE a.token = (
		    SELECT t.lease_token FROM payonce.generation_task t WHERE t.id = a.id)
		    EXCEPT SELECT unnest(v_ids));
	END IF;
END $$;

-- Runs each operation that the list has, and returns their transitions.  The mark is last, so that
-- its lease is checked close to the commit.
CREATE OR REPLACE FUNCTION payonce.write_operations(p_owner text, p_changes payonce.change[],
    p_ops text[], p_now timestamptz, p_over_budget bigint[], p_reserved jsonb)
RETURNS payonce.transition[] LANGUAGE plpgsql AS $$
DECLARE
	v_host	text := payonce.host_of(p_owner);
	v_made	payonce.transition[];
BEGIN
	IF 'record' = ANY (p_ops) THEN
		v_made := v_made || ARRAY(SELECT payonce.write_record(p_changes, p_now));
	END IF;
	IF 'result' = ANY (p_ops) THEN
		v_made := v_made || ARRAY(SELECT payonce.write_result(p_changes, p_now, v_host));
	END IF;
	IF 'progress' = ANY (p_ops) THEN
		v_made := v_made || ARRAY(SELECT payonce.write_progress(p_changes));
	END IF;
	IF 'done' = ANY (p_ops) THEN
		v_made := v_made || ARRAY(SELECT payonce.write_done(p_changes, p_now, v_host));
	END IF;
	IF 'release' = ANY (p_ops) THEN
		v_made := v_made || ARRAY(SELECT payonce.write_release(p_changes, p_now, v_host));
	END IF;
	IF 'reject' = ANY (p_ops) THEN
		v_made := v_made || ARRAY(SELECT payonce.write_reject(p_changes, p_now));
	END IF;
	IF 'fail' = ANY (p_ops) THEN
		v_made := v_made || ARRAY(SELECT payonce.write_fail(p_changes, p_now));
	END IF;
	IF 'try_again' = ANY (p_ops) THEN
		v_made := v_made || ARRAY(SELECT payonce.write_try_again(p_changes, p_now, v_host));
	END IF;
	IF 'park' = ANY (p_ops) THEN
		v_made := v_made || ARRAY(SELECT payonce.write_park(p_changes, p_now));
	END IF;
	IF 'expire' = ANY (p_ops) THEN
		v_made := v_made || ARRAY(SELECT payonce.write_expire(p_changes, p_now));
	END IF;
	IF 'mark' = ANY (p_ops) THEN
		v_made := v_made || ARRAY(SELECT payonce.write_mark(p_changes, p_now, p_owner,
		    p_over_budget, p_reserved));
	END IF;
	RETURN v_made;
END $$;

-- Does what follows from a list's transitions for other tasks, budgets and kinds.  p_won has the
-- tasks whose change is on their row, and p_accepted and p_ended some of those.
CREATE OR REPLACE FUNCTION payonce.after_write(p_host text, p_changes payonce.change[], p_ops text[],
    p_won bigint[], p_accepted bigint[], p_ended bigint[], p_has_callback boolean,
    p_has_budgets boolean, p_has_reserved boolean) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
	IF p_has_callback THEN
		PERFORM payonce.expect_callbacks(p_changes, p_won);
	END IF;
	IF 'park' = ANY (p_ops) THEN
		PERFORM payonce.withdraw_entered_ids(p_won);
		PERFORM payonce.apply_callbacks(p_host, ARRAY(SELECT c.id FROM unnest(p_changes) c));
	END IF;
	IF p_has_budgets THEN
		PERFORM payonce.resume_reserved(ARRAY(SELECT c.id FROM unnest(p_changes) c));
	END IF;
	IF p_accepted IS NOT NULL THEN
		PERFORM payonce.note_shared_ids(p_host, p_accepted);
	END IF;
	IF p_ended IS NOT NULL THEN
		-- Under the budgets' lock, no child is waited for.
		PERFORM payonce.settle_soon(p_host, p_ended, NOT p_has_reserved)
		  WHERE EXISTS (SELECT FROM payonce.task_dep d WHERE d.parent = ANY (p_ended));
	END IF;
	IF 'done' = ANY (p_ops) THEN
		PERFORM payonce.note_collected(p_ended) WHERE EXISTS (SELECT FROM payonce.missed_result);
	END IF;
	IF 'park' = ANY (p_ops) THEN
		PERFORM payonce.hold_for_results(p_host, p_won);
		PERFORM payonce.refresh_corrections();
		PERFORM payonce.resend(p_won, false);
	END IF;
END $$;

-- Writes a list of changes in one commit, and returns the tasks whose row has the wanted effect.
-- With is_busy, the caller must try again.  migrations/*-transitions.sql explains a change.
CREATE OR REPLACE FUNCTION payonce.write(p_owner text, p_changes json)
RETURNS TABLE (id bigint, is_busy boolean)
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
    SET enable_hashjoin = off SET enable_mergejoin = off
AS $$
#variable_conflict use_column
DECLARE
	v_now		timestamptz := clock_timestamp();
	v_host		text := payonce.host_of(p_owner);
	v_list		record := payonce.lock_changes(p_changes);
	v_changes	payonce.change[] := v_list.changes;
	v_ops		text[] := v_list.ops;
	v_rechecked	bigint[];
	v_replaced	bigint[];
	v_unsendable	bigint[];
	v_over_budget	bigint[] := '{}'::bigint[];
	v_reserved	jsonb;
	v_made		payonce.transition[];
	v_won		bigint[];
	v_accepted	bigint[];
	v_ended		bigint[];
BEGIN
	-- 1. Steps that take a change out of the list, or turn it into another.
	IF v_list.has_rechecks OR v_list.has_echo OR v_ops && '{park,expire}' THEN
		PERFORM payonce.note_candidates(c.id, c.lookalikes::json, c.request_id)
		   FROM unnest(v_changes) c WHERE c.lookalikes IS NOT NULL;
		SELECT payonce.park_for_resend(payonce.judge_found(r.rest)), r.won
		  INTO v_changes, v_rechecked
		  FROM payonce.write_rechecks(p_owner, payonce.park_stuck_lookups(v_changes)) r;
		v_ops := ARRAY(SELECT c.op FROM unnest(v_changes) c);
	END IF;
	IF 'done' = ANY (v_ops) THEN
		v_changes := payonce.fail_without_media(v_changes);
		v_ops := ARRAY(SELECT c.op FROM unnest(v_changes) c);
	END IF;
	IF 'fail' = ANY (v_ops) THEN
		v_changes := payonce.judge_failures(v_changes);
		v_ops := ARRAY(SELECT c.op FROM unnest(v_changes) c);
	END IF;
	IF v_list.has_holds AND 'mark' = ANY (v_ops) THEN
		v_changes := ARRAY(SELECT c FROM unnest(v_changes) c
		    WHERE c.op <> 'mark' OR NOT payonce.is_held_back(c.id));
	END IF;
	-- A replaced step loses its mark, and is withdrawn once its host has released it.
	IF v_list.steps IS NOT NULL THEN
		v_replaced := ARRAY(SELECT s FROM unnest(v_list.steps) s WHERE payonce.must_withdraw(s));
		v_unsendable := v_replaced || payonce.unsendable_steps(v_list.steps);
		v_changes := ARRAY(SELECT c FROM unnest(v_changes) c
		    WHERE c.op <> 'mark' OR c.id <> ALL (v_unsendable));
	END IF;

	-- 2. Steps that precede a transition.
	IF v_list.has_missing_fee THEN
		v_changes := payonce.note_missing_fees(v_changes);
	END IF;
	IF v_list.has_adopted THEN
		PERFORM payonce.clear_typed_costs(v_changes);
	END IF;
	IF v_ops && '{park,expire}' THEN
		PERFORM payonce.note_server_errors(v_changes);
	END IF;
	IF v_list.has_request THEN
		PERFORM payonce.note_errors(v_changes);
	END IF;
	IF 'mark' = ANY (v_ops) THEN
		v_changes := payonce.cancel_abandoned(v_host, v_changes);
		IF v_list.has_budgets THEN
			SELECT r.refused, r.reserved INTO v_over_budget, v_reserved
			  FROM payonce.reserve(v_host, v_changes) r;
		END IF;
	END IF;

	-- 3. The operations.
	v_made := payonce.write_operations(p_owner, v_changes, v_ops, v_now, v_over_budget, v_reserved);

	-- 4. Their events.
	WITH events AS (
		INSERT INTO payonce.task_event (task_id, attempt, from_status,
		    to_status, reason, detail, host)
		SELECT m.id, m.attempt, m.from_status, m.to_status, m.reason, m.detail, v_host
		  FROM unnest(v_made) m WHERE NOT m.is_silent)
	SELECT array_agg(m.id),
	    array_agg(m.id) FILTER (WHERE m.from_status = 'RUNNING' AND m.to_status = 'SUBMITTED'),
	    array_agg(m.id) FILTER (WHERE m.to_status IN ('SUCCEEDED', 'FAILED', 'CANCELED'))
	  INTO v_won, v_accepted, v_ended FROM unnest(v_made) m;
	IF cardinality(v_won) IS DISTINCT FROM cardinality(v_changes) THEN
		v_won := ARRAY(SELECT unnest(v_won) UNION SELECT payonce.written_before(v_changes));
	END IF;
	IF v_list.has_echo THEN
		-- judge_found() has parked these, so their "record" has lost.
		v_won := ARRAY(SELECT unnest(v_won) EXCEPT SELECT c.id
		    FROM unnest(v_changes) c WHERE c.op = 'park' AND c.echo IS NOT NULL);
	END IF;

	-- 5. Steps that follow a transition.
	IF v_list.has_trouble THEN
		PERFORM payonce.note_responses(v_host, v_changes, v_made);
	END IF;
	IF v_list.has_holds THEN
		PERFORM payonce.settle_probes()
		  WHERE EXISTS (SELECT FROM payonce.kind_hold h WHERE h.probe_task = ANY (v_won));
	END IF;
	IF v_replaced <> '{}' THEN
		PERFORM payonce.withdraw(v_replaced);
	END IF;
	IF 'release' = ANY (v_ops) AND v_unsendable <> '{}' THEN
		PERFORM payonce.end_unsent(v_host, v_unsendable);
	END IF;
	PERFORM payonce.after_write(v_host, v_changes, v_ops, v_won, v_accepted, v_ended,
	    v_list.has_callback, v_list.has_budgets, coalesce(v_reserved, '{}') <> '{}');

	RETURN QUERY SELECT unnest(v_rechecked || v_won), false;
	IF v_list.busy IS NOT NULL THEN
		RETURN QUERY SELECT unnest(v_list.busy), true;
	END IF;
END $$;
