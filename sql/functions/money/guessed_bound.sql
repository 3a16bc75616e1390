-- guessed_bound.sql - what a hard limit does with a bound that payonce has only
-- guessed.
--
-- A guess can be many times too low, so the bills correct it.  Until the model has a
-- bill, such a request is a "trial", and each limit admits one trial at a time.  After
-- that, each such request counts with at least the dearest bill.  A trial reserves only
-- its guess, so other work continues beside it and after it has parked.  request_cost()
-- applies these rules, unless the kind or a budget has an estimate.  A request for which the
-- provider file and the price list can yield no bill is never a trial.
--
-- An "unlisted" model has no price, but its vendor states bills.  Until the first one it counts
-- like the dearest listed model, and from then on by its bills, but with at least a twentieth of
-- that guess.  Bills of 0 teach nothing, since a preview that was free may stop being so.
--
-- A customer's limit admits such a request by that customer's bills alone, so that one
-- customer's dear request shuts no other out.  In flight it still counts by everyone's.
--
-- A "measured" guess follows the size of the request's text or file.  The dearest bill may
-- have been for a far larger one, so it is admitted by its own amount.
--
-- The dearest bill may also have been for a small request.  So a guess counts twenty times
-- while it is in flight.  This "margin" only delays other requests, and is never booked.

-- NULL if no task of this model has succeeded with a bill.  The bill of a failure
-- says little, since a vendor may charge one unit for it.  0 if the only amounts lack a
-- fee (missing_fee.sql).
CREATE OR REPLACE FUNCTION payonce.dearest_bill(p_provider text, p_model text,
    p_currency text) RETURNS numeric
LANGUAGE plpgsql STABLE
    SET enable_seqscan = off
AS $$
BEGIN
	RETURN coalesce((SELECT d.dearest FROM payonce.spend_day d
	    WHERE d.provider = p_provider AND d.dearest IS NOT NULL
	      AND hashtext(coalesce(d.model, '')) = hashtext(coalesce(p_model, ''))
	      AND d.model IS NOT DISTINCT FROM p_model
	      AND coalesce(d.currency, 'USD') = coalesce(p_currency, 'USD')
	    ORDER BY d.dearest DESC LIMIT 1), (SELECT 0 FROM payonce.missing_fee f
	    WHERE f.provider = p_provider AND hashtext(f.model) = hashtext(coalesce(p_model, ''))
	      AND f.model = coalesce(p_model, '') LIMIT 1));
END $$;

-- The dearest bill that the task's customer has had for its model, or NULL.
CREATE OR REPLACE FUNCTION payonce.dearest_own_bill(t payonce.generation_task, p_currency text)
RETURNS numeric LANGUAGE plpgsql STABLE
    SET enable_seqscan = off
AS $$
BEGIN
	-- IS TRUE keeps the planner from the index of everyone's bills.
	RETURN (SELECT max(d.dearest) FROM payonce.spend_day d
	    WHERE d.customer = t.customer AND (d.provider = t.provider
	      AND d.model IS NOT DISTINCT FROM t.model
	      AND coalesce(d.currency, 'USD') = p_currency) IS TRUE);
END $$;

-- What the dearest bill says about a request that was guessed at p_guess.
CREATE OR REPLACE FUNCTION payonce.applicable_bill(p_source text, p_guess numeric,
    p_dearest numeric) RETURNS numeric
LANGUAGE sql IMMUTABLE AS $$
	SELECT CASE WHEN p_source = 'measured guess' AND p_dearest > 20 * p_guess
	    THEN 20 * p_guess ELSE p_dearest END
$$;

-- What a guess that has reserved p_amount counts beyond that.  An open guess has reserved the
-- model's maximum, and the rows of a vendor batch would take a day for each turn.
CREATE OR REPLACE FUNCTION payonce.guess_margin(p_task bigint, p_source text, p_amount numeric)
RETURNS numeric LANGUAGE plpgsql STABLE
    SET enable_seqscan = off
AS $$
BEGIN
	IF p_source = 'open guess' OR payonce.run_estimate(p_task) >= p_amount
	    OR (SELECT payonce.is_batch_row(t) FROM payonce.generation_task t WHERE t.id = p_task)
	THEN
		RETURN 0;
	END IF;
	RETURN 19 * p_amount;
END $$;

-- What the margins add to the need of request r, which has the margin p_own.  p_all and
-- p_largest are those in flight.
CREATE OR REPLACE FUNCTION payonce.counted_margins(r payonce.cost_range, p_own numeric,
    p_all numeric, p_largest numeric) RETURNS numeric
LANGUAGE plpgsql IMMUTABLE AS $$
DECLARE
	-- One request may exceed the limit: this one, or else the largest guess in flight.
	v_if_this	numeric := p_all;
	v_if_largest	numeric := p_all - p_largest + p_own + r.most - r.need;
	-- A guess that joins others leaves this much, so a backlog cannot shut out small requests.
	v_room		numeric := least(p_own, p_largest);
BEGIN
	RETURN least(v_if_this, v_if_largest) + v_room;
END $$;

-- Whether a recent result of this job and model came without a bill, as a transcription
-- in plain text does.  Waiting for a first bill would then never end.
CREATE OR REPLACE FUNCTION payonce.came_unbilled(t payonce.generation_task) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
BEGIN
	RETURN t.job_id IS NOT NULL AND EXISTS (SELECT FROM (
		SELECT g.model, g.cost_actual FROM payonce.generation_task g
		WHERE g.job_id = t.job_id AND g.kind = t.kind AND g.status = 'SUCCEEDED'
		ORDER BY g.id DESC LIMIT 100) r
	    WHERE r.model IS NOT DISTINCT FROM t.model AND r.cost_actual IS NULL);
END $$;

-- Whether a trial may start under this limit.  If not, it is made to wait, together
-- with the queued tasks of its model.  p_trials are in flight.
CREATE OR REPLACE FUNCTION payonce.admits_trial(t payonce.generation_task,
    b payonce.budget, p_trials int) RETURNS boolean
LANGUAGE plpgsql AS $$
BEGIN
	IF p_trials > 0 THEN
		PERFORM payonce.await_reserved(t, b, 'trial', true, EXISTS (
		    SELECT FROM payonce.budget_holders(b, t.customer, t.job_id) h
		     WHERE h.has_trial));
	END IF;
	RETURN p_trials = 0;
END $$;
