/*
 * prices.c - advises on the prices of an attempt's models and paths.
 */
#include "frontend/run/prices.h"

#include <stdlib.h>

#include "common/choice.h"
#include "common/mem.h"
#include "common/scope.h"
#include "common/scope_stdio.h"
#include "conf/conf.h"
#include "frontend/instance/message.h"
#include "frontend/lib/advice/again.h"
#include "frontend/lib/prices/renewal.h"
#include "frontend/run/run_instance.h"
#include "sql/queries.h"

enum { SHOWN_MAX = 3 };

/* These lines are only advice, so a failure is silent. */
static PGresult *
read_models(const struct attempt *a, bool is_refused)
{
	const char *conninfo = message_get(&a->own->options.reply, "conninfo");
	SCOPED_TEXT char *next = NULL;
	SCOPED_TEXT char *why = NULL;
	PGresult *res = NULL;

	if (conninfo != NULL &&
	    db_connect(a->cli, conninfo, NULL, &next, &why) == 0)
		res = db_try(a->cli, sql_run_models, 3, (const char *[]){
		    a->name, a->id, bool_param(is_refused) });
	db_close(a->cli);
	return res;
}

/* The models of an attempt, and what is needed to advise on their prices. */
struct models {
	PGresult	*res;
	struct conf	*conf;
	char		*command;
};

static void
models_init(struct models *m, const struct attempt *a, bool is_refused)
{
	SCOPED_TEXT char *error = NULL;

	*m = (struct models){ .res = read_models(a, is_refused),
	    .command = summary_verb_command(a) };
	if (PQntuples(m->res) > 0)
		(void)conf_load(a->own->conf, &m->conf, &error);
}

static void
models_done(struct models *m)
{
	conf_free(&m->conf);
	mem_free(m->command);
	PQclear(m->res);
}

static struct renewal
renewal_at(const struct models *m, int i)
{
	return (struct renewal){ m->conf, db_text(m->res, i, "provider"),
	    db_text(m->res, i, "model"), m->command, stderr };
}

static bool
lacks_price(const struct models *m, int i)
{
	const struct renewal	 r = renewal_at(m, i);

	return db_bool(m->res, i, "is_unbilled") && renewal_is_needed(&r);
}

void
prices_print_notes(const struct attempt *a)
{
	SCOPED(models_done) struct models m = {};
	bool has_said_age = false;
	int shown = 0;

	if (a->own == NULL || report_count(a, "bought") == 0)
		return;
	models_init(&m, a, false);
	for (int i = 0; i < PQntuples(m.res); i++) {
		const struct renewal r = renewal_at(&m, i);

		if (!has_said_age && db_bool(m.res, i, "has_limit"))
			has_said_age = renewal_note_age(&r, "payonce: ");
		if (lacks_price(&m, i) && shown++ < SHOWN_MAX)
			renewal_note_missing(&r, "payonce: ");
	}
}

/* Returns the number of commands that it has printed. */
static size_t
advise_renewal(const struct attempt *a)
{
	SCOPED(models_done) struct models m = {};
	struct renewal list[SHOWN_MAX];
	size_t count = 0;

	models_init(&m, a, true);
	for (int i = 0; i < PQntuples(m.res) && count < SHOWN_MAX; i++)
		if (lacks_price(&m, i))
			list[count++] = renewal_at(&m, i);
	return renewal_advise_briefly(list, count);
}

static bool
has_own_limit(const struct attempt *a)
{
	return jtext_type(report_member(a, "limit")) == JTEXT_STRING;
}

static void
advise_no_limit(const struct attempt *a)
{
	if (!has_own_limit(a))
		return;
	(void)fputs("  To continue without the limit:\n", stderr);
	summary_print_again(a->choices.limit_option, "none");
}

/* It prints four lines for one model, so the rarer choices get no command. */
static void
advise_models(const struct attempt *a)
{
	const size_t	 commands = advise_renewal(a);

	if (commands == 0) {
		(void)fputs("  The model or its tool has no known price. "
		    "Replace USD by the most that a call costs:\n", stderr);
		summary_print_again("--estimate", "USD");
		advise_no_limit(a);
		return;
	}
	(void)fputs("  Or ", stderr);
	if (has_own_limit(a))
		(void)fprintf(stderr, "remove the limit with %s none, or ",
		    a->choices.limit_option);
	(void)fprintf(stderr, "add --estimate USD, the most that a call "
	    "costs%s\n", commands == 1 ? ":" : ".");
	if (commands == 1)
		summary_print_again("--estimate", "USD");
}

void
prices_put_options(const struct attempt *a, FILE *out)
{
	struct jtext_iter	 it;
	struct jtext		 path;
	char			 text[TEXT_MAX], value[TEXT_MAX + MONEY_MAX];

	jtext_iter_init(&it, report_member(a, "to_price"));
	while (jtext_iter_next(&it, NULL, &path)) {
		(void)snprintf(value, sizeof(value), "%s=USD",
		    text_of(path, "/", text));
		(void)fputs(" --price", out);
		again_print_word(out, value);
	}
}

static void
advise_paths(const struct attempt *a)
{
	SCOPED_LINE char *words = NULL;
	size_t len = 0;
	FILE *out = open_memstream(&words, &len);

	if (out == NULL)
		return;
	prices_put_options(a, out);
	/* A gateway whose list was full has not named the paths. */
	if (ftell(out) == 0)
		(void)fputs(" --price VENDOR/PATH=USD", out);
	if (fclose(out) != 0)
		return;
	(void)fputs("  To send them, replace each USD in --price by what you "
	    "expect one request to cost, or by 0 if it is free:\n", stderr);
	again_print(stderr, &(struct again){ .option = words + 1 });
}

static bool
has_cause(const struct attempt *a, const char *code)
{
	return report_find(a, "causes", "code", code).at != NULL;
}

void
prices_advise(const struct attempt *a)
{
	const bool	 has_model = has_cause(a, "no_price");

	if (has_cause(a, "unpriced_path"))
		advise_paths(a);
	if (has_model && a->own != NULL) {
		advise_models(a);
		return;
	}
	if (has_model)
		(void)fputs("  To keep the limit, ask the service's operator "
		    "to give the kind an estimate.\n", stderr);
	if (has_model || has_cause(a, "unpriced_path"))
		advise_no_limit(a);
}

void
prices_print_paths(const struct attempt *a)
{
	struct jtext_iter it;
	struct jtext path;
	char text[TEXT_MAX];

	if (jtext_type(report_member(a, "unpriced_path")) != JTEXT_STRING)
		return;
	(void)fputs("payonce: a POST to", stderr);
	jtext_iter_init(&it, report_member(a, "paths_to_price"));
	for (int n = 0; jtext_iter_next(&it, NULL, &path); n++)
		(void)fprintf(stderr, "%s %s", text_if(n > 0, " or"),
		    text_of(path, "", text));
	(void)fputs(" has no known price, so the sums leave out what it "
	    "costs.\n", stderr);
}
