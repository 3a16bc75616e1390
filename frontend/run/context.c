/*
 * context.c - the time zone and the directory of a run attempt.
 *
 * The zone tells the gateway which local times are current.  The directory only
 * shows that two projects use one name, and is no part of any identity.
 */
#include <sys/stat.h>

#include <string.h>
#include <time.h>
#include <unistd.h>

#include "common/codec.h"
#include "common/scope.h"
#include "frontend/run/run.h"

enum { BEFORE_S = 60, AHEAD_S = 28 * 86400 };

static long
offset_s(time_t at)
{
	struct tm local;

	if (localtime_r(&at, &local) == NULL)
		return 0;
	return local.tm_gmtoff;
}

/* Daylight saving time may begin or end while the command runs. */
static void
put_zone(struct buf *query)
{
	time_t low = time(NULL) - BEFORE_S, high = low + AHEAD_S;

	tzset();
	while (high - low > 1) {
		const time_t middle = low + (high - low) / 2;

		if (offset_s(middle) == offset_s(low))
			low = middle;
		else
			high = middle;
	}
	buf_printf(query, "&zone=%ld,%lld,%ld", offset_s(low), (long long)high,
	    offset_s(high));
}

/* A path need not be UTF-8, so it stays encoded in the database. */
void
context_put(const struct attempt *a, struct buf *query)
{
	SCOPED_BUF struct buf encoded = { .max = 3 * TEXT_MAX };
	char path[PATH_MAX];

	put_zone(query);
	if (a->choices.only_replays || getcwd(path, sizeof(path)) == NULL ||
	    strlen(path) > TEXT_MAX)
		return;
	(void)codec_put_percent(&encoded, path, strlen(path), CODEC_COMPONENT);
	buf_puts(query, "&directory=");
	(void)codec_put_percent(query, buf_text(&encoded), buf_left(&encoded),
	    CODEC_COMPONENT);
}

void
context_warn(const struct attempt *a)
{
	const struct jtext last = report_member(a, "last_directory");
	struct stat here, there;

	if (jtext_type(last) != JTEXT_STRING)
		return;

	SCOPED_TEXT char *path =
	    codec_decode_percent(last.at + 1, last.len - 2, NULL);

	if (path == NULL || stat(path, &there) != 0 || stat(".", &here) != 0)
		return;
	if (here.st_dev == there.st_dev && here.st_ino == there.st_ino)
		return;

	SCOPED_TEXT char *shown = term_clean(path);

	(void)fprintf(stderr, "payonce: warning: run %s was last started in "
	    "%s. Both directories share its responses and its limit. If this "
	    "is another project, give it another name, under which its calls "
	    "are bought again.\n", a->name, shown);
}
