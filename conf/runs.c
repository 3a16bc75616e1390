/*
 * runs.c - the labels and SDK variables of all provider files; see runs.h.
 */
#include "conf/runs.h"

#include <sys/stat.h>

#include <stdio.h>
#include <string.h>

#include "common/choice.h"
#include "common/err.h"
#include "common/jout.h"
#include "common/mem.h"
#include "common/scope.h"
#include "common/sha256.h"
#include "common/text.h"
#include "provider/identity.h"

#define SDK_PREFIX	"sdk."

enum { STAMPS = 999999937 };	/* a prime that json_count() can read */

int
conf_put_labels(const struct conf *conf, struct buf *out)
{
	for (size_t k = 0; k < conf->nkinds; k++) {
		const struct provider *p = conf->kinds[k].api;

		for (size_t i = 0; p != NULL && provider_label(p, i) != NULL;
		    i++)
			buf_printf(out, "%s%s", text_if(buf_left(out) > 0, " "),
			    provider_label(p, i));
	}
	return buf_status(out);
}

static void
put_list(const struct desc_item *item, struct buf *out)
{
	jout_array(out, item->key + strlen(SDK_PREFIX));
	for (size_t i = 0; i < item->nvalues; i++)
		jout_string(out, NULL, item->values[i]);
	jout_end_array(out);
}

int
conf_put_sdks(const struct conf *conf, struct buf *out)
{
	jout_array(out, NULL);
	for (size_t p = 0; p < conf->nproviders; p++) {
		const struct desc *d = conf->providers[p].desc;
		const struct desc_item *sdk = desc_find(d, SDK_PREFIX "keys");
		const struct desc_item *key = desc_find(d, "key");

		/* A key that another file names has its own variables. */
		if (sdk == NULL ||
		    (key != NULL && !text_is_same(key->file, sdk->file)))
			continue;
		jout_object(out, NULL);
		jout_string(out, "vendor",
		    provider_secret_name(conf->providers[p].provider));
		for (size_t i = 0; i < d->count; i++)
			if (strncmp(d->items[i].key, SDK_PREFIX,
			    strlen(SDK_PREFIX)) == 0)
				put_list(&d->items[i], out);
		jout_end_object(out);
	}
	jout_end_array(out);
	return buf_status(out);
}

int
conf_make_replay_id(const char *key_digest, const char *run, const char *nonce,
    char ret[REPLAY_ID_SIZE])
{
	SCOPED_TEXT char *text = mem_printf("%s %.*s %s", key_digest,
	    REPLAY_NONCE, nonce, run);
	char proof[SHA256_TEXT] = "";
	int rc = PO_ENOMEM;

	if (text != NULL)
		rc = sha256_text(text, strlen(text), proof);
	(void)snprintf(ret, REPLAY_ID_SIZE, "%.*s%.32s", REPLAY_NONCE, nonce,
	    proof);
	return rc;
}

/* A file that replaces another within one tick has another inode. */
int64_t
conf_stamp_key(const char *path)
{
	struct stat	 st;

	if (path == NULL || stat(path, &st) != 0)
		return 0;
	return 1 + ((int64_t)(st.st_ino % STAMPS) + st.st_mtim.tv_nsec +
	    (int64_t)st.st_mtim.tv_sec * 1000) % STAMPS;
}

bool
conf_lists_vendor(const char *list, const char *vendor)
{
	for (size_t len; *list != '\0'; list += len + (list[len] == ' ')) {
		len = strcspn(list, " ");
		if (len == strlen(vendor) && strncmp(list, vendor, len) == 0)
			return true;
	}
	return false;
}
