/*
 * choosers.c - warns of a column "model" or "voice" that chooses nothing.
 *
 * Such a column must not choose by its name, since that would change what an
 * existing command sends.  Where a member of the input chooses, the advice is
 * --set.  Otherwise it is the batch's own request as a template with one step,
 * which is found by building the request from a row of markers.
 */
#include "frontend/batch/sheet/choosers.h"

#include <fnmatch.h>
#include <stdcountof.h>
#include <string.h>

#include "common/choice.h"
#include "common/jout.h"
#include "common/scope.h"
#include "common/text.h"
#include "frontend/batch/batch.h"
#include "frontend/instance/instance.h"
#include "frontend/lib/advice/again.h"
#include "frontend/lib/command/json_text.h"
#include "frontend/lib/opts/opts.h"

/* A marker is these two characters of private use around a column's name. */
#define OPEN	"\ue000"
#define CLOSE	"\ue001"

constexpr size_t ADVICE_MAX = 100 << 10;
constexpr int VOICE_DEPTH_MAX = 8;

enum role { ROLE_MODEL, ROLE_VOICE, ROLES };

static const char *const role_names[ROLES] = { "model", "voice" };
/* The names of each role's column, and of the member that it is sent as. */
static const char *const spellings[ROLES][3] = {
	[ROLE_MODEL] = { "model" },
	[ROLE_VOICE] = { "voice", "voice_id" },
};

struct column {
	char *name;		/* NULL: the sheet has no such column */
	char *cells[2];		/* its first two different values */
	size_t lines[2];
	const char *sent_as;	/* a member of the input; NULL: it is unused */
	char *member;		/* that would choose; NULL: a step's model */
	size_t line;		/* of the warning; 0: there is none */
	bool is_guess;		/* only the vendor knows that member's name */
};

struct choosers {
	struct column columns[ROLES];
	struct row markers;
	bool has_files;
};

static const char kind_sql[] =
    "SELECT model, input_model, '@(' || array_to_string(model || models, '|') "
    "|| ')' AS pattern FROM payonce.kind WHERE kind = $1";

/* ---- while the rows are read --------------------------------------------- */

static const struct field *
find_column(const struct batch *b, const struct row *r, enum role role)
{
	for (const char *const *name = spellings[role]; *name != NULL; name++) {
		const struct field *f = fill_field(r, *name, strlen(*name));

		if (f != NULL && f->text[0] != '\0' &&
		    f->use != FIELD_ATTACHED &&
		    !fill_is_listed(b->sheet.ignored_columns, f->name))
			return f;
	}
	return NULL;
}

static const char *
find_sent_member(struct jtext input, const struct field *f, enum role role)
{
	for (const char *const *name = spellings[role]; *name != NULL; name++)
		if (jtext_is(jtext_child(input, *name), f->text))
			return *name;
	return NULL;
}

/* Rows of JSON Lines may differ in their columns, so those add up. */
static void
add_markers(struct row *markers, const struct row *r)
{
	for (size_t i = 0; i < r->count && markers->count < ROW_FIELDS_MAX;
	    i++) {
		const struct field *f = &r->fields[i];

		if (f->name[0] == '\0' ||
		    fill_field(markers, f->name, strlen(f->name)) != NULL)
			continue;

		struct field *marker = &markers->fields[markers->count++];

		marker->name = mem_strdup(f->name);
		marker->text = mem_printf(OPEN "%s" CLOSE, f->name);
		if (f->json.at != NULL) {
			const char *json = mem_printf("\"%s\"", marker->text);

			marker->json = (struct jtext){ json, strlen(json) };
		}
		if (f == r->name)
			markers->name = marker;
	}
}

static void
add_cell(struct column *c, const struct field *f, size_t line)
{
	const size_t n = c->cells[0] != NULL;

	if (c->name == NULL)
		c->name = mem_strdup(f->name);
	if (c->cells[1] != NULL || text_is_same(c->cells[0], f->text))
		return;
	c->cells[n] = mem_strdup(f->text);
	c->lines[n] = line;
}

void
choosers_note(struct batch *b, const struct row *r, struct jtext input)
{
	for (enum role role = 0; role < ROLES; role++) {
		const struct field *f = find_column(b, r, role);

		if (f == NULL)
			continue;

		const char *sent_as = find_sent_member(input, f, role);

		/* The user has put it into a text, or into another member. */
		if (sent_as == NULL && (f->use != FIELD_UNUSED || f == r->name))
			continue;
		if (b->request.choosers == NULL)
			b->request.choosers =
			    mem_alloc(sizeof(struct choosers));

		struct choosers *all = b->request.choosers;

		all->columns[role].sent_as = sent_as;
		add_cell(&all->columns[role], f, r->line);
		if (all->markers.count == 0 || r->delimiter == '\0')
			add_markers(&all->markers, r);
		for (size_t i = 0; i < r->count; i++)
			all->has_files |= r->fields[i].use == FIELD_ATTACHED;
	}
}

/* ---- what would choose --------------------------------------------------- */

/* The input that is sent for the row of markers; false if it has none. */
static bool
build_input(struct batch *b, struct row *markers, struct buf *out)
{
	SCOPED_BUF struct buf keyed = {};

	buf_init(&keyed, ADVICE_MAX);
	if (b->prompt.text == NULL) {
		if (fill_row(b, markers, out) != 0)
			return false;
	} else {
		if (prompt_fill(b, markers, NULL, &keyed) != 0 ||
		    settings_apply(b, &b->request.settings, markers,
		    &keyed) != 0)
			return false;

		const struct jtext text = jtext_of(&keyed);

		if (prompt_fill(b, markers, &text, out) != 0)
			return false;
	}
	return settings_apply(b, &b->request.settings, markers, out) == 0 &&
	    settings_apply(b, &b->request.token_limit, markers, out) == 0;
}

/* The path for --set of the member that has the input's voice, or NULL. */
static char *
find_voice(struct jtext object, int depth, struct jtext *ret_value)
{
	struct jtext_iter it;
	struct jtext key, value;

	if (jtext_type(object) != JTEXT_OBJECT || depth == VOICE_DEPTH_MAX)
		return NULL;
	jtext_iter_init(&it, object);
	while (jtext_iter_next(&it, &key, &value)) {
		SCOPED_TEXT char *name = json_text_dup(key);

		if (jtext_type(value) == JTEXT_STRING &&
		    fill_is_listed("voice,voice_id,voiceName", name)) {
			*ret_value = value;
			return scope_take(&name);
		}

		SCOPED_TEXT char *below = find_voice(value, depth + 1,
		    ret_value);

		if (below != NULL)
			return mem_printf("%s.%s", name, below);
	}
	return NULL;
}

/* As at ElevenLabs, where the speech model is the input's model_id. */
static bool
is_model_a_voice(const struct batch *b)
{
	const struct jtext rules = jtext_of(&b->request.rules);
	const struct jtext url = jtext_child(rules, "url");

	return url.at != NULL &&
	    memmem(url.at, url.len, "speech/{model}", strlen("speech/{model}"));
}

/* The line of the first cell that differs from what every row gets, or 0. */
static size_t
find_other(const struct column *c, const char *usual)
{
	return c->lines[text_is_same(c->cells[0], usual)];
}

/* An input may name only the models that its kind lists, but a step any. */
static bool
takes_cells(const PGresult *kind, const struct column *c)
{
	const char *pattern = db_text(kind, 0, "pattern");

	if (db_text(kind, 0, "model") == NULL)
		return true;
	for (size_t i = 0; i < countof(c->cells) && c->cells[i] != NULL; i++)
		if (fnmatch(pattern, c->cells[i], FNM_EXTMATCH) != 0)
			return false;
	return true;
}

static void
judge_model(const struct batch *b, const PGresult *kind, const char *usual,
    struct column *c)
{
	const char *member = db_text(kind, 0, "input_model");

	if (is_model_a_voice(b) && strncmp(c->cells[0], "eleven_", 7) == 0) {
		c->member = mem_strdup("model_id");
		c->line = c->lines[0];
		return;
	}
	if (member != NULL && text_is_same(c->sent_as, member))
		return;
	/* Some endpoints have such an input, with values of their own. */
	if (c->sent_as != NULL && usual != NULL && strchr(usual, '/') != NULL &&
	    strchr(c->cells[0], '/') == NULL)
		return;
	c->line = find_other(c, usual);
	if (member != NULL && takes_cells(kind, c))
		c->member = mem_strdup(member);
}

static void
judge_voice(const struct batch *b, struct jtext input, const char *usual,
    struct column *c)
{
	struct jtext voice = {};

	if (is_model_a_voice(b)) {
		c->line = find_other(c, usual);
		return;
	}
	if (c->sent_as != NULL)
		return;
	c->member = find_voice(input, 0, &voice);
	if (c->member != NULL) {
		c->line = c->lines[jtext_is(voice, c->cells[0])];
	} else if (prompt_expects_files(b)) {
		c->member = mem_strdup("voice");
		c->is_guess = true;
		c->line = c->lines[0];
	}
}

/* ---- the advice ---------------------------------------------------------- */

static void
print_warning(const struct batch *b, const struct column *c, enum role role)
{
	SCOPED_TEXT char *name = term_clean(c->name);

	cli_fail(b->cli, NULL, "%s: line %zu: warning: the column %s does not "
	    "choose the row's %s; it is %s", b->path, c->line, name,
	    role_names[role], c->sent_as != NULL ? "only sent as an input" :
	    "not used");
	if (c->is_guess)
		(void)fputs("  The vendor's page for the model has the name of "
		    "that input; the command below assumes \"voice\".\n",
		    stderr);
}

/* Fills words with the values of --set that make these columns choose. */
static void
list_settings(const struct choosers *all, char *words[2 * ROLES + 1])
{
	for (const struct column *c = all->columns; c < all->columns + ROLES;
	    c++) {
		if (c->line == 0)
			continue;
		if (c->sent_as != NULL)
			*words++ = mem_printf("%s=null", c->sent_as);
		if (c->member != NULL)
			*words++ = mem_printf("%s={{%s}}", c->member, c->name);
	}
}

static void
advise_settings(const struct batch *b, const struct column *model,
    char *const *words)
{
	SCOPED_BUF struct buf options = {};
	struct again change = { .may_ask = true };

	buf_init(&options, ADVICE_MAX);
	for (; *words != NULL; words++) {
		SCOPED_TEXT char *quoted = words_quote(*words);

		buf_printf(&options, " --set %s", quoted);
	}
	change.option = buf_text(&options) + 1;
	/* An input's model must not contradict that of the command. */
	if (model->line != 0 && !is_model_a_voice(b) && b->model != NULL) {
		change.dropped = "--model";
		if (b->real != NULL) {
			change.replaced = b->model;
			change.by = b->real->provider;
		}
	}
	again_print(stderr, &change);
}

static void
put_placeholders(const char *input, struct buf *out)
{
	while (*input != '\0') {
		const bool opens = strncmp(input, OPEN, strlen(OPEN)) == 0;

		if (opens || strncmp(input, CLOSE, strlen(CLOSE)) == 0) {
			buf_puts(out, opens ? "{{" : "}}");
			input += strlen(OPEN);
		} else {
			buf_putc(out, *input++);
		}
	}
}

/* False if a job cannot do what this command does. */
static bool
make_template(struct batch *b, const struct column *chooser, char *const *words,
    struct buf *input, struct buf *out)
{
	struct choosers *all = b->request.choosers;
	const char *kind = b->real != NULL ? b->real->provider : b->kind;
	SCOPED_TEXT char *model = mem_printf("{{%s}}", chooser->name);
	SCOPED_BUF struct buf settings = { .max = ADVICE_MAX };

	if (buf_left(input) == 0 || strstr(buf_text(input), "{{") != NULL ||
	    b->job.is_half_price || buf_left(&b->prompt.schema) > 0 ||
	    (b->prompt.text != NULL && all->has_files))
		return false;
	if (settings_put(b, (const char *const *)words, &settings) != 0 ||
	    settings_apply(b, &settings, &all->markers, input) != 0)
		return false;
	jout_object(out, NULL);
	jout_object(out, "steps");
	jout_object(out, "row");
	jout_string(out, "kind", kind);
	jout_string(out, "model", model);
	jout_raw(out, "input", "");
	put_placeholders(buf_text(input), out);
	jout_end_object(out);
	jout_end_object(out);
	jout_end_object(out);
	return buf_status(out) == 0;
}

/* Another request is another purchase, also for a row that was right. */
static void
print_heading(const struct batch *b)
{
	const bool buys_now = opts_find("yes") != NULL &&
	    opts_find("dry-run") == NULL;

	(void)fprintf(stderr, "  To buy each row as it says, %s:\n",
	    b->job.id[0] != '\0' || buys_now ?
	    "which buys this batch's finished rows again" :
	    "use this command instead");
}

static void
advise(struct batch *b, struct buf *input)
{
	const struct column *columns = b->request.choosers->columns;
	const struct column *chooser = NULL;
	SCOPED_BUF struct buf template = {};
	char *words[2 * ROLES + 1] = {};

	buf_init(&template, ADVICE_MAX);
	list_settings(b->request.choosers, words);
	for (const struct column *c = columns; c < columns + ROLES; c++)
		if (c->line != 0 && c->member == NULL)
			chooser = c;
	if (chooser == NULL) {
		print_heading(b);
		advise_settings(b, &columns[ROLE_MODEL], words);
	} else if (make_template(b, chooser, words, input, &template)) {
		print_heading(b);
		again_print(stderr, &(struct again){ .option = "--template",
		    .value = buf_text(&template), .may_ask = true,
		    .dropped = "--prompt --system --set --max-tokens" });
	} else {
		(void)fputs("  Split the sheet, and give each part its --model "
		    "and --out. Or write a template with steps; see "
		    "\"Templates\" in payonce-batch(1).\n", stderr);
	}
	for (char **word = words; *word != NULL; word++)
		mem_free(*word);
}

/* Only the user knows which step such a column is for. */
static void
warn_of_steps(const struct batch *b)
{
	for (enum role role = 0; role < ROLES; role++) {
		struct column *c = &b->request.choosers->columns[role];

		if (c->name == NULL)
			continue;

		SCOPED_TEXT char *name = term_clean(c->name);

		c->line = c->lines[0];
		print_warning(b, c, role);
		(void)fprintf(stderr, "  Write \"{{%s}}\" into the step that "
		    "it is for, as its \"model\"%s.\n", name,
		    text_if(role == ROLE_VOICE,
		    " at ElevenLabs, and elsewhere in its input"));
	}
}

void
choosers_warn(struct batch *b)
{
	struct choosers *all = b->request.choosers;

	if (all == NULL)
		return;
	(void)fflush(stdout);
	if (b->request.has_steps) {
		warn_of_steps(b);
		return;
	}

	struct column *model = &all->columns[ROLE_MODEL];
	struct column *voice = &all->columns[ROLE_VOICE];
	SCOPED_ROWS PGresult *kind = db_query(b->cli, kind_sql, 1, &b->kind);
	SCOPED_BUF struct buf input = {};

	if (PQntuples(kind) == 0)
		return;

	const char *usual = text_or(b->model, db_text(kind, 0, "model"));

	buf_init(&input, ADVICE_MAX);
	if (!build_input(b, &all->markers, &input))
		buf_reset(&input);
	if (model->name != NULL)
		judge_model(b, kind, usual, model);
	if (voice->name != NULL)
		judge_voice(b, jtext_of(&input), usual, voice);
	for (enum role role = 0; role < ROLES; role++)
		if (all->columns[role].line != 0)
			print_warning(b, &all->columns[role], role);
	if (model->line != 0 || voice->line != 0)
		advise(b, &input);
}

void
choosers_done(struct batch *b)
{
	struct choosers *all = b->request.choosers;

	if (all == NULL)
		return;
	for (struct column *c = all->columns; c < all->columns + ROLES; c++) {
		mem_free(c->name);
		mem_free(c->cells[0]);
		mem_free(c->cells[1]);
		mem_free(c->member);
	}
	for (size_t i = 0; i < all->markers.count; i++) {
		mem_free(all->markers.fields[i].name);
		mem_free(all->markers.fields[i].text);
		mem_free((char *)all->markers.fields[i].json.at);
	}
	mem_free(all);
	b->request.choosers = NULL;
}
