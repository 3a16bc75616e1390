/*
 * check_hosts.c - several hosts on one database: each in a network of its own,
 * cut off and healed; with clocks hours apart; dead and back again late; with
 * files that the others do not have.
 */
#include <sys/stat.h>
#include <sys/wait.h>

#include <arpa/inet.h>
#include <netinet/in.h>

#include <dirent.h>
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "tests/integration/suite.h"
#include "tests/lib/netns.h"

#define HOSTS		3
#define TASKS		60
#define DB_PORT		5999
/* ld.so(8) knows $LIB; what is measured (timers) keeps the real clock */
#define PRELOAD_CLOCK	"LD_PRELOAD=/usr/$LIB/faketime/libfaketime.so.1"
#define REAL_MONOTONIC	"FAKETIME_DONT_FAKE_MONOTONIC=1"
#define BUSY		"{\"mock\": {\"latency_ms\": 400, \"delay_ms\": 150}}"

static pid_t	db_relay[HOSTS];
static pid_t	mock_relay[HOSTS];
static int	cut_tasks;

static void	hosts_enqueue(const char *kind, int count);
static bool	hosts_isolate(void);
static void	hosts_rejoin(void);
static void	hosts_wait_settled(void);
static void	hosts_check(void);
static void	hosts_check_parked(void);
static int	hosts_count_connections(pid_t);
static void	hosts_cut(int sig);
static pid_t	late_answer(void);
static void	late_die(void);
static void	late_check_shown(void);
static int64_t	files_step(int64_t parent);
static const char *files_other_disk(void);
static void	files_check_passed_over(void);
static void	files_check_host(int64_t task, const char *owner);
static int64_t	late_task;

/*
 * The cut: host 0 still reaches its provider and no database.  What it holds
 * is recovered by the others after the lease; what it sent is in its receipts,
 * and comes with them.
 */
START_TEST(test_swallowed)
{
	hosts_cut(SIGSTOP);
}
END_TEST

/* The same with a network that says so: connections are reset, refused. */
START_TEST(test_reset)
{
	hosts_cut(SIGKILL);
}
END_TEST

/* Leases are the database's: no clock of a host matters to another. */
START_TEST(test_clocks)
{
	static const char *const clocks[HOSTS] = { "FAKETIME=+5h",
	    "FAKETIME=-26h", "FAKETIME=+0" };
	const char *env[HOSTS][4];
	char *worker;
	int h;
#ifdef PAYONCE_SANITIZED
	skip_if(true, "a sanitizer wants to be loaded first");
	return;
#endif
	if (access("/usr/bin/faketime", X_OK) != 0) {
		skip_if(true, "there is no faketime");
		return;
	}
	rig->lease_s = 10;	/* a machine that stalls is not the matter */
	hosts_enqueue("image", TASKS / 3);
	hosts_enqueue("pred", TASKS / 3);
	hosts_enqueue("render", TASKS / 3);
	for (h = 0; h < HOSTS; h++) {
		env[h][0] = PRELOAD_CLOCK;
		env[h][1] = REAL_MONOTONIC;
		env[h][2] = clocks[h];
		env[h][3] = NULL;
		rig->hosts[h].env = env[h];
		worker = rig_printf("%s/worker%d", rig->dir, h);
		rig_write_file(rig, worker, rig_printf("#!/bin/sh\n"
		    "exec env '" PRELOAD_CLOCK "' " REAL_MONOTONIC " %s "
		    "%s/payonce-worker \"$@\"\n", clocks[h],
		    rig_builddir()), 0755);
		rig->worker = worker;
		rig_spawn_host(rig, h);
	}
	for (h = 0; h < HOSTS; h++)
		rig_wait_ready(rig, h, 20000);
	rig_wait_sql(rig, 60000, "SELECT count(*) = %d FROM "
	    "payonce.generation_task WHERE status = 'SUCCEEDED'", TASKS);
	ck_assert_int_eq(rig_count_posts(rig, 0), 2 * TASKS / 3);
	ck_assert_int_eq(rig_count_charges(rig, 0), 2 * TASKS / 3);
	ck_assert_int_eq(rig_sql_int(rig, "SELECT count(*) FROM "
	    "payonce.generation_task WHERE attempt <> 1"), 0);
}
END_TEST

/* Host 1 is full when the lease expires, and has a backlog. */
START_TEST(test_paid_work_comes_before_a_backlog)
{
	static const char slow[] = "{\"mock\": {\"latency_ms\": 600000}}";
	int64_t orphan, witness, running;

	rig->lenient_log = true;
	rig->kinds = KIND_FAL("image", 1, "") KIND_FAL("clip", 2, "");
	rig_start(rig);
	orphan = rig_enqueue(rig, "image", slow);
	witness = rig_enqueue(rig, "clip", slow);
	rig_wait_status(rig, orphan, "SUBMITTED", 20000);
	rig_wait_status(rig, witness, "SUBMITTED", 20000);
	rig_start_host(rig, 1);
	running = rig_enqueue(rig, "image", slow);
	rig_wait_status(rig, running, "SUBMITTED", 20000);
	(void)rig_enqueue(rig, "image", slow);
	rig_stop(rig);
	rig_wait_sql(rig, 30000, "SELECT count(DISTINCT lease_owner) = 1 FROM "
	    "payonce.generation_task WHERE id IN (%lld, %lld)",
	    (long long)witness, (long long)running);
	rig_finish(rig);
	rig_wait_status(rig, orphan, "SUCCEEDED", 30000);
}
END_TEST

/* A worker's file also holds its earlier tasks, whose ids prove nothing. */
START_TEST(test_receipt_of_an_earlier_task)
{
	int64_t first, second;

	rig->lenient_log = true;
	rig->kinds = KIND_FAL("image", 1, "");
	rig_start(rig);
	first = rig_enqueue(rig, "image", NULL);
	rig_wait_status(rig, first, "SUCCEEDED", 20000);
	rig_inject(rig, "submit.marked", "kill");
	second = rig_enqueue(rig, "image", NULL);
	rig_wait_status(rig, second, "OUTCOME_UNKNOWN", 20000);
	rig_stop(rig);
	ck_assert_int_eq(rig_count_posts(rig, second), 0);
	ck_assert(!rig_has_receipt(rig, second, 1, "\"request_id\":"));
	ck_assert(rig_has_receipt(rig, first, 1, "\"request_id\":"));
}
END_TEST

/* Host 0 knows the id and is dead; host 1 parks; host 0 comes back. */
START_TEST(test_late_host)
{
	late_die();
	/* its receipt may have the answer, and has it */
	ck_assert_ptr_nonnull(strstr(suite_cli("parked", NULL),
	    "may have sent it and is silent"));
	(void)rig_sql(rig, "UPDATE payonce.generation_task SET send_until = "
	    "now()");
	(void)rig_sql(rig, "DO $$ BEGIN PERFORM payonce.resolve(%lld, "
	    "'requeue', 'ann', 'not there'); RAISE 'it would pay again'; "
	    "EXCEPTION WHEN object_not_in_prerequisite_state THEN NULL; END "
	    "$$", (long long)late_task);
	rig_start_host(rig, 0);
	rig_wait_status(rig, late_task, "SUCCEEDED", 20000);
	ck_assert_int_eq(rig_sql_int(rig, "SELECT count(*) FROM "
	    "payonce.task_event WHERE task_id = %lld AND from_status = "
	    "'OUTCOME_UNKNOWN' AND to_status = 'SUBMITTED' AND reason = "
	    "'receipt_submitted'", (long long)late_task), 1);
	ck_assert_int_eq(rig_count_posts(rig, late_task), 1);
	ck_assert_int_eq(rig_sql_int(rig, "SELECT attempt FROM "
	    "payonce.generation_task WHERE id = %lld", (long long)late_task),
	    1);
}
END_TEST

/*
 * Host 0 stood still while its worker died and host 1 parked the task.  It
 * tells what the receipt knows as soon as it has given the task up, and not a
 * minute later.
 */
START_TEST(test_host_stood_still)
{
	pid_t pid;

	rig->lease_s = RIG_SHORT_LEASE_S;
	pid = late_answer();
	ck_assert_int_eq(kill(rig->hosts[0].pid, SIGSTOP), 0);
	ck_assert_int_eq(kill(pid, SIGKILL), 0);
	rig_start_host(rig, 1);
	rig_wait_status(rig, late_task, "OUTCOME_UNKNOWN", 20000);
	ck_assert_int_eq(kill(rig->hosts[0].pid, SIGCONT), 0);
	rig_wait_status(rig, late_task, "SUCCEEDED", 20000);
	ck_assert_int_eq(rig_count_posts(rig, late_task), 1);
}
END_TEST

/* A person was faster: that stays, and what is learned late is shown. */
START_TEST(test_late_host_after_a_person)
{
	late_die();
	(void)rig_sql(rig, "SELECT payonce.resolve(%lld, 'requeue', 'ann', "
	    "'not on the dashboard', force => true)",
	    (long long)late_task);
	rig_wait_status(rig, late_task, "SUCCEEDED", 20000);
	rig_start_host(rig, 0);
	rig_wait_sql(rig, 20000, "SELECT EXISTS (SELECT FROM "
	    "payonce.task_event WHERE task_id = %lld AND reason = "
	    "'receipt_superseded')", (long long)late_task);
	ck_assert_str_eq(rig_status(rig, late_task), "SUCCEEDED");
	/* the person's decision cost that; the books know both */
	ck_assert_int_eq(rig_count_charges(rig, late_task), 2);
	late_check_shown();
}
END_TEST

/* The same where the person gave it up: no evidence takes that back. */
START_TEST(test_late_host_after_failed)
{
	late_die();
	(void)rig_sql(rig, "SELECT payonce.resolve(%lld, 'failed', 'ann', "
	    "'not on the dashboard')", (long long)late_task);
	rig_start_host(rig, 0);
	rig_wait_sql(rig, 20000, "SELECT EXISTS (SELECT FROM "
	    "payonce.task_event WHERE task_id = %lld AND reason = "
	    "'receipt_superseded')", (long long)late_task);
	ck_assert_str_eq(rig_status(rig, late_task), "FAILED");
	ck_assert_int_eq(rig_count_posts(rig, late_task), 1);
	late_check_shown();
}
END_TEST

/*
 * Host 0 has the image, and no place just now; host 1 is idle.  The step waits
 * for host 0, while it is busy and while it is stopped, until a person gives
 * that host up.
 */
START_TEST(test_step_runs_where_its_files_are)
{
	static const char render[] = "kind render { command = {\"%s/tests/"
	    "integration/job\"} concurrency = 1 }\n";
	int64_t image, busy, step;
	char *owner;

	rig->kinds = rig_printf("%s%s", KIND_FAL("image", 1, ""),
	    rig_printf(render, rig_srcdir()));
	rig_start(rig);
	owner = rig_sql(rig, "SELECT owner FROM payonce.host");
	image = rig_enqueue(rig, "image", NULL);
	rig_wait_status(rig, image, "SUCCEEDED", 20000);
	busy = rig_enqueue(rig, "render", "{\"do\": \"hang\"}");
	rig_wait_status(rig, busy, "RUNNING", 20000);
	rig->kinds = rig_printf(render, rig_srcdir());
	rig_start_host(rig, 1);

	step = files_step(image);
	files_check_passed_over();
	(void)rig_sql(rig, "SELECT payonce.cancel(%lld)", (long long)busy);
	rig_wait_status(rig, step, "SUCCEEDED", 20000);
	files_check_host(step, owner);

	rig_stop(rig);
	step = files_step(image);
	files_check_passed_over();
	ck_assert_str_eq(rig_status(rig, step), "PENDING");
	ck_assert_ptr_nonnull(strstr(suite_cli("show", rig_printf("%lld",
	    (long long)step)), owner));
	ck_assert_ptr_nonnull(strstr(suite_cli("status", NULL),
	    rig_printf("waive %s", owner)));
	rig_start(rig);
	rig_wait_status(rig, step, "SUCCEEDED", 20000);
	files_check_host(step, owner);

	rig_stop(rig);
	step = files_step(image);
	files_check_passed_over();
	(void)rig_sql(rig, "SELECT payonce.waive('%s', 'ann', 'the files are "
	    "copied')", owner);
	rig_wait_status(rig, step, "SUCCEEDED", 20000);
}
END_TEST

/*
 * A picture came with the answer, and its file is on host 0, which dies before
 * the task has ended.  The task waits for that host, also where the answer was
 * only in a receipt.  Once a person gives the host up, the picture is lost, and
 * that is said.
 */
START_TEST(test_result_stays_with_its_files)
{
	static const char *const points[] = { "submit.stored",
	    "submit.receipt", "super.result" };
	int64_t task = 0;
	char *owner = NULL;
	size_t i;
	pid_t pid;

	rig->lease_s = RIG_LONG_LEASE_S;
	rig->lenient_log = true;
	rig->kinds = KIND_PICTURE("");
	for (i = 0; i < SUITE_COUNT(points); i++) {
		rig_start(rig);
		owner = rig_sql(rig, "SELECT owner FROM payonce.host ORDER BY "
		    "seen_at DESC LIMIT 1");
		rig_inject(rig, points[i], "stop");
		task = rig_enqueue(rig, "picture", NULL);
		pid = rig_wait_taken(rig, points[i], 20000);
		rig_kill(rig);
		(void)kill(pid, SIGKILL);
		rig_wait_gone(rig, pid, 5000);
		rig_expire_leases(rig);
		rig_start_host(rig, 1);
		if (strcmp(points[i], "submit.receipt") == 0)
			rig_wait_status(rig, task, "OUTCOME_UNKNOWN", 20000);
		else
			rig_wait_sql(rig, 20000, "SELECT count(*) = 1 FROM "
			    "payonce.files_awaited WHERE owner = '%s'", owner);
		if (i < 2) {
			rig_start(rig);
			rig_wait_status(rig, task, "SUCCEEDED", 20000);
			rig_check_artifacts(rig, task, 1);
			ck_assert_int_eq(rig_count_charges(rig, task), 1);
			rig_stop_host(rig, 1, 20000);
			rig_stop(rig);
		}
	}
	ck_assert_ptr_nonnull(strstr(suite_cli("show", rig_printf("%lld",
	    (long long)task)), rig_printf("are on %s: start payonced",
	    owner)));
	(void)rig_sql(rig, "SELECT payonce.waive('%s', 'ann', 'it burnt')",
	    owner);
	rig_wait_status(rig, task, "OUTCOME_UNKNOWN", 20000);
	ck_assert_str_eq(rig_reason(rig, task), "artifact_lost");
}
END_TEST

/*
 * Both keep their artifacts in one folder of another disk: host 1 takes the
 * step at once, though host 0 has made the files.  Before anything is mounted
 * there, payonced does not start.
 */
START_TEST(test_shared_artifacts)
{
	const char *const try[] = { rig_printf("%s/payonced", rig_builddir()),
	    "-t", "-c", rig->hosts[0].conf, NULL };
	const char *share = files_other_disk();
	const char *const clean[] = { "rm", "-r", share, NULL };
	int64_t image, step;
	int h;

	rig->kinds = rig_printf("shared_artifacts = yes\n%s",
	    KIND_FAL("image", 1, ""));
	rig_write_conf(rig, 0);
	(void)mkdir(rig->hosts[0].state_dir, 0755);
	ck_assert_int_ne(rig_run(rig, try, NULL), 0);
	for (h = 0; h < 2; h++) {
		(void)mkdir(rig->hosts[h].state_dir, 0755);
		ck_assert_int_eq(symlink(share, rig_printf("%s/artifacts",
		    rig->hosts[h].state_dir)), 0);
	}
	rig_start(rig);
	image = rig_enqueue(rig, "image", NULL);
	rig_wait_status(rig, image, "SUCCEEDED", 20000);
	rig->kinds = rig_printf("shared_artifacts = yes\n"
	    "kind render { command = {\"%s/tests/integration/job\"} }\n",
	    rig_srcdir());
	rig_start_host(rig, 1);
	step = files_step(image);
	rig_wait_status(rig, step, "SUCCEEDED", 20000);
	rig_check_artifacts(rig, image, 1);
	ck_assert_int_eq(rig_run(rig, clean, NULL), 0);
}
END_TEST

/* A new folder on another file system than the rig's. */
static const char *
files_other_disk(void)
{
	static const char *const disks[] = { "/dev/shm", "/tmp", "/var/tmp" };
	struct stat own, other;
	char *path;
	size_t i;

	ck_assert_int_eq(stat(rig->dir, &own), 0);
	for (i = 0; i < SUITE_COUNT(disks); i++) {
		if (stat(disks[i], &other) == -1 ||
		    own.st_dev == other.st_dev)
			continue;
		path = rig_printf("%s/payonce-share.XXXXXX", disks[i]);
		ck_assert_ptr_nonnull(mkdtemp(path));
		return path;
	}
	ck_abort_msg("this machine has one file system only");
	return NULL;
}

static int64_t
files_step(int64_t parent)
{
	return rig_sql_int(rig, "SELECT payonce.enqueue('render', '{\"do\": "
	    "\"ok\"}', after => ARRAY[%lld])", (long long)parent);
}

/* Host 1 takes what came later: it was offered the step before, in vain. */
static void
files_check_passed_over(void)
{
	rig_wait_status(rig, rig_enqueue(rig, "render", "{\"do\": \"ok\"}"),
	    "SUCCEEDED", 20000);
}

static void
files_check_host(int64_t task, const char *owner)
{
	ck_assert_str_eq(rig_sql(rig, "SELECT string_agg(host, ' ') FROM "
	    "payonce.task_event WHERE task_id = %lld AND reason = 'claimed'",
	    (long long)task), owner);
}

/* Since a second after the cut host 0 marks nothing; others recover. */
static void
hosts_check_cut(const char *owner, const char *at)
{
	ck_assert_int_eq(rig_sql_int(rig, "SELECT count(*) FROM "
	    "payonce.task_event WHERE host = '%s' AND reason = 'marked' AND "
	    "at > '%s'::timestamptz + interval '1 s'", owner, at), 0);
	ck_assert_int_ge(rig_sql_int(rig, "SELECT count(*) FROM "
	    "payonce.task_event WHERE host <> '%s' AND reason = 'recovered' "
	    "AND at > '%s'", owner, at), 1);
}

/*
 * Returns when this host both polls and submits.  The other hosts may take all
 * of a fixed number of tasks before that, so the queue is refilled.
 */
static void
hosts_make_busy(const char *owner)
{
	do {
		if (rig_sql_int(rig, "SELECT count(*) FROM payonce."
		    "generation_task WHERE status = 'PENDING'") == 0) {
			hosts_enqueue("image", TASKS / 2);
			hosts_enqueue("pred", TASKS / 2);
			cut_tasks += TASKS;
		}
		rig_pause_ms(5);
	} while (strcmp(rig_sql(rig, "SELECT count(*) FILTER (WHERE status = "
	    "'SUBMITTED') >= 2 AND bool_or(status = 'RUNNING' AND "
	    "submit_started_at IS NOT NULL) FROM payonce.generation_task "
	    "WHERE payonce.host_of(lease_owner) = '%s'", owner), "t") != 0);
}

static void
hosts_cut(int sig)
{
	char *owner, *at;
	int h;

	cut_tasks = 0;
	rig->lease_s = RIG_SHORT_LEASE_S;
	if (!hosts_isolate())
		return;
	rig->lenient_log = true;
	for (h = 0; h < HOSTS; h++)
		rig_wait_ready(rig, h, 20000);
	/* two that work and one that listens; each may be on its way */
	while (hosts_count_connections(rig->hosts[0].pid) != 3)
		rig_pause_ms(20);
	owner = rig_sql(rig, "SELECT owner FROM payonce.host WHERE pid = %d",
	    (int)rig->hosts[0].pid);
	hosts_make_busy(owner);
	ck_assert_int_le(hosts_count_connections(rig->hosts[0].pid), 3);
	at = rig_sql(rig, "SELECT clock_timestamp()");
	ck_assert_int_eq(kill(db_relay[0], sig), 0);
	hosts_wait_settled();
	hosts_check_cut(owner, at);
	if (sig == SIGSTOP)
		ck_assert_int_eq(kill(db_relay[0], SIGCONT), 0);
	else {
		ck_assert_int_eq(waitpid(db_relay[0], NULL, 0), db_relay[0]);
		db_relay[0] = 0;
		hosts_rejoin();
	}
	hosts_check_parked();
	hosts_wait_settled();
	hosts_check();
	for (h = 0; h < HOSTS; h++) {
		rig_stop_host(rig, h, 30000);
		(void)kill(db_relay[h], SIGKILL);
		(void)kill(mock_relay[h], SIGKILL);
		(void)waitpid(db_relay[h], NULL, 0);
		(void)waitpid(mock_relay[h], NULL, 0);
		(void)close(rig->hosts[h].netns);
	}
}

/* Whether a process has that socket, by the number that /proc gives it. */
static bool
hosts_has_socket(pid_t pid, const char *inode)
{
	char *path = rig_printf("/proc/%d/fd", (int)pid), target[64];
	char *want = rig_printf("socket:[%s]", inode);
	bool is_there = false;
	struct dirent *e;
	DIR *dir = opendir(path);
	ssize_t n;

	ck_assert_ptr_nonnull(dir);
	while (!is_there && (e = readdir(dir)) != NULL) {
		n = readlink(rig_printf("%s/%s", path, e->d_name), target,
		    sizeof(target) - 1);
		target[n > 0 ? n : 0] = '\0';
		is_there = strcmp(target, want) == 0;
	}
	(void)closedir(dir);
	return is_there;
}

/*
 * Its connections lead to the database; workers are those who go elsewhere.
 * The kernel may list a socket twice while others come and go.
 */
static int
hosts_count_connections(pid_t pid)
{
	char line[512], inode[32], remote[64];
	char *door = rig_printf("0100007F:%04X", DB_PORT);
	char *seen = rig_printf(" "), *word;
	FILE *f = fopen(rig_printf("/proc/%d/net/tcp", (int)pid), "r");
	int count = 0;

	ck_assert_ptr_nonnull(f);
	while (fgets(line, sizeof(line), f) != NULL) {
		if (sscanf(line, " %*[^ ] %*s %63s %*s %*s %*s %*s %*s %*s "
		    "%31s", remote, inode) != 2 ||
		    !hosts_has_socket(pid, inode))
			continue;
		word = rig_printf(" %s ", inode);
		if (strstr(seen, word) != NULL)
			continue;
		seen = rig_printf("%s%s", seen, word);
		ck_assert_msg(strcmp(remote, door) == 0, "payonced talks to "
		    "%s, too", remote);
		count++;
	}
	(void)fclose(f);
	return count;
}

static void
hosts_enqueue(const char *kind, int count)
{
	while (count-- > 0)
		(void)rig_enqueue(rig, kind, strcmp(kind, "render") == 0 ?
		    "{\"do\": \"ok\"}" : BUSY);
}

/* The way from host 0 to the database. */
static void
hosts_rejoin(void)
{
	struct sockaddr_un un = { .sun_family = AF_UNIX };
	int h;

	(void)snprintf(un.sun_path, sizeof(un.sun_path), "%s/.s.PGSQL.5432",
	    getenv("PGHOST"));
	for (h = 0; h < HOSTS; h++) {
		if (db_relay[h] != 0)
			continue;
		db_relay[h] = netns_relay(rig->hosts[h].netns, DB_PORT,
		    (const void *)&un, sizeof(un));
		ck_assert_int_gt(db_relay[h], 0);
	}
}

/* Three networks with two doors each: the database and the provider. */
static bool
hosts_isolate(void)
{
	struct sockaddr_in sin = { .sin_family = AF_INET,
	    .sin_port = htons((uint16_t)rig->mock_port),
	    .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
	int h;

	rig->database = rig_printf("%s host=127.0.0.1 port=%d",
	    rig->conninfo, DB_PORT);
	for (h = 0; h < HOSTS; h++) {
		db_relay[h] = 0;
		rig->hosts[h].netns = netns_open();
		if (rig->hosts[h].netns == -1 && errno == EPERM) {
			skip_if(true, "no right to make a network namespace");
			return false;
		}
		ck_assert_int_gt(rig->hosts[h].netns, 0);
		mock_relay[h] = netns_relay(rig->hosts[h].netns,
		    (uint16_t)rig->mock_port, (const void *)&sin,
		    sizeof(sin));
		ck_assert_int_gt(mock_relay[h], 0);
	}
	hosts_rejoin();
	for (h = 0; h < HOSTS; h++)
		rig_spawn_host(rig, h);
	return true;
}

static void
hosts_wait_settled(void)
{
	rig_wait_sql(rig, 90000, "SELECT count(*) = %d FROM "
	    "payonce.generation_task WHERE status IN ('SUCCEEDED', "
	    "'OUTCOME_UNKNOWN')", cut_tasks);
}

/* Healed: nothing stays parked that a receipt knows the id of. */
static void
hosts_check_parked(void)
{
	int64_t id, known, until = rig_deadline(60000);

	do {
		known = 0;
		for (id = 1; id <= cut_tasks; id++)
			if (strcmp(rig_status(rig, id), "OUTCOME_UNKNOWN") ==
			    0 && rig_has_receipt(rig, id, 1, "\"request_id\":"))
				known = id;
		rig_pause_ms(100);	/* between two looks */
	} while (known > 0 && rig_now_ms() < until);
	if (known != 0)
		rig_print_task(rig, known);
	ck_assert_int_eq(known, 0);
}

static void
hosts_check(void)
{
	int64_t id;
	int charges;

	for (id = 1; id <= cut_tasks; id++) {
		charges = rig_count_charges(rig, id);
		ck_assert_msg(charges <= 1, "task %lld is charged %d times",
		    (long long)id, charges);
		ck_assert_msg(charges == 1 || strcmp(rig_status(rig, id),
		    "OUTCOME_UNKNOWN") == 0, "task %lld ended unpaid",
		    (long long)id);
	}
}

/* Stops a worker of host 0 whose receipt alone has the answer. */
static pid_t
late_answer(void)
{
	rig->lenient_log = true;
	rig->kinds = KIND_FAL("image", 2, "timeout = 5");
	rig_start(rig);
	rig_inject(rig, "submit.receipt", "stop");
	late_task = rig_enqueue(rig, "image", NULL);
	return rig_wait_taken(rig, "submit.receipt", 10000);
}

/* That host dies, and host 1 parks the task. */
static void
late_die(void)
{
	pid_t pid = late_answer();

	rig_kill(rig);
	ck_assert_int_eq(kill(pid, SIGKILL), 0);
	rig_wait_gone(rig, pid, 5000);
	ck_assert(rig_has_receipt(rig, late_task, 1, "\"request_id\":"));
	rig_expire_leases(rig);
	rig_start_host(rig, 1);
	rig_wait_status(rig, late_task, "OUTCOME_UNKNOWN", 20000);
}

static void
late_check_shown(void)
{
	ck_assert_ptr_nonnull(strstr(suite_cli("show", rig_printf("%lld",
	    (long long)late_task)), "its request id was"));
}

int
main(int argc, char **argv)
{
	const TTest *tests[] = { test_swallowed, test_reset, test_clocks,
	    test_paid_work_comes_before_a_backlog,
	    test_receipt_of_an_earlier_task,
	    test_late_host, test_host_stood_still,
	    test_late_host_after_a_person,
	    test_late_host_after_failed, test_step_runs_where_its_files_are,
	    test_result_stays_with_its_files, test_shared_artifacts };

	if (!rig_has_inject())
		return 77;
	return suite_run(argc, argv, "hosts", tests, SUITE_COUNT(tests), 240);
}
