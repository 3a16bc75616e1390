-- The rules for guesses read a code instead of the caveat's text.
ALTER TYPE payonce.change ADD ATTRIBUTE caveat_code text;
ALTER TYPE payonce.cost_range ADD ATTRIBUTE caveat_code text;
ALTER TABLE payonce.bound_caveat ADD COLUMN code text;

UPDATE payonce.bound_caveat SET code = CASE caveat
    WHEN 'payonce can only guess the cost, and the vendor states no bill' THEN 'unbilled'
    WHEN 'payonce can only guess the cost from the size of the request' THEN 'measured' END;

DROP FUNCTION IF EXISTS payonce.unbilled_caveat();
DROP FUNCTION IF EXISTS payonce.measured_caveat();
