/*
 * again.c - prints commands that can be pasted into a shell.
 */
#include <errno.h>
#include <string.h>

#include "cli/run/own.h"
#include "cli/run/run.h"
#include "common/fdutil.h"
#include "common/mem.h"

enum { COMMAND_LINE_MAX = 4 << 20 };

#define UNQUOTED	"abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ" \
			"0123456789_-+=.,:/@%"

static void
print_word(const char *word)
{
	if (word[0] != '\0' && word[strspn(word, UNQUOTED)] == '\0') {
		(void)fprintf(stderr, " %s", word);
		return;
	}
	(void)fputs(" '", stderr);
	for (; *word != '\0'; word++)
		if (*word == '\'')
			(void)fputs("'\\''", stderr);
		else
			(void)fputc(*word, stderr);
	(void)fputc('\'', stderr);
}

/* How many words, from this one on, are that option and its value. */
static int
words_of(const char *word, const char *option)
{
	const size_t	 len = strlen(option);

	if (strncmp(word, option, len) != 0)
		return 0;
	return word[len] == '\0' ? 2 : word[len] == '=';
}

static int
words_to_drop(const char *word, const char *option, const char *value)
{
	if (strcmp(word, "--retry-parked") == 0 || strcmp(word, "--yes") == 0)
		return 1;
	if (words_of(word, "--redo") > 0)
		return words_of(word, "--redo");
	/* --pass may be repeated; any other value replaces the old one. */
	return value != NULL && strcmp(option, "--pass") != 0 ?
	    words_of(word, option) : 0;
}

/* The options' parser has rearranged argv, so the kernel's copy is read. */
void
again_print(const char *option, const char *value)
{
	char	*line = NULL;
	size_t	 len = 0;
	bool	 is_added = false;
	int	 dropped = 0;

	(void)fd_read_file("/proc/self/cmdline", COMMAND_LINE_MAX, &line, &len);
	(void)fputs("   ", stderr);
	for (size_t at = 0; at < len; at += strlen(line + at) + 1) {
		const char	*word = line + at;

		if (!is_added && dropped == 0)
			dropped = words_to_drop(word, option, value);
		if (dropped > 0) {
			dropped--;
			continue;
		}
		if (!is_added && strcmp(word, "--") == 0) {
			(void)fprintf(stderr, " %s", option);
			if (value != NULL)
				print_word(value);
			is_added = true;
		}
		print_word(word);
	}
	(void)fputc('\n', stderr);
	mem_free(line);
}

void
again_print_verb(const struct attempt *a, const char *words)
{
	(void)fputs("   ", stderr);
	print_word(program_invocation_name);
	if (a->own == NULL && a->cli->conf_path != NULL) {
		print_word("-c");
		print_word(a->cli->conf_path);
	}
	(void)fprintf(stderr, " %s", words);
	if (a->own != NULL && a->own->has_state_option) {
		print_word("--state");
		print_word(a->own->state);
	}
	(void)fputc('\n', stderr);
}
