/*
 * lost_files.c - result folders on this host whose tasks the database has lost.
 *
 * A local task has no receipt, so lost commits take its row for good, and no
 * purge or erasure finds its files.  An application may still serve them, which
 * is why they are only reported, with a command that removes them.
 */
#include <dirent.h>
#include <errno.h>
#include <fts.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/buf.h"
#include "common/choice.h"
#include "common/err.h"
#include "common/mem.h"
#include "common/scope.h"
#include "conf/conf.h"
#include "frontend/cli/doctor/doctor.h"
#include "frontend/lib/report/report.h"
#include "sql/queries.h"
#include "transfer/store.h"

#define CHECK		"lost files"
#define DIGITS		"0123456789"
#define EMPTY_SHA256	"e3b0c44298fc1c149afbf4c8996fb924" \
			"27ae41e4649b934ca495991b7852b855"

enum { NAMES_PER_QUERY = 10000, FOLDERS_SHOWN = 20, TEXT_MAX = 1 << 20 };

struct search {
	struct doctor	*doctor;
	const char	*artifacts;	/* the directory's path */
	struct buf	 names;		/* not asked yet, between commas */
	size_t		 nnames;
	size_t		 nlost;
};

/* Whether the name is that of an attempt's folder, "TASK.ATTEMPT". */
static bool
is_attempt(const char *name)
{
	const size_t	 task_len = strspn(name, DIGITS);
	const char	*attempt;

	if (task_len == 0 || task_len > 18 || name[task_len] != '.')
		return false;
	attempt = name + task_len + 1;
	return *attempt != '\0' && attempt[strspn(attempt, DIGITS)] == '\0';
}

/* Appends a space, the option if there is one, and the quoted value. */
static bool
put_word(struct buf *out, const char *option, const char *value)
{
	if (value == NULL)
		return false;

	SCOPED_TEXT char *quoted = words_quote(value);

	return quoted != NULL && buf_printf(out, " %s%s", option, quoted) == 0;
}

/* The key reaches curl through a pipe, so that ps does not show it. */
static bool
put_curl(struct buf *out, const struct conf *conf)
{
	SCOPED_TEXT char *key = conf_store_secret(conf);
	SCOPED_TEXT char *scope = mem_printf("aws:amz:%s:s3",
	    conf->store.region);

	buf_puts(out, "sed 's/.*/user=\"&\"/'");
	if (!put_word(out, "", key))
		return false;
	buf_puts(out, " | curl -fsS --fail-early -K - -X DELETE "
	    "-H x-amz-content-sha256:" EMPTY_SHA256);
	if (!put_word(out, "--aws-sigv4 ", scope))
		return false;
	return conf->store.proxy == NULL ||
	    put_word(out, "--proxy ", conf->store.proxy);
}

static void
close_tree(FTS **tree)
{
	if (*tree != NULL)
		(void)fts_close(*tree);	/* It was only read. */
}

/* Appends a command that deletes the objects of a folder's files, if any. */
static bool
put_deletion(struct buf *out, const struct search *s, char *folder)
{
	const struct conf *conf = s->doctor->conf;
	const struct store_access store = { .url = conf->store.url };
	const size_t name_at = strlen(s->artifacts) + 1;
	SCOPED(close_tree) FTS *tree = fts_open((char *[]){ folder, NULL },
	    FTS_PHYSICAL | FTS_NOCHDIR, NULL);

	if (tree == NULL)
		return false;
	for (const FTSENT *file; (file = fts_read(tree)) != NULL;) {
		if (file->fts_info == FTS_DNR || file->fts_info == FTS_NS)
			return false;
		if (file->fts_info != FTS_F)
			continue;
		if (buf_left(out) == 0 && !put_curl(out, conf))
			return false;

		SCOPED_TEXT char *url = store_url(&store,
		    file->fts_path + name_at);

		if (!put_word(out, "", url))
			return false;
	}
	if (buf_left(out) > 0)
		buf_puts(out, " && ");
	return true;
}

static bool
put_removal(struct buf *out, const struct search *s, char *folder)
{
	if (s->doctor->conf->store.url != NULL && !put_deletion(out, s, folder))
		return false;
	buf_puts(out, "rm -rf");
	return put_word(out, "", folder) && buf_status(out) == 0;
}

static void
report_folder(const struct search *s, const char *name)
{
	struct doctor *d = s->doctor;
	const int width = d->cli->width;
	SCOPED_TEXT char *folder = mem_printf("%s/%s", s->artifacts, name);
	SCOPED_BUF struct buf command = { .max = TEXT_MAX };
	const char *next = "run doctor as the service's user, who can read it";

	if (put_removal(&command, s, folder))
		next = buf_text(&command);
	/* A command that is wrapped cannot be pasted. */
	d->cli->width = 0;
	doctor_say(d, HEALTH_WARN, CHECK, next, "%s", folder);
	d->cli->width = width;
}

/* Asks the database about the collected names, and forgets them. */
static int
report_names(struct search *s)
{
	const char *names = buf_text(&s->names);
	SCOPED_ROWS PGresult *res = doctor_ask(s->doctor, CHECK,
	    sql_doctor_lost_files, 1, &names);

	if (res == NULL)
		return PO_EIO;
	for (int i = 0; i < PQntuples(res); i++, s->nlost++) {
		if (s->nlost == 0)
			doctor_say(s->doctor, HEALTH_WARN, CHECK, "unless you "
			    "still need a folder, run its command, which also "
			    "deletes its objects in the store", "the database "
			    "has lost the tasks of the following folders, so "
			    "no purge or erasure finds them. An application "
			    "may still serve them, and they may be the only "
			    "copy");
		if (s->nlost < FOLDERS_SHOWN)
			report_folder(s, db_text(res, i, "name"));
	}
	buf_reset(&s->names);
	s->nnames = 0;
	return 0;
}

/* Stops at a failure, which report_names() has reported. */
static void
report_entries(struct search *s, DIR *dir)
{
	for (const struct dirent *e; (e = readdir(dir)) != NULL;) {
		if (!is_attempt(e->d_name))
			continue;
		if (buf_printf(&s->names, "%s%s", text_if(s->nnames > 0, ","),
		    e->d_name) != 0)
			return;
		if (++s->nnames == NAMES_PER_QUERY && report_names(s) != 0)
			return;
	}
	if (s->nnames > 0)
		(void)report_names(s);
}

static void
search_directory(struct search *s, DIR *dir)
{
	report_entries(s, dir);
	if (s->nlost > FOLDERS_SHOWN)
		doctor_say(s->doctor, HEALTH_WARN, CHECK, "doctor names them "
		    "once these are removed", "there are %zu more such folders",
		    s->nlost - FOLDERS_SHOWN);
}

/* Behind the barrier, receipts may still restore the rows of paid tasks. */
static bool
has_lost_commits(struct doctor *d)
{
	SCOPED_ROWS PGresult *res = doctor_ask(d, CHECK, "SELECT FROM "
	    "payonce.incarnation WHERE why <> 'first' AND NOT EXISTS (SELECT "
	    "FROM payonce.barrier) LIMIT 1", 0, NULL);

	return PQntuples(res) > 0;
}

void
doctor_lost_files(struct doctor *d)
{
	if (d->conf == NULL || !has_lost_commits(d))
		return;

	SCOPED_TEXT char *artifacts = mem_printf("%s/artifacts",
	    d->conf->state_dir);
	struct search s = { .doctor = d, .artifacts = artifacts,
	    .names.max = TEXT_MAX };
	DIR *dir = opendir(artifacts);

	if (dir != NULL) {
		search_directory(&s, dir);
		(void)closedir(dir);	/* It was only read. */
	} else if (errno != ENOENT)
		doctor_say(d, HEALTH_SKIP, CHECK, "run doctor as the service's "
		    "user", "cannot read %s: %s", artifacts, strerror(errno));
	buf_done(&s.names);
}
