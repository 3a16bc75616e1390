/*
 * check_vendors.c - the provider files that are written from documents: what
 * each sends, and what payonce makes of the answers that its vendor documents.
 *
 * The documented shapes are in tests/lib/vendors/.  An answer goes the way that
 * a worker takes with it.  What comes of it is told as one line, such as "done,
 * 2 artifacts, 0.07 USD".
 */
#include <stdio.h>
#include <string.h>

#include "common/buf.h"
#include "common/err.h"
#include "common/mem.h"
#include "common/text.h"
#include "provider/parts.h"
#include "tests/lib/vendor.h"
#include "tests/unit/provider/provider_tool.h"
#include "tests/unit/suite.h"

static struct vendor	*vendors;
static size_t		 nvendors;

/* Each file, with what payonce.conf has to add to it. */
static struct conf *
conf_with_prices(void)
{
	struct buf more;
	struct conf *conf = NULL;
	size_t i = 0;

	buf_init(&more, 1 << 20);
	for (i = 0; i < nvendors; i++)
		ck_assert_int_eq(buf_printf(&more, "provider %s {\n%s\n}\n",
		    vendors[i].name, vendor_given(&vendors[i], "conf")), 0);
	conf = tool_conf(buf_text(&more));
	buf_done(&more);
	return conf;
}

/*
 * As payonce try prints it, without the headers that every request has, and
 * without the empty lines of a form, which would end a block.
 */
static char *
tell_request(const struct request *r)
{
	struct buf b;
	char *text = NULL, *at = NULL, *end = NULL;
	size_t i = 0;

	buf_init(&b, 1 << 20);
	ck_assert_int_eq(buf_printf(&b, "%s %s", r->method, r->url), 0);
	for (i = 0; r->headers[i] != NULL; i++)
		if (strcmp(r->headers[i], "Accept: application/json") != 0 &&
		    strcmp(r->headers[i],
		    "Content-Type: application/json") != 0)
			ck_assert_int_eq(buf_printf(&b, "\n%s",
			    r->headers[i]), 0);
	if (r->body != NULL)
		ck_assert_int_eq(buf_printf(&b, "\n%s", r->body), 0);
	text = buf_steal(&b, NULL);
	buf_done(&b);
	for (at = end = text; *at != '\0'; at++)
		if (*at != '\r' && (*at != '\n' || at[1] != '\r') &&
		    (*at != '\n' || at[1] != '\0'))
			*end++ = *at;
	*end = '\0';
	return text;
}

/* The provider's own words, or payonce's where there are none. */
static const char *
words(const char *error, const char *reason)
{
	return error != NULL ? error : reason != NULL ? reason : "";
}

static char *
tell_poll(const struct poll_verdict *v)
{
	static const char *const names[POLL_CLASS_MAX] = {
		[POLL_PENDING] = "pending", [POLL_DONE] = "done",
		[POLL_FAILED] = "failed", [POLL_CANCELED] = "canceled",
		[POLL_GONE] = "gone", [POLL_PARK] = "parked",
		[POLL_MISSED] = "missed", [POLL_ACCOUNT] = "account"
	};
	const char *why = words(v->error, v->reason);
	char artifacts[64] = "";

	if (v->class == POLL_DONE)
		(void)snprintf(artifacts, sizeof(artifacts), ", %zu artifact%s",
		    v->nartifacts, v->nartifacts == 1 ? "" : "s");
	return mem_printf("%s%s%s%s%s%s%s%s%s", names[v->class], artifacts,
	    v->cost != NULL ? ", " : "", v->cost != NULL ? v->cost : "",
	    v->cost != NULL ? " " : "", v->cost != NULL ? v->currency : "",
	    *why != '\0' ? ", " : "", why,
	    v->unlisted != NULL ? ", an unlisted word" : "");
}

static char *
tell_submit(const struct submit_verdict *v)
{
	static const char *const names[SUBMIT_CLASS_MAX] = {
		[SUBMIT_ACCEPTED] = "accepted", [SUBMIT_RESULT] = "result",
		[SUBMIT_REJECTED] = "rejected", [SUBMIT_ACCOUNT] = "account",
		[SUBMIT_THROTTLED] = "throttled",
		[SUBMIT_DUPLICATE] = "duplicate", [SUBMIT_FAILED] = "failed",
		[SUBMIT_UNKNOWN] = "parked"
	};
	char after[64] = "";

	if (v->retry_after_ms >= 0)
		(void)snprintf(after, sizeof(after), ", %g s",
		    (double)v->retry_after_ms / 1000);
	if (v->class == SUBMIT_ACCEPTED && v->request_id == NULL)
		return mem_printf("accepted%s%s%s%s",	/* a quote */
		    v->cost != NULL ? ", " : "", v->cost != NULL ? v->cost : "",
		    v->cost != NULL ? " " : "", v->cost != NULL ?
		    v->currency : "");
	if (v->class == SUBMIT_ACCEPTED)
		return mem_printf("accepted, %s%s%s%s%s", v->request_id,
		    v->poll_url != NULL ? ", " : "",
		    v->poll_url != NULL ? v->poll_url : "",
		    v->cost != NULL ? ", " : "",
		    v->cost != NULL ? v->cost : "");
	return mem_printf("%s%s%s%s%s%s%s, %s", names[v->class],
	    v->may_be_billed ? ", maybe billed" : "", after,
	    v->cost != NULL ? ", " : "", v->cost != NULL ? v->cost : "",
	    v->cost != NULL ? " " : "", v->cost != NULL ? v->currency : "",
	    words(v->error, v->reason));
}

static char *
try_request(const struct provider *p, const struct task_context *task,
    const char *to)
{
	struct request r = { 0 };
	char *error = NULL, *told = NULL;
	int rc = strcmp(to, "submit") == 0 ?
	    provider_build_submit(p, task, &r, &error) :
	    strcmp(to, "poll") == 0 ?
	    provider_build_poll(p, task, &r, &error) :
	    strcmp(to, "result") == 0 ?
	    provider_build_result(p, task, &r, &error) :
	    strcmp(to, "cancel") == 0 ?
	    provider_build_cancel(p, task, &r, &error) :
	    strcmp(to, "quote") == 0 ?
	    provider_build_quote(p, task, &r, &error) :
	    strcmp(to, "upload") == 0 ?
	    provider_build_upload(p, task, &r, &error) :
	    provider_build_find(p, task, &r, &error);

	if (rc < 0)
		return error != NULL ? error : mem_strdup("no memory");
	told = tell_request(&r);
	request_done(&r);
	return told;
}

/* to: "submit 429 retry-after: 7" */
static char *
try_answer(const struct provider *p, const struct task_context *task,
    const char *to, const char *body)
{
	const char *status = strchr(to, ' ') + 1;
	const char *headers[] = { strlen(status) > 4 ? status + 4 : NULL,
	    NULL };
	const struct answer a = { .status = (status[0] - '0') * 100 +
	    (status[1] - '0') * 10 + status[2] - '0', .headers = headers,
	    .body = body, .body_len = strlen(body) };
	struct submit_verdict s = { 0 };
	struct poll_verdict v = { 0 };
	char *told = NULL;
	int rc = 0;

	if (strncmp(to, "submit ", 7) == 0)
		rc = provider_read_submit(p, task, &a, &s);
	else if (strncmp(to, "upload ", 7) == 0) {
		struct upload_target target = { 0 };

		rc = provider_read_upload(p, &a, &s, &target);
		/* the URL for the bytes is told as one to poll */
		s.poll_url = target.url;
		mem_free(target.fields);
	} else if (strncmp(to, "quote ", 6) == 0)
		rc = provider_read_quote(p, task, &a, &s);
	else if (strncmp(to, "find ", 5) == 0)
		rc = provider_read_find(p, task, &a, &s);
	else if (strncmp(to, "poll ", 5) == 0)
		rc = provider_read_poll(p, task, &a, &v);
	else if (strncmp(to, "cancel ", 7) == 0)
		rc = provider_read_cancel(p, task, &a, &v);
	if (rc == 0 && (*to == 'r' || s.class == SUBMIT_RESULT))
		rc = provider_read_result(p, task, &a, &v);
	ck_assert_int_eq(rc, 0);
	if (*to == 'c' && v.class == POLL_DONE)
		told = mem_strdup("too late");	/* the next poll ends it */
	else
		told = strchr("sfqu", *to) != NULL &&
		    s.class != SUBMIT_RESULT ? tell_submit(&s) : tell_poll(&v);
	submit_verdict_done(&s);
	poll_verdict_done(&v);
	return told;
}

START_TEST(test_vendor)
{
	const struct upload file = { .name = (char *)"a.png",
	    .type = (char *)"image/png", .data = (char *)"the bytes",
	    .len = 9 };
	const struct vendor *v = &vendors[_i];
	const struct vendor_block *b = NULL;
	const char *input = vendor_given(v, "request submit");
	const struct task_context task = { .task = 7, .attempt = 1,
	    .created_us = 1800000000000000,
	    .marked_us = 1800000010000000, .key = "k", .own_id = "own",
	    .idem_key = "own", .model = vendor_given(v, "model"),
	    .request_id = "id-1", .input = input, .input_len = strlen(input),
	    .upload = &file };
	struct conf *conf = conf_with_prices();
	const struct provider *p = tool_provider(conf, v->name);
	char *told = NULL;
	int wrong = 0;

	for (b = v->blocks; b < v->blocks + v->count; b++) {
		if (strncmp(b->what, "request ", 8) == 0)
			told = try_request(p, &task, b->what + 8);
		else if (strncmp(b->what, "answer ", 7) == 0)
			told = try_answer(p, &task, b->what + 7, b->given);
		else
			continue;
		if (strcmp(told, b->want) != 0) {
			(void)fprintf(stderr, "%s.txt: %s\n%s\n= %s\n"
			    "and not\n= %s\n\n", v->name, b->what,
			    b->given, told, b->want);
			wrong++;
		}
		mem_free(told);
	}
	ck_assert_int_eq(wrong, 0);
	conf_free(&conf);
}
END_TEST

static bool
is_same_selector(const struct selector *a, const struct selector *b)
{
	if (a->count != b->count || (a->header != b->header &&
	    !text_is_same(a->header, b->header)))
		return false;
	for (size_t i = 0; i < a->count; i++)
		if (strcmp(a->segments[i], b->segments[i]) != 0)
			return false;
	return true;
}

/* The predicate's part with the same subject, operator and sign, or NULL. */
static const struct predicate_part *
find_part(const struct predicate *p, const struct predicate_part *like)
{
	for (const struct predicate_part *part = p->parts;
	    part < p->parts + p->count; part++)
		if (part->source == like->source && part->op == like->op &&
		    part->is_negated == like->is_negated &&
		    is_same_selector(&part->selector, &like->selector))
			return part;
	return NULL;
}

/* Whether no response can fit both, by its status or by a member's value. */
static bool
are_disjoint(const struct predicate *a, const struct predicate *b)
{
	if ((a->status != 0 ? a->status : 200) !=
	    (b->status != 0 ? b->status : 200))
		return true;
	for (size_t i = 0; i < a->count; i++) {
		const struct predicate_part *other = find_part(b, &a->parts[i]);

		if (other != NULL && other->op == PART_EQUALS &&
		    !other->is_negated &&
		    strcmp(other->text, a->parts[i].text) != 0)
			return true;
	}
	return false;
}

/* No refusal with such units is sent again, whatever its file says. */
static bool
is_about_units(const struct provider *p, const struct predicate_part *part)
{
	for (size_t i = 0; i < p->cost.usages.count; i++)
		if (part->op == PART_ABOVE && is_same_selector(&part->selector,
		    &p->cost.usages.v[i].selector))
			return true;
	return false;
}

static bool
keeps_exceptions(const struct provider *p, const struct predicate *again,
    const struct predicate *unbilled)
{
	if (are_disjoint(again, unbilled))
		return true;
	for (size_t i = 0; i < unbilled->count; i++) {
		const struct predicate_part *part = &unbilled->parts[i];
		const struct predicate_part *own = find_part(again, part);

		if (!part->is_negated || is_about_units(p, part))
			continue;
		if (own == NULL || (own->text != NULL &&
		    strcmp(own->text, part->text) != 0))
			return false;
	}
	return true;
}

START_TEST(test_nothing_that_free_if_excepts_is_sent_again)
{
	struct conf *conf = conf_with_prices();
	int wrong = 0;

	for (size_t n = 0; n < nvendors; n++) {
		const struct provider *p = tool_provider(conf, vendors[n].name);
		const struct predicates *again =
		    &p->submit_rules.preds[SUBMIT_THROTTLED];

		for (size_t i = 0; i < again->count; i++)
			for (size_t j = 0; j < p->cost.free.count; j++) {
				if (keeps_exceptions(p, &again->v[i],
				    &p->cost.free.v[j]))
					continue;
				(void)fprintf(stderr, "%s: throttled_if %zu "
				    "lacks an exception of free_if %zu\n",
				    vendors[n].name, i + 1, j + 1);
				wrong++;
			}
	}
	conf_free(&conf);
	ck_assert_int_eq(wrong, 0);
}
END_TEST

/* A provider that a user had before its name was shipped inherits nothing. */
START_TEST(test_own_provider_wins)
{
	struct conf *conf = tool_conf("provider openai_speech {\n"
	    "base = 'https://a.example' submit { url = '/s' sync = yes } }\n"
	    "provider orphan { like = removed replaceable = yes }\n"
	    "provider openrouter_chat { like = anthropic }\n"
	    "provider openai_embeddings { base = 'https://b.example' }\n");

	ck_assert_ptr_null(conf_find_provider(conf, "orphan"));
	ck_assert_str_eq(provider_secret_name(tool_provider(conf,
	    "openai_speech")), "openai_speech");
	ck_assert_str_eq(provider_base(tool_provider(conf, "openrouter_chat")),
	    "https://api.anthropic.com/v1");
	ck_assert_str_eq(provider_secret_name(tool_provider(conf,
	    "openai_embeddings")), "openai");
	conf_free(&conf);
}
END_TEST

START_TEST(test_too_many_files_are_not_dropped_silently)
{
	struct conf *conf = tool_conf("");
	struct poll_verdict v = { 0 };
	struct buf b;

	buf_init(&b, 1 << 20);
	ck_assert_int_eq(buf_puts(&b, "{\"output\":["), 0);
	for (int i = 0; i < 1005; i++)
		ck_assert_int_eq(buf_printf(&b, "\"https://fal.media/%d\"%s", i,
		    i < 1004 ? "," : "]}"), 0);
	ck_assert_int_eq(provider_read_saved(tool_provider(conf, "fal"), NULL,
	    buf_text(&b), buf_left(&b), &v), 0);
	ck_assert_uint_eq(v.nartifacts, 1001);
	ck_assert_ptr_null(v.artifacts[999].lost);
	ck_assert_str_eq(v.artifacts[1000].lost, "more than 1000 files");
	poll_verdict_done(&v);
	buf_done(&b);
	conf_free(&conf);
}
END_TEST

#define SIGNED	"\"https://files.example/1?X-Amz-Signature=0\""

START_TEST(test_signed_links)
{
	static const struct {
		const char	*output, *input;
		bool		 is_file;
	} cases[] = {
		{ SIGNED, "{}", true },
		{ "{\"mask\":[" SIGNED "]}", "{}", true },
		{ "\"https://a.example/1?sv=1&sig=2\"", "{}", true },
		{ "\"https://a.example/1?Policy=1&Signature=2\"", "{}", true },
		{ "\"https://a.example/signature=1?page=2\"", "{}", false },
		{ "\"https://a.example/1?Policy=1&Signature=2\"",
		    "[\"see https:\\/\\/a.example/1?Policy=1\\u0026"
		    "Signature=2\"]", false },
		{ "\"https://a.example/1?Signature=2 has it\"", "{}", false },
		{ "[\"See \"," SIGNED "]", "{}", false },
		{ "{\"text\":" SIGNED "}", "{}", false },
		{ SIGNED, "{\"image\":" SIGNED "}", false },
		{ "\"https://replicate.delivery/1?Signature=2\"",
		    "[\"https://replicate.delivery/1?Signature=2\"]", true }
	};
	struct conf *conf = tool_conf("");

	for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
		const struct task_context task = { .input = cases[i].input,
		    .input_len = strlen(cases[i].input) };
		char *saved = mem_printf("{\"output\":{\"output\":%s}}",
		    cases[i].output);
		struct poll_verdict v = { 0 };

		ck_assert_int_eq(provider_read_saved(tool_provider(conf,
		    "replicate"), &task, saved, strlen(saved), &v), 0);
		ck_assert_msg(cases[i].is_file == (v.nartifacts > 0 &&
		    strcmp(v.artifacts[0].encoding, "url") == 0), "%s", saved);
		poll_verdict_done(&v);
		mem_free(saved);
	}
	conf_free(&conf);
}
END_TEST

int
main(void)
{
	Suite *s = suite_create("vendors");
	TCase *tc = tcase_create("all");
	int rc = 0;

	nvendors = vendor_list(&vendors);
	tcase_add_loop_test(tc, test_vendor, 0, (int)nvendors);
	tcase_add_test(tc, test_nothing_that_free_if_excepts_is_sent_again);
	tcase_add_test(tc, test_own_provider_wins);
	tcase_add_test(tc, test_too_many_files_are_not_dropped_silently);
	tcase_add_test(tc, test_signed_links);
	suite_add_tcase(s, tc);
	rc = suite_run(s);
	vendor_free(vendors, nvendors);
	return rc;
}
