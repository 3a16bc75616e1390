/*
 * secrets.c - a sandbox's own keys.
 *
 * Each provider gets one, so that a reload can add a kind for any of them.
 */
#include <sys/stat.h>

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/codec.h"
#include "common/scope.h"
#include "common/statedir/sandbox.h"
#include "conf/conf.h"
#include "frontend/sandbox/sandbox.h"

#define MOCK_KEY	"sandbox"

enum { WEBHOOK_SECRET_BYTES = 24 };

/* It replaces a real key, or a program that would print one. */
static int
write_key(const struct site *s, const char *name)
{
	char file[NAME_MAX], path[SITE_PATH_MAX];
	SCOPED_TEXT char *old = NULL;
	struct stat st;

	(void)snprintf(file, sizeof(file), "secrets/%s", name);
	/* A link may lead to a service's secret. */
	if (lstat(directory_path(s, file, path), &st) == 0 &&
	    S_ISREG(st.st_mode))
		old = directory_read(s, file);
	if (old != NULL && strcmp(old, MOCK_KEY) == 0)
		return 0;
	return directory_write(s, file, MOCK_KEY);
}

/* It lasts through a restart, since the application has a copy. */
static int
write_webhook_secret(const struct site *s, const char *kind)
{
	unsigned char	 bytes[WEBHOOK_SECRET_BYTES];
	char		 text[2 * WEBHOOK_SECRET_BYTES] = "whsec_";
	char		 file[NAME_MAX], path[SITE_PATH_MAX];

	(void)snprintf(file, sizeof(file), "secrets/%s", kind);
	if (access(directory_path(s, file, path), F_OK) == 0)
		return 0;
	arc4random_buf(bytes, sizeof(bytes));
	text_base64(bytes, sizeof(bytes), text + strlen(text));
	return directory_write(s, file, text);
}

char *
secrets_read_key(const struct site *s)
{
	char	 secrets[SITE_PATH_MAX];

	return sandbox_read_key(directory_path(s, "secrets", secrets));
}

/* It lasts as well.  It is random, because it can start local programs. */
static int
write_gateway_key(const struct site *s)
{
	SCOPED_TEXT char *old = secrets_read_key(s);
	char key[64];

	if (old != NULL)
		return 0;
	(void)snprintf(key, sizeof(key), "sandbox-%08x%08x%08x\n", arc4random(),
	    arc4random(), arc4random());
	return directory_write(s, "secrets/" SANDBOX_KEY_NAME, key);
}

int
secrets_write(const struct site *s, const struct conf *conf)
{
	int rc;

	if ((rc = write_gateway_key(s)) != 0)
		return rc;
	for (size_t i = 0; i < conf->nproviders; i++) {
		const struct provider *p = conf->providers[i].provider;

		if ((rc = write_key(s, provider_secret_name(p))) != 0)
			return rc;
	}
	for (size_t i = 0; i < conf->nkinds; i++)
		if (conf->kinds[i].is_webhook &&
		    (rc = write_webhook_secret(s, conf->kinds[i].name)) != 0)
			return rc;
	return 0;
}
