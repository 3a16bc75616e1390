-- shown.sql - the facts about tasks and budgets that several of the programs' reports show.
--
-- The planner inlines these functions.  It does not inline a scalar function that has a subquery,
-- so those return a table, and are called in FROM.

-- A sort key: what needs attention is first, and what has succeeded is last.
CREATE OR REPLACE FUNCTION payonce.status_rank(p_status payonce.task_status) RETURNS int
LANGUAGE sql STABLE AS $$
	SELECT array_position('{FAILED,OUTCOME_UNKNOWN,CANCELED,RUNNING,SUBMITTED,PENDING,WAITING,SUCCEEDED}',
	    p_status::text)
$$;

-- A page of a job, with one row more.  p_filter is a status, 'unusable' or NULL.  The task of a
-- pair that is not counted needs no attention, and fits no filter.
CREATE OR REPLACE FUNCTION payonce.job_page(p_job bigint, p_page bigint, p_filter text)
RETURNS TABLE (task_id bigint, name text, line int, rank int)
LANGUAGE sql STABLE AS $$
	SELECT t.task_id, t.name, t.line,
	    CASE WHEN t.fault IS NOT NULL THEN 2
		WHEN t.is_counted THEN payonce.status_rank(t.status)
		ELSE payonce.status_rank('SUCCEEDED') END AS rank
	  FROM payonce.job_task t
	 WHERE t.job_id = p_job
	   AND (p_filter IS NULL OR p_filter = CASE WHEN t.fault IS NOT NULL THEN 'unusable'
		WHEN t.is_counted THEN t.status::text END)
	 ORDER BY rank, t.line, t.task_id
	 LIMIT 61 OFFSET 60 * (p_page - 1)
$$;

-- A task's detail, or only its last line if a program has written it.
CREATE OR REPLACE FUNCTION payonce.detail_summary(p_provider text, p_detail text) RETURNS text
LANGUAGE sql IMMUTABLE AS $$
	SELECT CASE WHEN p_provider IS NOT NULL THEN p_detail
	    ELSE reverse(substring(reverse(p_detail) FROM E'[^[:space:]][^\r\n]*')) END
$$;

-- The prompt of an input, from the usual places of the providers.  There is no row without one.
CREATE OR REPLACE FUNCTION payonce.prompt_of(p_input jsonb) RETURNS SETOF text
LANGUAGE sql IMMUTABLE AS $$
	SELECT s #>> '{}'
	  FROM unnest('{$.prompt, $.text, $.input, $.promptText, $.positivePrompt,
		$.messages[last].content, $.input[last].content, $.messages[last].**.text,
		$.messages[last].content.content, $.input[last].**.text, $.input[last].output,
		$.input[0], $.contents[last].**.text, $.**.prompt, $.**.text}'::jsonpath[]) p,
	    jsonb_path_query(p_input, p) s
	 WHERE jsonb_typeof(s) = 'string'
	 LIMIT 1
$$;

-- Whether a person has entered the task's request id, and no poll has succeeded.
CREATE OR REPLACE FUNCTION payonce.has_unconfirmed_id(t payonce.generation_task) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$
	SELECT (t.status = 'SUBMITTED' OR t.status = 'OUTCOME_UNKNOWN')
	   AND t.is_id_unconfirmed AND t.result IS NULL
$$;

-- How many of a task's attempts may have cost something, and their sum if all have a price in one
-- currency.
CREATE OR REPLACE FUNCTION payonce.paid_attempts(p_task bigint)
RETURNS TABLE (paid_attempts bigint, attempts_currency text, attempts_cost numeric)
LANGUAGE sql STABLE AS $$
	SELECT count(*), min(c.currency),
	    CASE WHEN every(c.spent + c.at_risk IS NOT NULL) AND count(DISTINCT c.currency) <= 1
		THEN sum(c.spent + c.at_risk) END
	  FROM payonce.attempt_cost c
	 WHERE c.task_id = p_task AND c.spent + c.at_risk IS DISTINCT FROM 0
$$;

-- When the provider said what is shown about the task, in words; or NULL.
CREATE OR REPLACE FUNCTION payonce.reply_time(t payonce.generation_task)
RETURNS TABLE (replied text)
LANGUAGE sql STABLE AS $$
	SELECT coalesce(
	    (SELECT 'last asked ' || to_char(r.updated_at AT TIME ZONE 'UTC', 'YYYY-MM-DD HH24:MI:SS')
	       FROM payonce.recheck r
	      WHERE r.task_id = t.id AND r.token = t.lease_token AND r.finding IS NOT NULL
		AND t.parked_at IS NOT NULL),
	    'as of ' || to_char(t.parked_at AT TIME ZONE 'UTC', 'YYYY-MM-DD HH24:MI:SS'),
	    CASE WHEN t.last_error IS NOT NULL
		THEN 'since ' || to_char(t.last_error_at AT TIME ZONE 'UTC', 'YYYY-MM-DD HH24:MI:SS')
		END) || ' UTC'
$$;

-- What the command's advice needs to know of a task.  has_command: it is of a batch or a run.
-- may_arrive: a receipt or a callback may still bring its response.  batch_command is the recorded
-- command of a batch that still has the task.
CREATE OR REPLACE FUNCTION payonce.advice_facts(t payonce.generation_task)
RETURNS TABLE (has_command boolean, may_arrive boolean, allows_lookup boolean, candidates json,
    batch_command text, run_name text)
LANGUAGE sql STABLE AS $$
	SELECT EXISTS (SELECT FROM payonce.job j
		WHERE j.dedupe_key ~ '^(batch|payonce-run) ' AND j.id = coalesce(t.job_id,
		    (SELECT b.job_id FROM payonce.vendor_batch b WHERE b.carrier = t.id))),
	    payonce.silent_sender(t.id, t.attempt) IS NOT NULL OR EXISTS (
		SELECT FROM payonce.callback c WHERE c.task_id = t.id AND c.attempt = t.attempt),
	    payonce.allows_lookup(t),
	    to_json(payonce.candidates(t.id)),
	    (SELECT j.command FROM payonce.job j WHERE j.id = coalesce(
		(SELECT o.job_id FROM payonce.job_task o WHERE o.task_id = t.id),
		(SELECT b.job_id FROM payonce.vendor_batch b WHERE b.carrier = t.id))),
	    (SELECT r.name FROM payonce.run r WHERE r.job_id = t.job_id)
$$;

-- Some of the tasks that wait for a budget.  There may be too many to read them all.
CREATE OR REPLACE VIEW payonce.deferred_sample AS
SELECT wait_budget, customer, reason
  FROM payonce.generation_task
 WHERE coalesce(reason, '') = ANY ('{budget,reserved}') AND finished_at IS NULL
 LIMIT 100;

-- A budget is spent although a little is left, as long as a task that did not fit waits for it.
-- If the sample of deferred tasks is full, the budget's alert alone decides.
CREATE OR REPLACE FUNCTION payonce.budget_level(b payonce.budget_status)
RETURNS TABLE (is_spent boolean, is_near boolean)
LANGUAGE sql STABLE AS $$
	SELECT b.hard IS NOT NULL AND (b."left" <= 0 OR (b.alert = '100 %'
		AND ((b.name, coalesce(b.customer, '')) IN (
			SELECT w.wait_budget, unnest(ARRAY['', w.customer])
			  FROM payonce.deferred_sample w WHERE w.reason = 'budget')
		    OR (SELECT count(*) = 100 FROM payonce.deferred_sample))) IS TRUE),
	    b.spent + b.reserved >= least(0.8 * b.hard, b.soft)
$$;

-- A time, or an age such as 2h or 30min, as the command's options take them.
CREATE OR REPLACE FUNCTION payonce.time_of(p_text text) RETURNS timestamptz
LANGUAGE sql STABLE AS $$
	SELECT CASE WHEN p_text ~ '^[0-9]+ ?[a-z]+$' THEN now() - p_text::interval
	    ELSE p_text::timestamptz END
$$;
