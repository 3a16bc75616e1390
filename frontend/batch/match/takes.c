/*
 * takes.c - the option --take NAME=N.  functions/batch/take.sql has the rules.
 */
#include <string.h>

#include "common/mem.h"
#include "common/num.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "frontend/batch/batch.h"
#include "frontend/batch/terminal/preview.h"
#include "frontend/lib/advice/again.h"
#include "frontend/lib/db/execute.h"

enum { TAKE_MAX = 1000000 };

struct choice {
	struct choice	*next;
	int		 number;
	size_t		 option;	/* which --take has named it */
	bool		 is_found;
	char		 name[];
};

/* A name may contain commas and equals signs, so an item ends at "=N,". */
static const char *
find_number(const char *s)
{
	for (; (s = strchr(s, '=')) != NULL; s++) {
		const size_t	 len = strspn(s + 1, "0123456789");

		if (len > 0 && strchr(",\n", s[1 + len]) != NULL)
			return s + 1;
	}
	return NULL;
}

static int
parse_list(struct batch *b, const char *s, size_t option)
{
	do {
		const char *digits = find_number(s);
		char text[16] = "";
		int64_t number;

		if (digits != NULL)
			(void)snprintf(text, sizeof(text), "%.*s",
			    (int)strcspn(digits, ",\n"), digits);
		if (digits == NULL || digits == s + 1 ||
		    num_parse_i64(text, 1, TAKE_MAX, &number) != 0)
			return cli_usage(b->cli, "--take \"%.60s\": expected a "
			    "row's name and a take's number from 1, such as "
			    "SKU-1=2; index.html shows the takes", s);

		struct choice *c = mem_alloc(sizeof(*c) + (size_t)(digits - s));

		memcpy(c->name, s, (size_t)(digits - s) - 1);
		c->number = (int)number;
		c->option = option;
		c->next = b->match.choices;
		b->match.choices = c;
		s = digits + strcspn(digits, ",\n");
		s += *s != '\0';
	} while (*s != '\0');
	return 0;
}

int
takes_parse(struct batch *b)
{
	for (size_t i = 0; b->match.take[i] != NULL; i++)
		if (parse_list(b, b->match.take[i], i) != 0)
			return EXIT_CODE_USAGE;
	return 0;
}

int
takes_find(struct batch *b, const struct row *r, const char *name)
{
	int	 number = 0;
	size_t	 option = 0;

	/* The last comes first.  index.html adds a --take to earlier ones. */
	for (struct choice *c = b->match.choices; c != NULL; c = c->next) {
		if (!check_is_row(c->name, r, name))
			continue;
		c->is_found = true;
		if (number == 0) {
			number = c->number;
			option = c->option;
		} else if (c->option == option && c->number != number)
			number = -1;
	}
	return number;
}

size_t
takes_report_missing(const struct batch *b)
{
	size_t	 missing = 0;

	for (const struct choice *c = b->match.choices; c != NULL;
	    c = c->next) {
		if (c->is_found)
			continue;
		cli_fail(b->cli, NULL, "--take: no row%s has the name \"%s\"; "
		    "results.csv lists the names", rows_describe_scope(b),
		    c->name);
		missing++;
	}
	return missing;
}

int
takes_number(struct batch *b)
{
	return db_execute(b->cli, "SELECT payonce.number_takes(id) FROM "
	    "payonce.job WHERE dedupe_key = $1", 1,
	    (const char *[]){ b->job.key });
}

int
takes_refuse_stale(const struct batch *b, const struct slot *s)
{
	SCOPED_TEXT char *name = term_clean(s->name);

	cli_fail(b->cli, NULL, "--take: row %s has %s since the last start, "
	    "so nothing was bought or changed\n  Run it without --take first, "
	    "and then choose again:", name,
	    s->is_numbered ? "moved or changed" : "changed");
	again_print(stderr, &(struct again){ .may_ask = true });
	return EXIT_CODE_FAILED;
}

void
takes_report(const struct batch *b, const struct preview *p, FILE *out)
{
	const size_t	 added = (size_t)p->added.tasks;
	const char	*job = b->job.id;

	if (b->match.named_rows == 0 || !p->has_bought)
		return;
	if (b->prompt.text != NULL && added > b->match.named_rows &&
	    added + b->match.named_rows >= b->sheet.nwanted)
		term_wrap(b->cli, out, "note    ", "        ", "the prompt or "
		    "a setting has changed, so the rows that you did not name "
		    "are bought again too. To improve only some rows, restore "
		    "it, end the prompt with \" {{Note}}\", and give the "
		    "sheet a column Note that is empty in the other rows");
	else if (b->match.redo[0] != NULL && added < b->match.named_rows &&
	    db_count(b->cli, "SELECT FROM payonce.batch_task WHERE job_id = $1 "
	    "AND line IS NOT NULL AND is_redo LIMIT 1", 1, &job) > 0)
		term_wrap(b->cli, out, "redo    ", "        ", "rows that the "
		    "last run has redone are not bought again; --take NAME=N "
		    "orders take N of a row, such as 3 after one --redo");
}

void
takes_done(struct batch *b)
{
	while (b->match.choices != NULL) {
		struct choice	*c = b->match.choices;

		b->match.choices = c->next;
		mem_free(c);
	}
}
