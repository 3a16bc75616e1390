-- The task API orders and reads in groups.
DROP FUNCTION IF EXISTS payonce.api_ended(bigint[], bigint[], text);
DROP FUNCTION IF EXISTS payonce.api_answer(bigint);
