/*
 * folder.c - names a private batch by its output directory; see folder.h.
 */
#include "frontend/lib/report/folder.h"

#include <limits.h>
#include <string.h>

#include "common/choice.h"
#include "common/mono.h"
#include "common/scope.h"
#include "frontend/lib/report/report.h"

enum { GUEST_LEN = 12, FRESH_MS = 1000 };

/* A long listing asks for each row, and the console runs for days. */
static const PGresult *
read_folders(const struct cli *cli)
{
	static PGresult		*folders;
	static struct mono	 read_at;

	if (folders == NULL || mono_diff_ms(mono_now(), read_at) > FRESH_MS) {
		PQclear(folders);
		folders = PQexec(cli->db, "SELECT job_id, guest, label FROM "
		    "payonce.batch_folder ORDER BY 1 DESC");
		read_at = mono_now();
	}
	return folders;
}

static const char *
find(const struct cli *cli, const char *column, const char *value,
    const char *suffix)
{
	static char label[PATH_MAX + 32];
	const PGresult *res = read_folders(cli);
	const int n = PQfnumber(res, column);

	for (int i = 0; i < PQntuples(res); i++) {
		if (strcmp(PQgetvalue(res, i, n), value) != 0)
			continue;

		SCOPED_TEXT char *clean = term_clean(db_text(res, i, "label"));
		(void)snprintf(label, sizeof(label), "%s%s", clean, suffix);
		return label;
	}
	return NULL;
}

const char *
folder_label(const struct cli *cli, const char *name)
{
	if (name == NULL)
		return NULL;

	const char *mark = strstr(name, "--");
	char guest[GUEST_LEN + 1];
	if (mark == NULL || strlcpy(guest, mark + 2, sizeof(guest)) < GUEST_LEN)
		return name;

	const bool is_carrier = mark[2 + GUEST_LEN] != '\0';
	return text_or(find(cli, "guest", guest,
	    text_if(is_carrier, " (vendor batch)")), name);
}

const char *
folder_of_job(const struct cli *cli, const char *job)
{
	if (job == NULL)
		return NULL;
	return find(cli, "job_id", job, "");
}
