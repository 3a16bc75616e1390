-- The demonstration's $2 tasks in the job $1.  The mock delays each response,
-- so that a kill can fall between the send and the response.  It also accepts
-- one clip's request and then closes the connection.
WITH n AS (
    SELECT greatest(1, $2::int * 10 / 24) AS image, $2::int * 5 / 24 AS clip,
        $2::int * 4 / 24 AS speech),
image AS MATERIALIZED (
    SELECT i,
        payonce.enqueue(
            'image',
            jsonb_build_object(
                'prompt', 'a red fox, picture ' || i, 'mock',
                jsonb_build_object(
                    'latency_ms', 5000 + 700 * (i % 5), 'delay_ms',
                    250 + 100 * (i % 4))), job_id => $1::bigint) AS id
    FROM n, generate_series(1, n.image) i),
clip AS MATERIALIZED (
    SELECT i,
        payonce.enqueue(
            'clip',
            jsonb_build_object(
                'prompt', 'the fox runs, take ' || i, 'mock',
                jsonb_build_object(
                    'latency_ms', 9000 + 2000 * (i % 3), 'delay_ms', 350) ||
                CASE
                WHEN i = 3 THEN
                jsonb_build_object('submit', 'drop_after_read') ELSE '{}' END),
            job_id => $1::bigint) AS id
    FROM n, generate_series(1, n.clip) i),
speech AS MATERIALIZED (
    SELECT i,
        payonce.enqueue(
            'speech',
            jsonb_build_object(
                'text', 'The fox runs. Line ' || i || '.', 'mock',
                jsonb_build_object('latency_ms', 6000, 'delay_ms', 250)),
            job_id => $1::bigint) AS id
    FROM n, generate_series(1, n.speech) i)
SELECT array_agg(id ORDER BY i) FILTER (WHERE what = 1) AS images,
    array_agg(id ORDER BY i) FILTER (WHERE what = 3) AS speeches
FROM (
    SELECT 1, i, id
    FROM image
    UNION ALL
    SELECT 2, i, id
    FROM clip
    UNION ALL
    SELECT 3, i, id
    FROM speech) a(what, i, id)
