-- One element of the list that write() takes.  A comment names the operations
-- that read the members below it.
CREATE TYPE payonce.change AS (
	-- All: the operation, the task and its lease token.
	op text, id bigint, token bigint,
	-- Any: the bill, an estimate that replaces the reservation, the HTTP request id.
	-- In a mark, cost is the kind's estimate, or the provider's price if is_quoted.
	cost numeric, estimate numeric, currency text, trace_id text,
	-- Any: paid work that the estimate leaves out.
	missing_fee text,
	-- Any: for last_error, and for a recheck.
	request text, error text, key_digest text, finding text,
	-- release, reject, fail, park, expire; progress has only a detail.
	reason text, detail text,
	-- mark: how long the send, a re-send and a look-up may take; a callback's secret.
	send_s int, idem_ttl_s int, lookup_s int, callback text,
	-- mark: for reserve().  If is_listed, the bound is the price list's formula.
	is_quoted boolean, is_listed boolean, bound numeric, most numeric, guess numeric,
	bound_in text, caveat text, is_never_billed boolean,
	-- mark of a vendor batch.
	is_carrier boolean, rows text,
	-- record.  An echo says that the request id was found by the task's input.
	request_id text, poll_url text, result_url text, cancel_url text, deadline_s int,
	echo json,
	-- result, done; reject and fail have the provider's response here.
	result text, fetch_ms bigint,
	-- progress
	permille int, code text,
	-- release
	delay_ms bigint, is_unsent boolean, is_counted boolean, max_requeues int);

-- What an operation did: a row for task_event, unless it is silent.
CREATE TYPE payonce.transition AS (id bigint, attempt int,
    from_status payonce.task_status, to_status payonce.task_status,
    reason text, detail text, is_silent boolean);

-- The columns that most operations take from the worker's report.
CREATE TYPE payonce.reported_columns AS (cost_actual numeric, cost_estimated numeric,
    currency text, trace_id text);

-- These internal functions now take parsed changes.
DROP FUNCTION IF EXISTS payonce.note_errors(json), payonce.judge_found(json),
    payonce.park_for_resend(json), payonce.cancel_abandoned(text, json),
    payonce.reserve(text, json), payonce.write_rechecks(text, json),
    payonce.write_recheck(text, payonce.generation_task, json),
    payonce.end_parking(text, bigint, json), payonce.note_finding(json, text, json),
    payonce.mark_carrier(text, payonce.vendor_batch, jsonb),
    payonce.end_carrier(text, payonce.vendor_batch, payonce.generation_task, json);
