-- What progress_note and a budget's detail say, in a form that programs can test.
-- All three are NULL where an earlier release wrote the text.
ALTER TABLE payonce.generation_task
    -- The kind of progress_note; see common/task/note.h.
    ADD COLUMN progress_code text,
    -- While reason is 'budget' or 'reserved': the budget's name, and 'limit',
    -- 'no_price' or 'currency'.
    ADD COLUMN wait_budget text,
    ADD COLUMN wait_cause text;
