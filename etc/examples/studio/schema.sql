-- The studio's own tables.  payonce's are beside them, in the schema payonce.
CREATE TABLE IF NOT EXISTS customer (name text PRIMARY KEY);
CREATE TABLE IF NOT EXISTS film (
    id          uuid PRIMARY KEY,
    customer    text NOT NULL REFERENCES customer,
    scene       text NOT NULL,
    job_id      bigint NOT NULL,
    ordered_at  timestamptz NOT NULL DEFAULT now());
-- The job as it was last ordered, from which a step is made again.
ALTER TABLE film ADD COLUMN IF NOT EXISTS job jsonb;
-- What the customer owes.  The key makes a second charge for one bill impossible.
CREATE TABLE IF NOT EXISTS charge (
    task_id     bigint,
    attempt     int,
    film_id     uuid NOT NULL REFERENCES film,
    amount      numeric NOT NULL,
    PRIMARY KEY (task_id, attempt));
CREATE INDEX IF NOT EXISTS charge_film ON charge (film_id);
