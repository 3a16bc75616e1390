/*
 * store.c - the store of files: whether it takes one, from here and with its
 * key.  That can only be tried: an empty object "payonce-doctor" stays there.
 */
#include "common/transfer/store.h"

#include <string.h>
#include <unistd.h>

#include "cli/cli.h"
#include "cli/doctor/doctor.h"
#include "common/conf/conf.h"
#include "common/mem.h"
#include "common/process/secret.h"

static void
try(struct doctor *d, const char *key)
{
	const struct conf_store		*c = &d->conf->store;
	const struct store_access	 s = { c->url, c->region, c->proxy,
					    key };
	char				 why[STORE_WHY];

	if (store_request(&s, "PUT", "payonce-doctor", -1, why) / 100 != 2)
		doctor_say(d, HEALTH_FAIL, "store", "correct its address, "
		    "region or key; results wait until it accepts them",
		    "%s rejects uploads: %s", s.url, why);
	else if (c->is_read &&
	    store_request(&s, "GET", "payonce-doctor", -1, why) != 200)
		doctor_say(d, HEALTH_WARN, "store", "give the key "
		    "s3:GetObject, or set store { read = no }", "%s accepts "
		    "uploads, but other hosts cannot read them: %s",
		    s.url, why);
	else
		doctor_say(d, HEALTH_OK, "store", NULL, "%s accepts uploads",
		    s.url);
}

void
doctor_store(struct doctor *d)
{
	char	*path = conf_store_secret(d->conf), *key = NULL;
	size_t	 len = 0;

	/* the line about the key says what is wrong with it */
	if (path != NULL && access(path, R_OK) == 0 &&
	    confine_read_secret(path, &key, &len) == 0)
		try(d, key);
	mem_free_secret(key, len);
	mem_free(path);
}
