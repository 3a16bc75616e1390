/*
 * site.h - a state directory, and the processes that work in it.  The private
 * instance and the sandbox are both built on it.
 *
 *   sandbox.lock      locked by the one process that manages the directory
 *   real-money        present unless it is a sandbox
 *   payonce.conf      written at each start
 *   pg/               the PostgreSQL cluster
 *   pg.bin            the directory of the server that last ran it
 *   run/              sockets, and payonced's pid file
 *   state/            receipts and artifacts
 *   secrets/          keys and accounts
 *   batches/          the guests, which are sites without pg/
 *   log/              one file for each program
 */
#ifndef PAYONCE_INSTANCE_SITE_SITE_H
#define PAYONCE_INSTANCE_SITE_SITE_H

#include <sys/types.h>

#include <limits.h>
#include <stdint.h>

#include "common/mono.h"
#include "common/statedir/markers.h"
#include "frontend/instance/keeper/guest.h"
#include "frontend/lib/command/place.h"

struct buf;
struct cli;

#define SITE_OTHER_STATE	"Another --state DIR knows nothing that was " \
			"bought in this one, and buys all of it again"
#define SITE_PATH_MAX	(PATH_MAX + 64)
/* How long a command waits for a keeper that starts or stops. */
#define SITE_STOP_MS	150000
/* Longer than the default stop_timeout: a paid request may be in flight. */
#define SITE_KILL_MS	960000
/*
 * A fast shutdown hangs if it arrives while PostgreSQL is restarting after a
 * crash.  An immediate one follows after this time; it loses no commit.
 */
#define SITE_FAST_MS	5000

enum { GATEWAY_PORT = 8790, CONSOLE_PORT = 8791 };

/* They stop in the reverse order. */
enum child_index {
	CHILD_POSTGRES,
	CHILD_MOCK,
	CHILD_CONSOLE,
	CHILD_SUPERVISOR,
	CHILD_MAX
};

struct child {
	const char	*name;		/* for people, and its log file */
	int		 stop_signal;
	char		*command;	/* owned; its words, one a line */
	pid_t		 pid;		/* 0: does not run */
	struct mono	 started_at;
	struct mono	 start_at;	/* when it starts again; unset: not */
	struct mono	 kill_at;	/* set while it is stopping */
	int		 backoff_ms;
	unsigned int	 restarts;
};

struct site {
	struct cli	*cli;
	bool		 is_real;	/* not a sandbox */
	bool		 is_quiet;
	bool		 is_taken;	/* another process has the lock */
	bool		 is_held;	/* this one has it */
	bool		 is_stopped;	/* SIGINT, SIGTERM or SIGHUP came */
	char		*dir;		/* absolute */
	char		*alias;		/* has a short link to dir; or NULL */
	char		*run_dir;	/* fits a socket's address */
	char		*conf;		/* DIR/payonce.conf */
	char		*conninfo;
	char		*preload;	/* for initdb, or NULL */
	char		*user;		/* what root became, or NULL */
	char		*console;	/* the URL that logs in */
	int		 console_port;
	int		 gateway_port;
	int		 lock_fd;
	int		 cluster_fd;	/* locked; the server inherits it */
	int		 alias_fd;
	int		 signal_fd;
	char		 shared[PATH_MAX];	/* has a guest's database */
	char		 guest[GUEST_NAME_SIZE];	/* "": it is none */
	struct place	 place;
	struct child	 children[CHILD_MAX];
};

/* Unless noted, an int is 0, or an exit code after saying what is wrong. */

/* site.c */

struct site site_new(struct cli *);
/* Takes the directory, gives up root, and finds the programs. */
int	 site_open(struct site *, const char *dir);
/* Stops all processes. */
void	 site_close(struct site *);
/* Appends the keys of payonce.conf that name the database and the paths. */
int	 site_put_conf(const struct site *, struct buf *);
/* Reserves the usual port (0: none) on loopback, or another, until we exit. */
int	 site_find_port(int usual);
/* Sets console and console_port, with a new password. */
int	 site_add_console(struct site *, int port);
/* Whether the payonced of a killed predecessor still runs. */
bool	 site_has_former(const struct site *);
int	 site_start_supervisor(struct site *);
/* Starts only the gateway in its place, so that nothing can be sent. */
int	 site_start_gateway(struct site *);

/* directory.c */

/* Refuses a directory of another user.  One that does not exist passes. */
int	 directory_check_owner(const struct cli *, const char *dir);
int	 directory_take(struct site *, const char *dir);
void	 directory_release(struct site *);
/* Returns ret, with the path of a file in the directory. */
char	*directory_path(const struct site *, const char *name,
	    char ret[SITE_PATH_MAX]);
/* A file's text, to be freed; NULL if it cannot be read. */
char	*directory_read(const struct site *, const char *name);
char	*directory_read_in(const char *dir, const char *name, size_t max);
int	 directory_write(const struct site *, const char *name,
	    const char *text);

/* lock_owner.c */

enum lock_owner { LOCK_OWNER_UNKNOWN, LOCK_OWNER_HERE, LOCK_OWNER_ELSEWHERE };

/* It is the same for all processes that share a loopback interface. */
const char	*lock_owner_machine(void);
/* Of a locked directory; ret_host is set unless it is unknown. */
enum lock_owner	 lock_owner_find(const char *state,
		    char ret_host[HOST_NAME_MAX + 1]);
int	 lock_owner_refuse_host(const struct cli *, const char *state,
	    const char *host);
/* release may be NULL; is_here if its keeper has answered. */
int	 lock_owner_refuse_release(const struct cli *, const char *state,
	    const char *release, bool is_here);

/* repair.c */

void	 repair_site(const struct site *);

/* passwd_shim.c, compiled */

extern const unsigned char	 passwd_shim_library[];
extern const size_t		 passwd_shim_size;

/* postgres.c */

/* Creates, starts and migrates the database, and connects cli->db. */
int	 postgres_start(struct site *);
/* Reconnects cli->db if the server has been restarted. */
int	 postgres_await(struct site *);

/* child.c */

int	 child_signals(struct site *);	/* blocks them, opens signal_fd */
/*
 * A command is the program and its words, one a line; both functions take it.
 * child_run() waits for the end, and returns its wait status or -1.
 * A started child is restarted whenever it ends, until child_stop().
 */
int	 child_start(struct site *, enum child_index, char *command);
int	 child_run(const struct site *, const char *log_name, char *command);
/* Waits until is_ready(), through at most this many restarts. */
int	 child_await(struct site *, enum child_index, unsigned int restarts,
	    bool (*is_ready)(struct site *));
/*
 * child_wait() sleeps at most timeout_ms, reaps, and starts again what is
 * due.  False: is_stopped.  Unless other is NULL, it gets the pid and the wait
 * status of a child that is not in the table (the demo).
 */
struct child_end {
	pid_t	pid;		/* 0: none */
	int	status;
};
bool	 child_wait(struct site *, int timeout_ms, struct child_end *other);
/* Asks it to stop.  child_wait() clears its pid when it has. */
void	 child_stop(struct site *, enum child_index);
void	 child_stop_all(struct site *);
/* Reports a program's failure, with the end of its log. */
int	 child_fail(const struct site *, const char *log_name,
	    const char *what);

#endif
