# A caller gets the provider's refusal before the host has recorded it.  If the
# host does so while the retry is being admitted, the refusal is not replayed.

setup		{
	CALL test.reset();
	CALL test.start('run');
	CALL test.write('mark');
	CALL test.close('error');
}

session host
step reject	{ CALL test.write('reject', 'http_400', json_build_object('http_status', 400)); }

session gateway
step retry	{ CALL test.interruptible(); CALL test.admit(2, 'run'); }
step again	{ CALL test.admit(2, 'run'); }
step check	{
	SELECT test.expect((SELECT outcome FROM test.reply), 'ordered'),
	    test.expect(array_agg(payonce.run_n_of(dedupe_key) ORDER BY id), ARRAY[NULL, 1])
	  FROM payonce.generation_task;
}

session control
setup		{ CALL test.arm(); }
step resume	{ CALL test.resume(); }

permutation retry reject resume again check
