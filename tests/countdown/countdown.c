/*
 * countdown.c - arms one process of a rig, and looks at what came of it.
 *
 * Owns the page that failat.c shares, and the sum of the run.
 */
#include "tests/countdown/countdown.h"

#include <sys/mman.h>
#include <sys/wait.h>

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/num.h"

#define END_MS		60000
/* libconfuse's scanner says it itself, and ends the process */
#define FLEX		"out of dynamic memory in yy"

static void	look_at_line(const struct countdown *, int n, const char *line);
static bool	has_reason(const char *name, long pid);
static bool	says_why(const char *line, long pid);
static void	put_page(const struct countdown *, int n);

struct countdown_sum	countdown_sum;

static struct failat_page	*page;
static long			 log_from;	/* payonced's log, bytes */

void
countdown_init(void)
{
	rig->lenient_log = true;
	rig->worker = rig_printf("%s/worker", rig->dir);
	rig->kinds = rig_printf(KIND_FAL("image", 4, "") "kind render { "
	    "command = {\"%s/tests/integration/job\"} concurrency = 2 "
	    "timeout = 60 }\n", rig_srcdir());
}

/* A file anew each time: a process of before may still hold the last one. */
static void
put_page(const struct countdown *row, int n)
{
	struct failat_page first = { .left = n };
	char *path = rig_printf("%s/page", rig->dir);
	int fd;

	(void)snprintf(first.call, sizeof(first.call), "%s", row->call);
	if (page != NULL)
		(void)munmap(page, sizeof(*page));
	(void)unlink(path);	/* the first time there is none */
	fd = open(path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	if (fd == -1 || write(fd, &first, sizeof(first)) != sizeof(first))
		RIG_FAIL(rig, "%s cannot be written", path);
	page = mmap(NULL, sizeof(*page), PROT_READ | PROT_WRITE, MAP_SHARED,
	    fd, 0);
	(void)close(fd);
	ck_assert(page != MAP_FAILED);
}

struct failat_page *
countdown_arm(const struct countdown *row, int n)
{
	static const char *env[3];
	FILE *f = fopen(rig->hosts[0].log, "re");

	log_from = f != NULL && fseek(f, 0, SEEK_END) == 0 ? ftell(f) : 0;
	if (f != NULL)
		(void)fclose(f);
	put_page(row, n);
	env[0] = rig_printf("LD_PRELOAD=%s/tests/countdown/failat.so",
	    rig_builddir());
	env[1] = rig_printf("FAILAT_PAGE=%s/page", rig->dir);
	rig_write_file(rig, rig->worker, rig_printf("#!/bin/sh\n"
	    "case \"$*\" in *'-r %s '*) export %s %s ;; esac\n"
	    "exec %s/payonce-worker \"$@\"\n", row->who, env[0], env[1],
	    rig_builddir()), 0755);
	rig->hosts[0].env = strcmp(row->who, "payonced") == 0 ? env : NULL;
	return page;
}

bool
countdown_has_failed(void)
{
	return page->pid != 0 && page->left == 0;
}

int
countdown_made(int n)
{
	return n - page->left;
}

/*
 * Out of memory libseccomp and libconfuse may read through NULL, abort, or load
 * a list that ends the process at its next call: while it starts or reads its
 * configuration, with nothing half done.
 */
static bool
is_library(const struct countdown *row, int sig)
{
	return (sig == SIGSYS || sig == SIGKILL || sig == SIGSEGV ||
	    sig == SIGABRT) && (strcmp(row->call, "seccomp-alloc") == 0 ||
	    strcmp(row->call, "confuse-alloc") == 0);
}

/* It may give up and say why; it may not crash. */
static void
look_at_end(const struct countdown *row, int n, long pid, int status)
{
	if (WIFSIGNALED(status) && is_library(row, WTERMSIG(status)))
		return;
	if (!WIFEXITED(status) || WEXITSTATUS(status) == 0)
		RIG_FAIL(rig, "%s: %s %d: payonced ended with wait status "
		    "0x%x", row->who, row->call, n, (unsigned int)status);
	if (!has_reason("payonced", pid))
		RIG_FAIL(rig, "%s: %s %d: payonced ended with exit %d and "
		    "did not say why", row->who, row->call, n,
		    WEXITSTATUS(status));
	countdown_sum.exits++;
}

void
countdown_look(const struct countdown *row, int n)
{
	long pid = (long)rig->hosts[0].pid;
	int status;

	if (!rig_has_exited(rig, 0, &status))
		return;
	look_at_end(row, n, pid, status);
	rig->hosts[0].env = NULL;
	rig_spawn_host(rig, 0);
}

void
countdown_stop(const struct countdown *row, int n)
{
	long pid = (long)rig->hosts[0].pid;
	int status;

	if (strcmp(row->who, "payonced") != 0) {
		rig_stop(rig);
		return;
	}
	(void)kill((pid_t)pid, SIGTERM);
	status = rig_wait_exit(rig, 0, (rig->stop_timeout_s + 10) * 1000);
	/* the signal may find one that gave up just before and is leaving */
	if (WIFSIGNALED(status) && WTERMSIG(status) == SIGTERM &&
	    has_reason("payonced", pid))
		countdown_sum.exits++;
	else if (!WIFEXITED(status) || WEXITSTATUS(status) != 0)
		look_at_end(row, n, pid, status);
}

void
countdown_wait(const struct countdown *row, int n, int64_t task)
{
	int64_t until = rig_now_ms() + END_MS;
	int polls = 0;

	while (strcmp(rig_sql(rig, "SELECT status IN ('SUCCEEDED', 'FAILED', "
	    "'OUTCOME_UNKNOWN') FROM payonce.generation_task WHERE id = %lld",
	    (long long)task), "t") != 0) {
		countdown_look(row, n);
		if (rig_now_ms() > until) {
			rig_print_task(rig, task);
			RIG_FAIL(rig, "%s: %s %d: task %lld does not end",
			    row->who, row->call, n, (long long)task);
		}
		rig_backoff(&polls);
	}
}

/* What a submit worker itself can try again costs no task. */
static bool
may_park(const struct countdown *row)
{
	static const char *const again[] = { "alloc", "recv", "send", "wait" };
	size_t i;

	for (i = 0; i < SUITE_COUNT(again); i++)
		if (strcmp(row->who, "submit") == 0 &&
		    strcmp(row->call, again[i]) == 0)
			return false;
	return true;
}

void
countdown_check_paid(const struct countdown *row, int n, int64_t task)
{
	int charges = rig_count_charges(rig, task);
	const char *status = rig_status(rig, task);
	bool is_parked = strcmp(status, "OUTCOME_UNKNOWN") == 0;
	int attempt = (int)rig_sql_int(rig, "SELECT attempt FROM "
	    "payonce.generation_task WHERE id = %lld", (long long)task);

	if (strcmp(status, "SUCCEEDED") == 0 ? charges == 1 :
	    is_parked && charges <= 1 && may_park(row) &&
	    !rig_has_receipt(rig, task, attempt, "\"request_id\":"))
		return;
	rig_print_task(rig, task);
	RIG_FAIL(rig, "%s: %s %d: task %lld is %s, charged %d times",
	    row->who, row->call, n, (long long)task, status, charges);
}

void
countdown_check_local(const struct countdown *row, int n, int64_t task)
{
	if (strcmp(rig_status(rig, task), "SUCCEEDED") == 0)
		return;
	rig_print_task(rig, task);
	RIG_FAIL(rig, "%s: %s %d: the local task is lost", row->who,
	    row->call, n);
}

void
countdown_strike(const char *role)
{
	pid_t pids[8];
	size_t i, n = rig_list_workers(rig, role, pids, SUITE_COUNT(pids));
	FILE *f = fopen(rig->hosts[0].log, "ae");

	ck_assert_ptr_nonnull(f);
	for (i = 0; i < n; i++) {
		fprintf(f, "test[%ld] warning: killed by the test\n",
		    (long)pids[i]);
		(void)fflush(f);
		(void)kill(pids[i], SIGKILL);
		rig_wait_gone(rig, pids[i], 5000);
	}
	(void)fclose(f);
}

void
countdown_check_log(const struct countdown *row, int n)
{
	FILE *f = fopen(rig->hosts[0].log, "re");
	char *line = NULL;
	size_t cap = 0;

	if (f == NULL || fseek(f, log_from, SEEK_SET) != 0)
		RIG_FAIL(rig, "%s cannot be read", rig->hosts[0].log);
	while (getline(&line, &cap, f) > 0)
		look_at_line(row, n, line);
	free(line);
	(void)fclose(f);
}

bool
countdown_is_wanted(const struct countdown *row, int *ret_n)
{
	const char *only = getenv("PAYONCE_COUNTDOWN_ONLY");
	char who[16] = "", call[FAILAT_CALL_MAX] = "";

	*ret_n = 1;
	if (only == NULL)
		return true;
	if (sscanf(only, "%15[^:]:%31[^:]:%d", who, call, ret_n) < 1 ||
	    *ret_n < 1)
		RIG_FAIL(rig, "PAYONCE_COUNTDOWN_ONLY is who, who:call or "
		    "who:call:n, not %s", only);
	return strcmp(who, row->who) == 0 &&
	    (*call == '\0' || strcmp(call, row->call) == 0);
}

bool
countdown_is_sample(void)
{
	return getenv("PAYONCE_COUNTDOWN") == NULL &&
	    getenv("PAYONCE_COUNTDOWN_ONLY") == NULL;
}

int
countdown_next(int n)
{
	const char *text = getenv("PAYONCE_COUNTDOWN");
	int64_t step = 0;

	if (text != NULL && num_parse_i64(text, 1, 100000, &step) != 0)
		RIG_FAIL(rig, "PAYONCE_COUNTDOWN is a number, not %s", text);
	return step > 0 ? n + (int)step : 10 * n;
}

/* "... warning: worker=NAME pid=N died with 1 task, exit 10: ..." */
static void
look_at_line(const struct countdown *row, int n, const char *line)
{
	const char *at = strstr(line, " warning: worker="), *end;
	char name[128];
	int code = 0, sig = 0;
	long pid;

	if (at == NULL || sscanf(at, " warning: worker=%127s pid=%ld died",
	    name, &pid) != 2 || (end = strstr(at, " died with ")) == NULL ||
	    (end = strchr(end, ',')) == NULL)
		return;
	if (sscanf(end, ", exit %d", &code) != 1)
		(void)sscanf(end, ", signal %d", &sig);
	if (is_library(row, sig))
		return;
	/* a kill is payonced's, and says so; the others are our own faults */
	if (sig != 0 && sig != SIGKILL)
		RIG_FAIL(rig, "%s: %s %d: a crash: %s", row->who, row->call,
		    n, line);
	if ((code != 0 || sig != 0) && !has_reason(name, pid))
		RIG_FAIL(rig, "%s: %s %d: nobody said why: %s", row->who,
		    row->call, n, line);
	countdown_sum.deaths += code != 0 || sig != 0;
}

/*
 * A line of that process itself, or one of payonced about it: something else
 * than that it died, and, where a call failed in it, what that was.
 */
static bool
has_reason(const char *name, long pid)
{
	char *own = rig_printf("[%ld] ", pid);
	char *of = rig_printf(" warning: worker=%s ", name);
	FILE *f = fopen(rig->hosts[0].log, "re");
	char *line = NULL;
	bool is_found = false;
	const char *at;
	size_t cap = 0;

	if (f == NULL || fseek(f, log_from, SEEK_SET) != 0)
		RIG_FAIL(rig, "%s cannot be read", rig->hosts[0].log);
	while (!is_found && getline(&line, &cap, f) > 0) {
		if (strstr(line, " died with ") != NULL || !says_why(line, pid))
			continue;
		at = strstr(line, own);
		is_found = strstr(line, of) != NULL ||
		    strncmp(line, FLEX, strlen(FLEX)) == 0 ||
		    strncmp(line, "payonced: ", 10) == 0 || (at != NULL &&
		    (strncmp(strchr(at, ' '), " warning: ", 10) == 0 ||
		    strncmp(strchr(at, ' '), " fatal: ", 8) == 0));
	}
	free(line);
	(void)fclose(f);
	return is_found;
}

/* The call, or in a person's words what the system said to it. */
static bool
says_why(const char *line, long pid)
{
	if (pid != page->pid || page->left != 0 || page->name[0] == '\0')
		return true;
	return strstr(line, page->name) != NULL ||
	    strcasestr(line, strerror(page->err)) != NULL ||
	    (page->err == ENOMEM && (strcasestr(line, "out of memory") !=
	    NULL || strstr(line, "no memory") != NULL ||
	    strncmp(line, FLEX, strlen(FLEX)) == 0));
}
