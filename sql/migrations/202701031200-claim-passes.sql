-- The first now returns the tasks that it has changed, and will_follow_kind() replaces the second.
DROP FUNCTION IF EXISTS payonce.forget_former_models(bigint[], text[], text[], text[]);
DROP FUNCTION IF EXISTS payonce.may_follow_kind(bigint, text, jsonb);
