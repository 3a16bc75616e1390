-- candidate.sql - requests that may be a lost task's, but whose files cannot be compared.
--
-- A look-up reports the requests that differ from the task's only in such files
-- (provider/find_input.c).  One whose id no task has is a candidate.  Customers may share
-- a prompt, so only a person adopts a candidate, and the task is not bought again meanwhile.

-- Those of the request ids that no task or replaced attempt has, in the same order.
-- As in other_owner(), two providers' names may stand for one account.
CREATE OR REPLACE FUNCTION payonce.unowned_requests(p_provider text, p_model text,
    p_request_ids text[]) RETURNS text[]
LANGUAGE plpgsql STABLE
    SET enable_seqscan = off
AS $$
BEGIN
	RETURN ARRAY(SELECT r.id FROM unnest(p_request_ids) WITH ORDINALITY r(id, n)
	    WHERE NOT EXISTS (SELECT FROM payonce.generation_task o
		WHERE o.remote_request_id COLLATE "C" = r.id
		  AND (o.provider = p_provider OR o.model = p_model) OFFSET 0)
	      AND NOT EXISTS (SELECT FROM payonce.past_attempt p
		WHERE p.remote_request_id COLLATE "C" = r.id
		  -- A person who corrects an adopted id, or takes it back, gives it up.
		  AND p.action <> 'adopt'
		  AND (p.provider = p_provider OR p.model = p_model)
		GROUP BY p.task_id HAVING bool_and(p.action <> 'unadopt'))
	    GROUP BY r.id ORDER BY min(r.n));
END $$;

-- The task's candidates, or NULL.  Another task may have got an id since the look-up.
CREATE OR REPLACE FUNCTION payonce.candidates(p_task bigint) RETURNS text[]
LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	RETURN (SELECT nullif(payonce.unowned_requests(t.provider, t.model, c.request_ids), '{}')
	    FROM payonce.candidate c
	    JOIN payonce.generation_task t ON t.id = c.task_id AND t.attempt = c.attempt
	   WHERE c.task_id = p_task AND t.finished_at IS NULL
	     AND num_nonnulls(t.remote_request_id, t.result) = 0);
END $$;

-- Records the result of a complete look-up for a locked task.  p_match is an exact match,
-- or NULL.  Beside a candidate, it is only another candidate.
CREATE OR REPLACE FUNCTION payonce.note_candidates(p_task bigint, p_lookalikes json,
    p_match text) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
	DELETE FROM payonce.candidate c WHERE c.task_id = p_task;
	INSERT INTO payonce.candidate (task_id, attempt, request_ids)
	SELECT t.id, t.attempt, array_remove(p_match || u.ids, NULL)
	  FROM payonce.generation_task t,
	       payonce.unowned_requests(t.provider, t.model,
		ARRAY(SELECT json_array_elements_text(p_lookalikes))) u(ids)
	 WHERE t.id = p_task AND u.ids <> '{}';
END $$;
