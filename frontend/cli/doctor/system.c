/*
 * system.c - the features of this system that payonce needs.  Only those that
 * are missing get a line.
 */
#include <stdlib.h>
#include <string.h>

#include "common/choice.h"
#include "common/scope.h"
#include "conf/conf.h"
#include "frontend/cli/doctor/doctor.h"
#include "frontend/instance/instance.h"
#include "frontend/instance/site/requirements.h"
#include "frontend/lib/report/report.h"
#include "provider/provider.h"
#include "transfer/trust.h"

static void
say(struct doctor *d, enum health h, const char *next, const struct lack *l)
{
	doctor_say(d, h, "system", text_or(next, l->next), "%s", l->cause);
}

/* A private instance has kinds only while a command buys. */
static bool
uses_system_certificates(const struct doctor *d)
{
	const struct conf_kind	*k;

	if (d->conf == NULL || d->is_private)
		return getenv("SSL_CERT_FILE") == NULL;
	for (k = d->conf->kinds; k < d->conf->kinds + d->conf->nkinds; k++)
		if (k->api != NULL && provider_ca_file(k->api) == NULL &&
		    strncmp(provider_base(k->api), "https:", 6) == 0)
			return true;
	return false;
}

static void
check_directory(struct doctor *d, const char *dir, bool is_private)
{
	const char *next = "move state_dir to a local Linux file system";
	struct lack l;

	if (is_private)
		next = "move the state to a local Linux file system, and name "
		    "it in XDG_STATE_HOME or --state";
	if (needs_other_directory(dir, &l))
		say(d, HEALTH_FAIL, next, &l);
	else if (lacks_local_disk(dir, &l))
		say(d, HEALTH_WARN, next, &l);
}

static void
check_libcurl(struct doctor *d)
{
	const curl_version_info_data *v = curl_version_info(CURLVERSION_NOW);
	const unsigned int	 release = v->version_num >> 8;

	if (release == 0x0814 || release == 0x0815)
		doctor_say(d, HEALTH_WARN, "system", "install libcurl 8.23 or "
		    "later, or use payonce's bundle", "with libcurl %s, a "
		    "worker %s", v->version, release == 0x0814 ?
		    "uses a whole processor while it waits" :
		    "leaks a file descriptor for each request");
}

/* Without a configuration, this host is checked for a first run or batch. */
void
doctor_system(struct doctor *d)
{
	const bool is_private = d->is_private || d->conf == NULL;
	struct instance usual = {};
	struct lack l;

	if (d->cli->conninfo != NULL)
		return;
	if (lacks_proc(&l))
		say(d, HEALTH_FAIL, NULL, &l);
	if ((d->conf == NULL || d->conf->is_sandboxed) && lacks_seccomp(&l)) {
		SCOPED_TEXT char *next = mem_printf("use a build for this "
		    "processor; or, to run without that protection, %s",
		    is_private ? "put sandbox = no into the file of "
		    "--settings" : "set sandbox = no in payonce.conf");

		say(d, HEALTH_FAIL, next, &l);
	}
	check_libcurl(d);
	if (lacks_timer(&l))
		say(d, HEALTH_FAIL, NULL, &l);
	if (is_private && lacks_shared_memory(&l))
		say(d, HEALTH_FAIL, NULL, &l);
	if (uses_system_certificates(d) &&
	    lacks_certificates(trust_system_file(), &l))
		say(d, HEALTH_FAIL, NULL, &l);
	if (d->conf != NULL)
		check_directory(d, d->conf->state_dir, is_private);
	else if (opts_find("state") != NULL)
		check_directory(d, opts_value("state"), true);
	else if (instance_default_state(&usual, INSTANCE_RUNS))
		check_directory(d, usual.state, true);
}
