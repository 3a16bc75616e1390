/*
 * signed.c - rows whose URLs may be signed anew in each export of a sheet.
 *
 * Such a row keeps its ordinary key.  Its tasks also record what identifies the
 * row without the signatures, by which --ignore-signatures finds them.
 */
#include "cli/advice/again.h"
#include "cli/batch/batch.h"
#include "common/err.h"
#include "common/process/exitcodes.h"
#include "common/signed_url.h"

/* Keeps the count of key_count() apart from those of rows.c and former.c. */
enum { UNSIGNED_COUNTER = -1 };

int
signed_put_row(struct batch *b, const char *keyed, const char *name)
{
	struct buf	 bare;
	uint64_t	 print;
	size_t		*count;
	int		 rc;

	buf_init(&bare, 2 * INPUT_BYTES_MAX);
	if ((rc = signed_url_strip(keyed, &bare)) > 0) {
		print = key_fingerprint(key_hash(b, jtext_of(&bare)), name);
		count = key_count(b, print, UNSIGNED_COUNTER);
		rc = count != NULL ? 0 : PO_ENOMEM;
		if (count != NULL)
			(void)fprintf(b->rows, "\"unsigned\":\"%lld/%zu\",%s",
			    (long long)source_stored_print(b, print), ++*count,
			    b->match.ignores_signatures ?
			    "\"any_signature\":true," : "");
		b->match.has_signed_urls = true;
	}
	buf_done(&bare);
	return rc;
}

static int
count_chunk(struct batch *b, const char *const *params, void *arg)
{
	PGresult	*res = db_query(b->cli, "SELECT payonce."
			    "batch_signed_anew($1, $2, $3, $4) AS n", 4,
			    params);
	int64_t		*count = arg;

	*count += db_i64(res, 0, "n", 0);
	PQclear(res);
	return res != NULL ? 0 : EXIT_CODE_FAILED;
}

int
signed_report(struct batch *b, FILE *out)
{
	int64_t	 count = 0;

	if (!b->match.has_signed_urls || b->match.ignores_signatures ||
	    b->job.id[0] == '\0')
		return 0;
	if (batch_send_rows(b, count_chunk, &count) != 0)
		return EXIT_CODE_FAILED;
	if (count == 0)
		return 0;
	(void)fprintf(out, "note    %lld of these rows were ordered before, "
	    "and differ only in the signature\n        of a URL. If the files "
	    "there have not changed, this keeps their results:\n",
	    (long long)count);
	again_print(out, &(struct again){ .option = "--ignore-signatures",
	    .may_ask = true });
	return 0;
}
