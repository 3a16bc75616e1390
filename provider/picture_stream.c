/*
 * picture_stream.c - recognizes an input that asks for a streamed picture.
 *
 * Owns nothing.  The pictures in a stream's events are not saved as files, so a
 * task would pay for one and deliver none.
 */
#include "provider/picture_stream.h"

#include <fnmatch.h>
#include <string.h>

#include "common/err.h"
#include "common/scope.h"
#include "provider/json.h"
#include "provider/parts.h"

/* A form's field may be given as text. */
static bool
is_true(struct jtext value)
{
	static const char *const words[] = { "true", "True", "1", NULL };

	if (jtext_type(value) == JTEXT_BOOL)
		return *value.at == 't';
	return json_is_among(value, words);
}

/* OpenAI's API for images, or one that responds like it. */
static bool
is_image_api(const struct provider *p)
{
	const struct artifact_rules *rules = &p->result_rules.artifacts;

	for (size_t i = 0; i < rules->count; i++) {
		const struct selector *s = &rules->v[i].selector;

		if (s->count == 0)
			continue;
		if (strcmp(s->segments[s->count - 1], "b64_json") == 0)
			return true;
	}
	return false;
}

/* Whether the value, or an element of it, has one of these names or types. */
static bool
names_any(struct jtext value, const char *const *names)
{
	struct jtext_iter it;
	struct jtext element = { 0 };

	if (jtext_type(value) != JTEXT_ARRAY)
		return json_is_among(json_at(value, "type"), names);
	jtext_iter_init(&it, value);
	while (jtext_iter_next(&it, NULL, &element)) {
		if (jtext_type(element) == JTEXT_OBJECT)
			element = json_at(element, "type");
		if (json_is_among(element, names))
			return true;
	}
	return false;
}

/* Of the models that make media, those of sound and video are left out. */
static bool
is_picture_model(const struct provider *p, const char *model)
{
	static const char *const others[] = { "tts", "lyria", "omni", NULL };
	const struct words *patterns = &p->answer.media_models;

	if (model == NULL)
		return false;
	for (size_t i = 0; others[i] != NULL; i++)
		if (strcasestr(model, others[i]) != NULL)
			return false;
	for (size_t i = 0; i < patterns->count; i++)
		if (fnmatch(patterns->v[i], model, FNM_CASEFOLD) == 0)
			return true;
	return false;
}

static bool
is_asked(const struct provider *p, const char *model, struct jtext input)
{
	static const char *const tools[] = { "image_generation", NULL };
	static const char *const images[] = { "image", "IMAGE", NULL };
	struct jtext modalities;

	if (!is_true(json_at(input, "stream")))
		return false;
	if (is_image_api(p))
		return true;
	if (names_any(json_at(input, "tools"), tools))
		return true;
	if (names_any(json_at(input, "response_format"), images))
		return true;
	modalities = json_at(input, "modalities");
	if (jtext_is_empty(modalities))
		modalities = json_at(input, "response_modalities");
	if (!jtext_is_empty(modalities))
		return names_any(modalities, images);
	return is_picture_model(p, model);
}

int
picture_stream_is_asked(const struct provider *p,
    const struct task_context *task)
{
	if (task->input == NULL ||
	    memmem(task->input, task->input_len, "stream", 6) == NULL)
		return 0;

	SCOPED_BUF struct buf clean = { .max = 6 * task->input_len + 64 };
	const int rc = jtext_clean(task->input, task->input_len, &clean);

	if (rc == PO_ENOMEM)
		return rc;
	if (rc != 0)
		return 0;	/* building the request reports that */
	return is_asked(p, task->model, jtext_of(&clean));
}
