-- collection.sql - sent requests that no command waits for, and when their
-- results expire.

-- Until when the provider certainly has the task's result; NULL if its file does not say.
-- That period begins when the request ends, which cannot be before it was sent.  It does
-- not describe the results of a vendor batch.
CREATE OR REPLACE FUNCTION payonce.collect_by(t payonce.generation_task)
RETURNS timestamptz LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	RETURN (SELECT t.submit_started_at + nullif(k.fetch_within_s, 0) * interval '1 second'
	    FROM payonce.kind k
	   WHERE k.kind = t.kind AND k.provider = t.provider AND NOT payonce.is_batch_row(t));
END $$;

-- What a person must know about so many requests with that deadline; NULL for none.
CREATE OR REPLACE FUNCTION payonce.uncollected_advice(p_count bigint, p_by timestamptz)
RETURNS text LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	RETURN nullif(p_count, 0) || CASE p_count WHEN 1 THEN ' sent request has'
	    ELSE ' sent requests have' END || ' not been collected. ' || format(CASE
	    WHEN p_by IS NULL THEN 'The provider file does not say how long such results are kept.'
	    WHEN p_by > now() THEN 'Continue by %s, after which results may expire.'
	    ELSE 'Continue now: results may be gone since %s.' END,
	    to_char(p_by AT TIME ZONE 'UTC', 'YYYY-MM-DD HH24:MI "UTC"'));
END $$;

-- For each stopped run or batch, the sent requests that are being collected in the
-- background, and those that nobody collects.  The row without a job has all other
-- requests that nobody collects, such as those of a stopped gateway.
CREATE OR REPLACE FUNCTION payonce.uncollected()
RETURNS TABLE (job_id bigint, collecting bigint, uncollected bigint, collect_by timestamptz,
    advice text)
LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
#variable_conflict use_column
DECLARE
	v_stopped payonce.stopped := payonce.stopped_work();
	-- After a power cut, a host's lease may outlast the database's restart.
	v_served text[] := ARRAY(SELECT jsonb_object_keys(h.kinds) FROM payonce.host h
	    WHERE h.left_at IS NULL AND h.seen_at > pg_postmaster_start_time()
	      AND h.owner IN (SELECT payonce.host_of(unnest(payonce.live_hosts()))));
BEGIN
	RETURN QUERY WITH sent AS (
		SELECT CASE WHEN e.awaits IS NULL THEN s.job_id WHEN e.awaits = 'key' THEN t.job_id
		    END AS job_id, w.is_left,
		    CASE WHEN w.is_left THEN payonce.collect_by(t) END AS collect_by
		  FROM payonce.kind k JOIN payonce.generation_task t ON t.kind = k.kind
		  LEFT JOIN payonce.stopped_job s ON s.job_id = t.job_id
		  LEFT JOIN payonce.task_exception e ON e.task_id = t.id,
		       LATERAL (SELECT t.kind <> ALL (v_served)
			OR payonce.is_stopped(t, v_stopped)) w(is_left)
		 WHERE (v_stopped.jobs IS NOT NULL OR k.kind <> ALL (v_served))
		   AND t.status IN ('RUNNING', 'SUBMITTED') AND t.submit_started_at IS NOT NULL
		   AND (w.is_left OR s.job_id IS NOT NULL)),
	sums AS (
		SELECT s.job_id, count(*) FILTER (WHERE NOT s.is_left) AS collecting,
		    count(*) FILTER (WHERE s.is_left) AS uncollected,
		    min(s.collect_by) AS collect_by
		  FROM sent s GROUP BY 1)
	SELECT s.*, concat_ws(' ',
	    CASE WHEN s.collecting > 0 THEN format('%s sent %s being collected in the '
		'background; nothing new is bought, and the key is deleted afterwards.',
		s.collecting, CASE s.collecting WHEN 1 THEN 'request is' ELSE 'requests are' END)
	    END,
	    payonce.uncollected_advice(s.uncollected, s.collect_by))
	  FROM sums s ORDER BY 1;
END $$;

-- The queued jobs of a run: its program has their task numbers, so they are bought although
-- nobody waits.  is_blocked: by a limit or a hold, which only a person or a new day ends.
CREATE OR REPLACE FUNCTION payonce.queued_jobs(p_job bigint)
RETURNS TABLE (id bigint, is_stopped boolean, is_blocked boolean)
LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
    SET plan_cache_mode = force_custom_plan
AS $$
BEGIN
	RETURN QUERY SELECT t.id,
	    ((t.job_id = ANY (s.jobs) OR t.id = ANY (s.tasks)) AND t.id <> ALL (s.served)) IS TRUE,
	    t.status = 'PENDING' AND ((payonce.call_hold(t.kind, c.client)).reason IS NOT NULL
		OR (NOT t.due AND (t.reason = 'budget'
		    OR (t.reason = 'reserved' AND t.wait_cause = 'held'))) IS TRUE)
	  FROM payonce.generation_task t JOIN payonce.call c ON c.task_id = t.id,
	       payonce.stopped_work() s
	 WHERE t.job_id = p_job AND t.finished_at IS NULL AND t.status IN ('PENDING', 'RUNNING')
	   AND t.submit_started_at IS NULL AND c.is_detached;
END $$;

-- Stops the tasks of these kinds, which lose their key or server, and returns the runs and
-- batches whose collection this ends.  While the site has a supervisor, a request in flight
-- would be polled without a further claim.  Then nothing changes, and its run is_busy.
CREATE OR REPLACE FUNCTION payonce.end_collection(p_kinds text[], p_has_supervisor boolean)
RETURNS TABLE (name text, advice text, is_busy boolean)
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
DECLARE
	v_tasks	bigint[] := ARRAY(SELECT t.id FROM payonce.generation_task t
		    WHERE t.kind = ANY (p_kinds) AND t.finished_at IS NULL AND t.job_id IN (
			SELECT r.job_id FROM payonce.run r UNION TABLE payonce.collected_job)
		    ORDER BY t.id FOR NO KEY UPDATE);
	v_jobs	bigint[];
	v_busy	bigint;
BEGIN
	SELECT array_agg(DISTINCT t.job_id), min(t.job_id) FILTER (WHERE t.status = 'RUNNING'
		AND t.lease_expires_at > now() AND t.lease_owner = ANY (payonce.live_hosts()))
	  INTO v_jobs, v_busy FROM payonce.stopped_work() s, payonce.generation_task t
	 WHERE t.id = ANY (v_tasks) AND t.status IN ('RUNNING', 'SUBMITTED')
	   AND NOT payonce.is_stopped(t, s);
	IF p_has_supervisor AND v_busy IS NOT NULL THEN
		RETURN QUERY SELECT coalesce(payonce.command_name(v_busy), 'job ' || v_busy), '', true;
		RETURN;
	END IF;
	-- A run may have other vendors, but a batch has only one.
	PERFORM payonce.await_key(array_agg(t.id))
	   FROM payonce.generation_task t JOIN payonce.run r USING (job_id) WHERE t.id = ANY (v_tasks);
	DELETE FROM payonce.collected_job c USING payonce.generation_task t
	 WHERE t.id = ANY (v_tasks) AND c.job_id = t.job_id
	   AND c.job_id NOT IN (SELECT r.job_id FROM payonce.run r);
	RETURN QUERY SELECT coalesce(payonce.command_name(t.job_id), 'job ' || t.job_id),
	    payonce.uncollected_advice(count(*), min(payonce.collect_by(t))), false
	  FROM payonce.stopped_work() s, payonce.generation_task t
	 WHERE t.job_id = ANY (v_jobs) AND t.status IN ('RUNNING', 'SUBMITTED')
	   AND t.submit_started_at IS NOT NULL AND payonce.is_stopped(t, s) GROUP BY t.job_id;
END $$;
