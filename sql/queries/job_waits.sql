-- What the rows of job $1 wait for: a count, a noun and a sentence.  Only the
-- gravest cause is returned.  The rows of a stopped job wait only for its command.
WITH t AS (
	SELECT *
	  FROM payonce.generation_task
	 WHERE job_id = $1
	   AND (status = 'PENDING' OR CASE WHEN status = 'OUTCOME_UNKNOWN'
		THEN payonce.awaits_resend(id) END)),
k AS (SELECT kind, count(*) AS n FROM t
       WHERE $1 NOT IN (TABLE payonce.stopped_job) GROUP BY kind)
SELECT *, bool_or(rank = 0) OVER () AS is_held,
       rank = 4 OR (rank <= 1 AND EXISTS (SELECT FROM k JOIN payonce.kind_hold h
	USING (kind) WHERE h.reason = 'budget')) AS awaits_budget
  FROM (SELECT CASE WHEN h.until_at IS NULL
		    AND (h.reason <> 'breaker' OR payonce.needs_release(h))
		    THEN 0 ELSE 1 END AS rank, n,
	       CASE h.reason WHEN 'budget' THEN 'the budget'
		    ELSE 'a hold to end' END AS what,
	       'kind ' || kind || ' is held: ' || coalesce(h.detail, h.reason) AS why
	  FROM k
	  JOIN payonce.kind_hold h USING (kind)
	UNION ALL
	SELECT 2, n, 'a host', 'kind ' || kind || ' has no running host'
	  FROM k
	 WHERE NOT EXISTS (SELECT FROM payonce.alive_hosts() WHERE kinds ? k.kind)
	UNION ALL
	SELECT 3, count(*), 'the failover barrier',
	       'the database has failed over, and hosts are applying their '
	       'receipts; see payonce status'
	  FROM payonce.barrier b
	  JOIN payonce.generation_task g ON g.job_id = $1
	   AND g.status = 'PENDING' AND payonce.is_barred(g, b.max_task_id)
	UNION ALL
	SELECT 3, count(*), 'the order to be repeated',
	       'a restore has lost the latest steps of this job; repeat its order under the same '
	       'key, which buys only what is missing, or cancel it'
	  FROM t
	 WHERE status = 'PENDING' AND payonce.has_lost_steps($1)
	UNION ALL
	SELECT 4, count(*), CASE WHEN bool_and(wait_cause = 'trial')
		    THEN 'the model''s first bill' ELSE 'the budget' END,
	       CASE WHEN bool_and(wait_cause = 'trial') THEN 'one at a time, since the cost is '
		    'a guess; ' || CASE WHEN EXISTS (SELECT FROM payonce.job
			WHERE id = $1 AND command IS NOT NULL) THEN '--estimate USD'
			ELSE 'an estimate for the kind' END || ' lets more run'
		    WHEN bool_and(wait_cause = 'held') THEN 'budget ' || min(wait_budget)
			|| ' is reserved for stopped work or vendor batches'
		    ELSE 'kind ' || kind || ' is over budget: ' || min(detail) END
	  FROM t
	 WHERE reason IN ('budget', 'reserved') AND NOT due
	 GROUP BY kind
	UNION ALL
	SELECT 5, n,
	       CASE WHEN bool_or(p.reason = 'throttled') THEN 'the rate limit'
		    ELSE 'a pause to end' END,
	       'kind ' || kind || ' is paused: ' || min(coalesce(p.detail, p.reason))
	  FROM k
	  JOIN payonce.kind_pause p USING (kind)
	 WHERE p.until_at > now()
	 GROUP BY kind, n
	UNION ALL
	SELECT 6, count(*), 'a look-up',
	       'requests are being looked up at the provider, after: '
		|| min(coalesce(e.detail, e.reason))
	  FROM payonce.generation_task g,
	       LATERAL (
		SELECT *
		  FROM payonce.task_event
		 WHERE task_id = g.id AND attempt = g.attempt
		   AND reason ~ '^(http_|no_answer|broken_answer|stream_incomplete|accepted_without_id|timeout|not_found|recovered)'
		 ORDER BY id
		 LIMIT 1) e
	 WHERE g.job_id = $1 AND g.status = 'RUNNING'
	   AND g.submit_started_at IS NOT NULL AND g.result IS NULL
	UNION ALL
	SELECT 6, count(*), 'a recheck',
	       'the provider is asked again about what is parked, which is free'
		|| coalesce('; ' || min(last_error), '')
	  FROM payonce.generation_task
	 WHERE status = 'OUTCOME_UNKNOWN' AND job_id = $1 AND payonce.is_rechecking(id)
	UNION ALL
	SELECT 7, count(*), 'another attempt',
	       'the last attempt got: ' || min(coalesce(detail, reason))
	  FROM t
	 WHERE status <> 'PENDING' OR (NOT due AND reason LIKE ANY ('{http%,input_unreadable}'))
	UNION ALL
	SELECT CASE WHEN bool_or(h.until_at IS NULL AND h.reason <> 'breaker')
		    THEN 0 ELSE 8 END, sum(cardinality(b.tasks)),
	       count(*) || ' vendor batch' || CASE count(*) WHEN 1 THEN '' ELSE 'es' END,
	       coalesce(min('kind ' || h.kind || ' is held: ' || coalesce(h.detail, h.reason)),
		(array_agg('vendor batch #' || c.id || ': ' || coalesce(c.progress_note,
		CASE WHEN c.status = 'SUBMITTED' THEN 'accepted'
		     WHEN c.submit_started_at IS NOT NULL THEN 'being sent, or looked up'
		     ELSE coalesce(c.detail, 'being sent') END) ORDER BY c.id))[1])
	  FROM payonce.vendor_batch b
	  JOIN payonce.generation_task c ON c.id = b.carrier
	  LEFT JOIN payonce.kind_hold h ON h.kind = c.kind AND c.status = 'PENDING'
	 WHERE b.job_id = $1 AND b.is_open AND c.status IN ('PENDING', 'RUNNING', 'SUBMITTED')) w
 WHERE n > 0
 ORDER BY rank
 LIMIT 1
