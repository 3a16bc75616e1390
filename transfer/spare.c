/*
 * spare.c - TLS connections that are opened ahead, for one paid request each.
 *
 * A server that reloads closes the connections that are between two requests,
 * but serves those that still wait for their first.  So unlike a reused
 * connection, a young spare saves the handshake without a risk of its own.
 *
 * A spare is opened by a transfer with a date that libcurl cannot put into a
 * header.  It fails after the handshake and before its first byte, and leaves
 * the connection in a cache that only paid requests use.  The paid request is
 * then an ordinary transfer, with the same gate, proxy and checks.  If some
 * libcurl does not keep that connection, the request merely opens its own.
 *
 * Each request opens one spare, so the stock grows only when a request finds
 * none.  The last spare is renewed while another request is likely.
 */
#include "transfer/spare.h"

#include <sys/param.h>
#include <sys/socket.h>

#include <fcntl.h>
#include <poll.h>
#include <string.h>

#include <event2/event.h>

#include "common/fdutil.h"
#include "common/mem.h"
#include "common/mono.h"
#include "transfer/spare_limit.h"

#define SPARES		3	/* a handshake takes up to three round trips */
#define SPARE_WARM_MS	3000	/* after a response, until the kind is idle */
#define SPARE_OPEN_MS	5000
#define SPARE_SLACK_MS	100
#define SPARE_RESET_MS	1000	/* for the reset of a closed connection */
#define SPARE_UNREAD	16384	/* more than a server's session tickets */

struct spare {
	struct spares		*all;
	struct http_call	 call;		/* runs while it is opened */
	struct event		*ev_closed;
	struct mono		 opened_at;
	struct mono		 ready_at;
	int			 fd;		/* a duplicate; -1: not ready */
	bool			 is_renewed;
};

struct spares {
	struct event_base	*base;
	struct http		*http;
	CURLSH			*cache;		/* connections, TLS sessions */
	struct event		*ev_tend;
	char			*limit_path;
	char			*origin;	/* of the last request */
	struct spare		 list[SPARES];
	int64_t			 limit_ms;
	int64_t			 proven_ms;
	int			 trial_fd;	/* spare_limit_try() */
	int64_t			 handshake_ms;
	int64_t			 lasted_ms[2];	/* the last two requests */
	struct mono		 sent_at;	/* unset: no request is out */
	struct mono		 taken_ready_at; /* unset: it has no spare */
	struct mono		 idle_at;
	bool			 is_owed;	/* one is to be opened */
	bool			 is_lazy;
};

static void	spares_on_tend(evutil_socket_t, short, void *);

static void
spares_wake(struct spares *s, int64_t after_ms)
{
	const struct timeval tv = ms_to_timeval(after_ms);

	/* Without the timer, the next request drops the old spares. */
	(void)event_add(s->ev_tend, &tv);
}

static void
spare_release(struct spare *p)
{
	if (p->ev_closed != NULL)
		event_free(p->ev_closed);
	p->ev_closed = NULL;
	fd_close(&p->fd);
}

/*
 * libcurl cannot be told to close one cached connection, but it discards one
 * that reads as end of file.
 */
static void
spare_drop(struct spare *p)
{
	char unread[SPARE_UNREAD];

	if (p->fd == -1)
		return;
	(void)shutdown(p->fd, SHUT_RDWR);
	(void)recv(p->fd, unread, sizeof(unread), MSG_DONTWAIT);
	spare_release(p);
}

/* The server's timer may have started as early as the handshake. */
static void
spares_note_closed(struct spares *s, int64_t age_ms)
{
	spare_limit_lower(s->limit_path, age_ms - s->handshake_ms);
}

static void
spare_on_closed(evutil_socket_t fd, short what, void *arg)
{
	struct spare *p = arg;

	(void)fd;
	(void)what;
	spares_note_closed(p->all, mono_diff_ms(mono_now(), p->ready_at));
	spare_drop(p);
	spares_wake(p->all, 0);
}

/*
 * Session tickets arrive after the handshake, and libcurl 8 takes a readable
 * connection for dead.  With a high mark only a FIN or a reset is readable.
 */
static bool
spare_set_low_water(const struct spare *p, int bytes)
{
	return setsockopt(p->fd, SOL_SOCKET, SO_RCVLOWAT, &bytes,
	    sizeof(bytes)) == 0;
}

/* Watches a duplicate of the spare's socket for the server's close. */
static bool
spare_watch(struct spare *p)
{
	p->fd = fcntl(gate_socket(&p->call), F_DUPFD_CLOEXEC, 0);
	if (p->fd == -1 || !spare_set_low_water(p, SPARE_UNREAD))
		return false;
	p->ev_closed = event_new(p->all->base, p->fd, EV_READ, spare_on_closed,
	    p);
	return p->ev_closed != NULL && event_add(p->ev_closed, NULL) == 0;
}

static int
spare_on_connected(void *arg)
{
	struct spare *p = arg;

	p->ready_at = mono_now();
	p->all->handshake_ms = mono_diff_ms(p->ready_at, p->opened_at);
	p->is_renewed = false;
	if (spare_watch(p))
		return 0;
	spare_release(p);
	return -1;
}

/* A failure is not retried: the next paid request will report its cause. */
static void
spare_on_done(struct http_call *c, void *arg)
{
	struct spare *p = arg;

	if (c->code != CURLE_BAD_FUNCTION_ARGUMENT)
		spare_drop(p);
	http_call_done(c);
	spares_wake(p->all, 0);
}

bool
spares_set_options(const struct spares *s, CURL *easy)
{
	return curl_easy_setopt(easy, CURLOPT_SHARE, s->cache) == CURLE_OK &&
	    curl_easy_setopt(easy, CURLOPT_FRESH_CONNECT, 1L) == CURLE_OK &&
	    curl_easy_setopt(easy, CURLOPT_TIMECONDITION,
	    (long)CURL_TIMECOND_IFMODSINCE) == CURLE_OK &&
	    curl_easy_setopt(easy, CURLOPT_TIMEVALUE_LARGE,
	    (curl_off_t)INT64_MAX) == CURLE_OK;
}

static void
spares_open(struct spares *s)
{
	struct request request = { .timeout_ms = SPARE_OPEN_MS };
	struct spare *p = s->list;

	while (p->fd != -1 || p->call.easy != NULL)
		if (++p == s->list + SPARES)
			return;
	if ((request.url = mem_strdup(s->origin)) == NULL)
		return;
	p->opened_at = mono_now();
	p->call.on_gate = spare_on_connected;
	p->call.on_done = spare_on_done;
	p->call.arg = p;
	(void)http_start(s->http, HTTP_SPARE, &request, &p->call);
}

static bool
spare_is_open(const struct spare *p)
{
	struct pollfd closed = { .fd = p->fd, .events = POLLIN };

	return poll(&closed, 1, 0) == 0;
}

/* A request must reach the server before the proven age, after its mark. */
static bool
spare_is_proven(const struct spare *p, struct mono now)
{
	return mono_diff_ms(now, p->ready_at) + p->all->handshake_ms +
	    SPARE_SLACK_MS <= p->all->proven_ms;
}

/* Drops the spares that are too old, and returns the youngest or NULL. */
static struct spare *
spares_sweep(struct spares *s, struct mono now)
{
	struct spare *youngest = NULL;

	s->limit_ms = spare_limit_ms(s->limit_path);
	s->proven_ms = spare_limit_proven_ms(s->limit_path);
	for (struct spare *p = s->list; p < s->list + SPARES; p++) {
		const int64_t age_ms = mono_diff_ms(now, p->ready_at);

		if (p->fd != -1 && age_ms > s->proven_ms && spare_is_open(p)) {
			s->proven_ms = age_ms;
			spare_limit_prove(s->limit_path, age_ms);
		}
		if (age_ms >= s->limit_ms)
			spare_drop(p);
		if (p->fd != -1 && (youngest == NULL ||
		    mono_is_before(youngest->ready_at, p->ready_at)))
			youngest = p;
	}
	return youngest;
}

/*
 * How long to put off opening a spare.  During a long request one is opened
 * only when it would last until the shorter of the last two requests ended.
 */
static int64_t
spares_delay_ms(const struct spares *s, struct mono now)
{
	const int64_t usual_ms = MIN(s->lasted_ms[0], s->lasted_ms[1]);

	if (!mono_is_set(s->sent_at))
		return 0;
	return usual_ms - s->limit_ms / 2 - s->handshake_ms -
	    mono_diff_ms(now, s->sent_at);
}

static int64_t
sooner(int64_t next_ms, int64_t ms)
{
	return ms > 0 && ms < next_ms ? ms : next_ms;
}

static void
spares_on_tend(evutil_socket_t fd, short what, void *arg)
{
	struct spares *s = arg;
	const struct mono now = mono_now();
	struct spare *last = spares_sweep(s, now);
	const int64_t delay_ms = spares_delay_ms(s, now);
	int64_t next_ms = INT64_MAX;

	(void)fd;
	(void)what;
	if (s->trial_fd != -1 && mono_is_set(s->sent_at)) {
		const int64_t left_ms = s->handshake_ms + SPARE_RESET_MS -
		    mono_diff_ms(now, s->sent_at);

		next_ms = sooner(next_ms, left_ms);
		if (left_ms <= 0)
			fd_close(&s->trial_fd);
	}
	if (last != NULL && !last->is_renewed) {
		const int64_t lead_ms = s->handshake_ms + SPARE_SLACK_MS;
		const int64_t left_ms = s->limit_ms -
		    mono_diff_ms(now, last->ready_at) -
		    MIN(lead_ms, s->limit_ms / 2);

		next_ms = sooner(next_ms, left_ms);
		if (left_ms <= 0)
			last->is_renewed = s->is_owed = true;
	}
	if (s->is_lazy || s->limit_ms == 0 || s->origin == NULL ||
	    (!mono_is_set(s->sent_at) && !mono_is_before(now, s->idle_at)))
		s->is_owed = false;
	if (s->is_owed && delay_ms <= 0) {
		s->is_owed = false;
		spares_open(s);
	} else if (s->is_owed)
		next_ms = sooner(next_ms, delay_ms);
	for (struct spare *p = s->list; p < s->list + SPARES; p++)
		if (p->fd != -1)
			next_ms = sooner(next_ms, s->limit_ms -
			    mono_diff_ms(now, p->ready_at));
	if (next_ms != INT64_MAX)
		spares_wake(s, next_ms);
}

struct spares *
spares_new(struct event_base *base, struct http *http, const char *limit_path,
    bool is_lazy)
{
	struct spares *s = mem_alloc(sizeof(*s));

	if (s == NULL)
		return NULL;
	s->base = base;
	s->http = http;
	s->is_lazy = is_lazy;
	s->trial_fd = -1;
	for (struct spare *p = s->list; p < s->list + SPARES; p++) {
		p->all = s;
		p->fd = -1;
	}
	s->limit_path = mem_strdup(limit_path);
	s->ev_tend = event_new(base, -1, 0, spares_on_tend, s);
	s->cache = curl_share_init();
	if (s->limit_path != NULL && s->ev_tend != NULL && s->cache != NULL &&
	    curl_share_setopt(s->cache, CURLSHOPT_SHARE,
	    CURL_LOCK_DATA_SSL_SESSION) == CURLSHE_OK &&
	    curl_share_setopt(s->cache, CURLSHOPT_SHARE,
	    CURL_LOCK_DATA_CONNECT) == CURLSHE_OK)
		return s;
	spares_free(s);
	return NULL;
}

void
spares_free(struct spares *s)
{
	if (s == NULL)
		return;
	for (struct spare *p = s->list; p < s->list + SPARES; p++) {
		http_cancel(&p->call);
		spare_release(p);
	}
	if (s->cache != NULL)
		(void)curl_share_cleanup(s->cache);
	if (s->ev_tend != NULL)
		event_free(s->ev_tend);
	fd_close(&s->trial_fd);
	mem_free(s->limit_path);
	mem_free(s->origin);
	mem_free(s);
}

/*
 * libcurl chooses among the cached connections, so each must be fit for use.
 * If none is proven and another worker has the trial, they stay as evidence.
 */
static bool
spares_offer(struct spares *s)
{
	const struct mono now = mono_now();
	const struct spare *youngest = spares_sweep(s, now);

	if (youngest == NULL)
		return false;
	if (spare_is_proven(youngest, now)) {
		for (struct spare *p = s->list; p < s->list + SPARES; p++)
			if (!spare_is_proven(p, now))
				spare_drop(p);
		return true;
	}
	/* The last trial may have lowered the limit just now. */
	s->trial_fd = spare_limit_try(s->limit_path);
	if (s->trial_fd != -1 && spares_sweep(s, now) == NULL)
		fd_close(&s->trial_fd);
	return s->trial_fd != -1;
}

bool
spares_begin(struct spares *s, const struct http_call *c)
{
	const size_t scheme = strlen("https://");
	const char *url = c->request.url;

	mem_free(s->origin);
	s->origin = mem_strndup(url, scheme + strcspn(url + scheme, "/?#"));
	return curl_easy_setopt(c->easy, CURLOPT_SHARE, s->cache) == CURLE_OK &&
	    spares_offer(s);
}

static bool
spare_take(struct spare *p, struct http_call *c)
{
	if (!spare_is_open(p) || !spare_set_low_water(p, 1))
		return false;
	memcpy(c->sockets, p->call.sockets, sizeof(c->sockets));
	p->all->taken_ready_at = p->ready_at;
	spare_release(p);
	return !spares_is_stale(p->all);
}

bool
spares_take(struct spares *s, struct http_call *c)
{
	long opened = 0;

	s->sent_at = mono_now();
	s->is_owed = true;
	spares_wake(s, 0);
	if (curl_easy_getinfo(c->easy, CURLINFO_NUM_CONNECTS, &opened) ==
	    CURLE_OK && opened > 0)
		return true;
	for (struct spare *p = s->list; p < s->list + SPARES; p++)
		if (p->fd != -1 && p->call.local_port == c->local_port)
			return spare_take(p, c);
	return false;
}

/* The limit is half the server's timeout; the mark may use another quarter. */
bool
spares_is_stale(const struct spares *s)
{
	return mono_is_set(s->taken_ready_at) && mono_diff_ms(mono_now(),
	    s->taken_ready_at) > s->limit_ms + s->limit_ms / 2;
}

/*
 * Whether the spare may have been dead when the request left.  A closed one
 * fails at once.  One that a firewall has forgotten times out, but no firewall
 * forgets within a second.
 */
static bool
spares_is_to_blame(const struct spares *s, const struct http_call *c,
    int64_t lasted_ms)
{
	if (!mono_is_set(s->taken_ready_at) || !c->is_passed ||
	    (c->status != 0 && c->status != 408))
		return false;
	return lasted_ms < s->handshake_ms + SPARE_RESET_MS ||
	    (c->code == CURLE_OPERATION_TIMEDOUT &&
	    mono_diff_ms(s->sent_at, s->taken_ready_at) > SPARE_RESET_MS);
}

void
spares_end(struct spares *s, const struct http_call *c)
{
	const struct mono now = mono_now();
	const int64_t lasted_ms = mono_diff_ms(now, s->sent_at);

	if (spares_is_to_blame(s, c, lasted_ms))
		spares_note_closed(s, mono_diff_ms(s->sent_at,
		    s->taken_ready_at));
	fd_close(&s->trial_fd);
	if (!mono_is_set(s->sent_at))
		return;
	s->lasted_ms[1] = mono_is_set(s->idle_at) ? s->lasted_ms[0] : lasted_ms;
	s->lasted_ms[0] = lasted_ms;
	s->idle_at = mono_add_ms(now, SPARE_WARM_MS);
	s->sent_at = s->taken_ready_at = (struct mono){ 0 };
	s->is_lazy = false;
	spares_wake(s, 0);
}
