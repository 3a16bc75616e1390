-- Those of the tasks $1 that are parked and can be searched for at the provider.
SELECT id, provider, model, own_id, attempt, payonce.call_origin(id) AS origin,
       coalesce(sent_input, input)::text AS input,
       (extract(epoch FROM payonce.sent_at(t)) * 1000000)::bigint AS marked_us
  FROM payonce.generation_task t
 WHERE id = ANY ($1::bigint[])
   AND status = 'OUTCOME_UNKNOWN' AND provider IS NOT NULL
   AND num_nonnulls(remote_request_id, result) = 0 AND input <> '{}'
 ORDER BY provider, model, marked_us
