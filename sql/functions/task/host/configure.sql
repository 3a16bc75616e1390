-- configure.sql - stores a host's kinds and budgets.

-- The budgets of other hosts' files that no file of a remaining host lists any more.
CREATE OR REPLACE FUNCTION payonce.abandoned_budgets() RETURNS text[]
LANGUAGE plpgsql STABLE AS $$
BEGIN
	RETURN ARRAY(WITH host AS MATERIALIZED (
		SELECT h.owner, c.budgets,
		    (h.retired_at = h.left_at OR h.waived_at > h.seen_at) IS TRUE AS is_gone
		  FROM payonce.host h LEFT JOIN payonce.host_conf c USING (owner)
		 WHERE h.pid <> 0 AND payonce.guest_of(h.owner) IS NULL)
	SELECT b.name FROM payonce.budget b JOIN host o ON o.owner = b.by_host AND o.is_gone
	 -- A host that has not connected since the upgrade to 0.12 may list any budget.
	 WHERE NOT EXISTS (SELECT FROM host h
		WHERE NOT h.is_gone AND (b.name = ANY (h.budgets)) IS NOT FALSE));
END $$;

-- Records the providers, models and budgets that a host lists, and returns the budgets of other
-- hosts that it removes.  A host without budgets, such as one that only renders, has no
-- say about them.
CREATE OR REPLACE FUNCTION payonce.record_host_conf(p_host text, p_conf jsonb) RETURNS text[]
LANGUAGE plpgsql AS $$
DECLARE
	v_budgets	text[] := ARRAY(SELECT jsonb_object_keys(p_conf->'budgets'));
	v_former	text[];
	v_providers	text[];
	v_models	jsonb;
BEGIN
	SELECT c.budgets INTO v_former FROM payonce.host_conf c WHERE c.owner = p_host;
	IF p_conf ? 'providers' THEN
		v_providers := ARRAY(SELECT jsonb_array_elements_text(p_conf->'providers'));
	END IF;
	SELECT jsonb_object_agg(k.key, jsonb_build_object('provider', k.value->'provider',
	    'model', k.value->'model')) INTO v_models
	  FROM jsonb_each(p_conf->'kinds') k WHERE k.value->>'provider' IS NOT NULL;
	INSERT INTO payonce.host_conf
	VALUES (p_host, v_providers, v_budgets, v_models, p_conf @> '{"has_store": true}')
	    ON CONFLICT (owner) DO UPDATE
	   SET providers = v_providers, budgets = v_budgets, models = v_models,
	       has_store = excluded.has_store;
	IF payonce.guest_of(p_host) IS NOT NULL OR v_budgets || v_former = '{}' THEN
		RETURN '{}'::text[];
	END IF;
	RETURN payonce.abandoned_budgets();
END $$;

-- configure() takes what payonce.conf says: {"kinds": {NAME: {...}}, "budgets":
-- {NAME: {...}}} with the names of the columns.  Who changes a budget wants to
-- see it work, so what waits for one is looked at again, and its steps are told
-- anew.  Customers who are above a limit of their own are told of at once: one who
-- buys no more would be in no metric, since nobody adds up thousands for that.
CREATE OR REPLACE FUNCTION payonce.configure(p_host text, p_conf jsonb) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
DECLARE
	v_changed	text[];
	v_abandoned	text[];
	v_others	text;
	v_digest	text := md5(p_conf::text);
	v_is_new	boolean;
	v_old		jsonb := (SELECT jsonb_object_agg(b.name, b.by_host)
			    FROM payonce.budget b);
BEGIN
	-- enter() may update this row later in the same statement.  It is locked before
	-- the kinds and budgets even if the settings are unchanged, to avoid a deadlock.
	PERFORM FROM payonce.host h WHERE h.owner = p_host FOR NO KEY UPDATE;
	-- Any change may be one of a price.  A mere reconnect leaves waiting tasks alone.
	UPDATE payonce.host h SET conf_digest = v_digest
	 WHERE h.owner = p_host AND h.conf_digest IS DISTINCT FROM v_digest;
	v_is_new := FOUND;
	-- A guest's budgets must not replace those of the runs.
	IF payonce.guest_of(p_host) IS NOT NULL THEN
		p_conf := jsonb_set(p_conf, '{budgets}', (SELECT coalesce(
		    jsonb_object_agg(format('%s (batch %s)', e.key,
		    payonce.guest_of(p_host)), e.value), '{}')
		    FROM jsonb_each(p_conf->'budgets') e));
	END IF;
	DELETE FROM payonce.store_reader r WHERE r.owner = p_host;
	INSERT INTO payonce.store_reader SELECT p_host
	 WHERE p_conf->'reads_store' = 'true' ON CONFLICT DO NOTHING;
	INSERT INTO payonce.kind AS k (kind, provider, model, has_upload,
	    estimate, currency, total, per_minute, resend_below, resend_per_day,
	    resend_by, breaker_cooldown_s, breaker_probes_queue, bound_caveat,
	    by_host)
	SELECT e.key, r.provider, r.model, r.has_upload, r.estimate, r.currency,
	    nullif(r.total, 0), nullif(r.per_minute, 0), r.resend_below,
	    r.resend_per_day, r.resend_by, r.breaker_cooldown_s,
	    r.breaker_probes_queue, r.bound_caveat, p_host
	  FROM jsonb_each(p_conf->'kinds') e, LATERAL jsonb_to_record(e.value)
		AS r(provider text, model text, has_upload boolean,
		estimate numeric, currency text,
		total int, per_minute numeric, resend_below numeric,
		resend_per_day numeric, resend_by text, breaker_cooldown_s int,
		breaker_probes_queue boolean, bound_caveat text)
	 ORDER BY e.key		-- as claims lock them, and marks the budgets
	ON CONFLICT (kind) DO UPDATE SET provider = EXCLUDED.provider,
	    former_find_lag_s = greatest(k.former_find_lag_s,
		CASE WHEN k.provider IS DISTINCT FROM EXCLUDED.provider THEN k.find_lag_s END),
	    model = EXCLUDED.model, has_upload = EXCLUDED.has_upload,
	    estimate = EXCLUDED.estimate,
	    currency = EXCLUDED.currency, total = EXCLUDED.total,
	    per_minute = EXCLUDED.per_minute,
	    resend_below = EXCLUDED.resend_below,
	    resend_per_day = EXCLUDED.resend_per_day,
	    breaker_cooldown_s = EXCLUDED.breaker_cooldown_s,
	    breaker_probes_queue = EXCLUDED.breaker_probes_queue,
	    bound_caveat = EXCLUDED.bound_caveat,
	    resend_by = EXCLUDED.resend_by, by_host = EXCLUDED.by_host;

	UPDATE payonce.kind k
	   SET events = (p_conf->'kinds'->k.kind->>'events')::text[],
	       breaker = (p_conf->'kinds'->k.kind->'breaker')::int,
	       find_lag_s = coalesce((p_conf->'kinds'->k.kind->'find_lag_s')::int, k.find_lag_s),
	       fetch_within_s = coalesce((p_conf->'kinds'->k.kind->'fetch_within_s')::int,
		k.fetch_within_s),
	       has_find = coalesce((p_conf->'kinds'->k.kind->'has_find')::boolean, k.has_find),
	       price_import = p_conf->'kinds'->k.kind->>'price_import',
	       file_form = p_conf->'kinds'->k.kind->>'file_form',
	       upload_above = nullif((p_conf->'kinds'->k.kind->'upload_above')::bigint, 0),
	       api_origin = payonce.url_origin(p_conf->'kinds'->k.kind->>'origin'),
	       has_keyless_links = p_conf->'kinds'->k.kind ? 'has_keyless_links',
	       has_guessed_bound = p_conf->'kinds'->k.kind ? 'has_guessed_bound',
	       resend_is_expected = p_conf->'kinds'->k.kind ? 'resend_is_expected',
	       resend_is_shared = p_conf->'kinds'->k.kind ? 'resend_is_shared'
	 WHERE k.by_host = p_host;

	UPDATE payonce.kind k SET input_model = m.input_model, models = m.models
	  FROM jsonb_each(p_conf->'kinds') e, LATERAL (SELECT e.value->>'input_model',
		nullif(ARRAY(SELECT jsonb_array_elements_text(e.value->'models')), '{}'))
		m(input_model, models)
	 WHERE k.kind = e.key AND (k.input_model, k.models) IS DISTINCT FROM (m.input_model, m.models);

	PERFORM payonce.configure_batches(p_conf->'kinds');
	PERFORM payonce.lock_budgets();
	INSERT INTO payonce.provider_chat AS c
	SELECT e.key, e.value FROM jsonb_each(p_conf->'chat') e
	ON CONFLICT (provider) DO UPDATE SET rules = EXCLUDED.rules
	 WHERE c.rules <> EXCLUDED.rules;
	PERFORM payonce.store_prices(p_conf->'prices');
	v_abandoned := payonce.record_host_conf(p_host, p_conf);
	WITH gone AS (
		DELETE FROM payonce.budget b
		 WHERE (b.by_host = p_host OR b.name = ANY (v_abandoned))
		   AND NOT p_conf->'budgets' ? b.name
		RETURNING b.name),
	new AS (
		INSERT INTO payonce.budget AS b (name, hard, soft, currency,
		    per, kind, provider, customer, job_id, estimate, by_host)
		SELECT e.key, r.hard, r.soft, r.currency, r.per, r.kind,
		    r.provider, r.customer, r.job_id, r.estimate, p_host
		  FROM jsonb_each(p_conf->'budgets') e,
			LATERAL jsonb_to_record(e.value) AS r(hard numeric,
			soft numeric, currency text, per text, kind text,
			provider text, customer text, job_id bigint,
			estimate numeric)
		 ORDER BY e.key
		ON CONFLICT (name) DO UPDATE SET hard = EXCLUDED.hard,
		    soft = EXCLUDED.soft, currency = EXCLUDED.currency,
		    per = EXCLUDED.per, kind = EXCLUDED.kind,
		    provider = EXCLUDED.provider,
		    customer = EXCLUDED.customer, job_id = EXCLUDED.job_id,
		    estimate = EXCLUDED.estimate, by_host = EXCLUDED.by_host
		 WHERE (b.hard, b.soft, b.currency, b.per, b.kind, b.provider,
			b.customer, b.job_id) IS DISTINCT FROM (EXCLUDED.hard,
			EXCLUDED.soft, EXCLUDED.currency, EXCLUDED.per,
			EXCLUDED.kind, EXCLUDED.provider, EXCLUDED.customer,
			EXCLUDED.job_id)
		    OR b.estimate IS DISTINCT FROM EXCLUDED.estimate
		RETURNING b.name)
	SELECT array_agg(c.name) INTO v_changed
	  FROM (SELECT g.name FROM gone g UNION ALL
		SELECT n.name FROM new n) c;
	IF v_changed IS NOT NULL THEN
		SELECT string_agg(format('%s (%s had another)', c, h.owner),
		    ', ') INTO v_others
		  FROM unnest(v_changed) c
		  JOIN payonce.host h ON h.owner = v_old->>c
		 WHERE h.owner <> p_host AND h.left_at IS NULL AND c <> ALL (v_abandoned);
		IF v_others IS NOT NULL THEN
			RAISE WARNING 'payonce: all hosts now have the budget '
			    'of this one: %; write the same into each '
			    'payonce.conf', v_others;
		END IF;
		DELETE FROM payonce.alert a WHERE a.budget = ANY (v_changed);
		PERFORM payonce.alert_budget(b, s.customer, s.spent, false)
		   FROM payonce.budget b CROSS JOIN LATERAL (
			SELECT d.customer, sum(d.spent) AS spent
			  FROM payonce.spend_day d
			 WHERE d.day >= payonce.period_start(b.per)
			   AND coalesce(d.currency, 'USD') = b.currency
			   AND (b.kind IS NULL OR d.kind = b.kind)
			   AND (b.provider IS NULL OR d.provider = b.provider)
			   AND d.customer IS NOT NULL
			 GROUP BY d.customer
			HAVING sum(d.spent) >= least(0.8 * b.hard, b.soft)) s
		  WHERE b.name = ANY (v_changed) AND b.customer = '*'
		    AND b.job_id IS NULL
		    AND NOT EXISTS (SELECT FROM payonce.budget o
			WHERE o.customer = s.customer AND o.by_host = ''
			  AND (o.per, o.currency, o.kind, o.provider, o.job_id)
			    IS NOT DISTINCT FROM
			    (b.per, b.currency, b.kind, b.provider, b.job_id));
	END IF;
	IF v_is_new OR v_changed IS NOT NULL THEN
		PERFORM payonce.wake_tasks(p_host, NULL);
	END IF;
END $$;
