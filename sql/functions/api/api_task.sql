-- api_task.sql - a task as the API shows it.

-- The artifacts, then the response if it was too large for the row.
CREATE OR REPLACE FUNCTION payonce.api_files(t payonce.generation_task)
RETURNS jsonb LANGUAGE plpgsql STABLE AS $$
DECLARE
	v_files	jsonb := coalesce(jsonb_path_query_array(t.result,
		    '$.artifacts[*]'), '[]');
	v_path	text;
BEGIN
	IF t.finished_at IS NULL THEN
		IF payonce.has_wrong_parent(t.id) THEN
			RETURN '[]'::jsonb;
		END IF;
	END IF;
	-- Most outputs refer to no file, and need no closer look.
	IF (jsonb_typeof(t.result->'output') = 'string' OR NOT t.result ? 'has_literals')
	    AND strpos((t.result->'output')::text, payonce.file_mark()) > 0 THEN
		v_path := payonce.response_file(t.result->'output', t.id);
	END IF;
	IF v_path IS NULL OR v_files @> jsonb_build_array(
	    jsonb_build_object('path', v_path)) THEN
		RETURN v_files;
	END IF;
	RETURN v_files || jsonb_build_object('path', v_path, 'type',
	    CASE WHEN v_path LIKE '%.json' THEN 'application/json' END);
END $$;

-- A file's path below its attempt's directory.  A file that resolve() was given has none.
CREATE OR REPLACE FUNCTION payonce.api_file_name(p_path text) RETURNS text
LANGUAGE plpgsql IMMUTABLE AS $$
DECLARE
	-- A pattern with a group would cost four times as much.
	v_folder	text := substring(p_path FROM '/artifacts/[0-9]+[.][0-9]+/');
BEGIN
	RETURN coalesce(nullif(substr(p_path, strpos(p_path, v_folder) + length(v_folder)), ''),
	    substring(p_path FROM '[^/]+$'));
END $$;

-- The text and fault of answer(); NULL if the task has neither.
CREATE OR REPLACE FUNCTION payonce.api_answer(t payonce.generation_task) RETURNS jsonb
LANGUAGE plpgsql STABLE AS $$
DECLARE
	v_rules	jsonb := (SELECT c.rules FROM payonce.provider_chat c WHERE c.provider = t.provider);
	a	record;
BEGIN
	IF v_rules IS NULL THEN
		RETURN NULL;
	END IF;
	a := payonce.read_answer(v_rules, t.result);
	RETURN CASE WHEN num_nonnulls(a.text, a.fault, a.stop) > 0
	    THEN jsonb_build_object('text', a.text, 'fault', a.fault) END;
END $$;

-- References to the task's files become their URLs.  t may lack a large input.
CREATE OR REPLACE FUNCTION payonce.api_row_json(c payonce.api_client,
    t payonce.generation_task, p_with_output boolean) RETURNS jsonb
LANGUAGE plpgsql STABLE AS $$
DECLARE
	v_url		text := format('%s/tasks/%s', c.base, t.id);
	v_output	text;
	v_files		jsonb := '[]'::jsonb;
	v_saved		jsonb;
	v_file		jsonb;
	v_file_url	text;
	v_explanation	text;
	v_answer	jsonb;
	v_cause		text;
	v_requeue_at	timestamptz;
	v_left_s	int;
	v_provider	text := t.provider;
	v_model		text := t.model;
	v_fell_back_to	bigint;
BEGIN
	-- A step that expires is never claimed.  Other orders are spared this look-up.
	IF t.step IS NOT NULL AND t.provider IS NULL THEN
		SELECT v.vendor, v.vendor_model INTO v_provider, v_model FROM payonce.vendor_of(t) v;
	END IF;
	IF t.result IS NOT NULL AND t.finished_at IS NULL THEN
		t.result := CASE WHEN NOT payonce.has_wrong_parent(t.id) THEN t.result END;
	END IF;
	IF t.status = 'PENDING' THEN
		v_explanation := payonce.waiting_explanation(t);
	ELSIF t.status IN ('RUNNING', 'SUBMITTED') THEN
		v_explanation := payonce.running_explanation(t);
		v_left_s := CASE WHEN t.status = 'SUBMITTED' THEN payonce.left_s(t) END;
	ELSIF t.status = 'OUTCOME_UNKNOWN' THEN
		v_cause := payonce.task_cause(t);
		v_explanation := payonce.parked_explanation(v_cause,
		    t.result IS NOT NULL, t.remote_request_id IS NOT NULL, payonce.unwanted(t));
		v_requeue_at := payonce.api_requeue_at(t);
	-- An application must recognize refused content also in a step that its job has left out.
	ELSIF t.status IN ('FAILED', 'CANCELED') AND t.reason IS DISTINCT FROM 'not_needed' THEN
		v_cause := payonce.failed_cause(t);
		v_fell_back_to := payonce.fell_back_to(t);
	END IF;
	-- Orders and progress polls are about tasks without a result.
	IF t.result IS NOT NULL THEN
		-- This copy is read from the table once, and not for each file.
		t.result := t.result || '{}';
		v_saved := payonce.api_files(t);
		IF p_with_output THEN
			v_output := (t.result->'output')::text;
			v_answer := payonce.api_answer(t);
		END IF;
		FOR n IN 0 .. jsonb_array_length(v_saved) - 1 LOOP
			v_file := v_saved->n;
			v_file_url := format('%s/files/%s', v_url, n);
			v_files := v_files || jsonb_build_object('url', v_file_url,
			    'type', v_file->'type', 'bytes', v_file->'bytes',
			    'sha256', v_file->'sha256', 'name', payonce.api_file_name(v_file->>'path'),
			    'blacked_out', t.result->'artifacts'->n IS NOT NULL
				AND payonce.is_blacked_out(t.result, n),
			    -- The store's configured URL may have a user and a password.
			    'store_url', regexp_replace(v_file->>'store_url', '^(\w+://)[^/]*@', '\1'));
			IF v_file->>'path' IS NOT NULL AND NOT v_file ? 'url' THEN
				v_output := replace(v_output, to_json(payonce.file_mark()
				    || (v_file->>'path'))::text, to_json(v_file_url)::text);
			END IF;
		END LOOP;
	END IF;
	RETURN jsonb_build_object('id', t.id, 'url', v_url, 'kind', t.kind,
	    'provider', v_provider, 'model', v_model, 'status', t.status, 'reason', t.reason,
	    'detail', CASE WHEN t.detail IS NOT NULL THEN payonce.api_detail(c, t) END,
	    'customer', t.customer, 'job_id', t.job_id,
	    'step', t.step, 'progress', t.progress, 'retried_as', t.retried_as,
	    'attempt', t.attempt, 'cause', v_cause, 'fallback_for', t.fallback_for,
	    'fell_back_to', v_fell_back_to, 'expiry_cause', t.expiry_cause,
	    'requeue_at', v_requeue_at, 'progress_note', t.progress_note,
	    'explanation', v_explanation, 'left_s', v_left_s,
	    'cost_estimated', t.cost_estimated, 'cost_actual', t.cost_actual,
	    'currency', t.currency, 'created_at', t.created_at,
	    'finished_at', t.finished_at, 'files', v_files)
	    || CASE WHEN p_with_output THEN jsonb_build_object('output',
		v_output::jsonb, 'answer', v_answer, 'error', t.result->'error') ELSE '{}' END;
END $$;

-- The planner inlines this function.
CREATE OR REPLACE FUNCTION payonce.api_task_json(c payonce.api_client,
    p_id bigint, p_with_output boolean) RETURNS jsonb
LANGUAGE sql STABLE AS $$
	SELECT payonce.api_row_json(c, payonce.task_without_input(p_id), p_with_output)
$$;
