/*
 * parts.c - turns the downloaded lines of a vendor batch into outcomes.
 *
 * A short line is read into memory.  The response of a long one passes through
 * a struct body into its row's directory, as it would at full price.  If a row
 * has several lines, the best one is its outcome and the others are attached.
 */
#include "worker/poll/unload.h"

#include <sys/param.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/choice.h"
#include "common/err.h"
#include "common/jout.h"
#include "common/mem.h"
#include "common/scope.h"
#include "common/text.h"
#include "provider/batch/lines.h"
#include "transfer/result.h"

#define SHORT_MAX	(RESULT_MAX - LIM_SMALL)
#define PART_BYTES	(1u << 20)	/* of outcomes */
#define PART_READS	(32 << 20)	/* of lines */
#define PIECE_BYTES	65536
#define OTHER_FILE	100000		/* above the number of any artifact */

struct line {
	struct buf		 clean;		/* of a long one, the rest */
	struct body		 body;
	bool			 is_long;	/* body has its response */
	struct line_verdict	 verdict;
};

struct line_reader {
	struct splitter	 splitter;
	struct body	*body;		/* NULL: the response is skipped */
};

typedef int	piece_taker(void *arg, const char *data, size_t len);

static int
read_pieces(struct poll_task *t, int64_t at, int64_t len, piece_taker *take,
    void *arg)
{
	static char piece[PIECE_BYTES];

	while (len > 0) {
		const ssize_t n = pread(t->unload->fd, piece,
		    (size_t)MIN(len, PIECE_BYTES), at);
		int rc = PO_EIO;

		if (n > 0)
			rc = take(arg, piece, (size_t)n);
		loop_beat_due(t->p->w);
		if (rc != 0)
			return rc;
		at += n;
		len -= n;
	}
	return 0;
}

static int
take_into_buf(void *arg, const char *data, size_t len)
{
	return buf_put(arg, data, len);
}

static int
take_into_file(void *arg, const char *data, size_t len)
{
	return artifact_write(arg, data, len);
}

static int
take_split(void *arg, const char *data, size_t len)
{
	struct line_reader	*r = arg;
	struct jtext		 response;
	const int	 rc = splitter_put(&r->splitter, data, len, &response);

	if (rc != 0 || r->body == NULL || response.len == 0)
		return rc;
	return body_put(r->body, response.at, response.len);
}

static void
line_reader_done(struct line_reader *r)
{
	splitter_done(&r->splitter);
}

/* PO_EINVAL or PO_ERANGE: it is not JSON.  PO_ENOENT: it is blank. */
static int
read_clean(struct poll_task *t, const struct line_place *place,
    struct body *body, struct buf *clean)
{
	SCOPED(line_reader_done) struct line_reader r = { .body = body };
	struct buf *raw = &r.splitter.rest;
	int rc;

	splitter_init(&r.splitter, t->p->w->provider, SHORT_MAX);
	if (place->len > SHORT_MAX)
		rc = read_pieces(t, place->at, place->len, take_split, &r);
	else
		rc = read_pieces(t, place->at, place->len, take_into_buf, raw);
	buf_init(clean, 6 * buf_left(raw) + 64);
	if (rc != 0)
		return rc;
	if (strspn(buf_text(raw), " \t\r") == buf_left(raw))
		return PO_ENOENT;
	return jtext_clean(buf_text(raw), buf_left(raw), clean);
}

static int
index_line(struct poll_task *t, struct line_place place, size_t *unreadable)
{
	struct unload *u = t->unload;
	SCOPED_BUF struct buf clean = {};
	const int rc = read_clean(t, &place, NULL, &clean);

	if (rc == PO_ENOMEM || rc == PO_EIO)
		return rc;
	if (rc != 0) {
		*unreadable += rc != PO_ENOENT;
		return 0;
	}

	const int row = carrier_row_of(t->p->w->provider, t->job.own_id,
	    jtext_of(&clean));

	*unreadable += row < 0;
	u->strangers += row == 0;
	if (row <= 0)
		return 0;
	t->roster->is_ours = true;
	place.row = (uint32_t)row;
	return buf_put(&u->places, &place, sizeof(place));
}

int
parts_index(struct poll_task *t, size_t *ret_unreadable)
{
	static char		 piece[PIECE_BYTES];
	const struct unload	*u = t->unload;
	const int64_t		 end = u->size + u->received;
	struct line_place	 line = { .at = u->size };
	const char		*lf;
	ssize_t			 n;
	int			 rc = 0;

	for (int64_t at = u->size; rc == 0 && at < end; at += n) {
		if ((n = pread(u->fd, piece, (size_t)MIN(end - at, PIECE_BYTES),
		    at)) <= 0)
			return PO_EIO;
		for (lf = piece; rc == 0 && (lf = memchr(lf, '\n',
		    (size_t)(piece + n - lf))) != NULL; lf++) {
			line.len = at + (lf - piece) - line.at;
			rc = index_line(t, line, ret_unreadable);
			line.at += line.len + 1;
		}
		loop_beat_due(t->p->w);
	}
	if (rc != 0)
		return rc;
	line.len = end - line.at;
	return index_line(t, line, ret_unreadable);
}

static int
compare_places(const void *a, const void *b)
{
	const struct line_place	*x = a, *y = b;

	if (x->row != y->row)
		return (x->row > y->row) - (x->row < y->row);
	return (x->at > y->at) - (x->at < y->at);
}

static struct line_place *
places_of(const struct unload *u, size_t *ret_count)
{
	*ret_count = buf_left(&u->places) / sizeof(struct line_place);
	return (void *)u->places.data;
}

size_t
parts_begin(struct poll_task *t)
{
	size_t			 count, i = 0, missing = 0;
	struct line_place	*places = places_of(t->unload, &count);

	if (count > 0)
		qsort(places, count, sizeof(*places), compare_places);
	for (size_t row = 1; row <= t->roster->count; row++) {
		while (i < count && places[i].row < row)
			i++;
		missing += t->roster->rows[row - 1].task != 0 &&
		    (i == count || places[i].row != row);
	}
	return missing;
}

static void
line_done(struct line *l)
{
	buf_done(&l->clean);
	body_done(&l->body);
	line_verdict_done(&l->verdict);
}

/* The caller ends the line in any case. */
static int
line_open(struct poll_task *t, const struct line_place *place, struct line *l)
{
	const struct task_context	 ctx = unload_context(t);
	const struct roster_row		*row = &t->roster->rows[place->row - 1];
	int				 rc;

	l->verdict = (struct line_verdict){ .class = LINE_UNCLEAR };
	body_init(&l->body, t->p->w->state_dir, row->task, row->attempt);
	if ((rc = read_clean(t, place, &l->body, &l->clean)) != 0)
		return rc;
	l->is_long = l->body.len > 0;

	const struct answer long_response = { .body = buf_text(&l->body.text),
	    .body_len = buf_left(&l->body.text),
	    .is_cut = body_is_cut(&l->body) };

	return line_read(t->p->w->provider, &ctx, jtext_of(&l->clean),
	    l->is_long ? &long_response : NULL, &l->verdict);
}

/*
 * Makes files of what is too long for the row.  The row's own poll worker lists
 * them, and "is_priced" keeps it from pricing the response again.
 */
static int
move_to_files(struct poll_task *t, const struct roster_row *row, struct line *l)
{
	struct line_verdict	*v = &l->verdict;
	struct attempt		 of = job_attempt(&t->job, t->p->w);
	char			*priced;
	int			 rc;

	of.task = row->task;
	of.attempt = row->attempt;
	if (v->class == LINE_UNCLEAR) {
		v->class = LINE_PAID;
		v->status = "OUTCOME_UNKNOWN";
		v->reason = "answer_not_judged";
		rc = result_leave(&l->body, &v->response, "it is unclear");
	} else if (v->response.class == POLL_DONE ||
	    v->response.class == POLL_PARK) {
		rc = result_prepare(of, &l->body, &v->response);
	} else
		return 0;
	if (rc != 0 || l->body.path == NULL)
		return rc;
	if (v->class == LINE_RESULT) {
		v->status = "SUBMITTED";
		v->has_files = true;
	}
	if ((priced = mem_printf("%.*s,\"is_priced\":true}",
	    (int)strlen(v->response.result) - 1, v->response.result)) == NULL)
		return PO_ENOMEM;
	mem_free(v->response.result);
	v->response.result = priced;
	return 0;
}

static int
put_line_file(struct poll_task *t, const struct line_place *place, size_t nth,
    struct buf *part)
{
	const struct roster_row *row = &t->roster->rows[place->row - 1];
	struct artifact_file file;
	struct artifact_facts facts;
	int rc = artifact_open(&file, t->p->w->state_dir, row->task,
	    row->attempt, OTHER_FILE + nth, 0);

	if (rc != 0)
		return rc;
	rc = read_pieces(t, place->at, place->len, take_into_file, &file);
	if (rc != 0) {
		artifact_abort(&file);
		return rc;
	}
	if ((rc = artifact_commit(&file, "application/json", &facts)) != 0)
		return rc;

	SCOPED_TEXT char *mark = mem_printf("%s%s", ARTIFACT_MARK, facts.path);

	artifact_facts_done(&facts);
	if (mark == NULL)
		return PO_ENOMEM;
	jout_string(part, "line", mark);
	return 0;
}

static int
take_into_sum(void *arg, const char *data, size_t len)
{
	sha256_add(arg, data, len);
	return 0;
}

static int
digest_line(struct poll_task *t, const struct line_place *place,
    char ret[SHA256_TEXT])
{
	SCOPED(sha256_free) struct evp_md_ctx_st *sum = NULL;
	int rc = sha256_new(&sum);

	if (rc != 0)
		return rc;
	rc = read_pieces(t, place->at, place->len, take_into_sum, sum);
	if (rc != 0)
		return rc;
	return sha256_end(&sum, ret);
}

/* A line that only repeats the outcome is no second charge. */
static int
put_other(struct poll_task *t, const struct line_place *place,
    const struct line_place *best, size_t nth, struct buf *part)
{
	SCOPED(line_done) struct line l = {};
	char own[SHA256_TEXT], other[SHA256_TEXT];
	int rc = line_open(t, place, &l);

	if (rc != 0)
		return rc;
	if ((rc = digest_line(t, place, own)) != 0)
		return rc;
	if ((rc = digest_line(t, best, other)) != 0)
		return rc;
	jout_object(part, NULL);
	if (strcmp(own, other) == 0)
		jout_int(part, "cost", 0);
	else
		jout_raw(part, "cost", text_filled_or(l.verdict.cost, "0"));
	if (place->len <= BODY_MEMORY &&
	    buf_left(part) <= 4 * (size_t)PART_BYTES)
		jout_raw(part, "line", buf_text(&l.clean));
	else if ((rc = put_line_file(t, place, nth, part)) != 0)
		return rc;
	jout_end_object(part);
	return buf_status(part);
}

static int
choose_line(struct poll_task *t, const struct line_place *places, size_t count,
    size_t *ret)
{
	enum line_class best = LINE_UNRUN;

	*ret = 0;
	for (size_t i = 0; count > 1 && i < count; i++) {
		SCOPED(line_done) struct line l = {};
		const int rc = line_open(t, &places[i], &l);

		if (rc != 0)
			return rc;
		if (l.verdict.class > best) {
			best = l.verdict.class;
			*ret = i;
		}
	}
	return 0;
}

/* Attaches the lines of a row other than its best one. */
static int
put_others(struct poll_task *t, const struct line_place *places, size_t count,
    size_t best, struct buf *part)
{
	jout_array(part, "others");
	for (size_t i = 0, nth = 0; i < count; i++) {
		if (i == best)
			continue;

		const int rc = put_other(t, &places[i], &places[best], nth++,
		    part);

		if (rc != 0)
			return rc;
	}
	jout_end_array(part);
	return 0;
}

/* While a file is missing, it may yet hold a better line than a free one. */
static int
put_row(struct poll_task *t, const struct line_place *places, size_t count,
    struct buf *part)
{
	struct unload *u = t->unload;
	struct roster_row *row = &t->roster->rows[places->row - 1];
	struct line l;
	size_t best;
	int rc = choose_line(t, places, count, &best);

	if (rc != 0)
		return rc;
	if ((rc = line_open(t, &places[best], &l)) == 0 && l.is_long)
		rc = move_to_files(t, row, &l);

	const bool is_clear = l.verdict.class != LINE_UNCLEAR;
	const bool is_due = rc == 0 &&
	    (u->is_final || l.verdict.class > LINE_UNCLEAR);

	if (is_due)
		line_put(places->row, &l.verdict, part);
	if (!is_clear && l.verdict.detail != NULL && u->unclear[0] == '\0')
		(void)strlcpy(u->unclear, l.verdict.detail, sizeof(u->unclear));
	line_done(&l);		/* before the other lines take their memory */
	if (!is_due)
		return rc;
	jout_int(part, "task", (int64_t)row->task);
	jout_int(part, "attempt", row->attempt);
	if (is_clear && count > 1 &&
	    (rc = put_others(t, places, count, best, part)) != 0)
		return rc;
	jout_end_object(part);
	if (buf_status(part) != 0)
		return PO_ENOMEM;
	if (is_clear)
		row->task = 0;
	return 0;
}

int
parts_fill(struct poll_task *t, struct buf *part)
{
	struct unload *u = t->unload;
	size_t count;
	const struct line_place *places = places_of(u, &count);
	int64_t bytes = 0;

	jout_object(part, NULL);
	jout_array(part, "lines");
	if (buf_status(part) != 0)
		return PO_ENOMEM;

	const size_t empty = buf_left(part);

	while (u->next_place < count && (buf_left(part) == empty ||
	    (buf_left(part) < PART_BYTES && bytes < PART_READS))) {
		const struct line_place *first = &places[u->next_place];
		size_t n = 0;

		while (u->next_place + n < count && first[n].row == first->row)
			bytes += first[n++].len;
		u->next_place += n;
		if (first->row > t->roster->count ||
		    t->roster->rows[first->row - 1].task == 0)
			continue;

		const int rc = put_row(t, first, n, part);

		if (rc != 0)
			return rc;
	}
	if (buf_left(part) == empty)
		return PO_ENOENT;
	jout_end_array(part);
	jout_end_object(part);
	return buf_status(part);
}
