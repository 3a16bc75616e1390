-- match.sql - which of a batch's earlier rows and results each row of a sheet continues.
--
-- A request is compared by its prints: digests of it as it is, without an empty last
-- placeholder, and without signatures (cli/batch/match/match.c).  Its result is represented
-- by its "holder", the latest task under its dedupe key.  No key ever changes.

CREATE OR REPLACE FUNCTION payonce.name_digest(p_job bigint, p_name text) RETURNS bigint
LANGUAGE sql IMMUTABLE RETURN pg_catalog.hashtextextended(p_name, p_job);

-- p_rows has all rows of the sheet.  A print of an ended model, xor one of its shifts in
-- p_predecessors, is that of the same request to the present model.  It needs number_takes().
--   row_id        the row that it continues, or NULL
--   holder        of its result; NULL: it is looked up by its key, or else bought
--   number        for the key of a new order
--   is_taken      the result was another row's; see move_takes()
--   drops_choice  the take that was chosen instead of the holder is another row's now
--   has_moved     it is numbered, and had another name at the last start
--   is_stale      its "take" was written for another state of the sheet
CREATE OR REPLACE FUNCTION payonce.batch_match(p_job bigint, p_rows json,
    p_predecessors json, p_any_signature boolean)
RETURNS TABLE (line int, row_id bigint, holder bigint, number int, is_taken boolean,
    drops_choice boolean, has_moved boolean, is_stale boolean)
LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off SET work_mem = '16MB'
    SET enable_nestloop = off SET enable_mergejoin = off
AS $$
#variable_conflict use_column
BEGIN
	RETURN QUERY WITH sheet AS MATERIALIZED (
		SELECT s.*, payonce.name_digest(p_job, s.name) AS digest,
		    min(coalesce(s.prints[cardinality(s.prints)], s.print))
			OVER (PARTITION BY s.print) AS request
		  FROM json_to_recordset(p_rows) s(line int, name text, is_numbered boolean,
		    print bigint, trimmed bigint, prints bigint[], take int, is_redone boolean)),
	tasks AS MATERIALIZED (
		SELECT b.task_id AS id, b.row_id, b.line, b.is_numbered, b.print, b.prints, b.number,
		    b.unsigned, b.take, b.chosen_take, b.holder_id, t.model, t.step, t.retried_as,
		    coalesce(b.name_digest, payonce.name_digest(p_job,
			nullif(b.name, 'purged-' || b.task_id))) AS digest,
		    t.status IN ('FAILED', 'CANCELED') AND b.chosen_take IS NULL AS has_failed,
		    -- After a failover, the key may be with a task that is in no batch yet.
		    t.dedupe_key IS NOT NULL OR b.line IS NOT NULL AND (SELECT true
			FROM payonce.batch_task n WHERE n.task_id = t.retried_as) IS NULL AS is_holder
		  FROM payonce.batch_task b JOIN payonce.generation_task t ON t.id = b.task_id
		 WHERE b.job_id = p_job AND t.job_id = p_job),
	takes AS MATERIALIZED (
		SELECT DISTINCT ON (t.row_id, t.take) t.row_id, t.take, t.line, t.holder_id, t.digest,
		    t.is_numbered, t.print IS NOT NULL AS has_print,
		    CASE WHEN t.retried_as IS NULL THEN t.id ELSE payonce.latest_retry(t.id) END AS holder
		  FROM tasks t ORDER BY t.row_id, t.take, t.line, t.id DESC),
	earlier AS MATERIALIZED (
		SELECT DISTINCT ON (k.row_id) k.* FROM takes k ORDER BY k.row_id, k.line, k.take DESC),
	forms AS MATERIALIZED (
		SELECT h.id, h.number, unnest(h.print || h.prints || (~ split_part(h.unsigned, '/', 1)::bigint
		    # ('x' || lpad(split_part(h.unsigned, '/', 3), 16, '0'))::bit(64)::bigint))
		    # coalesce(m.shift, 0) AS print
		  FROM tasks h LEFT JOIN json_to_recordset(p_predecessors) m(model text, shift bigint)
		 USING (model) WHERE h.is_holder),
	-- The holders that some row's request matches, with their lines at the last start.  A
	-- failure does not hide the result of the same request with another signature.
	results AS MATERIALIZED (
		SELECT DISTINCT ON (h.row_id, CASE WHEN h.step IS NULL THEN h.id ELSE h.print END)
		    h.id, h.row_id, h.number, h.digest, h.has_failed, s.request,
		    nullif(c.holder, h.id) AS chosen,
		    coalesce(CASE WHEN coalesce(h.holder_id, h.id) = h.id THEN h.line END,
			CASE WHEN coalesce(c.holder_id, h.id) = h.id THEN c.line END) AS line
		  FROM (SELECT DISTINCT o.request, unnest(o.print || o.prints) AS print FROM sheet o) s
		  JOIN forms f USING (print) JOIN tasks h USING (id)
		  LEFT JOIN takes c ON (c.row_id, c.take) = (h.row_id, h.chosen_take)
		 WHERE NOT EXISTS (SELECT FROM tasks o WHERE p_any_signature AND h.has_failed
			AND (o.unsigned, o.model) = (h.unsigned, h.model)
			AND o.is_holder AND o.line IS NULL AND NOT o.has_failed)
		 ORDER BY h.row_id, CASE WHEN h.step IS NULL THEN h.id ELSE h.print END, h.id DESC,
		    f.print <> h.print),
	-- First, a row takes the result that its name has for this request.
	named AS MATERIALIZED (
		SELECT DISTINCT ON (s.line) s.*, e.row_id AS namesake,
		    CASE WHEN s.is_numbered IS NULL THEN e.row_id END AS self, r.id AS holder, r.chosen
		  FROM sheet s LEFT JOIN earlier e ON e.digest = s.digest AND CASE WHEN s.is_numbered
			THEN e.line IS NOT NULL ELSE e.is_numbered IS NULL END
		  LEFT JOIN results r ON (r.row_id, r.request) = (e.row_id, s.request)
			AND s.is_numbered IS NULL AND (r.line <> e.line) IS NOT TRUE
		 ORDER BY s.line, e.line, r.line, r.has_failed, r.id DESC, e.row_id DESC),
	claimed(id) AS MATERIALIZED (
		SELECT n.holder FROM named n
		UNION SELECT n.chosen FROM named n WHERE n.take IS NULL AND n.is_redone IS NULL
		UNION SELECT k.holder FROM named n JOIN takes k ON (k.row_id, k.take) = (n.self, n.take)
		UNION SELECT r.chosen FROM results r WHERE r.line IS NOT NULL
		    AND NOT EXISTS (SELECT FROM named n WHERE n.self = r.row_id)),
	-- Then the others take the unclaimed results in their order.
	paired AS MATERIALIZED (
		SELECT w.line, u.id AS holder
		  FROM (SELECT n.line, n.request, row_number() OVER (PARTITION BY n.request ORDER BY n.line)
			  FROM named n WHERE n.holder IS NULL AND (n.take IS NULL OR n.self IS NULL)) w
		  JOIN (SELECT r.id, r.request, row_number() OVER (PARTITION BY r.request
			    ORDER BY r.line, r.has_failed, r.id)
			  FROM results r WHERE NOT EXISTS (SELECT FROM claimed c WHERE c.id = r.id)) u
		 USING (request, row_number)),
	-- A row without a known name continues the row of its result, unless another one does.
	matched AS MATERIALIZED (
		SELECT n.line, n.print, n.trimmed, n.take, n.is_numbered, n.namesake, r.id AS holder,
		    r.number, r.chosen, r.row_id AS former_row, r.line AS former_line,
		    n.is_numbered AND coalesce(r.digest <> n.digest, r.line <> n.line) AS has_moved,
		    coalesce(n.self, CASE WHEN o.self IS NULL AND 1 = row_number() OVER (PARTITION BY r.row_id
			ORDER BY n.self IS NOT NULL, r.line, n.line) THEN r.row_id END) AS row_id
		  FROM named n LEFT JOIN paired p USING (line)
		  LEFT JOIN results r ON r.id = coalesce(n.holder, p.holder)
		  LEFT JOIN named o ON o.self = r.row_id),
	numbers AS MATERIALIZED (SELECT f.print, max(f.number) AS highest FROM forms f GROUP BY 1)
	-- Only --take says that an edited row without a name is still the same row.
	SELECT m.line, e.row_id, m.holder,
	    CASE WHEN m.holder IS NOT NULL AND d.holder IS NULL THEN m.number
		ELSE greatest(a.highest, b.highest, 0) + count(*) FILTER (WHERE m.holder IS NULL
		    OR d.holder IS NOT NULL) OVER (PARTITION BY m.print ORDER BY m.line) END::int,
	    m.former_row <> coalesce(m.row_id, 0),
	    m.chosen IS NOT NULL AND (m.former_row <> coalesce(m.row_id, 0) OR c.line IS NOT NULL),
	    m.has_moved AND m.former_line IS NOT NULL,
	    CASE WHEN m.take IS NULL THEN false
		WHEN m.has_moved OR m.former_row <> coalesce(m.row_id, 0) THEN true
		WHEN m.is_numbered AND m.namesake <> coalesce(m.row_id, 0) AND (m.holder IS NOT NULL
		    OR EXISTS (SELECT FROM matched o WHERE o.has_moved)) THEN true
		ELSE e.has_print AND m.former_line IS NULL AND (m.holder IS NULL OR e.line IS NOT NULL)
		    AND m.take <= (SELECT max(k.take) FROM payonce.row_takes(e.row_id) k) END
	  FROM matched m LEFT JOIN matched c ON c.holder = m.chosen
	  LEFT JOIN earlier e ON e.row_id = coalesce(m.row_id, CASE WHEN m.take > 0 THEN m.namesake END)
	  LEFT JOIN numbers a ON a.print = m.print LEFT JOIN numbers b ON b.print = m.trimmed
	  -- A later order has this number's key, as after a take from the model's successor.
	  LEFT JOIN (SELECT f.print, f.number, max(f.id) AS holder FROM forms f GROUP BY 1, 2) d
	    ON (d.print, d.number) = (m.print, m.number) AND d.holder > m.holder;
END $$;

-- The tasks that a batch has for this row with other signatures, parents first.  NULL if
-- there are none.  p_unsigned is the row's "unsigned" and "salt" (batch_add()).
CREATE OR REPLACE FUNCTION payonce.batch_signed_tasks(p_job bigint, p_unsigned text)
RETURNS bigint[] LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off
AS $$
BEGIN
	RETURN (SELECT array_agg(s.id ORDER BY s.id) FROM (
	    SELECT DISTINCT ON (t.step) t.id FROM payonce.batch_task b
	      JOIN payonce.generation_task t ON t.id = b.task_id
	     WHERE b.unsigned = p_unsigned AND b.job_id + 0 = p_job AND t.dedupe_key IS NOT NULL
	     ORDER BY t.step, t.status IN ('FAILED', 'CANCELED'), t.id DESC) s);
END $$;

-- The dedupe key for a row of batch_add().  Without a holder, the keys of the request's other
-- forms are tried: a task may have no print, and the commands of 0.8 name no holders.
-- An ended model's task serves only if it has a result or may be paid, and no new take is ordered.
CREATE OR REPLACE FUNCTION payonce.batch_row_key(p_job bigint, p_row json, p_kind text,
    p_model text, OUT key text, OUT is_own boolean)
LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off
    SET plan_cache_mode = force_generic_plan
AS $$
DECLARE
	r	record;
	v_held	text;
	v_found	record;
BEGIN
	SELECT x.*, concat(x.identity, x.salt) AS who, coalesce(x.keyed, x.input)::jsonb AS request,
	    (SELECT t.dedupe_key FROM payonce.generation_task t WHERE t.id = x.holder) AS held
	  INTO r FROM json_to_record(p_row) x(identity text, salt text, input json, keyed json,
	    trimmed jsonb, holder bigint, print bigint, number int, unsigned text, any_signature boolean,
	    predecessors text[], take int, redo text, retry text, retry_failed text);
	key := payonce.batch_key(p_job, r.who, p_kind, p_model, r.request);
	is_own := true;
	IF r.input IS NULL OR r.held = key
	    OR num_nonnulls(r.holder, r.trimmed, r.any_signature, r.predecessors) = 0 THEN
		RETURN;
	END IF;
	v_held := (SELECT t.dedupe_key FROM payonce.generation_task t
	    WHERE t.id = payonce.latest_retry(CASE WHEN r.any_signature
		THEN (payonce.batch_signed_tasks(p_job, concat(r.unsigned, r.salt)))[1]
		ELSE r.holder END) AND t.job_id + 0 = p_job);
	SELECT c.key, bool_or(c.is_own) OVER (PARTITION BY c.key) AS is_own INTO v_found
	  FROM (SELECT v_held, false, true, 0
		UNION ALL
		-- A key has no model if the kind's was used.
		SELECT payonce.batch_key(p_job, r.who, p_kind, m.model, i.input), m.n = 1, false, 2 * m.n + i.n
		  FROM unnest(p_model || CASE WHEN v_held IS NULL THEN r.predecessors || NULL::text END)
			WITH ORDINALITY m(model, n), (VALUES (r.request, 0), (r.trimmed, 1)) i(input, n)
		 WHERE i.input IS NOT NULL AND (m.n = 1 OR r.predecessors <> '{}')
		UNION ALL
		SELECT t.dedupe_key, false, true, 4 FROM payonce.batch_task b
		  JOIN payonce.generation_task t ON t.id = b.task_id
		 WHERE v_held IS NULL AND r.predecessors IS NOT NULL
		   AND (b.print, b.number, b.job_id + 0) = (r.print, r.number, p_job)
		) c(key, is_own, is_matched, rank),
	       LATERAL (SELECT * FROM payonce.generation_task g WHERE g.dedupe_key = c.key OFFSET 0) t
	  LEFT JOIN payonce.batch_task b ON b.task_id = t.id
	 WHERE CASE WHEN c.is_own OR r.predecessors IS NULL THEN true
		WHEN NOT c.is_matched AND (t.model = ANY (r.predecessors)) IS NOT TRUE THEN false
		WHEN t.model = (SELECT coalesce(p_model, r.input->>k.input_model, k.model)
		    FROM payonce.kind k WHERE k.kind = p_kind) THEN true
		WHEN r.redo IS NOT NULL THEN false
		WHEN r.take IS NOT NULL THEN EXISTS (SELECT FROM payonce.row_takes(b.row_id) k
		    WHERE k.take = r.take AND (k.has_result OR k.take = b.take
			AND t.finished_at IS NULL AND t.submit_started_at IS NOT NULL))
		WHEN b.chosen_take IS NOT NULL THEN true
		WHEN t.status = 'SUCCEEDED' THEN coalesce(r.retry, r.retry_failed) IS NULL OR b.fault IS NULL
		ELSE t.finished_at IS NULL AND t.submit_started_at IS NOT NULL END
	 ORDER BY c.rank LIMIT 1;
	key := coalesce(v_found.key, key);
	is_own := v_found.is_own IS NOT FALSE;
END $$;

-- How many of these rows keep what an ended model has made.
CREATE OR REPLACE FUNCTION payonce.batch_kept(p_job bigint, p_rows json, p_kind text,
    p_model text) RETURNS bigint
LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off
AS $$
BEGIN
	RETURN (SELECT count(*) FROM json_array_elements(p_rows) r,
	    payonce.batch_row_key(p_job, r, p_kind, p_model) k
	   WHERE (SELECT (r->'predecessors')::jsonb ? t.model FROM payonce.generation_task t
		WHERE t.dedupe_key = k.key));
END $$;

-- How many of these rows are new only because of their signatures; for the command of 0.8.
CREATE OR REPLACE FUNCTION payonce.batch_signed_anew(p_job bigint, p_rows json, p_kind text,
    p_model text) RETURNS bigint
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	RETURN (SELECT count(*) FROM json_array_elements(p_rows) r
	    WHERE CASE WHEN r->'unsigned' IS NULL OR r->'skip' IS NOT NULL THEN false
		WHEN payonce.batch_signed_tasks(p_job, concat(r->>'unsigned', r->>'salt')) IS NULL
		THEN false
		ELSE array_position(payonce.batch_tasks(p_job, r, p_kind, p_model), NULL) > 0 END);
END $$;
