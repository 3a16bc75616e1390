/*
 * control.c - asks a payonced through its control socket.
 */
#include "frontend/lib/command/control.h"

#include <sys/socket.h>

#include <errno.h>
#include <string.h>

#include "common/err.h"
#include "common/fdutil.h"
#include "common/mem.h"
#include "common/scope.h"

#define ANSWER_MAX	((size_t)4 << 20)
#define PATIENCE_S	30

int
control_dial(enum control_verb verb, const struct sockaddr_un *sa)
{
	SCOPED_TEXT char *line = mem_printf("%s\n", control_verb_name(verb));
	int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);

	if (fd == -1 || connect(fd, (const void *)sa, sizeof(*sa)) != 0) {
		fd_close(&fd);
		return -1;
	}
	/*
	 * A user whom payonced refuses finds the socket closed for writing,
	 * with the reason to be read from it.
	 */
	if (send(fd, line, strlen(line), MSG_NOSIGNAL) < 0 && errno != EPIPE)
		fd_close(&fd);
	return fd;
}

int
control_hear(int fd, enum control_verb verb, char **ret)
{
	const struct timeval	 patience = { .tv_sec = PATIENCE_S };
	int			 rc;

	if (verb != CONTROL_DRAIN && setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO,
	    &patience, sizeof(patience)) == -1)
		return PO_EIO;
	rc = fd_read_all(fd, ANSWER_MAX, ret, NULL);
	if (rc == PO_EIO && errno == EAGAIN)
		errno = ETIMEDOUT;	/* its text says what happened */
	return rc;
}

char *
control_answer(const char *run_dir, enum control_verb verb)
{
	struct sockaddr_un sa;
	if (control_address(run_dir, &sa) != 0)
		return NULL;

	SCOPED_FD int fd = control_dial(verb, &sa);
	char *answer = NULL;
	if (fd != -1)
		(void)control_hear(fd, verb, &answer);	/* NULL: none */
	return answer;
}
