-- strict.sql - a check that only builds with fault points install.
--
-- move_task() refuses a copy whose updated_at is no longer the row's.  Many statements leave that
-- column alone, so this trigger advances it by a microsecond, and the tests see every lost update.

CREATE OR REPLACE FUNCTION payonce.strict_stamp() RETURNS trigger
LANGUAGE plpgsql AS $$
DECLARE
	v_new	payonce.generation_task := NEW;
BEGIN
	-- Comparing the inputs would load them, and move_task() does not save those.
	v_new.input := NULL;
	v_new.input_json := NULL;
	v_new.sent_input := NULL;
	OLD.input := NULL;
	OLD.input_json := NULL;
	OLD.sent_input := NULL;
	IF v_new *<> OLD THEN
		NEW.updated_at := OLD.updated_at + interval '1 microsecond';
	END IF;
	RETURN NEW;
END $$;

CREATE OR REPLACE TRIGGER strict_stamp
    BEFORE UPDATE ON payonce.generation_task FOR EACH ROW
    WHEN (NEW.updated_at = OLD.updated_at)
    EXECUTE FUNCTION payonce.strict_stamp();
