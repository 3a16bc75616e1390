-- A finding names the task that it is about.
ALTER TYPE payonce.finding ADD ATTRIBUTE task bigint;

-- A result may be taken back long after its task has ended, so no index of the tasks finds it.
CREATE INDEX past_attempt_taken_back ON payonce.past_attempt (superseded_at)
    WHERE action = 'taken_back';

-- It gains a parameter.
DROP FUNCTION IF EXISTS payonce.recent_failures(text);
