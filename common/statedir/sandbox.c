/*
 * sandbox.c - reads the files that mark a sandbox; see sandbox.h.
 */
#include "common/scope.h"
#include "common/statedir/sandbox.h"

#include <limits.h>
#include <regex.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/fdutil.h"
#include "common/mem.h"
#include "common/num.h"

enum { KEY_MAX = 256 };

int
sandbox_mock_port(const char *state_dir)
{
	SCOPED_TEXT char *text = NULL;
	char path[PATH_MAX];
	int64_t port;

	(void)snprintf(path, sizeof(path), "%s/../" SANDBOX_PORT, state_dir);
	if (access(path, F_OK) != 0)
		return 0;
	if (fd_read_file(path, sizeof("65535\n"), &text, NULL) != 0)
		return -1;
	text[strcspn(text, "\n")] = '\0';
	if (num_parse_i64(text, 1, 65535, &port) != 0)
		return -1;
	return (int)port;
}

bool
sandbox_takes_any_key(const char *secrets_dir)
{
	char	 path[PATH_MAX];

	(void)snprintf(path, sizeof(path), "%s/" SANDBOX_ANY_KEY_NAME,
	    secrets_dir);
	return access(path, F_OK) == 0;
}

char *
sandbox_read_key(const char *secrets_dir)
{
	SCOPED_TEXT char *key = NULL;
	char path[PATH_MAX];

	(void)snprintf(path, sizeof(path), "%s/" SANDBOX_KEY_NAME, secrets_dir);
	if (fd_read_file(path, KEY_MAX, &key, NULL) != 0)
		return NULL;
	key[strcspn(key, "\n")] = '\0';
	if (key[0] == '\0')
		return NULL;
	return scope_take(&key);
}

bool
sandbox_is_loopback(const char *url)
{
	regex_t	 loopback;
	bool	 is_so;

	if (regcomp(&loopback, "^https?://(localhost|\\[::1]|"
	    "127(\\.(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])){3})"
	    "(:[0-9]+)?([/?][!-~]*)?$", REG_EXTENDED | REG_NOSUB) != 0)
		return false;
	is_so = regexec(&loopback, url, 0, NULL, 0) == 0;
	regfree(&loopback);
	return is_so;
}
