# A purge deletes an old task while the task API repeats its order.  The caller gets
# the old task or a new one, and never an error or an object that has no row.

setup		{
	CALL test.reset();
	DELETE FROM payonce.api_task;
	INSERT INTO payonce.kind (kind, provider, by_host) VALUES ('chat', 'p', 'host')
	    ON CONFLICT DO NOTHING;
	ALTER FUNCTION payonce.api_call RESET lock_timeout;
}

session gateway
step first	{ CALL test.order_task(); DELETE FROM test.reply; }
step repeat	{ CALL test.interruptible(); CALL test.order_task(); }
step again	{ CALL test.order_task(); }
step check	{ SELECT test.expect(count(task_id), 1) FROM test.reply; }

session operator
step purge	{ DELETE FROM payonce.generation_task; }

session control
setup		{ CALL test.arm(); }
step resume	{ CALL test.resume(); }

permutation first repeat purge resume again check
