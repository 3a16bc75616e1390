/*
 * suggest.c - completes the command line of a run; see advice/line.h.
 *
 * A run's name decides what is replayed.  It is therefore only proposed,
 * and the same words always get the same proposal.
 */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/choice.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "frontend/instance/start.h"
#include "frontend/lib/advice/line.h"
#include "frontend/lib/command/place.h"
#include "frontend/lib/vendors/envfile.h"
#include "frontend/lib/vendors/sdks.h"
#include "frontend/run/run.h"

/* Without "--", these are payonce's even behind the program. */
#define OURS		"real-money|max-spend|replay-only|retry-parked"

/* "test" is far more often a run's name, or an argument as in `npm test`. */
static bool
is_in_path(const char *word)
{
	const char *list = getenv("PATH");

	if (list == NULL || line_matches("@(test|*/*)", word))
		return false;

	SCOPED_TEXT char *path = place_search(list, word, X_OK);

	return path != NULL && line_is_file(path);
}

/* Without "--", the first word is either the run's name or the program. */
static bool
begins_command(const struct line *l, const struct arg *a)
{
	return (line_is_file(a->word) || is_in_path(a->word)) &&
	    (a + 1 == l->end || !is_in_path(a[1].word));
}

struct run_words {
	const char	*name, *program;
	bool		 has_dashes;
};

/* The words of the program become literals. */
static bool
read_run(struct line *l, struct run_words *w)
{
	for (struct arg *a = l->args; a < l->end; a++)
		w->has_dashes |= a->role == ARG_DASHES;
	for (struct arg *a = l->args; a < l->end; a++) {
		if ((w->program == NULL && a->role == ARG_OPTION) ||
		    (w->program != NULL && opts_is(a, OURS))) {
			if (!line_is_valid(a))
				return false;
		} else if (a->role == ARG_OPERAND && (w->has_dashes ||
		    (!w->name && !w->program && !begins_command(l, a)))) {
			if (w->name != NULL)
				return false;
			w->name = a->word;
		} else if (a->role != ARG_DASHES) {
			a->role = ARG_LITERAL;
			w->program = text_or(w->program, a->word);
		}
	}
	return true;
}

/* The name of the first file among the arguments, or else of the program. */
static void
propose_name(const struct line *l, const char *program, char ret[STEM_MAX])
{
	(void)strlcpy(ret, "my-run", STEM_MAX);
	line_copy_stem(program, ret);
	for (const struct arg *a = l->end; a-- > l->args;)
		if (a->role == ARG_LITERAL && a->word != program &&
		    line_is_file(a->word))
			line_copy_stem(a->word, ret);
}

static void
print_command(const struct line *l, const char *program)
{
	if (program == NULL) {
		line_print_word("COMMAND");
	} else if (line_is_file(program) && (strchr(program, '/') == NULL ||
	    access(program, X_OK) != 0)) {
		if (line_matches("*.py", program))
			line_print_word("python3");
		else if (line_matches("*.?([cm])js", program))
			line_print_word("node");
	}
	line_print_all(l, ARG_LITERAL);
	(void)fputc('\n', stderr);
}

static int
complete_run(struct line *l)
{
	struct run_words w = { .name = NULL };
	char name[STEM_MAX] = "NAME", variable[KEY_VARIABLE_MAX];
	bool has_words;

	if (!read_run(l, &w))
		return 0;
	has_words = w.name != NULL && w.has_dashes && w.program != NULL;
	l->adds_money = !line_is_real(l) && start_lacks_service(l->cli) &&
	    sdk_variable((const char *[]){ "PAYONCE_GATEWAY", NULL }) == NULL &&
	    !(line_has("replay-only") && line_has("state"));
	l->adds_keys = line_is_real(l) &&
	    !line_has("env-file|replay-only|keep") &&
	    !start_has_keys() && envfile_has_vendor(NULL, variable);
	if (has_words && !(l->adds_money && l->adds_keys))
		return 0;
	line_note(l, w.name == NULL, "NAME");
	line_note(l, l->adds_money, "--real-money");
	line_note(l, l->adds_keys, "--env-file");
	line_note(l, w.program != NULL && !w.has_dashes, "--");
	line_note(l, w.program == NULL, "the command");
	if (w.program != NULL)
		propose_name(l, w.program, name);
	line_print_opening(l, w.program == NULL);
	line_print_word(text_or(w.name, name));
	line_print_all(l, ARG_OPTION);
	line_print_additions(l);
	line_print_word("--");
	print_command(l, w.program);
	if (w.name == NULL)
		(void)fputs("  A new name buys every call again. To continue "
		    "an earlier run, give its name;\n  `payonce list --runs` "
		    "shows the names.\n", stderr);
	return has_words ? EXIT_CODE_FAILED : EXIT_CODE_USAGE;
}

int
suggest_run(const struct cli *cli)
{
	return complete_run(&(struct line){ .cli = cli, .args = opts_line.args,
	    .end = opts_line.args + opts_line.count });
}
