-- What the amount $2 for each of the tasks $1 books in all, in the currency $3 or else in theirs.
-- A task is listed once for each of its attempts that gets the amount.
-- It is unusual for a task if it is over ten times the estimate.  Under a limit, cost_estimated
-- is a reservation, and a carrier has the estimate of its rows.
SELECT coalesce($3, t.currency, 'USD') AS currency, count(DISTINCT t.id) AS tasks,
       count(*) * $2::numeric AS total,
       count(*) FILTER (WHERE $2 > 10 * e.estimate) AS unusual,
       min(e.estimate) AS estimate, min(t.currency) AS estimate_currency
  FROM unnest($1::bigint[]) i(id) JOIN payonce.generation_task t USING (id),
       LATERAL (SELECT coalesce(
	   (SELECT b.amount FROM payonce.vendor_batch_status b WHERE b.carrier = t.id),
	   t.cost_expected, t.cost_estimated,
	   -- A requeue has cleared the estimate until the next mark.
	   (SELECT min(p.cost_estimated) FROM payonce.past_attempt p WHERE p.task_id = t.id))) e(estimate)
 GROUP BY 1
 ORDER BY 1
