-- True if the kind's provider has no result.artifact_key; see has_usable_link().
ALTER TABLE payonce.kind ADD COLUMN has_keyless_links boolean;

-- review_edit() replaces this internal function.
DROP FUNCTION IF EXISTS payonce.plan_edit(bigint, json);
