-- Whether anything frees space.  $1 and $2 are the ages of content and tasks in
-- this configuration, which the hosts may not have loaded yet, and $3 that of local.
SELECT (SELECT string_agg(a.what || ' for ' || CASE WHEN a.s % 86400 = 0
                   THEN a.s / 86400 || 'd' ELSE a.s || 's' END, ', ' ORDER BY a.what)
          FROM (VALUES ('content', r.content), ('tasks', r.tasks),
                       ('local copies of stored files', nullif($3::int, 0))) a(what, s)) AS ages,
       (SELECT to_char(max(at), 'YYYY-MM-DD') FROM payonce.purge_log
         WHERE at > now() - interval '31 days') AS purged,
       EXISTS (SELECT FROM payonce.generation_task
                WHERE finished_at IS NOT NULL AND purged_at IS NULL) AS has_content,
       (SELECT count(*) FROM payonce.purge_object WHERE is_due AND other_stores = '{}') AS objects,
       (SELECT count(*) FROM payonce.purge_object WHERE is_due AND other_stores <> '{}') AS elsewhere
  FROM (SELECT least(nullif($1::int, 0), min(retain_content_s)) AS content,
               least(nullif($2::int, 0), min(retain_tasks_s)) AS tasks
          FROM payonce.alive_hosts()) r
