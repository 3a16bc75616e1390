-- A page of a job, with the first file of each task.  The first step of a
-- pair is always stored as optional, so its fallback f says whether the user has made it so.
SELECT t.id, t.attempt, j.name, t.status, t.reason, t.cost_actual, t.cost_estimated,
       t.currency, @SHORTENED(coalesce(w.why, t.reason))@ AS why,
       @SHORTENED(o.prompt)@ AS prompt,
       t.result #>> '{artifacts,0,path}' AS path,
       t.result #>> '{artifacts,0,type}' AS type,
       CASE jsonb_typeof(t.result->'artifacts') WHEN 'array'
	   THEN jsonb_array_length(t.result->'artifacts') END AS files,
       concat_ws(', ', CASE WHEN f.is_optional OR f.step IS NULL AND t.is_optional THEN 'optional' END,
	   CASE WHEN b.fell_back_to IS NULL THEN 'has the fallback ' || f.step END,
	   'fallback for ' || t.fallback_for) AS role,
       b.fell_back_to, f.step AS fallback, f.status AS fallback_status, v.*,
       t.step IS NOT NULL AS is_step, t.purged_at IS NOT NULL AS is_purged,
       t.result #>> '{artifacts,0,error}' AS file_error,
       t.finished_at IS NULL OR payonce.can_retry(t.id) AS is_selectable,
       payonce.form_word(t.id, t.attempt)
  FROM payonce.job_page($1, $2, $3) j
  JOIN payonce.generation_task t ON t.id = j.task_id
  LEFT JOIN LATERAL (
	SELECT * FROM payonce.fallback_of(t) WHERE t.is_optional OFFSET 0) f ON true
  CROSS JOIN LATERAL (SELECT payonce.fell_back_to(t) OFFSET 0) b
  CROSS JOIN payonce.vendor_of(t) v
  LEFT JOIN payonce.prompt_of(t.input) o(prompt) ON true,
       LATERAL (SELECT payonce.detail_summary(t.provider, t.detail)) w(why)
 ORDER BY j.rank, j.line, j.task_id
