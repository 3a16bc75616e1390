-- The model of a batch of kind $1, and whether its quote assumes the length of an answer.
-- $2 is the chosen model or NULL, and $4 the job or ''.  $3 is the first row, which stands
-- for all.
SELECT k.provider, m.model, r.input ? k.input_model AS is_in_row,
       (SELECT to_char(j.created_at AT TIME ZONE 'UTC', 'YYYY-MM-DD')
	  FROM payonce.job j WHERE j.id = nullif($4, '')::bigint) AS began,
       q.based_on = payonce.based_on_list() AND (b.basis->'rate_out')::numeric > 0
       AND coalesce(payonce.output_tokens(r.input) > 1000, true) AS assumes_length
  FROM payonce.kind k,
       json_to_record(('{' || $3)::json) r(input jsonb),
       LATERAL (SELECT coalesce($2, r.input->>k.input_model, k.model)) m(model),
       payonce.quote_basis(k.kind, m.model, nullif($4, '')::bigint) b(basis),
       payonce.quote(k.kind, r.input, m.model, b.basis) q
 WHERE k.kind = $1
