-- Those of the tasks $1 that are parked and can be searched for at the provider.
SELECT id, provider, model, own_id, attempt, reason, payonce.call_origin(id) AS origin,
       s.known::text AS input,
       (extract(epoch FROM payonce.sent_at(t)) * 1000000)::bigint AS marked_us
  FROM payonce.generation_task t, payonce.search_input(t) s(known)
 WHERE id = ANY ($1::bigint[])
   AND status = 'OUTCOME_UNKNOWN' AND provider IS NOT NULL
   AND num_nonnulls(remote_request_id, result) = 0 AND s.known <> '{}'
 ORDER BY provider, model, marked_us
