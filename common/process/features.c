/*
 * features.c - probes the kernel and the file systems; see features.h.
 */
#include "common/process/features.h"

#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/vfs.h>
#include <sys/wait.h>

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdcountof.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "common/err.h"
#include "common/fdutil.h"

/* PostgreSQL takes a little over 1 MB at its start, and more as it runs. */
enum { SHARED_MEMORY_KB = 4096 };

static bool	say(struct lack *, const char *next, const char *fmt, ...)
		    __attribute__((format(printf, 3, 4)));

static bool
say(struct lack *l, const char *next, const char *fmt, ...)
{
	va_list	 ap;

	va_start(ap, fmt);
	(void)vsnprintf(l->cause, sizeof(l->cause), fmt, ap);
	va_end(ap);
	l->next = next;
	return true;
}

bool
lacks_proc(struct lack *ret)
{
	return access("/proc/self/fd", F_OK) != 0 && errno == ENOENT &&
	    say(ret, "mount it, as root:\n    mount -t proc proc /proc",
	    "/proc is not mounted, and payonce finds its programs through it");
}

/* Chooses the system call as libseccomp does.  Returns 0 or an errno. */
static int
load_empty_filter(void)
{
	struct sock_filter allow = BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW);
	const struct sock_fprog filter = { .len = 1, .filter = &allow };
	long rc;

	if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0)
		return errno;
	if (syscall(SYS_seccomp, SECCOMP_SET_MODE_STRICT, 1, NULL) == -1 &&
	    errno == EINVAL)
		rc = syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, 0, &filter);
	else
		rc = prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &filter);
	return rc == 0 ? 0 : errno;
}

/* A filter cannot be removed, so a child tries it. */
bool
lacks_seccomp(struct lack *ret)
{
	const pid_t	 pid = fork();
	int		 status = 0;

	if (pid == 0)
		_exit(load_empty_filter());
	if (pid == -1 || TEMP_FAILURE_RETRY(waitpid(pid, &status, 0)) != pid ||
	    status == 0)
		return false;
	return say(ret, NULL, "the kernel rejects a system call filter "
	    "(seccomp: %s), as it does under emulation of another processor, "
	    "so payonce cannot confine its workers", WIFEXITED(status) ?
	    strerror(WEXITSTATUS(status)) : strsignal(WTERMSIG(status)));
}

bool
lacks_timer(struct lack *ret)
{
	struct sigevent event = { .sigev_notify = SIGEV_SIGNAL,
	    .sigev_signo = SIGKILL };
	const struct itimerspec never = {};
	const char *call = "timer_create";
	timer_t timer;
	int error = 0;

	if (timer_create(CLOCK_BOOTTIME, &event, &timer) == 0) {
		call = "timer_settime";
		if (timer_settime(timer, 0, &never, NULL) != 0)
			error = errno;
		(void)timer_delete(timer);
	} else
		error = errno;
	if (error == 0)
		return false;

	const char *next = "allow timer_create and timer_settime in the "
	    "seccomp profile of the container or service, or use a Linux "
	    "kernel, such as that of WSL 2";

	if (error == EAGAIN)
		next = "raise the limit on pending signals, in bash:\n"
		    "    ulimit -i hard";
	return say(ret, next, "%s fails (%s), and no paid request is sent "
	    "without the timer that prevents a second purchase", call,
	    strerror(error));
}

/* A tmpfs without a limit has no blocks. */
bool
lacks_shared_memory(struct lack *ret)
{
	struct statfs	 fs;
	uint64_t	 kb;

	if (access("/dev/shm", W_OK) != 0 || statfs("/dev/shm", &fs) != 0 ||
	    fs.f_blocks == 0)
		return false;
	kb = (uint64_t)fs.f_bavail * (uint64_t)fs.f_bsize / 1024;
	return kb < SHARED_MEMORY_KB && say(ret, "free some of it, start the "
	    "container with --shm-size=256m, or enlarge it as root:\n"
	    "    mount -o remount,size=50% /dev/shm", "/dev/shm has %llu kB "
	    "free, and PostgreSQL needs %d kB", (unsigned long long)kb,
	    SHARED_MEMORY_KB);
}

bool
lacks_certificates(const char *path, struct lack *ret)
{
	struct stat	 st;

	return path != NULL && (stat(path, &st) != 0 || st.st_size == 0) &&
	    say(ret, "name a file of them in SSL_CERT_FILE, or in ca_file at a "
	    "service; or install them, as root:\n"
	    "    apt-get update && apt-get install -y ca-certificates",
	    "this system has no CA certificates in %s, so no vendor's server "
	    "can be verified", path);
}

/* payonce takes both kinds of locks.  A conflict shows that they work. */
bool
lacks_locks(const char *dir, struct lack *ret)
{
	struct flock	 range = { .l_type = F_WRLCK };
	char		 path[PATH_MAX];
	const char	*call = NULL;
	int		 fd;

	(void)snprintf(path, sizeof(path), "%s/" FEATURE_PROBE "XXXXXX", dir);
	if ((fd = mkostemp(path, O_CLOEXEC)) == -1)
		return false;
	if (fd_lock(fd) == PO_EIO)
		call = "flock";
	else if (fcntl(fd, F_OFD_SETLK, &range) != 0 && errno != EAGAIN &&
	    errno != EACCES)
		call = "fcntl";
	if (call != NULL)
		(void)say(ret, NULL, "files in %s cannot be locked (%s: %s), "
		    "so two commands could damage what is stored there", dir,
		    call, strerror(errno));
	fd_close(&fd);
	(void)unlink(path);
	return call != NULL;
}

/* Root's files may get another owner, as on NFS. */
bool
lacks_permissions(const char *dir, struct lack *ret)
{
	struct stat	 st;
	char		 path[PATH_MAX];
	bool		 is_ignored;
	int		 fd;

	(void)snprintf(path, sizeof(path), "%s/" FEATURE_PROBE "XXXXXX", dir);
	if ((fd = mkostemp(path, O_CLOEXEC)) == -1)
		return false;
	(void)fchmod(fd, 0400);
	is_ignored = fstat(fd, &st) == 0 && ((st.st_mode & 0777) != 0400 ||
	    (st.st_uid != geteuid() && geteuid() != 0));
	fd_close(&fd);
	(void)unlink(path);
	return is_ignored && say(ret, NULL, "the file system of %s ignores "
	    "owners or permissions, as a Windows drive or a shared folder "
	    "does, so it cannot hold keys or a database", dir);
}

bool
lacks_local_disk(const char *dir, struct lack *ret)
{
	static const struct {
		uint32_t	 magic;
		const char	*name;
	} types[] = { { 0x6969, "NFS" }, { 0x517b, "SMB" },
	    { 0xff534d42, "SMB" }, { 0xfe534d42, "SMB" },
	    { 0x0bd00bd0, "Lustre" }, { 0x00c36400, "Ceph" },
	    { 0x5346414f, "AFS" }, { 0x6b414653, "AFS" },
	    { 0x47504653, "GPFS" }, { 0x19830326, "BeeGFS" },
	    { 0x65735546, "FUSE" } };
	struct statfs	 fs;

	if (statfs(dir, &fs) != 0)
		return false;
	for (size_t i = 0; i < countof(types); i++)
		if ((uint32_t)fs.f_type == types[i].magic)
			return say(ret, NULL, "%s is on %s; a network file "
			    "system may lose writes or locks, and so damage "
			    "the record of what was paid for", dir,
			    types[i].name);
	return false;
}
