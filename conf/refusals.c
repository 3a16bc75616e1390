/*
 * refusals.c - the refusal rules that all of a vendor's provider files share.
 *
 * They are built in, so that each file still works on its own.  The files name
 * their sources.
 */
#include <stdcountof.h>
#include <string.h>

#include "conf/parse.h"
#include "provider/provider.h"

enum { RULES_MAX = 10 };

static const struct {
	const char	*vendor, *key;
	bool		 is_sync_only;	/* elsewhere it may hide a new job */
	const char	*rules[RULES_MAX];
} sets[] = {
	{ "anthropic", "submit.account_if", false, {
	    "400 /error/message~\"API usage limits\"",
	    "400 /error/message~\"credit balance\"",
	    "429 /error/details/error_code~_spend_limit_reached" } },
	/* A 504 may be a request that is still running. */
	{ "anthropic", "submit.throttled_if", true, {
	    "529 /error/type=overloaded_error", "500 /error/type=api_error",
	    "502 /type=error /error/type", "503 /type=error /error/type",
	    /* The same errors in a stream, before any output. */
	    "200 /error/type=overloaded_error", "200 /error/type=api_error",
	    "200 /error/type=rate_limit_error" } },
	{ "anthropic", "submit.busy_if", false, {
	    "200 /error/type=overloaded_error", "200 /error/type=api_error" } },
	{ "anthropic", "submit.no_model_if", false, {
	    "404 /error/type=not_found_error /error/message~\"model:\"" } },
	{ "google", "submit.busy_if", false, {
	    "429 /error/message~overloaded",
	    "429 /error/message~\"no capacity\"" } },
	{ "google", "submit.no_model_if", false, {
	    "404 /error/status=NOT_FOUND /error/message~models/" } },
	{ "openai", "submit.busy_if", false, {
	    "429 /error/message~overloaded" } },
	{ "openai", "submit.no_model_if", false, {
	    "400 /error/code=model_not_found",
	    "404 /error/code=model_not_found" } },
	{ "google", "submit.account_if", false, {
	    "400 /error/details/*/reason=API_KEY_INVALID",
	    "400 /error/status=FAILED_PRECONDITION",
	    "400 /error/code=failed_precondition",
	    "429 /error/message~\"spending cap\"" } },
	{ "google", "submit.throttled_if", true, {
	    "500 /error/status=INTERNAL", "503 /error/status=UNAVAILABLE",
	    "504 /error/status=DEADLINE_EXCEEDED",
	    /* The Interactions API has a word as its code, and no status. */
	    "500 /error/code=api_error", "503 /error/code=api_error",
	    "503 /error/code~unavailable", "503 /error/code~overloaded",
	    "504 /error/code=deadline_exceeded" } },
	{ "openai", "submit.account_if", false, {
	    "400 /error/code=billing_hard_limit_reached",
	    "429 /error/code=billing_hard_limit_reached",
	    "429 /error/type=insufficient_quota",
	    "429 /error/code=credit_balance_exhausted",
	    "429 /error/code~spend_limit_exceeded",
	    "429 /error/code~usage_limit_exceeded" } },
	{ "openai", "submit.throttled_if", false, {
	    "503 /error/code=server_is_overloaded",
	    "503 /error/code=slow_down" } }
};

int
refusals_copy(struct desc *d)
{
	for (size_t i = 0; i < countof(sets); i++) {
		const struct desc_item *vendor =
		    desc_find(d, "submit.refusals");
		const char *key = sets[i].key;
		size_t n = 0;

		if (sets[i].is_sync_only && desc_find(d, "poll.url") != NULL)
			key = "submit.overloaded_if";
		if (vendor == NULL || vendor->nvalues != 1 ||
		    strcmp(vendor->values[0], sets[i].vendor) != 0 ||
		    desc_find(d, sets[i].key) != NULL ||
		    desc_find(d, key) != NULL)
			continue;
		while (n < RULES_MAX && sets[i].rules[n] != NULL)
			n++;

		const int rc = desc_set(d, key, sets[i].rules, n, vendor->file,
		    vendor->line);

		if (rc != 0)
			return rc;
	}
	return 0;
}
