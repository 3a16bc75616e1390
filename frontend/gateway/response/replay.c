/*
 * replay.c - sends a recorded response to its caller, as it grows.
 */
#include <sys/param.h>
#include <sys/stat.h>

#include <fcntl.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "common/choice.h"
#include "common/fdutil.h"
#include "common/jout.h"
#include "common/mem.h"
#include "common/num.h"
#include "common/scope.h"
#include "common/text.h"
#include "frontend/gateway/call.h"
#include "frontend/gateway/http/scoped_evbuffer.h"

enum { PIECE = 128 << 10, OBJECT_JSON_MAX = 8192 };

static void
queue_owner(struct call *c, const char *id, size_t len, const char *task,
    bool is_awaited)
{
	SCOPED_BUF struct buf json = { .max = OBJECT_JSON_MAX };

	jout_object(&json, NULL);
	jout_bytes(&json, "id", id, len);
	jout_string(&json, "client", c->client);
	jout_string(&json, "kind", c->route.kind->name);
	jout_raw(&json, "task_id", text_filled_or(task, "null"));
	if (is_awaited)
		jout_bool(&json, "is_awaited", true);
	jout_end_object(&json);
	if (buf_status(&json) == 0)
		(void)buf_printf(&c->gateway->objects, ",%s", buf_text(&json));
	if (is_awaited)
		c->replay.owner_end = buf_left(&c->gateway->objects);
}

/*
 * Queues the ownership of a new object.  A client that will use its id at once,
 * perhaps at another gateway, gets the response after the commit.
 */
static void
own(struct call *c, const char *id)
{
	const char	*end = id + strcspn(id, RECORDING_FILE);
	const char	*slash = memrchr(id, '/', (size_t)(end - id));

	if (slash != NULL)
		id = slash + 1;
	if (mono_is_set(c->replay.owned_at) || id == end)
		return;
	c->replay.owned_at = mono_now();
	queue_owner(c, id, (size_t)(end - id),
	    text_if(c->id[0] != '\0', c->task),
	    c->id[0] == '\0' || c->paid.is_async);
	/* A run's next request may ask about what an unlisted call has made. */
	if (c->id[0] == '\0' || !provider_is_sync(c->route.provider) ||
	    c->route.is_unlisted)
		call_flush(c->gateway);
}

/* The same for the files that the response has linked to since last time. */
static void
own_files(struct call *c, const char *object)
{
	size_t	 n = 0;

	while ((object = strpbrk(object, RECORDING_FILE)) != NULL) {
		object++;
		if (n++ < c->replay.owned_files)
			continue;
		c->replay.owned_files = n;
		if (!mono_is_set(c->replay.owned_at))
			c->replay.owned_at = mono_now();
		queue_owner(c, object, strcspn(object, RECORDING_FILE), c->task,
		    c->caller.state == CALLER_WAITING);
		call_flush(c->gateway);
	}
}

void
replay_own_file(struct call *c, const char *id)
{
	queue_owner(c, id, strlen(id), c->task, false);
	call_flush(c->gateway);
}

static bool
is_head(const struct call *c)
{
	return evhttp_request_get_command(c->caller.request) == EVHTTP_REQ_HEAD;
}

/* The recording has the decoded body. */
static bool
add_headers(struct call *c, const struct recording_info *info)
{
	SCOPED_TEXT char *head = call_read_recording(c, RECORDING_LINE,
	    info->body_at - RECORDING_LINE);
	char *rest = head, *name, *value;

	if (head == NULL)
		return false;
	while ((value = strsep(&rest, "\n")) != NULL) {
		name = strsep(&value, ":");
		if (value != NULL && !header_is_hop(name, strlen(name)) &&
		    (strcasecmp(name, "Content-Length") != 0 || is_head(c)) &&
		    strcasecmp(name, "Content-Encoding") != 0 &&
		    !google_upload_redirect(c, name, value))
			answer_add_header(c->caller.request, name,
			    value + strspn(value, " \t"));
	}
	return true;
}

/* The body with its URLs led through us; NULL: unchanged. */
static struct evbuffer *
redirect_urls(struct call *c, const struct recording_info *info)
{
	const int64_t len = info->size - info->body_at;

	if (info->state != RECORDING_COMPLETE || !urls_may_change(c) ||
	    len > URLS_BODY_MAX)
		return NULL;

	SCOPED_TEXT char *body = call_read_recording(c, info->body_at, len);

	if (body == NULL)
		return NULL;

	struct evbuffer *out = evbuffer_new();

	if (out == NULL)
		return NULL;
	if (!urls_redirect(c, body, (size_t)len, out)) {
		evbuffer_free(out);
		return NULL;
	}
	response_put(c, body, (size_t)len);
	return out;
}

/*
 * Only the first caller sees a response with an unknown outcome.  A retry waits
 * for the row, which has a recovered result or says that the task is parked.
 * One for which the task was bought again is the first caller of that attempt.
 */
static bool
start(struct call *c, const struct recording_info *info, bool is_ended)
{
	const bool is_late = c->paid.is_attached &&
	    !(c->run.rebought_attempt > 0 &&
	    c->replay.attempt > c->run.rebought_attempt);
	SCOPED_EVBUFFER struct evbuffer *body = NULL;
	int64_t length = -1;

	if (info->state == RECORDING_PENDING)
		return false;
	if (info->state == RECORDING_LIVE && c->replay.is_abandoned && is_late)
		return false;
	if (info->state != RECORDING_LIVE && !is_ended)
		return false;
	if (is_late && info->state > RECORDING_COMPLETE)
		return false;
	if (info->has_credential && c->run.only_replays)
		return false;
	if (prefer_wait_replaces(c, info) || !add_headers(c, info))
		return false;
	if (info->state == RECORDING_UNKNOWN)
		answer_add_header(c->caller.request, "x-payonce-outcome",
		    "unknown");
	if ((body = redirect_urls(c, info)) != NULL)
		length = (int64_t)evbuffer_get_length(body);
	else if (is_ended && info->state != RECORDING_CUT && !is_head(c))
		length = info->size - info->body_at;
	caller_start(&c->caller, info->status, length);
	c->replay.offset = body != NULL ? info->size : info->body_at;
	if (body != NULL)
		caller_write(&c->caller, body);
	return true;
}

static bool
send_piece(struct call *c, int64_t size, bool is_last)
{
	static char data[PIECE];
	const ssize_t n = pread(c->replay.fd, data,
	    (size_t)MIN(size - c->replay.offset, PIECE), c->replay.offset);

	if (n <= 0 || !caller_write_bytes(&c->caller, data, (size_t)n, is_last))
		return false;
	response_put(c, data, (size_t)n);
	c->replay.offset += n;
	/* A relay's recording is in memory, and nobody reads it again. */
	if (c->type == CALL_FREE && c->route.is_unlisted &&
	    c->replay.offset > RELAY_KEPT)
		(void)fallocate(c->replay.fd,
		    FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, RELAY_KEPT,
		    c->replay.offset - RELAY_KEPT);
	return true;
}

/*
 * After its worker's death a task may be polled or looked up, so the row does
 * not show that the stream is over.  The lock precedes the live state.
 */
static bool
has_lost_writer(const struct call *c)
{
	struct recording_info	 info;

	return c->type == CALL_PAID && c->order.is_stream &&
	    (c->paid.is_async || c->caller.state == CALLER_WAITING) &&
	    recording_read(c->replay.fd, &info) &&
	    info.state == RECORDING_LIVE && !recording_has_writer(c->replay.fd);
}

static void
pump(struct call *c)
{
	struct stat		 st;
	bool			 is_ended;

	/* Writing to a client that has closed would hide what it has read. */
	if (c->caller.has_stop && caller_is_open(&c->caller))
		caller_probe(&c->caller);
	c->replay.is_abandoned |= has_lost_writer(c);
	/* The size first: the status line is written before the last bytes. */
	if (!caller_is_open(&c->caller) || fstat(c->replay.fd, &st) == -1 ||
	    !recording_reread(c->replay.fd, &c->replay.seen) ||
	    strcmp(c->replay.seen.info.token, c->token) != 0)
		return;

	const struct recording_info info = c->replay.seen.info;

	is_ended = info.state >= RECORDING_COMPLETE && st.st_size == info.size;
	own(c, info.object);
	own_files(c, info.object);
	if (c->caller.state == CALLER_WAITING &&
	    (c->replay.owner_end > 0 || !start(c, &info, is_ended)))
		return;
	while (c->replay.offset < st.st_size &&
	    !caller_is_backlogged(&c->caller))
		if (!send_piece(c, st.st_size, info.state != RECORDING_LIVE)) {
			caller_cut(&c->caller);
			return;
		}
	c->caller.has_stop = info.stop_at > 0 &&
	    c->replay.offset >= info.stop_at;
	if (c->replay.offset < st.st_size ||
	    (!is_ended && !c->replay.is_abandoned))
		return;
	fd_close(&c->replay.fd);
	if (is_ended && info.state == RECORDING_COMPLETE)
		download_end(c);
	if (is_ended && info.state != RECORDING_CUT)
		caller_finish(&c->caller, info.state == RECORDING_COMPLETE);
	else
		caller_cut(&c->caller);
	response_note(c);
}

void
replay_pump(void *arg)
{
	struct call	*c = arg;

	pump(c);
	if (c->type == CALL_FREE && c->replay.is_abandoned &&
	    c->caller.state == CALLER_WAITING && c->replay.owner_end == 0)
		caller_fail(&c->caller, 502, "not_reached", "The provider did "
		    "not respond to this free request; payonce's log has the "
		    "cause.");
}

void
replay_release(struct call *c)
{
	c->replay.owner_end = 0;
	replay_pump(c);
}

void
replay_attempt(struct call *c, int64_t attempt)
{
	uint64_t	 task = 0;

	if (c->caller.state == CALLER_WAITING) {
		(void)num_parse_u64(c->task, INT64_MAX, &task);
		fd_close(&c->replay.fd);
		c->replay.fd = recording_open(c->gateway->conf->state_dir, task,
		    (uint64_t)attempt);
		c->replay.attempt = attempt;
	}
	replay_pump(c);
}
