-- lost_request.sql - what is known of a parked request, for a search of its provider.
--
-- Lost commits can take the order, or what the claim and the mark had added to it.
-- A search must not conclude from such a gap that the provider lacks the request.

-- Whether the request was sent with what a look-up needs, if its provider has one.
-- The mark records that.  If the mark was lost, only a gateway call may lack our id.
CREATE OR REPLACE FUNCTION payonce.allows_lookup(t payonce.generation_task) RETURNS boolean
LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off
AS $$
BEGIN
	IF t.lookup_until IS NOT NULL THEN
		RETURN true;
	END IF;
	-- A waived host may have sent it under another id than the row has.
	IF t.own_id IS NULL OR t.reason = 'host_waived' OR NOT payonce.has_restored_mark(t) THEN
		RETURN false;
	END IF;
	RETURN NOT EXISTS (SELECT FROM payonce.call c WHERE c.task_id = t.id);
END $$;

-- The input to compare with the provider's copies.  Whatever is unknown, even the whole
-- input, is replaced by a string that provider/find_input.c does not compare.
CREATE OR REPLACE FUNCTION payonce.search_input(t payonce.generation_task) RETURNS jsonb
LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
DECLARE
	v_unknown	CONSTANT jsonb := to_jsonb('payonce-unknown:'::text);
	v_input		jsonb := t.input;
	v_place		text[];
	v_urls		jsonb;
BEGIN
	IF payonce.lacks_input(t.id) AND NOT payonce.is_carrier(t.provider) THEN
		RETURN v_unknown;
	END IF;
	-- A string is a claim's error message, and the purge of a parent leaves {}.
	-- A restored step may have been sent with the result of a parent that was made anew since.
	IF jsonb_typeof(t.sent_input) <> 'string' AND t.sent_input <> '{}'
	    AND NOT (t.parent_count > 0 AND payonce.has_restored_mark(t)
	    AND EXISTS (SELECT FROM payonce.restored_task r WHERE r.task_id = t.id)) THEN
		v_input := t.sent_input;
	ELSIF num_nonnulls(t.attachments, t.step) > 0 THEN
		FOR v_place IN SELECT r.place FROM payonce.references_in(t.input) r LOOP
			v_input := jsonb_set(v_input, v_place, v_unknown);
		END LOOP;
	END IF;
	-- A lost repeat of the order may have renewed its signatures.
	IF t.dedupe_key IS NOT NULL AND payonce.has_restored_mark(t) THEN
		SELECT jsonb_object_agg(payonce.url_text(s.url), v_unknown) INTO v_urls
		  FROM payonce.signed_urls(v_input) s;
	END IF;
	IF v_urls IS NOT NULL THEN
		v_input := payonce.replace_urls(v_input, v_urls);
	END IF;
	RETURN v_input;
END $$;
