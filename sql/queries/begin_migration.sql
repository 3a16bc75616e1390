-- Starts a migration.  IF NOT EXISTS races, so only the holder of the lock
-- creates the schema.  The lock's number is "payonce" in ASCII.
BEGIN ISOLATION LEVEL READ COMMITTED;
SET LOCAL client_min_messages = warning;
SET LOCAL statement_timeout = 0;
SET LOCAL jit = off;
SET LOCAL search_path = pg_catalog, pg_temp;
SELECT pg_advisory_xact_lock(31632294829843301);
SELECT set_config('role', @OWNER_SQL@, true);
CREATE SCHEMA IF NOT EXISTS payonce;
CREATE TABLE IF NOT EXISTS payonce.migration (
    version int PRIMARY KEY,
    name text NOT NULL,
    checksum text NOT NULL,
    applied_at timestamptz NOT NULL DEFAULT now())
