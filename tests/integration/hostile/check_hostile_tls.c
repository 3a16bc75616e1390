/*
 * check_hostile_tls.c - whose certificate a provider may show: each wrong one
 * is refused for its own fault alone, before anything was marked or sent, and
 * the one that is right takes a paid request, its poll and no other authority.
 *
 * The servers are openssl's, under an authority made for the test.
 */
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/num.h"
#include "tests/integration/hostile/hostile.h"

#define KIND_TLS(more)							\
	"provider %s { base = \"https://127.0.0.1:%d\"\n"		\
	more								\
	"submit { url = '/s/x' body = '\"{input}\"' accept = {200} "	\
	"id = {\"/id\"} timeout = 10 }\n"				\
	"poll { url = 'https://127.0.0.1:%d/p/{id}' interval = 0.05 "	\
	"status = {\"/status\"} done = {done} }\n"			\
	"result { artifact = {'text /output'} } }\n"			\
	"kind %s { provider = %s model = \"m\" concurrency = 1 }\n"

#define AUTHORITY							\
	"set -e; umask 022; d=$1; mkdir $d; : >$d/index\n"		\
	"echo 01 >$d/serial\n"						\
	"openssl req -x509 -newkey ec -pkeyopt "			\
	"ec_paramgen_curve:prime256v1 -nodes -keyout $d/ca.key "	\
	"-out $d/ca.pem -days 2 -subj /CN=Authority"
#define CERTIFICATE							\
	"set -e; d=$1; name=$2\n"					\
	"cat >$d/$name.conf <<EOF\n"					\
	"[ca]\ndefault_ca = d\n[d]\ndatabase = $d/index\n"		\
	"serial = $d/serial\nnew_certs_dir = $d\ndefault_md = sha256\n"	\
	"policy = p\nx509_extensions = e\n[p]\ncommonName = supplied\n"	\
	"[e]\nsubjectAltName = $3\nEOF\n"				\
	"openssl req -new -newkey ec -pkeyopt "				\
	"ec_paramgen_curve:prime256v1 -nodes -keyout $d/$name.key "	\
	"-out $d/$name.csr -subj /CN=$name\n"				\
	"openssl ca -batch -notext -config $d/$name.conf "		\
	"-cert $d/ca.pem -keyfile $d/ca.key -in $d/$name.csr "		\
	"-startdate $4 -enddate $5 -out $d/$name.crt"

#define SERVERS_MAX	8
#define LONG_AGO	"20200101000000Z"
#define FAR_OFF		"20990101000000Z"

struct tls_server {
	pid_t	 pid;
	int	 port;
	int	 feed;		/* what is written here, the client reads */
};

static struct tls_server	tls_servers[SERVERS_MAX];
static size_t			tls_count;

static char	*tls_path(const char *name);
static void	 tls_sh(const char *script, const char *const *args);
static void	 tls_certify(const char *name, const char *alt,
		    const char *from, const char *to);
static int	 tls_serve(const char *name, const char *certificate,
		    bool is_web, const char *answer);
static int	 tls_port(const char *out);
static void	 tls_close(void);

/* Nothing left: no mark, no attempt counted, and the row says why. */
static void
tls_check_refused(const char *kind, int64_t task, const char *told)
{
	rig_wait_sql(rig, 20000, "SELECT EXISTS (SELECT FROM "
	    "payonce.task_event WHERE task_id = %lld AND from_status = "
	    "'RUNNING' AND to_status = 'PENDING' AND reason = 'tls_failed' "
	    "AND position('%s' in detail) > 0)", (long long)task, told);
	ck_assert_str_eq(rig_sql(rig, "SELECT (submit_started_at IS NULL AND "
	    "status IN ('PENDING', 'RUNNING') AND requeues = 0 AND attempt = "
	    "1)::text FROM payonce.generation_task WHERE id = %lld",
	    (long long)task), "true");
	rig_wait_log(rig, 5000, rig_printf("kind=%s pauses", kind));
	(void)rig_sql(rig, "SELECT payonce.cancel(%lld)", (long long)task);
	rig_wait_status(rig, task, "CANCELED", 10000);
}

/* Each row has one fault; the file, the name and the dates of the rest hold. */
START_TEST(test_certificates)
{
	static const struct {
		const char	*kind, *alt, *from, *to, *ca_file, *told;
	} rows[] = {
		{ "tls_host", "DNS:elsewhere.example", LONG_AGO, FAR_OFF,
		    "ca.pem", "subject name matches target" },
		{ "tls_other_ip", "IP:127.0.0.2", LONG_AGO, FAR_OFF,
		    "ca.pem", "subject name matches target" },
		{ "tls_expired", "IP:127.0.0.1", LONG_AGO, "20200102000000Z",
		    "ca.pem", "certificate has expired" },
		{ "tls_early", "IP:127.0.0.1", "20980101000000Z", FAR_OFF,
		    "ca.pem", "certificate is not yet valid" },
		{ "tls_unknown", "IP:127.0.0.1", LONG_AGO, FAR_OFF, NULL,
		    "unable to get local issuer certificate" },
		{ "tls_no_file", "IP:127.0.0.1", LONG_AGO, FAR_OFF,
		    "nowhere.pem", "nowhere.pem" },
	};
	int64_t tasks[SUITE_COUNT(rows)];
	char *kinds = rig_printf("%s", "");
	size_t i;
	int port;

	tls_sh(AUTHORITY, (const char *const []){ NULL });
	for (i = 0; i < SUITE_COUNT(rows); i++) {
		tls_certify(rows[i].kind, rows[i].alt, rows[i].from,
		    rows[i].to);
		port = tls_serve(rows[i].kind, rows[i].kind, true, NULL);
		kinds = rig_printf("%s" KIND_TLS("%s%s%s\n"), kinds,
		    rows[i].kind, port, rows[i].ca_file != NULL ?
		    "ca_file = \"" : "", rows[i].ca_file != NULL ?
		    tls_path(rows[i].ca_file) : "", rows[i].ca_file != NULL ?
		    "\"" : "", port, rows[i].kind, rows[i].kind);
		rig_write_file(rig, rig_printf("%s/secrets/%s", rig->dir,
		    rows[i].kind), "some-key\n", 0600);
	}
	rig->lenient_log = true;
	rig->kinds = kinds;
	rig_start(rig);
	for (i = 0; i < SUITE_COUNT(rows); i++)
		tasks[i] = rig_enqueue(rig, rows[i].kind, NULL);
	for (i = 0; i < SUITE_COUNT(rows); i++)
		tls_check_refused(rows[i].kind, tasks[i], rows[i].told);
	rig_stop(rig);
	tls_close();
}
END_TEST

/*
 * The right certificate: the request and its poll go through, by workers that
 * are fenced in.  Then the file is replaced by one of another authority; a
 * reload takes it up, and the same server is a stranger.
 */
START_TEST(test_ca_file)
{
	static const char body[] = "{\"id\":\"over-tls\"}";
	static const char done[] = "{\"status\":\"done\",\"output\":\"ok\"}";
	int64_t task;
	int submit, poll;

	tls_sh(AUTHORITY, (const char *const []){ NULL });
	tls_certify("fine", "IP:127.0.0.1", LONG_AGO, FAR_OFF);
	ck_assert_int_eq(mkdir(tls_path("p"), 0755), 0);
	rig_write_file(rig, tls_path("p/over-tls"), rig_printf("HTTP/1.0 200 "
	    "OK\r\nContent-Length: %zu\r\n\r\n%s", strlen(done), done),
	    0644);
	submit = tls_serve("submit", "fine", false, rig_printf("HTTP/1.1 200 "
	    "OK\r\nContent-Length: %zu\r\n\r\n%s", strlen(body), body));
	poll = tls_serve("poll", "fine", true, NULL);
	rig_write_file(rig, rig_printf("%s/secrets/tls", rig->dir),
	    "some-key\n", 0600);
	rig->lenient_log = true;
	rig->kinds = rig_printf(KIND_TLS("hosts = {\"127.0.0.1:%d\"} "
	    "ca_file = \"%s\"\n"), "tls", submit, poll, tls_path("ca.pem"),
	    poll, "tls", "tls");
	rig_start(rig);
	task = rig_enqueue(rig, "tls", NULL);
	rig_wait_status(rig, task, "SUCCEEDED", 20000);
	ck_assert_str_eq(rig_sql(rig, "SELECT remote_request_id FROM "
	    "payonce.generation_task WHERE id = %lld", (long long)task),
	    "over-tls");

	tls_sh("set -e; d=$1; openssl req -x509 -newkey ec -pkeyopt "
	    "ec_paramgen_curve:prime256v1 -nodes -keyout $d/new.key -out "
	    "$d/new.pem -days 2 -subj /CN=Another; mv $d/new.pem $d/ca.pem",
	    (const char *const []){ NULL });
	ck_assert_int_eq(kill(rig->hosts[0].pid, SIGHUP), 0);
	rig_wait_log(rig, 10000, "reload");
	task = rig_enqueue(rig, "tls", NULL);
	tls_check_refused("tls", task, "unable to get local issuer");
	rig_stop(rig);
	tls_close();
}
END_TEST

static char *
tls_path(const char *name)
{
	return rig_printf("%s/tls/%s", rig->dir, name);
}

/* tls_sh() runs a script with the folder as $1. */
static void
tls_sh(const char *script, const char *const *args)
{
	const char *argv[12] = { "/bin/sh", "-c",
	    rig_printf("exec 2>>%s/tls.err; %s", rig->dir, script), "sh",
	    rig_printf("%s/tls", rig->dir), NULL };
	size_t i;

	for (i = 0; args[i] != NULL; i++) {
		ck_assert_uint_lt(i, 6);
		argv[5 + i] = args[i];
	}
	ck_assert_msg(rig_run(rig, argv, NULL) == 0, "see %s/tls.err",
	    rig->dir);
}

static void
tls_certify(const char *name, const char *alt, const char *from,
    const char *to)
{
	const char *const args[] = { name, alt, from, to, NULL };

	tls_sh(CERTIFICATE, args);
}

/*
 * tls_serve() starts a server: a web one answers GET with the files of its
 * folder, the other one sends the answer to the first who comes.
 */
static int
tls_serve(const char *name, const char *certificate, bool is_web,
    const char *answer)
{
	struct tls_server *s = &tls_servers[tls_count];
	char *out = tls_path(rig_printf("%s.out", name));
	int feed[2], fd;

	ck_assert_uint_lt(tls_count, SERVERS_MAX);
	ck_assert_int_eq(pipe2(feed, O_CLOEXEC), 0);
	s->pid = fork();
	ck_assert_int_ne(s->pid, -1);
	if (s->pid == 0) {
		fd = open(out, O_WRONLY | O_CREAT, 0600);
		if (fd == -1 || dup2(feed[0], STDIN_FILENO) == -1 ||
		    dup2(fd, STDOUT_FILENO) == -1 ||
		    dup2(fd, STDERR_FILENO) == -1 ||
		    chdir(tls_path("")) == -1)
			_exit(127);
		execlp("openssl", "openssl", "s_server", "-accept",
		    "127.0.0.1:0", "-key", tls_path(rig_printf("%s.key",
		    certificate)), "-cert", tls_path(rig_printf("%s.crt",
		    certificate)), is_web ? "-HTTP" : (char *)NULL,
		    (char *)NULL);
		_exit(127);
	}
	tls_count++;
	(void)close(feed[0]);
	s->feed = feed[1];
	if (answer != NULL)
		ck_assert_int_eq(write(s->feed, answer, strlen(answer)),
		    strlen(answer));
	s->port = tls_port(out);
	return s->port;
}

/* The kernel chose it; the server says which. */
static int
tls_port(const char *out)
{
	int64_t port = 0, end = rig_deadline(10000);
	char line[64] = "";
	const char *colon;
	FILE *f;

	while (port == 0) {
		ck_assert_int_lt(rig_now_ms(), end);
		f = fopen(out, "re");
		while (f != NULL && fgets(line, sizeof(line), f) != NULL) {
			colon = strrchr(line, ':');
			line[strcspn(line, "\n")] = '\0';
			if (strncmp(line, "ACCEPT ", 7) == 0 && colon != NULL)
				(void)num_parse_i64(colon + 1, 1, 65535,
				    &port);
		}
		if (f != NULL)
			(void)fclose(f);
		rig_pause_ms(5);
	}
	return (int)port;
}

static void
tls_close(void)
{
	while (tls_count > 0) {
		tls_count--;
		(void)kill(tls_servers[tls_count].pid, SIGKILL);
		rig_wait_gone(rig, tls_servers[tls_count].pid, 5000);
		(void)close(tls_servers[tls_count].feed);
	}
}

int
main(int argc, char **argv)
{
	const TTest *tests[] = { test_certificates, test_ca_file };

	return suite_run(argc, argv, "hostile_tls", tests,
	    SUITE_COUNT(tests), 60);
}
