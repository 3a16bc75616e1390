/*
 * download.c - downloads the files of results of a vendor batch.
 *
 * They are appended to one unlinked file.  If one fails, its cause is noted and
 * the others are still downloaded.
 */
#include "worker/poll/unload.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/err.h"
#include "common/fdutil.h"
#include "common/mem.h"
#include "common/scope.h"

static void	on_downloaded(struct http_call *, void *);

static int
on_data(void *arg, const void *data, size_t len)
{
	const struct poll_task	*t = arg;

	t->unload->received += (int64_t)len;
	return fd_write_all(t->unload->fd, data, len);
}

int
download_start_call(struct poll_task *t, enum http_use use,
    struct request *request, void (*on_done)(struct http_call *, void *))
{
	int	 rc = PO_ENOMEM;

	poll_set_state(t, POLL_STATE_ASKING);
	if ((t->call = mem_alloc(sizeof(*t->call))) != NULL) {
		body_init(&t->call->body, NULL, t->job.task, t->job.attempt);
		t->call->on_data = on_data;
		t->call->on_done = on_done;
		t->call->arg = t;
		rc = http_start(t->p->http, use, request, t->call);
	}
	request_done(request);
	if (rc != 0) {
		mem_free(t->call);
		t->call = NULL;
	}
	return rc;
}

void
download_end_call(struct poll_task *t)
{
	http_call_done(t->call);
	mem_free(t->call);
	t->call = NULL;
}

static int
open_scratch(const struct poll_task *t)
{
	SCOPED_TEXT char *path = mem_printf("%s/artifacts/%llu.%llu.lines",
	    t->p->w->state_dir, (unsigned long long)t->job.task,
	    (unsigned long long)t->job.attempt);

	if (path == NULL)
		return -1;
	(void)unlink(path);

	const int fd = open(path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);

	(void)unlink(path);
	return fd;
}

/* False after noting why it has not started. */
static bool
start(struct poll_task *t, int rc, struct request *request)
{
	struct unload	*u = t->unload;

	if (u->fd == -1)
		u->fd = open_scratch(t);
	u->received = 0;
	if (rc == 0 && (u->fd == -1 || lseek(u->fd, u->size, SEEK_SET) == -1))
		rc = PO_EIO;
	if (rc == 0)
		rc = download_start_call(t, HTTP_DOWNLOAD, request,
		    on_downloaded);
	if (rc != 0)
		unload_note_trouble(t, TROUBLE_TRANSIENT, NULL,
		    po_strerrno(rc));
	request_done(request);
	return rc == 0;
}

/* Ends the call, and returns whether another one has started. */
static bool
redirect(struct poll_task *t, const char *location)
{
	const struct task_context	 ctx = unload_context(t);
	struct request	 request = { .url = NULL };
	char		 why[FAILURE_MAX];
	const int	 rc = carrier_build_redirect(t->p->w->provider, &ctx,
			    t->call->request.url, location, &request);

	(void)snprintf(why, sizeof(why), "http %d: a redirect to %.*s, which "
	    "the provider file does not allow; if that host is the vendor's, "
	    "add it to the file's setting \"hosts\", and reload",
	    t->call->status, (int)url_origin_len(location), location);
	download_end_call(t);
	if (rc == 0 || rc == PO_ENOMEM)
		return start(t, rc, &request);
	unload_note_trouble(t, TROUBLE_UNREADABLE, NULL, why);
	return false;
}

/* A vendor's own count tells an empty file from a lost one. */
static void
take_file(struct poll_task *t, const struct http_call *c)
{
	struct unload	*u = t->unload;
	const size_t	 before = buf_left(&u->places);
	size_t		 unreadable = 0;
	const int	 rc = parts_index(t, &unreadable);
	const size_t	 lines = buf_left(&u->places) /
			    sizeof(struct line_place);

	u->size += u->received;
	if (rc != 0)
		unload_note_trouble(t, TROUBLE_TRANSIENT, NULL,
		    po_strerrno(rc));
	else if (buf_left(&u->places) == before && (unreadable > 0 ||
	    u->strangers > 0 || u->state.finished < 0 ||
	    u->state.finished > (int64_t)lines))
		unload_note_trouble(t, TROUBLE_UNREADABLE, c,
		    "the response has no line about this task's rows");
	else if (unreadable > 0)
		unload_note_trouble(t, TROUBLE_UNREADABLE, c,
		    "a line of the results is not JSON, or names no row");
}

/* Only the vendor itself can say that it no longer has a file. */
static enum trouble
trouble_of(const struct unload *u, const struct http_call *c)
{
	if (c->code != CURLE_OK || c->status / 100 == 5 || c->status == 408 ||
	    c->status == 429)
		return TROUBLE_TRANSIENT;
	if ((c->status == 404 || c->status == 410) && u->redirects == 0 &&
	    !failure_is_page(c))
		return TROUBLE_EXPIRED;
	return TROUBLE_UNREADABLE;
}

static void
on_downloaded(struct http_call *c, void *arg)
{
	struct poll_task	*t = arg;
	struct poll		*p = t->p;
	const char		*location = http_header(c, "Location");
	bool			 is_running = false;

	if (c->code == CURLE_OK && c->status / 100 == 3 && location != NULL &&
	    t->unload->redirects++ < CARRIER_REDIRECTS) {
		is_running = redirect(t, location);
	} else {
		if (c->code == CURLE_OK && c->status == 200)
			take_file(t, c);
		else if (c->code == CURLE_WRITE_ERROR)
			unload_note_trouble(t, TROUBLE_TRANSIENT, NULL,
			    http_error(c));
		else
			unload_note_trouble(t, trouble_of(t->unload, c), c,
			    NULL);
		download_end_call(t);
	}
	if (!is_running)
		download_results(t);
	poll_pump(p);
}

void
download_results(struct poll_task *t)
{
	const struct task_context	 ctx = unload_context(t);
	struct request			 request = { .url = NULL };
	int				 rc;

	t->unload->redirects = 0;
	while ((rc = carrier_build_results(t->p->w->provider, &ctx,
	    t->unload->next_file++, &request)) != PO_ERANGE)
		if (rc != PO_ENOENT && start(t, rc, &request))
			return;
	unload_downloaded(t);
}
