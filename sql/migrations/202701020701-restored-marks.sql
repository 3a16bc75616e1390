-- When a request was sent, by its host's clock, if the database had lost its mark.
CREATE TABLE payonce.restored_mark (
	task_id	bigint REFERENCES payonce.generation_task ON DELETE CASCADE,
	attempt	int,
	sent_at	timestamptz NOT NULL,
	PRIMARY KEY (task_id, attempt)
);

-- It gets one more argument, with a default for the hosts of earlier releases.
DROP FUNCTION IF EXISTS payonce.replay_receipts(text, bigint[], int[], text[], text[], text[],
    text[], text[], text[], text[], text[], text[], text[], int[], bigint[], bigint[], text[]);
