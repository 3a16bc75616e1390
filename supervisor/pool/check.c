/*
 * check.c - the free requests for a held kind (worker/submit/key_check.c).
 *
 * The database says when they are due, and what follows from their result
 * (breaker.sql).  A new worker makes them, so the key is read anew.
 */
#include <sys/wait.h>

#include "common/choice.h"
#include "common/process/exitcodes.h"
#include "proto/check.h"
#include "supervisor/supervisor.h"

void
hold_check_start(struct super *super, struct kind *k, unsigned int checks,
    bool checks_url, int (*on_frame)(struct child *, const struct frame *))
{
	struct pool	*p;

	if (k->checks > 0 || k->conf == NULL || k->conf->provider == NULL ||
	    conf_find_provider(super->conf, k->conf->provider) == NULL ||
	    (p = pool_get(super, k, k->conf->provider, ROLE_SUBMIT)) == NULL)
		return;
	k->checks = checks;
	k->checks_url = checks_url;
	if (child_spawn_check(p, on_frame) != 0)
		k->checks = 0;
}

static void
on_noted(struct super *super, enum db_outcome outcome, PGresult *res, void *arg)
{
	(void)res;
	(void)arg;
	if (outcome == DB_OK)
		super->tick.is_wanted = true;
}

/* The word of note_check() for an exit code, or NULL if the check failed. */
static const char *
result_of(int code)
{
	switch (code & ~(CHECK_URL_DOWN | CHECK_FLICKERS)) {
	case EXIT_CODE_OK:
		return "ok";
	case EXIT_CODE_DOWN:
		return "down";
	case EXIT_CODE_SECRET:
		return "refused";
	default:
		return NULL;
	}
}

/* How many checks have passed; 1 stands for any number before a failure. */
static unsigned int
passes_of(const struct kind *k, int code)
{
	if (code == EXIT_CODE_OK || code == EXIT_CODE_SECRET)
		return k->checks;
	return (code & CHECK_FLICKERS) != 0;
}

void
hold_check_end(struct super *super, struct kind *k, int status)
{
	const int code = WEXITSTATUS(status);
	const unsigned int passes = passes_of(k, code);

	k->checks = 0;
	if (!WIFEXITED(status) || result_of(code) == NULL)
		return;

	struct db_call *c = db_call_new("note a check",
	    "select payonce.note_check($1, $2, $3, $4)");

	db_call_add_text(c, k->name);
	db_call_add_text(c, result_of(code));
	db_call_add_text(c, bool_param((code & CHECK_URL_DOWN) != 0));
	db_call_add_i64(c, passes);
	(void)db_call_send(super->db, &c, on_noted, NULL);
}
