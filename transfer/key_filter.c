/*
 * key_filter.c - hides our key in the errors of a response; see key_filter.h.
 */
#include "transfer/key_filter.h"

#include <string.h>

#include "provider/key_mask.h"
#include "provider/stream_reader.h"

/* So much of an event or a body is kept to tell whether it is an error. */
static constexpr size_t CONTEXT_MAX = 64 << 10;
static constexpr size_t TEXT_MAX = 1 << 20;

/* Whether an event or a body is an error by the provider's file. */
static bool
is_failure(const struct key_filter *f, const char *text, size_t len)
{
	struct stream_reader reader;
	const char *end = text + len;

	stream_reader_init(&reader, f->provider);
	(void)stream_reader_add(&reader, text, len);
	if (*text == '[')
		(void)stream_reader_add_array(&reader, text, len);
	for (const char *at = text; at < end; at += strcspn(at, "\r\n") + 1) {
		if (strncmp(at, "data:", 5) == 0)
			(void)stream_reader_add(&reader, at + 5,
			    strcspn(at + 5, "\r\n"));
		else if (strncmp(at, "event:", 6) == 0)
			reader.is_failed |= strncmp(at + 6 +
			    strspn(at + 6, " "), "error", 5) == 0;
	}

	const bool is_failed = reader.is_failed;

	stream_reader_done(&reader);
	return is_failed || (f->form != KEY_FILTER_EVENTS &&
	    !provider_is_sync(f->provider) &&
	    provider_is_failure(f->provider, text));
}

/* Passes on the text up to that offset. */
static void
pass(struct key_filter *f, size_t end)
{
	if (end <= f->passed)
		return;

	char *rest = (char *)buf_text(&f->text) + f->passed;

	if (f->is_error)
		(void)key_mask(rest, end - f->passed, f->key);
	f->put(f->arg, rest, end - f->passed);
	f->passed = end;
}

static void
drop_passed(struct key_filter *f)
{
	buf_consume(&f->text, f->passed);
	f->passed = 0;
}

/* Passes on the rest of an event or a body of that length. */
static void
finish(struct key_filter *f, size_t len)
{
	const char *text = buf_text(&f->text);

	if (!f->is_error &&
	    key_mask_finds(text + f->passed, len - f->passed, f->key))
		f->is_error = is_failure(f, text, len);
	pass(f, len);
	drop_passed(f);
}

/* The length of the first event with its empty line; 0 if it is unfinished. */
static size_t
event_len(const struct key_filter *f)
{
	const char *text = buf_text(&f->text);

	for (size_t i = f->passed > 0 ? f->passed : 1; i < buf_left(&f->text);
	    i++) {
		if (text[i - 1] == '\n' && (text[i] == '\n' || text[i] == '\r'))
			return i + 1;
		if (text[i - 1] == '\r' && text[i] == '\r')
			return i + 1;
	}
	return 0;
}

void
key_filter_feed(struct key_filter *f, const void *data, size_t len)
{
	if (f->text.max == 0)
		buf_init(&f->text, TEXT_MAX);
	/* Without room to judge it, a paid response must still arrive. */
	if (buf_put(&f->text, data, len) != 0) {
		key_filter_end(f);
		f->put(f->arg, data, len);
		return;
	}
	for (size_t n; f->form == KEY_FILTER_EVENTS && (n = event_len(f)) > 0;)
		finish(f, n);

	const size_t left = buf_left(&f->text);

	if (f->form == KEY_FILTER_WHOLE && left > CONTEXT_MAX)
		f->form = KEY_FILTER_LIVE;
	if (f->form != KEY_FILTER_WHOLE)
		pass(f, f->passed + key_mask_start(buf_text(&f->text) +
		    f->passed, left - f->passed, f->key));
	if (left > CONTEXT_MAX)
		drop_passed(f);
}

void
key_filter_end(struct key_filter *f)
{
	finish(f, buf_left(&f->text));
	key_filter_done(f);
}

void
key_filter_done(struct key_filter *f)
{
	buf_done(&f->text);
	f->text = (struct buf){};
	f->passed = 0;
}
