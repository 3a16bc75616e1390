/*
 * marker.c - reads the marker of the store's prefix, and writes a missing one.
 *
 * Objects are named by task number, so two installations with one prefix would
 * overwrite each other's files.
 */
#include "worker/store/marker.h"

#include <string.h>

#include "common/err.h"

static int
start(struct marker_check *m, struct request *r,
    void (*on_done)(struct http_call *, void *))
{
	m->call = (struct http_call){ .store = m->access, .is_raw = true,
	    .put_fd = -1, .on_done = on_done, .arg = m };
	body_init(&m->call.body, NULL, 0, 0);
	return http_start(m->http, HTTP_READ, r, &m->call);
}

/* If it has failed, the next check tries again. */
static void
on_written(struct http_call *c, void *arg)
{
	struct marker_check	*m = arg;

	http_call_done(c);
	m->on_done(m->arg);
}

static int
write_marker(struct marker_check *m, const char *header)
{
	struct request r;
	const int rc = store_prepare(m->access, "PUT", STORE_MARKER,
	    m->installation, header, &r);

	if (rc != 0)
		return rc;
	return start(m, &r, on_written);
}

static void
on_read(struct http_call *c, void *arg)
{
	struct marker_check	*m = arg;
	const int		 status = c->code == CURLE_OK ? c->status : 0;
	int			 rc = PO_ENOENT;

	if (status == 200)
		(void)installation_parse(buf_text(&c->body.text), m->other);
	if (strcmp(m->other, m->installation) == 0)
		m->other[0] = '\0';
	http_call_done(c);
	/*
	 * A key that may not list gets 403 for a missing object.  Only then is
	 * the write conditional, because not every store supports that.
	 */
	if (status == 404)
		rc = write_marker(m, NULL);
	else if (status == 403)
		rc = write_marker(m, "If-None-Match: *");
	if (rc != 0)
		m->on_done(m->arg);
}

int
marker_check(struct marker_check *m)
{
	struct request r;
	const int rc = store_prepare(m->access, "GET", STORE_MARKER, NULL, NULL,
	    &r);

	m->other[0] = '\0';
	if (rc != 0)
		return rc;
	return start(m, &r, on_read);
}
