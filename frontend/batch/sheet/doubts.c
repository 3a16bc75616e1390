/*
 * doubts.c - refuses the rows that the user has probably not meant to buy.
 *
 * A doubt counts only if this start would send its row, so a row that is
 * already bought never stops a batch.
 */
#include "frontend/batch/sheet/doubts.h"

#include "common/choice.h"
#include "common/jout.h"
#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "frontend/batch/sheet/missing_files.h"
#include "frontend/lib/advice/again.h"
#include "sql/queries.h"

static const struct {
	const char	*cause;
	/* An option without a value gets the row's remedy, if it has one. */
	struct { const char *purpose, *option; bool has_value; } ways[2];
} advice[] = {
	[DOUBT_HIDDEN] = { "the row is hidden or filtered", {
	    { "To buy only the visible rows", "--hidden skip", true },
	    { "To buy the hidden rows too", "--hidden buy", true } } },
	[DOUBT_SIGNED] = { "the row differs from a bought one only in the "
	    "signature of a URL", {
	    { "If the files there have not changed, this keeps their results",
	    "--ignore-signatures", true },
	    { "To buy these rows again", "--buy-changed", true } } },
	[DOUBT_PATH] = { "a file's name would be sent in place of the file", {
	    { "To attach the files of that column", "--attach", false },
	    { "To send such names as text", "--paths-as-text", true } } },
	[DOUBT_CHAINED] = { "a file cannot be attached", {
	    { "To attach it from the directory that has it", "--files", false },
	    { NULL, NULL, false } } },
	[DOUBT_MISSING] = { "a file is missing", {
	    { "If such a cell is no file's name, to send it as text",
	    "--paths-as-text", true },
	    { NULL, NULL, false } } }
};

void
doubts_note(struct slot *s, enum doubt doubt, char *remark, char *remedy)
{
	if (s->doubt != DOUBT_NONE || s->is_skipped) {
		mem_free(remark);
		mem_free(remedy);
		return;
	}
	s->doubt = doubt;
	s->remark = remark;
	s->remedy = remedy;
}

void
doubts_put(const struct batch *b, size_t row, struct buf *out)
{
	const struct slot *s = &b->slots[row];
	const bool is_doubtful = s->doubt != DOUBT_NONE;

	if (!is_doubtful && !(s->is_skipped && s->source.is_hidden))
		return;
	if (is_doubtful)
		jout_bool(out, "doubt", true);
	jout_array(out, "retried");
	if (b->is_retry) {
		jout_string(out, NULL, "FAILED");
		jout_string(out, NULL, "CANCELED");
	}
	if (b->retries_parked)
		jout_string(out, NULL, "OUTCOME_UNKNOWN");
	jout_string(out, NULL, NULL);
	jout_end_array(out);
}

int
doubts_find(struct batch *b, const char *const *params)
{
	struct batch_sheet *sheet = &b->sheet;

	if (sheet->ndoubtful > DOUBTS_SHOWN)
		return 0;

	SCOPED_ROWS PGresult *res =
	    db_query(b->cli, sql_batch_doubts, 5, params);

	if (res == NULL)
		return EXIT_CODE_FAILED;
	for (int i = 0; i < PQntuples(res); i++) {
		const struct slot *s = rows_find(b, db_i64(res, i, "line", 0));

		if (s != NULL && sheet->ndoubtful <= DOUBTS_SHOWN)
			sheet->doubtful[sheet->ndoubtful++] = s;
	}
	return 0;
}

/* Returns the first remedy among them, or NULL. */
static const char *
print_rows(const struct batch *b, enum doubt doubt)
{
	const char *remedy = NULL;

	for (size_t i = 0; i < b->sheet.ndoubtful && i < DOUBTS_SHOWN; i++) {
		const struct slot *s = b->sheet.doubtful[i];

		if (s->doubt != doubt)
			continue;

		SCOPED_TEXT char *remark =
		    term_clean(text_or(s->remark, advice[doubt].cause));

		cli_fail(b->cli, NULL, "%s: line %u: %s", b->path, s->line,
		    remark);
		if (remedy == NULL)
			remedy = s->remedy;
	}
	return remedy;
}

int
doubts_admit(const struct batch *b)
{
	if (b->sheet.ndoubtful == 0)
		return 0;

	const enum doubt doubt = b->sheet.doubtful[0]->doubt;
	const char *remedy = print_rows(b, doubt);
	const bool lacks_file = doubt == DOUBT_CHAINED ||
	    doubt == DOUBT_MISSING;

	cli_fail(b->cli, NULL, "%snothing was bought", text_if(
	    b->sheet.ndoubtful > DOUBTS_SHOWN, "there are more such rows; "));
	if (lacks_file)
		missing_files_offer_ignore(b);
	for (int i = 0; i < 2; i++) {
		struct again way = { .option = advice[doubt].ways[i].option,
		    .is_whole = true, .may_ask = true };

		if (!advice[doubt].ways[i].has_value)
			way.value = remedy;
		if (way.option == NULL ||
		    (way.value == NULL && !advice[doubt].ways[i].has_value))
			continue;
		(void)fprintf(stderr, "  %s:\n", advice[doubt].ways[i].purpose);
		again_print(stderr, &way);
	}
	if (lacks_file)
		missing_files_offer_text(b);
	return EXIT_CODE_FAILED;
}
