-- The steps of the job $1; with $2, only that many, failures first.  "files"
-- are those of steps that feed no other step.
SELECT t.step, t.id, t.kind, t.provider, t.model, t.status::text AS status,
    t.reason, t.detail, t.cost_actual, t.cost_estimated, t.currency,
    t.created_at, t.finished_at, c.name, c.task_id IS NULL AS is_replaced,
    t.input, t.sent_input, t.result, t.cost_expected, t.expected_currency,
    payonce.fell_back_to(t),
    NULL AS text_only, j.dedupe_key, e.estimated, e.difference,
    c.effective_status::text, t.fallback_for,
    f.step AS fallback, v.*,
    coalesce(payonce.detail_summary(t.provider, t.detail), t.reason) AS why,
    (SELECT string_agg(coalesce(p.step, '#' || p.id), ', ' ORDER BY d.ord)
     FROM payonce.task_dep d
     JOIN payonce.generation_task p ON p.id = d.parent
     WHERE d.child = t.id) AS after_text,
    (SELECT string_agg(a->>'path', E'\n')
     FROM jsonb_array_elements(
         CASE jsonb_typeof(t.result->'artifacts')
         WHEN 'array' THEN t.result->'artifacts' END) a
     WHERE NOT EXISTS
         (SELECT FROM payonce.task_dep d
          WHERE d.parent = t.id AND d.child IS DISTINCT FROM f.id)) AS files
FROM payonce.generation_task t
CROSS JOIN payonce.vendor_of(t) v
LEFT JOIN LATERAL (
    SELECT id, step FROM payonce.fallback_of(t) WHERE t.is_optional OFFSET 0) f ON true
LEFT JOIN payonce.job j ON j.id = t.job_id
LEFT JOIN payonce.job_task c ON c.task_id = t.id
LEFT JOIN payonce.compared_task e ON e.task_id = t.id AND e.job_id = t.job_id
WHERE t.job_id = $1::bigint
ORDER BY CASE WHEN $2::int > 0 AND c.is_counted THEN payonce.status_rank(c.status) END, t.id
LIMIT $2
