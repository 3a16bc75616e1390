/*
 * events_replicate.c - a finished prediction of Replicate's API as events.
 *
 * Each element of the output is one event.  Replicate's Python SDK skips events
 * that have no id.
 */
#include "common/err.h"
#include "frontend/gateway/events.h"

#include <string.h>

#include "common/choice.h"
#include "common/mem.h"
#include "common/scope.h"

static int
put_event(struct buf *out, const char *type, int id, const char *data)
{
	buf_printf(out, "event: %s\nid: %d\n", type, id);
	for (size_t len;; data += len + 1) {
		len = strcspn(data, "\r\n");
		buf_printf(out, "data: %.*s\n", (int)len, data);
		len += strncmp(data + len, "\r\n", 2) == 0;
		if (data[len] == '\0')
			break;
	}
	buf_putc(out, '\n');
	return buf_status(out);
}

/* A string is sent as its text, and any other value as JSON. */
static int
put_output(struct buf *out, int id, struct jtext value)
{
	SCOPED_BUF struct buf text = { .max = value.len + 64 };

	if (jtext_put_text(value, &text) != 0)
		return PO_ENOMEM;
	return put_event(out, "output", id, buf_text(&text));
}

static int
put_failure(struct buf *out, int id, struct jtext error)
{
	if (error.at == NULL)
		error = (struct jtext){ "null", 4 };

	SCOPED_TEXT char *data = mem_printf("{\"detail\":%.*s}", (int)error.len,
	    error.at);

	if (put_event(out, "error", id, text_or(data, "{}")) != 0)
		return PO_ENOMEM;
	return put_event(out, "done", id + 1, "{\"reason\":\"error\"}");
}

int
put_prediction(struct buf *out, struct jtext all)
{
	const struct jtext	 output = jtext_child(all, "output");
	const struct jtext	 status = jtext_child(all, "status");
	struct jtext_iter	 it;
	struct jtext		 value;
	int			 id = 1, rc = 0;

	if (jtext_type(output) == JTEXT_ARRAY) {
		jtext_iter_init(&it, output);
		while (rc == 0 && jtext_iter_next(&it, NULL, &value))
			rc = put_output(out, id++, value);
	} else if (jtext_type(output) > JTEXT_NULL)
		rc = put_output(out, id++, output);
	if (rc != 0)
		return rc;
	if (jtext_is(status, "failed"))
		return put_failure(out, id, jtext_child(all, "error"));
	if (jtext_is(status, "succeeded"))
		return put_event(out, "done", id, "{}");
	return put_event(out, "done", id, "{\"reason\":\"canceled\"}");
}
