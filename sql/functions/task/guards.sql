-- guards.sql - triggers that enforce the task state machine.

-- Whether end_unsent() has failed this step.
CREATE OR REPLACE FUNCTION payonce.has_failed_unsent(t payonce.generation_task) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$
	SELECT (t.status = 'FAILED' AND (t.reason = 'expired' AND t.start_within_s IS NOT NULL
	    OR t.reason = 'not_tried' AND t.fallback_for IS NOT NULL)) IS TRUE
$$;

-- Rejects a change of status that doc/DESIGN.md does not list.  It also sends the notifications and
-- withholds a wrong result, so that no path to a status can forget them.  The trigger's WHEN lets
-- legal changes without a notification through, which costs nothing.
CREATE OR REPLACE FUNCTION payonce.task_status_guard() RETURNS trigger
LANGUAGE plpgsql AS $$
BEGIN
	IF NOT (CASE OLD.status
	    WHEN 'WAITING' THEN NEW.status IN ('PENDING', 'CANCELED') OR payonce.has_failed_unsent(NEW)
	    WHEN 'PENDING' THEN NEW.status IN ('RUNNING', 'CANCELED') OR payonce.has_failed_unsent(NEW)
	    WHEN 'RUNNING' THEN NEW.status IN ('PENDING', 'SUBMITTED',
		'SUCCEEDED', 'FAILED', 'CANCELED', 'OUTCOME_UNKNOWN')
		OR (NEW.status = 'WAITING' AND OLD.submit_started_at IS NOT NULL
		AND NEW.attempt > OLD.attempt)
	    WHEN 'SUBMITTED' THEN NEW.status IN ('SUCCEEDED', 'FAILED',
		'CANCELED', 'OUTCOME_UNKNOWN') OR (NEW.status IN ('WAITING', 'PENDING')
		AND payonce.is_batch_row(OLD))
		-- The next of a step's attempts begins.
		OR (NEW.status IN ('WAITING', 'PENDING') AND NEW.max_attempts > 1
		AND NEW.attempt > OLD.attempt) IS TRUE
		-- A receipt shows that a later attempt was sent.
		OR (NEW.status = 'RUNNING' AND NEW.attempt > OLD.attempt AND NEW.submit_started_at IS NOT NULL)
	    WHEN 'OUTCOME_UNKNOWN' THEN NEW.status IN ('SUBMITTED', 'PENDING',
		'WAITING', 'FAILED', 'SUCCEEDED')
	    ELSE false
	END
	    -- unadopt.sql withholds a result, or lets an unsent dependent wait again.
	    OR (current_setting('payonce.taking_back', true) = 'on'
		AND (NEW.status = 'FAILED' AND NEW.reason = 'taken_back' OR NEW.status = 'WAITING'
		    AND num_nonnulls(OLD.submit_started_at, OLD.finished_at) = 0)) IS TRUE) THEN
		RAISE EXCEPTION 'payonce: task % cannot go from % to %',
		    OLD.id, OLD.status, NEW.status
		    USING ERRCODE = 'check_violation';
	END IF;
	IF OLD.status = 'OUTCOME_UNKNOWN' AND coalesce(
	    current_setting('payonce.evidence', true), '')
	    NOT IN ('resolve', 'receipt', 'carrier', 'recheck') THEN
		RAISE EXCEPTION 'payonce: task % is parked; only a person '
		    '(payonce.resolve) or a receipt moves it', OLD.id
		    USING ERRCODE = 'check_violation';
	END IF;
	IF NEW.parent_count > 0 AND NEW.status IN ('SUCCEEDED', 'FAILED') AND NEW.result IS NOT NULL THEN
		IF payonce.has_wrong_parent(NEW.id) THEN
			NEW := payonce.without_wrong_result(NEW,
			    coalesce(payonce.host_of(OLD.lease_owner), NEW.decided_by, 'payonce'));
		END IF;
	END IF;
	-- For the log of the program that made the change.  A detail may quote a prompt.
	IF NEW.status IN ('FAILED', 'OUTCOME_UNKNOWN') AND OLD.status <> 'OUTCOME_UNKNOWN' THEN
		RAISE INFO 'task=%.% kind=% %, reason: %; see payonce show %', NEW.id, NEW.attempt,
		    NEW.kind, CASE NEW.status WHEN 'FAILED' THEN 'failed' ELSE 'parked' END,
		    NEW.reason, NEW.id USING ERRCODE = 'PO100';
	END IF;
	IF NEW.status = 'OUTCOME_UNKNOWN' THEN
		IF EXISTS (SELECT FROM payonce.unannounced u
		    WHERE u.task_id = NEW.id AND u.attempt = NEW.attempt) THEN
			RETURN NEW;
		END IF;
	END IF;
	IF NEW.status IN ('SUCCEEDED', 'FAILED', 'CANCELED',
	    'OUTCOME_UNKNOWN') THEN
		PERFORM pg_notify('payonce_done', NEW.id::text);
		IF NEW.reason IS DISTINCT FROM 'not_needed'
		    AND EXISTS (SELECT FROM payonce.kind k WHERE k.events IS NOT NULL) THEN
			PERFORM payonce.emit_task(NEW);
		END IF;
	ELSIF OLD.status IN ('WAITING', 'OUTCOME_UNKNOWN') THEN
		PERFORM pg_notify('payonce_new', NEW.kind);
	END IF;
	RETURN NEW;
END $$;

DROP TRIGGER IF EXISTS task_status_guard ON payonce.generation_task;
CREATE TRIGGER task_status_guard
    BEFORE UPDATE OF status ON payonce.generation_task FOR EACH ROW
    WHEN (OLD.status <> NEW.status
    AND NOT (OLD.status = 'PENDING' AND NEW.status = 'RUNNING')
    AND NOT (OLD.status = 'RUNNING' AND NEW.status = ANY ('{SUBMITTED,PENDING}')))
    EXECUTE FUNCTION payonce.task_status_guard();

CREATE OR REPLACE FUNCTION payonce.task_fixed_guard() RETURNS trigger
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	IF (OLD.id, OLD.kind, OLD.created_at) = (NEW.id, NEW.kind, NEW.created_at)
	    AND payonce.is_lost_input(OLD.id, NEW.input) THEN
		RETURN NEW;
	END IF;
	RAISE EXCEPTION 'payonce: id, kind, input and created_at of task % '
	    'never change', OLD.id USING ERRCODE = 'check_violation';
END $$;

DROP TRIGGER IF EXISTS task_fixed_guard ON payonce.generation_task;
CREATE TRIGGER task_fixed_guard
    BEFORE UPDATE OF id, kind, input, created_at
    ON payonce.generation_task FOR EACH ROW
    WHEN (OLD.id <> NEW.id OR OLD.kind <> NEW.kind
    OR (OLD.input IS DISTINCT FROM NEW.input AND (NEW.purged_at IS NULL
	OR OLD.finished_at IS NULL OR NEW.input <> '{}'))
    OR OLD.created_at IS DISTINCT FROM NEW.created_at)
    EXECUTE FUNCTION payonce.task_fixed_guard();

-- What never changes is checked once, not at every update.
CREATE OR REPLACE FUNCTION payonce.task_insert_guard() RETURNS trigger
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	IF NEW.status NOT IN ('WAITING', 'PENDING') THEN
		RAISE EXCEPTION 'payonce: a task starts as WAITING or '
		    'PENDING, not %', NEW.status
		    USING ERRCODE = 'check_violation';
	END IF;
	IF (NEW.kind !~ '^[a-z][a-z0-9_-]*$' OR length(NEW.kind) > 64
	    OR jsonb_typeof(NEW.input) <> 'object') IS NOT TRUE THEN
		RETURN NEW;
	END IF;
	RAISE EXCEPTION 'payonce: kind must be a word, input a JSON object'
	    USING ERRCODE = 'check_violation';
END $$;

DROP TRIGGER IF EXISTS task_insert_guard ON payonce.generation_task;
CREATE TRIGGER task_insert_guard
    BEFORE INSERT ON payonce.generation_task FOR EACH ROW
    EXECUTE FUNCTION payonce.task_insert_guard();

-- Starts a step's deadline, and decides what becomes of a marked task that returns to the queue
-- after lost commits.
CREATE OR REPLACE FUNCTION payonce.task_requeue_guard() RETURNS trigger
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	IF OLD.submit_started_at IS NOT NULL AND (NEW.input = '{}' OR NEW.parent_count > 0) THEN
		-- Without its input it cannot be sent.  It releases its key, so that a repeat is bought.
		IF payonce.lacks_input(NEW.id) THEN
			NEW.status := 'FAILED';
			NEW.reason = 'order_lost';
			NEW.detail := NULL;
			NEW.dedupe_key := NULL;
			NEW.finished_at := clock_timestamp();
		-- A receipt or a waive has marked it, although its parents are not done in this history.
		ELSIF EXISTS (SELECT FROM payonce.parents_of(NEW.id) p WHERE p.status <> 'SUCCEEDED') THEN
			NEW.status := 'WAITING';
		END IF;
	END IF;
	IF NEW.start_within_s IS NOT NULL AND NEW.start_by IS NULL AND NEW.status = 'PENDING' THEN
		NEW.start_by := clock_timestamp() + NEW.start_within_s * interval '1 second';
	END IF;
	RETURN NEW;
END $$;

-- By its name it fires before task_status_guard.
CREATE OR REPLACE TRIGGER task_requeue_guard
    BEFORE UPDATE OF status ON payonce.generation_task FOR EACH ROW
    WHEN (NEW.status = 'PENDING')
    EXECUTE FUNCTION payonce.task_requeue_guard();
