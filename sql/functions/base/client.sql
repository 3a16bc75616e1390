-- client.sql - which client of the gateway has ordered a task, and under which key.

-- The client whose api_call() is running, or NULL.
CREATE OR REPLACE FUNCTION payonce.api_caller() RETURNS text
LANGUAGE plpgsql STABLE AS $$
BEGIN
	RETURN nullif(current_setting('payonce.api_client', true), '');
END $$;

-- Each gateway names its clients whenever it connects.  A name outlasts its key, as its tasks do.
-- p_clients is an array of objects with the table's columns, in which kinds has blanks.
CREATE OR REPLACE FUNCTION payonce.note_clients(p_clients json) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	INSERT INTO payonce.client AS c (name, kinds, is_owner)
	SELECT DISTINCT n.name, string_to_array(btrim(n.kinds), ' '), n.is_owner
	  FROM json_to_recordset(p_clients) n(name text, kinds text, is_owner boolean)
	 ORDER BY n.name
	    ON CONFLICT (name) DO UPDATE SET kinds = excluded.kinds, is_owner = excluded.is_owner
	 WHERE c IS DISTINCT FROM excluded;
END $$;

-- Whether this client is gateway.owner, and so also the operator.
CREATE OR REPLACE FUNCTION payonce.is_owner(p_client text) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
BEGIN
	RETURN EXISTS (SELECT FROM payonce.client c WHERE c.name = p_client AND c.is_owner);
END $$;

-- A task's detail as its client may see it.  With these reasons it is an operator's note.
CREATE OR REPLACE FUNCTION payonce.client_detail(p_client text, p_reason text, p_detail text)
RETURNS text LANGUAGE plpgsql STABLE AS $$
BEGIN
	IF p_reason IN ('resolved', 'taken_back', 'host_waived') AND NOT payonce.is_owner(p_client) THEN
		RETURN NULL;
	END IF;
	RETURN p_detail;
END $$;

-- What stands before a client's key in a dedupe key, for the task API and for the vendors' APIs.
CREATE OR REPLACE FUNCTION payonce.key_prefixes() RETURNS text[]
LANGUAGE plpgsql STABLE
    SET enable_seqscan = on
AS $$
BEGIN
	RETURN ARRAY(SELECT format('%s:%s:', api, c.name)
	    FROM payonce.client c, unnest(ARRAY['api', 'http']) api);
END $$;

-- The client that has ordered a task, by this API or by a vendor's; or NULL.
CREATE OR REPLACE FUNCTION payonce.client_of(p_task bigint) RETURNS text
LANGUAGE plpgsql STABLE
    SET enable_seqscan = off
AS $$
BEGIN
	RETURN coalesce((SELECT a.client FROM payonce.api_task a WHERE a.task_id = p_task),
	    (SELECT a.client FROM payonce.call a WHERE a.task_id = p_task LIMIT 1));
END $$;

-- The Idempotency-Key in the dedupe key of this task or its job; NULL if none was sent.
CREATE OR REPLACE FUNCTION payonce.client_key(p_task bigint, p_dedupe_key text) RETURNS text
LANGUAGE plpgsql STABLE AS $$
DECLARE
	-- A task whose parent has failed ends before its owner is recorded.
	v_prefix	text := coalesce(payonce.client_of(p_task), payonce.api_caller()) || ':';
	v_key		text := substring(p_dedupe_key FROM '^(?:api|http):(.*)');
BEGIN
	IF starts_with(v_key, v_prefix) AND v_key !~ ':unkeyed-[0-9a-f]{16}$' THEN
		RETURN substr(v_key, length(v_prefix) + 1);
	END IF;
	RETURN NULL;
END $$;

-- The job that a task belongs to, if the same client has ordered both; otherwise NULL.
CREATE OR REPLACE FUNCTION payonce.api_job_of(p_task bigint) RETURNS bigint
LANGUAGE plpgsql STABLE
    SET enable_seqscan = off
AS $$
BEGIN
	RETURN (SELECT j.job_id FROM payonce.api_task a
	    JOIN payonce.generation_task t ON t.id = a.task_id
	    JOIN payonce.api_job j ON j.job_id = t.job_id AND j.client = a.client
	   WHERE a.task_id = p_task);
END $$;
