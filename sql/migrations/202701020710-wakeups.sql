-- Backlogs are deferred and woken in portions (money/budget_wait.sql, money/wakeup.sql).

-- When the refusal was decided that makes this task wait for a budget.
ALTER TABLE payonce.generation_task ADD COLUMN deferred_at timestamptz;

-- The last two columns let a scan skip entries without reading their rows.
CREATE INDEX task_deferred ON payonce.generation_task
    (coalesce(customer, ''), priority, id, coalesce(job_id, 0), coalesce(deferred_at, '-infinity'))
    WHERE reason = ANY ('{budget,reserved}') AND finished_at IS NULL;

DROP INDEX payonce.task_job_open;
CREATE INDEX task_job_open ON payonce.generation_task (job_id, due)
    WHERE job_id IS NOT NULL AND finished_at IS NULL;

-- A refused task whose queue is still to be deferred with it.
CREATE TABLE payonce.deferral (
	id		bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
	task_id		bigint NOT NULL,
	kind		text NOT NULL,
	detail		text NOT NULL,
	deferred_at	timestamptz NOT NULL
);
CREATE INDEX deferral_queue ON payonce.deferral (kind, hashtext(detail));

-- A customer's tasks that were deferred before requested_at are still to be woken.  The
-- columns that may be NULL narrow that down; remaining is a number of tasks.
CREATE TABLE payonce.wakeup (
	id		bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
	customer	text NOT NULL,
	job_id		bigint,
	kind		text,
	reason		text,
	tariff		text,
	remaining	numeric,
	requested_at	timestamptz NOT NULL DEFAULT clock_timestamp(),
	served_at	timestamptz NOT NULL DEFAULT '-infinity'
);
CREATE INDEX wakeup_turn ON payonce.wakeup (served_at, id);

-- A digest of what the host last gave to configure().
ALTER TABLE payonce.host ADD COLUMN conf_digest text;

DROP FUNCTION IF EXISTS payonce.end_budget_holds;
DROP FUNCTION IF EXISTS payonce.await_vendor_batches;
DROP FUNCTION IF EXISTS payonce.wait_for_budget;
DROP FUNCTION IF EXISTS payonce.cancel_abandoned;
