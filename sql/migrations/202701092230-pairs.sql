-- A step and its fallback are found by the name of the first, and not by reading their job.
-- With plain columns, a plan from stale statistics would read all of task_job instead, and other
-- queries by step would read all of this index.
CREATE INDEX task_pair ON payonce.generation_task (coalesce(job_id, 0), coalesce(fallback_for, step))
    WHERE coalesce(fallback_for, step) IS NOT NULL;
