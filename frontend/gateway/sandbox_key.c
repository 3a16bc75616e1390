/*
 * sandbox_key.c - admits the key that `payonce sandbox` prints.
 *
 * Unlike the other keys that a sandbox takes, it may order local kinds, set
 * customers' limits and decide about its parked tasks, and it stays valid when
 * clients are added.  It makes no other key necessary.
 */
#include <string.h>

#include "common/log.h"
#include "common/mem.h"
#include "common/scope.h"
#include "common/statedir/sandbox.h"
#include "conf/conf.h"
#include "frontend/gateway/gateway.h"

#define MAX_LIMIT	"1000000000"

/*
 * Until a client is added, keys_check() names a caller after the digest of its
 * whole header.  The account has that name, and so keeps its tasks afterwards.
 */
static bool
read_account(const char *secrets_dir, struct account *ret)
{
	SCOPED_TEXT char *key = sandbox_read_key(secrets_dir);

	if (key == NULL)
		return false;

	SCOPED_TEXT char *header = mem_printf("Bearer %s", key);
	char digest[SHA256_TEXT];

	if (header == NULL || sha256_text(header, strlen(header), digest) != 0)
		return false;
	*ret = (struct account){ .is_bound = false };
	(void)snprintf(ret->name, sizeof(ret->name), "%.12s", digest);
	return sha256_text(key, strlen(key), ret->hash) == 0;
}

/*
 * The owner's runs have the preload.  Only this process knows the owner, so a
 * sandbox has no kinds for unlisted paths, and no vendor's key stands for it.
 */
static bool
grant_rights(struct conf *conf, const char *name)
{
	if (conf_allow_all_kinds(conf, name) != 0)
		return false;

	struct conf_client *client =
	    (struct conf_client *)conf_find_client(conf, name);

	client->may_decide = true;
	if (client->max_limit == NULL)
		client->max_limit = mem_strdup(MAX_LIMIT);
	if (conf->mock_port == 0)
		return client->max_limit != NULL;
	mem_free(conf->gateway.owner);
	conf->gateway.owner = mem_strdup(name);
	return client->max_limit != NULL && conf->gateway.owner != NULL;
}

void
sandbox_key_admit(struct gateway *g)
{
	struct accounts	*all = &g->clients;
	struct account	 account, *grown;

	if (!g->is_sandbox || all->count == ACCOUNTS_MAX ||
	    !read_account(g->conf->secrets_dir, &account))
		return;
	grown = mem_grow(all->list, all->count + 1, sizeof(*grown));
	if (grown == NULL)
		fatalx("out of memory for the clients");
	all->list = grown;
	all->list[all->count++] = account;
	/* As in keys_read(), no call points into the configuration yet. */
	if (!grant_rights((struct conf *)g->conf, account.name))
		fatalx("out of memory for the clients");
}
