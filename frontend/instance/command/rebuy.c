/*
 * rebuy.c - asks for the remembered decision, keeps it, and is `payonce rebuy`.
 *
 * The file has the line "no", or the lines "yes", BY, BELOW and PER_DAY.
 * A second file has the day on which the question last got no reply.
 */
#include "frontend/instance/command/rebuy.h"

#include <sys/stat.h>

#include <errno.h>
#include <poll.h>
#include <stdcountof.h>
#include <string.h>
#include <termios.h>
#include <time.h>
#include <unistd.h>

#include "common/choice.h"
#include "common/fdutil.h"
#include "common/jout.h"
#include "common/num.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "common/text.h"
#include "conf/conf.h"
#include "frontend/instance/instance.h"
#include "frontend/instance/site/site.h"
#include "frontend/lib/report/report.h"

#define FILE_NAME	"rebuy"
#define SILENCE_NAME	"rebuy-unanswered"

enum { REPLY_MS = 60000, FILE_MAX = 4 * REBUY_TEXT, DAY_SIZE = 16 };

enum reply { REPLY_YES, REPLY_NO, REPLY_OTHER, REPLY_SILENCE };

static bool
is_amount(const char *text)
{
	return strlen(text) < REBUY_TEXT && text[0] != '-' &&
	    num_decimal_check(text) == 0;
}

/* The name goes between quotes in payonce.conf. */
static void
agree(struct rebuy *r, const char *by, const char *below, const char *per_day)
{
	*r = (struct rebuy){ .is_known = true, .is_yes = true };
	(void)snprintf(r->by, sizeof(r->by), "%.*s", (int)strcspn(by, "'\\\n"),
	    by);
	(void)strlcpy(r->below, below, sizeof(r->below));
	(void)strlcpy(r->per_day, per_day, sizeof(r->per_day));
}

void
rebuy_read(struct rebuy *ret)
{
	struct instance file = {};
	SCOPED_TEXT char *text = NULL;

	*ret = (struct rebuy){};
	if (!instance_default_state(&file, FILE_NAME) ||
	    fd_read_file(file.state, FILE_MAX, &text, NULL) != 0)
		return;

	char *rest = text, *lines[4];

	for (size_t i = 0; i < countof(lines); i++)
		lines[i] = strsep(&rest, "\n");
	if (text_is_same(lines[0], "yes") && lines[3] != NULL &&
	    strcspn(lines[1], "'\\") > 0 && is_amount(lines[2]) &&
	    is_amount(lines[3]))
		agree(ret, lines[1], lines[2], lines[3]);
	else
		ret->is_known = text_is_same(lines[0], "no");
}

static int
write_file(const struct cli *cli, const char *file_name, const char *text)
{
	struct instance	 file = { .state = NULL };
	char		*name;

	if (!instance_default_state(&file, file_name))
		return cli_usage(cli, "without HOME, nothing is remembered");
	name = strrchr(file.default_state, '/');
	*name++ = '\0';
	if (fd_mkdir_p(file.state, 0755) == 0 &&
	    fd_replace_file(file.state, name, text) == 0)
		return 0;
	cli_fail(cli, NULL, "%s/%s: %s", file.state, name, strerror(errno));
	return EXIT_CODE_FAILED;
}

static int
save(const struct cli *cli, const struct rebuy *r)
{
	char	 text[FILE_MAX] = "no\n";

	if (r->is_yes)
		(void)snprintf(text, sizeof(text), "yes\n%s\n%s\n%s\n", r->by,
		    r->below, r->per_day);
	return write_file(cli, FILE_NAME, text);
}

static const char *
today(char ret[DAY_SIZE])
{
	const time_t	 now = time(NULL);
	struct tm	 local = { 0 };

	(void)localtime_r(&now, &local);
	(void)strftime(ret, DAY_SIZE, "%F\n", &local);
	return ret;
}

static bool
was_unanswered_today(void)
{
	struct instance file = {};
	SCOPED_TEXT char *text = NULL;
	char day[DAY_SIZE];

	if (!instance_default_state(&file, SILENCE_NAME) ||
	    fd_read_file(file.state, FILE_MAX, &text, NULL) != 0)
		return false;
	return strcmp(text, today(day)) == 0;
}

/* Earlier releases leave the marker empty. */
static bool
is_of_earlier_release(const char *state)
{
	char		 path[SITE_PATH_MAX];
	struct stat	 st;

	(void)snprintf(path, sizeof(path), "%s/" SITE_MARKER, state);
	return stat(path, &st) == 0 && st.st_size == 0;
}

/* A batch asks for its confirmation on stderr too, wherever that leads. */
static bool
may_ask(const struct cli *cli, const struct instance *o)
{
	const pid_t	 foreground = tcgetpgrp(STDIN_FILENO);
	struct instance	 file = { .state = NULL };

	return !o->asks_nothing && !cli->is_json && isatty(STDIN_FILENO) == 1 &&
	    (o->role == INSTANCE_BATCH || isatty(STDERR_FILENO) == 1) &&
	    (foreground == -1 || foreground == getpgrp()) &&
	    instance_default_state(&file, FILE_NAME) &&
	    !is_of_earlier_release(text_filled_or(o->shared, o->state));
}

/* It reads one line, since what follows belongs to the program. */
static enum reply
read_reply(void)
{
	struct pollfd	 in = { .fd = STDIN_FILENO, .events = POLLIN };
	const int	 ready = poll(&in, 1, REPLY_MS);
	char		 line[256] = "", *word, *rest;

	if (ready != 1 || read(in.fd, line, sizeof(line) - 1) <= 0) {
		(void)tcflush(in.fd, TCIFLUSH);
		(void)fputc('\n', stderr);
		return ready == 0 ? REPLY_SILENCE : REPLY_OTHER;
	}
	word = strtok_r(line, " \t\r\n", &rest);
	if (word == NULL || strtok_r(NULL, " \t\r\n", &rest) != NULL)
		return REPLY_OTHER;
	if (strcasecmp(word, "y") == 0 || strcasecmp(word, "yes") == 0)
		return REPLY_YES;
	if (strcasecmp(word, "n") == 0 || strcasecmp(word, "no") == 0)
		return REPLY_NO;
	return REPLY_OTHER;
}

static void
print_question(const struct instance *o)
{
	(void)fflush(stdout);
	(void)fprintf(stderr, "After a server error or a lost response, a call "
	    "may have been billed.\nBuy such calls again automatically, in all "
	    "runs and batches?\n"
	    "  y  Yes, if one is expected to cost less than $" RESEND_BELOW
	    ", for at most $" RESEND_PER_DAY " a day.\n"
	    "     This may pay twice.\n"
	    "  n  No. %s.\n"
	    "Enter means no for this start only; `payonce rebuy` changes a "
	    "reply. [y/n] ", o->role == INSTANCE_BATCH ?
	    "Such a row then waits for you, and a program's retries fail" :
	    "The program's retries then fail, and its result may be "
	    "incomplete");
}

void
rebuy_ask(const struct cli *cli, const struct instance *o, struct rebuy *ret)
{
	static bool	 has_asked;	/* a command may join twice */
	enum reply	 reply;
	char		 day[DAY_SIZE];

	rebuy_read(ret);
	if (ret->is_known || has_asked || !may_ask(cli, o) ||
	    was_unanswered_today())
		return;
	has_asked = true;
	print_question(o);
	reply = read_reply();
	if (reply == REPLY_YES)
		agree(ret, cli_who(), RESEND_BELOW, RESEND_PER_DAY);
	else if (reply == REPLY_NO)
		ret->is_known = true;
	else if (reply == REPLY_SILENCE)
		(void)write_file(cli, SILENCE_NAME, today(day));
	if (ret->is_known)
		(void)save(cli, ret);
	else
		(void)fputs("No for this start.\n", stderr);
}

static void
print_json(const struct rebuy *r)
{
	SCOPED_BUF struct buf json = { .max = JSON_OUTPUT_MAX };

	jout_object(&json, NULL);
	if (!r->is_known) {
		jout_string(&json, "decision", NULL);
	} else if (!r->is_yes) {
		jout_string(&json, "decision", "no");
	} else {
		jout_string(&json, "decision", "yes");
		jout_string(&json, "below", r->below);
		jout_string(&json, "per_day", r->per_day);
		jout_string(&json, "by", r->by);
	}
	json_print_object(&json);
}

static void
print(const struct rebuy *r)
{
	SCOPED_TEXT char *by = term_clean(r->by);

	if (r->is_yes)
		(void)printf("A lost call is bought again if it is expected to "
		    "cost less than $%s, for at most\n$%s a day; %s decided "
		    "so.  This may pay twice.  To end that:\n"
		    "    payonce rebuy no\n", r->below, r->per_day, by);
	else
		(void)printf("%s: a lost call waits for your decision, and a "
		    "program's\nretries of it fail.  To buy cheap ones again, "
		    "which may pay twice:\n    payonce rebuy yes --below "
		    RESEND_BELOW " --per-day " RESEND_PER_DAY "\n",
		    r->is_known ? "You decided against it" :
		    "Nothing is decided");
}

int
cmd_rebuy(struct cli *cli, int argc, char **argv)
{
	const char *below = NULL, *per_day = NULL;
	const struct opt opts[] = {
		OPT("below", "USD", &below, "a call's expected cost must be "
		    "less (default: " RESEND_BELOW ")"),
		OPT("per-day", "USD", &per_day, "the most that is bought again "
		    "in a day (default: " RESEND_PER_DAY ")") };
	const int n = opts_parse(cli, argc, argv, opts, countof(opts), 0, 1);
	const bool is_yes = n == 1 && strcmp(argv[0], "yes") == 0;
	struct rebuy old, r = { .is_known = true };
	int rc;

	if (n < 0)
		return opts_status(n);
	if (n == 1 && !is_yes && strcmp(argv[0], "no") != 0)
		return cli_usage(cli, "the decision is yes or no");
	if (!is_yes && (below != NULL || per_day != NULL))
		return cli_usage(cli, "--below and --per-day go with yes");
	rebuy_read(&old);
	if (below == NULL)
		below = old.is_yes ? old.below : RESEND_BELOW;
	if (per_day == NULL)
		per_day = old.is_yes ? old.per_day : RESEND_PER_DAY;
	if (!is_amount(below) || !is_amount(per_day))
		return cli_usage(cli, "--below and --per-day take an amount in "
		    "USD such as 0.10");
	if (is_yes)
		agree(&r, cli_who(), below, per_day);
	if (n == 0)
		r = old;
	else if ((rc = save(cli, &r)) != 0)
		return rc;
	if (cli->is_json)
		print_json(&r);
	else
		print(&r);
	return 0;
}
