-- Decisions and addresses of named runs; see functions/run_attempt.sql.

-- The fingerprint stays as earlier releases compute it.  The identity ignores the
-- order of members, and includes the headers that the provider file lists.
ALTER TABLE payonce.call ADD COLUMN identity text;
CREATE INDEX call_open_identity ON payonce.call (identity) WHERE NOT is_answered;

-- The most that the request can cost by its own limits, as of the mark.
ALTER TABLE payonce.generation_task ADD COLUMN cost_bound numeric;

ALTER TABLE payonce.run_call
    ADD COLUMN old_print text COLLATE "C",	-- as an earlier gateway computes it
    ADD COLUMN task_id bigint,			-- whose response it got, and when
    ADD COLUMN received_at timestamptz;

-- One start of a program under `payonce run`.  Other attempts need no row.
CREATE TABLE payonce.run_attempt (
	job_id		bigint NOT NULL
	    REFERENCES payonce.job (id) ON DELETE CASCADE,
	attempt		text COLLATE "C" NOT NULL,
	began_at	timestamptz NOT NULL DEFAULT clock_timestamp(),
	killed_at	timestamptz,	-- its requests are refused from then on
	new_address	text CHECK (new_address IN ('replay', 'buy')),
	rebuy_by	text,		-- these three are --rebuy-below
	rebuy_below	numeric,
	rebuy_total	numeric,
	passes		text[],		-- the paths of --pass
	PRIMARY KEY (attempt, job_id)
);
CREATE INDEX run_attempt_job ON payonce.run_attempt (job_id);
CREATE INDEX run_attempt_rebuy ON payonce.run_attempt (job_id)
    WHERE rebuy_by IS NOT NULL;

-- The base URLs at which a run has used an account.
CREATE TABLE payonce.run_address (
	job_id		bigint NOT NULL
	    REFERENCES payonce.job (id) ON DELETE CASCADE,
	account		text NOT NULL,
	address		text NOT NULL,
	salt		text NOT NULL,	-- addresses with one salt share answers
	added_at	timestamptz NOT NULL DEFAULT clock_timestamp(),
	PRIMARY KEY (job_id, account, address)
);

-- How often the gateway has refused, or passed on, a request of an attempt.
CREATE TABLE payonce.run_refusal (
	job_id		bigint NOT NULL
	    REFERENCES payonce.job (id) ON DELETE CASCADE,
	attempt		text COLLATE "C" NOT NULL,
	code		text NOT NULL,	-- error.code, or 'passed'
	path		text NOT NULL,	-- '' unless the path is the cause
	calls		bigint NOT NULL,
	PRIMARY KEY (job_id, attempt, code, path)
);

DROP FUNCTION IF EXISTS payonce.run_task(text);
