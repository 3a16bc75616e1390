-- condition_holds() replaces this internal function.
DROP FUNCTION IF EXISTS payonce.condition_values(jsonb, text);
