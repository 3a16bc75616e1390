/*
 * replay_bound.c - which filed receipts a database can lack.
 *
 * Each heartbeat records this host's time in the database, so a copy says until
 * when it has everything (replay_bound.sql).  That holds only if
 * the clock has not gone back since, because it also names the receipts'
 * folders.  Owns <state_dir>/clock_peak: the latest time from which it did.
 */
#include "supervisor/session/history.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "common/err.h"
#include "common/fdutil.h"
#include "common/mem.h"
#include "common/num.h"
#include "common/receipt/receipt.h"
#include "common/scope.h"
#include "supervisor/supervisor.h"

#define FILE_NAME	"clock_peak"
#define FILE_MAX	32
#define MARGIN_S	86400
#define SET_BACK_S	60

/* 0 if the clock never went back.  An unreadable file counts as the present. */
static int64_t
read_peak(const char *state_dir)
{
	SCOPED_TEXT char *path = mem_printf("%s/" FILE_NAME, state_dir);
	SCOPED_TEXT char *text = NULL;
	int64_t peak = 0;

	if (path == NULL)
		return (int64_t)time(NULL);

	const int err = fd_read_file(path, FILE_MAX, &text, NULL);

	if (err == PO_EIO && errno == ENOENT)
		return 0;
	if (err != 0)
		return (int64_t)time(NULL);
	text[strcspn(text, "\n")] = '\0';
	if (num_parse_i64(text, 0, INT64_MAX, &peak) != 0)
		return (int64_t)time(NULL);
	return peak;
}

int
replay_bound_note_clock(const struct super *super)
{
	const char *state_dir = super->conf->state_dir;
	const int64_t before = super->history.noted_at;
	char text[FILE_MAX];

	if ((int64_t)time(NULL) >= before - SET_BACK_S)
		return 0;
	if (read_peak(state_dir) >= before)
		return 0;
	(void)snprintf(text, sizeof(text), "%lld\n", (long long)before);
	return fd_replace_file(state_dir, FILE_NAME, text);
}

int64_t
replay_bound(const struct super *super)
{
	const struct history *h = &super->history;
	const int64_t now = (int64_t)time(NULL);
	const int64_t peak = read_peak(super->conf->state_dir);

	if (h->told_at == 0 || h->told_at > now || h->noted_at > now)
		return RECEIPT_ALL;
	/* The last heartbeat before the jump may have come after noted_at. */
	if (peak != 0 && h->told_at <= peak + MARGIN_S)
		return RECEIPT_ALL;
	return h->told_at - MARGIN_S;
}
