-- `payonce run` has begun this attempt, and has not asked for its closing report.
ALTER TABLE payonce.run_attempt ADD COLUMN is_open boolean;

-- It returns one more column.
DROP FUNCTION IF EXISTS payonce.run_file_of;
