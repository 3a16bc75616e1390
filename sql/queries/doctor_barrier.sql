-- Why the barrier is up and for how long, and then each host that it waits for.
SELECT text, next FROM (
    SELECT '' AS owner,
        'tasks up to ' || max_task_id || ', and newer ones with a key, wait because the '
        'database may have lost commits (' || cause || ')' AS text,
        CASE WHEN awaited > 0 THEN NULL
            WHEN left_s > 0 THEN 'they resume by themselves in ' || left_s || ' s'
            ELSE 'they resume as soon as a payonced is running' END AS next
    FROM payonce.barrier
    UNION ALL
    SELECT owner, 'they wait for a person: the database is a copy older than the receipts '
        'that are kept',
        '`payonce waive removed-receipts --note WHY` parks what may have been paid since'
    FROM payonce.awaited WHERE owner = 'removed-receipts'
    UNION ALL
    SELECT owner, 'they wait for ' || owner || ' to apply its receipts',
        CASE WHEN @HOST_IS_APPLYING@
            THEN 'it is running, and finishes when its requests in flight have ended'
            ELSE 'start payonced there, or `payonce waive ' || owner || ' --note WHY` if it is '
                'gone for good. If no commit was lost, add --unsent, which parks nothing' END
    FROM payonce.awaited a WHERE owner <> 'removed-receipts') s
ORDER BY owner
