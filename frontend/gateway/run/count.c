/*
 * count.c - counts the requests of a run that the gateway itself refuses,
 * or passes on unprotected.  A program may swallow such an error and exit with
 * 0, so the report shows them.
 */
#include <string.h>

#include "common/choice.h"
#include "common/jout.h"
#include "common/scope.h"
#include "frontend/gateway/call.h"
#include "frontend/gateway/db_pipeline.h"

enum { ENTRY_MAX = 4 << 20, PATH_SHOWN = 200 };

void
count_begin_entry(struct buf *entry, const struct run_call *r,
    const char *client, const char *code)
{
	jout_object(entry, NULL);
	jout_string(entry, "client", client);
	jout_string(entry, "name", r->name);
	jout_string(entry, "attempt", r->attempt);
	jout_string(entry, "code", code);
}

void
count_end_entry(struct gateway *g, struct buf *entry)
{
	jout_end_object(entry);
	if (buf_status(entry) == 0)
		(void)buf_printf(&g->refusals, ",%s", buf_text(entry));
}

static void
add_entry(struct gateway *g, const struct run_call *r, const char *client,
    const char *code, const char *path, const struct served_url *url,
    const char *response)
{
	SCOPED_BUF struct buf entry = { .max = ENTRY_MAX };

	count_begin_entry(&entry, r, client, code);
	jout_bytes(&entry, "path", path,
	    text_clip(path, strcspn(path, "?"), PATH_SHOWN));
	if (response != NULL) {
		jout_bytes(&entry, "request_id", url->id, url->id_len);
		jout_string(&entry, "response", response);
	}
	count_end_entry(g, &entry);
	call_flush(g);
}

void
count_request(struct gateway *g, const struct run_call *r, const char *client,
    const char *code, const char *path)
{
	if (r->name[0] == '\0')
		return;
	/* The advice depends on the vendor whose key was expected. */
	if (strcmp(code, "no_such_client") == 0 && r->account != NULL)
		path = r->account;
	add_entry(g, r, client, code, path, NULL, NULL);
	if (r->is_retry)
		add_entry(g, r, client, "retry", code, NULL, NULL);
}

void
count_to_price(struct gateway *g, const struct run_call *r, const char *client,
    const char *vendor, const char *path)
{
	char	 key[2 * PATH_SHOWN];

	(void)snprintf(key, sizeof(key), "%s%s%s", vendor,
	    text_if(path[0] != '/', "/"), path);
	add_entry(g, r, client, "to_price", key, NULL, NULL);
}

void
count_collected(struct call *c, const char *response)
{
	add_entry(c->gateway, &c->run, c->client, "collected", c->task,
	    &c->route.url, c->run.name[0] != '\0' ? response : NULL);
}

void
count_seen(struct call *c, const char *response)
{
	const struct served_url	 url = { .id = c->route.bare,
				    .id_len = strlen(c->route.bare) };

	add_entry(c->gateway, &c->run, c->client, "seen", "", &url, response);
	c->run.is_status_kept = true;
}

const char *
count_account(const struct gateway *g, const char *url)
{
	for (size_t i = 0; url != NULL && i < g->conf->nkinds; i++)
		if (conf_has_prefix(g->conf, &g->conf->kinds[i], url))
			return g->conf->kinds[i].account->prefix;
	return "";
}

void
count_refusal(struct call *c)
{
	const char	*code = c->caller.refusal, *path = "";

	if (strcmp(code, "no_such_path") == 0 ||
	    strcmp(code, "unpriced_path") == 0 ||
	    strcmp(code, "not_relayed") == 0)
		path = text_or(c->route.bare, c->url);
	else if (strcmp(code, "misplaced_key") == 0)
		path = c->preloaded.origin;
	else if (strcmp(code, "too_large") == 0 ||
	    strncmp(code, "bad_", 4) == 0)
		path = count_account(c->gateway, c->url);
	/* A call that is still running was not refused. */
	if (code[0] != '\0' && c->run.step != RUN_REPORT &&
	    strcmp(code, "still_running") != 0 &&
	    !unlisted_path_is_trace(c->url))
		count_request(c->gateway, &c->run, c->client, code, path);
	c->caller.refusal[0] = '\0';
}

static void
on_counted(void *arg, const PGresult *res)
{
	struct gateway	*g = arg;

	if (res != NULL)
		buf_consume(&g->refusals, g->refusals_sent);
}

void
count_send(struct gateway *g)
{
	if ((g->refusals_sent = buf_left(&g->refusals)) > 0)
		pipeline_add(g->pipeline,
		    "SELECT payonce.run_refused(('[' || $1 || "
		    "']')::json)", 1,
		    (const char *[]){ buf_text(&g->refusals) + 1 }, NULL,
		    on_counted, g);
}
