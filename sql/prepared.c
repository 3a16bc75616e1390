/*
 * prepared.c - prepares each statement of a connection at its first use.
 */
#include "sql/prepared.h"

#include <stdio.h>
#include <string.h>

#include "common/mem.h"
#include "common/num.h"
#include "common/text.h"

/* A pooler greets its clients with a process id of its own. */
void
prepared_check_route(struct prepared *p, const PGconn *db,
    const char *backend_pid)
{
	int64_t pid;

	p->is_direct = num_parse_i64(backend_pid, 1, INT32_MAX, &pid) == 0 &&
	    pid == PQbackendPID(db);
}

/* The slot that has this statement, or else an unused one, or -1. */
static int
find_slot(const struct prepared *p, const char *sql)
{
	int unused = -1;

	if (!p->is_direct)
		return -1;
	for (int i = 0; i < PREPARED_MAX; i++) {
		if (p->sql[i] != NULL && strcmp(p->sql[i], sql) == 0)
			return i;
		if (p->sql[i] == NULL && unused == -1)
			unused = i;
	}
	return unused;
}

bool
prepared_send(struct prepared *p, PGconn *db, const struct query *q,
    char ***ret_slot)
{
	const int slot = find_slot(p, q->sql);
	const bool is_new = slot >= 0 && p->sql[slot] == NULL;

	*ret_slot = NULL;
	if (is_new)
		p->sql[slot] = mem_strdup(q->sql);
	if (slot < 0 || p->sql[slot] == NULL)
		return PQsendQueryParams(db, q->sql, q->nparams, NULL,
		    q->values, q->lengths, q->formats, 0) != 0;

	char name[16];

	(void)snprintf(name, sizeof(name), "s%d", slot);
	if (is_new) {
		*ret_slot = &p->sql[slot];
		if (PQsendPrepare(db, name, q->sql, q->nparams, NULL) == 0)
			return false;
	}
	return PQsendQueryPrepared(db, name, q->nparams, q->values, q->lengths,
	    q->formats, 0) != 0;
}

void
prepared_confirm(char **slot, const PGresult *res)
{
	if (PQresultStatus(res) == PGRES_COMMAND_OK)
		return;
	mem_free(*slot);
	*slot = NULL;
}

/* The statement has other columns by now, or the server does not know it. */
bool
prepared_is_stale(const struct prepared *p, const PGresult *res)
{
	const char *state = PQresultErrorField(res, PG_DIAG_SQLSTATE);

	return p->is_direct &&
	    (text_is_same(state, "0A000") || text_is_same(state, "26000"));
}

void
prepared_done(struct prepared *p)
{
	for (int i = 0; i < PREPARED_MAX; i++)
		mem_free(p->sql[i]);
	*p = (struct prepared){};
}
