/*
 * run_pass.c - payonce run --pass: forwards a path that no provider file lists.
 *
 * Such a request may cost anything, and goes out with the vendor's key.  So it
 * is open only to gateway.owner, and only for the paths in the attempt's row.
 */
#include <string.h>

#include "common/mem.h"
#include "gateway/batch.h"
#include "gateway/call.h"

bool
unlisted_begin(struct call *c)
{
	const struct conf	*conf = c->gateway->conf;
	const struct conf_kind	*k = conf->kinds;
	char			*bare;

	while (k < conf->kinds + conf->nkinds &&
	    !conf_has_prefix(conf, k, c->url))
		k++;
	if (c->run.name[0] == '\0' || k == conf->kinds + conf->nkinds ||
	    !text_is_same(c->client, conf->gateway.owner) ||
	    text_valid_len(c->url, strlen(c->url)) != strlen(c->url) ||
	    (bare = conf_bare_url(k, c->url, false)) == NULL)
		return false;
	route_done(&c->route);
	c->route = (struct route){ .kind = k, .provider = k->api, .bare = bare,
	    .url.what = SERVED_FREE, .is_unlisted = true };
	c->type = CALL_FREE;
	c->run.step = RUN_PASS;
	call_move(c, CALL_ADMIT);
	return true;
}

static void
on_checked(void *arg, const PGresult *res)
{
	struct call	*c = arg;
	const char	*path = c->route.bare;
	char		 text[512];

	call_move(c, CALL_ADMIT);
	if (res == NULL || call_is_refused(c, res) ||
	    !caller_is_open(&c->caller))
		return;
	if (db_bool(res, 0, "is_passed")) {
		count_request(c->gateway, &c->run, c->client, "passed", path);
		answer_add_header(c->caller.request, "x-payonce-attached",
		    "passed");
		free_forward(c, NULL);
		return;
	}
	(void)snprintf(text, sizeof(text), "payonce does not serve %.*s, so "
	    "nothing was sent. The option --pass of `payonce run` forwards a "
	    "path, without protection.", (int)text_clip(path, strcspn(path,
	    "?"), 200), path);
	caller_fail(&c->caller, 404, "no_such_path", text);
}

/* The user may name the path with or without the version in the base URL. */
void
unlisted_admit(struct call *c)
{
	const char	*below = provider_path(c->route.provider,
			    c->route.bare);

	call_send(c, "SELECT * FROM payonce.run_pass($1, $2, $3, ARRAY["
	    "split_part($4, '?', 1), split_part($5, '?', 1)])", 5,
	    (const char *[]){ c->client, c->run.name, c->run.attempt,
	    c->route.bare, below }, NULL, on_checked);
}
