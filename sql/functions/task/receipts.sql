-- receipts.sql - what the receipts of a host know goes to the rows.

-- Whether a receipt's task is this one: an id that the database has forgotten
-- may be given again.  0 and NULL: the receipt does not say.
CREATE OR REPLACE FUNCTION payonce.is_task_of(p_created_at timestamptz, p_us bigint)
RETURNS boolean LANGUAGE sql STABLE AS $$
	SELECT coalesce(p_us, 0) = 0
	    OR (extract(epoch FROM p_created_at) * 1000000)::bigint = p_us
$$;

-- Evidence by attempt: what a receipt says goes on the row without a lease,
-- unless a person has decided since or another attempt has begun.
--   submitted   RUNNING or parked without an id -> SUBMITTED
--               If a failover loses the id, the host may finish the task before
--               it replays this receipt.  The finished row then gets the id.
--   result      saved; the row stays in flight, a parked one goes to SUBMITTED:
--               its artifacts come next
--   rejected    RUNNING or parked without an id -> FAILED, cost 0; this and
--               the next only where the attempt can have been sent once
--   throttled, account, unsent
--               marked RUNNING or parked without an id -> mark cleared, PENDING
--               If a failover loses such a try, the same attempt is sent again.
--               So a receipt clears only the mark that its own lease token won.
--   sent        nothing by itself; at risk, if the row has ended without it
-- A row that knows less than its receipt is brought there first (recollect).
-- Verdicts: applied; known; noted (nothing to do for a request that may have
-- left); superseded; forgotten: the row was told of that request before, and
-- knew nothing of it, so this database went back.
-- unknown: no such task; what the receipt says is left to its host.
CREATE OR REPLACE FUNCTION payonce.apply_receipts(p_host text, p_ids bigint[],
    p_attempts int[], p_classes text[], p_request_ids text[],
    p_poll_urls text[], p_result_urls text[], p_cancel_urls text[],
    p_results text[], p_costs text[], p_currencies text[], p_reasons text[],
    p_details text[], p_poll_deadline_s int[],
    p_created bigint[], p_tokens bigint[])
RETURNS TABLE (id bigint, attempt int, verdict text)
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
    SET enable_hashjoin = off SET enable_mergejoin = off
AS $$
#variable_conflict use_column
DECLARE
	v_now		timestamptz := clock_timestamp();
	v_forgotten	bigint[];
BEGIN
	PERFORM set_config('payonce.evidence', 'receipt', true);

	v_forgotten := payonce.recollect(p_host, p_ids, p_attempts,
	    p_classes, p_created);

	RETURN QUERY
	WITH arg AS MATERIALIZED (
		SELECT a.id, a.attempt, a.class,
		    nullif(a.request_id, '') AS request_id, a.poll_url,
		    a.result_url, a.cancel_url,
		    CASE WHEN p.id IS NULL THEN payonce.safe_jsonb(a.result)
			END AS result,
		    a.cost::numeric AS cost, a.currency, a.reason,
		    CASE WHEN p.id IS NULL THEN a.detail END AS detail,
		    a.deadline_s, a.created, a.token
		  FROM unnest(p_ids, p_attempts, p_classes, p_request_ids,
			p_poll_urls, p_result_urls, p_cancel_urls, p_results,
			p_costs, p_currencies, p_reasons, p_details,
			p_poll_deadline_s, p_created, p_tokens) AS a(id,
			attempt, class, request_id, poll_url, result_url,
			cancel_url, result, cost, currency, reason, detail,
			deadline_s, created, token)
		  -- a late receipt must not bring purged content back
		  LEFT JOIN payonce.generation_task p
		    ON p.id = a.id AND p.purged_at IS NOT NULL),
	won AS MATERIALIZED (
		SELECT a.*, t.attempt AS row_attempt, t.status AS was,
		    -- The row's own cost does not cover the receipt's request.
		    (a.attempt > t.attempt OR a.attempt = t.attempt
			AND (t.status = 'CANCELED' AND t.submit_started_at IS NULL
			 OR payonce.has_failed_unsent(t)
			 OR t.remote_request_id <> a.request_id)) AS is_uncounted,
		    t.provider, t.model, t.own_id, t.idempotency_key,
		    t.idempotency_expires_at, t.lookup_until,
		    t.submit_started_at, t.cost_estimated,
		    t.currency AS row_currency,
		    CASE
		    WHEN a.class = 'sent' THEN
			CASE WHEN t.attempt < a.attempt THEN 'superseded'
			ELSE 'noted' END
		    WHEN a.class = 'unsent' THEN
			CASE WHEN t.attempt = a.attempt
			    AND t.mark_token = a.token
			    AND t.idempotency_key IS NULL
			    AND t.status IN ('RUNNING', 'OUTCOME_UNKNOWN')
			    AND num_nonnulls(t.remote_request_id, t.result,
				t.decided_by) = 0
			THEN 'unmark' ELSE 'known' END
		    WHEN t.attempt <> a.attempt THEN
			CASE WHEN a.class IN ('throttled', 'account')
			    AND EXISTS (SELECT 1 FROM payonce.past_attempt p
				WHERE p.task_id = a.id
				AND p.attempt = a.attempt
				AND p.action IN ('released', 'receipt'))
			THEN 'known'
			WHEN payonce.has_free_failure(a.id, a.attempt)
			THEN 'known' ELSE 'superseded' END
		    WHEN a.class = 'submitted'
			AND t.remote_request_id = a.request_id THEN 'known'
		    WHEN t.decided_by IS NOT NULL THEN 'superseded'
		    WHEN a.class = 'submitted' THEN
			CASE WHEN a.request_id IS NOT NULL
			    AND (t.status = 'RUNNING'
			     OR (t.status = 'OUTCOME_UNKNOWN'
			     AND t.remote_request_id IS NULL))
			THEN 'submit'
			WHEN a.request_id IS NOT NULL
			    AND t.status IN ('SUCCEEDED', 'FAILED')
			    AND t.remote_request_id IS NULL
			    AND t.mark_token = a.token
			THEN 'restore_id' ELSE 'superseded' END
		    WHEN a.class = 'result' THEN
			CASE WHEN t.result IS NOT NULL THEN 'known'
			WHEN a.result IS NOT NULL AND t.status IN
			    ('RUNNING', 'SUBMITTED', 'OUTCOME_UNKNOWN')
			THEN 'result' ELSE 'superseded' END
		    -- sent twice, perhaps: one refusal says nothing of both
		    WHEN t.idempotency_key IS NOT NULL
			AND a.class IN ('rejected', 'throttled', 'account')
		    THEN 'known'
		    WHEN a.class = 'rejected' THEN
			CASE WHEN t.status = 'FAILED'
			    AND t.submit_started_at IS NULL THEN 'known'
			WHEN t.status IN ('RUNNING', 'OUTCOME_UNKNOWN')
			    AND t.remote_request_id IS NULL
			    AND t.result IS NULL
			THEN 'reject' ELSE 'superseded' END
		    WHEN a.class IN ('throttled', 'account') THEN
			CASE WHEN t.submit_started_at IS NULL
			    OR (t.mark_token = a.token) IS NOT TRUE THEN 'known'
			WHEN t.status IN ('RUNNING', 'OUTCOME_UNKNOWN')
			    AND t.remote_request_id IS NULL
			    AND t.result IS NULL
			THEN 'unmark' ELSE 'superseded' END
		    ELSE 'superseded'
		    END AS act
		  FROM arg a
		  JOIN payonce.generation_task t ON t.id = a.id
		   AND payonce.is_task_of(t.created_at, a.created)
		 ORDER BY t.id FOR NO KEY UPDATE OF t),
	todo AS MATERIALIZED (
		SELECT w.*, CASE w.act
		    WHEN 'submit' THEN 'SUBMITTED'
		    WHEN 'reject' THEN 'FAILED'
		    WHEN 'unmark' THEN 'PENDING'
		    ELSE CASE w.was WHEN 'OUTCOME_UNKNOWN' THEN 'SUBMITTED'
			ELSE w.was::text END
		    END::payonce.task_status AS becomes
		  FROM won w
		 WHERE w.act IN ('submit', 'result', 'reject', 'unmark')),
	past AS (
		INSERT INTO payonce.past_attempt (task_id, attempt, status,
		    reason, detail, provider, model, own_id, idempotency_key,
		    idempotency_expires_at, lookup_until, submit_started_at,
		    cost_estimated, cost_actual, currency, action,
		    superseded_by)
		SELECT d.id, d.attempt, d.was, d.reason, d.detail, d.provider,
		    d.model, d.own_id, d.idempotency_key,
		    d.idempotency_expires_at, d.lookup_until,
		    d.submit_started_at, d.cost_estimated, 0, d.row_currency,
		    'receipt', p_host
		  FROM todo d WHERE d.act = 'unmark'),
	-- a person gave the attempt up, now its money is known after all
	late AS (
		UPDATE payonce.past_attempt p
		   SET remote_request_id =
			coalesce(p.remote_request_id, w.request_id),
		       cost_actual = coalesce(p.cost_actual, w.cost),
		       currency = coalesce(p.currency, w.currency),
		       result = coalesce(p.result, w.result)
		  FROM won w
		 WHERE w.act = 'superseded' AND p.task_id = w.id
		   AND p.attempt = w.attempt
		   AND w.class IN ('submitted', 'result')),
	-- or ended it: the row is still the one that counts
	booked AS (
		UPDATE payonce.generation_task t
		   SET cost_actual = w.cost,
		       currency = coalesce(w.currency, t.currency),
		       updated_at = v_now
		  FROM won w
		 WHERE w.act = 'superseded' AND t.id = w.id
		   AND t.attempt = w.attempt AND t.decided_by IS NOT NULL
		   AND t.remote_request_id IS NULL AND t.cost_actual IS NULL
		   AND w.cost IS NOT NULL
		   AND w.class IN ('submitted', 'result')),
	restored AS (
		UPDATE payonce.generation_task t
		   SET remote_request_id = w.request_id, poll_url = w.poll_url,
		       result_url = w.result_url, cancel_url = w.cancel_url,
		       updated_at = v_now
		  FROM won w WHERE w.act = 'restore_id' AND t.id = w.id
		RETURNING t.id, w.attempt, w.was, t.status, w.class, w.detail,
		    w.request_id),
	-- The row cannot take this request any more, but budgets must count it.
	lost AS (
		INSERT INTO payonce.past_attempt (task_id, attempt, status,
		    reason, detail, provider, model, remote_request_id,
		    poll_url, result_url, cancel_url, cost_estimated, cost_actual,
		    currency, result, action, superseded_by)
		SELECT w.id, w.attempt, 'SUBMITTED', w.reason, w.detail,
		    w.provider, w.model, w.request_id, w.poll_url,
		    w.result_url, w.cancel_url, e.cost, w.cost,
		    coalesce(w.currency, e.currency), w.result, 'receipt', p_host
		  FROM won w
		  LEFT JOIN LATERAL (SELECT b.cost, b.currency
			  FROM payonce.generation_task t,
			       payonce.base_estimate(t.kind, nullif(t.input, '{}'), t.model) b
			 WHERE t.id = w.id AND w.is_uncounted AND w.cost IS NULL
			OFFSET 0) e ON true
		 WHERE (w.class = 'sent' AND w.is_uncounted
		    OR w.class IN ('submitted', 'result') AND w.act = 'superseded'
		   AND (w.is_uncounted OR w.attempt = w.row_attempt AND w.was = 'CANCELED'))
		   AND NOT EXISTS (SELECT 1 FROM payonce.past_attempt p
			WHERE p.task_id = w.id AND p.attempt = w.attempt)),
	upd AS (
		UPDATE payonce.generation_task t
		   SET status = CASE WHEN t.cancel_requested_at IS NULL
			OR d.act <> 'unmark' THEN d.becomes
			-- A parked task cannot become CANCELED.
			WHEN d.was = 'OUTCOME_UNKNOWN' THEN 'FAILED'
			ELSE 'CANCELED' END,
		       submit_started_at = CASE
			WHEN d.act IN ('reject', 'unmark') THEN NULL
			ELSE coalesce(t.submit_started_at, v_now) END,
		       mark_token = CASE WHEN d.act NOT IN ('reject', 'unmark')
			THEN t.mark_token END,
		       remote_request_id = CASE d.act WHEN 'submit'
			THEN d.request_id ELSE t.remote_request_id END,
		       submitted_at = CASE WHEN d.act = 'submit' THEN v_now
			WHEN d.becomes = 'SUBMITTED'
			THEN coalesce(t.submitted_at, v_now)
			ELSE t.submitted_at END,
		       poll_url = coalesce(d.poll_url, t.poll_url),
		       result_url = coalesce(d.result_url, t.result_url),
		       cancel_url = coalesce(d.cancel_url, t.cancel_url),
		       poll_deadline_at = CASE d.act WHEN 'submit' THEN
			v_now + d.deadline_s * interval '1 second'
			ELSE t.poll_deadline_at END,
		       result = CASE d.act WHEN 'result' THEN d.result
			ELSE t.result END,
		       files_host = CASE d.act WHEN 'result'
			THEN payonce.host_with(d.result::text, p_host)
			ELSE t.files_host END,
		       cost_actual = CASE d.act WHEN 'unmark' THEN NULL
			WHEN 'reject' THEN 0
			ELSE coalesce(d.cost, t.cost_actual) END,
		       currency = coalesce(d.currency, t.currency),
		       attempt = t.attempt + (d.act = 'unmark'
			AND t.cancel_requested_at IS NULL)::int,
		       own_id = CASE d.act WHEN 'unmark' THEN NULL
			ELSE t.own_id END,
		       idempotency_key = CASE
			WHEN d.act IN ('reject', 'unmark') THEN NULL
			ELSE t.idempotency_key END,
		       idempotency_expires_at = CASE
			WHEN d.act IN ('reject', 'unmark') THEN NULL
			ELSE t.idempotency_expires_at END,
		       lookup_until = CASE
			WHEN d.act IN ('reject', 'unmark') THEN NULL
			ELSE t.lookup_until END,
		       reason = CASE WHEN d.act IN ('reject', 'unmark')
			THEN coalesce(d.reason, d.class) END,
		       detail = CASE WHEN d.act IN ('reject', 'unmark')
			THEN d.detail END,
		       lease_owner = CASE WHEN d.becomes
			IN ('RUNNING', 'SUBMITTED') THEN t.lease_owner END,
		       lease_expires_at = CASE WHEN d.becomes
			IN ('RUNNING', 'SUBMITTED') THEN t.lease_expires_at
			END,
		       -- stale tokens of the parked attempt stay stale
		       lease_token = CASE d.was WHEN 'OUTCOME_UNKNOWN'
			THEN nextval('payonce.lease_token_seq')
			ELSE t.lease_token END,
		       due = true, parked_at = NULL,
		       finished_at = CASE WHEN d.becomes = 'FAILED'
			OR (d.act = 'unmark'
			AND t.cancel_requested_at IS NOT NULL) THEN v_now END,
		       updated_at = v_now
		  FROM todo d
		 WHERE t.id = d.id AND t.attempt = d.attempt
		RETURNING t.id, d.attempt, d.was, t.status, d.class, d.detail,
		    d.request_id),
	ev AS (
		INSERT INTO payonce.task_event (task_id, attempt, from_status,
		    to_status, reason, detail, host)
		SELECT u.id, u.attempt, u.was, u.status,
		    'receipt_' || u.class, coalesce(u.detail,
		    'request id ' || u.request_id), p_host
		  FROM (TABLE upd UNION ALL TABLE restored) u
		UNION ALL
		SELECT w.id, w.attempt, w.was, w.was, 'receipt_superseded',
		    format('a receipt says "%s" for attempt %s%s%s', w.class,
		    w.attempt, ', request id ' || w.request_id,
		    ', cost ' || w.cost), p_host
		  FROM won w WHERE w.act = 'superseded'
		   AND NOT EXISTS (SELECT 1 FROM payonce.task_event e
			WHERE e.task_id = w.id AND e.attempt = w.attempt
			  AND e.reason = 'receipt_superseded'))
	SELECT w.id, w.attempt, CASE
	    -- a request leaves behind a mark: it was there once
	    WHEN w.id = ANY (v_forgotten) OR (w.submit_started_at IS NULL
		AND w.act IN ('submit', 'result')) THEN 'forgotten'
	    WHEN w.act IN ('known', 'noted', 'superseded') THEN w.act
	    ELSE 'applied' END
	  FROM won w
	UNION ALL
	SELECT a.id, a.attempt, 'unknown' FROM arg a
	 WHERE NOT EXISTS (SELECT 1 FROM payonce.generation_task t
		WHERE t.id = a.id
		  AND payonce.is_task_of(t.created_at, a.created));

	PERFORM payonce.note_shared_ids(p_host, p_ids);
	IF EXISTS (SELECT 1 FROM payonce.task_dep d
	    WHERE d.parent = ANY (p_ids)) THEN
		PERFORM payonce.settle(p_host, p_ids, NULL, true);
	END IF;
	PERFORM set_config('payonce.evidence', '', true);
END $$;
