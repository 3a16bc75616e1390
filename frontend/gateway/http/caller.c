/*
 * caller.c - sends responses and detects their delivery; see caller.h.
 */
#include "frontend/gateway/http/caller.h"

#include <sys/ioctl.h>
#include <sys/param.h>
#include <sys/uio.h>

#include <fcntl.h>
#include <linux/sockios.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdcountof.h>
#include <stdio.h>
#include <strings.h>
#include <unistd.h>

#include <event2/bufferevent.h>

#include "common/fdutil.h"
#include "frontend/gateway/gateway.h"
#include "frontend/gateway/http/scoped_evbuffer.h"

enum {
	QUIET_MS = 2000,
	STOP_MS = 3000,		/* to close a stream at its stop reason */
	RETRY_MS = 10000,	/* an SDK's longest backoff is 8 s */
	DAY_S = 86400,
	BACKLOG_MAX = 128 << 10,
	DIRECT_MAX = 16 << 10	/* a longer piece waits for its turn */
};

static struct bufferevent *
events_of(const struct caller *c)
{
	return evhttp_connection_get_bufferevent(c->connection);
}

static size_t
backlog(const struct caller *c)
{
	return evbuffer_get_length(bufferevent_get_output(events_of(c)));
}

/*
 * A client that waits for the end of the stream has not taken the stop reason
 * as the end.  It gets an error if we cut the stream, or if it times out.
 */
static bool
has_stopped(const struct caller *c)
{
	return c->has_stop && c->state != CALLER_CUTTING && backlog(c) == 0 &&
	    mono_diff_ms(mono_now(), c->written_at) < STOP_MS;
}

/*
 * A client that closes with unread bytes sends a reset.  A kernel may lack
 * TCP_INFO or SIOCOUTQ, as gVisor does, so each question has two sources, and
 * a call that fails is no evidence.
 */
static bool
is_received(const struct caller *c)
{
	struct pollfd	 p = { .fd = bufferevent_getfd(events_of(c)) };
	struct tcp_info	 info = { .tcpi_state = TCP_ESTABLISHED };
	socklen_t	 len = sizeof(info);
	int		 left = 0;

	if (c->state != CALLER_WRITTEN && !has_stopped(c))
		return false;
	(void)getsockopt(p.fd, IPPROTO_TCP, TCP_INFO, &info, &len);
	if (info.tcpi_state == TCP_CLOSE || (poll(&p, 1, 0) > 0 &&
	    (p.revents & (POLLERR | POLLHUP)) != 0))
		return false;
	if (ioctl(p.fd, SIOCOUTQ, &left) == 0)
		return left == 0;
	return info.tcpi_unacked == 0;
}

static void
on_close(struct evhttp_connection *connection, void *arg)
{
	struct caller	*c = arg;
	bool		 is_begun = c->state != CALLER_WAITING;

	(void)connection;
	if (c->state != CALLER_WRITTEN)
		c->quiet_at = mono_add_ms(mono_now(), RETRY_MS);
	if (!is_received(c))
		c->state = CALLER_UNDELIVERED;
	else if (c->has_stop)
		c->state = CALLER_STOPPED;
	else
		c->state = CALLER_DELIVERED;
	c->connection = NULL;
	answer_drop(c->request, is_begun);
	c->request = NULL;
}

static void
detach(struct caller *c, enum caller_state state)
{
	evhttp_connection_set_closecb(c->connection, NULL, NULL);
	evhttp_connection_set_timeout(c->connection, GATEWAY_IDLE_S);
	if (c->is_last && c->request != NULL)
		answer_add_header(c->request, "Connection", "close");
	c->connection = NULL;
	c->request = NULL;
	c->state = state;
}

static bool
take_close(struct evkeyvalq *headers)
{
	const char	*value = evhttp_find_header(headers, "Connection");

	return value != NULL && strcasecmp(value, "close") == 0 &&
	    evhttp_remove_header(headers, "Connection") == 0;
}

void
caller_attach(struct caller *c, struct evhttp_request *request,
    void (*on_drained)(void *), void *arg)
{
	*c = (struct caller){ .request = request, .on_drained = on_drained,
	    .arg = arg, .connection = evhttp_request_get_connection(request) };
	/* The side that closes first cannot tell what was delivered. */
	c->is_last = take_close(evhttp_request_get_input_headers(request));
	c->is_last |= take_close(evhttp_request_get_output_headers(request));
}

void
caller_watch(struct caller *c)
{
	/* evhttp stops reading here, and would not see a disconnect. */
	(void)bufferevent_enable(events_of(c), EV_READ);
	evhttp_connection_set_timeout(c->connection, DAY_S);
	evhttp_connection_set_closecb(c->connection, on_close, c);
	c->is_watched = true;
}

bool
caller_is_open(const struct caller *c)
{
	return c->state <= CALLER_RECEIVING;
}

bool
caller_is_over(const struct caller *c)
{
	return c->state >= CALLER_DELIVERED;
}

bool
caller_is_backlogged(const struct caller *c)
{
	return backlog(c) >= BACKLOG_MAX;
}

void
caller_start(struct caller *c, int status, int64_t length)
{
	char	 text[24];

	(void)snprintf(text, sizeof(text), "%lld", (long long)length);
	if (length >= 0 && status != 204 && status != 304)
		answer_add_header(c->request, "Content-Length", text);
	if (length < 0)
		answer_disable_buffering(c->request);
	if (c->is_last)
		answer_add_header(c->request, "Connection", "close");
	evhttp_send_reply_start(c->request, status, NULL);
	(void)take_close(evhttp_request_get_output_headers(c->request));
	c->is_chunked = evhttp_find_header(evhttp_request_get_output_headers(
	    c->request), "Transfer-Encoding") != NULL;
	c->status = status;
	c->state = CALLER_RECEIVING;
}

static void
on_written(struct evhttp_connection *connection, void *arg)
{
	struct caller	*c = arg;

	(void)connection;
	if (c->state == CALLER_CUTTING)
		caller_cut(c);
	else
		c->on_drained(c->arg);
}

void
caller_write(struct caller *c, struct evbuffer *data)
{
	c->written_at = mono_now();
	evhttp_send_reply_chunk_with_cb(c->request, data, on_written, c);
}

/*
 * Through evhttp a chunk costs three more system calls and a callback, so it is
 * written to the socket if nothing is queued.  The first one is not, since
 * evhttp must have on_written() for whatever the socket does not take.
 */
static bool
may_write_directly(const struct caller *c, size_t len)
{
	return c->is_chunked && c->has_chunk && c->state == CALLER_RECEIVING &&
	    len > 0 && len <= DIRECT_MAX && backlog(c) == 0;
}

/* Queues what follows the written bytes.  False: there is no memory. */
static bool
queue_rest(struct caller *c, const struct iovec *parts, size_t count,
    size_t written)
{
	for (size_t i = 0; i < count; i++) {
		const size_t skip = MIN(written, parts[i].iov_len);

		written -= skip;
		if (skip < parts[i].iov_len && bufferevent_write(events_of(c),
		    (const char *)parts[i].iov_base + skip,
		    parts[i].iov_len - skip) != 0)
			return false;
	}
	return true;
}

bool
caller_write_bytes(struct caller *c, char *data, size_t len, bool is_last)
{
	if (is_last || !may_write_directly(c, len)) {
		SCOPED_EVBUFFER struct evbuffer *piece = evbuffer_new();

		if (piece == NULL || evbuffer_add(piece, data, len) != 0)
			return false;
		caller_write(c, piece);
		c->has_chunk = true;
		return true;
	}

	char size[20], end[] = "\r\n";
	const struct iovec parts[] = {
		{ size, (size_t)snprintf(size, sizeof(size), "%zx\r\n", len) },
		{ data, len }, { end, 2 }
	};
	const ssize_t n = writev(bufferevent_getfd(events_of(c)), parts,
	    countof(parts));

	/* After an error the chunk is queued, and evhttp meets that error. */
	c->written_at = mono_now();
	return queue_rest(c, parts, countof(parts), (size_t)MAX(n, 0));
}

static void
on_complete(struct evhttp_request *request, void *arg)
{
	struct caller	*c = arg;

	(void)request;
	evhttp_connection_set_timeout(c->connection, GATEWAY_IDLE_S);
	c->state = CALLER_WRITTEN;
	c->quiet_at = mono_add_ms(mono_now(), QUIET_MS);
}

void
caller_finish(struct caller *c, bool is_final)
{
	struct evhttp_request	*request = c->request;

	if (is_final) {
		c->request = NULL;
		c->state = CALLER_FLUSHING;
		evhttp_request_set_on_complete_cb(request, on_complete, c);
	} else
		detach(c, CALLER_UNDELIVERED);
	evhttp_send_reply_end(request);
}

/*
 * evhttp would shut the socket down in order.  Where a socket cannot be
 * disconnected, it is closed without lingering, and another takes its number.
 */
static void
send_reset(const struct caller *c)
{
	const struct sockaddr	 none = { .sa_family = AF_UNSPEC };
	const struct linger	 abort = { .l_onoff = 1 };
	const int		 fd = bufferevent_getfd(events_of(c));
	int			 other;

	if (connect(fd, &none, sizeof(none)) == 0)
		return;
	(void)bufferevent_disable(events_of(c), EV_READ | EV_WRITE);
	(void)setsockopt(fd, SOL_SOCKET, SO_LINGER, &abort, sizeof(abort));
	other = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	(void)dup3(other, fd, O_CLOEXEC);
	fd_close(&other);
}

void
caller_cut(struct caller *c)
{
	c->state = CALLER_CUTTING;
	if (backlog(c) > 0)
		return;
	/* In HTTP/1.0 only a reset differs from the regular end. */
	if (!c->is_chunked)
		send_reset(c);
	evhttp_connection_free(c->connection);
}

struct evhttp_request *
caller_release(struct caller *c)
{
	struct evhttp_request	*request = c->request;

	detach(c, CALLER_UNDELIVERED);
	return request;
}

void
caller_send_body(struct caller *c, const char *type, struct evbuffer *body)
{
	answer_add_header(c->request, "Content-Type", type);
	caller_start(c, 200, (int64_t)evbuffer_get_length(body));
	caller_write(c, body);
	caller_finish(c, true);
}

void
caller_send_json(struct caller *c, int status, struct evbuffer *body)
{
	answer_add_header(c->request, "Content-Type", "application/json");
	c->status = status;
	evhttp_send_reply(caller_release(c), status, NULL, body);
}

void
caller_set_refusal(struct caller *c, const char *cause)
{
	(void)snprintf(c->refusal, sizeof(c->refusal), "%s", cause);
}

void
caller_fail(struct caller *c, int status, const char *code, const char *message)
{
	caller_set_refusal(c, code);
	answer_send_error(caller_release(c), status, code, message);
}

void
caller_ask_to_retry(struct caller *c)
{
	answer_add_header(c->request, "x-should-retry", "true");
	answer_add_header(c->request, "retry-after-ms", "1");
	caller_fail(c, 503, "still_running", "The request is still running. "
	    "Retry: the same request gets its response and costs nothing.");
}

void
caller_confirm(struct caller *c)
{
	if (c->state == CALLER_WRITTEN)
		detach(c, CALLER_DELIVERED);
}

void
caller_settle(struct caller *c, bool is_retried)
{
	if (c->state == CALLER_STOPPED)
		c->state = is_retried ? CALLER_UNDELIVERED : CALLER_DELIVERED;
}

void
caller_probe(struct caller *c)
{
	struct pollfd	 p = { .events = POLLRDHUP };

	/* Without on_close(), the caller would keep a freed request. */
	if (c->connection == NULL || !c->is_watched)
		return;
	p.fd = bufferevent_getfd(events_of(c));
	if (poll(&p, 1, 0) > 0)
		evhttp_connection_free(c->connection);
}

void
caller_tick(struct caller *c)
{
	struct evhttp_connection	*connection = c->connection;

	if (c->state == CALLER_CUTTING)
		caller_cut(c);
	if (mono_left_ms(c->quiet_at) == 0)
		caller_settle(c, false);
	if (c->state != CALLER_WRITTEN || mono_left_ms(c->quiet_at) > 0 ||
	    !is_received(c))
		return;
	detach(c, CALLER_DELIVERED);
	if (c->is_last)
		evhttp_connection_free(connection);
}
