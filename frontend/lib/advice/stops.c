/*
 * stops.c - the closing advice of a batch or run: why tasks have stopped, and
 * the steps of causes.c as variants of the command line.
 */
#include <stdcountof.h>
#include <string.h>

#include "common/choice.h"
#include "common/mem.h"
#include "common/scope.h"
#include "frontend/lib/advice/again.h"
#include "provider/json.h"

enum { WORD_MAX = 80 };

static void
say(const struct stops *s, const char *text)
{
	if (text != NULL && text[0] != '\0')
		term_wrap(s->cli, s->out, "  ", "  ", text);
}

void
stops_explain_cause(struct stops *s, const char *cause)
{
	const struct cause	*c = cause_find(cause);

	say(s, c->explanation);
	s->steps |= c->steps;
}

/* Whether the provider's own message says more than our sentence for it. */
static bool
is_error_response(const char *reason)
{
	return strncmp(reason, "http_", 5) == 0 ||
	    strcmp(reason, "rejected") == 0 ||
	    strcmp(reason, "refused_for_now") == 0;
}

static void
say_risk(const struct stops *s, struct jtext stop)
{
	if (json_count(jtext_child(stop, "tasks")) > 1)
		say(s, "They may have been billed.");
	else
		(void)fprintf(s->out, "  Task %lld may have been billed.\n",
		    (long long)json_count(jtext_child(stop, "task")));
}

static void
offer_candidates(const struct stops *s, struct jtext stop)
{
	const struct jtext candidates = jtext_child(stop, "candidates");
	SCOPED_TEXT char *ids = NULL;

	if (jtext_is_empty(candidates) || s->command == NULL ||
	    jtext_dup_text(candidates, &ids) != 0)
		return;

	SCOPED_TEXT char *command = mem_strdup(s->command);
	struct cli cli = *s->cli;
	char task[WORD_MAX];

	cli.command = command;
	(void)snprintf(task, sizeof(task), "%lld",
	    (long long)json_count(jtext_child(stop, "task")));
	advice_print_candidates(&cli, s->out, "  ", task, ids);
}

/*
 * `show` has the steps for a result that only the provider's dashboard has.
 * That is unlikely after its own error 500, the most common of these endings.
 */
static void
explain_parked(struct stops *s, struct jtext stop, const char *cause,
    const char *reason)
{
	const bool	 is_500 = strcmp(reason, "http_500") == 0;
	const bool	 is_lost = strcmp(cause, "lost") == 0;

	s->has_parked = true;
	if (is_500 && (is_lost || strcmp(cause, "lookup") == 0)) {
		say_risk(s, stop);
		return;
	}
	if (is_500 && cause_is_lagging(cause)) {
		say(s, "The provider lists requests late.");
		return;
	}
	if (!is_lost)
		say(s, cause_find(cause)->explanation);
	else if (is_error_response(reason))
		say_risk(s, stop);
	offer_candidates(s, stop);
	if (s->shown_task == 0)
		s->shown_task = json_count(jtext_child(stop, "task"));
}

static void
explain(struct stops *s, struct jtext stop)
{
	const int64_t n = json_count(jtext_child(stop, "tasks"));
	const int64_t carriers = json_count(jtext_child(stop, "carriers"));
	char cause[WORD_MAX] = "", status[WORD_MAX] = "", reason[WORD_MAX] = "";
	SCOPED_TEXT char *detail = NULL;

	json_copy(jtext_child(stop, "cause"), cause, sizeof(cause));
	json_copy(jtext_child(stop, "status"), status, sizeof(status));
	json_copy(jtext_child(stop, "reason"), reason, sizeof(reason));
	if (jtext_type(jtext_child(stop, "detail")) == JTEXT_STRING)
		(void)jtext_dup_text(jtext_child(stop, "detail"), &detail);
	(void)fprintf(s->out, "%s%lld %s%s ", s->prefix, (long long)n, s->noun,
	    plural_s(n));
	if (strcmp(status, "FAILED") != 0)
		(void)fputs(plural(n, "is ", "are "), s->out);
	(void)fputs(words_status(status), s->out);
	if (carriers > 0)
		(void)fprintf(s->out, " with %lld vendor %s",
		    (long long)carriers, plural(carriers, "batch", "batches"));
	(void)fputs(":\n", s->out);
	if (detail == NULL || !is_error_response(reason))
		say(s, words_reason(status, reason));
	say(s, detail);
	s->steps |= cause_find(cause)->steps;
	if (strcmp(status, "OUTCOME_UNKNOWN") == 0)
		explain_parked(s, stop, cause, reason);
	else
		say(s, cause_find(cause)->explanation);
}

void
stops_explain(struct stops *s, struct jtext causes)
{
	struct jtext_iter	 it;
	struct jtext		 stop;

	jtext_iter_init(&it, causes);
	while (jtext_type(causes) == JTEXT_ARRAY &&
	    jtext_iter_next(&it, NULL, &stop))
		explain(s, stop);
}

/* Keeps the first of the steps with --retry-parked that have one command. */
static unsigned int
keep_one_retry(unsigned int steps)
{
	static const enum step order[] = { STEP_BUY, STEP_SEARCH_AND_ASK,
	    STEP_BUY_IF_UNLISTED, STEP_BUY_IF_ABSENT, STEP_TAKE_MATCH,
	    STEP_KEEP_POLLING };
	bool has_one = false;

	for (size_t i = 0; i < countof(order); i++) {
		const unsigned int step = 1u << order[i];

		/* The others then have --yes, and so are another command. */
		if (order[i] == STEP_SEARCH_AND_ASK && !again_can_ask())
			continue;
		if (has_one)
			steps &= ~step;
		else
			has_one = (steps & step) != 0;
	}
	return steps;
}

/* Of steps with the same command, the one that says most about it stays. */
static unsigned int
distinct(unsigned int steps)
{
	if ((steps & (STEP(CORRECT_KEY) | STEP(CORRECT_MODEL))) != 0)
		steps &= ~STEP(REPEAT);
	steps = keep_one_retry(steps);
	if ((steps & STEP(RETRY)) != 0)
		steps &= ~STEP(RETRY_CORRECTED);
	return steps;
}

static void
introduce(const struct stops *s, enum step n)
{
	const char *text = next_steps[n].text;

	/* A program that keeps a state of its own may send other requests. */
	if (n == STEP_REPEAT && !s->is_batch)
		text = "To continue; " SAME_IS_FREE;
	(void)fprintf(s->out, "  %s", text);
	if (s->effects[n] != NULL) {
		SCOPED_TEXT char *effect = term_clean(s->effects[n]);

		(void)fprintf(s->out, ". %s", effect);
	}
	(void)fputs(":\n", s->out);
}

void
stops_advise(const struct stops *s)
{
	const unsigned int only_batch = STEP(CORRECT_MODEL) | STEP(FULL_PRICE) |
	    STEP(RETRY_CORRECTED) | STEP(RETRY);
	unsigned int steps = s->steps;

	if (!s->is_batch)
		steps &= ~only_batch;
	steps = distinct(steps);
	for (enum step n = 0; n < STEP_MAX; n++) {
		const struct next_step *step = &next_steps[n];

		if (n == STEP_BUY_IF_ABSENT && s->shown_task > 0 &&
		    s->command != NULL)
			(void)fprintf(s->out, "  To see more about what is "
			    "parked:\n    %s show %lld\n", s->command,
			    (long long)s->shown_task);
		if ((steps & 1u << n) == 0 || step->option == NULL)
			continue;
		introduce(s, n);
		again_print(s->out, &(struct again){ .option = step->option,
		    .dropped = step->dropped, .may_ask =
		    n != STEP_SEARCH_AND_ASK && (s->is_batch ||
		    step->option[0] != '\0') });
	}
}
