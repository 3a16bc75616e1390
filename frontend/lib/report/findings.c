/*
 * findings.c - puts a row of sql_findings into words; see findings.h.
 */
#include "frontend/lib/report/findings.h"

#include <string.h>

#include "common/mem.h"
#include "common/scope.h"

char *
finding_headline(const PGresult *res, int row)
{
	const int64_t age_s = db_i64(res, row, "age_s", -1);
	char span[32];

	if (age_s < 0)
		return mem_strdup(db_text(res, row, "title"));
	words_span(age_s, span, sizeof(span));
	return mem_printf("%s (for %s)", db_text(res, row, "title"), span);
}

char *
finding_command(const struct cli *cli, const PGresult *res, int row)
{
	const char *command = db_text(res, row, "command");

	if (command == NULL)
		return NULL;

	SCOPED_TEXT char *program = advice_command(cli);
	return mem_printf("%s%s", program, command + strlen("payonce"));
}
