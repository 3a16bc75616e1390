/*
 * causes.c - the explanation and the next steps of each cause; see causes.h.
 *
 * A step that buys again is offered only if no free step exists, or if it takes
 * the free steps itself (law 10).
 */
#include <string.h>

#include "common/choice.h"
#include "common/mem.h"
#include "conf/conf.h"
#include "frontend/lib/report/causes.h"
#include "provider/forward.h"
#include "provider/provider.h"

#define WITHOUT_ID	(STEP(SEARCH) | STEP(CANDIDATES) | STEP(ENTER_ID))
#define WITH_RESULT	(STEP(DOWNLOAD) | STEP(ACCEPT))
#define BY_HAND		(WITHOUT_ID | STEP(SUPPLY) | STEP(GIVE_UP))
#define FREE		(STEP(REPEAT) | STEP(POLL) | WITH_RESULT | BY_HAND)
#define LAGS		"The provider lists requests late, so it may have " \
			"this one although its list does not show it yet."

const struct next_step	 next_steps[STEP_MAX] = {
	[STEP_REPEAT] = { .option = "",
	    .text = "To continue, which buys nothing twice" },
	[STEP_POLL] = { .verb = "resolve", .action = "adopt",
	    .text = "To poll the provider again, which costs nothing",
	    .note = "ask again", .form = "adopt",
	    .button = "Ask the provider for them again" },
	[STEP_DOWNLOAD] = { .verb = "resolve", .action = "adopt",
	    .text = "To read the saved response again and download its files, "
	    "which costs nothing", .note = "read it again", .form = "adopt",
	    .button = "Fetch the files again" },
	[STEP_STORE] = { .verb = "resolve", .action = "adopt",
	    .text = "Once the store accepts the file, upload it again, which "
	    "costs nothing", .note = "store it again", .form = "adopt",
	    .button = "Upload the files again" },
	[STEP_KEEP_POLLING] = { .option = "--retry-parked",
	    .text = "To wait until the provider has finished, which costs "
	    "nothing" },
	[STEP_TAKE_MATCH] = { .option = "--retry-parked",
	    .text = "To take the result of that request, which costs nothing" },
	[STEP_SEARCH] = { .verb = "resolve", .action = "adopt",
	    .text = "First search the provider, and adopt each unique match, "
	    "which costs nothing", .note = "searched", .form = "search",
	    .button = "Search the provider for them" },
	[STEP_SEARCH_AND_ASK] = { .option = "--retry-parked",
	    .text = "To search the provider, which costs nothing; it asks "
	    "before it buys" },
	[STEP_CANDIDATES] = { .verb = "parked --candidates",
	    .text = "To list the provider's requests with this input, which "
	    "changes nothing" },
	[STEP_ENTER_ID] = { .verb = "resolve",
	    .action = "adopt --request-id ID", .note = "found it",
	    .text = "If the provider's dashboard has the request and it can be "
	    "fetched by its id, take the paid result (ID is the provider's "
	    "request id)", .form = "found",
	    .button = "Fetch those whose ids I entered" },
	[STEP_SUPPLY] = { .verb = "resolve",
	    .action = "succeeded --result JSON", .note = "brought its result",
	    .text = "If the provider's dashboard has the paid result, copy it, "
	    "since it cannot be fetched by an id (JSON, such as "
	    "{\"artifacts\": [{\"path\": \"/path/of/it.png\"}]})" },
	[STEP_ACCEPT] = { .verb = "resolve", .action = "succeeded",
	    .text = "To accept the saved response without its missing files",
	    .note = "it is good", .form = "succeeded",
	    .button = "The results are good" },
	[STEP_KEEP_ON_DISK] = { .verb = "resolve", .action = "succeeded",
	    .text = "To accept the result with that file only on its host",
	    .note = "not stored", .form = "succeeded",
	    .button = "Keep the files on their hosts" },
	[STEP_CORRECT_KEY] = { .option = "",
	    .text = "Correct the key or the account, and then continue" },
	[STEP_CORRECT_MODEL] = { .option = "--model NAME", .dropped = "--model",
	    .text = "Put a model that the provider has in place of NAME" },
	[STEP_FULL_PRICE] = { .option = "", .dropped = "--half-price",
	    .text = "If the account has no vendor batches, buy the rows at "
	    "full price" },
	[STEP_BUY_IF_ABSENT] = { .verb = "resolve",
	    .action = "requeue --if-absent", .note = "not there",
	    .option = "--retry-parked",
	    .text = "To ask the provider once more, and pay again only for "
	    "what it does not have" },
	[STEP_BUY_IF_UNLISTED] = { .verb = "resolve",
	    .action = "requeue --if-unlisted", .note = "not listed yet",
	    .option = "--retry-parked",
	    .text = "To send it again unless it is listed by now, which may "
	    "pay twice" },
	[STEP_BUY] = { .verb = "resolve", .action = "requeue",
	    .note = "not there", .option = "--retry-parked",
	    .text = "To send it again, which may pay twice", .form = "requeue",
	    .button = "They are not there: send them again" },
	[STEP_BUY_UNPROVEN] = { .verb = "resolve", .action = "requeue",
	    .note = "same account, not there",
	    .text = "If the key is of the account that bought it, pay again",
	    .form = "requeue", .button = "Same account: send them again" },
	[STEP_RETRY_CORRECTED] = { .verb = "retry", .option = "--retry",
	    .text = "Once that is corrected, order what failed again" },
	[STEP_RETRY] = { .verb = "retry", .option = "--retry",
	    .text = "To buy again what failed or was canceled" },
	[STEP_GIVE_UP] = { .verb = "resolve", .action = "failed",
	    .text = "To give up", .note = "not worth it", .form = "failed",
	    .button = "Give them up" }
};

static const struct cause	 causes[] = {
	/* parked */
	{ "lost", "payonce has no id by which it could ask for the result.",
	    WITH_RESULT | BY_HAND | STEP(BUY) },
	{ "no_poll", NULL, STEP(SUPPLY) | STEP(BUY) | STEP(GIVE_UP) },
	{ "lookup", "The provider may have the request, and it can be looked "
	    "up.", FREE | STEP(BUY_IF_ABSENT) },
	{ "absent", "When it was last asked, the provider did not have the "
	    "result.", FREE | STEP(BUY_IF_ABSENT) },
	{ "lagging", LAGS, FREE | STEP(BUY_IF_UNLISTED) },
	{ "lagging_search", LAGS, BY_HAND | STEP(SEARCH_AND_ASK) |
	    STEP(BUY_IF_UNLISTED) },
	{ "poll", "The request is paid for, and its result may still be at the "
	    "provider.", FREE },
	{ "running", "When it was last asked, the provider was still working "
	    "on it.", FREE | STEP(KEEP_POLLING) },
	{ "download", "The files are paid for, and may still be at the "
	    "provider.", FREE },
	{ "too_large", "The result is paid for, but is larger than payonce "
	    "accepts. For a file, raise max_artifact in payonce.conf or in "
	    "--settings.", FREE },
	{ "store", "The result is paid for, and its files are on disk. Check "
	    "the bucket's limits on an object's size, name and type.",
	    STEP(REPEAT) | STEP(STORE) | STEP(KEEP_ON_DISK) | STEP(GIVE_UP) },
	{ "foreign_host", "The result is paid for, but is on a host that is "
	    "not allowed. If you trust it, add it to hosts in the provider's "
	    "section of payonce.conf or of --settings.", FREE },
	{ "bucket", "The result is paid for, and is in a bucket, which payonce "
	    "cannot read. Copy it with `gcloud storage cp` or `aws s3 cp`, and "
	    "then accept the response.", STEP(ACCEPT) | STEP(GIVE_UP) },
	{ "unreadable", "The response is paid for and kept, but payonce cannot "
	    "read it.", FREE },
	{ "other_key", "The provider does not show the request, but it was "
	    "sent with another key or base URL. Set those again first.", FREE },
	{ "unknown_key", "The provider does not show the request, and it is "
	    "not recorded which key sent it. If that was another one, set it "
	    "again first.", FREE | STEP(BUY_UNPROVEN) },
	{ "match", "The provider has one request with this input, which no "
	    "other task can own.", BY_HAND | STEP(TAKE_MATCH) },
	{ "ambiguous", "The provider may have the request, but its list is "
	    "incomplete or the match may be another task's.", FREE },
	{ "pending_match", "The provider has a vendor batch that may be this "
	    "one; only its results can tell.", FREE },
	/* failed, canceled or held */
	{ "model", "The provider does not have this model or voice, or not for "
	    "this key. Order it again with another one.", STEP(CORRECT_MODEL) },
	{ "refused_key", "The provider refuses this request for this key or "
	    "account.", STEP(RETRY_CORRECTED) },
	{ "request", "The request was refused as it is. Check its input, the "
	    "options and the base URL.", STEP(RETRY_CORRECTED) },
	{ "moderated", "The provider's content filter has refused it. Change "
	    "its prompt or picture.", STEP(RETRY) },
	{ "failed", NULL, STEP(RETRY) },
	{ "canceled", NULL, STEP(RETRY) },
	{ "left_out", "Its job has gone on without this step. To buy "
	    "it and the steps after it again, order the job with another "
	    "\"try\" in this step.", 0 },
	{ "given_up", "A person gave it up. Its result may still be at the "
	    "provider, so a retry may pay twice.", 0 },
	{ "key", "The provider refuses the key or the account, so nothing more "
	    "is sent.", STEP(CORRECT_KEY) },
	{ "batch_key", "The provider refuses vendor batches for this key or "
	    "account, so nothing more is sent.",
	    STEP(CORRECT_KEY) | STEP(FULL_PRICE) },
	{ NULL, NULL, 0 }
};

const struct cause *
cause_find(const char *name)
{
	const struct cause	*c = causes;

	while (c->name != NULL && (name == NULL || strcmp(c->name, name) != 0))
		c++;
	return c;
}

bool
cause_is_lagging(const char *name)
{
	return name != NULL && strncmp(name, "lagging", 7) == 0;
}

static const struct provider *
provider_of(const struct conf *conf, const PGresult *res, int row)
{
	const char *name = db_text(res, row, "provider");
	if (conf == NULL || name == NULL)
		return NULL;

	const struct conf_provider *p = conf_find_provider(conf, name);
	return p != NULL ? p->provider : NULL;
}

static bool
is_listed(const struct provider *p, const PGresult *res, int row)
{
	return p != NULL &&
	    forward_is_listed(p, db_bool(res, row, "allows_lookup"));
}

/* Which steps a task without a request id or a result cannot take. */
static unsigned int
unfit_without_id(const struct provider *p, const PGresult *res, int row)
{
	const struct task_context found = { .request_id = "ID" };
	unsigned int unfit = STEP(POLL) | WITH_RESULT;

	if (p == NULL || provider_can_poll(p, &found))
		unfit |= STEP(SUPPLY);
	else
		unfit |= STEP(ENTER_ID) | STEP(SEARCH);
	if (!is_listed(p, res, row))
		unfit |= STEP(SEARCH) | STEP(CANDIDATES);
	return unfit;
}

unsigned int
cause_steps(const struct conf *conf, const PGresult *res, int row)
{
	const struct provider		*p = provider_of(conf, res, row);
	const struct task_context	 known = {
		.request_id = db_text(res, row, "request_id"),
		.poll_url = db_text(res, row, "poll_url")
	};
	unsigned int	 steps = cause_find(db_text(res, row, "cause"))->steps;

	if (db_bool(res, row, "has_result"))
		return steps & ~(WITHOUT_ID | STEP(POLL) | STEP(SUPPLY));
	if (known.request_id == NULL)
		steps &= ~unfit_without_id(p, res, row);
	else if ((steps & STEP(POLL)) != 0 &&
	    (p == NULL || provider_can_poll(p, &known)))
		steps &= ~(WITHOUT_ID | WITH_RESULT | STEP(SUPPLY));
	else
		steps &= ~(WITHOUT_ID | WITH_RESULT | STEP(POLL));
	/* A search is a free step, which a purchase must not skip. */
	if ((steps & STEP(SEARCH)) != 0 && (steps & STEP(BUY)) != 0)
		steps ^= STEP(BUY) | STEP(BUY_IF_ABSENT);
	return steps;
}

const char *
cause_own_id(const struct conf *conf, const PGresult *res, int row)
{
	const struct provider	*p = provider_of(conf, res, row);
	bool	 is_sent = db_text(res, row, "idempotency_key") != NULL;

	/* A gateway call may lack the id that the provider's list needs. */
	if (p != NULL && (!provider_has_list(p) || is_listed(p, res, row)))
		is_sent = provider_sends_own(p);
	return is_sent ? db_text(res, row, "own_id") : NULL;
}

bool
cause_is_withheld(unsigned int steps)
{
	return (steps & STEP(GIVE_UP)) != 0 &&
	    (steps & (STEP(BUY) | STEP(BUY_UNPROVEN))) == 0;
}

char *
cause_error(const char *name, const char *task, bool is_run)
{
	const struct cause *c = cause_find(name);
	const char *next = "The next step: payonce show ";

	/* A run's user may have no configuration for `payonce show`. */
	if (is_run && (c->steps & STEP(REPEAT)) != 0)
		next = "Repeating `payonce run` asks the provider again, which "
		    "costs nothing.";
	else if (is_run && (c->steps & STEP(BUY)) != 0)
		next = "The option --retry-parked of `payonce run` buys it "
		    "again.";
	else if (is_run)
		next = "The summary of `payonce run` has the next step.";
	return mem_printf("This may have been paid, and its result is not "
	    "known. It was not sent again, and payonce task %s is parked. "
	    "%s%s%s%s", task, text_or_empty(c->explanation),
	    text_if(c->explanation != NULL, " "), next, text_if(!is_run, task));
}
