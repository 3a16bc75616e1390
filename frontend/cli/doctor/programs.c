/*
 * programs.c - the kinds' programs, and what the running service cannot use.
 */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "common/process/priv.h"
#include "common/scope.h"
#include "conf/conf.h"
#include "frontend/cli/doctor/doctor.h"
#include "frontend/lib/command/control.h"
#include "frontend/lib/report/report.h"

static int
may_execute(void *path)
{
	return access(path, X_OK) == 0 ? 0 : errno;
}

void
doctor_programs(struct doctor *d)
{
	SCOPED_TEXT char *answer = control_answer(d->conf->run_dir,
	    CONTROL_CHECK);
	char *rest = answer, *line = strsep(&rest, "\n");

	if (line != NULL && strcmp(line, CONTROL_OK) != 0)
		rest = NULL;
	for (size_t i = 0; i < d->conf->nkinds; i++) {
		const struct conf_kind *k = &d->conf->kinds[i];

		if (k->command == NULL || k->is_webhook)
			continue;
		/* The service's own report of it is printed below. */
		if (rest != NULL && strstr(rest, k->command[0]) != NULL)
			continue;

		const int error = priv_call(d->conf->user, may_execute,
		    k->command[0]);

		if (error > 0)
			doctor_say(d, HEALTH_FAIL, "program", "install it "
			    "where the service's user may run it, or correct "
			    "the path", "kind %s: %s: %s", k->name,
			    k->command[0], strerror(error));
	}
	while ((line = strsep(&rest, "\n")) != NULL)
		if (line[0] != '\0')
			doctor_say(d, HEALTH_FAIL, "service", NULL, "%s", line);
}
