-- What standing decisions may have cost.  It takes the parameters of spend_query().
SELECT actor, currency, count(*) AS attempts, sum(cost) AS cost
  FROM (SELECT p.superseded_by AS actor, coalesce(p.currency, 'USD') AS currency,
               coalesce(p.cost_actual, p.resend_cost) AS cost,
               (coalesce(p.submit_started_at, p.superseded_at) AT TIME ZONE 'UTC')::date AS day,
               t.job_id, t.kind, p.provider, p.model, t.customer
          FROM payonce.past_attempt p
          JOIN payonce.generation_task t ON t.id = p.task_id
         WHERE p.resend_scope IS NOT NULL AND p.action = 'requeue') a
 @SPEND_FILTERS@
 GROUP BY 1, 2
 ORDER BY 1, 2
