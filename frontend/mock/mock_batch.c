/*
 * mock_batch.c - OpenAI's batches, so that --half-price works in the sandbox.
 *
 * A file is answered when it is uploaded, and its batch has the same number.
 * Both are kept only in memory, and have no row in the ledger.
 */
#include <json-c/json.h>
#include <stdio.h>
#include <string.h>

#include "common/err.h"
#include "common/jout.h"
#include "common/mem.h"
#include "common/num.h"
#include "common/scope.h"
#include "frontend/mock/mock.h"

static char	**outputs;
static size_t	  count;

static int
put_line(struct buf *out, struct json_object *line)
{
	static uint64_t seq;
	struct json_object *body = json_object_object_get(line, "body");
	struct row row = { .seq = ++seq, .api = API_RESPONSES };
	const char *model = json_object_get_string(
	    json_object_object_get(body, "model"));

	if (model == NULL || strpbrk(model, "\"\\\n") != NULL)
		return PO_EINVAL;
	if (json_object_object_get(body, "messages") != NULL)
		row.api = API_CHAT;
	(void)strlcpy(row.model, model, sizeof(row.model));
	(void)snprintf(row.request_id, sizeof(row.request_id), "resp_%llu",
	    (unsigned long long)seq);
	(void)schema_answer(body, &row);	/* there is no script */
	buf_printf(out, "{\"custom_id\":%s,\"error\":null,\"response\":"
	    "{\"status_code\":200,\"body\":", json_object_to_json_string(
	    json_object_object_get(line, "custom_id")));

	const int rc = chat_put(out, &row);
	mem_free(row.answer);
	json_object_put(row.call);
	if (rc != 0)
		return rc;
	buf_puts(out, "}}\n");
	return buf_status(out);
}

/* NULL if memory is short. */
static char *
copy_body(const struct conn *conn)
{
	return mem_strndup((const char *)buf_head(&conn->in),
	    conn->req.body_len);
}

/* Of the form's lines, only the file's begin with a brace. */
static bool
upload(const struct conn *conn)
{
	SCOPED_TEXT char *form = copy_body(conn);
	SCOPED_BUF struct buf out = { .max = MOCK_OUT_MAX };

	for (char *rest = form, *text; (text = strsep(&rest, "\n")) != NULL;) {
		if (text[0] != '{')
			continue;

		struct json_object *line = json_tokener_parse(text);
		const int rc = put_line(&out, line);
		json_object_put(line);
		if (rc != 0)
			return false;
	}
	if (buf_left(&out) == 0)
		return false;

	char **grown = mem_grow(outputs, count + 1, sizeof(*grown));
	if (grown == NULL)
		return false;
	outputs = grown;
	outputs[count++] = buf_steal(&out, NULL);
	return true;
}

/* The number after the first "-" or "_" of a text, if there is such a file. */
static bool
find(const char *text, uint64_t *ret)
{
	char	 digits[20];

	return text != NULL &&
	    sscanf(text, "%*[^-_]%*c%19[0-9]", digits) == 1 &&
	    num_parse_u64(digits, count, ret) == 0 && *ret > 0;
}

/* The number of the batch that the request creates or asks for, if any. */
static bool
find_batch(const struct conn *conn, const char *path, uint64_t *ret)
{
	if (strncmp(path, "batches/", 8) == 0)
		return find(path, ret);
	if (strcmp(conn->req.method, "POST") != 0 ||
	    strcmp(path, "batches") != 0)
		return false;

	SCOPED_TEXT char *text = copy_body(conn);
	if (text == NULL)
		return false;

	struct json_object *body = json_tokener_parse(text);
	const bool is_found = find(json_object_get_string(
	    json_object_object_get(body, "input_file_id")), ret);
	json_object_put(body);
	return is_found;
}

static void
put_id(struct buf *json, const char *name, const char *prefix, uint64_t n)
{
	char id[32];

	(void)snprintf(id, sizeof(id), "%s%llu", prefix, (unsigned long long)n);
	jout_string(json, name, id);
}

static bool
answer_object(struct conn *conn, struct buf *json)
{
	jout_end_object(json);
	if (buf_status(json) != 0)
		return false;
	answer_json(conn, 200, NULL, buf_text(json));
	return true;
}

bool
batch_route(struct conn *conn, const char *path)
{
	const bool is_post = strcmp(conn->req.method, "POST") == 0;
	SCOPED_BUF struct buf json = { .max = 256 };
	uint64_t n;

	if (is_post && strcmp(path, "files") == 0 && upload(conn)) {
		jout_object(&json, NULL);
		put_id(&json, "id", "file-", count);
		return answer_object(conn, &json);
	}
	if (strncmp(path, "files/out-", 10) == 0 && find(path, &n)) {
		answer_json(conn, 200, NULL, outputs[n - 1]);
		return true;
	}
	if (!find_batch(conn, path, &n))
		return false;
	jout_object(&json, NULL);
	put_id(&json, "id", "batch_", n);
	jout_string(&json, "object", "batch");
	jout_string(&json, "status", "completed");
	put_id(&json, "output_file_id", "out-", n);
	return answer_object(conn, &json);
}
