/*
 * hashed_names.c - the names of callers that send a vendor's key.
 *
 * A caller's name is part of its idempotency keys and receipts, so under a new
 * one its repeats would be bought again.  Without a client key, the name is the
 * hash of the first key that the account had.  It is recorded in state_dir,
 * which outlasts a restore, and in the database, which a new host can ask.
 *
 * The hash covers the scheme in front of the key.  So an account is here a key
 * file together with a scheme, such as "openai Bearer".
 */
#include <errno.h>
#include <stdcountof.h>
#include <string.h>

#include "common/choice.h"
#include "common/err.h"
#include "common/fdutil.h"
#include "common/log.h"
#include "common/mem.h"
#include "common/scope.h"
#include "frontend/gateway/gateway.h"
#include "provider/identity.h"

#define NAMES_FILE	"gateway.names"

enum {
	NAME_AT = HASHED_NAME_LEN + 1,
	ACCOUNT_AT = 2 * NAME_AT,
	NAMES_MAX = 1 << 22
};

struct line {
	char	 hash[HASHED_NAME_LEN + 1];
	char	 name[HASHED_NAME_LEN + 1];
	char	 account[512];
};

/* Reads the next well-formed line, and advances the text.  False at its end. */
static bool
read_line(const char **text, struct line *ret)
{
	while (**text != '\0') {
		const char	*start = *text;
		const size_t	 len = strcspn(start, "\n");

		*text += len + (start[len] == '\n');
		if (len <= ACCOUNT_AT || len >= sizeof(ret->account))
			continue;
		(void)strlcpy(ret->hash, start, sizeof(ret->hash));
		(void)strlcpy(ret->name, start + NAME_AT, sizeof(ret->name));
		(void)strlcpy(ret->account, start + ACCOUNT_AT,
		    len - ACCOUNT_AT + 1);
		return true;
	}
	return false;
}

static int
put_line(struct buf *b, const struct line *l)
{
	return buf_printf(b, "%s %s %s\n", l->hash, l->name, l->account);
}

static bool
find_account(const char *text, const char *account, struct line *ret)
{
	while (read_line(&text, ret))
		if (strcmp(ret->account, account) == 0)
			return true;
	return false;
}

static bool
find_hash(const char *text, const char *hash, struct line *ret)
{
	while (read_line(&text, ret))
		if (strcmp(ret->hash, hash) == 0)
			return true;
	return false;
}

void
hashed_names_init(struct hashed_names *n)
{
	buf_init(&n->present, NAMES_MAX);
	buf_init(&n->kept, NAMES_MAX);
}

void
hashed_names_done(struct hashed_names *n)
{
	buf_done(&n->present);
	buf_done(&n->kept);
	mem_free(n->with_tasks);
}

/* scheme is empty, or ends with a blank. */
static int
add_spelling(struct hashed_names *n, const char *file, const char *scheme,
    const char *key)
{
	struct line	 l;
	struct line	 known;
	char		 hash[SHA256_TEXT];
	char		*sent = NULL;
	int		 rc = 0;

	(void)snprintf(l.account, sizeof(l.account), "%.200s %.*s", file,
	    (int)strcspn(scheme, " \n"), scheme);
	if (find_account(buf_text(&n->present), l.account, &known))
		return 0;
	sent = mem_printf("%s%s", scheme, key);
	if (sent == NULL)
		return PO_ENOMEM;
	rc = sha256_text(sent, strlen(sent), hash);
	mem_free_secret(sent, strlen(sent));
	if (rc != 0)
		return rc;
	(void)strlcpy(l.hash, hash, sizeof(l.hash));
	(void)strlcpy(l.name, hash, sizeof(l.name));
	return put_line(&n->present, &l);
}

int
hashed_names_add_key(struct hashed_names *n, const struct provider *p,
    const char *key)
{
	const char	*schemes[] = { "", "Bearer ", "bearer ", "Key ",
			    "Token ", provider_key_scheme(p) };

	/* A server that needs no key has an empty file, which opens nothing. */
	if (key[0] == '\0')
		return 0;
	for (size_t i = 0; i < countof(schemes); i++) {
		const int rc = add_spelling(n, provider_secret_name(p),
		    schemes[i], key);

		if (rc != 0)
			return rc;
	}
	return 0;
}

void
hashed_names_resolve(const struct hashed_names *n, char *name)
{
	struct line	 l;

	if (find_hash(buf_text(&n->kept), name, &l))
		(void)strlcpy(name, l.name, sizeof(l.name));
}

/* Gives the database the account's name if it is_known, or else asks for it. */
static bool
exchange_name(struct gateway *g, struct line *l, bool is_known)
{
	const char *params[] = { l->account, l->hash,
	    is_known ? l->name : NULL };
	SCOPED_ROWS PGresult *res = db_try(&g->cli,
	    "SELECT payonce.name_account($1, $2, $3) AS name", 3, params);

	if (PQresultStatus(res) != PGRES_TUPLES_OK)
		return false;
	(void)strlcpy(l->name, db_text(res, 0, "name"), sizeof(l->name));
	return true;
}

static void
keep(struct hashed_names *n, const struct line *l)
{
	if (put_line(&n->kept, l) != 0)
		fatalx("out of memory for the names of the accounts");
}

/* The accounts that this host has named keep their names, whatever the key. */
static void
keep_saved(struct gateway *g, const char *saved, bool has_database)
{
	const char	*text = buf_text(&g->names.present);
	struct line	 l;
	struct line	 before;

	while (read_line(&text, &l)) {
		if (!find_account(saved, l.account, &before))
			continue;
		(void)strlcpy(l.name, before.name, sizeof(l.name));
		if (has_database)
			(void)exchange_name(g, &l, true);
		keep(&g->names, &l);
	}
	/* Their kinds may return, and a 401 prints their names. */
	while (read_line(&saved, &l))
		if (!find_account(buf_text(&g->names.kept), l.account, &before))
			keep(&g->names, &l);
}

/* Accounts that have the same key share a name. */
static void
name_new_accounts(struct gateway *g)
{
	const char	*text = buf_text(&g->names.present);
	struct line	 l;
	struct line	 other;

	while (read_line(&text, &l)) {
		const char	*kept = buf_text(&g->names.kept);
		bool		 is_shared = false;

		if (find_account(kept, l.account, &other))
			continue;
		is_shared = find_hash(kept, l.hash, &other);
		if (is_shared)
			(void)strlcpy(l.name, other.name, sizeof(l.name));
		if (exchange_name(g, &l, is_shared))
			keep(&g->names, &l);
	}
}

static void
load_clients_with_tasks(struct gateway *g)
{
	SCOPED_ROWS PGresult *res = db_try(&g->cli,
	    "SELECT payonce.hashed_clients() AS names", 0, NULL);

	if (PQresultStatus(res) == PGRES_TUPLES_OK)
		g->names.with_tasks = mem_strdup(db_text(res, 0, "names"));
}

void
hashed_names_load(struct gateway *g, bool has_database)
{
	const char *dir = g->conf->state_dir;
	SCOPED_TEXT char *path = mem_printf("%s/" NAMES_FILE, dir);
	SCOPED_TEXT char *content = NULL;
	const char *saved = "";
	size_t len = 0;

	if (path == NULL)
		fatalx("out of memory for the names of the accounts");
	if (fd_read_file(path, NAMES_MAX, &content, &len) == 0)
		saved = content;
	else if (errno != ENOENT)
		log_warn("cannot read %s", path);
	keep_saved(g, saved, has_database);
	if (has_database) {
		name_new_accounts(g);
		load_clients_with_tasks(g);
	}

	const char *kept = buf_text(&g->names.kept);

	if (strcmp(kept, saved) != 0 &&
	    fd_replace_file(dir, NAMES_FILE, kept) != 0)
		log_warn("cannot write %s, so a restore of an older dump could "
		    "lose the names of the callers", path);
}

/* Every name has the same length, and a blank before it. */
static bool
has_tasks(const struct gateway *g, const char *name)
{
	const char	*names = g->names.with_tasks;

	if (names == NULL || strstr(names, name) == NULL)
		return false;
	/* That client has a key by now, which a new one would revoke. */
	for (size_t i = 0; i < g->clients.count; i++)
		if (strcmp(g->clients.list[i].name, name) == 0)
			return false;
	return true;
}

void
hashed_names_refuse(const struct gateway *g, struct evhttp_request *request,
    const char *name)
{
	const char *rule = "payonce's gateway takes only a client's key.";
	SCOPED_TEXT char *text = NULL;

	if (!g->clients.are_required)
		rule = "payonce's gateway takes a client's key. Until the "
		    "first client is added, it also takes a vendor's own key "
		    "at that vendor's paths.";
	if (has_tasks(g, name))
		text = mem_printf("%s Tasks were ordered with the key that you "
		    "sent, and their repeats stay free only under the same "
		    "name: run `payonce gateway --add %s`, then `payonce "
		    "reload`, and send the key that was printed.", rule, name);
	else
		text = mem_printf("%s `payonce gateway --add NAME` prints a "
		    "client's key, which works after `payonce reload`.", rule);
	answer_send_error(request, 401, "no_such_client", text_or(text, rule));
}
