-- last_error.sql - why a task's requests to its provider keep failing.
--
-- generation_task.last_error is "REQUEST: CAUSE", as in "poll: http 500: Try later".
-- It is for people, and no recovery depends on it.

-- Part of write().  A change with "request" and "error" sets the column; one without
-- "error" clears it if it is about that request.  An entered id is confirmed when a
-- poll succeeds, or when a request that follows the polls is made.
CREATE OR REPLACE FUNCTION payonce.note_errors(p_changes payonce.change[]) RETURNS void
LANGUAGE plpgsql
    SET enable_seqscan = off
    SET enable_hashjoin = off SET enable_mergejoin = off
AS $$
BEGIN
	UPDATE payonce.generation_task t SET last_error = c.request || ': ' || c.error,
	       last_error_at = CASE WHEN c.error IS NULL THEN NULL
		-- The same request goes on failing, with other words.
		WHEN starts_with(t.last_error, c.request || ': ')
		    AND t.last_error_at > coalesce(t.submit_started_at, '-infinity')
		THEN t.last_error_at ELSE now() END
	  FROM unnest(p_changes) c
	 WHERE t.id = c.id AND c.request IS NOT NULL
	   -- IS TRUE keeps the planner from reading all tasks in flight.
	   AND (t.status IN ('RUNNING', 'SUBMITTED', 'OUTCOME_UNKNOWN')) IS TRUE
	   AND CASE WHEN c.error IS NULL THEN starts_with(t.last_error, c.request || ': ')
		ELSE t.last_error IS DISTINCT FROM c.request || ': ' || c.error END;
	UPDATE payonce.generation_task t SET is_id_unconfirmed = NULL
	  FROM unnest(p_changes) c
	 WHERE t.id = c.id AND t.is_id_unconfirmed AND c.request <> 'cancel'
	   AND (c.error IS NULL OR c.request <> 'poll');
END $$;

-- The REQUEST of a last_error.  It is a code, so programs may compare it.
CREATE OR REPLACE FUNCTION payonce.failed_request(p_error text) RETURNS text
LANGUAGE sql IMMUTABLE AS $$
	SELECT split_part(p_error, ': ', 1)
$$;

-- The error that concerns a task.  For a row of a vendor batch it is its carrier's.
CREATE OR REPLACE FUNCTION payonce.last_error_of(t payonce.generation_task)
RETURNS text LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off
AS $$
BEGIN
	IF t.lease_owner = payonce.batch_owner() THEN
		RETURN (SELECT c.last_error FROM payonce.generation_task c
		    WHERE c.id = payonce.carrier_of(t));
	END IF;
	RETURN t.last_error;
END $$;

-- What went wrong with a task that has stopped, with the HTTP status if there is one.
CREATE OR REPLACE FUNCTION payonce.error_text(t payonce.generation_task)
RETURNS text LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
DECLARE
	v_http	text := 'http ' || substring(t.reason FROM '^http_(\d+)');
BEGIN
	RETURN coalesce(t.last_error, CASE WHEN strpos(t.detail, v_http) = 0
	    THEN v_http || ': ' || t.detail END, t.detail);
END $$;

-- The error outlasts a return to the queue, since the same request comes next, a park,
-- whose detail repeats it, and the cancel of an unsent task, for a run's closing lines.
-- A row that leaves its carrier takes that error along.
CREATE OR REPLACE FUNCTION payonce.settle_error() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off
AS $$
BEGIN
	IF (CASE WHEN OLD.last_error IS NULL THEN OLD.lease_owner = payonce.batch_owner()
	    ELSE OLD.status <> NEW.status OR (OLD.files_host = payonce.batch_owner()
	    AND NEW.files_host <> OLD.files_host) END) IS NOT TRUE THEN
		RETURN NEW;
	END IF;
	IF OLD.status = 'OUTCOME_UNKNOWN' OR OLD.files_host = payonce.batch_owner()
	    OR NEW.status IN ('SUBMITTED', 'SUCCEEDED', 'FAILED')
	    OR (NEW.status = 'CANCELED' AND NEW.submit_started_at IS NOT NULL) THEN
		NEW.last_error := NULL;
		RETURN NEW;
	END IF;
	NEW.last_error := payonce.last_error_of(OLD);
	-- After an unclear response to the paid request, the detail has that response.
	IF NEW.status = 'OUTCOME_UNKNOWN' AND strpos(coalesce(NEW.detail, ''), CASE
	    WHEN NEW.last_error ~ '^(submit|create): '
	    THEN split_part(NEW.last_error, ': ', 2)
	    ELSE substring(NEW.last_error FROM ': (.*)') END) = 0 THEN
		NEW.detail := concat_ws('; ', CASE WHEN strpos(NEW.last_error,
		    NEW.detail) = 0 THEN NEW.detail END, NEW.last_error);
	END IF;
	RETURN NEW;
END $$;

-- Triggers fire by name, and task_status_guard announces the detail.
DROP TRIGGER IF EXISTS settle_error ON payonce.generation_task;
CREATE TRIGGER settle_error
    BEFORE UPDATE OF status, files_host ON payonce.generation_task FOR EACH ROW
    WHEN (OLD.last_error IS NOT NULL OR NEW.status = ANY ('{PENDING,OUTCOME_UNKNOWN}'))
    EXECUTE FUNCTION payonce.settle_error();

-- A refused carrier is replaced by another, which starts with the same error.
CREATE OR REPLACE FUNCTION payonce.inherit_error() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off
AS $$
BEGIN
	UPDATE payonce.generation_task c SET last_error = r.last_error
	  FROM payonce.generation_task r
	 WHERE c.id = NEW.carrier AND c.status = 'PENDING'
	   AND r.id = NEW.tasks[1] AND r.last_error IS NOT NULL;
	RETURN NULL;
END $$;

DROP TRIGGER IF EXISTS inherit_error ON payonce.vendor_batch;
CREATE TRIGGER inherit_error AFTER INSERT ON payonce.vendor_batch FOR EACH ROW
    EXECUTE FUNCTION payonce.inherit_error();

-- The most common errors of open tasks: one row for each kind, request and status,
-- with the message of the first task.  The rows of a vendor batch count, and not its
-- carrier.  With p_job, tasks that were parked or canceled since p_since count too.
CREATE OR REPLACE FUNCTION payonce.errors(p_job bigint DEFAULT NULL,
    p_since timestamptz DEFAULT NULL)
RETURNS TABLE (kind text, tasks bigint, task bigint, last_error text)
LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off
    SET enable_hashjoin = off SET enable_mergejoin = off
AS $$
BEGIN
	RETURN QUERY WITH failing AS MATERIALIZED (
		SELECT t.id, t.kind, t.job_id, t.last_error, t.parked_at,
		    payonce.is_carrier(t.provider) AS is_carrier
		  FROM payonce.generation_task t
		 WHERE t.last_error IS NOT NULL AND t.finished_at IS NULL
		   AND (t.lease_owner = payonce.batch_owner()) IS NOT TRUE),
	affected AS (
		SELECT f.id, f.kind, f.job_id, f.last_error FROM failing f
		 WHERE NOT f.is_carrier
		   AND (f.parked_at IS NULL OR f.parked_at >= p_since)
		UNION ALL
		SELECT r.id, b.kind, coalesce(b.job_id, (SELECT t.job_id
		    FROM payonce.generation_task t WHERE t.id = r.id)), f.last_error
		  FROM failing f JOIN payonce.vendor_batch b ON b.carrier = f.id,
		       payonce.rows_of(b) r
		 WHERE f.is_carrier AND r.status <> 'OUTCOME_UNKNOWN'
		   AND (b.job_id <> p_job) IS NOT TRUE
		UNION ALL
		SELECT t.id, t.kind, t.job_id, t.last_error
		  FROM payonce.generation_task t
		 WHERE p_since < 'infinity' AND t.job_id = p_job AND t.status = 'CANCELED'
		   AND t.last_error IS NOT NULL AND t.finished_at >= p_since)
	SELECT a.kind, count(*), min(a.id), (array_agg(a.last_error ORDER BY a.id))[1]
	  FROM affected a WHERE p_job IS NULL OR a.job_id = p_job
	 GROUP BY a.kind, payonce.failed_request(a.last_error),
	       split_part(a.last_error, ': ', 2)
	 ORDER BY 2 DESC, 3 LIMIT CASE WHEN p_job IS NULL THEN 20 ELSE 3 END;
END $$;

-- Whether an error says that the provider refuses the key for an accepted request.
CREATE OR REPLACE FUNCTION payonce.refuses_key(p_error text) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$
	SELECT p_error ~ '^(poll|result): http 40[123]'
$$;
