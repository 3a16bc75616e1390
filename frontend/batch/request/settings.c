/*
 * settings.c - --set NAME=VALUE: members that are merged into each input.
 */
#include <string.h>

#include "common/err.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "common/text.h"
#include "frontend/batch/batch.h"
#include "frontend/lib/command/json_text.h"

/* "a.b=1" becomes {"a":{"b":1}}.  A value that is not JSON is a string. */
static int
put_setting(struct buf *out, const char *name, const char *value)
{
	const size_t len = strcspn(name, ".="), before = buf_left(out);
	int rc;

	if (name == value) {
		if ((rc = jtext_clean(value, strlen(value), out)) != PO_EINVAL)
			return rc;
		buf_truncate(out, before);
		if (*value == '[' || (*value == '{' && value[1] != '{'))
			return PO_EINVAL;
		return text_put_json(out, value, strlen(value));
	}
	if (len == 0)
		return PO_EINVAL;
	buf_putc(out, '{');
	text_put_json(out, name, len);
	buf_putc(out, ':');
	if ((rc = put_setting(out, name + len + 1, value)) != 0)
		return rc;
	buf_putc(out, '}');
	return buf_status(out);
}

int
settings_put(struct batch *b, const char *const *words, struct buf *out)
{
	for (; *words != NULL; words++) {
		const char	*equals = strchr(*words, '=');

		if (equals == NULL || equals - *words > 100 ||
		    buf_putc(out, buf_left(out) == 0 ? '[' : ',') != 0 ||
		    put_setting(out, *words, equals + 1) != 0 ||
		    (words[1] == NULL && buf_putc(out, ']') != 0))
			return cli_usage(b->cli, "--set %s: expected "
			    "NAME=VALUE, with a word or valid JSON", *words);
	}
	return 0;
}

int
settings_parse(struct batch *b, const char *const *words)
{
	return settings_put(b, words, &b->request.settings);
}

int
settings_limit(struct batch *b, int64_t tokens)
{
	const struct jtext	 name = prompt_limit_name(b);
	char			 word[160];

	if (name.at == NULL) {
		cli_fail(b->cli, "name the API's own member with --set", "the "
		    "kind does not take --max-tokens: its provider file has no "
		    "prompt.max_tokens");
		return EXIT_CODE_FAILED;
	}
	(void)snprintf(word, sizeof(word), "%.*s=%lld", name.len > 100 ? 100 :
	    (int)name.len - 2, name.at + 1, (long long)tokens);
	return settings_put(b, (const char *[]){ word, NULL },
	    &b->request.token_limit);
}

static int	merge(struct jtext base, struct jtext over, struct buf *out);

/* With is_added, the members of over that base lacks; else those of base. */
static int
put_members(struct jtext base, struct jtext over, bool is_added,
    struct buf *out)
{
	struct jtext_iter it;
	struct jtext key, value;

	jtext_iter_init(&it, is_added ? over : base);
	while (jtext_iter_next(&it, &key, &value)) {
		SCOPED_TEXT char *name = json_text_dup(key);
		const struct jtext other = jtext_child(over, name);

		if (jtext_type(other) == JTEXT_NULL ||
		    (is_added && jtext_child(base, name).at != NULL))
			continue;
		if (fill_prefix(out, name) != 0)
			return PO_ENOMEM;
		if (is_added || other.at == NULL)
			buf_put(out, value.at, value.len);
		else if (merge(value, other, out) != 0)
			return PO_ENOMEM;
	}
	return buf_status(out);
}

/* As a JSON merge patch: objects are merged, and null removes a member. */
static int
merge(struct jtext base, struct jtext over, struct buf *out)
{
	if (jtext_type(base) != JTEXT_OBJECT ||
	    jtext_type(over) != JTEXT_OBJECT)
		return buf_put(out, over.at, over.len);
	if (buf_putc(out, '{') != 0 || put_members(base, over, false, out) != 0)
		return PO_ENOMEM;
	if (put_members(base, over, true, out) != 0)
		return PO_ENOMEM;
	return buf_putc(out, '}');
}

int
settings_apply(struct batch *b, const struct buf *settings, struct row *r,
    struct buf *input)
{
	struct jtext_iter it;
	struct jtext setting;

	if (buf_left(settings) == 0)
		return 0;
	jtext_iter_init(&it, jtext_of(settings));
	while (jtext_iter_next(&it, NULL, &setting)) {
		SCOPED_BUF struct buf filled = { .max = INPUT_BYTES_MAX };
		struct buf merged = { .max = INPUT_BYTES_MAX };
		int rc = fill_template(b, r, setting, &filled);

		if (rc == 0)
			rc = merge(jtext_of(input), jtext_of(&filled), &merged);
		buf_done(input);
		*input = merged;
		if (rc != 0)
			return rc;
	}
	return 0;
}

int
settings_complete_steps(const struct batch *b, struct buf *job)
{
	const char *model = b->request.step_model;
	SCOPED_BUF struct buf patch = {}, merged = {};
	struct jtext_iter it;
	struct jtext name, step;

	if (model == NULL)
		return 0;
	buf_init(&patch, INPUT_BYTES_MAX);
	buf_init(&merged, INPUT_BYTES_MAX);
	buf_puts(&patch, "{\"steps\":{");
	jtext_iter_init(&it, jtext_child(jtext_of(job), "steps"));
	while (jtext_iter_next(&it, &name, &step)) {
		if (jtext_child(step, "model").at != NULL)
			continue;
		(void)fill_prefix(&patch, NULL);
		buf_printf(&patch, "%.*s:{\"model\":", (int)name.len, name.at);
		(void)text_put_json(&patch, model, strlen(model));
		buf_putc(&patch, '}');
	}
	buf_puts(&patch, "}}");
	if (buf_status(&patch) != 0 ||
	    merge(jtext_of(job), jtext_of(&patch), &merged) != 0)
		return PO_ENOMEM;
	buf_reset(job);
	return buf_put(job, buf_text(&merged), buf_left(&merged));
}
