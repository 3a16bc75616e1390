/*
 * defaults.c - the default model and the host of a batch (DESIGN.md 9).
 *
 * A new batch gets today's.  An existing one keeps those that it has used,
 * which only the database knows for certain.  A release that changes a
 * provider's default model must add the former one to the table below.
 */
#include <fnmatch.h>
#include <stdcountof.h>
#include <string.h>

#include "common/choice.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "common/text.h"
#include "conf/conf.h"
#include "frontend/instance/instance.h"
#include "frontend/lib/report/report.h"
#include "frontend/lib/vendors/models.h"

#define BYTEPLUS	"ark.ap-southeast.bytepluses.com"

static const struct former {
	const char	*provider, *model;
} formers[] = {
	{ "openai_image", "gpt-image-2" },
	{ "openai_edit", "gpt-image-2" },
	{ "ark_image", "doubao-seedream-5-0-260128" }
};

/*
 * A task gets the default model when it is claimed.  Until then only the kind
 * has it.
 */
static const char	former_sql[] =
    "SELECT FROM payonce.job j WHERE j.dedupe_key = $1 AND $3 = coalesce(("
    "SELECT t.model FROM payonce.generation_task t WHERE t.job_id = j.id AND "
    "t.kind = $2 AND t.model IN ($3, $4) ORDER BY t.id LIMIT 1), ("
    "SELECT k.model FROM payonce.kind k WHERE k.kind = $2))";

/* Releases before 0.7 recorded no address; they used the provider file's. */
static const char	host_sql[] =
    "SELECT (SELECT starts_with(a.address, 'https://" BYTEPLUS "/') FROM "
    "payonce.run_address a WHERE a.job_id = j.id AND a.account = $2 ORDER BY "
    "a.added_at DESC LIMIT 1) AS is_moved FROM payonce.job j WHERE "
    "j.dedupe_key = $1";

static bool
has_hosts(const char *provider)
{
	return strcmp(provider, "ark") == 0 ||
	    strcmp(provider, "ark_image") == 0;
}

/* In China the names of these models begin with "doubao-". */
const char *
instance_model_host(const char *provider, const char *model)
{
	if (!has_hosts(provider) || model == NULL || fnmatch(
	    "@(dola|dreamina|seedance|seedream)-*", model, FNM_EXTMATCH) != 0)
		return NULL;
	return BYTEPLUS;
}

bool
instance_has_shipped_host(const struct desc *d, const char *conf_path)
{
	const struct desc_item	*base = desc_find(d, "base");
	const struct desc_item	*vars = desc_find(d, "vars");

	return base != NULL && !text_is_same(base->file, conf_path) &&
	    vars != NULL && !text_is_same(vars->file, conf_path);
}

/* A job's steps may use any API of the vendor, without naming a model. */
static bool
may_use(const struct instance *o, const struct former *f)
{
	if (o->has_steps)
		return strncmp(o->provider, f->provider,
		    strcspn(f->provider, "_")) == 0;
	return o->model == NULL && strcmp(o->provider, f->provider) == 0;
}

static bool
has_choice(const struct instance *o)
{
	for (size_t i = 0; i < countof(formers); i++)
		if (may_use(o, &formers[i]))
			return true;
	return has_hosts(o->provider);
}

static int
keep_model(struct cli *cli, struct instance *o, const char *key,
    const struct former *f)
{
	SCOPED(conf_free) struct conf *shipped = models_load_conf(NULL);
	SCOPED_TEXT char *kind = guest_kind(f->provider, o->guest);
	const size_t len = strlen(o->defaults);
	struct example today = {};

	if (shipped != NULL && conf_find_provider(shipped, f->provider) != NULL)
		example_read(shipped, f->provider, &today);

	SCOPED_ROWS PGresult *res = db_query(cli, former_sql, 4,
	    (const char *[]){ key, kind, f->model, today.model });

	if (res == NULL)
		return EXIT_CODE_FAILED;
	if (PQntuples(res) > 0)
		(void)snprintf(o->defaults + len, sizeof(o->defaults) - len,
		    " %s=%s", f->provider, f->model);
	return 0;
}

static int
keep_host(struct cli *cli, struct instance *o, const char *key)
{
	SCOPED_ROWS PGresult *res = db_query(cli, host_sql, 2,
	    (const char *[]){ key, o->provider });

	if (res == NULL)
		return EXIT_CODE_FAILED;
	if (PQntuples(res) > 0)
		o->host = db_bool(res, 0, "is_moved") ? BYTEPLUS : NULL;
	return 0;
}

static int
keep_defaults(struct cli *cli, struct instance *o, const char *key)
{
	if (db_open(cli) != 0)
		return EXIT_CODE_FAILED;
	for (size_t i = 0; i < countof(formers); i++)
		if (may_use(o, &formers[i]) &&
		    keep_model(cli, o, key, &formers[i]) != 0)
			return EXIT_CODE_FAILED;
	if (!has_hosts(o->provider))
		return 0;
	return keep_host(cli, o, key);
}

int
instance_choose_defaults(struct cli *cli, struct instance *o, const char *key,
    struct instance *reader)
{
	int	 rc;

	o->host = instance_model_host(o->provider, o->model);
	if (!has_choice(o) || !instance_exists(o->state))
		return 0;
	reader->state = text_filled_or(o->shared, o->state);
	if ((rc = instance_join(cli, reader, INSTANCE_VERB)) != 0)
		return rc;
	cli->conf_path = reader->conf;
	rc = keep_defaults(cli, o, key);
	db_close(cli);
	cli->conf_path = NULL;
	return rc;
}

void
instance_take_default(const char *defaults, const char *provider, char *model,
    size_t size)
{
	char word[MODEL_NAME_MAX];
	const int len = snprintf(word, sizeof(word), " %s=", provider);
	const char *at = strstr(text_or_empty(defaults), word);

	if (at != NULL)
		(void)snprintf(model, size, "%.*s", (int)strcspn(at + len, " "),
		    at + len);
}
