-- Indexes by which purchases, heartbeats and reports read only their period.

CREATE INDEX spend_date ON payonce.spend_day (day, coalesce(customer, ''));
CREATE INDEX spend_unpriced ON payonce.spend_day (day) WHERE unpriced <> 0;
-- The rows that are not in spend_total.
CREATE INDEX spend_new ON payonce.spend_day (day) WHERE status IS NOT NULL;
CREATE INDEX spend_reconciled ON payonce.spend_day (day) WHERE kind = '(reconciled)';

-- The lost attempts, by their day in the view attempt_cost.
CREATE INDEX past_attempt_day ON payonce.past_attempt
    (((coalesce(submit_started_at, superseded_at) AT TIME ZONE 'UTC')::date))
    WHERE action = 'requeue' OR (action = 'receipt' AND cost_actual IS DISTINCT FROM 0);

CREATE INDEX budget_owner ON payonce.budget (coalesce(job_id, 0), coalesce(customer, '*'));
CREATE INDEX alert_waiting ON payonce.alert (budget) WHERE waits_for IS NOT NULL;
