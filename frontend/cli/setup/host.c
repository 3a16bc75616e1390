/*
 * host.c - makes the service's user and folders, and starts the service.
 */
#include "frontend/cli/setup/setup.h"

#include <sys/stat.h>
#include <sys/wait.h>

#include <errno.h>
#include <grp.h>
#include <poll.h>
#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/choice.h"
#include "common/fdutil.h"
#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "common/process/priv.h"
#include "common/scope.h"
#include "frontend/lib/command/control.h"

int
fail_errno(const struct setup *s, const char *what)
{
	cli_fail(s->cli, AGAIN, "%s: %s", what, strerror(errno));
	return EXIT_CODE_FAILED;
}

/* Runs a program, whose errors people see; its exit status, or -1. */
int
call(const struct setup *s, const char *const *argv)
{
	int status = 0;
	pid_t pid;

	(void)fflush(stdout);
	if ((pid = fork()) == 0) {
		if (freopen("/dev/null", "r", stdin) != NULL &&
		    freopen("/dev/null", "w", stdout) != NULL)
			(void)execvp(argv[0], (char *const *)(uintptr_t)argv);
		cli_fail(s->cli, NULL, "%s: %s", argv[0], strerror(errno));
		_exit(EXIT_CODE_FATAL);
	}
	if (pid == -1)
		return -1;
	while (waitpid(pid, &status, 0) == -1 && errno == EINTR)
		continue;
	return WIFEXITED(status) ? WEXITSTATUS(status) : -1;
}

static int
run(const struct setup *s, const char *const *argv)
{
	if (call(s, argv) == 0)
		return 0;
	cli_fail(s->cli, AGAIN, "`%s %s ...` failed", argv[0], argv[1]);
	return EXIT_CODE_FAILED;
}

int
make_user(struct setup *s)
{
	const char *const argv[] = { "adduser", "--system", "--group",
	    "--quiet", "--no-create-home", "--home", "/nonexistent", s->user,
	    NULL };
	const struct passwd *pw = getpwnam(s->user);
	const bool is_there = pw != NULL;
	const struct group *group = is_there ? getgrgid(pw->pw_gid) : NULL;

	if (group != NULL && strcmp(group->gr_name, "nogroup") == 0) {
		cli_fail(s->cli, "addgroup --system NAME, usermod -g NAME "
		    "USER, then run the command again", "user %s has the group "
		    "nogroup: whoever else has it could read the results",
		    s->user);
		return EXIT_CODE_FAILED;
	}
	if (!is_there && !s->is_dry && run(s, argv) != 0)
		return EXIT_CODE_FAILED;
	step(s, is_there, "user", "%s%s", s->user,
	    text_if(!is_there, ", with a group of its own"));
	return 0;
}

/* An empty folder is as good as none; one with files is its owner's. */
int
make_folder(struct setup *s, const char *path, mode_t mode)
{
	uid_t		 uid = (uid_t)-1;
	gid_t		 gid = (gid_t)-1;
	struct stat	 st;
	bool		 is_there = stat(path, &st) == 0, is_right;

	(void)priv_find(s->user, &uid, &gid);	/* none yet: a dry run */
	is_right = is_there && st.st_uid == uid && (st.st_mode & 0777 &
	    ~mode) == 0;
	if (is_there && st.st_uid != uid && !s->is_dry && rmdir(path) != 0) {
		cli_fail(s->cli, "if it is payonce's, change its owner (chown "
		    "-R), else name another one in payonce.conf", "%s does not "
		    "belong to %s, and is not empty", path, s->user);
		return EXIT_CODE_FAILED;
	}
	if (!is_right && !s->is_dry && (fd_mkdir_p(path, 0755) != 0 ||
	    chown(path, uid, gid) != 0 || chmod(path, mode) != 0))
		return fail_errno(s, path);
	step(s, is_right, "folder", "%s, for %s", path, s->user);
	return 0;
}

static bool
has_systemd(void)
{
	return access("/run/systemd/system", F_OK) == 0;
}

/* With another prefix than the packages', init does not see the script. */
static bool
init_has_script(void)
{
	return access("/etc/init.d/payonce", F_OK) == 0;
}

/*
 * The unit of systemd knows the installed configuration only.  Another one is
 * served by the init script that was installed with it.
 */
static int
start(struct setup *s)
{
	const bool is_installed = strcmp(s->path, INSTALLED) == 0;

	if (is_installed && has_systemd())
		return run(s, (const char *[]){ "systemctl", "enable", "--now",
		    "payonce", NULL });

	SCOPED_TEXT char *script = mem_printf("%.*s/../init.d/payonce",
	    (int)(strrchr(s->path, '/') - s->path), s->path);

	if (setenv("PAYONCE_CONF", s->path, 1) != 0)
		return fail_errno(s, s->path);
	if (run(s, (const char *[]){ script, "start", NULL }) != 0)
		return EXIT_CODE_FAILED;
	if (!is_installed || !init_has_script())
		return 0;
	if (run(s, (const char *[]){ "update-rc.d", "payonce", "defaults",
	    NULL }) != 0)
		return EXIT_CODE_FAILED;
	/* A package installs the script as one that does not start. */
	return run(s, (const char *[]){ "update-rc.d", "payonce", "enable",
	    NULL });
}

/* The payonced of this configuration answers, and with that state. */
static bool
is_in(const struct setup *s, const char *state)
{
	SCOPED_TEXT char *text = control_answer(s->conf->run_dir,
	    CONTROL_STATE);

	return text != NULL &&
	    strncmp(text, CONTROL_OK "\n", sizeof(CONTROL_OK)) == 0 &&
	    strncmp(text + sizeof(CONTROL_OK), state, strlen(state)) == 0;
}

static void
advise_boot(const struct setup *s)
{
	if (strcmp(s->path, INSTALLED) != 0 || has_systemd() ||
	    init_has_script())
		return;
	(void)fflush(stdout);
	(void)fprintf(stderr, "payonced will not start at boot.  To enable "
	    "that, run as root:\n  ln -sf %s /etc/init.d/ && update-rc.d "
	    "payonce defaults\n", PAYONCE_INITDIR "/payonce");
}

static int
start_or_reload(struct setup *s)
{
	if (is_in(s, ""))
		mem_free(control_answer(s->conf->run_dir, CONTROL_RELOAD));
	else if (start(s) != 0)
		return EXIT_CODE_FAILED;
	for (int left = READY_MS / ASK_MS; !is_in(s, "ready"); left--) {
		if (left == 1) {
			cli_fail(s->cli, "read its log (journalctl -u payonce, "
			    "or the system log), and run `payonce doctor`",
			    "payonced was started and is not ready");
			return EXIT_CODE_FAILED;
		}
		(void)poll(NULL, 0, ASK_MS);
	}
	return 0;
}

int
serve(struct setup *s)
{
	const bool is_right = !s->is_changed && is_in(s, "ready");

	if (!is_right && !s->is_dry && start_or_reload(s) != 0)
		return EXIT_CODE_FAILED;
	step(s, is_right, "service", "payonced is ready");
	advise_boot(s);
	return 0;
}
