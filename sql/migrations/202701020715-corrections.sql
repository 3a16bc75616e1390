-- Corrections stay in proportion, and can be refuted (money/correction.sql).

-- By how much the bill exceeded what was announced; NULL if its task was purged before this.
ALTER TABLE payonce.recent_bill ADD COLUMN excess numeric;
UPDATE payonce.recent_bill b SET excess = round((b.ratio - 1) * t.cost_announced, 9)
  FROM payonce.generation_task t WHERE t.id = b.task_id AND t.tariff = b.tariff;

-- These amounts were typed into resolve().
UPDATE payonce.recent_bill b SET ratio = 1, excess = 0 FROM payonce.past_attempt p
 WHERE p.task_id = b.task_id AND p.action IN ('failed', 'succeeded') AND p.cost_actual IS NULL
   AND b.task_id NOT IN (SELECT c.task_id FROM payonce.cost_correction c WHERE c.task_id IS NOT NULL);

-- What cost_estimated would be without a correction; NULL if none has raised it.
ALTER TABLE payonce.generation_task ADD COLUMN cost_uncorrected numeric;
ALTER TABLE payonce.past_attempt ADD COLUMN cost_uncorrected numeric;

DROP FUNCTION IF EXISTS payonce.bill_ratio;
DROP FUNCTION IF EXISTS payonce.unbilled_attempts;
DROP FUNCTION IF EXISTS payonce.recount;
DROP FUNCTION IF EXISTS payonce.recorded_cost;
DROP FUNCTION IF EXISTS payonce.cost_at_mark;
