-- Parked tasks by kind, provider, reason, time and job ($1 to $5).  "alike" is
-- the size of a task's group, or 1.  One `payonce resolve` must select exactly
-- a group's tasks, and the same advice must fit them all, so "form" compares
-- what causes.c looks at.  A vendor batch is never in a group.
SELECT *, CASE WHEN n > 2 AND low = high THEN n ELSE 1 END AS alike
FROM (
    SELECT p.*, t.poll_url, t.idempotency_key,
        t.result IS NOT NULL AS has_result, t.cost_actual,
        to_char(p.marked_at, 'YYYY-MM-DD HH24:MI:SS TZ') AS marked_text,
        extract(epoch FROM now() - p.parked_at)::bigint AS parked_s,
        payonce.carrier_of(t) AS carrier, b.open_rows AS batch_rows,
        b.amount AS batch_amount,
        NULL AS text_only, t.last_error, again.*,
        advice.*,
        extract(epoch FROM t.send_until - now())::bigint AS send_s,
        count(*) OVER w AS n, min(p.id) OVER w AS first_id,
        min(f.form) OVER w AS low, max(f.form) OVER w AS high
    FROM payonce.parked p
    JOIN payonce.generation_task t USING (id)
    LEFT JOIN LATERAL (
        SELECT * FROM payonce.vendor_batch_status v
        WHERE v.carrier = t.id OFFSET 0) b ON true,
        payonce.paid_attempts(t.id) again, payonce.advice_facts(t) advice,
        LATERAL (
            SELECT concat(p.cause, p.unwanted, b.carrier,
                t.result IS NULL, p.request_id IS NULL, t.poll_url IS NULL,
                payonce.allows_lookup(t), p.silent_host) AS form) f
    WHERE ($1::text IS NULL OR p.kind = $1)
        AND ($2::text IS NULL OR p.provider = $2)
        AND ($3::text IS NULL OR p.reason = $3)
        AND ($4::text IS NULL OR p.parked_at >= payonce.time_of($4))
        AND ($5::bigint IS NULL OR t.job_id = $5)
    WINDOW w AS (PARTITION BY p.kind, p.provider, p.reason)) s
ORDER BY CASE WHEN n > 2 AND low = high THEN first_id ELSE id END, id
