/*
 * money.c - stale price lists, unpriced or ending models, and limits that are
 * not firm.
 */
#include <string.h>
#include <time.h>

#include "frontend/cli/doctor/doctor.h"
#include "frontend/instance/instance.h"
#include "frontend/lib/prices/pricefile.h"
#include "frontend/lib/prices/renewal.h"
#include "frontend/lib/report/report.h"
#include "frontend/lib/vendors/models.h"
#include "conf/conf.h"
#include "common/choice.h"
#include "provider/price/catalog.h"
#include "provider/price/user_rates.h"
#include "provider/price/retirement.h"
#include "common/scope.h"
#include "common/text.h"

static const char	models_sql[] =
    "SELECT provider, model, sum(unbilled) AS unbilled FROM (SELECT provider, "
    "model, 0 AS unbilled FROM payonce.kind WHERE model IS NOT NULL "
    "AND NOT $1 UNION ALL "
    "SELECT provider, model, unpriced FROM payonce.spend_day WHERE attempts "
    "<> 0 AND day > current_date - 31) m WHERE provider IS NOT NULL "
    "AND NOT payonce.is_carrier(provider) "
    "GROUP BY 1, 2 ORDER BY 1, 2";

/* Returns whether it has warned. */
static bool
check_age(struct doctor *d, struct slice vendor)
{
	const time_t limit = time(NULL) - RENEWAL_DAYS * 86400L;
	const struct slice name = pricelist_name(vendor);
	const bool is_importable = catalog_is_block(vendor) ||
	    slice_is(pricelist_attribute(vendor, "source"), "genai-prices");
	const char *date = pricelist_attribute(vendor, "date").at;
	struct slice rest = slice_of(d->conf->prices), block;
	char oldest[11];
	struct tm tm;

	while (pricelist_next(&rest, "vendor", &block)) {
		const char *other = pricelist_attribute(block, "date").at;

		if (slice_equal(pricelist_name(block), name) &&
		    is_importable && strncmp(other, date, 10) > 0)
			date = other;
	}
	(void)strftime(oldest, sizeof(oldest), "%F", gmtime_r(&limit, &tm));
	if (strncmp(date, oldest, 10) >= 0)
		return false;
	if (user_rates_is_block(vendor)) {
		doctor_say(d, HEALTH_WARN, "prices", "compare them with the "
		    "vendor's page, and repeat `payonce prices set`", "rates "
		    "that you have set date from %.10s", date);
		return true;
	}

	const char *next = "payonce prices import";

	if (slice_is(name, "fal"))
		next = "payonce prices import fal";
	else if (!is_importable)
		next = "compare `payonce prices` with the vendor's page, and "
		    "set cost.rates";
	doctor_say(d, HEALTH_WARN, "prices", next, "the price list for %.*s is "
	    "stale: it dates from %.10s", (int)name.len, name.at, date);
	return true;
}

static void
check_end(struct doctor *d, const struct provider *p, const char *model)
{
	struct retirement	 r;
	char			 text[RETIREMENT_TEXT_MAX];

	retirement_find(p, model, &r);
	retirement_describe(&r, model, text);
	if (r.is_near)
		doctor_say(d, HEALTH_WARN, "models", "name a current model "
		    "(`payonce models`) in the kind, batch or program", "%s",
		    text);
}

/* The state directory has the user's list as it was at the last start. */
static void
use_current_list(struct doctor *d)
{
	const char *state = instance_chosen_state();
	SCOPED_TEXT char *text = pricefile_read_user(d->cli);

	if (text == NULL || state == NULL)
		return;

	SCOPED_TEXT char *list = pricefile_for_state(state, text);

	if (list != NULL)
		(void)models_use_prices(d->conf, list);
}

static void
check_prices(struct doctor *d)
{
	if (d->is_private && d->conf != NULL)
		use_current_list(d);

	/* A private instance has a kind for each API, used or not. */
	SCOPED_ROWS PGresult *res = doctor_ask(d, "prices", models_sql, 1,
	    (const char *[]){ bool_param(d->is_private) });
	const struct conf_provider *stale = NULL;

	for (int i = 0; i < PQntuples(res); i++) {
		const char *name = db_text(res, i, "provider");
		const char *model = text_or_empty(db_text(res, i, "model"));
		const struct conf_provider *p = NULL;
		enum price_source source = PRICE_NONE;
		struct slice vendor;

		if (d->conf != NULL)
			p = conf_find_provider(d->conf, name);
		if (p != NULL)
			source = provider_price_source(p->provider, model);
		if (source == PRICE_NONE &&
		    (p != NULL || db_i64(res, i, "unbilled", 0) > 0))
			doctor_say(d, HEALTH_WARN, "prices", "payonce prices "
			    "import, or set cost.price or cost.rates for the "
			    "provider", "model \"%s\" of %s has no price",
			    model, name);
		if (p != NULL)
			check_end(d, p->provider, model);
		if (p != NULL && p != stale && source == PRICE_LISTED &&
		    provider_listing(p->provider, model, &vendor).at != NULL &&
		    check_age(d, vendor))
			stale = p;
	}
}

void
doctor_money(struct doctor *d)
{
	SCOPED_ROWS PGresult *res = doctor_ask(d, "budgets", "SELECT * FROM "
	    "payonce.budget_note ORDER BY 1 DESC, 2", 0, NULL);

	for (int i = 0; i < PQntuples(res); i++) {
		const char *next = "set the kind's estimate to its most "
		    "expensive request, or see cost.bound in provider.conf(5)";

		if (db_bool(res, i, "is_fault"))
			next = "correct its `of`";
		doctor_say(d, HEALTH_WARN, "budgets", next, "%s",
		    db_text(res, i, "note"));
	}
	check_prices(d);
}
