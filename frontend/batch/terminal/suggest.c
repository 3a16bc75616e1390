/*
 * suggest.c - completes the command line of a batch; see advice/line.h.
 *
 * A batch's --out decides what is replayed.  It is therefore only proposed,
 * and the same words always get the same proposal.
 */
#include <glob.h>
#include <string.h>
#include <unistd.h>

#include "common/choice.h"
#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "conf/conf.h"
#include "frontend/batch/batch.h"
#include "frontend/instance/start.h"
#include "frontend/lib/advice/line.h"
#include "frontend/lib/vendors/envfile.h"
#include "provider/chat.h"
#include "provider/json.h"

enum { OUT_MAX = 96, FOLDERS_SHOWN = 8 };

#define SHEET		"@(-|*.@(csv|tsv|txt|xls?(x)|json?(l)))"

static void
drop_flag(const char *name)
{
	for (struct arg *a; (a = opts_find(name)) != NULL;)
		a->role = ARG_DROPPED;
}

static bool
is_batch(const char *out)
{
	char	 marker[PATH_MAX];

	(void)snprintf(marker, sizeof(marker), "%s/" BATCH_MARKER, out);
	return line_is_file(marker);
}

static void
propose_out(const char *file, char ret[OUT_MAX])
{
	char stem[STEM_MAX] = "";
	size_t len;

	if (file != NULL)
		line_copy_stem(file, stem);
	(void)snprintf(ret, OUT_MAX, "%s%sanswers", stem,
	    text_if(stem[0] != '\0', "-"));
	len = strlen(ret);
	for (int n = 2; access(ret, F_OK) == 0 && !is_batch(ret); n++)
		(void)snprintf(ret + len, OUT_MAX - len, "-%d", n);
}

static void
explain_out(const char *out)
{
	glob_t found;

	if (is_batch(out))
		(void)fputs("  That --out continues the batch in it. For "
		    "another batch, give its folder.\n", stderr);
	else
		(void)fputs("  A new --out buys every row again. To continue a "
		    "batch, give its folder.\n", stderr);
	if (glob("*/" BATCH_MARKER, 0, NULL, &found) != 0)
		return;
	(void)fputs("  Batches here:", stderr);
	for (size_t i = 0; i < found.gl_pathc && i < FOLDERS_SHOWN; i++) {
		SCOPED_TEXT char *name = term_clean(found.gl_pathv[i]);

		name[strcspn(name, "/")] = '\0';
		line_print_word(name);
	}
	(void)fprintf(stderr, "%s\n",
	    text_if(found.gl_pathc > FOLDERS_SHOWN, " ..."));
	globfree(&found);
}

static bool
read_batch(struct line *l, const char **model, const char **file)
{
	for (const struct arg *a = l->args; a < l->end; a++) {
		if (a->role == ARG_OPTION && line_is_valid(a))
			continue;
		if (a->role != ARG_OPERAND || *file != NULL)
			return false;
		if (*model == NULL)
			*model = a->word;
		else
			*file = a->word;
	}
	if (*file == NULL && *model != NULL &&
	    (line_is_file(*model) || line_matches(SHEET, *model))) {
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
	if (conf_find_provider(conf, name) != NULL)
		return conf_find_provider(conf, name);

	SCOPED(models_done) struct models all = {};

	models_read(&all, conf);

	const char *chosen = models_choose(&all, name);

	if (chosen == NULL)
		return NULL;
	return conf_find_provider(conf, chosen);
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
		return line_has("set|attach");
	for (jtext_iter_init(&it, required); jtext_iter_next(&it, NULL, &v);) {
		json_copy(v, member, sizeof(member));
		(void)snprintf(pattern, sizeof(pattern), "%s[.=]*", member);
		for (const struct arg *a = l->args; a < l->end; a++)
			if (opts_is(a, "set") &&
			    line_matches(pattern, a->value))
				return true;
	}
	return false;
}

/* For an existing batch nothing is guessed: another prompt buys every row. */
static void
complete_prompt(const struct line *l, struct batch_words *w,
    const struct conf_provider *p)
{
	const struct batch b = { .path = w->file,
	    .sheet.name = opts_value("sheet"),
	    .sheet.encoding = opts_value("encoding"),
	    .sheet.name_column = opts_value("name") };
	const bool is_new = !is_batch(w->out) && !line_has("dedupe");
	struct jtext required = { NULL, 0 };
	SCOPED_BUF struct buf rules = { .max = INPUT_BYTES_MAX };

	if (!w->lacks_prompt && p != NULL &&
	    chat_put_rules(p->provider, p->desc, &rules) == 0 &&
	    json_at(jtext_of(&rules), "prompt/body").at != NULL &&
	    (required = jtext_child(jtext_of(&rules), "requires")).at == NULL)
		required = (struct jtext){ "[]", 2 };
	if (w->lacks_prompt || (required.at != NULL &&
	    !may_set_request(l, required) &&
	    (is_new || !jtext_is_empty(required))))
		w->prompt = prompt_hint_make(&b, required);
	w->lacks_prompt |= w->prompt != NULL;
	if (!is_new) {
		mem_free(w->prompt);
		w->prompt = NULL;
	}
}

/* What depends on the provider files: the model, its key and its prompt. */
static void
complete_request(struct line *l, struct batch_words *w)
{
	SCOPED(conf_free) struct conf *conf = NULL;
	const struct conf_provider *p = NULL;
	char variable[KEY_VARIABLE_MAX];

	if (line_is_real(l))
		conf = models_load_conf(opts_value("settings"));
	if (w->model == NULL && line_is_real(l))
		start_propose(conf, w->out, opts_value("model"), w->new_model);
	if (w->new_model[0] != '\0')
		w->model = w->new_model;
	if (conf != NULL && w->model != NULL)
		p = find_provider(conf, w->model);
	l->adds_keys = p != NULL && !line_has("env-file|key-file") &&
	    envfile_has_key(conf, p->desc->name, variable);
	/* Reading a workbook is slow, so a command that will run skips it. */
	if (w->file != NULL && !line_has("prompt|template") &&
	    (l->nmissing > 0 || l->adds_money || l->adds_keys ||
	    w->lacks_prompt))
		complete_prompt(l, w, p);
}

static void
print_batch(struct line *l, const struct batch_words *w)
{
	if (l->adds_money)
		drop_flag("no-wait");
	/* The preview shows the prompt and names a twin, so let it ask. */
	if (isatty(STDIN_FILENO) == 1 || w->lacks_prompt)
		drop_flag("yes");
	line_print_opening(l, w->model == NULL || w->file == NULL ||
	    (w->lacks_prompt && w->prompt == NULL));
	line_print_word(text_or(w->model, l->missing[0]));
	line_print_word(text_or(w->file, "FILE"));
	line_print_all(l, ARG_OPTION);
	if (w->out == w->new_out) {
		line_print_word("--out");
		line_print_word(w->out);
	}
	line_print_additions(l);
	if (w->lacks_prompt) {
		line_print_word("--prompt");
		line_print_word(text_or(w->prompt, "PROMPT"));
	}
	(void)fprintf(stderr, "\n%s", text_if(w->prompt != NULL, PROPOSE_NOTE));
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
	struct batch_words w = { .model = NULL };

	if (!read_batch(l, &w.model, &w.file))
		return 0;
	w.out = opts_value("out");
	w.lacks_prompt = line_has("system|fields|schema") &&
	    !line_has("prompt|template");
	l->adds_money = !line_is_real(l) && start_lacks_service(l->cli);
	line_note(l, w.model == NULL, line_is_real(l) ? "MODEL" : "KIND");
	line_note(l, w.file == NULL, "FILE");
	line_note(l, w.out == NULL, "--out");

	const bool has_words = w.model != NULL && w.file != NULL &&
	    w.out != NULL && !w.lacks_prompt;

	if (has_words && !l->adds_money && (access(w.out, F_OK) == 0 ||
	    line_has("prompt|template|env-file") || !line_is_file(".env")))
		return 0;
	propose_out(w.file, w.new_out);
	w.out = text_or(w.out, w.new_out);
	complete_request(l, &w);
	line_note(l, l->adds_money, "--real-money");
	line_note(l, l->adds_keys, "--env-file");
	line_note(l, w.lacks_prompt, "--prompt");

	int rc = 0;

	if (!has_words)
		rc = EXIT_CODE_USAGE;
	else if (l->nmissing > 1)
		rc = EXIT_CODE_FAILED;
	if (rc != 0)
		print_batch(l, &w);
	mem_free(w.prompt);
	return rc;
}

int
suggest_batch(const struct cli *cli)
{
	return complete_batch(&(struct line){ .cli = cli,
	    .args = opts_line.args, .end = opts_line.args + opts_line.count });
}
