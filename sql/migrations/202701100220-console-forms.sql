-- A form names the last change that it has shown.
DROP FUNCTION IF EXISTS payonce.cancel_shown(bigint[], int[], text);
