/*
 * join.c - a command's side of the instance: finding, starting, leaving.
 */
#include <sys/param.h>
#include <sys/file.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sys/wait.h>

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/choice.h"
#include "common/fdutil.h"
#include "common/log.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "common/text.h"
#include "frontend/instance/command/request.h"
#include "frontend/instance/instance.h"
#include "frontend/instance/message.h"
#include "frontend/instance/site/requirements.h"
#include "frontend/instance/site/site.h"
#include "frontend/lib/command/statedir.h"
#include "frontend/lib/command/wait.h"
#include "frontend/lib/report/report.h"
#include "frontend/lib/vendors/sdks.h"

enum {
	TICK_MS = 20,
	SILENT_MS = 2000,	/* a shorter wait is not mentioned */
	FOREIGN_MS = 2000,	/* for another release to stop by itself */
	RUN_LEAVE_S = 10,
	READY_FD = 3
};

enum answer { ANSWER_NONE, ANSWER_GIVEN, ANSWER_FOREIGN };

bool
instance_has_options(const struct instance *o)
{
	return o->state != NULL || o->key_file != NULL || o->settings != NULL ||
	    o->concurrency != NULL || o->estimate != NULL;
}

bool
instance_default_state(struct instance *o, const char *name)
{
	if (!statedir_path(name, o->default_state))
		return false;
	o->state = o->default_state;
	return true;
}

int
instance_check_alone(const struct cli *cli)
{
	if (cli->conf_path == NULL && cli->conninfo == NULL)
		return 0;
	return cli_usage(cli, "--real-money has its own database; leave out -c "
	    "and -d");
}

static int
choose_state(const struct cli *cli, struct instance *o, const char *name)
{
	if (instance_check_alone(cli) != 0)
		return EXIT_CODE_USAGE;
	if (o->state == NULL && !instance_default_state(o, name))
		return cli_usage(cli, "without HOME, name a directory with "
		    "--state DIR");
	return 0;
}

bool
instance_exists(const char *state)
{
	char	 path[SITE_PATH_MAX];

	(void)snprintf(path, sizeof(path), "%s/" SITE_MARKER, state);
	return access(path, F_OK) == 0 || errno == EACCES;
}

bool
instance_is_running(const char *state)
{
	char path[SITE_PATH_MAX];

	(void)snprintf(path, sizeof(path), "%s/" SITE_LOCK, state);

	SCOPED_FD int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);

	return fd != -1 && flock(fd, LOCK_SH | LOCK_NB) != 0 &&
	    errno == EWOULDBLOCK;
}

/* Keys go only to a process of the user who owns the directory. */
static enum answer
ask(const struct cli *cli, struct instance *o, const struct buf *request)
{
	SCOPED_FD int dir = open(o->state, O_PATH | O_CLOEXEC);
	struct sockaddr_un address = { .sun_family = AF_UNIX };
	struct ucred peer;
	struct stat st;
	socklen_t len = sizeof(peer);
	char path[32];

	/* The directory's own path may be too long for an address. */
	(void)snprintf(path, sizeof(path), "/proc/self/fd/%d", dir);
	(void)snprintf(address.sun_path, sizeof(address.sun_path),
	    "%s/run/" MESSAGE_SOCKET, path);
	o->fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
	message_set_timeout(o->fd, SITE_STOP_MS / 1000);
	if (directory_check_owner(cli, o->state) != 0)
		return ANSWER_FOREIGN;
	if (connect(o->fd, (struct sockaddr *)&address, sizeof(address)) != 0)
		return ANSWER_NONE;
	if (getsockopt(o->fd, SOL_SOCKET, SO_PEERCRED, &peer, &len) != 0 ||
	    fstat(dir, &st) != 0 || peer.uid != st.st_uid ||
	    directory_check_owner(cli, path) != 0) {
		cli_fail(cli, "stop that process. " SITE_OTHER_STATE,
		    "another user's process listens in %s; nothing was sent",
		    o->state);
		return ANSWER_FOREIGN;
	}
	if (!message_send(o->fd, request) || !message_receive(o->fd, &o->reply))
		return ANSWER_NONE;
	/* A keeper outside our PID namespace has the number 0. */
	o->shares_fate = o->is_final && peer.pid != 0;
	return ANSWER_GIVEN;
}

/* Whoever kills the command's process tree must not find the keeper. */
static void
detach(int ready_fd)
{
	pid_t	 pid;

	if (setsid() == -1)
		fatal("cannot create a session for the instance");
	pid = fork();
	if (pid == -1)
		fatal("cannot fork the instance");
	if (pid != 0)
		_exit(EXIT_CODE_OK);
	if (dup2(ready_fd, READY_FD) == -1)
		fatal("cannot pass a pipe to the instance");
	if (fcntl(READY_FD, F_SETFD, 0) == -1)
		fatal("cannot keep the instance's pipe open");
}

/* The keeper outlives this command, so it must not inherit the keys. */
static void
become_keeper(const char *state, int ready_fd)
{
	static const char *const kept[] = { "PATH=", "TZ=", "LD_LIBRARY_PATH=",
	    "PAYONCE_PG_BIN=", "PAYONCE_LIBEXEC=", "ASAN_OPTIONS=",
	    "LSAN_OPTIONS=", "UBSAN_OPTIONS=", "PAYONCE_CONTAINER=" };
	char		**to = environ, self[PATH_MAX];
	sigset_t	  none;

	detach(ready_fd);
	closefrom(READY_FD + 1);
	(void)sigemptyset(&none);
	(void)sigprocmask(SIG_SETMASK, &none, NULL);
	for (char **from = environ; *from != NULL; from++)
		for (size_t i = 0; i < countof(kept); i++)
			if (strncmp(*from, kept[i], strlen(kept[i])) == 0)
				*to++ = *from;
	*to = NULL;
	if (realpath("/proc/self/exe", self) != NULL)
		(void)execl(self, "payonce", INSTANCE_KEEPER, state,
		    (char *)NULL);
	perror("payonce: cannot start the instance");
	_exit(EXIT_CODE_FATAL);
}

/* Returns when the keeper listens, has failed, or has lost to another one. */
static int
start(const struct cli *cli, const char *state)
{
	int	 ready[2];
	char	 verdict = '?';
	pid_t	 pid;

	(void)fflush(stdout);
	if (pipe2(ready, O_CLOEXEC) != 0 || (pid = fork()) == -1) {
		cli_fail(cli, NULL, "fork: %s", strerror(errno));
		return EXIT_CODE_FAILED;
	}
	if (pid == 0)
		become_keeper(state, ready[1]);
	fd_close(&ready[1]);
	(void)waitpid(pid, NULL, 0);
	if (TEMP_FAILURE_RETRY(read(ready[0], &verdict, 1)) != 1)
		cli_fail(cli, "run this command again", "the instance in %s "
		    "ended while it was starting", state);
	fd_close(&ready[0]);
	return verdict == '\0' ? 0 : EXIT_CODE_FAILED;
}

static int
accept_reply(struct instance *o)
{
	const char	*said = message_get(&o->reply, "said");
	const char	*status = message_get(&o->reply, "status");

	if (said != NULL)
		(void)fputs(said, stderr);
	if (text_is_same(status, "2"))
		return EXIT_CODE_USAGE;
	if (!text_is_same(status, "0"))
		return EXIT_CODE_FAILED;
	o->origin = message_get(&o->reply, "origin");
	o->key = message_get(&o->reply, "key");
	o->vendors = message_get(&o->reply, "vendors");
	o->console = message_get(&o->reply, "console");
	o->is_serving = message_get(&o->reply, "serving") != NULL;
	o->is_draining = message_get(&o->reply, "draining") != NULL;
	o->is_joined = true;
	return 0;
}

/* What a command has seen of a holder that is not a keeper of its release. */
struct watch {
	struct mono	 since;		/* unset: none was seen */
	bool		 has_answered;
};

/*
 * A keeper of another release stops when it is idle.  Once it has answered, its
 * silence means that it is stopping, which is worth the wait.
 */
static int
refuse_holder(const struct cli *cli, const struct instance *o,
    enum answer answer, struct watch *w)
{
	char		 host[HOST_NAME_MAX + 1];
	enum lock_owner	 holder = LOCK_OWNER_HERE;

	if (answer == ANSWER_GIVEN && text_is_same(MESSAGE_RELEASE,
	    message_get(&o->reply, "said"))) {
		holder = LOCK_OWNER_UNKNOWN;
		w->has_answered = true;
	} else if (answer == ANSWER_NONE && !w->has_answered &&
	    instance_is_running(o->state))
		holder = lock_owner_find(o->state, host);
	if (holder == LOCK_OWNER_HERE) {
		w->since = (struct mono){};
		return 0;
	}
	if (!mono_is_set(w->since))
		w->since = mono_now();
	if (mono_diff_ms(mono_now(), w->since) < FOREIGN_MS)
		return 0;
	if (holder == LOCK_OWNER_ELSEWHERE)
		return lock_owner_refuse_host(cli, o->state, host);
	return lock_owner_refuse_release(cli, o->state, w->has_answered ?
	    message_get(&o->reply, "version") : NULL, w->has_answered);
}

static int
reach(const struct cli *cli, struct instance *o, const struct buf *request)
{
	const struct mono began = mono_now();
	enum answer answer;
	struct watch watch = {};
	bool is_said = false;

	if (!instance_is_running(o->state) && o->shared[0] == '\0' &&
	    o->keeper_of == NULL && needs_directory(cli, o->state) != 0)
		return EXIT_CODE_FAILED;
	while ((answer = ask(cli, o, request)) != ANSWER_FOREIGN) {
		if (answer == ANSWER_GIVEN && !text_is_same(MESSAGE_WAIT,
		    message_get(&o->reply, "status")))
			return accept_reply(o);
		fd_close(&o->fd);

		const char *why = "another payonce is starting or stopping "
		    "there";

		if (answer == ANSWER_GIVEN)
			why = message_get(&o->reply, "said");
		if (refuse_holder(cli, o, answer, &watch) != 0 ||
		    (o->is_final && wait_is_interrupted()))
			break;
		if (mono_diff_ms(mono_now(), began) > SITE_STOP_MS) {
			cli_fail(cli, "let it end, or stop it. "
			    SITE_OTHER_STATE, "%s is in use: %s", o->state,
			    why);
			break;
		}
		if (answer == ANSWER_NONE && !instance_is_running(o->state)) {
			if (start(cli, o->state) != 0)
				break;
			continue;
		}
		if (!is_said && mono_diff_ms(mono_now(), began) >
		    (answer == ANSWER_GIVEN ? SILENT_MS : 10 * SILENT_MS)) {
			cli_fail(cli, NULL, "waiting for %s: %s", o->state,
			    why);
			is_said = true;
		}
		(void)poll(NULL, 0, TICK_MS);
	}
	return EXIT_CODE_FAILED;
}

/*
 * A signal must not end a final command once the keeper may have its keys.  It
 * is noted instead, and the caller then buys nothing.
 */
static int
reach_as_buyer(const struct cli *cli, struct instance *o,
    const struct buf *request)
{
	if (o->is_final)
		wait_catch_signals();
	return reach(cli, o, request);
}

/* Root can start the shared instance, which a guest's keeper might not. */
static int
reach_guest(const struct cli *cli, struct instance *o,
    const struct buf *request)
{
	struct instance shared = { .state = o->shared, .fd = -1 };
	SCOPED_BUF struct buf visit = { .max = MESSAGE_MAX };
	char state[PATH_MAX];
	int rc = request_make(cli, &shared, &visit);

	if (rc != 0)
		return rc;
	rc = reach(cli, &shared, &visit);
	if (rc == 0 && !guest_split(o->state, state, o->guest))
		rc = EXIT_CODE_FAILED;
	if (rc == 0)
		rc = reach_as_buyer(cli, o, request);
	buf_done(&shared.reply);
	fd_close(&shared.fd);
	return rc;
}

int
instance_join(struct cli *cli, struct instance *o, enum instance_role role)
{
	SCOPED_BUF struct buf request = { .max = MESSAGE_MAX };
	int rc;

	o->role = role;
	o->fd = -1;
	if (needs_proc(cli) != 0)
		return EXIT_CODE_FAILED;
	if (role >= INSTANCE_RUN && !o->only_replays && needs_timer(cli) != 0)
		return EXIT_CODE_FAILED;
	if (role >= INSTANCE_RUN && (rc = choose_state(cli, o,
	    text_or(o->provider, INSTANCE_RUNS))) != 0)
		return rc;
	if (o->shared[0] == '\0')
		(void)guest_split(o->state, o->shared, o->guest);
	if (o->shared[0] != '\0' && role >= INSTANCE_RUN && o->provider == NULL)
		return cli_usage(cli, "%s is the state of a batch; name %s",
		    o->state, o->shared);
	(void)snprintf(o->conf, sizeof(o->conf), "%s/payonce.conf", o->state);
	rc = request_make(cli, o, &request);
	if (rc == 0 && o->shared[0] != '\0')
		rc = reach_guest(cli, o, &request);
	else if (rc == 0)
		rc = reach_as_buyer(cli, o, &request);
	if (rc != 0) {
		fd_close(&o->fd);
		buf_done(&o->reply);
	}
	return rc;
}

bool
instance_find_holder(const struct buf *reply, const char *vendor,
    char ret[HOLDER_SIZE])
{
	const char	*holder;

	(void)snprintf(ret, HOLDER_SIZE, MESSAGE_HOLDER "%s", vendor);
	holder = message_get(reply, ret);
	(void)strlcpy(ret, text_or_empty(holder), HOLDER_SIZE);
	return holder != NULL;
}

enum late_result
instance_add_key(const struct instance *o, const struct late_key *key,
    char ret_holder[HOLDER_SIZE])
{
	SCOPED_BUF struct buf m = { .max = MESSAGE_MAX };

	if (!request_make_late(o, key, &m) || !message_send(o->fd, &m) ||
	    !message_receive(o->fd, &m))
		return LATE_FAILED;

	const char *said = message_get(&m, "said");
	const char *status = message_get(&m, "status");

	if (said == NULL)
		return LATE_FAILED;
	if (text_is_same(status, MESSAGE_WAIT)) {
		if (said[0] == '\0')
			return LATE_FAILED;
		(void)strlcpy(ret_holder, said, HOLDER_SIZE);
		return LATE_BUSY;
	}
	(void)fputs(said, stderr);
	(void)instance_find_holder(&m, key->sdk->vendor, ret_holder);
	if (!text_is_same(status, "0"))
		return LATE_REFUSED;
	if (text_is_same(message_get(&m, "vendors"), ""))
		return LATE_TAKEN;
	return LATE_STORED;
}

/* Unlike message_receive(), this returns when a signal comes. */
static void
await_dismissal(const struct instance *o, struct buf *m)
{
	struct pollfd	 keeper = { o->fd, POLLIN, 0 };
	const int	 ms = o->role == INSTANCE_RUN || o->keeper_of != NULL ?
			    RUN_LEAVE_S * 1000 : SITE_STOP_MS;

	while (!o->is_abandoned && poll(&keeper, 1, ms) > 0 &&
	    message_receive(o->fd, m) && message_get(m, "vendors") != NULL)
		continue;
}

/* The keeper has deleted the keys, so a signal may end this wait. */
static void
await_stop(struct instance *o, struct buf *m)
{
	struct pollfd keeper = { o->fd, POLLIN, 0 };
	const int tolerated = MAX(wait_count_signals(), 1);

	while (message_receive(o->fd, m) && message_get(m, "vendors") != NULL)
		continue;
	for (int ms = 0; !o->is_abandoned && poll(&keeper, 1, TICK_MS) <= 0;
	    ms += TICK_MS) {
		if (ms == 2 * SILENT_MS)
			(void)fprintf(stderr, "payonce: waiting for %s to "
			    "stop: a request may be in flight\n", o->state);
		o->is_abandoned = wait_count_signals() > tolerated;
	}
}

/*
 * The keeper closes the socket once it has removed the keys that it can.  The
 * reply to an interrupted instance_add_key() may come first.
 */
void
instance_leave(struct instance *o)
{
	SCOPED_BUF struct buf request = { .max = MESSAGE_MAX };

	if (!o->is_joined)
		return;
	o->is_joined = false;
	(void)fflush(stdout);
	message_add(&request, "version", PACKAGE_VERSION);
	message_add_flag(&request, "leaves_jobs", o->leaves_jobs);
	message_add_flag(&request, "is_final", o->shares_fate);
	if ((o->role != INSTANCE_VERB || o->keeper_of != NULL) &&
	    message_send(o->fd, &request)) {
		if (o->shares_fate)
			await_stop(o, &request);
		else
			await_dismissal(o, &request);
	}
	buf_done(&o->reply);
	fd_close(&o->fd);
}

int
instance_stop_buying(struct cli *cli, struct instance *o)
{
	struct instance	 visitor = { .state = o->state };
	const int	 rc = instance_join(cli, &visitor, INSTANCE_VERB);

	if (rc != 0)
		return rc;
	instance_leave(o);
	o->fd = visitor.fd;
	o->reply = visitor.reply;
	return accept_reply(o);
}
