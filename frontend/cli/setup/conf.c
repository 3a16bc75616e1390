/*
 * conf.c - adds to payonce.conf what is missing.
 */
#include "frontend/cli/setup/setup.h"

#include <sys/stat.h>

#include <errno.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "frontend/cli/doctor/password.h"
#include "common/buf.h"
#include "frontend/instance/instance.h"
#include "frontend/lib/command/statements.h"
#include "common/choice.h"
#include "common/fdutil.h"
#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "common/process/priv.h"
#include "common/scope.h"

/* "kind image { provider = fal  model = "fal-ai/flux/dev" }"; or its name. */
static char *
kind_text(const struct setup *s)
{
	if (s->model == NULL)
		return mem_printf("kind %s", s->kind);
	return mem_printf("kind %s { provider = %s  model = \"%s\"%s  "
	    "concurrency = %d }", s->kind, s->provider, s->model,
	    s->example.more, concurrency_of(s, s->provider));
}

/* A provider's first kind gets its model's host, unless the user has chosen. */
static void
put_host(const struct setup *s, struct buf *text)
{
	const char		*host = instance_model_host(s->provider,
				    s->model);
	const struct desc	*d = conf_find_provider(s->conf,
				    s->provider)->desc;
	char			 keys[128];

	if (host == NULL || !instance_has_shipped_host(d, s->conf->path))
		return;
	(void)snprintf(keys, sizeof(keys), "vars = {'host=%s'}", host);
	(void)statement_add_keys(text, "provider", s->provider, keys);
}

/* Puts the text with a line for each thing that is missing; false: none is. */
static bool
edit(const struct setup *s, const char *text, struct buf *b)
{
	static const char key[] = "database";
	const bool is_moved = s->database != NULL &&
	    strcmp(s->database, s->conf->database) != 0;

	if (!is_moved && s->conf->user != NULL && s->model == NULL &&
	    s->decision == NULL && buf_left(&s->siblings) == 0 &&
	    !s->is_exposed)
		return false;
	for (size_t n; *text != '\0'; text += n) {
		n = strcspn(text, "\n");
		n += text[n] == '\n';
		if ((is_moved || s->is_exposed) && password_is_in(text, n) &&
		    (is_moved || text[strspn(text, " \t")] == '#'))
			continue;
		if (is_moved && strncmp(text + strspn(text, " \t"), key,
		    sizeof(key) - 1) == 0)
			buf_puts(b, "# ");
		buf_printf(b, "%.*s", (int)n, text);
	}
	if (is_moved)
		buf_printf(b, "\ndatabase = \"%s\"\n", s->database);
	if (s->conf->user == NULL)
		buf_printf(b, "\nuser = \"%s\"\n", s->user);
	if (s->model != NULL) {
		SCOPED_TEXT char *kind = kind_text(s);

		buf_printf(b, "\n%s\n", kind);
		put_host(s, b);
	}
	if (buf_left(&s->siblings) > 0)
		buf_printf(b, "%s%s", text_if(s->model == NULL, "\n"),
		    buf_text(&s->siblings));
	if (s->decision != NULL)
		buf_printf(b, "\n%s", s->decision);
	return true;
}

/* The directory of payonce.conf.  The caller frees. */
static char *
conf_directory(const struct setup *s)
{
	return mem_strndup(s->path, (size_t)(strrchr(s->path, '/') - s->path));
}

/* An unused name for the old payonce.conf.  The caller frees. */
static char *
backup_path(const struct setup *s)
{
	for (long long number = time(NULL);; number++) {
		SCOPED_TEXT char *path = mem_printf("%s.%lld", s->path, number);

		if (access(path, F_OK) != 0)
			return scope_take(&path);
	}
}

/* The new file takes the place of the old one when it has proved to be good. */
static int
install_conf(struct setup *s, const char *new, const char *text)
{
	SCOPED_TEXT char *dir = conf_directory(s);
	SCOPED_TEXT char *old = backup_path(s);
	SCOPED_TEXT char *error = NULL;
	SCOPED(conf_free) struct conf *conf = NULL;
	struct stat st;

	if (stat(s->path, &st) != 0 ||
	    fd_replace_file(dir, strrchr(new, '/') + 1, text) != 0 ||
	    chown(new, st.st_uid, st.st_gid) != 0 ||
	    chmod(new, st.st_mode & 0777) != 0)
		return fail_errno(s, s->path);
	if (conf_load(new, &conf, &error) != 0) {
		cli_fail(s->cli, "write it by hand, see payonce.conf(5)",
		    "%s is unchanged, because the edit would make it invalid:\n"
		    "%s", s->path, text_or(error, "out of memory"));
		return EXIT_CODE_FAILED;
	}
	if (link(s->path, old) != 0 || rename(new, s->path) != 0)
		return fail_errno(s, s->path);
	step(s, false, "conf", "%s: kind %s, concurrency %d; the old one is %s",
	    s->path, s->kind, conf_find_kind(conf, s->kind)->concurrency, old);
	conf_free(&s->conf);
	s->conf = conf;
	conf = NULL;
	s->is_changed = true;
	return 0;
}

static int
replace_conf(struct setup *s, const char *text)
{
	SCOPED_TEXT char *new = mem_printf("%s.new", s->path);
	const mode_t mask = umask(077);	/* There may be a password. */
	const int rc = install_conf(s, new, text);

	if (rc != 0)
		(void)unlink(new);	/* It may not exist. */
	(void)umask(mask);
	return rc;
}

static void
protect(const char *path, bool is_backup, void *arg)
{
	struct setup	*s = arg;

	if (!is_backup)
		s->is_exposed = true;
	else if (s->is_dry || chmod(path, 0600) == 0)
		step(s, false, "password", "%s contains a database password, "
		    "so only its owner may read it", path);
}

static int
write_passfile(struct setup *s, const char *dir, const char *path,
    const char *content)
{
	const mode_t mask = umask(077);
	SCOPED_TEXT char *old = NULL;
	const bool is_there = fd_read_file(path, FILE_CAP, &old, NULL) == 0 &&
	    strcmp(old, content) == 0;
	uid_t uid;
	gid_t gid;
	int rc = 0;

	if (!s->is_dry && ((!is_there && fd_replace_file(dir, PASSFILE,
	    content) != 0) || priv_find(s->user, &uid, &gid) != 0 ||
	    chmod(path, 0600) != 0 || chown(path, uid, gid) != 0))
		rc = fail_errno(s, path);
	else
		step(s, is_there, "password", "%s, which only %s may read",
		    path, s->user);
	(void)umask(mask);
	return rc;
}

/* Everybody reads payonce.conf, so a password moves into a passfile. */
static int
move_password(struct setup *s)
{
	SCOPED_TEXT char *dir = conf_directory(s);
	SCOPED_TEXT char *path = mem_printf("%s/" PASSFILE, dir);
	SCOPED_TEXT char *content = NULL;

	password_find_exposed(s->path, protect, s);
	if (s->database == NULL && !s->is_exposed)
		return 0;
	s->moved = password_split(text_or(s->database, s->conf->database), path,
	    &content);
	if (s->moved == NULL)
		return 0;
	if (!s->is_dry)
		s->database = s->moved;
	return write_passfile(s, dir, path, content);
}

int
configure(struct setup *s)
{
	SCOPED_TEXT char *old = NULL;
	int rc = move_password(s);

	if (rc != 0)
		return rc;
	if (fd_read_file(s->path, FILE_CAP, &old, NULL) != 0)
		return fail_errno(s, s->path);

	SCOPED_BUF struct buf text = { .max = FILE_CAP };
	const bool is_edited = edit(s, old, &text);
	SCOPED_TEXT char *kind = kind_text(s);

	if (buf_status(&text) != 0) {
		cli_fail(s->cli, "shorten it, then run the command again",
		    "%s is unchanged, because it would exceed 1 MiB", s->path);
		return EXIT_CODE_FAILED;
	}
	if (!is_edited || s->is_dry)
		step(s, !is_edited, "conf", "%s: %s", s->path, kind);
	else
		rc = replace_conf(s, buf_text(&text));
	if (!s->is_dry)
		password_find_exposed(s->path, protect, s);
	if (rc == 0)
		say_siblings(s);
	return rc;
}
