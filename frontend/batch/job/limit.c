/*
 * limit.c - --max-spend, and the advice when a budget has stopped a batch.
 */
#include <string.h>

#include "common/choice.h"
#include "common/mem.h"
#include "common/num.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "common/text.h"
#include "frontend/batch/job/prices.h"
#include "frontend/batch/request/bounds.h"
#include "frontend/instance/instance.h"
#include "frontend/lib/advice/again.h"
#include "frontend/lib/advice/limits.h"
#include "frontend/lib/db/execute.h"
#include "frontend/lib/report/progress.h"
#include "provider/json.h"
#include "sql/queries.h"

int
limit_parse(struct batch *b, const char *word)
{
	if (word == NULL ||
	    (b->job.drops_max_spend = strcmp(word, "none") == 0))
		return 0;
	if (word[0] == '-' || num_decimal_check(word) != 0 ||
	    strlcpy(b->job.max_spend, word, sizeof(b->job.max_spend)) >=
	    sizeof(b->job.max_spend))
		return cli_usage(b->cli, "--max-spend takes an amount in USD "
		    "such as 2.50, or none");
	return 0;
}

static void
note(const struct batch *b, FILE *out, const char *text)
{
	term_wrap(b->cli, out, "note    ", "        ", text);
}

/* Says what a limit promises for these rows, and how it slows them. */
static void
explain_bounds(const struct batch *b, const struct bounds *bounds,
    const struct quote *q, FILE *out)
{
	const char	*estimate = b->real != NULL ? "--estimate USD" :
			    "an estimate for the kind";
	char		 text[512], money[64];

	words_price(bounds->maximum, "USD", money, sizeof(money));
	if (money[0] != '\0') {
		(void)snprintf(text, sizeof(text), "under a limit, a row "
		    "reserves the model's maximum of %s; if yours cost less, "
		    "%s lets more run", money, estimate);
		note(b, out, text);
	}
	if (bounds->weakest == BOUNDS_GUESSED && bounds->has_tools) {
		note(b, out, "the vendor's tools add fees and tokens, which a "
		    "quote includes only once it has bills. Under a limit, one "
		    "row runs at a time until the model has a bill. Then each "
		    "reserves its maximum or what is left, and the last can "
		    "exceed the limit");
	} else if (bounds->weakest == BOUNDS_GUESSED) {
		(void)snprintf(text, sizeof(text), "the cost of a row is only "
		    "a guess. Under a limit, one row runs at a time until the "
		    "model has a bill, and that row can exceed the limit. Then "
		    "each reserves at least the highest bill so far, and "
		    "counts twenty times while it runs, so few may run at "
		    "once. If you know the most that a row costs, %s lets "
		    "more run", estimate);
		note(b, out, text);
	} else if (bounds->weakest == BOUNDS_UNBILLED) {
		(void)snprintf(text, sizeof(text), "the cost of a row is only "
		    "a guess, and payonce will get no bill for it. A limit "
		    "counts that guess, or more with %s", estimate);
		note(b, out, text);
	} else if (bounds->weakest == BOUNDS_STATED)
		note(b, out, "a limit holds only if no row costs more than "
		    "its estimate");
	if (q->unbounded > 0 && q->unpriced < q->tasks &&
	    prompt_limit_name(b).at != NULL)
		(void)fputs("note    under a limit, each row reserves the "
		    "price of the model's longest\n        answer, so few may "
		    "run at once, and a lost response can use up the\n"
		    "        limit; an output limit such as --max-tokens 1000 "
		    "prevents that\n", out);
}

static void
print_max_spend(const struct batch *b, enum bounds_class weakest, FILE *out)
{
	char money[64];

	words_price(b->job.max_spend, "USD", money, sizeof(money));
	if (money[0] == '\0')
		return;
	(void)fprintf(out, "%s %s over all starts of this batch (--max-spend)",
	    weakest < BOUNDS_STATED ? "at most" : "budget ", money);
	if (weakest == BOUNDS_OPEN)
		(void)fputs(",\n        plus one request that leaves its size "
		    "open", out);
	else if (weakest == BOUNDS_UNKNOWN)
		(void)fputs(",\n        unless a request costs more than it "
		    "could reserve", out);
	(void)fputc('\n', out);
}

int
limit_plan(struct batch *b, const struct quote *q, FILE *out)
{
	struct bounds bounds;
	char fees[LIMITS_TEXT_MAX];

	if (q->tasks > 0 && b->job.id[0] != '\0' && limit_read_fees(b, fees)) {
		b->job.has_named_fees = true;
		term_wrap(b->cli, out, "warning ", "        ", fees);
	}
	if (b->job.max_spend[0] == '\0' && !b->job.drops_max_spend &&
	    b->job.id[0] != '\0') {
		SCOPED_ROWS PGresult *res = db_query(b->cli, "SELECT hard FROM "
		    "payonce.budget WHERE name = payonce.batch_limit_name($1)",
		    1, (const char *[]){ b->job.id });

		if (res == NULL)
			return EXIT_CODE_FAILED;
		if (PQntuples(res) > 0)
			(void)strlcpy(b->job.max_spend, PQgetvalue(res, 0, 0),
			    sizeof(b->job.max_spend));
	}
	if (bounds_read(b, q->tasks > 0 ? out : NULL, &bounds) != 0)
		return EXIT_CODE_FAILED;
	print_max_spend(b, bounds.weakest, out);
	if (bounds.has_limit && q->tasks > 0)
		explain_bounds(b, &bounds, q, out);
	return 0;
}

int
limit_set(struct batch *b)
{
	if (b->job.max_spend[0] == '\0' && !b->job.drops_max_spend)
		return 0;
	return db_execute(b->cli,
	    "SELECT payonce.batch_limit($1, nullif($2, '')::numeric)", 2,
	    (const char *[]){ b->job.id, b->job.max_spend });
}

bool
limit_read_fees(const struct batch *b, char ret[LIMITS_TEXT_MAX])
{
	SCOPED_ROWS PGresult *res = db_query(b->cli, "SELECT "
	    "string_agg(DISTINCT fee, ', ') AS fees FROM payonce.missing_fee "
	    "WHERE job_id = $1", 1, (const char *[]){ b->job.id });
	const char *fees = db_text(res, 0, "fees");

	if (fees == NULL)
		return false;
	limits_describe_fees(fees, "row", b->real != NULL, ret);
	return true;
}

/* At a service, an operator may still raise any other budget. */
bool
limit_is_reached(struct batch *b, const struct progress *p)
{
	b->job.is_at_limit = false;
	if (!p->awaits_budget)
		return false;

	SCOPED_ROWS PGresult *res = db_query(b->cli, sql_batch_at_limit, 1,
	    (const char *[]){ b->job.id });

	if (PQntuples(res) == 0)
		return false;
	b->job.is_at_limit = db_bool(res, 0, "is_own");
	return b->job.is_at_limit || b->real != NULL;
}

/* A batch never changes the runs' settings, so only a run can raise these. */
static void
advise_shared(const struct batch *b)
{
	SCOPED_TEXT char *path =
	    mem_printf("%s/settings.conf", b->real->shared);
	SCOPED_TEXT char *file = words_quote(path);
	SCOPED_TEXT char *state = words_quote(b->real->shared);

	(void)printf("This batch shares that budget with your runs.  To raise "
	    "it, edit %s, and then:\n    payonce run settings --real-money "
	    "--state %s --settings %s -- true\n", file, state, file);
}

static void
advise_budget(const struct batch *b, const struct limit_use *u)
{
	const struct instance *real = b->real;

	if (real == NULL) {
		(void)puts("  The service's operator can raise it.");
	} else if (strcmp(u->owner, LIMITS_OF_INSTANCE) == 0) {
		SCOPED_TEXT char *command = again_command("--state",
		    real->guest[0] != '\0' ? real->shared : real->state);

		limits_advise_instance(u, stdout, command);
	} else if (strstr(u->owner, real->guest) == NULL)
		advise_shared(b);
	else
		(void)puts("  To raise it, change it in the file that you give "
		    "to --settings.");
}

static void
advise(const char *text, const char *option, const char *dropped)
{
	(void)printf("  %s:\n", text);
	again_print(stdout, &(struct again){ .option = option,
	    .dropped = dropped, .may_ask = true });
}

/* res is a row of sql_batch_obstacle. */
static void
advise_options(const struct batch *b, const struct limit_use *u,
    const PGresult *res)
{
	const char *tokens = db_text(res, 0, "tokens");
	char words[160];

	if (text_is_same(db_text(res, 0, "cause"), "no_price")) {
		/* Only the user knows the price, so this must not parse. */
		(void)strlcpy(words, "--estimate USD", sizeof(words));
		if (b->real != NULL) {
			prices_advise_waiting(b);
			advise(LIMITS_ESTIMATE("row"), words, "--estimate");
		} else
			(void)puts("  The price is unknown.  The service's "
			    "operator can give the kind an estimate.");
	} else if (tokens != NULL && u->fits) {
		(void)snprintf(words, sizeof(words), "--max-tokens %s", tokens);
		advise("To keep the limit, and reserve less for each answer",
		    words, NULL);
	} else if (strcmp(u->owner, "payonce batch") == 0) {
		(void)snprintf(words, sizeof(words), "--max-spend %s%s%s",
		    u->enough, text_if(tokens != NULL, " --max-tokens "),
		    text_or_empty(tokens));
		if (tokens != NULL)
			advise("To buy them under a higher limit, and reserve "
			    "less for each answer", words, "--max-spend");
		else
			advise("To buy them under a higher limit", words,
			    "--max-spend");
	} else
		advise_budget(b, u);
}

/* Returns whether rows wait for a limit. */
static bool
explain(const struct batch *b, bool is_waiting)
{
	char member[128] = "";

	if (!is_waiting && buf_left(&b->request.token_limit) == 0)
		json_copy(prompt_limit_name(b), member, sizeof(member));

	SCOPED_ROWS PGresult *res = db_query(b->cli, sql_batch_obstacle, 2,
	    (const char *[]){ b->job.id, text_filled_or(member, NULL) });

	if (PQntuples(res) == 0)
		return false;

	const char *text = db_text(res, 0, "report");
	const char *cause = db_text(res, 0, "cause");
	const bool is_held = text_is_same(cause, "held");
	const bool is_full = text_is_same(cause, "limit");
	SCOPED_BUF struct buf report = { .max = INPUT_BYTES_MAX };
	struct limit_use u;

	if (text == NULL || jtext_clean(text, strlen(text), &report) != 0)
		return false;
	if (!limits_read(jtext_of(&report), &u))
		return false;
	/* Other waits end the command, and its closing lines explain them. */
	if (is_waiting && !is_held && !(is_full && u.until[0] != '\0'))
		return false;
	if (is_full || is_held)
		limits_explain(b->cli, &u, stdout);
	if (!text_is_same(cause, "currency"))
		advise_options(b, &u, res);
	return true;
}

bool
limit_explain_wait(const struct batch *b)
{
	return explain(b, true);
}

void
limit_advise(const struct batch *b, const struct progress *p)
{
	if (b->job.is_at_limit)
		(void)printf("--max-spend %s has left %lld of the rows "
		    "unbought.\n", b->job.max_spend, (long long)p->open);
	if (p->open > 0)
		(void)explain(b, false);
	if (b->job.is_at_limit)
		advise("To remove the limit", "--max-spend none",
		    "--max-spend");
}
