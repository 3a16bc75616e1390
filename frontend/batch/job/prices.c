/*
 * prices.c - advises on the prices of a batch's models; see prices.h.
 */
#include "frontend/batch/job/prices.h"

#include "common/scope.h"
#include "conf/conf.h"
#include "frontend/instance/instance.h"
#include "frontend/lib/advice/again.h"
#include "frontend/lib/prices/renewal.h"
#include "frontend/lib/vendors/models.h"

/* Without --state, `prices` would choose a service, or lack the provider. */
static char *
make_command(const struct batch *b, const char *provider)
{
	if (b->real == NULL)
		return advice_command(b->cli);

	SCOPED(conf_free) struct conf *shipped = models_parse_conf("");
	const bool needs_state = instance_is_shadowed() || shipped == NULL ||
	    provider == NULL || conf_find_provider(shipped, provider) == NULL;

	return again_command("--state", needs_state ? b->real->state : NULL);
}

bool
prices_note_model(const struct batch *b, const char *provider,
    const char *model, bool has_limit, FILE *out)
{
	SCOPED_TEXT char *command = make_command(b, provider);
	const struct renewal r =
	    { b->cli->conf, provider, model, command, out };

	if (b->real != NULL && renewal_is_needed(&r)) {
		renewal_note_missing(&r, "prices  ");
		return true;
	}
	return has_limit && renewal_note_age(&r, "prices  ");
}

void
prices_advise_waiting(const struct batch *b)
{
	SCOPED_ROWS PGresult *res = db_query(b->cli, "SELECT DISTINCT "
	    "provider, model FROM payonce.generation_task WHERE job_id = $1 "
	    "AND finished_at IS NULL AND wait_cause = 'no_price' ORDER BY 1, 2 "
	    "LIMIT 3", 1, (const char *[]){ b->job.id });

	for (int i = 0; i < PQntuples(res); i++) {
		const char *provider = db_text(res, i, "provider");
		SCOPED_TEXT char *command = make_command(b, provider);
		const struct renewal r = { b->cli->conf, provider,
		    db_text(res, i, "model"), command, stdout };

		if (renewal_is_needed(&r))
			renewal_advise(&r);
	}
}
