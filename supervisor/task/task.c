/*
 * task.c - the objects of the tasks that this supervisor holds.
 *
 * Owns struct task and its texts.  Must not change a state (table.c).
 */
#include "supervisor/task/task.h"

#include <string.h>
#include <unistd.h>

#include "common/err.h"
#include "common/log.h"
#include "common/mem.h"
#include "supervisor/supervisor.h"

RB_GENERATE(task_tree, task, by_id, task_compare)

int
task_compare(const struct task *a, const struct task *b)
{
	if (a->id == b->id)
		return a->replaced - b->replaced;
	return a->id < b->id ? -1 : 1;
}

int
task_new(int64_t id, struct task **ret)
{
	struct task *t = mem_alloc(sizeof(*t));

	if (t == NULL)
		return PO_ENOMEM;
	t->id = id;
	t->state = TS_NEW;
	t->poll_left_ms = -1;
	t->fetch_left_ms = -1;
	t->report.fetch_ms = -1;
	*ret = t;
	return 0;
}

void
task_free(struct task **tp)
{
	struct task *t = *tp;

	if (t == NULL)
		return;
	if (t->op != OP_NONE || t->child != NULL || t->pool != NULL)
		panic("task=%lld freed while in use: op %d",
		    (long long)t->id, (int)t->op);
	report_done(&t->report);
	mem_free(t->provider);
	mem_free(t->model);
	mem_free(t->own_id);
	mem_free(t->idem_key);
	mem_free(t->trace_id);
	mem_free(t->key_digest);
	mem_free(t->finding);
	mem_free(t->lookalikes);
	mem_free(t->request_id);
	mem_free(t->poll_url);
	mem_free(t->result_url);
	mem_free(t->cancel_url);
	mem_free(t->input);
	mem_free(t->result);
	mem_free(t->parents);
	mem_free(t->request);
	mem_free(t->origin);
	if (t->body != NULL)
		(void)unlink(t->body);
	mem_free(t->body);
	mem_free(t->body_name);
	mem_free(t->order);
	mem_free(t->note);
	mem_free(t->error_request);
	mem_free(t->error);
	mem_free(t);
	*tp = NULL;
}

struct task *
task_find(struct task_tree *tree, int64_t id)
{
	struct task key;

	key.id = id;
	key.replaced = 0;
	return RB_FIND(task_tree, tree, &key);
}

int
task_insert(struct task_tree *tree, struct task *t)
{
	return RB_INSERT(task_tree, tree, t) == NULL ? 0 : PO_EEXIST;
}

void
task_remove(struct task_tree *tree, struct task *t)
{
	(void)RB_REMOVE(task_tree, tree, t);	/* returns t */
}

void
report_done(struct report *r)
{
	mem_free(r->request_id);
	mem_free(r->poll_url);
	mem_free(r->result_url);
	mem_free(r->cancel_url);
	mem_free(r->result);
	mem_free(r->cost);
	mem_free(r->currency);
	mem_free(r->bound);
	mem_free(r->caveat);
	mem_free(r->caveat_code);
	mem_free(r->guess);
	mem_free(r->tariff);
	mem_free(r->most);
	mem_free(r->rows);
	mem_free(r->estimate);
	mem_free(r->missing_fee);
	mem_free(r->callback);
	mem_free(r->bound_currency);
	mem_free(r->reason);
	mem_free(r->detail);
	memset(r, 0, sizeof(*r));
	r->fetch_ms = -1;
}

void
task_say(struct task *t, const char *reason, const char *detail)
{
	report_done(&t->report);
	t->report.reason = mem_strdup(reason);
	t->report.detail = detail != NULL ? mem_strdup(detail) : NULL;
}

unsigned long
task_count(const struct super *super)
{
	unsigned long n = 0;
	unsigned int i = 0;

	for (i = 0; i < TS_CLOSED; i++)
		n += super->ntasks[i];
	return n;
}

const char *
task_state_name(enum tstate state)
{
	static const char *const names[TS_MAX] = {
#define TS(name) [TS_##name] = #name,
		TASK_STATES(TS)
#undef TS
	};

	return (unsigned int)state < TS_MAX ? names[state] : "?";
}

const char *
task_event_name(enum tevent ev)
{
	static const char *const names[TE_MAX] = {
#define TE(name) [TE_##name] = #name,
		TASK_EVENTS(TE)
#undef TE
	};

	return (unsigned int)ev < TE_MAX ? names[ev] : "?";
}
