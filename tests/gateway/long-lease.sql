-- long-lease.sql - a gateway's lease lasts until the test expires it.
CREATE OR REPLACE FUNCTION payonce.gateway_lease_ms() RETURNS int
LANGUAGE sql IMMUTABLE AS 'SELECT 3600000';

CREATE PROCEDURE public.expire_gateway(p_port int) LANGUAGE sql AS $$
	UPDATE payonce.gateway_lease SET renewed_at = '-infinity', previous_at = '-infinity'
	 WHERE address LIKE '%:' || p_port
$$;

-- The last renewal of a killed gateway may still be on its way.
CREATE FUNCTION public.skip_row() RETURNS trigger LANGUAGE plpgsql
AS 'BEGIN RETURN NULL; END';
CREATE TRIGGER stay_expired BEFORE UPDATE ON payonce.gateway_lease FOR EACH ROW
    WHEN (OLD.renewed_at = '-infinity') EXECUTE FUNCTION public.skip_row();
