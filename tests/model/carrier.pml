/*
 * carrier.pml - one row and up to three vendor batches that may carry it.
 *
 * submit.pml and forget.pml show that a task is sent at most once for each mark,
 * and that a receipt reaches the database.  This model takes that for the carrier,
 * and checks what the row makes of it.  Carrier n holds the row's attempt n.
 */
#define N 3
#define NONE 0
mtype = { PENDING, RUNNING, SUBMITTED, PARKED, ENDED, OPEN, RAN, UNRUN };

typedef Database {
	mtype	row = PENDING;
	byte	attempt;
	mtype	carrier[N];	/* RUNNING: marked; SUBMITTED: with its id */
};
Database db, copy;
mtype	vendor[N];
bool	may_send[N], receipt[N];
bool	has_copy, is_barred, failed_over;
bool	lacks_input;		/* the row was restored from a receipt */
byte	since;			/* bills since a person's decision */
byte	decided;		/* the first attempt after that */

#define FOLLOWS(n)	(db.attempt == n && db.row != PENDING && db.row != ENDED)

inline requeue() {
	db.row = PENDING;
	db.attempt++
}

inline assign(to, from) {
	to.row = from.row;
	to.attempt = from.attempt;
	to.carrier[0] = from.carrier[0];
	to.carrier[1] = from.carrier[1];
	to.carrier[2] = from.carrier[2]
}

/* restore_rows(), with catch_up() */
inline replay(n) {
	if
	:: receipt[n] ->
		if
		:: db.carrier[n] == NONE || db.carrier[n] == PENDING ->
			db.carrier[n] = RUNNING
		:: else
		fi;
#ifndef NO_MANIFEST
		if
		:: db.row != ENDED && (db.attempt < n || (db.attempt == n &&
		    (db.row == PENDING || db.row == RUNNING))) ->
			db.row = SUBMITTED;
			db.attempt = n
		:: else
		fi
#endif
	:: else
	fi
}

active [N] proctype Carrier() {
	byte n = _pid;
end:	do
	/* gather() */
	:: d_step { !is_barred && db.row == PENDING && db.attempt == n ->
		db.row = RUNNING; db.carrier[n] = PENDING }
	/* mark_carrier() */
	:: d_step { !is_barred && db.carrier[n] == PENDING && FOLLOWS(n) &&
	    db.row == RUNNING ->
		db.carrier[n] = RUNNING; may_send[n] = true; receipt[n] = true;
#ifndef TWO_COMMITS
		db.row = SUBMITTED
#endif
	}
	/* dissolve(): a cancel, a hold or a budget came before the mark */
	:: d_step { !is_barred && FOLLOWS(n) && db.row == RUNNING ->
		db.carrier[n] = ENDED; requeue() }
	:: d_step { may_send[n] -> may_send[n] = false; vendor[n] = OPEN }
	:: d_step { may_send[n] -> may_send[n] = false }	/* a crash */
	:: d_step { vendor[n] == OPEN -> vendor[n] = RAN;
		since = since + (n >= decided); assert(since <= 1) }
	:: d_step { vendor[n] == OPEN -> vendor[n] = UNRUN }
	/* the response, its receipt, a look-up or a person's adopt */
	:: d_step { vendor[n] != 0 &&
	    (db.carrier[n] == RUNNING || db.carrier[n] == PARKED) ->
		db.carrier[n] = SUBMITTED }
	/* a miss, a deadline, or a line that is missing or repeated */
	:: d_step { db.carrier[n] == RUNNING || db.carrier[n] == SUBMITTED ->
		db.carrier[n] = PARKED }
	/* follow() */
	:: d_step { !is_barred && FOLLOWS(n) && db.carrier[n] == PARKED ->
#ifdef REQUEUE_MISSING
		requeue()
#else
		db.row = PARKED
#endif
	}
	:: d_step { FOLLOWS(n) && db.carrier[n] == SUBMITTED && db.row == PARKED ->
		db.row = SUBMITTED }
	/* apply_lines() */
	:: d_step { FOLLOWS(n) && db.carrier[n] == SUBMITTED && vendor[n] == RAN ->
		db.row = ENDED }
	:: d_step {
#ifndef EARLY_EXPIRY
	    !is_barred &&
#endif
#ifdef STALE_LINE
	    db.row == SUBMITTED && db.attempt < N &&
#else
	    FOLLOWS(n) &&
#endif
	    db.carrier[n] == SUBMITTED && vendor[n] == UNRUN ->
		/* Such a row fails instead, and a repeat of its order is bought. */
		assert(!lacks_input || n == N - 1 || vendor[n + 1] != RAN);
		requeue() }
	/* one resolve */
	:: d_step { !is_barred && FOLLOWS(n) && db.carrier[n] == PARKED ->
		db.carrier[n] = ENDED; requeue(); decided = n + 1; since = 0 }
	od
}

active proctype Failover() {
end:	do
	:: d_step { !has_copy -> assign(copy, db); has_copy = true }
	:: d_step { has_copy && !failed_over ->
		assign(db, copy); failed_over = true; is_barred = true;
		lacks_input = copy.carrier[0] == NONE && receipt[0] }
	:: d_step { is_barred -> replay(0) }	/* one host reports first */
	:: d_step { is_barred -> replay(2); replay(0); replay(1); is_barred = false }
	od
}
