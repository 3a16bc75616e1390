/*
 * password.c - keeps a database password out of payonce.conf and its backups.
 */
#include "frontend/cli/doctor/password.h"

#include <sys/stat.h>

#include <glob.h>
#include <libpq-fe.h>
#include <regex.h>
#include <string.h>

#include "common/buf.h"
#include "common/choice.h"
#include "common/fdutil.h"
#include "common/mem.h"
#include "common/scope.h"

enum { TEXT_MAX = 1 << 20 };

/* A password that comes from a variable is not in the file. */
#define LITERAL	"([^$'@]|[$][^{])"
#define LINE	"^[# \t]*database[ \t]*=.*(\\bpassword *= *'?" LITERAL \
		"|://[^/@:]*:" LITERAL "[^/@]*@)"

bool
password_is_in(const char *text, size_t len)
{
	regmatch_t	 range = { 0, (regoff_t)len };
	regex_t		 line;
	bool		 is_found;

	if (regcomp(&line, LINE, REG_EXTENDED | REG_NEWLINE) != 0)
		return true;
	is_found = regexec(&line, text, 1, &range, REG_STARTEND) == 0;
	regfree(&line);
	return is_found;
}

void
password_find_exposed(const char *conf_path, void (*found)(const char *, bool,
    void *), void *arg)
{
	SCOPED_TEXT char *pattern = mem_printf("%s*", conf_path);
	SCOPED(globfree) glob_t files = {};

	(void)glob(pattern, 0, NULL, &files);
	for (size_t i = 0; i < files.gl_pathc; i++) {
		const char *path = files.gl_pathv[i];
		struct stat st;
		char *text = NULL;
		size_t len = 0;

		if (stat(path, &st) == 0 && S_ISREG(st.st_mode) &&
		    (st.st_mode & S_IROTH) != 0 &&
		    fd_read_file(path, TEXT_MAX, &text, &len) == 0 &&
		    password_is_in(text, len))
			found(path, strcmp(path, conf_path) != 0, arg);
		mem_free_secret(text, len);
	}
}

static void
put_escaped(struct buf *out, const char *text, const char *special)
{
	for (; *text != '\0'; text++)
		buf_printf(out, "%s%c",
		    text_if(strchr(special, *text) != NULL, "\\"), *text);
}

static void
put_option(struct buf *out, const char *name, const char *value)
{
	const char *quote = text_if(*value == '\0' ||
	    strchr(value, ' ') != NULL, "'");

	buf_printf(out, "%s%s=%s", text_if(buf_left(out) > 0, " "), name,
	    quote);
	put_escaped(out, value, "'\\");
	buf_puts(out, quote);
}

char *
password_split(const char *conninfo, const char *passfile, char **ret_content)
{
	PQconninfoOption *all = PQconninfoParse(conninfo, NULL);
	SCOPED_BUF struct buf string = { .max = TEXT_MAX };
	SCOPED_BUF struct buf content = { .max = TEXT_MAX };

	for (PQconninfoOption *o = all; o != NULL && o->keyword != NULL; o++) {
		if (o->val == NULL || strcmp(o->keyword, "passfile") == 0)
			continue;
		if (strcmp(o->keyword, "password") != 0)
			put_option(&string, o->keyword, o->val);
		else if (strncmp(o->val, "${", 2) != 0) {
			buf_puts(&content, "*:*:*:*:");
			put_escaped(&content, o->val, ":\\");
			buf_putc(&content, '\n');
		}
	}
	PQconninfoFree(all);
	if (buf_left(&content) == 0)
		return NULL;
	put_option(&string, "passfile", passfile);
	*ret_content = buf_steal(&content, NULL);
	return buf_steal(&string, NULL);
}
