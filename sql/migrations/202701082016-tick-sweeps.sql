-- Only some ticks look for missed children.
DROP FUNCTION IF EXISTS payonce.tick(text, text[], boolean, text[]);

-- The task API reads jobs in groups.
DROP FUNCTION IF EXISTS payonce.api_job_json(payonce.api_client, bigint);
DROP FUNCTION IF EXISTS payonce.api_job_cost(payonce.api_client, bigint);
