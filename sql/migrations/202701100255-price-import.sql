-- How `payonce prices import` can price the kind's models: 'general', 'by_model', or NULL for not at all.
ALTER TABLE payonce.kind ADD COLUMN price_import text;
