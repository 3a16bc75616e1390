-- What was spent in all and today, by currency.
WITH total AS (
    SELECT coalesce(currency, 'USD') AS currency, @SPEND_SUM(true)@ AS spent,
        @SPEND_AT_RISK@ AS at_risk, sum(unpriced)::bigint AS unpriced,
        coalesce(sum(reserved - at_risk), 0) AS in_flight
    FROM (
        SELECT currency, attempts, unpriced, spent, at_risk, reserved FROM payonce.spend_open
        UNION ALL
        SELECT currency, attempts, unpriced, spent, 0, 0 FROM payonce.spend_ever) s
    GROUP BY 1
    HAVING @SPEND_EXISTS@),
today AS (
    SELECT coalesce(currency, 'USD') AS currency, @SPEND_SUM(true)@ AS spent,
        coalesce(sum(reserved - at_risk), 0) AS in_flight
    FROM payonce.spend_part
    WHERE day = @SPEND_TODAY@
    GROUP BY 1)
SELECT currency, t.spent, d.spent AS today, t.at_risk, t.unpriced, NULL AS text_only,
    nullif(t.in_flight, 0) AS reserved, t.spent - t.in_flight AS settled,
    d.spent - d.in_flight AS settled_today
FROM total t LEFT JOIN today d USING (currency)
ORDER BY 1
