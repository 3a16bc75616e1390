-- The provider and model of each paid kind, as the host's own file has them.
ALTER TABLE payonce.host_conf ADD COLUMN models jsonb;

-- These tasks showed the time of the waive, which is later than any request.
INSERT INTO payonce.restored_mark (task_id, attempt, sent_at)
SELECT t.id, t.attempt, t.created_at FROM payonce.generation_task t
 WHERE t.status = 'OUTCOME_UNKNOWN' AND t.reason = 'host_waived'
    ON CONFLICT DO NOTHING;

-- Each has a further parameter.  That of enter() has a default, for earlier hosts.
DROP FUNCTION IF EXISTS payonce.enter(text, text, int, text, uuid, bigint, int, int, boolean,
    bigint);
DROP FUNCTION IF EXISTS payonce.park_waived(payonce.host, bigint, text);
