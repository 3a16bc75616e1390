/*
 * equal.c - rows with equal requests keep their own results.
 *
 * The key of such a row says "the nth with this request".  Counted in the order
 * of the sheet, an edit of one row would pass its picture on to the next.  So a
 * named row keeps the number that it had, and the others get the remaining
 * numbers, first those that are already bought.
 */
#include <stdlib.h>
#include <string.h>

#include "cli/batch/batch.h"
#include "common/mem.h"
#include "common/process/exitcodes.h"

/*
 * Of several numbers with one name, the one that was in use comes first.  A
 * task that is not in use may be the last with its group's earlier print.
 */
static const char	known_sql[] =
    "WITH equal AS (SELECT print FROM payonce.batch_task WHERE job_id = $1 AND "
    "number > 1) SELECT b.print, b.number, b.name FROM payonce.batch_task b "
    "JOIN payonce.generation_task t ON t.id = b.task_id WHERE EXISTS (TABLE "
    "equal) AND b.job_id = $1 AND b.number > 0 AND t.dedupe_key IS NOT NULL "
    "AND b.print IN (TABLE equal UNION SELECT print FROM payonce.batch_task "
    "WHERE job_id = $1 AND line IS NULL) ORDER BY b.line IS NULL, b.task_id "
    "DESC";

enum state { FREE, BOUGHT, TAKEN };

struct known {
	uint64_t	print, name;
	uint32_t	number;
	int		rank;
};

struct history {
	struct known	*v;		/* by print, name and rank */
	size_t		 count;
};

#define COMPARE(a, b)	(((a) > (b)) - ((a) < (b)))

static int
compare_known(const void *a, const void *b)
{
	const struct known	*x = a, *y = b;

	return x->print != y->print ? COMPARE(x->print, y->print) :
	    x->name != y->name ? COMPARE(x->name, y->name) : x->rank - y->rank;
}

static int
compare_slots(const void *a, const void *b)
{
	const struct slot	*x = *(struct slot *const *)a;
	const struct slot	*y = *(struct slot *const *)b;

	return x->print != y->print ? COMPARE(x->print, y->print) :
	    COMPARE(x->line, y->line);
}

/* The first entry with this print, and with this name or a later one. */
static const struct known *
find(const struct history *h, uint64_t print, uint64_t name)
{
	const struct known	 key = { .print = print, .name = name };
	size_t			 low = 0;

	for (size_t high = h->count; low < high;) {
		const size_t	 middle = low + (high - low) / 2;

		if (compare_known(&h->v[middle], &key) < 0)
			low = middle + 1;
		else
			high = middle;
	}
	return low < h->count && h->v[low].print == print ? &h->v[low] : NULL;
}

/* Marks a request's numbers as bought unless states is NULL; the highest. */
static size_t
mark_bought(const struct history *h, const uint64_t prints[2], uint8_t *states)
{
	size_t	 highest = 0;

	for (int i = 0; i < 2; i++)
		for (const struct known *k = find(h, prints[i], 0); k != NULL &&
		    k < h->v + h->count && k->print == prints[i]; k++) {
			highest = k->number > highest ? k->number : highest;
			if (states != NULL)
				states[k->number] = BOUGHT;
		}
	return highest;
}

static bool
renumber_group(const struct history *h, struct slot **slots, size_t count)
{
	const uint64_t	 prints[] = { slots[0]->print,
			    slots[0]->trimmed_print };
	const size_t	 highest = mark_bought(h, prints, NULL);
	uint8_t		*states;
	size_t		 bought = 1, unused = 1;

	if (highest == 0)
		return true;
	if ((states = mem_alloc(highest + count + 1)) == NULL)
		return false;
	(void)mark_bought(h, prints, states);
	for (size_t i = 0; i < count; i++) {
		const uint64_t	 name = slots[i]->name_hash;

		slots[i]->number = 0;
		for (int n = 0; n < 2 && name != 0; n++) {
			const struct known	*k = find(h, prints[n], name);

			if (k != NULL && k->name == name &&
			    states[k->number] != TAKEN) {
				states[slots[i]->number = k->number] = TAKEN;
				break;
			}
		}
	}
	for (size_t i = 0; i < count; i++) {
		if (slots[i]->number != 0)
			continue;
		while (bought <= highest && states[bought] != BOUGHT)
			bought++;
		while (states[unused] != FREE)
			unused++;
		slots[i]->number = (uint32_t)(bought <= highest ? bought :
		    unused);
		states[slots[i]->number] = TAKEN;
	}
	mem_free(states);
	return true;
}

static bool
renumber(struct batch *b, const struct history *h)
{
	struct slot	**sorted = mem_array(b->nrows, sizeof(struct slot *));
	size_t		  count = 0;
	bool		  is_ok = true;

	if (sorted == NULL)
		return false;
	for (size_t i = 0; i < b->nrows; i++)
		if (b->slots[i].number > 0)
			sorted[count++] = &b->slots[i];
	qsort(sorted, count, sizeof(struct slot *), compare_slots);
	for (size_t i = 0, end; is_ok && i < count; i = end) {
		for (end = i + 1; end < count &&
		    sorted[end]->print == sorted[i]->print; end++)
			continue;
		is_ok = renumber_group(h, sorted + i, end - i);
	}
	mem_free(sorted);
	return is_ok;
}

uint64_t
equal_hash_name(const char *name)
{
	return sheet_digest(SHEET_DIGEST, name, strlen(name));
}

int
equal_renumber(struct batch *b)
{
	const char	*job = b->job.id;
	struct history	 h = { .count = 0 };
	PGresult	*res;
	bool		 is_ok = true;

	if (job[0] == '\0' || b->slots[0].name_hash == 0)
		return 0;
	if ((res = db_query(b->cli, known_sql, 1, &job)) == NULL)
		return EXIT_CODE_FAILED;
	if (PQntuples(res) > 0 && (is_ok = (h.v = mem_array(
	    (size_t)PQntuples(res), sizeof(*h.v))) != NULL)) {
		for (int i = 0; i < PQntuples(res); i++)
			h.v[h.count++] = (struct known){
			    (uint64_t)source_stored_print(b,
			    (uint64_t)db_i64(res, i, "print", 0)),
			    equal_hash_name(db_text(res, i, "name")),
			    (uint32_t)db_i64(res, i, "number", 0), i };
		qsort(h.v, h.count, sizeof(*h.v), compare_known);
		is_ok = renumber(b, &h);
	}
	mem_free(h.v);
	PQclear(res);
	return is_ok ? 0 : output_fail(b);
}
