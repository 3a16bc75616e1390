-- Vendor batches: sql/functions/gather.sql and carry.sql.

-- Whether claims must look for tasks that are bought at half price.
ALTER TABLE payonce.kind ADD COLUMN has_half_price boolean;
ALTER TABLE payonce.job ADD COLUMN is_half_price boolean;

-- A kind whose provider has vendor batches, or had them.
CREATE TABLE payonce.batch_queue (
	kind		text PRIMARY KEY,
	provider	text,		-- NULL: it has none any more
	is_default	boolean NOT NULL,	-- the kind's half_price
	max_rows	int NOT NULL,
	max_bytes	bigint NOT NULL,
	max_open	int NOT NULL,
	gather_s	int NOT NULL,
	wait_s		int NOT NULL,	-- the most that the vendor promises
	-- What a full queue or a budget has taught; NULL: the maximum.
	rows_now	int,
	open_now	int,
	not_before	timestamptz
);

-- Row n of a carrier has the own id OWN_ID-n for as long as it follows it.
CREATE TABLE payonce.vendor_batch (
	carrier		bigint PRIMARY KEY
	    REFERENCES payonce.generation_task (id) ON DELETE CASCADE,
	kind		text NOT NULL,		-- of the rows
	job_id		bigint,			-- if all are of one batch command
	own_id		text NOT NULL UNIQUE,
	tasks		bigint[] NOT NULL,
	is_open		boolean NOT NULL DEFAULT true,
	followed	payonce.task_status	-- the carrier's, when last applied
);
CREATE INDEX vendor_batch_open ON payonce.vendor_batch (kind) WHERE is_open;
