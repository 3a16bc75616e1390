/*
 * site.c - opens and closes a site, and starts its supervisor.
 */
#include "frontend/instance/site/site.h"

#include <sys/socket.h>
#include <sys/un.h>

#include <fcntl.h>
#include <netinet/in.h>
#include <signal.h>
#include <string.h>

#include "common/buf.h"
#include "common/choice.h"
#include "common/err.h"
#include "common/fdutil.h"
#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "frontend/lib/report/report.h"
#include "frontend/lib/server/service.h"

struct site
site_new(struct cli *cli)
{
	return (struct site){ .cli = cli, .lock_fd = -1, .alias_fd = -1,
	    .cluster_fd = -1, .signal_fd = -1, .children = {
		[CHILD_POSTGRES] = { .name = "postgres",
		    .stop_signal = SIGINT },
		[CHILD_MOCK] = { .name = "mock", .stop_signal = SIGTERM },
		[CHILD_CONSOLE] = { .name = "console", .stop_signal = SIGTERM },
		[CHILD_SUPERVISOR] = { .name = "payonced",
		    .stop_signal = SIGTERM },
	    } };
}

int
site_open(struct site *s, const char *dir)
{
	if (directory_take(s, dir) != 0 || child_signals(s) != 0)
		return EXIT_CODE_FAILED;
	repair_site(s);
	return place_find(s->cli, &s->place);
}

void
site_close(struct site *s)
{
	db_close(s->cli);
	s->cli->conninfo = NULL;
	child_stop_all(s);
	for (size_t i = 0; i < CHILD_MAX; i++)
		mem_free(s->children[i].command);
	place_done(&s->place);
	fd_close(&s->cluster_fd);
	fd_close(&s->signal_fd);
	mem_free(s->console);
	directory_release(s);
}

int
site_put_conf(const struct site *s, struct buf *b)
{
	if (buf_printf(b, "# written by `payonce sandbox`, anew at each start; "
	    "`payonce reload`\n# takes what you change until then\n"
	    "database     = \"%s\"\n", s->conninfo) != 0 ||
	    place_put_setting(b, "state_dir", s->dir, "/state") != 0 ||
	    place_put_setting(b, "run_dir", s->run_dir, "") != 0 ||
	    place_put_setting(b, "secrets_dir", s->dir, "/secrets") != 0 ||
	    place_put_setting(b, "worker_path", s->place.worker, "") != 0 ||
	    place_put_setting(b, "providers", s->place.providers,
	    "/*.conf") != 0)
		return EXIT_CODE_FAILED;
	/* A purge by root must leave the receipts to their owner. */
	if (s->is_real && s->user != NULL &&
	    place_put_setting(b, "user", s->user, "") != 0)
		return EXIT_CODE_FAILED;
	return 0;
}

/*
 * Another site that starts at this moment has the same port in mind, and
 * nobody listens there yet: the gateway of one would buy for both.  Whoever has
 * this name, for as long as the process lives, has the port.
 */
static bool
claim_port(int port)
{
	struct sockaddr_un	 a = { .sun_family = AF_UNIX };
	int			 fd = socket(AF_UNIX, SOCK_STREAM |
				    SOCK_CLOEXEC, 0);

	/* behind a NUL: a name that is no file */
	(void)snprintf(a.sun_path + 1, sizeof(a.sun_path) - 1,
	    "payonce-sandbox-%d", port);
	if (fd != -1 && bind(fd, (struct sockaddr *)&a, sizeof(a)) == 0)
		return true;
	fd_close(&fd);
	return false;
}

/*
 * The usual port, or another one.  The socket stays bound without listening, so
 * that the kernel assigns the port to nobody else while its server is down.
 */
int
site_find_port(int usual)
{
	struct sockaddr_in	 a = { .sin_family = AF_INET,
	    .sin_port = htons((uint16_t)usual),
	    .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
	socklen_t		 len = sizeof(a);
	int			 fd = socket(AF_INET, SOCK_STREAM |
				    SOCK_CLOEXEC, 0), port = usual;

	(void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){ 1 },
	    sizeof(int));
	if (fd != -1 && (usual == 0 || !claim_port(usual) ||
	    bind(fd, (struct sockaddr *)&a, len) == -1)) {
		a.sin_port = 0;
		if (bind(fd, (struct sockaddr *)&a, len) == 0 &&
		    getsockname(fd, (struct sockaddr *)&a, &len) == 0)
			port = ntohs(a.sin_port);
	}
	return port;
}

int
site_add_console(struct site *s, int port)
{
	char	 password[PASSWORD_LEN + 1], key[ACCOUNT_KEY_MAX];
	char	 secrets[SITE_PATH_MAX];

	if (accounts_add(s->cli, directory_path(s, "secrets", secrets),
	    "console", "you", false, password, key) != 0)
		return EXIT_CODE_FAILED;
	s->console_port = port;
	s->console = mem_printf("http://you:%s@127.0.0.1:%d/", password,
	    s->console_port);
	return 0;
}

/* It keeps its lock while it waits for the responses to sent requests. */
bool
site_has_former(const struct site *s)
{
	char path[SITE_PATH_MAX];
	SCOPED_FD int fd = open(directory_path(s, "state/payonced.pid", path),
	    O_RDWR | O_CLOEXEC);

	return fd != -1 && fd_lock(fd) == PO_EBUSY;
}

#define IS_OWN_HOST	"coalesce(payonce.guest_of(owner), '') = $1"

/* True once the supervisor has reported itself and its kinds. */
static bool
is_seen(struct site *s)
{
	if (PQstatus(s->cli->db) != CONNECTION_OK)
		PQreset(s->cli->db);
	return db_count(s->cli, "SELECT 1 FROM payonce.host WHERE seen_at > "
	    "now() - interval '1 minute' AND NOT EXISTS (SELECT "
	    "jsonb_object_keys(kinds) EXCEPT SELECT kind FROM payonce.kind) "
	    "AND " IS_OWN_HOST, 1, (const char *[]){ s->guest }) > 0;
}

int
site_start_gateway(struct site *s)
{
	SCOPED_TEXT char *program = place_program("payonce-gateway");

	return child_start(s, CHILD_SUPERVISOR, mem_printf("%s\n-c\n%s",
	    text_or(program, "payonce-gateway"), s->conf));
}

int
site_start_supervisor(struct site *s)
{
	/* The last supervisor's row must not be taken for this one's. */
	PQclear(db_try(s->cli, "UPDATE payonce.host SET seen_at = "
	    "now() - interval '1 hour' WHERE " IS_OWN_HOST, 1,
	    (const char *[]){ s->guest }));
	if (child_start(s, CHILD_SUPERVISOR, mem_printf("%s\n-f\n-c\n%s",
	    s->place.payonced, s->conf)) != 0)
		return EXIT_CODE_FAILED;
	return child_await(s, CHILD_SUPERVISOR, 2, is_seen);
}
