/*
 * sandbox.c - what differs in a sandbox's configuration, after a reload too.
 *
 * The transport diverts every request (transfer/divert.c).  This file
 * adds the headers from which the mock derives a response, and turns off what
 * the mock does not serve.
 */
#include <sys/stat.h>

#include <limits.h>
#include <stdcountof.h>
#include <string.h>

#include "common/err.h"
#include "common/mem.h"
#include "common/statedir/sandbox.h"
#include "conf/parse.h"

#define OPENAI_BASE	"https://api.openai.com/v1"
#define TASK_HEADER	"X-Payonce-Task: {task}.{attempt}"

enum { VALUES_MAX = 64, LINE_LEN = 128 };

static bool
is_entry(const char *path, const char *directory, const char *name)
{
	char		 entry[PATH_MAX];
	struct stat	 a, b;

	(void)snprintf(entry, sizeof(entry), "%s/%s", directory, name);
	return path != NULL && stat(path, &a) == 0 && stat(entry, &b) == 0 &&
	    a.st_dev == b.st_dev && a.st_ino == b.st_ino;
}

/* Whether the database and the keys are those beside the state directory. */
static bool
is_self_contained(const struct conf *c)
{
	char	 own[PATH_MAX + LINE_LEN];

	if (c->database == NULL ||
	    !is_entry(c->run_dir, c->state_dir, "../run") ||
	    !is_entry(c->secrets_dir, c->state_dir, "../secrets"))
		return false;
	(void)snprintf(own, sizeof(own), "host=%s port=5432 dbname=payonce "
	    "user=payonce", c->run_dir);
	return strcmp(c->database, own) == 0;
}

void
sandbox_read(struct parse *p, struct conf *c)
{
	const char	*slash = strrchr(p->path, '/');
	char		 beside[PATH_MAX];

	if (c->state_dir != NULL)
		c->mock_port = sandbox_mock_port(c->state_dir);
	(void)snprintf(beside, sizeof(beside), "%.*sstate", slash != NULL ?
	    (int)(slash + 1 - p->path) : 0, p->path);
	if (c->mock_port == 0 && sandbox_mock_port(beside) == 0)
		return;
	if (c->mock_port == 0 || !is_self_contained(c))
		problem_add(p->problems, p->path, 0, "expected the sandbox's "
		    "own database, state_dir, run_dir and secrets_dir; give a "
		    "service other directories, and give its file to `payonce "
		    "sandbox DIR --settings FILE`");
	mem_free(c->store.url);
	c->store.url = NULL;
}

static const char *
first_value(const struct desc *d, const char *key)
{
	const struct desc_item	*item = desc_find(d, key);

	if (item == NULL || item->nvalues == 0)
		return NULL;
	return item->values[0];
}

/* Appends a value to a list, unless it is there. */
static int
append(struct desc *d, const char *key, const char *value)
{
	const struct desc_item	*item = desc_find(d, key);
	const char		*values[VALUES_MAX + 1];
	size_t			 n;

	for (n = 0; item != NULL && n < item->nvalues; n++) {
		if (strcmp(item->values[n], value) == 0)
			return 0;
		if (n == VALUES_MAX)
			return PO_ERANGE;
		values[n] = item->values[n];
	}
	values[n] = value;
	if (item == NULL)
		return desc_set(d, key, values, n + 1, NULL, 0);
	return desc_set(d, key, values, n + 1, item->file, item->line);
}

static int
replace(struct desc *d, const char *key, const char *value)
{
	return desc_set(d, key, &value, 1, NULL, 0);
}

static int
add_step_headers(struct desc *d)
{
	static const char *const steps[] = { "submit", "poll", "result",
	    "upload", "quote" };

	for (size_t i = 0; i < countof(steps); i++) {
		char key[LINE_LEN], header[LINE_LEN];

		(void)snprintf(key, sizeof(key), "%s.url", steps[i]);
		if (desc_find(d, key) == NULL)
			continue;
		(void)snprintf(key, sizeof(key), "%s.header", steps[i]);
		(void)snprintf(header, sizeof(header),
		    SANDBOX_STEP_HEADER ": %s", steps[i]);

		const int rc = append(d, key, header);

		if (rc != 0)
			return rc;
	}
	return 0;
}

static int
add_headers(struct desc *d)
{
	const char *body = first_value(d, "submit.body");
	char name[LINE_LEN];
	const struct {
		bool is_wanted;
		const char *key, *header;
	} headers[] = {
		{ true, "header", name },
		{ true, "header", TASK_HEADER },
		{ true, "submit.header", SANDBOX_MODEL_HEADER ": {?model}" },
		{ desc_find(d, "submit.id_own") != NULL, "submit.header",
		    SANDBOX_OWN_HEADER ": {own}" },
		/* Such a body takes only some members of the input. */
		{ body != NULL && strstr(body, "\"{input}\"") == NULL,
		    "submit.header", SANDBOX_SCRIPT_HEADER ": {?input:/mock}" }
	};

	(void)snprintf(name, sizeof(name), SANDBOX_PROVIDER_HEADER ": %s",
	    d->name);
	for (size_t i = 0; i < countof(headers); i++) {
		if (!headers[i].is_wanted)
			continue;

		const int rc = append(d, headers[i].key, headers[i].header);

		if (rc != 0)
			return rc;
	}
	return add_step_headers(d);
}

static int
add_prices_header(struct desc *d)
{
	char	 header[LINE_LEN];

	(void)snprintf(header, sizeof(header), SANDBOX_PRICES_HEADER ": %s",
	    d->name);
	return append(d, "header", header);
}

/* The hand-written vendors have the mock's address in the sandbox's file. */
static int
adapt_derived(struct desc *d, const char *mock)
{
	const char	*base = first_value(d, "base");
	const size_t	 scheme = strlen("http://");
	char		 openai[2 * LINE_LEN];
	int		 rc;

	if (base == NULL)
		return 0;
	if (strncmp(base, mock, strlen(mock)) == 0 && base[strlen(mock)] == '/')
		return add_prices_header(d);
	/* The gateway gives one prefix to the providers of one base. */
	(void)snprintf(openai, sizeof(openai), "%s/openai/v1", mock);
	if (strcmp(base, OPENAI_BASE) == 0) {
		if ((rc = replace(d, "base", openai)) != 0)
			return rc;
		if ((rc = append(d, "key_hosts", mock + scheme)) != 0)
			return rc;
	}
	desc_unset(d, "poll.stream");
	desc_unset(d, "poll.interval");
	desc_unset(d, "poll.interval_max");
	if ((rc = append(d, "hosts", SANDBOX_FILE_HOST)) != 0)
		return rc;
	return add_headers(d);
}

int
sandbox_adapt_provider(const struct conf *c, struct desc *d)
{
	static const char *const unserved[] = { "ca_file", "proxy", "no_proxy",
	    "find.url", "cost.url", "callback.use" };
	char	 mock[LINE_LEN];

	for (size_t i = 0; i < countof(unserved); i++)
		desc_unset(d, unserved[i]);
	(void)snprintf(mock, sizeof(mock), "http://127.0.0.1:%d", c->mock_port);
	return adapt_derived(d, mock);
}

bool
sandbox_lacks_batches(const struct conf *c, const struct conf_kind *k)
{
	const struct conf_provider	*p;

	if (c->mock_port == 0)
		return false;
	p = conf_find_provider(c, k->provider);
	return provider_has_header(p->provider, SANDBOX_PROVIDER_HEADER);
}
