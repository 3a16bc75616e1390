/*
 * request.c - collects a command's options, files and keys for the keeper.
 *
 * The command reads the files itself, because root's keeper runs as another
 * user.
 */
#include "frontend/instance/command/request.h"

#include <sys/stat.h>

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "frontend/instance/command/rebuy.h"
#include "frontend/instance/message.h"
#include "frontend/instance/site/site.h"
#include "frontend/lib/command/input.h"
#include "frontend/lib/prices/pricefile.h"
#include "frontend/lib/command/settings_file.h"
#include "frontend/lib/report/report.h"
#include "frontend/lib/vendors/models.h"
#include "frontend/lib/vendors/sdks.h"
#include "conf/conf.h"
#include "common/choice.h"
#include "common/fdutil.h"
#include "common/mem.h"
#include "provider/price/pricelist.h"
#include "common/num.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "provider/protected_host.h"

static int
check_options(const struct cli *cli, const struct instance *o)
{
	int64_t	 n;

	if (o->concurrency != NULL &&
	    !opts_i64(cli, "--concurrency", o->concurrency, 1, &n))
		return EXIT_CODE_USAGE;
	if (o->estimate != NULL && num_decimal_check(o->estimate) != 0)
		return cli_usage(cli, "--estimate takes a number: the most "
		    "that one request costs, in dollars. See the vendor's "
		    "price list");
	if (o->model != NULL && strpbrk(o->model, "'\\\n") != NULL)
		return cli_usage(cli, "--model has a quote or backslash");
	return 0;
}

/* A key file is read like the settings. */
static bool
add_file(const struct cli *cli, struct buf *m, const char *name,
    const char *path)
{
	char	 error[DECODE_ERROR_MAX], *text;
	bool	 is_added;

	if (path == NULL)
		return true;
	text = settings_file_read(path, error);
	if (text == NULL) {
		cli_fail(cli, NULL, "%s: %s", path, error);
		return false;
	}
	is_added = message_add(m, name, text);
	settings_file_free(text);
	return is_added;
}

/* A gateway's state directory is asked once. */
static bool
add_gateway_decision(const struct instance *o, struct buf *m)
{
	char path[SITE_PATH_MAX];

	(void)snprintf(path, sizeof(path), "%s/decision.conf", o->state);
	if (o->asks_nothing || isatty(STDIN_FILENO) != 1 ||
	    access(path, F_OK) == 0)
		return true;

	SCOPED_TEXT char *decision = input_offer_decision();

	return message_add(m, "decision",
	    text_or(decision, "# no standing decision\n"));
}

/* A run applies the remembered decision itself, to its own attempt. */
static bool
add_decision(const struct cli *cli, const struct instance *o, struct buf *m)
{
	const char	*settings = message_get(m, "settings");
	struct rebuy	 r;

	if (o->only_cancels || o->only_replays ||
	    (settings != NULL && strstr(settings, "unknown {") != NULL))
		return true;
	if (o->role == INSTANCE_GATEWAY)
		return add_gateway_decision(o, m);
	rebuy_ask(cli, o, &r);
	if (o->role != INSTANCE_BATCH || !r.is_yes)
		return true;

	SCOPED_TEXT char *section = mem_printf("unknown { by = '%s'  "
	    "below = %s  per_day = %s  price = expected }", r.by, r.below,
	    r.per_day);

	return message_add(m, "remembered", section);
}

/* Without a text, the remembered settings apply.  The keeper reports errors. */
struct conf *
instance_load_conf(const struct instance *o, const char *settings)
{
	SCOPED_TEXT char *old = NULL;
	char path[SITE_PATH_MAX];

	(void)snprintf(path, sizeof(path), "%s/settings.conf", o->state);
	/* This copy is taken as it was stored, as the keeper takes it. */
	if (settings == NULL &&
	    fd_read_file(path, SETTINGS_FILE_MAX, &old, NULL) == 0)
		settings = old;
	return models_parse_conf(text_or_empty(settings));
}

/* A URL that is not plain is left as it is, for the keeper to refuse. */
static void
add_vendor(struct buf *m, const struct sdk *s, const char *key,
    const char *value)
{
	const char *url = text_or_empty(value);
	const char *path = text_if(value != NULL, s->path);
	size_t len = strlen(url);

	while (len > 1 && url[len - 1] == '/')
		len--;
	if (len >= strlen(path) &&
	    strncmp(url + len - strlen(path), path, strlen(path)) == 0)
		len -= strlen(path);
	buf_printf(m, "vendor=%s\x1f%s\x1f%.*s%s", s->vendor, key, (int)len,
	    url, path);
	buf_putc(m, '\0');
}

/* The settings may refer to variables, as ${NAME}. */
static void
add_environment(struct buf *m)
{
	for (const struct sdk *s = sdks_list(); s->vendor != NULL; s++) {
		const char *key = sdk_variable(s->keys);

		if (key != NULL)
			add_vendor(m, s, getenv(key), sdk_value(s->urls));
	}
	for (char **v = environ; *v != NULL; v++)
		message_add(m, "env", *v);
}

/* A replay adopts nothing, so it needs these accounts from the start. */
static void
add_protected(const struct instance *o, struct buf *m)
{
	for (const struct protected_host *h = o->protected_hosts;
	    o->only_replays && h->origin[0] != '\0'; h++)
		add_vendor(m, &(struct sdk){ .vendor = h->account, .path = "" },
		    PROTECTED_NO_KEY, h->origin);
}

/* The settings were parsed from memory, so their file's name is put back. */
static void
print_warnings(const struct cli *cli, const struct instance *o,
    const struct conf *conf)
{
	const size_t	 skip = strlen(conf->path);
	struct slice	 rest = slice_of(conf->warnings), line;

	while (rest.len > 0) {
		line = slice_line(&rest);
		if (strncmp(line.at, conf->path, skip) == 0)
			cli_fail(cli, NULL, "warning: %s%.*s",
			    text_or(o->settings, "the remembered --settings"),
			    (int)(line.len - skip), line.at + skip);
	}
}

/* The settings or a provider file may name the variables of another vendor. */
static void
learn_variables(const struct cli *cli, const struct instance *o,
    const struct buf *m)
{
	SCOPED(conf_free) struct conf *conf = instance_load_conf(o,
	    message_get(m, "settings"));

	if (conf == NULL)
		return;
	sdks_add(conf);
	if (o->keeper_of == NULL)
		print_warnings(cli, o, conf);
}

/* Advice may add a line to that file, unless it is a pipe or /dev/null. */
static bool
add_settings_path(const struct instance *o, struct buf *m)
{
	char		 path[PATH_MAX];
	struct stat	 st;

	return o->settings == NULL || realpath(o->settings, path) == NULL ||
	    stat(path, &st) != 0 || !S_ISREG(st.st_mode) ||
	    message_add(m, "settings_path", path);
}

/* A damaged list stops only the commands that may buy. */
static bool
add_prices(const struct cli *cli, const struct instance *o, struct buf *m)
{
	if (o->only_cancels || o->only_replays)
		return true;

	SCOPED_TEXT char *text = pricefile_read_user(cli);

	return text != NULL && message_add(m, "prices", text);
}

/* What every command says of itself. */
static void
add_identity(const struct instance *o, struct buf *m)
{
	const char role[] = { (char)('0' + o->role), '\0' };
	struct instance usual = {};

	message_add(m, "version", PACKAGE_VERSION);
	message_add(m, "role", role);
	message_add(m, "machine", lock_owner_machine());
	if (instance_default_state(&usual, "") &&
	    strncmp(o->state, usual.state, strlen(usual.state)) == 0)
		message_add(m, "usual", usual.state);
	message_add(m, "guest", o->keeper_of);
}

static void
add_options(const struct instance *o, struct buf *m)
{
	message_add(m, "provider", o->provider);
	message_add(m, "model", o->model);
	message_add(m, "defaults", text_filled_or(o->defaults, NULL));
	message_add(m, "host", o->host);
	if (o->wants_text)
		message_add(m, "wants", "text");
	message_add_flag(m, "own_models", o->rows_name_model);
	message_add_flag(m, "cancels", o->only_cancels);
	message_add_flag(m, "lookups", o->has_lookups);
	message_add_flag(m, "replays", o->only_replays);
	message_add_flag(m, "adopts", o->role == INSTANCE_RUN);
	message_add(m, "run", o->run);
	message_add(m, "concurrency", o->concurrency);
	message_add(m, "listen", o->listen);
	if (o->role != INSTANCE_RUN)
		message_add(m, "estimate", o->estimate);
}

/* What a command that may buy adds. */
static bool
add_purchase(const struct cli *cli, const struct instance *o, struct buf *m)
{
	add_options(o, m);
	if (!add_file(cli, m, "key", o->key_file) ||
	    !add_file(cli, m, "settings", o->settings) ||
	    !add_settings_path(o, m) || !add_prices(cli, o, m))
		return false;
	learn_variables(cli, o, m);
	add_environment(m);
	add_protected(o, m);
	if (buf_status(m) != 0 || !certificates_add(cli, m))
		return false;
	if (o->provider != NULL || o->role == INSTANCE_RUN ||
	    message_get(m, "vendor") != NULL)
		return add_decision(cli, o, m);
	cli_fail(cli, NULL, VENDORS_NONE);
	return false;
}

int
request_make(const struct cli *cli, const struct instance *o, struct buf *ret)
{
	const int rc = check_options(cli, o);

	if (rc != 0)
		return rc;
	add_identity(o, ret);
	if (o->role >= INSTANCE_RUN && !add_purchase(cli, o, ret))
		return EXIT_CODE_FAILED;
	return buf_status(ret) == 0 ? 0 : EXIT_CODE_FAILED;
}

bool
request_make_late(const struct instance *o, const struct late_key *k,
    struct buf *ret)
{
	message_add(ret, "adopted_at", k->origin);
	message_add(ret, "run", o->run);
	message_add_flag(ret, "settings", o->settings != NULL);
	add_vendor(ret, k->sdk, k->key, k->base);
	return buf_status(ret) == 0;
}
