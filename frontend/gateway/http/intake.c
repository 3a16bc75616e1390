/*
 * intake.c - reads the body of a request, into memory or into a file.
 *
 * libevent 2.1 collects each body in memory before it shows the request, and
 * has no hook for that.  So the headers that announce a body are renamed before
 * it parses them.  It then shows every request after its head, and this file
 * alone decides where a body ends.
 */
#include <sys/param.h>
#include <sys/socket.h>

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include <event2/bufferevent.h>
#include <event2/keyvalq_struct.h>

#include "common/choice.h"
#include "common/log.h"
#include "common/mem.h"
#include "frontend/gateway/gateway.h"
#include "frontend/gateway/http/framing.h"

#define LENGTH		"Content-Length"
#define CODING		"Transfer-Encoding"

enum {
	MEMORY_MAX = 16 << 10,	/* a longer body goes to a file */
	AHEAD_MAX = 128 << 10,	/* of pipelined requests */
	SILENCE_S = 30,
	LINGER_MS = 30000
};

struct intake {
	struct gateway		*gateway;
	struct evhttp_request	*request;
	struct intake_rules	 rules;
	struct event		*ev_read;
	struct spool		*spool;
	struct framing		 body;
};

struct linger_state {
	struct event_base	*base;
	struct mono		 until;
};

/* Random, so that no client can send them. */
static char	 length_alias[sizeof(LENGTH)], coding_alias[sizeof(CODING)];
static char	 room[256 << 10];

/*
 * libevent ends a line at a NUL, and takes a blank before the colon for a part
 * of the name.  A proxy may read either differently, so such a line is replaced
 * by one that libevent refuses.
 */
static void
rename_header(char *line, size_t len, const char *name, const char *alias)
{
	const size_t	 n = strlen(name);
	const bool	 is_named = len > n && strncasecmp(line, name, n) == 0;

	if (memchr(line, '\0', len) != NULL ||
	    (is_named && (line[n] == ' ' || line[n] == '\t')))
		memset(line, '?', len);
	else if (is_named && line[n] == ':')
		memcpy(line, alias, n);
}

/* The input always begins with a line of a head: bodies are taken out of it. */
static void
rename_headers(struct evbuffer *in)
{
	const size_t	 len = evbuffer_get_length(in);
	char		*at = (char *)evbuffer_pullup(in, -1), *next;

	if (at == NULL)
		return;
	for (const char *end = at + len; at < end &&
	    (next = memchr(at, '\n', (size_t)(end - at))) != NULL &&
	    next - at > (*at == '\r'); at = next + 1) {
		rename_header(at, (size_t)(next - at), LENGTH, length_alias);
		rename_header(at, (size_t)(next - at), CODING, coding_alias);
	}
}

static void
on_input(struct evbuffer *in, const struct evbuffer_cb_info *info, void *arg)
{
	(void)arg;
	if (info->n_added > 0)
		rename_headers(in);
}

struct bufferevent *
intake_connection(struct event_base *base, void *arg)
{
	struct bufferevent	*connection = bufferevent_socket_new(base, -1,
				    BEV_OPT_CLOSE_ON_FREE);

	(void)arg;
	if (length_alias[0] == '\0') {
		(void)snprintf(length_alias, sizeof(length_alias), "%08x%06x",
		    arc4random(), arc4random() >> 8);
		(void)snprintf(coding_alias, sizeof(coding_alias), "%08x-%08x",
		    arc4random(), arc4random());
	}
	if (connection == NULL)
		return NULL;
	bufferevent_setwatermark(connection, EV_READ, 0, AHEAD_MAX);
	/* Without it libevent refuses each body, which is safe. */
	(void)evbuffer_add_cb(bufferevent_get_input(connection), on_input,
	    NULL);
	return connection;
}

static struct bufferevent *
events_of(struct evhttp_request *request)
{
	return evhttp_connection_get_bufferevent(
	    evhttp_request_get_connection(request));
}

/* ---- refusals ------------------------------------------------------------ */

static void
discard(evutil_socket_t fd, short what, void *arg)
{
	struct linger_state	*l = arg;
	const int64_t		 left_ms = mono_left_ms(l->until);
	const struct timeval	 tv = ms_to_timeval(left_ms);
	ssize_t			 n = recv(fd, room, sizeof(room), MSG_TRUNC);

	(void)what;
	if (left_ms > 0 && (n > 0 || (n == -1 && errno == EAGAIN)) &&
	    event_base_once(l->base, fd, EV_READ, discard, l, &tv) == 0)
		return;
	(void)close(fd);
	mem_free(l);
}

/* A client that is reset while it sends never reads the response. */
void
intake_skip(struct evhttp_request *request)
{
	struct linger_state	*l = mem_alloc(sizeof(*l));

	(void)evhttp_remove_header(evhttp_request_get_output_headers(request),
	    "Connection");
	(void)evhttp_remove_header(evhttp_request_get_input_headers(request),
	    "Connection");
	answer_add_header(request, "Connection", "close");
	if (l == NULL)
		return;
	l->base = bufferevent_get_base(events_of(request));
	l->until = mono_add_ms(mono_now(), LINGER_MS);
	discard(fcntl(bufferevent_getfd(events_of(request)), F_DUPFD_CLOEXEC,
	    0), EV_READ, l);
}

static void
intake_free(struct intake *in)
{
	evhttp_connection_set_closecb(evhttp_request_get_connection(
	    in->request), NULL, NULL);
	if (in->ev_read != NULL)
		event_free(in->ev_read);
	spool_free(&in->spool);
	mem_free(in);
}

static void
refuse(struct gateway *g, struct evhttp_request *request,
    const struct intake_rules *rules, int status)
{
	const char *cause = "bad_input";

	if (status == 413)
		cause = "too_large";
	else if (status == 503)
		cause = "disk_full";
	if (rules->on_refusal != NULL)
		rules->on_refusal(g, request, cause);
	intake_skip(request);
	if (status == 413)
		answer_send_error(request, 413, "too_large", GATEWAY_TOO_LARGE);
	else if (status == 503)
		answer_send_error(request, 503, "overloaded", SPOOL_NO_ROOM);
	else
		answer_send_error(request, 400, "bad_input", "The length of "
		    "the body is unclear. Send one Content-Length, or valid "
		    "chunks.");
}

/* ---- the body: functions return 0 or the status of a refusal ------------- */

/* Writes what is held in memory, and then the data, to the body's file. */
static bool
write_to_file(struct intake *in, struct evbuffer *body, const char *data,
    size_t len)
{
	const size_t held = evbuffer_get_length(body);

	if (in->spool == NULL)
		in->spool = spool_new(in->gateway->bodies);
	if (in->spool == NULL)
		return false;
	if (held > 0 &&
	    spool_put(in->spool, evbuffer_pullup(body, -1), held) != 0)
		return false;
	if (spool_put(in->spool, data, len) != 0)
		return false;
	(void)evbuffer_drain(body, held);
	return true;
}

static int
keep(void *arg, const char *data, size_t len)
{
	struct intake *in = arg;
	struct evbuffer *body = evhttp_request_get_input_buffer(in->request);

	if (in->spool == NULL && (in->rules.is_in_memory ||
	    (in->body.total <= MEMORY_MAX &&
	    header_encoding(in->request) == NULL)))
		return evbuffer_add(body, data, len) == 0 ? 0 : 503;
	if (write_to_file(in, body, data, len))
		return 0;
	log_warn("cannot write a body to %s", in->gateway->bodies);
	return 503;
}

/* Returns whether more bytes are needed; otherwise the intake is freed. */
static bool
conclude(struct intake *in, int status)
{
	struct evhttp_request	*request = in->request;
	struct gateway		*g = in->gateway;
	struct spool		*spool = in->spool;
	const struct intake_rules rules = in->rules;

	if (status == 0 && in->body.part != AT_END)
		return true;
	if (status == 0)
		in->spool = NULL;
	intake_free(in);
	if (status != 0)
		refuse(g, request, &rules, status);
	else
		rules.handler(g, request, spool);
	return false;
}

static void
on_readable(evutil_socket_t fd, short what, void *arg)
{
	struct intake *in = arg;
	const char *at = room;
	size_t wanted = sizeof(room);
	ssize_t n = 0;
	int status;

	if (!in->body.is_chunked)
		wanted = MIN(wanted, in->body.left);
	if (what != EV_TIMEOUT)
		n = read(fd, room, wanted);
	if (n == -1 && (errno == EAGAIN || errno == EINTR))
		return;
	if (n <= 0) {
		evhttp_connection_free(evhttp_request_get_connection(
		    in->request));	/* on_close() */
		return;
	}
	in->gateway->busy_at = mono_now();
	status = framing_take(&in->body, &at, room + n);
	if (status == 0 && at < room + n && evbuffer_prepend(
	    bufferevent_get_input(events_of(in->request)), at,
	    (size_t)(room + n - at)) != 0)
		status = 503;
	(void)conclude(in, status);
}

static void
on_close(struct evhttp_connection *connection, void *arg)
{
	(void)connection;
	intake_free(arg);
}

/* Takes the renamed headers.  A proxy must not be able to see another end. */
static int
read_framing(struct intake *in)
{
	struct evkeyvalq	*headers = evhttp_request_get_input_headers(
				    in->request);
	const char		*text;
	uint64_t		 len = 0;
	int			 count = 0, status = 0;

	for (; (text = evhttp_find_header(headers, length_alias)) != NULL;
	    count++) {
		if (text[0] == '\0' ||
		    text[framing_number(text, 10, &len)] != 0)
			status = 400;
		(void)evhttp_remove_header(headers, length_alias);
	}
	for (; (text = evhttp_find_header(headers, coding_alias)) != NULL;
	    count++) {
		in->body.is_chunked = strcasecmp(text, "chunked") == 0;
		if (!in->body.is_chunked)
			status = 400;
		(void)evhttp_remove_header(headers, coding_alias);
	}
	if (status != 0 || count > 1)
		return 400;
	return in->body.is_chunked ? 0 : framing_expect(&in->body, len);
}

static int
await_more(struct intake *in)
{
	static const char	 go_on[] = "HTTP/1.1 100 Continue\r\n\r\n";
	const struct timeval	 silence = { .tv_sec = SILENCE_S };
	const char		*wish = header_find(in->request, "Expect");
	const int		 fd = bufferevent_getfd(events_of(in->request));

	if (wish != NULL && strcasecmp(wish, "100-continue") == 0)
		(void)send(fd, go_on, strlen(go_on), MSG_NOSIGNAL);
	evhttp_connection_set_closecb(evhttp_request_get_connection(
	    in->request), on_close, in);
	in->ev_read = event_new(in->gateway->base, fd, EV_READ | EV_PERSIST,
	    on_readable, in);
	if (in->ev_read == NULL || event_add(in->ev_read, &silence) != 0)
		return 503;
	return 0;
}

/*
 * libevent ends the process if its own read callback sees a pipelined request
 * before the response.  It sets that callback again for the next request.
 */
static void
stop_parsing(struct bufferevent *connection)
{
	bufferevent_data_cb	 on_write;
	bufferevent_event_cb	 on_event;
	void			*arg;

	(void)bufferevent_disable(connection, EV_READ);
	bufferevent_getcb(connection, NULL, &on_write, &on_event, &arg);
	bufferevent_setcb(connection, NULL, on_write, on_event, arg);
}

bool
intake_is_short(struct evhttp_request *request)
{
	const char	*text = header_find(request, length_alias);
	uint64_t	 len;

	(void)framing_number(text_or_empty(text), 10, &len);
	return header_find(request, coding_alias) == NULL && len <= MEMORY_MAX;
}

void
intake_begin(struct gateway *g, struct evhttp_request *request,
    const struct intake_rules *rules)
{
	struct evbuffer	*input = bufferevent_get_input(events_of(request));
	struct intake	*in = mem_alloc(sizeof(*in));
	const size_t	 len = evbuffer_get_length(input);
	const char	*start = "";
	int		 status;

	if (len > 0)
		start = (char *)evbuffer_pullup(input, -1);

	const char *at = start;

	stop_parsing(events_of(request));
	if (in == NULL || start == NULL) {
		mem_free(in);
		refuse(g, request, rules, 503);
		return;
	}
	in->gateway = g;
	in->request = request;
	in->rules = *rules;
	in->body.max = rules->max;
	in->body.keep = keep;
	in->body.arg = in;
	if ((status = read_framing(in)) == 0)
		status = framing_take(&in->body, &at, start + len);
	(void)evbuffer_drain(input, (size_t)(at - start));
	rename_headers(input);
	if (status == 0 && in->body.part != AT_END)
		status = await_more(in);
	(void)conclude(in, status);
}
