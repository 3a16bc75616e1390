/*
 * advice.c - prints the steps of causes.c as commands of the verbs, ready to
 * paste.
 */
#include <stdarg.h>
#include <string.h>

#include "common/buf.h"
#include "common/err.h"
#include "common/jtext.h"
#include "common/mem.h"
#include "common/text.h"
#include "frontend/lib/report/causes.h"

enum { COMMAND_MAX = 8192, TEXT_MAX = 1 << 20, CANDIDATES_SHOWN = 5 };

#define PURCHASES	(STEP(BUY) | STEP(BUY_IF_ABSENT) | \
			STEP(BUY_IF_UNLISTED))

struct advice {
	const struct cli	*cli;
	FILE			*out;
	const char		*indent;
	const char		*command;	/* "payonce -c FILE" */
	const char		*which;		/* "42", or "--kind image" */
	const PGresult		*res;
	int			 row;		/* the first of them */
	int			 count;		/* 1, or tasks that are alike */
	int64_t			 send_s;	/* requeue is refused as long */
};

const struct search_miss	 search_misses[] = {
	{ "none", "without a matching request", "the provider's list may lag "
	    "behind; search again later, since a requeue may pay twice" },
	{ "several", "with several matches or an incomplete list", "a requeue "
	    "may pay twice; `payonce parked --candidates ID` shows the "
	    "matches" },
	{ "shared", "whose match may be another task's", "a requeue may pay "
	    "twice; `payonce parked --candidates ID` shows the match" },
	{ "candidate", "with a similar request whose input cannot be compared",
	    "a requeue may pay twice; `payonce show ID` has the next steps" },
	{ "failed", "because the search failed", "try again, or adopt needs "
	    "the request_id that the provider shows" },
	{ "denied", "because the key may not read the provider's list",
	    "adopt needs the request_id that the provider shows" },
	{ "changed", "because they were decided meanwhile", NULL },
	{ NULL, NULL, NULL }
};

char *
advice_command(const struct cli *cli)
{
	const char	*value = cli->conf_path != NULL ? cli->conf_path :
	    cli->conninfo;
	char		*quoted, *s;

	if (cli->command != NULL || value == NULL)
		return mem_strdup(cli->command != NULL ? cli->command :
		    "payonce");
	/* a password does not belong on the screen */
	if (cli->conninfo != NULL && cli->where != NULL)
		value = cli->where;
	if ((quoted = words_quote(value)) == NULL)
		return NULL;
	s = mem_printf("payonce %s %s", cli->conf_path != NULL ? "-c" : "-d",
	    quoted);
	mem_free(quoted);
	return s;
}

void
advice_printf(const struct cli *cli, FILE *out, const char *fmt, ...)
{
	SCOPED_TEXT char *command = advice_command(cli);
	va_list ap;

	va_start(ap, fmt);
	cli_vadvise(command, out, fmt, ap);
	va_end(ap);
}

/* The length of "payonce release " and the like at s, else 0. */
static size_t
command_len(const char *s)
{
	static const char *const	 verbs[] = { "cancel", "migrate",
		    "parked", "release", "reload", "retry", "show", "status",
		    "waive" };
	size_t				 i, len;

	if (strncmp(s, "payonce ", 8) != 0)
		return 0;
	len = strcspn(s + 8, " `");
	for (i = 0; i < sizeof(verbs) / sizeof(verbs[0]); i++)
		if (strlen(verbs[i]) == len &&
		    strncmp(s + 8, verbs[i], len) == 0)
			return 8 + len;
	return 0;
}

char *
advice_text(const struct cli *cli, const char *text)
{
	char		*command = advice_command(cli);
	struct buf	 b;
	size_t		 len;
	int		 rc = command == NULL ? PO_ENOMEM : 0;

	buf_init(&b, TEXT_MAX);
	while (rc == 0 && *text != '\0') {
		if ((len = command_len(text)) > 0)
			rc = buf_printf(&b, "%s%.*s", command, (int)(len - 7),
			    text + 7);
		else
			rc = buf_put(&b, text, len = 1);
		text += len;
	}
	mem_free(command);
	if (rc != 0)
		buf_done(&b);
	return rc == 0 ? buf_steal(&b, NULL) : NULL;
}

static void
print_command(const struct advice *a, const char *verb, const char *which,
    const char *action, const char *note)
{
	char	*who = words_quote(cli_who());

	/* It is not wrapped, since it is to be pasted. */
	(void)fprintf(a->out, "%s  %s%s %s %s", a->indent, colour_on(a->cli,
	    COLOUR_BOLD), a->command, verb, which);
	if (action != NULL && who != NULL)
		(void)fprintf(a->out, " %s --actor %s --note '%s'", action, who,
		    note);
	(void)fprintf(a->out, "%s\n", colour_off(a->cli, COLOUR_BOLD));
	mem_free(who);
}

static void __attribute__((format(printf, 2, 3)))
sayf(const struct advice *a, const char *fmt, ...)
{
	char	 text[COMMAND_MAX];
	va_list	 ap;

	va_start(ap, fmt);
	(void)vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	term_wrap(a->cli, a->out, a->indent, a->indent, text);
}

void
advice_print_adopt(const struct cli *cli, FILE *out, const char *indent,
    const char *task, const char *request_id)
{
	char		*command = advice_command(cli);
	char		*clean = term_clean(request_id);	/* its words */
	char		*quoted = clean == NULL ? NULL : words_quote(clean);
	char		*action = quoted == NULL ? NULL : mem_printf("adopt "
			    "--request-id %s", quoted);
	struct advice	 a = { .cli = cli, .out = out, .indent = indent,
	    .command = command };

	if (command != NULL && action != NULL) {
		sayf(&a, "If %s is the request of task %s, take its result, "
		    "which is paid already:", clean, task);
		print_command(&a, "resolve", task, action, "found it");
	}
	mem_free(action);
	mem_free(quoted);
	mem_free(clean);
	mem_free(command);
}

void
advice_print_candidates(const struct cli *cli, FILE *out, const char *indent,
    const char *task, const char *ids)
{
	const struct advice	 a = { .cli = cli, .out = out,
				    .indent = indent };
	struct jtext		 id;
	int			 count = 0;

	if (ids == NULL)
		return;
	sayf(&a, "payonce cannot compare a task's files, or input that the "
	    "database has lost, with the provider's copies. Compare them in "
	    "the provider's dashboard.");
	while (jtext_next_string(&ids, &id)) {
		char	*text = NULL;

		if (++count > CANDIDATES_SHOWN)
			continue;
		if (jtext_dup_text(id, &text) == 0)
			advice_print_adopt(cli, out, indent, task, text);
		mem_free(text);
	}
	if (count > CANDIDATES_SHOWN)
		sayf(&a, "There are %d such requests, which this query "
		    "lists: SELECT payonce.candidates(%s)", count, task);
}

/* What a person needs in order to find a parked task at its provider. */
static void
say_whereabouts(const struct advice *a)
{
	const char	*name = db_text(a->res, a->row, "provider");
	const char	*at = db_text(a->res, a->row, "marked_text");
	const char	*host = db_text(a->res, a->row, "silent_host");
	const char	*request = db_text(a->res, a->row, "request_id");
	const char	*url = db_text(a->res, a->row, "poll_url");
	const char	*own = cause_own_id(a->cli->conf, a->res, a->row);
	const char	*reason = db_text(a->res, a->row, "reason");

	if (name == NULL)
		name = "the provider";
	if (host != NULL)
		sayf(a, "Host %s may have sent %s and is silent. Start "
		    "payonced there first: its receipt may have the response.",
		    host, a->count > 1 ? "them" : "it");
	if (a->count > 1 || db_bool(a->res, a->row, "has_result"))
		return;
	if (request != NULL)
		sayf(a, "The provider knows it%s%s", url != NULL ? ": " :
		    " as request ", url != NULL ? url : request);
	else
		sayf(a, "Look at %.*s for a request made %s %s%s%s%s.",
		    (int)strcspn(name, "."), name,
		    words_is_sent_later(reason) ? "after" : "at",
		    at != NULL ? at :
		    "that time", own != NULL ? " (our id: " : "",
		    own != NULL ? own : "", own != NULL ? ")" : "");
}

/* A column's text if all the tasks have the same, or else NULL. */
static const char *
common_text(const struct advice *a, const char *column)
{
	const char	*text = db_text(a->res, a->row, column);

	for (int i = a->row; text != NULL && i < a->row + a->count; i++)
		if (!text_is_same(db_text(a->res, i, column), text))
			return NULL;
	return text;
}

static void
print_step(const struct advice *a, enum step n)
{
	const struct next_step	*s = &next_steps[n];
	const bool	 is_early = a->send_s > 0 && s->action != NULL &&
			    strncmp(s->action, "requeue", 7) == 0;
	bool		 may_arrive = false;
	char		 span[32], action[64];

	/* A result or an id that a person found belongs to one task. */
	if (a->count > 1 && (n == STEP_ENTER_ID || n == STEP_SUPPLY)) {
		sayf(a, "If the provider's dashboard has some, resolve each of "
		    "them first; this shows how for one:");
		print_command(a, "show", db_text(a->res, a->row, "id"), NULL,
		    NULL);
		return;
	}
	if (s->verb == NULL || (a->count > 1 && n == STEP_CANDIDATES))
		return;
	for (int i = a->row; i < a->row + a->count; i++)
		may_arrive |= db_bool(a->res, i, "may_arrive");
	words_span(a->send_s, span, sizeof(span));
	if (is_early && may_arrive)
		sayf(a, "%s (refused for %s more without --force, because a "
		    "response may still arrive):", s->text, span);
	else if (n == STEP_RETRY && db_text(a->res, a->row, "provider") == NULL)
		sayf(a, "To run it again, which costs nothing, and then any "
		    "steps after it:");
	else
		sayf(a, "%s:", s->text);
	(void)snprintf(action, sizeof(action), "%s%s", s->action != NULL ?
	    s->action : "", is_early && !may_arrive ? " --force" : "");
	print_command(a, s->verb, a->which, s->action != NULL ? action : NULL,
	    s->note);
}

/* A batch's command line is recorded, but not a run's. */
static void
print_repeat(const struct advice *a, const char *text, const char *option)
{
	const char	*command = common_text(a, "batch_command");
	const char	*run = common_text(a, "run_name");

	if (command == NULL) {
		sayf(a, "%s, repeat the %s %s%s%s.", text, run != NULL ? "run" :
		    "batch or run", run != NULL ? run : "that ordered it",
		    option[0] != '\0' ? " with" : "", option);
		return;
	}
	sayf(a, "%s:", text);
	/* It has no --yes, since the batch's file may have changed. */
	(void)fprintf(a->out, "%s  %s%s%s%s\n", a->indent, colour_on(a->cli,
	    COLOUR_BOLD), command, option, colour_off(a->cli, COLOUR_BOLD));
}

/*
 * A private instance has keys and workers only while its batch or run is
 * active, so the steps that ask the provider are left to that command.
 */
static void
print_private_step(const struct advice *a, enum step n)
{
	const unsigned int	 asking = STEP(POLL) | STEP(DOWNLOAD) |
				    STEP(STORE) | STEP(SEARCH) |
				    STEP(CANDIDATES);

	if (n == STEP_REPEAT)
		print_repeat(a, "To ask the provider again, which buys no "
		    "identical request twice", "");
	else if (((PURCHASES | STEP(TAKE_MATCH)) & 1u << n) != 0)
		print_repeat(a, next_steps[n].text, " --retry-parked");
	else if ((asking & 1u << n) == 0)
		print_step(a, n);
}

static void
advise_all(const struct advice *a)
{
	const char		*carrier = db_text(a->res, a->row, "carrier");
	const struct cause	*c = cause_find(db_text(a->res, a->row,
				    "cause"));
	const char		*unwanted = db_text(a->res, a->row, "unwanted");
	const char		*candidates = db_text(a->res, a->row,
				    "candidates");
	unsigned int		 steps = cause_steps(a->cli->conf, a->res,
				    a->row);
	const bool		 is_private = a->cli->command != NULL &&
				    text_is_same(common_text(a, "has_command"),
				    "t");

	if (carrier != NULL) {
		sayf(a, "Its vendor batch decides for it:");
		print_command(a, "show", carrier, NULL, NULL);
		return;
	}
	if (unwanted != NULL) {
		sayf(a, "%s %s, so no standing decision sends %s again.",
		    a->count > 1 ? "They were" : "It was", unwanted,
		    a->count > 1 ? "them" : "it");
		steps &= ~(PURCHASES | STEP(BUY_UNPROVEN));
	}
	if (c->explanation != NULL)
		sayf(a, "%s", c->explanation);
	if ((steps & STEP(GIVE_UP)) != 0)
		say_whereabouts(a);
	if (a->count == 1 && candidates != NULL &&
	    (steps & STEP(ENTER_ID)) != 0) {
		advice_print_candidates(a->cli, a->out, a->indent,
		    db_text(a->res, a->row, "id"), candidates);
		steps &= ~(STEP(SEARCH) | STEP(ENTER_ID));
	}
	for (enum step n = 0; n < STEP_MAX; n++)
		if ((steps & 1u << n) != 0)
			(is_private ? print_private_step : print_step)(a, n);
	if (cause_is_withheld(steps) &&
	    !(is_private && (steps & PURCHASES) != 0))
		sayf(a, "A person who insists on paying again can use the "
		    "action requeue; see resolve in payonce(1).");
}

void
advice_print(const struct cli *cli, FILE *out, const PGresult *res, int row,
    const char *indent)
{
	char		*command = advice_command(cli);
	struct advice	 a = { .cli = cli, .out = out, .indent = indent,
	    .command = command, .which = db_text(res, row, "id"), .res = res,
	    .row = row, .count = 1, .send_s = db_i64(res, row, "send_s", 0) };

	if (command != NULL && a.which != NULL)
		advise_all(&a);
	mem_free(command);
}

/* "--kind image ...": what the tasks of a group have in common. */
static char *
group_words(const PGresult *res, int row)
{
	static const char *const	 names[] = { "kind", "provider",
		    "reason" };
	struct buf			 b;
	const char			*value;
	char				*quoted;
	size_t				 i;
	int				 rc = 0;

	buf_init(&b, COMMAND_MAX);
	for (i = 0; i < sizeof(names) / sizeof(names[0]) && rc == 0; i++) {
		if ((value = db_text(res, row, names[i])) == NULL)
			continue;
		quoted = words_quote(value);
		rc = quoted == NULL ? PO_ENOMEM : buf_printf(&b, "%s--%s %s",
		    buf_left(&b) > 0 ? " " : "", names[i], quoted);
		mem_free(quoted);
	}
	if (rc != 0)
		buf_done(&b);
	return rc == 0 ? buf_steal(&b, NULL) : NULL;
}

void
advice_print_group(const struct cli *cli, FILE *out, const PGresult *res,
    int row, int count, const char *indent)
{
	char		*command = advice_command(cli);
	char		*words = group_words(res, row);
	struct advice	 a = { .cli = cli, .out = out, .indent = indent,
	    .command = command, .which = words, .res = res, .row = row,
	    .count = count };
	int64_t		 send_s;
	int		 i;

	for (i = row; i < row + count; i++)
		if ((send_s = db_i64(res, i, "send_s", 0)) > a.send_s)
			a.send_s = send_s;
	if (command != NULL && words != NULL)
		advise_all(&a);
	mem_free(command);
	mem_free(words);
}
