-- One element of the list that apply_receipts() and replay_receipts() take.
CREATE TYPE payonce.receipt AS (
	-- The task by its number and its creation time, the attempt, and the token of its lease.
	id bigint, created_us bigint, attempt int, token bigint,
	-- The outcome of common/receipt/receipt.h.  "sent" is a request that may have left and has no
	-- usable response, and "sending" one whose worker is still alive.
	class text,
	-- The host's time of the request in Unix seconds, and the task's order_json().
	sent_s bigint, order_json text,
	-- The response, and for how long an accepted request is polled.
	request_id text, poll_url text, result_url text, cancel_url text, result text,
	cost numeric, currency text, reason text, detail text, deadline_s int,
	-- Only SQL sets these: the task that has taken this one's place, and whether a carrier's
	-- receipt has listed it.
	restored_as bigint, is_batch_row boolean);

-- These internal functions are gone, or take other arguments.
DROP FUNCTION IF EXISTS payonce.apply_receipts, payonce.replay_receipts, payonce.recollect,
    payonce.restore_providers, payonce.restore_orders, payonce.restore_attempts,
    payonce.restore_rows, payonce.detach_rows, payonce.resolve_keep_attempt,
    payonce.resolve_requeue, payonce.resolve_adopt, payonce.resolve_end, payonce.resolve_propagate,
    payonce.resolve_lock, payonce.withhold_result, payonce.write_release;
