-- The first 2000 parked tasks, in groups that one decision can cover.  A group
-- ends where an hour passed without a task.  A vendor batch is listed without its rows.
-- $1 narrows them to one task, and $2 to one job.
SELECT s.*, count(*) OVER g AS tasks,
    row_number() OVER
    (PARTITION BY kind, provider, reason, form, currency, part ORDER BY id)
    AS nth, sum(cost) OVER g AS at_risk,
    count(*) FILTER (WHERE cost IS NULL) OVER g AS unpriced,
    to_char(min(marked_at) OVER g AT TIME ZONE 'UTC', 'YYYY-MM-DD HH24:MI')
    AS first,
    to_char(max(send_until) FILTER (WHERE send_until > now()) OVER g
        AT TIME ZONE 'UTC', 'HH24:MI:SS') AS sending_until,
    to_char(
        nullif(
            date_trunc('minute', max(marked_at) OVER g),
            date_trunc('minute', min(marked_at) OVER g)) AT TIME ZONE 'UTC',
        'HH24:MI') AS last
FROM (
    SELECT p.*,
        count(*) FILTER (WHERE is_later) OVER (
            PARTITION BY kind, provider, reason, form, currency ORDER BY
            marked_at, id) AS part
    FROM (
        SELECT t.id, t.attempt, t.kind, t.provider, t.model, t.reason, t.detail,
            m.marked_at, payonce.allows_lookup(t), t.send_until,
            payonce.form_word(t.id, t.attempt),
            r.replied,
            to_char(m.marked_at AT TIME ZONE 'UTC', 'HH24:MI:SS')
            AS sent, t.remote_request_id AS request_id, t.poll_url, t.last_error,
            c.cause, b.open_rows AS batch_rows, b.amount AS batch_amount,
            t.result IS NOT NULL AS has_result,
            @SHORT_PROMPT_OF(t.input)@ AS prompt,
            coalesce(b.amount, CASE WHEN again.attempts_currency = t.currency
                THEN again.attempts_cost END, t.cost_actual, t.cost_estimated) AS cost,
            again.*,
            t.currency, t.customer, payonce.unwanted(t),
            f.form,
            m.marked_at - lag(m.marked_at) OVER (
                PARTITION BY t.kind, t.provider, t.reason, f.form, t.currency
                ORDER BY m.marked_at, t.id) > interval '1 hour'
            AS is_later
        FROM payonce.generation_task t
        LEFT JOIN LATERAL (
            SELECT * FROM payonce.vendor_batch_status v
            WHERE v.carrier = t.id OFFSET 0) b ON true,
            payonce.task_cause(t) c(cause), payonce.sent_at(t) m(marked_at),
            payonce.paid_attempts(t.id) again, payonce.reply_time(t) r,
            LATERAL (
                SELECT concat(c.cause, t.result IS NULL,
                    t.remote_request_id IS NULL) AS form) f
        WHERE t.status = 'OUTCOME_UNKNOWN' AND payonce.carrier_of(t) IS NULL
            AND ($1::bigint IS NULL OR t.id = (
                SELECT coalesce(payonce.carrier_of(o), o.id)
                FROM payonce.generation_task o WHERE o.id = $1))
            AND ($2::bigint IS NULL OR $2 IN (t.job_id, b.job_id))
        ORDER BY t.id
        LIMIT 2000) p) s
WINDOW g AS (PARTITION BY kind, provider, reason, form, currency, part)
ORDER BY sum(cost) OVER g DESC NULLS LAST, min(id) OVER g, id
