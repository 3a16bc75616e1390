-- Holds every kind of work, by the actor $2 with the note $3.  $1 lists the configuration's kinds.
SELECT string_agg(kind, ', ' ORDER BY kind) AS kinds
  FROM payonce.known_kinds($1), payonce.hold(kind, $2, $3)
 WHERE is_work
