-- Tasks that ended while one of their children was locked; settle_missed() tries again.
CREATE TABLE payonce.unsettled (task_id bigint PRIMARY KEY);

DROP FUNCTION IF EXISTS payonce.lock_changes;
