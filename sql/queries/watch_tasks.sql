-- The tasks $1, those of the job $2 (of a large one, failed and open tasks
-- first), or all that are open or have just ended.  "waits" says why a pending
-- task is not claimed.
SELECT id, kind, step, status::text AS status, reason, detail, progress,
    round(progress * 100)::int AS percent, payonce.left_s(t), model,
    remote_request_id, cost_actual, cost_estimated, currency,
    extract(epoch FROM now() - updated_at)::bigint AS since_s,
    extract(epoch FROM now() - created_at)::bigint AS age_s, CASE
    WHEN status = 'PENDING' AND payonce.awaits_order(t)
    THEN 'its job must be ordered again after a restore'
    WHEN status = 'PENDING' THEN coalesce(
        (SELECT 'its kind is held (' || h.reason || ')'
         FROM payonce.kind_hold h
         WHERE h.kind = t.kind), CASE
        WHEN NOT EXISTS
        (SELECT FROM payonce.alive_hosts() WHERE kinds ? t.kind)
        THEN concat_ws('; ', 'no running host serves its kind',
            payonce.sandbox_advice(t.kind)) END) END AS waits,
    (SELECT j.name FROM payonce.job_task j WHERE j.task_id = t.id),
    CASE WHEN finished_at IS NULL THEN payonce.last_error_of(t) END AS last_error,
    payonce.effective_status(t)::text, payonce.fell_back_to(t)
FROM payonce.generation_task t
WHERE CASE WHEN $1::bigint[] IS NOT NULL THEN id = ANY($1)
    WHEN $2::bigint IS NOT NULL THEN id = ANY (
        ARRAY(
            SELECT task_id
            FROM payonce.job_task
            WHERE job_id = $2
            ORDER BY payonce.status_rank(status), task_id
            LIMIT 1000))
    ELSE status IN ('WAITING', 'PENDING', 'RUNNING', 'SUBMITTED')
    OR finished_at > now() - interval '15 seconds' END
ORDER BY CASE WHEN $3 THEN payonce.status_rank(status) END, id
LIMIT 1000
