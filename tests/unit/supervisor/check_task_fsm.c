/*
 * check_task_fsm.c - what the table of a task's states promises, whatever
 * its functions do, and the same table in doc/internals/STATES.md.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "supervisor/task/task.h"
#include "tests/unit/suite.h"

/* Where the event leads, or TS_MAX: no row. */
static enum tstate
next_of(unsigned int state, unsigned int ev)
{
	enum tstate next = TS_MAX;
	const char *act = NULL;

	return task_look((enum tstate)state, (enum tevent)ev, &next, &act) ==
	    CELL_DO ? next : TS_MAX;
}

static enum task_cell
cell_of(unsigned int state, unsigned int ev)
{
	enum tstate next = TS_MAX;
	const char *act = NULL;

	return task_look((enum tstate)state, (enum tevent)ev, &next, &act);
}

/* Marks what can follow from a state, the state itself only if it returns. */
static void
reach(enum tstate from, bool seen[TS_MAX])
{
	enum tstate todo[TS_MAX + 1], next = TS_MAX;
	unsigned int n = 0, ev = 0;

	memset(seen, 0, TS_MAX * sizeof(*seen));
	todo[n++] = from;
	while (n > 0) {
		from = todo[--n];
		for (ev = 0; ev < TE_MAX; ev++) {
			next = next_of(from, ev);
			if (next == TS_MAX || seen[next])
				continue;
			seen[next] = true;
			todo[n++] = next;
		}
	}
}

/* Law 2: a mark is asked for, and permission given, in one place only. */
START_TEST(one_way_to_the_mark)
{
	unsigned int s = 0, e = 0, marks = 0, permits = 0;
	enum tstate next = TS_MAX;
	const char *act = NULL;

	for (s = 0; s < TS_MAX; s++) {
		for (e = 0; e < TE_MAX; e++) {
			if (task_look((enum tstate)s, (enum tevent)e, &next,
			    &act) != CELL_DO)
				continue;
			if (strcmp(act, "write_mark") == 0) {
				marks++;
				ck_assert_int_eq(s, TS_SUBMIT);
				ck_assert_int_eq(e, TE_W_MARK);
			}
			if (strcmp(act, "permit") == 0) {
				permits++;
				ck_assert_int_eq(s, TS_MARKING);
				ck_assert_int_eq(e, TE_D_WON);
			}
			ck_assert_msg(next != TS_SENT || s == TS_MARKING,
			    "%s reaches SENT",
			    task_state_name((enum tstate)s));
		}
	}
	ck_assert_uint_eq(marks, 1);
	ck_assert_uint_eq(permits, 1);
}
END_TEST

/*
 * Once a request may have left, or its id is known, this claim never comes to
 * a state that sends: only a new claim can, by what the row says then.
 */
START_TEST(never_sent_twice)
{
	static const enum tstate paid[] = { TS_SENT, TS_AGAIN, TS_RECORDING,
	    TS_SAVING_SYNC, TS_FETCH_SYNC, TS_POLL_WAIT, TS_POLL, TS_SAVING,
	    TS_LOST, TS_EVIDENCE, TS_ENDING, TS_EXPIRING };
	static const enum tstate sends[] = { TS_SUBMIT_WAIT, TS_SUBMIT,
	    TS_MARKING, TS_SENT, TS_AGAIN_WAIT };
	bool seen[TS_MAX];
	size_t i = 0, k = 0;

	for (i = 0; i < sizeof(paid) / sizeof(paid[0]); i++) {
		reach(paid[i], seen);
		for (k = 0; k < sizeof(sends) / sizeof(sends[0]); k++)
			ck_assert_msg(!seen[sends[k]], "%s reaches %s",
			    task_state_name(paid[i]),
			    task_state_name(sends[k]));
	}
	/* a repetition starts from the row, and happens once */
	reach(TS_AGAIN, seen);
	ck_assert_int_eq(next_of(TS_AGAIN_WAIT, TE_WORKER), TS_AGAIN);
	for (k = 0; k < TS_MAX; k++)
		ck_assert(k == TS_AGAIN || k == TS_AGAIN_WAIT ||
		    next_of((unsigned int)k, TE_WORKER) != TS_AGAIN);
}
END_TEST

/* No task can stay for ever, and a closed one does nothing more. */
START_TEST(every_state_can_end)
{
	bool seen[TS_MAX];
	unsigned int s = 0, e = 0;

	for (s = 0; s < TS_CLOSED; s++) {
		reach((enum tstate)s, seen);
		ck_assert_msg(seen[TS_CLOSED], "%s cannot end",
		    task_state_name((enum tstate)s));
	}
	for (e = 0; e < TE_MAX; e++)
		ck_assert_int_eq(next_of(TS_CLOSED, e), TS_MAX);
}
END_TEST

/*
 * What the world may do at any time has its row: a death of the worker where
 * one is at work, and every answer of the database where one is awaited.
 */
START_TEST(nothing_outside_is_a_bug)
{
	unsigned int s = 0, e = 0;
	bool has_worker = false, awaits = false;

	for (s = 0; s < TS_MAX; s++) {
		has_worker = false;
		for (e = TE_W_MARK; e <= TE_W_UNSENT; e++) {
			ck_assert_int_ne(cell_of(s, e), CELL_BUG);
			has_worker = has_worker || next_of(s, e) != TS_MAX;
		}
		awaits = next_of(s, TE_D_WON) != TS_MAX;
		ck_assert_msg(!has_worker || cell_of(s, TE_DEAD) != CELL_BUG,
		    "%s: its worker may die", task_state_name((enum tstate)s));
		for (e = TE_D_WON; e <= TE_D_ERROR; e++)
			ck_assert_msg((next_of(s, e) != TS_MAX) == awaits,
			    "%s %s", task_state_name((enum tstate)s),
			    task_event_name((enum tevent)e));
		for (e = TE_LEASE_LOST; e <= TE_GIVE_BACK; e++)
			ck_assert(cell_of(s, e) == CELL_DO ||
			    cell_of(s, e) == CELL_IGNORE);
	}
}
END_TEST

static void
put_row(FILE *f, unsigned int s, unsigned int e)
{
	enum tstate next = TS_MAX;
	const char *act = NULL;

	if (task_look((enum tstate)s, (enum tevent)e, &next, &act) == CELL_DO)
		(void)fprintf(f, "| `%s` | `%s` | `%s` | `%s` |\n",
		    task_state_name((enum tstate)s),
		    task_event_name((enum tevent)e), task_state_name(next),
		    act);
}

/* All rows in the order of the lists; PRINT_STATES=1 prints them. */
static void
put_rows(FILE *f)
{
	unsigned int s = 0, e = 0;

	for (s = 0; s < TS_MAX; s++)
		for (e = 0; e < TE_MAX; e++)
			put_row(f, s, e);
}

START_TEST(table_is_as_written)
{
	const char *dir = getenv("srcdir");
	char path[1024], line[256], want[256];
	FILE *page = NULL, *rows = tmpfile();

	(void)snprintf(path, sizeof(path), "%s/doc/internals/STATES.md",
	    dir != NULL ? dir : ".");
	page = fopen(path, "r");
	ck_assert_msg(page != NULL, "cannot open %s", path);
	ck_assert_ptr_nonnull(rows);
	put_rows(rows);
	rewind(rows);
	while (fgets(line, sizeof(line), page) != NULL) {
		/* rows of four cells, each a name of the code */
		if (strncmp(line, "| `", 3) != 0 ||
		    strstr(line, "` |\n") == NULL)
			continue;
		ck_assert_msg(fgets(want, sizeof(want), rows) != NULL,
		    "the table has no %s", line);
		ck_assert_str_eq(line, want);
	}
	ck_assert_msg(fgets(want, sizeof(want), rows) == NULL,
	    "the page has no %s", want);
	(void)fclose(page);
	(void)fclose(rows);
}
END_TEST

int
main(void)
{
	Suite *s = suite_create("task_fsm");
	TCase *tc = tcase_create("task_fsm");

	if (getenv("PRINT_STATES") != NULL) {
		put_rows(stdout);
		return 0;
	}
	tcase_add_test(tc, one_way_to_the_mark);
	tcase_add_test(tc, never_sent_twice);
	tcase_add_test(tc, every_state_can_end);
	tcase_add_test(tc, nothing_outside_is_a_bug);
	tcase_add_test(tc, table_is_as_written);
	suite_add_tcase(s, tc);
	return suite_run(s);
}
