-- Those of the folders $1, named TASK.ATTEMPT and separated by commas, that no row accounts for.
-- A restored task may have files under its former number, and a host removes those of a
-- purged task by itself.
WITH missing AS MATERIALIZED (
    SELECT f.name, n.id
    FROM string_to_table($1::text, ',') f(name),
        LATERAL (SELECT split_part(f.name, '.', 1)::bigint) n(id)
    WHERE NOT EXISTS (SELECT FROM payonce.generation_task t WHERE t.id = n.id)
        AND NOT EXISTS (SELECT FROM payonce.restored_task r WHERE r.lost_id = n.id))
SELECT m.name FROM missing m
WHERE NOT EXISTS (SELECT FROM payonce.purge_log l, unnest(l.tasks) p(id) WHERE p.id = m.id)
ORDER BY m.id, m.name
