-- A stream's text is large, and the default method, pglz, is slow.
DO $$
BEGIN
	ALTER TABLE payonce.generation_task ALTER result SET COMPRESSION lz4;
EXCEPTION WHEN feature_not_supported THEN
	NULL;
END $$;
