/*
 * search.c - searches providers for the requests of many parked tasks.
 *
 * Tasks that were sent at about the same time build the same list request, so
 * its pages are fetched once and read for each task.  The result is a JSON
 * array for payonce.adopt_found(): id and attempt, with either request_id, its
 * URLs and echo, or a miss ("none", "several", "denied" or "failed").  Tasks
 * whose provider cannot be searched are left out.  After a complete search,
 * lookalikes is that of struct find_pages.
 */
#include <poll.h>
#include <stdlib.h>
#include <string.h>

#include "frontend/instance/keeper/guest.h"
#include "common/buf.h"
#include "common/jout.h"
#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "common/scope_stdio.h"
#include "common/text.h"
#include "frontend/lib/server/service.h"
#include "frontend/tasks/live.h"
#include "frontend/tasks/retry.h"
#include "sql/queries.h"

enum { PAGES_KEPT = 256, TRIES = 3, FOUND_MAX = 256 << 20 };

/* Half of a look-up's window, so that a shared list covers each task's. */
#define SHARED_US	INT64_C(1800000000)

struct page {
	char	*url;
	char	*body;
	size_t	 len;
	int	 status;
};

struct search {
	struct trial	 trial;
	struct live	*live;		/* NULL: this provider has failed */
	bool		 is_denied;	/* because of the key */
	int64_t		 since_us;	/* the mark that the list starts at */
	struct page	 pages[PAGES_KEPT];
	size_t		 count;
};

static void
forget_pages(struct search *s)
{
	for (; s->count > 0; s->count--) {
		mem_free(s->pages[s->count - 1].url);
		mem_free(s->pages[s->count - 1].body);
	}
}

/* Builds the list request, for url if that is not NULL. */
static bool
build(const struct search *s, const char *url, struct request *ret)
{
	struct task_context task = s->trial.task;
	SCOPED_TEXT char *error = NULL;

	task.marked_us = s->since_us;
	if (provider_build_find(s->trial.provider, &task, ret, &error) != 0)
		return false;
	if (url != NULL) {
		mem_free(ret->url);
		ret->url = mem_strdup(url);
	}
	return ret->url != NULL;
}

static bool
fetch(struct search *s, const char *url, struct page *ret)
{
	struct request r = { 0 };
	const char *body = NULL;

	for (int i = 0; i < TRIES; i++) {
		(void)poll(NULL, 0, i * 1000);
		ret->status = 0;
		if (build(s, url, &r))
			ret->status = trial_read(s->live, &r, &body, &ret->len);
		request_done(&r);
		if (ret->status != 429 && ret->status < 500)
			break;
	}
	if (ret->status / 100 == 2 || (ret->status == 404 &&
	    provider_404_is_miss(s->trial.provider))) {
		ret->body = mem_strndup(body, ret->len);
		ret->url = mem_strdup(url);
		return true;
	}

	const char *next = "try again";

	s->is_denied = ret->status == 401 || ret->status == 403;
	if (ret->status / 100 == 4 && ret->status != 429)
		next = "check whether the key may read that list. If it never "
		    "will, only `payonce resolve ID requeue` buys again, and "
		    "may pay twice";
	if (ret->status != 0)
		cli_fail(s->trial.cli, next,
		    "%s does not show its requests: HTTP %d",
		    s->trial.file->desc->name, ret->status);
	return false;
}

/* Page n of the current list; NULL after a failure, which ends the search. */
static const struct page *
page_at(struct search *s, size_t n, const char *url, bool is_shared)
{
	if (n < s->count && is_shared && strcmp(s->pages[n].url, url) == 0)
		return &s->pages[n];
	if (n == 0 || s->count == PAGES_KEPT)
		forget_pages(s);
	s->pages[s->count] = (struct page){ .url = NULL };
	if (fetch(s, url, &s->pages[s->count]))
		return &s->pages[s->count++];
	trial_close(&s->live);
	return NULL;
}

/* Returns the miss, or NULL with the match in found->hit. */
static const char *
search_task(struct search *s, const struct request *first,
    struct find_pages *found)
{
	const char *headers[] = { NULL }, *url = first->url;
	const struct page *p;

	while (url != NULL) {
		if ((p = page_at(s, found->pages, url,
		    first->body_len == 0)) == NULL)
			return "failed";
		if (p->status == 404)
			return "none";
		if (provider_read_find_page(s->trial.provider, &s->trial.task,
		    p->url, &(struct answer){ .status = p->status,
		    .headers = headers, .body = p->body, .body_len = p->len },
		    found) != 0)
			return "failed";
		url = found->next_url;
	}
	if (found->hit.request_id != NULL)
		return NULL;
	if (found->is_ambiguous)
		return "several";
	return found->pages > 0 ? "none" : "failed";
}

static void
put_task(struct search *s, struct buf *out)
{
	SCOPED(find_pages_done) struct find_pages found = {};
	SCOPED(request_done) struct request first = {};
	SCOPED_BUF struct buf echo = { .max = FOUND_MAX };
	const char *miss = "failed";

	if (s->live != NULL && !build(s, NULL, &first))
		return;
	if (s->live != NULL &&
	    provider_find_echo(s->trial.provider, &echo) == 0)
		miss = search_task(s, &first, &found);
	jout_object(out, NULL);
	jout_int(out, "id", s->trial.task.task);
	jout_int(out, "attempt", s->trial.task.attempt);
	jout_optional(out, "miss", s->is_denied ? "denied" : miss);
	if (found.next_url == NULL)
		jout_optional(out, "lookalikes", found.lookalikes);
	if (miss == NULL) {
		jout_optional(out, "request_id", found.hit.request_id);
		jout_optional(out, "poll_url", found.hit.poll_url);
		jout_optional(out, "result_url", found.hit.result_url);
		jout_optional(out, "cancel_url", found.hit.cancel_url);
		if (buf_left(&echo) > 1)
			jout_string(out, "echo", buf_text(&echo));
		else if (buf_left(&echo) > 0)
			jout_string(out, "echo", "[]");
	}
	jout_end_object(out);
}

/* Points the search at a row's task; false if its provider has no list. */
static bool
turn_to(struct search *s, const PGresult *res, int row)
{
	struct trial			*t = &s->trial;
	const struct conf_provider	*file = conf_find_provider(t->conf,
					    db_text(res, row, "provider"));
	const char			*model = db_text(res, row, "model");
	const int64_t			 at = db_i64(res, row, "marked_us", 0);
	const bool			 is_later = words_is_sent_later(
					    db_text(res, row, "reason"));

	if (file == NULL || !provider_has_list(file->provider))
		return false;
	if (file != t->file || !text_is_same(model, t->task.model) ||
	    is_later != t->task.is_sent_later ||
	    at < s->since_us || at - s->since_us > SHARED_US) {
		forget_pages(s);
		s->since_us = at;
	}
	if (file != t->file) {
		trial_close(&s->live);
		s->is_denied = false;
		t->file = file;
		t->provider = file->provider;
		s->live = trial_open(t);
	}
	t->task.task = db_i64(res, row, "id", 0);
	t->task.attempt = (int)db_i64(res, row, "attempt", 1);
	t->task.marked_us = at;
	t->task.is_sent_later = is_later;
	t->task.own_id = db_text(res, row, "own_id");
	t->task.model = model;
	t->task.origin = db_text(res, row, "origin");
	t->task.input = db_text(res, row, "input");
	t->task.input_len = strlen(t->task.input);
	return true;
}

/* The JSON array, which the caller frees; NULL after an error message. */
static char *
search_all(struct cli *cli, const char *ids)
{
	struct search s = { .trial = { .cli = cli, .conf = cli->conf } };
	SCOPED_ROWS PGresult *res = db_query(cli, sql_search_tasks, 1, &ids);
	SCOPED_BUF struct buf out = { .max = FOUND_MAX };

	if (res == NULL)
		return NULL;
	jout_array(&out, NULL);
	for (int i = 0; cli->conf != NULL && i < PQntuples(res); i++)
		if (guest_has_key_for(cli, db_text(res, i, "id")) &&
		    turn_to(&s, res, i))
			put_task(&s, &out);
	forget_pages(&s);
	trial_close(&s.live);
	jout_end_array(&out);
	if (buf_status(&out) == 0)
		return buf_steal(&out, NULL);
	cli_fail(cli, NULL, "out of memory");
	return NULL;
}

PGresult *
search_adopt(struct cli *cli, const char *ids, const struct retry_options *o,
    const char *cost, const char *currency)
{
	SCOPED_TEXT char *found = search_all(cli, ids);
	PGresult *res;

	if (found == NULL)
		return NULL;
	if (o->is_dry)
		PQclear(PQexec(cli->db, "BEGIN"));
	res = db_query(cli, "SELECT id, CASE outcome WHEN 'adopted' THEN "
	    "'SUBMITTED' END AS status, outcome, request_id, other FROM "
	    "payonce.adopt_found($1, $2, $3, $4, $5)", 5,
	    (const char *[]){ found, o->actor, o->note, cost, currency });
	if (o->is_dry)
		PQclear(PQexec(cli->db, "ROLLBACK"));
	return res;
}

int
search_for_console(struct cli *cli)
{
	SCOPED_LINE char *line = NULL;
	size_t cap = 0;
	int rc;

	if ((rc = db_open(cli)) != 0)
		return rc;
	if (cli->conf != NULL && (rc = service_drop(cli, cli->conf)) != 0)
		return rc;
	if (getline(&line, &cap, stdin) < 0)
		return EXIT_CODE_FAILED;

	SCOPED_TEXT char *found = search_all(cli, line);

	if (found == NULL || puts(found) < 0)
		return EXIT_CODE_FAILED;
	return 0;
}
