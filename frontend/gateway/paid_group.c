/*
 * paid_group.c - admits the waiting calls of one kind in one statement.
 *
 * Most calls have no key and repeat nothing.  payonce.call_admit_joint() orders
 * their tasks, and leaves out each call that needs a decision.  That call gets
 * its own statement (paid_call.c) in the next transaction.
 */
#include <string.h>

#include "common/choice.h"
#include "common/jout.h"
#include "common/scope.h"
#include "common/text.h"
#include "frontend/gateway/call.h"
#include "frontend/gateway/db_pipeline.h"

enum {
	CALLS_MAX = 64,		/* each takes two locks */
	CALL_BYTES = 64 << 10,	/* more, and the statement's start is cheap */
	TEXT_MAX = 64 << 20
};

bool
paid_group_fits(const struct call *c)
{
	const struct order	*o = &c->order;

	return c->type == CALL_PAID && c->run.step == RUN_NONE &&
	    !c->paid.is_single && o->key == NULL && o->spool == NULL &&
	    buf_left(&o->envelope) <= CALL_BYTES;
}

static void
put_call(const struct call *c, int n, struct buf *list, struct buf *requests)
{
	const struct order *o = &c->order;

	jout_object(list, NULL);
	jout_int(list, "n", n);
	jout_int(list, "start", (int64_t)buf_left(requests) + 1);
	jout_int(list, "len", (int64_t)buf_left(&o->envelope));
	jout_raw(list, "input", buf_text(&o->input));
	jout_optional(list, "client", c->client);
	jout_optional(list, "fingerprint", o->print);
	jout_optional(list, "identity", o->identity);
	jout_optional(list, "model", o->model);
	jout_optional(list, "customer", o->customer);
	jout_string(list, "words", buf_text(&o->words));
	jout_string(list, "rivals", buf_text(&o->rivals));
	jout_string(list, "is_prefixed", bool_param(c->route.is_prefixed));
	jout_string(list, "token", c->token);
	jout_end_object(list);
	buf_put(requests, buf_text(&o->envelope), buf_left(&o->envelope));
}

static void
on_admitted(void *arg, const PGresult *res)
{
	struct call	*c = arg;
	int		 row = 0;

	for (int n = 1; c != NULL; c = c->next_in_group, n++) {
		if (!paid_call_return(c, res))
			continue;
		if (row < PQntuples(res) && db_i64(res, row, "n", -1) == n)
			paid_call_admitted(c, res, row++);
		else
			c->paid.is_single = true;
	}
}

/* Links the later calls that can share the first one's statement. */
static void
link_calls(struct call *first)
{
	struct call	*last = first, *c = first;

	for (int n = 1; n < CALLS_MAX && (c = TAILQ_NEXT(c, entry)) != NULL;)
		if (c->state == CALL_ADMIT && call_is_due(c) &&
		    paid_group_fits(c) &&
		    c->route.kind == first->route.kind && paid_call_leave(c)) {
			last = last->next_in_group = c;
			n++;
		}
	last->next_in_group = NULL;
}

void
paid_group_admit(struct call *first)
{
	struct gateway *g = first->gateway;
	SCOPED_BUF struct buf list = { .max = TEXT_MAX };
	SCOPED_BUF struct buf requests = { .max = TEXT_MAX };
	int n = 0;

	if (!paid_call_leave(first))
		return;
	link_calls(first);
	jout_array(&list, NULL);
	for (struct call *c = first; c != NULL; c = c->next_in_group) {
		put_call(c, ++n, &list, &requests);
		call_move(c, CALL_ADMITTING);
	}
	jout_end_array(&list);

	const char *calls = buf_text(&list);

	/* Without memory the list is empty, and each call goes alone. */
	if (buf_status(&list) != 0 || buf_status(&requests) != 0)
		calls = "[]";
	pipeline_add(g->pipeline,
	    "SELECT * FROM payonce.call_admit_joint($1, $2, $3, $4, $5, $6)", 5,
	    (const char *[]){ g->number, g->host, first->route.kind->name,
	    first->route.kind->prefix, calls }, &requests, on_admitted, first);
}
