-- hand_out.sql - leases the claimed tasks, and returns what their workers need.

-- hand_out() leases to p_owner what claim_tasks() or take_over_tasks() has locked.
CREATE OR REPLACE FUNCTION payonce.hand_out(p_owner text, p_ids bigint[],
    p_kinds text[], p_providers text[], p_models text[], p_lease_s int,
    p_expired boolean) RETURNS SETOF payonce.claimed
LANGUAGE plpgsql
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
    SET enable_hashjoin = off SET enable_mergejoin = off
AS $$
DECLARE
	v_now	timestamptz := clock_timestamp();
	v_count	bigint;
	v_moved	bigint[];
BEGIN
	IF p_ids = '{}' THEN
		RETURN;
	END IF;
	RETURN QUERY
	WITH k AS MATERIALIZED (
		SELECT u.*, (SELECT o.input_model FROM payonce.kind o
			WHERE o.kind = u.kind)
		  FROM unnest(p_kinds, p_providers, p_models)
			AS u(kind, provider, model)),
	upd AS (
		UPDATE payonce.generation_task t
		   SET status = CASE WHEN p_expired THEN t.status
			ELSE 'RUNNING' END,
		       -- A parked task is leased only in payonce.recheck.
		       lease_owner = CASE WHEN t.parked_at IS NULL THEN p_owner END,
		       lease_token = nextval('payonce.lease_token_seq'),
		       lease_expires_at = CASE WHEN t.parked_at IS NULL
			THEN 'infinity'::timestamptz END,
		       provider = coalesce(t.provider, k.provider),
		       -- A request that was sent without a model gets none afterwards.
		       model = CASE WHEN num_nulls(t.submit_started_at, t.provider) = 0 THEN t.model
			-- It may have been enqueued before its kind was known.
			ELSE coalesce(t.model, CASE WHEN t.input ? k.input_model
			THEN (payonce.own_model(t.kind, NULL, t.input)).model END,
			k.model) END,
		       follows_kind = payonce.will_follow_kind(t, k.provider, k.input_model),
		       own_id = CASE WHEN t.own_id IS NULL
			AND t.submit_started_at IS NULL
			AND coalesce(t.provider, k.provider) IS NOT NULL
			THEN gen_random_uuid()::text ELSE t.own_id END,
		       sent_input = CASE WHEN t.model IS NULL AND NOT p_expired
			AND (t.input ? k.input_model) IS TRUE
			AND (payonce.own_model(t.kind, NULL, t.input)).refusal
			    IS NOT NULL
			THEN to_jsonb((payonce.own_model(t.kind, NULL,
			    t.input)).refusal)
			WHEN jsonb_typeof(t.sent_input) = 'string'
			AND t.step IS NULL THEN t.sent_input
			WHEN t.attachments IS NULL
			AND (t.step IS NULL OR t.parent_count = 0)
			OR t.submit_started_at IS NOT NULL
			AND t.sent_input IS NOT NULL
			THEN t.sent_input
			ELSE coalesce(payonce.fill_input(t.id,
			    payonce.with_signatures(t.input, t.sent_input),
			    coalesce(t.provider, k.provider) IS NULL,
			    payonce.host_of(p_owner)), t.sent_input) END,
		       updated_at = v_now
		  FROM unnest(p_ids) AS g(id), k
		 -- IS TRUE: a plan made for a small table would otherwise read
		 -- all tasks of the kind through task_found
		 WHERE t.id = g.id AND (k.kind = t.kind) IS TRUE
		   AND NOT payonce.moves_at_claim(t, k.provider, k.model)
		RETURNING t.*),
	ev AS (
		INSERT INTO payonce.task_event (task_id, attempt, from_status,
		    to_status, reason, host)
		SELECT u.id, u.attempt, CASE WHEN p_expired THEN u.status
		    ELSE 'PENDING' END, u.status, CASE WHEN p_expired
		    THEN 'recovered' ELSE 'claimed' END, payonce.host_of(p_owner)
		  FROM upd u WHERE u.parked_at IS NULL)
	SELECT u.id, u.lease_token, u.status::text, p_expired, u.kind,
	    u.provider, u.model, u.attempt, u.requeues,
	    u.submit_started_at IS NOT NULL, u.remote_request_id, u.poll_url,
	    u.result_url, u.cancel_url, u.own_id, u.idempotency_key,
	    -- a key must outlive this lease, in which the worker sends or dies,
	    -- and the way to the provider
	    CASE WHEN u.idempotency_key IS NULL THEN 0
		WHEN u.idempotency_expires_at > v_now
		    + (p_lease_s + 30) * interval '1 second' THEN 1 ELSE 2 END,
	    CASE WHEN u.lookup_until IS NULL THEN 0
		WHEN u.lookup_until > v_now THEN 1 ELSE 2 END,
	    CASE WHEN u.poll_deadline_at IS NOT NULL THEN greatest(0,
		extract(epoch FROM u.poll_deadline_at - v_now)
		* 1000)::bigint END,
	    CASE WHEN u.fetch_before IS NOT NULL THEN greatest(0,
		extract(epoch FROM u.fetch_before - v_now) * 1000)::bigint
		-- A person waits for an adopted task, so it is polled at once.
		WHEN u.status = 'SUBMITTED' AND u.decided_by IS NOT NULL THEN 0 END,
	    u.result IS NOT NULL, u.result::text,
	    CASE WHEN r.body IS NOT NULL THEN NULL
		WHEN u.sent_input IS NOT NULL AND num_nonnulls(u.provider, u.attachments) > 0
		THEN payonce.worker_input(u.input, u.sent_input, u.input_json)
		WHEN u.input_json IS NOT NULL AND u.provider IS NOT NULL
		THEN u.input_json::text
		ELSE coalesce(u.sent_input, u.input)::text END,
	    CASE WHEN u.sent_input IS NOT NULL
		OR (u.parent_count > 0 AND u.provider IS NULL)
		THEN payonce.worker_parents(u.id, CASE u.status
		    WHEN 'RUNNING' THEN u.attachments END, f.bytes IS NOT NULL) END,
	    u.cancel_requested_at IS NOT NULL,
	    (extract(epoch FROM u.created_at) * 1000000)::bigint,
	    (extract(epoch FROM u.submit_started_at) * 1000000)::bigint,
	    greatest(0, extract(epoch FROM v_now - u.submitted_at) * 1000)
		::bigint, d.early_ms, d.late_ms,
	    -- A restored call has no envelope, and is never sent.  No call follows its kind.
	    (SELECT encode(overlay(coalesce(payonce.with_terms(r.envelope, u.id, u.job_id,
		u.submit_started_at IS NOT NULL), r.envelope, 'W') PLACING
		CASE WHEN c.is_detached THEN 'Q' ELSE 'W' END::bytea FROM 1),
		'base64') FROM payonce.call c WHERE c.task_id = u.id
	        AND c.is_detached IS NOT NULL AND u.status = 'RUNNING'
		AND (r.task_id IS NOT NULL OR u.follows_kind IS NOT TRUE) LIMIT 1),
	    CASE WHEN u.status <> 'RUNNING' OR u.provider IS NULL THEN NULL
		WHEN r.task_id IS NULL THEN payonce.order_json(u)
		ELSE payonce.order_json(payonce.task_head(u.id, u.kind,
		    u.provider, u.model, u.own_id, u.dedupe_key, u.customer,
		    u.job_id)) END,
	    EXISTS (SELECT FROM payonce.budget) AND EXISTS (
		SELECT FROM payonce.budgets_of(payonce.task_head(u.id, u.kind,
		    u.provider, NULL, NULL, NULL, u.customer, u.job_id))),
	    u.mark_token, CASE WHEN f.bytes IS NULL THEN r.body ELSE 'attachments' END,
	    coalesce(f.bytes, r.body_bytes),
	    u.submit_started_at IS NOT NULL AND strpos(coalesce(u.key_digest, ''), '+') = 0,
	    false, u.is_id_unconfirmed IS TRUE
	  FROM upd u
	  LEFT JOIN payonce.call_request r ON r.task_id = u.id
	 CROSS JOIN LATERAL (SELECT CASE WHEN u.attachments IS NOT NULL
		AND u.status = 'RUNNING' AND r.task_id IS NULL
		THEN payonce.spooled_bytes(u.attachments) END OFFSET 0) f(bytes)
	  LEFT JOIN payonce.duration d ON d.kind = u.kind
	   AND d.model = coalesce(u.model, '')
	 ORDER BY u.priority, u.turn, u.id;
	-- Tasks that move to another model are rare, and take a second pass so that the others
	-- are read only once.
	GET DIAGNOSTICS v_count = ROW_COUNT;
	IF v_count < cardinality(p_ids) THEN
		v_moved := payonce.forget_former_models(p_ids, p_kinds, p_providers, p_models);
		RETURN QUERY SELECT * FROM payonce.hand_out(p_owner, v_moved, p_kinds, p_providers,
		    p_models, p_lease_s, p_expired);
	END IF;
END $$;
