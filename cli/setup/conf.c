/*
 * conf.c - adds to payonce.conf what is missing.
 */
#include "cli/setup/setup.h"

#include <sys/stat.h>

#include <errno.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/fdutil.h"
#include "common/mem.h"
#include "common/process/exitcodes.h"

/* "kind image { provider = fal  model = "fal-ai/flux/dev" }"; or its name. */
static char *
kind_text(const struct setup *s)
{
	return s->model == NULL ? mem_printf("kind %s", s->kind) :
	    mem_printf("kind %s { provider = %s  model = \"%s\"%s  "
	    "concurrency = %d }", s->kind, s->provider, s->model,
	    s->example.more, concurrency_of(s, s->provider));
}

/* The text with a line for each thing that is missing; NULL: none is. */
static char *
edit(const struct setup *s, const char *text)
{
	static const char	 key[] = "database";
	bool			 is_moved = s->database != NULL &&
				    strcmp(s->database, s->conf->database) != 0;
	char			*kind;
	struct buf		 b;
	size_t			 n;

	if (!is_moved && s->conf->user != NULL && s->model == NULL &&
	    s->decision == NULL && buf_left(&s->siblings) == 0)
		return NULL;
	buf_init(&b, FILE_CAP);
	for (; *text != '\0'; text += n) {
		n = strcspn(text, "\n");
		n += text[n] == '\n';
		if (is_moved && strncmp(text + strspn(text, " \t"), key,
		    sizeof(key) - 1) == 0)
			(void)buf_puts(&b, "# ");
		(void)buf_printf(&b, "%.*s", (int)n, text);
	}
	if (is_moved)
		(void)buf_printf(&b, "\ndatabase = \"%s\"\n", s->database);
	if (s->conf->user == NULL)
		(void)buf_printf(&b, "\nuser = \"%s\"\n", s->user);
	if (s->model != NULL && (kind = kind_text(s)) != NULL) {
		(void)buf_printf(&b, "\n%s\n", kind);
		mem_free(kind);
	}
	if (buf_left(&s->siblings) > 0)
		(void)buf_printf(&b, "%s%s", s->model != NULL ? "" : "\n",
		    buf_text(&s->siblings));
	if (s->decision != NULL)
		(void)buf_printf(&b, "\n%s", s->decision);
	return buf_steal(&b, NULL);
}

/* The new file takes the place of the old one when it has proved to be good. */
static int
replace_conf(struct setup *s, const char *text)
{
	char		*new = mem_printf("%s.new", s->path), *error = NULL;
	long long	 number = time(NULL);
	char		*old = NULL;
	char		*dir = mem_strndup(s->path, (size_t)(strrchr(s->path,
			    '/') - s->path));
	mode_t		 mask = umask(077);	/* there may be a password */
	struct conf	*conf = NULL;
	struct stat	 st;
	int		 rc = EXIT_CODE_FAILED;

	do {
		mem_free(old);
		old = mem_printf("%s.%lld", s->path, number++);
	} while (old != NULL && access(old, F_OK) == 0);
	if (new == NULL || old == NULL || dir == NULL || stat(s->path,
	    &st) != 0 || fd_replace_file(dir, strrchr(new, '/') + 1,
	    text) != 0 || chown(new, st.st_uid, st.st_gid) != 0 ||
	    chmod(new, st.st_mode & 0777) != 0)
		(void)fail_errno(s, s->path);
	else if (conf_load(new, &conf, &error) != 0)
		cli_fail(s->cli, "write it by hand, see payonce.conf(5)",
		    "%s is unchanged, because the edit would make it invalid:\n"
		    "%s", s->path,
		    error != NULL ? error : "out of memory");
	else if (link(s->path, old) != 0 || rename(new, s->path) != 0)
		(void)fail_errno(s, s->path);
	else
		rc = 0;
	if (rc == 0) {
		step(s, false, "conf", "%s: kind %s, concurrency %d; the old "
		    "one is %s", s->path, s->kind,
		    conf_find_kind(conf, s->kind)->concurrency, old);
		conf_free(&s->conf);
		s->conf = conf;
		s->is_changed = true;
	} else {
		conf_free(&conf);
		(void)unlink(new != NULL ? new : "");	/* or not there */
	}
	(void)umask(mask);
	mem_free(error);
	mem_free(new);
	mem_free(old);
	mem_free(dir);
	return rc;
}

int
configure(struct setup *s)
{
	char	*old = NULL, *text, *kind;
	int	 rc = 0;

	if (fd_read_file(s->path, FILE_CAP, &old, NULL) != 0)
		return fail_errno(s, s->path);
	text = edit(s, old);
	kind = kind_text(s);
	if (text == NULL || s->is_dry)
		step(s, text == NULL, "conf", "%s: %s", s->path, kind != NULL ?
		    kind : s->kind);
	else
		rc = replace_conf(s, text);
	if (rc == 0)
		say_siblings(s);
	mem_free(kind);
	mem_free(old);
	mem_free(text);
	return rc;
}
