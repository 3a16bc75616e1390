-- All budgets, or those of the customer $1.
SELECT name, kind, provider, customer, job_id, currency, per, hard, soft,
    spent, reserved, "left", turns_at, alert, alerted_at, alert_detail,
    NULL AS text_only, coalesce(hard, soft) AS cap, a.*,
    row_number() OVER
    (PARTITION BY name ORDER BY spent + reserved DESC, customer) AS rank,
    CASE WHEN strpos(name, ':' || customer) > 0 THEN name
    ELSE concat_ws(': ', name, customer) END AS who,
    l.is_spent, l.is_near, CASE
    WHEN isfinite(turns_at) THEN extract(epoch FROM turns_at - now())::bigint
    END AS turns_s,
    extract(epoch FROM now() - alerted_at)::bigint AS alerted_s,
    (1000 * least(1, spent / nullif(coalesce(hard, soft), 0)))::bigint
    AS full,
    (1000 * least(1, reserved / nullif(coalesce(hard, soft), 0)))::bigint
    AS light
FROM payonce.budget_status s, payonce.budget_amounts(s) a(settled, in_flight, at_risk),
    payonce.budget_level(s) l
WHERE $1::text IS NULL OR customer = $1
ORDER BY name, rank, customer
