/*
 * check_crash.c - death in every gap between two durable steps.
 *
 * doc/internals/FAULTPOINTS.md is the table: for each row one task runs, a
 * process dies at that point, and the row, the ledger and receipts
 * must say exactly what the page says.  The points in the sources and on the
 * page are the same set.
 */
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <check.h>

#include "tests/integration/crash/crash.h"
#include "tests/lib/pgtest.h"
#include "tests/lib/rig.h"

static struct fault	 faults[FAULT_MAX];
static size_t		 nfaults;
static bool		 is_named[FAULT_MAX];	/* in a source */

static int		 crash_read_source(const char *path,
			    const struct stat *, int type, struct FTW *);

START_TEST(test_row)
{
	crash_run(&faults[_i], faults[_i].action, RIG_LONG_LEASE_S);
}
END_TEST

/* Each point on the page is in the sources, and the other way round. */
START_TEST(test_page_is_complete)
{
	static const char *const folders[] = { "supervisor", "worker" };
	size_t i;

	for (i = 0; i < sizeof(folders) / sizeof(folders[0]); i++)
		ck_assert_int_eq(nftw(rig_printf("%s/%s", rig_srcdir(),
		    folders[i]), crash_read_source, 8, FTW_PHYS), 0);
	for (i = 0; i < nfaults; i++)
		ck_assert_msg(is_named[i], "%s is in no source",
		    faults[i].point);
}
END_TEST

/* Notes the points that a source names; each must be a row of the page. */
static int
crash_read_source(const char *path, const struct stat *st, int type,
    struct FTW *ftw)
{
	char line[1024], point[40];
	const char *p;
	size_t i;
	FILE *f;

	(void)st;	/* its name says what it is */
	(void)ftw;
	if (type != FTW_F || strcmp(path + strlen(path) - 2, ".c") != 0)
		return 0;
	f = fopen(path, "re");
	ck_assert_ptr_nonnull(f);
	while (fgets(line, sizeof(line), f) != NULL) {
		for (i = 0; i < nfaults; i++) {
			p = strstr(line, faults[i].point);
			is_named[i] |= p != NULL && p > line &&
			    p[-1] == '"' && p[strlen(faults[i].point)] == '"';
		}
		p = strstr(line, "INJECT");
		if (p != NULL && sscanf(p + strcspn(p, "("),
		    "(\"%39[a-z._]\"", point) == 1)
			ck_assert_msg(crash_find(faults, nfaults, "kill",
			    point) != NULL, "%s of %s is not in FAULTPOINTS.md",
			    point, path);
	}
	(void)fclose(f);
	return 0;
}

int
main(int argc, char **argv)
{
	Suite *s = suite_create("crash");
	TCase *tc;
	SRunner *sr;
	int failed;

	if (!rig_has_inject()) {
		puts("fault points are not compiled in (--enable-inject)");
		return 77;
	}
	pgtest_start(argc, argv);
	nfaults = fault_table_read(rig_printf("%s/doc/internals/FAULTPOINTS.md",
	    rig_srcdir()), faults, FAULT_MAX);
	tc = tcase_create("page");
	tcase_add_test(tc, test_page_is_complete);
	suite_add_tcase(s, tc);
	tc = tcase_create("death");
	tcase_set_timeout(tc, 180);
	/* check_stall tests the "delay" rows. */
	for (int i = 0; i < (int)nfaults; i++)
		if (strcmp(faults[i].action, "delay") != 0 &&
		    crash_is_wanted(argv[1], faults[i].action, faults[i].point))
			tcase_add_loop_test(tc, test_row, i, i + 1);
	suite_add_tcase(s, tc);
	sr = srunner_create(s);
	srunner_run_all(sr, CK_NORMAL);
	failed = srunner_ntests_failed(sr);
	srunner_free(sr);
	return failed == 0 ? 0 : 1;
}
