/*
 * command_line.c - a batch's stored command, and `payonce batch DIR`, which
 * runs it.
 *
 * The command is in the database of the private instance or the service, as
 * "cd DIR && payonce batch ...".  It is never taken from the folder, which may
 * be someone else's.
 */
#include "frontend/batch/job/command_line.h"

#include <sys/stat.h>

#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/choice.h"
#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "common/scope_stdio.h"
#include "common/text.h"
#include "frontend/batch/batch.h"
#include "frontend/instance/instance.h"
#include "frontend/instance/site/site.h"
#include "frontend/lib/advice/again.h"

/* opts_line points into this until the process ends. */
static struct {
	char		*text;		/* the command, split into words */
	char		**words;
	char		**paths;	/* made absolute */
	size_t		 npaths;
	char		 folder[PATH_MAX];
	char		 conf_path[PATH_MAX];
} kept;

/* Whether `payonce batch DIR` repeats this command. */
static bool is_recallable;

static const char service_sql[] =
    "SELECT typed_command->>'command' AS command, typed_command->>'out_path' "
    "AS out_path, dedupe_key FROM payonce.job WHERE dedupe_key = $1 AND "
    "typed_command->>'role' = session_user";

char *
command_line_format(bool names_no_service)
{
	SCOPED_LINE char *line = NULL;
	char cwd[PATH_MAX];
	size_t len = 0;
	FILE *to = open_memstream(&line, &len);

	if (to == NULL)
		return NULL;
	again_print(to, &(struct again){ .is_for_storing = true,
	    .names_no_service = names_no_service });
	if (fclose(to) != 0 || len == 0 || getcwd(cwd, sizeof(cwd)) == NULL)
		return NULL;
	line[len - 1] = '\0';

	SCOPED_TEXT char *dir = words_quote(cwd);
	SCOPED_TEXT char *command =
	    mem_printf("cd %s && %s", dir, line + strspn(line, " "));

	if (text_valid_len(command, strlen(command)) != strlen(command))
		return NULL;
	return scope_take(&command);
}

/* The file that an argument names, or NULL. */
static const char *
path_of(const struct arg *a)
{
	if (a->role != ARG_OPTION)
		return a->word;
	if (a->value == NULL)
		return NULL;
	if (a->value[0] == '@' && a->opt.flags & (OPT_PATH | OPT_AT_FILE))
		return a->value + 1;
	if (a->value[0] != '{' && a->opt.flags & OPT_PATH)
		return a->value;
	return NULL;
}

/* Such an input is gone when the stored command is repeated. */
static bool
reads_pipe(void)
{
	for (size_t i = 0; i < opts_line.count; i++) {
		const char	*path = path_of(&opts_line.args[i]);

		if (path != NULL && opts_line.args[i].is_stored &&
		    fnmatch("@(-|/dev/stdin|/dev/fd/*|/proc/*/fd/*)", path,
		    FNM_EXTMATCH) == 0)
			return true;
	}
	return false;
}

void
command_line_note(const char *out, bool is_stored)
{
	for (size_t i = 0; i < opts_line.count; i++)
		opts_line.args[i].is_stored = !(opts_line.args[i].opt.flags &
		    (OPT_ONCE | OPT_UNSTORED));
	is_recallable = is_stored && !reads_pipe();
	again_shorten(is_recallable ? out : NULL);
}

bool
command_line_is_recallable(void)
{
	return is_recallable;
}

/* Undoes words_quote() in place, and returns the number of words. */
static int
split_words(char *from, char **words)
{
	int	 n = 0;

	for (char *to = from; *from != '\0'; *to++ = '\0') {
		bool	 is_quoted = false;

		words[n++] = to;
		for (; *from != '\0' && (is_quoted || *from != ' '); from++) {
			if (*from == '\'') {
				is_quoted = !is_quoted;
				continue;
			}
			from += !is_quoted && *from == '\\' && from[1] != '\0';
			*to++ = *from;
		}
		from += *from == ' ';
	}
	return n;
}

static struct arg *
find_operand(size_t number)
{
	for (size_t i = 0; i < opts_line.count; i++)
		if ((opts_line.args[i].role == ARG_OPERAND ||
		    opts_line.args[i].role == ARG_LITERAL) && number-- == 0)
			return &opts_line.args[i];
	return NULL;
}

/* Makes it the command line.  Returns its working directory, or NULL. */
static const char *
scan_command(const char *command, const struct opt *opts, size_t nopts)
{
	kept.text = mem_strdup(command);
	kept.words = mem_array(strlen(command) + 1, sizeof(char *));

	const int n = split_words(kept.text, kept.words);
	int at = 4;

	while (at < n && strcmp(kept.words[at], "batch") != 0)
		at++;
	at++;
	if (at >= n || !opts_scan(n - at, kept.words + at, opts, nopts))
		return NULL;
	if (find_operand(1) == NULL || find_operand(2) != NULL ||
	    opts_find("out") == NULL)
		return NULL;
	return kept.words[1];
}

static void
set_value(struct arg *a, const char *option, const char *value)
{
	a->word = option;
	a->value = value;
	a->is_split = true;
}

/* "base/path", with the "@" that precedes path in word; else word. */
static const char *
make_absolute(const char *base, const char *word, const char *path)
{
	if (path == NULL || strchr("/", path[0]) != NULL ||
	    strcmp(path, "-") == 0)
		return word;
	kept.paths[kept.npaths] =
	    mem_printf("%.*s%s/%s", (int)(path - word), word, base, path);
	return kept.paths[kept.npaths++];
}

static void
anchor(struct arg *a, const char *base)
{
	const char *value = make_absolute(base, a->value, path_of(a));

	if (value == a->value)
		return;
	kept.paths[kept.npaths] = mem_printf("--%s", a->opt.name);
	set_value(a, kept.paths[kept.npaths++], value);
}

static bool
overrides(const struct arg *typed, const struct arg *old)
{
	if (typed->role != ARG_OPTION || old->role != ARG_OPTION)
		return false;
	if (opts_is(typed, "set"))
		return opts_is(old, "set") && old->value != NULL &&
		    strncmp(typed->value, old->value,
		    strcspn(typed->value, "=") + 1) == 0;
	return opts_is(old, typed->opt.name) ||
	    (opts_is(typed, "prompt") && opts_is(old, "template")) ||
	    (opts_is(typed, "template") &&
	    opts_is(old, "prompt|system|fields|schema")) ||
	    (opts_is(typed, "fields|schema") && opts_is(old, "fields|schema"));
}

/* A --set keeps its place, since the order of members is part of a request. */
static void
merge(struct arg *typed, size_t ntyped)
{
	size_t n = 0, end = 0;
	struct arg *all = mem_array(opts_line.count + ntyped, sizeof(*all));

	for (; end < opts_line.count && opts_line.args[end].role != ARG_DASHES;
	    end++) {
		const struct arg *old = &opts_line.args[end];
		size_t i = 0;

		while (i < ntyped && !overrides(&typed[i], old))
			i++;
		if (i < ntyped && !typed[i].is_stored) {
			all[n++] = typed[i];
			typed[i].is_stored = true;	/* it has its place */
		} else if (i == ntyped && old->is_stored &&
		    (old->opt.name == NULL || old->opt.flags & OPT_REPEATS ||
		    old == opts_find(old->opt.name)))
			all[n++] = *old;
	}
	for (size_t i = 0; i < ntyped; i++)
		if (typed[i].role == ARG_OPTION && !typed[i].is_stored)
			all[n++] = typed[i];
	while (end < opts_line.count)
		all[n++] = opts_line.args[end++];
	mem_free(opts_line.args);
	opts_line.args = all;
	opts_line.count = n;
}

/*
 * If the folder was moved or copied together with the rows, the command runs in
 * the directory that now has the same position relative to the folder.
 */
static void
choose_directory(const char *dir, const char *former, char ret[PATH_MAX])
{
	const char *file = find_operand(1)->word;
	const char *rest = former + strnlen(former, strlen(dir));
	const size_t len = strlen(kept.folder);
	char path[2 * PATH_MAX];

	if (strncmp(former, dir, strlen(dir)) == 0 && rest[0] == '/' &&
	    len > strlen(rest) &&
	    strcmp(kept.folder + len - strlen(rest), rest) == 0) {
		(void)strlcpy(ret, kept.folder, len - strlen(rest) + 1);
		(void)snprintf(path, sizeof(path), "%s/%s", ret, file);
		if (file[0] != '/' && access(path, F_OK) == 0)
			return;
		if (file[0] == '/' && access(dir, F_OK) != 0)
			return;
	}
	(void)strlcpy(ret, dir, PATH_MAX);
}

/* Paths that were typed now keep their meaning in the other directory. */
static void
enter(const char *dir, const char *out)
{
	char		 cwd[PATH_MAX];
	const bool	 is_elsewhere = getcwd(cwd, sizeof(cwd)) != NULL &&
			    strcmp(cwd, dir) != 0 && chdir(dir) == 0;
	char		**program = &opts_line.start[0];

	for (size_t i = 0; is_elsewhere && i < opts_line.count; i++) {
		struct arg	*a = &opts_line.args[i];

		if (!a->is_stored || opts_is(a, "state"))
			anchor(a, a->is_stored ? dir : cwd);
	}
	if (is_elsewhere && strchr(*program, '/') != NULL)
		*program = (char *)(uintptr_t)make_absolute(cwd, *program,
		    *program);
	set_value(opts_find("out"), "--out", is_elsewhere ? kept.folder : out);
	opts_find("out")->is_stored = true;
	again_set_directory(is_elsewhere ? dir : NULL);
}

/* With a blank for a line break, a pasted prompt would buy every row again. */
static void
print_command(char *command)
{
	(void)fputs("command ", stderr);
	for (char end = ' '; end != '\0'; command += strlen(command) + 1) {
		char *stop = command + strcspn(command, "\n\t");

		end = *stop;
		*stop = '\0';

		SCOPED_TEXT char *shown = term_clean(command);

		(void)fprintf(stderr, "%s%c", shown, end != '\0' ? end : '\n');
	}
}

static int
announce(const struct cli *cli, const char *out)
{
	const bool has_pipe = reads_pipe();
	const char *file = find_operand(1)->word;
	SCOPED_TEXT char *command = command_line_format(false);
	const bool is_usable = !has_pipe && access(file, F_OK) == 0;

	if (is_usable && command != NULL)
		print_command(command);
	else if (has_pipe)
		cli_fail(cli, NULL, "the command of %s reads from a pipe or "
		    "standard input\n  Give it in full, with the same input:\n"
		    "    %s", out, text_or_empty(command));
	else if (!is_usable)
		cli_fail(cli, NULL, "the rows of %s were in %s, which is gone\n"
		    "  Give this command once, with the file's present place:\n"
		    "    %s", out, file, text_or_empty(command));
	again_shorten(opts_value("out"));
	return is_usable ? 0 : EXIT_CODE_FAILED;
}

/* The short form takes no file, but the sheet may have been renamed. */
static int
refuse_file(const struct cli *cli, const char *out, const char *file)
{
	cli_fail(cli, NULL, "%s is a batch's folder, which takes only options\n"
	    "  To continue that batch with the rows of %s:", out, file);
	find_operand(1)->word = file;
	again_print(stderr, &(struct again){ .is_whole = true,
	    .may_ask = true });
	return EXIT_CODE_USAGE;
}

static int
adopt(const struct cli *cli, const PGresult *res, const char *out,
    const struct opt *opts, size_t nopts)
{
	static char chosen[PATH_MAX];
	struct arg *typed = opts_line.args;
	const size_t ntyped = opts_line.count;
	const struct arg *second = find_operand(1);
	const char *file = second != NULL ? second->word : NULL;
	char cwd[PATH_MAX];

	opts_line.args = NULL;
	kept.paths = mem_array(2 * ntyped + 3, sizeof(char *));

	const char *dir = scan_command(db_text(res, 0, "command"), opts, nopts);

	if (dir != NULL) {
		command_line_note(NULL, false);
		merge(typed, ntyped);
	}
	mem_free(typed);
	if (dir == NULL || realpath(out, kept.folder) == NULL) {
		cli_fail(cli, "give the full command", "the stored command of "
		    "%s cannot be read", out);
		return EXIT_CODE_FAILED;
	}
	choose_directory(dir, db_text(res, 0, "out_path"), chosen);
	if (file != NULL && getcwd(cwd, sizeof(cwd)) != NULL &&
	    strcmp(cwd, chosen) != 0)
		file = make_absolute(cwd, file, file);
	enter(chosen, out);
	if (file != NULL)
		return refuse_file(cli, out, file);
	return announce(cli, out);
}

/* The operand becomes --out, so that the usual proposal can follow. */
static int
refuse_unstored(const struct cli *cli, const char *out, bool is_replaced)
{
	if (is_replaced)
		cli_fail(cli, NULL, "the command of %s is no longer stored: "
		    "the folder was moved\n  or copied, and another one has "
		    "continued its batch. Give the full command\n  with the "
		    "same options as before, since another request buys every "
		    "row again", out);
	else
		cli_fail(cli, NULL, "no command is stored for %s: it ran at "
		    "another service, as another\n  role or with an earlier "
		    "release, or was purged. Give the full command with\n  the "
		    "same options as before, since another request buys every "
		    "row again", out);
	if (find_operand(0) != NULL) {
		*find_operand(0) = (struct arg){ .role = ARG_OPTION,
		    .word = "--out", .value = out, .is_split = true,
		    .opt = OPT("out", "DIR", NULL, NULL) };
	}
	(void)suggest_batch(cli);
	return EXIT_CODE_USAGE;
}

/* DIR first, or --out DIR without an operand.  The parser reports mistakes. */
static const char *
find_folder(void)
{
	const struct arg	*first = find_operand(0);

	for (size_t i = 0; i < opts_line.count; i++) {
		const struct arg	*a = &opts_line.args[i];

		if (a->role == ARG_OPTION && (a->opt.name == NULL ||
		    (a->opt.value == NULL) != (a->value == NULL)))
			return NULL;
	}
	if (first == NULL)
		return opts_value("out");
	return opts_find("out") == NULL ? first->word : NULL;
}

/* For a place that no batch has marked.  It may still be a model's name. */
static int
check_unmarked(const struct cli *cli, const char *out)
{
	struct stat st;

	if (find_operand(0) == NULL || find_operand(1) != NULL)
		return 0;
	if (stat(out, &st) != 0 || !S_ISDIR(st.st_mode))
		return 0;
	return cli_usage(cli, "%s is a directory, but no batch has its "
	    "results there; a new batch needs MODEL, FILE and --out", out);
}

/* The stored command may run in another directory. */
static void
anchor_conf_path(struct cli *cli)
{
	if (cli->conf_path == NULL ||
	    realpath(cli->conf_path, kept.conf_path) == NULL)
		return;
	for (int i = 1; i < opts_line.nstart; i++)
		if (opts_line.start[i] == cli->conf_path)
			opts_line.start[i] = kept.conf_path;
	cli->conf_path = kept.conf_path;
}

/* Asks the private instance, and a service if none has that batch. */
static int
find_stored(struct cli *cli, const char *key, const char *out, PGresult **ret)
{
	if (cli->conf_path == NULL && cli->conninfo == NULL) {
		const int rc = instance_query_batch(cli, opts_value("state"),
		    key, out, "SELECT command, out_path, dedupe_key FROM "
		    "payonce.job WHERE dedupe_key = $1 AND command IS NOT NULL",
		    ret);

		if (rc != 0 || *ret != NULL || !instance_is_shadowed())
			return rc;
	}
	if (opts_find("real-money") != NULL)
		return 0;
	anchor_conf_path(cli);

	const int rc = db_open(cli);
	if (rc != 0)
		return rc;
	*ret = db_query(cli, service_sql, 1, &key);
	return *ret != NULL ? 0 : EXIT_CODE_FAILED;
}

int
command_line_recall(struct cli *cli, const struct opt *opts, size_t nopts)
{
	const char *out = find_folder();

	if (out == NULL)
		return 0;

	SCOPED_TEXT char *key = directory_read_in(out, BATCH_MARKER, PATH_MAX);
	SCOPED_ROWS PGresult *res = NULL;
	const struct arg *second = find_operand(1);

	if (key == NULL)
		return check_unmarked(cli, out);
	if (second != NULL && (find_operand(2) != NULL ||
	    (access(second->word, F_OK) != 0 &&
	    strcmp(second->word, "-") != 0)))
		return cli_usage(cli, "%s is a batch's folder, which takes "
		    "only options, and not \"%s\"%s", out, second->word,
		    text_if(opts_find("take|redo") != NULL,
		    "; separate rows with commas, as in --take A=2,B=2"));

	const int rc = find_stored(cli, key, out, &res);
	if (rc != 0)
		return rc;
	if (PQntuples(res) > 0 && folder_record_has_command(out, res))
		return adopt(cli, res, out, opts, nopts);
	return refuse_unstored(cli, out, PQntuples(res) > 0);
}
