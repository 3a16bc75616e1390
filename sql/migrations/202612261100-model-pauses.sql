-- A rate limit pauses one model of a kind, and probes rotate.

ALTER TABLE payonce.kind_pause
    ADD COLUMN model text NOT NULL DEFAULT '',	-- '': the whole kind
    DROP CONSTRAINT kind_pause_pkey,
    ADD PRIMARY KEY (kind, owner, model);

ALTER TABLE payonce.kind_hold
    ADD COLUMN probe_is_repeat boolean;		-- the last one had been refused before
