-- Tasks that share a request id.
SELECT 'tasks ' || array_to_string(ids[1:5], ', ') || CASE
    WHEN cardinality(ids) > 5 THEN ', ...'
    ELSE '' END || ' have one request id of ' || provider || ', ' || request
    AS text,
    'check there whether that was one request or two (payonce counts each), '
    'and whose input the result fits: payonce show '
    || ids[1] AS next
FROM (
    SELECT t.provider, t.remote_request_id AS request,
        array_agg(t.id ORDER BY t.id) AS ids
    FROM (
        SELECT DISTINCT n.remote_request_id AS id
        FROM payonce.generation_task n
        WHERE n.id IN (
            (SELECT e.task_id
             FROM payonce.task_event e
             WHERE e.reason = 'request_id_shared'
             ORDER BY e.at DESC
             LIMIT 1000) UNION ALL SELECT f.id FROM
            payonce.generation_task f WHERE f.status IN
            ('RUNNING', 'SUBMITTED'))) s
    JOIN payonce.generation_task t ON t.remote_request_id COLLATE "C" = s.id
    GROUP BY 1, 2
    HAVING count(*) > 1 AND max(t.submitted_at) > now() - interval '31 days')
    x
ORDER BY ids[1] DESC
LIMIT 10
