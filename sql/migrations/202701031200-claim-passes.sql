-- These internal functions were replaced, or have other arguments or results now.
DROP FUNCTION IF EXISTS payonce.forget_former_models(bigint[], text[], text[], text[]);
DROP FUNCTION IF EXISTS payonce.may_follow_kind(bigint, text, jsonb);
DROP FUNCTION IF EXISTS payonce.stored_digest(jsonb, jsonb, bigint[]);
