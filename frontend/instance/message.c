/*
 * message.c - see message.h.
 */
#include "frontend/instance/message.h"

#include <sys/socket.h>
#include <sys/time.h>

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "common/mem.h"

bool
message_add(struct buf *m, const char *name, const char *value)
{
	return value == NULL || (buf_printf(m, "%s=%s", name, value) == 0 &&
	    buf_putc(m, '\0') == 0);
}

void
message_add_flag(struct buf *m, const char *name, bool is_set)
{
	if (is_set)
		message_add(m, name, "");
}

char *
message_next(const struct buf *m, const char *name, const char *after)
{
	const size_t	 len = strlen(name);
	size_t		 at = after == NULL ? m->off : (size_t)(after -
			    (char *)m->data) + strlen(after) + 1;

	for (char *field; at < m->len; at += strlen(field) + 1) {
		field = (char *)m->data + at;
		if (strncmp(field, name, len) == 0 && field[len] == '=')
			return field + len + 1;
	}
	return NULL;
}

const char *
message_get(const struct buf *m, const char *name)
{
	return message_next(m, name, NULL);
}

bool
message_send(int fd, const struct buf *m)
{
	const uint32_t	 len = (uint32_t)buf_left(m);

	return send(fd, &len, sizeof(len), MSG_NOSIGNAL) == sizeof(len) &&
	    send(fd, buf_head(m), len, MSG_NOSIGNAL) == (ssize_t)len;
}

static bool
receive_all(int fd, void *to, size_t len)
{
	for (size_t at = 0; at < len;) {
		const ssize_t n = TEMP_FAILURE_RETRY(recv(fd, (char *)to + at,
		    len - at, 0));

		if (n <= 0)
			return false;
		at += (size_t)n;
	}
	return true;
}

bool
message_receive(int fd, struct buf *ret)
{
	uint32_t len = 0;

	buf_done(ret);
	buf_init(ret, MESSAGE_MAX);
	if (!receive_all(fd, &len, sizeof(len)) || len == 0 ||
	    len > MESSAGE_MAX)
		return false;

	char *data = mem_alloc(len);
	const bool is_whole = receive_all(fd, data, len) &&
	    data[len - 1] == '\0' && buf_put(ret, data, len) == 0;

	mem_free_secret(data, len);
	return is_whole;
}

void
message_set_timeout(int fd, int seconds)
{
	const struct timeval	 limit = { .tv_sec = seconds };

	(void)setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof(limit));
	(void)setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof(limit));
}
