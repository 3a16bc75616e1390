/*
 * suite.c - the frame of the integration tests: a rig before, its checks
 * after each test.
 */
#include <sys/wait.h>

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "tests/integration/suite.h"
#include "tests/lib/pgtest.h"

#define SLACK_S	120

struct rig	*rig;
const char	*suite_before;
int		 suite_lease_s;

static void	suite_setup(void);
static void	suite_teardown(void);

int
suite_run(int argc, char **argv, const char *name,
    const TTest *const *tests, size_t count, int timeout_s)
{
	Suite *s = suite_create(name);
	TCase *tc = tcase_create(name);
	size_t i;

	pgtest_start(argc, argv);
	/* a wait that gives up says why; this one does not */
	tcase_set_timeout(tc, timeout_s + SLACK_S);
	tcase_add_checked_fixture(tc, suite_setup, suite_teardown);
	for (i = 0; i < count; i++)
		if (argc < 2 || strstr(tests[i]->name, argv[1]) != NULL)
			tcase_add_test(tc, tests[i]);
	suite_add_tcase(s, tc);
	return skip_run_suite(s);
}

char *
suite_cli(const char *verb, const char *word)
{
	const char *argv[] = { rig_printf("%s/payonce", rig_builddir()),
	    "-d", rig->conninfo, verb, word, NULL };
	char *out = NULL, *kept;

	ck_assert_int_eq(rig_run(rig, argv, &out), 0);
	kept = rig_printf("%s", out != NULL ? out : "");
	free(out);
	return kept;
}

void
suite_postpone_probes(void)
{
	(void)rig_sql(rig, "ALTER TABLE payonce.kind_hold ALTER "
	    "probe_failed_at SET DEFAULT now() + interval '1 day'");
}

/* A script of tests/lib with its argument, before there is a rig. */
static void
run_before(void)
{
	char *command = rig_printf("exec %s/tests/lib/%s", rig_srcdir(),
	    suite_before);
	int status = 0;
	pid_t pid = fork();

	if (pid == 0) {
		execl("/bin/sh", "sh", "-c", command, (char *)NULL);
		_exit(127);
	}
	ck_assert_int_ne(pid, -1);
	ck_assert_int_eq(waitpid(pid, &status, 0), pid);
	ck_assert_int_eq(status, 0);
}

static void
suite_setup(void)
{
	if (suite_before != NULL)
		run_before();
	rig = rig_open();
	if (suite_lease_s != 0)
		rig->lease_s = suite_lease_s;
}

static void
suite_teardown(void)
{
	rig_close(&rig);
}
