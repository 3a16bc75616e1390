-- Only functions change: those of functions/calls/.
DROP FUNCTION IF EXISTS payonce.call_attach(int, bigint, bigint);
DROP FUNCTION IF EXISTS payonce.call_attach_or_retry(int, bigint, bigint);
DROP FUNCTION IF EXISTS payonce.run_has(bigint, text, text, int);
DROP FUNCTION IF EXISTS payonce.cancel_unsent_calls(text, bigint[]);
DROP FUNCTION IF EXISTS payonce.defer_for_budget(bigint, timestamptz, text);
