/*
 * services.c - checks that the gateway and the console can serve.
 *
 * A server keeps its sessions after its password has changed, so its login is
 * tried apart from the running process.
 */
#include <poll.h>
#include <string.h>

#include <curl/curl.h>

#include "common/fdutil.h"
#include "common/mem.h"
#include "common/mono.h"
#include "common/scope.h"
#include "conf/conf.h"
#include "frontend/cli/doctor/doctor.h"
#include "frontend/lib/command/control.h"
#include "frontend/lib/report/report.h"

/* payonced restarts a server within five seconds. */
enum { LOGIN_MAX = 4096, PATIENCE_MS = 6000, PAUSE_MS = 200 };

/* Why the login does not work, or NULL.  The caller frees. */
static char *
try_login(const struct doctor *d, const char *text, const char *role)
{
	SCOPED(db_close) struct cli probe = {
	    .login = PQconninfoParse(text, NULL) };
	SCOPED_TEXT char *next = NULL;
	char *why = NULL;

	if (probe.login == NULL)
		return mem_strdup("expected user=NAME password=WORD");
	if (db_connect(&probe, d->conf->database, d->conf->user, &next,
	    &why) == 0 && db_count(&probe, "SELECT WHERE pg_has_role($1, "
	    "'MEMBER')", 1, &role) == 0)
		why = mem_printf("%s is not a member of %s", PQuser(probe.db),
		    role);
	PQconninfoFree(probe.login);
	return why;
}

static bool
check_login(struct doctor *d, const char *name, const char *role)
{
	SCOPED_TEXT char *path = mem_printf("%s/%s.login", d->conf->secrets_dir,
	    name);
	char *text = NULL;
	size_t len = 0;

	if (fd_read_file(path, LOGIN_MAX, &text, &len) != 0)
		return true;

	SCOPED_TEXT char *why = try_login(d, text, role);

	mem_free_secret(text, len);
	if (why == NULL)
		return true;
	doctor_say(d, HEALTH_FAIL, name, "correct that file or its role",
	    "it cannot log in with %s: %s", path, why);
	return false;
}

static size_t
discard(const char *data, size_t size, size_t count, void *arg)
{
	(void)data;
	(void)arg;
	return size * count;
}

/* The HTTP status, or 0.  A console that is up responds with 401. */
static long
get_status(const char *listen)
{
	CURL *curl = curl_easy_init();
	SCOPED_TEXT char *url = mem_printf("http://%s/readyz", listen);
	long status = 0;

	if (curl != NULL &&
	    curl_easy_setopt(curl, CURLOPT_URL, url) == CURLE_OK &&
	    curl_easy_setopt(curl, CURLOPT_PROXY, "") == CURLE_OK &&
	    curl_easy_setopt(curl, CURLOPT_TIMEOUT, 20L) == CURLE_OK &&
	    curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, discard) ==
	    CURLE_OK && curl_easy_perform(curl) == CURLE_OK)
		(void)curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &status);
	curl_easy_cleanup(curl);
	return status;
}

static void
check_response(struct doctor *d, const char *name, const char *listen)
{
	const struct mono	 end = mono_add_ms(mono_now(), PATIENCE_MS);
	long			 status;

	while (((status = get_status(listen)) == 0 || status >= 500) &&
	    mono_left_ms(end) > 0)
		(void)poll(NULL, 0, PAUSE_MS);
	if (status == 0)
		doctor_say(d, HEALTH_FAIL, name, "`payonce reload` starts it; "
		    "if that fails, payonced's log has the cause",
		    "it does not respond at %s", listen);
	else if (status >= 500)
		doctor_say(d, HEALTH_FAIL, name, "payonced's log has the cause",
		    "it cannot serve: http://%s/readyz returns %ld", listen,
		    status);
}

static void
check_service(struct doctor *d, const char *name, const char *role,
    const char *listen)
{
	if (listen == NULL || !check_login(d, name, role))
		return;

	SCOPED_TEXT char *alive = control_answer(d->conf->run_dir,
	    CONTROL_HEALTH);

	if (alive != NULL)
		check_response(d, name, listen);
}

void
doctor_services(struct doctor *d)
{
	if (d->conf == NULL || d->is_private)
		return;
	check_service(d, "gateway", "payonce_gateway", d->conf->gateway.listen);
	check_service(d, "console", "payonce_operator",
	    d->conf->console.listen);
}
