/*
 * check_leak.c - a process that survives the failure of a call is afterwards
 * what it was: it holds no descriptor and no allocation more.
 *
 * One process runs tasks until it is at rest; then the first, second, third
 * ... call of a kind fails, each in a round of tasks of its own, for as long as
 * the process lives.  What it holds afterwards is compared with before; what
 * is more is no leak yet (a message that is kept), but what is more again
 * each time that the same call fails is one.  PAYONCE_COUNTDOWN and
 * PAYONCE_COUNTDOWN_ONLY choose as for check_countdown.
 */
#include <dirent.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/countdown/countdown.h"

#define WARM_ROUNDS	4
#define REST_MS		3000	/* to become what it was */
#define AGAIN		3	/* failures of one call that must not add up */

struct held {
	int64_t	live;		/* allocations */
	int	fds;
};

static const struct countdown rows[] = {
	{ "payonced", "alloc" }, { "payonced", "wait" },
	{ "payonced", "dup" }, { "payonced", "fork" },
	{ "payonced", "socketpair" }, { "payonced", "send" },
	{ "payonced", "recv" }, { "payonced", "event" },
	{ "payonced", "pq" },
	{ "payonced", "event-alloc" }, { "payonced", "pq-alloc" },
	{ "submit", "alloc" }, { "submit", "stat" }, { "submit", "write" },
	{ "submit", "fsync" }, { "submit", "rename" }, { "submit", "send" },
	{ "submit", "recv" }, { "submit", "timer" },
	{ "submit", "event" }, { "submit", "curl" }, { "submit", "syscall" },
	{ "submit", "event-alloc" }, { "submit", "curl-alloc" },
	{ "poll", "alloc" }, { "poll", "open" }, { "poll", "write" },
	{ "poll", "rename" }, { "poll", "event" }, { "poll", "curl" },
	{ "poll", "event-alloc" }, { "poll", "curl-alloc" },
	{ "exec", "alloc" }, { "exec", "open" }, { "exec", "fork" },
	{ "exec", "pipe" }, { "exec", "memfd" }, { "exec", "mkdir" },
	{ "exec", "event" }, { "exec", "event-alloc" },
};

static struct failat_page	*page;
static int			 survived;

static bool
is_alive(void)
{
	return page->pid > 0 && kill((pid_t)page->pid, 0) == 0;
}

static struct held
look(void)
{
	struct held held = { .live = page->live };
	DIR *dir = opendir(rig_printf("/proc/%d/fd", (int)page->pid));

	while (dir != NULL && readdir(dir) != NULL)
		held.fds++;
	if (dir != NULL)
		(void)closedir(dir);
	return held;
}

static void
run_round(const struct countdown *row, int n)
{
	int64_t paid = rig_enqueue(rig, "image", NULL);
	int64_t local = rig_enqueue(rig, "render", "{\"do\": \"ok\"}");

	countdown_wait(row, n, paid);
	countdown_wait(row, n, local);
	countdown_check_paid(row, n, paid);
	countdown_check_local(row, n, local);
}

/* False: it holds more than that, and goes on doing so. */
static bool
is_back(struct held was, int64_t until)
{
	struct held now = look();
	int polls = 0;

	while (is_alive() && (now.live > was.live || now.fds > was.fds)) {
		if (rig_now_ms() > until)
			return false;
		rig_backoff(&polls);
		now = look();
	}
	return true;
}

/* The least that it holds between tasks, once it has seen a few. */
static struct held
warm_up(const struct countdown *row)
{
	struct held least = { 0 };
	int i;

	page = countdown_arm(row, 0);
	rig_spawn_host(rig, 0);
	rig_wait_ready(rig, 0, 20000);
	for (i = 0; i < WARM_ROUNDS; i++)
		run_round(row, 0);
	rig_pause_ms(100);	/* a look too early demands only more */
	least = look();
	return least;
}

static void
cool_down(const struct countdown *row, int n)
{
	countdown_look(row, n);
	rig_wait_ready(rig, 0, 20000);
	countdown_stop(row, n);
	countdown_check_log(row, n);
}

/* One failure in a round, and a round without; false: not made so often. */
static bool
fail_once(const struct countdown *row, int n)
{
	page->left = n;
	/* else payonced would have nothing to start at work */
	if (strcmp(row->who, "payonced") == 0)
		countdown_strike("exec");
	run_round(row, n);
	if (page->left != 0) {
		page->left = 0;
		return false;
	}
	run_round(row, n);
	return true;
}

static void
check_leak(const struct countdown *row, int n, struct held *was)
{
	struct held more;
	int i;

	survived++;
	if (is_back(*was, rig_now_ms() + REST_MS))
		return;
	more = look();
	for (i = 0; i < AGAIN && is_alive(); i++)
		if (!fail_once(row, n))
			break;
	if (i == AGAIN && is_alive() && (!is_back((struct held){
	    .live = more.live + AGAIN - 1, .fds = more.fds + 64 },
	    rig_deadline(0)) || !is_back((struct held){ .live = INT64_MAX,
	    .fds = more.fds + AGAIN - 1 }, rig_deadline(0))))
		RIG_FAIL(rig, "%s: %s %d: leaks: allocations %lld, then %lld, "
		    "then %lld; descriptors %d, %d, %d", row->who, row->call,
		    n, (long long)was->live, (long long)more.live,
		    (long long)look().live, was->fds, more.fds, look().fds);
	*was = look();
}

static void
run_row(const struct countdown *row, int first)
{
	struct held was = warm_up(row);
	int n = first;

	for (;; n = countdown_next(n)) {
		if (!is_alive()) {
			cool_down(row, n);
			was = warm_up(row);
		}
		if (!fail_once(row, n))
			break;
		countdown_sum.runs++;
		if (is_alive())
			check_leak(row, n, &was);
	}
	cool_down(row, n);
	ck_assert_msg(n > 1 || getenv("PAYONCE_COUNTDOWN_ONLY") != NULL,
	    "%s %s: is never called", row->who, row->call);
	printf("%s %s: fewer than %d calls at work\n", row->who, row->call, n);
	(void)fflush(stdout);
}

START_TEST(test_no_leak)
{
	size_t i;
	int first;

	countdown_init();
	for (i = 0; i < SUITE_COUNT(rows); i++)
		if (countdown_is_wanted(&rows[i], &first) &&
		    (!countdown_is_sample() || i % 4 == 0))
			run_row(&rows[i], first);
	printf("%d calls failed at work, survived by %d processes that then "
	    "held no more than before\n", countdown_sum.runs, survived);
}
END_TEST

int
main(int argc, char **argv)
{
	const TTest *tests[] = { test_no_leak };

#ifdef PAYONCE_SANITIZED
	fputs("check_leak: a sanitizer wants to be loaded first\n", stderr);
	return 77;
#endif
	suite_lease_s = RIG_SHORT_LEASE_S;
	return suite_run(argc, argv, "leak", tests, SUITE_COUNT(tests), 14400);
}
