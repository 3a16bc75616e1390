/*
 * base_url.c - the keys that send a provider's calls to the user's base URL.
 *
 * Workers refuse a name that resolves to a private address.  The user has
 * chosen this name, such as a company's proxy, so its addresses are allowed.
 */
#include <netdb.h>
#include <string.h>

#include "common/scope.h"
#include "common/text.h"
#include "conf/conf.h"
#include "frontend/instance/keeper/conf_plan.h"
#include "transfer/http.h"

/* Azure's APIs share an endpoint, but some go on from /openai to /openai/v1. */
static const char *
rest_of_base(const struct desc_item *shipped, const char *base)
{
	if (shipped == NULL || shipped->nvalues == 0)
		return "";

	const char *last = strrchr(base, '/');
	const char *path = strstr(shipped->values[0], "://");

	if (path == NULL || strstr(path, "{var:") == NULL ||
	    (path = strchr(path + 3, '/')) == NULL ||
	    strncmp(path, last, strlen(last)) != 0 || path[strlen(last)] != '/')
		return "";
	return path + strlen(last);
}

static bool
is_public(const struct addrinfo *a)
{
	const struct sockaddr_in *v4 = (const void *)a->ai_addr;
	const struct sockaddr_in6 *v6 = (const void *)a->ai_addr;

	if (a->ai_family == AF_INET6)
		return peer_is_public(&v6->sin6_addr, 16);
	return peer_is_public(&v4->sin_addr, 4);
}

static void
put_private(struct buf *list, const char *base, const char *name,
    const struct addrinfo *a)
{
	char host[NI_MAXHOST], port[NI_MAXSERV];

	if (is_public(a) || getnameinfo(a->ai_addr, a->ai_addrlen, host,
	    sizeof(host), port, sizeof(port),
	    NI_NUMERICHOST | NI_NUMERICSERV) != 0)
		return;
	if (strchr(host, '%') != NULL || strcmp(host, name) == 0 ||
	    (peer_is_fake(host) && peer_is_named_https(base)))
		return;
	buf_printf(list, a->ai_family == AF_INET6 ? ", '[%s]:%s'" : ", '%s:%s'",
	    host, port);
}

static void
put_addresses(struct buf *list, const char *base)
{
	const struct addrinfo hints = { .ai_socktype = SOCK_STREAM };
	const char *start = strstr(base, "://") + 3;
	const char *port = base[4] == 's' ? "443" : "80";
	char name[NI_MAXHOST], *colon;
	struct addrinfo *found;

	(void)snprintf(name, sizeof(name), "%.*s", (int)strcspn(start, "/"),
	    start);
	if ((colon = strrchr(name, ':')) != NULL) {
		*colon = '\0';
		port = colon + 1;
	}
	if (*name == '[' || getaddrinfo(name, port, &hints, &found) != 0)
		return;
	for (struct addrinfo *a = found; a != NULL; a = a->ai_next)
		put_private(list, base, name, a);
	freeaddrinfo(found);
}

int
base_url_put_keys(const struct conf_plan *p, const struct desc *d,
    const char *base, struct buf *keys)
{
	const struct desc_item *hosts = desc_find(d, "hosts");
	SCOPED_BUF struct buf list = { .max = 65536 };

	buf_printf(keys, "base = '%s%s'", base,
	    rest_of_base(desc_find(d, "base"), base));
	if (hosts == NULL || !text_is_same(hosts->file, p->site->conf))
		put_addresses(&list, base);
	if (buf_left(&list) == 0)
		return buf_status(keys);
	/* A list in payonce.conf replaces that of the provider file. */
	for (size_t i = 0; hosts != NULL && i < hosts->nvalues; i++)
		buf_printf(&list, ", '%s'", hosts->values[i]);
	if (buf_status(&list) != 0)
		return buf_status(&list);
	buf_printf(keys, " hosts = {%s}", buf_text(&list) + 2);
	return buf_status(keys);
}
