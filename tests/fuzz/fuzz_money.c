/*
 * fuzz_money.c - decimals, and the price that an answer names.
 *
 * The input is two figures, a line each.  Sums and products must be exact: they
 * are reckoned once more in the integers modulo a prime, where nothing is
 * rounded and nothing overflows.  Then an answer that holds the two figures is
 * read as a provider's bill.
 */
#include <string.h>

#include "common/buf.h"
#include "common/err.h"
#include "common/log.h"
#include "common/mem.h"
#include "common/num.h"
#include "provider/parts.h"
#include "tests/fuzz/fuzz.h"
#include "tests/fuzz/items.h"

#define PRIME		UINT64_C(2305843009213693951)	/* 2^61 - 1 */
#define TEXT_MAX	160

const char *const fuzz_name = "fuzz_money";
const unsigned long fuzz_runs = 250000;

enum { OUT_NO_FIGURE, OUT_TOO_LONG, OUT_PRODUCT, OUT_SUM, OUT_NEGATIVE,
    OUT_NO_COST, OUT_COST };

const struct fuzz_outcome fuzz_outcomes[] = {
	[OUT_NO_FIGURE] = { "no figure", true },
	[OUT_TOO_LONG] = { "too long", true },
	[OUT_PRODUCT] = { "product", true },
	[OUT_SUM] = { "sum", true },
	[OUT_NEGATIVE] = { "negative", true },
	[OUT_NO_COST] = { "no cost", true },
	[OUT_COST] = { "cost", true },
	{ NULL, false }
};

static const struct fuzz_item items[] = {
	{ "base", { "https://a.example" } }, { "submit.url", { "/x" } },
	{ "submit.sync", { "yes" } }, { "submit.accept", { "200" } },
	{ "result.artifact", { "text /t" } }, { "result.min", { "0" } },
	{ "cost.at", { "result" } }, { "cost.usage",
	{ "a=/a", "b=/b" } }, { "cost.price", { "a=1.5 b=250000/M" } },
};

void
fuzz_seed(void)
{
	static const char *const seeds[] = {
		"3.008\n0.03", "0\n0", "-1.5\n2.25", "1e-5\n7E+3", "12\n1e32",
		"99999999999999999999\n99999999999999999999",
		"340282366920938463463374607431768211455\n1",
		"0.000000000000000000000000000001\n0.000000000001",
		"12\n1e38", "0.00000025e-60\n0", "1.\n.5", "--1\n+1",
		"1e999\n1", "Infinity\nNaN", "",
	};
	size_t i = 0;

	for (i = 0; i < sizeof(seeds) / sizeof(seeds[0]); i++)
		fuzz_add(seeds[i], strlen(seeds[i]));
}

static uint64_t
times(uint64_t a, uint64_t b)
{
	return (uint64_t)((unsigned __int128)a * b % PRIME);
}

/* 10^n; a negative one is the inverse: 10^(PRIME - 1) is 1. */
static uint64_t
ten_to(long n)
{
	uint64_t e = n >= 0 ? (uint64_t)n : PRIME - 1 - (uint64_t)-n;
	uint64_t base = 10, ret = 1;

	for (; e > 0; e >>= 1) {
		if (e & 1)
			ret = times(ret, base);
		base = times(base, base);
	}
	return ret;
}

/* [+-]digits; those that num_decimal_*() take are small */
static long
exponent_of(const char *s)
{
	int64_t ret = 0;

	(void)num_parse_i64(s + (*s == '+'), -1000, 1000, &ret);
	return (long)ret;
}

/* The value of a figure, modulo the prime. */
static uint64_t
value_of(const char *s)
{
	bool is_negative = *s == '-', is_fraction = false;
	uint64_t digits = 0;
	long exp = 0;

	for (s += is_negative; *s != '\0' && *s != 'e' && *s != 'E'; s++) {
		if (*s == '.') {
			is_fraction = true;
			continue;
		}
		digits = (times(digits, 10) + (uint64_t)(*s - '0')) % PRIME;
		exp -= is_fraction;
	}
	if (*s != '\0')
		exp += exponent_of(s + 1);
	digits = times(digits, ten_to(exp));
	return is_negative && digits != 0 ? PRIME - digits : digits;
}

static const struct provider *
bill(void)
{
	static struct provider *p;

	if (p == NULL)
		p = items_provider(items, ITEMS_COUNT(items));
	return p;
}

/* a * 1.5 + b * 0.25, where both are figures */
static void
try_bill(const char *a, const char *b, bool are_figures)
{
	const struct task_context task = { .task = 1, .attempt = 1 };
	struct answer answer = { .status = 200,
	    .headers = (const char *[]){ NULL } };
	struct poll_verdict v = { 0 };
	struct buf body;
	uint64_t want = 0;

	buf_init(&body, 2 * TEXT_MAX + 64);
	if (buf_printf(&body, "{\"a\":\"%s\",\"b\":\"%s\"}", a, b) < 0)
		fatalx("memory");
	answer.body = buf_text(&body);
	answer.body_len = buf_left(&body);
	fuzz_expect(provider_read_result(bill(), &task, &answer, &v) == 0,
	    "a verdict");
	if (v.cost == NULL)
		fuzz_count(OUT_NO_COST);
	else {
		fuzz_expect(num_decimal_check(v.cost) == 0 &&
		    v.cost[0] != '-', "money");
		fuzz_expect(v.currency != NULL, "a currency");
		fuzz_count(OUT_COST);
	}
	if (v.cost != NULL && are_figures) {
		want = (times(value_of(a), value_of("1.5")) +
		    times(value_of(b), value_of("0.25"))) % PRIME;
		fuzz_expect(value_of(v.cost) == want, "the exact price");
	}
	poll_verdict_done(&v);
	buf_done(&body);
}

/* An answer's words come from JSON: no quotes, nothing to escape. */
static bool
is_plain(const char *s)
{
	for (; *s != '\0'; s++)
		if (*s < ' ' || *s > '~' || *s == '"' || *s == '\\')
			return false;
	return true;
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	char *a = mem_strndup((const char *)data, len < TEXT_MAX ? len :
	    TEXT_MAX), *b = NULL, ret[TEXT_MAX] = "unchanged";
	int mul = 0, add = 0, one = 0, two = 0;

	if (a == NULL)
		fatalx("memory");
	b = a + strcspn(a, "\n");
	if (*b != '\0')
		*b++ = '\0';
	one = num_decimal_mul(a, "1", ret, sizeof(ret));
	fuzz_expect(one < 0 || value_of(ret) == value_of(a), "the same");
	two = num_decimal_mul(b, "1", ret, sizeof(ret));
	fuzz_expect(one != PO_EINVAL || num_decimal_check(a) < 0,
	    "what PostgreSQL takes is a figure");
	strlcpy(ret, "unchanged", sizeof(ret));
	mul = num_decimal_mul(a, b, ret, sizeof(ret));
	fuzz_expect(mul == 0 || strcmp(ret, "unchanged") == 0, "unchanged");
	fuzz_expect(mul < 0 || (one == 0 && two == 0 &&
	    value_of(ret) == times(value_of(a), value_of(b))),
	    "the exact product");
	if (mul == 0)
		fuzz_count(OUT_PRODUCT);
	add = num_decimal_add(a, b, ret, sizeof(ret));
	fuzz_expect(add < 0 || value_of(ret) ==
	    (value_of(a) + value_of(b)) % PRIME, "the exact sum");
	if (add == 0) {
		fuzz_count(OUT_SUM);
		fuzz_expect(strcmp(ret, "-0") != 0, "no minus nothing");
		if (ret[0] == '-')
			fuzz_count(OUT_NEGATIVE);
	}
	if (one == PO_EINVAL || two == PO_EINVAL)
		fuzz_count(OUT_NO_FIGURE);
	else if (mul == PO_ERANGE)
		fuzz_count(OUT_TOO_LONG);
	if (is_plain(a) && is_plain(b))
		try_bill(a, b, one == 0 && two == 0);
	mem_free(a);
	return 0;
}
