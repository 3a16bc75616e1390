-- payonce.outage becomes the record of a kind's health (functions/task/host/health.sql).
ALTER TABLE payonce.outage DROP CONSTRAINT outage_pkey,
    ADD COLUMN model text NOT NULL DEFAULT '*',	-- '*': what may park; '': the whole kind
    ADD COLUMN score int NOT NULL DEFAULT 0,
    ADD COLUMN since timestamptz,		-- NULL: the score has not reached its limit
    ADD COLUMN class text,			-- of the latest bad response
    ADD COLUMN reason text,
    ADD COLUMN task_id bigint,			-- has its message, which a purge may erase
    ADD COLUMN customer text,			-- if only this one was hit
    ADD COLUMN switched_at timestamptz,		-- the latest hold or release
    ADD COLUMN alerted_at timestamptz,
    ADD PRIMARY KEY (kind, model);
UPDATE payonce.outage SET alerted_at = last_at;

CREATE TABLE payonce.overdue_request (
	task_id		bigint PRIMARY KEY,
	token		bigint NOT NULL,	-- of the lease under which it was sent
	host		text NOT NULL,
	since		timestamptz NOT NULL	-- when its last byte left
);

ALTER TABLE payonce.kind_hold
    ADD COLUMN check_flickers boolean NOT NULL DEFAULT false,
    ADD COLUMN passed_probes int NOT NULL DEFAULT 0;

ALTER TABLE payonce.generation_task ADD COLUMN expiry_cause text;

ALTER TYPE payonce.change ADD ATTRIBUTE health text;

DROP FUNCTION IF EXISTS payonce.take_check, payonce.note_check, payonce.lock_changes,
    payonce.result_fault, payonce.pause_explanation;
