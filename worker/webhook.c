/*
 * webhook.c - delivers events to one endpoint, signed as Standard Webhooks.
 *
 * To the supervisor this is an exec worker: a delivery is an unpaid task that
 * may be repeated.  Its "command" is the endpoint's URL.
 */
#include <string.h>
#include <time.h>

#include <openssl/hmac.h>
#include <openssl/sha.h>

#include "common/codec.h"
#include "common/err.h"
#include "common/log.h"
#include "common/mem.h"
#include "common/num.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "provider/callback.h"
#include "transfer/http.h"
#include "worker/worker.h"

enum { HEADERS = 4, RETRY_AFTER_MAX_S = 3600 };

struct webhook {
	struct worker		*w;
	struct http		*http;
	struct http_call	 call;
	struct job		 job;		/* task 0: idle */
	struct signature_bytes	 key;
	bool			 has_key;
};

static int
start(struct worker *w)
{
	struct webhook	*h = mem_alloc(sizeof(*h));

	if (h == NULL || http_new(w->base, NULL, &h->http) != 0) {
		mem_free(h);
		return PO_ENOMEM;
	}
	h->w = w;
	h->has_key = callback_signature_decode(w->secret, strlen(w->secret),
	    strncmp(w->secret, "whsec_", 6) == 0 ? "whsec_" : NULL, false,
	    &h->key);
	w->state = h;
	return 0;
}

static void
end(struct webhook *h)
{
	http_cancel(&h->call);
	http_call_done(&h->call);
	job_done(&h->job);
}

static void
stop(struct worker *w)
{
	struct webhook	*h = w->state;

	end(h);
	http_free(&h->http);
	mem_free_secret(h, sizeof(*h));
	w->state = NULL;
}

/* The input is the body.  Its hash is the id, the same in each attempt. */
static int
build(const struct webhook *h, struct request *r)
{
	const long long now = (long long)time(NULL);
	unsigned char mac[SHA256_DIGEST_LENGTH];
	char id[SHA256_TEXT], signature[2 * sizeof(mac)];

	if (sha256_text(h->job.input, h->job.input_len, id) != 0)
		return PO_ENOMEM;

	SCOPED_TEXT char *text = mem_printf("msg_%.32s.%lld.%s", id, now,
	    h->job.input);

	if (text == NULL || HMAC(EVP_sha256(), h->key.at, (int)h->key.len,
	    (unsigned char *)text, strlen(text), mac, NULL) == NULL)
		return PO_ENOMEM;
	text_base64(mac, sizeof(mac), signature);
	r->timeout_ms = h->w->timeout_ms;
	r->body_len = h->job.input_len;
	r->method = mem_strdup("POST");
	r->url = mem_strdup(h->w->command[0]);
	r->body = mem_strdup(h->job.input);
	r->headers = mem_array(HEADERS + 1, sizeof(char *));
	if (r->method == NULL || r->url == NULL || r->body == NULL ||
	    r->headers == NULL)
		return PO_ENOMEM;

	/* request_done() frees the headers up to the first NULL. */
	char **list = r->headers;

	if ((list[0] = mem_printf("webhook-id: msg_%.32s", id)) == NULL)
		return PO_ENOMEM;
	if ((list[1] = mem_printf("webhook-timestamp: %lld", now)) == NULL)
		return PO_ENOMEM;
	list[2] = mem_printf("webhook-signature: v1,%s", signature);
	if (list[2] == NULL)
		return PO_ENOMEM;
	list[3] = mem_strdup("Content-Type: application/json");
	return list[3] != NULL ? 0 : PO_ENOMEM;
}

static int
discard(void *arg, const void *data, size_t len)
{
	(void)arg;
	(void)data;
	(void)len;
	return 0;
}

static void
on_done(struct http_call *c, void *arg)
{
	struct webhook	*h = arg;
	const char	*retry_after = http_header(c, "Retry-After");
	char		 text[64];
	int64_t		 wait_s = -1;

	if (c->status / 100 == 2) {
		(void)snprintf(text, sizeof(text), "{\"output\":"
		    "{\"http_status\":%d},\"artifacts\":[]}", c->status);
		report_done(h->w, &h->job, text, strlen(text), NULL, NULL);
		return;
	}
	if (retry_after != NULL)
		(void)num_parse_i64(retry_after, 0, RETRY_AFTER_MAX_S, &wait_s);
	(void)snprintf(text, sizeof(text), "HTTP %d", c->status);
	report_refused(h->w, &h->job, VERDICT_UNSENT, "not_delivered",
	    c->status != 0 ? text : http_error(c), NULL, wait_s * 1000);
}

static void
assign(struct worker *w, const struct msg_assign *m)
{
	struct webhook	*h = w->state;
	struct request	 r = { 0 };

	end(h);
	h->call = (struct http_call){ .on_data = discard, .on_done = on_done,
	    .arg = h, .is_webhook = true };
	if (job_init(&h->job, m) != 0 || h->job.input == NULL) {
		log_warnx("task=%llu cannot be taken, exiting",
		    (unsigned long long)m->task);
		loop_leave(w, EXIT_CODE_FATAL);
	} else if (!h->has_key)
		report_unsent(w, &h->job, "not_delivered", "the secret is not "
		    "base64; make one with: openssl rand -base64 32");
	else if (build(h, &r) != 0 ||
	    http_start(h->http, HTTP_DOWNLOAD, &r, &h->call) != 0)
		report_unsent(w, &h->job, "no_memory", NULL);
	request_done(&r);
}

static uint64_t
count(const struct worker *w)
{
	return ((const struct webhook *)w->state)->job.task != 0;
}

static void
stored(struct worker *w, const struct msg_stored *m)
{
	struct webhook	*h = w->state;

	if (job_is(&h->job, m->task, m->attempt))
		end(h);
	if (w->is_draining && count(w) == 0)
		loop_leave(w, EXIT_CODE_OK);
}

static void
abandon(struct webhook *h, const char *why)
{
	if (h->call.easy == NULL)
		return;
	http_cancel(&h->call);
	report_unsent(h->w, &h->job, why, NULL);
}

static void
cancel(struct worker *w, const struct msg_cancel *m)
{
	struct webhook	*h = w->state;

	if (job_is(&h->job, m->task, m->attempt))
		abandon(h, "canceled");
}

static void
drain(struct worker *w, int64_t stop_ms)
{
	(void)stop_ms;
	abandon(w->state, "drain");
	if (count(w) == 0)
		loop_leave(w, EXIT_CODE_OK);
}

static void
orphan(struct worker *w)
{
	loop_leave(w, EXIT_CODE_ORPHAN);
}

const struct role_ops webhook_ops = { .start = start, .assign = assign,
    .stored = stored, .cancel = cancel, .drain = drain, .orphan = orphan,
    .count = count, .stop = stop };
