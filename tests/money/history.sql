-- history.sql - gives a service the past of an application with many customers.
--
-- Each day has p_tasks paid tasks, two kinds of which each customer buys in turn.  One in
-- 200 was bought again after a lost response, and each customer has had an alert in each
-- month.  p_runs of each day's tasks belong to runs with a limit of their own.  With p_end = 'month'
-- the history ends on the first day of this month instead of today.
CREATE PROCEDURE public.add_history(p_days int, p_customers int, p_tasks int, p_runs int,
    p_end text)
LANGUAGE plpgsql SET session_replication_role = replica SET timezone = UTC AS $$
DECLARE
	v_last	timestamptz := payonce.period_start(p_end) + localtime;
BEGIN
	INSERT INTO payonce.job (id, dedupe_key, created_at) OVERRIDING SYSTEM VALUE
	SELECT 1000000 + d * p_runs + r, format('payonce-run ann past-%s-%s', d, r),
	    v_last - d * interval '1 day'
	  FROM generate_series(p_days - 1, 0, -1) d, generate_series(0, p_runs - 1) r;
	INSERT INTO payonce.run_attempt (job_id, attempt, began_at)
	SELECT r.job_id, r.name, r.created_at FROM payonce.run r;
	INSERT INTO payonce.budget (name, hard, currency, per, job_id, by_host)
	SELECT format('run %s (job %s)', r.name, r.job_id), 5, 'USD', 'ever', r.job_id, 'payonce run'
	  FROM payonce.run r;

	INSERT INTO payonce.generation_task (kind, provider, model, customer, job_id, status, input,
	    result, cost_actual, currency, remote_request_id, created_at, updated_at,
	    submit_started_at, finished_at)
	SELECT k.kinds[i], k.providers[i], k.models[i], 'customer' || n % p_customers,
	    CASE WHEN n % p_tasks < p_runs THEN 1000000 + d * p_runs + n % p_tasks END,
	    'SUCCEEDED', '{}', '{}', 0.04, 'USD', 'request' || n, at, at, at, at
	  FROM (VALUES ('{image,picture}'::text[], '{openai_image,replicate}'::text[],
		'{gpt-image-1,black-forest-labs/flux-schnell}'::text[])) k(kinds, providers, models),
	       generate_series(0, p_days * p_tasks - 1) n,
	       LATERAL (SELECT p_days - 1 - n / p_tasks, 1 + n / p_customers % 2) x(d, i),
	       LATERAL (SELECT v_last - d * interval '1 day') y(at);
	INSERT INTO payonce.past_attempt (task_id, attempt, status, provider, model,
	    submit_started_at, superseded_at, cost_estimated, currency, action, superseded_by)
	SELECT t.id, 0, 'OUTCOME_UNKNOWN', t.provider, t.model, t.created_at, t.created_at, 0.04,
	    'USD', 'requeue', 'ann'
	  FROM payonce.generation_task t WHERE t.id % 200 = 0;

	INSERT INTO payonce.run_spend
	SELECT t.job_id, 'USD', t.cost_actual FROM payonce.generation_task t WHERE t.job_id IS NOT NULL;
	INSERT INTO payonce.spend_day (day, kind, provider, model, customer, currency, attempts,
	    billed, unpriced, spent, estimated, dearest)
	SELECT t.created_at::date, t.kind, t.provider, t.model, t.customer, 'USD', count(*), count(*),
	    0, sum(t.cost_actual), 0, 0.04
	  FROM payonce.generation_task t GROUP BY 1, 2, 3, 4, 5 ORDER BY 1;
	INSERT INTO payonce.spend_total (kind, provider, currency, status, tasks, unpriced, spent)
	SELECT d.kind, d.provider, 'USD', 'SUCCEEDED', sum(d.attempts), 0, sum(d.spent)
	  FROM payonce.spend_day d GROUP BY 1, 2;

	-- The last customer has not bought anything yet.
	PERFORM payonce.set_customer_limit('customer' || n, 20) FROM generate_series(0, p_customers) n;
	INSERT INTO payonce.alert (budget, customer, since, step, detail)
	SELECT DISTINCT 'month:' || d.customer, d.customer, date_trunc('month', d.day)::date, '80 %', ''
	  FROM payonce.spend_day d WHERE d.day < payonce.period_start('month');
END $$;
