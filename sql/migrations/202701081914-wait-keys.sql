-- Tasks that wait for reservations are found by a key instead of their detail.
ALTER TABLE payonce.generation_task ADD COLUMN wait_key text;

DROP INDEX payonce.task_reserved;
CREATE INDEX task_reserved ON payonce.generation_task (hashtext(wait_key), kind, priority, id)
    WHERE reason = 'reserved' AND NOT due AND finished_at IS NULL;

DROP FUNCTION IF EXISTS payonce.await_reserved(payonce.generation_task, payonce.budget, text,
    boolean, boolean);
DROP FUNCTION IF EXISTS payonce.resume_waiting(text, bigint);
DROP FUNCTION IF EXISTS payonce.reserved_detail(payonce.budget, text);
DROP FUNCTION IF EXISTS payonce.margin_detail(payonce.budget, text);
DROP FUNCTION IF EXISTS payonce.trial_detail(payonce.budget, text);

UPDATE payonce.generation_task t SET wait_key = (
	SELECT ROW(w.what, b.name, c.customer)::text
	  FROM payonce.budget b,
	       LATERAL (SELECT CASE WHEN b.customer IS NOT NULL THEN t.customer END) c(customer),
	       (VALUES ('reservations', 'what is left is reserved for requests in flight'),
		('margins', 'what is left is reserved for requests in flight, '
		    'where a guessed cost counts twenty times'),
		('trial', 'the cost is only a guess, so one request runs at a time '
		    'until the model has a bill')) w(what, detail)
	 WHERE t.detail = concat('budget ', b.name, ' of ' || c.customer, ': ', w.detail) LIMIT 1)
 WHERE t.reason = 'reserved' AND NOT t.due AND t.finished_at IS NULL;
