/*
 * protected_host.c - the keeper's part of `payonce run --protect HOST`: the
 * provider that stands in for a provider file, and the list of credentials.
 */
#include "common/choice.h"
#include "common/scope.h"
#include "common/statedir/recording.h"
#include "provider/protected_host.h"

#include <dirent.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "conf/conf.h"
#include "frontend/instance/keeper/conf_plan.h"

enum { KEYS_MAX = 1 << 20 };

/*
 * An account needs a kind, and a provider needs a path.  No request has this
 * one, so all of them go to the account's kind for unlisted paths.
 */
#define SUBMIT	"submit { url = '/.payonce'  body = '\"{input}\"'  " \
		"sync = yes  refusals = usual }  cost { list = none }"

int
protected_host_put_vendor(const struct conf_plan *p, const struct vendor *v,
    struct buf *text)
{
	SCOPED(desc_free) struct desc *none = NULL;
	SCOPED_BUF struct buf keys = { .max = KEYS_MAX };

	if (desc_new(v->name, &none) != 0 ||
	    base_url_put_keys(p, none, v->base, &keys) != 0 ||
	    network_put_keys(p, v, none, v->base, &keys) != 0)
		return EXIT_CODE_FAILED;
	buf_printf(text, "provider %s { %s  " SUBMIT " }\n"
	    "kind %s { provider = %s  model = 'none' }\n", v->name,
	    buf_text(&keys), v->name, v->name);
	return buf_status(text) == 0 ? 0 : EXIT_CODE_FAILED;
}

void
protected_host_add_stored(const struct conf_plan *p, struct vendor *v)
{
	char	*stored = directory_read_in(p->conf->secrets_dir, v->name,
		    PROTECTED_KEY_MAX + 1);
	char	*brought = v->key;

	if (brought != NULL) {
		v->key = protected_host_merge(brought, text_or_empty(stored));
		mem_free_secret(brought, strlen(brought));
	}
	mem_free_secret(stored, strlen(text_or_empty(stored)));
}

void
protected_host_remove_tokens(const char *state)
{
	char	 path[SITE_PATH_MAX];

	(void)snprintf(path, sizeof(path), "%s/state", state);
	recording_remove_credentials(path);
}

/* Only the keeper that stored them knew their providers. */
void
protected_host_remove_keys(const char *state)
{
	char		 path[SITE_PATH_MAX];
	DIR		*dir;
	struct dirent	*entry;
	bool		 is_swept = false;

	(void)snprintf(path, sizeof(path), "%s/secrets", state);
	if ((dir = opendir(path)) == NULL)
		return;
	while ((entry = readdir(dir)) != NULL) {
		if (!protected_host_is_name(entry->d_name))
			continue;
		/* After a crash, a key shows that tokens may be left. */
		if (!is_swept)
			protected_host_remove_tokens(state);
		is_swept = true;
		(void)unlinkat(dirfd(dir), entry->d_name, 0);
	}
	(void)closedir(dir);
}
