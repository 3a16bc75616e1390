/*
 * model.c - warns of a model's end, and continues a batch with its successor.
 *
 * A row's key depends on the model, so another model buys every row again.  The
 * exceptions are the successor of a model that has ended, and any model after
 * one that the provider refuses.  Their rows inherit what that predecessor has
 * made (sql/functions/batch/match.sql).
 */
#include "frontend/batch/match/model.h"

#include <stdlib.h>
#include <string.h>

#include "common/choice.h"
#include "common/jout.h"
#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "common/scope_stdio.h"
#include "common/text.h"
#include "conf/conf.h"
#include "frontend/instance/instance.h"
#include "frontend/lib/advice/again.h"
#include "frontend/lib/vendors/models.h"
#include "provider/price/retirement.h"
#include "sql/queries.h"

/* With -d there is no configuration, and the shipped files apply. */
static const struct provider *
find_provider(const struct batch *b, const char *name, struct conf **shipped)
{
	const struct conf *conf = b->cli->conf;

	if (conf == NULL && *shipped == NULL)
		*shipped = models_load_conf(NULL);
	if (conf == NULL)
		conf = *shipped;
	if (conf == NULL || name == NULL)
		return NULL;

	const struct conf_provider *p = conf_find_provider(conf, name);

	return p != NULL ? p->provider : NULL;
}

static PGresult *
read_models(const struct batch *b)
{
	return db_query(b->cli, sql_batch_models, 2,
	    (const char *[]){ b->job.id, b->kind });
}

static void
add_shift(struct buf *shifts, const char *model, int64_t shift)
{
	jout_object(shifts, NULL);
	jout_string(shifts, "model", model);
	jout_int(shifts, "shift", shift);
	jout_end_object(shifts);
}

/*
 * Its tasks have prints with its name, with none, or with that of any model
 * under which they were kept, such as a mistyped one.
 */
static void
add_predecessor(const struct batch *b, const char *model,
    const PGresult *models, struct buf *list, struct buf *shifts)
{
	jout_string(list, NULL, model);
	add_shift(shifts, model, 0);
	add_shift(shifts, model, source_shift(b, NULL));
	for (int i = 0; i < PQntuples(models); i++) {
		const int64_t shift =
		    source_shift(b, db_text(models, i, "model"));

		if (shift != 0)
			add_shift(shifts, model, shift);
	}
}

int
model_find_predecessors(struct batch *b)
{
	const char *model = text_or(b->model, b->prompt.model);

	if (b->job.id[0] == '\0' || b->kind == NULL || model == NULL)
		return 0;

	SCOPED_ROWS PGresult *res = read_models(b);
	SCOPED(conf_free) struct conf *shipped = NULL;
	SCOPED_BUF struct buf list = { .max = INPUT_BYTES_MAX };
	SCOPED_BUF struct buf shifts = { .max = INPUT_BYTES_MAX };
	bool has_others = false;

	if (res == NULL)
		return EXIT_CODE_FAILED;
	jout_array(&shifts, NULL);
	for (int i = 0; i < PQntuples(res); i++) {
		const char *other = db_text(res, i, "model");

		if (strcmp(other, model) == 0)
			continue;

		const struct provider *p =
		    find_provider(b, db_text(res, i, "provider"), &shipped);

		has_others = true;
		if ((db_bool(res, i, "is_refused") &&
		    db_i64(res, i, "paid", 0) > 0) ||
		    (p != NULL && retirement_is_replaced(p, other, model)))
			add_predecessor(b, other, res, &list, &shifts);
	}
	jout_end_array(&shifts);
	if (buf_status(&list) != 0 || buf_status(&shifts) != 0)
		return batch_fail_memory(b);
	b->match.shifts = buf_steal(&shifts, NULL);
	/* Even an empty list keeps what the rows have inherited before. */
	if (has_others)
		b->match.predecessors = buf_steal(&list, NULL);
	return 0;
}

static void
find_end(const struct batch *b, const PGresult *res, int row,
    struct retirement *ret)
{
	const char *model = db_text(res, row, "model");
	SCOPED(conf_free) struct conf *shipped = NULL;
	const struct provider *p =
	    find_provider(b, db_text(res, row, "provider"), &shipped);

	*ret = (struct retirement){ .is_near = false };
	if (p != NULL && model != NULL)
		retirement_find(p, model, ret);
}

/* A successor inherits only the rows of the model that has ended. */
static void
warn_of_others(const struct batch *b, const char *ended, const char *successor,
    FILE *out)
{
	const long long rows = db_count(b->cli, sql_batch_replaced, 3,
	    (const char *[]){ b->job.id, ended, successor });

	if (rows > 0)
		(void)fprintf(out, "  But that buys up to %lld finished row%s "
		    "of other models again.\n", rows, plural_s(rows));
}

/* The provider is named, since the successor's name might select another. */
static void
offer_successor(const struct batch *b, const char *successor, FILE *out)
{
	struct again change = { .dropped = "--model", .option = "--model",
	    .value = successor, .may_ask = true };

	if (b->real != NULL) {
		change.replaced = b->model;
		change.by = b->real->provider;
	}
	(void)fprintf(out, "  To keep the finished rows, and buy only the "
	    "others from %s:\n", successor);
	again_print(out, &change);
}

/* A batch that began after the end may be at a server that has the model. */
static void
report_end(const struct batch *b, const PGresult *first, FILE *out)
{
	const char		*began = db_text(first, 0, "began");
	struct retirement	 r;
	char			 text[RETIREMENT_TEXT_MAX + 256];
	bool			 may_change;

	find_end(b, first, 0, &r);
	if (!r.is_near)
		return;
	retirement_describe(&r, db_text(first, 0, "model"), text);
	may_change = r.has_ended && r.successor[0] != '\0' && began != NULL &&
	    !db_bool(first, 0, "is_in_row");
	if (may_change && strcmp(began, r.day) >= 0)
		(void)snprintf(strchr(text, '\0'), sizeof(text) - strlen(text),
		    ". Add --model %s to keep the finished rows and buy only "
		    "the others from it", r.successor);
	term_wrap(b->cli, out, "model   ", "        ", text);
	if (may_change && strcmp(began, r.day) < 0)
		offer_successor(b, r.successor, out);
	if (may_change)
		warn_of_others(b, db_text(first, 0, "model"), r.successor, out);
}

static int
count_kept(struct batch *b, const char *const *params, void *arg)
{
	SCOPED_ROWS PGresult *res = db_query(b->cli,
	    "SELECT payonce.batch_kept($1, $2, $3, $4) AS n", 4, params);
	long long *count = arg;

	*count += db_i64(res, 0, "n", 0);
	return res != NULL ? 0 : EXIT_CODE_FAILED;
}

static void
report_predecessors(struct batch *b, FILE *out)
{
	long long count = 0;

	if (b->match.predecessors == NULL || b->match.predecessors[0] == '\0')
		return;
	if (chunks_send(b, count_kept, &count) != 0)
		return;

	const char *remark = count > 0 ?
	    "--redo buys one again, and another --out all" :
	    "a row is kept only with the same prompt and settings";
	SCOPED_TEXT char *text = mem_printf("%lld row%s from %s; %s", count,
	    plural_s(count), b->match.predecessors, remark);

	term_wrap(b->cli, out, "kept    ", "        ", text);
}

int
model_report(struct batch *b, bool is_quoted, FILE *out)
{
	SCOPED_LINE char *row = NULL;
	size_t cap = 0;

	if (b->kind == NULL || fseek(b->rows, 0, SEEK_SET) != 0 ||
	    getline(&row, &cap, b->rows) < 0)
		return 0;

	SCOPED_ROWS PGresult *res = db_query(b->cli, sql_batch_model, 4,
	    (const char *[]){ b->kind, b->model, row, b->job.id });

	if (res == NULL)
		return EXIT_CODE_FAILED;
	if (PQntuples(res) > 0 && is_quoted &&
	    db_bool(res, 0, "assumes_length"))
		(void)fputs("        assuming answers of 1,000 tokens; a trial "
		    "with --limit 5 gives their real length\n", out);
	report_predecessors(b, out);
	if (PQntuples(res) > 0)
		report_end(b, res, out);
	return 0;
}

bool
model_is_refused(const struct batch *b)
{
	if (b->kind == NULL)
		return false;

	SCOPED_ROWS PGresult *res = read_models(b);

	for (int i = 0; i < PQntuples(res); i++)
		if (db_bool(res, i, "is_refused"))
			return true;
	return false;
}

char *
model_describe_change(const struct batch *b)
{
	if (b->kind == NULL)
		return NULL;

	SCOPED_ROWS PGresult *res = read_models(b);
	long long kept = 0;

	for (int i = 0; i < PQntuples(res); i++) {
		const long long rows = db_i64(res, i, "finished", 0);

		if (db_bool(res, i, "is_refused"))
			kept += db_i64(res, i, "listed", 0);
		else if (rows > 0 && kept == 0)
			return mem_printf("Any model but %s buys up to %lld "
			    "finished row%s again", db_text(res, i, "model"),
			    rows, plural_s(rows));
	}
	if (kept == 0)
		return NULL;
	return mem_printf("That keeps the %lld finished row%s", kept,
	    plural_s(kept));
}

/* False if that model has not ended, or has no successor. */
static bool
advise_successor(const struct batch *b, const PGresult *models, int row)
{
	const char		*model = db_text(models, row, "model");
	struct retirement	 r;
	char			 text[RETIREMENT_TEXT_MAX];

	find_end(b, models, row, &r);
	if (!r.has_ended || r.successor[0] == '\0')
		return false;
	retirement_describe(&r, model, text);
	(void)fflush(stdout);
	cli_fail(b->cli, NULL, "%s", text);
	offer_successor(b, r.successor, stderr);
	warn_of_others(b, model, r.successor, stderr);
	return true;
}

void
model_advise(struct batch *b)
{
	if (b->kind == NULL || b->cli->is_json ||
	    PQstatus(b->cli->db) != CONNECTION_OK)
		return;

	SCOPED_ROWS PGresult *res = db_try(b->cli, sql_batch_models, 2,
	    (const char *[]){ b->job.id, b->kind });

	for (int i = 0; i < PQntuples(res); i++) {
		/* A model that has been replaced has no failed rows left. */
		if (!db_bool(res, i, "is_refused") ||
		    db_i64(res, i, "failed", 0) == 0)
			continue;
		if (advise_successor(b, res, i))
			break;
	}
}
