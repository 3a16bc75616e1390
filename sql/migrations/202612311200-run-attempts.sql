-- `payonce run --estimate`, in USD; see run_estimate().
ALTER TABLE payonce.run_attempt ADD COLUMN estimate numeric;
-- The accounts whose keys it has brought to a private instance; NULL: it may use any.
ALTER TABLE payonce.run_attempt ADD COLUMN accounts text[];

DROP FUNCTION IF EXISTS payonce.run_route(text, text, text, text[], boolean, jsonb, boolean);

-- The last response to each GET about one of a run's objects; see calls/run_status.sql.
CREATE TABLE payonce.run_status (
	job_id		bigint REFERENCES payonce.job (id) ON DELETE CASCADE,
	url		bytea,		-- a digest
	response	text NOT NULL,
	reads		bigint NOT NULL,	-- how often the vendor has answered it
	PRIMARY KEY (job_id, url)
);

DROP FUNCTION IF EXISTS payonce.run_find_missing(bigint, text, text[]);
