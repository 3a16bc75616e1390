/*
 * providers.c - the sandbox's providers, read again when their files change.
 */
#include <sys/stat.h>

#include <time.h>

#include "common/choice.h"
#include "common/log.h"
#include "common/scope.h"
#include "common/text.h"
#include "conf/conf.h"
#include "frontend/mock/derived/derived.h"

static const char	*path;
static struct conf	*conf;
static time_t		 read_at;

void
providers_open(const char *conf_path)
{
	path = conf_path;
}

void
providers_close(void)
{
	conf_free(&conf);
}

/* A file's time may be rounded, or lag behind the clock. */
static bool
has_changed(const char *file)
{
	struct stat	 st;

	return file != NULL && stat(file, &st) == 0 &&
	    st.st_ctime >= read_at - 1;
}

static bool
is_stale(const char *name)
{
	const struct conf_provider	*p;
	const char			*last = NULL;

	if (conf == NULL || has_changed(path) || has_changed(conf->prices_path))
		return true;
	p = conf_find_provider(conf, name);
	for (size_t i = 0; p != NULL && i < p->desc->count; i++) {
		const char	*file = p->desc->items[i].file;

		if (!text_is_same(file, last) && has_changed(file))
			return true;
		last = file;
	}
	return p == NULL;
}

/* As at a reload, a file with a fault changes nothing. */
static void
read_again(void)
{
	struct conf *next = NULL;
	SCOPED_TEXT char *error = NULL;

	read_at = time(NULL);
	if (conf_load(path, &next, &error) != 0) {
		log_warnx("%s", text_or(error, "out of memory"));
		return;
	}
	conf_free(&conf);
	conf = next;
}

const struct provider *
providers_find(const char *name)
{
	if (path != NULL && is_stale(name))
		read_again();
	if (conf == NULL)
		return NULL;

	const struct conf_provider *p = conf_find_provider(conf, name);
	return p != NULL ? p->provider : NULL;
}

const char *
providers_vendor(const char *name)
{
	const struct provider	*p = providers_find(name);

	return p != NULL ? provider_secret_name(p) : NULL;
}

const char *
providers_gateway(void)
{
	static char own[32];

	(void)snprintf(own, sizeof(own), "127.0.0.1:%d", conf->mock_port);
	return text_or(conf->gateway.listen, own);
}

const char *
providers_estimate(const struct order *o)
{
	for (size_t i = 0; i < conf->nkinds; i++) {
		const struct conf_kind	*k = &conf->kinds[i];

		if (k->api == o->provider && k->estimate != NULL &&
		    (k->model == NULL || text_is_same(k->model, o->model)))
			return k->estimate;
	}
	return NULL;
}
