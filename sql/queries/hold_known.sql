-- Whether the name $2 stands for anything, and the kinds of work.  $1 lists the configuration's kinds.
SELECT bool_or(kind = ANY (payonce.kinds_named($2)))
	   OR EXISTS (SELECT FROM payonce.batch_folder WHERE label = $2) AS is_known,
       string_agg(kind, ', ' ORDER BY kind) FILTER (WHERE is_work) AS kinds
  FROM payonce.known_kinds($1)
