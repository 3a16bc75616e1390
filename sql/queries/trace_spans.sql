-- OTLP spans for the next 200 tasks: their finished attempts, and all of each job with steps
-- that one of them belongs to.  Attributes without a value are left out.  64-bit integers are
-- strings, as in all JSON of protobuf.
WITH page AS MATERIALIZED (
    SELECT *
    FROM payonce.find(
        btrim($1::text), NULL, NULL, NULL, NULL, payonce.time_of($2),
        payonce.time_of($3), $4::bigint, 200)),
job AS MATERIALIZED (
    SELECT j.id, j.created_at, substr(j.traceparent, 37, 16) AS parent,
        coalesce(substr(j.traceparent, 4, 32), o.digest) AS trace,
        left(md5(o.digest), 16) AS span, payonce.job_status(j.id) AS status,
        -- An earlier page has exported it.
        $4::bigint IS NOT NULL AND EXISTS (
            SELECT FROM payonce.find(
                btrim($1::text), NULL, NULL, NULL, j.id, payonce.time_of($2),
                payonce.time_of($3), NULL, 1) f
            WHERE f.id >= $4::bigint) AS is_exported
    FROM payonce.job j,
        md5(concat_ws(' ', 'job', j.id, extract(epoch FROM j.created_at))) o(digest)
    WHERE j.id = ANY (ARRAY(SELECT job_id FROM page)) AND j.tasks <> '{}'),
t AS MATERIALIZED (
    SELECT g.id, g.kind, g.job_id, g.step, g.customer, g.attempt, g.provider, g.model,
        g.remote_request_id, g.poll_url, g.cost_actual, g.cost_estimated, g.currency, g.result,
        o.digest, coalesce(j.trace, o.digest) AS trace, j.span AS parent
    FROM (
        SELECT * FROM page WHERE (job_id IN (SELECT id FROM job)) IS NOT TRUE
        UNION ALL
        SELECT * FROM payonce.generation_task
        WHERE job_id = ANY (ARRAY(SELECT id FROM job WHERE NOT is_exported))
            AND reason IS DISTINCT FROM 'not_needed') g
    LEFT JOIN job j ON j.id = g.job_id,
        md5(concat_ws(' ', g.id, extract(epoch FROM g.created_at))) o(digest)),
-- An attempt's cost is on the row, or in past_attempt once another has replaced it.
attempt AS (
    SELECT t.id AS task, m.attempt, left(md5(concat_ws(' ', t.digest, m.attempt)), 16) AS span,
        concat_ws(' ', n.operation, f.model) AS name, 3 AS span_kind, m.began, o.ended, o.error,
        jsonb_build_object(
            'gen_ai.operation.name', n.operation,
            'gen_ai.provider.name', CASE
            WHEN f.provider LIKE 'openai%' THEN 'openai'
            WHEN f.provider LIKE 'azure_openai%' THEN 'azure.ai.openai'
            WHEN f.provider LIKE 'anthropic%' THEN 'anthropic'
            WHEN f.provider LIKE 'gemini%' THEN 'gcp.gemini'
            WHEN f.provider LIKE 'vertex%' THEN 'gcp.vertex_ai'
            WHEN f.provider LIKE 'bedrock%' THEN 'aws.bedrock'
            WHEN f.provider LIKE 'xai%' THEN 'x_ai' ELSE f.provider END,
            'gen_ai.request.model', f.model,
            'gen_ai.output.type', CASE split_part(f.result #>> '{artifacts,0,type}', '/', 1)
            WHEN 'image' THEN 'image' WHEN 'audio' THEN 'speech' WHEN 'video' THEN 'video' END,
            'gen_ai.response.id', f.request,
            'gen_ai.usage.input_tokens', tokens.input,
            'gen_ai.usage.cache_read.input_tokens', tokens.cached,
            'gen_ai.usage.output_tokens', tokens.output,
            'server.address', substring(f.url FROM '^https?://([^/:]+)'),
            'payonce.cost.currency', CASE
            WHEN num_nonnulls(f.cost_actual, f.cost_estimated) > 0
            THEN coalesce(f.currency, 'USD') END,
            'payonce.cost.source', CASE
            WHEN f.cost_actual IS NOT NULL THEN 'provider'
            WHEN f.cost_estimated IS NOT NULL THEN 'local' END,
            'payonce.cost.amount', coalesce(f.cost_actual, f.cost_estimated)) AS attributes
    FROM t
    CROSS JOIN LATERAL (
        SELECT e.attempt, min(e.at) AS began
        FROM payonce.task_event e
        WHERE e.task_id = t.id AND e.reason = 'marked'
        GROUP BY e.attempt) m
    CROSS JOIN LATERAL (
        SELECT e.at AS ended, CASE
            WHEN e.to_status <> 'SUCCEEDED' THEN coalesce(e.reason, 'failed')
            END AS error
        FROM payonce.task_event e
        WHERE e.task_id = t.id AND e.attempt = m.attempt
            AND e.from_status IN ('RUNNING', 'SUBMITTED')
            AND e.to_status NOT IN ('RUNNING', 'SUBMITTED')
        ORDER BY e.id DESC
        LIMIT 1) o
    CROSS JOIN LATERAL (
        SELECT t.provider, t.model, t.remote_request_id AS request,
            t.poll_url AS url, t.cost_actual, t.cost_estimated, t.currency,
            t.result, true AS is_now, 0 AS n
        WHERE t.attempt = m.attempt
        UNION ALL
        SELECT p.provider, p.model, p.remote_request_id, p.poll_url,
            p.cost_actual, p.cost_estimated, p.currency, p.result, false,
            p.id
        FROM payonce.past_attempt p
        WHERE p.task_id = t.id AND p.attempt = m.attempt
        ORDER BY is_now DESC, n DESC
        LIMIT 1) f
    CROSS JOIN payonce.tokens_of(f.result) tokens
    CROSS JOIN LATERAL (
        SELECT CASE WHEN f.provider ~ '^(openai|openai_chat|azure_openai|anthropic.*)$'
            THEN 'chat' ELSE 'generate_content' END) n(operation)
    WHERE f.provider IS NOT NULL),
-- The rest of a step's time, from each change of its status to the next, or to its mark.
phase AS (
    SELECT t.id, e.attempt, left(md5(concat_ws(' ', t.digest, 'event', e.id)), 16),
        n.name || ' ' || coalesce(t.step, t.kind), 1, e.at, e.ended,
        CASE WHEN n.name = 'run' AND e.next_status <> 'SUCCEEDED'
            THEN coalesce(e.next_reason, 'failed') END,
        jsonb_build_object('payonce.reason', e.reason)
    FROM t
    CROSS JOIN LATERAL (
        SELECT o.id, o.attempt, o.at, o.to_status, o.reason, lead(o.at) OVER w AS ended,
            lead(o.to_status) OVER w AS next_status, lead(o.reason) OVER w AS next_reason
        FROM payonce.task_event o
        WHERE o.task_id = t.id
            AND (o.to_status IS DISTINCT FROM o.from_status OR o.reason = 'marked')
        WINDOW w AS (ORDER BY o.id)) e
    CROSS JOIN LATERAL (
        SELECT CASE
            WHEN e.to_status = 'WAITING' THEN 'waiting'
            WHEN e.to_status = 'PENDING' THEN 'queued'
            WHEN e.to_status = 'OUTCOME_UNKNOWN' THEN 'parked'
            WHEN e.reason = 'claimed' AND t.provider IS NULL THEN 'run'
            WHEN e.reason = 'claimed' THEN 'prepare' END) n(name)
    WHERE t.parent IS NOT NULL AND n.name IS NOT NULL AND e.ended IS NOT NULL),
span AS (
    SELECT t.trace, s.span, t.parent, s.name, s.span_kind, s.began, s.ended, s.error,
        s.attributes || jsonb_build_object(
            'payonce.kind', t.kind, 'payonce.customer', t.customer, 'payonce.job', t.job_id,
            'payonce.step', t.step, 'payonce.task', t.id, 'payonce.attempt', s.attempt)
        AS attributes
    FROM (TABLE attempt UNION ALL TABLE phase) s
    JOIN t ON t.id = s.task
    UNION ALL
    SELECT j.trace, j.span, j.parent, 'job', 1, j.created_at, l.ended,
        nullif(lower(j.status), 'succeeded'),
        jsonb_build_object('payonce.job', j.id, 'payonce.customer', l.customer)
    FROM job j
    CROSS JOIN LATERAL (
        SELECT max(e.at) AS ended, max(t.customer) AS customer
        FROM t JOIN payonce.task_event e ON e.task_id = t.id
        WHERE t.job_id = j.id AND e.to_status IS DISTINCT FROM e.from_status) l
    WHERE j.status <> 'RUNNING' AND NOT j.is_exported)
SELECT (SELECT min(id) FROM page) AS before,
    (SELECT count(*) FROM page) = 200 AS has_more, count(*) AS spans,
    json_build_object('resourceSpans', json_build_array(json_build_object(
        'resource', json_build_object('attributes', json_build_array(json_build_object(
            'key', 'service.name', 'value', json_build_object('stringValue', 'payonce')))),
        'scopeSpans', json_build_array(json_build_object(
            'scope', json_build_object('name', 'payonce', 'version', '@PACKAGE_VERSION@'),
            'spans', json_agg(json_strip_nulls(json_build_object(
                'traceId', trace, 'spanId', span, 'parentSpanId', parent,
                'name', name, 'kind', span_kind,
                'startTimeUnixNano', (extract(epoch FROM began) * 1e9)::bigint::text,
                'endTimeUnixNano', (extract(epoch FROM ended) * 1e9)::bigint::text,
                'status', json_build_object(
                    'code', CASE WHEN error IS NOT NULL THEN 2 END, 'message', error),
                'attributes', a.list)) ORDER BY began, span))))))
    AS body
FROM span
CROSS JOIN LATERAL (
    SELECT json_agg(json_build_object('key', v.key, 'value', CASE
        WHEN v.key = 'payonce.cost.amount' THEN json_build_object('doubleValue', v.value)
        WHEN jsonb_typeof(v.value) = 'number' THEN json_build_object('intValue', v.value::text)
        ELSE json_build_object('stringValue', v.value) END)) AS list
    FROM jsonb_each(jsonb_strip_nulls(attributes || jsonb_build_object('error.type', error))) v) a
