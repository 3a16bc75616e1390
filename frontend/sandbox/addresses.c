/*
 * addresses.c - chooses the sandbox's ports, and tells scripts about them.
 *
 * A free port may belong to a service that is down for a moment, whose
 * application would then take the mock's results for real ones.
 */
#include <ctype.h>
#include <stdcountof.h>
#include <string.h>
#include <unistd.h>

#include "common/num.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "frontend/lib/report/report.h"
#include "frontend/sandbox/sandbox.h"

#define ENV_FILE	"sandbox.env"
#define LOOPBACK	"127.0.0.1:"

enum {
	SANDBOX_GATEWAY_PORT = 8780,
	SANDBOX_CONSOLE_PORT = 8781,
	ENV_MAX = 64 << 10
};

/* Any mention counts, since a webhook's or a proxy's port is taken as well. */
static bool
mentions_port(const char *text, int port)
{
	char	 number[16];
	int	 len = snprintf(number, sizeof(number), "%d", port);

	for (const char *at = text; (at = strstr(at, number)) != NULL; at++)
		if (at > text && strchr(":=", at[-1]) != NULL &&
		    !isdigit((unsigned char)at[len]))
			return true;
	return false;
}

bool
addresses_is_reserved(const struct sandbox_settings *own, int port)
{
	return port == GATEWAY_PORT || port == CONSOLE_PORT ||
	    mentions_port(buf_text(&own->original), port);
}

int
addresses_find_port(const struct sandbox_settings *own, int usual)
{
	int	 port;

	port = site_find_port(addresses_is_reserved(own, usual) ? 0 : usual);
	while (port != 0 && addresses_is_reserved(own, port))
		port = site_find_port(0);
	return port;
}

int
addresses_read_listen(struct cli *cli, const char *address, int *ret_port)
{
	int64_t	 port;

	if (strncmp(address, LOOPBACK, strlen(LOOPBACK)) != 0 ||
	    num_parse_i64(address + strlen(LOOPBACK), 1, 65535, &port) != 0)
		return cli_usage(cli, "--listen takes 127.0.0.1 and a port, "
		    "such as 127.0.0.1:8780, not \"%.100s\"", address);
	*ret_port = (int)port;
	return 0;
}

int
addresses_choose(struct site *s, const struct sandbox_settings *own)
{
	if (own->gateway_port == 0)
		s->gateway_port = addresses_find_port(own,
		    SANDBOX_GATEWAY_PORT);
	else
		s->gateway_port = site_find_port(own->gateway_port);
	if (own->gateway_port != 0 && s->gateway_port != own->gateway_port) {
		cli_fail(s->cli, "name another port, or omit --listen",
		    "cannot listen on " LOOPBACK "%d", own->gateway_port);
		return EXIT_CODE_FAILED;
	}
	return site_add_console(s, addresses_find_port(own,
	    SANDBOX_CONSOLE_PORT));
}

int
addresses_publish(const struct site *s, const char *key)
{
	char url[32];
	const char *const	 variables[][2] = {
		{ "PAYONCE_URL", url }, { "PAYONCE_KEY", key },
		{ "PAYONCE_CONF", s->conf }, { "PAYONCE_CONSOLE", s->console },
		{ "PAYONCE_DATABASE", s->conninfo } };
	SCOPED_BUF struct buf text = { .max = ENV_MAX };

	(void)snprintf(url, sizeof(url), "http://" LOOPBACK "%d",
	    s->gateway_port);
	for (size_t i = 0; i < countof(variables); i++) {
		SCOPED_TEXT char *quoted = words_quote(variables[i][1]);

		if (quoted == NULL)
			return EXIT_CODE_FAILED;
		buf_printf(&text, "export %s=%s\n", variables[i][0], quoted);
	}
	if (buf_status(&text) != 0)
		return EXIT_CODE_FAILED;
	return directory_write(s, ENV_FILE, buf_text(&text));
}

void
addresses_withdraw(const struct site *s)
{
	char	 path[SITE_PATH_MAX];

	(void)unlink(directory_path(s, ENV_FILE, path));
}
