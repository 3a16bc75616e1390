-- The cost of the job $1; "spent" counts estimates for what is not billed yet.
-- A batch may have 100,000 pending tasks, so one of each model is estimated for
-- all.
SELECT m.currency, sum(m.unpriced) AS unpriced,
    nullif(sum(m.spent), 0) AS spent, nullif(sum(m.at_risk), 0) AS at_risk,
    nullif(sum(m.coming), 0) AS coming
FROM (
    SELECT coalesce(a.currency, 'USD') AS currency, a.spent, a.at_risk,
        0 AS coming, (a.spent + a.at_risk IS NULL)::int AS unpriced
    FROM payonce.attempt_cost a
    WHERE a.job_id = $1::bigint
    UNION ALL
    SELECT coalesce(e.currency, 'USD'), 0, 0, e.cost * t.n, 0
    FROM (
        SELECT kind, model, count(*) AS n, min(id) AS id
        FROM payonce.generation_task
        WHERE job_id = $1::bigint AND status IN ('WAITING', 'PENDING')
        GROUP BY 1, 2) t,
        payonce.estimate(
            t.kind,
            (SELECT input FROM payonce.generation_task WHERE id = t.id),
            t.model) e) m
GROUP BY m.currency
ORDER BY m.currency
