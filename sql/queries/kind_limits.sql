-- Which limits keep the ready tasks of kind $1 from being claimed.  With a host's name
-- in $2, those tasks can run only there.
WITH served AS (
    SELECT sum((h.kinds->>$1)::int) AS slots,
        bool_and(coalesce(u.tasks, 0) >= (h.kinds->>$1)::int) AS is_full
    FROM payonce.alive_hosts() h
    LEFT JOIN payonce.slot_use u ON u.owner = h.owner AND u.kind = $1
    WHERE (h.kinds->>$1)::int > 0 AND $2 IN ('', h.owner))
SELECT s.slots, s.is_full, k.total, trim_scale(k.per_minute) AS per_minute,
    -- These two are the conditions of shared_limits in concurrency.sql.
    CASE WHEN k.total IS NOT NULL THEN k.total <= (
        SELECT count(*) FROM payonce.generation_task t
        WHERE t.status IN ('RUNNING', 'SUBMITTED') AND t.kind = $1
            AND t.result IS NULL
            AND payonce.missing_provider_advice(t.id) IS NULL) END AS is_at_total,
    k.per_minute IS NOT NULL AND k.next_at > clock_timestamp() AS is_at_rate,
    payonce.recent_bottleneck(k) AS bottleneck,
    -- payonce sets the concurrency of these kinds itself.
    payonce.is_carrier(k.provider) OR k.provider LIKE '%.unlisted' AS is_fixed
FROM served s
LEFT JOIN payonce.kind k ON k.kind = $1
WHERE s.slots IS NOT NULL
