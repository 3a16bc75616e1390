-- What batch_match() needs to recognize a batch's rows (match.sql).

ALTER TABLE payonce.batch_task
    ADD COLUMN is_numbered boolean,	-- its name is only a position in the sheet
    ADD COLUMN name_digest bigint,	-- of its row's name, if the column name does not have that
    ADD COLUMN prints bigint[],		-- other forms of its request
    ADD COLUMN holder_id bigint;	-- the task that had the key of its line's request

DROP FUNCTION IF EXISTS payonce.batch_inherited, payonce.batch_keyed, payonce.plan_take;
