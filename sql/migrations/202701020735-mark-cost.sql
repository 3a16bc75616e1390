-- request_cost() gets a parameter, and one trigger sums up both runs and batches.
DROP FUNCTION IF EXISTS payonce.request_cost;
DROP TRIGGER IF EXISTS count_batch_spend ON payonce.generation_task;
