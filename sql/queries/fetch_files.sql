-- The stored files of task $1, or with $2 those of its parents.  The response file
-- and the recording have no checksum, and may be absent; $3 ends a recording's name.
SELECT t.id || '.' AS prefix, f.*
  FROM payonce.generation_task t,
       LATERAL (SELECT a->>'path' AS path, a->>'sha256' AS sha256, NULL AS name
                  FROM jsonb_path_query(t.result, '$.artifacts[*]') a
                 WHERE a ? 'store_url'
                UNION ALL
                SELECT payonce.response_file(t.result, t.id), NULL, NULL
                UNION ALL
                SELECT NULL, NULL, t.id || '.' || t.attempt || $3
                 WHERE NOT $2) f
 WHERE t.id = ANY (CASE WHEN $2
                   THEN ARRAY(SELECT parent FROM payonce.task_dep WHERE child = $1)
                   ELSE ARRAY[$1::bigint] END)
   AND t.status = 'SUCCEEDED'
