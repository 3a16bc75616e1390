/*
 * fetch.c - a task waits for `payonce fetch` before it joins the queue for a
 * worker, if this host lacks its parents' files, its large body or its large
 * attachments.  Nothing is marked meanwhile.
 */
#include "supervisor/task/fetch.h"

#include <signal.h>
#include <string.h>
#include <unistd.h>

#include "common/scope.h"
#include "common/statedir/bodies.h"
#include "common/jtext.h"
#include "common/statedir/locate.h"
#include "common/log.h"
#include "common/mem.h"
#include "supervisor/pool/child.h"

/* Each fetch has a database connection, so few large ones run at once. */
enum { RUNNING_MAX = 8, RUNNING_BYTES = 32 << 20, TEXT_MAX = 1 << 30 };

struct parent_fetch {
	TAILQ_ENTRY(parent_fetch)	 entry;
	int64_t				 task, token;
	char				*body;		/* NULL: parents */
	int64_t				 bytes;		/* of the body */
	pid_t				 pid;		/* 0: it waits */
};

static TAILQ_HEAD(, parent_fetch) fetches = TAILQ_HEAD_INITIALIZER(fetches);

/* If this file must come from the store, gives it its future path. */
static bool
expect_from_store(const struct conf *conf, struct task *t, struct jtext file)
{
	const struct jtext quoted = jtext_child(file, "path");
	SCOPED_TEXT char *path = NULL;

	if (!conf->store.is_read || quoted.at == NULL ||
	    jtext_child(file, "store_url").at == NULL)
		return false;
	if (jtext_dup_text(quoted, &path) != 0)
		return false;

	SCOPED_TEXT char *here = locate_here(conf->state_dir, path);

	if (here == NULL || access(here, F_OK) == 0)
		return false;
	if (locate_replace(&t->parents, path, here) != 0 ||
	    locate_replace(&t->input, path, here) != 0)
		fatalx("out of memory for a task's input");
	return true;
}

/* Gives the parents' files their paths on this host; true if one is missing. */
static bool
localize_all(const struct conf *conf, struct task *t)
{
	SCOPED_BUF struct buf clean = { .max = TEXT_MAX };
	struct jtext_iter parents, files;
	struct jtext parent, file;
	bool is_missing = false;

	if (jtext_clean_saved(t->parents, strlen(t->parents), &clean) != 0)
		return false;
	jtext_iter_init(&parents, jtext_of(&clean));
	while (jtext_iter_next(&parents, NULL, &parent)) {
		const struct jtext result = jtext_child(parent, "result");

		jtext_iter_init(&files, jtext_child(result, "artifacts"));
		while (jtext_iter_next(&files, NULL, &file))
			is_missing |= expect_from_store(conf, t, file);
		if (locate_result(conf->state_dir, result, &t->parents) != 0 ||
		    locate_result(conf->state_dir, result, &t->input) != 0)
			fatalx("out of memory for a task's input");
	}
	return is_missing;
}

static void
add_fetch(const struct task *t, const char *body)
{
	struct parent_fetch	*f = mem_alloc(sizeof(*f));

	if (f == NULL || (body != NULL && (f->body = mem_strdup(body)) == NULL))
		fatalx("out of memory for a fetch");
	f->bytes = body != NULL ? t->body_len : 0;
	f->task = t->id;
	f->token = t->token;
	TAILQ_INSERT_TAIL(&fetches, f, entry);
}

/* A link of our own, since the gateway removes its file when the call ends. */
bool
fetch_body(struct super *super, struct task *t)
{
	const char *dir = super->conf->state_dir;

	/* A poll needs a call's input, which is in that file, and no more. */
	if (t->state == TS_POLL_WAIT && t->input != NULL) {
		if (t->body != NULL)
			(void)unlink(t->body);
		return false;
	}
	if (t->body_name == NULL || t->body != NULL)
		return false;

	SCOPED_TEXT char *from = mem_printf("%s/" BODIES_DIR "/"
	    BODIES_OF_CALLS "%s", dir, t->body_name);

	t->body = mem_printf("%s/" BODIES_DIR "/" BODIES_OF_TASKS "%lld.%lld",
	    dir, (long long)t->id, (long long)t->token);
	if (from == NULL || t->body == NULL)
		fatalx("out of memory for a fetch");
	if (strchr(t->body_name, '/') == NULL && link(from, t->body) == 0)
		return false;
	add_fetch(t, t->body);
	return true;
}

bool
fetch_parents(struct super *super, struct task *t)
{
	if (t->is_fetched || t->parents == NULL || t->input == NULL)
		return false;
	/* A paid step needs files only if its input has a mark. */
	if (t->provider != NULL && strstr(t->input, "\"payonce-") == NULL)
		return false;
	/* Attachments have no path, and may be long to parse. */
	if (strstr(t->parents, "/artifacts/") == NULL)
		return false;
	if (!localize_all(super->conf, t))
		return false;
	t->is_fetched = true;
	add_fetch(t, NULL);
	return true;
}

static struct task *
task_of(struct super *super, const struct parent_fetch *f)
{
	struct task	*t = task_find(&super->tasks, f->task);

	return t != NULL && t->token == f->token ? t : NULL;
}

static void
finish(struct super *super, struct parent_fetch *f, bool is_ok)
{
	struct task	*t = task_of(super, f);

	TAILQ_REMOVE(&fetches, f, entry);
	if (t == NULL && f->body != NULL)
		(void)unlink(f->body);
	mem_free(f->body);
	mem_free(f);
	if (t != NULL)
		task_fetched(super, t, is_ok);
}

void
fetch_run(struct super *super)
{
	struct parent_fetch	*f, *next = TAILQ_FIRST(&fetches);
	int64_t			 bytes = 0;
	int			 n;

	for (n = 0; n < RUNNING_MAX && bytes < RUNNING_BYTES &&
	    (f = next) != NULL; n++) {
		next = TAILQ_NEXT(f, entry);
		bytes += f->bytes;
		if (f->pid > 0 && task_of(super, f) == NULL)
			(void)kill(f->pid, SIGTERM);
		else if (f->pid == 0 && (task_of(super, f) == NULL ||
		    (f->pid = spawn_fetch(super, f->task, f->body)) == -1))
			finish(super, f, false);
	}
}

bool
fetch_has_ended(struct super *super, pid_t pid, int status)
{
	struct parent_fetch	*f;

	TAILQ_FOREACH(f, &fetches, entry)
		if (f->pid == pid) {
			finish(super, f, status == 0);
			return true;
		}
	return false;
}
