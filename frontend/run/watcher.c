/*
 * watcher.c - a process beside the command that speaks for payonce run.
 *
 * It adopts the keys that the program sends, and warns of unprotected calls.
 * It says once that calls are waiting, and whenever their requests fail for a
 * new cause.  Under --real-money it stops a command whose key stays refused.
 * And if payonce run is killed, the kernel ends only the command's first
 * process, so the watcher tells the gateway to refuse the others.  It has a
 * session of its own, to outlive a signal to the process group.
 */
#include <sys/socket.h>
#include <sys/wait.h>

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <unistd.h>

#include "common/fdutil.h"
#include "common/mono.h"
#include "frontend/run/keyring.h"
#include "frontend/run/preload.h"
#include "frontend/run/room.h"
#include "provider/json.h"

enum { TICK_MS = 100, REPORT_MS = 1000, GRACE_MS = 5000, SILENT_MS = 10000 };

/* A run's --estimate ends the wait only if no bill will come. */
static const char *
trial_end(const struct attempt *a)
{
	if (a->own == NULL)
		return " until the model has a bill. An estimate for the kind "
		    "lets more run at once.";
	if (is_true(report_member(a, "waiting/is_never_billed")))
		return ". This vendor states no bill; if you know the most "
		    "that a call costs, --estimate USD lets more run at once.";
	return " until the model has a bill.";
}

static void
say_reserved(const struct attempt *a)
{
	const struct jtext demand = report_member(a, "crowd/demand");

	(void)fputs("each reserves the most that it can cost under the limit",
	    stderr);
	if (!jtext_is_empty(demand)) {
		(void)fputs(". One reserves ", stderr);
		room_print_demand(demand);
	}
	(void)fputs(". A lower max_tokens or a higher limit lets more run at "
	    "once.\n", stderr);
}

static bool
say_waiting(struct attempt *a)
{
	char	 kind[64] = "", error[400] = "";

	if (jtext_type(report_member(a, "waiting")) != JTEXT_OBJECT)
		return false;
	json_copy(report_member(a, "waiting/kind"), kind, sizeof(kind));
	if (jtext_is(report_member(a, "waiting/for"), "connection")) {
		json_copy(report_member(a, "waiting/error"), error,
		    sizeof(error));
		cli_fail(a->cli, "check the network, the proxy and the "
		    "vendor's base URL; payonce keeps trying", "calls are "
		    "waiting, since %s cannot be reached; nothing was sent: %s",
		    kind, error);
		return true;
	}
	(void)fprintf(stderr, "payonce: run %s: calls are waiting while %lld "
	    "run: ", a->name, (long long)json_count(report_member(a,
	    "waiting/running")));
	if (jtext_is(report_member(a, "waiting/for"), "trial"))
		(void)fprintf(stderr, "their cost is only a guess, so under "
		    "the limit one runs at a time%s\n", trial_end(a));
	else if (jtext_is(report_member(a, "waiting/for"), "reservation"))
		say_reserved(a);
	else
		(void)fprintf(stderr, "that is the concurrency of %s. %s\n",
		    kind, a->own != NULL ? "--concurrency N raises it." :
		    "It is set in the service's payonce.conf.");
	return true;
}

/* The first error may be that of a call which is about to be parked. */
static void
say_errors(const struct attempt *a, bool *had_errors, uint64_t *told)
{
	const struct jtext	 errors = report_member(a, "errors");

	if (*had_errors || a->cli->is_json)
		errors_announce(a->cli, stderr, "payonce: still trying; ",
		    errors, told);
	*had_errors = !jtext_is_empty(errors);
}

/*
 * A refusal may predate the command.  One that outlasts the longest interval
 * between two polls of its kind has been repeated, provided that the run has
 * brought a key for that vendor.  The program may present its own much later.
 */
static bool
stays_refused(const struct attempt *a, struct mono *since)
{
	const struct jtext	 kind = report_member(a, "key_refused");
	char			 vendor[TEXT_MAX];

	(void)text_of(report_kind(a, kind, "key"), "", vendor);
	if (jtext_type(kind) != JTEXT_STRING ||
	    (!keyring_is_accepted(a, vendor) &&
	    keyring_find(vendor)->state != RING_ADOPTED))
		*since = mono_now();
	return mono_diff_ms(mono_now(), *since) > GRACE_MS +
	    count_of(report_kind(a, kind, "poll_ms"));
}

static void
watch(struct attempt *a, int fd, pid_t run)
{
	struct pollfd	 fds[] = { { fd, POLLIN, 0 },
			    { key_adoption_fd(), POLLIN, 0 } };
	struct mono	 report_at = mono_add_ms(mono_now(), REPORT_MS);
	bool		 is_said = a->cli->is_json;
	bool		 has_warned = false;
	bool		 has_named_fee = false, has_named_clock = is_said;
	uint64_t	 told = 0;
	struct mono	 refused_at = mono_now();
	bool		 may_end = a->own != NULL;
	struct mono	 silent_at = mono_add_ms(mono_now(), SILENT_MS);
	bool		 has_checked_silence = false, had_errors = false;
	static char	 line[BUFSIZ];

	/* The watcher is killed at any moment, and must leave whole lines. */
	(void)setvbuf(stderr, line, _IOLBF, sizeof(line));
	(void)setsid();
	(void)close(STDIN_FILENO);
	(void)dup2(STDERR_FILENO, STDOUT_FILENO);
	(void)signal(SIGPIPE, SIG_IGN);
	(void)shutdown(fd, SHUT_WR);
	while (poll(fds, 2, TICK_MS) <= 0 || fds[0].revents == 0) {
		key_adoption_serve(a);
		bypass_warn_hosts(a);
		if (!has_checked_silence && mono_left_ms(silent_at) <= 0) {
			has_checked_silence = true;
			bypass_warn_silence(a);
		}
		if (mono_left_ms(report_at) > 0)
			continue;
		report_at = mono_add_ms(mono_now(), REPORT_MS);
		if (!report_get(a, "?waiting"))
			continue;
		is_said = is_said || say_waiting(a);
		has_warned = has_warned || objects_print_unused_batch(a);
		has_named_fee = has_named_fee || notes_print_fees(a);
		say_errors(a, &had_errors, &told);
		/* A private instance has no operator who would mend the key. */
		if (may_end && stays_refused(a, &refused_at) &&
		    getppid() == run)
			may_end = kill(run, SIGTERM) != 0;
		/* Only the whole report has the difference. */
		if (!has_named_clock && report_count(a, "clock_miss/task") > 0)
			has_named_clock = report_get(a, "") &&
			    notes_print_clock(a, false);
	}
	bypass_warn_hosts(a);
	if (report_put(a, "?killed") && !a->cli->is_json)
		(void)fprintf(stderr, "payonce: run %s was killed; what is "
		    "left of its command can buy nothing more\n", a->name);
	preload_end(a);
}

/* Returns when the watcher has its own session, and so outlives any kill. */
void
watcher_start(struct attempt *a)
{
	const pid_t	 run = getpid();
	int		 fds[2];

	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds) != 0)
		return;
	if ((a->watcher = fork()) == 0) {
		fd_close(&fds[1]);
		watch(a, fds[0], run);
		_exit(0);
	}
	fd_close(&fds[0]);
	a->watcher_fd = fds[1];
	while (read(fds[1], &(char){ 0 }, 1) == -1 && errno == EINTR)
		continue;
}

void
watcher_stop(struct attempt *a)
{
	if (a->watcher > 0) {
		(void)kill(a->watcher, SIGKILL);
		(void)waitpid(a->watcher, NULL, 0);
	}
	fd_close(&a->watcher_fd);
}
