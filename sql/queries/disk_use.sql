-- A line for the tables, and one for each live host's state_dir.
SELECT 'the tables take ' || pg_size_pretty((@TABLE_BYTES@)) AS text
UNION ALL
(SELECT owner || ' has ' || pg_size_pretty(state_bytes) || ' in state_dir'
        || coalesce(', and ' || pg_size_pretty(free_bytes) || ' free', '')
   FROM payonce.alive_hosts()
  WHERE state_bytes IS NOT NULL
  ORDER BY owner)
