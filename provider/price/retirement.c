/*
 * retirement.c - reads ends= and successor= from the price lists.
 *
 * The shipped dates are in blocks named VENDOR-ends, so that an import of newer
 * prices does not hide them.
 */
#include "common/choice.h"
#include "provider/price/retirement.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

#include "provider/parts.h"
#include "provider/price/pricing.h"

enum { NOTICE_DAYS = 60, SUCCESSORS_MAX = 8 };

static void
read_value(struct slice entry, const char *key, char *ret, size_t size)
{
	struct slice	 value = { "", 0 }, found;

	while (entry.len > 0)
		if ((found = pricelist_attribute(slice_line(&entry),
		    key)).len > 0)
			value = found;
	(void)snprintf(ret, size, "%.*s", (int)value.len, value.at);
}

static struct retirement
read_one(const struct provider *p, const char *model)
{
	const int64_t		 today = time(NULL) / 86400;
	struct retirement	 r = { .has_ended = false };
	struct slice		 vendor;
	struct slice		 entry = provider_listing(p, model, &vendor);
	int64_t			 day;

	read_value(entry, "ends", r.day, sizeof(r.day));
	if (r.day[0] == '\0') {
		entry = listed_supplement(p, "ends", model);
		read_value(entry, "ends", r.day, sizeof(r.day));
	}
	if (r.day[0] == '\0' || day_parse(r.day, &day) != 0)
		return (struct retirement){ .has_ended = false };
	read_value(entry, "successor", r.successor, sizeof(r.successor));
	r.has_ended = day <= today;
	r.is_near = day <= today + NOTICE_DAYS;
	return r;
}

void
retirement_find(const struct provider *p, const char *model,
    struct retirement *ret)
{
	*ret = read_one(p, model);
	for (int i = 0; i < SUCCESSORS_MAX && ret->successor[0] != '\0'; i++) {
		const struct retirement	 next = read_one(p, ret->successor);

		if (!next.has_ended)
			return;
		memcpy(ret->successor, next.successor, SUCCESSOR_MAX);
	}
	ret->successor[0] = '\0';
}

bool
retirement_is_replaced(const struct provider *p, const char *model,
    const char *by)
{
	struct retirement	 r = read_one(p, model);

	for (int i = 0; i < SUCCESSORS_MAX && r.has_ended; i++) {
		const struct retirement	 next = read_one(p, r.successor);

		if (strcmp(r.successor, by) == 0)
			return true;
		r = next;
	}
	return false;
}

void
retirement_describe(const struct retirement *r, const char *model,
    char ret[RETIREMENT_TEXT_MAX])
{
	(void)snprintf(ret, RETIREMENT_TEXT_MAX, "%.128s %s on %s%s%s", model,
	    r->has_ended ? "was shut down" : "will be shut down", r->day,
	    text_if(r->successor[0] != '\0', "; its successor is "),
	    r->successor);
}
