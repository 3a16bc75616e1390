/*
 * unserved.c - refuses a model's name that would select the wrong API.
 */
#include "frontend/instance/unserved.h"

#include <fnmatch.h>
#include <stdcountof.h>
#include <string.h>

#include "common/process/exitcodes.h"
#include "conf/conf.h"
#include "frontend/lib/advice/again.h"
#include "frontend/lib/report/report.h"
#include "frontend/lib/vendors/sdks.h"

#define LIVE	"is served only in live sessions, which a batch cannot use"
#define NO_FILE	"needs an API for which there is no provider file"
#define ALIAS	"is another server's name for a model"
#define OTHER	"needs another endpoint"

static const struct unserved {
	const char	*provider, *model, *why;
	const char	*variable;	/* the setting that serves it */
	bool		 is_elsewhere;	/* a compatible server may have it */
} table[] = {
	{ "*openai_chat", "@(*realtime*|gpt-live*)", .why = LIVE },
	{ "?(vertex_)gemini", "*-@(live|native-audio)*", .why = LIVE },
	{ "bedrock_converse", "*nova*-sonic*", .why = LIVE },
	{ "xai_chat", "grok-voice*", .why = LIVE },
	{ "*openai_chat", "@(?(text-)@(ada|babbage|curie|davinci)?(-00?)|"
	    "gpt-3.5-turbo-instruct*)", .why = NO_FILE, .is_elsewhere = true },
	{ "@(azure_openai_chat|vertex_gemini)", "*@(embedding|-omni)*",
	    .why = NO_FILE },
	{ "vertex_gemini", "*-transcribe*", .why = NO_FILE },
	{ "openai_chat", "@(gpt-oss-*|gpt-5*-image*|o?-mini-high|*:extended)",
	    .why = ALIAS, .is_elsewhere = true },
	{ "gemini", "*@(:thinking|-maas)", .why = ALIAS },
	{ "runway", "gen@(3a|4)_turbo", .why = OTHER ", and a promptImage",
	    .variable = "endpoint=image_to_video" },
	{ "runway", "*aleph*", .why = OTHER ", and a video",
	    .variable = "endpoint=video_to_video" },
	{ "kling", "kling-@(*-omni|video-o1)", .why = OTHER,
	    .variable = "task=videos/omni-video" }
};

/* Whether the settings have changed where the provider's requests go. */
static bool
is_redirected(const struct desc *d)
{
	static const char *const keys[] = { "base", "vars", "submit.url" };
	const struct desc_item *item;

	for (size_t i = 0; i < countof(keys); i++)
		if ((item = desc_find(d, keys[i])) != NULL &&
		    (item->file == NULL ||
		    strstr(item->file, "/providers.d/") == NULL))
			return true;
	return false;
}

static void
advise_variable(const struct unserved *u, const char *settings)
{
	char	 path[64];

	if (settings != NULL) {
		(void)fprintf(stderr, "  Add this line to the --settings:\n    "
		    "provider %s { vars = {'%s'} }\n", u->provider,
		    u->variable);
		return;
	}
	(void)snprintf(path, sizeof(path), "payonce-%s.conf",
	    basename(strchr(u->variable, '=') + 1));
	(void)fprintf(stderr, "  To use that endpoint:\n    echo \"provider %s "
	    "{ vars = {'%s'} }\" >%s\n", u->provider, u->variable, path);
	again_print(stderr, &(struct again){ .option = "--settings",
	    .value = path, .is_whole = true });
}

static bool
applies(const struct unserved *u, const struct desc *d, const char *model)
{
	if (fnmatch(u->provider, d->name, FNM_EXTMATCH) != 0 ||
	    fnmatch(u->model, model, FNM_EXTMATCH) != 0)
		return false;
	if (u->is_elsewhere && sdk_variable((const char *[]){ "OPENAI_BASE_URL",
	    "OPENAI_API_BASE", NULL }) != NULL)
		return false;
	return !((u->is_elsewhere || u->variable != NULL) && is_redirected(d));
}

int
unserved_check(const struct cli *cli, const struct conf *conf,
    const char *provider, const char *model, const char *settings)
{
	const struct desc *d = conf_find_provider(conf, provider)->desc;

	for (size_t i = 0; i < countof(table); i++) {
		if (!applies(&table[i], d, model))
			continue;
		cli_fail(cli, NULL, "%s %s; nothing was bought", model,
		    table[i].why);
		if (table[i].variable != NULL)
			advise_variable(&table[i], settings);
		else
			(void)fprintf(stderr, "  If your server takes it, name "
			    "the provider %s, and add --model.\n  To choose "
			    "another model:\n    payonce models %s\n", provider,
			    provider);
		return EXIT_CODE_USAGE;
	}
	return 0;
}
