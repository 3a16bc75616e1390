/*
 * settings.c - what a sandbox keeps of the file of --settings.
 *
 * That file may be a service's payonce.conf.  Only the keys named here are
 * kept, so that a future one is dropped until somebody has considered it.
 */
#include <string.h>

#include "common/choice.h"
#include "common/decode.h"
#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "common/statedir/sandbox.h"
#include "conf/parse.h"
#include "frontend/lib/command/settings_file.h"
#include "frontend/lib/report/report.h"
#include "frontend/sandbox/sandbox.h"

enum { PROVIDERS_MAX = 64 << 20 };

/* "providers" is replaced by copies of its files. */
static const char *const kept[] = { "kind", "budget", "client", "provider",
    "unknown", "max_artifact", "receipt_retention", "idle", "sandbox", NULL };
static const char *const kept_of_retain[] = { "content", "tasks", NULL };
static const char *const kept_of_gateway[] = { "wait", "reclaim", NULL };
static const char *const kept_of_webhook[] = { "events", "concurrency", NULL };

static bool
is_among(const char *key, const char *const *list)
{
	while (*list != NULL && strcmp(*list, key) != 0)
		list++;
	return *list != NULL;
}

static void
blank(char *text, const struct statement *st)
{
	for (size_t i = st->start; i < st->end; i++)
		if (text[i] != '\n')
			text[i] = ' ';
}

static void
note_dropped(struct sandbox_settings *own, const char *key, const char *detail)
{
	if (buf_left(&own->dropped) > 0)
		(void)buf_puts(&own->dropped, ", ");
	(void)buf_puts(&own->dropped, key);
	if (detail[0] != '\0')
		(void)buf_printf(&own->dropped, " %s", detail);
}

static void
filter_section(struct sandbox_settings *own, char *text,
    const struct statement *section, const char *const *keys)
{
	struct statement	 st;

	for (size_t at = section->body; statement_read(text, at, &st);
	    at = st.end) {
		if (is_among(st.key, keys))
			continue;
		blank(text, &st);
		note_dropped(own, section->key, st.key);
	}
}

static bool
is_redirected(const struct sandbox_settings *own, const char *webhook)
{
	const size_t	 len = strlen(webhook);

	for (const char *const *w = own->webhooks; *w != NULL; w++)
		if (strncmp(*w, webhook, len) == 0 && (*w)[len] == '=')
			return true;
	return false;
}

static bool
is_local_kind(const char *text, const struct statement *section)
{
	struct statement	 st;

	if (strcmp(section->key, "kind") != 0)
		return false;
	for (size_t at = section->body; statement_read(text, at, &st);
	    at = st.end)
		if (strcmp(st.key, "command") == 0)
			return true;
	return false;
}

static void
filter(struct sandbox_settings *own, char *text)
{
	struct statement	 st;

	for (size_t at = 0; statement_read(text, at, &st); at = st.end) {
		if (is_local_kind(text, &st) && !programs_admit(own, st.title))
			blank(text, &st);
		if (is_among(st.key, kept))
			continue;
		if (strcmp(st.key, "gateway") == 0) {
			filter_section(own, text, &st, kept_of_gateway);
		} else if (strcmp(st.key, "retain") == 0) {
			filter_section(own, text, &st, kept_of_retain);
		} else if (strcmp(st.key, "webhook") == 0 &&
		    is_redirected(own, st.title)) {
			filter_section(own, text, &st, kept_of_webhook);
		} else {
			blank(text, &st);
			if (strcmp(st.key, "providers") != 0)
				note_dropped(own, st.key, st.title);
		}
	}
}

static bool
names_withheld_kind(const struct sandbox_settings *own, cfg_t *budget)
{
	for (unsigned int i = 0; i < cfg_size(budget, "of"); i++) {
		char	 copy[256], *name = copy, *word;

		(void)strlcpy(copy, cfg_getnstr(budget, "of", i), sizeof(copy));
		word = decode_trim(strsep(&name, ":"));
		if (name != NULL && strcasecmp(word, "kind") == 0)
			return programs_is_withheld(own, decode_trim(name));
	}
	return false;
}

/* A budget cannot name a kind that the configuration lacks. */
static void
drop_withheld_budgets(struct sandbox_settings *own, const struct parse *p,
    char *text)
{
	struct statement	 st;
	cfg_t			*budget;

	for (size_t at = 0; statement_read(text, at, &st); at = st.end) {
		if (strcmp(st.key, "budget") != 0)
			continue;
		budget = cfg_gettsec(p->cfg, "budget", st.title);
		if (budget == NULL || !names_withheld_kind(own, budget))
			continue;
		blank(text, &st);
		note_dropped(own, st.key, st.title);
	}
}

/* The text has only the name of a variable that holds a listen address. */
static int
keep_original(struct sandbox_settings *own, const struct parse *p,
    const char *text)
{
	static const char *const servers[] = { "gateway", "console", NULL };

	buf_puts(&own->original, text);
	for (const char *const *name = servers; *name != NULL; name++) {
		const char *listen = NULL;

		if (cfg_size(p->cfg, *name) > 0)
			listen = parse_text(cfg_getsec(p->cfg, *name),
			    "listen");
		if (listen != NULL)
			buf_printf(&own->original, "%s\n", listen);
	}
	return buf_status(&own->original);
}

static int
take_text(const struct cli *cli, struct sandbox_settings *own,
    const struct parse *p, char *text)
{
	own->is_service = parse_text(p->cfg, "database") != NULL ||
	    parse_text(p->cfg, "state_dir") != NULL;
	/* parse_read() has appended a last line. */
	*strrchr(text, '<') = '\0';
	if (keep_original(own, p, text) != 0)
		return EXIT_CODE_FAILED;
	filter(own, text);
	drop_withheld_budgets(own, p, text);
	if (buf_puts(&own->text, text) != 0)
		return EXIT_CODE_FAILED;
	return provider_files_read(cli, p, own);
}

static int
read_file(const struct cli *cli, struct sandbox_settings *own)
{
	struct problems problems;
	struct parse p = { .cfg = NULL };
	char *text, *error;
	int rc = EXIT_CODE_FAILED;

	problems_init(&problems);
	text = parse_read(own->path, &problems);
	if (text != NULL)
		(void)parse_content(own->path, text, true, &problems, &p);
	if (problems_end(&problems, &error) != 0 || text == NULL) {
		cli_fail(cli, "correct that file", "%s",
		    text_or(error, "out of memory"));
	} else {
		rc = take_text(cli, own, &p, text);
	}
	parse_done(&p);
	settings_file_free(text);
	mem_free(error);
	return rc;
}

static int
add_webhook(const struct cli *cli, struct sandbox_settings *own,
    const char *option)
{
	const char *url = strchrnul(option, '=');
	char name[64];

	(void)snprintf(name, sizeof(name), "%.*s", (int)(url - option), option);
	if (*url == '=')
		url++;
	if (!name_is_good(name) || !sandbox_is_loopback(url) ||
	    strpbrk(url, "'\\") != NULL) {
		cli_fail(cli, "write it as in --webhook "
		    "shop=http://127.0.0.1:3000/hooks", "--webhook: expected "
		    "a name and a URL on loopback, found \"%.200s\"", option);
		return EXIT_CODE_USAGE;
	}

	SCOPED_TEXT char *keys = mem_printf("url = '%s'", url);

	if (statement_add_keys(&own->text, "webhook", name, keys) != 0)
		return EXIT_CODE_FAILED;
	return 0;
}

int
sandbox_settings_read(struct cli *cli, struct sandbox_settings *own)
{
	int rc;

	buf_init(&own->text, (size_t)2 * SETTINGS_FILE_MAX);
	buf_init(&own->original, PROVIDERS_MAX);
	buf_init(&own->dropped, SETTINGS_FILE_MAX);
	buf_init(&own->local, SETTINGS_FILE_MAX);
	buf_init(&own->withheld, SETTINGS_FILE_MAX);
	buf_init(&own->providers, PROVIDERS_MAX);
	if (own->path != NULL && (rc = read_file(cli, own)) != 0)
		return rc;
	if ((rc = programs_check(cli, own)) != 0)
		return rc;
	for (const char **w = own->webhooks; *w != NULL; w++)
		if ((rc = add_webhook(cli, own, *w)) != 0)
			return rc;
	return 0;
}

void
sandbox_settings_done(struct sandbox_settings *own)
{
	buf_done(&own->text);
	buf_done(&own->original);
	buf_done(&own->dropped);
	buf_done(&own->local);
	buf_done(&own->withheld);
	buf_done(&own->providers);
	mem_free(own->prices);
}
