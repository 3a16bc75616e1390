/*
 * check_fence.c - what is refused after fence.c, to the process and to what it
 * starts, and what its work still gets.
 */
#include <sys/mount.h>
#include <sys/ptrace.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <sys/wait.h>

#include <netinet/in.h>

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/process/fence.h"
#include "tests/unit/suite.h"

#define NOBODY		65534

/* ---- attempts: 0, or errno --------------------------------------------- */

static int
try_trace(void)
{
	return ptrace(PTRACE_ATTACH, getppid(), NULL, NULL) == -1 ? errno : 0;
}

static int
try_memory(void)
{
	return syscall(SYS_process_vm_writev, getppid(), NULL, 0, NULL, 0,
	    0) == -1 ? errno : 0;
}

static int
try_bpf(void)
{
	return syscall(SYS_bpf, 0, NULL, 0) == -1 ? errno : 0;
}

static int
try_mount(void)
{
	return mount("none", "/mnt", "tmpfs", 0, NULL) == -1 ? errno : 0;
}

static int
try_clock(void)
{
	return syscall(SYS_settimeofday, NULL, NULL) == -1 ? errno : 0;
}

static int
try_key(void)
{
	return syscall(SYS_keyctl, 0, 0, 0, 0, 0) == -1 ? errno : 0;
}

static int
run(const char *command)
{
	int status = 0;
	pid_t pid = fork();

	if (pid == 0) {
		execl("/bin/sh", "sh", "-c", command, (char *)NULL);
		_exit(127);
	}
	if (pid == -1 || waitpid(pid, &status, 0) != pid)
		return errno;
	return WIFEXITED(status) && WEXITSTATUS(status) == 0 ? 0 : EPERM;
}

static int
try_program(void)
{
	return run("exit 0");
}

static int
try_device(void)
{
	return mknod("/tmp/payonce-fence-device", S_IFCHR | 0600,
	    makedev(1, 3)) == -1 ? errno : 0;
}

/* What it starts is root as well, and has no more rights. */
static int
try_device_of_a_program(void)
{
	return run("mknod /tmp/payonce-fence-device c 1 3 2>&1 && "
	    "rm /tmp/payonce-fence-device");
}

static int
try_name(void)
{
	char name[64];

	return gethostname(name, sizeof(name)) == -1 ||
	    sethostname(name, 1) == -1 ? errno : 0;
}

static int
try_root(void)
{
	return chroot("/") == -1 ? errno : 0;
}

static int
try_port(void)
{
	struct sockaddr_in sin = { .sin_family = AF_INET, .sin_port =
	    htons(1) };
	int fd = socket(AF_INET, SOCK_STREAM, 0);

	return bind(fd, (struct sockaddr *)&sin, sizeof(sin)) == -1 ? errno :
	    0;
}

/* A worker of another user: started, and ended. */
static int
try_worker(void)
{
	int status = 0;
	pid_t pid = fork();

	if (pid == 0) {
		if (setresgid(NOBODY, NOBODY, NOBODY) == -1 ||
		    setresuid(NOBODY, NOBODY, NOBODY) == -1)
			_exit(1);
		(void)pause();
		_exit(0);
	}
	if (pid == -1 || kill(pid, SIGKILL) == -1)
		return errno;
	return waitpid(pid, &status, 0) == pid && WIFSIGNALED(status) ? 0 :
	    EPERM;
}

static int
try_folder(void)
{
	char name[] = "/tmp/payonce-fence-XXXXXX", file[64];
	FILE *f = NULL;
	int rc = 0;

	if (mkdtemp(name) == NULL || chown(name, NOBODY, NOBODY) == -1)
		return errno;
	(void)snprintf(file, sizeof(file), "%s/x", name);
	f = fopen(file, "w");
	rc = f == NULL ? errno : 0;
	if (f != NULL)
		(void)fclose(f);
	(void)unlink(file);
	(void)rmdir(name);
	return rc;
}

enum fence { CALLS, RIGHTS };

static const struct attempt {
	const char	*name;
	int		(*fn)(void);
	enum fence	 fence;
	int		 want;
} attempts[] = {
	{ "tracing", try_trace, CALLS, EPERM },
	{ "another's memory", try_memory, CALLS, EPERM },
	{ "bpf", try_bpf, CALLS, EPERM },
	{ "mount", try_mount, CALLS, EPERM },
	{ "the clock", try_clock, CALLS, EPERM },
	{ "keys", try_key, CALLS, EPERM },
	{ "a program", try_program, CALLS, 0 },
	{ "a device", try_device, RIGHTS, EPERM },
	{ "a program's device", try_device_of_a_program, RIGHTS, EPERM },
	{ "the host's name", try_name, RIGHTS, EPERM },
	{ "another root", try_root, RIGHTS, EPERM },
	{ "a low port", try_port, RIGHTS, EACCES },
	{ "a worker", try_worker, RIGHTS, 0 },
	{ "a worker's folder", try_folder, RIGHTS, 0 },
};

START_TEST(each_attempt)
{
	const struct attempt *a = &attempts[_i];
	int status = 0;
	pid_t pid;

#ifdef PAYONCE_SANITIZED
	if (skip_if(a->fence == CALLS,
	    "a sanitizer build has no seccomp filter"))
		return;		/* the sanitizer traces itself */
#endif
	if (skip_if(a->fence == RIGHTS && geteuid() != 0, "needs root"))
		return;		/* nothing to give away */
	ck_assert_int_ne(pid = fork(), -1);
	if (pid == 0) {
		if ((a->fence == CALLS ? fence_calls() : fence_rights()) != 0)
			_exit(255);
		_exit(a->fn());
	}
	ck_assert_int_eq(waitpid(pid, &status, 0), pid);
	ck_assert_msg(WIFEXITED(status) && WEXITSTATUS(status) == a->want,
	    "%s: wait status 0x%x", a->name, (unsigned int)status);
}
END_TEST

int
main(void)
{
	Suite	*suite = suite_create("fence");
	TCase	*tc = tcase_create("fence");

	suite_add_tcase(suite, tc);
	tcase_set_timeout(tc, 180);
	tcase_add_loop_test(tc, each_attempt, 0,
	    (int)(sizeof(attempts) / sizeof(attempts[0])));
	return suite_run(suite);
}
