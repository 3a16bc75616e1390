/*
 * unlisted.c - gives each account of gateway.owner a kind for the paths that no
 * provider file lists; see provider/unlisted_api.h.
 */
#include "provider/unlisted_api.h"

#include <string.h>

#include "common/err.h"
#include "common/mem.h"
#include "common/scope.h"
#include "conf/conf.h"
#include "conf/parse.h"

enum { CONCURRENCY = 64, KIND_NAME_MAX = 64 };

/* The provider that is named after an account has the vendor's lists. */
static const struct conf_kind *
find_model(const struct conf *conf, const struct conf_kind *account)
{
	for (size_t i = 0; i < conf->nkinds; i++)
		if (conf->kinds[i].account == account &&
		    strcmp(conf->kinds[i].provider, account->prefix) == 0)
			return &conf->kinds[i];
	return account;
}

static int
add_provider(struct conf *conf, const struct conf_kind *like, char **ret_error)
{
	struct conf_provider	*p = mem_grow(conf->providers,
				    conf->nproviders + 1, sizeof(*p));
	const struct desc	*from;
	int			 rc;

	if (p == NULL)
		return PO_ENOMEM;
	conf->providers = p;
	from = conf_find_provider(conf, like->provider)->desc;
	p += conf->nproviders;
	*p = (struct conf_provider){ .desc = NULL };
	if ((rc = unlisted_api_describe(like->api, from, like->prefix,
	    &p->desc)) != 0) {
		desc_free(&p->desc);
		return rc;
	}
	conf->nproviders++;
	return provider_compile(p->desc, &p->provider, ret_error);
}

/* It has neither an estimate nor a standing decision. */
static int
add_kind(struct conf *conf, const struct conf_kind like)
{
	struct conf_kind	*k = mem_grow(conf->kinds, conf->nkinds + 1,
				    sizeof(*k));

	if (k == NULL)
		return PO_ENOMEM;
	conf->kinds = k;
	k += conf->nkinds++;
	*k = (struct conf_kind){
	    .name = mem_printf("%s" UNLISTED_KIND, like.prefix),
	    .provider = mem_printf("%s" UNLISTED_PROVIDER, like.prefix),
	    .currency = mem_strdup("USD"), .concurrency = CONCURRENCY,
	    .submit_workers = CONCURRENCY, .sync_workers = CONCURRENCY,
	    .poll_deadline_s = like.poll_deadline_s,
	    .timeout_s = like.timeout_s, .breaker = like.breaker,
	    .breaker_cooldown_s = like.breaker_cooldown_s,
	    .probes_queue = like.probes_queue,
	    .max_requeues = like.max_requeues, .line = like.line };
	prefix_assign(conf);
	if (k->name == NULL || k->provider == NULL || k->currency == NULL)
		return PO_ENOMEM;
	return 0;
}

static bool
has_free_name(const struct conf *conf, const char *account)
{
	char	 name[KIND_NAME_MAX + 1];

	return snprintf(name, sizeof(name), "%s" UNLISTED_KIND, account) <=
	    KIND_NAME_MAX && kind_name_is_good(name) &&
	    conf_find_kind(conf, name) == NULL;
}

void
unlisted_add_kinds(struct parse *p, struct conf *conf)
{
	const size_t count = conf->nkinds;
	SCOPED_TEXT char *error = NULL;
	int rc = 0;

	if (conf->gateway.owner == NULL)
		return;
	for (size_t i = 0; rc == 0 && i < count; i++) {
		const struct conf_kind *k = &conf->kinds[i];

		if (k->account != k || !has_free_name(conf, k->prefix))
			continue;
		k = find_model(conf, k);
		if ((rc = add_provider(conf, k, &error)) == 0)
			rc = add_kind(conf, *k);
	}
	if (rc == PO_ENOMEM)
		p->problems->rc = rc;
	else if (rc != 0)
		problem_add_text(p->problems, error);
}
