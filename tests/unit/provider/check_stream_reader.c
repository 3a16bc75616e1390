/*
 * check_stream_reader.c - a reader that counts repeated events finds the same
 * as one that applies every rule to every event.
 */
#include <glob.h>
#include <stdcountof.h>
#include <stdio.h>
#include <string.h>

#include "common/fdutil.h"
#include "common/scope.h"
#include "common/text.h"
#include "provider/json.h"
#include "provider/stream_reader.h"
#include "tests/unit/provider/provider_tool.h"
#include "tests/unit/suite.h"
#include "worker/sse.h"

static constexpr size_t TEXT_MAX = 64 << 20;

/* The rules of these providers read what the shipped ones leave alone. */
static const char own_providers[] =
    "provider by_text { like = openai_compatible  base = 'http://a.test'\n"
    "  stream { done_if = {'/choices/*/delta/content=END', '/delta~END'}\n"
    "  failed_if = {'/sequence_number>900', '!/obfuscation /choices'}\n"
    "  stop_if = {'/choices~STOP'} } }\n"
    "provider by_condition { like = openai_compatible  base = 'http://a.test'\n"
    "  result { artifact = {'link /choices/*/*[!content=a]/role'} }\n"
    "  stream { done_if = {'/p=END'} } }\n"
    "provider by_link { like = openai_compatible  base = 'http://a.test'\n"
    "  result { artifact = {'link /choices/*/delta/content',\n"
    "  'link /text'} }  stream { unwrap = {'/delta'} } }\n";
static const char *const providers[] = { "openai_chat", "openai", "anthropic",
    "openai_compatible", "gemini", "gemini_interactions", "fal_direct",
    "by_text", "by_condition", "by_link" };

/* In these texts, ' stands for a double quote. */
#define CHUNK(delta, more) \
	"{'id':'c','created':1,'model':'gpt-4o','choices':[{'delta':" delta \
	"}]" more "}"
#define USAGE	"'usage':{'prompt_tokens':3,'completion_tokens':4," \
		"'input_tokens':3,'output_tokens':4}"

/* The first three are the ordinary events of the first three providers. */
static const char *const samples[] = {
	CHUNK("{'content':'a'}", ",'usage':null,'obfuscation':'xy'"),
	"{'type':'response.output_text.delta','sequence_number':7,"
	    "'item_id':'m','delta':'a','logprobs':[],'obfuscation':'x'}",
	"{'type':'content_block_delta','index':0,"
	    "'delta':{'type':'text_delta','text':'a'}   }",
	CHUNK("{'content':'a'}", ",'p':'abc'"),
	CHUNK("{'content':'a','reasoning':'b'}", ""),
	CHUNK("{'role':'assistant','content':'a'}", ""),
	CHUNK("{'tool_calls':[{'function':{'arguments':'a'}}]}", ""),
	CHUNK("{'content':'a'},'finish_reason':'stop'", ""),
	CHUNK("{'content':'a'}", "," USAGE),
	CHUNK("{'content':'a'}", ",'error':{'message':'no'}"),
	CHUNK("{'content':'a','images':[{'image_url':"
	    "{'url':'https://a.test/1'}}]}", ""),
	CHUNK("{'content':'a','annotations':[{'type':'url_citation'}]}", ""),
	CHUNK("{'content':'a'}",
	    ",'tool_usage':{'web_search':{'num_requests':0}}"),
	"{'type':'content_block_start','content_block':"
	    "{'type':'server_tool_use','name':'web_search','text':'a'}}",
	"{'type':'message_delta','delta':{'stop_reason':'end_turn'}," USAGE "}",
	"{'type':'response.completed','response':{'model':'gpt-4o'," USAGE "}}",
	"{'candidates': [{'content': {'parts': [{'text': 'a'}]}}]}",
	"{'event_type':'step.delta','delta':{'type':'text','text':'a'}}",
	"{'type':'ping'}", "[DONE]", "no JSON"
};

static const char *const values[] = { "''", "'a'", "'END'", "'STOP'",
    "'a text of several tokens'", "'\\'\\\\'", "'\\u0000\\ud800'", "'\xff\t'",
    "'https://a.test/2'", "'a','error':'no'", "'a'},'finish_reason':'stop'",
    "'response.completed'", "null", "0", "1000", "1e999", "true", "[]",
    "{'text':'b'}", "[{'type':'server_tool_use','name':'web_search'}]", "'" };

struct pair {
	struct stream_reader quick, thorough;
	struct buf earlier;	/* the event before, as it was mutated */
	bool mutates;
};

static struct conf *conf;
static unsigned int seed = 1;
static long repeats;	/* events that the quick reader has only counted */

static size_t
pick(size_t count)
{
	return (size_t)rand_r(&seed) % count;
}

static void
put_quoted(struct buf *out, const char *text)
{
	for (; *text != '\0'; text++)
		buf_putc(out, *text == '\'' ? '"' : *text);
}

/* Check's own assertions write to a pipe each time that they hold. */
static void
expect(bool holds, const char *what, const char *event)
{
	if (!holds)
		ck_abort_msg("%s differs after %.2000s", what, event);
}

static void
compare(const struct pair *p, const char *event)
{
	const struct stream_reader *a = &p->quick, *b = &p->thorough;

	expect(a->is_done == b->is_done && a->is_at_end == b->is_at_end &&
	    a->is_stopped == b->is_stopped, "the end", event);
	expect(a->is_failed == b->is_failed, "the error", event);
	expect(a->arrived == b->arrived && a->has_usage == b->has_usage,
	    "the count of tokens", event);
	expect(fees_are_same(&a->fees, &b->fees), "a fee", event);
	expect(strcmp(buf_text(&a->summary), buf_text(&b->summary)) == 0,
	    "the summary", event);
	expect(a->links.nartifacts == b->links.nartifacts, "a link", event);
	for (size_t i = 0; i < a->links.nartifacts; i++)
		expect(strcmp(a->links.artifacts[i].value,
		    b->links.artifacts[i].value) == 0, "a link", event);
}

static void
add(struct pair *p, const char *event, size_t len)
{
	const int64_t before = p->quick.arrived;

	event_pattern_clear(&p->thorough.plain);
	expect(stream_reader_add(&p->quick, event, len) ==
	    stream_reader_add(&p->thorough, event, len), "the status", event);
	expect(!p->thorough.is_checked, "the thorough reader", event);
	repeats += p->quick.is_checked && p->quick.arrived > before;
	compare(p, event);
}

/* Appends the event with another value after the quote and colon at colon. */
static void
replace_value(struct buf *out, const char *event, const char *colon,
    const char *value)
{
	const struct jtext old = jtext_value_at(colon + 2 + (colon[2] == ' '),
	    strchr(colon, '\0'));

	buf_put(out, event, (size_t)(old.at - event));
	put_quoted(out, value);
	buf_puts(out, old.at + old.len);
}

/* Replaces the value after some colon, or else one byte. */
static void
mutate(struct buf *out, const char *event, size_t len)
{
	const char *colon = strstr(event + pick(len + 1), "\":");

	if (colon == NULL || pick(16) == 0) {
		buf_put(out, event, len);
		if (len > 0)
			out->data[pick(len)] = (uint8_t)(1 + pick(255));
		return;
	}
	replace_value(out, event, colon, values[pick(countof(values))]);
}

/* A mutation is followed by others of itself, so that it is a pattern too. */
static void
add_with_mutations(struct pair *p, const char *event, size_t len)
{
	add(p, event, len);
	buf_reset(&p->earlier);
	buf_put(&p->earlier, event, len);
	while (p->mutates && len < 2000 && pick(3) > 0) {
		SCOPED_BUF struct buf next = { .max = TEXT_MAX };

		mutate(&next, buf_text(&p->earlier), buf_left(&p->earlier));
		for (size_t n = 1 + pick(2); n > 0; n--)
			add(p, buf_text(&next), buf_left(&next));
		if (pick(2) == 0) {
			buf_reset(&p->earlier);
			buf_put(&p->earlier, buf_text(&next), buf_left(&next));
		}
	}
}

static void
pair_init(struct pair *p, const char *provider, bool mutates)
{
	*p = (struct pair){ .earlier.max = TEXT_MAX, .mutates = mutates };
	stream_reader_init(&p->quick, tool_provider(conf, provider));
	stream_reader_init(&p->thorough, p->quick.provider);
}

/* Describes the verdict and the estimate of a stream that ends here. */
static void
put_outcome(struct buf *out, const struct stream_reader *s)
{
	static const char input[] = "{\"max_tokens\":9000}";
	const struct task_context task = { .model = "gpt-4o", .input = input,
	    .input_len = sizeof(input) - 1 };
	const struct answer head = { .status = 200,
	    .headers = (const char *[]){ NULL } };
	struct submit_verdict v;
	struct cost_estimate estimate = {};

	ck_assert(stream_reader_verdict(s, &task, &head, &v) == 0 &&
	    stream_reader_estimate(s, &task, &estimate) == 0);
	buf_printf(out, "%d %s %s %s", (int)v.class,
	    v.cost != NULL ? v.cost : "-", v.error != NULL ? v.error : "-",
	    estimate.amount);
	submit_verdict_done(&v);
}

static void
pair_done(struct pair *p)
{
	SCOPED_BUF struct buf quick = { .max = TEXT_MAX };
	SCOPED_BUF struct buf thorough = { .max = TEXT_MAX };

	put_outcome(&quick, &p->quick);
	put_outcome(&thorough, &p->thorough);
	ck_assert_str_eq(buf_text(&quick), buf_text(&thorough));
	stream_reader_done(&p->quick);
	stream_reader_done(&p->thorough);
	buf_done(&p->earlier);
}

static void
add_sample(struct pair *p, const char *sample)
{
	SCOPED_BUF struct buf event = { .max = TEXT_MAX };

	put_quoted(&event, sample);
	add_with_mutations(p, buf_text(&event), buf_left(&event));
}

START_TEST(ordinary_events_of_each_api_are_only_counted)
{
	struct pair p;

	repeats = 0;
	pair_init(&p, providers[_i], false);
	for (int n = 0; n < 10; n++)
		add_sample(&p, samples[_i]);
	ck_assert_int_eq(repeats, 9);
	ck_assert_int_eq(p.quick.arrived, 10);
	pair_done(&p);
}
END_TEST

static void
add_each_change(struct pair *p, const char *event)
{
	for (const char *at = event; (at = strstr(at, "\":")) != NULL; at++)
		for (size_t i = 0; i < countof(values); i++) {
			SCOPED_BUF struct buf next = { .max = TEXT_MAX };

			replace_value(&next, event, at, values[i]);
			add(p, event, strlen(event));
			add(p, buf_text(&next), buf_left(&next));
		}
}

START_TEST(each_change_of_one_value_is_read_alike)
{
	for (size_t n = 0; n < countof(samples); n++) {
		SCOPED_BUF struct buf event = { .max = TEXT_MAX };
		struct pair p;

		put_quoted(&event, samples[n]);
		pair_init(&p, providers[_i], false);
		add_each_change(&p, buf_text(&event));
		pair_done(&p);
	}
}
END_TEST

START_TEST(made_up_streams_are_read_alike)
{
	repeats = 0;
	for (size_t n = 0; n < 200 * countof(providers); n++) {
		struct pair p;

		pair_init(&p, providers[n % countof(providers)], true);
		for (int i = 0; i < 6; i++)
			add_sample(&p, samples[pick(countof(samples))]);
		pair_done(&p);
	}
	ck_assert_int_gt(repeats, 1000);
}
END_TEST

static int
on_event(void *pair, const struct sse_event *e)
{
	add_with_mutations(pair, e->data, e->len);
	return 0;
}

static void
read_recorded(const char *provider, const char *text, bool mutates)
{
	struct pair p;
	struct sse sse;
	struct jtext_iter it;
	struct jtext event;

	pair_init(&p, provider, mutates);
	/* Gemini's stream may be an array of events. */
	if (*text == '[') {
		jtext_iter_init(&it, (struct jtext){ text, strlen(text) });
		while (jtext_iter_next(&it, NULL, &event)) {
			SCOPED_TEXT char *own = mem_strndup(event.at,
			    event.len);

			add_with_mutations(&p, own, event.len);
		}
	}
	sse_init(&sse, TEXT_MAX, on_event, &p);
	ck_assert_int_eq(sse_feed(&sse, text, strlen(text)), 0);
	sse_done(&sse);
	pair_done(&p);
}

/* Returns whether the line has a stream. */
static bool
read_exchange(const char *line)
{
	SCOPED_BUF struct buf clean = { .max = TEXT_MAX };
	SCOPED_TEXT char *text = NULL;
	char provider[64] = "openai_compatible";

	if (*line == '\0')
		return false;
	ck_assert_int_eq(jtext_clean(line, strlen(line), &clean), 0);

	const struct jtext exchange = jtext_of(&clean);
	const struct jtext stream = json_at(exchange, "expect/stream");

	if (jtext_type(stream) != JTEXT_BOOL || *stream.at != 't')
		return false;
	json_copy(json_at(exchange, "expect/provider"), provider,
	    sizeof(provider));
	ck_assert_int_eq(jtext_dup_text(json_at(exchange, "answer/body"),
	    &text), 0);
	read_recorded(provider, text, false);
	read_recorded(provider, text, true);
	read_recorded(providers[pick(countof(providers))], text, true);
	return true;
}

START_TEST(recorded_streams_are_read_alike)
{
	const char *folder = getenv("PAYONCE_RECORDINGS");
	SCOPED_TEXT char *pattern = mem_printf("%s/*.jsonl",
	    folder != NULL ? folder : "/nonexistent");
	glob_t files;
	int streams = 0;

	if (skip_if(glob(pattern, 0, NULL, &files) != 0,
	    "PAYONCE_RECORDINGS names no folder"))
		return;
	repeats = 0;
	for (size_t i = 0; i < files.gl_pathc; i++) {
		SCOPED_TEXT char *text = NULL;

		ck_assert_int_eq(fd_read_file(files.gl_pathv[i], TEXT_MAX,
		    &text, NULL), 0);
		for (char *rest = text; rest != NULL;)
			streams += read_exchange(strsep(&rest, "\n"));
	}
	globfree(&files);
	printf("%d recorded streams, %ld repeated events\n", streams, repeats);
	ck_assert_int_gt(repeats, 0);
}
END_TEST

int
main(void)
{
	Suite *s = suite_create("stream_reader");
	TCase *tc = tcase_create("stream_reader");

	conf = tool_conf(own_providers);
	tcase_set_timeout(tc, 600);
	tcase_add_loop_test(tc, ordinary_events_of_each_api_are_only_counted,
	    0, 3);
	tcase_add_loop_test(tc, each_change_of_one_value_is_read_alike, 0,
	    (int)countof(providers));
	tcase_add_test(tc, made_up_streams_are_read_alike);
	tcase_add_test(tc, recorded_streams_are_read_alike);
	suite_add_tcase(s, tc);

	const int status = suite_run(s);

	conf_free(&conf);
	return status;
}
