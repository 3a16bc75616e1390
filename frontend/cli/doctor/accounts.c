/*
 * accounts.c - reports whom the gateway and the console admit.
 */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "common/choice.h"
#include "common/mem.h"
#include "common/scope.h"
#include "common/statedir/sandbox.h"
#include "conf/conf.h"
#include "frontend/cli/doctor/doctor.h"
#include "frontend/lib/report/report.h"
#include "frontend/lib/server/service.h"

static void
report(struct doctor *d, const char *service, const char *listen,
    const char *path, const struct accounts *a)
{
	const bool is_gateway = strcmp(service, "gateway") == 0;
	const char *noun = is_gateway ? "client key" : "account";
	SCOPED_TEXT char *add = mem_printf("`payonce %s --add NAME`", service);

	if (a->problem[0] != '\0')
		doctor_say(d, HEALTH_FAIL, service, ACCOUNTS_REPAIR, "%s",
		    a->problem);
	else if (a->count > 0)
		doctor_say(d, HEALTH_OK, service, NULL, "%zu %s%s in %s",
		    a->count, noun, plural_s((int64_t)a->count), path);
	else if (a->has_file || !is_gateway)
		doctor_say(d, HEALTH_WARN, service, add, "no %s in %s: every "
		    "request is refused", noun, path);
	else if (a->are_required)
		doctor_say(d, HEALTH_FAIL, service, "restore the file; to run "
		    "without clients, delete the marker and restart", "%s is "
		    "missing, and the marker %s/gateway" ACCOUNTS_MARKER
		    " requires keys: every request is refused", path,
		    d->conf->state_dir);
	else if (service_is_loopback(listen))
		doctor_say(d, HEALTH_OK, service, NULL, "no client keys: %s "
		    "takes %s", listen,
		    sandbox_takes_any_key(d->conf->secrets_dir) ?
		    "any key, as this is a sandbox" : "the vendors' own keys");
	else
		doctor_say(d, HEALTH_FAIL, service, add, "no client keys, so "
		    "it refuses to listen on %s", listen);
}

void
doctor_accounts(struct doctor *d, const char *service, const char *listen,
    const char *path)
{
	struct accounts	 a;

	if (access(path, R_OK) != 0 && errno == EACCES) {
		if (listen != NULL)
			doctor_say(d, HEALTH_SKIP, service, "run it as root, "
			    "or as the user of payonced", "%s: %s", path,
			    strerror(errno));
		return;
	}
	accounts_read(d->conf, service, &a);
	if (listen != NULL || a.are_required)
		report(d, service, listen, path, &a);
	mem_free(a.list);
}
