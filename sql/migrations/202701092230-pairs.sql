-- A step and its fallback are found by the name of the first, and not by reading their job.
-- With a plain job_id, a plan from stale statistics would read all of task_job instead.
CREATE INDEX task_pair ON payonce.generation_task (coalesce(job_id, 0), coalesce(fallback_for, step))
    WHERE step IS NOT NULL;
