ALTER TABLE payonce.run_attempt ADD COLUMN max_output int;

CREATE TABLE payonce.call_terms (
	task_id		bigint PRIMARY KEY REFERENCES payonce.generation_task ON DELETE CASCADE,
	max_output	int,
	stored_tokens	bigint
);
