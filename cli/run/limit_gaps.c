/*
 * limit_gaps.c - warns of the calls that a limit does not count: those that go
 * directly to a vendor, and those that are sent without a price.
 */
#include <sys/stat.h>

#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "cli/run/keyring.h"
#include "cli/run/keys.h"
#include "cli/run/preload.h"
#include "cli/run/protected_host.h"
#include "cli/vendors/sdks.h"
#include "common/fdutil.h"
#include "common/mem.h"

enum { QUERY_MAX = 1 << 16 };

/* A vendor's second entry has only further names, and counts nothing. */
static long long
count_direct(const struct attempt *a, const struct sdk *s)
{
	char		 path[PATH_MAX + TEXT_MAX];
	struct stat	 st;

	if (a->notes[0] == '\0' ||
	    (s > sdks_list() && strcmp(s[-1].vendor, s->vendor) == 0))
		return 0;
	(void)snprintf(path, sizeof(path), "%s/%s", a->notes, s->vendor);
	return stat(path, &st) == 0 ? st.st_size : 0;
}

/* Ends a warning with what would protect a direct call. */
static void
print_remedy(const struct sdk *s)
{
	const struct sdk	*held = sdks_find_key(s->vendor);
	const enum ring_state	 state = keyring_find(s->vendor)->state;

	if (state == RING_EXPORTED && held != NULL)
		(void)fprintf(stderr, "payonce holds the key in %s, for its "
		    "base URL only. To protect such calls, unset that "
		    "variable, and their key is adopted instead.\n",
		    sdk_variable(held->keys));
	else if (state == RING_ADOPTED)
		(void)fputs("A run adopts only the first key for each vendor. "
		    "To protect all calls, give the program one key.\n",
		    stderr);
	else if (state == RING_TAKEN)
		keys_print_remedy(keyring_find(s->vendor)->holder);
	else if (state == RING_TOKEN)
		(void)fputs("A signature or a short-lived token cannot be "
		    "adopted. To protect such calls, give the program an API "
		    "key.\n", stderr);
	else
		(void)fprintf(stderr, "To protect such calls, export the key "
		    "as %s, or give --env-file FILE.\n", s->keys[0]);
}

void
limit_gaps_warn_direct(const struct attempt *a)
{
	char	 said[PATH_MAX + TEXT_MAX];
	int	 fd;

	for (const struct sdk *s = sdks_list(); s->vendor != NULL; s++) {
		(void)snprintf(said, sizeof(said), "%s/%s.said", a->notes,
		    s->vendor);
		if (count_direct(a, s) == 0 || access(said, F_OK) == 0)
			continue;
		(void)fprintf(stderr, "payonce: warning: a call goes directly "
		    "to %s, with a key that payonce does not hold for that "
		    "address. No limit counts it, and a rerun buys it again. ",
		    s->vendor);
		print_remedy(s);
		fd = open(said, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
		fd_close(&fd);
	}
}

void
limit_gaps_report(struct attempt *a)
{
	struct buf	 query;
	long long	 calls, total = 0;

	buf_init(&query, QUERY_MAX);
	for (const struct sdk *s = sdks_list(); s->vendor != NULL; s++)
		if ((calls = count_direct(a, s)) > 0) {
			(void)buf_printf(&query, "%s%s:%lld", total == 0 ?
			    "?direct=" : ",", s->vendor, calls);
			total += calls;
		}
	if (total > report_count(a, "direct"))
		(void)report_put(a, buf_text(&query));
	buf_done(&query);
}

/* Returns the query that confirms the warning, or NULL if none was due. */
static char *
warn_next_unpriced(const struct attempt *a, const char *member)
{
	struct jtext_iter	 it;
	struct jtext		 name, call;
	char			 vendor[TEXT_MAX], path[TEXT_MAX];
	char			 model[TEXT_MAX], key[TEXT_MAX];

	jtext_iter_init(&it, report_member(a, member));
	while (jtext_iter_next(&it, &name, &call)) {
		if (is_true(jtext_child(call, "is_said")))
			continue;
		(void)text_of(name, "", key);
		(void)text_of(jtext_child(call, "vendor"), key, vendor);
		(void)text_of(jtext_child(call, "path"), "", path);
		(void)fprintf(stderr, "payonce: warning: %s at %s has no known "
		    "price. Its calls are sent and replayed, but a limit "
		    "counts them only %s%s%sUSD.\n", text_of(jtext_child(
		    call, "model"), path, model),
		    protected_host_show_name(vendor),
		    path[0] != '\0' ? "with --price " : "after `payonce prices "
		    "import` or `prices set`, or with --estimate ", path,
		    path[0] != '\0' ? "=" : "");
		return mem_printf("?said=%s", key);
	}
	return NULL;
}

void
limit_gaps_warn_unpriced(struct attempt *a)
{
	char	*query;

	for (int i = 0; i < SDKS; i++) {
		query = warn_next_unpriced(a, "first_unpriced");
		if (query == NULL)
			query = warn_next_unpriced(a, "later_unpriced");
		if (query == NULL)
			return;
		(void)report_put(a, query);
		mem_free(query);
	}
}

void
limit_gaps_print(const struct attempt *a)
{
	long long	 calls;

	for (const struct sdk *s = sdks_list(); s->vendor != NULL; s++)
		if ((calls = count_direct(a, s)) > 0) {
			(void)fprintf(stderr, "payonce: %lld call%s went "
			    "directly to %s, at an unknown cost. ", calls,
			    calls == 1 ? "" : "s", s->vendor);
			print_remedy(s);
		}
}
