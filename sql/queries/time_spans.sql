-- The time that task $1, or each step of job $2, has spent in each status, on one axis.
-- x and width are thousandths of it.  A task has at least one row; a batch has none.
WITH task AS (
    SELECT t.id, c.name, t.status, t.reason, t.created_at, payonce.fell_back_to(t),
        coalesce(t.finished_at, now()) AS ended_at
    FROM (
        SELECT $1::bigint, NULL
        UNION ALL
        SELECT j.task_id, j.name FROM payonce.job_task j
        WHERE j.job_id = $2::bigint AND j.line IS NULL) c(id, name)
    JOIN payonce.generation_task t USING (id)),
axis AS (
    SELECT min(created_at) AS began_at,
        greatest(0.001, extract(epoch FROM max(ended_at) - min(created_at))) AS length_s
    FROM task),
span AS (
    SELECT t.id, e.id AS event, e.to_status,
        extract(epoch FROM e.at - a.began_at) AS from_s,
        extract(epoch FROM lead(e.at, 1, t.ended_at)
            OVER (PARTITION BY t.id ORDER BY e.id) - a.began_at) AS to_s
    FROM axis a, task t, LATERAL (
        SELECT o.id, o.at, o.to_status FROM payonce.task_event o
        WHERE o.task_id = t.id AND o.to_status IS DISTINCT FROM o.from_status
        ORDER BY o.id LIMIT 500) e)
SELECT t.id, t.name, t.status::text, t.reason, t.fell_back_to,
    s.to_status::text AS span_status,
    to_char(s.from_s, 'FM999999990.0') AS from_s,
    (1000 * s.from_s / a.length_s)::int AS x,
    (1000 * s.to_s / a.length_s)::int - (1000 * s.from_s / a.length_s)::int AS width,
    (1000 * a.length_s)::bigint AS axis_ms,
    -- The wait for its parents is their time.
    (1000 * sum(s.to_s - s.from_s) FILTER (WHERE s.to_status <> 'WAITING')
        OVER (PARTITION BY t.id))::bigint AS took_ms
FROM axis a, task t
LEFT JOIN span s ON s.id = t.id AND s.to_status NOT IN ('SUCCEEDED', 'FAILED', 'CANCELED')
ORDER BY t.id, s.event
