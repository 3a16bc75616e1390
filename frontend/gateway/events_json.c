/*
 * events_json.c - writes the objects and members of which events are made.
 */
#include "common/jout.h"
#include "frontend/gateway/events.h"

static bool
is_changed(struct jtext key, const struct change *c, size_t n)
{
	for (size_t i = 0; i < n; i++)
		if (jtext_is(key, c[i].name))
			return true;
	return false;
}

int
put_unclosed(struct buf *out, struct jtext object, const struct change *c,
    size_t n)
{
	const char *comma = "";
	struct jtext_iter it;
	struct jtext key, v;

	buf_putc(out, '{');
	jtext_iter_init(&it, object);
	while (jtext_iter_next(&it, &key, &v) && key.at != NULL) {
		if (is_changed(key, c, n))
			continue;
		buf_printf(out, "%s%.*s:", comma, (int)key.len, key.at);
		buf_put(out, v.at, v.len);
		comma = ",";
	}
	for (size_t i = 0; i < n; i++)
		if (c[i].json != NULL)
			jout_raw(out, c[i].name, c[i].json);
	return buf_status(out);
}

int
put_changed(struct buf *out, struct jtext object, const struct change *c,
    size_t n)
{
	(void)put_unclosed(out, object, c, n);
	jout_end_object(out);
	return buf_status(out);
}

int
put_value(struct buf *out, const char *name, struct jtext v)
{
	buf_printf(out, ",\"%s\":", name);
	if (v.at != NULL)
		buf_put(out, v.at, v.len);
	else
		buf_puts(out, "null");
	return buf_status(out);
}
