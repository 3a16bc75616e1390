-- claim_rules.sql - which of the due tasks a host may claim.

-- Whether this host may claim the task: its run or batch is not stopped, the host has its
-- provider, and it does not wait for receipts after a failover.  The planner inlines it.
CREATE OR REPLACE FUNCTION payonce.may_claim(t payonce.generation_task,
    p_stopped payonce.stopped, p_providers text[], p_floor bigint)
RETURNS boolean LANGUAGE sql STABLE AS $$
	SELECT NOT payonce.is_stopped(t, p_stopped)
	   AND NOT payonce.lacks_provider(t, p_providers)
	   AND NOT payonce.is_barred(t, p_floor)
$$;
