-- Digests of an order without the signatures of its URLs, which outlast its input.
-- Both are NULL if nothing is signed; see signed_url.sql and job.sql.
ALTER TABLE payonce.generation_task
    ADD COLUMN unsigned_input text,
    ADD COLUMN unsigned_step text;

-- When its list of steps was last ordered, changed or not.
ALTER TABLE payonce.job ADD COLUMN ordered_at timestamptz;

-- This internal function has a further parameter.
DROP FUNCTION IF EXISTS payonce.stored_digest(jsonb, jsonb, bigint[], boolean);
