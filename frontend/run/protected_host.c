/*
 * protected_host.c - the hosts of --protect, and the adoption of their
 * credentials.
 */
#include "frontend/run/protected_host.h"

#include <ctype.h>
#include <regex.h>
#include <string.h>

#include "common/codec.h"
#include "common/num.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "conf/conf.h"
#include "frontend/instance/command/request.h"
#include "frontend/lib/vendors/models.h"
#include "frontend/lib/advice/hidden_keys.h"
#include "frontend/run/keyring.h"
#include "frontend/run/keys.h"
#include "frontend/run/preload.h"
#include "frontend/run/run_instance.h"
#include "provider/json.h"
#include "provider/protected_host.h"

enum { NAME_KEPT = 44, PORT_MAX = 65535, HOSTS_MAX = 2 * REPEATS_MAX };

#define HOST_FORM	"^(https?://)?([a-z0-9_]([a-z0-9_.-]*[a-z0-9])?)" \
			"(:([1-9][0-9]*))?/?$"

static struct protected_host	hosts[HOSTS_MAX + 1], kept[HOSTS_MAX + 1];
static size_t			ngiven;	/* of hosts, by this command line */

const struct protected_host *
protected_host_list(void)
{
	return hosts;
}

const struct protected_host *
protected_host_list_kept(void)
{
	return kept;
}

const struct protected_host *
protected_host_list_recalled(void)
{
	return hosts + ngiven;
}

/* Stored calls have this name, so it must never change. */
static int
name_account(struct protected_host *h)
{
	char		 digest[SHA256_TEXT] = "";
	const int	 rc = sha256_text(h->origin, strlen(h->origin), digest);

	(void)snprintf(h->account, NAME_KEPT + 1, PROTECTED_PREFIX "%s",
	    strstr(h->origin, "//") + 2);
	for (char *c = h->account; *c != '\0'; c++)
		*c = isalnum((unsigned char)*c) ? *c : '_';
	(void)snprintf(strchr(h->account, '\0'), ACCOUNT_LEN - NAME_KEPT,
	    "_%.6s", digest);
	return rc == 0 ? 0 : EXIT_CODE_FAILED;
}

/* The vendor whose provider files have this origin, or NULL. */
static const char *
find_vendor(const struct conf *conf, const char *origin)
{
	bool	 is_keyed;

	for (size_t i = 0; conf != NULL && i < conf->nproviders; i++) {
		const struct provider	*p = conf->providers[i].provider;

		if (provider_check_url(p, origin, &is_keyed) != 0 || !is_keyed)
			continue;
		for (const struct sdk *s = sdks_list(); s->vendor != NULL; s++)
			if (strcmp(s->vendor, provider_secret_name(p)) == 0)
				return s->vendor;
	}
	return NULL;
}

/* The entry with this origin, or else the one that ends the list. */
static struct protected_host *
find_origin(struct protected_host *list, const char *origin)
{
	while (list->origin[0] != '\0' && strcmp(list->origin, origin) != 0)
		list++;
	return list;
}

static int
add_origin(const struct cli *cli, struct protected_host *list,
    const char *origin)
{
	struct protected_host	*h = find_origin(list, origin);

	if (h == list + HOSTS_MAX) {
		cli_fail(cli, "leave some out with --keep HOST", "a run can "
		    "protect at most %d hosts", REPEATS_MAX);
		return EXIT_CODE_FAILED;
	}
	(void)strlcpy(h->origin, origin, sizeof(h->origin));
	return name_account(h);
}

static int
add_scheme(const struct cli *cli, struct protected_host *list,
    const char *scheme, const char *host, int64_t port)
{
	char	 origin[ORIGIN_LEN];

	if (port == 0 || port == (strcmp(scheme, "http") == 0 ? 80 : 443))
		(void)snprintf(origin, ORIGIN_LEN, "%s://%s", scheme, host);
	else
		(void)snprintf(origin, ORIGIN_LEN, "%s://%s:%d", scheme, host,
		    (int)port);
	return add_origin(cli, list, origin);
}

static int
add_host(const struct cli *cli, struct protected_host *list,
    const regex_t *form, const char *value)
{
	char text[ORIGIN_LEN - 16] = "";
	regmatch_t part[6];
	int64_t port = 0;
	bool is_valid = strlen(value) < sizeof(text);

	for (size_t i = 0; is_valid && value[i] != '\0'; i++)
		text[i] = (char)tolower((unsigned char)value[i]);
	is_valid = is_valid && regexec(form, text, 6, part, 0) == 0;
	if (is_valid && part[5].rm_so != -1) {
		text[part[5].rm_eo] = '\0';
		is_valid = num_parse_i64(text + part[5].rm_so, 1, PORT_MAX,
		    &port) == 0;
	}
	if (!is_valid)
		return cli_usage(cli, "%s takes a host without a path or a "
		    "wildcard, such as api.example.com or api.example.com:8443",
		    list == kept ? "--keep" : "--protect");
	text[part[2].rm_eo] = '\0';

	const char *host = text + part[2].rm_so;

	if (strncmp(text, "http://", 7) != 0 &&
	    add_scheme(cli, list, "https", host, port) != 0)
		return EXIT_CODE_FAILED;
	if (strncmp(text, "https://", 8) == 0)
		return 0;
	return add_scheme(cli, list, "http", host, port);
}

static int
check_hosts(const struct cli *cli)
{
	SCOPED(conf_free) struct conf *conf = models_load_conf(NULL);

	for (const struct protected_host *h = hosts; *h->origin != '\0'; h++) {
		const char *host = strstr(h->origin, "//") + 2;
		const char *vendor = find_vendor(conf, h->origin);

		if (vendor != NULL)
			return cli_usage(cli, "%s is an address of %s, whose "
			    "calls are protected without --protect; leave out "
			    "that option", host, vendor);
		if (find_origin(kept, h->origin)->origin[0] != '\0')
			return cli_usage(cli,
			    "give --protect or --keep for %s, not both", host);
	}
	return 0;
}

static int
add_hosts(const struct attempt *a, const regex_t *form)
{
	const struct run_options *c = &a->choices;
	int rc;

	for (size_t i = 0; c->protect[i] != NULL; i++)
		if ((rc = add_host(a->cli, hosts, form, c->protect[i])) != 0)
			return rc;
	/* The other values name variables and vendors. */
	for (size_t i = 0; c->keep[i] != NULL; i++)
		if (strpbrk(c->keep[i], ".:") != NULL &&
		    (rc = add_host(a->cli, kept, form, c->keep[i])) != 0)
			return rc;
	return 0;
}

int
protected_host_parse(const struct attempt *a, bool is_own)
{
	const struct run_options *c = &a->choices;
	regex_t form;

	if (c->protect[0] != NULL && !is_own)
		return cli_usage(a->cli, "--protect needs --real-money; at a "
		    "service, a host needs a provider file");
	if (c->protect[0] != NULL && c->skips_preload)
		return cli_usage(a->cli, "--protect needs the preload, so it "
		    "does not go with --no-preload");
	if (regcomp(&form, HOST_FORM, REG_EXTENDED) != 0)
		return EXIT_CODE_FAILED;

	const int rc = add_hosts(a, &form);

	regfree(&form);
	while (hosts[ngiven].origin[0] != '\0')
		ngiven++;
	if (rc != 0 || c->protect[0] == NULL)
		return rc;
	return check_hosts(a->cli);
}

/* ---- the hosts of earlier starts ----------------------------------------- */

int
protected_host_recall(struct cli *cli, const char *run)
{
	SCOPED_ROWS PGresult *res = db_query(cli, "SELECT a.address FROM "
	    "payonce.run r JOIN payonce.run_address a USING (job_id) WHERE "
	    "r.name = $1 AND starts_with(a.account, '" PROTECTED_PREFIX
	    "') ORDER BY 1", 1, &run);

	if (res == NULL)
		return EXIT_CODE_FAILED;
	for (int row = 0; row < PQntuples(res); row++) {
		const char *origin = db_text(res, row, "address");

		if (find_origin(kept, origin)->origin[0] == '\0' &&
		    add_origin(cli, hosts, origin) != 0)
			return EXIT_CODE_FAILED;
	}
	return 0;
}

/* Stores the hosts of this start, and adds those of earlier ones. */
static int
exchange_hosts(struct attempt *a)
{
	char job[24];

	if (db_open(a->cli) != 0)
		return EXIT_CODE_FAILED;
	(void)snprintf(job, sizeof(job), "%lld", report_count(a, "job_id"));
	for (const struct protected_host *h = hosts; h->origin[0] != '\0'; h++)
		if (db_count(a->cli, "SELECT payonce.run_protect($1, $2, $3)",
		    3, (const char *[]){ job, h->account, h->origin }) != 1)
			return EXIT_CODE_FAILED;
	return protected_host_recall(a->cli, a->name);
}

int
protected_host_remember(struct attempt *a)
{
	/* A replay needed its hosts before it joined the instance. */
	if (a->choices.only_replays || (a->is_new && hosts->origin[0] == '\0'))
		return 0;
	a->cli->conf_path = a->own->conf;

	const int rc = exchange_hosts(a);

	db_close(a->cli);
	a->cli->conf_path = NULL;
	return rc;
}

/* ---- adoption ------------------------------------------------------------ */

static bool
gateway_has(struct attempt *a, const char *account, const char *key)
{
	char		 known[PROTECTED_INDEX_MAX] = "";
	char		 wanted[PROTECTED_INDEX_MAX];
	struct jtext	 found;

	if (!report_get(a, "?keys") ||
	    (found = report_find(a, "accounts", "key", account)).at == NULL)
		return false;
	json_copy(jtext_child(found, "credentials"), known, sizeof(known));
	protected_host_index(key, wanted);
	for (char *c = wanted; (c = strchr(c, ',')) != NULL;)
		*c = ' ';
	return protected_host_has_all(known, wanted + (wanted[0] == ' '));
}

static bool
bring(struct attempt *a, struct protected_host *h, const char *key)
{
	const struct sdk	 sdk = { .vendor = h->account, .path = "" };
	char			 holder[HOLDER_SIZE];

	if (instance_add_key(&a->own->options, &(struct late_key){ &sdk, key,
	    h->origin, h->origin }, holder) != LATE_STORED ||
	    !keys_resume(a, h->account))
		return false;
	if (!h->is_brought && !a->cli->is_json)
		(void)fprintf(stderr, "payonce: run %s: protecting %s; the "
		    "program's credentials for it are stored until the calls "
		    "have ended.\n", a->name, strstr(h->origin, "//") + 2);
	return (h->is_brought = true);
}

/* Basic authentication encodes the key. */
static bool
has_placeholder(const struct attempt *a, const char *value)
{
	const size_t	 scheme = strlen("basic ");
	char		 plain[PROTECTED_KEY_MAX] = "";
	size_t		 len = strlen(value), used = 0;

	if (strncasecmp(value, "basic ", scheme) == 0 && len < sizeof(plain) &&
	    codec_decode_base64(value + scheme, len - scheme, (uint8_t *)plain,
	    &used) == 0)
		return keyring_blame(a, plain);
	return keyring_blame(a, value);
}

bool
protected_host_adopt(struct attempt *a, char *question)
{
	const char *account = strsep(&question, "\t");
	const char *name, *value;
	struct protected_host *h = hosts;
	SCOPED_BUF struct buf key = { .max = PROTECTED_KEY_MAX };
	char word[SHA256_TEXT], digest[SHA256_TEXT];

	while (h->origin[0] != '\0' && strcmp(h->account, account) != 0)
		h++;
	if (h->origin[0] == '\0')
		return false;
	buf_puts(&key, PROTECTED_NO_KEY);
	while ((name = strsep(&question, "\t")) != NULL &&
	    (value = strsep(&question, "\t")) != NULL) {
		const char *blank = strrchr(value, ' ');

		if (has_placeholder(a, value))
			return false;
		hidden_keys_add(blank != NULL ? blank + 1 : value, NULL);
		if (sha256_text(value, strlen(value), word) != 0 ||
		    keyring_digest(word, digest) != 0)
			return false;
		if (protected_host_put(&key, name, digest, value) != 0)
			return false;
	}
	if (h->is_brought && gateway_has(a, account, buf_text(&key)))
		return true;
	return bring(a, h, buf_text(&key));
}
