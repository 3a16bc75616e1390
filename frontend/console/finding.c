/*
 * finding.c - the card of a finding on Home, which leads to its next step.
 */
#include <stdcountof.h>
#include <string.h>

#include "common/choice.h"
#include "common/scope.h"
#include "common/text.h"
#include "frontend/console/console.h"
#include "frontend/lib/report/findings.h"

/* Where a finding leads.  One that is not listed leads to its task. */
static const struct target {
	const char *finding;
	const char *path;
	const char *column;	/* has the end of the path; or NULL */
	const char *text;
} targets[] = {
	{ "account_failures", "/find?status=failed&kind=", "subject",
	    "the failed tasks" },
	{ "awaited", "/live", NULL, "the hosts" },
	{ "files", "/live", NULL, "the hosts" },
	{ "held", "/find?status=pending&kind=", "subject", "what waits" },
	{ "limit", "/money", NULL, "Money" },
	{ "lost_order", "/job/", "job_id", "the job" },
	{ "no_host", "/live", NULL, "the hosts" },
	{ "parked", "#parked", NULL, "the tasks below" },
	{ "silent_host", "/live", NULL, "the hosts" },
	{ "store", "/find?kind=", "subject", "the kind's tasks" },
	{ "uncollected", "/find?status=submitted", NULL, "the sent tasks" },
	{ "unserved", "/find?status=pending&kind=", "subject",
	    "the pending tasks" },
	{ "vendor", "/find?kind=", "subject", "the kind's tasks" }
};

/* The verbs whose work a page does. */
static const char *const own_verbs[] = {
	"budget", "list", "parked", "retry", "show"
};

bool
finding_is(const PGresult *res, int row, const char *code)
{
	return text_is_same(db_text(res, row, "finding"), code);
}

static bool
has_verb(const char *command, const char *verb)
{
	const char *word = command + strlen("payonce ");

	return strcspn(word, " ") == strlen(verb) &&
	    strncmp(word, verb, strlen(verb)) == 0;
}

static bool
has_page(const char *command)
{
	for (size_t i = 0; i < countof(own_verbs); i++)
		if (has_verb(command, own_verbs[i]))
			return true;
	return false;
}

static const struct target *
target_of(const PGresult *res, int row)
{
	for (size_t i = 0; i < countof(targets); i++)
		if (finding_is(res, row, targets[i].finding))
			return &targets[i];
	return NULL;
}

static void
put_links(struct page *p, const PGresult *res, int row)
{
	const struct target *t = target_of(res, row);
	const char *task = db_text(res, row, "task");

	if (t != NULL && t->column != NULL)
		html_link_text(p, t->path, db_text(res, row, t->column),
		    t->text);
	else if (t != NULL)
		html_put(p, "<a href=\"%s\">%s</a>", t->path, t->text);
	if (task != NULL && !finding_is(res, row, "lost_order"))
		html_put(p, "%s<a href=\"/task/%s\">task #%s</a>",
		    text_if(t != NULL, ", "), task, task);
}

/* The advice leads up to its command, or to what takes that command's place. */
static void
put_next(struct page *p, const PGresult *res, int row)
{
	const char *command = db_text(res, row, "command");

	html_put(p, "<p>Next: %s%s", db_text(res, row, "advice"),
	    command != NULL ? ": " : ".");
	if (command != NULL && has_page(command)) {
		put_links(p, res, row);
		html_put(p, ".</p>");
		return;
	}
	html_put(p, "</p>");
	if (command != NULL && has_verb(command, "release") &&
	    !p->account->is_reader) {
		live_resume(p, db_text(res, row, "subject"), res, row);
	} else if (command != NULL) {
		SCOPED_TEXT char *whole = finding_command(&p->console->reader,
		    res, row);

		html_put(p, "<pre>%s</pre>", whole);
	}
	html_put(p, "<p>See ");
	put_links(p, res, row);
	if (text_is_same(db_text(res, row, "hold_reason"), "budget"))
		html_put(p, ", <a href=\"/money\">Money</a>");
	html_put(p, ".</p>");
}

void
finding_card(struct page *p, const PGresult *res, int row)
{
	const int64_t age_s = db_i64(res, row, "age_s", -1);
	char span[32];

	html_put(p, "<section class=\"finding %s\" data-key=\"%s %s\"><h2>%s",
	    db_bool(res, row, "is_alarm") ? "alarm" : "card",
	    db_text(res, row, "finding"), db_text(res, row, "subject"),
	    db_text(res, row, "title"));
	if (age_s >= 0) {
		words_span(age_s, span, sizeof(span));
		html_put(p, " <small>for %s</small>", span);
	}
	html_put(p, "</h2>");
	if (db_text(res, row, "cause") != NULL)
		html_put(p, "<p>%s</p>", db_text(res, row, "cause"));
	put_next(p, res, row);
	html_put(p, "</section>");
}
