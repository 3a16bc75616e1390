-- The models that job $1 has used with kind $2, the one that worked last first.
--   finished    the rows for which it has made a result
--   listed      those that had this result at the last start
--   failed      the rows whose current task has failed with it
--   paid        its tasks that have a result or may get one
--   is_refused  the provider has refused it, and no request sent after that has succeeded.
--               A model or voice that the rows name themselves does not count: --model cannot
--               replace it.
WITH used AS (
	SELECT t.model, min(t.provider) AS provider,
	       count(DISTINCT coalesce(b.row_id, t.id)) FILTER (WHERE t.status = 'SUCCEEDED') AS finished,
	       count(b.line) FILTER (WHERE t.status = 'SUCCEEDED') AS listed,
	       count(b.line) FILTER (WHERE t.status = 'FAILED' AND t.retried_as IS NULL) AS failed,
	       count(t.submit_started_at) FILTER (WHERE t.status <> 'FAILED') AS paid,
	       max(t.submit_started_at) FILTER (WHERE t.status = 'SUCCEEDED') AS worked_at,
	       max(t.finished_at) FILTER (WHERE CASE t.status WHEN 'FAILED'
		   THEN payonce.task_cause(t) = 'model' END) AS refused_at,
	       bool_or(t.input ? k.input_model OR t.input ? 'voice' AND t.detail ~* 'voice')
		   FILTER (WHERE t.status = 'FAILED') AS is_in_row
	  FROM payonce.generation_task t
	  JOIN payonce.kind k ON k.kind = t.kind
	  LEFT JOIN payonce.batch_task b ON b.task_id = t.id
	 WHERE t.job_id = $1 AND t.kind = $2 AND t.provider IS NOT NULL AND t.model IS NOT NULL
	 GROUP BY t.model)
SELECT u.model, u.provider, u.finished, u.listed, u.failed, u.paid,
       u.refused_at > coalesce(u.worked_at, '-infinity') AND u.is_in_row IS NOT TRUE AS is_refused
  FROM used u
 ORDER BY u.worked_at DESC NULLS LAST
