/*
 * again.c - prints this process's command line with other options, for pasting.
 */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "common/choice.h"
#include "common/mem.h"
#include "common/scope.h"
#include "frontend/lib/advice/again.h"
#include "frontend/lib/advice/hidden_keys.h"
#include "frontend/lib/opts/opts.h"

static const char	*folder, *directory;
static struct {
	const char *option, *only_beside;
	char *value;
	bool is_printed;
} amendment;

void
again_amend(const char *option, const char *value, const char *only_beside)
{
	mem_free(amendment.value);
	amendment.option = option;
	amendment.value = mem_strdup(value);
	amendment.only_beside = only_beside;
}

bool
again_has_amended(void)
{
	return amendment.is_printed;
}

void
again_shorten(const char *out)
{
	folder = out;
}

bool
again_can_ask(void)
{
	return isatty(STDIN_FILENO) == 1;
}

void
again_set_directory(const char *dir)
{
	directory = dir;
}

/* A placeholder is safer than a command that silently lacks a word. */
void
again_print_word(FILE *out, const char *word)
{
	SCOPED_TEXT char *quoted = hidden_keys_quote(word);

	(void)fprintf(out, " %s", text_or(quoted, "<out of memory>"));
}

void
again_print_arg(FILE *out, const struct arg *a)
{
	again_print_word(out, a->word);
	if (a->is_split)
		again_print_word(out, a->value);
}

/* Whether these words, which blanks separate, include that option. */
static bool
mentions(const char *words, const char *name)
{
	for (; words != NULL && (words = strstr(words, "--")); words += 2)
		if (strcspn(words + 2, " =") == strlen(name) &&
		    strncmp(words + 2, name, strlen(name)) == 0)
			return true;
	return false;
}

static bool
is_amended(const struct again *change)
{
	if (amendment.option == NULL ||
	    mentions(change->option, amendment.option + strlen("--")))
		return false;
	return amendment.only_beside == NULL ||
	    mentions(change->option, amendment.only_beside);
}

static bool
is_kept(const struct arg *a, const struct again *change)
{
	if (a->role != ARG_OPTION || a->opt.name == NULL)
		return a->role != ARG_DROPPED;
	if ((a->opt.flags & OPT_ONCE && !change->is_whole) ||
	    (a->opt.flags & OPT_UNSTORED && change->is_for_storing) ||
	    mentions(change->dropped, a->opt.name))
		return false;
	if (is_amended(change) && mentions(amendment.option, a->opt.name))
		return false;
	return a->opt.flags & OPT_REPEATS || (a == opts_find(a->opt.name) &&
	    !mentions(change->option, a->opt.name));
}

/* Without a terminal the command could not ask, and would only refuse. */
static void
print_change(FILE *out, const struct again *change)
{
	if (is_amended(change)) {
		(void)fprintf(out, " %s", amendment.option);
		again_print_word(out, amendment.value);
		amendment.is_printed = true;
	}
	if (change->option != NULL && change->option[0] != '\0')
		(void)fprintf(out, " %s", change->option);
	if (change->value != NULL)
		again_print_word(out, change->value);
	if (change->may_ask && !again_can_ask() &&
	    !(change->is_whole && opts_find("yes") != NULL))
		(void)fputs(" --yes", out);
}

static bool
removes(const struct again *change, const char *name)
{
	return mentions(change->dropped, name) && opts_find(name) != NULL &&
	    !mentions(change->option, name);
}

/*
 * The short form cannot remove a stored option other than --limit.  An advised
 * --env-file is relative to the stored command's directory.
 */
static bool
may_shorten(const struct again *change)
{
	for (const struct arg *a = opts_line.args;
	    a < opts_line.args + opts_line.count; a++)
		if (a->role == ARG_OPTION && a->opt.name != NULL &&
		    strcmp(a->opt.name, "limit") != 0 &&
		    removes(change, a->opt.name))
			return false;
	return folder != NULL && !change->is_for_storing &&
	    change->replaced == NULL && change->file == NULL &&
	    !mentions(change->option, "env-file");
}

static void
print_short(FILE *out, const struct again *change)
{
	if (folder[0] == '-')
		again_print_word(out, "--out");
	again_print_word(out, folder);
	for (const struct arg *a = opts_line.args;
	    a < opts_line.args + opts_line.count; a++)
		if (!a->is_stored && is_kept(a, change))
			again_print_arg(out, a);
	if (removes(change, "limit"))
		(void)fputs(" --limit none", out);
	print_change(out, change);
}

static void
print_full(FILE *out, const struct again *change)
{
	const char	*replaced = change->replaced;
	bool		 is_added = false;

	for (size_t i = 0; i < opts_line.count; i++) {
		const struct arg	*a = &opts_line.args[i];

		if (a->role == ARG_DASHES) {
			print_change(out, change);
			is_added = true;
		}
		if (a->role != ARG_OPTION && replaced != NULL &&
		    strcmp(a->word, replaced) == 0) {
			if (change->by != NULL)
				again_print_word(out, change->by);
			replaced = NULL;
		} else if (a->role != ARG_OPTION && change->file != NULL &&
		    strcmp(a->word, change->file) == 0) {
			again_print_word(out, change->by_file);
		} else if (is_kept(a, change))
			again_print_arg(out, a);
	}
	if (!is_added)
		print_change(out, change);
}

/* Whether this word, from the program's name to the verb, is printed. */
static bool
keeps_start(int i, const struct again *change)
{
	if (strcmp(opts_line.start[i], "--json") == 0)
		return !change->is_for_storing;
	return !change->names_no_service || i == 0 || i == opts_line.nstart - 1;
}

void
again_print(FILE *out, const struct again *change)
{
	const bool is_short = may_shorten(change);

	(void)fputs("   ", out);
	if (directory != NULL && !is_short && !change->is_for_storing) {
		again_print_word(out, "cd");
		again_print_word(out, directory);
		(void)fputs(" &&", out);
	}
	if (change->variable != NULL)
		(void)fprintf(out, " %s", change->variable);
	for (int i = 0; i < opts_line.nstart; i++)
		if (keeps_start(i, change))
			again_print_word(out, opts_line.start[i]);
	if (is_short)
		print_short(out, change);
	else
		print_full(out, change);
	(void)fputc('\n', out);
}

char *
again_command(const char *option, const char *value)
{
	SCOPED_TEXT char *program = words_quote(program_invocation_name);
	if (program == NULL || value == NULL)
		return scope_take(&program);

	SCOPED_TEXT char *quoted = words_quote(value);
	if (quoted == NULL)
		return scope_take(&program);
	return mem_printf("%s %s %s", program, option, quoted);
}
