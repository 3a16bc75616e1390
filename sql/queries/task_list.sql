-- One page of the tasks that match a filter.  A large input is stored out of
-- line and would have to be read whole, so it shows no prompt.
SELECT id, job_id, kind, status::text AS status, reason, detail, provider,
    model, customer, attempt, requeues, progress, files_host,
    round(progress * 100)::int AS percent, remote_request_id, cost_actual,
    cost_estimated, currency, run_at, created_at, updated_at,
    cancel_requested_at, step, dedupe_key, retried_as,
    coalesce(
        (SELECT concat_ws('/', b.name, step)
         FROM payonce.batch_task b
         WHERE b.task_id = id), step) AS name,
    result #>> '{artifacts,0,path}' AS file, finished_at,
    extract(epoch FROM now() - created_at)::bigint AS age_s,
    extract(epoch FROM run_at - now())::bigint AS due_s, NULL AS text_only,
    to_char(run_at, 'YYYY-MM-DD HH24:MI') AS due_text, CASE
    WHEN pg_column_size(input) < 2000 THEN
    left(coalesce(input->>'prompt', input->>'text', input->>'input'), 100)
    END AS prompt,
    to_char(created_at, 'YYYY-MM-DD HH24:MI:SS') AS created_text
FROM payonce.find_tasks(
    btrim($1::text), $2::text, $3::payonce.task_status, $4::text, $5::bigint,
    @TIME_OF($6)@, @TIME_OF($7)@, $8::bigint, $9::bigint + 1, $10::boolean)
ORDER BY id DESC
