-- A page of a text batch, with a cell for each field.
SELECT t.id, t.attempt, p.name, t.status, t.reason, t.cost_actual, t.cost_estimated,
       t.currency, a.fault, payonce.form_word(t.id, t.attempt),
       t.finished_at IS NULL OR payonce.can_retry(t.id) AS is_selectable,
       left(coalesce(a.detail, t.detail, t.reason), 300) AS why,
       -- The beginning of a long prompt is the same in every row.
       (SELECT CASE WHEN length(s) > 300 THEN left(s, 60) || ' … ' || right(s, 240)
		    ELSE s END
	  FROM payonce.prompt_of(t.input - 'systemInstruction' - 'system') o(s)) AS prompt,
       coalesce((SELECT json_agg(left(a.value->>k, 1000))
		   FROM json_object_keys(j.answer_schema->'properties') k),
	   json_build_array(left(coalesce(a.value #>> '{}',
	       left(a.embedding::text, 60) || '…'), 1000))) AS cells
  FROM payonce.job_page($1, $2, $3) p
  JOIN payonce.generation_task t ON t.id = p.task_id
  JOIN payonce.job j ON j.id = $1
  LEFT JOIN payonce.provider_chat c ON c.provider = t.provider
  LEFT JOIN LATERAL payonce.judge_answer(c.rules, t.result,
	j.has_prompt AND t.status = 'SUCCEEDED', j.answer_schema::jsonb) a
    ON t.status = 'SUCCEEDED'
 ORDER BY p.rank, p.line, p.task_id
