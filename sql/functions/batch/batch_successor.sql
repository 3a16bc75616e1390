-- batch_successor.sql - the rows that a batch keeps when its model has ended.

-- The task that another model has made for this row of batch_add(), or NULL if the
-- row is to be ordered as usual.  "predecessors" lists the models whose tasks it may
-- take over.  Once it has, the task has the row's print, and so stays with the row
-- whatever a later price list says.
CREATE OR REPLACE FUNCTION payonce.batch_inherited(p_job bigint, p_row json,
    p_kind text, p_model text) RETURNS bigint[]
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off
AS $$
DECLARE
	v_models	text[] := ARRAY(SELECT json_array_elements_text(p_row->'predecessors'));
	v_id		bigint;
BEGIN
	IF coalesce(p_row->'redo', p_row->'take') IS NOT NULL
	    OR (payonce.batch_tasks(p_job, p_row, p_kind, p_model))[1] IS NOT NULL THEN
		RETURN NULL;
	END IF;
	SELECT t.id INTO v_id FROM (
		SELECT unnest(payonce.batch_tasks(p_job, json_build_object('print',
		    p_row->'print', 'number', p_row->'number'), p_kind, p_model)), true
		UNION ALL
		-- A key has no model if the kind's was used.
		SELECT unnest(payonce.batch_tasks(p_job, p_row, p_kind, m)), false
		  FROM unnest(v_models || NULL::text) m WHERE v_models <> '{}') c(id, is_taken)
	  JOIN payonce.generation_task t USING (id)
	  LEFT JOIN payonce.batch_task b ON b.task_id = t.id
	 WHERE CASE WHEN c.is_taken THEN t.model IS DISTINCT FROM p_model
		ELSE t.model = ANY (v_models) END
	   AND CASE WHEN b.chosen_take IS NOT NULL THEN true
		WHEN t.status = 'SUCCEEDED'
		THEN coalesce(p_row->'retry', p_row->'retry_failed') IS NULL OR b.fault IS NULL
		ELSE t.finished_at IS NULL AND t.submit_started_at IS NOT NULL END
	 ORDER BY t.id DESC LIMIT 1;
	RETURN CASE WHEN v_id IS NOT NULL THEN ARRAY[v_id] END;
END $$;
