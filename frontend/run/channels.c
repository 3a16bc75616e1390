/*
 * channels.c - the closing lines about connections that the preload sees but
 * cannot divert: gRPC, WebSockets, and the clients that Bun has built in.  They
 * also name the other services to which the program has passed a placeholder.
 */
#include <sys/param.h>

#include <stdlib.h>
#include <string.h>

#include "common/choice.h"
#include "common/scope.h"
#include "common/scope_stdio.h"
#include "common/text.h"
#include "conf/conf.h"
#include "frontend/run/keyring.h"
#include "frontend/run/preload.h"
#include "frontend/run/run_instance.h"

#define BUN	"bun:"	/* marks a client that Bun has built in */

enum { SHOWN_MAX = 600, BY_HEADER = 1, BY_NAME = 2, BY_HOST = 4 };

/* How well a request with a stand-in key in this header fits a vendor. */
static int
rate(const struct conf *conf, const char *vendor, const char *host,
    const char *header)
{
	char	 url[TEXT_MAX + 16];
	bool	 is_keyed;
	int	 fit = 0;

	/* As in X-OpenAI-Api-Key. */
	if (strcasestr(header, vendor) != NULL)
		fit |= BY_NAME;
	(void)snprintf(url, sizeof(url), "https://%s", host);
	for (size_t i = 0; conf != NULL && i < conf->nproviders; i++) {
		const struct provider	*p = conf->providers[i].provider;

		if (strcmp(provider_secret_name(p), vendor) != 0)
			continue;
		if (provider_has_header(p, header))
			fit |= BY_HEADER;
		if (provider_check_url(p, url, &is_keyed) == 0 && is_keyed)
			fit |= BY_HOST;
	}
	return fit;
}

/*
 * Unless a placeholder names its vendor, several may have it, and those that
 * fit best are marked.
 */
static void
blame(const struct conf *conf, const char *host, const char *header,
    const char *vendor, bool is_blamed[SDKS])
{
	const struct sdk *all = sdks_list();
	int fits[SDKS], best = 0;
	size_t n;

	for (n = 0; n < SDKS && all[n].vendor != NULL; n++) {
		const struct ring_key *k = keyring_find(all[n].vendor);
		const bool is_candidate = vendor[0] == '\0' ? k->is_replaced :
		    text_is_same(vendor, all[n].vendor);

		fits[n] = -1;
		if (is_candidate && sdks_find_key(all[n].vendor) == &all[n])
			fits[n] = rate(conf, all[n].vendor, host, header);
		best = MAX(best, fits[n]);
	}
	while (n-- > 0)
		is_blamed[n] |= fits[n] == best;
}

/*
 * Each line has a host, a protocol, the header that had a placeholder, and the
 * vendor that it names.  An ordinary request has no protocol.  Returns whether
 * shown names one of Bun's clients.
 */
static bool
read_notes(const struct attempt *a, FILE *file, struct buf *shown,
    struct buf *services, bool is_blamed[SDKS])
{
	SCOPED(conf_free) struct conf *conf = NULL;
	SCOPED_TEXT char *error = NULL;
	char line[TEXT_MAX], one[2 * TEXT_MAX];
	bool has_bun = false;

	if (a->own != NULL)
		(void)conf_load(a->own->conf, &conf, &error);
	for (char *rest; (rest = fgets(line, sizeof(line), file)) != NULL;) {
		const char *host = strsep(&rest, "\t");
		const char *how = strsep(&rest, "\t");
		const char *header = strsep(&rest, "\t");
		const char *vendor = strsep(&rest, "\n");

		if (vendor == NULL)
			continue;

		struct buf *list = how[0] != '\0' ? shown : services;
		const bool is_bun = strncmp(how, BUN, strlen(BUN)) == 0;

		if (is_bun)
			(void)snprintf(one, sizeof(one), ", %s (%s under Bun)",
			    host, how + strlen(BUN));
		else if (how[0] != '\0')
			(void)snprintf(one, sizeof(one), ", %s (%s)", host,
			    how);
		else
			(void)snprintf(one, sizeof(one), ", %s (in %s)", host,
			    header);
		/* Libraries differ in the case of a header's name. */
		if (strcasestr(buf_text(list), one) == NULL &&
		    buf_puts(list, one) == 0)	/* or it is full */
			has_bun |= is_bun;
		if (header[0] != '\0')
			blame(conf, host, header, vendor, is_blamed);
	}
	return has_bun;
}

void
channels_print(const struct attempt *a)
{
	SCOPED_FILE FILE *file = bypass_open_note(a, ".channels");
	SCOPED_BUF struct buf shown = { .max = SHOWN_MAX };
	SCOPED_BUF struct buf services = { .max = SHOWN_MAX };
	bool is_blamed[SDKS] = {};

	if (file == NULL)
		return;

	const bool has_bun = read_notes(a, file, &shown, &services, is_blamed);

	if (buf_left(&shown) > 0) {
		SCOPED_TEXT char *text = term_clean(buf_text(&shown) + 2);

		(void)fprintf(stderr, "payonce: warning: connections went past "
		    "payonce to %s. It cannot protect those: no limit counts "
		    "their calls, and a rerun buys them again, with the calls "
		    "that build on them.%s\n", text,
		    text_if(has_bun, " Under Bun, only the global fetch is "
		    "protected; use that, or Node.js."));
	}
	if (buf_left(&services) > 0) {
		SCOPED_TEXT char *text = term_clean(buf_text(&services) + 2);

		(void)fprintf(stderr, "payonce: warning: the program has sent "
		    "payonce's placeholder for a key to %s. A vendor refuses "
		    "it.\n", text);
	}
	for (size_t i = 0; i < SDKS && !a->choices.only_replays; i++) {
		if (!is_blamed[i])
			continue;
		if (buf_left(&services) == 0)
			(void)fputs("  Such a call had payonce's stand-in for "
			    "a key, which a vendor refuses.\n", stderr);
		keep_advice_print_key(a, &sdks_list()[i]);
	}
}
