-- How a batch row's cells were read.

ALTER TABLE payonce.batch_task
    -- NULL: ordered by a release that converted workbooks with xlsx2csv
    ADD COLUMN row_format smallint;

DROP FUNCTION IF EXISTS payonce.batch_redo(bigint[], text);
