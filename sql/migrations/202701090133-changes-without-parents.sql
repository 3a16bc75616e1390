-- lock_changes() no longer says whether a task has parents.
DROP FUNCTION IF EXISTS payonce.lock_changes(json);
