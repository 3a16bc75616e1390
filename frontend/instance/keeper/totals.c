/*
 * totals.c - keeps the totals of batches that have an instance of their own.
 *
 * A report must not start those instances, so each one's keeper writes its
 * totals to a file.  The runs' keeper finds the files beside its directory and
 * through the links in NAMED, and copies them to its database, since the
 * console may read no files.
 */
#include "frontend/instance/keeper/totals.h"

#include <sys/stat.h>

#include <errno.h>
#include <glob.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/fdutil.h"
#include "common/jout.h"
#include "common/mem.h"
#include "common/scope.h"
#include "common/sha256.h"
#include "common/text.h"
#include "frontend/instance/instance.h"
#include "frontend/lib/report/report.h"

#define TOTALS	"totals.json"
/* Has a link to each state of --state DIR.  No provider can have this name. */
#define NAMED	"named.d"

enum { FILE_MAX = 1 << 20, LIST_MAX = 16 << 20, UPDATE_MS = 2000,
	IDLE_FACTOR = 20 };

static bool
is_same_file(const char *a, const char *b)
{
	struct stat	 x, y;

	return stat(a, &x) == 0 && stat(b, &y) == 0 && x.st_dev == y.st_dev &&
	    x.st_ino == y.st_ino;
}

static bool
ends_with_name(const char *path)
{
	const size_t	 len = strlen(path);

	return len > GUEST_NAME_LEN &&
	    strchr("/-", path[len - GUEST_NAME_LEN - 1]) != NULL &&
	    strspn(path + len - GUEST_NAME_LEN, "0123456789abcdef") ==
	    GUEST_NAME_LEN;
}

/* The paths that begin with usual and end in a batch's name. */
static void
find_named(const char *usual, const char *more, int flags, glob_t *found)
{
	SCOPED_BUF struct buf pattern = { .max = 3 * (size_t)PATH_MAX };

	for (; *usual != '\0'; usual++) {
		if (strchr("*?[\\", *usual) != NULL)
			buf_putc(&pattern, '\\');
		buf_putc(&pattern, *usual);
	}
	buf_puts(&pattern, more);
	for (int i = 0; i < GUEST_NAME_LEN; i++)
		buf_puts(&pattern, "[0-9a-f]");
	if (buf_status(&pattern) == 0)
		(void)glob(buf_text(&pattern), flags, NULL, found);
}

static bool
is_utf8(const char *text)
{
	return text != NULL &&
	    text_valid_len(text, strlen(text)) == strlen(text);
}

static void
put_state(struct buf *out, const char *state)
{
	SCOPED_TEXT char *quoted = words_quote(state);
	SCOPED_TEXT char *cost = mem_printf("payonce cost --state %s", quoted);
	SCOPED_TEXT char *totals = directory_read_in(state, TOTALS, FILE_MAX);

	jout_object(out, NULL);
	jout_string(out, "state", state);
	jout_string(out, "command", cost);
	jout_string(out, "totals", is_utf8(totals) ? totals : NULL);
	jout_bool(out, "is_running", instance_is_running(state));
	jout_end_object(out);
}

/* The argument of payonce.set_other_batches(), or NULL. */
static char *
list_states(const char *usual)
{
	SCOPED(globfree) glob_t found = {};
	SCOPED_BUF struct buf list = { .max = LIST_MAX };
	char state[PATH_MAX], runs[SITE_PATH_MAX];

	if (usual != NULL) {
		(void)snprintf(runs, sizeof(runs), "%s" INSTANCE_RUNS, usual);
		find_named(usual, "", 0, &found);
		find_named(usual, NAMED "/", GLOB_APPEND, &found);
	}
	jout_array(&list, NULL);
	for (size_t i = 0; i < found.gl_pathc; i++) {
		bool is_new = realpath(found.gl_pathv[i], state) != NULL &&
		    instance_exists(state) && !is_same_file(state, runs) &&
		    is_utf8(state);

		for (size_t n = 0; is_new && n < i; n++)
			is_new = !is_same_file(state, found.gl_pathv[n]);
		if (is_new)
			put_state(&list, state);
	}
	jout_end_array(&list);
	if (buf_status(&list) != 0)
		return NULL;
	return buf_steal(&list, NULL);
}

static void
copy_others(struct totals *t, const struct site *s)
{
	SCOPED_TEXT char *list = list_states(t->usual);

	if (list == NULL || text_is_same(list, t->copied))
		return;
	if (db_count(s->cli, "SELECT payonce.set_other_batches($1)", 1,
	    (const char *[]){ list }) < 0)
		return;
	mem_free(t->copied);
	t->copied = scope_take(&list);
}

static void
write_own(const struct totals *t, const struct site *s)
{
	SCOPED_TEXT char *old = directory_read_in(s->dir, TOTALS, FILE_MAX);
	SCOPED_ROWS PGresult *res = NULL;

	if (t->usual == NULL && (t->has_batch || old != NULL ||
	    ends_with_name(s->dir)))
		res = db_try(s->cli, "SELECT payonce.own_totals()", 0, NULL);
	if (PQresultStatus(res) == PGRES_TUPLES_OK &&
	    !text_is_same(old, PQgetvalue(res, 0, 0)))
		(void)fd_replace_file(s->dir, TOTALS, PQgetvalue(res, 0, 0));
}

void
totals_update(struct totals *t, const struct site *s, bool is_forced)
{
	const struct mono	 began = mono_now();

	if (s->guest[0] != '\0' || (!is_forced && mono_is_set(t->due_at) &&
	    mono_is_before(began, t->due_at)))
		return;
	write_own(t, s);
	copy_others(t, s);
	t->due_at = mono_add_ms(mono_now(), UPDATE_MS +
	    IDLE_FACTOR * mono_diff_ms(mono_now(), began));
}

void
totals_admit(struct totals *t, const struct site *s, const char *usual,
    bool is_batch)
{
	char	 runs[SITE_PATH_MAX];

	if (s->guest[0] != '\0')
		return;
	t->has_batch |= is_batch;
	if (usual != NULL && t->usual == NULL) {
		(void)snprintf(runs, sizeof(runs), "%s" INSTANCE_RUNS, usual);
		if (is_same_file(runs, s->dir))
			t->usual = mem_strdup(usual);
	}
	copy_others(t, s);
}

void
totals_done(struct totals *t)
{
	mem_free(t->usual);
	mem_free(t->copied);
}

static void
remove_dangling(const char *usual)
{
	SCOPED(globfree) glob_t links = {};

	find_named(usual, NAMED "/", 0, &links);
	for (size_t i = 0; i < links.gl_pathc; i++)
		if (access(links.gl_pathv[i], F_OK) != 0 && errno == ENOENT)
			(void)unlink(links.gl_pathv[i]);
}

/* Root's keeper runs as another user, who must be able to read the links. */
static bool
name_link(const char *state, struct instance *usual, char ret[SITE_PATH_MAX])
{
	char	 digest[SHA256_TEXT];

	if (!instance_default_state(usual, "") ||
	    sha256_text(state, strlen(state), digest) != 0)
		return false;
	(void)snprintf(ret, SITE_PATH_MAX, "%s" NAMED "/%.*s", usual->state,
	    (int)GUEST_NAME_LEN, digest);
	return true;
}

void
totals_register(const char *state)
{
	struct instance	 usual = { .state = NULL };
	char		 link[SITE_PATH_MAX], dir[SITE_PATH_MAX];
	mode_t		 mask;

	if (!name_link(state, &usual, link))
		return;
	remove_dangling(usual.state);
	(void)snprintf(dir, sizeof(dir), "%s" NAMED, usual.state);
	mask = umask(geteuid() == 0 ? 022 : 077);
	(void)fd_mkdir_p(dir, 0755);
	(void)umask(mask);
	(void)!symlink(state, link);
}

bool
totals_is_registered(const char *state)
{
	struct instance	 usual = { .state = NULL };
	char		 link[SITE_PATH_MAX];

	return name_link(state, &usual, link) && is_same_file(link, state);
}

bool
totals_exist(void)
{
	struct instance usual = {};

	if (!instance_default_state(&usual, ""))
		return false;

	SCOPED_TEXT char *list = list_states(usual.state);

	return list != NULL && strcmp(list, "[]") != 0;
}
