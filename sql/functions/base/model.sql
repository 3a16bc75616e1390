-- model.sql - the rule for an input that names its own model.
--
-- Where the provider's request body has the model, the task's model overwrites
-- that member of the input.  So the two must agree before anything is sent.

-- The task's model, given the one that was ordered (or NULL); or why there can be
-- none.
CREATE OR REPLACE FUNCTION payonce.own_model(p_kind text, p_model text,
    p_input jsonb, OUT model text, OUT refusal text)
LANGUAGE plpgsql STABLE AS $$
DECLARE
	k	record;
	v_own	text;
BEGIN
	model := p_model;
	SELECT o.model, o.models, p_input->o.input_model AS own INTO k
	  FROM payonce.kind o
	 WHERE o.kind = p_kind AND p_input->o.input_model NOT IN ('null', '""')
	   AND NOT EXISTS (SELECT FROM payonce.provider_chat c
		WHERE c.provider = o.provider AND c.rules->'sets_model' = 'false');
	IF NOT FOUND THEN
		RETURN;
	END IF;
	v_own := k.own #>> '{}';
	IF jsonb_typeof(k.own) IN ('object', 'array') THEN
		refusal := format('the input''s model must be a name, not %s',
		    left(v_own, 200));
	ELSIF v_own <> p_model THEN
		refusal := format('the input names the model %s, but the order '
		    'names %s', left(v_own, 200), p_model);
	ELSIF p_model IS NULL AND v_own <> k.model AND NOT EXISTS (SELECT
	    FROM unnest(k.models) p WHERE payonce.matches_pattern(v_own, p)) THEN
		refusal := format('the input names the model %s, but the kind %s '
		    'takes only %s', left(v_own, 200), p_kind,
		    array_to_string(k.model || k.models, ', '));
	ELSE
		model := v_own;
	END IF;
END $$;

-- own_model() for an order.  A repeated order is not judged again, so it finds
-- what was bought under its key.
CREATE OR REPLACE FUNCTION payonce.order_model(p_kind text, p_model text,
    p_input jsonb, p_key text) RETURNS text
LANGUAGE plpgsql STABLE
    SET enable_seqscan = off
AS $$
DECLARE
	v	record := payonce.own_model(p_kind, p_model, p_input);
BEGIN
	IF v.refusal IS NULL AND v.model IS NOT DISTINCT FROM p_model THEN
		RETURN p_model;
	ELSIF EXISTS (SELECT FROM payonce.generation_task t
	    WHERE t.dedupe_key = p_key) THEN
		RETURN p_model;
	ELSIF v.refusal IS NOT NULL THEN
		RAISE EXCEPTION 'payonce: %', v.refusal
		    USING ERRCODE = 'invalid_parameter_value',
		    HINT = 'name the same model in both, remove it from the '
			'input, or add it to the kind''s models in payonce.conf';
	END IF;
	RETURN v.model;
END $$;

-- own_model() for a retry.  Batch rows and rows from before 0.12 keep the model that
-- their kind had, unless the input has another.
CREATE OR REPLACE FUNCTION payonce.retry_model(t payonce.generation_task,
    OUT model text, OUT refusal text)
LANGUAGE plpgsql STABLE AS $$
BEGIN
	SELECT * INTO model, refusal
	  FROM payonce.own_model(t.kind, payonce.next_model(t), t.input);
	IF refusal IS NOT NULL AND t.model = (SELECT k.model FROM payonce.kind k
	    WHERE k.kind = t.kind) THEN
		SELECT * INTO model, refusal
		  FROM payonce.own_model(t.kind, NULL, t.input);
	END IF;
END $$;

-- The model of the task's next attempt or retry; NULL stands for that of its kind.
CREATE OR REPLACE FUNCTION payonce.next_model(t payonce.generation_task) RETURNS text
LANGUAGE sql IMMUTABLE AS $$
	SELECT CASE WHEN t.follows_kind THEN NULL ELSE t.model END
$$;

-- fnmatch(3) without flags, by which the gateway routes.
CREATE OR REPLACE FUNCTION payonce.matches_pattern(p_text text, p_pattern text)
RETURNS boolean LANGUAGE plpgsql IMMUTABLE AS $$
BEGIN
	RETURN p_text ~ (SELECT '^' || coalesce(string_agg(CASE
		WHEN m[1] = '*' THEN '.*'
		WHEN m[1] = '?' THEN '.'
		WHEN m[1] LIKE '[_%' THEN regexp_replace(m[1], '^\[!', '[^')
		ELSE regexp_replace(right(m[1], 1), '\W', '\\\&') END,
		'' ORDER BY n), '') || '$'
	    FROM regexp_matches(p_pattern,
		'\\.|\[[!^]?\]?(?:\[:[a-z]+:\]|[^]])*\]|.', 'g')
	    WITH ORDINALITY t(m, n));
END $$;

-- The provider and the model of a task.  Until a host claims it, they are those of its kind.  The
-- planner inlines this function.
CREATE OR REPLACE FUNCTION payonce.vendor_of(t payonce.generation_task)
RETURNS TABLE (vendor text, vendor_model text) LANGUAGE sql STABLE AS $$
	SELECT coalesce(t.provider, (SELECT k.provider FROM payonce.kind k WHERE k.kind = t.kind)),
	    coalesce(t.model, (SELECT k.model FROM payonce.kind k
		WHERE k.kind = t.kind AND t.provider IS NULL))
$$;
