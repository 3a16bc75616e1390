/*
 * prompt.c - builds a row's request from --prompt, as the provider file's
 * prompt { } says.
 */
#include <sys/param.h>

#include <fnmatch.h>
#include <string.h>

#include "frontend/batch/batch.h"
#include "conf/conf.h"
#include "common/choice.h"
#include "common/decode.h"
#include "common/err.h"
#include "common/fdutil.h"
#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "frontend/lib/command/json_text.h"
#include "provider/chat.h"
#include "common/scope.h"
#include "common/text.h"

/* A placeholder and its JSON; "" leaves the member out.  NULL ends a list. */
struct binding {
	const char	*name;
	const char	*json;
};

/* The parts of one request. */
enum { PLAIN, TEXT, PARTS, SYSTEM, SCHEMA, BODY, PIECES };

/* One request while it is built. */
struct draft {
	struct batch		*batch;
	struct row		*row;
	bool			 is_sent;	/* false: for the row's key */
	struct jtext		 mode;		/* the rule for JSON */
	const struct buf	*schema;
	bool			 is_strict;
	int			 documents;
	struct buf		 pieces[PIECES];
};

/* Saving the file in another editor must not change the rows. */
static void
tidy(char *text)
{
	char	*to = text;

	for (const char *s = decode_trim(text); *s != '\0'; s++)
		if (*s != '\r' || s[1] != '\n')
			*to++ = *s;
	*to = '\0';
}

int
prompt_read(struct batch *b, const char *option, const char *word, char **ret)
{
	size_t len = strlen(word);
	int rc;

	*ret = NULL;
	if (word[0] != '@')
		*ret = mem_strdup(word);
	else if ((rc = fd_read_file(word + 1, INPUT_BYTES_MAX, ret, &len)) != 0)
		return cli_usage(b->cli, "%s %s: %s", option, word,
		    po_strerrno(rc));
	if ((rc = encoding_decode(b, option, ret, &len)) != 0)
		return rc;
	tidy(*ret);
	if (**ret == '\0')
		return cli_usage(b->cli, "%s is empty", option);
	return 0;
}

/* The rules in "prompt" build a row's key, and "request" corrects them. */
static struct jtext
rule(const struct batch *b, const char *key)
{
	return jtext_child(jtext_child(jtext_of(&b->request.rules), "prompt"),
	    key);
}

static struct jtext
request_rule(const struct batch *b, const char *key)
{
	return jtext_child(jtext_child(jtext_of(&b->request.rules), "request"),
	    key);
}

struct jtext
prompt_limit_name(const struct batch *b)
{
	return request_rule(b, "max_tokens");
}

bool
prompt_expects_answers(const struct batch *b)
{
	return b->prompt.text != NULL && (rule(b, "system").at != NULL ||
	    !jtext_is_empty(jtext_child(jtext_of(&b->request.rules),
	    "embedding")));
}

bool
prompt_expects_files(const struct batch *b)
{
	const struct jtext	 rules = jtext_of(&b->request.rules);

	return jtext_child(rules, "returns_files").at != NULL &&
	    rule(b, "system").at == NULL && jtext_is_empty(jtext_child(rules,
	    "stop"));
}

static void
adapt_schema(struct batch *b)
{
	struct prompt	*p = &b->prompt;

	if (buf_left(&p->schema) == 0 ||
	    (jtext_is_empty(request_rule(b, "keywords")) &&
	    jtext_is_empty(request_rule(b, "demands"))))
		return;
	if ((p->is_beyond = !dialect_adapt(jtext_of(&p->schema),
	    jtext_child(jtext_of(&b->request.rules), "request"), &p->adapted)))
		buf_reset(&p->adapted);
}

/* The first given option that the provider file has no rule for, or NULL. */
static const char *
find_unsupported(const struct batch *b)
{
	if (rule(b, "body").at == NULL)
		return "--prompt";
	if (b->prompt.system != NULL && rule(b, "system").at == NULL)
		return "--system";
	if (buf_left(&b->prompt.schema) > 0 && rule(b, "schema").at == NULL)
		return "--fields or --schema";
	return NULL;
}

static int
check_rules(const struct batch *b)
{
	const char *option = find_unsupported(b);

	if (option == NULL)
		return 0;
	cli_fail(b->cli, "use a kind for a language model, or --template",
	    "the kind %s does not take %s: its provider file has no prompt { } "
	    "for that", b->kind, option);
	return EXIT_CODE_FAILED;
}

int
prompt_load_rules(struct batch *b)
{
	if (b->kind == NULL)
		return 0;

	SCOPED_ROWS PGresult *res = db_query(b->cli, "SELECT provider, "
	    "k.model, c.rules FROM payonce.kind k LEFT JOIN "
	    "payonce.provider_chat c USING (provider) WHERE k.kind = $1", 1,
	    &b->kind);

	if (res == NULL)
		return EXIT_CODE_FAILED;
	if (PQntuples(res) == 0) {
		if (b->prompt.text == NULL)
			return 0;
		cli_fail(b->cli, "`payonce status` lists the kinds", "no host "
		    "has ever served the kind %s", b->kind);
		return EXIT_CODE_FAILED;
	}

	const char *provider = db_text(res, 0, "provider");
	const char *rules = db_text(res, 0, "rules");
	const struct conf *conf = b->cli->conf;
	const struct conf_provider *own = NULL;
	int rc = 0;

	/* A private instance may publish those of another batch's settings. */
	if (b->real != NULL && conf != NULL && provider != NULL)
		own = conf_find_provider(conf, provider);
	if (own != NULL)
		rc = chat_put_rules(own->provider, own->desc,
		    &b->request.rules);
	else if (rules != NULL)
		rc = jtext_clean(rules, strlen(rules), &b->request.rules);
	if (rc != 0)
		return batch_fail_memory(b);
	if (db_text(res, 0, "model") != NULL)
		b->prompt.model = mem_strdup(db_text(res, 0, "model"));
	adapt_schema(b);
	if (b->prompt.text == NULL)
		return 0;
	return check_rules(b);
}

static int
expand(struct jtext v, const struct binding *bindings, struct buf *out)
{
	struct jtext_iter it;
	struct jtext key, value;

	for (const struct binding *p = bindings; p->name != NULL; p++) {
		if (!jtext_is(v, p->name))
			continue;
		if (p->json[0] == '\0')
			return FILL_OMITTED;
		return buf_puts(out, p->json);
	}
	if (jtext_type(v) != JTEXT_OBJECT && jtext_type(v) != JTEXT_ARRAY)
		return buf_put(out, v.at, v.len);
	if (buf_putc(out, v.at[0]) != 0)
		return PO_ENOMEM;
	jtext_iter_init(&it, v);
	while (jtext_iter_next(&it, &key, &value)) {
		const size_t before = buf_left(out);

		if (fill_prefix(out, NULL) != 0)
			return PO_ENOMEM;
		if (it.is_object &&
		    buf_printf(out, "%.*s:", (int)key.len, key.at) != 0)
			return PO_ENOMEM;

		const int rc = expand(value, bindings, out);

		if (rc < 0)
			return rc;
		if (rc == FILL_OMITTED)
			buf_truncate(out, before);
	}
	return buf_putc(out, v.at[v.len - 1]);
}

/* PO_ENOENT: the provider file does not have this key. */
static int
put_template(struct jtext template, const struct binding *bindings,
    struct buf *out)
{
	if (template.at == NULL)
		return PO_ENOENT;

	SCOPED_TEXT char *text = json_text_dup(template);
	const int rc = expand((struct jtext){ text, strlen(text) }, bindings,
	    out);

	return MIN(rc, 0);
}

static int
put_rule(const struct draft *q, const char *key,
    const struct binding *bindings, struct buf *out)
{
	const struct jtext sent = request_rule(q->batch, key);

	if (q->is_sent && sent.at != NULL)
		return put_template(sent, bindings, out);
	return put_template(rule(q->batch, key), bindings, out);
}

/* At an API for media, each model has its own member for a picture. */
static const char *
other_way_to_attach(const struct batch *b)
{
	if (jtext_starts(jtext_child(jtext_of(&b->request.rules), "url"),
	    "/images/generations"))
		return "; to edit a picture, use the provider openai_edit";
	if (rule(b, "image").at != NULL || prompt_expects_answers(b))
		return "";
	return "; name the model's member, as in --set 'image_url={{COLUMN}}'";
}

/* Whether --set passes the cells that the prompt cannot attach. */
static bool
leaves_files(const struct batch *b)
{
	return rule(b, "image").at == NULL && rule(b, "link").at == NULL &&
	    rule(b, "document").at == NULL &&
	    (strstr(buf_text(&b->request.settings), "\"{{") != NULL ||
	    fnmatch("*\"$file\"*{{*", buf_text(&b->request.settings), 0) == 0);
}

/* The provider file's key for a file of that type; "" if there can be none. */
static const char *
rule_for_type(const char *type)
{
	if (strncmp(type, "image/", 6) == 0)
		return "image";
	return text_if(strcmp(type, "application/pdf") == 0, "document");
}

const char *
prompt_cannot_attach(const struct batch *b, const char *type)
{
	const char	*key = rule_for_type(type);

	if (b->prompt.text == NULL || leaves_files(b))
		return NULL;
	if (rule(b, key).at != NULL)
		return NULL;
	if (strcmp(key, "image") != 0 && prompt_expects_answers(b))
		return "; if the file has text, put that into the cell";
	return other_way_to_attach(b);
}

static int
put_attachment(struct draft *q, const struct field *f, struct buf *out)
{
	struct batch *b = q->batch;
	struct row *r = q->row;
	const char *path = f->text + (f->text[0] == '@');
	const bool is_link = strstr(path, "://") != NULL;
	const char *type = "image/";
	char title[32] = "\"document\"", types[2][160];
	SCOPED_BUF struct buf name = { .max = INPUT_BYTES_MAX };

	if (!is_link)
		type = attach_type(&b->request.attachments, path);
	if (type == NULL) {
		(void)strlcpy(r->error, b->request.attachments.error,
		    sizeof(r->error));
		return PO_EINVAL;
	}
	(void)snprintf(types[0], sizeof(types[0]), "\"%s\"", type);
	(void)snprintf(types[1], sizeof(types[1]), "\"%s\"", basename(type));
	if (strcmp(type, "application/pdf") == 0 && ++q->documents > 1)
		(void)snprintf(title, sizeof(title), "\"document %d\"",
		    q->documents);
	if (text_put_json(&name, path, strlen(path)) != 0 ||
	    fill_prefix(out, NULL) != 0)
		return PO_ENOMEM;

	SCOPED_TEXT char *file =
	    mem_printf("{\"$file\":%s,\"as\":\"file\"}", buf_text(&name));
	SCOPED_TEXT char *base64 =
	    mem_printf("{\"$file\":%s,\"as\":\"base64\"}", buf_text(&name));
	const char *key = is_link ? "link" : rule_for_type(type);
	const int rc = put_rule(q, key, (const struct binding[]){
	    { "{url}", buf_text(&name) }, { "{file}", file },
	    { "{base64}", base64 }, { "{type}", types[0] },
	    { "{subtype}", types[1] }, { "{name}", title }, { NULL, NULL } },
	    out);

	if (rc == PO_ENOENT)
		(void)snprintf(r->error, sizeof(r->error), "%.80s \"%.200s\": "
		    "--prompt cannot attach %s for the kind %s%s", f->name,
		    path, is_link ? "a URL" : type, b->kind,
		    other_way_to_attach(b));
	return rc;
}

static int
quote(struct buf *pieces, struct buf *out)
{
	buf_reset(out);
	return text_put_json(out, buf_text(&pieces[PLAIN]),
	    buf_left(&pieces[PLAIN]));
}

static bool
uses(struct jtext template, const char *placeholder)
{
	return template.at != NULL && memmem(template.at, template.len,
	    placeholder, strlen(placeholder)) != NULL;
}

/* A provider whose JSON mode takes no schema is told it in the text. */
static int
put_system(struct draft *q)
{
	const struct prompt *p = &q->batch->prompt;
	struct buf *pieces = q->pieces, *plain = &pieces[PLAIN];
	int rc;

	if (p->system != NULL &&
	    (rc = fill_prompt(q->batch, q->row, p->system, plain)) != 0)
		return rc;
	if (buf_left(&p->closed) > 0 && !uses(q->mode, "{schema}"))
		buf_printf(plain, "%sAnswer with JSON that matches this "
		    "schema: %s", text_if(buf_left(plain) > 0, "\n\n"),
		    buf_text(&p->closed));
	if (buf_status(plain) != 0)
		return PO_ENOMEM;
	if (buf_left(plain) == 0)
		return 0;
	if ((rc = quote(pieces, &pieces[TEXT])) != 0)
		return rc;
	buf_reset(plain);
	return put_rule(q, "system", (const struct binding[]){
	    { "{text}", buf_text(&pieces[TEXT]) }, { NULL, NULL } },
	    &pieces[SYSTEM]);
}

/* Whether the prompt has no placeholder, other than an appended note. */
static bool
is_constant(const char *text)
{
	const char	*first = strstr(text, "{{"), *rest = text;
	size_t		 len;

	return first == NULL || (first > text + strspn(text, " \t\r\n") &&
	    strchr(" \t\r\n", first[-1]) != NULL &&
	    fill_next_name(&rest, &len) != NULL && *rest == '\0');
}

/* Fills the pieces PLAIN and TEXT, and begins PARTS with that text. */
static int
put_text_part(struct draft *q)
{
	struct batch *b = q->batch;
	struct buf *pieces = q->pieces;
	int rc;

	buf_putc(&pieces[PARTS], '[');
	if ((rc = fill_prompt(b, q->row, b->prompt.text, &pieces[PLAIN])) != 0)
		return rc;
	if ((rc = quote(pieces, &pieces[TEXT])) != 0)
		return rc;
	if (buf_left(&pieces[PLAIN]) == 0 || rule(b, "text").at == NULL)
		return 0;
	return put_rule(q, "text", (const struct binding[]){
	    { "{text}", buf_text(&pieces[TEXT]) }, { NULL, NULL } },
	    &pieces[PARTS]);
}

/* Returns the number of attachments, or a negative code. */
static int
put_parts(struct draft *q)
{
	struct batch *b = q->batch;
	struct row *r = q->row;
	struct buf *parts = &q->pieces[PARTS];
	bool has_cell = leaves_files(b) && is_constant(b->prompt.text);
	int rc = put_text_part(q), files = 0;

	/* The advice after an error needs these marks too. */
	if (!leaves_files(b))
		fill_mark_attachments(b, r);
	if (rc != 0)
		return rc;
	for (const struct field *f = r->fields; f < r->fields + r->count; f++) {
		has_cell |= f->use != FIELD_UNUSED && f->text[0] != '\0';
		if (f->use != FIELD_ATTACHED)
			continue;
		files++;
		if ((rc = put_attachment(q, f, parts)) != 0)
			return rc;
	}
	if (!has_cell || (files == 0 && buf_left(&q->pieces[PLAIN]) == 0)) {
		(void)strlcpy(r->error, strstr(b->prompt.text, "{{") != NULL ?
		    "every cell that the prompt uses is empty" : "the prompt "
		    "has no {{column}}, and the row no attachment",
		    sizeof(r->error));
		return PO_EINVAL;
	}
	if (buf_putc(parts, ']') != 0)
		return PO_ENOMEM;
	return files;
}

static bool
takes_schema(const struct batch *b, struct jtext keyed)
{
	const struct jtext own = jtext_child(keyed, "model");
	const struct jtext patterns = request_rule(b, "schema_models");
	struct jtext_iter it;
	struct jtext v;
	const char *model = text_or(b->model, b->prompt.model);
	SCOPED_TEXT char *text = NULL;

	if (jtext_is_empty(patterns))
		return true;
	if (!jtext_is_empty(own))
		model = text = json_text_dup(own);
	jtext_iter_init(&it, patterns);
	while (model != NULL && jtext_iter_next(&it, NULL, &v)) {
		SCOPED_TEXT char *pattern = json_text_dup(v);

		if (fnmatch(pattern, model, 0) == 0)
			return true;
	}
	return false;
}

/* An API with a lax mode still takes an object that it cannot enforce. */
static void
choose_mode(struct draft *q, struct jtext keyed)
{
	const struct prompt	*p = &q->batch->prompt;

	if (buf_left(&p->schema) == 0)
		return;
	if (!takes_schema(q->batch, keyed) || (p->is_beyond &&
	    !(uses(q->mode, "{strict}") && jtext_is(jtext_child(
	    jtext_of(&p->schema), "type"), "object")))) {
		q->mode = request_rule(q->batch, "other_schema");
	} else if (p->is_beyond) {
		q->is_strict = false;
	} else if (buf_left(&p->adapted) > 0) {
		q->schema = &p->adapted;
		q->is_strict = true;
	}
}

/* Gemini refuses a default voice beside the speakers that --set names. */
static bool
contradicts_settings(const struct batch *b, const char *body)
{
	return strstr(body, "\"speechConfig\"") != NULL &&
	    fnmatch("*@(ulti?(_)[Ss]peaker|_config\"|\"voiceConfig\")*",
	    buf_text(&b->request.settings), FNM_EXTMATCH) == 0;
}

/* Leaves ret empty if no entry of model_bodies is for the batch's model. */
static int
find_model_body(const struct batch *b, struct buf *ret)
{
	const struct jtext entries = request_rule(b, "model_bodies");
	const char *model = text_or(b->model, b->prompt.model);
	struct jtext_iter it;
	struct jtext v;

	if (model == NULL || jtext_is_empty(entries))
		return 0;
	jtext_iter_init(&it, entries);
	while (jtext_iter_next(&it, NULL, &v)) {
		SCOPED_TEXT char *pattern = json_text_dup(v);
		char *body = pattern;

		(void)strsep(&body, " \t\n");
		if (body == NULL)
			return PO_EINVAL;
		if (fnmatch(pattern, model, FNM_EXTMATCH) == 0 &&
		    !contradicts_settings(b, body))
			return jtext_clean(body, strlen(body), ret);
	}
	return 0;
}

static int
put_body(struct draft *q, const struct binding *bindings, struct buf *out)
{
	struct buf *body = &q->pieces[BODY];
	int rc = 0;

	if (q->is_sent)
		rc = find_model_body(q->batch, body);
	if (rc == PO_EINVAL)
		(void)strlcpy(q->row->error, "each entry of the provider's "
		    "prompt.model_bodies must be a pattern, a blank and JSON",
		    sizeof(q->row->error));
	if (rc != 0)
		return rc;
	if (buf_left(body) > 0)
		return expand(jtext_of(body), bindings, out);
	return put_rule(q, "body", bindings, out);
}

static int
put_schema(struct draft *q)
{
	if (buf_left(q->schema) == 0 || q->mode.at == NULL)
		return 0;
	return put_template(q->mode, (const struct binding[]){
	    { "{schema}", buf_text(q->schema) },
	    { "{strict}", bool_text(q->is_strict) },
	    { NULL, NULL } }, &q->pieces[SCHEMA]);
}

static void
draft_done(struct draft *q)
{
	for (int i = 0; i < PIECES; i++)
		buf_done(&q->pieces[i]);
}

int
prompt_fill(struct batch *b, struct row *r, const struct jtext *keyed,
    struct buf *out)
{
	SCOPED(draft_done) struct draft q =
	    { .batch = b, .row = r, .is_sent = keyed != NULL,
	    .mode = rule(b, "schema"), .schema = &b->prompt.closed,
	    .is_strict = b->prompt.is_strict };
	struct buf *pieces = q.pieces;
	int rc;

	for (int i = 0; i < PIECES; i++)
		buf_init(&pieces[i], INPUT_BYTES_MAX);
	if (keyed != NULL)
		choose_mode(&q, *keyed);
	if ((rc = put_system(&q)) != 0)
		return rc;

	const int files = put_parts(&q);

	if (files < 0)
		return files;
	if ((rc = put_schema(&q)) != 0)
		return rc;
	return put_body(&q, (const struct binding[]){
	    { "{text}", buf_text(&pieces[TEXT]) },
	    { "{parts}", buf_text(&pieces[PARTS]) },
	    { "{content}", buf_text(&pieces[files ? PARTS : TEXT]) },
	    { "{system}", buf_text(&pieces[SYSTEM]) },
	    { "{schema}", buf_text(&pieces[SCHEMA]) },
	    { NULL, NULL } }, out);
}

void
prompt_done(struct prompt *p)
{
	mem_free(p->text);
	mem_free(p->system);
	buf_done(&p->schema);
	buf_done(&p->closed);
	buf_done(&p->adapted);
	mem_free(p->model);
	while (p->nfields > 0)
		mem_free(p->fields[--p->nfields]);
}
