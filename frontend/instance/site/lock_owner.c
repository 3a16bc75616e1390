/*
 * lock_owner.c - who has locked a state directory, for a command that must wait
 * or give up.
 */
#include <sys/stat.h>

#include <errno.h>
#include <fnmatch.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/choice.h"
#include "common/num.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "frontend/instance/site/host_lock.h"
#include "frontend/instance/site/site.h"
#include "frontend/lib/report/report.h"

enum { TEXT_MAX = 512, BEATING_MS = 1500 };

const char *
lock_owner_machine(void)
{
	static char text[96];
	struct stat net = {};
	SCOPED_TEXT char *boot = directory_read_in("/proc/sys/kernel/random",
	    "boot_id", TEXT_MAX);

	(void)stat("/proc/self/ns/net", &net);
	(void)snprintf(text, sizeof(text), "%.36s %llu", text_or_empty(boot),
	    (unsigned long long)net.st_ino);
	return text;
}

static long long
find_locker(const char *state)
{
	SCOPED_TEXT char *text = directory_read_in(state, SITE_LOCK, TEXT_MAX);
	const char *at = text_or_empty(text);

	return num_take(&at);
}

/* Whether the counter has changed between recent calls. */
static bool
is_beating(long long beat)
{
	static struct mono	 changed_at;
	static long long	 last = -1;

	if (last != -1 && beat != last)
		changed_at = mono_now();
	last = beat;
	return mono_is_set(changed_at) &&
	    mono_diff_ms(mono_now(), changed_at) < BEATING_MS;
}

/* A record that stands still is being watched by a keeper that starts here. */
enum lock_owner
lock_owner_find(const char *state, char ret_host[HOST_NAME_MAX + 1])
{
	const long long pid = find_locker(state);
	struct host_lock c;

	if (!host_lock_read(state, &c) || (c.pid != 0 && c.pid != pid))
		return LOCK_OWNER_UNKNOWN;
	(void)strlcpy(ret_host, c.host, HOST_NAME_MAX + 1);
	if (c.pid == 0)
		return LOCK_OWNER_HERE;
	if (c.is_foreign && is_beating(c.beat))
		return LOCK_OWNER_ELSEWHERE;
	if (!c.is_foreign && kill((pid_t)c.pid, 0) != 0 && errno == ESRCH)
		return LOCK_OWNER_UNKNOWN;
	return LOCK_OWNER_HERE;
}

/* The record may come from anyone, so only a plain name enters the command. */
static void
advise_stop(const char *state)
{
	const char		*engine = getenv("PAYONCE_ENGINE");
	struct host_lock	 c;

	if (host_lock_read(state, &c) && fnmatch("[[:alnum:]]*([[:alnum:]_.-])",
	    c.container, FNM_EXTMATCH) == 0)
		(void)fprintf(stderr, "  This stops that container, once it "
		    "has saved what it has paid for:\n    %s stop %s\n",
		    text_or(engine, "docker"), c.container);
}

int
lock_owner_refuse_host(const struct cli *cli, const char *state,
    const char *host)
{
	SCOPED_TEXT char *shown = term_clean(host);

	cli_fail(cli, "run this command there, or let that end. "
	    SITE_OTHER_STATE, "%s is in use by another host or container, %s",
	    state, shown);
	advise_stop(state);
	return EXIT_CODE_FAILED;
}

int
lock_owner_refuse_release(const struct cli *cli, const char *state,
    const char *release, bool is_here)
{
	if (release == NULL && !is_here)
		cli_fail(cli, "let that end. " SITE_OTHER_STATE, "%s is in use "
		    "by another host, or by an earlier release of payonce",
		    state);
	else
		cli_fail(cli, "let its commands end. " SITE_OTHER_STATE,
		    "%s is in use by another release of payonce%s%s, as "
		    "process %lld", state, text_if(release != NULL, ", "),
		    text_or_empty(release), find_locker(state));
	return EXIT_CODE_FAILED;
}
