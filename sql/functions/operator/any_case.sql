-- any_case.sql - the search for tasks, whatever the letter case and the surrounding spaces.
--
-- An index on lower() would depend on the database's locale, which may know only ASCII.
-- So the typed text is turned into the spellings that are stored, and those are looked up.

-- The character as it is, in lower case and in upper case.
CREATE OR REPLACE FUNCTION payonce.cases_of(p_letter text) RETURNS text[]
LANGUAGE plpgsql IMMUTABLE AS $$
DECLARE
	v	text[] := ARRAY[p_letter, lower(p_letter COLLATE "C"), upper(p_letter COLLATE "C")];
BEGIN
	IF octet_length(p_letter) > 1 THEN
		EXECUTE 'SELECT ARRAY[$1, lower($1 COLLATE "und-x-icu"), upper($1 COLLATE "und-x-icu")]'
		   INTO v USING p_letter;
	END IF;
	RETURN v;
EXCEPTION WHEN undefined_object OR feature_not_supported THEN
	RETURN ARRAY[p_letter, lower(p_letter), upper(p_letter)];
END $$;

-- The spellings of p_text that follow one of p_starts in a value of that column.  Each letter
-- costs two probes of an index in byte order, whose condition is p_where.
CREATE OR REPLACE FUNCTION payonce.spellings_after(p_starts text[], p_text text, p_table regclass,
    p_column text, p_where text) RETURNS text[]
LANGUAGE plpgsql STABLE STRICT AS $$
DECLARE
	v_found	text[];
BEGIN
	EXECUTE format($query$
	    WITH RECURSIVE walk(n, prefix) AS (
		SELECT 0, s COLLATE "C" FROM unnest($2) s
		UNION ALL
		SELECT w.n + 1, x.prefix
		  FROM walk w, LATERAL (
			SELECT DISTINCT (w.prefix || c) COLLATE "C"
			  FROM unnest(payonce.cases_of(substr($1, w.n + 1, 1))) c OFFSET 0) x(prefix)
		 WHERE w.n < length($1) AND starts_with((
			SELECT %2$I COLLATE "C" FROM %1$s WHERE %2$I COLLATE "C" >= x.prefix AND %3$s
			 ORDER BY 1 LIMIT 1), x.prefix))
	    SELECT ARRAY(SELECT DISTINCT right(prefix, n) FROM walk WHERE n = length($1))$query$,
	    p_table, p_column, p_where) INTO v_found USING p_text, p_starts;
	RETURN v_found;
END $$;

-- The spellings of p_text with which a value of that column begins.
CREATE OR REPLACE FUNCTION payonce.spellings(p_text text, p_table regclass, p_column text,
    p_where text DEFAULT 'true') RETURNS text[]
LANGUAGE plpgsql STABLE STRICT AS $$
BEGIN
	RETURN payonce.spellings_after(ARRAY[''], p_text, p_table, p_column, p_where);
END $$;

-- What find_tasks() may know the typed word as.
CREATE OR REPLACE FUNCTION payonce.word_spellings(p_word text) RETURNS text[]
LANGUAGE plpgsql STABLE STRICT AS $$
DECLARE
	v_word		text := payonce.trim_typed(p_word);
	v_capitals	text := $where$dedupe_key COLLATE "C" ~ '[^ -@[-~]'$where$;
	v_starts	text[] := payonce.key_prefixes() || ''::text;
BEGIN
	RETURN ARRAY[p_word, v_word, lower(v_word COLLATE "C")]
	    || payonce.spellings_after(v_starts, v_word, 'payonce.generation_task', 'dedupe_key', v_capitals)
	    || payonce.spellings_after(v_starts, v_word, 'payonce.job', 'dedupe_key', v_capitals)
	    || payonce.spellings(v_word, 'payonce.generation_task', 'remote_request_id')
	    || payonce.spellings(v_word, 'payonce.generation_task', 'trace_id')
	    || payonce.spellings(v_word, 'payonce.past_attempt', 'remote_request_id')
	    || payonce.spellings(v_word, 'payonce.past_attempt', 'trace_id');
END $$;

-- The same for a kind, which may also be named by a batch's folder.
CREATE OR REPLACE FUNCTION payonce.kind_spellings(p_kind text) RETURNS text[]
LANGUAGE plpgsql STABLE STRICT AS $$
DECLARE
	v_kind		text := payonce.trim_typed(p_kind);
	v_folded	text := payonce.fold_case(v_kind);
BEGIN
	RETURN ARRAY[v_kind, v_folded] || ARRAY(SELECT n.name
	    FROM (SELECT k.kind FROM payonce.kind k
		UNION SELECT f.label FROM payonce.batch_folder f) n(name)
	   WHERE payonce.fold_case(n.name) = v_folded);
END $$;

-- find_tasks() for every spelling of the word, the kind and the customer.
CREATE OR REPLACE FUNCTION payonce.find_any_case(p_word text, p_kind text,
    p_status payonce.task_status, p_customer text, p_job bigint,
    p_since timestamptz, p_until timestamptz, p_before bigint, p_limit bigint,
    p_is_brief boolean)
RETURNS SETOF payonce.generation_task
LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off
AS $$
DECLARE
	-- A NULL stands for any, as in find_tasks().
	v_words		text[] := coalesce(payonce.word_spellings(p_word), '{NULL}');
	v_kinds		text[] := coalesce(payonce.kind_spellings(p_kind), '{NULL}');
	v_customers	text[] := p_customer || payonce.spellings(payonce.trim_typed(p_customer),
			    'payonce.generation_task', 'customer');
BEGIN
	RETURN QUERY SELECT DISTINCT ON (t.id) t.*
	  FROM (SELECT DISTINCT unnest(v_words)) w(word),
	       (SELECT DISTINCT unnest(v_kinds)) k(kind),
	       (SELECT DISTINCT unnest(v_customers)) c(customer),
	       payonce.find_tasks(w.word, k.kind, p_status, c.customer, p_job, p_since, p_until,
		   p_before, p_limit, p_is_brief) t
	 ORDER BY t.id DESC LIMIT p_limit;
END $$;

-- A name as a search compares it: in lower case, and in a UTF-8 database also without its accents
-- and in one Unicode form.
CREATE OR REPLACE FUNCTION payonce.search_form(p_name text) RETURNS text
LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
BEGIN
	IF octet_length(p_name) = length(p_name) OR getdatabaseencoding() <> 'UTF8' THEN
		RETURN payonce.fold_case(p_name);
	END IF;
	p_name := payonce.fold_case(regexp_replace(normalize(p_name, NFKD), '[\u0300-\u036f]', '', 'g'));
	-- In upper case, a sharp s is "SS", and a final sigma is like any other.
	RETURN regexp_replace(translate(p_name, chr(962), chr(963)), '\u00df', 'ss', 'g');
END $$;

-- Whether a name contains p_part, which is in its search_form().  The planner inlines this
-- function, so a name in ASCII costs no call.
CREATE OR REPLACE FUNCTION payonce.name_contains(p_name text, p_part text) RETURNS boolean
LANGUAGE sql STABLE AS $$
	SELECT strpos(CASE WHEN p_name COLLATE "C" ~ '[^ -~]' THEN payonce.search_form(p_name)
	    ELSE lower(p_name COLLATE "C") END, p_part) > 0
$$;

-- Up to p_limit customers whose names contain the typed text.  Each name costs one probe of
-- task_owner_spelling, however many tasks it has.
CREATE OR REPLACE FUNCTION payonce.customers_containing(p_text text, p_limit int)
RETURNS SETOF text LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off
AS $$
DECLARE
	v_part	text := payonce.search_form(payonce.trim_typed(p_text));
BEGIN
	RETURN QUERY WITH RECURSIVE names(name) AS (
		-- Without a condition, the planner does not see that this index has all names.
		SELECT min(t.customer COLLATE "C") FROM payonce.generation_task t
		 WHERE t.customer COLLATE "C" >= ''
		UNION ALL
		SELECT (SELECT min(t.customer COLLATE "C") FROM payonce.generation_task t
		    WHERE t.customer COLLATE "C" > n.name)
		  FROM names n WHERE n.name IS NOT NULL)
	SELECT n.name FROM names n WHERE payonce.name_contains(n.name, v_part) LIMIT p_limit;
END $$;
