/*
 * keep_advice.c - the closing lines that offer --keep, and say what it costs.
 */
#include <string.h>

#include "common/choice.h"
#include "common/mem.h"
#include "common/scope.h"
#include "conf/conf.h"
#include "frontend/lib/advice/again.h"
#include "frontend/run/keyring.h"
#include "frontend/run/keys.h"
#include "frontend/run/preload.h"
#include "frontend/run/run_instance.h"

static void
print_option(const char *option, const char *value)
{
	again_print(stderr, &(struct again){ .option = option,
	    .value = value });
}

static bool
has_base_variable(const char *vendor)
{
	for (const struct sdk *s = sdks_list(); s->vendor != NULL; s++)
		if (strcmp(s->vendor, vendor) == 0 && s->urls[0] != NULL)
			return true;
	return false;
}

/* Ends a sentence about an option that unprotects a whole vendor. */
static void
print_loss(const struct attempt *a, const char *vendor)
{
	(void)fprintf(stderr, "all calls to %s directly, " UNPROTECTED, vendor);
	if (keys_has_called(a, vendor) && report_count(a, "recorded") > 0)
		(void)fprintf(stderr, ", the recorded ones too (up to %lld)",
		    report_count(a, "recorded"));
	(void)fputs(":\n", stderr);
}

void
keep_advice_print_key(const struct attempt *a, const struct sdk *s)
{
	const char	*variable = sdk_variable(s->keys);

	(void)fprintf(stderr, "  To leave the program its own %s", variable);
	if (s->urls[0] == NULL)
		(void)fputs(", whose other calls stay protected:\n", stderr);
	else {
		(void)fputs(", and send ", stderr);
		print_loss(a, s->vendor);
	}
	print_option("--keep", variable);
}

bool
keep_advice_placeholders(const struct attempt *a)
{
	bool	 is_said = false;

	for (const struct sdk *s = sdks_list(); s->vendor != NULL; s++) {
		if (!keyring_find(s->vendor)->needs_keep ||
		    sdks_find_key(s->vendor) != s)
			continue;
		if (!is_said)
			(void)fputs("  A protected host never gets payonce's "
			    "placeholder for a key.\n", stderr);
		is_said = true;
		keep_advice_print_key(a, s);
	}
	return is_said;
}

/* Any other variable of the vendor would take the place of the first. */
static void
list_unset(const char *vendor, char ret[TEXT_MAX])
{
	(void)strlcpy(ret, "env", TEXT_MAX);
	for (const struct sdk *s = sdks_list(); s->vendor != NULL; s++) {
		if (strcmp(s->vendor, vendor) != 0)
			continue;
		for (const char *const *name = s->keys; *name != NULL; name++) {
			const char *const	 alone[] = { *name, NULL };

			if (sdk_variable(alone) == NULL)
				continue;
			(void)strlcat(ret, " -u ", TEXT_MAX);
			(void)strlcat(ret, *name, TEXT_MAX);
		}
	}
}

/*
 * For a program that has another key than the exported one.  Without the
 * preload nothing would adopt its key, and its calls would go past payonce.
 */
static void
advise_own_key(const struct attempt *a, const struct sdk *held)
{
	const bool	 can_adopt = bypass_is_preloaded(a) &&
			    jtext_is_empty(report_member(a, "without_preload"));
	char		 unset[TEXT_MAX];

	(void)fprintf(stderr, "  payonce holds the key in %s. ",
	    sdk_variable(held->keys));
	/* That file would set the variable again. */
	if (!can_adopt || a->choices.env_file != NULL) {
		(void)fputs("If the program has another of its own, export "
		    "that one in this variable.\n", stderr);
		return;
	}
	(void)fputs("If the program has another of its own, and is in Python, "
	    "Node.js or Bun, to adopt that instead:\n", stderr);
	list_unset(held->vendor, unset);
	again_print(stderr, &(struct again){ .variable = unset });
}

/* The cause's path is the account. */
void
keep_advice_unknown_key(const struct attempt *a, struct jtext cause)
{
	char prefix[TEXT_MAX], vendor[TEXT_MAX];
	const struct sdk *held;
	struct jtext account;

	(void)text_of(jtext_child(cause, "path"), "", prefix);
	account = report_find(a, "accounts", "prefix", prefix);
	held = sdks_find_key(text_of(jtext_child(account, "key"), "", vendor));
	if (a->own != NULL && held != NULL)
		advise_own_key(a, held);
	else
		(void)fprintf(stderr, "  Let the program read its key from the "
		    "environment.%s\n", text_if(a->own != NULL,
		    " If it has its own, export that one for `payonce run`."));
}

void
keep_advice_second_key(const struct attempt *a, struct jtext cause)
{
	char			 vendor[TEXT_MAX];
	const struct sdk	*held = sdks_find_key(text_of(jtext_child(cause,
				    "path"), "", vendor));

	if (held != NULL)
		advise_own_key(a, held);
	if (has_base_variable(vendor)) {
		(void)fputs("  To send ", stderr);
		print_loss(a, vendor);
	} else
		(void)fputs("  To let such calls through, " UNPROTECTED ":\n",
		    stderr);
	print_option("--keep", vendor);
}

/* The cause's path is the vendor, or the origin of an unknown API. */
void
keep_advice_not_mocked(const struct attempt *a, struct jtext cause)
{
	char	 name[TEXT_MAX];

	(void)a;
	(void)text_of(jtext_child(cause, "path"), "", name);
	(void)fprintf(stderr, "  To send the calls to %s itself, with real "
	    "money, " UNPROTECTED ":\n", name);
	print_option("--keep", name);
}

/* The preload would still divert a kept key, so its host is kept too. */
static char *
make_options(const struct attempt *a, const char *prefix, const char *vendor)
{
	SCOPED(conf_free) struct conf *conf = NULL;
	SCOPED_TEXT char *error = NULL;

	if (has_base_variable(vendor) || a->choices.skips_preload)
		return mem_printf("--keep %s", vendor);
	if (conf_load(a->own->conf, &conf, &error) != 0)
		return NULL;
	for (size_t i = 0; i < conf->nkinds; i++) {
		const struct conf_kind *k = &conf->kinds[i];

		if (k->account != k || strcmp(k->prefix, prefix) != 0)
			continue;

		const char *base = provider_base(k->api);

		return mem_printf("--keep %s --keep %.*s", vendor,
		    (int)url_origin_len(base), base);
	}
	return NULL;
}

/*
 * A run that has bought something would buy it again, and so gets no command to
 * paste.  The cause's path is the account.
 */
void
keep_advice_unreadable(const struct attempt *a, struct jtext cause)
{
	char prefix[TEXT_MAX], vendor[TEXT_MAX];
	struct jtext account;

	(void)text_of(jtext_child(cause, "path"), "", prefix);
	account = report_find(a, "accounts", "prefix", prefix);
	(void)text_of(jtext_child(account, "key"), "", vendor);
	if (vendor[0] == '\0' || a->own == NULL)
		return;

	SCOPED_TEXT char *options = make_options(a, prefix, vendor);

	if (options == NULL)
		return;
	if (is_true(report_member(a, "is_unused"))) {
		(void)fputs("  To send ", stderr);
		print_loss(a, vendor);
		print_option(options, NULL);
	} else
		(void)fprintf(stderr, "  Or make that call in a command of its "
		    "own. In this run, %s would send it directly, but also buy "
		    "that vendor's other calls again (up to %lld).\n", options,
		    report_count(a, "recorded"));
}
