-- The tasks of the job $1 beside the mock's ledger $2.  Each row also has the
-- totals of all tasks.
WITH bill AS (
    SELECT (l::jsonb->>'task')::bigint AS task,
        count(*) FILTER (WHERE l::jsonb->>'charged' <> '0') AS charges,
        sum((l::jsonb->>'charged')::numeric) AS charged
    FROM unnest(string_to_array($2, E'\n')) l
    WHERE l <> ''
    GROUP BY 1)
SELECT t.id, t.kind, t.status, t.reason, t.cost_actual,
    (SELECT string_agg('#' || p.id, ', ' ORDER BY p.id)
     FROM payonce.task_dep d
     JOIN payonce.generation_task p ON p.id = d.parent
     WHERE d.child = t.id AND p.status = 'OUTCOME_UNKNOWN') AS waits_for,
    (SELECT count(*)
     FROM payonce.task_event e
     WHERE e.task_id = t.id
         AND (
             e.reason = 'recovered'
             OR (e.from_status = 'RUNNING' AND e.to_status = 'PENDING')))
    AS rescues, b.task IS NULL AND t.provider IS NULL AS is_local,
    coalesce(b.charges, 0) AS charges, nullif(b.charged, 0) AS charged,
    count(*) FILTER (WHERE b.charges > 1) OVER () AS twice,
    count(*) FILTER (WHERE b.charges > 0 AND t.status = 'FAILED') OVER ()
    AS lost, coalesce(sum(t.cost_actual) OVER (), 0) AS booked,
    coalesce(sum(b.charged) OVER (), 0) AS billed,
    coalesce(
        sum(b.charged) FILTER (WHERE t.status = 'OUTCOME_UNKNOWN') OVER (), 0)
    AS open
FROM payonce.generation_task t
LEFT JOIN bill b ON b.task = t.id
WHERE t.job_id = $1::bigint
ORDER BY t.id
