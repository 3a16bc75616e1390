/*
 * reap.c - accounting for dead processes.
 *
 * Every death, of whatever cause, takes this path: last messages, one DEAD
 * for each task it held, the throttle of its pool, the slot.
 */
#include "supervisor/pool/child.h"

#include <sys/wait.h>

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>

#include "common/log.h"
#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "supervisor/session/upkeep.h"
#include "supervisor/supervisor.h"
#include "supervisor/task/fetch.h"

static const char *
exit_words(int code)
{
	switch (code) {
	case EXIT_CODE_OK:
		return "done";
	case EXIT_CODE_FATAL:
		return "its environment is wrong, see its own lines";
	case EXIT_CODE_PROTO:
		return "it received an invalid message";
	case EXIT_CODE_ORPHAN:
		return "it lost its supervisor";
	case EXIT_CODE_CONFIG:
		return "its configuration is refused, or worker_path cannot "
		    "be run";
	case EXIT_CODE_SECRET:
		return "it has no usable key of its provider";
	case EXIT_CODE_REFUSED:
		return "a system call was refused, see its own line";
	default:
		return "unknown code";
	}
}

static const char *
status_words(int status, char *buf, size_t cap)
{
	if (WIFEXITED(status))
		(void)snprintf(buf, cap, "exit %d: %s", WEXITSTATUS(status),
		    exit_words(WEXITSTATUS(status)));	/* for people */
	else if (WIFSIGNALED(status))
		(void)snprintf(buf, cap, "signal %d: %s%s", WTERMSIG(status),
		    strsignal(WTERMSIG(status)),
		    WCOREDUMP(status) ? ", core dumped" : "");
	else
		(void)snprintf(buf, cap, "status %#x", (unsigned int)status);
	return buf;
}

static enum death
death_of(const struct child *c, enum cstate was, int status)
{
	if (WIFEXITED(status) && (WEXITSTATUS(status) == EXIT_CODE_CONFIG ||
	    WEXITSTATUS(status) == EXIT_CODE_SECRET))
		return DEATH_CONFIG;
	if (c->is_asked)
		return DEATH_ASKED;
	if (c->talk == C_STARTING || was == CS_STARTING)
		return DEATH_EARLY;
	return c->ndone > 0 ? DEATH_USEFUL : DEATH_USELESS;
}

/* Without a key nothing of the kind can be sent: an operator must see that. */
static void
hold_without_key(struct child *c)
{
	struct pool *p = c->pool;
	bool is_store = p->role == ROLE_STORE;
	char *path = pool_secret_path(p);
	char *text = mem_printf("no usable key of %s%s: put it into %s, "
	    "readable only by the service's user, then reload",
	    is_store ? "the store" :
	    p->provider != NULL ? "provider " : p->kind->name,
	    is_store || p->provider == NULL ? "" : p->provider,
	    path != NULL ? path : "secrets_dir");

	hold_kind_account(c->super, p->kind, text);
	mem_free(text);
	mem_free(path);
}

static void
reaped(struct child *c, int status)
{
	struct super *super = c->super;
	struct task *t = NULL;
	enum cstate was = c->state;
	char text[128];
	int64_t delay_ms = 0;
	unsigned int ntasks = 0;

	child_drain_last(c);
	ntasks = c->ntasks;
	child_event(c, CE_REAPED);
	c->pool->nchildren--;
	if (c->is_check) {
		hold_check_end(super, c->pool->kind, status);
		child_close(c);
		return;
	}
	while ((t = TAILQ_FIRST(&c->tasks)) != NULL) {
		child_drop_task(c, t);
		if (c->pool->role == ROLE_SUBMIT && !t->row.is_marked)
			receipt_note_unsent(super->conf->state_dir, t->id,
			    t->attempt, t->token);
		task_event(super, t, TE_DEAD);
	}
	super->stats.died++;
	/* A receipt may say what no message could. */
	if (ntasks > 0 && c->pool->role == ROLE_SUBMIT)
		super->history.has_news = true;
	if (ntasks > 0 && c->pool->role == ROLE_EXEC)
		upkeep_restore_soon();
	delay_ms = restart_note_death(&c->pool->restart,
	    death_of(c, was, status), mono_now());
	if (c->is_asked && ntasks == 0)
		log_debug("worker=%s ended, %s", c->name,
		    status_words(status, text, sizeof(text)));
	else
		log_warnx("worker=%s pid=%ld died with %u task%s, %s%s",
		    c->name, (long)c->pid, ntasks, ntasks == 1 ? "" : "s",
		    status_words(status, text, sizeof(text)),
		    delay_ms > 0 ? "; the next one is delayed" : "");
	if ((c->pool->role != ROLE_EXEC || pool_is_webhook(c->pool)) &&
	    WIFEXITED(status) && WEXITSTATUS(status) == EXIT_CODE_SECRET)
		hold_without_key(c);
	child_close(c);
	if (ntasks > 0)
		sched_replace(c->pool);
}

void
reap_all(struct super *super)
{
	struct child *c = NULL;
	int status = 0;
	pid_t pid = 0;

	super->got_child = false;
	for (;;) {
		pid = waitpid(-1, &status, WNOHANG);
		if (pid == -1 && errno == EINTR)
			continue;
		if (pid <= 0)
			return;
		if (services_have_ended(super, pid, status) ||
		    fetch_has_ended(super, pid, status))
			continue;
		if (purged_has_ended(super, pid, status) ||
		    upkeep_has_ended(super, pid, status))
			continue;
		c = child_by_pid(super, pid);
		if (c == NULL) {
			/* a grandchild: we are its subreaper */
			log_debug("pid=%ld of a dead worker ended", (long)pid);
			upkeep_restore_soon();
			continue;
		}
		reaped(c, status);
	}
}
