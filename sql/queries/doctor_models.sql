-- The running hosts that buy a kind from another provider or model than the database has.
SELECT format('%s buys kind %s with %s, but %s has connected or reloaded last, so estimates '
        'use %s', h.owner, k.kind, concat_ws(' ', m.own->>'provider', m.own->>'model'), k.by_host,
        concat_ws(' ', k.provider, k.model)) AS text,
    'write the same into the payonce.conf of each host, and run `payonce reload` on '
        || h.owner AS next
FROM payonce.alive_hosts() h
JOIN payonce.host_conf c USING (owner)
CROSS JOIN jsonb_each(c.models) m(kind, own)
JOIN payonce.kind k USING (kind)
WHERE (m.own->>'provider', m.own->>'model') IS DISTINCT FROM (k.provider, k.model)
ORDER BY k.kind, h.owner
