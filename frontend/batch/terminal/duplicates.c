/*
 * duplicates.c - finds other batches of the instance that have answered the
 * same rows, as when a trial in one --out is followed by the real one.
 *
 * Rows are compared by their prints, which cover what their keys are made of.
 */
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "common/text.h"
#include "conf/conf.h"
#include "frontend/batch/batch.h"
#include "frontend/instance/instance.h"
#include "frontend/instance/site/site.h"
#include "sql/queries.h"

static PGresult *
find_twins(struct batch *b, const char *address)
{
	SCOPED_BUF struct buf prints = { .max = 4 * INPUT_BYTES_MAX };
	SCOPED_BUF struct buf numbers = { .max = INPUT_BYTES_MAX };

	for (const struct slot *s = b->slots; s < b->slots + b->nrows; s++) {
		const char mark = prints.len == 0 ? '{' : ',';

		if (s->is_skipped)
			continue;
		buf_printf(&prints, "%c%lld", mark,
		    (long long)source_stored_print(b, s->print));
		buf_printf(&numbers, "%c%u", mark, s->number);
	}
	buf_putc(&prints, '}');
	buf_putc(&numbers, '}');
	if (buf_status(&prints) != 0 || buf_status(&numbers) != 0) {
		(void)batch_fail_memory(b);
		return NULL;
	}
	return db_query(b->cli, sql_batch_twins, 5,
	    (const char *[]){ b->job.key, buf_text(&prints), buf_text(&numbers),
	    b->real->provider, address });
}

/* Its --out is advised only if this command would buy nothing there. */
static void
print_twin(const struct batch *b, const PGresult *res, int row, FILE *to)
{
	const char *path = db_text(res, row, "out_path");
	SCOPED_TEXT char *key =
	    directory_read_in(path, BATCH_MARKER, sizeof(b->job.key));
	SCOPED_TEXT char *out = words_quote(path);
	SCOPED_TEXT char *shown = term_clean(out);
	const bool is_free = db_bool(res, row, "is_whole") &&
	    !b->job.has_dedupe && !b->request.has_steps &&
	    b->match.redo[0] == NULL;

	if (text_is_same(key, db_text(res, row, "dedupe_key")))
		(void)fprintf(to, "note    another batch already has answers "
		    "for %s of these requests; %s %s\n", db_text(res, row, "n"),
		    is_free ? "to use them,\n        give --out" :
		    "they are in\n       ", shown);
}

int
duplicates_report(struct batch *b, FILE *to)
{
	if (b->real == NULL || b->match.salt != 0 || b->sheet.nwanted == 0)
		return 0;

	const struct conf_provider *p =
	    conf_find_provider(b->cli->conf, b->real->provider);

	if (p == NULL)
		return 0;
	if (db_count(b->cli, "SELECT FROM payonce.job WHERE out_path IS NOT "
	    "NULL AND dedupe_key <> $1 LIMIT 1", 1,
	    (const char *[]){ b->job.key }) <= 0)
		return 0;

	SCOPED_ROWS PGresult *res = find_twins(b, provider_base(p->provider));

	if (res == NULL)
		return EXIT_CODE_FAILED;
	for (int i = 0; i < PQntuples(res); i++)
		print_twin(b, res, i, to);
	return 0;
}
