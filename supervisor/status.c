/*
 * status.c - the state in words: to the log (SIGUSR1), to a person (payonce
 * state), and as the process title.
 */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/log.h"
#include "supervisor/supervisor.h"

#define STATUS_MAX	((size_t)1 << 20)

static const char *
state_word(enum super_state state)
{
	switch (state) {
	case SUPER_STARTING:
		return "starting";
	case SUPER_READY:
		return "ready";
	case SUPER_STOPPING:
		return "stopping";
	default:
		return "leaving";
	}
}

static int
print_pools(struct super *super, struct buf *b)
{
	const struct pool *p = NULL;
	const unsigned int *n = NULL;
	int err = 0;

	TAILQ_FOREACH(p, &super->pools, link) {
		n = p->in_state;
		if (err == 0)
			err = buf_printf(b, "pool=%s/%s/%s waiting=%u "
			    "starting=%u idle=%u busy=%u draining=%u dying=%u "
			    "failures=%u\n", p->kind->name,
			    p->provider != NULL ? p->provider : "-",
			    role_name(p->role), p->nwaiting, n[CS_STARTING],
			    n[CS_IDLE], n[CS_BUSY], n[CS_DRAINING],
			    n[CS_DYING], p->restart.failures);
	}
	return err;
}

static int
print_numbers(struct super *super, struct buf *b)
{
	const struct super_stats *s = &super->stats;
	unsigned int i = 0;
	int err = 0;

	for (i = 0; i < TS_MAX && err == 0; i++)
		if (super->ntasks[i] > 0)
			err = buf_printf(b, "tasks %s=%lu\n",
			    task_state_name((enum tstate)i),
			    super->ntasks[i]);
	for (i = 0; i < OP_MAX && err == 0; i++)
		if (s->items[i] > 0)
			err = buf_printf(b, "%s items=%lu\n",
			    db_op_name((enum db_op)i), s->items[i]);
	if (err == 0)
		err = buf_printf(b, "batches=%lu queued=%zu\n", s->batches,
		    db_queues(super->db)->q[LANE_WRITE].count);
	if (err == 0)
		err = buf_printf(b, "round_trips=%lu claims=%lu claimed=%lu "
		    "spawned=%lu died=%lu reconnects=%lu\n", s->round_trips,
		    s->claims, s->claimed, s->spawned, s->died,
		    s->reconnects);
	return err;
}

int
status_print(struct super *super, struct buf *b)
{
	const struct kind *k = NULL;
	char text[160];
	int err = 0;

	/* cut is fine */
	(void)db_describe(super->db, text, sizeof(text));
	err = buf_printf(b, "%s, owner %s, database %s\n",
	    state_word(super->state), super->host, text);
	TAILQ_FOREACH(k, &super->kinds, link)
		if (err == 0)
			err = buf_printf(b, "kind=%s limit=%u inflight=%u "
			    "ambiguous=%u backoff_ms=%lld\n", k->name,
			    kind_limit(k), k->inflight, k->brake.ambiguous,
			    (long long)k->brake.backoff_ms);
	if (err == 0)
		err = print_pools(super, b);
	return err == 0 ? print_numbers(super, b) : err;
}

void
status_log(struct super *super)
{
	const char *line = NULL;
	struct buf b;
	size_t n = 0;

	super->got_state = false;
	buf_init(&b, STATUS_MAX);
	(void)status_print(super, &b);	/* what there is room for */
	for (line = buf_text(&b); *line != '\0'; line += n + 1) {
		n = strcspn(line, "\n");
		log_info("state: %.*s", (int)n, line);
		if (line[n] == '\0')
			break;
	}
	buf_done(&b);
}

/* Only when a number changed: each call writes the memory that ps reads. */
void
status_title(struct super *super)
{
	static char last[80];
	const struct kind *k = NULL;
	char text[80];
	unsigned int inflight = 0;

	TAILQ_FOREACH(k, &super->kinds, link)
		inflight += k->inflight;
	(void)snprintf(text, sizeof(text), "%s, %u in flight",
	    state_word(super->state), inflight);	/* cut is fine */
	if (strcmp(text, last) == 0)
		return;
	(void)strlcpy(last, text, sizeof(last));	/* same size */
	setproctitle("%s", text);
}
