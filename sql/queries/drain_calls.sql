-- What a keeper still collects of the kinds $1.  $2 is the run whose jobs it does not wait
-- for, '' for a batch, or NULL.  A stopped job's unmarked task counts only at first ($3),
-- while a mark may be under way.
WITH served AS (
    SELECT t.status, t.last_error, t.result IS NOT NULL AS has_result,
        -- A look-up has another lease than the request that it looks for.
        t.lease_token = t.mark_token AND t.lease_expires_at > now() AS is_sending,
        $3 OR t.submit_started_at IS NOT NULL OR (t.job_id = ANY (s.jobs)) IS NOT TRUE AS counts,
        ($2 = '' OR t.job_id IN (SELECT job_id FROM payonce.run WHERE name = $2)) IS TRUE AS is_left
    FROM payonce.generation_task t, payonce.stopped_work() s
    WHERE t.status IN ('RUNNING', 'SUBMITTED') AND t.kind = ANY (string_to_array($1, ' '))
        AND NOT payonce.is_stopped(t, s) AND NOT payonce.is_batch_row(t)),
-- A vendor that cannot be reached must not keep the keys on disk.
pending AS (
    SELECT t.job_id, array_agg(t.id) AS ids
    FROM payonce.generation_task t JOIN payonce.run r USING (job_id)
    WHERE t.status = 'PENDING' AND t.kind = ANY (string_to_array($1, ' '))
        AND r.name IS DISTINCT FROM $2 AND NOT payonce.is_unreached(t.reason)
    GROUP BY 1)
SELECT count(*) > 0 OR EXISTS (SELECT FROM pending p, payonce.queued_jobs(p.job_id) q
        WHERE q.id = ANY (p.ids) AND NOT q.is_stopped AND NOT q.is_blocked) AS has_calls,
    bool_or(status = 'RUNNING' AND is_sending) AS has_request,
    bool_and(payonce.refuses_key(last_error) IS TRUE) AS is_refused,
    $2 IS NULL AND payonce.run_awaits_response() AS awaits_response
FROM served
WHERE counts AND (status = 'RUNNING' OR has_result OR NOT is_left)
