/*
 * crash.c - runs one task into a fault point and checks its recovery.
 */
#include "tests/integration/crash/crash.h"

#include <dirent.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>

#include <check.h>

#include "tests/lib/rig.h"

#define END_MS	45000

static struct rig	*rig;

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

void
crash_run(const struct fault *f, const char *action, int lease_s)
{
	bool is_exec = strncmp(f->point, "exec.", 5) == 0;
	bool is_super = strncmp(f->point, "super.", 6) == 0;
	bool is_orphan = strcmp(action, "orphan") == 0;
	int64_t task;
	pid_t pid;

	rig = rig_open();
	rig->lenient_log = true;
	rig->lease_s = lease_s;
	rig_start(rig);
	rig_inject(rig, f->point, is_orphan ? "stop" : action);
	task = rig_enqueue(rig, is_exec ? "render" : "image", is_exec ?
	    "{\"do\": \"ok\", \"s\": \"0.06\"}" : "{\"mock\": "
	    "{\"latency_ms\": 60}}");
	pid = rig_wait_taken(rig, f->point, 10000);
	if (is_orphan) {
		/* the next one starts while the orphan is still at work */
		rig_kill(rig);
		rig_start(rig);
		(void)kill(pid, SIGCONT);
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
	rig_close(&rig);
}

const struct fault *
crash_find(const struct fault *faults, size_t nfaults,
    const char *action, const char *point)
{
	size_t i;

	for (i = 0; i < nfaults; i++)
		if (strcmp(faults[i].action, action) == 0 &&
		    strcmp(faults[i].point, point) == 0)
			return &faults[i];
	return NULL;
}

bool
crash_is_wanted(const char *wanted, const char *action, const char *point)
{
	return wanted == NULL || strstr(rig_printf("%s %s", action, point),
	    wanted) != NULL;
}
