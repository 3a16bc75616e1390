/*
 * check_control.c - the control socket: payonce state, reload and drain, who
 * may ask, callers that mean harm, and the folders around it.
 */
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>

#include <errno.h>
#include <poll.h>
#include <pwd.h>
#include <regex.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/process/control.h"
#include "tests/integration/suite.h"

#define NOBODY	65534

static int	 control_run_cli(const char *verb, const char *opt,
		    char **ret_out);
static pid_t	 control_spawn_drain(const char *out);
static int	 control_connect(void);
static char	*control_ask(const char *line, size_t len);
static char	*control_hear(int fd);
static char	*control_path(void);
static void	 control_check_mode(const char *name, mode_t, bool is_theirs);
static void	 control_broken_file(void);

static bool
matches(const char *text, const char *regex)
{
	regex_t re;
	int rc;

	ck_assert_int_eq(regcomp(&re, regex, REG_EXTENDED | REG_NEWLINE |
	    REG_NOSUB), 0);
	rc = regexec(&re, text, 0, NULL, 0);
	regfree(&re);
	return rc == 0;
}

static void
expect(const char *text, const char *regex)
{
	ck_assert_msg(matches(text, regex), "no \"%s\" in: %s", regex, text);
}

START_TEST(test_state)
{
	int64_t until = rig_deadline(20000);
	char *out;

	rig_start(rig);
	(void)rig_enqueue(rig, "image", "{\"mock\": {\"never\": true}}");
	do
		ck_assert_int_eq(control_run_cli("state", NULL, &out), 0);
	while (!matches(out, "^tasks POLL=1$") && rig_now_ms() < until);
	expect(out, "^ready, owner [^ ]+, database ");
	expect(out, "^kind=image limit=[0-9]+ inflight=1 ");
	expect(out, "^pool=image/fal/poll waiting=0 .* busy=1 ");
	expect(out, "^tasks POLL=1$");
	expect(out, "^round_trips=[1-9]");
	ck_assert_int_eq(control_run_cli("state", "--json", &out), 0);
	expect(out, "^\\{ *\"ok\": *true, *\"lines\": *\\[ *\"ready, owner ");
}
END_TEST

/* The person who reloads reads what is wrong; a signal only logs it. */
START_TEST(test_reload)
{
	char *out;

	rig->kinds = KIND_FAL("image", 1, "");
	rig_start(rig);
	rig->kinds = KIND_FAL("image", 7, "");
	rig_write_conf(rig, 0);
	ck_assert_int_eq(control_run_cli("reload", NULL, &out), 0);
	expect(out, "^reloaded$");
	ck_assert_int_eq(control_run_cli("state", NULL, &out), 0);
	expect(out, "^kind=image limit=7 ");
}
END_TEST

START_TEST(test_reload_broken)
{
	char *out;

	rig->lenient_log = true;
	rig_start(rig);
	control_broken_file();
	ck_assert_int_eq(control_run_cli("reload", NULL, &out), 1);
	expect(out, "payonce0\\.conf:[0-9]+");
	ck_assert_int_eq(control_run_cli("reload", rig_printf("--run-dir=%s",
	    rig->hosts[0].run_dir), &out), 1);
	expect(out, "refused, nothing has changed");
	expect(out, "payonce0\\.conf:[0-9]+");
	/* nothing that could never connect takes the place of what does */
	rig->kinds = NULL;
	rig->database = "dbname=postgres hots=there";
	rig_write_conf(rig, 0);
	ck_assert_int_eq(control_run_cli("reload", NULL, &out), 1);
	expect(out, "database: invalid connection option \"hots\": the "
	    "string is host=");
	ck_assert_int_eq(control_run_cli("state", rig_printf("--run-dir=%s",
	    rig->hosts[0].run_dir), &out), 0);
	expect(out, "^kind=image ");
	rig_wait_status(rig, rig_enqueue(rig, "image", NULL), "SUCCEEDED",
	    10000);
}
END_TEST

/* Folders, and whose they are, stay as they are until the next start. */
START_TEST(test_reload_place)
{
	const char *sed[] = { "/bin/sed", "-i", "s/nobody/daemon/; "
	    "s/^run_dir = \"/&\\/tmp/", rig->hosts[0].conf, NULL };
	char *out;
	pid_t pid;

	rig->lenient_log = true;
	rig_start(rig);
	rig_wait_status(rig, rig_enqueue(rig, "image", NULL), "SUCCEEDED",
	    10000);
	pid = rig_wait_worker(rig, "image submit", 5000);
	ck_assert_int_eq(rig_run(rig, sed, NULL), 0);
	ck_assert_int_eq(control_run_cli("reload", rig_printf("--run-dir=%s",
	    rig->hosts[0].run_dir), &out), 0);
	ck_assert_int_eq(kill(pid, SIGKILL), 0);
	rig_wait_status(rig, rig_enqueue(rig, "image", NULL), "SUCCEEDED",
	    10000);
	expect(out, "^run_dir takes effect at the next start$");
	if (geteuid() == 0)
		expect(out, "^user takes effect at the next start$");
}
END_TEST

/* A drain waits longer than stop_timeout, and says when it is over. */
START_TEST(test_drain)
{
	char *out = rig_printf("%s/drain", rig->dir), *text;
	int status, i;
	pid_t pid;

	rig->stop_timeout_s = 1;
	rig_start(rig);
	for (i = 0; i < 3; i++)
		(void)rig_enqueue(rig, "image", "{\"mock\": {\"delay_ms\": "
		    "900000, \"latency_ms\": 900000}}");
	rig_wait_posts(rig, 0, 3, 10000);
	pid = control_spawn_drain(out);
	rig_wait_log(rig, 10000, "draining: waiting for all");
	rig_pause_ms(2 * rig->stop_timeout_s * 1000);	/* it waits longer */
	rig_answer(rig);
	ck_assert_int_eq(rig_wait_exit(rig, 0, 20000), 0);
	ck_assert_int_eq(waitpid(pid, &status, 0), pid);
	ck_assert_int_eq(status, 0);
	ck_assert_int_eq(rig_sql_int(rig, "SELECT count(*) FROM "
	    "payonce.generation_task WHERE status = 'SUBMITTED'"), 3);
	text = rig_printf("cat %s", out);
	(void)rig_run(rig, (const char *const[]){ "sh", "-c", text, NULL },
	    &text);
	expect(text, "^waiting for 3 tasks in flight$");
	expect(text, "^done$");
	free(text);
	ck_assert_int_eq(control_run_cli("state", NULL, &text), 1);
	expect(text, "no payonced is listening at .*/payonced\\.sock");
	expect(text, "next: start payonced");
	rig_start(rig);
	rig_finish(rig);
	rig_wait_sql(rig, 15000, "SELECT count(*) = 3 FROM "
	    "payonce.generation_task WHERE status = 'SUCCEEDED'");
	ck_assert_int_eq(rig_count_posts(rig, 0), 3);
}
END_TEST

/* What did not come to its end is no success. */
START_TEST(test_drain_cut_short)
{
	char *out = rig_printf("%s/drain", rig->dir);
	int status;
	pid_t pid;

	rig->lenient_log = true;
	rig_start(rig);
	(void)rig_enqueue(rig, "image", "{\"mock\": {\"delay_ms\": "
	    "900000}}");
	rig_wait_posts(rig, 0, 1, 10000);
	pid = control_spawn_drain(out);
	rig_wait_log(rig, 10000, "draining: waiting for all");
	rig_kill(rig);
	ck_assert_int_eq(waitpid(pid, &status, 0), pid);
	ck_assert_int_eq(WEXITSTATUS(status), 1);
	/* the socket is left; the next one takes its place */
	ck_assert_int_eq(access(control_path(), F_OK), 0);
	rig_start(rig);
	rig_answer(rig);
	ck_assert_int_eq(control_run_cli("state", NULL, &out), 0);
	rig_wait_sql(rig, 20000, "SELECT status = 'SUCCEEDED' FROM "
	    "payonce.generation_task");
	ck_assert_int_eq(rig_count_posts(rig, 0), 1);
}
END_TEST

/* A second one of another state_dir leaves the first one's socket alone. */
START_TEST(test_taken)
{
	char *out;

	rig->hosts[1].run_dir = rig->hosts[0].run_dir;
	rig_allow(rig, "continuing without the control socket .*in use");
	rig_start(rig);
	rig_start_host(rig, 1);
	rig_stop_host(rig, 1, 10000);
	ck_assert_int_eq(control_run_cli("state", NULL, &out), 0);
	expect(out, "^ready, ");
}
END_TEST

/* The mode keeps others out; where it was changed, the kernel names them. */
START_TEST(test_strangers)
{
	struct stat st;
	pid_t pid;
	int status;

	if (skip_if(geteuid() != 0, "needs root"))
		return;		/* nobody else to be */
	rig_allow(rig, "control: uid=65534 pid=[0-9]+ is refused");
	rig_start(rig);
	ck_assert_int_eq(chmod(rig->dir, 0755), 0);
	ck_assert_int_eq(stat(control_path(), &st), 0);
	ck_assert_uint_eq(st.st_mode & 07777, 0600);
	ck_assert_int_eq(chmod(control_path(), 0666), 0);
	pid = fork();
	ck_assert_int_ne(pid, -1);
	if (pid == 0) {
		const char *answer;

		if (setresuid(NOBODY, NOBODY, NOBODY) != 0)
			_exit(1);
		answer = control_ask("drain\n", 6);
		_exit(strncmp(answer, "error: only root", 16) == 0 ? 0 : 2);
	}
	ck_assert_int_eq(waitpid(pid, &status, 0), pid);
	ck_assert_int_eq(status, 0);
	rig_wait_status(rig, rig_enqueue(rig, "image", NULL), "SUCCEEDED",
	    10000);
	ck_assert_int_eq(chmod(control_path(), 0600), 0);
	pid = fork();
	ck_assert_int_ne(pid, -1);
	if (pid == 0) {
		if (setresuid(NOBODY, NOBODY, NOBODY) != 0)
			_exit(1);
		_exit(control_connect() == -1 && errno == EACCES ? 0 : 2);
	}
	ck_assert_int_eq(waitpid(pid, &status, 0), pid);
	ck_assert_int_eq(status, 0);
}
END_TEST

/* Nobody there can stop the work, or the next caller for long. */
START_TEST(test_hostile_callers)
{
	char junk[4096], *out;
	int silent[12], i;

	rig_start(rig);
	memset(junk, 'x', sizeof(junk));
	expect(control_ask(junk, sizeof(junk)), "^error: the line is too "
	    "long");
	expect(control_ask("\n", 1), "^error: there is no such verb");
	expect(control_ask("state \n", 7), "^error: there is no such verb");
	expect(control_ask("state\0\n", 7), "^error: there is no such verb");
	expect(control_ask("state\r\n", 7), "^ok$");
	ck_assert_str_eq(control_ask("state", 5), "");
	/* asked twice in one breath: one answer */
	out = control_ask("state\ndrain\n", 12);
	expect(out, "^ok$");
	ck_assert_ptr_null(strstr(out, "tasks in flight"));
	for (i = 0; i < 12; i++) {
		silent[i] = control_connect();
		ck_assert_int_ne(silent[i], -1);
	}
	/* and does not read what it asked for */
	ck_assert_int_eq(send(silent[0], "state\n", 6, 0), 6);
	rig_wait_status(rig, rig_enqueue(rig, "image", NULL), "SUCCEEDED",
	    10000);
	/* the silent ones are let go after some seconds */
	ck_assert_int_eq(control_run_cli("state", NULL, &out), 0);
	expect(out, "^ready, ");
	for (i = 0; i < 12; i++)
		(void)close(silent[i]);
}
END_TEST

/* What belongs to whom in state_dir and run_dir. */
START_TEST(test_modes)
{
	rig_start(rig);
	rig_wait_status(rig, rig_enqueue(rig, "image", NULL), "SUCCEEDED",
	    10000);
	control_check_mode("", 0755, false);
	control_check_mode("host_id", 0644, false);
	control_check_mode("incarnation", 0644, false);
	control_check_mode("payonced.pid", 0644, false);
	control_check_mode("receipts", 0750, true);
	control_check_mode("receipts/open", 0750, true);
	control_check_mode("receipts/damaged", 0750, true);
	control_check_mode("artifacts", 0750, true);
	control_check_mode("work", 0750, true);
}
END_TEST

static void
control_check_mode(const char *name, mode_t mode, bool is_theirs)
{
	const char *path = rig_printf("%s/%s", rig->hosts[0].state_dir,
	    name);
	const struct passwd *pw;
	struct stat st;

	ck_assert_msg(stat(path, &st) == 0, "%s: %s", path, strerror(errno));
	ck_assert_msg((st.st_mode & 07777) == mode, "%s is %03o", path,
	    (unsigned int)st.st_mode & 07777);
	if (skip_if(geteuid() != 0, "needs root"))
		return;
	/* the rig's configuration names this user */
	pw = getpwnam("nobody");
	ck_assert_ptr_nonnull(pw);
	ck_assert_msg(st.st_uid == (is_theirs ? pw->pw_uid : 0),
	    "%s belongs to %ld", path, (long)st.st_uid);
}

static int
control_run_cli(const char *verb, const char *opt, char **ret_out)
{
	const char *argv[] = { "/bin/sh", "-c", "exec \"$0\" \"$@\" 2>&1",
	    rig_printf("%s/payonce", rig_builddir()), "-c",
	    rig->hosts[0].conf, verb, opt, NULL };
	char *out = NULL;
	int rc = rig_run(rig, argv, &out);

	*ret_out = rig_printf("%s", out);
	free(out);
	return rc;
}

static pid_t
control_spawn_drain(const char *out)
{
	pid_t pid = fork();

	ck_assert_int_ne(pid, -1);
	if (pid == 0) {
		if (freopen(out, "w", stdout) == NULL)
			_exit(126);
		execl(rig_printf("%s/payonce", rig_builddir()), "payonce",
		    "-c", rig->hosts[0].conf, "drain", (char *)NULL);
		_exit(127);
	}
	return pid;
}

static char *
control_path(void)
{
	return rig_printf("%s/payonced.sock", rig->hosts[0].run_dir);
}

static int
control_connect(void)
{
	struct sockaddr_un sa;
	int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);

	ck_assert_int_ne(fd, -1);
	ck_assert_int_eq(control_address(rig->hosts[0].run_dir, &sa), 0);
	if (connect(fd, (const void *)&sa, sizeof(sa)) == 0)
		return fd;
	(void)close(fd);	/* connect(2) said why */
	return -1;
}

/* Sends, closes its side, and reads to the end. */
static char *
control_ask(const char *line, size_t len)
{
	int fd = control_connect();
	char *answer;

	ck_assert_int_ne(fd, -1);
	/* who is refused at sight finds the other side closed */
	(void)send(fd, line, len, MSG_NOSIGNAL);
	(void)shutdown(fd, SHUT_WR);
	answer = control_hear(fd);
	(void)close(fd);
	return answer;
}

static char *
control_hear(int fd)
{
	struct pollfd pfd = { .fd = fd, .events = POLLIN };
	static char text[65536];
	size_t len = 0;
	ssize_t n;

	for (;;) {
		ck_assert_int_eq(poll(&pfd, 1, 15000), 1);
		n = recv(fd, text + len, sizeof(text) - 1 - len, 0);
		if (n <= 0)
			break;	/* a reset: it did not read all of ours */
		len += (size_t)n;
	}
	text[len] = '\0';
	return rig_printf("%s", text);
}

static void
control_broken_file(void)
{
	rig->kinds = "kind image { provider = nobody concurrency = 1 }\n";
	rig_write_conf(rig, 0);
}

/* Without a descriptor for a caller payonced does not spin, and asks later. */
START_TEST(test_no_descriptors)
{
	struct rlimit was, few;
	int64_t start, end = rig_deadline(0);
	int fd, failures, polls = 0;

	rig->lenient_log = true;
	rig_start(rig);
	ck_assert_int_eq(prlimit(rig->hosts[0].pid, RLIMIT_NOFILE, NULL,
	    &was), 0);
	few = was;
	few.rlim_cur = STDERR_FILENO + 1;
	ck_assert_int_eq(prlimit(rig->hosts[0].pid, RLIMIT_NOFILE, &few,
	    NULL), 0);
	start = rig_now_ms();
	fd = control_connect();
	while ((failures = rig_count_log(rig, "cannot accept")) < 2) {
		ck_assert_int_lt(rig_now_ms(), end);
		rig_backoff(&polls);
	}
	/* It calls accept() at most once a second. */
	ck_assert_int_le(failures, 1 + (rig_now_ms() - start) / 1000);
	ck_assert_int_eq(prlimit(rig->hosts[0].pid, RLIMIT_NOFILE, &was,
	    NULL), 0);
	ck_assert_int_eq(send(fd, "state\n", 6, MSG_NOSIGNAL), 6);
	expect(control_hear(fd), "^ready, owner ");
	(void)close(fd);
}
END_TEST

int
main(int argc, char **argv)
{
	const TTest *tests[] = { test_state, test_reload, test_reload_broken,
	    test_reload_place, test_drain, test_drain_cut_short, test_taken,
	    test_strangers, test_hostile_callers, test_modes,
	    test_no_descriptors };

	return suite_run(argc, argv, "control", tests, SUITE_COUNT(tests),
	    90);
}
