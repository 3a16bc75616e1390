/*
 * choosers.c - warns of a column "model" or "voice" that chooses nothing.
 *
 * Such a column must not choose by its name, since that would change what an
 * existing command sends.  Where a member of the input chooses, the advice is
 * --set.  Otherwise it is the batch's own request as a template with one step,
 * which is found by building the request from a row of markers.
 *
 * A row's key covers the command's model and the input.  If the advice would
 * change the key of a row that may be bought and right, it is given for a
 * second sheet without such rows.
 */
#include "frontend/batch/sheet/choosers.h"

#include <sys/stat.h>

#include <fnmatch.h>
#include <limits.h>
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
constexpr size_t CELLS_MAX = INT_MAX;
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
	struct buf values;	/* of all filled cells, each with its NUL */
	size_t nfilled;
	char *usual;		/* the command's choice; NULL: the vendor's */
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

	if (c->name == NULL) {
		c->name = mem_strdup(f->name);
		buf_init(&c->values, CELLS_MAX);
	}
	buf_put(&c->values, f->text, strlen(f->text) + 1);
	c->nfilled++;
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

/* The input of the markers' key, and that which is sent; false if none. */
static bool
build_input(struct batch *b, struct row *markers, struct buf *keyed,
    struct buf *out)
{
	const struct buf *settings = &b->request.settings;
	int rc;

	if (b->prompt.text == NULL)
		rc = fill_row(b, markers, keyed);
	else
		rc = prompt_fill(b, markers, NULL, keyed);
	if (rc != 0 || settings_apply(b, settings, markers, keyed) != 0)
		return false;

	const struct jtext text = jtext_of(keyed);

	if (b->prompt.text == NULL)
		rc = buf_put(out, text.at, text.len);
	else
		rc = prompt_fill(b, markers, &text, out);
	return rc == 0 && settings_apply(b, settings, markers, out) == 0 &&
	    settings_apply(b, &b->request.token_limit, markers, out) == 0;
}

/* The text at a path of --set, unless it comes from a cell; or NULL. */
static char *
copy_setting(struct jtext input, const char *path)
{
	SCOPED_TEXT char *copy = mem_strdup(path);

	for (char *rest = copy; rest != NULL;)
		input = jtext_child(input, strsep(&rest, "."));
	if (jtext_type(input) != JTEXT_STRING ||
	    memmem(input.at, input.len, OPEN, strlen(OPEN)) != NULL)
		return NULL;
	return json_text_dup(input);
}

/* The filled cell after this one, the first after NULL, or NULL at the end. */
static const char *
next_value(const struct column *c, const char *value)
{
	const char *first = buf_text(&c->values);

	value = value == NULL ? first : strchr(value, '\0') + 1;
	return value < first + buf_left(&c->values) ? value : NULL;
}

static bool
has_usual_cell(const struct column *c)
{
	for (const char *v = NULL; (v = next_value(c, v)) != NULL;)
		if (text_is_same(v, c->usual))
			return true;
	return false;
}

/* The path for --set of the member that has the input's voice, or NULL. */
static char *
find_voice(struct jtext object, int depth)
{
	struct jtext_iter it;
	struct jtext key, value;

	if (jtext_type(object) != JTEXT_OBJECT || depth == VOICE_DEPTH_MAX)
		return NULL;
	jtext_iter_init(&it, object);
	while (jtext_iter_next(&it, &key, &value)) {
		SCOPED_TEXT char *name = json_text_dup(key);

		if (jtext_type(value) == JTEXT_STRING &&
		    fill_is_listed("voice,voice_id,voiceName", name))
			return scope_take(&name);

		SCOPED_TEXT char *below = find_voice(value, depth + 1);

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
find_other(const struct column *c)
{
	return c->lines[text_is_same(c->cells[0], c->usual)];
}

/* An input may name only the models that its kind lists, but a step any. */
static bool
takes_cells(const PGresult *kind, const struct column *c)
{
	const char *pattern = db_text(kind, 0, "pattern");

	if (db_text(kind, 0, "model") == NULL)
		return true;
	for (const char *v = NULL; (v = next_value(c, v)) != NULL;)
		if (fnmatch(pattern, v, FNM_EXTMATCH) != 0)
			return false;
	return fnmatch(pattern, c->usual, FNM_EXTMATCH) == 0;
}

/* Whether the command's model also decides the other members of a request. */
static bool
shapes_request(const struct batch *b)
{
	const struct jtext request =
	    jtext_child(jtext_of(&b->request.rules), "request");

	return b->model != NULL && b->prompt.text != NULL &&
	    !jtext_is_empty(jtext_child(request, "model_bodies"));
}

static void
judge_model(const struct batch *b, const PGresult *kind, struct jtext input,
    const char *usual, struct column *c)
{
	const char *member = db_text(kind, 0, "input_model");

	if (is_model_a_voice(b) && strncmp(c->cells[0], "eleven_", 7) == 0) {
		c->member = mem_strdup("model_id");
		c->usual = copy_setting(input, c->member);
		c->line = find_other(c);
		return;
	}
	if (member != NULL && text_is_same(c->sent_as, member))
		return;
	/* Some endpoints have such an input, with values of their own. */
	if (c->sent_as != NULL && usual != NULL && strchr(usual, '/') != NULL &&
	    strchr(c->cells[0], '/') == NULL)
		return;
	if (member != NULL)
		c->usual = copy_setting(input, member);
	if (c->usual == NULL && usual != NULL)
		c->usual = mem_strdup(usual);
	c->line = find_other(c);
	if (member != NULL && takes_cells(kind, c) && !shapes_request(b))
		c->member = mem_strdup(member);
}

static void
judge_voice(const struct batch *b, struct jtext input, const char *usual,
    struct column *c)
{
	if (is_model_a_voice(b)) {
		c->usual = usual != NULL ? mem_strdup(usual) : NULL;
		c->line = find_other(c);
		return;
	}
	if (c->sent_as != NULL)
		return;
	c->member = find_voice(input, 0);
	if (c->member != NULL) {
		c->usual = copy_setting(input, c->member);
		c->line = find_other(c);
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

/* An input's model must not contradict that of the command. */
static bool
moves_model(const struct batch *b)
{
	return b->request.choosers->columns[ROLE_MODEL].line != 0 &&
	    !is_model_a_voice(b) && b->model != NULL;
}

static void
put_option(struct buf *options, const char *name, const char *value)
{
	SCOPED_TEXT char *quoted = words_quote(value);

	buf_printf(options, "%s%s %s", text_if(buf_left(options) > 0, " "),
	    name, quoted);
}

static void
add_settings(const struct batch *b, char *const *words, struct buf *options,
    struct again *change)
{
	const struct column *model = &b->request.choosers->columns[ROLE_MODEL];

	if (moves_model(b)) {
		/* An empty cell sets nothing, so it leaves this value. */
		SCOPED_TEXT char *usual =
		    mem_printf("%s=%s", model->member, b->model);

		put_option(options, "--set", usual);
		change->dropped = "--model";
		if (b->real != NULL) {
			change->replaced = b->model;
			change->by = b->real->provider;
		}
	}
	for (; *words != NULL; words++)
		put_option(options, "--set", *words);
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

	/* The input's own model would contradict the step's. */
	if (chooser->sent_as == NULL &&
	    jtext_child(jtext_of(input), "model").at != NULL)
		return false;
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

static bool
may_have_purchases(const struct batch *b)
{
	return b->job.id[0] != '\0' ||
	    (opts_find("yes") != NULL && opts_find("dry-run") == NULL);
}

/* Whether the advice changes the key of a row whose request stays the same. */
static bool
rekeys_right_rows(const struct batch *b, struct jtext keyed, bool has_template)
{
	const struct column *columns = b->request.choosers->columns;
	bool changes_key = has_template || moves_model(b);

	for (const struct column *c = columns; c < columns + ROLES; c++) {
		if (c->line == 0)
			continue;
		if (!has_usual_cell(c)) {
			if (c->nfilled == b->nrows)
				return false;
		} else if (!changes_key) {
			SCOPED_TEXT char *had = copy_setting(keyed, c->member);

			changes_key = !text_is_same(had, c->usual);
		}
	}
	return changes_key;
}

/* The name of a second sheet, which is beside the first. */
static char *
name_second_sheet(const struct batch *b)
{
	const char *dot = strrchr(basename(b->path), '.');
	struct stat st;

	if (stat(b->path, &st) != 0 || !S_ISREG(st.st_mode))
		return mem_strdup("other-rows");
	if (dot == NULL)
		dot = strchr(b->path, '\0');
	return mem_printf("%.*s-other-rows%s", (int)(dot - b->path), b->path,
	    dot);
}

/* Gives the second sheet's batch its own value of --out or --dedupe. */
static void
put_second(struct buf *options, const char *name, const char *first)
{
	size_t len = strlen(first);

	while (len > 0 && first[len - 1] == '/')
		len--;

	SCOPED_TEXT char *second = mem_printf("%.*s-other-rows", (int)len,
	    first);

	put_option(options, name, second);
}

static void
describe_second_sheet(const struct batch *b, const char *path)
{
	const struct column *columns = b->request.choosers->columns;
	SCOPED_TEXT char *file = term_clean(path);
	const char *before = "";

	(void)fputs("  To buy no finished row again that was right, move the "
	    "rows whose", stderr);
	for (const struct column *c = columns; c < columns + ROLES; c++) {
		if (c->line == 0)
			continue;

		SCOPED_TEXT char *name = term_clean(c->name);
		SCOPED_TEXT char *usual = term_clean(text_or_empty(c->usual));

		(void)fprintf(stderr, "%s %s is %s%s", before, name,
		    c->usual != NULL ? "neither empty nor " : "not empty",
		    usual);
		before = ", or whose";
	}
	(void)fprintf(stderr, "\n  to a second sheet %s with the same columns, "
	    "and buy them with:\n", file);
}

static void
advise(struct batch *b, struct jtext keyed, struct buf *input)
{
	const struct column *columns = b->request.choosers->columns;
	const struct column *chooser = NULL;
	SCOPED_BUF struct buf template = { .max = ADVICE_MAX };
	SCOPED_BUF struct buf options = { .max = 5 * ADVICE_MAX };
	SCOPED_TEXT char *sheet = name_second_sheet(b);
	struct again change = { .may_ask = true };
	char *words[2 * ROLES + 1] = {};

	list_settings(b->request.choosers, words);
	for (const struct column *c = columns; c < columns + ROLES; c++)
		if (c->line != 0 && c->member == NULL)
			chooser = c;

	const bool is_possible = chooser == NULL ||
	    make_template(b, chooser, words, input, &template);

	if (!is_possible) {
		(void)fputs("  Move the rows that differ to other sheets, and "
		    "give each its --model and --out. Or write a template with "
		    "steps; see \"Templates\" in payonce-batch(1).\n", stderr);
	} else if (may_have_purchases(b) &&
	    rekeys_right_rows(b, keyed, chooser != NULL)) {
		describe_second_sheet(b, sheet);
		put_second(&options, "--out", b->out);
		if (b->job.has_dedupe)
			put_second(&options, "--dedupe",
			    opts_value("dedupe"));
		change.file = b->path;
		change.by_file = sheet;
	} else {
		(void)fputs("  To buy each row as it says, use this command "
		    "instead:\n", stderr);
	}
	if (chooser == NULL) {
		add_settings(b, words, &options, &change);
	} else {
		buf_printf(&options, "%s--template",
		    text_if(buf_left(&options) > 0, " "));
		change.value = buf_text(&template);
		change.dropped = "--prompt --system --set --max-tokens";
	}
	change.option = buf_text(&options);
	if (is_possible)
		again_print(stderr, &change);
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
	SCOPED_BUF struct buf keyed = { .max = ADVICE_MAX };
	SCOPED_BUF struct buf input = { .max = ADVICE_MAX };

	if (PQntuples(kind) == 0)
		return;

	const char *usual = text_or(b->model, db_text(kind, 0, "model"));

	if (!build_input(b, &all->markers, &keyed, &input)) {
		buf_reset(&keyed);
		buf_reset(&input);
	}
	if (model->name != NULL)
		judge_model(b, kind, jtext_of(&input), usual, model);
	if (voice->name != NULL)
		judge_voice(b, jtext_of(&input), usual, voice);
	for (enum role role = 0; role < ROLES; role++)
		if (all->columns[role].line != 0)
			print_warning(b, &all->columns[role], role);
	if (model->line != 0 || voice->line != 0)
		advise(b, jtext_of(&keyed), &input);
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
		mem_free(c->usual);
		buf_done(&c->values);
	}
	for (size_t i = 0; i < all->markers.count; i++) {
		mem_free(all->markers.fields[i].name);
		mem_free(all->markers.fields[i].text);
		mem_free((char *)all->markers.fields[i].json.at);
	}
	mem_free(all);
	b->request.choosers = NULL;
}
