/*
 * result.c - a provider's result as the row can hold it; see result.h.
 *
 * Owns nothing.  Bytes leave the JSON only when they are durable in a file.
 */
#include "transfer/result.h"

#include <sys/param.h>

#include <stdio.h>
#include <string.h>

#include "common/buf.h"
#include "common/err.h"
#include "common/jtext.h"
#include "common/mem.h"
#include "common/text.h"

/* Encoded bytes as short as this stay on the row, beside their file. */
#define RESULT_SHORT	100

static int	result_end(struct buf *, const char *entries, char **ret,
		    size_t *ret_len);
static int	result_put_marks(struct body *, struct poll_verdict *,
		    char **marks, bool has_literals);
static int	result_tag(const char *text, char ret[SHA256_TEXT]);
static int	result_decode(struct attempt,
		    const struct body *, struct artifact *, size_t number,
		    const char *tag, char **ret);
static int	result_list_saved(struct attempt,
		    const char *text, size_t len, struct poll_verdict *);
static int	result_answer_mark(struct body *, char **ret);
static int	result_name_answer(struct body *, struct poll_verdict *);
static int	result_refuse(struct poll_verdict *);
static int	result_answer_of(struct attempt,
		    const char *text, size_t len, char **ret);
static int	result_read_answer(struct attempt,
		    const char *path, struct body *, struct poll_verdict *);

/*
 * All artifacts leave the text in one pass, or none.  So without memory the
 * result is still whole, and can be prepared again.
 */
int
result_prepare(struct attempt of, struct body *b,
    struct poll_verdict *v)
{
	char **marks = mem_array(v->nartifacts + 1, sizeof(*marks));
	char tag[SHA256_TEXT] = "";
	size_t i = 0;
	int rc = marks != NULL ? result_tag(v->result, tag) : PO_ENOMEM;

	for (i = 0; rc == 0 && i < v->nartifacts; i++)
		rc = result_decode(of, b, &v->artifacts[i], i, tag,
		    &marks[i]);
	if (rc == 0 && v->result != NULL)
		rc = result_put_marks(b, v, marks, tag[0] != '\0');
	for (i = 0; marks != NULL && i < v->nartifacts; i++)
		mem_free(marks[i]);
	mem_free(marks);
	if (rc == 0 && (v->result == NULL || strlen(v->result) > RESULT_MAX))
		rc = result_name_answer(b, v);
	return rc;
}

/* Takes the text of a JSON string as the next artifact. */
static int
result_add(struct poll_verdict *v, const char *encoding, struct jtext string)
{
	struct artifact *list = mem_grow(v->artifacts, v->nartifacts + 1,
	    sizeof(*list)), *a = NULL;

	if (list == NULL)
		return PO_ENOMEM;
	v->artifacts = list;
	a = &list[v->nartifacts++];
	*a = (struct artifact){ .encoding = mem_strdup(encoding) };
	return a->encoding != NULL && jtext_dup_text(string, &a->value) == 0 ?
	    0 : PO_ENOMEM;
}

/* Returns 1 with the verdict if the result is that of a stream, else 0. */
static int
result_read_stream(const char *text, size_t len, struct poll_verdict *ret)
{
	struct poll_verdict v = {
		.class = POLL_DONE, .progress = -1, .retry_after_ms = -1
	};
	struct jtext path = { 0 }, events = { 0 }, output = { 0 };
	struct jtext links = { 0 }, link = { 0 };
	struct jtext_iter it;
	struct buf clean;
	int rc = 0;

	if (memmem(text, len, "\"stream", 7) == NULL)
		return 0;
	buf_init(&clean, 6 * len + 64);
	if ((rc = jtext_clean_saved(text, len, &clean)) == 0) {
		output = jtext_child(jtext_of(&clean), "output");
		path = jtext_child(jtext_of(&clean), "stream_path");
		events = path.at != NULL ? path : jtext_child(jtext_of(&clean),
		    "stream");
	}
	if (output.at != NULL && jtext_type(events) == JTEXT_STRING) {
		links = jtext_child(jtext_of(&clean), "links");
		v.result = mem_printf("{\"output\":%.*s,\"stream%s\":%.*s"
		    "%s%.*s}", (int)output.len, output.at,
		    path.at != NULL ? "_path" : "", (int)events.len, events.at,
		    links.at != NULL ? ",\"links\":" : "", (int)links.len,
		    links.at != NULL ? links.at : "");
		rc = v.result != NULL ? 1 : PO_ENOMEM;
	}
	jtext_iter_init(&it, links);
	while (rc == 1 && jtext_iter_next(&it, NULL, &link))
		if (result_add(&v, "url", link) != 0)
			rc = PO_ENOMEM;
	if (rc == 1 && path.at != NULL && result_add(&v, "body", path) != 0)
		rc = PO_ENOMEM;
	buf_done(&clean);
	if (rc == 1)
		*ret = v;
	else
		poll_verdict_done(&v);
	return rc == 1 || rc == PO_ENOMEM ? rc : 0;
}

static int
result_put_links(struct buf *b, const struct poll_verdict *links)
{
	const char *url = NULL;
	int rc = 0;

	for (size_t i = 0; rc == 0 && i < links->nartifacts; i++) {
		url = links->artifacts[i].value;
		if ((rc = buf_puts(b, i == 0 ? ",\"links\":[" : ",")) == 0)
			rc = text_put_json(b, url, strlen(url));
	}
	return rc == 0 && links->nartifacts > 0 ? buf_putc(b, ']') : rc;
}

int
result_of_stream(const char *summary, const struct poll_verdict *links,
    const char *text, struct body *body, struct poll_verdict *ret)
{
	struct buf b;
	char *mark = NULL;
	int rc = text == NULL ? result_answer_mark(body, &mark) : 0;

	buf_init(&b, LIM_JSON);
	if (rc == 0)
		rc = buf_printf(&b, "{\"output\":%s,\"stream%s\":", summary,
		    text == NULL ? "_path" : "");
	if (text == NULL)
		text = mark;
	if (rc == 0 && (rc = text_put_json(&b, text, strlen(text))) == 0 &&
	    (rc = result_put_links(&b, links)) == 0)
		rc = buf_putc(&b, '}');
	/* Without files, reading the result back would only copy it. */
	if (rc == 0 && mark == NULL && links->nartifacts == 0)
		*ret = (struct poll_verdict){ .class = POLL_DONE,
		    .progress = -1, .retry_after_ms = -1,
		    .result = buf_steal(&b, NULL) };
	else if (rc == 0)
		rc = result_read_stream(buf_text(&b), buf_left(&b), ret) == 1 ?
		    0 : PO_ENOMEM;
	buf_done(&b);
	mem_free(mark);
	return rc;
}

int
result_read_saved(struct attempt of, const char *text,
    size_t len, struct poll_verdict *ret)
{
	struct body b;
	char *path = NULL;
	int rc = 0;

	if (len > BODY_TEXT_MAX)
		return result_refuse(ret);
	if ((rc = result_read_stream(text, len, ret)) != 0)
		return rc < 0 ? rc : 0;
	if ((rc = result_answer_of(of, text, len, &path)) < 0)
		return rc;
	if (path == NULL)
		return result_list_saved(of, text, len, ret);
	body_init(&b, of.state_dir, of.task, of.attempt);
	rc = result_read_answer(of, path, &b, ret);
	if (rc == 0 && (rc = result_prepare(of, &b, ret)) < 0)
		poll_verdict_done(ret);
	/* A row of a vendor batch has its cost already, at the batch rates. */
	if (rc == 0 && memmem(text, len, "\"is_priced\"", 11) != NULL) {
		mem_free(ret->cost);
		ret->cost = NULL;
	}
	body_done(&b);
	mem_free(path);
	return rc;
}

int
result_compose(const char *saved, size_t len, const char *entries, char **ret,
    size_t *ret_len)
{
	struct buf b;
	int rc = PO_ENOMEM;

	buf_init(&b, LIM_JSON);
	if (buf_puts(&b, "{\"output\":") == 0 &&
	    buf_put(&b, len > 0 ? saved : "null", len > 0 ? len : 4) == 0)
		rc = result_end(&b, entries, ret, ret_len);
	buf_done(&b);
	return rc;
}

/*
 * The saved object is opened again at its last brace, so nothing but blanks may
 * stand behind that.
 */
int
result_finish(const char *saved, size_t len, const char *entries, char **ret,
    size_t *ret_len)
{
	struct buf b;
	int rc = PO_ENOMEM;

	while (len > 0 && strchr(" \t\r\n", saved[len - 1]) != NULL)
		len--;
	if (len < 3 || saved[0] != '{' || saved[len - 1] != '}')
		return PO_EINVAL;
	buf_init(&b, LIM_JSON);
	if (buf_put(&b, saved, len - 1) == 0)
		rc = result_end(&b, entries, ret, ret_len);
	buf_done(&b);
	return rc;
}

int
result_put_entry(struct buf *b, const struct artifact_facts *a,
    const char *url, const char *lost)
{
	const struct {
		const char	*name;
		const char	*text;
	} members[] = {
		{ "path", a != NULL ? a->path : NULL },
		{ "sha256", a != NULL ? a->sha256 : NULL },
		{ "type", a != NULL ? a->type : NULL },
		{ "url", url }, { "lost", lost },
	};
	const size_t was = buf_left(b);
	const char *comma = "";
	size_t i = 0;
	int rc = buf_puts(b, was > 1 ? ",{" : "{");

	for (i = 0; i < sizeof(members) / sizeof(members[0]); i++) {
		if (members[i].text == NULL)
			continue;
		if (rc == 0)
			rc = buf_printf(b, "%s\"%s\":", comma,
			    members[i].name);
		if (rc == 0)
			rc = text_put_json(b, members[i].text,
			    strlen(members[i].text));
		comma = ",";
	}
	if (rc == 0 && a != NULL)
		rc = buf_printf(b, ",\"bytes\":%lld", (long long)a->bytes);
	if (rc == 0)
		rc = buf_putc(b, '}');
	if (rc < 0)
		buf_truncate(b, was);	/* all of it or nothing */
	return rc;
}

int
result_leave(struct body *b, struct poll_verdict *v, const char *why)
{
	poll_verdict_done(v);
	v->class = POLL_PARK;
	if ((v->reason = mem_strdup("answer_not_judged")) == NULL ||
	    (v->error = mem_strdup(why)) == NULL)
		return PO_ENOMEM;
	return result_name_answer(b, v);
}

int
result_move(struct attempt of, const struct body *b,
    struct artifact *a, size_t number, char **ret)
{
	return result_decode(of, b, a, number, "", ret);
}

bool
result_is_literal(struct jtext v)
{
	return jtext_starts(v, ARTIFACT_MARK);
}

/*
 * Gives a digest of the text if a string in it looks like a reference, else
 * leaves ret empty.  No text contains a file name made of its own digest.
 */
static int
result_tag(const char *text, char ret[SHA256_TEXT])
{
	struct jtext string = { 0 };
	const char *at = text;

	while (text != NULL && jtext_next_string(&at, &string))
		if (result_is_literal(string))
			return sha256_text(text, strlen(text), ret);
	return 0;
}

/* Drops text that stands where a data: URL could, and names no file of ours. */
static int
result_list_saved(struct attempt of, const char *text,
    size_t len, struct poll_verdict *v)
{
	const size_t skip = strlen(ARTIFACT_MARK);
	const struct artifact *a = NULL;
	size_t i = 0, kept = 0;
	int rc = provider_read_saved(of.provider, &of.context, text, len, v);

	if (rc < 0)
		return rc;
	for (i = 0; i < v->nartifacts; i++) {
		a = &v->artifacts[i];
		if (strcmp(a->encoding, "url") == 0 &&
		    strncmp(a->value, ARTIFACT_MARK, skip) == 0 &&
		    !artifact_is_ours(of.state_dir, of.task, of.attempt,
		    a->value + skip)) {
			mem_free(a->encoding);
			mem_free(a->value);
		} else
			v->artifacts[kept++] = *a;
	}
	v->nartifacts = kept;
	return 0;
}

static int
result_decode(struct attempt of, const struct body *b,
    struct artifact *a, size_t number, const char *tag, char **ret)
{
	struct artifact_file f;
	struct artifact_facts facts;
	enum artifact_code code = ARTIFACT_BASE64;
	const char *value = a->value, *comma = strchr(value, ',');
	const char *type = a->type[0] != '\0' ? a->type : NULL;
	int rc = 0;

	if (strcmp(a->encoding, "hex") == 0)
		code = ARTIFACT_HEX;
	else if (strcmp(a->encoding, "base64") != 0)
		return 0;
	if (strncmp(a->value, ARTIFACT_MARK, strlen(ARTIFACT_MARK)) == 0) {
		a->value[0] = '?';	/* or fetch.c takes it for ours */
		a->lost = "not decodable";
		return 0;
	}
	rc = artifact_open(&f, of.state_dir, of.task, of.attempt, number,
	    of.max_artifact);
	if (rc < 0)
		return rc;
	if (tag[0] != '\0')
		(void)snprintf(f.name, sizeof(f.name), "%u.%.16s",
		    (uint16_t)number, tag);
	/* data:image/png;base64,... */
	if (strncmp(value, "data:", 5) == 0 && comma != NULL) {
		type = type != NULL ? type : value + 5;
		value = comma + 1;
	}
	rc = b != NULL ? body_decode(b, value, code, &f, of.on_busy, of.arg) :
	    PO_ENOENT;
	if (rc == PO_ENOENT)
		rc = artifact_decode(&f, code, value, strlen(value));
	if (rc < 0) {
		artifact_abort(&f);
		if (rc != PO_EINVAL && rc != PO_ERANGE)
			return rc;
		a->lost = rc == PO_EINVAL ? "not decodable" : "too big";
		return 0;
	}
	if ((rc = artifact_commit(&f, type, &facts)) < 0)
		return rc;
	*ret = mem_printf("%s%s", ARTIFACT_MARK, facts.path);
	artifact_facts_done(&facts);
	return *ret != NULL ? 0 : PO_ENOMEM;
}

/* Ends an object with its list of artifacts, and hands out the text. */
static int
result_end(struct buf *b, const char *entries, char **ret, size_t *ret_len)
{
	if (buf_puts(b, ",\"artifacts\":") < 0 || buf_puts(b, entries) < 0 ||
	    buf_putc(b, '}') < 0 || (*ret = buf_steal(b, ret_len)) == NULL)
		return PO_ENOMEM;
	return 0;
}

/* result_mark_of() finds what a string of the text becomes, or NULL. */
static const char *
result_mark_of(const struct poll_verdict *v, char *const *marks,
    struct jtext string)
{
	size_t i = 0;

	for (i = 0; i < v->nartifacts; i++)
		if (marks[i] != NULL && jtext_is(string, v->artifacts[i].value))
			return marks[i];
	return NULL;
}

/*
 * Appends a long string that is no artifact, such as a signature: whole if it
 * fits in *room, else as a reference to the response's file where may_refer.
 */
static int
result_put_long(struct body *body, struct jtext string, bool may_refer,
    size_t *room, struct buf *out)
{
	const size_t was = buf_left(out);
	char *mark = NULL;
	int rc = body_restore(body, string, *room, out);

	if (rc == 0)
		*room -= MIN(*room, buf_left(out) - was);
	if (rc != PO_ERANGE || !may_refer)
		return rc;
	if ((rc = result_answer_mark(body, &mark)) == 0)
		rc = text_put_json(out, mark, strlen(mark));
	mem_free(mark);
	return rc;
}

/* The text for the row.  PO_ERANGE, PO_EINVAL: only a file can hold it. */
static int
result_rewrite(struct body *body, const struct poll_verdict *v, char **marks,
    bool has_literals, struct buf *out)
{
	const struct jtext all = { .at = v->result, .len = strlen(v->result) };
	const char *at = all.at, *done = all.at, *mark = NULL;
	struct jtext string = { 0 };
	size_t room = RESULT_MAX - MIN(all.len, RESULT_MAX);
	bool is_long = false;
	int rc = 0;

	if (body->is_outline || (has_literals &&
	    result_is_literal(jtext_child(all, "output"))))
		return PO_ERANGE;
	while (rc == 0 && jtext_next_string(&at, &string)) {
		is_long = body_has_mark(body, string);
		/* a string before a colon is a key; a short value may stay */
		mark = *at != ':' && (is_long || string.len > RESULT_SHORT) ?
		    result_mark_of(v, marks, string) : NULL;
		if (mark == NULL && !is_long)
			continue;
		rc = buf_put(out, done, (size_t)(string.at - done));
		if (rc == 0 && mark != NULL)
			rc = text_put_json(out, mark, strlen(mark));
		else if (rc == 0)
			rc = result_put_long(body, string, !has_literals &&
			    v->class == POLL_DONE, &room, out);
		done = at;
	}
	if (rc == 0)
		rc = buf_put(out, done, strlen(done) - 1);
	return rc < 0 ? rc :
	    buf_puts(out, has_literals ? ",\"has_literals\":true}" : "}");
}

/*
 * Puts the mark of each artifact in the place of its value, in the text and in
 * the list.  The text becomes NULL if the row cannot hold it.
 */
static int
result_put_marks(struct body *body, struct poll_verdict *v, char **marks,
    bool has_literals)
{
	struct buf b;
	char *text = NULL;
	size_t i = 0;
	int rc = 0;

	buf_init(&b, LIM_JSON);
	rc = result_rewrite(body, v, marks, has_literals, &b);
	if (rc == 0 && (text = buf_steal(&b, NULL)) == NULL)
		rc = PO_ENOMEM;
	buf_done(&b);
	if (rc < 0 && rc != PO_ERANGE && rc != PO_EINVAL)
		return rc;
	mem_free(v->result);
	v->result = text;
	for (i = 0; i < v->nartifacts; i++) {
		if (marks[i] == NULL)
			continue;
		mem_free(v->artifacts[i].value);
		v->artifacts[i].value = marks[i];
		marks[i] = NULL;
	}
	return 0;
}

/* Keeps the whole answer as a file, and makes the mark that names it. */
static int
result_answer_mark(struct body *b, char **ret)
{
	int rc = body_keep(b);

	if (rc < 0)
		return rc;
	*ret = mem_printf("%s%s", ARTIFACT_MARK, b->path);
	return *ret != NULL ? 0 : PO_ENOMEM;
}

/*
 * For an answer that is a file itself, that is too long, or that nobody could
 * make sense of: the row gets nothing but the name of its file.
 */
static int
result_name_answer(struct body *body, struct poll_verdict *v)
{
	const char *const said = body->said;
	struct buf b;
	char *mark = NULL, *text = NULL;
	size_t i = 0;
	int rc = 0;

	/* as the only file it is an artifact: stores and job steps take it */
	if (v->class == POLL_DONE && (v->nartifacts == 0 ||
	    strcmp(v->artifacts[0].encoding, "text") == 0))
		rc = poll_verdict_add_body(v);
	if (v->nartifacts > 0 && v->artifacts[0].type[0] != '\0' &&
	    strcmp(v->artifacts[0].encoding, "body") == 0)
		body->said = v->artifacts[0].type;
	if (rc == 0)
		rc = result_answer_mark(body, &mark);
	body->said = said;
	if (rc < 0)
		return rc;
	rc = PO_ENOMEM;
	buf_init(&b, LIM_SMALL);
	if (buf_puts(&b, "{\"output\":") == 0 &&
	    text_put_json(&b, mark, strlen(mark)) == 0 &&
	    buf_putc(&b, '}') == 0 && (text = buf_steal(&b, NULL)) != NULL) {
		mem_free(v->result);
		v->result = text;
		rc = 0;
	}
	buf_done(&b);
	/* a person reads this, and goes on from the file */
	if (rc == 0 && v->class != POLL_DONE) {
		text = mem_printf("the whole response is kept in %s%s%s",
		    body->path, v->error != NULL ? ": " : "",
		    v->error != NULL ? v->error : "");
		if (text != NULL) {
			mem_free(v->error);
			v->error = text;
		}
	}
	for (i = 0; rc == 0 && i < v->nartifacts; i++)
		if (strcmp(v->artifacts[i].encoding, "body") == 0) {
			mem_free(v->artifacts[i].value);
			v->artifacts[i].value = mark;
			mark = NULL;
			break;		/* there is one */
		}
	mem_free(mark);
	return rc;
}

/*
 * For a saved result that is too long to look into.  payonce writes none of
 * this length, so a person has put it on the row, and a person decides.
 */
static int
result_refuse(struct poll_verdict *ret)
{
	*ret = (struct poll_verdict){
		.class = POLL_PARK, .progress = -1, .retry_after_ms = -1,
		.reason = mem_strdup("result_too_large"),
		.error = mem_strdup("the saved result is too long to look for "
		    "artifacts in")
	};
	if (ret->reason != NULL && ret->error != NULL)
		return 0;
	poll_verdict_done(ret);
	return PO_ENOMEM;
}

/*
 * Gives the path when the row only names the answer's file, else NULL.  A
 * provider may write such a name itself, so one outside the folder of this
 * attempt is not followed: PO_ENOENT, as for a file of another host.
 */
static int
result_answer_of(struct attempt of, const char *text,
    size_t len, char **ret)
{
	struct jtext output = { 0 };
	struct buf clean;
	char *mark = NULL;
	int rc = 0;

	*ret = NULL;
	if (memmem(text, len, ARTIFACT_MARK, strlen(ARTIFACT_MARK)) == NULL)
		return 0;
	buf_init(&clean, 6 * len + 64);
	if ((rc = jtext_clean_saved(text, len, &clean)) == 0)
		output = jtext_child(jtext_of(&clean), "output");
	if (jtext_type(output) == JTEXT_STRING && output.len < LIM_URL)
		rc = jtext_dup_text(output, &mark);
	buf_done(&clean);
	if (rc != PO_ENOMEM)
		rc = 0;
	if (mark != NULL && strncmp(mark, ARTIFACT_MARK,
	    strlen(ARTIFACT_MARK)) == 0) {
		if (!artifact_is_ours(of.state_dir, of.task, of.attempt,
		    mark + strlen(ARTIFACT_MARK)))
			rc = PO_ENOENT;
		else if ((*ret = locate_here(of.state_dir,
		    mark + strlen(ARTIFACT_MARK))) == NULL)
			rc = PO_ENOMEM;
	}
	mem_free(mark);
	return rc;
}

/* Judges a kept answer anew, by the provider's file as it is today. */
static int
result_read_answer(struct attempt of, const char *path,
    struct body *b, struct poll_verdict *ret)
{
	const char *headers[] = { NULL, NULL };
	struct task_context ctx;
	struct answer a = { .status = 200, .headers = headers };
	char *type = NULL;
	int rc = body_read(b, path);

	if (rc < 0)
		return rc;
	type = mem_printf("Content-Type: %s", artifact_type_of(path));
	if (type == NULL)
		return PO_ENOMEM;
	headers[0] = type;
	a.body = buf_text(&b->text);
	a.body_len = buf_left(&b->text);
	a.is_cut = body_is_cut(b);
	ctx = of.context;
	rc = provider_read_result(of.provider, &ctx, &a, ret);
	mem_free(type);
	return rc;
}
