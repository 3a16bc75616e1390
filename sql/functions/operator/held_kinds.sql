-- held_kinds.sql - which kinds `payonce hold` and `payonce release` apply to.

-- The kinds that a name stands for.  If --state selects a guest, they are only its own.  A folder's
-- name is not a kind itself.
CREATE OR REPLACE FUNCTION payonce.selected_kinds(p_name text, p_guest text) RETURNS SETOF text
LANGUAGE sql STABLE AS $$
	SELECT k
	  FROM unnest(payonce.kinds_named(p_name)) k
	 WHERE CASE WHEN EXISTS (SELECT FROM payonce.kind WHERE payonce.guest_of(kind) = p_guest)
		THEN payonce.guest_of(k) = p_guest
		ELSE k <> p_name OR k NOT IN (
		    SELECT label FROM payonce.batch_folder
		    EXCEPT SELECT provider FROM payonce.kind WHERE provider IS NOT NULL
		    EXCEPT SELECT kind FROM payonce.kind) END
$$;

-- The kinds that a host has ever served, that have open tasks, or that are in the list.  So none is
-- missing because its host is down or has not started.  Webhooks and alerts are not work: they buy
-- nothing, and report what a hold does not stop.
CREATE OR REPLACE FUNCTION payonce.known_kinds(p_configured text)
RETURNS TABLE (kind text, is_work boolean)
LANGUAGE sql STABLE AS $$
	SELECT k.kind, k.kind <> 'alert' AND k.kind NOT LIKE 'webhook-%'
	  FROM (SELECT kind FROM payonce.kind
		UNION SELECT kind FROM payonce.count_open()
		UNION SELECT string_to_table(p_configured, ' ')) k
$$;
