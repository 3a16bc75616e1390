-- What the attempts $2 of the tasks $1 count as, whether that can be corrected, and who has changed
-- them since the times $3.
SELECT s.id, s.attempt, c.cost, c.currency, c.task_id IS NOT NULL AS is_correctable,
       payonce.form_word(s.id, s.attempt), (payonce.change_since(s.id, s.attempt, s.seen)).change
  FROM unnest($1::bigint[], $2::int[], $3::bigint[]) WITH ORDINALITY s(id, attempt, seen, n)
  LEFT JOIN LATERAL (SELECT * FROM payonce.correctable_cost o
	WHERE o.task_id = s.id AND o.attempt = s.attempt OFFSET 0) c ON true
 ORDER BY s.n
