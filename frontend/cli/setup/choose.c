/*
 * choose.c - chooses the provider, its kind and those of its other APIs.
 */
#include "frontend/cli/setup/setup.h"

#include <sys/param.h>

#include <readpassphrase.h>
#include <stdcountof.h>
#include <string.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/choice.h"
#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "common/text.h"
#include "provider/price/pricing.h"

/* Prompts for a line.  NULL: nothing was typed, or there is no terminal. */
const char *
ask(struct setup *s, int i, int flags, const char *what, const char *hint)
{
	SCOPED_TEXT char *prompt = mem_printf("%s (%s): ", what, hint);

	if (isatty(STDIN_FILENO) != 1 ||
	    readpassphrase(prompt, s->typed[i], KEY_CAP, flags) == NULL)
		s->typed[i][0] = '\0';
	return text_filled_or(s->typed[i], NULL);
}

static bool
is_retired(const struct conf *conf, const char *provider)
{
	struct example	 e;

	example_read(conf, provider, &e);
	return e.retired[0] != '\0';
}

/* Takes the provider that was named, else that of a kind, else asks. */
int
choose_provider(struct setup *s)
{
	const char *names[PROVIDERS_MAX];
	const size_t n = MIN(s->conf->nproviders, countof(names));
	SCOPED_BUF struct buf list = { .max = FILE_CAP };

	s->is_vendor = s->provider != NULL;
	for (size_t i = 0; i < s->conf->nkinds && s->provider == NULL; i++)
		s->provider = s->conf->kinds[i].provider;
	s->is_vendor = s->is_vendor || s->provider == NULL;
	for (size_t i = 0; i < n; i++) {
		names[i] = s->conf->providers[i].desc->name;
		if (!is_retired(s->conf, names[i]))
			buf_printf(&list, "%s%s",
			    text_if(buf_left(&list) > 0, ", "), names[i]);
	}
	if (s->provider == NULL)
		s->provider = ask(s, 0, RPP_ECHO_ON, "provider",
		    buf_text(&list));
	if (s->provider == NULL)
		return cli_usage(s->cli, "which provider? there are %s",
		    buf_text(&list));
	if (conf_find_provider(s->conf, s->provider) != NULL)
		return 0;
	return opts_unknown(s->cli, "provider", s->provider, names, n);
}

/* A vendor has the name of its key, and may have that API alone unprepared. */
void
choose_vendor(struct setup *s)
{
	const char	*other;
	size_t		 at = 0;

	s->is_vendor = s->is_vendor && text_is_same(s->provider,
	    provider_secret_name(conf_find_provider(s->conf,
	    s->provider)->provider));
	if (s->is_vendor && s->model == NULL &&
	    example_unset_variable(s->conf, s->provider) != NULL &&
	    (other = example_next_api(s->conf, s->provider, &at)) != NULL) {
		/* The configuration is read again later. */
		(void)strlcpy(s->typed[0], other, KEY_CAP);
		s->provider = s->typed[0];
	}
}

/*
 * Refuses a provider with an unset variable, such as "project=my-project".
 * Its kind would be held at its first task.
 */
int
check_vars(const struct setup *s)
{
	const char *unset = example_unset_variable(s->conf, s->provider);

	if (unset == NULL)
		return 0;

	const struct desc *desc = conf_find_provider(s->conf,
	    s->provider)->desc;
	SCOPED_TEXT char *next = mem_printf("write yours into %s, as shown at "
	    "the top of %s, then run the command again", s->path,
	    desc_find(desc, "vars")->file);

	cli_fail(s->cli, next, "%s needs values from you: %s", s->provider,
	    unset);
	return EXIT_CODE_USAGE;
}

/* The provider's kind that is there already, or a name and a model for one. */
int
choose_kind(struct setup *s)
{
	example_read(s->conf, s->provider, &s->example);
	(void)strlcpy(s->kind, s->example.kind, sizeof(s->kind));
	for (size_t i = 0; i < s->conf->nkinds; i++) {
		const struct conf_kind *k = &s->conf->kinds[i];

		if (text_is_same(k->provider, s->provider)) {
			(void)strlcpy(s->kind, k->name, sizeof(s->kind));
			s->model = NULL;
			return 0;
		}
	}
	if (s->model == NULL && s->example.retired[0] != '\0')
		return cli_usage(s->cli, "%s is retired: %s; --model sets it "
		    "up all the same", s->provider, s->example.retired);
	if (s->model == NULL)
		s->model = s->example.model;
	/* Capitals, as in "VOICE-ID", stand for what only the user knows. */
	if (strpbrk(s->model, "abcdefghijklmnopqrstuvwxyz") == NULL)
		return cli_usage(s->cli, "%s needs --model: %s", s->provider,
		    text_filled_or(s->example.meaning,
		    "see the top of its file in providers.d"));
	/* Another provider's kind may have that name. */
	if (conf_find_kind(s->conf, s->kind) != NULL)
		(void)strlcpy(s->kind, s->provider, sizeof(s->kind));
	return 0;
}

int
concurrency_of(const struct setup *s, const char *provider)
{
	const int	 own = provider_concurrency(conf_find_provider(s->conf,
			    provider)->provider);

	return own > 0 ? own : TEAM_CONCURRENCY;
}

static bool
has_kind(const struct conf *conf, const char *provider)
{
	for (size_t i = 0; i < conf->nkinds; i++)
		if (text_is_same(conf->kinds[i].provider, provider))
			return true;
	return false;
}

static bool
has_own_base(const struct conf *conf, const char *provider)
{
	const struct desc_item	*item = desc_find(conf_find_provider(conf,
				    provider)->desc, "base");

	return item != NULL && text_is_same(item->file, conf->path);
}

/* A default model without a price would keep a later budget from loading. */
static void
add_sibling(struct setup *s, const char *api)
{
	struct example	 e;

	example_read(s->conf, api, &e);
	(void)buf_printf(&s->siblings, "kind %s { provider = %s", api, api);
	if (e.has_model && provider_can_reserve(conf_find_provider(s->conf,
	    api)->provider, e.model))
		(void)buf_printf(&s->siblings, "  model = \"%s\"", e.model);
	(void)buf_printf(&s->siblings, "%s  concurrency = %d }\n", e.more,
	    concurrency_of(s, api));
}

/* The key of a proxy must not go to the vendor itself. */
void
choose_siblings(struct setup *s)
{
	const char	*api;
	size_t		 at = 0;

	while (s->is_vendor &&
	    (api = example_next_api(s->conf, s->provider, &at)) != NULL) {
		if (strcmp(api, s->provider) == 0 || has_kind(s->conf, api) ||
		    is_retired(s->conf, api))
			continue;
		if (conf_find_kind(s->conf, api) != NULL)
			doctor_say(&s->says, HEALTH_SKIP, "conf", NULL, "%s is "
			    "left out: another kind has its name", api);
		else if (has_own_base(s->conf, s->provider) &&
		    !has_own_base(s->conf, api))
			doctor_say(&s->says, HEALTH_SKIP, "conf", NULL, "%s is "
			    "left out: payonce.conf gives a base to %s, but "
			    "not to it", api, s->provider);
		else
			add_sibling(s, api);
	}
}

void
say_siblings(struct setup *s)
{
	for (const char *at = buf_text(&s->siblings); *at != '\0';
	    at += strcspn(at, "\n") + 1)
		step(s, false, "kind", "%.*s", (int)strcspn(at + 5, "\n"),
		    at + 5);
}
