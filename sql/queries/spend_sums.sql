-- The aggregates of a cost report, for the select list in spend_query().
CASE WHEN min(provider) = max(provider) THEN min(provider) END
    AS only_provider,
sum(attempts)::bigint AS attempts,
sum(unpriced)::bigint AS unpriced,
@SPEND_SUM_TODAY@ AS today,
@SPEND_SUM_MONTH@ AS month,
@SPEND_SUM(true)@ AS spent,
sum(estimated) AS estimated,
@SPEND_AT_RISK@ AS at_risk
