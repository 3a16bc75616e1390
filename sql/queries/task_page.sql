-- The task $1, for its page in the console.
SELECT t.id, t.kind, t.provider, t.model, t.status::text AS status, t.reason,
    payonce.last_error_of(t) AS last_error, payonce.task_cause(t) AS cause,
    r.replied, payonce.has_unconfirmed_id(t) AS is_id_unconfirmed,
    t.detail, t.attempt, t.job_id, t.customer, t.dedupe_key, t.trace_id,
    t.remote_request_id, t.cost_actual, t.cost_estimated, t.currency,
    payonce.can_retry(t.id), payonce.form_word(t.id, t.attempt),
    payonce.fell_back_to(t), f.step AS fallback, f.status AS fallback_status, v.*,
    again.*, t.retried_as, (SELECT name FROM payonce.job_task WHERE task_id = t.id),
    (SELECT CASE WHEN length(s) > 2000 THEN left(s, 1000) || ' … ' || right(s, 997) ELSE s END
     FROM payonce.prompt_of(t.input) o(s)) AS prompt,
    (SELECT concat_ws(
         E'\n\n', a.detail, left(a.text, 100000),
         jsonb_pretty(a.arguments))
     FROM payonce.answer(t.id) a) AS answer, payonce.left_s(t),
    jsonb_pretty(t.input) AS input,
    jsonb_pretty(t.result - 'artifacts') AS result,
    to_char(t.created_at AT TIME ZONE 'UTC', 'YYYY-MM-DD HH24:MI:SS')
    AS created
FROM payonce.generation_task t, payonce.paid_attempts(t.id) again, payonce.reply_time(t) r,
    payonce.vendor_of(t) v, payonce.fallback_of(t) f
WHERE t.id = $1::bigint
