/*
 * fail.c - error and usage messages of a verb.
 */
#include <pwd.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/choice.h"
#include "common/log.h"
#include "common/process/exitcodes.h"
#include "frontend/lib/term/term.h"

static void	say(const struct cli *, const char *fmt, va_list)
		    __attribute__((format(printf, 2, 0)));

/* "payonce show: there is no task 7", on stderr. */
static void
say(const struct cli *cli, const char *fmt, va_list ap)
{
	(void)fflush(stdout);	/* keep the order on a terminal */
	if (cli->verb == NULL)
		(void)fputs("payonce: ", stderr);
	else
		(void)fprintf(stderr, "payonce %s: ", cli->verb->name);
	(void)vfprintf(stderr, fmt, ap);
	(void)fputc('\n', stderr);
}

void
cli_vadvise(const char *command, FILE *out, const char *fmt, va_list ap)
{
	static const char mark[] = "`payonce ";
	char *text = NULL;

	if (vasprintf(&text, fmt, ap) == -1) {
		(void)fputs("out of memory\n", out);
		return;
	}

	const char *rest = text, *at;

	while (command != NULL && (at = strstr(rest, mark)) != NULL) {
		const char *verb = at + strlen(mark);
		const bool is_bare = verb[0] != '-' &&
		    strncmp(verb, "help", 4) != 0;

		(void)fprintf(out, "%.*s`%s ", (int)(at - rest), rest,
		    is_bare ? command : "payonce");
		rest = verb;
	}
	(void)fputs(rest, out);
	free(text);
}

void
cli_advise(const struct cli *cli, FILE *out, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	cli_vadvise(cli->command, out, fmt, ap);
	va_end(ap);
}

void
cli_fail(const struct cli *cli, const char *next, const char *fmt, ...)
{
	char line[2048];
	va_list ap;

	va_start(ap, fmt);
	if (cli->is_logged)
		(void)vsnprintf(line, sizeof(line), fmt, ap);	/* cut: fine */
	else
		say(cli, fmt, ap);
	va_end(ap);
	if (cli->is_logged)
		log_warnx("%s%s%s", line, text_if(next != NULL, "; next: "),
		    text_or_empty(next));
	else if (next != NULL)
		cli_advise(cli, stderr, "  next: %s\n", next);
}

int
cli_usage(const struct cli *cli, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	say(cli, fmt, ap);
	va_end(ap);
	if (cli->verb == NULL)
		(void)fputs("  next: `payonce help` lists the verbs\n",
		    stderr);
	else
		(void)fprintf(stderr, "  usage: payonce %s%s%s\n",
		    cli->verb->name, text_if(cli->verb->args[0] != '\0', " "),
		    cli->verb->args);
	return EXIT_CODE_USAGE;
}

const char *
cli_who(void)
{
	const char		*sudo = getenv("SUDO_USER");
	const struct passwd	*pw;

	if (sudo != NULL && sudo[0] != '\0')
		return sudo;
	pw = getpwuid(getuid());
	return pw != NULL ? pw->pw_name : "unknown";
}

/* Prints the usage, and below it the lines of "more", indented. */
void
cli_help(const struct verb *v)
{
	const char *at = v->more;

	(void)printf("usage: payonce %s%s%s\n  %s\n", v->name,
	    text_if(v->args[0] != '\0', " "), v->args, v->help);
	if (at == NULL)
		return;
	(void)putchar('\n');
	while (*at != '\0') {
		const char *end = strchr(at, '\n');

		(void)printf("%s%.*s\n", text_if(end > at, "  "),
		    (int)(end - at), at);
		at = end + 1;
	}
}
