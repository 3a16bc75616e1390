-- OTLP spans for the finished attempts of the next 200 tasks.  An attempt's
-- cost is on the row, or in past_attempt once another has replaced it.
-- Attributes without a value are left out.  64-bit integers are strings, as in
-- all JSON of protobuf.
WITH t AS MATERIALIZED (
    SELECT *
    FROM payonce.find(
        btrim($1::text), NULL, NULL, NULL, NULL, @TIME_OF($2)@,
        @TIME_OF($3)@, $4::bigint, 200)),
span AS (
    SELECT t.id, t.kind, t.job_id, t.customer, m.*, o.*, f.*,
        md5(concat_ws(' ', t.id, extract(epoch FROM t.created_at))) AS trace,
        CASE
        WHEN f.provider ~ '^(openai|openai_chat|azure_openai|anthropic.*)$'
        THEN 'chat' ELSE 'generate_content' END AS operation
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
    WHERE f.provider IS NOT NULL)
SELECT (SELECT min(id) FROM t) AS before,
    (SELECT count(*) FROM t) = 200 AS has_more, count(*) AS spans,
    json_build_object(
        'resourceSpans',
        json_build_array(
            json_build_object(
                'resource',
                json_build_object(
                    'attributes',
                    json_build_array(
                        json_build_object(
                            'key', 'service.name', 'value',
                            json_build_object('stringValue', 'payonce')))),
                'scopeSpans',
                json_build_array(
                    json_build_object(
                        'scope',
                        json_build_object(
                            'name', 'payonce', 'version', '@PACKAGE_VERSION@'),
                        'spans',
                        json_agg(
                            json_build_object(
                                'traceId', trace, 'spanId',
                                left(md5(concat_ws(' ', trace, attempt)), 16),
                                'name', concat_ws(' ', operation, model),
                                'kind', 3, 'startTimeUnixNano',
                                (extract(epoch FROM began) * 1e9)::bigint::text,
                                'endTimeUnixNano',
                                (extract(epoch FROM ended) * 1e9)::bigint::text,
                                'status', CASE WHEN error IS NULL THEN '{}'
                                ELSE json_build_object(
                                    'code', 2, 'message', error) END,
                                'attributes', a.list) ORDER BY id, attempt))))))
    AS body
FROM span
CROSS JOIN payonce.tokens_of(result) tokens
CROSS JOIN LATERAL (
    SELECT json_agg(
        json_build_object(
            'key', name, 'value',
            json_build_object(
                type || 'Value', CASE type
                WHEN 'double' THEN to_json(value::numeric)
                ELSE to_json(value) END))) AS list
    FROM (
        VALUES ('gen_ai.operation.name', 'string', operation),
            ('gen_ai.provider.name', 'string', CASE
             WHEN provider LIKE 'openai%' THEN 'openai'
             WHEN provider LIKE 'azure_openai%' THEN 'azure.ai.openai'
             WHEN provider LIKE 'anthropic%' THEN 'anthropic'
             WHEN provider LIKE 'gemini%' THEN 'gcp.gemini'
             WHEN provider LIKE 'vertex%' THEN 'gcp.vertex_ai'
             WHEN provider LIKE 'bedrock%' THEN 'aws.bedrock'
             WHEN provider LIKE 'xai%' THEN 'x_ai' ELSE provider END),
            ('gen_ai.request.model', 'string', model),
            ('gen_ai.output.type', 'string',
             CASE split_part(result #>> '{artifacts,0,type}', '/', 1)
             WHEN 'image' THEN 'image' WHEN 'audio' THEN 'speech'
             WHEN 'video' THEN 'video' END),
            ('gen_ai.response.id', 'string', request),
            ('gen_ai.usage.input_tokens', 'int', (tokens.input)::text),
            ('gen_ai.usage.cache_read.input_tokens', 'int',
             (tokens.cached)::text),
            ('gen_ai.usage.output_tokens', 'int', (tokens.output)::text),
            ('server.address', 'string',
             substring(url FROM '^https?://([^/:]+)')),
            ('error.type', 'string', error),
            ('payonce.kind', 'string', kind),
            ('payonce.customer', 'string', customer),
            ('payonce.cost.currency', 'string', CASE
             WHEN num_nonnulls(cost_actual, cost_estimated) > 0 THEN
             coalesce(currency, 'USD') END),
            ('payonce.cost.source', 'string', CASE
             WHEN cost_actual IS NOT NULL THEN 'provider'
             WHEN cost_estimated IS NOT NULL THEN 'local' END),
            ('payonce.job', 'int', (job_id)::text),
            ('payonce.task', 'int', (id)::text),
            ('payonce.attempt', 'int', (attempt)::text),
            ('payonce.cost.amount', 'double',
             coalesce(cost_actual, cost_estimated)::text))
        v(name, type, value)
    WHERE value IS NOT NULL) a
