-- What may keep task $1 from being claimed; no row unless it is pending.
SELECT t.id, t.kind, t.due, t.files_host,
    extract(epoch FROM t.run_at - now())::bigint AS due_s,
    t.files_host = payonce.batch_owner() AS is_for_vendor_batch,
    payonce.awaits_order(t), t.job_id,
    t.job_id IN (TABLE payonce.stopped_job) AS is_stopped,
    (SELECT h.reason FROM payonce.kind_hold h WHERE h.kind = t.kind) AS hold_reason,
    CASE WHEN t.files_host <> '' THEN (
        SELECT f.advice FROM payonce.files_awaited f
        WHERE f.kind = t.kind AND f.owner = t.files_host) END AS files_advice,
    payonce.missing_provider_advice(t.id) AS provider_advice,
    EXISTS (
        SELECT FROM payonce.alive_hosts() WHERE kinds ? t.kind) AS is_served,
    (SELECT max(p.left_s) FROM payonce.pause_status p WHERE p.kind = t.kind) AS pause_s,
    EXISTS (
        SELECT FROM payonce.barrier b
        WHERE payonce.is_barred(t, b.max_task_id)) AS is_barred
FROM payonce.generation_task t
WHERE t.id = $1::bigint AND (t.status = 'PENDING') IS TRUE
