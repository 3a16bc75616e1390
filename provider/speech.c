/*
 * speech.c - recognizes speech that is delivered as bare samples; see speech.h.
 */
#include "provider/speech.h"

#include <sys/param.h>

#include <stdcountof.h>
#include <stdio.h>
#include <string.h>

#include "common/choice.h"
#include "common/num.h"
#include "common/pcm.h"
#include "common/scope.h"
#include "provider/json.h"

enum { OPENAI_RATE = 24000, TYPE_MAX = 128, INPUT_MAX = 1 << 20 };

static bool
is_openai_model(const char *model)
{
	return model != NULL && (strncmp(model, "gpt-", 4) == 0 ||
	    strncmp(model, "tts-1", 5) == 0);
}

/*
 * The rate of the bare samples that a request asks for: 0 if it is unknown, and
 * -1 if it asks for none.  Other vendors with OpenAI's API have other rates and
 * sample sizes.
 */
static int64_t
rate_in_input(struct jtext input, const char *model)
{
	struct jtext	 rate;
	char		 format[TYPE_MAX] = "";
	int64_t		 n;

	json_copy(json_at(input, "output_format"), format, sizeof(format));
	if (strncmp(format, "pcm_", 4) == 0) {
		if (num_parse_i64(format + 4, 1, PCM_RATE_MAX, &n) != 0)
			return 0;
		return n;
	}
	json_copy(json_at(input, "response_format/mime_type"), format,
	    sizeof(format));
	rate = json_at(input, "response_format/sample_rate");
	if (pcm_from_type(format, &(struct pcm){ 0 }))
		return MAX(json_count(rate), 0);
	if (jtext_is(json_at(input, "response_format"), "pcm") ||
	    jtext_is(json_at(input, "audio/format"), "pcm16"))
		return is_openai_model(model) ? OPENAI_RATE : 0;
	return -1;
}

/* An input with megabytes of attachments is not worth parsing for this. */
static int64_t
requested_rate(const struct task_context *task)
{
	if (task == NULL || task->input == NULL || task->input_len > INPUT_MAX)
		return -1;

	SCOPED_BUF struct buf clean = { .max = 6 * task->input_len + 64 };

	if (jtext_clean(task->input, task->input_len, &clean) != 0)
		return -1;
	return rate_in_input(jtext_of(&clean), task->model);
}

void
speech_describe(struct artifact *a, const char *said, struct jtext part,
    const struct task_context *task)
{
	static const char *const names[] = { "mimeType", "mime_type",
	    "content_type" };
	struct pcm	 pcm = { 0, 1 };
	char		 type[TYPE_MAX];
	int64_t		 asked;
	bool		 is_stated;

	(void)strlcpy(type, text_or_empty(said), sizeof(type));
	for (size_t i = 0; i < countof(names); i++)
		json_copy(jtext_child(part, names[i]), type, sizeof(type));
	is_stated = pcm_from_type(type, &pcm);
	if (!is_stated && type[0] != '\0' &&
	    strcmp(type, "application/octet-stream") != 0)
		return;
	if ((asked = requested_rate(task)) < 0 && !is_stated)
		return;
	if (pcm.rate == 0)
		pcm.rate = json_count(jtext_child(part, "sample_rate"));
	if (pcm.rate <= 0)
		pcm.rate = asked;
	if (json_count(jtext_child(part, "channels")) > 0)
		pcm.channels = json_count(jtext_child(part, "channels"));
	pcm_to_type(pcm, a->type, sizeof(a->type));
}
