-- How many requests each host's gateway has refused after they had waited for their turn.
CREATE TABLE payonce.gateway_overload (
	host		text PRIMARY KEY,
	refusals	bigint NOT NULL
);

-- This internal function gets the input as an argument of its own.
DROP FUNCTION IF EXISTS payonce.api_enqueue(payonce.api_client, json, text);
