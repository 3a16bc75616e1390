-- What identifies a run's request without the signatures of the links inside its texts.
-- They are NULL for the calls of earlier releases.
ALTER TABLE payonce.run_call
    ADD COLUMN inner_print text,
    ADD COLUMN inner_timeless text,
    ADD COLUMN inner_times text[];
CREATE INDEX run_call_inner ON payonce.run_call (job_id, inner_print) WHERE inner_print IS NOT NULL;
CREATE INDEX run_call_inner_timeless ON payonce.run_call (job_id, inner_timeless)
    WHERE inner_timeless IS NOT NULL;

DROP FUNCTION IF EXISTS payonce.run_admit;
