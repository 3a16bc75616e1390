# A reconnect calls configure() with unchanged settings and then enter(), in one
# transaction.  A reload that arrives between the two must wait, not deadlock.

setup		{ CALL test.reset(); CALL test.enter(); CALL test.configure(1); }
teardown	{ DELETE FROM payonce.kind; DELETE FROM payonce.host WHERE owner = 'other'; }

session reconnect
setup		{ BEGIN; }
step same	{ CALL test.configure(1); }
step enter	{ CALL test.enter(); COMMIT; }

session reload
step change	{ CALL test.configure(2); }
step check	{ SELECT test.expect((SELECT total FROM payonce.kind WHERE kind = 'clip'), 2); }

permutation same change enter check
