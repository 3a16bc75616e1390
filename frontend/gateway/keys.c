/*
 * keys.c - which client keys the gateway accepts.
 *
 * After a reload the previous server still has its keep-alive connections, and
 * its sandbox hides gateway.users.  So the monitor publishes the keys in shared
 * memory, and a key must be both there and in the server's own copy.
 */
#include <sys/mman.h>

#include <stdatomic.h>
#include <string.h>
#include <unistd.h>

#include "common/err.h"
#include "common/fdutil.h"
#include "common/log.h"
#include "common/mem.h"
#include "common/process/secret.h"
#include "common/scope.h"
#include "conf/runs.h"
#include "frontend/gateway/gateway.h"
#include "frontend/gateway/run/adopted_key.h"
#include "provider/identity.h"
#include "provider/protected_host.h"

#define MARKER	"gateway" ACCOUNTS_MARKER

/* The monitor fills the table that is not in use, then advances generation. */
struct keys {
	atomic_uint	 generation;
	struct accounts	 tables[2];
	struct account	 lists[2][ACCOUNTS_MAX];
};

struct keys *
keys_map(void)
{
	struct keys	*k = mmap(NULL, sizeof(*k), PROT_READ | PROT_WRITE,
			    MAP_SHARED | MAP_ANONYMOUS, -1, 0);

	if (k == MAP_FAILED)
		fatal("cannot map the table of client keys");
	k->tables[0].list = k->lists[0];
	k->tables[1].list = k->lists[1];
	return k;
}

void
keys_unmap(struct keys *k)
{
	(void)munmap(k, sizeof(*k));
}

/* With the marker, losing gateway.users does not open the gateway. */
static void
write_marker(const char *state_dir)
{
	SCOPED_TEXT char *path = mem_printf("%s/" MARKER, state_dir);

	if ((path == NULL || access(path, F_OK) != 0) &&
	    fd_replace_file(state_dir, MARKER, "The gateway requires client "
	    "keys while this file exists.\n") != 0)
		log_warn("cannot write %s/" MARKER ". If gateway.users is "
		    "lost, a restart will admit callers that have a vendor's "
		    "key in place of a client key. Correct this error, and "
		    "reload", state_dir);
}

bool
keys_read(struct gateway *g)
{
	struct accounts	*a = &g->clients;

	mem_free(a->list);
	accounts_read(g->conf, "gateway", a);
	a->are_required |= g->keys->tables[g->keys->generation & 1]
	    .are_required;
	/* Only the monitor gets here, so no call points into the list. */
	for (size_t i = 0; i < a->count; i++)
		if (a->list[i].is_bound && conf_bind_client(
		    (struct conf *)g->conf, a->list[i].name) != 0)
			fatalx("out of memory for the clients");
	if (a->problem[0] != '\0')
		cli_fail(&g->cli, ACCOUNTS_REPAIR, "%s", a->problem);
	return a->problem[0] == '\0';
}

void
keys_publish(const struct gateway *g)
{
	const struct accounts	*a = &g->clients;
	const unsigned int	 next = (g->keys->generation + 1) & 1;

	if (a->count > 0)
		memcpy(g->keys->lists[next], a->list,
		    a->count * sizeof(*a->list));
	g->keys->tables[next].count = a->count;
	g->keys->tables[next].are_required = a->are_required;
	g->keys->generation++;
	if (a->has_file)
		write_marker(g->conf->state_dir);
}

enum key_check
keys_check(const struct gateway *g, const char *key, char ret[CLIENT_MAX])
{
	const struct accounts	*current;
	const struct account	*account;
	char			 hash[SHA256_TEXT];
	unsigned int		 generation;
	bool			 is_required, is_listed;

	do {
		generation = g->keys->generation;
		current = &g->keys->tables[generation & 1];
		is_required = current->are_required || g->clients.are_required;
		/* A sandbox's printed key is one client under any scheme. */
		is_listed = (is_required || g->is_sandbox) &&
		    accounts_find(current, key) != NULL;
		atomic_thread_fence(memory_order_acquire);
	} while (generation != g->keys->generation);
	if (is_listed) {
		if ((account = accounts_find(&g->clients, key)) == NULL)
			return KEY_TOO_NEW;
		(void)snprintf(ret, CLIENT_MAX, "%s", account->name);
		return KEY_VALID;
	}
	if (sha256_text(key, strlen(key), hash) < 0)
		return KEY_TOO_NEW;
	(void)snprintf(ret, CLIENT_MAX, "%.*s", HASHED_NAME_LEN, hash);
	hashed_names_resolve(&g->names, ret);
	if (is_required)
		return KEY_UNKNOWN;
	return g->is_sandbox ? KEY_VALID : KEY_NO_CLIENTS;
}

static void
add_digests(struct gateway *g, const struct conf_kind *account, const char *key)
{
	const struct conf_kind	*k = g->conf->kinds;
	char			 digest[KEY_DIGEST];

	for (; k < g->conf->kinds + g->conf->nkinds; k++)
		if (k->account == account &&
		    provider_digest_key(k->api, key, digest) == 0 &&
		    strstr(buf_text(&g->key_digests), digest) == NULL)
			(void)buf_printf(&g->key_digests, "%s ", digest);
}

static char *
index_of(const struct conf_kind *account, const char *key)
{
	char	 index[PROTECTED_INDEX_MAX];

	if (!provider_is_protected(account->api))
		return NULL;
	protected_host_index(key, index);
	return mem_strdup(index);
}

static bool
is_key(const struct vendor_key *k, const char *hash)
{
	if (k->index != NULL)
		return strstr(k->index, hash) != NULL;
	return strcmp(hash, k->digest) == 0;
}

/* Only a service without clients takes the key in place of a client's. */
static void
name_account(struct gateway *g, const struct conf_kind *account,
    const char *key)
{
	if (g->clients.are_required || g->is_sandbox)
		return;
	if (hashed_names_add_key(&g->names, account->api, key) != 0)
		fatalx("out of memory for the names of the accounts");
}

/* The monitor erases each key before it forks a server. */
static void
read_vendor(struct gateway *g, const struct conf_kind *account,
    struct vendor_key *ret)
{
	SCOPED_TEXT char *path = conf_secret_path(g->conf, account->provider);
	char *key;
	size_t len;

	ret->stamp = conf_stamp_key(path);
	if (ret->stamp != 0 && confine_read_secret(path, &key, &len) == 0) {
		(void)sha256_text(key, len, ret->digest);
		if (g->conf->gateway.owner != NULL)
			add_digests(g, account, key);
		ret->index = index_of(account, key);
		name_account(g, account, key);
		mem_free_secret(key, len);
	}
	ret->is_adopted = adopted_key_is_marked(path);
}

int
keys_read_vendors(struct gateway *g)
{
	const struct conf *conf = g->conf;

	buf_init(&g->key_digests, (conf->nkinds + 1) * KEY_DIGEST);
	hashed_names_init(&g->names);
	if (conf->gateway.owner == NULL && g->clients.are_required)
		return 0;
	g->vendor_keys = mem_array(conf->nkinds + 1, sizeof(*g->vendor_keys));
	if (g->vendor_keys == NULL)
		return PO_ENOMEM;
	for (size_t i = 0; i < conf->nkinds; i++)
		if (conf->kinds[i].account == &conf->kinds[i])
			read_vendor(g, &conf->kinds[i], &g->vendor_keys[i]);
	return 0;
}

void
keys_free_vendors(struct gateway *g)
{
	for (size_t i = 0; g->vendor_keys != NULL && i < g->conf->nkinds; i++)
		mem_free(g->vendor_keys[i].index);
	mem_free(g->vendor_keys);
	hashed_names_done(&g->names);
}

static bool
hash_without_scheme(const char *key, char ret[SHA256_TEXT])
{
	if (strchr(key, ' ') != NULL)	/* "Bearer", "Token", "Key" */
		key = strrchr(key, ' ') + 1;
	return sha256_text(key, strlen(key), ret) == 0;
}

const struct conf_kind *
keys_find_vendor(const struct gateway *g, const char *key, const char *url)
{
	const struct conf_kind	*kinds = g->conf->kinds;
	char			 hash[SHA256_TEXT];

	if (g->vendor_keys == NULL || !hash_without_scheme(key, hash))
		return NULL;
	for (size_t i = 0; i < g->conf->nkinds; i++)
		if (is_key(&g->vendor_keys[i], hash) &&
		    conf_has_prefix(g->conf, &kinds[i], url))
			return &kinds[i];
	return NULL;
}

const struct vendor_key *
keys_find_any_vendor(const struct gateway *g, const char *key)
{
	char	 hash[SHA256_TEXT];

	/* A key file may be empty, for a server that needs no key. */
	if (key[0] == '\0' || key[strlen(key) - 1] == ' ')
		return NULL;
	if (g->vendor_keys == NULL || !hash_without_scheme(key, hash))
		return NULL;
	for (size_t i = 0; i < g->conf->nkinds; i++)
		if (strcmp(hash, g->vendor_keys[i].digest) == 0)
			return &g->vendor_keys[i];
	return NULL;
}

/* Accounts at different addresses may share a key. */
bool
keys_is_of_kind(const struct gateway *g, const struct vendor_key *key,
    const struct conf_kind *k)
{
	const struct vendor_key	*own;

	if (k->account == NULL)
		return false;
	own = &g->vendor_keys[k->account - g->conf->kinds];
	return strcmp(own->digest, key->digest) == 0;
}
