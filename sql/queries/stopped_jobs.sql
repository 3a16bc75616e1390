-- The stopped runs and batches that have unfinished tasks, each with a sentence and
-- the command that continues it.  Without a recorded command, advice describes it.
-- "sent" is about the requests that are at their provider.
SELECT j.id AS job_id, coalesce(r.name, f.label, j.id::text) AS name, o.tasks, j.command,
    coalesce(u.collecting, 0) AS collecting, coalesce(u.uncollected, 0) AS uncollected,
    u.collect_by, NULL AS text_only, u.advice AS sent,
    format('%s %s has %s unfinished %s%s, %s',
        w.type, coalesce(r.name, f.label, j.id::text), o.tasks,
        CASE w.type WHEN 'run' THEN 'call' ELSE 'row' END,
        CASE WHEN o.tasks > 1 THEN 's' END,
        CASE WHEN j.id IN (TABLE payonce.stopped_job) THEN 'and buys nothing until it is continued'
        ELSE 'for which it has to bring its key' END) AS text,
    concat('repeat its command: payonce ', w.type, ' ' || r.name, ' ...',
        ' --out ' || f.path) AS advice
FROM (
    SELECT t.job_id, count(*) AS tasks FROM (
        SELECT t.job_id, t.status
        FROM payonce.generation_task t JOIN payonce.stopped_job USING (job_id)
        WHERE EXISTS (TABLE payonce.stopped_job) AND t.finished_at IS NULL
            AND t.id NOT IN (SELECT task_id FROM payonce.task_exception)
        UNION ALL
        SELECT t.job_id, t.status FROM payonce.generation_task t
        WHERE t.finished_at IS NULL AND t.id = ANY (ARRAY(
            SELECT task_id FROM payonce.task_exception WHERE awaits = 'key'))) t
    WHERE t.status <> 'OUTCOME_UNKNOWN'
    GROUP BY 1) o
JOIN payonce.job j ON j.id = o.job_id
LEFT JOIN payonce.uncollected() u USING (job_id)
LEFT JOIN payonce.run r USING (job_id)
LEFT JOIN payonce.batch_folder f USING (job_id),
LATERAL (SELECT CASE WHEN r.name IS NULL THEN 'batch' ELSE 'run' END) w(type)
ORDER BY j.id
