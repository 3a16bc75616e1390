-- The tasks $1, whose results a take-back withholds, with what each has cost or reserved.
SELECT t.id, t.step, t.kind, coalesce(t.cost_actual, t.cost_estimated) AS cost, t.currency
  FROM payonce.generation_task t
 WHERE t.id = ANY (string_to_array($1, ' ')::bigint[])
 ORDER BY t.id
