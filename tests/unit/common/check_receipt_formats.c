/*
 * check_receipt_formats.c - receipts in the formats of earlier releases.
 *
 * The texts are fixed, so that the reader cannot change with the writer.
 */
#include <sys/stat.h>

#include <string.h>

#include "common/fdutil.h"
#include "tests/unit/common/receipt_tool.h"
#include "tests/unit/suite.h"

#define LINE(event, members)	"{\"v\":1,\"event\":\"" event "\"" members \
	",\"at\":\"2026-01-31T12:00:00.123Z\"}\n"
#define MARKED(task, more)	LINE("intent", ",\"task\":" #task \
	",\"attempt\":1,\"token\":7,\"timeline\":2,\"own_id\":\"own\"," \
	"\"kind\":\"image\",\"provider\":\"fal\",\"system\":\"7312\"," \
	"\"host\":\"north\"" more) LINE("marked", "")
#define HISTORY		",\"created_us\":1000,\"incarnation\":\"first\""
#define ORDER		",\"order\":\"{}\""
#define OUTCOME(class, more)	LINE("outcome", ",\"class\":\"" class "\"" more)
#define SUBMITTED	OUTCOME("submitted", ",\"request_id\":\"r1\"," \
	"\"poll_url\":\"p\",\"result_url\":\"r\",\"cancel_url\":\"c\"," \
	"\"cost\":\"0.5\",\"currency\":\"USD\",\"http_status\":202")
#define REFUSED(class)	OUTCOME(class, ",\"reason\":\"why\",\"detail\":\"no\"")

static const char *const	 purchases[] = {
	MARKED(42, "") SUBMITTED,
	/* Before 0.4, a receipt has no order. */
	MARKED(42, HISTORY) SUBMITTED,
	MARKED(41, HISTORY) REFUSED("rejected") LINE("stored", "")
	    MARKED(42, HISTORY ORDER) SUBMITTED,
};

static const char *const	 outcomes[] = {
	[RECEIPT_INTENT] = MARKED(42, HISTORY),
	[RECEIPT_UNSENT] = MARKED(42, HISTORY) REFUSED("unsent"),
	[RECEIPT_SUBMITTED] = MARKED(42, HISTORY) SUBMITTED,
	[RECEIPT_RESULT] = MARKED(42, HISTORY)
	    OUTCOME("result", ",\"result\":\"{\\\"a\\\":1}\""),
	[RECEIPT_REJECTED] = MARKED(42, HISTORY) REFUSED("rejected"),
	[RECEIPT_THROTTLED] = MARKED(42, HISTORY) REFUSED("throttled"),
	[RECEIPT_ACCOUNT] = MARKED(42, HISTORY) REFUSED("account"),
	[RECEIPT_UNKNOWN] = MARKED(42, HISTORY) REFUSED("unknown"),
};

static struct receipt_facts
read_text(const char *text)
{
	struct receipt_facts	 f;

	tool_write("42.1", text, strlen(text));
	ck_assert_int_eq(receipt_read(tool_dir, 42, 1, &f), 0);
	return f;
}

START_TEST(every_member_is_read)
{
	struct receipt_facts	 f = read_text(purchases[_i]);
	const char *const	 texts[][2] = { { f.own_id, "own" },
	    { f.kind, "image" }, { f.provider, "fal" }, { f.system_id, "7312" },
	    { f.host, "north" }, { f.incarnation, _i > 0 ? "first" : NULL },
	    { f.order, _i > 1 ? "{}" : NULL }, { f.request_id, "r1" },
	    { f.poll_url, "p" }, { f.result_url, "r" }, { f.cancel_url, "c" },
	    { f.cost, "0.5" }, { f.currency, "USD" } };

	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++)
		ck_assert_pstr_eq(texts[i][0], texts[i][1]);
	ck_assert_int_eq(f.token, 7);
	ck_assert_int_eq(f.timeline, 2);
	ck_assert_int_eq(f.created_us, _i > 0 ? 1000 : 0);
	ck_assert_int_eq(f.http_status, 202);
	receipt_facts_done(&f);
}
END_TEST

START_TEST(every_outcome_is_read)
{
	struct receipt_facts	 f = read_text(outcomes[_i]);

	ck_assert_int_eq(f.class, _i);
	if (_i == RECEIPT_RESULT)
		ck_assert_pstr_eq(f.result, "{\"a\":1}");
	else if (_i != RECEIPT_INTENT && _i != RECEIPT_SUBMITTED) {
		ck_assert_pstr_eq(f.reason, "why");
		ck_assert_pstr_eq(f.detail, "no");
	}
	receipt_facts_done(&f);
}
END_TEST

static int
count_purchase(const struct receipt_facts *f, bool is_locked, void *count)
{
	*(int *)count += !is_locked && f->task == 42 &&
	    f->class == RECEIPT_SUBMITTED;
	return 0;
}

/* Release 0.1 archives a receipt without a "stored" line. */
START_TEST(archived_purchase_is_found)
{
	const char	*hour = tool_path("2026-01-31T12", "");
	int		 count = 0;

	ck_assert_int_eq(mkdir(hour, 0700), 0);
	ck_assert_int_eq(fd_replace_file(hour, "42.1", purchases[_i]), 0);
	ck_assert_int_eq(tool_scan(tool_dir, 0, count_purchase, &count), 0);
	ck_assert_int_eq(count, 1);
}
END_TEST

int
main(void)
{
	Suite		*s = suite_create("receipt formats");
	TCase		*tc = tcase_create("receipt formats");
	const int	 n = sizeof(purchases) / sizeof(purchases[0]);

	tcase_add_checked_fixture(tc, tool_setup, tool_teardown);
	tcase_add_loop_test(tc, every_member_is_read, 0, n);
	tcase_add_loop_test(tc, every_outcome_is_read, 0,
	    sizeof(outcomes) / sizeof(outcomes[0]));
	tcase_add_loop_test(tc, archived_purchase_is_found, 0, n);
	suite_add_tcase(s, tc);
	return suite_run(s);
}
