/*
 * fuzz_request.c - a task's input, through a shipped provider's bound,
 * formulas, templates and form writer.  The request is built, and never sent.
 *
 * The input is a provider's name, a blank, a model, a line break and the JSON.
 */
#include <stdlib.h>
#include <string.h>

#include "common/err.h"
#include "common/jtext.h"
#include "common/log.h"
#include "common/mem.h"
#include "common/text.h"
#include "conf/conf.h"
#include "frontend/lib/vendors/models.h"
#include "provider/output_cap.h"
#include "provider/price/pricing.h"
#include "provider/price/usage_event.h"
#include "tests/fuzz/fuzz.h"
#include "tests/unit/provider/provider_tool.h"

#define BODY	"{\"prompt\":\"a\",\"n\":2,\"duration\":5,\"max_tokens\":9," \
	"\"size\":\"1024x1024\",\"resolution\":\"720p\",\"stream\":true," \
	"\"messages\":[{\"role\":\"user\",\"content\":[{\"text\":\"a\"}]}]," \
	"\"image\":\"data:image/png;base64,QUJD\"," \
	"\"parameters\":{\"durationSeconds\":4}}"

enum { KEY_LEN = 32 };
enum { OUT_JSON, OUT_FORM, OUT_REFUSED, OUT_BOUND, OUT_NO_BOUND };

const char *const fuzz_name = "fuzz_request";
const unsigned long fuzz_runs = 20000;
const struct fuzz_outcome fuzz_outcomes[] = { { "JSON", true },
    { "form", true }, { "refused", true }, { "bound", true },
    { "no bound", true }, { NULL, false } };

static struct conf	*shipped;
/* It is no literal, which libFuzzer would learn from the comparisons. */
static char		 key[KEY_LEN + 1];

static void
add_seed(const char *provider, const char *model)
{
	char	*seed = mem_printf("%s %s\n" BODY, provider, model);

	if (seed == NULL)
		fatalx("no memory");
	fuzz_add(seed, strlen(seed));
	mem_free(seed);
}

void
fuzz_seed(void)
{
	struct models	 all;

	shipped = tool_conf("");
	for (size_t i = 0; i < KEY_LEN; i++)
		key[i] = (char)('a' + arc4random_uniform(26));
	for (size_t i = 0; i < shipped->nproviders; i++)
		add_seed(shipped->providers[i].desc->name, "m");
	models_read(&all, shipped);
	models_list(&all);
	for (size_t i = 0; i < all.count; i++)
		add_seed(all.v[i].provider, all.v[i].name);
	models_done(&all);
}

static bool
is_amount(const char *s)
{
	return s[strspn(s, "0123456789.")] == '\0';
}

/* libFuzzer would learn the key from memmem(). */
static bool
has_key(const struct request *r)
{
	for (size_t i = 0, n; i + KEY_LEN <= r->body_len; i++) {
		for (n = 0; n < KEY_LEN && r->body[i + n] == key[n];)
			n++;
		if (n == KEY_LEN)
			return true;
	}
	return false;
}

static void
check_request(const struct provider *p, struct request *r)
{
	bool	 is_json = false;

	fuzz_expect(strpbrk(r->url, " \r\n") == NULL, "the URL is one word");
	for (char **h = r->headers; *h != NULL; h++) {
		fuzz_expect(strpbrk(*h, "\r\n") == NULL, "a header is a line");
		is_json |= strcasestr(*h, "type: application/json") != NULL;
	}
	fuzz_expect(usage_event_ask(p, r) >= 0, "the usage can be asked for");
	if (r->body == NULL)
		return;
	fuzz_expect(!is_json || fuzz_is_json(r->body, r->body_len),
	    "a JSON body is valid");
	fuzz_expect(!has_key(r), "the key is not in the body");
	fuzz_count(is_json ? OUT_JSON : OUT_FORM);
}

/* A cap leaves valid JSON.  Without escaped names, one pass is enough. */
static void
check_cap(const struct provider *p, const char *model, const char *body)
{
	const struct output_cap cap = { 8, model, "" };
	struct buf capped, again = {}, clean = { .max = 2 * FUZZ_OUTPUT_MAX };
	const int rc = output_cap_apply(p, &cap, slice_of(body), &capped);

	fuzz_expect(rc >= 0, "a cap can be applied");
	if (rc == 1) {
		const struct slice text = { buf_text(&capped),
		    buf_left(&capped) };

		fuzz_expect(jtext_clean(text.at, text.len, &clean) == 0,
		    "a capped request is as valid as it was");
		fuzz_expect(memchr(text.at, '\\', text.len) != NULL ||
		    output_cap_apply(p, &cap, text, &again) == 0,
		    "a capped request has no higher maximum left");
	}
	buf_done(&capped);
	buf_done(&again);
	buf_done(&clean);
}

static void
check(const struct provider *p, const char *model, const struct buf *input)
{
	const struct task_context task = { .task = 1, .attempt = 1,
	    .created_us = INT64_C(1798000000000000), .key = key, .model = model,
	    .own_id = "own", .idem_key = "idem", .input = buf_text(input),
	    .input_len = buf_left(input) };
	struct request	 r = { 0 };
	struct bound	 b;
	char		*error = NULL;
	int		 rc;

	fuzz_expect(provider_bound(p, &task, &b) == 0 && is_amount(b.amount) &&
	    is_amount(b.most) && is_amount(b.guess),
	    "a bound is a decimal that is not negative");
	fuzz_count(b.amount[0] != '\0' ? OUT_BOUND : OUT_NO_BOUND);
	if ((rc = provider_build_submit(p, &task, &r, &error)) == 0) {
		check_request(p, &r);
		request_done(&r);
	} else {
		fuzz_expect(rc == PO_EINVAL && error != NULL,
		    "a refusal has a message");
		fuzz_count(OUT_REFUSED);
	}
	mem_free(error);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	char				*text = mem_alloc(len + 1);
	char				*rest = text;
	const char			*name, *model;
	const struct conf_provider	*p;
	struct buf			 input;

	if (text == NULL)
		fatalx("no memory");
	memcpy(text, data, len);
	name = strsep(&rest, " ");
	model = strsep(&rest, "\n");
	buf_init(&input, FUZZ_OUTPUT_MAX);
	if (rest != NULL && (p = conf_find_provider(shipped, name)) != NULL &&
	    text_valid_len(model, strlen(model)) == strlen(model) &&
	    jtext_clean(rest, strlen(rest), &input) == 0) {
		check(p->provider, model, &input);
		check_cap(p->provider, model, rest);
	}
	buf_done(&input);
	mem_free(text);
	return 0;
}
