/*
 * budget_guard.c - keeps a batch with an instance of its own from passing the
 * limit that `payonce budget` has set for the shared one.
 *
 * That limit cannot count another database, so such a batch buys only if the
 * user names its state.
 */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "common/choice.h"
#include "common/fdutil.h"
#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "frontend/instance/instance.h"
#include "frontend/instance/site/site.h"
#include "frontend/lib/advice/again.h"
#include "frontend/lib/advice/limits.h"

/* Without this file no limit was ever set, and the database need not start. */
#define MARKER	"limited"

int
instance_mark_limited(const struct cli *cli)
{
	const char	*state = instance_site_of(NULL);

	if (state == NULL || fd_replace_file(state, MARKER, "") == 0)
		return 0;
	cli_fail(cli, NULL, "%s: %s", state, strerror(errno));
	return EXIT_CODE_FAILED;
}

int
instance_read_limit(struct cli *cli, struct instance *o)
{
	SCOPED(instance_leave) struct instance shared = {};
	SCOPED_ROWS PGresult *res = NULL;
	char path[SITE_PATH_MAX];

	if (!instance_default_state(&shared, INSTANCE_RUNS))
		return 0;
	(void)snprintf(path, sizeof(path), "%s/" MARKER, shared.state);
	if (access(path, F_OK) != 0 && errno == ENOENT)
		return 0;

	const int rc = instance_join(cli, &shared, INSTANCE_VERB);

	cli->conf_path = shared.conf;
	if (rc == 0 && db_open(cli) == 0)
		res = db_query(cli, "SELECT trim_scale(trunc(min(greatest(0, "
		    "s.left)), 6)) FROM payonce.budget_status s JOIN "
		    "payonce.budget b USING (name) WHERE b.by_host = $1", 1,
		    (const char *[]){ LIMITS_OF_INSTANCE });
	db_close(cli);
	cli->conf_path = NULL;
	if (res == NULL)
		return EXIT_CODE_FAILED;
	(void)strlcpy(o->limit_left, PQgetvalue(res, 0, 0),
	    sizeof(o->limit_left));
	return 0;
}

void
instance_advise_limited(const struct instance *o, FILE *out)
{
	const bool has_own = o->max_spend[0] != '\0';
	SCOPED_TEXT char *words = mem_printf("--max-spend %s --state",
	    text_filled_or(o->max_spend, o->limit_left));

	(void)fprintf(out, "  To buy outside that limit, %s:\n", has_own ?
	    "under the batch's own" : "for at most as much as it has left");
	again_print(out, &(struct again){ .option = words, .value = o->state,
	    .dropped = "--max-spend", .is_whole = true });
}
