/*
 * check_scope.c - the locals of common/scope.h are released with their scope.
 *
 * The sanitizer build reports a text or a buffer that is leaked or freed twice.
 */
#include <errno.h>
#include <fcntl.h>

#include "common/scope.h"
#include "tests/unit/suite.h"

static int
open_and_fail(void)
{
	SCOPED_FD int fd = open("/dev/null", O_RDONLY | O_CLOEXEC);

	errno = ENOSPC;
	return fd;
}

START_TEST(test_descriptor_is_closed_and_errno_kept)
{
	const int fd = open_and_fail();

	ck_assert_int_eq(errno, ENOSPC);
	ck_assert_int_ge(fd, 0);
	ck_assert_int_eq(fcntl(fd, F_GETFD), -1);
}
END_TEST

static char *
greet(const char *name)
{
	SCOPED_TEXT char *word = mem_printf("hello");
	SCOPED_BUF struct buf line = { .max = 100 };

	buf_printf(&line, "%s %s", word, name);
	SCOPED_TEXT char *copy = mem_printf("%s", buf_text(&line));

	return scope_take(&copy);
}

START_TEST(test_taken_text_outlives_its_scope)
{
	SCOPED_TEXT char *text = greet("fox");

	ck_assert_str_eq(text, "hello fox");
}
END_TEST

START_TEST(test_failed_allocation_ends_a_program_that_asked_for_it)
{
	mem_fail_after(1);
	ck_assert_ptr_null(mem_strdup("fox"));
	mem_exit_on_failure();
	mem_fail_after(1);
	mem_free(mem_strdup("fox"));
}
END_TEST

int
main(void)
{
	Suite *s = suite_create("scope");
	TCase *tc = tcase_create("scope");

	tcase_add_test(tc, test_descriptor_is_closed_and_errno_kept);
	tcase_add_test(tc, test_taken_text_outlives_its_scope);
	tcase_add_exit_test(tc,
	    test_failed_allocation_ends_a_program_that_asked_for_it, 1);
	suite_add_tcase(s, tc);
	return suite_run(s);
}
