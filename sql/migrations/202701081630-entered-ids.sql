-- The request id that a person has entered with a decision, so that it can be taken back.
ALTER TABLE payonce.past_attempt ADD COLUMN entered_id text;

UPDATE payonce.past_attempt p SET entered_id = t.remote_request_id
  FROM payonce.generation_task t
 WHERE t.id = p.task_id AND t.attempt = p.attempt AND p.action IN ('adopt', 'failed', 'succeeded')
   AND (t.decided_by IS NOT NULL OR t.is_id_unconfirmed)
   AND p.remote_request_id IS DISTINCT FROM t.remote_request_id
   AND NOT EXISTS (SELECT FROM payonce.past_attempt o
	WHERE o.task_id = p.task_id AND o.id > p.id
	  AND o.remote_request_id IS DISTINCT FROM t.remote_request_id);

DROP FUNCTION IF EXISTS payonce.lock_changes(json);
