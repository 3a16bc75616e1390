/*
 * artifacts.c - finds the files and texts of a result by result.artifact.
 *
 * Owns nothing.  Most rules name a place and an encoding.  The rule "files"
 * searches a value of unknown shape, where a URL may also be a model's text.
 */
#include <string.h>
#include <strings.h>

#include "common/choice.h"
#include "common/err.h"
#include "common/mem.h"
#include "common/scope.h"
#include "common/signed_url.h"
#include "provider/links.h"
#include "provider/parts.h"
#include "provider/speech.h"

#define ARTIFACTS_MAX	1000
#define EXTENSION_MAX	16

/* An object or array that the search is in. */
struct level {
	struct jtext_iter	 iter;
	struct jtext		 value;
	bool			 is_prose;	/* an array with plain text */
};

/* Takes value over.  A value that is listed already is dropped. */
static int
add(struct poll_verdict *v, const char *encoding, char *value)
{
	SCOPED_TEXT char *taken = value;

	for (size_t i = 0; i < v->nartifacts; i++)
		if (strcmp(v->artifacts[i].value, taken) == 0)
			return 0;

	struct artifact *list = mem_grow(v->artifacts, v->nartifacts + 1,
	    sizeof(*list));

	if (list == NULL)
		return PO_ENOMEM;
	v->artifacts = list;

	char *copy = mem_strdup(encoding);

	if (copy == NULL)
		return PO_ENOMEM;
	list[v->nartifacts++] = (struct artifact){ .encoding = copy,
	    .value = scope_take(&taken) };
	return 0;
}

static bool
is_http(const char *text)
{
	return strncasecmp(text, "http:", 5) == 0 ||
	    strncasecmp(text, "https:", 6) == 0;
}

static bool
is_data_url(const char *text)
{
	const char *comma = strchr(text, ',');

	return strncasecmp(text, "data:", 5) == 0 && comma != NULL &&
	    comma - text > 12 && strncmp(comma - 7, ";base64", 7) == 0;
}

/*
 * Takes text over.  Several models put text where others put a URL; that is
 * skipped.  In a saved result a reference stands where a data: URL was, and the
 * caller checks that it names a file of the task.
 */
static int
take(const char *encoding, const struct view *view, char *text,
    struct poll_verdict *v)
{
	const bool is_url = strcmp(encoding, "url") == 0;
	const bool is_reference = view->answer == NULL &&
	    strncmp(text, ARTIFACT_MARK, strlen(ARTIFACT_MARK)) == 0;

	if (is_url && is_data_url(text))
		return add(v, "base64", text);
	if (!is_url && text[0] != '\0')
		return add(v, encoding, text);
	if (is_url &&
	    (is_reference || (is_http(text) && strstr(text, "://") != NULL)))
		return add(v, encoding, text);
	mem_free(text);
	return 0;
}

bool
artifacts_is_link_rule(const struct artifact_rule *rule)
{
	return strcmp(rule->encoding, "link") == 0 ||
	    strcmp(rule->encoding, "gemini_file") == 0;
}

static bool
is_inline(const char *link)
{
	return is_data_url(link) ||
	    strncmp(link, ARTIFACT_MARK, strlen(ARTIFACT_MARK)) == 0;
}

/*
 * Takes text over.  A link that cannot be downloaded, such as gs://, is listed
 * too, so that its task parks.
 */
static int
take_link(const struct provider *p, const struct artifact_rule *rule,
    const struct view *view, char *text, struct poll_verdict *v)
{
	char id[LINK_ID_MAX];

	if (text[0] == '\0' || is_inline(text))
		return take("url", view, text, v);
	if (strcmp(rule->encoding, "gemini_file") == 0 &&
	    link_file_id(text, id)) {
		mem_free(text);
		if ((text = link_file_url(p, id, LINK_DOWNLOAD)) == NULL)
			return PO_ENOMEM;
	}
	return add(v, "url", text);
}

static bool
has_media_extension(const char *url)
{
	static const char known[] = ".png.jpg.jpeg.webp.gif.avif.svg.tif.tiff"
	    ".exr.mp4.webm.mov.mkv.mp3.wav.flac.ogg.opus.m4a.aac.glb.gltf.obj"
	    ".fbx.ply.usdz.stl.zip.tar.gz.safetensors.npy.npz.srt.vtt.";
	char word[EXTENSION_MAX] = "";
	struct url_parts parts;
	const char *dot = NULL;
	size_t len = 0;

	if (url_split(url, &parts) < 0)
		return false;
	len = strcspn(parts.rest, "?#");
	if ((dot = memrchr(parts.rest, '.', len)) == NULL)
		return false;
	len -= (size_t)(dot - parts.rest);
	if (len + 2 > sizeof(word))
		return false;
	memcpy(word, dot, len);
	word[len] = '.';
	return strcasestr(known, word) != NULL;
}

/* A model's text must not make the worker call the API with the key. */
static bool
is_api_call(const struct provider *p, const char *url)
{
	struct url_parts base;

	return url_split(p->base, &base) == 0 && base.rest[0] != '\0' &&
	    strncasecmp(url, p->base, strlen(p->base)) == 0;
}

static bool
is_in_request(const struct task_context *task, const char *text)
{
	if (task == NULL || task->input == NULL)
		return false;
	if (memmem(task->input, task->input_len, text, strlen(text)) != NULL)
		return true;
	if (memchr(task->input, '\\', task->input_len) == NULL)
		return false;

	SCOPED_BUF struct buf clean = { .max = 6 * task->input_len + 1 };
	struct jtext string = {};

	if (jtext_clean(task->input, task->input_len, &clean) != 0)
		return false;
	/* The order may spell a character as an escape, as Go does with "&". */
	for (const char *at = buf_text(&clean);
	    jtext_next_string(&at, &string);) {
		SCOPED_TEXT char *decoded = NULL;

		if (jtext_dup_text(string, &decoded) == 0 &&
		    strstr(decoded, text) != NULL)
			return true;
	}
	return false;
}

/*
 * Whether a URL is a file of the result.  One at a host that is not allowed
 * counts if it clearly is a file, so that the task parks as artifact_lost
 * rather than succeeding without it.  url is the escaped text.
 */
static bool
is_file_url(const struct provider *p, const struct view *view, const char *text,
    const char *url, struct jtext key, const struct level *in)
{
	bool is_keyed = false;

	if (jtext_is(key, "url") &&
	    (jtext_child(in->value, "content_type").at != NULL ||
	    jtext_child(in->value, "file_name").at != NULL))
		return true;
	if (strpbrk(url, "\t\r\n") != NULL || is_api_call(p, url) ||
	    memmem(text_if(key.len > 0, key.at), key.len, "prompt\"", 7) !=
	    NULL)
		return false;
	/* A file's name may have spaces, but so has a sentence. */
	if (strchr(text, ' ') != NULL)
		return !in->is_prose && !jtext_is(key, "text") &&
		    strchr(strchr(text, ' '), '/') == NULL &&
		    has_media_extension(url);
	if (provider_check_download(p, url, &is_keyed) == 0)
		return true;
	if (in->is_prose || jtext_is(key, "text"))
		return false;
	return has_media_extension(url) ||
	    (signed_url_is_signed(url) && !is_in_request(view->task, text));
}

/* Takes text over. */
static int
take_if_file(const struct provider *p, const struct view *view, char *text,
    struct jtext key, const struct level *in, struct poll_verdict *v)
{
	SCOPED_TEXT char *taken = text;
	SCOPED_TEXT char *url = url_escape(text);

	if (url == NULL)
		return PO_ENOMEM;
	if (!is_file_url(p, view, text, url, key, in))
		return 0;
	return take("url", view, scope_take(&taken), v);
}

static void
enter(struct level *l, struct jtext value)
{
	struct jtext_iter it;
	struct jtext item = { 0 };

	*l = (struct level){ .value = value };
	jtext_iter_init(&l->iter, value);
	it = l->iter;
	while (!it.is_object && !l->is_prose &&
	    jtext_iter_next(&it, NULL, &item))
		l->is_prose = jtext_type(item) == JTEXT_STRING &&
		    !is_http(item.at + 1);
}

/* The rule "files": every string at or below value, in document order. */
static int
search(const struct provider *p, const struct view *view, struct jtext value,
    struct poll_verdict *v)
{
	struct level stack[JTEXT_DEPTH + JTEXT_DEPTH_OWN + 2] = { 0 };
	struct jtext key = { 0 };
	char *text = NULL;
	size_t depth = 0;
	int rc = 0;

	do {
		if (jtext_type(value) != JTEXT_STRING)
			enter(&stack[++depth], value);
		else if ((rc = jtext_dup_text(value, &text)) < 0)
			break;
		else if (is_http(text))
			rc = take_if_file(p, view, text, key, &stack[depth], v);
		else if (!is_data_url(text) || strchr(text, ' ') == NULL)
			rc = take("url", view, text, v);
		else
			mem_free(text);
		while (depth > 0 &&
		    !jtext_iter_next(&stack[depth].iter, &key, &value))
			depth--;
	} while (rc == 0 && depth > 0 && v->nartifacts <= ARTIFACTS_MAX);
	return rc;
}

/* Takes the value of a header or a member that a rule has selected. */
static int
take_selected(const struct provider *p, const struct artifact_rule *rule,
    const struct view *view, struct jtext value, bool is_header,
    struct poll_verdict *v)
{
	const bool is_search = strcmp(rule->encoding, "files") == 0;
	char *text = NULL;

	if (is_header)
		text = mem_strndup(value.at, value.len);
	else if (is_search)
		return search(p, view, value, v);
	else if (jtext_type(value) != JTEXT_STRING)
		return 0;
	else if (jtext_dup_text(value, &text) != 0)
		return PO_ENOMEM;
	if (text == NULL)
		return PO_ENOMEM;
	if (artifacts_is_link_rule(rule))
		return take_link(p, rule, view, text, v);
	return take(is_search ? "url" : rule->encoding, view, text, v);
}

static int
apply(const struct provider *p, const struct artifact_rule *rule,
    const struct view *view, struct poll_verdict *v)
{
	const bool may_be_speech = strcmp(rule->encoding, "files") != 0 &&
	    strcmp(rule->encoding, "text") != 0;
	struct selector_walk w;
	struct jtext at = {};
	bool is_header = false;

	selector_walk_init(&w, &rule->selector, view);
	while (v->nartifacts <= ARTIFACTS_MAX &&
	    selector_next(&w, &at, &is_header)) {
		const size_t before = v->nartifacts;
		const int rc = take_selected(p, rule, view, at, is_header, v);

		if (rc != 0)
			return rc;
		if (v->nartifacts > before && may_be_speech)
			speech_describe(&v->artifacts[before], NULL, w.parent,
			    view->task);
	}
	return 0;
}

int
artifacts_list_links(const struct provider *p, const struct view *view,
    struct poll_verdict *v)
{
	const struct artifact_rules *rules = &p->result_rules.artifacts;
	size_t kept = v->nartifacts, i = 0;
	int rc = 0;

	for (i = 0; rc == 0 && i < rules->count; i++)
		if (artifacts_is_link_rule(&rules->v[i]))
			rc = apply(p, &rules->v[i], view, v);
	for (i = kept; i < v->nartifacts; i++) {
		if (is_inline(v->artifacts[i].value)) {
			mem_free(v->artifacts[i].encoding);
			mem_free(v->artifacts[i].value);
		} else
			v->artifacts[kept++] = v->artifacts[i];
	}
	v->nartifacts = kept;
	return rc;
}

int
artifacts_list(const struct provider *p, const struct view *view,
    struct poll_verdict *v)
{
	const struct artifact_rules *rules = &p->result_rules.artifacts;
	size_t i = 0;
	int rc = 0;

	for (i = 0; rc == 0 && i < rules->count; i++)
		if (strcmp(rules->v[i].encoding, "text") != 0)
			rc = apply(p, &rules->v[i], view, v);
	if (v->nartifacts > ARTIFACTS_MAX)
		v->artifacts[ARTIFACTS_MAX].lost = "more than 1000 files";
	/* text counts only where no file was found */
	if (v->nartifacts > 0)
		return rc;
	for (i = 0; rc == 0 && i < rules->count; i++)
		if (strcmp(rules->v[i].encoding, "text") == 0)
			rc = apply(p, &rules->v[i], view, v);
	return rc;
}

int
poll_verdict_add_body(struct poll_verdict *v)
{
	char *none = mem_strdup("");

	if (none == NULL)
		return PO_ENOMEM;
	return add(v, "body", none);
}
