/*
 * conf_plan.c - writes the instance's payonce.conf, and stores and removes its
 * keys.
 *
 * The file has the user's settings first, so that errors have the line numbers
 * of the user's file.  Each provider file that uses a given key gets a kind of
 * the same name.
 */
#include "frontend/instance/keeper/conf_plan.h"

#include <sys/param.h>

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/choice.h"
#include "common/fdutil.h"
#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "common/text.h"
#include "conf/conf.h"
#include "frontend/instance/instance.h"
#include "frontend/instance/keeper/drain.h"
#include "frontend/instance/message.h"
#include "frontend/instance/site/requirements.h"
#include "frontend/lib/command/statements.h"
#include "frontend/lib/prices/pricefile.h"
#include "frontend/lib/report/report.h"
#include "frontend/lib/server/service.h"
#include "frontend/lib/vendors/example.h"
#include "frontend/lib/vendors/sdks.h"
#include "provider/chat.h"
#include "provider/forward.h"
#include "provider/protected_host.h"

/* A run is as parallel as its program.  Workers start on demand. */
enum { RUNS_CONCURRENCY = 256, CONF_MAX = 1 << 20 };

static char	**keeper_environment;

static int
put_head(const struct conf_plan *p, struct buf *text)
{
	if (p->settings != NULL && buf_printf(text, "%s\n", p->settings) != 0)
		return EXIT_CODE_FAILED;
	return site_put_conf(p->site, text);
}

/* Errors are printed unless next is NULL. */
static int
write_and_load(const struct conf_plan *p, const struct buf *text,
    const char *next, struct conf **ret)
{
	SCOPED_TEXT char *old = directory_read(p->site, "payonce.conf");
	SCOPED_TEXT char *error = NULL;

	conf_free(ret);
	if (!text_is_same(old, buf_text(text)) &&
	    directory_write(p->site, "payonce.conf", buf_text(text)) != 0)
		return EXIT_CODE_FAILED;
	if (conf_load(p->site->conf, ret, &error) == 0)
		return 0;
	if (next != NULL)
		cli_fail(p->site->cli, next, "the configuration cannot be "
		    "used:\n%s", text_or_empty(error));
	return EXIT_CODE_FAILED;
}

/* For the empty pattern, see is_for_runs in struct conf_kind. */
static int
put_kind(const struct conf_plan *p, const struct vendor *v, const char *name,
    struct buf *text)
{
	if (conf_find_kind(p->conf, name) != NULL)
		return 0;

	const struct provider *api = conf_find_provider(p->conf,
	    name)->provider;
	const bool is_named = p->provider == NULL ||
	    strcmp(name, p->provider) == 0;
	const char *model = NULL, *estimate = NULL, *guest = p->site->guest;
	char usual[16];
	struct example e;

	if (is_named) {
		model = message_get(&p->request, "model");
		estimate = message_get(&p->request, "estimate");
	}
	example_read(p->conf, name, &e);
	instance_take_default(message_get(&p->request, "defaults"), name,
	    e.model, sizeof(e.model));
	if (p->provider == NULL && provider_concurrency(api) == 0)
		e.concurrency = RUNS_CONCURRENCY;
	(void)snprintf(usual, sizeof(usual), "%d", e.concurrency);
	if (p->is_batch && is_named && provider_concurrency(api) == 0)
		(void)strlcpy(usual, "auto", sizeof(usual));
	if (model == NULL && is_named && message_get(&p->request, "wants"))
		model = provider_text_model(api);
	if (model == NULL && e.has_model)
		model = e.model;

	const bool needs_model = model == NULL && is_named && p->is_batch;

	if (needs_model && message_get(&p->request, "own_models") == NULL) {
		cli_fail(p->site->cli, NULL, "%s needs --model%s%s", name,
		    text_if(e.meaning[0] != '\0', ": "), e.meaning);
		return EXIT_CODE_USAGE;
	}
	buf_printf(text, "kind %s%s%s { provider = %s", name,
	    text_if(guest[0] != '\0', GUEST_MARK), guest, name);
	if (!needs_model)
		buf_printf(text, "  model = '%s'", text_or(model, "MODEL"));
	buf_puts(text, e.more);
	if (estimate != NULL)
		buf_printf(text, "  estimate = %s", estimate);
	buf_printf(text, "  models = {%s'*'}  concurrency = %s }\n",
	    text_if(p->provider == NULL, "'', "),
	    text_or(message_get(&v->options, "concurrency"), usual));
	return buf_status(text) == 0 ? 0 : EXIT_CODE_FAILED;
}

static int
put_lookups(const struct conf_plan *p, const char *api, struct buf *text)
{
	const struct conf_provider	*cp = conf_find_provider(p->conf, api);

	if (message_get(&p->request, "lookups") == NULL ||
	    !forward_needs_lookups(cp->provider) ||
	    desc_find(cp->desc, "gateway.lookups") != NULL)
		return 0;
	if (statement_add_keys(text, "provider", api,
	    "gateway { lookups = yes }") != 0)
		return EXIT_CODE_FAILED;
	return 0;
}

/* The host of a batch's model, unless the user has chosen an address. */
static int
put_host(const struct conf_plan *p, const struct desc *d, struct buf *keys)
{
	const char	*host = message_get(&p->request, "host");

	if (host == NULL || !instance_has_shipped_host(d, p->site->conf))
		return 0;
	if (strcmp(d->name, p->provider) == 0)
		(void)fprintf(stderr, "server  %s\n", host);
	return buf_printf(keys, " vars = {'host=%s'}", host);
}

/*
 * A key belongs to the base URL beside it, and must not go to the vendor whose
 * variable it only borrows.  The user's settings take precedence.
 */
static bool
put_provider(const struct conf_plan *p, const struct vendor *v, const char *api,
    struct buf *text)
{
	const struct desc *d = conf_find_provider(p->conf, api)->desc;
	const struct desc_item *base = desc_find(d, "base");
	const bool is_moved = v->base[0] != '\0' &&
	    (base == NULL || !text_is_same(base->file, p->site->conf));
	const char *url = v->base;
	SCOPED_BUF struct buf keys = { .max = CONF_MAX };

	if (!is_moved && base != NULL && base->nvalues > 0)
		url = base->values[0];
	if (is_moved && base_url_put_keys(p, d, v->base, &keys) != 0)
		return false;
	if (put_host(p, d, &keys) != 0 ||
	    account_put_keys(p, v, d, &keys) != 0 ||
	    network_put_keys(p, v, d, url, &keys) != 0)
		return false;
	return buf_left(&keys) == 0 ||
	    statement_add_keys(text, "provider", api, buf_text(&keys)) == 0;
}

static int
put_vendor(const struct conf_plan *p, const struct vendor *v, struct buf *text)
{
	size_t at = 0;

	for (const char *api; (api = vendor_next_api(p, v, &at)) != NULL;) {
		if (!put_provider(p, v, api, text) ||
		    put_lookups(p, api, text) != 0)
			return EXIT_CODE_FAILED;

		const int rc = put_kind(p, v, api, text);

		if (rc != 0)
			return rc;
	}
	return 0;
}

static int
check_certificates(const struct conf_plan *p, const struct conf *conf,
    const struct vendor *v)
{
	const struct conf_provider	*cp;
	const char			*api;
	size_t				 at = 0;

	while ((api = vendor_next_api(p, v, &at)) != NULL)
		if ((cp = conf_find_provider(conf, api)) != NULL &&
		    provider_ca_file(cp->provider) == NULL &&
		    strncmp(provider_base(cp->provider), "https:", 6) == 0)
			return needs_certificates(p->site->cli);
	return 0;
}

/* A service would let such a kind wait, but this user can correct it now. */
static int
check_programs(const struct conf_plan *p, const struct conf *conf)
{
	for (size_t i = 0; i < conf->nkinds; i++) {
		char *const	*command = conf->kinds[i].command;

		if (command == NULL || access(command[0], X_OK) == 0)
			continue;
		cli_fail(p->site->cli, "correct the file given to --settings",
		    "kind %s: %s: %s", conf->kinds[i].name, command[0],
		    strerror(errno));
		return EXIT_CODE_FAILED;
	}
	return 0;
}

static const struct vendor *
find_vendor(const struct conf_plan *p, const char *name)
{
	for (size_t i = 0; i < p->nvendors; i++)
		if (strcmp(p->vendors[i].name, name) == 0)
			return &p->vendors[i];
	return NULL;
}

bool
conf_plan_only_replays(const struct conf_plan *p)
{
	return message_get(&p->request, "replays") != NULL;
}

static bool
has_other_key(const struct vendor *known, const struct vendor *v)
{
	return known != NULL && (strcmp(known->digest, v->digest) != 0 ||
	    !text_is_same(known->base, v->base));
}

/* A vendor has one account, whose key can be replaced while nobody uses it. */
static size_t
drop_taken(const struct conf_plan *p, struct vendor *list, size_t count)
{
	size_t	 n = 0;

	for (struct vendor *v = list; v < list + count; v++) {
		const struct vendor	*known = find_vendor(p, v->name);

		if (has_other_key(known, v) &&
		    !protected_host_is_name(v->name) && known->is_used)
			vendor_done(v);
		else
			list[n++] = *v;
	}
	return n;
}

/* The mark comes first, so that no reload finds an adopted key without it. */
static int
write_key(struct conf_plan *p, const struct vendor *v)
{
	p->needs_reload = true;
	if (conf_plan_only_replays(p) || (vendor_mark_key(p, v) == 0 &&
	    fd_replace_file(p->conf->secrets_dir, v->name, v->key) == 0))
		return 0;
	cli_fail(p->site->cli, NULL, "%s/%s: %s", p->conf->secrets_dir,
	    v->name, strerror(errno));
	return EXIT_CODE_FAILED;
}

/*
 * Its key may be gone, or be another one.  An export outranks an adoption.  New
 * options or prices also rewrite the key, so that their command waits for the
 * reload.
 */
static int
renew_key(struct conf_plan *p, struct vendor *known, struct vendor *v)
{
	const bool	 is_other = has_other_key(known, v) ||
			    known->has_old_prices ||
			    options_differ(&known->options, &v->options);

	v->is_adopted &= known->is_adopted || !known->is_used;
	if (known->is_stored && !is_other && known->is_adopted == v->is_adopted)
		return 0;
	if (write_key(p, v) != 0)
		return EXIT_CODE_FAILED;
	memcpy(known->digest, v->digest, sizeof(known->digest));
	known->is_stored = true;
	known->has_old_prices = false;
	known->is_adopted = v->is_adopted;
	mem_free(known->base);
	known->base = v->base;
	v->base = NULL;
	buf_done(&known->options);
	known->options = v->options;
	buf_init(&v->options, MESSAGE_MAX);
	/* list_kinds() describes it anew. */
	mem_free(known->kinds);
	known->kinds = NULL;
	return 0;
}

/* Moves a new vendor into the plan. */
static int
store_key(struct conf_plan *p, struct vendor *v)
{
	const struct vendor	*known = find_vendor(p, v->name);

	if (known != NULL)
		return renew_key(p, &p->vendors[known - p->vendors], v);
	if (p->nvendors == SDKS || write_key(p, v) != 0)
		return EXIT_CODE_FAILED;
	mem_free_secret(v->key, strlen(v->key));
	v->is_stored = true;
	v->key = NULL;
	p->vendors[p->nvendors++] = *v;
	*v = (struct vendor){ .key = NULL };
	return 0;
}

/* The kinds that use this vendor's key, or with NULL any key of the plan. */
static char *
find_kinds(const struct conf_plan *p, const struct conf *conf,
    const struct vendor *wanted)
{
	struct buf list = { .max = CONF_MAX };

	for (const struct conf_kind *k = conf->kinds;
	    k < conf->kinds + conf->nkinds; k++) {
		const struct conf_provider *api;

		if (k->provider == NULL ||
		    (api = conf_find_provider(conf, k->provider)) == NULL)
			continue;

		const struct vendor *v = find_vendor(p,
		    provider_secret_name(api->provider));

		if (v != NULL && (wanted == NULL || v == wanted))
			buf_printf(&list, " %s", k->name);
	}
	return buf_steal(&list, NULL);
}

/* Sets the vendor's account, and raises the plan's poll interval. */
static void
describe_vendor(struct conf_plan *p, const struct conf *conf, struct vendor *v)
{
	SCOPED_BUF struct buf text = { .max = CONF_MAX };
	char headers[ACCOUNT_DIGEST_SIZE];

	v->account[0] = '\0';
	buf_printf(&text, "%s%s", v->digest, text_or_empty(v->kinds));
	for (const struct conf_provider *api = conf->providers;
	    api < conf->providers + conf->nproviders; api++) {
		if (find_vendor(p, provider_secret_name(api->provider)) != v)
			continue;
		p->poll_ms = MAX(p->poll_ms,
		    provider_poll_delay_ms(api->provider, INT64_MAX, 0));
		if (provider_digest_account(api->desc, headers) != 0)
			return;
		buf_printf(&text, "\n%s %s %s", api->desc->name,
		    provider_base(api->provider), headers);
	}
	if (buf_status(&text) != 0 ||
	    sha256_text(buf_head(&text), buf_left(&text), v->account) != 0)
		v->account[0] = '\0';
}

/* The instance must not wait for tasks that it cannot poll. */
static void
list_kinds(struct conf_plan *p, const struct conf *conf)
{
	mem_free(p->kinds);
	p->kinds = find_kinds(p, conf, NULL);
	for (struct vendor *v = p->vendors; v < p->vendors + p->nvendors; v++)
		if (v->kinds == NULL) {
			v->kinds = find_kinds(p, conf, v);
			describe_vendor(p, conf, v);
		}
}

static void
announce(const struct conf_plan *p, const struct conf *conf)
{
	if (p->provider == NULL || message_get(&p->request, "cancels") != NULL)
		return;

	const struct site *s = p->site;
	SCOPED_TEXT char *name = guest_kind(p->provider, s->guest);
	const struct conf_kind *kind = conf_find_kind(conf, name);

	if (kind == NULL)
		return;
	(void)fprintf(stderr, "REAL MONEY at %s, model %s, concurrency %d%s\n"
	    "state   %s\n", p->provider, text_or(kind->model, "per task"),
	    kind->is_auto ? CONF_AUTO_FIRST : kind->concurrency,
	    text_if(kind->is_auto, " at first"),
	    s->guest[0] != '\0' ? s->shared : s->dir);
	if (p->vendors[0].base[0] != '\0')
		(void)fprintf(stderr, "server  %s\n", desc_find(
		    conf_find_provider(conf, p->provider)->desc,
		    "base")->values[0]);
	if (kind->resend_by != NULL)
		(void)fprintf(stderr, "unknown outcomes are bought again below "
		    "%s, for at most %s a day\n", kind->resend_below,
		    kind->resend_per_day);
}

/* Appends the plan's vendors, each as this list has it, and the new ones. */
static int
put_vendors(const struct conf_plan *p, const struct vendor *list, size_t count,
    struct buf *text)
{
	for (size_t i = 0; i < p->nvendors + count; i++) {
		const struct vendor *v = i < p->nvendors ? &p->vendors[i] :
		    &list[i - p->nvendors];
		int rc;

		if (i >= p->nvendors && find_vendor(p, v->name) != NULL)
			continue;
		for (size_t n = 0; n < count; n++)
			if (strcmp(list[n].name, v->name) == 0)
				v = &list[n];
		if (protected_host_is_name(v->name))
			rc = protected_host_put_vendor(p, v, text);
		else
			rc = put_vendor(p, v, text);
		if (rc != 0)
			return rc;
	}
	return 0;
}

/* A protected host's credentials are added to, and never replaced. */
static int
end_replaced(struct conf_plan *p, const struct vendor *list, size_t count,
    const char *run)
{
	SCOPED_BUF struct buf kinds = { .max = CONF_MAX };

	for (const struct vendor *v = list; v < list + count; v++) {
		const struct vendor *known = find_vendor(p, v->name);

		if (!has_other_key(known, v) || protected_host_is_name(v->name))
			continue;
		if (known->kinds == NULL || buf_puts(&kinds, known->kinds) != 0)
			return EXIT_CODE_FAILED;
		/* At another server, the run cannot take over its calls. */
		if (!text_is_same(known->base, v->base))
			run = NULL;
	}
	if (buf_left(&kinds) == 0)
		return 0;
	return drain_end(p, buf_text(&kinds), run);
}

/* Checks the remembered settings, and gives the vendors their options. */
static int
prepare_vendors(const struct conf_plan *p, const struct buf *request,
    const struct buf *options, struct vendor *list, size_t count)
{
	const char *origin = message_get(request, "adopted_at");

	if (message_get(request, "settings") == NULL &&
	    !conf_plan_only_replays(p)) {
		if (settings_check(p, list, count, origin) != 0)
			return EXIT_CODE_FAILED;
		if (origin == NULL)
			settings_announce(p);
	}
	vendors_hide(list, count);
	for (size_t i = 0; i < count; i++)
		if (options_assign(p, &list[i], find_vendor(p, list[i].name),
		    options) != 0)
			return EXIT_CODE_FAILED;
	return 0;
}

/*
 * Appends all vendors to text, which becomes payonce.conf.  The settings are
 * saved before any key, so that conf_plan_end() knows its provider.
 */
static int
install_vendors(struct conf_plan *p, const struct buf *request,
    struct vendor *list, size_t count, struct buf *text)
{
	const bool may_send = !conf_plan_only_replays(p);
	SCOPED(conf_free) struct conf *conf = NULL;
	int rc = put_vendors(p, list, count, text);

	if (rc != 0)
		return rc;
	rc = end_replaced(p, list, count, message_get(request, "run"));
	if (rc != 0)
		return rc;
	if (write_and_load(p, text, "correct the options, or the file given to "
	    "--settings", &conf) != 0 || check_programs(p, conf) != 0)
		return EXIT_CODE_FAILED;
	for (size_t i = 0; may_send && i < count; i++)
		if (check_certificates(p, conf, &list[i]) != 0)
			return EXIT_CODE_FAILED;
	if (may_send && message_get(request, "settings") != NULL &&
	    message_get(request, "adopted_at") == NULL &&
	    settings_save(p, list, count) != 0)
		return EXIT_CODE_FAILED;
	for (size_t i = 0; i < count; i++)
		if (store_key(p, &list[i]) != 0)
			return EXIT_CODE_FAILED;
	list_kinds(p, conf);
	announce(p, conf);
	return 0;
}

static int
add_vendors(struct conf_plan *p, const struct buf *request,
    const struct buf *options, struct buf *text, struct buf *ret_vendors)
{
	static struct vendor list[SDKS];
	size_t count;
	int rc = vendors_read(p, request, list, &count);

	if (rc == 0) {
		count = drop_taken(p, list, count);
		rc = prepare_vendors(p, request, options, list, count);
	}
	if (rc == 0) {
		for (size_t i = 0; i < count; i++)
			buf_printf(ret_vendors, "%s%s", text_if(i > 0, " "),
			    list[i].name);
		rc = install_vendors(p, request, list, count, text);
	}
	for (size_t i = 0; i < count; i++)
		vendor_done(&list[i]);
	return rc;
}

/* The user's settings come first, then the state's own decision. */
static int
put_decision(const struct conf_plan *p, struct buf *text)
{
	const char *answer = message_get(&p->request, "decision");
	const char *usual = message_get(&p->request, "remembered");

	if (answer != NULL &&
	    directory_write(p->site, "decision.conf", answer) != 0)
		return EXIT_CODE_FAILED;
	if (p->conf->has_resend)
		return 0;

	SCOPED_TEXT char *own = directory_read(p->site, "decision.conf");
	const char *decision = own;

	if (usual != NULL && strstr(text_or_empty(own), "unknown {") == NULL)
		decision = usual;
	if (decision == NULL)
		return 0;
	if (p->provider == NULL && strstr(decision, "unknown {") != NULL)
		cli_fail(p->site->cli, NULL, "using the remembered decision in "
		    "%s/decision.conf: unknown { }", p->site->dir);
	return buf_printf(text, "%s\n", decision) == 0 ? 0 : EXIT_CODE_FAILED;
}

/* Without an account, any local user could spend through the gateway. */
static int
put_gateway(struct conf_plan *p, struct buf *text)
{
	struct site	*s = p->site;
	char		 path[SITE_PATH_MAX], password[PASSWORD_LEN + 1];
	char		 key[ACCOUNT_KEY_MAX];

	if (access(directory_path(s, "gateway.key", path), F_OK) != 0 &&
	    (accounts_add(s->cli, p->conf->secrets_dir, "gateway", "you", false,
	    password, key) != 0 || directory_write(s, "gateway.key", key) != 0))
		return EXIT_CODE_FAILED;
	/* A gateway has kinds of its own, which would be the runs' too. */
	if (p->is_batch || s->guest[0] != '\0')
		return 0;
	return listen_put_section(p, text);
}

/* libpq's variables could lead payonced to another database. */
static void
adopt_environment(struct conf_plan *p)
{
	char	*variable = NULL;
	size_t	 n = 0;

	while ((variable = message_next(&p->request, "env", variable)) != NULL)
		n++;
	p->environment = mem_array(n + 1, sizeof(char *));
	for (n = 0; (variable = message_next(&p->request, "env", variable)) !=
	    NULL;)
		if (strncmp(variable, "PG", 2) != 0 && (p->site->user == NULL ||
		    strncmp(variable, "HOME=", 5) != 0))
			p->environment[n++] = variable;
	keeper_environment = environ;
	environ = p->environment;
}

static int
copy_prices(struct conf_plan *p, const struct buf *request)
{
	const char *text = message_get(request, "prices");
	bool is_changed = false;

	if (text == NULL)
		return 0;

	const int rc = pricefile_copy(p->site->cli, p->site->dir, text,
	    &is_changed);

	for (size_t i = 0; i < p->nvendors; i++)
		p->vendors[i].has_old_prices |= is_changed;
	return rc;
}

/* Writes and loads a payonce.conf with the settings, but without vendors. */
static int
load_settings(struct conf_plan *p, struct buf *text)
{
	const char *given = message_get(&p->request, "settings");
	const char *next = "correct the file given to --settings";
	int rc;

	if (given != NULL) {
		p->settings = mem_strdup(given);
	} else {
		p->settings = directory_read(p->site, "settings.conf");
		next = "correct settings.conf in that directory, or give "
		    "--settings FILE";
	}
	adopt_environment(p);
	if ((rc = copy_prices(p, &p->request)) != 0)
		return rc;
	if (put_head(p, text) != 0 ||
	    write_and_load(p, text, next, &p->conf) != 0)
		return EXIT_CODE_FAILED;
	sdks_add(p->conf);
	return 0;
}

int
conf_plan_begin(struct conf_plan *p, struct buf *request,
    const struct buf *options, bool is_batch, struct buf *ret_vendors)
{
	SCOPED_BUF struct buf text = { .max = CONF_MAX };

	p->request = *request;
	buf_init(request, MESSAGE_MAX);
	p->provider = message_get(&p->request, "provider");
	p->is_batch = is_batch;

	int rc = load_settings(p, &text);

	network_hide_variables();
	if (rc != 0)
		return rc;
	if ((rc = put_gateway(p, &text)) != 0)
		return rc;
	if ((rc = put_decision(p, &text)) != 0)
		return rc;
	p->head = mem_strdup(buf_text(&text));
	return add_vendors(p, &p->request, options, &text, ret_vendors);
}

static bool
differs(const struct conf_plan *p, const struct buf *request, const char *name)
{
	return !text_is_same(message_get(request, name),
	    message_get(&p->request, name));
}

int
conf_plan_check_key(const struct conf_plan *p, const struct buf *request)
{
	const char	*settings = message_get(request, "settings");
	struct vendor	 v = { .key = NULL };
	size_t		 count;
	int		 rc;

	if (p->provider == NULL || p->conf == NULL ||
	    differs(p, request, "provider") ||
	    (settings != NULL && !text_is_same(settings, p->settings)))
		return 0;
	rc = vendors_read(p, request, &v, &count);
	vendor_done(&v);
	return rc;
}

const char *
conf_plan_conflict(const struct conf_plan *p, const struct buf *request,
    bool is_alone)
{
	static struct vendor	 list[SDKS];
	const char		*settings = message_get(request, "settings");
	const char		*conflict = NULL;
	size_t			 count;

	if (p->provider != NULL || message_get(request, "provider") != NULL)
		return "for another purpose";
	if (differs(p, request, "replays"))
		return "for --replay-only";
	/* One run's choice must not make a vendor store another's prompts. */
	if (differs(p, request, "lookups"))
		return "with another choice of --lookups";
	/* A gateway's is in the kinds, where it would weaken a run's limit. */
	if (differs(p, request, "estimate"))
		return "with another --estimate for its gateway";
	if (settings != NULL &&
	    !text_is_same(settings, text_or_empty(p->settings)))
		return "with other settings";
	if ((is_alone || message_get(request, "listen") != NULL) &&
	    differs(p, request, "listen"))
		return "with a gateway on another address";
	/* A run goes on without a vendor that another command has. */
	if (message_get(request, "run") != NULL && !conf_plan_only_replays(p))
		return NULL;
	/* conf_plan_extend() reports a bad key. */
	(void)vendors_read(p, request, list, &count);
	for (struct vendor *v = list; v < list + count; v++) {
		if (has_other_key(find_vendor(p, v->name), v))
			conflict = "with a different key or base URL";
		vendor_done(v);
	}
	return conflict;
}

int
conf_plan_extend(struct conf_plan *p, const struct buf *request,
    const struct buf *options, struct buf *ret_vendors, bool *ret_is_new)
{
	const size_t before = p->nvendors;
	SCOPED_TEXT char *old = directory_read(p->site, "payonce.conf");
	SCOPED_BUF struct buf text = { .max = CONF_MAX };
	int rc;

	*ret_is_new = p->needs_reload = false;
	if (p->settings == NULL)
		p->settings = mem_strdup("");
	if (old == NULL || buf_puts(&text, p->head) != 0) {
		cli_fail(p->site->cli, NULL, "%s cannot be read",
		    p->site->conf);
		return EXIT_CODE_FAILED;
	}
	if ((rc = copy_prices(p, request)) != 0)
		return rc;
	rc = add_vendors(p, request, options, &text, ret_vendors);
	if (rc != 0 && rc != CONF_PLAN_BUSY && p->nvendors == before)
		(void)directory_write(p->site, "payonce.conf", old);
	*ret_is_new = p->needs_reload;
	return rc;
}

static void
forget(struct conf_plan *p)
{
	if (p->environment != NULL)
		environ = keeper_environment;
	for (size_t i = 0; i < p->nvendors; i++)
		vendor_done(&p->vendors[i]);
	buf_done(&p->request);
	conf_free(&p->conf);
	mem_free(p->environment);
	mem_free(p->settings);
	mem_free(p->head);
	mem_free(p->kinds);
	*p = (struct conf_plan){ .site = p->site };
}

/* Takes settings.  Errors are printed unless next is NULL. */
static bool
write_without_keys(struct conf_plan *p, char *settings, const char *next)
{
	SCOPED_BUF struct buf text = { .max = CONF_MAX };

	p->settings = settings;

	const bool is_loaded = put_head(p, &text) == 0 &&
	    write_and_load(p, &text, next, &p->conf) == 0;

	if (is_loaded)
		vendors_remove_keys(p->site->dir, p->conf);
	forget(p);
	return is_loaded;
}

/* Settings that no longer load must not keep the user from the database. */
int
conf_plan_end(struct conf_plan *p)
{
	if (p->conf != NULL)
		vendors_remove_keys(p->site->dir, p->conf);
	forget(p);
	if (write_without_keys(p, directory_read(p->site, "settings.conf"),
	    NULL) || write_without_keys(p, NULL, "install payonce again"))
		return 0;
	return EXIT_CODE_FAILED;
}
