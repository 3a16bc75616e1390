/*
 * check_crash.c - death in every gap between two durable steps.
 *
 * doc/internals/FAULTPOINTS.md is the table: for each row one task runs, a
 * process dies (or stops) at that point, and the row, the ledger and receipts
 * must say exactly what the page says.  The points in the sources and on the
 * page are the same set.
 */
#include <sys/wait.h>

#include <dirent.h>
#include <ftw.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <check.h>

#include "tests/integration/crash/fault_table.h"
#include "tests/lib/pgtest.h"
#include "tests/lib/rig.h"

#define END_MS	25000

static struct fault	 faults[FAULT_MAX];
static size_t		 nfaults;
static bool		 is_named[FAULT_MAX];	/* in a source */
static struct rig	*rig;
static const char	*wanted;	/* NULL: everything */

/* A stop or a sleep beyond the lease is a death that comes later. */
static const struct {
	const char	*point;
	const char	*action;
} slow[] = {
	{ "submit.before_mark", "stop" },
	{ "submit.marked", "stop" },
	{ "submit.sent", "stop" },
	{ "submit.receipt", "delay 2500" },
	{ "poll.polling", "stop" },
	{ "exec.started", "stop" },
	{ "super.claimed", "delay 2500" },
	{ "super.marking", "delay 2500" },
	{ "super.marked", "delay 2500" },
	{ "super.recording", "delay 2500" },
	{ "super.completing", "delay 2500" },
};
#define NSLOW	((int)(sizeof(slow) / sizeof(slow[0])))

static bool		 crash_is_wanted(const char *action, const char *point);
static void		 crash_run(const struct fault *, const char *action);
static int		 crash_charges(const struct fault *, int64_t task);
static void		 crash_check(const struct fault *, int64_t task);
static void		 crash_wait_filed(int64_t task);
static int		 crash_read_source(const char *path,
			    const struct stat *, int type, struct FTW *);
static const struct fault *crash_find(const char *action, const char *point);

static void
setup(void)
{
	rig = rig_open();
	rig->lenient_log = true;	/* deaths are what is tested */
}

static void
teardown(void)
{
	rig_close(&rig);
}

START_TEST(test_row)
{
	const struct fault *f = &faults[_i];

	/* a "delay" is one of the slow ones */
	if (strcmp(f->action, "delay") != 0 &&
	    crash_is_wanted(f->action, f->point))
		crash_run(f, f->action);
}
END_TEST

START_TEST(test_slow)
{
	const struct fault *f = crash_find("delay", slow[_i].point);

	if (f == NULL)
		f = crash_find("kill", slow[_i].point);
	ck_assert_ptr_nonnull(f);
	rig->lease_s = 1;
	if (crash_is_wanted(slow[_i].action, slow[_i].point))
		crash_run(f, slow[_i].action);
}
END_TEST

/* Each point on the page is in the sources, and the other way round. */
START_TEST(test_page_is_complete)
{
	static const char *const folders[] = { "supervisor", "worker" };
	size_t i;

	for (i = 0; i < sizeof(folders) / sizeof(folders[0]); i++)
		ck_assert_int_eq(nftw(rig_printf("%s/%s", rig_srcdir(),
		    folders[i]), crash_read_source, 8, FTW_PHYS), 0);
	for (i = 0; i < nfaults; i++)
		ck_assert_msg(is_named[i], "%s is in no source",
		    faults[i].point);
}
END_TEST

/* By hand, an argument "kill submit.sent" chooses. */
static bool
crash_is_wanted(const char *action, const char *point)
{
	return wanted == NULL || strstr(rig_printf("%s %s", action, point),
	    wanted) != NULL;
}

/* One task, one death at the point, then the verdict. */
static void
crash_run(const struct fault *f, const char *action)
{
	bool is_exec = strncmp(f->point, "exec.", 5) == 0;
	bool is_super = strncmp(f->point, "super.", 6) == 0;
	bool is_orphan = strcmp(action, "orphan") == 0;
	int64_t task;
	pid_t pid;

	rig_start(rig);
	rig_inject(rig, f->point, is_orphan ? "delay 400" : action);
	task = rig_enqueue(rig, is_exec ? "render" : "image", is_exec ?
	    "{\"do\": \"ok\", \"s\": \"0.06\"}" : "{\"mock\": "
	    "{\"latency_ms\": 60}}");
	pid = rig_wait_taken(rig, f->point, 10000);
	if (is_orphan) {
		/* the next one starts while the orphan is still at work */
		rig_kill(rig);
		rig_start(rig);
	} else if (is_super && strcmp(action, "kill") == 0) {
		(void)rig_wait_exit(rig, 0, 5000);
		rig_start(rig);
	} else if (!is_super) {
		rig_wait_gone(rig, pid, 15000);
	}
	rig_wait_sql(rig, END_MS, "SELECT status IN ('SUCCEEDED', 'FAILED', "
	    "'CANCELED', 'OUTCOME_UNKNOWN') FROM payonce.generation_task "
	    "WHERE id = %lld", (long long)task);
	crash_check(f, task);
}

/*
 * What a dead worker has sent lies in the provider's socket: the provider may
 * read and charge it after we have parked the task.
 */
static int
crash_charges(const struct fault *f, int64_t task)
{
	if (f->charges_min > 0)
		rig_wait_posts(rig, task, f->charges_min, END_MS);
	return rig_count_charges(rig, task);
}

static void
crash_check(const struct fault *f, int64_t task)
{
	const char *status = rig_status(rig, task);
	struct rig_bill *bills;
	size_t i, n;
	int charges = crash_charges(f, task);
	bool is_parked = strcmp(status, "OUTCOME_UNKNOWN") == 0;
	bool is_done = strcmp(status, "SUCCEEDED") == 0;
	bool may_end_well = f->may_requeue || f->may_poll || f->may_be_done;

	if (!(is_parked && f->may_park) && !(is_done && may_end_well)) {
		rig_print_task(rig, task);
		RIG_FAIL(rig, "%s: the task is %s", f->point, status);
	}
	if (f->charges_min == -1)
		RIG_CHECK(rig, charges == 0);
	else
		RIG_CHECK(rig, charges >= f->charges_min &&
		    charges <= f->charges_max);
	/* a paid result was charged; polling never submits again */
	if (is_done && f->charges_min != -1) {
		RIG_CHECK(rig, charges == 1);
		rig_check_artifacts(rig, task, 1);
	}
	n = rig_ledger(rig, &bills);
	if (f->charges_min != -1)
		RIG_CHECK(rig, n <= 1);
	for (i = 0; i < n; i++) {
		RIG_CHECK(rig, bills[i].mark == 1);
		if (is_done)
			ck_assert_str_eq(bills[i].request_id, rig_sql(rig,
			    "SELECT remote_request_id FROM "
			    "payonce.generation_task WHERE id = %lld",
			    (long long)task));
	}
	free(bills);
	if (is_parked)
		ck_assert_str_ne(rig_reason(rig, task), "");
	/* an orphan may begin its receipt when the row has moved on already */
	if (strcmp(f->action, "orphan") != 0)
		crash_wait_filed(task);
}

/*
 * However it ended, its receipts leave the open folder, once nobody writes to
 * them any more: else that folder grows for ever.  A receipt that the row
 * knows already has time until the next round, which a start brings nearer.
 */
static void
crash_wait_filed(int64_t task)
{
	char *path = rig_printf("%s/receipts/open", rig->hosts[0].state_dir);
	char *name = rig_printf("%lld.", (long long)task);
	int64_t start = rig_now_ms();
	struct dirent *de;
	bool is_open = true, is_restarted = false;
	DIR *dir;

	while (is_open) {
		if (!is_restarted && rig_now_ms() - start > 500) {
			is_restarted = true;
			rig_stop(rig);
			rig_start(rig);
		}
		if (rig_now_ms() - start > END_MS)
			RIG_FAIL(rig, "a receipt of task %lld is still in %s",
			    (long long)task, path);
		rig_pause_ms(20);
		is_open = false;
		dir = opendir(path);
		ck_assert_ptr_nonnull(dir);
		while ((de = readdir(dir)) != NULL)
			is_open |= strncmp(de->d_name, name, strlen(name)) == 0;
		(void)closedir(dir);
	}
}

static const struct fault *
crash_find(const char *action, const char *point)
{
	size_t i;

	for (i = 0; i < nfaults; i++)
		if (strcmp(faults[i].action, action) == 0 &&
		    strcmp(faults[i].point, point) == 0)
			return &faults[i];
	return NULL;
}

/* Notes the points that a source names; each must be a row of the page. */
static int
crash_read_source(const char *path, const struct stat *st, int type,
    struct FTW *ftw)
{
	char line[1024], point[40];
	const char *p;
	size_t i;
	FILE *f;

	(void)st;	/* its name says what it is */
	(void)ftw;
	if (type != FTW_F || strcmp(path + strlen(path) - 2, ".c") != 0)
		return 0;
	f = fopen(path, "re");
	ck_assert_ptr_nonnull(f);
	while (fgets(line, sizeof(line), f) != NULL) {
		for (i = 0; i < nfaults; i++) {
			p = strstr(line, faults[i].point);
			is_named[i] |= p != NULL && p > line &&
			    p[-1] == '"' && p[strlen(faults[i].point)] == '"';
		}
		p = strstr(line, "INJECT");
		if (p != NULL && sscanf(p + strcspn(p, "("),
		    "(\"%39[a-z._]\"", point) == 1)
			ck_assert_msg(crash_find("kill", point) != NULL,
			    "%s of %s is not in FAULTPOINTS.md", point,
			    path);
	}
	(void)fclose(f);
	return 0;
}

int
main(int argc, char **argv)
{
	Suite *s = suite_create("crash");
	TCase *tc;
	SRunner *sr;
	int failed;

	if (!rig_has_inject()) {
		puts("fault points are not compiled in (--enable-inject)");
		return 77;
	}
	pgtest_start(argc, argv);
	wanted = argc > 1 ? argv[1] : NULL;
	nfaults = fault_table_read(rig_printf("%s/doc/internals/FAULTPOINTS.md",
	    rig_srcdir()), faults, FAULT_MAX);
	tc = tcase_create("page");
	tcase_add_test(tc, test_page_is_complete);
	suite_add_tcase(s, tc);
	tc = tcase_create("death");
	tcase_set_timeout(tc, 180);
	tcase_add_checked_fixture(tc, setup, teardown);
	tcase_add_loop_test(tc, test_row, 0, (int)nfaults);
	suite_add_tcase(s, tc);
	tc = tcase_create("slow");
	tcase_set_timeout(tc, 180);
	tcase_add_checked_fixture(tc, setup, teardown);
	tcase_add_loop_test(tc, test_slow, 0, NSLOW);
	suite_add_tcase(s, tc);
	sr = srunner_create(s);
	srunner_run_all(sr, CK_NORMAL);
	failed = srunner_ntests_failed(sr);
	srunner_free(sr);
	return failed == 0 ? 0 : 1;
}
