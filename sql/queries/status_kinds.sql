-- Each kind with its open tasks, its hosts and its hold.
WITH served AS (
    SELECT k.kind, count(*) AS hosts, sum(k.slots::int) AS slots
    FROM payonce.alive_hosts() h, jsonb_each_text(h.kinds) k(kind, slots)
    GROUP BY k.kind),
leased AS (
    SELECT u.kind, sum(u.tasks)::bigint AS slots_used
    FROM payonce.slot_use u
    JOIN payonce.alive_hosts() h USING (owner)
    GROUP BY u.kind)
SELECT kind, coalesce(waiting, 0) AS waiting,
    coalesce(pending + scheduled, 0) AS pending,
    coalesce(running, 0) AS running, coalesce(submitted, 0) AS submitted,
    coalesce(parked, 0) AS parked, coalesce(canceling, 0) AS canceling,
    coalesce(hosts, 0) AS hosts, coalesce(slots_used, 0) AS slots_used,
    coalesce(slots, 0) AS slots, held_reason AS hold_reason,
    held_detail AS hold_detail, held_since, held_by,
    held_until AS hold_until,
    extract(epoch FROM now() - held_since)::bigint AS held_s, CASE
    WHEN isfinite(held_until) THEN
    extract(epoch FROM held_until - now())::bigint END AS hold_left_s,
    (SELECT payonce.needs_release(o)
     FROM payonce.kind_hold o
     WHERE o.kind = kind_status.kind) AS hold_needs_release,
    pending_since, CASE WHEN pending_since IS NOT NULL THEN
    greatest(0, floor(extract(epoch FROM now() - pending_since)))::bigint END AS oldest_pending_s,
    NULL AS text_only, payonce.hold_word(kind)
FROM payonce.kind_status
FULL JOIN served USING (kind)
LEFT JOIN leased USING (kind)
-- An active batch serves each API of its vendor, but uses one.
WHERE payonce.guest_of(kind) IS NULL OR held_by IS DISTINCT FROM 'payonce batch'
    AND held_reason IS NOT NULL OR waiting + pending + scheduled + running + submitted + parked > 0
ORDER BY kind
