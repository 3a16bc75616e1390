/*
 * advice.c - what a person can do about parked tasks, ready to paste.
 *
 * Offers only what can work for this task and its provider.  With -d alone
 * the provider's file is not at hand, and the row must do.
 */
#include <string.h>

#include "common/report/report.h"
#include "common/buf.h"
#include "common/conf/conf.h"
#include "common/err.h"
#include "common/mem.h"
#include "provider/forward.h"
#include "provider/provider.h"

enum { COMMAND_MAX = 8192, TEXT_MAX = 1 << 20 };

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
	    "behind; if they are not there, requeue sends them again" },
	{ "several", "with several matches or an incomplete list", "a requeue "
	    "may pay twice; `payonce parked --candidates ID` shows the "
	    "matches" },
	{ "shared", "whose match may be another task's", "a requeue may pay "
	    "twice; `payonce parked --candidates ID` shows the match" },
	{ "failed", "because the search failed", "try again, or adopt needs "
	    "the request_id that the provider shows" },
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

/* The length of "payonce release " and the like at s, else 0. */
static size_t
command_len(const char *s)
{
	static const char *const	 verbs[] = { "cancel", "migrate",
		    "parked", "release", "show", "status", "waive" };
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
say(const struct advice *a, const char *text)
{
	term_wrap(a->cli, a->out, a->indent, a->indent, text);
}

static void
advise(const struct advice *a, const char *when, const char *action,
    const char *note)
{
	char	*who = words_quote(cli_who());

	if (who != NULL) {
		say(a, when);
		/* not wrapped: it is to be pasted */
		(void)fprintf(a->out, "%s  %s%s resolve %s %s --actor %s "
		    "--note '%s'%s\n", a->indent, colour_on(a->cli,
		    COLOUR_BOLD), a->command, a->which, action, who, note,
		    colour_off(a->cli, COLOUR_BOLD));
	}
	mem_free(who);
}

/* "when" has no colon: what is said of a request that may still run follows. */
static void
advise_requeue(const struct advice *a, const char *when, const char *note)
{
	char	 span[32], *text;

	words_span(a->send_s, span, sizeof(span));
	text = mem_printf("%s%s%s%s:", when, a->send_s > 0 ? ", refused for "
	    : "", a->send_s > 0 ? span : "", a->send_s > 0 ? " more without "
	    "--force, because a response may still arrive" : "");
	if (text != NULL)
		advise(a, text, "requeue", note);
	mem_free(text);
}

/* What the configuration says of the provider; NULL: it is not known here. */
static const struct provider *
provider_of(const struct advice *a)
{
	const char			*name = db_text(a->res, a->row,
					    "provider");
	const struct conf_provider	*p = NULL;

	if (a->cli->conf != NULL && name != NULL)
		p = conf_find_provider(a->cli->conf, name);
	return p != NULL ? p->provider : NULL;
}

static bool
is_listed(const struct advice *a, const struct provider *p)
{
	return p != NULL && forward_is_listed(p,
	    db_text(a->res, a->row, "lookup_until") != NULL);
}

/* An id of ours helps a search only where the provider was told it. */
static const char *
own_id_sent(const struct advice *a, const struct provider *p)
{
	bool	 is_sent = db_text(a->res, a->row, "idempotency_key") != NULL;

	/* A gateway call may lack the id that the provider's list needs. */
	if (p != NULL && (!provider_has_list(p) || is_listed(a, p)))
		is_sent = provider_sends_own(p);
	return is_sent ? db_text(a->res, a->row, "own_id") : NULL;
}

/* A result or an id that a person found belongs to one task. */
static void
advise_each(const struct advice *a)
{
	say(a, "If some are there, resolve each of them first; this shows how "
	    "for one:");
	(void)fprintf(a->out, "%s  %s%s show %s%s\n", a->indent,
	    colour_on(a->cli, COLOUR_BOLD), a->command,
	    db_text(a->res, a->row, "id"), colour_off(a->cli, COLOUR_BOLD));
}

static void
advise_result(const struct advice *a)
{
	advise(a, "If it is there, copy its paid result, since it cannot be "
	    "fetched by an id (JSON, such as {\"artifacts\": [{\"path\": "
	    "\"/path/of/it.png\"}]}):",
	    "succeeded --result JSON", "brought its result");
}

void
advice_print_adopt(const struct cli *cli, FILE *out, const char *task,
    const char *request_id)
{
	char		*command = advice_command(cli);
	char		*clean = term_clean(request_id);	/* its words */
	char		*quoted = clean == NULL ? NULL : words_quote(clean);
	char		*action = quoted == NULL ? NULL : mem_printf("adopt "
			    "--request-id %s", quoted);
	char		*when = clean == NULL ? NULL : mem_printf("If %s is "
			    "the request of task %s, take its result, which is "
			    "paid already:", clean, task);
	struct advice	 a = { .cli = cli, .out = out, .indent = "",
	    .command = command, .which = task, .count = 1 };

	if (command != NULL && action != NULL && when != NULL)
		advise(&a, when, action, "found it");
	mem_free(when);
	mem_free(action);
	mem_free(quoted);
	mem_free(clean);
	mem_free(command);
}

/* The provider can be asked, by who may read its key. */
static void
advise_candidates(const struct advice *a)
{
	say(a, "This searches the provider for requests with its input, and "
	    "changes nothing:");
	(void)fprintf(a->out, "%s  %s%s parked --candidates %s%s\n", a->indent,
	    colour_on(a->cli, COLOUR_BOLD), a->command, a->which,
	    colour_off(a->cli, COLOUR_BOLD));
}

/* Without an id the request must be looked for at the provider. */
static void
advise_search(const struct advice *a)
{
	const struct task_context	 found = { .request_id = "ID" };
	const struct provider		*p = provider_of(a);
	const char	*name = db_text(a->res, a->row, "provider");
	const char	*at = db_text(a->res, a->row, "marked_text");
	const char	*own = own_id_sent(a, p);
	const char	*host = db_text(a->res, a->row, "silent_host");
	char		*text;

	text = host == NULL ? NULL : mem_printf("Host %s may have sent %s and "
	    "is silent. Start payonced there first: its receipt may have the "
	    "response.", host, a->count > 1 ? "them" : "it");
	if (text != NULL)
		say(a, text);
	mem_free(text);
	if (name == NULL)
		name = "the provider";
	if (is_listed(a, p) && provider_can_poll(p, &found))
		advise(a, "First search the provider, and adopt each unique "
		    "match, which costs nothing:", "adopt", "searched");
	if (a->count > 1)
		text = mem_printf("Look at %s for requests made at these "
		    "times.", name);
	else
		text = mem_printf("Look at %s for a request made at %s%s%s%s.",
		    name, at != NULL ? at : "that time", own != NULL ?
		    " (our id: " : "", own != NULL ? own : "",
		    own != NULL ? ")" : "");
	if (text != NULL)
		say(a, text);
	mem_free(text);
	if (a->count == 1 && is_listed(a, p))
		advise_candidates(a);
	if (a->count > 1)
		advise_each(a);
	else if (p != NULL && !provider_can_poll(p, &found))
		advise_result(a);
	else
		advise(a, p != NULL ? "If it is there, take its result, which "
		    "is paid already (ID is the provider's request id):" :
		    "If it is there and can be fetched by its id, take its "
		    "result, which is paid already (ID is the provider's "
		    "request id):", "adopt --request-id ID", "found it");
	advise_requeue(a, a->count > 1 ? "If the others are certainly not "
	    "there, send them again (pays twice for each where you are wrong)" :
	    "If it is certainly not there, send it again (pays twice if you "
	    "are wrong)", "not there");
}

/* With a request id the provider can be asked. */
static void
advise_request(const struct advice *a, const char *request)
{
	const struct provider		*p = provider_of(a);
	const char	*url = db_text(a->res, a->row, "poll_url");
	const char	*reason = db_text(a->res, a->row, "reason");
	const struct task_context	 known = { .request_id = request,
					    .poll_url = url };
	bool		 can_poll = (reason == NULL ||
	    strcmp(reason, "nothing_to_poll") != 0) &&
	    (p == NULL || provider_can_poll(p, &known));
	char		*text = NULL;

	if (a->count == 1)
		text = mem_printf("The provider knows it%s%s", url != NULL ?
		    ": " : " as request ", url != NULL ? url : request);
	if (text != NULL)
		say(a, text);
	mem_free(text);
	if (can_poll)
		advise(a, a->count > 1 ? "If they are done or still running, "
		    "poll them again, which costs nothing:" : "If it is "
		    "done or still running, poll it again, which costs "
		    "nothing:", "adopt", "ask again");
	else if (a->count > 1)
		advise_each(a);
	else
		advise_result(a);
	advise_requeue(a, a->count > 1 ? "If they failed there, pay for new "
	    "ones" : "If it failed there, pay for a new one", "failed there");
}

/* The answer is on the row, but not all of its files could be fetched. */
static void
advise_saved(const struct advice *a)
{
	char	*one = mem_printf("The result is on the row already (payonce "
		    "show %s). To accept it:", a->which);

	if (one != NULL)
		advise(a, a->count > 1 ? "The results are on the rows already "
		    "(payonce show). To accept them:" : one, "succeeded",
		    "it is good");
	mem_free(one);
	advise(a, "Once the cause of the failed download is fixed (the "
	    "provider's file, max_artifact; payonce reload), read the saved "
	    "response again, which costs nothing:", "adopt", "read it again");
	advise_requeue(a, a->count > 1 ? "If they are unusable, pay for new "
	    "ones" : "If it is unusable, pay for a new one", "of no use");
}

static void
advise_all(const struct advice *a)
{
	const char	*request = db_text(a->res, a->row, "request_id");

	if (db_bool(a->res, a->row, "has_result"))
		advise_saved(a);
	else if (request != NULL)
		advise_request(a, request);
	else
		advise_search(a);
	advise(a, a->count > 1 ? "To give them up:" :
	    "To give it up:", "failed", "not worth it");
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

const char *
advice_hold(const char *reason)
{
	if (strcmp(reason, "account") == 0)
		return "by itself when the key or the account works again";
	if (strcmp(reason, "breaker") == 0)
		return "by itself when the provider responds again";
	return NULL;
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
