/*
 * relay.c - one process for each free request.  It alone reads the provider's
 * key, and it sends only what the provider file lists as free, or what
 * a run of gateway.owner relays.
 *
 * The server passes three descriptors to the monitor: a file with the
 * request, a memory file for the recording, and a socket on which the relay
 * signals new bytes.
 */
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>

#include <fcntl.h>
#include <poll.h>
#include <stddef.h>
#include <string.h>
#include <unistd.h>

#include "common/choice.h"
#include "common/evloop.h"
#include "common/fdutil.h"
#include "common/log.h"
#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "common/process/handoff.h"
#include "common/process/priv.h"
#include "provider/forward.h"
#include "provider/key_mask.h"
#include "provider/links.h"
#include "common/scope.h"
#include "common/statedir/recording.h"
#include "common/confine/confine.h"
#include "frontend/gateway/gateway.h"
#include "common/process/secret.h"
#include "transfer/http.h"
#include "transfer/key_filter.h"

enum { FD_REQUEST, FD_RECORDING, FD_SIGNAL };
enum { REDIRECTS_MAX = 3, AHEAD_MAX = 16 << 20, BLOCK = 512, PAUSE_MS = 5 };

struct relay {
	const struct provider	*provider;
	const int		*fds;
	struct event_base	*base;
	struct forward		 request;
	struct http_call	 call;
	struct recording	 file;
	struct key_filter	 errors;
	bool			 is_begun;
	bool			 is_live;
	int			 redirects;
	char			*location;	/* that is followed next */
};

int
relay_request(int monitor_fd, const char *provider, const struct buf *envelope,
    const struct spool *spool, int *ret_recording)
{
	struct relay_order	 order = { .provider = "" };
	int			*fds = order.fds, pair[2] = { -1, -1 };

	(void)strlcpy(order.provider, provider, sizeof(order.provider));
	(void)fd_pair(pair);	/* sendmsg() refuses a -1 */
	if (spool != NULL) {
		order.body_len = spool->len;
		fds[FD_REQUEST] = fcntl(spool->fd, F_DUPFD_CLOEXEC, 0);
	} else {
		fds[FD_REQUEST] = memfd_create("request", MFD_CLOEXEC);
	}
	fds[FD_RECORDING] = memfd_create("response", MFD_CLOEXEC);
	fds[FD_SIGNAL] = pair[1];
	if (ftruncate(fds[FD_REQUEST], (off_t)order.body_len) == -1 ||
	    lseek(fds[FD_REQUEST], 0, SEEK_END) == -1 ||
	    fd_write_all(fds[FD_REQUEST], buf_head(envelope),
	    buf_left(envelope)) != 0 ||
	    handoff_send(monitor_fd, &order, offsetof(struct relay_order, fds),
	    fds, RELAY_FDS) != 0)
		fd_close(&pair[0]);
	fd_close(&fds[FD_REQUEST]);
	fd_close(&pair[1]);
	*ret_recording = fds[FD_RECORDING];
	return pair[0];
}

bool
relay_receive(int fd, struct relay_order *ret)
{
	int	 rc;

	*ret = (struct relay_order){ .provider = "" };
	rc = handoff_receive(fd, ret, offsetof(struct relay_order, fds),
	    ret->fds, RELAY_FDS);
	ret->provider[sizeof(ret->provider) - 1] = '\0';
	return rc == 0;
}

static void
publish(struct relay *r, enum recording_state state)
{
	recording_publish(&r->file, state);
	(void)send(r->fds[FD_SIGNAL], "", 1, MSG_NOSIGNAL);
}

/* Such a caller follows a redirect itself, as it would without payonce. */
static bool
is_preloaded(const struct forward *f)
{
	return forward_is_keyless(f) ||
	    strncmp(f->headers, FORWARD_KEY_IN, strlen(FORWARD_KEY_IN)) == 0;
}

/* A caller has no key for a download that moves within the provider's hosts. */
static bool
is_redirected(struct relay *r)
{
	const char	*to = http_header(&r->call, "Location");
	bool		 is_keyed = false;

	if (r->location != NULL)
		return true;
	if (r->call.status / 100 != 3 || to == NULL ||
	    r->redirects >= REDIRECTS_MAX || is_preloaded(&r->request) ||
	    strcmp(r->request.method, "GET") != 0)
		return false;

	SCOPED_TEXT char *url = NULL;

	if (url_resolve(r->call.request.url, to, &url) != 0)
		return false;
	if (provider_check_url(r->provider, url, &is_keyed) != 0 || !is_keyed)
		return false;
	r->location = scope_take(&url);
	return true;
}

/* The server frees what it has sent of a download.  False: the caller left. */
static bool
await_reader(const struct relay *r)
{
	struct pollfd	 server = { r->fds[FD_SIGNAL], POLLIN, 0 };
	struct stat	 st;

	while (fstat(r->fds[FD_RECORDING], &st) == 0 &&
	    st.st_blocks > AHEAD_MAX / BLOCK)
		if (poll(&server, 1, PAUSE_MS) > 0)
			return false;
	return true;
}

static void
keep(void *file, const void *data, size_t len)
{
	recording_put(file, data, len);
}

static void
begin(struct relay *r)
{
	const char *type = http_header(&r->call, "Content-Type");
	const struct buf *head = &r->call.head;

	r->is_begun = true;
	r->is_live = type != NULL &&
	    strcasestr(type, "text/event-stream") != NULL;
	r->errors.form = r->is_live ? KEY_FILTER_EVENTS : KEY_FILTER_WHOLE;
	r->errors.is_error = r->call.status >= 400;
	if (r->errors.is_error)
		(void)key_mask((char *)buf_text(head), buf_left(head),
		    r->errors.key);
	recording_begin(&r->file, r->fds[FD_RECORDING], r->request.token,
	    r->call.status, head);
}

static int
on_data(void *arg, const void *data, size_t len)
{
	struct relay	*r = arg;
	const bool	 is_unlisted = r->request.mode == FORWARD_UNLISTED ||
			    forward_is_keyless(&r->request);

	if (!r->is_begun && is_redirected(r))
		return 0;
	if (!r->is_begun)
		begin(r);
	key_filter_feed(&r->errors, data, len);
	r->is_live |= is_unlisted && r->file.info.size > RELAY_KEPT;
	if (r->is_live)
		publish(r, RECORDING_LIVE);
	else	/* an id is in a short response */
		(void)body_put(&r->call.body, data, len);
	if (is_unlisted)
		return await_reader(r) ? 0 : -1;
	return r->file.info.size > (int64_t)r->call.request.max_body ? -1 : 0;
}

/* Only a POST that names no object makes one. */
static void
note_object(struct relay *r)
{
	struct served_url url;
	struct answer a = {};
	SCOPED_TEXT char *id = NULL;

	if (strcmp(r->request.method, "POST") == 0 && provider_read_url(
	    r->provider, "POST", r->request.url, &url) && url.id == NULL &&
	    http_answer(&r->call, &a) == 0 &&
	    forward_object(r->provider, &a, &id) == 0)
		recording_set_object(&r->file, id);
	mem_free(a.headers);
}

/* A poll's response may link to the files of its result. */
static void
note_files(struct relay *r)
{
	struct served_url	 url;
	struct answer		 a = { 0 };
	struct poll_verdict	 links = { 0 };
	char			 id[LINK_ID_MAX];

	if (provider_read_url(r->provider, r->request.method, r->request.url,
	    &url) && url.what == SERVED_POLL && http_answer(&r->call, &a) == 0)
		(void)links_of_answer(r->provider, &a, &links);
	for (size_t i = 0; i < links.nartifacts; i++)
		if (link_is_file(r->provider, links.artifacts[i].value, id))
			recording_add_file(&r->file, id);
	poll_verdict_done(&links);
	mem_free(a.headers);
}

static void
on_done(struct http_call *call, void *arg)
{
	struct relay	*r = arg;

	if (call->code != CURLE_OK)
		log_warnx("a free request failed: %s", http_error(call));
	else if (r->is_begun) {
		key_filter_end(&r->errors);
		note_object(r);
		note_files(r);
		publish(r, RECORDING_COMPLETE);
	}
	(void)event_base_loopbreak(r->base);
}

static void
on_caller_gone(evutil_socket_t fd, short what, void *base)
{
	(void)fd;
	(void)what;
	(void)event_base_loopbreak(base);
}

static bool
is_in_use(const struct conf *conf, const char *provider)
{
	size_t	 i;

	for (i = 0; i < conf->nkinds; i++)
		if (conf->kinds[i].provider != NULL &&
		    strcmp(conf->kinds[i].provider, provider) == 0)
			return true;
	return false;
}

/* Returns the provider's key, and gives up the right to read any other. */
static char *
take_key(const struct conf *conf, const char *provider)
{
	char	*path, *key;
	size_t	 len;

	if (!is_in_use(conf, provider))
		fatalx("relay: no kind uses provider %s", provider);
	if (prctl(PR_SET_DUMPABLE, 0, 0, 0, 0) == -1)
		fatal("relay: cannot disable core dumps");
	path = conf_secret_path(conf, provider);
	if (path == NULL)
		fatalx("relay: out of memory");
	if (confine_read_secret(path, &key, &len) != 0)
		fatalx("relay: the key of %s cannot be used", provider);
	mem_free(path);
	if (geteuid() == 0 && priv_drop(conf->user) != 0)
		fatalx("relay: cannot give up root's privileges");
	return key;
}

/* The file has the body, and then the envelope. */
static void
read_request(const struct conf *conf, const struct relay_order *order,
    struct relay *r)
{
	const int	 fd = r->fds[FD_REQUEST];
	char		*envelope;
	size_t		 len;

	if (lseek(fd, (off_t)order->body_len, SEEK_SET) == -1)
		fatal("relay: cannot seek in the request's file");
	if (fd_read_all(fd, FORWARD_MAX, &envelope, &len) != 0)
		fatalx("relay: cannot read the request's envelope");
	if (forward_parse(envelope, len, &r->request) != 0)
		fatalx("relay: the request's envelope is malformed");
	if ((r->request.mode == FORWARD_UNLISTED ||
	    r->request.mode == FORWARD_UPLOAD) && conf->gateway.owner == NULL)
		fatalx("relay: only a private instance serves unlisted paths");
	r->request.rest_fd = fd;
	r->request.rest_len = order->body_len;
}

void
relay_run(const struct conf *conf, const struct relay_order *order)
{
	struct relay		 r = { .fds = order->fds, .call = { .arg = &r,
				    .on_data = on_data, .on_done = on_done,
				    .is_decoded = true } };
	struct task_context	 ctx = { 0 };
	struct confine_paths	 paths = { .removable = NULL };
	struct request		 request;
	struct http		*http;
	char			*key, *error = NULL;

	key = take_key(conf, order->provider);
	r.provider = conf_find_provider(conf, order->provider)->provider;
	paths.readable[0] = provider_ca_file(r.provider);
	peer_init(conf->state_dir);
	service_confine(conf, &paths, 0);
	ctx.key = key;
	r.errors = (struct key_filter){ .provider = r.provider, .key = key,
	    .put = keep, .arg = &r.file };
	body_init(&r.call.body, NULL, 0, 0);
	read_request(conf, order, &r);
	if (r.request.mode == FORWARD_CALLBACK) {
		(void)send(r.fds[FD_SIGNAL], &(char){ confirm_callback(
		    r.provider, key, &r.request) }, 1, MSG_NOSIGNAL);
		_exit(EXIT_CODE_OK);
	}
	if (forward_build_free(r.provider, &ctx, &r.request, &request,
	    &error) != 0 || (r.base = evloop_new()) == NULL ||
	    event_base_once(r.base, r.fds[FD_SIGNAL], EV_READ, on_caller_gone,
	    r.base, NULL) != 0 || http_new(r.base, r.provider, &http) != 0 ||
	    http_start(http, HTTP_RELAY, &request, &r.call) != 0) {
		log_warnx("a free request was not sent: %s",
		    text_or(error, "out of resources"));
		_exit(EXIT_CODE_FAILED);
	}
	(void)event_base_dispatch(r.base);
	for (; r.location != NULL && forward_build_free(r.provider, &ctx,
	    &r.request, &request, &error) == 0; r.redirects++) {
		http_call_done(&r.call);
		body_init(&r.call.body, NULL, 0, 0);
		mem_free(request.url);
		request.url = r.location;
		r.location = NULL;
		if (http_start(http, HTTP_RELAY, &request, &r.call) == 0)
			(void)event_base_dispatch(r.base);
	}
	_exit(EXIT_CODE_OK);
}
