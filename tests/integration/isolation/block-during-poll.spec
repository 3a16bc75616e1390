# A budget or a hold returns a task to the queue while its call is being polled.
# The caller is told that cause, the task is canceled, and its key is free.

setup		{ CALL test.reset(); CALL test.start('keyed'); }

session host
step spend	{ CALL test.block('budget'); }
step hold	{ CALL test.block('kind_held'); }

session gateway
step poll	{ CALL test.interruptible(); CALL test.poll(); }
step again	{ CALL test.poll(); }
step is_spent	{ SELECT test.expect((SELECT outcome FROM test.reply), 'budget'); }
step is_held	{ SELECT test.expect((SELECT outcome FROM test.reply), 'kind_held'); }
step check	{
	SELECT test.expect(status, 'CANCELED'), test.expect(dedupe_key, NULL)
	  FROM payonce.generation_task;
}

session control
setup		{ CALL test.arm(); }
step resume	{ CALL test.resume(); }

permutation poll spend resume again is_spent check
permutation poll hold resume again is_held check
