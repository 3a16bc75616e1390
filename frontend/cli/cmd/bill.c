/*
 * bill.c - reads a vendor's usage export; payonce(1) lists the known forms.
 */
#include "frontend/cli/cmd/bill.h"

#include <fnmatch.h>
#include <stdarg.h>
#include <stdcountof.h>
#include <string.h>
#include <strings.h>

#include "common/choice.h"
#include "common/err.h"
#include "common/jout.h"
#include "common/mem.h"
#include "common/num.h"
#include "provider/price/usage.h"
#include "common/scope.h"
#include "common/text.h"
#include "frontend/lib/sheet/sheet.h"
#include "frontend/lib/opts/when.h"

enum { FILE_MAX = 256 << 20, CELL_MAX = 2048, NAMES_MAX = 16 };

/* In order of preference. */
static const char *const names[BILL_FIELDS][NAMES_MAX] = {
	[BILL_ID] = { "request_id", "generation_id", "prediction_id",
	    "x-request-id", "requestId", "id" },
	[BILL_DATE] = { "timestamp", "created_at", "start_time", "starting_at",
	    "usage_date_utc", "time_utc", "date", "day", "bucket", "at",
	    "time" },
	[BILL_MODEL] = { "model", "model_permaslug", "endpoint_id", "line_item",
	    "model_version", "model_id", "endpoint" },
	[BILL_AMOUNT] = { "cost_total", "total_cost", "cost_usd",
	    "amount_value", "amount/value", "cost_estimate_nano_usd", "cost",
	    "amount", "amount_usd", "cost (USD)", "amount (USD)", "charged",
	    "billed", "spent" },
	[BILL_CURRENCY] = { "currency", "amount_currency", "amount/currency" },
	[BILL_UPSTREAM] = { "byok_usage_inference" },
};

struct row {
	const char	*cells[BILL_FIELDS];	/* "": empty */
	const char	*place;			/* "line" or "record" */
	size_t		 number;
	bool		 is_in_cents;
};

__attribute__((format(printf, 2, 3))) static bool
fail(struct bill *b, const char *format, ...)
{
	va_list	 ap;

	va_start(ap, format);
	(void)vsnprintf(b->error, sizeof(b->error), format, ap);
	va_end(ap);
	return false;
}

static const char *
name_of(const struct bill *b, int field, size_t nth)
{
	if (b->columns[field] == NULL)
		return names[field][nth];
	return nth == 0 && strcmp(b->columns[field], "none") != 0 ?
	    b->columns[field] : NULL;
}

/* In OpenRouter's daily activity "usage" is dollars; elsewhere, tokens. */
static void
detect_usage(struct bill *b, bool has_usage, bool has_permaslug)
{
	if (b->columns[BILL_AMOUNT] == NULL && has_usage && has_permaslug)
		b->columns[BILL_AMOUNT] = "usage";
}

/* Takes the currency out of "$1.50" or "1,50 EUR"; "(1.50)" is negative. */
static char *
bare_amount(char *text, const char **currency)
{
	static const char *const signs[][2] = { { "USD", "USD" },
	    { "US$", "USD" }, { "$", "USD" }, { "EUR", "EUR" },
	    { "\xe2\x82\xac", "EUR" }, { "GBP", "GBP" },
	    { "\xc2\xa3", "GBP" } };

	for (size_t i = 0; i < countof(signs); i++) {
		char *at = strstr(text, signs[i][0]);
		const size_t len = strlen(signs[i][0]);

		if (at == NULL)
			continue;
		memmove(at, at + len, strlen(at + len) + 1);
		*currency = signs[i][1];
	}
	text = decode_trim(text);
	if (text[0] == '(' && text[strlen(text) - 1] == ')') {
		text[0] = '-';
		text[strlen(text) - 1] = '\0';
	}
	/* OpenAI writes zero as 0E-6176, and up to 34 digits. */
	if (strncasecmp(text, "0E-", 3) == 0)
		text[1] = '\0';

	char *mark = text + strcspn(text, ".,");

	if (strlen(mark) > 19 &&
	    mark[1 + strspn(mark + 1, "0123456789")] == '\0')
		mark[19] = '\0';
	return text;
}

static bool
is_total(const char *cell)
{
	static const char *const words[] = { "total", "totals", "subtotal",
	    "grand total", "sum", "summe", "gesamt" };
	const size_t len = strcspn(cell, ":");

	for (size_t i = 0; i < countof(words); i++)
		if (strlen(words[i]) == len &&
		    strncasecmp(cell, words[i], len) == 0)
			return true;
	return false;
}

/* What the amounts of a field are multiplied by, or NULL. */
static const char *
scale_of(const struct bill *b, const struct row *r, int field)
{
	if (b->scale != NULL)
		return b->scale;
	if (r->is_in_cents)
		return "0.01";
	if (strstr(b->used[field], "nano_usd") != NULL)
		return "0.000000001";
	return NULL;
}

static bool
read_amount(struct bill *b, const struct row *r, int field,
    char ret[SHEET_NUMBER_MAX], const char **currency)
{
	const char *scale = scale_of(b, r, field);
	const char *fault = "not an amount";
	char text[CELL_MAX];

	(void)snprintf(text, sizeof(text), "%s", r->cells[field]);

	const int rc = sheet_number(bare_amount(text, currency),
	    b->decimal_mark, ret);

	if (rc == 0 && (scale == NULL ||
	    num_decimal_mul(ret, scale, ret, SHEET_NUMBER_MAX) == 0))
		return true;
	if (rc == PO_ERANGE)
		fault = "ambiguous; add --decimal . or --decimal ,";
	return fail(b, "%s %zu: %s \"%.60s\" is %s", r->place, r->number,
	    b->used[field], r->cells[field], fault);
}

static bool
has_amount(const struct row *r, int field)
{
	return r->cells[field][strspn(r->cells[field], "-")] != '\0';
}

static bool
has_upstream(const struct row *r)
{
	return strpbrk(r->cells[BILL_UPSTREAM], "123456789") != NULL;
}

static bool
add_upstream(struct bill *b, const struct row *r, char sum[SHEET_NUMBER_MAX],
    const char **currency)
{
	char	 amount[SHEET_NUMBER_MAX];

	if (!has_amount(r, BILL_UPSTREAM))
		return true;
	if (!read_amount(b, r, BILL_UPSTREAM, amount, currency))
		return false;
	if (num_decimal_add(sum, amount, sum, SHEET_NUMBER_MAX) != 0)
		return fail(b, "%s %zu: its amounts are too large", r->place,
		    r->number);
	return true;
}

static bool
add_row(struct bill *b, const struct row *r)
{
	const char *id = r->cells[BILL_ID], *date = r->cells[BILL_DATE];
	const char *model = r->cells[BILL_MODEL], *currency = b->currency;
	char amount[SHEET_NUMBER_MAX] = "0";
	struct when w = {};

	if (is_total(id) || is_total(date) || is_total(model) ||
	    (*id == '\0' && *date == '\0' && *model == '\0')) {
		b->skipped++;
		return true;
	}
	if (!has_amount(r, BILL_AMOUNT) && !has_upstream(r)) {
		if (b->unpriced < BILL_UNPRICED_MAX)
			b->unpriced_at[b->unpriced] = r->number;
		b->unpriced++;
		b->skipped++;
		b->place = r->place;
		return true;
	}
	if (has_amount(r, BILL_AMOUNT) &&
	    !read_amount(b, r, BILL_AMOUNT, amount, &currency))
		return false;
	if (!add_upstream(b, r, amount, &currency))
		return false;
	if (*date != '\0' && when_parse(date, b->date_flags, 0, &w) != 0)
		return fail(b, "%s %zu: %s \"%.60s\": %s%s", r->place,
		    r->number, b->used[BILL_DATE], date, w.error,
		    text_if(w.is_ambiguous,
		    ", or add --day-first or --month-first"));
	if (*id == '\0' && (w.start <= 86400 || w.end - w.start > 90000))
		return fail(b, "%s %zu has neither a request id nor a day",
		    r->place, r->number);
	if (r->cells[BILL_CURRENCY][0] != '\0')
		currency = r->cells[BILL_CURRENCY];
	b->rows++;
	/* Among single requests, a free one without an id is no daily sum. */
	if (*id == '\0' && b->used[BILL_ID] != NULL &&
	    strpbrk(amount, "123456789") == NULL)
		return true;
	jout_object(&b->charges, NULL);
	jout_string(&b->charges, "amount", amount);
	jout_optional(&b->charges, "id", text_filled_or(id, NULL));
	jout_optional(&b->charges, w.end > w.start ? "day" : "at",
	    text_filled_or(w.text, NULL));
	jout_optional(&b->charges, "model", text_filled_or(model, NULL));
	jout_optional(&b->charges, "currency", text_filled_or(currency, NULL));
	jout_end_object(&b->charges);
	return buf_status(&b->charges) == 0 || fail(b, "too many rows");
}

static bool
has_columns(struct bill *b)
{
	for (int f = 0; f < BILL_FIELDS; f++)
		if (b->columns[f] != NULL && name_of(b, f, 0) != NULL &&
		    b->used[f] == NULL)
			return fail(b, "no column \"%.100s\"", b->columns[f]);
	if (b->used[BILL_AMOUNT] == NULL)
		return fail(b, "no column of amounts; export costs, not token "
		    "counts, or name it with --amount");
	if (b->used[BILL_ID] == NULL && b->used[BILL_DATE] == NULL)
		return fail(b, "no column of request ids or dates; name one "
		    "with --id or --date");
	return true;
}

static bool
read_rows(struct bill *b, struct sheet *s)
{
	struct row r = { .place = "line" };
	int at[BILL_FIELDS], rc;

	for (int f = 0; f < BILL_FIELDS; f++) {
		at[f] = -1;
		for (size_t i = 0; at[f] < 0 &&
		    (b->used[f] = name_of(b, f, i)) != NULL; i++)
			at[f] = sheet_column(s, b->used[f]);
	}
	if (!has_columns(b)) {
		for (size_t i = 0; i < s->ncolumns; i++) {
			(void)strlcat(b->error, i > 0 ? ", " : "; found ",
			    sizeof(b->error));
			(void)strlcat(b->error, s->columns[i],
			    sizeof(b->error));
		}
		return false;
	}
	while ((rc = sheet_next(s)) == 1) {
		for (int f = 0; f < BILL_FIELDS; f++)
			r.cells[f] = at[f] >= 0 ? s->cells[at[f]] : "";
		r.number = s->line;
		if (!add_row(b, &r))
			return false;
	}
	return rc == 0 || fail(b, "%s", s->error);
}

/* "1,250" or "1.250" is read by the mark that an unambiguous amount shows. */
static void
detect_mark(struct bill *b, struct sheet *s, int field)
{
	int at = -1;

	detect_usage(b, sheet_column(s, "usage") >= 0,
	    sheet_column(s, "model_permaslug") >= 0);
	for (size_t i = 0; at < 0 && name_of(b, field, i) != NULL; i++)
		at = sheet_column(s, name_of(b, field, i));
	while (at >= 0 && b->decimal_mark == 0 && sheet_next(s) == 1) {
		const char *currency;
		const char *text = bare_amount(s->cells[at], &currency);
		const char *point = strrchr(text, '.');
		const char *comma = strrchr(text, ',');
		const bool is_comma_last = point == NULL ||
		    (comma != NULL && comma > point);
		char plain[SHEET_NUMBER_MAX];

		if (point != NULL && comma == NULL && s->delimiter == ',')
			b->decimal_mark = '.';
		else if (point != comma && sheet_number(text, 0, plain) == 0 &&
		    strchr(plain, '.') != NULL)
			b->decimal_mark = is_comma_last ? ',' : '.';
	}
}

#define OVER_12	"@(1[3-9]|[23][0-9])"

/* "02/12/2026" is read in the order that the file's other dates all show. */
static void
detect_order(struct bill *b, struct sheet *s)
{
	struct when	 w;
	int		 at = -1, shown = 0;

	for (size_t i = 0; at < 0 && name_of(b, BILL_DATE, i) != NULL; i++)
		at = sheet_column(s, name_of(b, BILL_DATE, i));
	while (at >= 0 && sheet_next(s) == 1) {
		const char	*date = s->cells[at];

		if (when_parse(date, 0, 0, &w) != 0)
			continue;
		if (fnmatch(OVER_12 "[-/][0-9]*", date, FNM_EXTMATCH) == 0)
			shown |= WHEN_DAY_FIRST;
		if (fnmatch("?([0-9])[0-9][-/]" OVER_12 "[-/]*", date,
		    FNM_EXTMATCH) == 0)
			shown |= WHEN_MONTH_FIRST;
	}
	if ((b->date_flags & (WHEN_DAY_FIRST | WHEN_MONTH_FIRST)) == 0 &&
	    shown != (WHEN_DAY_FIRST | WHEN_MONTH_FIRST))
		b->date_flags |= shown;
}

static bool
read_csv(struct bill *b, char *text, size_t len)
{
	const char *own[] = { b->columns[BILL_AMOUNT], NULL };

	for (int pass = 0; pass < 4; pass++) {
		FILE *file = fmemopen(text, len, "r");

		if (file == NULL)
			return fail(b, "out of memory");

		SCOPED(sheet_close) struct sheet s = {};

		if (sheet_open_file(&s, file, own[0] != NULL ? own :
		    names[BILL_AMOUNT]) != 0)
			return fail(b, "%s", s.error);
		if (pass == 0)
			detect_mark(b, &s, BILL_AMOUNT);
		else if (pass == 1)
			detect_mark(b, &s, BILL_UPSTREAM);
		else if (pass == 2)
			detect_order(b, &s);
		else if (!read_rows(b, &s))
			return false;
	}
	return true;
}

static struct jtext
field_of(struct bill *b, int field, struct jtext object)
{
	const char *name;

	for (size_t i = 0; (name = name_of(b, field, i)) != NULL; i++) {
		const struct jtext v = json_at(object, name + (name[0] == '/'));

		if (v.at == NULL || jtext_type(v) > JTEXT_STRING)
			continue;
		b->used[field] = name;
		if (jtext_type(v) != JTEXT_NULL)
			return v;
	}
	return (struct jtext){ 0 };
}

static bool
add_object(struct bill *b, struct jtext object, struct jtext bucket_date)
{
	struct row r = { .place = "record",
	    .number = b->rows + b->skipped + 1 };
	char *texts[BILL_FIELDS] = {};
	bool is_ok = true;

	for (int f = 0; f < BILL_FIELDS; f++) {
		struct jtext v = field_of(b, f, object);

		if (v.at == NULL && f == BILL_DATE)
			v = bucket_date;
		if (v.at != NULL && jtext_dup_text(v, &texts[f]) != 0)
			is_ok = fail(b, "out of memory");
		r.cells[f] = text_or_empty(texts[f]);
	}
	/* Anthropic's cost report */
	r.is_in_cents = text_is_same(b->used[BILL_DATE], "starting_at") &&
	    text_is_same(b->used[BILL_AMOUNT], "amount");
	is_ok = is_ok && add_row(b, &r);
	for (int f = 0; f < BILL_FIELDS; f++)
		mem_free(texts[f]);
	return is_ok;
}

/* The list in a page or time bucket; what stands beside it is a summary. */
static struct jtext
list_in(struct jtext object)
{
	static const char *const lists[] = { "billing_events", "time_series",
	    "data", "results", "items", "rows" };

	for (size_t i = 0; i < countof(lists); i++) {
		const struct jtext v = json_at(object, lists[i]);

		if (jtext_type(v) == JTEXT_ARRAY)
			return v;
	}
	return (struct jtext){ 0 };
}

static bool
add_document(struct bill *b, struct jtext v)
{
	struct jtext_iter	 stack[JTEXT_DEPTH + 1];
	struct jtext		 dates[JTEXT_DEPTH + 2] = { { 0 } }, list, date;
	int			 depth = 0;
	bool			 is_object;

	do {
		is_object = jtext_type(v) == JTEXT_OBJECT;
		if (is_object && b->rows == 0)
			detect_usage(b, json_at(v, "usage").at != NULL,
			    json_at(v, "model_permaslug").at != NULL);
		list = is_object ? list_in(v) : v;
		if (list.at == NULL && field_of(b, BILL_AMOUNT, v).at != NULL) {
			if (!add_object(b, v, dates[depth]))
				return false;
		} else if (jtext_type(v) >= JTEXT_ARRAY) {
			if (is_object && json_at(v, "has_more").at != NULL)
				b->has_more = *json_at(v, "has_more").at == 't';
			date = field_of(b, BILL_DATE, v);
			b->skipped += list.at == NULL && date.at != NULL;
			dates[depth + 1] = date.at ? date : dates[depth];
			jtext_iter_init(&stack[depth++], list.at ? list : v);
		}
		while (depth > 0 &&
		    !jtext_iter_next(&stack[depth - 1], NULL, &v))
			depth--;
	} while (depth > 0);
	return true;
}

/* The length of the first of several concatenated documents. */
static size_t
document_len(const char *text)
{
	const char	*at = text;
	bool		 is_quoted = false;
	int		 depth = 0;

	do {
		if (*at == '\\' && at[1] != '\0')
			at++;
		else if (*at == '"')
			is_quoted = !is_quoted;
		else if (!is_quoted)
			depth += (*at == '{' || *at == '[') -
			    (*at == '}' || *at == ']');
	} while (*++at != '\0' && depth > 0);
	return (size_t)(at - text);
}

static bool
read_json(struct bill *b, const char *text)
{
	SCOPED_BUF struct buf clean = { .max = (size_t)2 * FILE_MAX };

	if (b->decimal_mark == 0)
		b->decimal_mark = '.';
	for (size_t n = 1; *(text += strspn(text, " \t\r\n")) != '\0'; n++) {
		const size_t len = document_len(text);

		buf_reset(&clean);
		if (jtext_clean(text, len, &clean) != 0)
			return fail(b, "JSON document %zu is malformed or "
			    "truncated", n);
		if (!add_document(b, jtext_of(&clean)))
			return false;
		text += len;
	}
	return has_columns(b);
}

static bool
read_file(struct bill *b, FILE *file)
{
	const long len = fseek(file, 0, SEEK_END) == 0 ? ftell(file) : 0;

	if (len <= 0)
		return fail(b, "the file is empty");
	if (len > FILE_MAX)
		return fail(b, "it exceeds 256 MiB; export a shorter period");

	SCOPED_TEXT char *text = mem_alloc((size_t)len + 1);

	if (fseek(file, 0, SEEK_SET) != 0 ||
	    fread(text, (size_t)len, 1, file) != 1)
		return fail(b, "it cannot be read into memory");
	if (strchr("[{", text[strspn(text, " \t\r\n")]) != NULL)
		return read_json(b, text);
	return read_csv(b, text, (size_t)len);
}

bool
bill_read(struct bill *b, const char *path)
{
	FILE *file = decode_open(path, b->error);

	buf_init(&b->charges, (size_t)2 * FILE_MAX);
	if (file == NULL)
		return false;
	/* A column that the user names is the whole amount. */
	if (b->columns[BILL_AMOUNT] != NULL)
		b->columns[BILL_UPSTREAM] = "none";
	jout_array(&b->charges, NULL);

	const bool is_read = read_file(b, file);

	(void)fclose(file);
	if (!is_read)
		return false;
	jout_end_array(&b->charges);
	return buf_status(&b->charges) == 0 || fail(b, "too many rows");
}
