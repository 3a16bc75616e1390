# One gateway reports the delivery of a run's second sample while another admits
# the next identical request.  That request gets a new sample.

setup		{
	CALL test.reset();
	CALL test.start('run');
	CALL test.close('received');
	CALL test.start('run');
	INSERT INTO payonce.gateway_lease VALUES (1, 'address', 1, 'infinity');
}

session first
step deliver	{ CALL test.close('received'); }

session second
step ask	{ CALL test.interruptible(); CALL test.admit(2, 'run'); }
step again	{ CALL test.admit(2, 'run'); }
step check	{ SELECT test.expect((SELECT outcome FROM test.reply), 'ordered'); }

session control
setup		{ CALL test.arm(); }
step resume	{ CALL test.resume(); }

permutation ask deliver resume again check
