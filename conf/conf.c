/*
 * conf.c - payonce.conf: its values and kinds, each with its check, and the
 * configuration as a whole.
 *
 * Owns struct conf.  Must not touch a running configuration: a new one is
 * complete, or there is none.
 */
#include <sys/stat.h>

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "conf/changes.h"
#include "conf/conf.h"
#include "conf/parse.h"
#include "conf/snapshot.h"
#include "common/decode.h"
#include "common/err.h"
#include "common/mem.h"
#include "provider/batch/carrier.h"
#include "common/num.h"
#include "common/units.h"
#include "provider/forward.h"
#include "provider/price/catalog.h"
#include "provider/price/pricing.h"
#include "provider/unlisted_api.h"
#include "common/text.h"

#define CONCURRENCY_MAX	100000
#define WORKERS_USUAL	32
#define WORKERS_SYNC	4096
#define POLL_DEADLINE_S	3600
#define STOP_UNSET	(-1)
#define STOP_REQUEST_S	900	/* the default of a synchronous request */
#define STOP_SAVE_S	30	/* for saving the last response */

static void	read_main(struct parse *p, struct conf *c);
static void	check_worker(struct parse *p, const struct conf *c);
static void	read_kinds(struct parse *main, struct conf *conf);
static void	read_resend(struct parse *p, cfg_t *sec, struct conf_kind *k);
static void	share_resend(struct parse *p, struct conf *conf);
static void	read_currency(struct parse *p, cfg_t *sec, char **ret);
static void	read_budgets(struct parse *main, struct conf *conf);
static void	read_budget(struct parse *p, cfg_t *sec,
		    struct conf_budget *b);
static void	read_scope(struct parse *p, cfg_t *sec, struct conf_budget *b);
static void	check_budgets(struct parse *main, const struct conf *conf);
static void	check_estimates(struct parse *p, const struct conf *conf,
		    const struct conf_budget *b, int line);
static bool	has_limit_in(const struct conf *conf,
		    const struct conf_budget *b, const char *currency);
static void	read_kind(struct parse *p, cfg_t *sec, const struct conf *conf,
		    struct conf_kind *k);
static void	check_provider(struct parse *p, cfg_t *sec,
		    const struct conf *conf, const struct conf_kind *k);
static bool	read_words(struct parse *p, cfg_opt_t *opt, char ***ret);
static void	read_command(struct parse *p, cfg_t *sec, struct conf_kind *k);
static void	read_pass(struct parse *p, struct conf *conf);
static int	line_of(const struct parse *p, cfg_t *sec, const char *key);
static void	read_text(struct parse *p, cfg_t *sec, const char *key,
		    const char *def, char **ret);
static void	read_path(struct parse *p, cfg_t *sec, const char *key,
		    const char *def, char **ret);
static int	read_seconds(struct parse *p, cfg_t *sec, const char *key,
		    int64_t min, int64_t max, int64_t def);
static int64_t	read_int(struct parse *p, cfg_t *sec, const char *key,
		    int64_t min, int64_t max, int64_t def);
static int64_t	read_bytes(struct parse *p, cfg_t *sec, const char *key,
		    int64_t def);

/* Long enough for a request that was sent just before the stop. */
static int
default_stop_timeout_s(const struct conf *conf)
{
	int longest_s = STOP_REQUEST_S;

	for (size_t i = 0; i < conf->nkinds; i++) {
		const struct provider *api = conf->kinds[i].api;

		if (api != NULL && forward_timeout_s(api) > longest_s)
			longest_s = forward_timeout_s(api);
	}
	return longest_s + STOP_SAVE_S;
}

struct load_options {
	const char	*draft;
	struct snapshot	*snapshot;
	bool		 allows_unpriced;
};

static int
load(const char *path, struct load_options o, struct conf **ret,
    char **ret_error)
{
	const char *draft = o.draft;
	struct snapshot *snapshot = o.snapshot;
	const bool is_inherited = snapshot != NULL && snapshot->is_inherited;
	struct problems problems;
	struct parse p = { 0 };
	struct conf *conf = NULL;
	int rc = 0;

	*ret_error = NULL;
	problems_init(&problems);
	snapshot_select(snapshot);
	conf = mem_alloc(sizeof(*conf));
	if (conf == NULL || (conf->path = mem_strdup(path)) == NULL)
		problems.rc = PO_ENOMEM;
	else if (parse_file(is_inherited ? snapshot_main_path(snapshot) : path,
	    true, &problems, &p) == 0 && !p.is_bad) {
		read_main(&p, conf);
		if (snapshot != NULL && (is_inherited ?
		    snapshot_restore_fixed(snapshot, conf) :
		    changes_list_settings(&p, &snapshot->settings)) != 0)
			problems.rc = PO_ENOMEM;
		sandbox_read(&p, conf);
		clients_read(&p, conf);
		providers_read(&p, draft, conf);
		read_kinds(&p, conf);
		read_budgets(&p, conf);
		if (!o.allows_unpriced)
			check_budgets(&p, conf);
		prefix_assign(conf);
		unlisted_add_kinds(&p, conf);
		read_pass(&p, conf);
		if (conf->stop_timeout_s == STOP_UNSET)
			conf->stop_timeout_s = default_stop_timeout_s(conf);
		if (draft == NULL && !is_inherited)
			check_worker(&p, conf);
	}
	parse_done(&p);
	snapshot_select(NULL);
	rc = problems_end(&problems, ret_error);
	if (rc < 0) {
		conf_free(&conf);
		return rc;
	}
	*ret = conf;
	return 0;
}

int
conf_load(const char *path, struct conf **ret, char **ret_error)
{
	struct snapshot *snapshot = NULL;
	int rc = snapshot_inherit(path, &snapshot);

	*ret_error = NULL;
	if (rc == 0)
		rc = load(path, (struct load_options){ .snapshot = snapshot },
		    ret, ret_error);
	snapshot_free(&snapshot);
	return rc;
}

int
conf_load_unpriced(const char *path, struct conf **ret, char **ret_error)
{
	return load(path, (struct load_options){ .allows_unpriced = true },
	    ret, ret_error);
}

int
conf_load_draft(const char *path, const char *draft, struct conf **ret,
    char **ret_error)
{
	return load(path, (struct load_options){ .draft = draft }, ret,
	    ret_error);
}

int
conf_load_recorded(const char *path, struct conf **ret,
    struct snapshot **ret_snapshot, char **ret_error)
{
	int rc = PO_ENOMEM;

	*ret_error = NULL;
	if ((*ret_snapshot = snapshot_new()) != NULL &&
	    (rc = load(path, (struct load_options){ .snapshot = *ret_snapshot },
	    ret, ret_error)) != 0)
		snapshot_free(ret_snapshot);
	return rc;
}

void
conf_free(struct conf **cp)
{
	struct conf *c = *cp;
	struct conf_kind *k = NULL;
	struct conf_budget *b = NULL;
	size_t i = 0, n = 0;

	if (c == NULL)
		return;
	if (c->extra_refs > 0) {
		c->extra_refs--;
		*cp = NULL;
		return;
	}
	for (i = 0; i < c->nkinds; i++) {
		k = &c->kinds[i];
		mem_free(k->name);
		mem_free(k->provider);
		mem_free(k->model);
		for (n = 0; k->command != NULL && k->command[n] != NULL; n++)
			mem_free(k->command[n]);
		mem_free(k->command);
		for (n = 0; k->models != NULL && k->models[n] != NULL; n++)
			mem_free(k->models[n]);
		mem_free(k->models);
		mem_free(k->events);
		mem_free(k->estimate);
		mem_free(k->currency);
		mem_free(k->resend_by);
		mem_free(k->resend_below);
		mem_free(k->resend_per_day);
	}
	for (i = 0; i < c->nbudgets; i++) {
		b = &c->budgets[i];
		mem_free(b->name);
		mem_free(b->hard);
		mem_free(b->soft);
		mem_free(b->estimate);
		mem_free(b->currency);
		mem_free(b->per);
		mem_free(b->kind);
		mem_free(b->provider);
		mem_free(b->customer);
		mem_free(b->job);
	}
	mem_free(c->budgets);
	for (i = 0; i < c->nproviders; i++) {
		desc_free(&c->providers[i].desc);
		provider_free(&c->providers[i].provider);
		mem_free(c->providers[i].carrier);
	}
	mem_free(c->kinds);
	mem_free(c->providers);
	mem_free(c->path);
	mem_free(c->prices_path);
	mem_free(c->prices);
	mem_free(c->warnings);
	mem_free(c->database);
	mem_free(c->state_dir);
	mem_free(c->run_dir);
	mem_free(c->worker_path);
	mem_free(c->console.listen);
	mem_free(c->console.name);
	mem_free(c->gateway.listen);
	mem_free(c->gateway.owner);
	clients_free(c);
	for (i = 0; i < c->gateway.npass; i++)
		mem_free(c->gateway.pass[i].path);
	mem_free(c->gateway.pass);
	mem_free(c->store.url);
	mem_free(c->store.region);
	mem_free(c->store.proxy);
	mem_free(c->secrets_dir);
	mem_free(c->user);
	mem_free(c);
	*cp = NULL;
}

const char *
conf_default_path(const char *option)
{
	const char *path = option;

	if (path == NULL)
		path = getenv("PAYONCE_CONF");
	if (path == NULL || path[0] == '\0')
		path = PAYONCE_SYSCONFDIR "/payonce.conf";
	return path;
}

const struct conf_kind *
conf_find_kind(const struct conf *c, const char *name)
{
	size_t i = 0;

	for (i = 0; i < c->nkinds; i++)
		if (strcmp(c->kinds[i].name, name) == 0)
			return &c->kinds[i];
	return NULL;
}

const struct conf_provider *
conf_find_provider(const struct conf *c, const char *name)
{
	const size_t len = strstr(name, UNLISTED_PROVIDER) != NULL ?
	    strlen(name) : strcspn(name, ".");
	size_t i = 0;

	for (i = 0; i < c->nproviders; i++)
		if (strncmp(c->providers[i].desc->name, name, len) == 0 &&
		    c->providers[i].desc->name[len] == '\0')
			return name[len] == '\0' ? &c->providers[i] :
			    strcmp(name + len, CARRIER_PROVIDER) == 0 ?
			    c->providers[i].carrier : NULL;
	return NULL;
}

const struct provider *
conf_carrier(const struct conf *c, const struct conf_kind *k)
{
	const struct conf_provider *p = k != NULL && k->provider != NULL ?
	    conf_find_provider(c, k->provider) : NULL;

	return p != NULL && strlen(k->name) + strlen(CARRIER_KIND) <= 64 &&
	    strlen(k->provider) + strlen(CARRIER_PROVIDER) <= 64 ?
	    provider_carrier(p->provider) : NULL;
}

int
conf_poll_deadline_s(const struct conf_kind *k)
{
	return k != NULL ? k->poll_deadline_s : POLL_DEADLINE_S;
}

char *
conf_secret_path(const struct conf *c, const char *provider)
{
	const struct conf_provider *p = conf_find_provider(c, provider);

	return mem_printf("%s/%s", c->secrets_dir, p != NULL ?
	    provider_secret_name(p->provider) : provider);
}

char *
conf_store_secret(const struct conf *c)
{
	return mem_printf("%s/store", c->secrets_dir);
}

/* Each is there when its section is. */
static void
read_services(struct parse *p, cfg_t *cfg, struct conf *c)
{
	cfg_t *sec = NULL;

	if (cfg_size(cfg, "console") > 0) {
		sec = cfg_getsec(cfg, "console");
		read_text(p, sec, "listen", CONSOLE_LISTEN,
		    &c->console.listen);
		read_text(p, sec, "name", NULL, &c->console.name);
	}
	c->gateway.wait_s = 240;
	c->gateway.reclaim_s = 86400;
	if (cfg_size(cfg, "gateway") > 0) {
		sec = cfg_getsec(cfg, "gateway");
		read_text(p, sec, "listen", GATEWAY_LISTEN,
		    &c->gateway.listen);
		read_text(p, sec, "owner", NULL, &c->gateway.owner);
		c->gateway.wait_s = read_seconds(p, sec, "wait", 1, 86400,
		    240);
		c->gateway.reclaim_s = read_seconds(p, sec, "reclaim", 1,
		    30 * 86400, 86400);
	}
}

static void
read_store(struct parse *p, cfg_t *cfg, struct conf_store *s)
{
	cfg_t *sec = cfg_size(cfg, "store") > 0 ? cfg_getsec(cfg, "store") :
	    NULL;
	size_t len = 0;

	if (sec == NULL)
		return;
	read_text(p, sec, "url", "", &s->url);
	read_text(p, sec, "region", "us-east-1", &s->region);
	read_text(p, sec, "proxy", NULL, &s->proxy);
	s->key_life_s = read_seconds(p, sec, "key_life", 1, 31536000, 0);
	s->is_read = read_yes(p, sec, "read", true);
	if (s->url != NULL && ((strncmp(s->url, "https://", 8) != 0 &&
	    strncmp(s->url, "http://", 7) != 0) ||
	    strpbrk(s->url, " ?#") != NULL))
		problem_add(p->problems, p->path, parse_first_line(p, sec),
		    "store.url: expected the address of a bucket, such as "
		    "\"https://s3.eu-central-1.amazonaws.com/films\", found "
		    "\"%.200s\"", s->url);
	/* each name follows behind a slash of ours */
	len = s->url != NULL ? strlen(s->url) : 0;
	while (len > 0 && s->url[len - 1] == '/')
		s->url[--len] = '\0';
}

/* The unit is required: "content = 7" must not erase after seven seconds. */
static int
read_age(struct parse *p, cfg_t *sec, const char *key)
{
	const char *text = parse_text(sec, key);
	int64_t ms = 0;

	if (text == NULL)
		return 0;
	if (units_duration_ms(text, &ms) == 0 && ms >= 1000 &&
	    ms / 1000 <= INT32_MAX)
		return (int)(ms / 1000);
	problem_add(p->problems, p->path, line_of(p, sec, key), "retain.%s: "
	    "expected an age with a unit (s, m, h, d or w), such as 90d, found "
	    "\"%.100s\"; leave the key out to keep everything", key, text);
	return 0;
}

static void
check_local(struct parse *p, cfg_t *sec, const struct conf *c)
{
	const int line = line_of(p, sec, "local");

	if (c->store.url == NULL || !c->store.is_read)
		problem_add(p->problems, p->path, line, "retain.local: "
		    "expected a store { } without read = no, since the files "
		    "are then fetched from there");
	else if (c->retain.local_s < c->receipt_retention_s)
		problem_add(p->problems, p->path, line, "retain.local: "
		    "expected at least %d seconds (receipt_retention), since a "
		    "restore of the database finds results on the disk",
		    c->receipt_retention_s);
}

static void
read_retain(struct parse *p, cfg_t *cfg, struct conf *c)
{
	struct conf_retain *r = &c->retain;
	cfg_t *sec = NULL;

	if (cfg_size(cfg, "retain") == 0)
		return;
	sec = cfg_getsec(cfg, "retain");
	r->content_s = read_age(p, sec, "content");
	r->tasks_s = read_age(p, sec, "tasks");
	r->local_s = read_age(p, sec, "local");
	if (r->local_s > 0)
		check_local(p, sec, c);
	if (r->tasks_s > 0 && r->tasks_s <= c->receipt_min_s)
		problem_add(p->problems, p->path, line_of(p, sec, "tasks"),
		    "retain.tasks: expected more than %d seconds, for which "
		    "receipts are always kept (receipt_retention)",
		    c->receipt_min_s);
	else if (r->tasks_s > 0 && r->content_s > r->tasks_s)
		problem_add(p->problems, p->path, line_of(p, sec, "content"),
		    "retain.content: expected at most retain.tasks, since a "
		    "task's content is deleted with it");
}

static void
read_main(struct parse *p, struct conf *c)
{
	cfg_t *cfg = p->cfg;

	read_text(p, cfg, "database", "dbname=payonce", &c->database);
	read_path(p, cfg, "state_dir", PAYONCE_STATEDIR, &c->state_dir);
	read_path(p, cfg, "run_dir", PAYONCE_RUNDIR, &c->run_dir);
	read_path(p, cfg, "worker_path", PAYONCE_LIBEXECDIR "/payonce-worker",
	    &c->worker_path);
	read_path(p, cfg, "secrets_dir", PAYONCE_SYSCONFDIR "/secrets",
	    &c->secrets_dir);
	read_text(p, cfg, "user", NULL, &c->user);
	read_services(p, cfg, c);
	read_store(p, cfg, &c->store);
	c->is_sandboxed = read_yes(p, cfg, "sandbox", true);
	c->retires_on_stop = read_yes(p, cfg, "retire_on_stop", false);
	c->has_durable_storage = read_yes(p, cfg, "durable_storage", false);
	c->has_lossless_failover = read_yes(p, cfg, "lossless_failover", false);
	c->shares_files = read_yes(p, cfg, "shared_artifacts", false);
	c->lease_s = read_seconds(p, cfg, "lease", 1, 86400, 60);
	c->stop_timeout_s = read_seconds(p, cfg, "stop_timeout", 0, 86400,
	    STOP_UNSET);
	c->receipt_retention_s = read_seconds(p, cfg, "receipt_retention",
	    0, 3650 * 86400, 7 * 86400);
	c->receipt_min_s = 86400;
	if (parse_text(cfg, "receipt_retention") != NULL)
		c->receipt_min_s = c->receipt_retention_s;
	read_retain(p, cfg, c);
	c->idle_s = read_seconds(p, cfg, "idle", 1, 86400, 60);
	c->max_artifact = read_bytes(p, cfg, "max_artifact", 1LL << 30);
}

/*
 * Without it a start would fail later on.  Told here, the fault has its line,
 * and `payonced -t` finds it.
 */
static void
check_worker(struct parse *p, const struct conf *c)
{
	struct stat st;

	errno = 0;
	if (c->worker_path != NULL && c->worker_path[0] == '/' &&
	    (stat(c->worker_path, &st) != 0 || !S_ISREG(st.st_mode) ||
	    access(c->worker_path, X_OK) != 0))
		problem_add(p->problems, p->path, parse_line(p,
		    cfg_getopt(p->cfg, "worker_path")), "worker_path: "
		    "expected an executable program, found \"%.200s\" (%s); "
		    "name payonce-worker, which `make install` puts into %s",
		    c->worker_path, errno != 0 ? strerror(errno) :
		    "no file", PAYONCE_LIBEXECDIR);
}

static void
read_webhook(struct parse *p, cfg_t *sec, struct conf *conf)
{
	struct conf_kind *k = &conf->kinds[conf->nkinds];

	events_read_webhook(p, sec, conf);
	k->concurrency = (int)read_int(p, sec, "concurrency", 1,
	    CONCURRENCY_MAX, k->concurrency);
}

static void
read_kinds(struct parse *main, struct conf *conf)
{
	unsigned int count = cfg_size(main->cfg, "kind"), i = 0;
	unsigned int webhooks = cfg_size(main->cfg, "webhook");

	conf->kinds = mem_array(count + webhooks, sizeof(*conf->kinds));
	if (conf->kinds == NULL) {
		main->problems->rc = PO_ENOMEM;
		return;
	}
	for (i = 0; i < count; i++)
		read_kind(main, cfg_getnsec(main->cfg, "kind", i), conf,
		    &conf->kinds[conf->nkinds++]);
	share_resend(main, conf);
	for (i = 0; i < webhooks && main->problems->rc != PO_ENOMEM; i++)
		read_webhook(main, cfg_getnsec(main->cfg, "webhook", i), conf);
}

/*
 * payonce.enqueue() takes only such names: a kind of another name could never
 * get a task.
 */
bool
kind_name_is_good(const char *name)
{
	size_t len = strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789_-");

	return name_is_good(name) && name[len] == '\0' && name[0] >= 'a' &&
	    name[0] <= 'z';
}

static int
default_concurrency(const struct conf *conf, const char *provider)
{
	const struct conf_provider *p = provider != NULL ?
	    conf_find_provider(conf, provider) : NULL;

	return p != NULL && p->provider != NULL &&
	    provider_concurrency(p->provider) > 0 ?
	    provider_concurrency(p->provider) : 1;
}

/* To find a limit takes refusals, so those must be free. */
static void
read_concurrency(struct parse *p, cfg_t *sec, const struct conf *conf,
    struct conf_kind *k)
{
	const struct conf_provider *cp = k->provider != NULL ?
	    conf_find_provider(conf, k->provider) : NULL;

	if (cp == NULL || cp->provider == NULL ||
	    !text_is_same(parse_text(sec, "concurrency"), "auto")) {
		k->concurrency = (int)read_int(p, sec, "concurrency", 1,
		    CONCURRENCY_MAX, default_concurrency(conf, k->provider));
		return;
	}
	k->is_auto = provider_throttles_free(cp->provider);
	k->concurrency = k->is_auto ? CONF_AUTO_MOST : CONF_AUTO_FIRST;
}

static void
read_kind(struct parse *p, cfg_t *sec, const struct conf *conf,
    struct conf_kind *k)
{
	const char *name = cfg_title(sec);
	int usual = 0;

	k->line = parse_first_line(p, sec);
	if (!kind_name_is_good(name))
		problem_add(p->problems, p->path, k->line, "kind: expected a "
		    "name of a-z, 0-9, _ and - that begins with a letter, "
		    "found \"%.60s\"", name);
	if ((k->name = mem_strdup(name)) == NULL)
		p->problems->rc = PO_ENOMEM;
	read_text(p, sec, "provider", NULL, &k->provider);
	read_text(p, sec, "model", NULL, &k->model);
	k->is_for_runs = read_words(p, cfg_getopt(sec, "models"), &k->models) &&
	    k->models[0][0] == '\0';
	read_command(p, sec, k);
	events_read(p, sec, k);
	read_concurrency(p, sec, conf, k);
	usual = k->concurrency < WORKERS_USUAL ? k->concurrency :
	    WORKERS_USUAL;
	k->submit_workers = (int)read_int(p, sec, "submit_workers", 1,
	    CONCURRENCY_MAX, 0);
	k->sync_workers = k->submit_workers;
	if (k->submit_workers == 0) {
		k->submit_workers = usual;
		k->sync_workers = k->concurrency < WORKERS_SYNC ?
		    k->concurrency : WORKERS_SYNC;
	}
	k->poll_deadline_s = read_seconds(p, sec, "poll_deadline", 1,
	    365 * 86400, POLL_DEADLINE_S);
	k->timeout_s = read_seconds(p, sec, "timeout", 1, 365 * 86400, 3600);
	k->breaker = (int)read_int(p, sec, "breaker", 1, 1000000, 3);
	k->breaker_cooldown_s = read_seconds(p, sec, "breaker_cooldown", 0,
	    86400, -1);
	k->probes_queue = read_yes(p, sec, "breaker_probe_queued", true);
	k->max_requeues = (int)read_int(p, sec, "max_requeues", 0, 1000000,
	    3);
	read_money(p, sec, "estimate", &k->estimate);
	read_currency(p, sec, &k->currency);
	k->total = (int)read_int(p, sec, "concurrency_total", 1,
	    CONCURRENCY_MAX, 0);
	k->per_minute = (int)read_int(p, sec, "rate", 1, 1000000, 0);
	read_resend(p, sec, k);
	if ((k->provider != NULL) == (k->command != NULL))
		problem_add(p->problems, p->path, k->line, "kind %s: "
		    "expected exactly one of provider and command, found %s",
		    name, k->provider != NULL ? "both" : "neither");
	check_provider(p, sec, conf, k);
	k->is_half_price = read_yes(p, sec, "half_price", false);
	if (k->is_half_price && conf_carrier(conf, k) == NULL)
		problem_add(p->problems, p->path, k->line, "kind %s: "
		    "half_price: expected a provider with a section batch { }, "
		    "and a name of at most 51 characters", name);
	else if (k->is_half_price && sandbox_lacks_batches(conf, k))
		k->is_half_price = false;
}

/*
 * unknown { action = requeue  below = 0.25  per_day = 2.00  by = "ann" }: what
 * a person has decided beforehand about answers that get lost.
 */
static void
read_resend(struct parse *p, cfg_t *sec, struct conf_kind *k)
{
	cfg_t *u = cfg_size(sec, "unknown") > 0 ? cfg_getsec(sec, "unknown") :
	    NULL;
	const char *action = u != NULL ? parse_text(u, "action") : NULL;
	int line = u != NULL ? parse_first_line(p, u) : 0;

	if (line == 0)
		return;		/* it does not say any of it */
	read_money(p, u, "below", &k->resend_below);
	read_money(p, u, "per_day", &k->resend_per_day);
	read_text(p, u, "by", NULL, &k->resend_by);
	k->resends_expected = text_is_same(parse_text(u, "price"), "expected");
	if (parse_text(u, "price") != NULL && !k->resends_expected &&
	    strcmp(parse_text(u, "price"), "bound") != 0)
		problem_add(p->problems, p->path, line, "unknown.price: "
		    "expected bound or expected, found \"%.60s\"",
		    parse_text(u, "price"));
	if (k->resend_below == NULL)
		k->resend_below = mem_strdup(RESEND_BELOW);
	if (k->resend_per_day == NULL)
		k->resend_per_day = mem_strdup(RESEND_PER_DAY);
	if (k->resend_below == NULL || k->resend_per_day == NULL)
		p->problems->rc = PO_ENOMEM;
	if (action != NULL && strcmp(action, "requeue") != 0)
		problem_add(p->problems, p->path, line, "unknown.action: "
		    "expected requeue, which is all that can be decided "
		    "beforehand, found \"%.60s\"", action);
	if (k->resend_by == NULL ||
	    k->resend_by[strspn(k->resend_by, " ")] == '\0')
		problem_add(p->problems, p->path, line, "unknown: expected "
		    "by = \"NAME\"; it may pay twice, so each requeue is "
		    "recorded in the name of who decided it");
}

/* The top-level section applies to each paid kind without one of its own. */
static void
share_resend(struct parse *p, struct conf *conf)
{
	struct conf_kind all = { 0 }, *k = NULL;

	read_resend(p, p->cfg, &all);
	conf->has_resend = all.resend_by != NULL;
	for (size_t i = 0; p->problems->rc != PO_ENOMEM &&
	    all.resend_by != NULL && i < conf->nkinds; i++) {
		k = &conf->kinds[i];
		if (k->provider == NULL || k->resend_below != NULL)
			continue;
		k->shares_resend = true;
		k->resends_expected = all.resends_expected;
		if ((k->resend_by = mem_strdup(all.resend_by)) == NULL ||
		    (k->resend_below = mem_strdup(all.resend_below)) == NULL ||
		    (k->resend_per_day = mem_strdup(all.resend_per_day)) ==
		    NULL)
			p->problems->rc = PO_ENOMEM;
	}
	mem_free(all.resend_by);
	mem_free(all.resend_below);
	mem_free(all.resend_per_day);
}

void
read_money(struct parse *p, cfg_t *sec, const char *key, char **ret)
{
	read_text(p, sec, key, NULL, ret);
	if (*ret != NULL && (num_decimal_check(*ret) < 0 || (*ret)[0] == '-'))
		problem_add(p->problems, p->path, line_of(p, sec, key),
		    "%s: expected an amount such as \"0.025\", found "
		    "\"%.60s\"", key, *ret);
}

/* Some providers bill in words of their own, such as CREDITS. */
static void
read_currency(struct parse *p, cfg_t *sec, char **ret)
{
	size_t len = 0;

	read_text(p, sec, "currency", "USD", ret);
	if (*ret == NULL)
		return;
	len = strlen(*ret);
	if (len < 3 || len > 16 ||
	    strspn(*ret, "ABCDEFGHIJKLMNOPQRSTUVWXYZ") != len)
		problem_add(p->problems, p->path, line_of(p, sec, "currency"),
		    "currency: expected 3 to 16 capital letters, such as USD, "
		    "found \"%.60s\"", *ret);
}

/* Corrects the case of a name, as in "provider:Fal". */
static void
match_provider(struct conf *conf, char *name, int line)
{
	char *all = NULL;
	size_t i = 0;

	for (i = 0; name != NULL && i < conf->nproviders &&
	    conf_find_provider(conf, name) == NULL; i++)
		if (strcasecmp(conf->providers[i].desc->name, name) == 0)
			memcpy(name, conf->providers[i].desc->name,
			    strlen(name));
	if (name == NULL || conf_find_provider(conf, name) != NULL)
		return;
	/* Only a warning: another host may have that provider. */
	all = mem_printf("%s%s%s:%d: of: there is no provider \"%.60s\", so "
	    "this budget limits nothing here", conf->warnings != NULL ?
	    conf->warnings : "", conf->warnings != NULL ? "\n" : "",
	    conf->path, line, name);
	mem_free(conf->warnings);
	conf->warnings = all;
}

/* Whether the price list gives a budget something to reserve. */
static bool
can_reserve(const struct conf *conf, const struct conf_kind *k)
{
	const struct conf_provider *p = conf_find_provider(conf, k->provider);

	return p != NULL && p->provider != NULL &&
	    provider_can_reserve(p->provider, k->model);
}

static void
read_budgets(struct parse *main, struct conf *conf)
{
	unsigned int count = cfg_size(main->cfg, "budget"), i = 0;
	cfg_t *sec = NULL;

	conf->budgets = mem_array(count, sizeof(*conf->budgets));
	if (conf->budgets == NULL) {
		main->problems->rc = PO_ENOMEM;
		return;
	}
	for (i = 0; i < count; i++) {
		sec = cfg_getnsec(main->cfg, "budget", i);
		read_budget(main, sec, &conf->budgets[conf->nbudgets++]);
		match_provider(conf, conf->budgets[i].provider,
		    line_of(main, sec, "of"));
	}
}

static void
check_budgets(struct parse *main, const struct conf *conf)
{
	for (unsigned int i = 0; i < conf->nbudgets; i++)
		check_estimates(main, conf, &conf->budgets[i],
		    parse_first_line(main, cfg_getnsec(main->cfg, "budget",
		    i)));
}

static void
read_budget(struct parse *p, cfg_t *sec, struct conf_budget *b)
{
	if ((b->name = mem_strdup(cfg_title(sec))) == NULL)
		p->problems->rc = PO_ENOMEM;
	read_money(p, sec, "limit", &b->hard);
	read_money(p, sec, "soft", &b->soft);
	read_money(p, sec, "estimate", &b->estimate);
	read_currency(p, sec, &b->currency);
	read_text(p, sec, "per", "day", &b->per);
	if (b->hard == NULL && b->soft == NULL)
		problem_add(p->problems, p->path, parse_first_line(p, sec),
		    "budget %s: expected limit, soft or both", cfg_title(sec));
	if (b->per != NULL && strcmp(b->per, "day") != 0 &&
	    strcmp(b->per, "month") != 0 && strcmp(b->per, "ever") != 0)
		problem_add(p->problems, p->path, line_of(p, sec, "per"),
		    "per: expected day, month or ever, found \"%.60s\"",
		    b->per);
	read_scope(p, sec, b);
}

/* of = {"kind:clip", "customer:*"}: all of these at once */
static void
read_scope(struct parse *p, cfg_t *sec, struct conf_budget *b)
{
	struct {
		const char	 *word;
		char		**to;
	} const words[] = {
		{ "kind", &b->kind }, { "provider", &b->provider },
		{ "customer", &b->customer }, { "job", &b->job }
	};
	unsigned int i = 0, k = 0;
	const char *text = NULL;
	char copy[2048], *word = NULL, *value = NULL;
	int64_t job = 0;

	for (i = 0; i < cfg_size(sec, "of"); i++) {
		text = cfg_getnstr(sec, "of", i);
		(void)snprintf(copy, sizeof(copy), "%s", text);
		value = copy;
		word = decode_trim(strsep(&value, ":"));
		for (k = 0; k < 4 && strcasecmp(words[k].word, word) != 0; k++)
			;
		if (k == 4 || *words[k].to != NULL || value == NULL ||
		    *(value = decode_trim(value)) == '\0' || (k == 3 &&
		    num_parse_i64(value, INT64_MIN, INT64_MAX, &job) < 0)) {
			problem_add(p->problems, p->path, line_of(p, sec,
			    "of"), "of: expected \"kind:NAME\", "
			    "\"provider:NAME\", \"customer:NAME\" (or *) or "
			    "\"job:NUMBER\", one of each at most, found "
			    "\"%.60s\"", text);
			continue;
		}
		if ((*words[k].to = mem_strdup(value)) == NULL)
			p->problems->rc = PO_ENOMEM;
	}
}

static void
refuse_unpriced(struct parse *p, const struct conf *conf,
    const struct conf_kind *k, const struct conf_budget *b)
{
	const struct conf_provider *of = conf_find_provider(conf, k->provider);
	const enum catalog_import import = of != NULL && of->provider != NULL &&
	    k->model != NULL ? catalog_import_of(of->provider) :
	    CATALOG_IMPORT_NONE;
	const bool is_fal = import == CATALOG_IMPORT_BY_MODEL;
	char cure[256] = "";

	if (import != CATALOG_IMPORT_NONE)
		(void)snprintf(cure, sizeof(cure), "if its model is new, run "
		    "`payonce prices import%s%s`; otherwise ",
		    is_fal ? " " : "", is_fal ? k->provider : "");
	problem_add(p->problems, p->path, k->line, "kind %s: expected an "
	    "estimate, since budget %s has a limit; %sgive the price of a "
	    "task, here or as the budget's estimate", k->name, b->name, cure);
}

/* What a limit cannot count would pass it unseen. */
static void
check_estimates(struct parse *p, const struct conf *conf,
    const struct conf_budget *b, int line)
{
	const struct conf_kind *k = NULL;
	size_t i = 0;

	if (b->kind != NULL && conf_find_kind(conf, b->kind) == NULL)
		problem_add(p->problems, p->path, line, "budget %s: there is "
		    "no kind %.60s", b->name, b->kind);
	for (i = 0; b->hard != NULL && i < conf->nkinds; i++) {
		k = &conf->kinds[i];
		if (k->provider == NULL ||
		    (b->kind != NULL && strcmp(b->kind, k->name) != 0) ||
		    (b->provider != NULL &&
		    strcmp(b->provider, k->provider) != 0))
			continue;
		if (k->estimate == NULL && b->estimate == NULL &&
		    !k->is_for_runs && !can_reserve(conf, k))
			refuse_unpriced(p, conf, k, b);
		else if (k->currency != NULL && b->currency != NULL &&
		    !has_limit_in(conf, b, k->currency))
			problem_add(p->problems, p->path, k->line, "kind %s: "
			    "its estimate is in %s, and budget %s limits %s; "
			    "give it in %s, or have a budget with a limit in "
			    "%s and the same `of`", k->name, k->currency,
			    b->name, b->currency, b->currency, k->currency);
	}
}

/* A budget like b, or b itself, that counts this currency. */
static bool
has_limit_in(const struct conf *conf, const struct conf_budget *b,
    const char *currency)
{
	const struct conf_budget *o = NULL;
	size_t i = 0;

	for (i = 0; i < conf->nbudgets; i++) {
		o = &conf->budgets[i];
		if (o->hard != NULL && text_is_same(o->currency, currency) &&
		    text_is_same(o->kind, b->kind) &&
		    text_is_same(o->provider, b->provider) &&
		    text_is_same(o->customer, b->customer) &&
		    text_is_same(o->job, b->job))
			return true;
	}
	return false;
}

static void
check_provider(struct parse *p, cfg_t *sec, const struct conf *conf,
    const struct conf_kind *k)
{
	const char *near = NULL;

	if (k->provider == NULL ||
	    (strchr(k->provider, '.') == NULL &&
	    conf_find_provider(conf, k->provider) != NULL))
		return;
	near = providers_nearest(conf, k->provider);
	problem_add(p->problems, p->path, parse_line(p,
	    cfg_getopt(sec, "provider")), "provider: expected one that a "
	    "provider file defines, found \"%.60s\"%s%s", k->provider,
	    near != NULL ? "; the closest match is " : conf->nproviders == 0 ?
	    "; no file is read: see the key `providers`" : "",
	    near != NULL ? near : "");
}

/* Copies a list; false if it is empty or there is no memory. */
static bool
read_words(struct parse *p, cfg_opt_t *opt, char ***ret)
{
	unsigned int count = cfg_opt_size(opt), i = 0;

	if (count == 0)
		return false;
	*ret = mem_array(count + 1, sizeof(**ret));
	while (*ret != NULL && i < count &&
	    ((*ret)[i] = mem_strdup(cfg_opt_getnstr(opt, i))) != NULL)
		i++;
	if (i < count)
		p->problems->rc = PO_ENOMEM;
	return i == count;
}

static void
read_command(struct parse *p, cfg_t *sec, struct conf_kind *k)
{
	cfg_opt_t *opt = cfg_getopt(sec, "command");
	const char *program = NULL;

	if (!read_words(p, opt, &k->command))
		return;
	program = k->command[0];
	if (program[0] != '/')
		problem_add(p->problems, p->path, parse_line(p, opt),
		    "command: expected an absolute path, found \"%.200s\"",
		    program);
}

/* Adds an entry for each kind that takes orders at path; false if none does. */
static bool
add_takers(struct parse *p, struct conf *conf, const char *path,
    bool is_prefixed)
{
	struct conf_gateway *g = &conf->gateway;
	const struct conf_kind *k = NULL;
	const size_t before = g->npass;
	struct served_url url;
	char *bare = NULL;

	for (k = conf->kinds; k < conf->kinds + conf->nkinds; k++) {
		if (k->api == NULL || path[0] != '/' ||
		    (is_prefixed && !conf_has_prefix(conf, k, path)))
			continue;
		bare = is_prefixed ? conf_bare_url(k, path, false) :
		    mem_strdup(path);
		if (bare == NULL)
			p->problems->rc = PO_ENOMEM;
		else if (provider_read_url(k->api, "POST", bare, &url) &&
		    url.what == SERVED_SUBMIT)
			g->pass[g->npass++] = (struct conf_pass){ bare, k };
		else
			mem_free(bare);
	}
	return g->npass > before;
}

/* gateway { pass = {"/v1/chat/completions"} } */
static void
read_pass(struct parse *p, struct conf *conf)
{
	cfg_t *sec = cfg_size(p->cfg, "gateway") > 0 ?
	    cfg_getsec(p->cfg, "gateway") : NULL;
	unsigned int count = sec != NULL ? cfg_size(sec, "pass") : 0, i = 0;
	char *users = NULL;
	const char *path = NULL;

	if (count == 0)
		return;
	users = mem_printf("%s/gateway.users", conf->secrets_dir);
	conf->gateway.pass = mem_array(count * conf->nkinds + 1,
	    sizeof(*conf->gateway.pass));
	if (users == NULL || conf->gateway.pass == NULL)
		p->problems->rc = PO_ENOMEM;
	else if (access(users, F_OK) == 0)
		problem_add(p->problems, p->path, line_of(p, sec, "pass"),
		    "pass: expected a gateway without keys of its own, since "
		    "each call brings the caller's key for the provider in "
		    "their place; remove pass, or %s", users);
	for (i = 0; conf->gateway.pass != NULL && i < count; i++) {
		path = cfg_getnstr(sec, "pass", i);
		if (!add_takers(p, conf, path, false) &&
		    !add_takers(p, conf, path, true))
			problem_add(p->problems, p->path, line_of(p, sec,
			    "pass"), "pass: no kind's provider takes "
			    "orders at \"%.200s\"; add such a kind, for "
			    "chat completions `kind chat { provider = "
			    "openai_chat }`", path);
	}
	mem_free(users);
}

static int
line_of(const struct parse *p, cfg_t *sec, const char *key)
{
	return parse_line(p, cfg_getopt(sec, key));
}

static void
read_text(struct parse *p, cfg_t *sec, const char *key, const char *def,
    char **ret)
{
	const char *text = parse_text(sec, key);

	if (text == NULL)
		text = def;
	if (text != NULL && text[0] == '\0') {
		problem_add(p->problems, p->path, line_of(p, sec, key),
		    "%s: expected a text, found \"\"", key);
		return;
	}
	if (text != NULL && (*ret = mem_strdup(text)) == NULL)
		p->problems->rc = PO_ENOMEM;
}

static void
read_path(struct parse *p, cfg_t *sec, const char *key, const char *def,
    char **ret)
{
	read_text(p, sec, key, def, ret);
	if (*ret != NULL && (*ret)[0] != '/')
		problem_add(p->problems, p->path, line_of(p, sec, key),
		    "%s: expected an absolute path, found \"%.200s\"", key,
		    *ret);
}

static int64_t
read_int(struct parse *p, cfg_t *sec, const char *key, int64_t min,
    int64_t max, int64_t def)
{
	const char *text = parse_text(sec, key);
	int64_t value = def;

	if (text != NULL && num_parse_i64(text, min, max, &value) < 0)
		problem_add(p->problems, p->path, line_of(p, sec, key),
		    "%s: expected a whole number from %lld to %lld, found "
		    "\"%.100s\"", key, (long long)min, (long long)max, text);
	return value;
}

/* 60, 60s, 7d */
static int
read_seconds(struct parse *p, cfg_t *sec, const char *key, int64_t min,
    int64_t max, int64_t def)
{
	const char *text = parse_text(sec, key);
	int64_t ms = 0;

	if (text == NULL || units_duration_ms(text, &ms) != 0)
		return (int)read_int(p, sec, key, min, max, def);
	if (ms % 1000 == 0 && ms >= min * 1000 && ms <= max * 1000)
		return (int)(ms / 1000);
	problem_add(p->problems, p->path, line_of(p, sec, key),
	    "%s: expected whole seconds from %lld to %lld, found \"%.100s\"",
	    key, (long long)min, (long long)max, text);
	return (int)def;
}

/* 1048576, 1024K, 1M, 2G */
static int64_t
read_bytes(struct parse *p, cfg_t *sec, const char *key, int64_t def)
{
	const char *text = parse_text(sec, key);
	int64_t value = 0;

	if (text == NULL)
		return def;
	if ((num_parse_i64(text, 0, INT64_MAX, &value) == 0 ||
	    units_bytes(text, &value) == 0) && value > 0 && value <= 1LL << 40)
		return value;
	problem_add(p->problems, p->path, line_of(p, sec, key),
	    "%s: expected bytes from 1 to 1024G, such as 512M, found "
	    "\"%.100s\"", key, text);
	return def;
}

bool
read_yes(struct parse *p, cfg_t *sec, const char *key, bool def)
{
	const char *text = parse_text(sec, key);

	if (text == NULL)
		return def;
	if (strcmp(text, "yes") == 0 || strcmp(text, "no") == 0)
		return text[0] == 'y';
	if (strcmp(text, "true") == 0 || strcmp(text, "false") == 0)
		return text[0] == 't';
	problem_add(p->problems, p->path, line_of(p, sec, key),
	    "%s: expected yes or no, found \"%.100s\"", key, text);
	return def;
}
