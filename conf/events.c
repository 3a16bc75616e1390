/*
 * events.c - who is told of events: webhook sections, and the kind "alert".
 *
 * A webhook becomes an unpaid kind named webhook-NAME.
 */
#include <string.h>

#include "common/choice.h"
#include "common/err.h"
#include "common/mem.h"
#include "conf/conf.h"
#include "conf/parse.h"

enum { TIMEOUT_S = 30, CONCURRENCY = 4, ATTEMPTS = 84, TEXT_MAX = 256 };

static const char *const	names[] = { "task.succeeded", "task.failed",
    "task.canceled", "task.parked", "job.ended", "kind.held",
    "budget.threshold", NULL };

/* A word is an event's name or one of its two parts. */
static unsigned int
events_of(const char *word)
{
	const size_t	 len = strlen(word);
	unsigned int	 i, bits = 0;

	for (i = 0; names[i] != NULL; i++)
		if (strcmp(strchr(names[i], '.') + 1, word) == 0 ||
		    (strncmp(names[i], word, len) == 0 &&
		    strchr(".", names[i][len]) != NULL))
			bits |= 1U << i;
	return bits;
}

void
events_read(struct parse *p, cfg_t *sec, struct conf_kind *k)
{
	const unsigned int	 count = cfg_size(sec, "events");
	const int		 line = parse_line(p,
				    cfg_getopt(sec, "events"));
	const char		*word;
	char			 text[TEXT_MAX] = "";
	unsigned int		 i, bits = count > 0 ? 0 : ~0U;

	if (count == 0 && !k->is_webhook)
		return;
	if (!k->is_webhook && (k->command == NULL ||
	    strcmp(cfg_title(sec), "alert") != 0))
		problem_add(p->problems, p->path, line, "events: expected only "
		    "in a webhook or in the local kind alert");
	for (i = 0; i < count; i++) {
		word = cfg_getnstr(sec, "events", i);
		bits |= events_of(word);
		if (events_of(word) == 0)
			problem_add(p->problems, p->path, line, "events: "
			    "expected task.succeeded, task.failed, "
			    "task.canceled, task.parked, job.ended, kind.held "
			    "or budget.threshold, found \"%.60s\"", word);
	}
	for (i = 0; names[i] != NULL; i++)
		if ((bits >> i & 1) != 0) {
			(void)strlcat(text, ",", sizeof(text));
			(void)strlcat(text, names[i], sizeof(text));
		}
	if ((k->events = mem_printf("{%s}", text + 1)) == NULL)
		p->problems->rc = PO_ENOMEM;
}

void
events_read_webhook(struct parse *p, cfg_t *sec, struct conf *conf)
{
	const char		*url = parse_text(sec, "url");
	const char		*title = cfg_title(sec);
	struct conf_kind	*k = &conf->kinds[conf->nkinds++];

	*k = (struct conf_kind){ .is_webhook = true, .timeout_s = TIMEOUT_S,
	    .concurrency = CONCURRENCY, .max_requeues = ATTEMPTS - 1,
	    .line = parse_first_line(p, sec),
	    .name = mem_printf("webhook-%s", title),
	    .command = mem_array(2, sizeof(char *)) };
	if (k->name == NULL || k->command == NULL ||
	    (k->command[0] = mem_strdup(text_or_empty(url))) == NULL) {
		p->problems->rc = PO_ENOMEM;
		return;
	}
	if (strlen(title) > 50 || conf_find_kind(conf, k->name) != k ||
	    title[strspn(title, "abcdefghijklmnopqrstuvwxyz0123456789_-")] != 0)
		problem_add(p->problems, p->path, k->line, "webhook: expected "
		    "a name of up to 50 of a-z, 0-9, _ and -, and no kind "
		    "webhook-NAME, found \"%.60s\"", title);
	if (url == NULL || strchr(url, ' ') != NULL || (strncmp(url, "http://",
	    7) != 0 && strncmp(url, "https://", 8) != 0))
		problem_add(p->problems, p->path, k->line, "webhook %.60s: "
		    "expected a url such as \"https://app.example/hook\"",
		    title);
	events_read(p, sec, k);
}
