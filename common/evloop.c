/*
 * evloop.c - what the programs' event loops and listening sockets share.
 */
#include "common/choice.h"
#include "common/evloop.h"

#include <errno.h>

#include <event2/event.h>

#include "common/log.h"
#include "common/mono.h"

enum { QUIET_MS = 60000 };

static void
on_message(int severity, const char *text)
{
	if (severity >= EVENT_LOG_WARN)
		log_warnx("libevent: %s", text);
	else
		log_debug("libevent: %s", text);
}

struct event_base *
evloop_new(void)
{
	event_set_log_callback(on_message);
	return event_base_new();
}

void
evloop_accept_failed(const char *name)
{
	static struct mono	 quiet_until;

	if (!mono_is_before(mono_now(), quiet_until))
		log_warn("%s: cannot accept a connection; retrying%s", name,
		    text_if(errno == EMFILE, " (raise the hard limit on open "
		    "files to serve more at once)"));
	quiet_until = mono_add_ms(mono_now(), QUIET_MS);
}
