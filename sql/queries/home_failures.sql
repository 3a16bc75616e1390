-- The orders that have failed in the last hour, what they have cost, and how many steps fell back
-- instead.  It reads each kind's newest 1000 failures by task_found; is_cut: the hour may have more.
WITH failure AS MATERIALIZED (
	SELECT t.*
	  FROM payonce.kind k, LATERAL (
		SELECT n.kind, n.reason, n.cost_actual, n.currency, n.finished_at, n.id, n.start_within_s
		  FROM payonce.generation_task n WHERE n.kind = ANY (ARRAY[k.kind]) AND n.status = 'FAILED'
		 ORDER BY n.kind DESC, n.id DESC LIMIT 1000) t
	 WHERE k.kind NOT LIKE 'webhook-%' AND k.kind <> 'alert' AND NOT payonce.is_carrier(k.provider)
	   AND t.finished_at > now() - interval '1 hour'),
judged AS MATERIALIZED (
	SELECT *, start_within_s IS NOT NULL AND payonce.fallback_in_place(id) IS NOT NULL AS fell_back
	  FROM failure WHERE coalesce(reason, '') NOT IN ('not_tried', 'taken_back'))
SELECT count(*) FILTER (WHERE NOT fell_back) AS failed, count(*) FILTER (WHERE fell_back) AS fell_back,
       min(currency) FILTER (WHERE cost_actual > 0) AS currency,
       CASE WHEN count(DISTINCT currency) FILTER (WHERE cost_actual > 0) = 1
	   THEN sum(cost_actual) END AS billed,
       EXISTS (SELECT FROM failure GROUP BY kind HAVING count(*) = 1000) AS is_cut
  FROM judged
