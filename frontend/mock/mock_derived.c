/*
 * mock_derived.c - routes and sends the responses of the derived vendors.
 *
 * In a sandbox each request to such a vendor has headers that name its provider
 * and its step (conf/sandbox.c).
 */
#include <string.h>

#include "common/mem.h"
#include "common/scope.h"
#include "common/text.h"
#include "frontend/mock/derived/derived.h"
#include "frontend/mock/mock.h"

enum { ID_LEN = 36, BODY_MAX = 64 << 20 };

/* For these, the caller starts the answer. */
static void
send_json(struct conn *conn, struct reply *r)
{
	const char	*text = json_object_to_json_string_ext(r->json,
			    JSON_C_TO_STRING_NOSLASHESCAPE);

	if (text == NULL)
		conn_drop(conn, true);
	else
		answer_send(conn, r->status, "application/json",
		    buf_text(&r->headers), text, strlen(text));
	reply_done(r);
}

/* Sends a body that a writer has filled with the result rc. */
static void
send_body(struct conn *conn, const struct row *row, const char *headers,
    const struct buf *body, int rc)
{
	if (rc != 0)
		conn_drop(conn, true);
	answer_send(conn, 200, row->is_stream ? "text/event-stream" :
	    "application/json", headers, buf_head(body), buf_left(body));
}

static enum stage
stage_of(const struct row *row)
{
	if (row->is_canceled)
		return STAGE_CANCELED;
	if (row->is_background && poll_phase(row) != PHASE_ENDED)
		return STAGE_PENDING;
	return poll_end(row) == END_FAILED ? STAGE_FAILED : STAGE_DONE;
}

/* A result's files, and their addresses. */
struct files {
	struct buf	 data[PICTURES_MAX];
	char		*links[PICTURES_MAX];
};

static void
files_done(struct files *f)
{
	for (size_t i = 0; i < PICTURES_MAX; i++) {
		buf_done(&f->data[i]);
		mem_free(f->links[i]);
	}
}

static bool
make_files(const struct row *row, const struct order *o, struct files *ret)
{
	bool is_made = true;

	for (int i = 0; i < o->count; i++) {
		buf_init(&ret->data[i], BODY_MAX);
		ret->links[i] = output_link(o, i, file_ending(row));
		is_made &= ret->links[i] != NULL;
		if (stage_of(row) == STAGE_DONE && o->medium < MEDIUM_TEXT)
			is_made &= file_put(&ret->data[i], row, i) == 0;
	}
	return is_made;
}

static void
send_stage(struct conn *conn, const struct row *row, struct order order,
    bool is_poll)
{
	const enum stage stage = stage_of(row);
	SCOPED_BUF struct buf body = { .max = BODY_MAX };
	SCOPED(files_done) struct files files = {};
	struct reply r;

	if (row->api != API_MAX && stage <= STAGE_DONE) {
		send_body(conn, row, NULL, &body, chat_put(&body, row));
		return;
	}
	order.count = order_count(row);
	if (!make_files(row, &order, &files)) {
		conn_drop(conn, true);
		return;
	}
	order.files = files.data;
	order.links = files.links;
	order.type = file_type(row);
	if (is_poll)
		status_put_poll(&r, &order, stage);
	else
		status_put_end(&r, &order, stage);
	if (r.json == NULL) {
		answer_send(conn, r.status, order.type, buf_text(&r.headers),
		    buf_head(&files.data[0]), buf_left(&files.data[0]));
		reply_done(&r);
	} else if (row->is_stream && stage == STAGE_DONE) {
		const int rc = output_put_events(&body, &r, &order);

		send_body(conn, row, buf_text(&r.headers), &body, rc);
		reply_done(&r);
	} else {
		send_json(conn, &r);
	}
}

void
derived_accepted(struct conn *conn)
{
	struct row		*asked = conn->row;
	const struct row	*row = asked;
	struct order		 o;
	struct reply		 r;

	if (row->original != NULL)
		row = row->original;
	if (!order_of(row, &o)) {
		conn_drop(conn, true);
	} else if (row->is_background) {
		status_put_accepted(&r, &o);
		send_json(conn, &r);
	} else {
		send_stage(conn, row, o, status_has_stage(&o, STAGE_PENDING));
	}
	json_object_put(asked->body);
	asked->body = NULL;
}

void
derived_error(struct conn *conn, int status, const char *text,
    const char *headers)
{
	const struct provider	*p = providers_find(conn->req.provider);
	struct reply		 r;

	if (conn->row->problem[0] != '\0') {
		status = 0;
		text = conn->row->problem;
	}
	if (p == NULL) {
		openai_error(conn, 404, "the sandbox has no such provider",
		    NULL);
		return;
	}
	status_put_refusal(&r, p, status, text);
	(void)buf_puts(&r.headers, headers);
	send_json(conn, &r);
}

static struct row *
find_in(const char *text, size_t len)
{
	struct row	*row = NULL;

	for (size_t i = 0; row == NULL && i + ID_LEN <= len; i++)
		row = ledger_find(text + i, ID_LEN);
	return row != NULL && row->shape == SHAPE_DERIVED ? row : NULL;
}

/* A provider file may put the request id anywhere. */
static struct row *
find_row(const struct conn *conn)
{
	struct row	*row = find_in(conn->req.path, strlen(conn->req.path));

	if (row == NULL)
		row = find_in(conn->req.query, strlen(conn->req.query));
	if (row == NULL && conn->req.step[0] != '\0')
		row = find_in(buf_text(&conn->in), conn->req.body_len);
	return row;
}

/* Only a cancel has no step, and is no GET. */
static void
follow(struct conn *conn, struct row *row, const struct order *o)
{
	const bool	 is_result = strcmp(conn->req.step, "result") == 0;

	if (conn->req.step[0] == '\0' && strcmp(conn->req.method, "GET") != 0 &&
	    stage_of(row) == STAGE_PENDING)
		row->is_canceled = status_has_stage(o, STAGE_CANCELED);
	if (is_result)
		mock.stats.results++;
	else
		mock.stats.polls++;
	mock.is_dirty = true;
	send_stage(conn, row, *o, !is_result);
}

/* OpenRouter's SDK does not follow a clip's link, but asks for its content. */
static bool
asks_for_content(const struct conn *conn, const struct row *row)
{
	return conn->req.step[0] == '\0' && stage_of(row) == STAGE_DONE &&
	    strcmp(conn->req.method, "GET") == 0 &&
	    text_is_same(strrchr(conn->req.path, '/'), "/content");
}

static void
send_content(struct conn *conn, const struct row *row)
{
	SCOPED_BUF struct buf file = { .max = BODY_MAX };

	if (file_put(&file, row, 0) != 0)
		conn_drop(conn, true);
	else
		answer_send(conn, 200, file_type(row), NULL, buf_head(&file),
		    buf_left(&file));
}

void
derived_route(struct conn *conn)
{
	const struct request	*req = &conn->req;
	const struct provider	*p = providers_find(req->provider);
	struct row		*row = find_row(conn);
	struct order		 o;
	struct reply		 r;

	if (p != NULL && (strcmp(req->step, "upload") == 0 ||
	    strcmp(req->step, "quote") == 0)) {
		status_put_prepared(&r, p);
		send_json(conn, &r);
	} else if (row != NULL && asks_for_content(conn, row)) {
		send_content(conn, row);
	} else if (row != NULL && order_of(row, &o)) {
		follow(conn, row, &o);
	} else if (req->step[0] == '\0' && strcmp(req->method, "GET") == 0) {
		/* It may be a key check. */
		answer_send(conn, 200, "application/json", NULL, "{}", 2);
	} else {
		openai_error(conn, 404, "the sandbox does not serve this "
		    "request", NULL);
	}
	answer_start(conn);
}
