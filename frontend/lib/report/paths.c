/*
 * paths.c - see paths.h.
 */
#include "frontend/lib/report/paths.h"

#include <string.h>

#include "common/buf.h"
#include "common/err.h"
#include "common/mem.h"
#include "common/scope.h"
#include "common/statedir/locate.h"
#include "conf/conf.h"

enum { VALUE_MAX = 1 << 30 };

/* Replaces *value, which is allocated.  Returns 0 or an error. */
typedef int	rewriter(const char *state_dir, char **value);

static int
rewrite_lines(const char *state_dir, char **value)
{
	SCOPED_BUF struct buf out = { .max = VALUE_MAX };

	for (char *rest = *value; rest != NULL;) {
		SCOPED_TEXT char *here = locate_existing(state_dir,
		    strsep(&rest, "\n"));

		if (here == NULL)
			return PO_ENOMEM;
		buf_puts(&out, here);
		if (rest != NULL)
			buf_putc(&out, '\n');
	}
	if (buf_status(&out) != 0)
		return PO_ENOMEM;
	mem_free(*value);
	*value = buf_steal(&out, NULL);
	return 0;
}

static int
rewrite_result(const char *state_dir, char **value)
{
	SCOPED_BUF struct buf clean = { .max = VALUE_MAX };

	const int rc = jtext_clean_saved(*value, strlen(*value), &clean);
	if (rc != 0)
		return rc;
	return locate_result(state_dir, jtext_of(&clean), value);
}

static void
rewrite_column(const struct conf *conf, PGresult *res, const char *name,
    rewriter *rewrite)
{
	const int column = PQfnumber(res, name);

	if (conf == NULL || column == -1)
		return;
	for (int row = 0; row < PQntuples(res); row++) {
		if (PQgetisnull(res, row, column) == 1)
			continue;

		SCOPED_TEXT char *value = mem_strdup(PQgetvalue(res, row,
		    column));
		if (rewrite(conf->state_dir, &value) == 0)
			(void)PQsetvalue(res, row, column, value,
			    (int)strlen(value));
	}
}

void
paths_locate_lines(const struct conf *conf, PGresult *res, const char *column)
{
	rewrite_column(conf, res, column, rewrite_lines);
}

void
paths_locate_results(const struct conf *conf, PGresult *res)
{
	rewrite_column(conf, res, "result", rewrite_result);
}
