/*
 * caller.c - the `payonce gateway` of a rig, and clients as rude as life.
 */
#include "tests/gateway/caller.h"

#include <sys/socket.h>
#include <sys/wait.h>

#include <netinet/in.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/fdutil.h"
#include "common/mem.h"

const char	*gateway_more;
static uint16_t	port;		/* 0: not chosen yet */
static pid_t	pid;

static struct sockaddr_in
address_of(uint16_t number)
{
	struct sockaddr_in a = { .sin_family = AF_INET,
	    .sin_port = htons(number),
	    .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };

	return a;
}

/* The socket stays bound, which reserves the port while no gateway runs. */
static uint16_t
free_port(struct rig *r)
{
	struct sockaddr_in a = address_of(0);
	socklen_t len = sizeof(a);
	int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

	(void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){ 1 },
	    sizeof(int));
	RIG_CHECK(r, bind(fd, (struct sockaddr *)&a, len) == 0);
	RIG_CHECK(r, getsockname(fd, (struct sockaddr *)&a, &len) == 0);
	return ntohs(a.sin_port);
}

/* That of payonced, whose user may not reach the database of a test. */
static const char *
write_conf(struct rig *r)
{
	const char *path = rig_printf("%s/gateway.conf", r->dir);
	char *text = NULL, *user;
	size_t len;

	RIG_CHECK(r, fd_read_file(r->hosts[0].conf, 1 << 20, &text, &len) ==
	    0);
	if ((user = strstr(text, "user = ")) != NULL)
		*user = '#';
	rig_write_file(r, path, rig_printf("%s%s", text, gateway_more != NULL ?
	    gateway_more : ""), 0644);
	mem_free(text);
	return path;
}

void
gateway_start(struct rig *r)
{
	const char *argv[] = { rig_printf("%s/payonce", rig_builddir()), "-c",
	    write_conf(r), "gateway", "--listen", NULL, NULL };

	if (port == 0)
		port = free_port(r);
	argv[5] = rig_printf("127.0.0.1:%d", port);
	pid = fork();
	if (pid == 0) {
		execv(argv[0], (char *const *)argv);
		_exit(127);
	}
	RIG_CHECK(r, pid != -1);
}

void
gateway_kill(struct rig *r)
{
	RIG_CHECK(r, kill(pid, SIGKILL) == 0);
	RIG_CHECK(r, waitpid(pid, NULL, 0) == pid);
	/* Its successor ends its lease, which must be committed by then. */
	rig_wait_sql(r, CALLER_WAIT_MS, "SELECT count(*) = 0 FROM "
	    "pg_stat_activity WHERE application_name = 'payonce' AND "
	    "datname = current_database()");
}

void
gateway_stop(struct rig *r)
{
	int status = 0;

	RIG_CHECK(r, kill(pid, SIGTERM) == 0);
	RIG_CHECK(r, waitpid(pid, &status, 0) == pid);
	RIG_CHECK(r, WIFEXITED(status));
	port = 0;
}

pid_t
gateway_pid(void)
{
	return pid;
}

const char *
caller_request(const char *method, const char *path, const char *head,
    const char *body)
{
	return rig_printf("%s %s HTTP/1.1\r\nHost: a\r\n%sContent-Length: "
	    "%zu\r\n\r\n%s", method, path, head, strlen(body), body);
}

int
caller_open(struct rig *r)
{
	const struct sockaddr_in a = address_of(port);
	int64_t end = rig_now_ms() + CALLER_WAIT_MS;
	int fd;

	while (rig_now_ms() < end) {
		fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
		if (connect(fd, (const struct sockaddr *)&a, sizeof(a)) == 0)
			return fd;
		(void)close(fd);
		rig_pause_ms(5);
	}
	RIG_FAIL(r, "no gateway listens");
}

void
caller_send(int fd, const char *text)
{
	/* the gateway may be dead by now, which the answer tells */
	(void)send(fd, text, strlen(text), MSG_NOSIGNAL);
}

void
caller_drop(int fd, bool is_reset)
{
	const struct linger hard = { .l_onoff = 1 };

	if (is_reset)
		(void)setsockopt(fd, SOL_SOCKET, SO_LINGER, &hard,
		    sizeof(hard));
	(void)close(fd);
}

struct reply
caller_read(int fd)
{
	struct reply r = { .status = -1 };
	struct buf b;
	const char *body = NULL, *len = NULL;
	size_t want = SIZE_MAX;
	char room[16384];
	ssize_t n = 1;

	buf_init(&b, 64 << 20);
	while (n > 0 && (body == NULL || strlen(body + 4) < want)) {
		n = recv(fd, room, sizeof(room), 0);
		if (n > 0 && buf_put(&b, room, (size_t)n) != 0)
			n = -1;
		body = strstr(buf_text(&b), "\r\n\r\n");
		len = strstr(buf_text(&b), "Content-Length: ");
		if (body != NULL && len != NULL)
			(void)sscanf(len, "Content-Length: %zu", &want);
		else if (body != NULL && strstr(body, "\r\n0\r\n\r\n") != NULL)
			want = 0;	/* the end of a stream */
	}
	(void)close(fd);
	r.text = rig_printf("%s", buf_text(&b));
	buf_done(&b);
	if (n > 0)
		(void)sscanf(r.text, "HTTP/1.1 %d", &r.status);
	return r;
}

struct reply
caller_ask(struct rig *r, const char *text)
{
	int fd = caller_open(r);

	caller_send(fd, text);
	return caller_read(fd);
}
