/*
 * check_countdown.c - each call that can fail does so once, at each place
 * where the program makes it: allocations, files, processes, sockets, timers,
 * libevent, libpq, libcurl, and what those allocate themselves.
 *
 * For each process and call, the first, second, third ... call fails, until a
 * run makes fewer of them.  After each the tasks come to their end: nobody dies
 * of a signal or in silence, nothing is paid twice, no id is lost.  By default
 * most numbers are left out; PAYONCE_COUNTDOWN=1 tries every one, 10 each
 * tenth, and PAYONCE_COUNTDOWN_ONLY=submit (or submit:fsync, submit:fsync:3)
 * those of one process, one call, and one number on.
 */
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "tests/countdown/countdown.h"

#define LAST	30	/* allocations, from before the answer to the end */

static const struct countdown rows[] = {
	{ "payonced", "alloc" }, { "payonced", "open" },
	{ "payonced", "write" }, { "payonced", "read" },
	{ "payonced", "fsync" }, { "payonced", "ftruncate" },
	{ "payonced", "rename" }, { "payonced", "unlink" },
	{ "payonced", "mkdir" }, { "payonced", "stat" },
	{ "payonced", "flock" }, { "payonced", "dup" },
	{ "payonced", "fork" }, { "payonced", "wait" },
	{ "payonced", "signal" }, { "payonced", "user" },
	{ "payonced", "socketpair" }, { "payonced", "socket" },
	{ "payonced", "send" }, { "payonced", "recv" },
	{ "payonced", "event" }, { "payonced", "pq" },
	{ "payonced", "seccomp" }, { "payonced", "confuse" },
	{ "payonced", "event-alloc" }, { "payonced", "pq-alloc" },
	{ "payonced", "confuse-alloc" }, { "payonced", "seccomp-alloc" },
	{ "submit", "alloc" }, { "submit", "open" }, { "submit", "write" },
	{ "submit", "read" }, { "submit", "fsync" }, { "submit", "rename" },
	{ "submit", "mkdir" }, { "submit", "stat" }, { "submit", "dup" },
	{ "submit", "wait" }, { "submit", "signal" }, { "submit", "socket" },
	{ "submit", "send" }, { "submit", "recv" }, { "submit", "timer" },
	{ "submit", "event" }, { "submit", "curl" }, { "submit", "syscall" },
	{ "submit", "seccomp" }, { "submit", "event-alloc" },
	{ "submit", "curl-alloc" }, { "submit", "seccomp-alloc" },
	{ "poll", "alloc" }, { "poll", "open" }, { "poll", "write" },
	{ "poll", "read" }, { "poll", "rename" }, { "poll", "mkdir" },
	{ "poll", "stat" }, { "poll", "dup" }, { "poll", "signal" },
	{ "poll", "send" }, { "poll", "recv" }, { "poll", "event" },
	{ "poll", "curl" }, { "poll", "syscall" }, { "poll", "event-alloc" },
	{ "poll", "curl-alloc" },
	{ "exec", "alloc" }, { "exec", "open" }, { "exec", "write" },
	{ "exec", "read" }, { "exec", "seek" }, { "exec", "dup" },
	{ "exec", "fork" }, { "exec", "wait" }, { "exec", "signal" },
	{ "exec", "user" }, { "exec", "pipe" }, { "exec", "memfd" },
	{ "exec", "mkdir" }, { "exec", "send" }, { "exec", "recv" },
	{ "exec", "event" }, { "exec", "event-alloc" },
};

/*
 * Receipts that add up are more to read, for ever one call more per run: each
 * start finds those of the first run, which the database knows.
 */
static void
renew_receipts(void)
{
	char *path = rig_printf("%s/receipts", rig->hosts[0].state_dir);
	char *first = rig_printf("%s.first", path);
	const char *keep[] = { "/bin/cp", "-a", path, first, NULL };
	const char *drop[] = { "/bin/rm", "-rf", path, NULL };
	const char *renew[] = { "/bin/cp", "-a", first, path, NULL };

	if (access(first, F_OK) == -1)
		ck_assert_int_eq(rig_run(rig, keep, NULL), 0);
	ck_assert_int_eq(rig_run(rig, drop, NULL), 0);
	ck_assert_int_eq(rig_run(rig, renew, NULL), 0);
}

/* False: the call was not made so often. */
static bool
run_once(const struct countdown *row, int n)
{
	int64_t paid, local, start = rig_now_ms();
	bool is_reached;

	(void)countdown_arm(row, n);
	paid = rig_enqueue(rig, "image", NULL);
	local = rig_enqueue(rig, "render", "{\"do\": \"ok\"}");
	rig_spawn_host(rig, 0);
	countdown_wait(row, n, paid);
	countdown_wait(row, n, local);
	countdown_look(row, n);
	rig_wait_ready(rig, 0, 20000);
	countdown_stop(row, n);
	is_reached = countdown_has_failed();
	countdown_sum.runs += is_reached && n > 0;
	countdown_check_paid(row, n, paid);
	countdown_check_local(row, n, local);
	countdown_check_log(row, n);
	renew_receipts();
	if (getenv("PAYONCE_COUNTDOWN_ONLY") != NULL) {
		printf("%s %s %d: %s, %lld ms\n", row->who, row->call, n,
		    rig_status(rig, paid), (long long)(rig_now_ms() - start));
		(void)fflush(stdout);
	}
	return is_reached;
}

START_TEST(test_each_call)
{
	size_t i;
	int n;

	countdown_init();
	(void)run_once(&rows[0], 0);	/* nothing fails: receipts to read */
	for (i = 0; i < SUITE_COUNT(rows); i++) {
		if (!countdown_is_wanted(&rows[i], &n) ||
		    (countdown_is_sample() && i % 2 != 0))
			continue;
		for (; run_once(&rows[i], n); n = countdown_next(n))
			;
		/* a row, or a library that was not loaded, shows nothing */
		ck_assert_msg(n > 1 || getenv("PAYONCE_COUNTDOWN_ONLY") != NULL,
		    "%s %s: is never called", rows[i].who, rows[i].call);
		printf("%s %s: fewer than %d calls\n", rows[i].who,
		    rows[i].call, n);
		(void)fflush(stdout);
	}
	printf("%d calls failed; payonced left %d times and workers %d times, "
	    "each with a reason\n", countdown_sum.runs, countdown_sum.exits,
	    countdown_sum.deaths);
}
END_TEST

/*
 * A paid answer is read, even when there is no memory for it at first.  It is
 * among the last that a submit worker allocates for.
 */
START_TEST(test_paid_answer)
{
	static const struct countdown row = { "submit", "alloc" };
	int total, n;

	if (!countdown_is_sample())
		return;		/* test_each_call comes to each place */
	countdown_init();
	(void)run_once(&row, INT_MAX);
	total = countdown_made(INT_MAX);
	ck_assert_int_gt(total, LAST);
	for (n = total - LAST; n < total; n += 4)
		ck_assert(run_once(&row, n));
}
END_TEST

int
main(int argc, char **argv)
{
	const TTest *tests[] = { test_paid_answer, test_each_call };

#ifdef PAYONCE_SANITIZED
	fputs("check_countdown: a sanitizer wants to be loaded first\n",
	    stderr);
	return 77;
#endif
	suite_lease_s = RIG_SHORT_LEASE_S;
	return suite_run(argc, argv, "countdown", tests, SUITE_COUNT(tests),
	    21600);
}
