/*
 * container.c - detects whether a container ends when this command does.
 *
 * When PID 1 of a PID namespace exits, the kernel kills every process in it,
 * including the instance.  That must be expected if this command is PID 1 or
 * descends from it, unless an ancestor is known to outlive its commands.  In
 * doubt the answer is yes, since a needless wait costs only time.
 */
#include <fcntl.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/choice.h"
#include "common/fdutil.h"
#include "common/num.h"
#include "common/scope.h"
#include "frontend/instance/command/exit_wait.h"
#include "frontend/instance/site/site.h"

/* The kernel gives its initial PID namespace this fixed number. */
#define HOST_NAMESPACE	"pid:[4026531836]"
#define SHELLS		" sh ash bash dash ksh mksh zsh csh tcsh fish nu pwsh "
/* As PID 1, these keep running whatever their children do. */
#define MANAGERS	" systemd sleep tail pause supervisord runsvdir "
/* These give their command a session of its own, and end with it. */
#define WRAPPERS	" dumb-init su runuser sudo setsid script "

enum { TEXT_MAX = 4096, COMMAND_MAX = 1 << 22, DEPTH_MAX = 256 };

struct process {
	long long	 pid, parent, session;
	char		 name[32];
};

static bool
is_among(const char *list, const char *name)
{
	char	 word[64];

	(void)snprintf(word, sizeof(word), " %s ", name);
	return strstr(list, word) != NULL;
}

/* The file begins with: PID (NAME) STATE PARENT GROUP SESSION */
static bool
read_process(const char *dir, struct process *ret)
{
	SCOPED_TEXT char *text = directory_read_in(dir, "stat", TEXT_MAX);
	const char *at = text_or_empty(text);
	const char *name = strchr(at, '(');
	const char *end = strrchr(text_or_empty(name), ')');
	long long numbers[3];

	if (end == NULL || strlen(end) <= strlen(") S "))
		return false;
	ret->pid = num_take(&at);
	(void)snprintf(ret->name, sizeof(ret->name), "%.*s",
	    (int)(end - name - 1), name + 1);
	at = end + strlen(") S");
	for (size_t i = 0; i < countof(numbers); i++) {
		at += *at == ' ';
		numbers[i] = num_take(&at);
	}
	ret->parent = numbers[0];
	ret->session = numbers[2];
	return true;
}

static bool
has_terminal(void)
{
	SCOPED_FD int fd = open("/dev/tty", O_RDONLY | O_NONBLOCK | O_CLOEXEC);

	return fd != -1 || isatty(STDIN_FILENO) == 1;
}

/* Such a shell has neither a script nor -c, and has a terminal or -i. */
static bool
is_interactive_shell(const char *dir, const struct process *p)
{
	SCOPED_TEXT char *line = NULL;
	char path[64];
	size_t len = 0;
	bool is_forced = false, is_value = true, has_operand = false;

	(void)snprintf(path, sizeof(path), "%s/cmdline", dir);
	if (!is_among(SHELLS, p->name) ||
	    fd_read_file(path, COMMAND_MAX, &line, &len) != 0)
		return false;
	for (const char *w = line; w < line + len; w += strlen(w) + 1) {
		has_operand |= !is_value && w[0] != '-' && w[0] != '+';
		is_forced |= !is_value && w[0] == '-' && w[1] != '-' &&
		    strchr(w, 'i') != NULL;
		is_value = is_among(" -o +o -O --rcfile --init-file "
		    "--init-command ", w);
	}
	return !has_operand && (is_forced || has_terminal());
}

/*
 * The init of a whole system, or of WSL, has no arguments, unlike one that runs
 * a command or an entry script with such a name.
 */
static bool
is_manager(const struct process *p)
{
	SCOPED_TEXT char *line = NULL;
	size_t len = 0;

	if (strncmp(p->name, "init", strlen("init")) != 0)
		return is_among(MANAGERS, p->name);
	if (fd_read_file("/proc/1/cmdline", COMMAND_MAX, &line, &len) != 0)
		return false;
	return strlen(line) + 1 >= len || line[strlen(line) + 1] == '\0';
}

/*
 * A process that starts its child in another session, as sshd, cron, tmux and
 * Jupyter do, is a server.  A parent outside the namespace, as under `docker
 * exec`, has the number 0.
 */
static bool
descends_from_init(struct process child)
{
	struct process	 p;
	char		 dir[32];

	for (int depth = 0; child.parent != 0 && depth < DEPTH_MAX; depth++) {
		(void)snprintf(dir, sizeof(dir), "/proc/%lld", child.parent);
		if (!read_process(dir, &p))
			return true;
		if (is_interactive_shell(dir, &p))
			return false;
		if (p.pid == 1)
			return !is_manager(&p);
		if (p.session != child.session && !is_among(WRAPPERS, p.name))
			return false;
		child = p;
	}
	return false;
}

bool
container_ends_with_us(void)
{
	struct process	 self;
	char		 name[64] = "";

	if (getpid() == 1)
		return true;
	if (readlink("/proc/self/ns/pid", name, sizeof(name) - 1) <= 0 ||
	    strcmp(name, HOST_NAMESPACE) == 0)
		return false;
	/* The /proc of an outer namespace has other numbers. */
	return !read_process("/proc/self", &self) || self.pid != getpid() ||
	    descends_from_init(self);
}
