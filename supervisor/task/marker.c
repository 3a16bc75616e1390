/*
 * marker.c - tells the database whose marker a store worker has found, and lets
 * the worker go on if this installation has stored files there before.
 */
#include "supervisor/task/marker.h"

#include <string.h>

#include "common/err.h"
#include "common/mem.h"
#include "common/scope.h"
#include "supervisor/supervisor.h"

/* The task that waits for the answer.  A later worker may have another URL. */
struct question {
	int64_t	task;
	pid_t	worker;
};

/* Without an answer the worker asks again. */
static void
on_noted(struct super *super, enum db_outcome outcome, PGresult *res, void *arg)
{
	const struct question	 q = *(struct question *)arg;
	struct task		*t;

	mem_free(arg);
	if (outcome != DB_OK || strcmp(PQgetvalue(res, 0, 0), "t") != 0)
		return;
	t = task_find(&super->tasks, q.task);
	if (t == NULL || t->state != TS_STORE || t->child->pid != q.worker)
		return;
	t->report.what = MSG_MARKER;
	child_send_stored(t, false);
}

static void
note(const struct child *c, int64_t task, const char *url, const char *other)
{
	struct question	*q = mem_alloc(sizeof(*q));
	struct db_call	*call;

	if (q == NULL)
		return;
	q->task = other != NULL ? task : 0;
	q->worker = c->pid;
	call = db_call_new("note_marker", "select payonce.note_marker($1, $2)");
	db_call_add_text(call, url);
	db_call_add_text(call, other);
	if (db_call_send(c->super->db, &call, on_noted, q) != 0)
		mem_free(q);
}

int
marker_take(struct child *c, const struct frame *f)
{
	SCOPED_TEXT char *url = NULL;
	SCOPED_TEXT char *other = NULL;
	struct msg_marker m;
	int rc = msg_unpack_marker(f->body, f->len, &m);

	if (rc != 0)
		return rc;
	if (m.task > INT64_MAX || m.url.len == 0)
		return PO_EINVAL;
	if ((rc = mp_dup_opt(m.url, &url)) != 0)
		return rc;
	if ((rc = mp_dup_opt(m.other, &other)) != 0)
		return rc;
	note(c, (int64_t)m.task, url, other);
	return 0;
}
