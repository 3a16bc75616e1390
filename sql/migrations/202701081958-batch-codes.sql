-- A batch learns by flags, instead of by messages, that a row lacks a member or a picture.
ALTER TYPE payonce.batch_row_state ADD ATTRIBUTE lacks_member boolean;

DROP FUNCTION IF EXISTS payonce.batch_read(bigint, int[], jsonb);
DROP FUNCTION IF EXISTS payonce.read_rows(bigint, int[], bigint[], jsonb);
