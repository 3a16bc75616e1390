-- The most calls of a run attempt that have waited for each other's reservations.
ALTER TABLE payonce.run_attempt ADD COLUMN crowd jsonb;
