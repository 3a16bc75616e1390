/*
 * network.c - turns a command's proxy variables and certificates into keys of
 * its providers.
 *
 * A proxy's URL may have a password.  It is stored only in payonce.conf, which
 * is rewritten when the vendors' keys are removed.
 */
#include <dirent.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/choice.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "common/text.h"
#include "conf/conf.h"
#include "frontend/instance/keeper/conf_plan.h"
#include "frontend/instance/message.h"
#include "frontend/lib/report/report.h"
#include "transfer/proxy.h"

enum { HTTPS, HTTP, ALL, NO, VARIABLES };

/* As in curl and Python, the name in lower case takes precedence. */
static const char *const	names[VARIABLES][2] = {
	{ "https_proxy", "HTTPS_PROXY" }, { "http_proxy", "HTTP_PROXY" },
	{ "all_proxy", "ALL_PROXY" }, { "no_proxy", "NO_PROXY" }
};

/* The whole "NAME=VALUE", or NULL. */
static const char *
find_variable(const struct buf *request, int which)
{
	for (size_t i = 0; i < 2; i++) {
		const size_t	 len = strlen(names[which][i]);
		const char	*v = NULL;

		while ((v = message_next(request, "env", v)) != NULL)
			if (strncmp(v, names[which][i], len) == 0 &&
			    v[len] == '=' && v[len + 1] != '\0')
				return v;
	}
	return NULL;
}

static const char *
find_proxy(const struct buf *request, int scheme)
{
	return text_or(find_variable(request, scheme),
	    find_variable(request, ALL));
}

static void
put_quoted(struct buf *b, const char *prefix, const char *text, size_t len)
{
	buf_printf(b, "'%s", prefix);
	for (size_t i = 0; i < len; i++) {
		if (strchr("'\\", text[i]) != NULL)
			buf_putc(b, '\\');
		buf_putc(b, text[i]);
	}
	buf_putc(b, '\'');
}

/* As for Python and Node.js, the last '@' ends the password. */
static int
put_url(struct buf *keys, const char *scheme, const char *rest)
{
	const char *host = strrchr(rest, '@');
	SCOPED_BUF struct buf url = { .max = MESSAGE_MAX };

	for (; *rest != '\0'; rest++)
		if (host != NULL && rest < host && strchr("@/?#", *rest))
			buf_printf(&url, "%%%02X", (unsigned int)*rest);
		else
			buf_putc(&url, *rest);
	put_quoted(keys, scheme, buf_text(&url), buf_left(&url));
	return buf_status(&url);
}

/* The value is never shown, because of its password. */
static int
put_proxy(const struct conf_plan *p, const char *variable, struct buf *keys)
{
	const char	*url = strchr(variable, '=') + 1;
	const char	*rest = strstr(url, "://"), *scheme = NULL;

	if (rest == NULL || strncasecmp(url, "http://", 7) == 0)
		scheme = "http://";
	else if (strncasecmp(url, "https://", 8) == 0)
		scheme = "https://";
	else if (strncasecmp(url, "socks5://", 9) == 0 ||
	    strncasecmp(url, "socks5h://", 10) == 0)
		scheme = "socks5h://";
	rest = rest != NULL ? rest + 3 : url;
	if (scheme != NULL && *rest != '\0' &&
	    strpbrk(rest, " \t\r\n") == NULL) {
		buf_puts(keys, " proxy = ");
		return put_url(keys, scheme, rest);
	}
	cli_fail(p->site->cli, "correct or unset that variable", "%.*s must be "
	    "a URL such as http://HOST:PORT; https and socks5 also work",
	    (int)(url - 1 - variable), variable);
	return EXIT_CODE_FAILED;
}

static void
put_exceptions(const struct vendor *v, bool is_for_http, struct buf *keys)
{
	static const char blanks[] = ", \t\r\n";
	const char *variable = text_or(find_variable(&v->options, NO), "=");
	const char *at = strchr(variable, '=') + 1;
	const char *comma = text_if(!is_for_http, ", ");

	buf_printf(keys, " no_proxy = {%s", text_if(!is_for_http, "'http://'"));
	for (at += strspn(at, blanks); *at != '\0'; at += strspn(at, blanks)) {
		const size_t len = strcspn(at, blanks);

		buf_puts(keys, comma);
		put_quoted(keys, "", at, len);
		comma = ", ";
		at += len;
	}
	buf_putc(keys, '}');
}

/*
 * A provider has one proxy, that of its base URL's scheme.  Requests are
 * tunneled, and no proxy would do that for a plain server on loopback.
 */
static bool
uses_http_proxy(const struct vendor *v, const char *base)
{
	return strncmp(base, "http://", 7) == 0 &&
	    find_proxy(&v->options, HTTP) != NULL &&
	    !proxy_is_bypassed("127.0.0.0/8", base) &&
	    !proxy_is_bypassed("::1", base) &&
	    !proxy_is_bypassed("localhost", base);
}

int
network_put_keys(const struct conf_plan *p, const struct vendor *v,
    const struct desc *d, const char *base, struct buf *keys)
{
	const bool is_for_http = uses_http_proxy(v, base);
	const char *variable = find_proxy(&v->options,
	    is_for_http ? HTTP : HTTPS);
	const char *file = message_get(&v->options, "ca_file");
	char path[SITE_PATH_MAX];

	if (variable != NULL && desc_find(d, "proxy") == NULL) {
		if (put_proxy(p, variable, keys) != 0)
			return EXIT_CODE_FAILED;
		if (desc_find(d, "no_proxy") == NULL)
			put_exceptions(v, is_for_http, keys);
	}
	if (file != NULL && desc_find(d, "ca_file") == NULL) {
		(void)directory_path(p->site, file, path);
		buf_puts(keys, " ca_file = ");
		put_quoted(keys, "", path, strlen(path));
	}
	return buf_status(keys) == 0 ? 0 : EXIT_CODE_FAILED;
}

int
network_read(const struct site *s, const struct buf *request, struct buf *ret)
{
	const char	*pem = message_get(request, "certificates");
	char		 digest[SHA256_TEXT], file[48], path[SITE_PATH_MAX];

	for (int i = 0; i < VARIABLES; i++)
		if (!message_add(ret, "env", find_variable(request, i)))
			return EXIT_CODE_FAILED;
	if (pem == NULL)
		return 0;
	if (sha256_text(pem, strlen(pem), digest) != 0)
		return EXIT_CODE_FAILED;
	(void)snprintf(file, sizeof(file), "certificates-%.16s.pem", digest);
	if (!message_add(ret, "ca_file", file))
		return EXIT_CODE_FAILED;
	/* A confined worker could not open a new file of the same name. */
	if (access(directory_path(s, file, path), R_OK) == 0)
		return 0;
	return directory_write(s, file, pem);
}

void
network_remove_certificates(const struct site *s)
{
	DIR		*dir = opendir(s->dir);
	struct dirent	*entry;

	if (dir == NULL)
		return;
	while ((entry = readdir(dir)) != NULL)
		if (fnmatch("certificates-????????????????.pem", entry->d_name,
		    0) == 0)
			(void)unlinkat(dirfd(dir), entry->d_name, 0);
	(void)closedir(dir);
}

void
network_hide_variables(void)
{
	for (int i = 0; i < VARIABLES; i++) {
		(void)unsetenv(names[i][0]);
		(void)unsetenv(names[i][1]);
	}
}

/* put_url() has left one '@' in such a URL, and no blank. */
void
network_remove_passwords(const struct conf_plan *p)
{
	SCOPED_TEXT char *text = directory_read(p->site, "payonce.conf");
	char *at = text, *user, *host;
	bool is_changed = false;

	while (at != NULL && (at = strstr(at, " proxy = '")) != NULL) {
		at += strlen(" proxy = '");
		host = memchr(at, '@', strcspn(at, " \n"));
		if (host == NULL || (user = memmem(at, (size_t)(host - at),
		    "://", 3)) == NULL)
			continue;
		memmove(user + 3, host + 1, strlen(host));
		is_changed = true;
	}
	if (is_changed)
		(void)directory_write(p->site, "payonce.conf", text);
}

bool
network_differs(const struct buf *a, const struct buf *b)
{
	for (int i = 0; i < VARIABLES; i++)
		if (!text_is_same(find_variable(a, i), find_variable(b, i)))
			return true;
	return !text_is_same(message_get(a, "ca_file"),
	    message_get(b, "ca_file"));
}
