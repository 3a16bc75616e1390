/*
 * requirements.c - what an instance needs of the system; see requirements.h.
 */
#include "frontend/instance/site/requirements.h"

#include <sys/stat.h>

#include <libgen.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/choice.h"
#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "conf/conf.h"
#include "frontend/instance/instance.h"
#include "frontend/instance/site/site.h"
#include "frontend/lib/advice/again.h"
#include "frontend/lib/report/report.h"
#include "transfer/trust.h"

#define WARNED		"run/network-warning"
#define NO_SANDBOX	"'sandbox = no'"

/* l is read only if is_lacking. */
static int
refuse_if(bool is_lacking, const struct cli *cli, const struct lack *l)
{
	if (!is_lacking)
		return 0;
	cli_fail(cli, l->next, "%s; nothing was sent", l->cause);
	return EXIT_CODE_FAILED;
}

int
needs_proc(const struct cli *cli)
{
	struct lack l;

	return refuse_if(lacks_proc(&l), cli, &l);
}

int
needs_timer(const struct cli *cli)
{
	struct lack l;

	return refuse_if(lacks_timer(&l), cli, &l);
}

int
needs_shared_memory(const struct cli *cli)
{
	struct lack l;

	return refuse_if(lacks_shared_memory(&l), cli, &l);
}

int
needs_certificates(const struct cli *cli)
{
	struct lack l;

	return refuse_if(lacks_certificates(trust_system_file(), &l), cli, &l);
}

/* The line is added to the settings, since a new file would drop a budget. */
int
needs_seccomp(const struct site *s, const char *text, const char *path)
{
	struct lack l;

	if (!lacks_seccomp(&l))
		return 0;

	SCOPED(conf_free) struct conf *conf = instance_load_conf(
	    &(struct instance){ .state = s->dir }, text);
	char remembered[SITE_PATH_MAX];
	SCOPED_TEXT char *file = words_quote(text_or(path,
	    directory_path(s, "settings.conf", remembered)));

	/* Settings that do not load are reported later. */
	if (conf == NULL || !conf->is_sandboxed)
		return 0;
	if (file != NULL)
		cli_fail(s->cli, NULL, "%s; nothing was sent\n"
		    "  next: use a build for this processor; or, to run "
		    "without that protection, enter this and repeat the "
		    "command%s:\n"
		    "    grep -qsx " NO_SANDBOX " %s || printf '\\n%%s\\n' "
		    NO_SANDBOX " >>%s", l.cause, text_if(text != NULL &&
		    path == NULL, " without --settings"), file, file);
	return EXIT_CODE_FAILED;
}

bool
needs_other_directory(const char *state, struct lack *ret)
{
	char	 path[PATH_MAX], *dir = path;

	(void)strlcpy(path, state, sizeof(path));
	while (access(dir, F_OK) != 0 && strcmp(dir, ".") != 0 &&
	    strcmp(dir, "/") != 0)
		dir = dirname(dir);
	return lacks_permissions(dir, ret) || lacks_locks(dir, ret);
}

static bool
is_fit(const char *dir)
{
	struct lack	 l;

	return !needs_other_directory(dir, &l) && !lacks_local_disk(dir, &l);
}

/* A value for XDG_STATE_HOME that works, or NULL; the caller frees. */
static char *
find_state_home(void)
{
	const char	*home = getenv("HOME");

	if (geteuid() == 0 && is_fit("/var/lib"))
		return mem_strdup("/var/lib");
	if (geteuid() != 0 && home != NULL && access(home, W_OK) == 0 &&
	    is_fit(home)) {
		SCOPED_TEXT char *usual = mem_printf("%s/.local/state", home);

		if (is_fit(usual))
			return scope_take(&usual);
	}
	if (access("/var/tmp", W_OK) != 0 || !is_fit("/var/tmp"))
		return NULL;
	return mem_printf("/var/tmp/payonce-%lu", (unsigned long)geteuid());
}

/* A state that has a database is copied, or its calls would be bought again. */
static void
advise_move(const char *state, const char *home)
{
	struct instance usual = {};
	const bool is_usual = opts_find("state") == NULL &&
	    instance_default_state(&usual, "") &&
	    strncmp(state, usual.state, strlen(usual.state)) == 0;
	const char *name = state;

	if (is_usual)
		name += strlen(usual.state);
	else if (strchr(state, '/') != NULL)
		name = strrchr(state, '/') + 1;

	SCOPED_TEXT char *cluster = mem_printf("%s/pg", state);
	SCOPED_TEXT char *target = mem_printf("%s/payonce/%s%s", home,
	    text_if(!is_usual, "moved-"), name);

	if (access(cluster, F_OK) == 0) {
		(void)fputs("    test -e", stderr);
		again_print_word(stderr, target);
		(void)fputs(" || { mkdir -p", stderr);
		again_print_word(stderr, target);
		(void)fputs(" && cp -RT", stderr);
		again_print_word(stderr, state);
		again_print_word(stderr, target);
		(void)fputs("; }\n", stderr);
	}
	if (!is_usual) {
		again_print(stderr, &(struct again){ .is_whole = true,
		    .option = "--state", .value = target,
		    .dropped = "--state" });
		return;
	}

	SCOPED_TEXT char *variable = mem_printf("XDG_STATE_HOME=%s", home);

	(void)fputs("    export", stderr);
	again_print_word(stderr, variable);
	(void)fputc('\n', stderr);
	again_print(stderr, &(struct again){ .is_whole = true });
}

int
needs_directory(const struct cli *cli, const char *state)
{
	struct lack l;

	if (!needs_other_directory(state, &l))
		return 0;
	cli_fail(cli, NULL, "%s; nothing was sent", l.cause);

	SCOPED_TEXT char *home = find_state_home();

	if (home == NULL) {
		(void)fputs("  next: set XDG_STATE_HOME or --state to a "
		    "directory on a local Linux file system. None was found; "
		    "in a container, mount a named volume, and allow flock and "
		    "fcntl in its seccomp profile, or update gVisor\n", stderr);
		return EXIT_CODE_FAILED;
	}
	(void)fprintf(stderr, "  next: keep the state on a local Linux file "
	    "system, in a container on a named volume, and use that from now "
	    "on. For example%s:\n", text_if(strncmp(home, "/var/tmp/", 9) == 0,
	    ", if your system does not clean /var/tmp"));
	advise_move(state, home);
	return EXIT_CODE_FAILED;
}

void
needs_local_disk(const struct site *s)
{
	struct lack	 l;
	char		 path[SITE_PATH_MAX];

	if (!lacks_local_disk(s->dir, &l) ||
	    access(directory_path(s, WARNED, path), F_OK) == 0)
		return;
	cli_fail(s->cli, "when its commands have ended, move it to a local "
	    "disk, and name that in XDG_STATE_HOME or --state",
	    "warning: %s", l.cause);
	(void)directory_write(s, WARNED, "");
}
