# A blocked call is canceled, but the result of that transaction does not reach
# the gateway.  The next poll returns the same refusal.

setup		{ CALL test.reset(); CALL test.start('keyed'); CALL test.block('kind_held'); }

session broken
step lose	{ CALL test.poll(); DELETE FROM test.reply; }

session gateway
step poll	{ CALL test.interruptible(); CALL test.poll(); }
step again	{ CALL test.poll(); }
step check	{ SELECT test.expect((SELECT outcome FROM test.reply), 'kind_held'); }

session control
setup		{ CALL test.arm(); }
step resume	{ CALL test.resume(); }

permutation lose poll resume again check
