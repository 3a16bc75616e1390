/*
 * savings.c - what a rerun of a batch did not have to buy.
 */
#include "common/choice.h"
#include "common/jout.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "frontend/batch/batch.h"
#include "sql/queries.h"

int
savings_begin(struct batch *b)
{
	SCOPED_ROWS PGresult *res =
	    db_query(b->cli, "SELECT clock_timestamp()", 0, NULL);

	if (res == NULL)
		return EXIT_CODE_FAILED;
	(void)snprintf(b->job.began, sizeof(b->job.began), "%s",
	    text_if(b->job.id[0] != '\0', PQgetvalue(res, 0, 0)));
	return 0;
}

static void
put_money(const PGresult *res, const char *column)
{
	char	 money[80];

	for (int i = 0; i < PQntuples(res); i++) {
		words_money(db_text(res, i, column), db_text(res, i,
		    "currency"), money, sizeof(money));
		(void)printf("%s%s", i > 0 ? " + " : ", ", money);
	}
	(void)printf(" %s", column);
}

void
savings_print(struct batch *b, struct buf *json)
{
	SCOPED_ROWS PGresult *res = NULL;
	int64_t reused = 0, bought = 0, unpriced = 0;

	if (b->job.began[0] != '\0')
		res = db_query(b->cli, sql_batch_saving, 3,
		    (const char *[]){ b->job.id, b->job.began,
		    bool_param(b->folder.purged > 0) });
	for (int i = 0; i < PQntuples(res); i++) {
		reused += db_i64(res, i, "reused", 0);
		bought += db_i64(res, i, "bought", 0);
		unpriced += db_i64(res, i, "unpriced", 0);
	}
	if (json != NULL) {
		jout_int(json, "reused", reused);
		jout_object(json, "saved");
		for (int i = 0; reused > 0 && i < PQntuples(res); i++)
			jout_string(json, db_text(res, i, "currency"),
			    db_text(res, i, "saved"));
		jout_end_object(json);
	} else if (reused + bought > 0) {
		(void)printf("this start: %lld reused", (long long)reused);
		put_money(res, "saved");
		(void)printf("; %lld bought", (long long)bought);
		put_money(res, "spent");
		if (unpriced > 0)
			(void)printf("; %lld without a known price",
			    (long long)unpriced);
		(void)putchar('\n');
	}
}
