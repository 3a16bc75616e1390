/*
 * chat.c - exports prompt { } and answer { } in the form that SQL evaluates.
 */
#include <fnmatch.h>
#include <stdcountof.h>
#include <string.h>

#include "common/choice.h"
#include "common/err.h"
#include "provider/chat.h"
#include "provider/parts.h"
#include "common/jout.h"
#include "common/scope.h"
#include "common/text.h"

enum { PATH_BYTES_MAX = 1 << 16 };

static void
put_quoted(struct buf *path, const char *before, const char *s, size_t len)
{
	buf_puts(path, before);
	text_put_json(path, s, len);
}

/* "*[TYPE]", "*[!MEMBER]" or "*[!MEMBER=TEXT]", without "*[" and "]". */
static void
put_filter(struct buf *path, const char *s, size_t len)
{
	const char *equals = memchr(s, '=', len);
	const char *end = text_or(equals, s + len);

	if (*s != '!') {
		put_quoted(path, "[*] ? (@.type == ", s, len);
		buf_putc(path, ')');
		return;
	}
	put_quoted(path, "[*] ? (!exists(@.", s + 1, (size_t)(end - s) - 1);
	if (equals == NULL)
		buf_puts(path, " ? (@ == true");
	else if (equals + 2 == s + len && equals[1] == '*')
		buf_puts(path, " ? (@ != null && (@.type() != \"string\" "
		    "|| @ != \"\")");
	else
		put_quoted(path, " ? (@ == ", equals + 1,
		    len - (size_t)(equals + 1 - s));
	buf_puts(path, ")))");
}

/* "*[!A][!B]", without "*[".  In a lax path, [*] of an object is itself. */
static void
put_filters(struct buf *path, const char *s)
{
	const char *end;

	while (*s == '!' && (end = strstr(s, "][!")) != NULL) {
		put_filter(path, s, (size_t)(end - s));
		s = end + strlen("][");
	}
	put_filter(path, s, strlen(s) - 1);
}

static void
put_segment(struct buf *path, const char *s)
{
	const size_t len = strlen(s);

	if (strcmp(s, "*") == 0)
		buf_puts(path, "[*]");
	else if (strncmp(s, "*[", 2) == 0 && s[len - 1] == ']')
		put_filters(path, s + 2);
	else if (len > 0 && len < 9 && strspn(s, "0123456789") == len &&
	    (len == 1 || *s != '0'))
		buf_printf(path, "[%s]", s);
	else
		put_quoted(path, ".", s, len);
}

static void
put_path(struct buf *out, const struct selector *sel)
{
	SCOPED_BUF struct buf path = { .max = PATH_BYTES_MAX };

	if (sel->header != NULL)	/* a result has no headers */
		return;
	buf_putc(&path, '$');
	for (size_t i = 0; i < sel->count; i++)
		put_segment(&path, sel->segments[i]);
	jout_string(out, NULL, buf_text(&path));
	out->has_failed |= path.has_failed;
}

static void
put_paths(struct buf *out, const char *name, const struct selectors *list)
{
	jout_array(out, name);
	for (size_t i = 0; i < list->count; i++)
		put_path(out, &list->v[i]);
	jout_end_array(out);
}

static void
put_words(struct buf *out, const char *name, const struct words *list)
{
	jout_array(out, name);
	for (size_t i = 0; i < list->count; i++)
		jout_string(out, NULL, list->v[i]);
	jout_end_array(out);
}

static bool
is_same_file(const struct desc *d, const char *key, const char *other)
{
	const struct desc_item	*a = desc_find(d, key);
	const struct desc_item	*b = desc_find(d, other);

	return a != NULL && b != NULL && text_is_same(a->file, b->file);
}

/*
 * answer.text defaults to the texts of result.artifact.  These also follow
 * where another file has overridden them, since that describes another API.
 */
static void
put_text_paths(struct buf *out, const struct provider *p, const struct desc *d)
{
	const struct artifact_rules *rules = &p->result_rules.artifacts;

	jout_array(out, "text");
	for (size_t i = 0; i < p->answer.text.count; i++)
		put_path(out, &p->answer.text.v[i]);
	if (!is_same_file(d, "answer.text", "result.artifact"))
		for (size_t i = 0; i < rules->count; i++)
			if (strcmp(rules->v[i].encoding, "text") == 0)
				put_path(out, &rules->v[i].selector);
	jout_end_array(out);
}

/*
 * "prompt" builds the input that a row's key hashes, and is all that earlier
 * releases know.  A file that overrides a template also keys its rows by it.
 */
static void
put_keyed(struct buf *out, const struct prompt_rules *r, const struct desc *d)
{
	jout_object(out, "prompt");
	if (is_same_file(d, "prompt.keyed_body", "prompt.body"))
		jout_optional(out, "body", r->keyed_body);
	else
		jout_optional(out, "body", r->body);
	if (is_same_file(d, "prompt.keyed_document", "prompt.document"))
		jout_optional(out, "document", r->keyed_document);
	else
		jout_optional(out, "document", r->document);
	jout_optional(out, "system", r->system);
	jout_optional(out, "text", r->text);
	jout_optional(out, "image", r->image);
	jout_optional(out, "link", r->link);
	jout_optional(out, "schema", r->schema);
	jout_end_object(out);
}

/* The templates of a row's key that come from the user's settings, if any. */
static void
put_own(struct buf *out, const struct desc *d)
{
	static const char *const keys[] = { "prompt.body", "prompt.keyed_body",
	    "prompt.document", "prompt.keyed_document", "prompt.system",
	    "prompt.text", "prompt.image", "prompt.link", "prompt.schema" };
	SCOPED_BUF struct buf all = { .max = 1 << 24 };

	for (size_t i = 0; i < countof(keys); i++) {
		const struct desc_item *item = desc_find(d, keys[i]);

		if (item != NULL && item->nvalues > 0 &&
		    strstr(text_or_empty(item->file), "/providers.d/") == NULL)
			buf_printf(&all, "%s=%s;", keys[i], item->values[0]);
	}
	if (buf_left(&all) > 0)
		jout_string(out, "own_prompt", buf_text(&all));
	out->has_failed |= all.has_failed;
}

/* A file that overrides body alone means it for every model. */
static bool
has_model_bodies(const struct desc *d)
{
	return is_same_file(d, "prompt.model_bodies", "prompt.body") ||
	    !is_same_file(d, "prompt.model_bodies", "submit.body");
}

static void
put_request(struct buf *out, const struct prompt_rules *r, const struct desc *d)
{
	jout_object(out, "request");
	jout_optional(out, "body", r->body);
	jout_optional(out, "document", r->document);
	jout_optional(out, "other_schema", r->other_schema);
	jout_optional(out, "max_tokens", r->max_tokens);
	if (r->model_bodies.count > 0 && has_model_bodies(d))
		put_words(out, "model_bodies", &r->model_bodies);
	put_words(out, "schema_models", &r->schema_models);
	put_words(out, "keywords", &r->keywords);
	put_words(out, "demands", &r->demands);
	jout_end_object(out);
}

static void
put_prompt(struct buf *out, const struct prompt_rules *r, const struct desc *d)
{
	put_keyed(out, r, d);
	put_request(out, r, d);
	put_own(out, d);
	/* A copy with a request of its own may take other inputs. */
	if (is_same_file(d, "prompt.requires", "submit.url") &&
	    is_same_file(d, "prompt.requires", "submit.body"))
		put_words(out, "requires", &r->requires);
}

/* Whether the request asks the vendor to keep it and its answer. */
static bool
asks_to_store(const struct desc *d)
{
	const struct desc_item	*body = desc_find(d, "submit.body");

	return body != NULL && body->nvalues > 0 && fnmatch("*\"store\"*( ):"
	    "*( )true*", body->values[0], FNM_EXTMATCH) == 0;
}

static bool
returns_files(const struct provider *p)
{
	const struct artifact_rules	*rules = &p->result_rules.artifacts;

	for (size_t i = 0; i < rules->count; i++)
		if (strcmp(rules->v[i].encoding, "text") != 0)
			return true;
	return false;
}

/*
 * A copy of a file inherits media_models.  But a task's input and artifacts
 * show nothing if the copy sets the modalities itself, or stores no files.
 */
static bool
can_miss_media(const struct provider *p, const struct desc *d)
{
	const struct desc_item	*body = desc_find(d, "submit.body");

	if (p->answer.media_models.count == 0 || !returns_files(p))
		return false;
	return body == NULL || body->nvalues == 0 ||
	    strcasestr(body->values[0], "modalities") == NULL;
}

int
chat_put_rules(const struct provider *p, const struct desc *d, struct buf *out)
{
	const struct answer_rules *a = &p->answer;
	const struct desc_item *url = desc_find(d, "submit.url");

	/* The caller may have written a member's name, so no comma is due. */
	buf_putc(out, '{');
	put_text_paths(out, p, d);
	put_paths(out, "delta", &a->delta);
	put_paths(out, "tool", &a->tool);
	put_paths(out, "arguments", &a->arguments);
	put_paths(out, "embedding", &a->embedding);
	put_paths(out, "refusal", &a->refusal);
	put_paths(out, "stop", &a->stop);
	put_words(out, "complete", &a->complete);
	put_words(out, "truncated", &a->truncated);
	put_words(out, "refused", &a->refused);
	if (can_miss_media(p, d))
		put_words(out, "media_models", &a->media_models);
	jout_optional(out, "thought_end", a->thought_end);
	jout_optional(out, "thought_start", a->thought_start);
	if (url != NULL)
		jout_optional(out, "url", url->values[0]);
	put_prompt(out, &p->prompt, d);
	if (asks_to_store(d))
		jout_bool(out, "stores", true);
	if (returns_files(p))
		jout_bool(out, "returns_files", true);
	jout_bool(out, "sets_model", body_uses(&p->submit, PLACE_MODEL));
	jout_end_object(out);
	return buf_status(out);
}

const char *
provider_text_model(const struct provider *p)
{
	return p->prompt.model;
}
