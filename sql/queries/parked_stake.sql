-- What a decision about the parked tasks $1 concerns, by currency.  With $2, tasks whose
-- entered id is unconfirmed count too.  A carrier has no cost of its own, and stands for its rows.
SELECT currency, count(*) AS tasks,
    sum(coalesce(cost_estimated, cost_actual)) AS cost,
    count(*) FILTER (WHERE num_nonnulls(cost_actual, cost_estimated) = 0) AS unpriced,
    count(*) FILTER (WHERE send_until > now()) AS sending,
    to_char(max(max(send_until)) OVER () AT TIME ZONE 'UTC', 'HH24:MI:SS') AS until
FROM payonce.generation_task t
WHERE (status = 'OUTCOME_UNKNOWN' OR $2 AND payonce.has_unconfirmed_id(t))
    AND (id = ANY ($1::bigint[]) AND NOT EXISTS (
            SELECT FROM payonce.vendor_batch_status b
            WHERE b.carrier = t.id AND b.open_rows > 0 AND t.parked_at IS NOT NULL)
        OR payonce.carrier_of(t) = ANY ($1))
GROUP BY currency
ORDER BY currency
