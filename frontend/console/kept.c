/*
 * kept.c - the latest posted forms and their results, for redirects.
 *
 * A POST is redirected to a page that only reads, so a reload or the Back
 * button sends nothing.  A selection can be too long for an address, which
 * therefore has a key.  A short selection is in the address too, since a reload
 * of payonce replaces this process.  Losing an entry is harmless: it is the
 * database that refuses a repeated decision.
 */
#include <stdlib.h>
#include <string.h>

#include "common/mem.h"
#include "common/scope.h"
#include "common/sha256.h"
#include "common/text.h"
#include "frontend/console/console.h"

static constexpr size_t QUERY_MAX = 1500;
static constexpr size_t PROOF_LEN = 32;

void
kept_new_key(struct page *p)
{
	(void)snprintf(p->key, sizeof(p->key), "%08x%08x", arc4random(),
	    arc4random());
}

static void
clear(struct kept *k)
{
	mem_free(k->form);
	if (k->result != NULL)
		evbuffer_free(k->result);
	memset(k, 0, sizeof(*k));
}

void
kept_free(struct console *c)
{
	for (size_t i = 0; i < KEPT_MAX; i++)
		clear(&c->kept[i]);
}

/*
 * Writes the form's selection as a query, and a digest that only this account's
 * pages can have led to.  False: it is too long.  Notes stay out of addresses.
 */
static bool
write_query(const struct page *p, struct buf *query,
    char ret_proof[SHA256_TEXT])
{
	const struct evkeyval *f;

	buf_init(query, QUERY_MAX);
	TAILQ_FOREACH(f, &p->form, next) {
		if (f->value[0] == '\0' || (strcmp(f->key, "id") != 0 &&
		    strcmp(f->key, "action") != 0 &&
		    strcmp(f->key, "job") != 0 &&
		    strncmp(f->key, "found-", strlen("found-")) != 0))
			continue;

		char *name = evhttp_encode_uri(f->key);
		char *value = evhttp_encode_uri(f->value);
		bool is_put = name != NULL && value != NULL &&
		    buf_printf(query, "%s=%s&", name, value) == 0;

		free(name);
		free(value);
		if (!is_put)
			return false;
	}

	SCOPED_TEXT char *text = mem_printf("%s %s", p->token, buf_text(query));
	if (sha256_text(text, strlen(text), ret_proof) != 0)
		return false;
	ret_proof[PROOF_LEN] = '\0';
	return true;
}

static bool
has_selection_in_address(const struct page *p)
{
	SCOPED_BUF struct buf query = {};
	char proof[SHA256_TEXT];

	return !p->account->is_reader && write_query(p, &query, proof) &&
	    text_is_same(html_field(p, "proof"), proof);
}

/* Takes the page's body. */
static struct kept *
keep(struct page *p, const char *prefix, const char *query)
{
	struct console	*c = p->console;
	struct kept	*k = &c->kept[c->next_kept];
	char		 location[QUERY_MAX + 128];

	c->next_kept = (c->next_kept + 1) % KEPT_MAX;
	clear(k);
	memcpy(k->key, p->key, sizeof(k->key));
	k->account = p->account;
	k->form = p->body;
	p->body = NULL;
	(void)snprintf(location, sizeof(location), "%s%s%s", prefix, k->key,
	    query);
	if (evhttp_add_header(p->headers, "Location", location) != 0)
		p->is_short = true;
	return k;
}

int
kept_redirect(struct page *p, const char *prefix, const char *problem)
{
	SCOPED_BUF struct buf fields = {};
	char proof[SHA256_TEXT], query[QUERY_MAX + 64] = "";

	if (write_query(p, &fields, proof))
		(void)snprintf(query, sizeof(query), "?%sproof=%.32s",
		    buf_text(&fields), proof);
	keep(p, prefix, query)->problem = problem;
	return 303;
}

int
kept_result(struct page *p, int status)
{
	struct evbuffer *empty = evbuffer_new();
	if (empty == NULL)
		return status;

	struct kept *k = keep(p, "/done/", "");
	k->result = p->out;
	k->status = status;
	p->out = empty;
	return 303;
}

static const struct kept *
find(const struct page *p)
{
	for (size_t i = 0; i < KEPT_MAX; i++) {
		const struct kept	*k = &p->console->kept[i];

		if (k->account == p->account && strcmp(k->key, p->path) == 0)
			return k;
	}
	return NULL;
}

static int
expired(struct page *p)
{
	p->is_static = true;
	html_begin(p, "", "This page has expired");
	html_put(p, "<p>Opening it has changed nothing. A task's history shows "
	    "what was decided about it, and <a href=\"/\">Home</a> what still "
	    "waits.</p>");
	html_end(p);
	return 404;
}

int
kept_form_page(struct page *p, int (*show)(struct page *))
{
	const struct kept *k = find(p);

	p->is_static = true;
	if (k == NULL && has_selection_in_address(p))
		return show(p);
	if (k == NULL)
		return expired(p);
	evhttp_clear_headers(&p->form);
	if (evhttp_parse_query_str(k->form, &p->form) != 0)
		return expired(p);
	p->problem = k->problem;
	return show(p);
}

int
kept_result_page(struct page *p)
{
	const struct kept *k = find(p);
	if (k == NULL || k->result == NULL)
		return expired(p);

	const unsigned char *text = evbuffer_pullup(k->result, -1);
	p->is_short = text == NULL ||
	    evbuffer_add(p->out, text, evbuffer_get_length(k->result)) != 0;
	return k->status;
}
