-- Its result gets the column "move".
DROP FUNCTION IF EXISTS payonce.batch_match;
