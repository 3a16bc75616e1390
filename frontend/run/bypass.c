/*
 * bypass.c - the warnings about calls that payonce may not have seen: at
 * hosts that it does not know, and in processes without the preload.
 */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/choice.h"
#include "common/scope.h"
#include "common/scope_stdio.h"
#include "frontend/run/preload.h"
#include "frontend/run/protect_advice.h"
#include "provider/auth_token.h"

enum { HOSTS_COUNTED = 64, HOSTS_SHOWN = 3, HOST_LEN = 344 };

#define HOST_CHARACTERS	"abcdefghijklmnopqrstuvwxyz0123456789.-_:[]"

struct host {
	char		 name[HOST_LEN];
	long long	 posts;
};

struct hosts {
	struct host	 list[HOSTS_COUNTED];
	size_t		 count;
	long		 offset;	/* of the first unread line */
};

/* The busiest host comes first. */
static int
compare_hosts(const void *x, const void *y)
{
	const struct host *a = x, *b = y;

	if (a->posts != b->posts)
		return a->posts < b->posts ? 1 : -1;
	return strcmp(a->name, b->name);
}

FILE *
bypass_open_note(const struct attempt *a, const char *name)
{
	char path[PATH_MAX + 16];

	if (a->notes[0] == '\0')
		return NULL;
	(void)snprintf(path, sizeof(path), "%s/%s", a->notes, name);
	return fopen(path, "re");
}

/*
 * Adds the new lines.  The modules write one for each POST, with the end of its
 * path.  --protect would not record a request for a token.
 */
static void
read_hosts(const struct attempt *a, struct hosts *h)
{
	char name[HOST_LEN], *tab;
	size_t i;
	SCOPED_FILE FILE *file = bypass_open_note(a, ".hosts");

	if (file == NULL)
		return;
	(void)fseek(file, h->offset, SEEK_SET);
	while (fgets(name, sizeof(name), file) != NULL && !feof(file)) {
		h->offset = ftell(file);
		*strchrnul(name, '\n') = '\0';
		tab = name + strspn(name, HOST_CHARACTERS);
		/* NOLINTNEXTLINE(*ArrayBound): strspn() stays in the string. */
		if (*tab != '\t' || auth_token_is_path(tab + 1))
			continue;
		*tab = '\0';
		for (i = 0; i < h->count && strcmp(h->list[i].name, name) != 0;)
			i++;
		if (i == h->count && h->count < HOSTS_COUNTED)
			memcpy(h->list[h->count++].name, name, sizeof(name));
		if (i < h->count)
			h->list[i].posts++;
	}
}

static bool
has_note(const struct attempt *a, const char *suffix)
{
	FILE *file = bypass_open_note(a, suffix);

	if (file == NULL)
		return false;
	(void)fclose(file);
	return true;
}

bool
bypass_has_hosts(const struct attempt *a)
{
	struct hosts hosts = { .count = 0 };

	if (has_note(a, ".channels") || has_note(a, ".bun-fetch"))
		return true;
	read_hosts(a, &hosts);
	return hosts.count > 0;
}

void
bypass_warn_hosts(const struct attempt *a)
{
	static struct hosts	 hosts;
	const size_t		 named = hosts.count;

	if (a->cli->is_json || named >= HOSTS_SHOWN)
		return;
	read_hosts(a, &hosts);
	for (size_t i = named; i < hosts.count && i < HOSTS_SHOWN; i++)
		(void)fprintf(stderr, "payonce: warning: a POST with a key "
		    "goes to %s, and is neither counted nor replayed.\n",
		    hosts.list[i].name);
}

static void
print_hosts(const struct attempt *a)
{
	struct hosts hosts = { .count = 0 };

	read_hosts(a, &hosts);
	if (hosts.count == 0)
		return;
	qsort(hosts.list, hosts.count, sizeof(*hosts.list), compare_hosts);
	(void)fputs("payonce: POSTs with a key went past payonce to", stderr);
	for (size_t i = 0; i < hosts.count && i < HOSTS_SHOWN; i++)
		(void)fprintf(stderr, "%s %s (%lld)", text_if(i > 0, ","),
		    hosts.list[i].name, hosts.list[i].posts);
	(void)fprintf(stderr, "%s.",
	    text_if(hosts.count > HOSTS_SHOWN, " and other hosts"));
	if (a->owns_sandbox)
		(void)fputc('\n', stderr);
	else
		protect_advice_bypassed(a, hosts.count == 1 ?
		    hosts.list[0].name : NULL);
}

static void
print_bun_fetch(const struct attempt *a)
{
	FILE *file = bypass_open_note(a, ".bun-fetch");
	SCOPED_TEXT char *shown = NULL;
	char path[PATH_MAX];

	if (file == NULL)
		return;
	if (fgets(path, sizeof(path), file) != NULL)
		shown = term_clean(path);
	(void)fclose(file);
	(void)fprintf(stderr, "payonce: warning: %s mentions Bun.fetch, whose "
	    "calls payonce cannot see. If they go to a vendor's own address, "
	    "no limit counts them, and a rerun buys them again. Use the global "
	    "fetch instead.\n", text_or(shown, "the program"));
}

bool
bypass_is_preloaded(const struct attempt *a)
{
	char	 path[PATH_MAX + 16];

	(void)snprintf(path, sizeof(path), "%s/.loaded", a->notes);
	return a->notes[0] != '\0' && access(path, F_OK) == 0;
}

void
bypass_warn_silence(struct attempt *a)
{
	if (a->own == NULL || a->cli->is_json || a->choices.only_replays)
		return;
	/* If that is only a launcher, its program has no real key. */
	if (bypass_is_preloaded(a) && a->exposed == NULL)
		return;
	if (!report_get(a, "") || report_has_requests(a))
		return;
	(void)fputs("payonce: warning: no call has arrived yet. If the program "
	    "is making any, they are not protected.\n" HOW_TO_CONNECT, stderr);
}

static void
print_uncompared(const struct attempt *a)
{
	const long long n = report_count(a, "uncompared");

	if (n == 0)
		return;
	(void)fprintf(stderr, "payonce: warning: %lld uploaded file%s not "
	    "compared, because payonce has not seen the bytes at every start. "
	    "If an earlier release has recorded such a file, its calls get the "
	    "old results until --redo TASK. Otherwise each start buys them.\n",
	    n, plural(n, " was", "s were"));
}

bool
bypass_print(const struct attempt *a)
{
	char runtime[TEXT_MAX];

	if (a->own == NULL && a->notes[0] == '\0')
		return false;
	print_hosts(a);
	channels_print(a);
	print_bun_fetch(a);
	print_uncompared(a);
	if (*text_of(report_member(a, "without_preload"), "", runtime) != '\0')
		(void)fprintf(stderr, "payonce: warning: a %s process ran "
		    "without the preload, so payonce has seen only its calls "
		    "to a base URL.%s\n", runtime, text_if(a->notes[0] != '\0',
		    " A command that sets PYTHONPATH, NODE_OPTIONS or "
		    "BUN_OPTIONS must keep the old value, as in "
		    "PYTHONPATH=$PYTHONPATH:src, and Python must run without "
		    "-I, -E and -S."));
	else if (!bypass_is_preloaded(a) && a->exposed != NULL)
		(void)fprintf(stderr, "payonce: warning: no process loaded the "
		    "preload, and the program had the vendor's own key in %s. "
		    "Any call with that key went past payonce.\n", a->exposed);
	else
		return bypass_has_hosts(a);
	return true;
}
