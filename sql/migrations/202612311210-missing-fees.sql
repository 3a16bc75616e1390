-- Paid work that a response showed and that has no price (missing_fee.sql).
CREATE TABLE payonce.missing_fee (
	task_id	bigint PRIMARY KEY,	-- the first of its job, kind, model and fee on that day
	job_id	bigint,
	kind	text NOT NULL,
	provider text NOT NULL,
	model	text NOT NULL,
	fee	text NOT NULL,
	day	date NOT NULL		-- in UTC
);
CREATE INDEX missing_fee_job ON payonce.missing_fee (job_id, day);
CREATE INDEX missing_fee_model ON payonce.missing_fee (provider, hashtext(model));
