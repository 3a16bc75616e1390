/*
 * chat.c - exports prompt { } and answer { } in the form that SQL evaluates.
 */
#include <fnmatch.h>
#include <string.h>

#include "common/err.h"
#include "provider/chat.h"
#include "provider/parts.h"
#include "common/text.h"

enum { PATH_BYTES_MAX = 1 << 16 };

static int
put_string(struct buf *out, const char *before, const char *s, size_t len)
{
	return buf_puts(out, before) != 0 ? PO_ENOMEM :
	    text_put_json(out, s, len);
}

/* "*[TYPE]", "*[!MEMBER]" or "*[!MEMBER=TEXT]", without "*[" and "]". */
static int
put_filter(struct buf *path, const char *s, size_t len)
{
	const char	*equals = memchr(s, '=', len);
	const char	*end = equals != NULL ? equals : s + len;
	int		 rc;

	if (*s != '!')
		return put_string(path, "[*] ? (@.type == ", s, len) != 0 ?
		    PO_ENOMEM : buf_putc(path, ')');
	rc = put_string(path, "[*] ? (!exists(@.", s + 1,
	    (size_t)(end - s) - 1);
	if (rc == 0 && equals != NULL && equals + 2 == s + len &&
	    equals[1] == '*')
		rc = buf_puts(path, " ? (@ != null && (@.type() != \"string\" "
		    "|| @ != \"\")");
	else if (rc == 0)
		rc = equals == NULL ? buf_puts(path, " ? (@ == true") :
		    put_string(path, " ? (@ == ", equals + 1,
		    len - (size_t)(equals + 1 - s));
	return rc != 0 ? rc : buf_puts(path, ")))");
}

/* "*[!A][!B]", without "*[".  In a lax path, [*] of an object is itself. */
static int
put_filters(struct buf *path, const char *s)
{
	const char	*end;

	while (*s == '!' && (end = strstr(s, "][!")) != NULL) {
		if (put_filter(path, s, (size_t)(end - s)) != 0)
			return PO_ENOMEM;
		s = end + strlen("][");
	}
	return put_filter(path, s, strlen(s) - 1);
}

static int
put_segment(struct buf *path, const char *s)
{
	const size_t	 len = strlen(s);

	if (strcmp(s, "*") == 0)
		return buf_puts(path, "[*]");
	if (strncmp(s, "*[", 2) == 0 && s[len - 1] == ']')
		return put_filters(path, s + 2);
	if (len > 0 && len < 9 && strspn(s, "0123456789") == len &&
	    (len == 1 || *s != '0'))
		return buf_printf(path, "[%s]", s);
	return put_string(path, ".", s, len);
}

/* The separator before a member or an element. */
static const char *
comma(const struct buf *out)
{
	return strchr("[{", buf_text(out)[buf_left(out) - 1]) ? "" : ",";
}

static int
put_path(struct buf *out, const struct selector *sel)
{
	struct buf	 path;
	int		 rc;

	if (sel->header != NULL)	/* a result has no headers */
		return 0;
	buf_init(&path, PATH_BYTES_MAX);
	rc = buf_putc(&path, '$');
	for (size_t i = 0; rc == 0 && i < sel->count; i++)
		rc = put_segment(&path, sel->segments[i]);
	if (rc == 0)
		rc = put_string(out, comma(out), buf_text(&path),
		    buf_left(&path));
	buf_done(&path);
	return rc;
}

static int
put_paths(struct buf *out, const char *name, const struct selectors *list)
{
	int	 rc = buf_printf(out, ",\"%s\":[", name);

	for (size_t i = 0; rc == 0 && i < list->count; i++)
		rc = put_path(out, &list->v[i]);
	return rc != 0 ? rc : buf_putc(out, ']');
}

static int
put_words(struct buf *out, const char *name, const struct words *list)
{
	int	 rc = buf_printf(out, "%s\"%s\":[", comma(out), name);

	for (size_t i = 0; rc == 0 && i < list->count; i++)
		rc = put_string(out, comma(out), list->v[i],
		    strlen(list->v[i]));
	return rc != 0 ? rc : buf_putc(out, ']');
}

static int
put_text(struct buf *out, const char *name, const char *text)
{
	if (text == NULL)
		return 0;
	return buf_printf(out, "%s\"%s\":", comma(out), name) != 0 ? PO_ENOMEM :
	    text_put_json(out, text, strlen(text));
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
static int
put_text_paths(struct buf *out, const struct provider *p, const struct desc *d)
{
	const struct artifact_rules	*rules = &p->result_rules.artifacts;
	int				 rc = buf_puts(out, "\"text\":[");

	for (size_t i = 0; rc == 0 && i < p->answer.text.count; i++)
		rc = put_path(out, &p->answer.text.v[i]);
	if (!is_same_file(d, "answer.text", "result.artifact"))
		for (size_t i = 0; rc == 0 && i < rules->count; i++)
			if (strcmp(rules->v[i].encoding, "text") == 0)
				rc = put_path(out, &rules->v[i].selector);
	return rc != 0 ? rc : buf_putc(out, ']');
}

static int
put_texts(struct buf *out, const char *const (*members)[2])
{
	int	 rc = 0;

	for (; rc == 0 && (*members)[0] != NULL; members++)
		rc = put_text(out, (*members)[0], (*members)[1]);
	return rc;
}

/*
 * "prompt" builds the input that a row's key hashes, and is all that earlier
 * releases know.  A file that overrides a template also keys its rows by it.
 */
static int
put_keyed(struct buf *out, const struct prompt_rules *r, const struct desc *d)
{
	const char *const	 members[][2] = {
		{ "body", is_same_file(d, "prompt.keyed_body", "prompt.body") ?
		    r->keyed_body : r->body },
		{ "document", is_same_file(d, "prompt.keyed_document",
		    "prompt.document") ? r->keyed_document : r->document },
		{ "system", r->system }, { "text", r->text },
		{ "image", r->image }, { "link", r->link },
		{ "schema", r->schema }, { NULL, NULL }
	};

	return buf_puts(out, ",\"prompt\":{") != 0 ||
	    put_texts(out, members) != 0 ? PO_ENOMEM : buf_putc(out, '}');
}

/* The templates of a row's key that come from the user's settings, if any. */
static int
put_own(struct buf *out, const struct desc *d)
{
	static const char *const keys[] = { "prompt.body", "prompt.keyed_body",
	    "prompt.document", "prompt.keyed_document", "prompt.system",
	    "prompt.text", "prompt.image", "prompt.link", "prompt.schema" };
	const struct desc_item	*item;
	struct buf		 all;
	int			 rc = 0;

	buf_init(&all, 1 << 24);
	for (size_t i = 0; rc == 0 && i < sizeof(keys) / sizeof(*keys); i++)
		if ((item = desc_find(d, keys[i])) != NULL &&
		    item->nvalues > 0 && (item->file == NULL ||
		    strstr(item->file, "/providers.d/") == NULL))
			rc = buf_printf(&all, "%s=%s;", keys[i],
			    item->values[0]);
	if (rc == 0 && buf_left(&all) > 0)
		rc = put_text(out, "own_prompt", buf_text(&all));
	buf_done(&all);
	return rc;
}

/* A file that overrides body alone means it for every model. */
static bool
has_model_bodies(const struct desc *d)
{
	return is_same_file(d, "prompt.model_bodies", "prompt.body") ||
	    !is_same_file(d, "prompt.model_bodies", "submit.body");
}

static int
put_request(struct buf *out, const struct prompt_rules *r, const struct desc *d)
{
	const char *const	 members[][2] = {
		{ "body", r->body }, { "document", r->document },
		{ "other_schema", r->other_schema },
		{ "max_tokens", r->max_tokens }, { NULL, NULL }
	};

	return buf_puts(out, ",\"request\":{") != 0 ||
	    put_texts(out, members) != 0 ||
	    (r->model_bodies.count > 0 && has_model_bodies(d) &&
	    put_words(out, "model_bodies", &r->model_bodies) != 0) ||
	    put_words(out, "schema_models", &r->schema_models) != 0 ||
	    put_words(out, "keywords", &r->keywords) != 0 ||
	    put_words(out, "demands", &r->demands) != 0 ? PO_ENOMEM :
	    buf_putc(out, '}');
}

static int
put_prompt(struct buf *out, const struct provider *p, const struct desc *d)
{
	const struct prompt_rules	*r = &p->prompt;
	int				 rc = put_keyed(out, r, d);

	if (rc == 0)
		rc = put_request(out, r, d);
	if (rc == 0)
		rc = put_own(out, d);
	/* A copy with a request of its own may take other inputs. */
	if (rc == 0 && is_same_file(d, "prompt.requires", "submit.url") &&
	    is_same_file(d, "prompt.requires", "submit.body"))
		rc = put_words(out, "requires", &r->requires);
	return rc;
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
	const struct answer_rules	*a = &p->answer;
	const struct desc_item		*url = desc_find(d, "submit.url");
	const bool			 is_passed = !body_uses(&p->submit,
					    PLACE_MODEL);

	return buf_putc(out, '{') != 0 || put_text_paths(out, p, d) != 0 ||
	    put_paths(out, "delta", &a->delta) != 0 ||
	    put_paths(out, "tool", &a->tool) != 0 ||
	    put_paths(out, "arguments", &a->arguments) != 0 ||
	    put_paths(out, "embedding", &a->embedding) != 0 ||
	    put_paths(out, "refusal", &a->refusal) != 0 ||
	    put_paths(out, "stop", &a->stop) != 0 ||
	    put_words(out, "complete", &a->complete) != 0 ||
	    put_words(out, "truncated", &a->truncated) != 0 ||
	    put_words(out, "refused", &a->refused) != 0 ||
	    (can_miss_media(p, d) &&
	    put_words(out, "media_models", &a->media_models) != 0) ||
	    put_text(out, "thought_end", a->thought_end) != 0 ||
	    put_text(out, "thought_start", a->thought_start) != 0 ||
	    put_text(out, "url", url != NULL ? url->values[0] : NULL) != 0 ||
	    put_prompt(out, p, d) != 0 ||
	    (asks_to_store(d) && buf_puts(out, ",\"stores\":true") != 0) ||
	    (returns_files(p) &&
	    buf_puts(out, ",\"returns_files\":true") != 0) ||
	    buf_printf(out, ",\"sets_model\":%s}", is_passed ? "false" :
	    "true") != 0 ? PO_ENOMEM : 0;
}

const char *
provider_text_model(const struct provider *p)
{
	return p->prompt.model;
}
