/*
 * html.c - writes pages.  The only place where a text becomes part of one.
 */
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "common/mem.h"
#include "common/scope.h"
#include "frontend/console/console.h"

static const struct {
	const char	*path;
	const char	*name;
} tabs[] = {
	{ "/", "Home" }, { "/find", "Find" }, { "/live", "Live" },
	{ "/jobs", "Jobs" }, { "/money", "Money" }
};

static void
put_text(struct page *p, const char *text)
{
	const char	*name;
	size_t		 len;

	for (; text != NULL && *text != '\0'; text++) {
		len = strcspn(text, "&<>\"'");
		if (evbuffer_add(p->out, text, len) == -1)
			p->is_short = true;
		text += len;
		if (*text == '\0')
			break;
		name = *text == '&' ? "&amp;" : *text == '<' ? "&lt;" :
		    *text == '>' ? "&gt;" : *text == '"' ? "&quot;" : "&#39;";
		if (evbuffer_add(p->out, name, strlen(name)) == -1)
			p->is_short = true;
	}
}

void
html_put(struct page *p, const char *fmt, ...)
{
	va_list	 ap;
	size_t	 len;

	va_start(ap, fmt);
	for (; *fmt != '\0'; fmt += len) {
		len = strcspn(fmt, "%");
		if (len > 0 && evbuffer_add(p->out, fmt, len) == -1)
			p->is_short = true;
		if (len > 0)
			continue;
		len = 2;
		if (fmt[1] == 's')
			put_text(p, va_arg(ap, const char *));
		else if (fmt[1] == 'd' && evbuffer_add_printf(p->out, "%d",
		    va_arg(ap, int)) == -1)
			p->is_short = true;
		else if (fmt[1] == '%' && evbuffer_add(p->out, "%", 1) == -1)
			p->is_short = true;
	}
	va_end(ap);
}

static void
put_parked_count(struct page *p)
{
	static const char	 sql[] =
	    "SELECT count(*) AS n FROM (SELECT FROM "
	    "payonce.generation_task WHERE status = 'OUTCOME_UNKNOWN' AND NOT "
	    "payonce.is_carrier(provider) LIMIT 1000) t";
	PGresult		*res;
	int64_t			 n;

	if (!p->is_connected)
		return;
	/* A failure must not hide the outcome of a decision. */
	res = db_query(&p->console->reader, sql, 0, NULL);
	n = db_i64(res, 0, "n", 0);
	if (n > 0)
		html_put(p, " <span class=\"count\" title=\"Parked tasks\">%s"
		    "</span>", n < 1000 ? db_text(res, 0, "n") : "999+");
	PQclear(res);
}

/* On Find the box belongs to the form with the other fields. */
static void
put_header(struct page *p, const char *tab)
{
	const bool	 is_find = strcmp(tab, "/find") == 0;

	html_put(p, "<header><strong>payonce</strong><nav>");
	for (size_t i = 0; i < sizeof(tabs) / sizeof(tabs[0]); i++) {
		html_put(p, strcmp(tab, tabs[i].path) == 0 ?
		    "<a href=\"%s\" aria-current=\"page\">%s" :
		    "<a href=\"%s\">%s", tabs[i].path, tabs[i].name);
		if (i == 0)
			put_parked_count(p);
		html_put(p, "</a>");
	}
	html_put(p, "</nav><form role=\"search\" action=\"/find\"><input type="
	    "\"search\" name=\"word\" aria-label=\"Search\" placeholder=\""
	    "Task, key, request id or customer\"");
	if (is_find)
		html_put(p, " value=\"%s\"", html_field(p, "word"));
	html_put(p, "></form><span class=\"who\">%s%s</span></header>",
	    p->account->name, p->account->is_reader ? ", read-only" : "");
}

/* refresh.js fills it, and shows its advice when the console is lost. */
static void
put_stale_banner(struct page *p)
{
	html_put(p, "<div id=\"stale\"><b role=\"alert\"></b> <span></span>");
	if (!p->is_static) {
		SCOPED_TEXT char *command = advice_command(&p->console->reader);

		html_put(p, "<p hidden>payonced may have stopped, and the "
		    "console with it; then nothing is sent. On its host, type "
		    "<code>%s status</code></p>", command);
	}
	html_put(p, "</div>");
}

void
html_begin(struct page *p, const char *tab, const char *title)
{
	html_put(p, "<!DOCTYPE html><html lang=\"en\"><head><meta "
	    "charset=\"utf-8\"><meta name=\"viewport\" content=\"width="
	    "device-width, initial-scale=1\"><title>%s · payonce</title>"
	    "<link rel=\"stylesheet\" href=\"/style.css\"><script src=\""
	    "/selection.js\" defer></script>", title);
	if (!p->is_static)
		html_put(p, "<script src=\"/refresh.js\" defer></script>");
	html_put(p, "</head><body>");
	put_header(p, tab);
	put_stale_banner(p);
	html_put(p, p->account->is_reader ? "<main class=\"reader\"><h1>%s"
	    "</h1>" : "<main><h1>%s</h1>", title);
	if (p->problem != NULL)
		html_put(p, "<p class=\"alarm\" role=\"alert\">%s</p>",
		    p->problem);
}

void
html_begin_late(struct page *p, const char *tab, const char *title)
{
	struct evbuffer	*body = evbuffer_new();

	if (body == NULL) {
		p->is_short = true;
		return;
	}
	p->is_short |= evbuffer_add_buffer(body, p->out) != 0;
	html_begin(p, tab, title);
	p->is_short |= evbuffer_add_buffer(p->out, body) != 0;
	evbuffer_free(body);
}

void
html_end(struct page *p)
{
	if (p->is_unanswered)
		html_put(p, "<p class=\"alarm\">The database did not complete "
		    "this page's queries in time. The log of the console says "
		    "why.</p>");
	html_put(p, "</main></body></html>\n");
}

void
html_form(struct page *p, const char *action)
{
	html_put(p, "<form method=\"post\" action=\"%s\"><input type=\"hidden"
	    "\" name=\"token\" value=\"%s\">", action, p->token);
}

void
html_link_text(struct page *p, const char *prefix, const char *value,
    const char *text)
{
	char	*encoded = value != NULL ? evhttp_encode_uri(value) : NULL;

	if (encoded != NULL)
		html_put(p, "<a href=\"%s%s\">%s</a>", prefix, encoded, text);
	free(encoded);
}

void
html_link(struct page *p, const char *prefix, const char *value)
{
	html_link_text(p, prefix, value, value);
}

void
html_task_note(struct page *p, const char *id, const char *note)
{
	html_put(p, "<li><a href=\"/task/%s\">#%s</a>: %s</li>", id, id, note);
}

void
html_task_links(struct page *p, const char *ids)
{
	SCOPED_TEXT char *copy = mem_strdup(ids);
	char *rest = copy;

	for (const char *id; (id = strsep(&rest, " ")) != NULL;)
		if (id[0] != '\0')
			html_put(p, "<a href=\"/task/%s\">#%s</a> ", id, id);
}

void
html_outcome(struct page *p, const char *verb, int done, int repeated,
    int refused)
{
	html_put(p, "<p class=\"big\">");
	if (done == 0 && repeated == 0)
		html_put(p, "Nothing was done");
	else if (done > 0)
		html_put(p, "%d task%s %s", done, done == 1 ? "" : "s", verb);
	if (repeated > 0)
		html_put(p, "%s%d task%s already %s", done > 0 ? "; " : "",
		    repeated, repeated == 1 ? " was" : "s were", verb);
	if (refused > 0)
		html_put(p, "; %d refused, and left as they were", refused);
	html_put(p, "</p>");
	if (repeated > 0)
		html_put(p, "<p>Nothing was done twice.</p>");
}

void
html_back(struct page *p, const char *href)
{
	html_put(p, "<a href=\"%s\" data-back>Back</a>", href);
}

void
html_money(struct page *p, const char *amount, const char *currency)
{
	char	 money[64];

	words_money(amount, currency, money, sizeof(money));
	html_put(p, "%s", money);
}

void
html_amount_cell(struct page *p, const char *text, const char *label)
{
	const char	*point = strrchr(text, '.');

	html_put(p, "<td class=\"n");
	if (point != NULL)
		html_put(p, " d%d", (int)strspn(point + 1, "0123456789"));
	if (label != NULL)
		html_put(p, "\" data-label=\"%s", label);
	html_put(p, "\">%s</td>", text);
}

void
html_money_cell(struct page *p, const PGresult *res, int row,
    const char *column, const char *label)
{
	char	 money[64];

	words_money(db_text(res, row, column), db_text(res, row, "currency"),
	    money, sizeof(money));
	if (money[0] == '\0' && label != NULL)
		(void)strlcpy(money, "unknown", sizeof(money));
	html_amount_cell(p, money, label);
}

void
html_status(struct page *p, const char *word)
{
	if (word != NULL)
		html_put(p, "<span class=\"status %s\">%s</span>", word, word);
}

const char *
html_field(const struct page *p, const char *name)
{
	const char	*value = evhttp_find_header(&p->form, name);

	return value != NULL && value[0] != '\0' ? value : NULL;
}

PGresult *
html_query(struct page *p, const char *sql, int nparams,
    const char *const *params)
{
	PGresult	*res = db_query(&p->console->reader, sql, nparams,
			    params);

	if (res == NULL)
		p->is_unanswered = true;
	return res;
}
