-- run_preload.sql - the calls and uploads that reach a run through the preload
-- (DESIGN.md 9).  Errors are returned, as by call_admit().

-- Exempts the open request p_token from needing a price.  must_wait: it has none, and
-- `payonce run` has yet to warn of that.  Its program may have outlived that command,
-- so the wait is limited.  A vendor's first such request gets a warning under the vendor's
-- name.  Under a budget, so do a few more models and paths, under other names.
CREATE OR REPLACE FUNCTION payonce.run_exempt(p_token text, p_vendor text, p_kind text,
    p_model text, p_is_unlisted boolean, p_has_price boolean, OUT must_wait boolean,
    OUT state text, OUT message text)
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
AS $$
DECLARE
	a	payonce.run_attempt;
	v_call	jsonb := jsonb_build_object(CASE WHEN p_is_unlisted THEN 'path' ELSE 'model' END,
		    coalesce(p_model, p_kind));
	v_name	text := p_vendor;
BEGIN
	UPDATE payonce.run_call c SET is_exempt = true WHERE c.token = p_token
	RETURNING c.job_id, c.attempt INTO a.job_id, a.attempt;
	IF p_has_price OR (SELECT p.currency FROM payonce.price_of(p_kind, p_model) p) = 'USD'
	    OR (NOT p_is_unlisted AND EXISTS (SELECT FROM payonce.run_attempt u
		WHERE (u.attempt, u.job_id) = (a.attempt, a.job_id) AND u.estimate IS NOT NULL)) THEN
		RETURN;
	END IF;
	a := payonce.run_living_attempt(a.job_id, a.attempt);
	IF NOT a.unpriced->p_vendor @> v_call AND payonce.run_budget(a.job_id) IS NOT NULL THEN
		v_call := v_call || jsonb_build_object('vendor', p_vendor);
		v_name := encode(payonce.url_digest(v_call::text), 'hex');
	END IF;
	UPDATE payonce.run_attempt u SET unpriced = coalesce(u.unpriced, '{}')
	    || jsonb_build_object(v_name, v_call || jsonb_build_object('since', clock_timestamp()))
	 WHERE (u.attempt, u.job_id) = (a.attempt, a.job_id) AND u.unpriced->v_name IS NULL
	   AND (v_name = p_vendor OR (SELECT count(*) FROM jsonb_object_keys(u.unpriced)) < 5);
	a := payonce.run_living_attempt(a.job_id, a.attempt);
	must_wait := a.unpriced->v_name->'is_said' IS NULL AND clock_timestamp()
	    < (a.unpriced->v_name->>'since')::timestamptz + interval '8 seconds';
EXCEPTION WHEN OTHERS THEN
	state := SQLSTATE;
	message := SQLERRM;
END $$;

-- Whether a limit admits this task although it cannot count it.
CREATE OR REPLACE FUNCTION payonce.run_is_exempt(p_task bigint) RETURNS boolean
LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
AS $$
BEGIN
	RETURN EXISTS (SELECT FROM payonce.generation_task t, payonce.run_call c
	    WHERE t.id = p_task AND c.is_exempt AND (c.job_id, c.print, c.n) = (t.job_id,
		payonce.run_print_of(t.dedupe_key), payonce.run_n_of(t.dedupe_key)));
END $$;

-- Applies the parameters said=NAME and direct=VENDOR:CALLS,... of a PUT, and returns
-- the report's members for both kinds of call.
CREATE OR REPLACE FUNCTION payonce.run_uncounted(p_job bigint, p_attempt text, o jsonb)
RETURNS jsonb LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
DECLARE
	a	payonce.run_attempt;
	v_first	jsonb;
	v_later	jsonb;
BEGIN
	IF o->>'direct' !~ '^([\w.-]+:[0-9]{1,15}(,|$))+$' THEN
		RAISE 'direct must be VENDOR:CALLS; commas separate several'
		    USING ERRCODE = 'invalid_parameter_value';
	ELSIF o ?| '{said,direct}' THEN
		UPDATE payonce.run_attempt u
		   SET unpriced = jsonb_set(u.unpriced,
			ARRAY[coalesce(o->>'said', ''), 'is_said'], 'true'),
		       direct = coalesce((SELECT jsonb_object_agg(split_part(d, ':', 1),
			    split_part(d, ':', 2)::bigint)
			FROM string_to_table(o->>'direct', ',') d WHERE d <> ''), u.direct)
		 WHERE (u.attempt, u.job_id) = (p_attempt, p_job);
	END IF;
	SELECT * INTO a FROM payonce.run_attempt u WHERE (u.attempt, u.job_id) = (p_attempt, p_job);
	SELECT jsonb_object_agg(e.key, e.value) FILTER (WHERE NOT e.value ? 'vendor'),
	       jsonb_object_agg(e.key, e.value) FILTER (WHERE e.value ? 'vendor')
	  INTO v_first, v_later FROM jsonb_each(a.unpriced) e;
	RETURN jsonb_build_object('first_unpriced', coalesce(v_first, '{}'),
	    'later_unpriced', coalesce(v_later, '{}'),
	    'missing_fees', (SELECT string_agg(DISTINCT f.fee, ', ') FROM payonce.missing_fee f
		WHERE f.job_id = p_job),
	    'corrections', ARRAY(SELECT payonce.correction_notes(p_job)),
	    'direct_by_vendor', coalesce(a.direct, '{}'),
	    'direct', (SELECT coalesce(sum(d.value::bigint), 0) FROM jsonb_each(a.direct) d));
END $$;

CREATE OR REPLACE FUNCTION payonce.url_digest(p_url text) RETURNS bytea
LANGUAGE sql STABLE AS $$
	SELECT sha256(convert_to(p_url, 'UTF8'))
$$;

-- Records a successful request to fal's storage.  p_digest is that of its body.
--
-- The response to a POST names a file.  With file_url, the bytes are then PUT to
-- upload_url, or in parts to upload_url/N.  With access_url, the POST had them, or they
-- are PUT in parts to access_url/multipart/ID/N.
CREATE OR REPLACE FUNCTION payonce.run_note_upload(p_client text, p_name text,
    p_method text, p_url text, p_digest text, p_response text, OUT state text,
    OUT message text)
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
DECLARE
	v_job	bigint;
	v_part	text[] := regexp_match(p_url, '^([^?]*)/([0-9]+)([?].*|)$');
	r	jsonb;
BEGIN
	v_job := payonce.run_job(payonce.run_job_key(p_client, p_name));
	IF p_method = 'PUT' THEN
		UPDATE payonce.run_file f SET parts = jsonb_build_object('0', p_digest)
		 WHERE (f.job_id, f.upload_url) = (v_job, payonce.url_digest(p_url));
		IF NOT FOUND THEN
			UPDATE payonce.run_file f
			   SET parts = f.parts || jsonb_build_object(coalesce(v_part[2], ''), p_digest)
			 WHERE f.job_id = v_job AND f.upload_url IN (
				payonce.url_digest(v_part[1] || v_part[3]),
				payonce.url_digest(substring(v_part[1] FROM '^(.*)/multipart/')));
		END IF;
	ELSIF p_response IS NOT NULL AND p_url !~ '/complete([?]|$)' THEN
		r := payonce.safe_jsonb(p_response);
		INSERT INTO payonce.run_file
		SELECT v_job, payonce.url_digest(u), payonce.url_digest(coalesce(r->>'upload_url', u)),
		    CASE WHEN r ? 'file_url' OR p_digest IS NULL THEN '{}'
		    ELSE jsonb_build_object('0', p_digest) END
		  FROM coalesce(r->>'file_url', r->>'access_url') u WHERE u IS NOT NULL
		    ON CONFLICT (job_id, url) DO UPDATE
		   SET upload_url = excluded.upload_url, parts = excluded.parts;
	END IF;
	PERFORM set_config('synchronous_commit', NULL, true);
EXCEPTION WHEN OTHERS THEN
	state := SQLSTATE;
	message := SQLERRM;
END $$;

-- The files that the run's results have at a URL.  It indexes them for run_file_of(),
-- each under the digests of its URL and of its bytes.  The stream of a job that has ended
-- has no path, and in place of a digest the query of
-- gateway/response/replicate_stream.c.
CREATE OR REPLACE FUNCTION payonce.run_list_saved(p_job bigint)
RETURNS TABLE (digest text, url text, path text) LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	-- A URL that several results share may have had other content each time.
	RETURN QUERY
	WITH saved AS (SELECT f->>'url' AS address, min(f->>'path') AS file, min(t.id) AS id,
		    decode(min(substring(f->>'sha256' FROM '^[0-9a-f]{64}$')), 'hex') AS bytes
		  FROM payonce.generation_task t, jsonb_path_query(payonce.call_files(t), '$[*]') f
		 WHERE t.job_id = p_job AND t.status = 'SUCCEEDED'
		   AND f->>'url' ~ '^https?://[^\n\r]+$' AND f->>'path' IS NOT NULL
		 GROUP BY 1 HAVING count(DISTINCT t.id) = 1),
	indexed AS (INSERT INTO payonce.run_file AS r (job_id, url, task_id)
		SELECT p_job, d, min(s.id)
		  FROM saved s, unnest(ARRAY[payonce.url_digest(s.address), s.bytes]) d
		 WHERE d IS NOT NULL GROUP BY 2 ORDER BY 2
		    ON CONFLICT ON CONSTRAINT run_file_pkey DO UPDATE SET task_id = excluded.task_id
		 WHERE r.task_id IS DISTINCT FROM excluded.task_id)
	SELECT encode(payonce.url_digest(s.address), 'hex'), s.address, s.file FROM saved s;
	RETURN QUERY SELECT format('stream?payonce-stream=%s.%s', t.id, c.token), u, NULL
	  FROM payonce.generation_task t JOIN payonce.call c ON c.task_id = t.id,
	       jsonb_extract_path_text(t.result, 'output', 'urls', 'stream') u
	 WHERE t.job_id = p_job AND t.finished_at IS NOT NULL AND u ~ '^https?://[^\n\r]+$'
	   AND NOT payonce.is_unlisted(t.provider);
END $$;

-- The task whose file is at an indexed URL now.  A server may have reused that URL for a
-- result of the current attempt, which is not in the index.  A response reaches its caller
-- before it reaches its row, so the result is NULL while such a task may have the URL.
-- p_answered has the calls that the gateway has answered but not closed; if it is NULL,
-- only stored responses count.
CREATE OR REPLACE FUNCTION payonce.run_file_task(f payonce.run_file, p_answered bigint[])
RETURNS bigint LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
DECLARE
	v_before bigint := (SELECT t.id FROM payonce.generation_task t
		 WHERE t.created_at < (SELECT max(a.began_at) FROM payonce.run_attempt a
			WHERE a.job_id = f.job_id)
		 ORDER BY t.id DESC LIMIT 1);
	v_url	jsonb := (SELECT a->'url'
		  FROM payonce.generation_task t, jsonb_path_query(payonce.call_files(t), '$[*]') a
		 WHERE t.id = f.task_id AND payonce.url_digest(a->>'url') = f.url LIMIT 1);
BEGIN
	RETURN (WITH recent AS MATERIALIZED (SELECT t.id, t.job_id, t.status, t.result
		  FROM payonce.generation_task t WHERE t.id > v_before AND v_url IS NOT NULL)
	    SELECT CASE WHEN bool_or(t.status <> 'SUCCEEDED') IS NOT TRUE
		THEN coalesce(max(t.id), f.task_id) END
	      FROM recent t
	     WHERE t.job_id = f.job_id AND CASE
		WHEN t.status = 'SUCCEEDED'
		    THEN t.result->'artifacts' @> jsonb_build_array(jsonb_build_object('url', v_url))
		WHEN t.status IN ('RUNNING', 'SUBMITTED') AND t.result IS NOT NULL
		    THEN strpos(t.result::text, v_url::text) > 0
		WHEN t.status = 'RUNNING' AND p_answered IS NOT NULL
		    THEN EXISTS (SELECT FROM payonce.call c WHERE c.task_id = t.id
			AND NOT c.is_detached AND (c.is_answered OR c.id = ANY (p_answered))) END);
END $$;

-- What the run knows of the URL, or the result's bytes, with this digest.  content
-- identifies the bytes of an upload.  The others describe a result's file: address is its
-- URL as a JSON string, and the last three are as in call_answers().  If is_pending, the
-- gateway must ask again.
CREATE OR REPLACE FUNCTION payonce.run_file_of(p_client text, p_name text, p_url bytea,
    p_answered bigint[], OUT is_pending boolean, OUT content text, OUT address text,
    OUT path text, OUT type text, OUT kind text, OUT files text, OUT age_s int)
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
AS $$
DECLARE
	v_run	text := payonce.run_job_key(p_client, p_name);
	f	payonce.run_file;
BEGIN
	SELECT u.* INTO f FROM payonce.job j JOIN payonce.run_file u ON u.job_id = j.id
	 WHERE j.dedupe_key = v_run AND u.url = p_url;
	content := (SELECT string_agg(p.key || ':' || p.value, ',' ORDER BY p.key COLLATE "C")
	    FROM jsonb_each_text(f.parts) p);
	IF f.task_id IS NOT NULL THEN
		f.task_id := payonce.run_file_task(f, p_answered);
		is_pending := f.task_id IS NULL;
	END IF;
	SELECT (a->'url')::text, a->>'path', a->>'type', t.kind, jsonb_build_array(a)::text,
	    extract(epoch FROM now() - t.finished_at)::int
	  INTO address, path, type, kind, files, age_s
	  FROM payonce.generation_task t, jsonb_path_query(payonce.call_files(t), '$[*]') a
	 WHERE t.id = f.task_id
	   AND (payonce.url_digest(a->>'url') = p_url OR a->>'sha256' = encode(p_url, 'hex'));
END $$;
