/*
 * errors.c - shows why requests to a provider keep failing; see errors.h.
 */
#include "frontend/lib/report/errors.h"

#include <ctype.h>
#include <string.h>

#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "common/scope_stdio.h"
#include "provider/json.h"

enum { TEXT_MAX = 1024, LIST_MAX = 1 << 20 };

int
errors_read(struct cli *cli, const char *job, struct buf *ret)
{
	SCOPED_ROWS PGresult *res = db_query(cli, "SELECT "
	    "coalesce(json_agg(e), '[]') FROM payonce.errors($1) e", 1, &job);
	const char *list = res != NULL ? PQgetvalue(res, 0, 0) : "[]";

	buf_init(ret, LIST_MAX);
	if (jtext_clean(list, strlen(list), ret) != 0 || res == NULL)
		return EXIT_CODE_FAILED;
	return 0;
}

/* The kind of a private batch ends with its name, which says nothing here. */
static void
drop_guest(char *kind)
{
	char	*mark = strstr(kind, "--");

	if (mark != NULL && strlen(mark + 2) == 12 &&
	    strspn(mark + 2, "0123456789abcdef") == 12)
		*mark = '\0';
}

char *
errors_sentence(struct jtext error)
{
	const int64_t	 tasks = json_count(jtext_child(error, "tasks"));
	char		 kind[TEXT_MAX] = "", text[TEXT_MAX] = "";

	json_copy(jtext_child(error, "kind"), kind, sizeof(kind));
	drop_guest(kind);
	json_copy(jtext_child(error, "last_error"), text, sizeof(text));
	if (tasks > 1)
		return mem_printf("last error of %lld tasks (%s): %s",
		    (long long)tasks, kind, text);
	return mem_printf("last error of task %lld (%s): %s",
	    (long long)json_count(jtext_child(error, "task")), kind, text);
}

/* The terminal itself breaks a word that is wider than it is. */
static size_t
print_wrapped(const struct cli *cli, FILE *out, const char *prefix,
    const char *sentence)
{
	SCOPED_LINE char *text = NULL;
	size_t len = 0, lines = 0;

	FILE *draft = open_memstream(&text, &len);
	if (draft == NULL)
		return 0;
	term_wrap(cli, draft, prefix, "  ", sentence);
	if (fclose(draft) != 0)
		return 0;

	char *rest = text, *line;
	while ((line = strsep(&rest, "\n")) != NULL && *line != '\0') {
		(void)fprintf(out, "%s\n", line);
		lines++;
		if (cli->width > 0)
			lines += (term_width(line) - 1) / (size_t)cli->width;
	}
	return lines;
}

size_t
errors_print(const struct cli *cli, FILE *out, const char *prefix,
    struct jtext list)
{
	struct jtext_iter it;
	struct jtext error;
	size_t lines = 0;

	jtext_iter_init(&it, list);
	while (jtext_iter_next(&it, NULL, &error)) {
		SCOPED_TEXT char *sentence = errors_sentence(error);

		lines += print_wrapped(cli, out, prefix, sentence);
	}
	return lines;
}

size_t
errors_print_task(const struct cli *cli, const char *id, const char *error)
{
	char	 prefix[64];

	(void)snprintf(prefix, sizeof(prefix), "last error of task %s: ", id);
	return print_wrapped(cli, stdout, prefix, error);
}

/*
 * Of each error only the request and the status count, in any order: a message
 * may have an id, which differs between tasks.
 */
static uint64_t
hash_causes(struct jtext list)
{
	struct jtext_iter	 it;
	struct jtext		 error;
	uint64_t		 sum = 0;

	jtext_iter_init(&it, list);
	while (jtext_iter_next(&it, NULL, &error)) {
		char		 text[TEXT_MAX] = "";
		uint64_t	 hash = 0;
		int		 colons = 0;

		json_copy(jtext_child(error, "last_error"), text, sizeof(text));
		for (const char *at = text; *at != '\0' &&
		    (colons += *at == ':') < 2; at++)
			if (!isdigit((unsigned char)*at) ||
			    strstr(text, ": http ") != NULL)
				hash = hash * 31 + (unsigned char)*at;
		sum += hash;
	}
	return sum;
}

void
errors_announce(const struct cli *cli, FILE *out, const char *prefix,
    struct jtext list, uint64_t *told)
{
	const uint64_t	 before = *told;

	*told = hash_causes(list);
	if (*told == before || *told == 0)
		return;
	if (cli->is_json)
		(void)fprintf(stderr, "{\"errors\":%.*s}\n", (int)list.len,
		    list.at);
	else
		(void)errors_print(cli, out, prefix, list);
}
