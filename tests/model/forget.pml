/*
 * forget.pml - one task under a database that forgets: a standby that lags is
 * promoted (another timeline), or a copy is put back (the same one); the last
 * commits are gone and tokens are given out again.  Two hosts with their
 * receipts and their incarnation files, the incarnations and the barrier, a
 * host that is dead for good or cut off, a person who requeues and waives.
 *
 * The steps of a host are those of supervisor/history.c and start.c, the
 * statements those of sql/functions/task/restore/history.sql.  A host's supervisor and worker
 * take fewer steps here than in submit.pml; SUBMITTED is an end.
 */
#include "row.inc"

#define W_NONE		0
#define W_ASSIGNED	1	/* submit.assigned */
#define W_INTENT	2	/* submit.intent, submit.before_mark */
#define W_MARKED	3	/* submit.marked */
#define W_SENT		4	/* submit.sent */
#define W_ANSWERED	5	/* submit.answered */
#define W_RECEIPT	6	/* submit.receipt */

#define N_NONE		0
#define N_OUT		1
#define N_ID		2

#ifndef BEATS
#define BEATS		1	/* beacons beside those of the barrier */
#endif

/* what the database holds beside the row: all of it goes back with it */
byte next_tok;			/* the sequence */
byte db_inc = 1;		/* the newest incarnation */
byte db_incs = 2;		/* a bit for each that it knows */
byte db_tl = 1;			/* the timeline that it was noted under */
bool db_lifted = true;		/* its barrier is down */
bool db_young;			/* no lease has passed since it was noted */
bool h_row[2];			/* payonce.host: there is such a host, */
bool h_app[2];			/* it has applied under the newest, */
bool h_waived[2];		/* a person has given it up under that, */
byte h_bea[2];			/* and its beacon */

/*
 * A receipt that was filed after the copy was made and is removed for its age:
 * kept_since is later than the copy's newest trace, and the copy waits for a
 * person (the pseudo host removed-receipts).
 */
#ifdef RETENTION
#define REMOVALS	1
#else
#define REMOVALS	0
#endif
byte removals = REMOVALS;
bool newer[4];			/* filed after the copy was made */
bool is_beyond;			/* such a one is removed */
bool is_too_old;		/* the copy waits for a person */

/* the copy, as long as it can still be used */
byte s_st, s_att = 1, s_tok, s_owner, s_next;
bool s_live, s_mark, s_id;
bool s_row0 = true, s_row1;	/* host 1 came after the first copy */
byte s_bea0, s_bea1;
byte failovers = 1, beats = BEATS;

byte tl = 1;			/* the server's timeline */
byte incs = 1;			/* an incarnation's id is never given twice */
byte top_tok;			/* of all histories */

bool up[2], gone[2];
bool chk[2], appl[2], told[2];	/* is_checked, is_applied, is_told */
bool behind[2];			/* has_forgotten */
byte inc[2];			/* the incarnation that it entered */
byte known[2], bea[2];		/* its file: incarnation and beacon */
byte st[2];			/* token of the lease that it holds */
byte w[2], wt[2], wa[2], wi[2], net[2];
bool conn[2];
byte rc[4], re[4];		/* receipt, and the incarnation of its intent */
bool filed[4], past[4];		/* it is filed; since before the beacon */
byte wire[2];
bool held[2], gave_up[2];	/* by attempt */

#define I(h, a)		((h) * 2 + (a) - 1)
#define RC(h, a)	rc[I(h, a)]
#define LOCKED(h, a)	(w[h] >= W_INTENT && wa[h] == (a))
#define READY(h)	(up[h] && chk[h] && appl[h])
#define HOLDS(h)	(st[h] != 0 && st[h] == row_tok && row_st == RUNNING)
#define RUNS(h)		(net[h] == N_OUT && wa[h] == row_att)

/* payonce.enter: why the database is not the one that the host knows */
#ifdef NO_TIMELINE
#define OTHER_TL	false
#else
#define OTHER_TL	(db_tl != tl)
#endif
#ifdef NO_BEACON
#define OLD_BEACON(h)	false
#else
#define OLD_BEACON(h)	(!h_row[h] || h_bea[h] < bea[h])
#endif
#define FORGOTTEN(h)	(((db_incs >> known[h]) & 1) == 0)
#define WENT_BACK(h)	(OTHER_TL || FORGOTTEN(h) || behind[h] ||	\
	(known[h] == db_inc && OLD_BEACON(h)))

/* payonce.fence: what a claim names must be there (PO001) */
#define ENTERED(h)	(inc[h] == db_inc && !OTHER_TL && !OLD_BEACON(h))
#define AWAITED(h)	(h_row[h] && !h_app[h] && !h_waived[h])
#ifdef NO_BARRIER
#define BARRIER		true
#else
#define BARRIER		(db_lifted || (!db_young && !AWAITED(0) &&	\
	!AWAITED(1) && !is_too_old))
#endif
#define MAY_CLAIM(h)	(READY(h) && ENTERED(h) && BARRIER)

/* a person's wait: whatever was sent has been answered or is given up */
#ifdef HASTY_WAIVE
#define WAITED		(h_waived[0] || (wire[row_att - 1] == 0 &&	\
	!RUNS(0) && !RUNS(1)))
#else
#define WAITED		(wire[row_att - 1] == 0 && !RUNS(0) && !RUNS(1) &&	\
	(!(h_waived[0] || h_waived[1]) || (wire[0] == 0 && wire[1] == 0 &&	\
	net[0] != N_OUT && net[1] != N_OUT)))
#endif
#ifdef EARLY_REQUEUE
#define MAY_DECIDE	WAITED
#else
#define MAY_DECIDE	(WAITED && BARRIER)
#endif

/* host_seen: a beacon on top of one that is not there would hide that */
#ifdef BLIND_BEACON
#define SEEN(h)		true
#else
#define SEEN(h)		(h_row[h] && h_bea[h] >= bea[h])
#endif

inline worker_gone(h)
{
	if
	:: net[h] == N_OUT -> wire[wa[h] - 1]++
	:: else
	fi;
	w[h] = W_NONE; wt[h] = 0; wa[h] = 0; wi[h] = 0; net[h] = N_NONE;
	conn[h] = false
}

inline dead_man(h)
{
	if
	:: w[h] != W_NONE && w[h] <= W_MARKED -> worker_gone(h)
	:: else
	fi
}

/*
 * One receipt as evidence (apply_receipt, catch_up).  The newest attempt
 * stands: a row that is behind has forgotten a person's decision.  An intent
 * of another incarnation counts as sent.  A host that is told reads those
 * that are open, and those filed since its beacon: one that knows better
 * shows that the database went back.  A living worker's is not read.
 */
#ifdef SAME_ATTEMPT
#define REACHES(a)	false
#else
#define REACHES(a)	((a) > row_att)
#endif
#ifdef INTENT_IS_NOTHING
#define SENT(h, a)	false
#else
#define SENT(h, a)	(RC(h, a) == R_INTENT && re[I(h, a)] != inc[h])
#endif
#define READS(h, a)	(!LOCKED(h, a) && (!told[h] || !past[I(h, a)]))
#ifdef NO_BEHIND
#define NOTICES(h)	false
#else
#define NOTICES(h)	told[h]
#endif

inline note_filed(i)
{
	filed[i] = true; newer[i] = REMOVALS > 0
}

inline apply_one(h, a)
{
	if
	:: READS(h, a) && (RC(h, a) == R_ID || (SENT(h, a) && row_st !=
	    SUBMITTED)) && (REACHES(a) || (a == row_att && (row_st == PENDING ||
	    (row_st == RUNNING && !row_mark)))) ->
		printf("receipt of host %d: attempt %d was forgotten\n", h, a);
		row_att = a; row_mark = true; row_live = false; row_tok = 0;
		if
		:: row_st == PENDING || row_st == SUBMITTED ->
			row_st = RUNNING; row_id = false
		:: else
		fi;
		if
		:: NOTICES(h) -> behind[h] = true
		:: else
		fi
	:: else
	fi;
	if
	:: READS(h, a) && RC(h, a) == R_ID && a == row_att && !row_id &&
	    (row_st == RUNNING || row_st == UNKNOWN) ->
		printf("receipt of host %d: id of attempt %d\n", h, a);
		row_st = SUBMITTED; row_mark = true; row_id = true;
		row_live = false;
		if
		:: NOTICES(h) && filed[I(h, a)] -> behind[h] = true
		:: else
		fi;
		note_filed(I(h, a))
	/* the row has gone on with another attempt: an event shows this one */
	:: READS(h, a) && RC(h, a) == R_ID && (row_id || row_att > a) ->
		note_filed(I(h, a))
	:: else
	fi
}

#define IS_OPEN(h, a)	(RC(h, a) == R_ID && !filed[I(h, a)] &&		\
	!LOCKED(h, a) && (row_id || (a) <= row_att || REACHES(a)))

inline note_beacon(h)
{
	bea[h]++;
	past[I(h, 1)] = filed[I(h, 1)]; past[I(h, 2)] = filed[I(h, 2)]
}

proctype Host(byte h)
{
end:	do
	:: d_step { !up[h] && !gone[h] -> up[h] = true }
	:: d_step { up[h] && !chk[h] ->
		printf("host %d enters\n", h);
		if
		:: WENT_BACK(h) ->
			incs++;
			printf("incarnation %d\n", incs);
			db_inc = incs; db_incs = db_incs | (1 << incs);
			db_tl = tl; db_lifted = false;
#ifndef NO_GRACE
			db_young = true;
#endif
#ifndef TOKENS_AGAIN
			next_tok = top_tok;
#endif
			h_app[0] = false; h_app[1] = false;
			h_waived[0] = false; h_waived[1] = false
		:: else
		fi;
		told[h] = h_row[h] && h_app[h] && known[h] == db_inc;
		if
		:: !h_row[h] || h_bea[h] < bea[h] -> h_bea[h] = bea[h]
		:: else
		fi;
#ifndef NO_KEPT_SINCE
		is_too_old = is_too_old || (!db_lifted && is_beyond);
#endif
		h_row[h] = true; inc[h] = db_inc; appl[h] = false;
		behind[h] = false; chk[h] = true }
	/* a receipt is as old as receipt_retention */
	:: d_step { READY(h) && told[h] && ENTERED(h) && removals > 0 &&
	    RC(h, 1) == R_ID && filed[I(h, 1)] ->
		removals--; RC(h, 1) = R_NONE; re[I(h, 1)] = 0;
		is_beyond = is_beyond || newer[I(h, 1)];
		filed[I(h, 1)] = false; past[I(h, 1)] = false;
		newer[I(h, 1)] = false }
	/* receipts before claims */
	:: d_step { up[h] && chk[h] && !appl[h] ->
		apply_one(h, 1); apply_one(h, 2);
		if
		:: behind[h] -> chk[h] = false
		:: else -> appl[h] = true
		fi }
	/* then those whose workers were alive; then the others may go on */
	:: d_step { READY(h) && !told[h] &&
#ifndef SKIP_LOCKED
	    !LOCKED(h, 1) && !LOCKED(h, 2) &&
#endif
	    true ->
		apply_one(h, 1); apply_one(h, 2);
		if
		:: inc[h] == db_inc ->
			printf("host %d has applied\n", h);
			note_beacon(h);
			h_app[h] = true; h_bea[h] = bea[h]; known[h] = db_inc;
			told[h] = true
		:: else -> chk[h] = false
		fi }
	/* and again and again those that are open */
	:: d_step { READY(h) && told[h] && IS_OPEN(h, 1) ->
		apply_one(h, 1); chk[h] = !behind[h] }
	:: d_step { READY(h) && told[h] && IS_OPEN(h, 2) ->
		apply_one(h, 2); chk[h] = !behind[h] }
	/* host_seen */
	:: d_step { READY(h) && told[h] && beats > 0 ->
		beats--;
		if
		:: SEEN(h) ->
			note_beacon(h); h_row[h] = true; h_bea[h] = bea[h]
		:: else -> chk[h] = false
		fi }
	/* a claim is refused where the history is another one */
	:: d_step { READY(h) && !ENTERED(h) -> chk[h] = false }

	:: d_step { MAY_CLAIM(h) && st[h] == 0 && w[h] == W_NONE &&
	    row_st == PENDING ->
		printf("super.claimed host %d attempt %d\n", h, row_att);
		db_lifted = true; db_young = false;
		next_tok++; row_tok = next_tok;
		if
		:: next_tok > top_tok -> top_tok = next_tok
		:: else
		fi;
		row_st = RUNNING; row_live = true; row_owner = h;
		st[h] = row_tok; w[h] = W_ASSIGNED; wt[h] = row_tok;
		wa[h] = row_att; wi[h] = inc[h]; conn[h] = true }
	/* the row decides; of our own receipts the lock and the id count */
	:: d_step { MAY_CLAIM(h) && row_st == RUNNING && !row_live &&
	    !row_mark ->
		printf("host %d requeues\n", h);
		db_lifted = true; db_young = false;
		row_st = PENDING; row_tok = 0 }
	:: d_step { MAY_CLAIM(h) && row_st == RUNNING && !row_live &&
	    row_mark && !LOCKED(h, row_att) && RC(h, row_att) != R_ID ->
		printf("host %d parks\n", h);
		db_lifted = true; db_young = false;
		row_st = UNKNOWN; row_tok = 0 }

	/* the lease is lost, or its worker is dead */
	:: d_step { READY(h) && st[h] != 0 && (!HOLDS(h) || !row_live) ->
		dead_man(h); st[h] = 0; conn[h] = false }
	:: d_step { READY(h) && HOLDS(h) && row_live && w[h] == W_NONE ->
		row_live = false; st[h] = 0 }
	od
}

#ifdef NO_OWN_CHECK
#define OPENS(h)	true
#else
/* a receipt that holds evidence is not opened again */
#define OPENS(h)	(RC(h, wa[h]) <= R_UNSENT &&			\
	!(RC(h, wa[h]) == R_INTENT && re[I(h, wa[h])] != wi[h]))
#endif

proctype Worker(byte h)
{
end:	do
	:: d_step { w[h] == W_ASSIGNED && OPENS(h) ->
		printf("submit.intent host %d\n", h);
		RC(h, wa[h]) = R_INTENT; re[I(h, wa[h])] = wi[h];
		filed[I(h, wa[h])] = false; past[I(h, wa[h])] = false;
		w[h] = W_INTENT }
	/* then the row is told so, and decides */
	:: d_step { w[h] == W_ASSIGNED && !OPENS(h) ->
		if
		:: up[h] && HOLDS(h) -> row_mark = true; row_live = false
		:: else
		fi;
		worker_gone(h) }
	:: d_step { w[h] == W_INTENT && conn[h] && up[h] ->
		if
		:: row_st == RUNNING && row_tok == wt[h] && row_live &&
		    !row_mark ->
			printf("submit.marked host %d\n", h);
			row_mark = true; w[h] = W_MARKED
		:: else -> RC(h, wa[h]) = R_UNSENT; worker_gone(h)
		fi }
	:: d_step { w[h] == W_INTENT && !conn[h] ->
		RC(h, wa[h]) = R_UNSENT; worker_gone(h) }
	:: d_step { w[h] == W_MARKED ->
		printf("submit.sent host %d attempt %d\n", h, wa[h]);
		net[h] = N_OUT; w[h] = W_SENT }
	:: d_step { w[h] == W_SENT && net[h] == N_ID ->
		printf("submit.answered host %d\n", h);
		net[h] = N_NONE; w[h] = W_ANSWERED }
	:: d_step { w[h] == W_ANSWERED ->
		printf("submit.receipt host %d\n", h);
		RC(h, wa[h]) = R_ID; held[wa[h] - 1] = true; w[h] = W_RECEIPT }
	/* a record by its token, if its supervisor still holds it */
	:: d_step { w[h] == W_RECEIPT && conn[h] && up[h] && HOLDS(h) &&
	    row_mark ->
		printf("super.recorded host %d\n", h);
		row_st = SUBMITTED; row_id = true; row_live = false; st[h] = 0;
		note_filed(I(h, wa[h]));
#ifdef NO_RETENTION
		RC(h, wa[h]) = R_NONE;
#endif
		worker_gone(h) }
	:: d_step { w[h] == W_RECEIPT && (!conn[h] || (up[h] &&
	    !(HOLDS(h) && row_mark))) -> worker_gone(h) }
	od
}

inline charge(a)
{
	printf("charge for attempt %d\n", a);
	since++;
	billed[(a) - 1] = true;
	assert(since <= 1)
}

proctype Provider(byte h)
{
end:	do
	:: d_step { net[h] == N_OUT -> net[h] = N_ID; charge(wa[h]) }
	/* h is the attempt here: a dead worker's request still arrives */
	:: d_step { wire[h] > 0 -> wire[h]--; charge(h + 1) }
	:: d_step { wire[h] > 0 -> wire[h]-- }
	od
}

/*
 * park_waived: what the host may have sent.  That another one leases the row
 * says nothing: that lease may be as old as the copy.
 */
#ifdef WAIVE_UNSENT
#define PARKS		false
#elif defined(WAIVE_UNLEASED)
#define PARKS		(!row_mark && (row_st == PENDING ||		\
	(row_st == RUNNING && !(row_live && row_owner == 1 && !AWAITED(1)))))
#else
#define PARKS		(!row_mark && (row_st == PENDING || row_st == RUNNING))
#endif

proctype Person()
{
end:	do
	:: d_step { row_st == UNKNOWN && humans > 0 && row_att == 1 &&
	    MAY_DECIDE ->
		printf("person: requeue of attempt %d\n", row_att);
		if
		/* cut off, its leases were not renewed either */
		:: w[0] != W_NONE && (wa[0] == row_att || h_waived[0]) ->
			dead_man(0)
		:: else
		fi;
		if
		:: wa[1] == row_att -> dead_man(1)
		:: else
		fi;
		humans--; gave_up[row_att - 1] = true; row_att++;
		row_st = PENDING; row_mark = false; row_id = false;
		row_tok = 0; since = 0 }
	/* a host that does not come: gone for good, or cut off for now */
	:: d_step { AWAITED(0) && !db_lifted && !(up[0] && chk[0]) ->
		printf("person: waives host 0\n");
		if
		:: PARKS ->
			row_st = UNKNOWN; row_mark = true; row_tok = 0;
			row_live = false
		:: else
		fi;
		h_waived[0] = true }
	:: d_step { is_too_old && !db_lifted ->
		printf("person: waives the removed receipts\n");
		if
		:: PARKS ->
			row_st = UNKNOWN; row_mark = true; row_tok = 0;
			row_live = false
		:: else
		fi;
		is_too_old = false; is_beyond = false }
	od
}

inline forget()
{
	failovers--;
	row_st = s_st; row_att = s_att; row_tok = s_tok; row_owner = s_owner;
	row_live = s_live; row_mark = s_mark; row_id = s_id; next_tok = s_next;
	h_row[0] = s_row0; h_row[1] = s_row1;
	h_app[0] = s_row0; h_app[1] = s_row1;
	h_bea[0] = s_bea0; h_bea[1] = s_bea1;
	s_st = 0; s_att = 0; s_tok = 0; s_owner = 0; s_live = false;
	s_mark = false; s_id = false; s_next = 0; s_row0 = false;
	s_row1 = false; s_bea0 = 0; s_bea1 = 0;
#ifndef POOLER
	chk[0] = false; chk[1] = false
#endif
}

/*
 * A copy that is put back within the same timeline is older than a beacon of
 * each host that may claim; a single host's receipts show a younger one, too,
 * where all that it has sent was answered.
 */
#ifdef YOUNG_COPY
#define YOUNG		true
#elif defined(QUIET_COPY)
#define YOUNG		(w[0] == W_NONE && w[1] == W_NONE &&		\
	rc[0] != R_INTENT && rc[1] != R_INTENT)
#else
#define YOUNG		false
#endif

proctype Standby()
{
end:	do
	:: d_step { failovers > 0 && (s_st != row_st || s_att != row_att ||
	    s_tok != row_tok || s_mark != row_mark || s_id != row_id ||
	    s_live != row_live || s_row1 != h_row[1] || s_bea0 != h_bea[0] ||
	    s_bea1 != h_bea[1]) ->
		s_st = row_st; s_att = row_att; s_tok = row_tok;
		s_owner = row_owner; s_live = row_live; s_mark = row_mark;
		s_id = row_id; s_next = next_tok; s_row0 = h_row[0];
		s_row1 = h_row[1]; s_bea0 = h_bea[0]; s_bea1 = h_bea[1];
		newer[0] = false; newer[1] = false; newer[2] = false;
		newer[3] = false }
	/* promoted as it is: what came after its last copy is forgotten */
	:: d_step { failovers > 0 ->
		printf("failover\n"); tl++; forget() }
	:: d_step { failovers > 0 && (gone[0] || YOUNG || s_bea0 < bea[0]) &&
	    (gone[1] || YOUNG || s_bea1 < bea[1]) ->
		printf("a copy is put back\n"); forget() }
	od
}

/* A host that the database has forgotten comes within a lease. */
#ifdef LATE_HOST
#define ALL_CAME	true
#else
#define ALL_CAME	(h_row[0] && (h_row[1] || gone[1]))
#endif

proctype Trouble(byte h)
{
end:	do
	:: d_step { crashes > 0 && up[h] -> crashes--;
		printf("supervisor of host %d dies\n", h);
		up[h] = false; chk[h] = false; appl[h] = false; told[h] = false;
		behind[h] = false; inc[h] = 0; st[h] = 0; conn[h] = false }
	:: d_step { crashes > 0 && w[h] != W_NONE -> crashes--;
		printf("worker of host %d dies\n", h);
		worker_gone(h) }
	/* for good, with its disk */
	:: d_step { h == 0 && crashes > 0 && !gone[0] && !gone[1] -> crashes--;
		printf("host 0 is gone\n");
		up[0] = false; gone[0] = true; chk[0] = false; appl[0] = false;
		told[0] = false; behind[0] = false; inc[0] = 0; st[0] = 0;
		if
		:: w[0] != W_NONE -> worker_gone(0)
		:: else
		fi }
	:: d_step { row_owner == h && row_st == RUNNING && row_live &&
	    (st[h] != row_tok || pauses > 0) ->
		if
		:: st[h] == row_tok -> pauses--
		:: else
		fi;
		if
		:: wt[h] == row_tok -> dead_man(h)
		:: else
		fi;
		row_live = false }
	/* a lease since the incarnation was noted */
	:: d_step { h == 0 && db_young && ALL_CAME -> db_young = false }
	od
}

/* what is removed is told by nobody */
#define KEPT(a)		(!held[(a) - 1] || gave_up[(a) - 1] || gone[0] ||	\
	removals < REMOVALS ||							\
	(row_id && (row_att == (a) || filed[I(0, a)] || filed[I(1, a)])))

proctype End()
{
	timeout ->
#ifndef ONLY_MONEY
	/* the task ended */
	assert(row_st == SUBMITTED || (row_st == UNKNOWN && (humans == 0 ||
	    row_att == 2)));
	/* an id that a receipt holds is on the row */
	assert(KEPT(1) && KEPT(2));
#endif
	skip
}

init
{
	d_step {
		up[0] = true; chk[0] = true; appl[0] = true; told[0] = true;
		inc[0] = 1; known[0] = 1; bea[0] = 1; h_row[0] = true;
		h_app[0] = true; h_bea[0] = 1;
#ifdef ALONE
		gone[1] = true;
#else
		up[1] = true; chk[1] = true; appl[1] = true; told[1] = true;
		inc[1] = 1; known[1] = 1; bea[1] = 1; h_row[1] = true;
		h_app[1] = true; h_bea[1] = 1
#endif
	};
	atomic {
		run Host(0); run Host(1);
		run Worker(0); run Worker(1);
		run Provider(0); run Provider(1);
		run Trouble(0); run Trouble(1);
		run Person(); run Standby(); run End()
	}
}
