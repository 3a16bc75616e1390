/*
 * adopted_key.c - keeps an adopted key from those who lack it.
 */
#include "frontend/gateway/run/adopted_key.h"

#include <string.h>
#include <unistd.h>

#include "common/log.h"
#include "common/mem.h"
#include "common/scope.h"
#include "conf/runs.h"
#include "frontend/gateway/call.h"
#include "provider/forward.h"
#include "provider/protected_host.h"

enum { KINDS_MAX = 1 << 20 };

bool
adopted_key_is_marked(const char *key_path)
{
	if (key_path == NULL)
		return true;

	SCOPED_TEXT char *path = mem_printf("%s" ADOPTED_SUFFIX, key_path);

	return path == NULL || access(path, F_OK) == 0;
}

bool
adopted_key_has_kind(const struct gateway *g, const struct conf_kind *k)
{
	return g->vendor_keys != NULL && k->account != NULL &&
	    g->vendor_keys[k->account - g->conf->kinds].is_adopted;
}

/* The relay adds no key to such a request. */
static bool
is_keyless(const struct call *c)
{
	return c->route.is_unlisted && c->route.url.what == SERVED_FREE &&
	    text_is_same(header_find(c->caller.request, PRELOAD_HEADER),
	    "keyless");
}

/* A protected host gets only the credentials that the request itself had. */
static bool
has_presented(const struct call *c)
{
	const struct gateway	*g = c->gateway;
	const char		*index = g->vendor_keys[c->route.kind->account -
				    g->conf->kinds].index;
	const char		*references = header_find(c->caller.request,
				    PROTECTED_HEADER);

	if (index == NULL)
		return c->key_kind != NULL || is_keyless(c) ||
		    c->ticket.has_bytes;
	return references == NULL ||
	    (c->key_kind != NULL && protected_host_has_all(index, references));
}

bool
adopted_key_refuse(struct call *c)
{
	if (!adopted_key_has_kind(c->gateway, c->route.kind) ||
	    has_presented(c) || adopted_key_is_replay(c->gateway, &c->run))
		return false;
	caller_fail(&c->caller, 401, "no_such_client", "That vendor's key was "
	    "adopted from a program, and serves only a request that presents "
	    "it. Send that key, or export it for `payonce run`.");
	return true;
}

char *
adopted_key_list_others(const struct call *c)
{
	const struct conf *conf = c->gateway->conf;
	SCOPED_BUF struct buf list = { .max = KINDS_MAX };
	bool has_adopted = false;

	/* No kind has this name, and an empty list would allow all. */
	if (buf_putc(&list, '-') != 0)
		fatalx("out of memory for the list of kinds");
	for (const struct conf_kind *k = conf->kinds;
	    k < conf->kinds + conf->nkinds; k++)
		if (adopted_key_has_kind(c->gateway, k))
			has_adopted = true;
		else if (conf_client_allows(c->rights, k->name))
			(void)buf_printf(&list, " %s", k->name);
	if (!has_adopted)
		return NULL;
	return buf_steal(&list, NULL);
}

bool
adopted_key_is_replay(const struct gateway *g, const struct run_call *run)
{
	char	 id[REPLAY_ID_SIZE];

	if (strlen(run->attempt) != REPLAY_ID_SIZE - 1)
		return false;
	for (size_t i = 0; i < g->clients.count; i++)
		if (text_is_same(g->clients.list[i].name,
		    g->conf->gateway.owner))
			return conf_make_replay_id(g->clients.list[i].hash,
			    run->name, run->attempt, id) == 0 &&
			    strcmp(id, run->attempt) == 0;
	return false;
}
