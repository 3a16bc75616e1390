-- When an entry's rules last changed.  Earlier bills do not scale its estimates.
ALTER TABLE payonce.list_price ADD COLUMN changed_at timestamptz NOT NULL DEFAULT '-infinity';
DROP FUNCTION IF EXISTS payonce.list_rules(text, text);
