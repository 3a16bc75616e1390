-- purge_content.sql - erases the content of tasks, and keeps their rows (doc/PURGE.md).

CREATE OR REPLACE FUNCTION payonce.name_digest(p_job bigint, p_name text) RETURNS bigint
LANGUAGE sql IMMUTABLE RETURN pg_catalog.hashtextextended(p_name, p_job);

CREATE OR REPLACE FUNCTION payonce.attachments_of(p_tasks bigint[]) RETURNS text[]
LANGUAGE plpgsql STABLE
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
    SET enable_hashjoin = off SET enable_mergejoin = off
AS $$
BEGIN
	RETURN ARRAY(SELECT DISTINCT unnest(t.attachments) FROM payonce.generation_task t
	    WHERE t.id = ANY (p_tasks));
END $$;

-- Deletes those of these attachments that no task and no customer's upload holds.  An order
-- or upload locks its file, so the second statement sees every one that came first.
CREATE OR REPLACE FUNCTION payonce.purge_attachments(p_ids text[]) RETURNS void
LANGUAGE plpgsql
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
    SET enable_hashjoin = off SET enable_mergejoin = off
AS $$
BEGIN
	PERFORM FROM payonce.attachment a WHERE a.id = ANY (p_ids)
	  ORDER BY a.id FOR UPDATE;
	DELETE FROM payonce.attachment a WHERE a.id = ANY (p_ids)
	   AND NOT EXISTS (SELECT FROM payonce.generation_task t
		WHERE t.attachments @> ARRAY[a.id])
	   AND NOT EXISTS (SELECT FROM payonce.attachment_upload u
		WHERE u.attachment = a.id AND u.customer IS NOT NULL);
END $$;

-- Logs locked tasks for the hosts and the store, and erases what their children
-- copied from them.
CREATE OR REPLACE FUNCTION payonce.purge_copies(p_tasks bigint[],
    p_store boolean) RETURNS void
LANGUAGE plpgsql
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
    SET enable_hashjoin = off SET enable_mergejoin = off
AS $$
BEGIN
	INSERT INTO payonce.purge_object (task_id, name, store_url)
	SELECT DISTINCT ON (t.id, n.name) t.id, n.name,
	    coalesce(f.url, k.result #>> '{artifacts,0,store_url}')
	  FROM payonce.generation_task t, LATERAL (
		SELECT CASE WHEN t.reason = 'taken_back' AND t.result IS NULL THEN (
			SELECT p.result FROM payonce.past_attempt p
			 WHERE p.task_id = t.id AND p.action = 'taken_back' LIMIT 1)
		    ELSE t.result END) k(result), LATERAL (
		SELECT substring(a->>'path' FROM '/(' || t.id || '[.]\d+/.+)'), a->>'store_url'
		  FROM jsonb_path_query(k.result, '$.artifacts[*]') a
		 WHERE a ? 'store_url'
		UNION
		SELECT m[1], NULL FROM regexp_matches(k.result::text,
		    '"' || payonce.file_mark() ||
		    '[^"]*/((\d+)[.]\d+/answer[.]\w+)"', 'g') m
		 WHERE m[2] = t.id::text
		UNION
		SELECT format('%s.%s.response', t.id, t.attempt), NULL
		  FROM payonce.call c WHERE c.task_id = t.id) f(name, url), LATERAL (
		SELECT f.name
		UNION ALL
		-- The same file may have been stored before the order was lost and repeated.
		SELECT regexp_replace(f.name, '^\d+', r.lost_id::text) FROM payonce.restored_task r
		 WHERE r.task_id = t.id AND NOT EXISTS (
			SELECT FROM payonce.generation_task o WHERE o.id = r.lost_id)) n(name)
	 WHERE t.id = ANY (p_tasks) AND t.purged_at IS NULL
	   AND strpos(f.name, '/../') = 0;
	UPDATE payonce.purge_object o SET is_due = true, due_at = clock_timestamp(), other_stores = '{}'
	 WHERE p_store AND o.task_id = ANY (p_tasks);
	UPDATE payonce.generation_task c SET sent_input = '{}'
	  FROM payonce.task_dep d
	 WHERE d.parent = ANY (p_tasks) AND c.id = d.child
	   AND c.sent_input <> '{}';
	INSERT INTO payonce.purge_log (tasks, created_us)
	SELECT array_agg(t.id),
	    array_agg((extract(epoch FROM t.created_at) * 1000000)::bigint)
	  FROM unnest(p_tasks) WITH ORDINALITY i(id, n)
	  JOIN payonce.generation_task t ON t.id = i.id
	 GROUP BY (i.n - 1) / 1000;	-- hosts read several entries at once
	-- The receipt of a restored order may have another number.
	INSERT INTO payonce.purge_log (tasks, created_us)
	SELECT array_agg(r.lost_id), array_agg(r.created_us)
	  FROM payonce.restored_task r WHERE r.task_id = ANY (p_tasks)
	   AND NOT EXISTS (SELECT FROM payonce.generation_task t
		WHERE t.id = r.lost_id)
	HAVING count(*) > 0;
END $$;

-- A rerun builds its next request from an upload's id, URL and media type.  If
-- they changed, a purged call would be bought again, so only they are kept.
CREATE OR REPLACE FUNCTION payonce.upload_remains(p_value jsonb, p_name text,
    p_object text) RETURNS jsonb
LANGUAGE plpgsql IMMUTABLE AS $$
BEGIN
	RETURN CASE WHEN jsonb_typeof(p_value) = 'array' THEN '[]'
	    WHEN jsonb_typeof(p_value) = 'object' THEN (
		SELECT coalesce(jsonb_object_agg(m.key,
		    payonce.upload_remains(m.value, m.key, p_object)), '{}')
		  FROM jsonb_each(p_value) m WHERE p_name <> 'metadata')
	    WHEN jsonb_typeof(p_value) <> 'string'
		OR strpos(p_value #>> '{}', p_object) > 0
		OR p_name ~* '^(object|purpose|status|state|source)$'
		OR p_name ~* '(type|_at|time)$' THEN p_value
	    ELSE '"purged"' END;
END $$;

-- Erases file names and the like from a run's uploads up to that time.
CREATE OR REPLACE FUNCTION payonce.purge_uploads(p_job bigint,
    p_until timestamptz) RETURNS void
LANGUAGE plpgsql
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
AS $$
DECLARE
	r	record;
BEGIN
	FOR r IN SELECT u.key, u.object, u.response FROM payonce.run_upload u
		  WHERE u.job_id = p_job AND u.content_at <= p_until FOR UPDATE
	LOOP
		BEGIN
			r.response := payonce.upload_remains(r.response::jsonb, '',
			    r.object)::text;
		EXCEPTION WHEN data_exception OR program_limit_exceeded THEN
			r.response := json_build_object('id', r.object)::text;
		END;
		UPDATE payonce.run_upload u
		   SET response = r.response, content_at = NULL WHERE u.key = r.key;
	END LOOP;
	IF FOUND THEN
		DELETE FROM payonce.run_status s WHERE s.job_id = p_job;
	END IF;
END $$;

-- Erases the content of these tasks.  Their rows stay, so nothing is bought
-- again and their receipts still match.  refusal is NULL for a purged task.
-- The caller decides what becomes of their attachments.
CREATE OR REPLACE FUNCTION payonce.purge_tasks(ids bigint[], store boolean, dry_run boolean)
RETURNS TABLE (task_id bigint, refusal text)
LANGUAGE plpgsql
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
    SET enable_hashjoin = off SET enable_mergejoin = off
AS $$
DECLARE
	v_ids		bigint[] := '{}'::bigint[];
	v_ended		bigint[];
BEGIN
	LOCK TABLE payonce.purge_log IN EXCLUSIVE MODE;
	-- The lock also keeps new children away.
	v_ended := ARRAY(SELECT t.id FROM payonce.generation_task t
	    WHERE t.id = ANY (ids) AND t.finished_at IS NOT NULL
	    ORDER BY t.id FOR UPDATE);
	FOR task_id, refusal IN SELECT i.id, CASE
		WHEN t.id IS NULL THEN 'there is no such task'
		WHEN NOT payonce.in_purge_scope(t.kind, t.job_id) THEN
		    'it belongs to a batch or run that is not selected'
		WHEN t.status = 'OUTCOME_UNKNOWN' THEN
		    'it is parked; resolve it first'
		WHEN t.id <> ALL (v_ended) THEN
		    'it has not ended; wait for it or cancel it'
		ELSE (SELECT 'it is needed by unfinished task ' || min(c.id)
		    FROM payonce.task_dep d
		    JOIN payonce.generation_task c ON c.id = d.child
		   WHERE d.parent = t.id AND c.finished_at IS NULL) END
	    FROM unnest(ids) i(id)
	    LEFT JOIN payonce.generation_task t ON t.id = i.id ORDER BY i.id
	LOOP
		IF refusal IS NULL AND NOT dry_run THEN
			v_ids := v_ids || task_id;
		END IF;
		RETURN NEXT;
	END LOOP;
	PERFORM payonce.purge_copies(v_ids, store);
	-- A batch's command line has its prompt.
	UPDATE payonce.job j SET command = NULL, typed_command = NULL
	 WHERE num_nonnulls(j.command, j.typed_command) > 0 AND j.id = ANY (
	    ARRAY(SELECT t.job_id FROM payonce.generation_task t WHERE t.id = ANY (v_ids)));
	-- run_is_stale() needs the input to tell whether a call has changed an object.
	UPDATE payonce.run_mention m SET is_change = payonce.run_changes_object(t, m.object)
	  FROM payonce.generation_task t
	 WHERE t.id = ANY (v_ids) AND m.key = t.dedupe_key AND m.is_change IS NULL;
	UPDATE payonce.generation_task t
	   SET purged_at = now(), updated_at = now(), input = '{}',
	       input_json = NULL, sent_input = NULL, attachments = NULL,
	       progress_note = NULL, last_error = NULL,
	       detail = 'its content was purged',
	       result = CASE WHEN t.result IS NOT NULL
		THEN '{"purged": true}'::jsonb END
	 WHERE t.id = ANY (v_ids) AND t.purged_at IS NULL;
	UPDATE payonce.task_event e SET detail = NULL
	 WHERE e.task_id = ANY (v_ids) AND e.detail IS NOT NULL;
	UPDATE payonce.past_attempt p SET detail = NULL, result = NULL, note = NULL
	 WHERE p.task_id = ANY (v_ids);
	UPDATE payonce.call c SET request = NULL
	 WHERE c.task_id = ANY (v_ids) AND c.request IS NOT NULL;
	DELETE FROM payonce.newest_links n WHERE n.task_id = ANY (v_ids);
	DELETE FROM payonce.call_body b WHERE b.task_id = ANY (v_ids);
	DELETE FROM payonce.call_result r WHERE r.task_id = ANY (v_ids);
	DELETE FROM payonce.run_download d WHERE d.task_id = ANY (v_ids);
	-- The status of a conversation or a batch may quote any of the run's calls.
	DELETE FROM payonce.run_status s WHERE s.job_id = ANY (ARRAY(
		SELECT t.job_id FROM payonce.generation_task t WHERE t.id = ANY (v_ids)));
	UPDATE payonce.batch_task b SET name = 'purged-' || b.task_id,
	       name_digest = coalesce(b.name_digest,
		payonce.name_digest(b.job_id, nullif(b.name, 'purged-' || b.task_id))),
	       fault = NULL, detail = NULL
	 WHERE b.task_id = ANY (v_ids);
	-- A task can have used only the uploads before its end.
	PERFORM payonce.purge_uploads(j.job_id, CASE WHEN EXISTS (
		SELECT FROM payonce.generation_task o WHERE o.job_id = j.job_id
		   AND o.purged_at IS NULL) THEN j.at ELSE 'infinity' END)
	   FROM (SELECT t.job_id, max(t.finished_at) AS at
		   FROM payonce.generation_task t WHERE t.id = ANY (v_ids)
		  GROUP BY t.job_id) j
	  WHERE EXISTS (SELECT FROM payonce.run_upload u
		WHERE u.job_id = j.job_id AND u.content_at IS NOT NULL);
END $$;

-- purge_tasks(), with the attachments that no other task or customer has.
CREATE OR REPLACE FUNCTION payonce.purge_content(ids bigint[],
    store boolean DEFAULT false, dry_run boolean DEFAULT false)
RETURNS TABLE (task_id bigint, refusal text)
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
    SET enable_hashjoin = off SET enable_mergejoin = off
AS $$
DECLARE
	v_files		text[] := payonce.attachments_of(ids);
	v_uploads	bigint[] := ARRAY(SELECT DISTINCT u.id FROM payonce.generation_task t
			    JOIN payonce.attachment_upload u ON u.attachment = ANY (t.attachments)
			   WHERE t.id = ANY (ids) AND u.customer = t.customer);
BEGIN
	RETURN QUERY SELECT * FROM payonce.purge_tasks(ids, store, dry_run);
	IF dry_run THEN
		RETURN;
	END IF;
	-- A customer's upload goes with her last task that has used it.
	DELETE FROM payonce.attachment_upload u WHERE u.id = ANY (v_uploads)
	   AND NOT EXISTS (SELECT FROM payonce.generation_task t
		WHERE t.attachments @> ARRAY[u.attachment] AND t.customer = u.customer);
	PERFORM payonce.purge_attachments(v_files);
END $$;

CREATE OR REPLACE FUNCTION payonce.refuse_purged(p_ids bigint[]) RETURNS void
LANGUAGE plpgsql
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
    SET enable_hashjoin = off SET enable_mergejoin = off
AS $$
DECLARE
	v_id	bigint := (SELECT t.id FROM payonce.generation_task t
		    WHERE t.id = ANY (p_ids) AND t.purged_at IS NOT NULL LIMIT 1);
BEGIN
	IF v_id IS NOT NULL THEN
		RAISE 'payonce: the content of task % was purged', v_id
		    USING ERRCODE = 'PO410',
		    HINT = 'to buy it again, order it under a new key';
	END IF;
END $$;
