-- list_price.sql - estimates from the price list.  Reservations and costs are
-- computed by the workers, never here.

-- The member for which these lines have a maximum, such as /duration, or NULL.
CREATE OR REPLACE FUNCTION payonce.member_with_maximum(p_rules text[]) RETURNS text
LANGUAGE plpgsql IMMUTABLE AS $$
BEGIN
	RETURN substring(array_to_string(p_rules, ' '), '(/[^ =*+|]+)\|[^ *+|]+\|');
END $$;

-- What these lines say about a request that states its length in p_member.  That member's
-- default and maximum are left out, and so are the lines for a length that the model chooses.
CREATE OR REPLACE FUNCTION payonce.stated_length_rules(p_rules text[], p_member text)
RETURNS text[] LANGUAGE plpgsql IMMUTABLE AS $$
DECLARE
	v_quoted	text := regexp_replace(p_member, '[][(){}.?^$\\]', '\\\&', 'g');
BEGIN
	RETURN ARRAY(SELECT regexp_replace(r.line, format('([=*+]%s)\|[^ *+]+', v_quoted), '\1', 'g')
	      FROM unnest(p_rules) WITH ORDINALITY r(line, n)
	     WHERE r.line !~ format('(^| )%s=(auto|-1) ', v_quoted)
	     ORDER BY r.n);
END $$;

-- These lines without those that only state a maximum.
CREATE OR REPLACE FUNCTION payonce.without_maxima(p_rules text[]) RETURNS text[]
LANGUAGE plpgsql IMMUTABLE AS $$
BEGIN
	RETURN ARRAY(SELECT r.line FROM unnest(p_rules) WITH ORDINALITY r(line, n)
	    WHERE r.line !~ '^(/[^ ]+ +)+most=[^ ]+$' ORDER BY r.n);
END $$;

-- Whether two versions of an entry have the same price.  Gaining a maximum does not change
-- it.  Nor does losing it, which happens when a host of an earlier release stores its list.
CREATE OR REPLACE FUNCTION payonce.is_same_price(p_old text[], p_new text[]) RETURNS boolean
LANGUAGE plpgsql IMMUTABLE AS $$
DECLARE
	v_old_member	text;
	v_new_member	text;
	v_member	text;
BEGIN
	IF p_old = p_new THEN
		RETURN true;
	END IF;
	p_old := payonce.without_maxima(p_old);
	p_new := payonce.without_maxima(p_new);
	IF p_old = p_new THEN
		RETURN true;
	END IF;
	v_old_member := payonce.member_with_maximum(p_old);
	v_new_member := payonce.member_with_maximum(p_new);
	IF num_nonnulls(v_old_member, v_new_member) <> 1 THEN
		RETURN false;
	END IF;
	v_member := coalesce(v_old_member, v_new_member);
	RETURN payonce.stated_length_rules(p_old, v_member)
	    = payonce.stated_length_rules(p_new, v_member);
END $$;

-- p_prices: {PROVIDER: [null, [model, date, rules, source, block], ...]},
-- from price/estimates.c.
-- An empty array leaves the provider to other hosts.  Needs lock_budgets().
CREATE OR REPLACE FUNCTION payonce.store_prices(p_prices jsonb) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
	WITH listed (provider, model, rules, source, place) AS (
		SELECT DISTINCT ON (1, 2, 4) p.key COLLATE "C",
		    lower(m.v->>0) COLLATE "C",
		    ARRAY(SELECT trim(split_part(' ' || r.line, ' #', 1))
			FROM unnest(string_to_array(regexp_replace(m.v->>2,
			    '[\x01-\x09\x0b-\x1f]', ' ', 'g'), E'\n'))
			    WITH ORDINALITY r(line, n)
			WHERE r.line ~ '^ *[^ ]+=' ORDER BY r.n DESC),
		    coalesce((m.v->>3)::int, 1), row_number() OVER (
			PARTITION BY p.key ORDER BY m.v->>1 DESC,
			coalesce((m.v->>4)::int, m.n) DESC, m.n)
		  FROM jsonb_each(p_prices) p,
		       jsonb_array_elements(p.value) WITH ORDINALITY m(v, n)
		 WHERE m.n > 1 AND octet_length(m.v->>0) <= 1024
		 ORDER BY 1, 2, 4, 5
	), unlisted AS (
		DELETE FROM payonce.list_price l
		 WHERE l.provider = ANY (ARRAY(SELECT p.key
			FROM jsonb_each(p_prices) p WHERE p.value <> '[]'))
		   AND (l.provider, l.model, l.source) NOT IN (
			SELECT n.provider, n.model, n.source FROM listed n)
		   -- Each guest lists the model of its own kind.
		   AND NOT (l.source = -1 AND payonce.has_guests() AND EXISTS (
			SELECT FROM payonce.kind k WHERE k.provider = l.provider
			   AND lower(k.model) = l.model))
	)
	-- ON CONFLICT alone would lock the unchanged rows, which writes WAL.
	INSERT INTO payonce.list_price AS o (provider, model, rules, source, place, changed_at)
	SELECT n.*, coalesce((
		-- A kind's model gets a copy of its entry, which is not a new price.
		SELECT e.changed_at FROM payonce.list_entry(n.provider, n.model) e
		 WHERE n.source < 0 AND payonce.is_same_price(e.rules, n.rules)), clock_timestamp())
	  FROM (SELECT * FROM listed
		EXCEPT
		SELECT l.provider, l.model, l.rules, l.source, l.place
		  FROM payonce.list_price l) n
	ON CONFLICT (provider, model, source) DO UPDATE
	   SET rules = EXCLUDED.rules, place = EXCLUDED.place,
	       changed_at = CASE WHEN payonce.is_same_price(o.rules, EXCLUDED.rules) THEN o.changed_at
		ELSE clock_timestamp() END;
END $$;

-- Whether a member's value leaves the length to the model.
CREATE OR REPLACE FUNCTION payonce.is_auto_length(p_value text) RETURNS boolean
LANGUAGE plpgsql IMMUTABLE AS $$
BEGIN
	RETURN p_value ~* '^(auto|-1(\.0*)?)$';
END $$;

-- The length of a song's parts, as in provider/price/formula.c.  NULL if one has none.
CREATE OR REPLACE FUNCTION payonce.parts_ms(p_parts jsonb) RETURNS numeric
LANGUAGE plpgsql IMMUTABLE AS $$
BEGIN
	IF jsonb_typeof(p_parts) <> 'array' THEN
		RETURN NULL;
	END IF;
	RETURN (SELECT CASE WHEN every((n.ms > 0) IS TRUE) THEN sum(n.ms) END
	      FROM jsonb_array_elements(p_parts) p, coalesce(
		substring(p->>'duration_ms', '^[0-9]{1,9}$')::int,
		substring(p #>> '{range,end_ms}', '^[0-9]{1,9}$')::int - coalesce(
		    substring(p #>> '{range,start_ms}', '^[0-9]{1,9}$')::int, 0)) n(ms));
END $$;

-- As provider/price/formula.c, for estimates before a worker has seen the task.
-- NULL: the input lacks a factor.  No input may raise an error.
CREATE OR REPLACE FUNCTION payonce.formula(p_formula text, p_input jsonb)
RETURNS numeric
LANGUAGE plpgsql IMMUTABLE AS $$
DECLARE
	v_sum		numeric := 0;
	v_product	numeric;
	v_term		text;
	v_factor	text;
	v_path		text[];
	v		jsonb;
	v_text		text;
	v_default	text;
	v_maximum	text;
BEGIN
	FOREACH v_term IN ARRAY string_to_array(p_formula, '+') LOOP
		v_product := 1;
		FOREACH v_factor IN ARRAY string_to_array(v_term, '*') LOOP
			IF strpos(v_factor, '/') = 0 THEN
				v_product := v_product * v_factor::numeric;
				CONTINUE;
			END IF;
			v_path := string_to_array(split_part(v_factor, '|', 1),
			    '/');
			v := p_input #> v_path[2:];
			v_text := coalesce((v->>'width') || 'x' || (v->>'height'),
			    v #>> '{}');
			v_default := nullif(split_part(v_factor, '|', 2), '');
			v_maximum := nullif(split_part(v_factor, '|', 3), '');
			v_product := v_product * CASE
			    WHEN v_maximum IS NOT NULL
				AND payonce.is_auto_length(coalesce(v_text, v_default))
			    THEN v_maximum::numeric
			    WHEN v_text IS NULL THEN v_default::numeric
			    WHEN v_path[1] = '' THEN CASE
				WHEN v_text ~ '^[0-9]{1,6}(\.[0-9]{1,20})?s?$'
				THEN ceil(rtrim(v_text, 's')::numeric) END
			    WHEN v_path[1] = 'milliseconds:' THEN payonce.parts_ms(v)
			    -- An object refers to another step's text.
			    WHEN v_path[1] <> 'megapixels:' THEN CASE
				WHEN jsonb_typeof(v) = 'string'
				THEN CASE v_path[1] WHEN 'length:'
				    THEN octet_length(v::text) - 2
				    ELSE length(v_text) END END
			    WHEN v_text ~ '^(square(_hd)?$|portrait_|landscape_)'
			    THEN 1
			    WHEN v_text ~ '^[0-9]{1,6}[x*][0-9]{1,6}$'
			    THEN ceil(substring(v_text, '^[0-9]+')::numeric
				* substring(v_text, '[0-9]+$')::numeric / 1048576)
			    END;
		END LOOP;
		v_sum := v_sum + v_product;
	END LOOP;
	RETURN v_sum;
END $$;

-- The number of output tokens that a request allows, or NULL.
CREATE OR REPLACE FUNCTION payonce.output_limit(p_input jsonb) RETURNS jsonb
LANGUAGE plpgsql IMMUTABLE AS $$
BEGIN
	RETURN (SELECT v FROM unnest(ARRAY[p_input->'max_tokens',
		p_input->'max_completion_tokens', p_input->'max_output_tokens',
		p_input #> '{generationConfig,maxOutputTokens}',
		p_input #> '{generation_config,max_output_tokens}',
		p_input #> '{inferenceConfig,maxTokens}']) v
	    WHERE v <> 'null' LIMIT 1);
END $$;

-- A guess: four bytes per input token, 4,000 bytes per inline file, and 1,000
-- output tokens unless the request allows fewer.  NULL for a transcription.
CREATE OR REPLACE FUNCTION payonce.token_estimate(p_rates numeric[],
    p_input jsonb) RETURNS numeric
LANGUAGE plpgsql IMMUTABLE AS $$
DECLARE
	v_bytes	bigint := coalesce(octet_length(p_input::text), 0);
	v_most	jsonb := payonce.output_limit(p_input);
BEGIN
	IF p_input ? 'file' THEN
		RETURN NULL;
	ELSIF v_bytes > 4000 THEN
		SELECT v_bytes - coalesce(sum(octet_length(s #>> '{}') - 4000), 0)
		  INTO v_bytes FROM jsonb_path_query(p_input,
			'strict $.** ? (@.type() == "string")') s
		 WHERE octet_length(s #>> '{}') > 4000
		   AND left(s #>> '{}', 200) ~ '^[!-~]*$';
	END IF;
	RETURN p_rates[1] * (v_bytes / 4) + p_rates[2] * CASE
	    WHEN v_most BETWEEN '1' AND '1000' THEN ceil(v_most::numeric)
	    ELSE 1000 END;
END $$;

-- As pricelist_match(), for names in lower case: 3 exact, 2 a version, 1 dated
-- or behind a prefix or any, NULL another model.
CREATE OR REPLACE FUNCTION payonce.model_match(p_pattern text, p_model text)
RETURNS int
LANGUAGE plpgsql IMMUTABLE AS $$
BEGIN
	IF p_pattern = '*' THEN
		RETURN 1;
	END IF;
	RETURN (SELECT max(CASE n WHEN 1 THEN s.match ELSE 1 END)
	  FROM btrim(p_pattern, '*') stem, generate_series(1, CASE
		WHEN p_pattern LIKE '*%' THEN length(p_model) ELSE 1 END) n,
	       substr(p_model, n + length(stem)) rest, LATERAL (SELECT CASE
		WHEN rest = '' THEN 3
		WHEN p_pattern LIKE '%*' AND rest ~ ('^([-@]*(latest|preview|exp'
		    '|v\d|\d\d+)(?=[-@:]|$))*(:.*)?$') THEN 2
		WHEN rest ~ '^[-@]20\d\d(-\d\d-|\d\d)\d\d$' THEN 1 END) s(match)
	 WHERE starts_with(substr(p_model, n), stem) AND s.match IS NOT NULL
	   AND (n = 1 OR substr(p_model, n - 1, 1) IN ('.', '/')));
END $$;

-- The lines of a model's entry, last first, and when its price last changed.
CREATE OR REPLACE FUNCTION payonce.list_entry(p_provider text, p_model text,
    OUT rules text[], OUT changed_at timestamptz)
LANGUAGE plpgsql STABLE AS $$
DECLARE
	v_model	text COLLATE "C";
BEGIN
	SELECT l.rules, l.changed_at INTO rules, changed_at FROM payonce.list_price l
	 WHERE l.provider = p_provider AND l.model = lower(p_model)
	   AND l.source < 0;
	IF NOT FOUND THEN
		v_model := regexp_replace(lower(p_model), '^models/', '');
		SELECT m.rules, m.changed_at INTO rules, changed_at FROM (
			SELECT l.*, payonce.model_match(l.model, v_model) AS match
			  FROM payonce.list_price l
			 WHERE l.provider = p_provider AND l.source >= 0
			   AND strpos(v_model, btrim(l.model, '*')) > 0 OFFSET 0) m
		 WHERE m.match > 0 ORDER BY m.source, m.match DESC, m.place LIMIT 1;
	END IF;
	rules := coalesce(rules, '{}');
END $$;

-- Whether the input's value at the pointer fits one of the choices, as in
-- provider/price/pricelist.c.
CREATE OR REPLACE FUNCTION payonce.condition_holds(p_input jsonb, p_pointer text, p_choices text)
RETURNS boolean LANGUAGE plpgsql IMMUTABLE AS $$
DECLARE
	v_path		text[] := string_to_array(substr(p_pointer, 2), '/');
	v_star		int := array_position(v_path[:cardinality(v_path) - 1], '*', 2);
	v_choices	text[] := string_to_array(lower(p_choices), ',');
	v_values	text[] := ARRAY[]::text[];
BEGIN
	IF v_star IS NULL THEN
		v_values := ARRAY[lower(p_input #>> v_path)];
	ELSIF jsonb_typeof(p_input #> v_path[:v_star - 1]) = 'array' THEN
		v_values := ARRAY(SELECT lower(e #>> v_path[v_star + 1:])
		    FROM jsonb_array_elements(p_input #> v_path[:v_star - 1]) e);
	END IF;
	v_values := array_remove(array_remove(array_remove(v_values, NULL), ''), '[]');
	IF cardinality(v_values) = 0 THEN
		RETURN '-' = ANY (v_choices);
	END IF;
	IF v_choices && array_append(v_values, '*') THEN
		RETURN true;
	END IF;
	IF strpos(p_choices, '~') = 0 THEN
		RETURN false;
	END IF;
	RETURN EXISTS (SELECT FROM unnest(v_choices) c, unnest(v_values) v
	    WHERE c LIKE '~_%' AND strpos(replace(v, ' ', ''), substr(c, 2)) > 0);
END $$;

-- What these lines give for an input, in USD.  is_firm: the request determines the amount.
CREATE OR REPLACE FUNCTION payonce.rules_estimate(p_rules text[],
    p_input jsonb, OUT cost numeric, OUT is_firm boolean, OUT line text)
LANGUAGE plpgsql STABLE AS $$
DECLARE
	v_line	text;
	v_word	text;
	v_key	text;
	v_value	text;
BEGIN
	FOREACH v_line IN ARRAY p_rules LOOP
		FOREACH v_word IN ARRAY string_to_array(v_line, ' ') LOOP
			v_key := split_part(v_word, '=', 1);
			v_value := substr(v_word, length(v_key) + 2);
			IF v_key LIKE '/%' THEN
				EXIT WHEN NOT payonce.condition_holds(p_input, v_key, v_value);
			ELSIF v_key IN ('cost', 'bound', 'about') THEN
				cost := payonce.formula(v_value, p_input);
			ELSIF v_key = 'tokens' AND v_value LIKE '%,%' THEN
				cost := payonce.token_estimate(string_to_array(
				    v_value, ',')::numeric[], p_input);
			ELSIF v_key = 'above' AND v_line LIKE '% tokens=%,%' THEN
				EXIT WHEN (payonce.input_size(p_input) > v_value::numeric) IS NOT TRUE;
			ELSE
				EXIT WHEN v_key IN ('tier', 'above', 'hours', 'days')
				    OR (v_key = 'from' AND v_value > to_char(
					now() AT TIME ZONE 'UTC', 'YYYY-MM-DD'));
			END IF;
			IF cost IS NOT NULL THEN
				cost := CASE WHEN cost > 0 AND cost < 1000000
				    THEN trim_scale(cost) END;
				is_firm := cost > 0 AND v_key IN ('cost', 'bound');
				line := v_line;
				RETURN;
			END IF;
		END LOOP;
	END LOOP;
END $$;

-- The same for a model's entry.
CREATE OR REPLACE FUNCTION payonce.list_estimate(p_provider text, p_model text,
    p_input jsonb, OUT cost numeric, OUT is_firm boolean)
LANGUAGE plpgsql STABLE AS $$
DECLARE
	v	record;
BEGIN
	IF p_provider IS NULL THEN
		RETURN;
	END IF;
	v := payonce.rules_estimate((payonce.list_entry(p_provider, p_model)).rules, p_input);
	cost := v.cost;
	is_firm := v.is_firm;
END $$;

-- The list's amount for a task whose worker evaluated no formula.  That of a
-- large request was computed by keep_body().
CREATE OR REPLACE FUNCTION payonce.list_guess(p_task bigint) RETURNS numeric
LANGUAGE plpgsql STABLE AS $$
BEGIN
	RETURN (SELECT CASE WHEN r.body IS NOT NULL THEN r.list_cost
		    ELSE (payonce.list_estimate(t.provider, t.model,
			coalesce(t.sent_input, t.input))).cost END
		  FROM payonce.generation_task t
		  LEFT JOIN payonce.call_request r ON r.task_id = t.id
		 WHERE t.id = p_task);
END $$;
