-- An attempt that a person has set to 0 stays in the books, where a bill can find it.
DROP INDEX payonce.past_attempt_cost, payonce.past_attempt_day;
CREATE INDEX past_attempt_cost ON payonce.past_attempt (task_id)
 WHERE action = 'requeue'
    OR (action = 'receipt' AND (cost_actual IS DISTINCT FROM 0 OR cost_entered IS NOT NULL));
CREATE INDEX past_attempt_day ON payonce.past_attempt
    (((coalesce(submit_started_at, superseded_at) AT TIME ZONE 'UTC')::date))
 WHERE action = 'requeue'
    OR (action = 'receipt' AND (cost_actual IS DISTINCT FROM 0 OR cost_entered IS NOT NULL));

-- This finds the attempts of a period whose amounts can be corrected.
CREATE INDEX past_attempt_unbilled ON payonce.past_attempt (submit_started_at)
 WHERE action IN ('requeue', 'failed', 'succeeded', 'receipt') AND cost_actual IS NULL;

DROP FUNCTION IF EXISTS payonce.keep_reconciled_sum, payonce.correct_entered_cost,
    payonce.resolve_find_entered;
