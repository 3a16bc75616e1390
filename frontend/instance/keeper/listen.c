/*
 * listen.c - the address of the private gateway.
 */
#include <string.h>

#include "common/fdutil.h"
#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "frontend/instance/keeper/conf_plan.h"
#include "frontend/instance/message.h"
#include "frontend/lib/report/report.h"
#include "frontend/lib/server/service.h"

/* The address at which this machine reaches a server that listens there. */
static const char *
local_host(const char *host)
{
	if (strcmp(host, "0.0.0.0") == 0)
		return "127.0.0.1";
	if (strcmp(host, "[::]") == 0)
		return "[::1]";
	return host;
}

/* A gateway that cannot listen would be restarted without end, so try first. */
static int
use_address(struct conf_plan *p, const char *address)
{
	struct service	 s = { .name = "gateway", .listen = address, .fd = -1 };
	int		 rc = service_bind(p->site->cli, &s);

	if (rc == 0 && (s.port == 0 || strpbrk(address, "'\\") != NULL))
		rc = cli_usage(p->site->cli, "--listen takes an address and a "
		    "port, such as 0.0.0.0:8795");
	if (rc == 0)
		(void)snprintf(p->origin, sizeof(p->origin), "http://%s:%d",
		    local_host(s.host), s.port);
	fd_close(&s.fd);
	mem_free(s.host);
	return rc;
}

int
listen_put_section(struct conf_plan *p, struct buf *text)
{
	struct site *s = p->site;
	const char *address = message_get(&p->request, "listen");
	int rc;

	if (address == NULL) {
		if (s->gateway_port == 0)
			s->gateway_port = site_find_port(GATEWAY_PORT);
		(void)snprintf(p->origin, sizeof(p->origin),
		    "http://127.0.0.1:%d", s->gateway_port);
		address = p->origin + strlen("http://");
	} else if ((rc = use_address(p, address)) != 0) {
		return rc;
	}
	buf_printf(text, "gateway { listen = '%s'  owner = you }\n", address);
	return buf_status(text) == 0 ? 0 : EXIT_CODE_FAILED;
}
