-- What the attempts $2 of the tasks $1 count as, and whether that can be corrected.
SELECT s.id, s.attempt, c.cost, c.currency, c.task_id IS NOT NULL AS is_correctable
  FROM unnest($1::bigint[], $2::int[]) WITH ORDINALITY s(id, attempt, n)
  LEFT JOIN LATERAL (SELECT * FROM payonce.correctable_cost o
	WHERE o.task_id = s.id AND o.attempt = s.attempt OFFSET 0) c ON true
 ORDER BY s.n
