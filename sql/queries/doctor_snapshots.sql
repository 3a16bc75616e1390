-- What keeps vacuum from removing this database's dead rows: transactions older
-- than $1 seconds, also prepared ones, and inactive replication slots.
SELECT 'pid ' || pid || ', ' || coalesce(usename, '?') || ', ' ||
    coalesce(nullif(application_name, ''), 'no name') || ', ' ||
    coalesce(state, '?') AS who,
    'SELECT pg_terminate_backend(' || pid || ')' AS remedy,
    extract(epoch FROM now() - xact_start)::bigint AS age_s
FROM pg_stat_activity
WHERE datname = current_database() AND backend_type = 'client backend'
    AND pid <> pg_backend_pid()
    AND xact_start < now() - $1::bigint * interval '1 second'
    AND (
        backend_xmin IS NOT NULL OR backend_xid IS NOT NULL
        OR state LIKE 'idle in transaction%')
UNION ALL
SELECT 'prepared transaction ' || quote_literal(gid) || ', ' || owner,
    'ROLLBACK PREPARED ' || quote_literal(gid),
    extract(epoch FROM now() - prepared)::bigint
FROM pg_prepared_xacts
WHERE database = current_database()
    AND prepared < now() - $1::bigint * interval '1 second'
UNION ALL
SELECT 'replication slot ' || slot_name || ', nobody reads it',
    'SELECT pg_drop_replication_slot(' || quote_literal(slot_name) || ')',
    NULL
FROM pg_replication_slots
WHERE NOT active AND xmin IS NOT NULL
ORDER BY 3 DESC
