/*
 * check_gateway.c - `payonce gateway` against connections and processes that
 * die: the provider's bill has each order once, and who ordered has the answer.
 *
 * sent.txt holds what the providers' own clients send.
 */
#include <sys/socket.h>

#include <errno.h>
#include <netinet/in.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/fdutil.h"
#include "common/mem.h"
#include "tests/gateway/caller.h"
#include "tests/integration/suite.h"

#define PICTURE		"/openai/v1/images/generations"

/* A provider of the mock's whose file is a shipped one. */
static const char *
provider(const char *name, const char *like, const char *path)
{
	return rig_printf("provider %s { like = %s key = fal\n"
	    "base = \"http://127.0.0.1:%d/%s\"\n"
	    "key_hosts = {\"127.0.0.1:%d\"}\n"
	    "hosts = {\"127.0.0.1:%d\"}\n"
	    "header = {'Authorization: %s {key}', "
	    "'X-Payonce-Task: {task}.{attempt}'} }\n", name, like,
	    rig->mock_port, path, rig->mock_port, rig->mock_port,
	    strcmp(like, "fal") == 0 ? "Key" : "Bearer");
}

static void
start_with(const char *more)
{
	rig->kinds = rig_printf("%s%s%s%s%s%s"
	    "kind drawing { provider = images concurrency = 16 "
	    "submit_workers = 16 model = \"gpt-image-2\" breaker = 1000 "
	    "estimate = \"0.03\" }\n"
	    "kind edit { provider = edits model = \"gpt-image-2\" }\n"
	    "kind story { provider = messages model = \"m\" }\n"
	    "kind queue { provider = queue model = \"fal-ai/flux/dev\" "
	    "breaker = 1000 }\n"
	    "kind clip { provider = queue model = \"fal-ai/veo3\" }\n"
	    "kind pred { provider = predictions model = \"acme/flux\" }\n",
	    more, provider("images", "openai_image", "openai/v1"),
	    provider("edits", "openai_edit", "openai/v1"),
	    provider("messages", "anthropic", "openai/v1"),
	    provider("queue", "fal", "fal"),
	    provider("predictions", "replicate", "replicate/v1"));
	rig->lease_s = 90;
	(void)rig_sql(rig, "CREATE OR REPLACE FUNCTION "
	    "payonce.gateway_lease_ms() RETURNS int LANGUAGE sql IMMUTABLE "
	    "AS 'SELECT 3600000'");
	/* Its callers send any key, as in a sandbox. */
	rig_write_file(rig, rig_printf("%s/secrets/gateway.sandbox", rig->dir),
	    "", 0600);
	rig_start(rig);
	gateway_start(rig);
}

static void
start(void)
{
	start_with("");
}

/* What every client does: it sends again until somebody answers. */
static struct reply
insist(const char *text)
{
	struct reply r = { .status = -1 };
	int64_t end = rig_now_ms() + CALLER_WAIT_MS;

	while ((r.status == -1 || r.status == 503) && rig_now_ms() < end) {
		if (rig_has_exited(rig, 0, NULL))
			rig_start(rig);
		r = caller_ask(rig, text);
	}
	return r;
}

static const char *
picture(const char *prompt, int latency_ms)
{
	return caller_request("POST", PICTURE, "", rig_printf("{\"prompt\":"
	    "\"%s\",\"mock\":{\"latency_ms\":%d}}", prompt, latency_ms));
}

static const char *
picture_of(struct reply r)
{
	const char *at = strstr(r.text, "b64_json");

	ck_assert_msg(r.status == 200 && at != NULL, "%.600s", r.text);
	return at;
}

static int
charges(void)
{
	struct rig_bill *rows = NULL;
	size_t i, n = rig_ledger(rig, &rows);
	int count = 0;

	for (i = 0; i < n; i++)
		count += rows[i].is_charged;
	free(rows);
	return count;
}

static void
wait_charges(int count)
{
	int64_t end = rig_now_ms() + CALLER_WAIT_MS;

	while (charges() < count && rig_now_ms() < end)
		rig_pause_ms(5);
	ck_assert_int_eq(charges(), count);
}

/* What comes until that text is there. */
static const char *
read_until(int fd, const char *text)
{
	char room[16384] = "";
	size_t len = 0;
	ssize_t n;

	while (strstr(room, text) == NULL) {
		n = recv(fd, room + len, sizeof(room) - 1 - len, 0);
		ck_assert_msg(n > 0, "no %s in %s", text, room);
		len += (size_t)n;
	}
	return rig_printf("%s", room);
}

/* ---- tests --------------------------------------------------------------- */

/* The next request of sent.txt with the ends of lines that a client sends. */
static const char *
next_sent(char **at)
{
	struct buf b;
	char *from = *at == NULL ? NULL : strchr(*at, '\n'), *end, *body;
	const char *text;

	if (from == NULL)
		return NULL;
	end = strstr(++from, "\n=== ");
	*at = end != NULL ? end + 1 : NULL;
	if (end == NULL)
		end = from + strlen(from) - 1;
	buf_init(&b, 1 << 20);
	for (; from < end; from++)
		ck_assert_int_eq(*from == '\n' ? buf_puts(&b, "\r\n") :
		    buf_putc(&b, *from), 0);
	text = rig_printf("%s", buf_text(&b));
	buf_done(&b);
	body = strstr(text, "\r\n\r\n") + 4;
	return rig_printf("%.*sContent-Length: %zu\r\n\r\n%s",
	    (int)(body - 2 - text), text, strlen(body), body);
}

START_TEST(clients_send_twice)
{
	char *all = NULL, *at;
	const char *first, *second;
	struct reply r;
	size_t len;
	int fd, n = 0, left = 0;

	start();
	ck_assert_int_eq(fd_read_file(rig_printf("%s/tests/gateway/sent.txt",
	    rig_srcdir()), 1 << 20, &all, &len), 0);
	for (at = all; (first = next_sent(&at)) != NULL; n++) {
		second = next_sent(&at);
		fd = caller_open(rig);
		caller_send(fd, first);
		rig_wait_sql(rig, CALLER_WAIT_MS, "SELECT count(*) = %d FROM "
		    "payonce.call", n + left + 1);
		caller_drop(fd, true);
		r = caller_ask(rig, second);
		ck_assert_msg(r.status == 200 || r.status == 201, "%s\n%s",
		    second, r.text);
		/* The first is canceled if its turn came before the second. */
		left += strstr(r.text, "x-payonce-attached: yes") == NULL;
		ck_assert_msg(rig_sql_int(rig, "SELECT count(*) FROM "
		    "payonce.generation_task WHERE reason = 'caller_left'") ==
		    left, "%s\n%.600s", second, r.text);
		wait_charges(n + 1);
	}
	ck_assert_int_eq(n, 6);
	mem_free(all);
	gateway_stop(rig);
}
END_TEST

/* Eight times the same at once are eight orders, also when one breaks. */
START_TEST(eight_at_once)
{
	const char *pictures[8], *text = picture("a crow", 900000);
	int fds[8], round, i, j;

	start();
	for (round = 1; round <= 2; round++) {
		for (i = 0; i < 8; i++) {
			fds[i] = caller_open(rig);
			caller_send(fds[i], text);
		}
		wait_charges(8 * round);
		if (round == 2) {
			caller_drop(fds[3], true);
			fds[3] = caller_open(rig);
			caller_send(fds[3], text);
		}
		rig_finish(rig);
		for (i = 0; i < 8; i++) {
			pictures[i] = picture_of(caller_read(fds[i]));
			for (j = 0; j < i; j++)
				ck_assert_str_ne(pictures[i], pictures[j]);
		}
		ck_assert_int_eq(charges(), 8 * round);
	}
	gateway_stop(rig);
}
END_TEST

/* The gateway dies at any moment of an order. */
START_TEST(gateway_dies)
{
	const char *text;
	int fd, i;

	start();
	for (i = 0; i < 25; i++) {
		text = picture(rig_printf("fox %d", i), 20);
		fd = caller_open(rig);
		caller_send(fd, text);
		rig_pause_ms(2 * i);	/* more than its whole life */
		gateway_kill(rig);
		gateway_start(rig);
		caller_drop(fd, true);
		(void)picture_of(insist(text));
	}
	ck_assert_int_eq(charges(), 25);
	gateway_stop(rig);
}
END_TEST

/* The task behind a call dies where the fault points are. */
START_TEST(workers_die)
{
	static const char *const points[] = { "submit.assigned",
	    "submit.before_mark", "submit.sent", "submit.receipt",
	    "submit.stored", "poll.polling", "poll.done", "poll.fetched",
	    "super.claimed", "super.marked", "super.recorded",
	    "super.completing", "super.completed" };
	const char *text, *status;
	struct reply r;
	size_t i;
	char id[64];

	if (skip_if(!rig_has_inject(), "built without fault points"))
		return;
	rig->lenient_log = true;
	gateway_more = "gateway { wait = 1 }\n";	/* for insist() */
	start();
	for (i = 0; i < SUITE_COUNT(points); i++) {
		rig_inject(rig, points[i], "kill");
		text = caller_request("POST", "/fal/fal-ai/flux/dev", "",
		    rig_printf("{\"prompt\":\"%s\",\"mock\":{\"latency_ms\":"
		    "50}}", points[i]));
		r = insist(text);
		status = text;
		if (r.status != 424) {
			ck_assert_int_eq(r.status / 100, 2);
			ck_assert_int_eq(sscanf(strstr(r.text, "\"request_id"),
			    "\"request_id\":\"%63[^\"]", id), 1);
			status = caller_request("GET", rig_printf("/fal/fal-ai/"
			    "flux/requests/%s/status", id), "", "");
		}
		do
			r = insist(status);
		while (r.status / 100 == 2 &&
		    strstr(r.text, "COMPLETED") == NULL);
		if (strcmp(points[i], "submit.sent") == 0) {
			ck_assert_int_eq(r.status, 424);
			ck_assert_int_eq(insist(text).status, 424);
		} else
			ck_assert_msg(r.status == 200, "%s: %s", points[i],
			    r.text);
		ck_assert_int_eq(charges(), (int)i + 1);
		if (rig_wait_taken(rig, points[i], 5000) ==
		    rig->hosts[0].pid) {	/* nobody has missed it yet */
			(void)rig_wait_exit(rig, 0, 5000);
			rig_start(rig);
		}
		/* Or this task could reach the next fault point first. */
		rig_wait_sql(rig, CALLER_WAIT_MS, "SELECT bool_and(status IN "
		    "('SUCCEEDED', 'OUTCOME_UNKNOWN')) FROM "
		    "payonce.generation_task");
	}
	gateway_stop(rig);
}
END_TEST

START_TEST(parked_and_asked_for)
{
	const char *text = caller_request("POST", PICTURE, "",
	    "{\"prompt\":\"x\",\"mock\":{\"submit\":\"drop_after_read\"}}");
	int i;

	rig->lenient_log = true;
	start();
	for (i = 0; i < 100; i++)
		ck_assert_int_eq(caller_ask(rig, text).status, 424);
	ck_assert_int_eq(charges(), 1);
	gateway_stop(rig);
}
END_TEST

/* A person says that it was not bought: then it may be. */
START_TEST(given_up_and_asked_for)
{
	const char *text = caller_request("POST", PICTURE, "",
	    "{\"prompt\":\"x\",\"mock\":{\"submit\":\"drop_after_read\"}}");

	rig->lenient_log = true;
	start();
	ck_assert_int_eq(caller_ask(rig, text).status, 424);
	ck_assert_int_eq(rig_count_posts(rig, 1), 1);
	(void)rig_sql(rig, "SELECT payonce.resolve(1, 'failed', 'test', "
	    "'not on the bill')");
	ck_assert_int_eq(caller_ask(rig, text).status, 424);
	ck_assert_int_eq(rig_count_posts(rig, 2), 1);
	gateway_stop(rig);
}
END_TEST

/* A result that a person gave is the response, and is not bought again. */
START_TEST(given_by_hand)
{
	const char *text = caller_request("POST", PICTURE, "",
	    "{\"prompt\":\"x\",\"mock\":{\"submit\":\"drop_after_read\"}}");
	struct reply r;

	rig->lenient_log = true;
	start();
	ck_assert_int_eq(caller_ask(rig, text).status, 424);
	(void)rig_sql(rig, "SELECT payonce.resolve(1, 'succeeded', 'test', "
	    "'from the dashboard', result => "
	    "'{\"artifacts\": [{\"path\": \"/a.png\"}]}')");
	r = caller_ask(rig, text);
	ck_assert_msg(r.status == 200 && strstr(r.text, "\"/a.png\"") !=
	    NULL, "%s", r.text);
	ck_assert_int_eq(charges(), 1);
	gateway_stop(rig);
}
END_TEST

/* After the cool-down a new call is the probe, and its success lifts it. */
START_TEST(probed)
{
	const char *good = caller_request("POST", PICTURE, "",
	    "{\"model\":\"frail\",\"prompt\":\"x\"}");

	rig->lenient_log = true;
	start_with("kind frail { provider = images model = frail breaker = 1 "
	    "breaker_cooldown = 3600 }\n");
	ck_assert_int_eq(caller_ask(rig, caller_request("POST", PICTURE, "",
	    "{\"model\":\"frail\",\"mock\":{\"submit\":"
	    "\"drop_after_read\"}}")).status, 424);
	rig_wait_sql(rig, 10000, "SELECT count(*) = 1 FROM payonce.kind_hold");
	ck_assert_ptr_nonnull(strstr(caller_ask(rig, good).text, "kind_held"));
	(void)rig_sql(rig, "UPDATE payonce.kind_hold SET since = since - "
	    "interval '1 hour'");
	ck_assert_int_eq(caller_ask(rig, good).status, 200);
	rig_wait_sql(rig, 10000, "SELECT count(*) = 0 FROM payonce.kind_hold");
	ck_assert_str_eq(rig_status(rig, 1), "OUTCOME_UNKNOWN");
	ck_assert_int_eq(rig_count_posts(rig, 0), 2);
	gateway_stop(rig);
}
END_TEST

/* What no budget has room for is refused at once, and is not bought later. */
START_TEST(over_budget)
{
	struct reply r;
	int i;

	start_with("budget pictures { limit = 0.05 "
	    "of = {\"kind:drawing\"} }\n");
	(void)picture_of(caller_ask(rig, picture("the first", 0)));
	for (i = 0; i < 3; i++) {
		r = caller_ask(rig, picture("one more", 0));
		ck_assert_msg(r.status == 402 && strstr(r.text, "pictures") !=
		    NULL, "%s", r.text);
	}
	ck_assert_str_eq(rig_sql(rig, "SELECT count(*) FROM "
	    "payonce.generation_task WHERE status = 'PENDING'"), "0");
	ck_assert_int_eq(charges(), 1);
	gateway_stop(rig);
}
END_TEST

/* OpenAI's own word for a customer; the header is stronger. */
START_TEST(customers)
{
	const char *body = "{\"model\":\"m\",\"prompt\":\"a fox\","
	    "\"user\":\"ann\"}";

	start();
	(void)picture_of(caller_ask(rig, caller_request("POST", PICTURE, "",
	    body)));
	(void)picture_of(caller_ask(rig, caller_request("POST", PICTURE,
	    "x-payonce-customer: bob\r\n", body)));
	ck_assert_str_eq(rig_sql(rig, "SELECT string_agg(customer, ' ' "
	    "ORDER BY id) FROM payonce.generation_task"), "ann bob");
	gateway_stop(rig);
}
END_TEST

/* A model that no kind names belongs to the kind for its family. */
START_TEST(nearest_kind)
{
	static const char *const models[] = { "fal-ai/veo3",
	    "fal-ai/veo3/image-to-video", "fal-ai/veo30", "fal-ai/flux/pro",
	    "fal-ai/other" };
	size_t i;

	start();
	for (i = 0; i < SUITE_COUNT(models); i++)
		ck_assert_int_eq(caller_ask(rig, caller_request("POST",
		    rig_printf("/fal/%s", models[i]), "", "{}")).status / 100,
		    2);
	ck_assert_str_eq(rig_sql(rig, "SELECT string_agg(kind, ' ' "
	    "ORDER BY id) FROM payonce.generation_task"),
	    "clip clip queue queue queue");
	gateway_stop(rig);
}
END_TEST

static void
check_held(struct reply r)
{
	ck_assert_msg(r.status == 424 && strstr(r.text, "\"kind_held\"") !=
	    NULL && strstr(r.text, "x-should-retry: false") != NULL &&
	    strstr(r.text, "(operator: ") != NULL &&
	    strstr(r.text, "an outage") == NULL &&
	    strstr(r.text, "payonce release drawing") != NULL, "%s", r.text);
}

/* Who waits for a person is told so at once, and nothing is bought later. */
START_TEST(held)
{
	const char *text = caller_request("POST", PICTURE, "Idempotency-Key: "
	    "a\r\n", "{\"prompt\":\"a fox\"}");
	int fd;

	start();
	/* so that no host takes it before the kind is held */
	(void)rig_sql(rig, "CREATE FUNCTION public.later() RETURNS trigger "
	    "LANGUAGE plpgsql AS 'BEGIN NEW.due := false; NEW.run_at := "
	    "now() + interval ''1 day''; RETURN NEW; END'");
	(void)rig_sql(rig, "CREATE TRIGGER later BEFORE INSERT ON "
	    "payonce.generation_task FOR EACH ROW EXECUTE FUNCTION "
	    "public.later()");
	fd = caller_open(rig);
	caller_send(fd, text);
	rig_wait_sql(rig, CALLER_WAIT_MS, "SELECT count(*) = 1 FROM "
	    "payonce.call");
	(void)rig_sql(rig, "DROP TRIGGER later ON payonce.generation_task");
	(void)rig_sql(rig, "SELECT payonce.hold('drawing', 'me', "
	    "'an outage')");
	check_held(caller_read(fd));
	check_held(caller_ask(rig, text));
	check_held(caller_ask(rig, picture("a crow", 0)));
	ck_assert_str_eq(rig_sql(rig, "SELECT string_agg(status::text, ' ') "
	    "FROM payonce.generation_task"), "CANCELED");
	(void)rig_sql(rig, "SELECT payonce.release_kind('drawing', 'me')");
	(void)picture_of(caller_ask(rig, text));
	ck_assert_int_eq(charges(), 1);
	gateway_stop(rig);
}
END_TEST

/* A client closes and sends again at once, a thousand times. */
START_TEST(a_thousand_times)
{
	const char *text = picture("a patient fox", 900000);
	int fd, i;

	start();
	for (i = 0; i < 1000; i++) {
		fd = caller_open(rig);
		caller_send(fd, text);
		if (i % 3 == 0)
			rig_pause_ms(1);
		caller_drop(fd, i % 2 == 0);
	}
	fd = caller_open(rig);
	caller_send(fd, text);
	wait_charges(1);
	rig_finish(rig);
	(void)picture_of(caller_read(fd));
	ck_assert_int_eq(charges(), 1);
	gateway_stop(rig);
}
END_TEST

/* An answer that nobody has read is no answer; one that was read is. */
START_TEST(unread_answers)
{
	const char *text = picture("a fox", 0), *first;
	int fd, i;

	start();
	for (i = 0; i < 20; i++) {
		fd = caller_open(rig);
		caller_send(fd, text);
		/* its first byte has come */
		ck_assert_int_eq(recv(fd, &(char){ 0 }, 1, MSG_PEEK), 1);
		caller_drop(fd, i % 2 == 0);
	}
	first = picture_of(caller_ask(rig, text));
	ck_assert_int_eq(charges(), 1);
	ck_assert_str_ne(picture_of(caller_ask(rig, text)), first);
	ck_assert_int_eq(charges(), 2);
	gateway_stop(rig);
}
END_TEST

/* Two ways to say where a request ends are one too many; so are 300 MB. */
START_TEST(odd_requests)
{
	start();
	ck_assert_int_eq(caller_ask(rig, "POST " PICTURE " HTTP/1.1\r\n"
	    "Host: a\r\nTransfer-Encoding: chunked\r\nContent-Length: 2\r\n"
	    "\r\n2\r\n{}\r\n0\r\n\r\n").status, 400);
	ck_assert_int_eq(caller_ask(rig, "POST " PICTURE " HTTP/1.1\r\n"
	    "Host: a\r\nContent-Length: 300000000\r\n\r\n").status, 413);
	ck_assert_int_eq(charges(), 0);
	gateway_stop(rig);
}
END_TEST

/* Under a key there is one answer for ever, whoever dies in between. */
START_TEST(keys)
{
	const char *head = "Idempotency-Key: order-17\r\n", *first;
	const char *text = caller_request("POST", PICTURE, head,
	    "{\"prompt\":\"x\"}");
	int i;

	start();
	first = picture_of(caller_ask(rig, text));
	for (i = 0; i < 5; i++) {
		ck_assert_str_eq(picture_of(insist(text)), first);
		gateway_kill(rig);
		gateway_start(rig);
	}
	ck_assert_int_eq(insist(caller_request("POST", PICTURE, head,
	    "{\"prompt\":\"y\"}")).status, 422);
	ck_assert_int_eq(charges(), 1);
	gateway_stop(rig);
}
END_TEST

/* An address that the provider has given up by now is no answer. */
START_TEST(old_addresses)
{
	const char *path = "/replicate/v1/predictions/1", *old =
	    "data:image/png;base64,iVBORw0KGgo";
	struct reply r;

	start();
	r = caller_ask(rig, caller_request("POST",
	    "/replicate/v1/models/acme/flux/predictions", "Prefer: wait\r\n",
	    "{\"input\":{\"prompt\":\"x\"}}"));
	ck_assert_msg(r.status == 201 && strstr(r.text, "\"http://") != NULL,
	    "%s", r.text);
	ck_assert_ptr_null(strstr(r.text, old));
	rig_wait_sql(rig, CALLER_WAIT_MS, "SELECT status = 'SUCCEEDED' FROM "
	    "payonce.generation_task");
	(void)rig_sql(rig, "UPDATE payonce.generation_task "
	    "SET finished_at = finished_at - interval '1 hour'");
	r = caller_ask(rig, caller_request("GET", path, "", ""));
	ck_assert_msg(r.status == 200 && strstr(r.text, old) != NULL, "%.900s",
	    r.text);
	gateway_stop(rig);
}
END_TEST

/* ---- calls that are passed on: this process is their provider ------------ */

#define CHAT		"/v1/chat/completions"
#define ASKED		"{\"stream\":true, \"n\":1}"
#define STREAM_HEAD	"HTTP/1.1 200 OK\r\nContent-Type: text/event-stream" \
			"\r\nTransfer-Encoding: chunked\r\n\r\n"
#define FIRST		"d\r\ndata: first\n\n\r\n"
#define LAST		"c\r\ndata: last\n\n\r\n0\r\n\r\n"

static int	 provider_fd;	/* it listens */

static void
start_passing(void)
{
	struct sockaddr_in a = { .sin_family = AF_INET,
	    .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
	socklen_t len = sizeof(a);

	provider_fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	ck_assert_int_eq(bind(provider_fd, (struct sockaddr *)&a, len), 0);
	ck_assert_int_eq(listen(provider_fd, 8), 0);
	ck_assert_int_eq(getsockname(provider_fd, (struct sockaddr *)&a, &len),
	    0);
	gateway_more = "gateway { pass = {\"" CHAT "\"} }\n";
	start_with(rig_printf("provider talk { like = openai_chat key = fal "
	    "base = \"http://127.0.0.1:%d/v1\" }\n"
	    "kind chat { provider = talk }\n", ntohs(a.sin_port)));
}

static int
ask_to_pass(void)
{
	int fd = caller_open(rig);

	caller_send(fd, caller_request("POST", CHAT "?a=b", "Authorization: "
	    "Bearer my-own\r\nX-Payonce-Customer: me\r\n", ASKED));
	return fd;
}

static int
take_passed(const char **ret_text)
{
	int fd = accept(provider_fd, NULL, NULL);

	ck_assert_int_ne(fd, -1);
	*ret_text = read_until(fd, ASKED);
	return fd;
}

/* Nothing else was sent, and nothing became a task. */
static void
stop_passing(void)
{
	struct pollfd p = { .fd = provider_fd, .events = POLLIN };

	ck_assert_int_eq(poll(&p, 1, 0), 0);
	ck_assert_str_eq(rig_sql(rig, "SELECT count(*) FROM "
	    "payonce.generation_task"), "0");
	gateway_stop(rig);
	(void)close(provider_fd);
}

START_TEST(passed_as_it_comes)
{
	const char *text;
	int fd, to, i;

	start_passing();
	fd = ask_to_pass();
	for (i = 0; i < 2; i++) {	/* both on one connection */
		to = take_passed(&text);
		ck_assert_msg(strncmp(text, "POST " CHAT "?a=b HTTP/1.1\r\n",
		    strlen(CHAT) + 20) == 0 && strstr(text,
		    "\r\nAuthorization: Bearer my-own\r\n") != NULL &&
		    strcasestr(text, "x-payonce") == NULL, "%s", text);
		caller_send(to, STREAM_HEAD);
		text = read_until(fd, "\r\n\r\n");
		ck_assert_msg(strstr(text, "text/event-stream") != NULL &&
		    strstr(text, "x-payonce-attached: passed") != NULL, "%s",
		    text);
		caller_send(to, FIRST);
		(void)read_until(fd, "data: first\n\n\r\n");
		caller_send(to, LAST);
		ck_assert_ptr_null(strstr(read_until(fd, "\r\n0\r\n\r\n"),
		    "first"));
		(void)close(to);
		if (i == 0)
			caller_send(fd, caller_request("POST", CHAT "?a=b",
			    "Authorization: Bearer my-own\r\n", ASKED));
	}
	(void)close(fd);
	stop_passing();
}
END_TEST

START_TEST(passed_and_left)
{
	const char *text;
	int fd, to, i;

	start_passing();
	for (i = 0; i < 4; i++) {
		fd = ask_to_pass();
		to = take_passed(&text);
		if (i >= 2) {
			caller_send(to, STREAM_HEAD FIRST);
			(void)read_until(fd, "first");
		}
		caller_drop(fd, i % 2 == 0);
		ck_assert_int_le(recv(to, &(char){ 0 }, 1, 0), 0);
		(void)close(to);
	}
	stop_passing();
}
END_TEST

START_TEST(passed_and_lost)
{
	const char *text;
	struct reply r;
	int fd, to;

	start_passing();
	fd = ask_to_pass();
	to = take_passed(&text);
	(void)close(to);
	r = caller_read(fd);
	ck_assert_msg(r.status == 502 && strstr(r.text, "\"no_answer\"") !=
	    NULL, "%s", r.text);
	/* what breaks off does not look whole */
	fd = ask_to_pass();
	to = take_passed(&text);
	caller_send(to, STREAM_HEAD FIRST);
	(void)close(to);
	r = caller_read(fd);
	ck_assert_msg(r.status == -1 && strstr(r.text, "first") != NULL, "%s",
	    r.text);
	ck_assert_int_eq(shutdown(provider_fd, SHUT_RD), 0);
	r = caller_read(ask_to_pass());
	ck_assert_msg(r.status == 502 && strstr(r.text, "Nothing was sent") !=
	    NULL, "%s", r.text);
	ck_assert_int_eq(listen(provider_fd, 8), 0);
	stop_passing();
}
END_TEST

/* Who does not read holds up the provider, and does not fill our memory. */
START_TEST(passed_to_a_slow_reader)
{
	enum { ALL = 64 << 20 };
	static char piece[1 << 16], room[1 << 16];
	struct pollfd p = { .events = POLLOUT };
	const char *text, *body;
	size_t sent = 0, got;
	ssize_t n;
	int fd;

	start_passing();
	fd = ask_to_pass();
	p.fd = take_passed(&text);
	caller_send(p.fd, rig_printf("HTTP/1.1 200 OK\r\nContent-Length: %d"
	    "\r\n\r\n", ALL));
	body = read_until(fd, "\r\n\r\n");
	got = strlen(strstr(body, "\r\n\r\n") + 4);
	while (poll(&p, 1, 1000) == 1 && sent < ALL) {
		n = send(p.fd, piece, sizeof(piece), MSG_DONTWAIT);
		ck_assert(n > 0 || errno == EAGAIN);
		sent += n > 0 ? (size_t)n : 0;
	}
	ck_assert_int_lt(sent, ALL);
	while (got < ALL) {
		while (sent < ALL && (n = send(p.fd, piece, sizeof(piece) <
		    ALL - sent ? sizeof(piece) : ALL - sent, MSG_DONTWAIT)) > 0)
			sent += (size_t)n;
		n = recv(fd, room, sizeof(room), 0);
		ck_assert_int_gt(n, 0);
		got += (size_t)n;
	}
	(void)close(p.fd);
	(void)close(fd);
	stop_passing();
}
END_TEST

int
main(int argc, char **argv)
{
	const TTest *const tests[] = {
		clients_send_twice, eight_at_once, gateway_dies, workers_die,
		parked_and_asked_for, given_up_and_asked_for, given_by_hand,
		over_budget, nearest_kind, customers, held, probed,
		a_thousand_times, unread_answers, odd_requests,
		keys, old_addresses, passed_as_it_comes, passed_and_left,
		passed_and_lost, passed_to_a_slow_reader
	};

	return suite_run(argc, argv, "gateway", tests, SUITE_COUNT(tests),
	    180);
}
