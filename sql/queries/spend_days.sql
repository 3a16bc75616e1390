-- The chart from day $1 to day $2: one row for each currency and bar, with the
-- sums of that currency.  A bar is a day, or several in a long period.  "high"
-- is in thousandths of the top of the axis.
WITH s AS (
    SELECT coalesce(currency, 'USD') AS currency, day, sum(spent) AS spent,
        sum(estimated) AS estimated, @SPEND_AT_RISK@ AS at_risk,
        sum(unpriced) AS unpriced, sum(reserved) AS reserved
    FROM (
        SELECT currency, day, attempts, unpriced, spent, estimated, reserved, at_risk
        FROM payonce.spend_amounts
        WHERE day BETWEEN $1::date AND $2::date OR day > @SPEND_TODAY@ - 31
        UNION ALL
        -- Of other days, only what is reserved or at risk is shown.
        SELECT currency, day, attempts, unpriced, 0, 0, coalesce(reserved - at_risk, 0), at_risk
        FROM payonce.spend_open
        WHERE NOT (day BETWEEN $1::date AND $2::date OR day > @SPEND_TODAY@ - 31)
            AND (at_risk IS DISTINCT FROM 0 OR reserved <> 0)) a
    GROUP BY 1, 2
    HAVING @SPEND_EXISTS@),
w AS (SELECT ($2 - $1) / 92 + 1 AS days),
b AS (
    SELECT currency, (day - $1) / days AS bar, @SPEND_SUM(true)@ AS spent,
        sum(estimated) AS estimated
    FROM s, w
    WHERE day BETWEEN $1::date AND $2::date
    GROUP BY 1, 2),
t AS (
    SELECT currency, @SPEND_SUM(day BETWEEN $1::date AND $2::date)@ AS total,
        @SPEND_SUM_TODAY@ AS today, @SPEND_SUM_MONTH@ AS month,
        @SPEND_AT_RISK@ AS at_risk, sum(reserved) AS reserved,
        sum(unpriced) FILTER (WHERE day BETWEEN $1::date AND $2::date)
        AS unpriced,
        (SELECT greatest(max(spent), 0.02)
         FROM b
         WHERE b.currency = s.currency) AS most
    FROM (
        TABLE s
        UNION ALL
        SELECT DISTINCT currency, d, 0, 0, 0, 0, 0
        FROM s, unnest(ARRAY[$1, @SPEND_TODAY@]) d) s
    GROUP BY 1)
SELECT t.currency, unpriced, total, today, month, reserved, at_risk, spent, top,
    top / 2 AS half, 0 AS zero, ($2 - $1) / days + 1 AS bars, b.bar,
    to_char($1 + n * days, 'FMDD Mon') AS name,
    greatest(1000 * spent / top, 0)::int AS high,
    greatest(1000 * least(estimated, spent) / top, 0)::int AS guessed
FROM t
CROSS JOIN w
CROSS JOIN LATERAL (SELECT 2 * 10 ^ floor(log(most / 2)) AS step) e
CROSS JOIN LATERAL (SELECT ceil(most / step) * step AS top) a
CROSS JOIN generate_series(0, ($2 - $1) / days) n
LEFT JOIN b ON b.currency = t.currency AND b.bar = n
ORDER BY t.currency, n
