/*
 * certificates.c - collects the certificates that the environment names.
 *
 * A program may use any SDK, so each SDK's variable counts.  Only SSL_CERT_FILE
 * replaces the system's certificates, since every other one is ignored by some
 * SDKs, whose vendors must stay reachable.
 */
#include <glob.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>

#include "common/err.h"
#include "common/fdutil.h"
#include "common/mem.h"
#include "common/scope.h"
#include "frontend/instance/command/request.h"
#include "frontend/instance/message.h"
#include "frontend/lib/report/report.h"
#include "transfer/trust.h"

#define BEGIN	"-----BEGIN "
#define END	"CERTIFICATE-----"

enum { FILE_MAX = 2 << 20 };

/* Returns why it has added none, or NULL.  A private key is left out. */
static const char *
add_file(struct buf *pem, const char *path)
{
	const size_t	 before = buf_left(pem);
	char		*text = NULL, *end;
	size_t		 len = 0;
	int		 rc = fd_read_file(path, FILE_MAX, &text, &len);

	for (char *at = text; rc == 0 && (at = strstr(at, BEGIN)) != NULL &&
	    (end = strstr(at, "-----END ")) != NULL; at = end) {
		const int	 size = (int)(end - at + (ptrdiff_t)strcspn(end,
				    "\r\n"));

		if (memmem(end, (size_t)(at + size - end), END, strlen(END)) !=
		    NULL)
			rc = buf_printf(pem, "%.*s\n", size, at);
	}
	mem_free_secret(text, len);
	if (rc != 0)
		return po_strerrno(rc);
	if (buf_left(pem) == before)
		return "it has no certificate in PEM format";
	return NULL;
}

/* OpenSSL finds a directory's certificates by the hashes in their names. */
static void
add_directories(struct buf *pem, const char *list)
{
	SCOPED_TEXT char *copy = mem_strdup(list);

	for (char *next = copy; next != NULL;) {
		SCOPED_TEXT char *pattern = mem_printf("%s/????????.[0-9]",
		    strsep(&next, ":"));
		SCOPED(globfree) glob_t g = {};

		if (glob(pattern, 0, NULL, &g) != 0)
			continue;
		for (size_t i = 0; i < g.gl_pathc; i++)
			(void)add_file(pem, g.gl_pathv[i]);
	}
}

bool
certificates_add(const struct cli *cli, struct buf *m)
{
	static const char *const names[] = { "SSL_CERT_FILE",
	    "REQUESTS_CA_BUNDLE", "CURL_CA_BUNDLE", "NODE_EXTRA_CA_CERTS",
	    "AWS_CA_BUNDLE" };
	SCOPED_BUF struct buf pem = { .max = MESSAGE_MAX / 2 };
	const char *path, *why;
	bool is_added = true, has_system = true;

	for (size_t i = 0; i < countof(names); i++) {
		if ((path = getenv(names[i])) == NULL || path[0] == '\0')
			continue;
		has_system &= i > 0;
		if ((why = add_file(&pem, path)) == NULL)
			continue;
		if (i == 0)
			cli_fail(cli, "correct or unset that variable",
			    "%s=%s cannot be used: %s", names[i], path, why);
		else
			cli_fail(cli, NULL, "%s=%s is ignored: %s", names[i],
			    path, why);
		is_added &= i > 0;
	}
	if ((path = getenv("SSL_CERT_DIR")) != NULL && path[0] != '\0')
		add_directories(&pem, path);
	if (buf_left(&pem) > 0 && has_system && trust_system_file() != NULL)
		(void)add_file(&pem, trust_system_file());
	is_added &= buf_left(&pem) == 0 ||
	    message_add(m, "certificates", buf_text(&pem));
	return is_added;
}
