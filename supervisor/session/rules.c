/*
 * rules.c - what the database has to know of payonce.conf: prices, budgets and
 * the limits that count for all hosts together.
 *
 * It comes with the same statement that enters the history, so that no mark is
 * written before its budget is known.
 */
#include <string.h>

#include "common/err.h"
#include "common/log.h"
#include "provider/batch/carrier.h"
#include "provider/chat.h"
#include "provider/price/catalog.h"
#include "provider/price/pricing.h"
#include "common/text.h"
#include "supervisor/supervisor.h"
#include "supervisor/base/usable.h"

/* "provider": "fal"; what is NULL is left out. */
struct member {
	const char	*name;
	const char	*text;
};

static int	put_rules(struct buf *, const struct conf *);
static int	put_kind(struct buf *, const struct conf *,
		    const struct conf_kind *);
static int	put_budget(struct buf *, const struct conf_budget *);
static int	put_members(struct buf *, const struct member *, size_t count);
static void	on_told(struct super *, enum db_outcome, PGresult *, void *);

static size_t
count_providers(const struct conf *conf)
{
	size_t count = 0;

	for (size_t i = 0; i < conf->nproviders; i++)
		if (usable_has_provider(conf, conf->providers[i].desc->name))
			count++;
	return count;
}

void
rules_add(struct super *super, struct db_call *c)
{
	struct buf rules;

	super->session.nproviders = count_providers(super->conf);
	buf_init(&rules, LIM_BIG);
	db_call_add_text(c, super->host);
	if (put_rules(&rules, super->conf) == 0)
		db_call_add_buf(c, &rules);
	buf_done(&rules);
}

void
rules_tell(struct super *super)
{
	super->session.has_new_rules = true;
	rules_run(super);
}

void
rules_notice_keys(struct super *super)
{
	if (count_providers(super->conf) <= super->session.nproviders)
		return;
	rules_tell(super);
	tick_expect_late(super);
}

/* If two statements carried settings at once, the older might commit last. */
void
rules_run(struct super *super)
{
	struct session *s = &super->session;
	struct db_call *c = NULL;

	if (!s->has_new_rules || s->is_configuring)
		return;
	if (s->state < SESSION_ENTERED)
		return;
	c = db_call_new("configure", "select payonce.configure($1, $2)");
	rules_add(super, c);
	if (db_call_send(super->db, &c, on_told, NULL) != 0)
		return;		/* Out of memory; the next turn retries. */
	s->has_new_rules = false;
	s->is_configuring = true;
}

/*
 * A new session retries until the database has the settings, and writes no mark
 * under the old budgets in the meantime.
 */
static void
on_told(struct super *super, enum db_outcome outcome, PGresult *res, void *arg)
{
	(void)res;	/* void function */
	(void)arg;
	super->session.is_configuring = false;
	if (outcome == DB_REFUSED)
		log_warnx("the database refused the new budgets and prices; "
		    "see its log");
	else if (outcome != DB_OK)
		session_begin(super);
}

/* Once for each provider that a kind uses; see payonce.provider_chat. */
static int
put_chat(struct buf *out, const struct conf *conf)
{
	const struct conf_provider *p = NULL;
	size_t i = 0, n = 0, count = 0;
	int err = buf_puts(out, "},\"chat\":{");

	for (i = 0; err == 0 && i < conf->nproviders; i++) {
		p = &conf->providers[i];
		for (n = 0; n < conf->nkinds &&
		    !text_is_same(conf->kinds[n].provider, p->desc->name); n++)
			continue;
		if (n < conf->nkinds && (err = buf_printf(out, "%s\"%s\":",
		    count++ > 0 ? "," : "", p->desc->name)) == 0)
			err = chat_put_rules(p->provider, p->desc, out);
	}
	return err;
}

/* Empty for a provider that no kind uses; see payonce.store_prices(). */
static int
put_prices(struct buf *out, const struct conf *conf)
{
	const struct conf_kind *k = NULL;
	const struct conf_provider *p = NULL;
	size_t i = 0, n = 0, uses = 0;
	int err = buf_puts(out, "},\"prices\":{");

	for (i = 0; err == 0 && i < conf->nproviders; i++) {
		p = &conf->providers[i];
		if (buf_puts(out, i > 0 ? "," : "") != 0 || text_put_json(out,
		    p->desc->name, strlen(p->desc->name)) != 0)
			return PO_ENOMEM;
		err = buf_puts(out, ":[");
		for (n = uses = 0; err == 0 && n < conf->nkinds; n++) {
			k = &conf->kinds[n];
			if (!text_is_same(k->provider, p->desc->name))
				continue;
			if (uses++ == 0 && (err = buf_puts(out, "null")) == 0)
				err = provider_put_estimates(p->provider, NULL,
				    out);
			if (err == 0 && k->model != NULL)
				err = provider_put_estimates(p->provider,
				    k->model, out);
		}
		if (err == 0)
			err = buf_putc(out, ']');
	}
	return err;
}

/* The host claims only the tasks of these; see payonce.lacks_provider(). */
static int
put_providers(struct buf *out, const struct conf *conf)
{
	const char *comma = "";
	int err = buf_puts(out, "},\"providers\":[");

	for (size_t i = 0; err == 0 && i < conf->nproviders; i++) {
		const char *name = conf->providers[i].desc->name;

		if (!usable_has_provider(conf, name))
			continue;
		err = buf_puts(out, comma);
		if (err == 0)
			err = text_put_json(out, name, strlen(name));
		comma = ",";
	}
	return err == 0 ? buf_putc(out, ']') : err;
}

static int
put_rules(struct buf *out, const struct conf *conf)
{
	size_t i = 0;
	int err = buf_puts(out, "{\"kinds\":{");

	for (i = 0; err == 0 && i < conf->nkinds; i++)
		err = buf_puts(out, i > 0 ? "," : "") != 0 ? PO_ENOMEM :
		    put_kind(out, conf, &conf->kinds[i]);
	if (err == 0)
		err = put_prices(out, conf);
	if (err == 0)
		err = put_chat(out, conf);
	if (err == 0)
		err = put_providers(out, conf);
	if (err == 0)
		err = buf_puts(out, ",\"budgets\":{");
	for (i = 0; err == 0 && i < conf->nbudgets; i++)
		err = buf_puts(out, i > 0 ? "," : "") != 0 ? PO_ENOMEM :
		    put_budget(out, &conf->budgets[i]);
	return err == 0 ? buf_printf(out, "},\"has_store\":%s,"
	    "\"reads_store\":%s}", conf->store.url != NULL ? "true" : "false",
	    conf->store.is_read ? "true" : "false") : err;
}

static int
put_models(struct buf *out, const struct conf_kind *k)
{
	char *const *m = k->models;
	int err = buf_puts(out, ",\"models\":[");

	for (; err == 0 && m != NULL && *m != NULL; m++)
		err = buf_puts(out, m != k->models ? "," : "") != 0 ?
		    PO_ENOMEM : text_put_json(out, *m, strlen(*m));
	return err == 0 ? buf_putc(out, ']') : err;
}

static int
put_batch(struct buf *out, const struct conf *conf, const struct conf_kind *k)
{
	const struct provider *p = conf_carrier(conf, k);
	const struct carrier_limits *l = p != NULL ? carrier_limits(p) : NULL;

	return l == NULL ? buf_puts(out, ",\"batch\":{}") : buf_printf(out,
	    ",\"batch\":{\"is_default\":%s,\"max_rows\":%d,\"max_bytes\":%d,"
	    "\"max_open\":%d,\"gather_s\":%d,\"wait_s\":%d}",
	    k->is_half_price ? "true" : "false", (int)l->rows, (int)l->bytes,
	    (int)l->open, (int)(l->gather_ms / 1000), (int)(l->wait_ms / 1000));
}

/* What reference_file.sql needs to choose the form of a file. */
static int
put_file_rules(struct buf *out, const struct provider *p)
{
	const char *base = provider_base(p), *form = provider_file_form(p);
	int err = buf_printf(out, ",\"upload_above\":%zu,\"origin\":",
	    provider_upload_above(p));

	if (err == 0)
		err = text_put_json(out, base, url_origin_len(base));
	if (err == 0 && form != NULL)
		err = buf_printf(out, ",\"file_form\":\"%s\"", form);
	if (err == 0 && provider_has_keyless_links(p))
		err = buf_puts(out, ",\"has_keyless_links\":true");
	return err;
}

static const char *const import_names[] = {
	[CATALOG_IMPORT_GENERAL] = "general",
	[CATALOG_IMPORT_BY_MODEL] = "by_model",
};

/* {"total":40} with what is set: 0 and NULL say that it is not. */
static int
put_kind(struct buf *out, const struct conf *conf, const struct conf_kind *k)
{
	const struct conf_provider *p = k->provider != NULL ?
	    conf_find_provider(conf, k->provider) : NULL;
	const struct member members[] = {
		{ "provider", k->provider }, { "model", k->model },
		{ "estimate", k->estimate }, { "currency", k->currency },
		{ "bound_caveat", p == NULL ? NULL :
		    provider_bound_caveat(p->provider, k->model) },
		{ "has_guessed_bound", p != NULL && provider_guesses_bound(
		    p->provider, k->model) ? "true" : NULL },
		{ "price_import", p == NULL ? NULL :
		    import_names[catalog_import_of(p->provider)] },
		{ "input_model", p == NULL ? NULL :
		    provider_input_model(p->provider) },
		{ "resend_by", k->resend_by }, { "events", k->events },
		{ "resend_below", k->resend_below },
		{ "resend_is_expected", k->resends_expected ? "true" : NULL },
		{ "resend_is_shared", k->shares_resend ? "true" : NULL },
		{ "resend_per_day", k->resend_per_day }
	};
	int err = text_put_json(out, k->name, strlen(k->name));

	if (err == 0)
		err = buf_printf(out, ":{\"total\":%d,\"per_minute\":%d,"
		    "\"has_upload\":%s", k->total, k->per_minute, p != NULL &&
		    provider_has_upload(p->provider) ? "true" : "false");
	if (err == 0 && p != NULL)
		err = buf_printf(out, ",\"find_lag_s\":%d,\"has_find\":%s",
		    provider_find_lag_s(p->provider),
		    provider_has_find(p->provider) ? "true" : "false");
	if (err == 0 && p != NULL)
		err = put_file_rules(out, p->provider);
	/* If it changes, payonce.configure() wakes the deferred tasks. */
	if (err == 0 && p != NULL)
		err = buf_printf(out, ",\"price_rules\":%llu",
		    (unsigned long long)tariff_rules_digest(p->provider));
	/* The -1 of a file without that key becomes 0. */
	if (err == 0 && p != NULL)
		err = buf_printf(out, ",\"fetch_within_s\":%d",
		    (int)(provider_fetch_within_ms(p->provider) / 1000));
	if (err == 0 && k->breaker_cooldown_s >= 0)
		err = buf_printf(out, ",\"breaker_cooldown_s\":%d",
		    k->breaker_cooldown_s);
	if (err == 0)
		err = buf_printf(out, ",\"breaker\":%d,"
		    "\"breaker_probes_queue\":%s", k->breaker,
		    k->probes_queue ? "true" : "false");
	if (err == 0)
		err = put_models(out, k);
	if (err == 0)
		err = put_batch(out, conf, k);
	return err == 0 ? put_members(out, members, sizeof(members) /
	    sizeof(members[0])) : err;
}

static int
put_budget(struct buf *out, const struct conf_budget *b)
{
	const struct member members[] = {
		{ "hard", b->hard }, { "soft", b->soft },
		{ "currency", b->currency }, { "per", b->per },
		{ "kind", b->kind }, { "provider", b->provider },
		{ "customer", b->customer }, { "job_id", b->job },
		{ "estimate", b->estimate }
	};
	int err = text_put_json(out, b->name, strlen(b->name));

	if (err == 0)
		err = buf_puts(out, ":{\"is\":true");
	return err == 0 ? put_members(out, members, sizeof(members) /
	    sizeof(members[0])) : err;
}

/* Behind others, and ends their object. */
static int
put_members(struct buf *out, const struct member *list, size_t count)
{
	size_t i = 0;
	int err = 0;

	for (i = 0; err == 0 && i < count; i++) {
		if (list[i].text == NULL)
			continue;
		err = buf_printf(out, ",\"%s\":", list[i].name);
		if (err == 0)
			err = text_put_json(out, list[i].text,
			    strlen(list[i].text));
	}
	return err == 0 ? buf_putc(out, '}') : err;
}
