-- One page of the tasks that match a filter.  The newest $12 of them are searched
-- for the text $11 and the response id $13, if given.  Both also match the name of
-- a batch's row.  $14 is for the console, which ignores letter case and has forms.
-- A large input would have to be read whole, so it shows no prompt; a long prompt
-- usually differs from others at its end.
SELECT id, job_id, kind, status::text AS status, reason, detail, provider,
    model, customer, attempt, requeues, progress, files_host,
    round(progress * 100)::int AS percent, remote_request_id, cost_actual,
    cost_estimated, currency, run_at, created_at, updated_at,
    cancel_requested_at, step, dedupe_key, retried_as,
    CASE status WHEN 'FAILED' THEN payonce.fallback_in_place(id) END AS fell_back_to,
    coalesce(
        (SELECT concat_ws('/', b.name, step)
         FROM payonce.batch_task b
         WHERE b.task_id = id), step) AS name,
    result #>> '{artifacts,0,path}' AS file, finished_at,
    extract(epoch FROM now() - created_at)::bigint AS age_s,
    extract(epoch FROM run_at - now())::bigint AS due_s, NULL AS text_only,
    to_char(run_at, 'YYYY-MM-DD HH24:MI') AS due_text, CASE
    WHEN pg_column_size(input) < 100000 THEN (
        SELECT CASE WHEN length(s) > 100
            THEN left(s, 30) || ' … ' || right(s, 67) ELSE s END
        FROM payonce.prompt_of(input) o(s))
    END AS prompt,
    to_char(created_at, 'YYYY-MM-DD HH24:MI:SS') AS created_text, again.*,
    CASE reason WHEN 'resolved' THEN decided_by END AS decided_by,
    CASE WHEN $14 AND status <> 'SUCCEEDED' THEN payonce.form_word(id, attempt) END AS form_word,
    $14 AND (finished_at IS NULL OR status <> 'SUCCEEDED' AND payonce.can_retry(id))
    AS is_selectable
FROM (
    SELECT * FROM (
        SELECT * FROM payonce.find_tasks(
            btrim($1::text), $2::text, $3::payonce.task_status, $4::text, $5::bigint,
            payonce.time_of($6), payonce.time_of($7), $8::bigint,
            coalesce($12::bigint, $9::bigint + 1), $10::boolean)
        WHERE NOT $14::boolean
        UNION ALL
        SELECT * FROM payonce.find_any_case(
            $1, $2, $3, $4, $5, payonce.time_of($6), payonce.time_of($7), $8,
            coalesce($12, $9 + 1), $10)
        WHERE $14) t
    WHERE ($11::text IS NULL OR payonce.mentions(t, $11) OR EXISTS (
        SELECT FROM payonce.batch_task b
        WHERE b.task_id = t.id AND strpos(lower(b.name), lower($11)) > 0))
      AND ($13::text IS NULL OR EXISTS (
        SELECT FROM (
            SELECT payonce.response_id(t.result)
            UNION ALL
            SELECT b.name FROM payonce.batch_task b WHERE b.task_id = t.id) n(name)
        WHERE n.name = btrim($13) OR $14 AND lower(n.name) = lower(btrim($13))))
    LIMIT $9::bigint + 1) t, payonce.paid_attempts(t.id) again
ORDER BY id DESC
