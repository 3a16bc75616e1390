/*
 * sse.c - incremental parser for server-sent events; see sse.h.
 *
 * Only the data of the current event is buffered, so comments and unknown
 * fields of any length take no memory.
 */
#include "worker/sse.h"

#include <string.h>

void
sse_init(struct sse *s, size_t max_data, sse_handler *on_event, void *arg)
{
	*s = (struct sse){ .on_event = on_event, .arg = arg };
	buf_init(&s->data, max_data);
}

void
sse_done(struct sse *s)
{
	buf_done(&s->data);
}

static bool
sse_name_is(const struct sse *s, const char *name)
{
	return s->name_len == strlen(name) &&
	    memcmp(s->name, name, s->name_len) == 0;
}

static void
sse_put_name(struct sse *s, char c)
{
	s->name[s->name_len++] = c;
	if (!s->is_past_bom && sse_name_is(s, "\xef\xbb\xbf")) {
		s->is_past_bom = true;
		s->name_len = 0;
	}
	if (s->name_len == sizeof(s->name))
		s->field = SSE_IGNORED;
}

static int
sse_put_value(struct sse *s, const char *bytes, size_t len)
{
	if (s->field == SSE_TYPE) {
		if (len > SSE_TYPE_MAX - s->type_len)
			len = SSE_TYPE_MAX - s->type_len;
		memcpy(s->type + s->type_len, bytes, len);
		s->type_len += len;
	}
	if (s->field != SSE_DATA)
		return 0;
	if (len > s->data.max - buf_left(&s->data)) {
		len = s->data.max - buf_left(&s->data);
		s->is_truncated = true;
	}
	return buf_put(&s->data, bytes, len);
}

static int
sse_begin_value(struct sse *s)
{
	s->field = SSE_IGNORED;
	if (sse_name_is(s, "event")) {
		s->field = SSE_TYPE;
		s->type_len = 0;
	} else if (sse_name_is(s, "data")) {
		s->field = SSE_DATA;
		if (s->has_data)
			return sse_put_value(s, "\n", 1);
		s->has_data = true;
	}
	return 0;
}

static int
sse_dispatch(struct sse *s)
{
	const struct sse_event event = {
		.type = s->type_len > 0 ? s->type : "message",
		.data = buf_text(&s->data),
		.len = buf_left(&s->data),
		.is_truncated = s->is_truncated,
	};
	int rc = 0;

	s->type[s->type_len] = '\0';
	if (s->has_data)
		rc = s->on_event(s->arg, &event);
	buf_reset(&s->data);
	s->type_len = 0;
	s->has_data = false;
	s->is_truncated = false;
	return rc;
}

static int
sse_end_line(struct sse *s)
{
	int rc = 0;

	/* A name without a colon is a field with an empty value. */
	if (s->field == SSE_NAME && s->name_len == 0)
		rc = sse_dispatch(s);
	else if (s->field == SSE_NAME)
		rc = sse_begin_value(s);
	s->field = SSE_NAME;
	s->name_len = 0;
	s->is_past_bom = true;
	return rc;
}

int
sse_feed(struct sse *s, const void *bytes, size_t len)
{
	const char *at = bytes;
	size_t n = 0;
	int rc = 0;

	for (; len > 0 && rc == 0; at += n, len -= n) {
		const bool is_skipped = s->skip != '\0' && *at == s->skip;

		n = 1;
		s->skip = '\0';
		if (is_skipped)
			continue;
		if (*at == '\r' || *at == '\n') {
			if (*at == '\r')
				s->skip = '\n';
			rc = sse_end_line(s);
		} else if (s->field != SSE_NAME) {
			while (n < len && at[n] != '\r' && at[n] != '\n')
				n++;
			rc = sse_put_value(s, at, n);
		} else if (*at == ':') {
			s->skip = ' ';
			rc = sse_begin_value(s);
		} else
			sse_put_name(s, *at);
	}
	return rc;
}
