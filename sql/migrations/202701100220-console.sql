-- A form names the last change that it has shown.
DROP FUNCTION IF EXISTS payonce.cancel_shown(bigint[], int[], text);

-- The search for a part of a name replaces it.
DROP FUNCTION IF EXISTS payonce.customers_beginning(text);

-- A pair now counts as one step, so an unneeded fallback is not counted under another status.
DROP FUNCTION IF EXISTS payonce.counted_status(payonce.task_status, payonce.task_status);

-- The command of a batch at a service; see batch_keep_command().
ALTER TABLE payonce.job ADD COLUMN typed_command jsonb;
