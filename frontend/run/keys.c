/*
 * keys.c - the rule for a run's keys, whether exported or adopted.
 *
 * The instance has one key for each vendor.  If another command has it, this
 * run's requests to that vendor are refused.  A run that has called that vendor
 * before does not even start.
 */
#include "frontend/run/keys.h"

#include <sys/stat.h>

#include <poll.h>
#include <stdlib.h>
#include <string.h>

#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "common/scope_stdio.h"
#include "conf/conf.h"
#include "conf/runs.h"
#include "frontend/instance/site/site.h"
#include "frontend/lib/advice/again.h"
#include "frontend/lib/advice/hidden_keys.h"
#include "frontend/run/keyring.h"
#include "frontend/run/run_instance.h"

enum { RELOAD_MS = 30000, TICK_MS = 5 };

void
keys_hide_exported(void)
{
	hidden_keys_add(getenv("PAYONCE_KEY"), "PAYONCE_KEY");
	for (const struct sdk *s = sdks_list(); s->vendor != NULL; s++)
		for (const char *const *name = s->keys; *name != NULL; name++)
			hidden_keys_add(getenv(*name), *name);
}

/* Until its reload, the gateway may have another run's key and server. */
bool
keys_are_loaded(const struct attempt *a, const char *vendors)
{
	char		 name[64], path[SITE_PATH_MAX];
	struct jtext	 account;
	size_t		 len;

	for (; *vendors != '\0'; vendors += len + (vendors[len] == ' ')) {
		len = strcspn(vendors, " ");
		(void)snprintf(name, sizeof(name), "%.*s", (int)len, vendors);
		(void)snprintf(path, sizeof(path), "%s/secrets/%s",
		    a->own->state, name);
		account = report_find(a, "accounts", "key", name);
		if (account.at == NULL || conf_stamp_key(path) !=
		    count_of(jtext_child(account, "stamp")))
			return false;
	}
	return true;
}

bool
keys_resume(struct attempt *a, const char *vendor)
{
	const struct mono	 deadline = mono_add_ms(mono_now(), RELOAD_MS);
	char			 query[TEXT_MAX];

	(void)snprintf(query, sizeof(query), "?vendors=%s", vendor);
	while (!report_get(a, "?keys") || !keys_are_loaded(a, vendor) ||
	    !report_put(a, query))
		if (mono_left_ms(deadline) == 0 || poll(NULL, 0, TICK_MS) != 0)
			return false;
	return true;
}

/* An account has the name of its key, or else of a provider with that key. */
bool
keys_has_called(const struct attempt *a, const char *vendor)
{
	SCOPED(conf_free) struct conf *conf =
	    instance_load_conf(&a->own->options, NULL);
	SCOPED_ROWS PGresult *res = NULL;

	a->cli->conf_path = a->own->conf;
	if (conf != NULL && db_open(a->cli) == 0)
		res = db_query(a->cli, "SELECT a.account FROM payonce.run r "
		    "JOIN payonce.run_address a USING (job_id) WHERE r.name = "
		    "$1 UNION SELECT t.provider FROM payonce.run r JOIN "
		    "payonce.generation_task t USING (job_id) WHERE r.name = "
		    "$1", 1, &a->name);
	db_close(a->cli);
	a->cli->conf_path = NULL;
	if (res == NULL)
		return true;
	for (int row = 0; row < PQntuples(res); row++) {
		const char *account = PQgetvalue(res, row, 0);
		const struct conf_provider *p =
		    conf_find_provider(conf, account);

		if (p != NULL)
			account = provider_secret_name(p->provider);
		if (strcmp(vendor, account) == 0)
			return true;
	}
	return false;
}

/*
 * A program without the preload would take its key to the vendor.  Our own
 * environment keeps the vendor's base URL, which the preload's map must cover.
 */
int
keys_withhold(const struct attempt *a)
{
	char holder[HOLDER_SIZE];

	for (const struct sdk *s = sdks_list(); s->vendor != NULL; s++) {
		if (sdk_variable(s->keys) == NULL || sdk_is_kept(s) ||
		    !keyring_is_taken(a, s->vendor, holder))
			continue;

		SCOPED_TEXT char *url =
		    mem_printf("%s" HELD_PREFIX "%s", a->url, s->vendor);

		if (sdk_redirect(s, url, KEY_WITHHELD) != 0)
			return -1;
	}
	return 0;
}

void
keys_print_refusal(const struct attempt *a, const char *vendor,
    const char *holder)
{
	if (holder[0] == '\0')
		cli_fail(a->cli, NULL, "the key for %s was not adopted, for "
		    "the reason above, so nothing is sent there", vendor);
	else
		cli_fail(a->cli, NULL, "another running command, %s, uses %s "
		    "with a different key or base URL; wait for it to end. "
		    "This run's calls there are refused, since no limit would "
		    "count them, and on a rerun they would be bought again",
		    holder, vendor);
}

int
keys_check_exported(const struct attempt *a)
{
	char	 holder[HOLDER_SIZE];

	for (const struct sdk *s = sdks_list(); s->vendor != NULL; s++) {
		if (sdks_find_key(s->vendor) != s ||
		    !keyring_is_taken(a, s->vendor, holder) ||
		    !keys_has_called(a, s->vendor))
			continue;
		keys_print_refusal(a, s->vendor, holder);
		(void)fputs("  The program was not started. Once that command "
		    "has ended:\n", stderr);
		again_print(stderr, &(struct again){ .is_whole = true });
		return EXIT_CODE_FAILED;
	}
	return 0;
}

/* The command repeats the limit and the settings that this state remembers. */
static void
advise_state(const struct attempt *a)
{
	char path[SITE_PATH_MAX], limit[TEXT_MAX];
	SCOPED_LINE char *words = NULL;
	struct stat st;
	size_t len;
	FILE *out = open_memstream(&words, &len);

	if (out == NULL)
		return;
	(void)snprintf(path, sizeof(path), "%s-%lld", a->own->state,
	    report_count(a, "job_id"));
	(void)fputs("--state", out);
	again_print_word(out, path);
	if (a->choices.limit == NULL &&
	    *text_of(report_member(a, "limit"), "", limit) != '\0')
		(void)fprintf(out, " --max-spend %s", limit);
	(void)snprintf(path, sizeof(path), "%s/settings.conf", a->own->state);
	if (a->own->options.settings == NULL && stat(path, &st) == 0 &&
	    st.st_size > 0) {
		(void)fputs(" --settings", out);
		again_print_word(out, path);
	}
	if (fclose(out) != 0)
		return;
	(void)fputs("  This run has bought nothing, so instead of waiting it "
	    "can use a state directory of its own, at every start. A daily "
	    "limit of this instance does not reach there:\n", stderr);
	again_print(stderr, &(struct again){ .option = words,
	    .dropped = "--state" });
}

bool
keys_print_closing(const struct attempt *a)
{
	const struct ring_key	*k, *last = NULL;
	char			 vendor[TEXT_MAX], holder[HOLDER_SIZE];
	bool			 is_held = keyring_is_taken(a, text_of(
				    jtext_child(report_find(a, "causes", "code",
				    "held_vendor"), "path"), "", vendor),
				    holder);

	if (is_held && !keyring_find(vendor)->was_refused)
		keys_print_refusal(a, vendor, holder);
	for (const struct sdk *s = sdks_list(); s->vendor != NULL; s++)
		if ((k = keyring_find(s->vendor))->was_refused && k != last) {
			keys_print_refusal(a, s->vendor, k->holder);
			is_held |= k->holder[0] != '\0';
			last = k;
		}
	if (is_held && is_true(report_member(a, "is_unused")))
		advise_state(a);
	return is_held || last != NULL;
}
