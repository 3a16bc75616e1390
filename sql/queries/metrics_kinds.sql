-- Tasks by kind and status.  Prometheus counts from the first value of a series
-- and would miss the first task, so every configured kind is reported, with
-- zeros if need be.
SELECT kind, v.status, coalesce(v.n, 0) AS tasks, CASE v.status
    WHEN 'pending' THEN v.age END AS oldest_pending_seconds, CASE v.status
    WHEN 'parked' THEN v.age END AS oldest_parked_seconds
FROM payonce.kind k
FULL JOIN payonce.kind_status s USING (kind)
CROSS JOIN LATERAL (
    SELECT c.status, c.n,
        greatest(
            0, coalesce(extract(epoch FROM clock_timestamp() - c.since), 0))
        AS age
    FROM (
        VALUES ('waiting', s.waiting, NULL),
            ('scheduled', s.scheduled, NULL),
            ('pending', s.pending, s.pending_since),
            ('running', s.running, NULL),
            ('submitted', s.submitted, NULL),
            ('parked', s.parked, s.parked_since)) AS c(status, n, since)) v
ORDER BY kind, v.status
