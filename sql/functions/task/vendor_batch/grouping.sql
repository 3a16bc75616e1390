-- grouping.sql - which tasks are bought at half price, and in which vendor
-- batch.
--
-- A carrier has the kind KIND-vendor-batch and the provider PROVIDER.batch.

-- p_kinds is "kinds" of configure().
CREATE OR REPLACE FUNCTION payonce.configure_batches(p_kinds jsonb) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
	INSERT INTO payonce.batch_queue AS q (kind, provider, is_default, max_rows,
	    max_bytes, max_open, gather_s, wait_s)
	SELECT e.key, e.value->>'provider', r.* FROM jsonb_each(p_kinds) e,
	       jsonb_to_record(e.value->'batch') AS r(is_default boolean, max_rows int,
		max_bytes bigint, max_open int, gather_s int, wait_s int)
	 WHERE r.max_rows IS NOT NULL ORDER BY e.key
	ON CONFLICT (kind) DO UPDATE SET provider = EXCLUDED.provider,
	    is_default = EXCLUDED.is_default, max_rows = EXCLUDED.max_rows,
	    max_bytes = EXCLUDED.max_bytes, max_open = EXCLUDED.max_open,
	    gather_s = EXCLUDED.gather_s, wait_s = EXCLUDED.wait_s;
	UPDATE payonce.batch_queue q SET provider = NULL, is_default = false
	 WHERE p_kinds->q.kind->'batch' = '{}';
	UPDATE payonce.kind k SET has_half_price = true FROM payonce.batch_queue q
	 WHERE q.kind = k.kind AND q.is_default AND k.has_half_price IS NULL;
	UPDATE payonce.generation_task t SET files_host = ''
	 WHERE t.id = ANY (ARRAY(SELECT w.id FROM payonce.kind k
		JOIN payonce.generation_task w ON w.kind = k.kind
	       WHERE k.has_half_price AND w.status = 'PENDING'
		 AND w.files_host = payonce.batch_owner()
		 AND NOT payonce.wants_half_price(w)
		 FOR NO KEY UPDATE OF w SKIP LOCKED));
END $$;

-- Decides for the rows of a batch that are not yet in flight.  One that is at the
-- vendor keeps its price if it comes back, since nobody has confirmed another.
CREATE OR REPLACE FUNCTION payonce.batch_half_price(p_job bigint, p_kind text,
    p_is_on boolean) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	UPDATE payonce.job j SET is_half_price = p_is_on
	 WHERE j.id = p_job AND (p_is_on OR j.is_half_price IS NOT NULL);
	IF NOT FOUND THEN
		RETURN;
	END IF;
	UPDATE payonce.batch_task b SET keeps_half_price = b.keeps_half_price IS NOT TRUE
	  FROM payonce.generation_task t
	 WHERE NOT p_is_on AND b.job_id = p_job AND t.id = b.task_id
	   AND (b.keeps_half_price IS TRUE) <> (payonce.is_batch_row(t)
		AND NOT payonce.is_unstarted(t));
	UPDATE payonce.kind k SET has_half_price = true
	 WHERE k.kind = p_kind AND k.has_half_price IS NULL;
	UPDATE payonce.generation_task t
	   SET files_host = CASE WHEN p_is_on THEN payonce.batch_owner() ELSE '' END
	 WHERE t.id = ANY (ARRAY(SELECT w.id FROM payonce.generation_task w
		WHERE w.job_id = p_job AND w.status = 'PENDING'
		  AND w.files_host = CASE WHEN p_is_on THEN ''
			ELSE payonce.batch_owner() END
		  AND payonce.wants_half_price(w) = p_is_on
		  FOR NO KEY UPDATE SKIP LOCKED));
END $$;

-- Of tasks that a claim has locked, sets aside those that wait for a vendor batch,
-- and returns the others.
CREATE OR REPLACE FUNCTION payonce.divert(p_ids bigint[]) RETURNS bigint[]
LANGUAGE plpgsql
    SET enable_seqscan = off
AS $$
DECLARE
	v_ids	bigint[];
	v_jobs	bigint[];
BEGIN
	WITH upd AS (
		UPDATE payonce.generation_task t SET files_host = payonce.batch_owner()
		 WHERE t.id = ANY (p_ids) AND CASE t.files_host
			WHEN '' THEN payonce.wants_half_price(t) END
		RETURNING t.id, t.job_id)
	SELECT ARRAY(SELECT unnest(p_ids) EXCEPT SELECT u.id FROM upd u),
	    ARRAY(SELECT u.job_id FROM upd u) INTO v_ids, v_jobs;
	-- Retried rows must not trickle through the claims, one to a vendor batch.
	UPDATE payonce.generation_task t SET files_host = payonce.batch_owner()
	 WHERE t.id = ANY (ARRAY(SELECT w.id FROM payonce.job j
		JOIN payonce.generation_task w ON w.job_id = j.id
	       WHERE j.id = ANY (v_jobs) AND j.is_half_price AND CASE
		WHEN w.status = 'PENDING' AND w.files_host = '' AND w.id <> ALL (v_ids)
		THEN payonce.wants_half_price(w) END
		 FOR NO KEY UPDATE OF w SKIP LOCKED));
	RETURN v_ids;
END $$;

-- Whether new vendor batches of this kind may be sent: a host has it, and no hold.
CREATE OR REPLACE FUNCTION payonce.is_sending(p_kind text) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
BEGIN
	RETURN EXISTS (SELECT FROM payonce.host h WHERE h.left_at IS NULL AND h.kinds ? p_kind)
	   AND NOT EXISTS (SELECT FROM payonce.kind_hold h WHERE h.kind = p_kind);
END $$;

-- False after a failover, while a receipt may yet show that a carrier was sent.
CREATE OR REPLACE FUNCTION payonce.may_gather() RETURNS boolean
LANGUAGE plpgsql AS $$
BEGIN
	RETURN payonce.barrier_floor() = 0 AND NOT payonce.is_restoring(false);
END $$;

-- Makes the carrier of b, whose rows are pending and locked.
CREATE OR REPLACE FUNCTION payonce.load_carrier(p_host text, b payonce.vendor_batch,
    p_provider text, p_model text, p_run_at timestamptz)
RETURNS void LANGUAGE plpgsql
    SET enable_seqscan = off
    SET enable_bitmapscan = off SET enable_hashjoin = off SET enable_mergejoin = off
AS $$
DECLARE
	v_carrier	bigint;
	v_input_model	text := (SELECT k.input_model FROM payonce.kind k WHERE k.kind = b.kind);
BEGIN
	PERFORM payonce.check_numbers();
	INSERT INTO payonce.generation_task (kind, provider, model, own_id, input, run_at, due)
	VALUES (b.kind || '-vendor-batch', p_provider || '.batch', p_model, b.own_id,
	    jsonb_build_object('kind', b.kind, 'rows', cardinality(b.tasks)),
	    p_run_at, p_run_at <= now())
	RETURNING id INTO v_carrier;
	INSERT INTO payonce.task_event (task_id, attempt, to_status, reason, host)
	VALUES (v_carrier, 1, 'PENDING', 'enqueued', p_host);
	INSERT INTO payonce.vendor_batch (carrier, kind, job_id, own_id, tasks, upload,
	    refusals)
	VALUES (v_carrier, b.kind, b.job_id, b.own_id, b.tasks, b.upload, b.refusals);
	WITH upd AS (
		UPDATE payonce.generation_task t
		   SET status = 'RUNNING', files_host = '', reason = NULL, detail = NULL,
		       lease_owner = payonce.batch_owner(), lease_expires_at = 'infinity',
		       lease_token = nextval('payonce.lease_token_seq'),
		       provider = p_provider, model = p_model,
		       follows_kind = payonce.will_follow_kind(t, p_provider, v_input_model),
		       own_id = b.own_id || '-' || a.n,
		       sent_input = CASE WHEN t.attachments IS NULL
			AND (t.step IS NULL OR t.parent_count = 0) THEN t.sent_input
			ELSE coalesce(payonce.fill_input(t.id, payonce.with_signatures(t.input,
			    t.sent_input), false), t.sent_input) END,
		       updated_at = clock_timestamp()
		  FROM unnest(b.tasks) WITH ORDINALITY a(id, n) WHERE t.id = a.id
		RETURNING t.id, t.attempt)
	INSERT INTO payonce.task_event (task_id, attempt, from_status, to_status,
	    reason, detail, host)
	SELECT u.id, u.attempt, 'PENDING', 'RUNNING', 'gathered',
	    'into task ' || v_carrier, p_host FROM upd u;
	PERFORM pg_notify('payonce_new', b.kind || '-vendor-batch');
END $$;

-- Makes a carrier for the first waiting row and those like it; false if there are
-- none, or if more may come in time.
CREATE OR REPLACE FUNCTION payonce.add_carrier(p_host text, q payonce.batch_queue)
RETURNS boolean LANGUAGE plpgsql
    SET enable_seqscan = off
    SET enable_bitmapscan = off SET enable_hashjoin = off SET enable_mergejoin = off
AS $$
DECLARE
	v_default	text := (SELECT k.model FROM payonce.kind k WHERE k.kind = q.kind);
	v_rows		int := least(q.rows_now, q.max_rows);
	v_bytes		bigint := 0;
	v_ids		bigint[] := '{}'::bigint[];
	b		payonce.vendor_batch;
	v_stopped payonce.stopped := payonce.stopped_work();
	f		record;
	r		record;
BEGIN
	-- A batch command's rows travel alone, so that it can be canceled whole.
	SELECT coalesce(payonce.next_model(t), v_default) AS model, t.updated_at, (SELECT j.id
		FROM payonce.job j WHERE j.id = t.job_id AND j.has_prompt IS NOT NULL)
		AS job INTO f
	  FROM payonce.generation_task t
	 WHERE t.kind = q.kind AND t.files_host = payonce.batch_owner()
	   AND t.status = 'PENDING' AND t.due AND NOT payonce.is_stopped(t, v_stopped)
	   AND NOT payonce.awaits_order(t)
	 ORDER BY t.priority, t.turn, t.id LIMIT 1;
	IF NOT FOUND THEN
		RETURN false;
	END IF;
	FOR r IN SELECT t.id, 200 + octet_length(t.input::text)
		    + CASE WHEN t.attachments IS NULL THEN 0 ELSE (
			SELECT coalesce(sum(a.size), 0) * 4 / 3
			  FROM payonce.attachment a WHERE a.id = ANY (t.attachments)) END
		    + CASE t.parent_count WHEN 0 THEN 0 ELSE coalesce(octet_length(
			payonce.worker_parents(t.id, NULL)), 0) END AS bytes
		  FROM payonce.generation_task t
		 WHERE t.kind = q.kind AND t.files_host = payonce.batch_owner()
		   AND t.status = 'PENDING' AND t.due AND NOT payonce.is_stopped(t, v_stopped)
		   AND NOT payonce.awaits_order(t)
		   AND coalesce(payonce.next_model(t), v_default) IS NOT DISTINCT FROM f.model
		   AND CASE WHEN f.job IS NOT NULL THEN t.job_id = f.job
			ELSE NOT EXISTS (SELECT FROM payonce.job j
			    WHERE j.id = t.job_id AND j.has_prompt IS NOT NULL) END
		 ORDER BY t.priority, t.turn, t.id LIMIT v_rows
		   FOR NO KEY UPDATE OF t SKIP LOCKED
	LOOP
		v_bytes := v_bytes + r.bytes;
		EXIT WHEN v_bytes > q.max_bytes AND v_ids <> '{}';
		v_ids := v_ids || r.id;
	END LOOP;
	IF v_ids = '{}' OR (f.job IS NULL AND cardinality(v_ids) < v_rows
	    AND v_bytes <= q.max_bytes
	    AND f.updated_at > clock_timestamp() - q.gather_s * interval '1 second') THEN
		RETURN false;
	END IF;
	b.kind := q.kind;
	b.job_id := f.job;
	b.own_id := gen_random_uuid();
	b.tasks := v_ids;
	b.refusals := 0;
	PERFORM payonce.load_carrier(p_host, b, q.provider, f.model, now());
	RETURN true;
END $$;

-- Part of each tick.  Returns whether the host must serve the kind's carriers.
CREATE OR REPLACE FUNCTION payonce.gather(p_owner text, p_kind text)
RETURNS boolean LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off
AS $$
DECLARE
	v_host		text := payonce.host_of(p_owner);
	v_open		int;
	v_unsent	int;
	q		payonce.batch_queue;
BEGIN
	IF NOT EXISTS (SELECT FROM payonce.kind k
	    WHERE k.kind = p_kind AND k.has_half_price) THEN
		RETURN false;
	END IF;
	IF NOT payonce.may_gather() OR NOT pg_try_advisory_xact_lock(
	    'payonce.batch_queue'::regclass::oid::int, hashtext(p_kind)) THEN
		RETURN true;
	END IF;
	PERFORM payonce.follow(v_host, b) FROM payonce.vendor_batch b
	  WHERE b.kind = p_kind AND b.is_open;
	SELECT * INTO q FROM payonce.batch_queue u WHERE u.kind = p_kind;
	IF q.provider IS NULL OR q.not_before > clock_timestamp()
	    OR NOT payonce.is_sending(p_kind) THEN
		RETURN true;
	END IF;
	-- Rows that are about to be deferred would be uploaded only to be refused.
	IF EXISTS (SELECT FROM payonce.deferral d WHERE d.kind = p_kind) THEN
		RETURN true;
	END IF;
	IF q.is_default THEN
		PERFORM payonce.divert(ARRAY(SELECT t.id FROM payonce.generation_task t
		    WHERE t.kind = p_kind AND t.files_host = '' AND t.status = 'PENDING'
		      AND t.due ORDER BY t.priority, t.turn, t.id LIMIT 2 * q.max_rows
		      FOR NO KEY UPDATE SKIP LOCKED));
	END IF;
	SELECT count(*), count(*) FILTER (WHERE t.submit_started_at IS NULL)
	  INTO v_open, v_unsent FROM payonce.vendor_batch b
	  JOIN payonce.generation_task t ON t.id = b.carrier
	 WHERE b.kind = p_kind AND b.is_open AND t.status <> 'OUTCOME_UNKNOWN'
	   AND NOT payonce.is_stopped(t, (SELECT payonce.stopped_work()));
	FOR i IN 1 .. least(4 - v_unsent, least(q.open_now, q.max_open) - v_open) LOOP
		EXIT WHEN NOT payonce.add_carrier(v_host, q);
		v_open := v_open + 1;
	END LOOP;
	IF v_open = 0 AND num_nonnulls(q.rows_now, q.open_now) > 0 THEN
		UPDATE payonce.batch_queue u SET rows_now = NULL, open_now = NULL,
		       is_probing = false
		 WHERE u.kind = p_kind;
	END IF;
	RETURN true;
END $$;

-- Part of each tick.  p_providers are those whose vendor batches this host can poll.
-- Returns "KIND PROVIDER" for each sent one that it should: those of its kinds,
-- whatever provider these have now, and those of kinds that no running host has.  A
-- carrier whose provider is gone gets that as its error.
CREATE OR REPLACE FUNCTION payonce.sent_carriers(p_owner text, p_providers text[])
RETURNS text LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off
AS $$
DECLARE
	v_host	text := payonce.host_of(p_owner);
	v_gone	text := 'poll: the provider %s, its section batch { } or its key is gone; '
		    'put it back and run payonce reload';
	v_live	text[];
	v_ids	bigint[];
BEGIN
	IF NOT EXISTS (SELECT FROM payonce.vendor_batch b WHERE b.is_open) THEN
		RETURN NULL;
	END IF;
	v_live := payonce.live_hosts();
	v_ids := ARRAY(SELECT b.carrier FROM payonce.vendor_batch b WHERE b.is_open
	    AND payonce.guest_of(b.kind) IS NOT DISTINCT FROM payonce.guest_of(v_host)
	    AND (SELECT bool_or(h.owner = v_host) IS NOT FALSE FROM payonce.host h
		WHERE h.kinds ? b.kind AND h.owner IN (SELECT payonce.host_of(unnest(v_live)))));
	WITH changed AS MATERIALIZED (
		SELECT c.id, CASE WHEN c.provider <> ALL (p_providers) THEN e.error END AS error
		  FROM payonce.generation_task c,
		       format(v_gone, left(c.provider, -length('.batch'))) e(error)
		 WHERE c.id = ANY (v_ids) AND c.submit_started_at IS NOT NULL
		   AND CASE WHEN c.provider = ANY (p_providers) THEN c.last_error = e.error
			ELSE c.last_error IS DISTINCT FROM e.error AND (c.lease_owner = p_owner
			OR payonce.is_held(c, v_host, clock_timestamp(), v_live) IS NOT TRUE) END
		   FOR NO KEY UPDATE OF c SKIP LOCKED)
	UPDATE payonce.generation_task t SET last_error = c.error
	  FROM changed c WHERE t.id = c.id;
	RETURN (SELECT string_agg(DISTINCT b.kind || ' ' || c.provider, E'\n')
	    FROM payonce.vendor_batch b JOIN payonce.generation_task c ON c.id = b.carrier
	   WHERE b.carrier = ANY (v_ids) AND c.provider = ANY (p_providers));
END $$;

-- Returns the input of a carrier that was sent: by their numbers, the rows whose lines are still
-- needed, and whether its request id is only a person's word.
CREATE OR REPLACE FUNCTION payonce.roster_of(b payonce.vendor_batch, p_request_id text)
RETURNS json LANGUAGE plpgsql STABLE
    SET enable_seqscan = off
    SET enable_hashjoin = off SET enable_mergejoin = off
AS $$
BEGIN
	RETURN json_build_object('adopted', (SELECT true FROM payonce.past_attempt p
		WHERE p.task_id = b.carrier AND p.action = 'adopt'
		  AND p.remote_request_id IS DISTINCT FROM p_request_id LIMIT 1),
	    'rows', (SELECT json_agg(a.task ORDER BY a.n) FROM (
		SELECT DISTINCT ON (r.n) r.n, r.task FROM (
			SELECT o.n, (SELECT json_build_object('task', t.id, 'attempt', t.attempt)
			    FROM payonce.generation_task t WHERE t.id = o.id) FROM payonce.rows_of(b) o
			UNION ALL
			SELECT o.n, json_build_object('task', o.id, 'attempt', o.attempt)
			  FROM payonce.past_rows_of(b) o
			UNION ALL
			SELECT generate_series(1, cardinality(b.tasks)), NULL) r(n, task)
		 ORDER BY r.n, r.task IS NULL) a));
END $$;

-- A claimed carrier gets its rows as its input.  If it is still to be sent, that
-- includes their requests, and their orders for its receipt.
CREATE OR REPLACE FUNCTION payonce.with_rows(c payonce.claimed)
RETURNS payonce.claimed LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off
    SET enable_hashjoin = off SET enable_mergejoin = off
AS $$
DECLARE
	b	payonce.vendor_batch;
BEGIN
	IF NOT payonce.is_carrier(c.provider) THEN
		RETURN c;
	END IF;
	SELECT * INTO b FROM payonce.vendor_batch v WHERE v.carrier = c.id;
	IF c.is_marked THEN
		c.input := payonce.roster_of(b, c.remote_request_id);
		RETURN c;
	END IF;
	SELECT json_build_object('file', b.upload, 'refusals', b.refusals,
	    'rows', json_agg(json_build_object('task', t.id,
		'attempt', t.attempt, 'input', CASE WHEN t.sent_input IS NOT NULL
		THEN payonce.worker_input(t.input, t.sent_input, t.input_json)
		ELSE coalesce(t.input_json::text, t.input::text) END,
		'parents', CASE WHEN t.sent_input IS NOT NULL
		THEN payonce.worker_parents(t.id, t.attachments) END) ORDER BY r.n)),
	    left(c.order_json, -1) || ',"rows":[' || string_agg(format(
		'{"id":%s,"attempt":%s,"created":%s,"order":%s}', t.id, t.attempt,
		(extract(epoch FROM t.created_at) * 1000000)::bigint,
		coalesce(payonce.order_json(t), 'null')), ',' ORDER BY r.n) || ']}'
	  INTO c.input, c.order_json
	  FROM payonce.rows_of(b) r JOIN payonce.generation_task t ON t.id = r.id
	HAVING count(*) = cardinality(b.tasks);
	c.input := coalesce(c.input, json_build_object('file', b.upload)::text);
	RETURN c;
END $$;
