/*
 * incomplete.c - completes the command line of a run or batch.
 *
 * A run's name and a batch's --out decide what is replayed.  They are therefore
 * only proposed, and the same words always get the same proposal.
 */
#include "cli/advice/incomplete.h"

#include <sys/stat.h>

#include <fnmatch.h>
#include <glob.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/advice/again.h"
#include "cli/batch/batch.h"
#include "cli/instance/place.h"
#include "cli/start.h"
#include "cli/vendors/envfile.h"
#include "cli/vendors/sdks.h"
#include "common/conf/conf.h"
#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "common/text.h"
#include "provider/chat.h"
#include "provider/json.h"

enum { MISSING_MAX = 6, STEM_MAX = 64, OUT_MAX = 96, FOLDERS_SHOWN = 8 };

/* Without "--", these are payonce's even behind the program. */
#define OURS		"real-money|max-spend|replay-only|retry-parked"
#define SHEET		"@(-|*.@(csv|tsv|txt|xls?(x)|json?(l)))"

struct line {
	const struct cli	*cli;
	struct arg		*args, *end;
	const char		*missing[MISSING_MAX];
	size_t			 nmissing;
	bool			 adds_money, adds_keys;
};

static bool
matches(const char *pattern, const char *word)
{
	return fnmatch(pattern, word, FNM_EXTMATCH | FNM_CASEFOLD) == 0;
}

static bool
is_valid(const struct arg *a)
{
	return a->opt.name != NULL && (!a->opt.value || a->value != NULL);
}

static void
drop_flag(const char *name)
{
	for (struct arg *a; (a = opts_find(name)) != NULL;)
		a->role = ARG_DROPPED;
}

static bool
has(const char *names)
{
	return opts_find(names) != NULL;
}

static bool
is_real(const struct line *l)
{
	return l->adds_money || has("real-money");
}

static void
note_missing(struct line *l, bool is_missing, const char *what)
{
	if (is_missing)
		l->missing[l->nmissing++] = what;
}

static void
print_word(const char *word)
{
	again_print_word(stderr, word);
}

static void
print_additions(const struct line *l)
{
	(void)fputs(l->adds_money ? " --real-money" : "", stderr);
	(void)fputs(l->adds_keys ? " --env-file .env" : "", stderr);
}

static void
print_all(const struct line *l, enum arg_role role)
{
	for (const struct arg *a = l->args; a < l->end; a++)
		if (a->role == role)
			again_print_arg(stderr, a);
}

/* Prints the error, and the command up to its verb. */
static void
print_opening(const struct line *l, bool has_placeholder)
{
	const struct cli	*cli = l->cli;

	(void)fprintf(stderr, "payonce %s: %s", cli->verb->name, l->missing[0]);
	for (size_t i = 1; i < l->nmissing; i++)
		(void)fprintf(stderr, "%s%s", i + 1 < l->nmissing ? ", " :
		    " and ", l->missing[i]);
	(void)fprintf(stderr, " %s missing\n  %s%s:\n   ", l->nmissing > 1 ?
	    "are" : "is", has_placeholder ? "Fill in the capitals of this "
	    "command" : "The complete command", l->adds_keys ?
	    ", which buys with the API keys in ./.env" : l->adds_money ?
	    ", which buys with your own API keys" : "");
	for (int i = 0; i < opts_line.nstart; i++)
		print_word(opts_line.start[i]);
}

static bool
is_file(const char *word)
{
	struct stat	 st;

	return stat(word, &st) == 0 && !S_ISDIR(st.st_mode);
}

/* "eval" of src/eval.py.  If that is no usable name, ret is unchanged. */
static void
copy_stem(const char *path, char ret[STEM_MAX])
{
	const char	*slash = strrchr(path, '/');
	const char	*base = slash != NULL ? slash + 1 : path;
	const char	*dot = strrchr(base, '.');
	char		 stem[STEM_MAX];

	(void)snprintf(stem, sizeof(stem), "%.*s", dot != NULL ?
	    (int)(dot - base) : STEM_MAX - 1, base);
	stem[text_valid_len(stem, strlen(stem))] = '\0';
	if (stem[0] != '-' && text_is_run_name(stem))
		(void)strlcpy(ret, stem, STEM_MAX);
}

/* "test" is far more often a run's name, or an argument as in `npm test`. */
static bool
is_in_path(const char *word)
{
	const char	*list = getenv("PATH");
	char		*path = list == NULL || matches("@(test|*/*)", word) ?
			    NULL : place_search(list, word, X_OK);
	const bool	 is_found = path != NULL && is_file(path);

	mem_free(path);
	return is_found;
}

/* Without "--", the first word is either the run's name or the program. */
static bool
begins_command(const struct line *l, const struct arg *a)
{
	return (is_file(a->word) || is_in_path(a->word)) &&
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
		if (w->program == NULL ? a->role == ARG_OPTION :
		    opts_is(a, OURS)) {
			if (!is_valid(a))
				return false;
		} else if (a->role == ARG_OPERAND && (w->has_dashes ||
		    (!w->name && !w->program && !begins_command(l, a)))) {
			if (w->name != NULL)
				return false;
			w->name = a->word;
		} else if (a->role != ARG_DASHES) {
			a->role = ARG_LITERAL;
			w->program = w->program != NULL ? w->program : a->word;
		}
	}
	return true;
}

/* The name of the first file among the arguments, or else of the program. */
static void
propose_name(const struct line *l, const char *program, char ret[STEM_MAX])
{
	(void)strlcpy(ret, "my-run", STEM_MAX);
	copy_stem(program, ret);
	for (const struct arg *a = l->end; a-- > l->args;)
		if (a->role == ARG_LITERAL && a->word != program &&
		    is_file(a->word))
			copy_stem(a->word, ret);
}

static void
print_command(const struct line *l, const char *program)
{
	if (program == NULL) {
		print_word("COMMAND");
	} else if (is_file(program) && (strchr(program, '/') == NULL ||
	    access(program, X_OK) != 0)) {
		if (matches("*.py", program))
			print_word("python3");
		else if (matches("*.?([cm])js", program))
			print_word("node");
	}
	print_all(l, ARG_LITERAL);
	(void)fputc('\n', stderr);
}

static int
complete_run(struct line *l)
{
	struct run_words w = { .name = NULL };
	char		 name[STEM_MAX] = "NAME", variable[KEY_VARIABLE_MAX];
	bool		 has_words;

	if (!read_run(l, &w))
		return 0;
	has_words = w.name != NULL && w.has_dashes && w.program != NULL;
	l->adds_money = !is_real(l) && start_lacks_service(l->cli) &&
	    sdk_variable((const char *[]){ "PAYONCE_GATEWAY", NULL }) == NULL &&
	    !(has("replay-only") && has("state"));
	l->adds_keys = is_real(l) && !has("env-file|replay-only|keep") &&
	    !start_has_keys() && envfile_has_vendor(NULL, variable);
	if (has_words && !(l->adds_money && l->adds_keys))
		return 0;
	note_missing(l, w.name == NULL, "NAME");
	note_missing(l, l->adds_money, "--real-money");
	note_missing(l, l->adds_keys, "--env-file");
	note_missing(l, w.program != NULL && !w.has_dashes, "--");
	note_missing(l, w.program == NULL, "the command");
	if (w.program != NULL)
		propose_name(l, w.program, name);
	print_opening(l, w.program == NULL);
	print_word(w.name != NULL ? w.name : name);
	print_all(l, ARG_OPTION);
	print_additions(l);
	print_word("--");
	print_command(l, w.program);
	if (w.name == NULL)
		(void)fputs("  A new name buys every call again. To continue "
		    "an earlier run, give its name;\n  `payonce list --runs` "
		    "shows the names.\n", stderr);
	return has_words ? EXIT_CODE_FAILED : EXIT_CODE_USAGE;
}

static bool
is_batch(const char *out)
{
	char	 marker[PATH_MAX];

	(void)snprintf(marker, sizeof(marker), "%s/" BATCH_MARKER, out);
	return is_file(marker);
}

static void
propose_out(const char *file, char ret[OUT_MAX])
{
	char	 stem[STEM_MAX] = "";
	size_t	 len;

	if (file != NULL)
		copy_stem(file, stem);
	(void)snprintf(ret, OUT_MAX, "%s%sanswers", stem, stem[0] != '\0' ?
	    "-" : "");
	len = strlen(ret);
	for (int n = 2; access(ret, F_OK) == 0 && !is_batch(ret); n++)
		(void)snprintf(ret + len, OUT_MAX - len, "-%d", n);
}

static void
explain_out(const char *out)
{
	glob_t	 found;

	(void)fputs(is_batch(out) ? "  That --out continues the batch in it. "
	    "For another batch, give its folder.\n" : "  A new --out buys "
	    "every row again. To continue a batch, give its folder.\n", stderr);
	if (glob("*/" BATCH_MARKER, 0, NULL, &found) != 0)
		return;
	(void)fputs("  Batches here:", stderr);
	for (size_t i = 0; i < found.gl_pathc && i < FOLDERS_SHOWN; i++) {
		char	*name = term_clean(found.gl_pathv[i]);

		if (name != NULL) {
			name[strcspn(name, "/")] = '\0';
			print_word(name);
		}
		mem_free(name);
	}
	(void)fputs(found.gl_pathc > FOLDERS_SHOWN ? " ...\n" : "\n", stderr);
	globfree(&found);
}

static bool
read_batch(struct line *l, const char **model, const char **file)
{
	for (const struct arg *a = l->args; a < l->end; a++)
		if (a->role == ARG_OPTION ? !is_valid(a) :
		    a->role != ARG_OPERAND || *file != NULL)
			return false;
		else if (a->role == ARG_OPERAND)
			*(*model == NULL ? model : file) = a->word;
	if (*file == NULL && *model != NULL &&
	    (is_file(*model) || matches(SHEET, *model))) {
		*file = *model;
		*model = NULL;
	}
	return true;
}

struct batch_words {
	const char	*model, *file, *out;
	char		 new_out[OUT_MAX], new_model[MODEL_NAME_MAX];
	char		*prompt;	/* NULL: none is proposed */
	bool		 lacks_prompt;
};

static const struct conf_provider *
find_provider(const struct conf *conf, const char *name)
{
	struct models	 all;

	if (conf_find_provider(conf, name) == NULL) {
		name = models_read(&all, conf) ? models_choose(&all, name) :
		    NULL;
		models_done(&all);
	}
	return name != NULL ? conf_find_provider(conf, name) : NULL;
}

/* Whether an option may supply what the API needs in place of a prompt. */
static bool
may_set_request(const struct line *l, struct jtext required)
{
	struct jtext_iter	 it;
	struct jtext		 v;
	char			 member[ROW_NAME_MAX];
	char			 pattern[ROW_NAME_MAX + 16];

	if (jtext_is_empty(required))
		return has("set|attach");
	for (jtext_iter_init(&it, required); jtext_iter_next(&it, NULL, &v);) {
		json_copy(v, member, sizeof(member));
		(void)snprintf(pattern, sizeof(pattern), "%s[.=]*", member);
		for (const struct arg *a = l->args; a < l->end; a++)
			if (opts_is(a, "set") && matches(pattern, a->value))
				return true;
	}
	return false;
}

/* For an existing batch nothing is guessed: another prompt buys every row. */
static void
complete_prompt(const struct line *l, struct batch_words *w,
    const struct conf_provider *p)
{
	const struct batch	 b = { .path = w->file,
				    .sheet.name = opts_value("sheet"),
				    .sheet.encoding = opts_value("encoding"),
				    .sheet.name_column = opts_value("name") };
	const bool		 is_new = !is_batch(w->out) &&
				    !has("dedupe");
	struct jtext		 required = { NULL, 0 };
	struct buf		 rules;

	buf_init(&rules, INPUT_BYTES_MAX);
	if (!w->lacks_prompt && p != NULL &&
	    chat_put_rules(p->provider, p->desc, &rules) == 0 &&
	    json_at(jtext_of(&rules), "prompt/body").at != NULL &&
	    (required = jtext_child(jtext_of(&rules), "requires")).at == NULL)
		required = (struct jtext){ "[]", 2 };
	if (w->lacks_prompt || (required.at != NULL &&
	    !may_set_request(l, required) &&
	    (is_new || !jtext_is_empty(required))))
		w->prompt = propose_prompt(&b, required);
	w->lacks_prompt |= w->prompt != NULL;
	if (!is_new) {
		mem_free(w->prompt);
		w->prompt = NULL;
	}
	buf_done(&rules);
}

/* What depends on the provider files: the model, its key and its prompt. */
static void
complete_request(struct line *l, struct batch_words *w)
{
	struct conf	*conf = is_real(l) ? models_load_conf(opts_value(
			    "settings")) : NULL;
	const struct conf_provider *p = NULL;
	char		 variable[KEY_VARIABLE_MAX];

	if (w->model == NULL && is_real(l))
		start_propose(conf, w->out, opts_value("model"), w->new_model);
	if (w->new_model[0] != '\0')
		w->model = w->new_model;
	if (conf != NULL && w->model != NULL)
		p = find_provider(conf, w->model);
	l->adds_keys = p != NULL && !has("env-file|key-file") &&
	    envfile_has_key(conf, p->desc->name, variable);
	/* Reading a workbook is slow, so a command that will run skips it. */
	if (w->file != NULL && !has("prompt|template") && (l->nmissing > 0 ||
	    l->adds_money || l->adds_keys || w->lacks_prompt))
		complete_prompt(l, w, p);
	conf_free(&conf);
}

static void
print_batch(struct line *l, const struct batch_words *w)
{
	if (l->adds_money)
		drop_flag("no-wait");
	/* The preview shows the prompt and names a twin, so let it ask. */
	if (isatty(STDIN_FILENO) == 1 || w->lacks_prompt)
		drop_flag("yes");
	print_opening(l, w->model == NULL || w->file == NULL ||
	    (w->lacks_prompt && w->prompt == NULL));
	print_word(w->model != NULL ? w->model : l->missing[0]);
	print_word(w->file != NULL ? w->file : "FILE");
	print_all(l, ARG_OPTION);
	if (w->out == w->new_out) {
		print_word("--out");
		print_word(w->out);
	}
	print_additions(l);
	if (w->lacks_prompt) {
		print_word("--prompt");
		print_word(w->prompt != NULL ? w->prompt : "PROMPT");
	}
	(void)fputs(w->prompt != NULL ? "\n" PROPOSE_NOTE : "\n", stderr);
	if (w->model == w->new_model)
		(void)fputs("  `payonce models` lists other models, with their "
		    "prices.\n", stderr);
	if (w->out == w->new_out)
		explain_out(w->out);
}

/* A missing prompt may be a guess, so it alone refuses no command here. */
static int
complete_batch(struct line *l)
{
	struct batch_words	 w = { .model = NULL };
	bool			 has_words;
	int			 rc;

	if (!read_batch(l, &w.model, &w.file))
		return 0;
	w.out = opts_value("out");
	w.lacks_prompt = has("system|fields|schema") &&
	    !has("prompt|template");
	l->adds_money = !is_real(l) && start_lacks_service(l->cli);
	note_missing(l, w.model == NULL, is_real(l) ? "MODEL" : "KIND");
	note_missing(l, w.file == NULL, "FILE");
	note_missing(l, w.out == NULL, "--out");
	has_words = l->nmissing == 0 && !w.lacks_prompt;
	if (has_words && !l->adds_money && (access(w.out, F_OK) == 0 ||
	    has("prompt|template|env-file") || !is_file(".env")))
		return 0;
	propose_out(w.file, w.new_out);
	w.out = w.out != NULL ? w.out : w.new_out;
	complete_request(l, &w);
	note_missing(l, l->adds_money, "--real-money");
	note_missing(l, l->adds_keys, "--env-file");
	note_missing(l, w.lacks_prompt, "--prompt");
	rc = !has_words ? EXIT_CODE_USAGE : l->nmissing > 1 ? EXIT_CODE_FAILED :
	    0;
	if (rc != 0)
		print_batch(l, &w);
	mem_free(w.prompt);
	return rc;
}

int
incomplete_run(const struct cli *cli)
{
	return complete_run(&(struct line){ .cli = cli, .args = opts_line.args,
	    .end = opts_line.args + opts_line.count });
}

int
incomplete_batch(const struct cli *cli)
{
	return complete_batch(&(struct line){ .cli = cli,
	    .args = opts_line.args, .end = opts_line.args + opts_line.count });
}
