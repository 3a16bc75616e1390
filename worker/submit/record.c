/*
 * record.c - records a paid response and reads its events; see record.h.
 */
#include "worker/submit/record.h"

#include <sys/param.h>

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include <event2/event.h>
#include "common/err.h"
#include "common/fdutil.h"
#include "common/mem.h"
#include "provider/forward.h"
#include "provider/key_mask.h"
#include "provider/links.h"
#include "provider/protected_host.h"
#include "provider/stream_reader.h"
#include "provider/auth_token.h"
#include "provider/price/usage_event.h"
#include "common/scope.h"
#include "common/statedir/recording.h"
#include "worker/sse.h"
#include "common/text.h"
#include "transfer/key_filter.h"
#include "transfer/result.h"
#include "worker/file/splice.h"
#include "worker/submit/envelope.h"

enum {
	EVENT_MAX = 64 << 20,
	INLINE_MAX = 384 << 10,	/* a longer stream is stored as a file */
	HOLD_MS = 2000		/* see record_piece() */
};

enum shape { SHAPE_WHOLE, SHAPE_BYTES, SHAPE_SSE, SHAPE_ARRAY };

struct record {
	char			 token[RECORDING_TOKEN];	/* "": none */
	bool			 is_waiting;	/* a caller gets refusals */
	bool			 wants_result;	/* and not an acceptance */
	bool			 is_stream_url;
	bool			 is_begun;
	bool			 is_unread;	/* an event was lost */
	bool			 hides_usage;	/* which only we asked for */
	bool			 is_damaged;	/* the filter lost a piece */
	enum shape		 shape;
	struct recording	 file;
	struct event		*ev_hold;
	struct sse		 sse;
	struct stream_reader	 events;
	size_t			 noted;		/* of the result's links */
	struct key_filter	 errors;
	struct usage_filter	 filter;
	struct buf		 text;		/* if short, and not verbatim */
	size_t			 text_len;	/* also of a long one */
};

static void
note_object(struct submit *s, const struct answer *a)
{
	struct recording *file = &s->record->file;
	SCOPED_TEXT char *id = NULL;

	if (file->fd != -1 && file->info.object[0] == '\0' &&
	    forward_object(s->w->provider, a, &id) == 0)
		recording_set_object(file, id);
}

/* The caller may download the files that its response links to. */
static void
note_files(struct submit *s, const struct poll_verdict *links)
{
	struct record	*r = s->record;
	char		 id[LINK_ID_MAX];

	for (; r->file.fd != -1 && r->noted < links->nartifacts; r->noted++)
		if (link_is_file(s->w->provider,
		    links->artifacts[r->noted].value, id))
			recording_add_file(&r->file, id);
}

static int
on_event(void *arg, const struct sse_event *e)
{
	struct submit		*s = arg;
	struct stream_reader	*events = &s->record->events;
	const char		*no_headers[] = { NULL };
	struct answer		 a = { .status = 200, .headers = no_headers };
	bool			 is_first = buf_left(&events->summary) == 0;
	int			 rc =
				    stream_reader_add(events, e->data, e->len);

	if (strcmp(e->type, "error") == 0)
		events->is_failed = events->is_at_end = events->is_stopped =
		    true;
	if (is_first || events->is_at_end) {
		a = stream_reader_answer(events, &a);
		note_object(s, &a);
	}
	if (is_first && buf_left(&events->summary) > 0)
		background_begin(s, &a);
	note_files(s, &events->links);
	return rc;
}

static void
on_hold(evutil_socket_t fd, short what, void *arg)
{
	(void)fd;
	(void)what;
	recording_publish(arg, RECORDING_LIVE);
}

/* A budget needs the usage; without one the exchange stays byte-exact. */
static int
ask_usage(struct submit *s, struct request *request)
{
	int rc = 0;

	if (s->job.is_budgeted)
		rc = usage_event_ask(s->w->provider, request);
	s->record->hides_usage = rc == 1;
	return MIN(rc, 0);
}

/* The mark records the price of an unlisted request like a quote. */
static int
take_price(struct submit *s, const char *price)
{
	if (price[0] == '\0' || s->quote != NULL)
		return 0;
	s->quote = mem_strdup(price);
	s->quote_currency = mem_strdup("USD");
	return s->quote != NULL && s->quote_currency != NULL ? 0 : PO_ENOMEM;
}

/* The body of a large request is not in memory, so its mode is not known. */
static bool
is_foreground(const struct provider *p, const struct request *r)
{
	SCOPED_BUF struct buf clean = { .max = 6 * r->body_len + 64 };

	if (provider_is_sync(p) || r->body == NULL || r->rest_len != 0 ||
	    !provider_is_awaited(p, "{}", 2))
		return false;
	return jtext_clean(r->body, r->body_len, &clean) == 0 &&
	    provider_is_awaited(p, buf_text(&clean), buf_left(&clean));
}

/* Builds the request that a gateway has stored. */
static int
build_forwarded(struct submit *s, const struct task_context *ctx,
    struct request *ret, char **ret_error)
{
	const struct provider *p = s->w->provider;
	struct record *r = s->record;

	if ((r->ev_hold = evtimer_new(s->w->base, on_hold, &r->file)) == NULL)
		return PO_ENOMEM;

	SCOPED_TEXT char *envelope = NULL;
	struct forward f;
	int rc = envelope_read(&s->job, &envelope, &f);

	if (rc != 0)
		return rc;
	(void)snprintf(r->token, sizeof(r->token), "%s", f.token);
	r->is_waiting = f.mode == FORWARD_WAITING &&
	    s->job.mode != ASSIGN_RESEND;
	r->wants_result = forward_is_templated(p) &&
	    provider_is_awaited(p, f.body, f.body_len);
	r->is_stream_url = strstr(f.url, ":stream") != NULL;
	if ((rc = take_price(s, f.price)) != 0)
		return rc;
	return forward_build_paid(p, ctx, &f, ret, ret_error);
}

int
record_build(struct submit *s, struct request *ret, char **ret_error)
{
	const struct provider *p = s->w->provider;
	struct record *r = mem_alloc(sizeof(*r));
	struct task_context ctx;
	int rc;

	if ((s->record = r) == NULL)
		return PO_ENOMEM;
	r->file.fd = -1;
	sse_init(&r->sse, EVENT_MAX, on_event, s);
	stream_reader_init(&r->events, p);
	usage_filter_init(&r->filter);
	buf_init(&r->text, INLINE_MAX);
	job_context(&s->job, s->w, &ctx);
	if (s->job.request != NULL) {
		rc = build_forwarded(s, &ctx, ret, ret_error);
	} else {
		splice_restore_input(s->job.splice, &ctx);
		rc = provider_build_submit(p, &ctx, ret, ret_error);
	}
	if (rc != 0)
		return rc;
	s->is_foreground = is_foreground(p, ret);
	return ask_usage(s, ret);
}

/* A reader may have the file of an earlier send open, so it is not reused. */
static int
create(const struct submit *s)
{
	const int flags = O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC;
	SCOPED_TEXT char *path = recording_path(s->w->state_dir, s->job.task,
	    s->job.attempt);

	if (path == NULL)
		return -1;

	const int fd = open(path, flags, 0640);

	if (fd == -1 && errno == EEXIST && unlink(path) == 0)
		return open(path, flags, 0640);
	return fd;
}

/* Whether the first bytes, however few, fit the start of an event stream. */
static bool
looks_like_events(const char *data, size_t len)
{
	return len > 0 && (*data == ':' ||
	    memcmp(data, "data:", MIN(len, 5)) == 0 ||
	    memcmp(data, "event:", MIN(len, 6)) == 0);
}

/* Whether the caller sees the body as it came, which then needs no copy. */
static bool
is_verbatim(const struct record *r)
{
	return r->shape == SHAPE_SSE && !r->hides_usage;
}

static void
keep(struct submit *s, const void *data, size_t len)
{
	struct record	*r = s->record;

	r->text_len += len;
	if (record_is_stream(s) && !is_verbatim(r))
		(void)buf_put(&r->text, data, len);	/* else a file */
	if (r->file.fd != -1)
		recording_put(&r->file, data, len);
}

/* Keeps what the caller is to see of a piece; length 0 ends the stream. */
static void
keep_visible(void *arg, const void *data, size_t len)
{
	struct submit *s = arg;
	struct record *r = s->record;
	SCOPED_BUF struct buf visible = { .max = 2 * (size_t)EVENT_MAX };

	if (!r->hides_usage || r->shape != SHAPE_SSE) {
		if (len > 0)
			keep(s, data, len);
		return;
	}
	if (!r->is_damaged)
		r->is_damaged = usage_filter_feed(&r->filter, data, len,
		    &visible) != 0;
	if (buf_left(&visible) > 0)
		keep(s, buf_head(&visible), buf_left(&visible));
}

/* The call keeps its own headers, which are yet to be classified. */
static void
begin_file(struct submit *s)
{
	struct record *r = s->record;
	const struct buf *own = &s->call.head;
	SCOPED_BUF struct buf head = { .max = buf_left(own) + 1 };
	const bool is_copied = r->errors.is_error &&
	    buf_put(&head, buf_text(own), buf_left(own)) == 0;

	(void)key_mask((char *)buf_text(&head), buf_left(&head), s->w->secret);
	recording_begin(&r->file, create(s), r->token, s->call.status,
	    is_copied ? &head : own);
}

static void
begin(struct submit *s, const char *data, size_t len)
{
	static const enum key_filter_form forms[] = {
		[SHAPE_WHOLE] = KEY_FILTER_WHOLE,
		[SHAPE_BYTES] = KEY_FILTER_LIVE,
		[SHAPE_SSE] = KEY_FILTER_EVENTS,
		[SHAPE_ARRAY] = KEY_FILTER_LIVE
	};
	const char	 first = *data;
	struct record	*r = s->record;
	const char	*type = http_header(&s->call, "Content-Type");

	r->is_begun = true;
	/* SDKs ignore the type, so some servers omit it or say JSON. */
	if ((type == NULL || strcasestr(type, "json") != NULL) &&
	    looks_like_events(data, len))
		type = "text/event-stream";
	if (type == NULL && first == '[')
		type = "application/json";
	if (s->call.status / 100 != 2 || type == NULL)
		r->shape = SHAPE_WHOLE;
	else if (strcasestr(type, "text/event-stream") != NULL && first != '{')
		r->shape = SHAPE_SSE;
	else if (r->is_stream_url && first == '[')
		r->shape = SHAPE_ARRAY;
	else if (strcasestr(type, "json") == NULL && first != '{' &&
	    strncasecmp(type, "text/", 5) != 0)
		r->shape = SHAPE_BYTES;
	if (r->shape == SHAPE_SSE)
		body_expect_events(&s->call.body, INLINE_MAX);
	r->errors = (struct key_filter){ .provider = s->w->provider,
	    .key = s->w->secret, .form = forms[r->shape],
	    .is_error = s->call.status >= 400, .put = keep_visible, .arg = s };
	if (r->token[0] != '\0')
		begin_file(s);
}

/* Keeps what the filters have held back. */
static void
keep_rest(struct submit *s, bool is_error)
{
	s->record->errors.is_error |= is_error;
	key_filter_end(&s->record->errors);
	keep_visible(s, "", 0);
}

/*
 * A program may close its connection at the stop reason.  If more bytes arrive
 * just then, its kernel resets the connection, and the gateway cannot tell what
 * was read.  So the stop reason is held until the end of the response, or for
 * HOLD_MS.  A caller that leaves meanwhile attaches again, which costs nothing.
 */
void
record_piece(void *arg, const void *data, size_t len)
{
	const struct timeval	 hold = ms_to_timeval(HOLD_MS);
	struct submit		*s = arg;
	struct record		*r = s->record;

	if (!r->is_begun)
		begin(s, data, len);
	if (r->shape == SHAPE_SSE && !r->is_unread)
		r->is_unread = sse_feed(&r->sse, data, len) != 0;
	/* A file is no error, and without a caller only a stream is kept. */
	if (r->shape == SHAPE_BYTES ||
	    (r->file.fd == -1 && !record_is_stream(s)))
		keep_visible(s, data, len);
	else
		key_filter_feed(&r->errors, data, len);
	if (r->file.fd == -1 || r->shape == SHAPE_WHOLE)
		return;
	recording_set_stopped(&r->file, r->events.is_stopped);
	if (!r->events.is_stopped)
		recording_publish(&r->file, RECORDING_LIVE);
	else if (!evtimer_pending(r->ev_hold, NULL))
		(void)evtimer_add(r->ev_hold, &hold);
}

bool
record_is_stream(const struct submit *s)
{
	return s->record->shape == SHAPE_SSE || s->record->shape == SHAPE_ARRAY;
}

void
record_withhold_token(struct submit *s, struct answer *a)
{
	if (!provider_is_protected(s->w->provider) ||
	    s->call.body.len > AUTH_TOKEN_BODY_MAX ||
	    !auth_token_is_response(a->body, a->body_len))
		return;
	recording_set_credential(&s->record->file);
	a->body = AUTH_TOKEN_PLACEHOLDER;
	a->body_len = strlen(a->body);
}

/* The text of a stream that the row can hold, else NULL. */
static const char *
inline_text(const struct submit *s)
{
	const struct record *r = s->record;
	const struct buf *text = is_verbatim(r) ? &s->call.body.text : &r->text;
	const size_t len = buf_left(text);

	if (len != r->text_len || len > INLINE_MAX || r->is_damaged ||
	    text_valid_len(buf_text(text), len) != len)
		return NULL;
	return buf_text(text);
}

int
record_judge(struct submit *s, const struct task_context *ctx,
    const struct answer *a)
{
	struct record	*r = s->record;
	int		 rc = 0;

	if (r->shape == SHAPE_ARRAY)
		rc = stream_reader_add_array(&r->events, a->body, a->body_len);
	else if (!r->is_unread)	/* some servers omit the last empty line */
		r->is_unread = sse_feed(&r->sse, "\n\n", 2) != 0;
	keep_rest(s, r->events.is_failed);
	if (rc == 0)
		rc = stream_reader_verdict(&r->events, ctx, a, &s->verdict);
	if (rc != 0 || s->verdict.class == SUBMIT_UNKNOWN ||
	    s->verdict.class == SUBMIT_THROTTLED ||
	    s->verdict.class == SUBMIT_REJECTED)
		return rc;
	if (s->verdict.class == SUBMIT_FAILED || r->errors.is_error)
		rc = body_hide_key(&s->call.body, s->w->secret);
	if (rc != 0)
		return rc;
	if (s->verdict.class == SUBMIT_FAILED)
		return body_keep(&s->call.body);
	return result_of_stream(stream_reader_answer(&r->events, a).body,
	    &r->events.links, inline_text(s), &s->call.body, &s->final);
}

static enum recording_state
final_state(const struct submit *s, struct outcome *o)
{
	const struct record	*r = s->record;

	switch (o->class) {
	case OUTCOME_ACCEPTED:
		if (record_is_stream(s))
			return RECORDING_CUT;
		return r->wants_result ? RECORDING_PENDING : RECORDING_COMPLETE;
	case OUTCOME_RESULT:
		if (r->is_damaged)
			return RECORDING_CUT;
		if (s->final.class != POLL_DONE)
			return RECORDING_UNKNOWN;
		return RECORDING_COMPLETE;
	case OUTCOME_THROTTLED:
	case OUTCOME_ACCOUNT:
		if (s->verdict.may_be_billed)
			return s->job.mode == ASSIGN_RESEND ?
			    RECORDING_UNKNOWN : RECORDING_COMPLETE;
		if (!r->is_waiting)
			return RECORDING_PENDING;
		/* The caller retries, and its headers may be the cause. */
		o->class = OUTCOME_REJECTED;
		(void)snprintf(o->reason, sizeof(o->reason), "refused_for_now");
		return RECORDING_COMPLETE;
	case OUTCOME_REJECTED:
	case OUTCOME_FAILED:
		if (s->job.mode == ASSIGN_RESEND)
			return RECORDING_UNKNOWN;
		return RECORDING_COMPLETE;
	case OUTCOME_UNKNOWN:
		if (r->shape != SHAPE_WHOLE)
			return RECORDING_CUT;
		if (s->call.code == CURLE_OK)
			return RECORDING_UNKNOWN;
		return RECORDING_PENDING;
	case OUTCOME_UNSENT:
	case OUTCOME_DUPLICATE:
	case OUTCOME_MAX:
		break;
	}
	return RECORDING_PENDING;
}

/* However a stream has ended, what arrived replaces its reservation. */
static void
note_estimate(struct submit *s)
{
	const struct record	*r = s->record;
	struct task_context	 ctx;

	s->job.estimate = s->final.estimate;
	if (s->job.estimate.amount[0] == '\0')
		s->job.estimate = s->verdict.estimate;
	/* A re-send says nothing about the request before it. */
	if (s->verdict.cost != NULL || r->is_unread ||
	    s->job.mode == ASSIGN_RESEND || !record_is_stream(s) ||
	    (r->shape == SHAPE_ARRAY && buf_left(&r->events.summary) == 0))
		return;
	job_context(&s->job, s->w, &ctx);
	(void)stream_reader_estimate(&r->events, &ctx, &s->job.estimate);
}

void
record_finish(struct submit *s, struct outcome *o)
{
	struct record	*r = s->record;
	const char	*no_headers[] = { NULL };
	struct answer	 events = { .status = 200, .headers = no_headers };
	struct answer	 a = { 0 };

	events = stream_reader_answer(&r->events, &events);
	background_end(s, &events, o);
	keep_rest(s, o->class != OUTCOME_ACCEPTED &&
	    (o->class != OUTCOME_RESULT || s->final.class != POLL_DONE));
	note_estimate(s);
	if (r->token[0] == '\0' || s->call.status < 200)
		return;
	(void)evtimer_del(r->ev_hold);
	if (!r->is_begun)
		begin(s, "", 0);
	recording_set_object(&r->file, s->verdict.request_id);
	if (r->shape == SHAPE_WHOLE && http_answer(&s->call, &a) == 0)
		note_object(s, &a);
	note_files(s, &s->final);
	mem_free(a.headers);
	recording_publish(&r->file, final_state(s, o));
	recording_close(&r->file);
}

void
record_free(struct submit *s)
{
	struct record	*r = s->record;

	if (r == NULL)
		return;
	if (r->ev_hold != NULL)
		event_free(r->ev_hold);
	recording_close(&r->file);
	sse_done(&r->sse);
	stream_reader_done(&r->events);
	key_filter_done(&r->errors);
	usage_filter_done(&r->filter);
	buf_done(&r->text);
	mem_free(r);
	s->record = NULL;
}
