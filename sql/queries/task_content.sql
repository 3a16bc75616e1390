-- What task $1 asked and got, in full.  The prompt is that of the last message.
SELECT (SELECT * FROM payonce.prompt_of(t.input)) AS prompt, a.text AS answer,
       (SELECT json_agg(json_build_object('name', name,
		   'arguments', a.arguments->(i::int - 1)))
	  FROM jsonb_array_elements_text(a.tools) WITH ORDINALITY c(name, i)) AS tool_calls,
       a.stop AS stop_reason,
       coalesce(payonce.response_id(t.result), t.remote_request_id) AS response_id,
       (SELECT count(*) FROM payonce.run_call c
	 WHERE c.job_id = t.job_id
	   AND c.print = payonce.run_print_of(t.dedupe_key) COLLATE "C"
	   AND c.n = payonce.run_n_of(t.dedupe_key)
	   AND NOT c.is_buyer AND (c.is_received OR c.token IS NOT NULL)
	   AND NOT (t.attempt > 1 AND payonce.run_bought_again(c, t.id))) AS replays,
       t.purged_at IS NOT NULL AS is_purged, t.input
  FROM payonce.generation_task t, payonce.answer(t.id) a
 WHERE t.id = $1
