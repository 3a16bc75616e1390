-- What is known of the task $1 before it runs; its row has no provider yet.
SELECT CASE WHEN t.created_at < now() THEN t.id END AS dedupe_task, t.kind,
    k.provider, coalesce(t.model, k.model) AS model, e.cost, e.currency,
    e.based_on,
    (SELECT count(*)
     FROM payonce.alive_hosts() WHERE kinds ? t.kind) AS hosts,
    h.reason AS hold_reason, NULL AS text_only, t.status::text AS status,
    k.kind IS NOT NULL AS is_known
FROM payonce.generation_task t
LEFT JOIN payonce.kind k ON k.kind = t.kind
LEFT JOIN payonce.kind_hold h ON h.kind = t.kind,
    payonce.quote(t.kind, t.input, t.model) e
WHERE t.id = $1
