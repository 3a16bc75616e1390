-- "reason = 'reserved'" implied this index's predicate, so the planner could prefer it to
-- task_reserved, and read every customer's backlog.  A query must now repeat the coalesce().
DROP INDEX payonce.task_deferred;
CREATE INDEX task_deferred ON payonce.generation_task
    (coalesce(customer, ''), priority, id, coalesce(job_id, 0), coalesce(deferred_at, '-infinity'))
    WHERE coalesce(reason, '') = ANY ('{budget,reserved}') AND finished_at IS NULL;

-- It also returns the line that applies.
DROP FUNCTION IF EXISTS payonce.rules_estimate;
