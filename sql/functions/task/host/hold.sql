-- hold.sql - holds a kind, releases it, and says why it is held.

CREATE OR REPLACE FUNCTION payonce.hold(kind text, actor text, note text) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
#variable_conflict use_column
BEGIN
	IF coalesce(btrim(hold.actor), '') = '' OR hold.kind IS NULL THEN
		RAISE EXCEPTION 'payonce: hold needs a kind and an actor'
		    USING ERRCODE = 'invalid_parameter_value';
	END IF;
	INSERT INTO payonce.kind_hold (kind, reason, detail, by_host)
	VALUES (hold.kind, 'operator', format('%s: %s', hold.actor, hold.note),
	    NULL)
	ON CONFLICT (kind) DO UPDATE SET reason = EXCLUDED.reason,
	    detail = EXCLUDED.detail, by_host = NULL, until_at = NULL;
	INSERT INTO payonce.kind_event (kind, action, reason, detail, actor)
	VALUES (hold.kind, 'held', 'operator', hold.note, hold.actor);
END $$;

-- Requests rechecks without waiting for a task's lock, since the caller has locked a hold.
CREATE OR REPLACE FUNCTION payonce.recheck_idle(p_ids bigint[]) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
	PERFORM payonce.request_rechecks(ARRAY(SELECT t.id FROM payonce.generation_task t
	    WHERE t.id = ANY (payonce.deciding_tasks(p_ids)) FOR SHARE SKIP LOCKED));
END $$;

-- true when the kind was held.  What the trouble has parked is rechecked for free.  The tasks
-- that caused the hold were parked before it began.
CREATE OR REPLACE FUNCTION payonce.release_kind(kind text, actor text) RETURNS boolean
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
#variable_conflict use_column
DECLARE
	v	payonce.kind_hold;
BEGIN
	DELETE FROM payonce.kind_hold h WHERE h.kind = release_kind.kind
	RETURNING h.* INTO v;
	IF NOT FOUND THEN
		RETURN false;
	END IF;
	INSERT INTO payonce.kind_event (kind, action, reason, detail, actor)
	VALUES (v.kind, 'released', v.reason, v.detail,
	    coalesce(release_kind.actor, session_user));
	PERFORM payonce.note_switch(v.kind) WHERE v.reason = 'breaker';
	PERFORM pg_notify('payonce_new', v.kind);
	PERFORM payonce.recheck_idle(ARRAY(SELECT t.id FROM payonce.generation_task t
	    WHERE t.kind = v.kind AND t.status = 'OUTCOME_UNKNOWN'
	      AND t.parked_at > v.since - interval '1 hour'));
	PERFORM payonce.resend_lost();
	RETURN true;
END $$;

-- Why nothing of a kind is sent, for longer than a caller can wait; NULL: it is.
-- The detail is for p_client.  A hold's own may be an operator's note, or a vendor's message
-- about another client's request.
CREATE OR REPLACE FUNCTION payonce.call_hold(p_kind text, p_client text, OUT reason text,
    OUT detail text)
LANGUAGE plpgsql STABLE AS $$
BEGIN
	SELECT h.reason, h.detail INTO reason, detail FROM payonce.kind_hold h
	 WHERE h.kind = p_kind AND coalesce(h.until_at > now(), true);
	IF reason <> 'budget' THEN
		IF NOT payonce.is_owner(p_client) THEN
			detail := '`payonce status` shows why';
		END IF;
		detail := format('kind %s is held (%s). Nothing was sent that '
		    'costs money. ', p_kind, concat_ws(': ', reason, detail))
		    || CASE WHEN payonce.is_probed(reason) THEN 'Retry.'
		    ELSE 'Once the cause is fixed: payonce release ' || p_kind
		    END;
		reason := 'kind_held';
	END IF;
END $$;
