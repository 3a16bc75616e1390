-- The first 500 of the tasks $1, for a confirmation; the first row names the attempts of all.
-- The amount is the price of a retry if $2, and otherwise that of the current attempt.
WITH listed AS MATERIALIZED (
	SELECT t.id, t.kind, t.job_id, payonce.next_model(t) AS model,
	       $2 OR t.finished_at IS NULL AND t.submit_started_at IS NULL AS needs_quote
	  FROM payonce.generation_task t
	 WHERE t.id IN (SELECT unnest($1::bigint[]) ORDER BY 1 LIMIT 500)),
bases AS MATERIALIZED (
	SELECT kind, model, payonce.quote_basis(kind, model, min(job_id)) AS basis
	  FROM listed WHERE needs_quote GROUP BY kind, model)
SELECT t.id, t.kind, t.status, t.customer, payonce.unwanted(t),
       nullif(concat_ws('/', r.name, t.step), '') AS name,
       nullif(@SHORT_PROMPT_OF(t.input)@, '{}') AS prompt, t.attempt, again.*,
       t.provider IS NULL AND NOT payonce.is_paid_kind(t.kind) AS is_local,
       v.open_rows AS batch_rows, v.amount AS batch_amount,
       CASE WHEN NOT l.needs_quote THEN coalesce(v.amount, t.cost_estimated, t.cost_actual)
	    WHEN payonce.wants_half_price(t) AND r.keeps_half_price IS NOT TRUE THEN q.cost / 2
	    ELSE q.cost END AS cost,
       coalesce(q.currency, t.currency) AS currency,
       cardinality($1) AS total, CASE WHEN l.needs_quote THEN t.fallback_for END AS fallback_for,
       CASE WHEN row_number() OVER (ORDER BY t.id) = 1 THEN (
	   SELECT string_agg(payonce.form_word(a.id, a.attempt), ' ' ORDER BY a.id)
	     FROM payonce.generation_task a WHERE a.id = ANY ($1)) END AS attempts
  FROM listed l
  JOIN payonce.generation_task t USING (id)
  CROSS JOIN payonce.paid_attempts(t.id) again
  LEFT JOIN payonce.batch_task r ON r.task_id = t.id
  LEFT JOIN LATERAL (
	SELECT * FROM payonce.vendor_batch_status v WHERE v.carrier = t.id OFFSET 0) v ON true
  LEFT JOIN LATERAL (
	SELECT q.* FROM bases b, payonce.quote(l.kind, t.input, l.model, b.basis) q
	 WHERE l.needs_quote AND b.kind = l.kind AND b.model IS NOT DISTINCT FROM l.model
	OFFSET 0) q ON true
 ORDER BY t.id
