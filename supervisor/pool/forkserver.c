/*
 * forkserver.c - the fork server of a growing pool of submit workers.
 *
 * The server (worker/forkserver.c) only saves time and memory.  Its workers are
 * ordinary children of the supervisor and do not depend on it, and after any
 * failure workers are started by exec.  It is short-lived because it holds a
 * copy of the provider's key, and it exits when its socket is closed.
 */
#include "supervisor/pool/forkserver.h"

#include <sys/param.h>
#include <sys/socket.h>
#include <sys/wait.h>

#include <unistd.h>

#include "common/err.h"
#include "common/fdutil.h"
#include "common/log.h"
#include "common/process/handoff.h"
#include "supervisor/supervisor.h"

#define POOL_MIN	4	/* smaller pools do without */
#define LIFE_MS		30000

/* A worker that died early may have been reaped as an unknown process. */
static bool
is_new_child(struct super *super, pid_t pid)
{
	siginfo_t info;

	return waitid(P_PID, (id_t)pid, &info,
	    WEXITED | WNOHANG | WNOWAIT) == 0 &&
	    child_by_pid(super, pid) == NULL;
}

static void
on_worker(evutil_socket_t sock, short what, void *arg)
{
	struct pool *p = arg;
	struct forkserver *f = &p->forkserver;
	struct child *c = NULL;
	pid_t pid = -1;
	int fd = -1, err = 0;

	(void)what;
	while ((err = handoff_receive(sock, &pid, sizeof(pid), &fd, 1)) == 0) {
		if (pid <= 0 || f->pending == 0 || f->stamp != p->stamp ||
		    !is_new_child(p->super, pid) || child_new(p, &c) != 0) {
			fd_close(&fd);	/* the worker exits */
			break;
		}
		f->pending--;
		c->born = f->born;	/* when its key was read */
		/* On failure the worker is killed and reaped as usual. */
		(void)child_attach(c, pid, fd, f->on_frame);
	}
	if (err != PO_EAGAIN) {
		log_info("kind=%s lost its fork server; starting workers with "
		    "exec",
		    p->kind->name);
		forkserver_stop(p);
	}
}

static void
start(struct pool *p)
{
	const struct conf_provider *cp = conf_find_provider(p->super->conf,
	    p->provider);
	const int64_t key_ms = provider_key_life_ms(cp->provider) / 2;
	struct forkserver *f = &p->forkserver;
	int sock = spawn_forkserver(p, provider_ca_file(cp->provider));

	f->stamp = p->stamp;
	f->born = mono_now();
	f->until = mono_add_ms(f->born,
	    key_ms > 0 ? MIN(key_ms, LIFE_MS) : LIFE_MS);
	if (sock == -1)
		return;
	f->event = event_new(p->super->base, sock, EV_READ | EV_PERSIST,
	    on_worker, p);
	if (f->event == NULL)
		fd_close(&sock);
	else if (event_add(f->event, NULL) != 0)
		forkserver_stop(p);
}

static bool
is_current(const struct pool *p)
{
	return p->forkserver.stamp == p->stamp &&
	    mono_is_before(mono_now(), p->forkserver.until);
}

bool
forkserver_request(struct pool *p,
    int (*on_frame)(struct child *, const struct frame *))
{
	struct forkserver *f = &p->forkserver;

	if (p->role != ROLE_SUBMIT || p->nchildren < POOL_MIN)
		return false;
	if (!is_current(p)) {
		forkserver_stop(p);
		start(p);
	}
	if (f->event == NULL ||
	    send(event_get_fd(f->event), "", 1, MSG_NOSIGNAL) != 1)
		return false;
	f->on_frame = on_frame;
	f->pending++;
	return true;
}

void
forkserver_check(struct pool *p)
{
	if (p->forkserver.event != NULL &&
	    (p->super->state != SUPER_READY || !is_current(p)))
		forkserver_stop(p);
}

void
forkserver_stop(struct pool *p)
{
	struct forkserver *f = &p->forkserver;
	int sock = -1;

	if (f->event == NULL)
		return;
	sock = event_get_fd(f->event);
	event_free(f->event);
	fd_close(&sock);
	f->event = NULL;
	f->pending = 0;
}
