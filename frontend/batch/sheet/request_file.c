/*
 * request_file.c - finds the input in a line of a vendor's batch file.
 */
#include <stdlib.h>
#include <string.h>

#include "common/decode.h"
#include "common/scope.h"
#include "common/scope_stdio.h"
#include "frontend/batch/batch.h"
#include "frontend/batch/sheet/reader.h"
#include "frontend/lib/command/input.h"
#include "provider/json.h"

/* A line of OpenAI's or Anthropic's batch request files wraps the input. */
struct jtext
request_file_body(const struct batch *b, const struct row *row,
    struct jtext object)
{
	const struct jtext body = jtext_child(object, "body");

	if (buf_left(&b->request.template) > 0 || b->prompt.text != NULL ||
	    (jtext_child(object, "custom_id").at == NULL &&
	    (fill_field(row, "url", 3) == NULL ||
	    fill_field(row, "method", 6) == NULL)))
		return (struct jtext){ NULL, 0 };
	if (body.at != NULL)
		return body;
	return jtext_child(object, "params");
}

static bool
sets_contents(const struct batch *b)
{
	struct jtext_iter	 it;
	struct jtext		 setting;

	if (buf_left(&b->request.settings) == 0)
		return false;
	jtext_iter_init(&it, jtext_of(&b->request.settings));
	while (jtext_iter_next(&it, NULL, &setting))
		if (jtext_child(setting, "contents").at != NULL)
			return true;
	return false;
}

/* A line of Gemini's batch request files, unless the command makes an input. */
static struct jtext
find_gemini_request(const struct batch *b, struct jtext object)
{
	const struct jtext	 request = jtext_child(object, "request");
	const struct jtext	 none = { NULL, 0 };

	if (buf_left(&b->request.template) > 0 || b->prompt.text != NULL ||
	    sets_contents(b))
		return none;
	if (jtext_child(object, "contents").at != NULL ||
	    jtext_child(request, "contents").at == NULL)
		return none;
	return request;
}

/* Any other API may take such a line as it is, and its rows keep their keys. */
static bool
requires_contents(const struct batch *b)
{
	struct jtext	 rules;

	if (buf_left(&b->request.rules) == 0)
		return false;
	rules = jtext_of(&b->request.rules);
	return jtext_is(json_at(rules, "requires/0"), "contents") &&
	    json_at(rules, "requires/1").at == NULL;
}

/* Whether the first line is one of Gemini's.  The file stays where it was. */
bool
request_file_is_gemini(const struct batch *b, FILE *file)
{
	const off_t start = ftello(file);
	SCOPED_BUF struct buf clean = { .max = INPUT_BYTES_MAX };
	SCOPED_LINE char *line = NULL;
	const char *text = "";
	size_t cap = 0;

	while (*text == '\0' && getline(&line, &cap, file) > 0)
		text = decode_trim(line);
	(void)fseeko(file, start, SEEK_SET);
	if (jtext_clean(text, strlen(text), &clean) != 0)
		return false;
	return find_gemini_request(b, jtext_of(&clean)).at != NULL;
}

bool
request_file_unwrap(struct reader *r, struct jtext object)
{
	struct batch *b = r->batch;
	const struct field *url = fill_field(&r->row, "url", 3);
	const struct field *method = fill_field(&r->row, "method", 6);
	const struct jtext body = request_file_body(b, &r->row, object);

	r->body = (struct jtext){ NULL, 0 };
	if (body.at == NULL && requires_contents(b)) {
		r->body = find_gemini_request(b, object);
		r->id_member = "key";
	}
	if (body.at == NULL)
		return true;
	r->id_member = "custom_id";
	if (jtext_type(body) != JTEXT_OBJECT)
		return url == NULL || method == NULL ||
		    reader_complain(r, "the request's body is not an object");
	if (method != NULL && strcasecmp(method->text, "POST") != 0)
		return reader_complain(r, "the method is %s, not POST",
		    method->text);
	if (url != NULL && b->sheet.endpoint[0] == '\0')
		(void)strlcpy(b->sheet.endpoint, url->text,
		    sizeof(b->sheet.endpoint));
	if (url != NULL && strcmp(url->text, b->sheet.endpoint) != 0)
		return reader_complain(r,
		    "the request is for %s, but earlier ones are for %s",
		    url->text, b->sheet.endpoint);
	r->body = body;
	return true;
}
