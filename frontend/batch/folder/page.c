/*
 * page.c - index.html: a grid of a media batch's rows, which open their takes.
 *
 * The page is whole without its script, and refers only to the files beside it.
 * Its last line has a digest of the rest, so payonce recognizes its own page in
 * a copied directory too, and never replaces one that somebody has edited.
 */
#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/choice.h"
#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "common/scope_stdio.h"
#include "common/text.h"
#include "frontend/batch/batch.h"
#include "frontend/batch/job/command_line.h"
#include "frontend/batch/job/service_words.h"
#include "frontend/lib/command/json_text.h"
#include "frontend/lib/report/progress.h"

#define TRAILER		"<!-- payonce %016llx -->\n"
#define PICTURES	"png,jpg,jpeg,webp,gif,avif,svg,bmp"
#define CLIPS		"mp4,webm,mov,m4v,ogv"
#define SOUNDS		"mp3,wav,ogg,oga,opus,flac,aac,m4a"

enum {
	CELL_BYTES = 2000,
	/* Only visible groups are laid out; each fills the grid's lines. */
	GROUP_ROWS = 60,
	/* The others are in <noscript>; the script parses them on demand. */
	PARSED_ROWS = 5 * GROUP_ROWS,
	/* Players are costly, so the script creates further ones on demand. */
	PLAYERS_MAX = 200
};

struct page {
	struct output	*output;
	FILE		*file;
	uint64_t	 digest;
	size_t		 rows, players;
	char		*cells;		/* for getline(3) */
	size_t		 cells_cap;
	bool		 has_failed;
};

static void
put_bytes(struct page *p, const char *s, size_t len)
{
	p->digest = sheet_digest(p->digest, s, len);
	p->has_failed |= len > 0 && fwrite(s, len, 1, p->file) != 1;
}

/* In a URL's path, everything but unreserved characters is percent-encoded. */
static bool
needs_escape(unsigned char c, bool is_path)
{
	if (!is_path)
		return strchr("&<>\"'", c) != NULL;
	return !(c < 128 && isalnum(c)) && strchr("-._~/", c) == NULL;
}

static void
put_escaped(struct page *p, const char *s, bool is_path)
{
	char code[8];

	for (; s != NULL && *s != '\0'; s++) {
		const unsigned char c = (unsigned char)*s;

		if (needs_escape(c, is_path))
			put_bytes(p, code, (size_t)snprintf(code, sizeof(code),
			    is_path ? "%%%02X" : "&#%d;", c));
		else
			put_bytes(p, s, 1);
	}
}

/* Writes markup.  "%t" stands for a text and "%u" for a path; NULL is empty. */
static void
put(struct page *p, const char *markup, ...)
{
	va_list	 ap;

	va_start(ap, markup);
	while (*markup != '\0') {
		const size_t	 len = strcspn(markup, "%");

		put_bytes(p, markup, len);
		markup += len;
		if (*markup == '%') {
			put_escaped(p, va_arg(ap, const char *),
			    markup[1] == 'u');
			markup += 2;
		}
	}
	va_end(ap);
}

static bool
is_replaceable(const struct output *o, const char *name)
{
	SCOPED_FILE FILE *file = output_open_file(o->dir, name, O_RDONLY);
	SCOPED_LINE char *line = NULL;
	char trailer[64];
	uint64_t digest = SHEET_DIGEST;
	size_t cap = 0;
	ssize_t len;
	bool is_ours = false;

	if (file == NULL)
		return errno == ENOENT;
	while ((len = getline(&line, &cap, file)) > 0) {
		(void)snprintf(trailer, sizeof(trailer), TRAILER,
		    (unsigned long long)digest);
		is_ours = strcmp(line, trailer) == 0;
		digest = sheet_digest(digest, line, (size_t)len);
	}
	return is_ours;
}

/* Without a stored command, the user adds the option to the full one. */
static void
put_order(struct page *p, const char *folder)
{
	const struct batch *b = p->output->batch;
	bool lacks_secret = false;
	SCOPED_TEXT char *service = b->real != NULL ? mem_strdup("") :
	    service_words(b->cli, &lacks_secret);
	const bool is_whole = command_line_is_recallable() && service != NULL;
	SCOPED_TEXT char *path =
	    mem_printf("%s%s", text_if(*folder == '-', "./"), folder);
	SCOPED_TEXT char *word = words_quote(path);

	put(p, "<aside id=order aria-label=\"Your choices\" data-command=\"");
	if (is_whole)
		put(p, "payonce%t batch %t", service, word);
	put(p, "\" hidden><p><b id=price role=status></b> <label for=command>");
	if (is_whole)
		put(p, "The batch's owner runs this in the directory above "
		    "“<bdi>%t</bdi>”. It asks before it buys.%t", folder,
		    text_if(lacks_secret, " The database's password is left "
		    "out, so it must be in PGPASSWORD or ~/.pgpass."));
	else
		put(p, "The batch's owner adds this to the command that made "
		    "“<bdi>%t</bdi>”.", folder);
	put(p, "</label></p><textarea id=command rows=2 readonly></textarea>"
	    "<p><button id=copy>Copy</button> <button id=reset>Undo choices"
	    "</button></p></aside>\n");
}

static void
put_head(struct page *p, const char *folder)
{
	const struct batch *b = p->output->batch;
	SCOPED_TEXT char *money = job_money(b->cli, b->job.id);
	char count[96];

	(void)snprintf(count, sizeof(count), "%zu of %zu %s a result",
	    b->folder.succeeded, b->job.members,
	    plural(b->job.members, "row has", "rows have"));
	put(p, "<!DOCTYPE html>\n<html lang=en><head><meta charset=utf-8>"
	    "<meta name=viewport content=\"width=device-width, "
	    "initial-scale=1\"><title>%t</title><link rel=icon href=\"data:,\">"
	    "<style>\n", folder);
	put_bytes(p, page_style, strlen(page_style));
	put(p, "</style></head><body>\n<header><h1 dir=auto>%t</h1><p>%t · "
	    "<b id=total>%t</b>%t%t</p>", folder, count,
	    text_filled_or(money, "nothing spent"),
	    text_if(b->model != NULL, " · "), b->model);
	p->has_failed |= money == NULL;
	if (b->prompt.text != NULL)
		put(p, "<p class=prompt dir=auto>%t</p>", b->prompt.text);
	put(p, "<div id=tools hidden><input id=search type=search aria-label="
	    "Search placeholder=Search><select id=filter aria-label=Show>"
	    "<option value=\"\">All rows<option value=open>Without a result"
	    "<option value=several>With several takes<option value=chosen>"
	    "Your choices</select><p id=shown role=status></p><p class=keys>"
	    "Arrow keys move, Enter opens a row, N marks a new take, and C "
	    "goes to the command.</p></div></header>\n<nav id=pager hidden>"
	    "<button id=close>All rows</button><button id=previous>Previous"
	    "</button><button id=next>Next</button><p id=position></p><p "
	    "class=keys>← and → change the row, a digit chooses that take, N a "
	    "new one, and Esc closes.</p></nav>\n");
	put_order(p, folder);
	put(p, "<main>\n");
}

int
page_begin(struct output *o, struct page **ret)
{
	struct batch *b = o->batch;
	char path[PATH_MAX];

	(void)strlcpy(b->folder.page, "index.html", sizeof(b->folder.page));
	for (int n = 2; !is_replaceable(o, b->folder.page) && n < 1000; n++)
		(void)snprintf(b->folder.page, sizeof(b->folder.page),
		    "index_%d.html", n);
	if (!is_replaceable(o, b->folder.page) ||
	    realpath(b->out, path) == NULL)
		return output_fail(b);

	FILE *file = output_begin_listing(o);

	if (file == NULL)
		return output_fail(b);

	struct page *p = mem_alloc(sizeof(*p));

	*p = (struct page){ .output = o, .file = file, .digest = SHEET_DIGEST };
	put_head(p, basename(path));
	*ret = p;
	return 0;
}

/*
 * Returns whether it has shown a cell.  The page is sent on, and the request
 * may use only a part of a JSON cell.
 */
static bool
put_cells(struct page *p, const struct slot *s, const char *name)
{
	const struct batch *b = p->output->batch;
	struct jtext_iter it;
	struct jtext own = { "[]", 2 }, v;
	bool has_cell = false;

	p->has_failed |= answers_read_cells(b, s, &p->cells, &p->cells_cap,
	    &own) != 0;
	jtext_iter_init(&it, own);
	put(p, "<dl>");
	for (size_t n = 0; jtext_iter_next(&it, NULL, &v); n++) {
		if (!b->sheet.facts[n].is_shown || jtext_type(v) == JTEXT_NULL)
			continue;

		SCOPED_TEXT char *text = json_text_dup(v);
		const bool is_cut = strlen(text) > CELL_BYTES;

		if (is_cut)
			text[text_valid_len(text, CELL_BYTES)] = '\0';
		if (strchr("{[", *text) == NULL && strcmp(text, name) != 0) {
			put(p, "<dt>%t<dd dir=auto>%t%t", b->sheet.columns[n],
			    text, text_if(is_cut, "…"));
			has_cell = true;
		}
	}
	put(p, "</dl>");
	return has_cell;
}

void
page_begin_row(struct page *p, const struct slot *s, const PGresult *res,
    int first)
{
	const char	*name = db_text(res, first, "name");
	const char	*line = db_text(res, first, "line");
	const char	*prompt = NULL, *task = NULL;
	char		 takes[16];
	int		 end = first;

	for (; end < PQntuples(res) &&
	    strcmp(db_text(res, end, "line"), line) == 0; end++)
		if (db_bool(res, end, "is_current")) {
			prompt = db_text(res, end, "prompt");
			task = db_text(res, end, "task");
		}
	(void)snprintf(takes, sizeof(takes), "%d", end - first);
	if (p->rows == PARSED_ROWS)
		put(p, "</section><noscript><section>\n");
	else if (p->rows % GROUP_ROWS == 0)
		put(p, p->rows > 0 ? "</section><section>\n" : "<section>\n");
	p->rows++;
	/* page.js keeps a choice for as long as this state is the same. */
	put(p, "<article id=r%t data-name=\"%t\" data-state=%t.%t>", line, name,
	    task, takes);
	put(p, "<div class=cells><h2 dir=auto><a href=#r%t>%t</a></h2>", line,
	    name);
	if (!put_cells(p, s, name) && prompt != NULL)
		put(p, "<p class=asked dir=auto>%t</p>", prompt);
	put(p, "</div>");
	if (end - first > 1)
		put(p, "<p class=count>%t takes</p>", takes);
	put(p, "<div class=takes role=radiogroup aria-label=\"%t\">", name);
}

static void
put_file(struct page *p, const char *path, const char *row, const char *take)
{
	const char *dot = strrchr(path, '.');
	const char *type = dot != NULL ? dot + 1 : "";
	const char *player = NULL;

	if (fill_is_listed(CLIPS, type))
		player = "video";
	else if (fill_is_listed(SOUNDS, type))
		player = "audio";
	if (fill_is_listed(PICTURES, type))
		put(p, "<img loading=lazy src=\"%u\" alt=\"%t, take %t\">",
		    path, row, take);
	else if (player != NULL && p->players++ < PLAYERS_MAX)
		put(p, "<%t controls playsinline preload=none src=\"%u\"></%t>",
		    player, path, player);
	else if (player != NULL)
		put(p, "<div data-player=%t data-src=\"%u\"></div>", player,
		    path);
	put(p, "<a class=file href=\"%u\">%t</a>", path, path);
}

static void
put_choice(struct page *p, const PGresult *res, int row, const char *take,
    const char *state)
{
	put(p, "<label><input type=radio autocomplete=off name=r%t value=%t%t>",
	    db_text(res, row, "line"), take, state);
}

void
page_put_take(struct page *p, const PGresult *res, int row, const char *files)
{
	const char *take = db_text(res, row, "take");
	const char *status = db_text(res, row, "status");
	const char *fault = db_text(res, row, "fault");
	const bool is_current = db_bool(res, row, "is_current");
	const bool is_paid = strcmp(status, "SUCCEEDED") == 0;
	char path[2 * NAME_MAX], money[64];

	words_money(db_text(res, row, "cost"), db_text(res, row, "currency"),
	    money, sizeof(money));
	put(p, "<figure%t>", text_if(is_current, " class=current"));
	if (is_current)
		put_choice(p, res, row, take, " checked");
	else
		put_choice(p, res, row, take,
		    text_if(!db_bool(res, row, "may_choose"), " disabled"));
	put(p, " <b>Take %t</b>%t <span>%t%t%t</span></label>", take,
	    text_if(is_current, " current"),
	    text_if(db_bool(res, row, "is_estimate") && money[0], "about "),
	    text_filled_or(money, "cost unknown"),
	    text_if(db_bool(res, row, "is_earlier"), " · earlier request"));
	if (!is_paid || fault != NULL)
		put(p, "<p class=problem dir=auto><b>%t</b> %t</p>",
		    fault != NULL ? "unusable" : words_status(status),
		    db_text(res, row, "error"));
	else if (*files == '\0')
		put(p, "<p class=problem>This folder does not have the file."
		    "</p>");
	for (size_t len; *files != '\0'; files += len + (files[len] == '|')) {
		len = strcspn(files, "|");
		(void)snprintf(path, sizeof(path), "%.*s", (int)len, files);
		put_file(p, path, db_text(res, row, "name"), take);
	}
	if (db_text(res, row, "prompt") != NULL)
		put(p, "<figcaption dir=auto>%t</figcaption>",
		    db_text(res, row, "prompt"));
	put(p, "</figure>");
}

void
page_end_row(struct page *p, const PGresult *res, int last)
{
	const char	*price = db_text(res, last, "price");
	const char	*currency = db_text(res, last, "price_currency");
	char		 money[64];

	if (db_text(res, last, "next_take") != NULL) {
		words_money(price, currency, money, sizeof(money));
		put(p, "<figure class=new data-price=\"%t\" data-currency="
		    "\"%t\">", price, currency);
		put_choice(p, res, last, db_text(res, last, "next_take"), "");
		put(p, " <b>New take</b> <span>%t%t</span></label></figure>",
		    price != NULL ? "about " : "price unknown", money);
	}
	put(p, "</div>");
	if (db_text(res, last, "next_take") != NULL)
		put(p, "<button class=mark aria-pressed=false aria-label=\"New "
		    "take of %t\">New take</button>",
		    db_text(res, last, "name"));
	put(p, "</article>\n");
}

int
page_end(struct page *p, bool is_whole)
{
	struct batch	*b = p->output->batch;
	int		 rc = EXIT_CODE_FAILED;

	put(p, p->rows > PARSED_ROWS ? "</section></noscript>" : "</section>");
	put(p, "</main><script>\n");
	put_bytes(p, page_script, strlen(page_script));
	put(p, "</script></body></html>\n");
	p->has_failed |= fprintf(p->file, TRAILER,
	    (unsigned long long)p->digest) < 0;
	if (is_whole && !p->has_failed)
		rc = output_end_listing(p->output, p->file, b->folder.page,
		    false);
	else {
		if (is_whole)
			(void)output_fail(b);
		(void)fclose(p->file);
	}
	free(p->cells);
	mem_free(p);
	return rc;
}
