/*
 * refusals.c - the causes for which the gateway refuses a run's call, and the
 * next step for each.
 *
 * tests/runs/t_refusal_advice.py fails if the gateway has a cause that is
 * missing here.
 */
#include <sys/param.h>

#include <string.h>

#include "common/choice.h"
#include "common/scope.h"
#include "frontend/lib/advice/again.h"
#include "frontend/run/keys.h"
#include "frontend/run/protect_advice.h"

#define ERROR_SAYS	"The error that the program got "

/* What follows a step's text. */
enum then {
	THEN_REPEAT,	/* the same command may succeed */
	THEN_CHANGE	/* it fails again until something is changed */
};

static void	advise_changed(const struct attempt *, struct jtext cause);
static void	advise_redo(const struct attempt *, struct jtext cause);

/*
 * If the report has the member in "detail", other closing lines have a more
 * precise step; "" means that they always do.  A verb is printed as a command.
 */
static const struct refusal {
	const char	*code, *words, *detail, *step, *verb;
	enum then	 then;
	void		(*advise)(const struct attempt *, struct jtext cause);
} refusals[] = {
	{ "outcome_unknown", "parked", "stops", "To see whether they are still "
	    "parked", "parked", THEN_REPEAT, NULL },
	{ "run_limit", "over the limit", "limit", "The limit has been removed "
	    "since", NULL, THEN_REPEAT, NULL },
	{ "budget_exceeded", "over a budget", "limits/instance", "To see the "
	    "budget that must be raised or renewed", "budget", THEN_REPEAT,
	    NULL },
	{ "no_price", "without a price under a limit", "", NULL, NULL,
	    THEN_CHANGE, NULL },
	{ "unpriced_path", "to a path without a price under a limit", "", NULL,
	    NULL, THEN_CHANGE, NULL },
	{ "misplaced_key", "with payonce's key at another address", "", NULL,
	    NULL, THEN_CHANGE, NULL },
	{ "not_adopted", "whose key it could not adopt", NULL, "The program "
	    "must be able to reach the directory payonce-run.* in TMPDIR. "
	    "Otherwise export the key, or give --env-file FILE", NULL,
	    THEN_REPEAT, NULL },
	{ "held_vendor", "to a vendor that another command uses", NULL, "Wait "
	    "for that command to end", NULL, THEN_REPEAT, NULL },
	{ "second_key", "without the run's one API key for their vendor", NULL,
	    "A second key, a signature or a short-lived token can be neither "
	    "counted nor replayed. Give the program one API key for that "
	    "vendor", NULL, THEN_CHANGE, keep_advice_second_key },
	{ "unknown_host", "to a generation API that it does not know", NULL,
	    NULL, NULL, THEN_CHANGE, protect_advice_refused },
	{ "not_mocked", "to an API that the sandbox has no kind for", NULL,
	    "Add a kind for it to a file, and restart the sandbox with "
	    "--settings FILE", NULL, THEN_CHANGE, keep_advice_not_mocked },
	{ "new_signature", "equal to a recorded call but for a link's "
	    "signature", NULL, NULL, NULL, THEN_CHANGE, advise_changed },
	{ "new_time", "equal to a recorded call but for the current time", NULL,
	    NULL, NULL, THEN_CHANGE, advise_changed },
	{ "new_signature_and_time", "equal to a recorded call but for a link's "
	    "signature and the current time", NULL, NULL, NULL, THEN_CHANGE,
	    advise_changed },
	{ "not_recorded", "without a recorded response", "", NULL, NULL,
	    THEN_CHANGE, NULL },
	{ "not_relayed", "that only the provider can answer", "", NULL, NULL,
	    THEN_CHANGE, NULL },
	{ "not_rebought", "that would replace a billed call", "not_rebought",
	    ERROR_SAYS "names the task, which --redo TASK buys again", NULL,
	    THEN_CHANGE, NULL },
	{ "stale_object", "whose answer would be stale", "stale/object",
	    ERROR_SAYS "names the object; see \"Objects\" in payonce-run(1)",
	    NULL, THEN_CHANGE, NULL },
	{ "kind_held", "while their kind was held", "key_refused", "To see why "
	    "it is held, and how to release it", "status", THEN_REPEAT, NULL },
	{ "no_such_path", "to a path that is not served", NULL, "Correct the "
	    "program's URL. A path that no provider file lists needs "
	    "--real-money, or a line in the service's configuration",
	    NULL, THEN_CHANGE, NULL },
	{ "no_such_model", "for a model that is not served", NULL, ERROR_SAYS
	    "names the models and prefixes that are served; use one of those",
	    NULL, THEN_CHANGE, NULL },
	{ "no_such_client", "with an unknown key", NULL, NULL, NULL,
	    THEN_CHANGE, keep_advice_unknown_key },
	{ "foreign_key", "for which it has only another command's key", NULL,
	    "Export your key for that vendor. If it is a different one, wait "
	    "for the other command to end", NULL, THEN_REPEAT, NULL },
	{ "no_credential", "without a credential, from a child process", NULL,
	    "Let that process inherit the variable PAYONCE_PRELOAD", NULL,
	    THEN_CHANGE, NULL },
	{ "forbidden", "that this client may not make", NULL, "Ask the "
	    "service's operator to allow this client that kind and customer",
	    NULL, THEN_CHANGE, NULL },
	{ "from_a_browser", "with a browser's headers", NULL, "Send them "
	    "without the headers Origin and Sec-Fetch-Site", NULL, THEN_CHANGE,
	    NULL },
	{ "purged", "whose response was purged", NULL, "payonce no longer has "
	    "those responses", NULL, THEN_CHANGE, advise_redo },
	{ "too_large", "with a body that is too large", NULL, "Send a smaller "
	    "body, or a link to the file", NULL, THEN_CHANGE,
	    keep_advice_unreadable },
	{ "bad_input", "that it cannot read", NULL, ERROR_SAYS "says what to "
	    "correct", NULL, THEN_CHANGE,
	    keep_advice_unreadable },
	{ "bad_encoding", "with an unknown Content-Encoding", NULL, "Send "
	    "gzip, deflate, zstd or no encoding", NULL, THEN_CHANGE,
	    keep_advice_unreadable },
	{ "idempotency_key_reuse", "with the Idempotency-Key of another "
	    "request", NULL, "Give each request a key of its own, or none",
	    NULL, THEN_CHANGE, NULL },
	{ "no_such_request", "for an id that it does not know", NULL, "Use an "
	    "id that this client has got through payonce; to list those",
	    "list", THEN_CHANGE, NULL },
	{ "no_such_object", "with the id of another client's object", NULL,
	    "Let this client create or upload its own", NULL, THEN_CHANGE,
	    NULL },
	{ "not_retryable", "to retry a task that cannot be retried", NULL,
	    ERROR_SAYS "says why; to see the tasks", "list", THEN_CHANGE,
	    NULL },
	{ "other_address", "after their account's base URL had changed", NULL,
	    "Restore that URL, or say with --new-address replay or "
	    "--new-address buy whether it is the same server", NULL,
	    THEN_CHANGE, NULL },
	{ "not_streamable", "whose saved result cannot be streamed", NULL,
	    "The result is paid for; to read it", "list --answers --json",
	    THEN_CHANGE, NULL },
	{ "files_elsewhere", "whose files are not on the gateway's host", NULL,
	    "Use the gateway of the host that has them, or restore them to "
	    "state_dir; to check that directory", "doctor", THEN_REPEAT, NULL },
	{ "canceled", "whose task was canceled", NULL, "A rerun orders them "
	    "again", NULL, THEN_REPEAT, NULL },
	{ "run_killed", "after it was killed", NULL, "A rerun takes them over",
	    NULL, THEN_REPEAT, NULL },
	{ "disk_full", "because its disk is full", NULL, "Free some space on "
	    "the disk of the state directory; to see what payonce uses",
	    "doctor", THEN_REPEAT, NULL },
	{ "database_away", "while its database was unavailable", NULL,
	    "To check the database", "doctor", THEN_REPEAT, NULL },
	{ "call_lost", "that it lost while its database was unavailable", NULL,
	    "A rerun takes over those that were sent", NULL, THEN_REPEAT,
	    NULL },
	{ "not_reached", "that were free and did not reach the provider", NULL,
	    "Check the network and the provider; payonce's log has the cause",
	    NULL, THEN_REPEAT, NULL },
	{ "overloaded", "while it was overloaded", NULL, "If that recurs, make "
	    "fewer calls at once", NULL, THEN_REPEAT, NULL },
	{ "stopping", "while it was stopping", NULL, "A rerun can send them "
	    "once it has started again", NULL, THEN_REPEAT, NULL },
	/* A newer service may have others. */
	{ NULL, "with the error ", NULL, ERROR_SAYS "has the next step", NULL,
	    THEN_REPEAT, NULL }
};

static const struct refusal *
find(const char *code)
{
	const struct refusal	*r = refusals;

	while (r->code != NULL && strcmp(r->code, code) != 0)
		r++;
	return r;
}

/* One command decides on all that this start has met. */
static void
advise_changed(const struct attempt *a, struct jtext cause)
{
	static const char *const codes[] =
	    { "new_signature_and_time", "new_signature", "new_time" };
	struct jtext found[3];
	size_t first = 0;
	bool has_link, has_time;
	char options[64];

	for (size_t i = 0; i < 3; i++)
		found[i] = report_find(a, "causes", "code", codes[i]);
	while (found[first].at == NULL)
		first++;
	if (found[first].at != cause.at)
		return;
	has_link = found[0].at != NULL || found[1].at != NULL;
	has_time = found[0].at != NULL || found[2].at != NULL;
	(void)snprintf(options, sizeof(options), "%s%s",
	    text_if(has_link, " --ignore-signatures"),
	    text_if(has_time, " --ignore-clock"));
	(void)fprintf(stderr, "  To replay the earlier responses, which are%s"
	    "%s%s:\n", text_if(has_link, " about the links' earlier content"),
	    text_if(has_link && has_time, " and"),
	    text_if(has_time, " of the earlier time"));
	again_print(stderr, &(struct again){ .option = options + 1 });
	(void)fprintf(stderr, "  To buy such calls anew (up to %lld are "
	    "recorded):\n", report_count(a, "recorded"));
	again_print(stderr, &(struct again){ .option = "--buy-changed" });
}

static void
advise_redo(const struct attempt *a, struct jtext cause)
{
	const long long calls = report_length(a, "purged_tasks");

	(void)cause;
	if (calls == 0)
		return;
	(void)fprintf(stderr, "  To buy %lld purged call%s again, and the "
	    "calls that build on that:\n", calls, plural_s(calls));
	objects_print_redo(report_member(a, "purged_tasks"));
}

static bool
next_cause(struct jtext_iter *it, struct jtext *ret, char ret_code[TEXT_MAX])
{
	while (jtext_iter_next(it, NULL, ret))
		if (strcmp(text_of(jtext_child(*ret, "code"), "", ret_code),
		    "passed") != 0)
			return true;
	return false;
}

/* If only retries were refused, they stand for at least one call. */
static long long
count_calls(const struct attempt *a, struct jtext cause, const char *code)
{
	const long long requests = count_of(jtext_child(cause, "calls"));
	const long long retries =
	    count_of(jtext_child(report_member(a, "refused_retries"), code));

	if (strcmp(code, "outcome_unknown") == 0 &&
	    report_count(a, "parked") > 0)
		return 0;
	return MAX(requests - retries, 1);
}

long long
refusals_count(const struct attempt *a)
{
	struct jtext_iter	 it;
	struct jtext		 cause;
	char			 code[TEXT_MAX];
	long long		 calls = 0;

	jtext_iter_init(&it, report_member(a, "causes"));
	while (next_cause(&it, &cause, code))
		calls += count_calls(a, cause, code);
	return calls;
}

void
refusals_print(const struct attempt *a)
{
	struct jtext_iter it;
	struct jtext cause;
	char code[TEXT_MAX], path[TEXT_MAX];
	const char *comma = ":";

	if (refusals_count(a) == 0)
		return;
	(void)fprintf(stderr, "payonce: it refused %lld of the program's calls",
	    refusals_count(a));
	jtext_iter_init(&it, report_member(a, "causes"));
	while (next_cause(&it, &cause, code)) {
		if (count_calls(a, cause, code) == 0)
			continue;
		(void)fprintf(stderr, "%s %lld %s%s", comma,
		    count_calls(a, cause, code), find(code)->words,
		    text_if(find(code)->code == NULL, code));
		if (*text_of(jtext_child(cause, "path"), "", path) != '\0')
			(void)fprintf(stderr, " (%s%s)", path, text_if(
			    count_of(jtext_child(cause, "paths")) > 1,
			    " and others"));
		comma = ",";
	}
	(void)fputc('\n', stderr);
}

static void
print_step(const struct attempt *a, const struct refusal *r)
{
	if (r->verb == NULL) {
		(void)fprintf(stderr, "  %s.\n", r->step);
		return;
	}

	SCOPED_TEXT char *command = summary_verb_command(a);

	(void)fprintf(stderr, "  %s:\n    %s %s", r->step,
	    text_or(command, "payonce"), r->verb);
	if (strncmp(r->verb, "list", 4) == 0)
		(void)fprintf(stderr, " --job %lld", report_count(a, "job_id"));
	(void)fputc('\n', stderr);
}

struct refusal_needs
refusals_advise(const struct attempt *a)
{
	struct refusal_needs	 needs = { keep_advice_placeholders(a), false };
	const bool		 has_named_keys = keys_print_closing(a) ||
				    needs.change;
	struct jtext_iter	 it;
	struct jtext		 cause;
	char			 code[TEXT_MAX];

	jtext_iter_init(&it, report_member(a, "causes"));
	while (next_cause(&it, &cause, code)) {
		const struct refusal	*r = find(code);

		if (r->detail != NULL && (r->detail[0] == '\0' ||
		    !jtext_is_empty(report_member(a, r->detail))))
			continue;
		if (r->step != NULL && (!has_named_keys ||
		    (strcmp(code, "not_adopted") != 0 &&
		    strcmp(code, "held_vendor") != 0)))
			print_step(a, r);
		if (r->advise != NULL)
			r->advise(a, cause);
		needs.change |= r->then == THEN_CHANGE;
		needs.rerun |= r->then == THEN_REPEAT;
	}
	return needs;
}
