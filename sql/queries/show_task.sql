-- The task $1, with what `payonce show` needs to explain its status.
SELECT t.*, payonce.left_s(t),
    extract(epoch FROM now() - t.created_at)::bigint AS age_s,
    extract(epoch FROM t.run_at - now())::bigint AS due_s,
    (SELECT extract(epoch FROM l.expires_at - now())::bigint
     FROM payonce.lease l
     WHERE l.task_id = t.id) AS lease_s,
    extract(epoch FROM t.poll_deadline_at - now())::bigint AS deadline_s,
    (SELECT jsonb_agg(
         jsonb_build_object('id', p.id, 'kind', p.kind, 'status', p.status)
         ORDER BY d.ord)
     FROM payonce.task_dep d
     JOIN payonce.generation_task p ON p.id = d.parent
     WHERE d.child = t.id) AS parents,
    (SELECT jsonb_agg(s.id ORDER BY s.id)
     FROM (
         SELECT o.id
         FROM payonce.generation_task o
         WHERE o.remote_request_id COLLATE "C" = t.remote_request_id
             AND o.provider = t.provider AND o.id <> t.id
         LIMIT 20) s) AS shared_with, payonce.task_cause(t) AS cause,
    payonce.carrier_of(t) AS carrier, b.open_rows AS batch_rows,
    b.amount AS batch_amount, payonce.unwanted(t), payonce.fell_back_to(t),
    NULL AS text_only, t.trace_id, v.*,
    f.id AS fallback_id, f.step AS fallback, f.status AS fallback_status,
    advice.*, again.*,
    (SELECT p.silent_host FROM payonce.parked p WHERE p.id = t.id) AS silent_host,
    t.remote_request_id AS request_id, t.result IS NOT NULL AS has_result,
    extract(epoch FROM t.send_until - now())::bigint AS send_s,
    to_char(payonce.sent_at(t), 'YYYY-MM-DD HH24:MI:SS TZ') AS marked_text,
    to_char(t.created_at, 'YYYY-MM-DD HH24:MI:SS TZ') AS created_text,
    (SELECT string_agg(
         '#' || p.id || ' (' || p.kind || ', ' || CASE p.status
         WHEN 'OUTCOME_UNKNOWN' THEN 'parked'
         ELSE lower(p.status::text) END || ')', ', ' ORDER BY d.ord)
     FROM payonce.task_dep d
     JOIN payonce.generation_task p ON p.id = d.parent
     WHERE d.child = t.id) AS parents_text,
    CASE WHEN t.status IN ('RUNNING', 'SUBMITTED')
    THEN payonce.missing_provider_advice(t.id) END AS provider_advice,
    (SELECT f.advice
     FROM payonce.files_awaited f
     WHERE f.kind = t.kind AND f.owner = t.files_host) AS files_advice,
    (SELECT string_agg(x.path, E'\n')
     FROM (
         SELECT coalesce(a->>'path', a #>> '{}') AS path
         FROM jsonb_array_elements(
             CASE jsonb_typeof(t.result->'artifacts')
             WHEN 'array' THEN t.result->'artifacts' END) a
         LIMIT 50) x) AS artifacts_text,
    jsonb_array_length(
        CASE jsonb_typeof(t.result->'artifacts')
        WHEN 'array' THEN t.result->'artifacts' END) > 50 AS has_more
FROM payonce.generation_task o,
    -- A row of a vendor batch shows its carrier's error.
    jsonb_populate_record(o,
        jsonb_build_object('last_error', payonce.last_error_of(o))) t
LEFT JOIN LATERAL (
    SELECT * FROM payonce.vendor_batch_status v
    WHERE v.carrier = t.id OFFSET 0) b ON true,
    payonce.paid_attempts(t.id) again, payonce.advice_facts(t) advice,
    payonce.vendor_of(t) v, payonce.fallback_of(t) f
WHERE o.id = $1::bigint
