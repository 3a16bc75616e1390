/*
 * control.h - what payonced and the payonce command say to each other through
 * the control socket, run_dir/payonced.sock.
 *
 * The caller connects and sends one line, a verb.  payonced answers with
 * lines: "ok" or "error: WHY" first, then what there is to tell, and closes.
 * After "drain" it closes when it ends, with "done" as the last line.
 */
#ifndef PAYONCE_CONTROL_H
#define PAYONCE_CONTROL_H

#include <sys/un.h>

#include <stddef.h>

#define CONTROL_LINE_MAX	64	/* of a request, with its line end */
#define CONTROL_OK		"ok"
#define CONTROL_DONE		"done"
#define CONTROL_UNREADY		"not ready: "
#define CONTROL_NO_WRITES	"writes to the database keep failing: "
#define CONTROL_NO_LOG		"the log is lost: there is no syslog daemon"

enum control_verb {
	CONTROL_STATE,		/* tell what goes on */
	CONTROL_RELOAD,		/* read the configuration again */
	CONTROL_DRAIN,		/* finish what is sent, however long, and end */
	CONTROL_RETIRE,
	CONTROL_HEALTH,		/* the event loop responds */
	CONTROL_READY,		/* tasks can be claimed */
	CONTROL_CHECK,		/* list the keys and programs that fail */
	CONTROL_VERB_MAX
};

/* control.c */

/*
 * control_parse() reads a request without its line end.  0, or PO_EINVAL:
 * there is no such verb, *ret is unchanged.
 */
int		 control_parse(const char *line, size_t len,
		    enum control_verb *ret);
const char	*control_verb_name(enum control_verb);
/*
 * control_address() fills in the address of the socket of a run_dir.  0, or
 * PO_ERANGE: the path is longer than a socket's may be (unix(7), 108 bytes).
 */
int		 control_address(const char *run_dir, struct sockaddr_un *ret);

#endif
