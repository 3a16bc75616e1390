/*
 * live.c - a session with a provider, outside any worker.
 */
#include "frontend/tasks/live.h"

#include <sys/stat.h>

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <event2/event.h>

#include "common/choice.h"
#include "common/err.h"
#include "common/evloop.h"
#include "common/fdutil.h"
#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "common/process/secret.h"
#include "common/scope.h"
#include "transfer/divert.h"
#include "transfer/outcome.h"

#define DOWNLOAD_MS	3600000

/* The command gives a new key to the owner of its directory. */
static void
explain_key(const struct trial *t, const char *path)
{
	struct stat st;
	int error = 0;

	if (stat(path, &st) != 0 || access(path, R_OK) != 0)
		error = errno;

	const char *sudo = text_if(getenv("SUDO_USER") != NULL ||
	    (geteuid() != 0 && strncmp(path, "/etc/", 5) == 0), "sudo ");
	SCOPED_TEXT char *word = words_quote(path);
	char owner[32] = "";

	if (error == ENOENT && word != NULL) {
		if (stat(t->conf->secrets_dir, &st) == 0 && st.st_uid != 0)
			(void)snprintf(owner, sizeof(owner), " -o %lu",
			    (unsigned long)st.st_uid);
		cli_fail(t->cli, "run this, enter the key, and press Enter and "
		    "Ctrl-D:", "no key in %s", path);
		(void)fprintf(stderr, "    cat | %sinstall -D -m 600%s "
		    "/dev/stdin %s\n", sudo, owner, word);
	} else if (error != 0) {
		cli_fail(t->cli, "run it as a user who may read the key, such "
		    "as root", "%s: %s", path, strerror(error));
	} else if (S_ISREG(st.st_mode) && (st.st_mode & 0007) != 0 &&
	    word != NULL) {
		cli_fail(t->cli, "let only its owner use it:",
		    "the key in %s is not private", path);
		(void)fprintf(stderr, "    %schmod go= %s\n", sudo, word);
	} else
		cli_fail(t->cli, "write the key there, as the only line",
		    "the key in %s cannot be used", path);
}

int
live_open(struct live *l, struct trial *t, const char *folder)
{
	SCOPED_TEXT char *path = conf_secret_path(t->conf, t->file->desc->name);
	char cwd[4096] = "";

	*l = (struct live){ .t = t };
	if (path == NULL ||
	    confine_read_secret(path, &l->secret, &l->secret_len) < 0) {
		explain_key(t, text_or(path, "?"));
		return EXIT_CODE_FAILED;
	}
	t->task.key = l->secret;
	if (folder != NULL && folder[0] != '/' &&
	    getcwd(cwd, sizeof(cwd)) != NULL)
		l->folder = mem_printf("%s/%s", cwd, folder);
	else if (folder != NULL)
		l->folder = mem_strdup(folder);
	if (l->folder != NULL && fd_mkdir_p(l->folder, 0755) < 0) {
		cli_fail(t->cli, "give another directory with --keep", "%s: %s",
		    l->folder, po_strerrno(PO_EIO));
		return EXIT_CODE_FAILED;
	}
	l->of.task = 1;
	l->of.attempt = 1;
	l->of.state_dir = l->folder;
	l->of.provider = t->provider;
	l->of.max_artifact = t->conf->max_artifact;
	l->of.timeout_ms = DOWNLOAD_MS;
	l->of.flush = &l->flush;
	l->of.context = t->task;
	divert_init(t->conf->state_dir);
	l->of.base = evloop_new();
	if (l->of.base == NULL ||
	    http_new(l->of.base, t->provider, &l->http) < 0) {
		cli_fail(t->cli, NULL, "libcurl cannot start");
		return EXIT_CODE_FAILED;
	}
	return 0;
}

void
live_close(struct live *l)
{
	http_call_done(&l->call);
	http_free(&l->http);
	if (l->flush != NULL)
		flush_free(&l->flush);
	if (l->of.base != NULL)
		event_base_free(l->of.base);
	mem_free_secret(l->secret, l->secret_len);
	mem_free(l->folder);
	mem_free(l->quoted);
	mem_free(l->estimated);
	mem_free(l->billed);
}

static void
on_done(struct http_call *c, void *arg)
{
	struct live *l = arg;

	(void)c;
	(void)event_base_loopbreak(l->of.base);
}

/* The person's yes is the mark: there is no row. */
static int
let_out(void *arg)
{
	(void)arg;
	return 0;
}

int
live_ask(struct live *l, enum http_use use, struct request *r)
{
	struct http_call *c = &l->call;
	struct outcome o;
	struct outcome_facts f = { 0 };

	http_call_done(c);
	memset(c, 0, sizeof(*c));
	body_init(&c->body, l->folder, l->of.task, l->of.attempt);
	c->on_gate = let_out;
	c->on_done = on_done;
	c->arg = l;
	if (http_start(l->http, use, r, c) < 0) {
		cli_fail(l->t->cli, NULL, "libcurl cannot start");
		return EXIT_CODE_FAILED;
	}
	(void)event_base_dispatch(l->of.base);
	if (c->code == CURLE_OK && c->status != 0)
		return 0;
	if (use != HTTP_PAID) {
		cli_fail(l->t->cli, NULL, "no response: %s", http_error(c));
		return EXIT_CODE_FAILED;
	}
	f.code = (int)c->code;
	f.gate_count = c->gate_count;
	f.is_passed = c->is_passed;
	f.is_too_big = c->is_too_big;
	f.status = c->status;
	outcome_decide(&f, &o);
	cli_fail(l->t->cli, o.class == OUTCOME_UNSENT ? "nothing was sent: try "
	    "again" : "look at the provider's site before you try again: it "
	    "may have been billed", "no response: %s (%s)", http_error(c),
	    o.reason);
	return EXIT_CODE_FAILED;
}

struct live *
trial_open(struct trial *t)
{
	struct live *l = mem_alloc(sizeof(*l));

	if (live_open(l, t, NULL) != 0)
		trial_close(&l);
	return l;
}

int
trial_read(struct live *l, struct request *r, const char **ret_body,
    size_t *ret_len)
{
	if (live_ask(l, HTTP_READ, r) != 0)
		return 0;
	*ret_body = buf_text(&l->call.body.text);
	*ret_len = buf_left(&l->call.body.text);
	return l->call.status;
}

void
trial_close(struct live **lp)
{
	if (*lp == NULL)
		return;
	(*lp)->t->task.key = NULL;
	live_close(*lp);
	mem_free(*lp);
	*lp = NULL;
}
