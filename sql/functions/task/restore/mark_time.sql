-- mark_time.sql - what is known of the time at which a request was sent.
--
-- A lost mark has its host's time, so that the books count it on the right day.  That clock may
-- be wrong.  A rule that could allow a purchase therefore uses sent_after() or sent_before(),
-- which come from the database's clock (law 9).

-- Returns the time that a receipt gives in microseconds.
CREATE OR REPLACE FUNCTION payonce.time_of_us(p_us bigint) RETURNS timestamptz
LANGUAGE sql STABLE AS $$
	SELECT to_timestamp(0) + p_us * interval '1 microsecond'
$$;

-- Whether the task's mark comes from a receipt or a waive.
CREATE OR REPLACE FUNCTION payonce.has_restored_mark(t payonce.generation_task) RETURNS boolean
LANGUAGE plpgsql STABLE
    SET enable_seqscan = off
AS $$
BEGIN
	RETURN EXISTS (SELECT FROM payonce.restored_mark m
	    WHERE m.task_id = t.id AND m.attempt = t.attempt);
END $$;

-- Returns when the task's request was sent, for finding it at the provider.  After a restore this
-- is a host's time, without any bound.  With the reason host_waived, the request was sent at some
-- later time, if at all.
CREATE OR REPLACE FUNCTION payonce.sent_at(t payonce.generation_task) RETURNS timestamptz
LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off
AS $$
BEGIN
	RETURN coalesce((SELECT m.sent_at FROM payonce.restored_mark m
	    WHERE m.task_id = t.id AND m.attempt = t.attempt
	      AND t.submit_started_at IS NOT NULL), t.submit_started_at);
END $$;

-- Returns the earliest time at which the task's request can have been sent: its mark, or the first
-- arrival of its order if the mark was lost.
CREATE OR REPLACE FUNCTION payonce.sent_after(t payonce.generation_task) RETURNS timestamptz
LANGUAGE plpgsql STABLE
    SET enable_seqscan = off
AS $$
BEGIN
	IF t.submit_started_at IS NULL OR NOT payonce.has_restored_mark(t) THEN
		RETURN t.submit_started_at;
	END IF;
	RETURN least(t.created_at, (SELECT payonce.time_of_us(r.created_us)
	    FROM payonce.restored_task r WHERE r.task_id = t.id));
END $$;

-- Returns the latest time at which the request of an attempt with the mark p_mark can have been
-- sent: that mark, or the moment at which the database learned of it if it was lost.
CREATE OR REPLACE FUNCTION payonce.sent_before(p_task bigint, p_attempt int, p_mark timestamptz)
RETURNS timestamptz LANGUAGE plpgsql STABLE
    SET enable_seqscan = off
AS $$
BEGIN
	IF p_mark IS NULL OR NOT EXISTS (SELECT FROM payonce.restored_mark m
	    WHERE m.task_id = p_task AND m.attempt = p_attempt) THEN
		RETURN p_mark;
	END IF;
	RETURN greatest(p_mark, (SELECT min(e.at) FROM payonce.task_event e
	    WHERE e.task_id = p_task AND e.attempt = p_attempt
	      AND e.reason IN ('receipt_recollected', 'host_waived', 'resolved_unadopt')));
END $$;
