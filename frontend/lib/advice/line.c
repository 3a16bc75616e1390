/*
 * line.c - prints a command line with its missing arguments; see line.h.
 */
#include "frontend/lib/advice/line.h"

#include <sys/stat.h>

#include <fnmatch.h>
#include <string.h>

#include "common/text.h"
#include "frontend/lib/advice/again.h"

bool
line_matches(const char *pattern, const char *word)
{
	return fnmatch(pattern, word, FNM_EXTMATCH | FNM_CASEFOLD) == 0;
}

bool
line_is_valid(const struct arg *a)
{
	return a->opt.name != NULL && (!a->opt.value || a->value != NULL);
}

bool
line_has(const char *names)
{
	return opts_find(names) != NULL;
}

bool
line_is_real(const struct line *l)
{
	return l->adds_money || line_has("real-money");
}

void
line_note(struct line *l, bool is_missing, const char *what)
{
	if (is_missing)
		l->missing[l->nmissing++] = what;
}

void
line_print_word(const char *word)
{
	again_print_word(stderr, word);
}

void
line_print_additions(const struct line *l)
{
	if (l->adds_money)
		(void)fputs(" --real-money", stderr);
	if (l->adds_keys)
		(void)fputs(" --env-file .env", stderr);
}

void
line_print_all(const struct line *l, enum arg_role role)
{
	for (const struct arg *a = l->args; a < l->end; a++)
		if (a->role == role)
			again_print_arg(stderr, a);
}

void
line_print_opening(const struct line *l, bool has_placeholder)
{
	(void)fprintf(stderr, "payonce %s: %s", l->cli->verb->name,
	    l->missing[0]);
	for (size_t i = 1; i < l->nmissing; i++)
		(void)fprintf(stderr, "%s%s",
		    i + 1 < l->nmissing ? ", " : " and ", l->missing[i]);
	(void)fprintf(stderr, " %s missing\n", l->nmissing > 1 ? "are" : "is");
	if (has_placeholder)
		(void)fputs("  Fill in the capitals of this command", stderr);
	else
		(void)fputs("  The complete command", stderr);
	if (l->adds_keys)
		(void)fputs(", which buys with the API keys in ./.env", stderr);
	else if (l->adds_money)
		(void)fputs(", which buys with your own API keys", stderr);
	(void)fputs(":\n   ", stderr);
	for (int i = 0; i < opts_line.nstart; i++)
		line_print_word(opts_line.start[i]);
}

bool
line_is_file(const char *word)
{
	struct stat	 st;

	return stat(word, &st) == 0 && !S_ISDIR(st.st_mode);
}

void
line_copy_stem(const char *path, char ret[STEM_MAX])
{
	const char *base = basename(path);
	const char *dot = strrchr(base, '.');
	const int len = dot != NULL ? (int)(dot - base) : STEM_MAX - 1;
	char stem[STEM_MAX];

	(void)snprintf(stem, sizeof(stem), "%.*s", len, base);
	stem[text_valid_len(stem, strlen(stem))] = '\0';
	if (stem[0] != '-' && text_is_run_name(stem))
		(void)strlcpy(ret, stem, STEM_MAX);
}
