/*
 * receipt.c - one receipt: written by a worker, read by a supervisor after it.
 *
 * Owns the format of the lines (version 1) and the open, locked file of a
 * living worker.  Must not decide whether a request may leave; it only refuses
 * where the file speaks against it.  Reading takes no lock: a worker that
 * starts meanwhile would be turned away.
 */
#include "common/receipt/receipt.h"

#include <sys/stat.h>

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/err.h"
#include "common/fdutil.h"
#include "common/jtext.h"
#include "common/mem.h"
#include "common/num.h"
#include "common/receipt/receipt_file.h"
#include "common/text.h"
#include "common/timestamp.h"

#define RECEIPT_VERSION		1
#define RECEIPT_FILE_MAX	(64u << 20)
#define RECEIPT_FILE_MODE	0640
/* A file with less takes another attempt, so that all parts end before this. */
#define RECEIPT_GOES_ON		(64 << 10)
/* The intent that follows them may have a long order. */
#define PARTS_MAX		(RECEIPT_GOES_ON + (48 << 10))
#define RECEIPT_STORED		"{\"v\":1,\"event\":\"stored\""
#define RECEIPT_BEGIN		"{\"v\":1,\"event\":\"intent\""
#define RECEIPT_TOKEN		",\"token\":"	/* behind task and attempt */

struct receipt {
	int	 fd;		/* holds the lock */
	int64_t	 task;
	int	 attempt;
	char	*state_dir;
	off_t	 good_len;	/* whole lines; a hint may not be on the disk */
	bool	 is_dirty;	/* there may be bytes behind good_len */
	bool	 is_bought;	/* an id or a result is in it */
};

/* What a line tells. */
enum event {
	EVENT_INTENT,
	EVENT_MARKED,
	EVENT_OUTCOME,
	EVENT_STORED	/* the end of a part */
};

/* A text in a line, and its place in the facts. */
struct member {
	const char	*name;
	size_t		 offset;	/* of the char * in receipt_facts */
};

static const char *const class_names[RECEIPT_CLASS_MAX] = {
	[RECEIPT_INTENT] = "intent",
	[RECEIPT_UNSENT] = "unsent",
	[RECEIPT_SUBMITTED] = "submitted",
	[RECEIPT_RESULT] = "result",
	[RECEIPT_REJECTED] = "rejected",
	[RECEIPT_THROTTLED] = "throttled",
	[RECEIPT_ACCOUNT] = "account",
	[RECEIPT_UNKNOWN] = "unknown",
};

/* By line, in the order in which a person reads them. */
#define MEMBER(f)	{ #f, offsetof(struct receipt_facts, f) }

static const struct member intent_members[] = {
	MEMBER(own_id),
	MEMBER(kind),
	MEMBER(provider),
	MEMBER(incarnation),
	{ "system", offsetof(struct receipt_facts, system_id) },
	MEMBER(host),
	MEMBER(order),
	{ NULL, 0 }
};

static const struct member outcome_members[] = {
	MEMBER(request_id),
	MEMBER(poll_url),
	MEMBER(result_url),
	MEMBER(cancel_url),
	MEMBER(result),
	MEMBER(cost),
	MEMBER(currency),
	MEMBER(reason),
	MEMBER(detail),
	{ NULL, 0 }
};

static int	start(const char *state_dir,
		    const struct receipt_facts *intent, bool may_be_sent,
		    struct receipt **spare, struct receipt **ret);
static bool	take_name(struct receipt *spare, const char *path);
static int	create(const char *state_dir, const char *path,
		    const struct receipt_facts *intent, bool may_be_sent,
		    struct receipt **ret);
static int	open_locked(const char *state_dir, const char *path,
		    int *ret_fd);
static int	lock_file(int fd);
static bool	is_at(int fd, const char *path);
static int	take_over(struct receipt *r, const char *path,
		    const struct receipt_facts *intent, bool may_be_sent);
static int	append_line(struct receipt *r, const struct buf *line,
		    bool is_synced);
static int	put_intent(struct buf *b, const struct receipt_facts *f);
static int	put_marked(struct buf *b);
static int	put_stored(struct buf *b);
static int	put_outcome(struct buf *b, const struct receipt_facts *f);
static int	put_members(struct buf *b, const struct member *m,
		    const struct receipt_facts *f);
static int	put_end(struct buf *b);
static bool	is_complete(const struct receipt_facts *f);
static char	**member_at(const struct receipt_facts *f,
		    const struct member *m);
static int	load(const char *path, bool is_named, int64_t task,
		    int attempt, struct receipt_facts *ret);
static size_t	part_end(const char *text, size_t len, size_t from);
static const char *whole_line(const char *text, size_t len,
		    size_t *ret_len);
static bool	is_other_intent(const char *first, const char *line,
		    size_t len);
static int	part_of(const char *text, size_t len, int64_t *ret_task,
		    int *ret_attempt);
static void	find_part(const char *text, size_t len, bool is_named,
		    int64_t task, int attempt, size_t *ret_from,
		    size_t *ret_to);
static int	clean_line(const char *line, size_t len, struct buf *clean);
static int	read_line(struct jtext o, struct receipt_facts *f,
		    bool is_first, enum event *ret);
static int	read_intent(struct jtext o, struct receipt_facts *f);
static int	read_outcome(struct jtext o, struct receipt_facts *f);
static int	read_members(struct jtext o, const struct member *m,
		    struct receipt_facts *f);
static int	read_number(struct jtext o, const char *name, int64_t min,
		    int64_t max, int64_t *ret);
static void	follow(struct receipt_trail *trail, enum event event,
		    const struct receipt_facts *f,
		    const struct receipt_facts *here);
static bool	is_same_history(const struct receipt_facts *a,
		    const struct receipt_facts *b);
static bool	is_same(const char *a, const char *b);

int
receipt_open(const char *state_dir, const struct receipt_facts *intent,
    struct receipt **spare, struct receipt **ret)
{
	return start(state_dir, intent, false, spare, ret);
}

int
receipt_reopen(const char *state_dir, const struct receipt_facts *intent,
    struct receipt **ret)
{
	return start(state_dir, intent, true, NULL, ret);
}

void
receipt_note_marked(struct receipt *r)
{
	struct buf line;

	buf_init(&line, RECEIPT_FILE_MAX);
	if (put_marked(&line) == 0)
		(void)append_line(r, &line, false);	/* a hint */
	buf_done(&line);
}

int
receipt_write_outcome(struct receipt *r, const struct receipt_facts *outcome)
{
	struct buf line;
	int rc = 0;

	buf_init(&line, RECEIPT_FILE_MAX);
	if ((rc = put_outcome(&line, outcome)) == 0)
		rc = append_line(r, &line, true);
	if (rc == 0 && (outcome->class == RECEIPT_SUBMITTED ||
	    outcome->class == RECEIPT_RESULT))
		r->is_bought = true;
	buf_done(&line);
	return rc;
}

/* Nobody else starts an attempt that has bought something: its name is free. */
void
receipt_keep(struct receipt **r, struct receipt **spare)
{
	struct buf line;
	int rc = PO_EINVAL;

	buf_init(&line, RECEIPT_FILE_MAX);
	if ((*r)->is_bought && (*r)->good_len < RECEIPT_GOES_ON &&
	    *spare == NULL && (rc = put_stored(&line)) == 0)
		rc = append_line(*r, &line, false);
	buf_done(&line);
	if (rc < 0) {
		receipt_close(r, true);
		return;
	}
	*spare = *r;
	*r = NULL;
}

void
receipt_close(struct receipt **r, bool is_stored)
{
	int saved = errno;

	if (*r == NULL)
		return;
	/*
	 * A failed move costs nothing: the next start finds the receipt open,
	 * the database answers that it knows, and it moves then.
	 */
	if (is_stored)
		(void)receipt_move_to_hour((*r)->state_dir, (*r)->task,
		    (*r)->attempt);
	fd_close(&(*r)->fd);
	mem_free((*r)->state_dir);
	mem_free(*r);
	*r = NULL;
	errno = saved;
}

void
receipt_note_unsent(const char *state_dir, int64_t task, int attempt,
    int64_t token)
{
	static char reason[] = "worker_died";
	const struct receipt_facts unsent = { .class = RECEIPT_UNSENT,
	    .reason = reason };
	struct receipt_facts f = { 0 };
	struct receipt *r = NULL;
	struct buf line;
	char *path = receipt_path(state_dir, "open", task, attempt);

	buf_init(&line, RECEIPT_FILE_MAX);
	if (path != NULL && receipt_read(state_dir, task, attempt, &f) == 0 &&
	    f.token == token && f.class == RECEIPT_INTENT && !f.may_have_left &&
	    put_outcome(&line, &unsent) == 0 &&
	    create(state_dir, path, &f, false, &r) == 0)
		(void)append_line(r, &line, false);
	receipt_close(&r, false);
	receipt_facts_done(&f);
	buf_done(&line);
	mem_free(path);
}

int
receipt_read(const char *state_dir, int64_t task, int attempt,
    struct receipt_facts *ret)
{
	return receipt_read_in(state_dir, "open", task, attempt, task, attempt,
	    ret);
}

int
receipt_read_in(const char *state_dir, const char *folder, int64_t name_task,
    int name_attempt, int64_t task, int attempt, struct receipt_facts *ret)
{
	char *path = receipt_path(state_dir, folder, name_task, name_attempt);
	int rc = PO_ENOMEM;

	if (path != NULL)
		rc = load(path, task == name_task && attempt == name_attempt,
		    task, attempt, ret);
	if (rc == PO_EINVAL && (rc = receipt_set_aside(state_dir, folder,
	    strrchr(path, '/') + 1)) == 0)
		rc = PO_EINVAL;
	mem_free(path);
	return rc;
}

int
receipt_parse(const char *text, size_t len, int64_t task, int attempt,
    const struct receipt_facts *here, struct receipt_facts *ret,
    struct receipt_trail *ret_trail)
{
	struct buf clean;
	struct receipt_facts f = { .task = task, .attempt = attempt };
	struct receipt_trail trail = { 0 };
	const char *line = NULL;
	enum event event = EVENT_INTENT;
	size_t at = 0, n = 0;
	int rc = 0;

	buf_init(&clean, 6 * len + 16);		/* all that it can become */
	while ((line = whole_line(text + at, len - at, &n)) != NULL) {
		at = (size_t)(line - text) + n + 1;
		rc = clean_line(line, n, &clean);
		if (rc == 0)
			rc = read_line(jtext_of(&clean), &f,
			    trail.good_len == 0, &event);
		if (rc < 0)
			goto out;
		follow(&trail, event, &f, here);
		trail.good_len = at;
	}
	f.may_have_left = trail.is_marked || trail.has_unknown;
	*ret = f;
	f = (struct receipt_facts){ 0 };
	if (ret_trail != NULL)
		*ret_trail = trail;
out:
	receipt_facts_done(&f);
	buf_done(&clean);
	return rc;
}

const char *
receipt_class_name(enum receipt_class class)
{
	return (unsigned int)class < RECEIPT_CLASS_MAX ?
	    class_names[class] : "?";
}

void
receipt_facts_done(struct receipt_facts *f)
{
	const struct member *m = NULL;

	for (m = intent_members; m->name != NULL; m++)
		mem_free(*member_at(f, m));
	for (m = outcome_members; m->name != NULL; m++)
		mem_free(*member_at(f, m));
	*f = (struct receipt_facts){ 0 };
}

static int
start(const char *state_dir, const struct receipt_facts *intent,
    bool may_be_sent, struct receipt **spare, struct receipt **ret)
{
	struct receipt *r = NULL;
	struct buf line;
	char *path = receipt_path(state_dir, "open", intent->task,
	    intent->attempt);
	char *folder = receipt_path_folder(state_dir, "open");
	bool is_old = false;
	int rc = 0;

	buf_init(&line, RECEIPT_FILE_MAX);
	if (path == NULL || folder == NULL) {
		rc = PO_ENOMEM;
		goto out;
	}
	if (spare != NULL && *spare != NULL) {
		is_old = take_name(*spare, path);
		if (is_old) {
			r = *spare;
			*spare = NULL;
		} else
			receipt_close(spare, true);
	}
	if (!is_old &&
	    (rc = create(state_dir, path, intent, may_be_sent, &r)) < 0)
		goto out;
	r->task = intent->task;
	r->attempt = intent->attempt;
	if ((rc = put_intent(&line, intent)) < 0 ||
	    (rc = append_line(r, &line, true)) < 0 ||
	    (!is_old && (rc = fd_sync_dir(folder)) < 0))
		goto out;
	*ret = r;
	r = NULL;
out:
	receipt_close(&r, false);
	mem_free(folder);
	mem_free(path);
	buf_done(&line);
	return rc;
}

/*
 * The file of the last attempt goes on with this one, and is named after it.
 * Nothing syncs the folder: where the power fails the file may have its old
 * name, and what it says last tells the right one (receipt_each_part()).
 * False: there is a file of this attempt already, or a supervisor has filed
 * ours meanwhile, or this file system cannot do it.
 */
static bool
take_name(struct receipt *spare, const char *path)
{
	char *old = receipt_path(spare->state_dir, "open", spare->task,
	    spare->attempt);
	bool is_taken = old != NULL && is_at(spare->fd, old) &&
	    renameat2(AT_FDCWD, old, AT_FDCWD, path, RENAME_NOREPLACE) == 0;

	mem_free(old);
	spare->is_bought = false;
	return is_taken;
}

static int
create(const char *state_dir, const char *path,
    const struct receipt_facts *intent, bool may_be_sent, struct receipt **ret)
{
	struct receipt *r = mem_alloc(sizeof(*r));
	int rc = PO_ENOMEM;

	if (r == NULL)
		return rc;
	r->fd = -1;
	if ((r->state_dir = mem_strdup(state_dir)) != NULL)
		rc = open_locked(state_dir, path, &r->fd);
	if (rc == 0)
		rc = take_over(r, path, intent, may_be_sent);
	if (rc < 0)
		receipt_close(&r, false);
	*ret = r;
	return rc;
}

static int
open_locked(const char *state_dir, const char *path, int *ret_fd)
{
	int fd = -1, rc = 0, tries = 0;

	/*
	 * Between our open and our lock the supervisor may have moved the
	 * file away; then the name is free or stands for another file.
	 */
	for (tries = 0; tries < 3; tries++) {
		fd = open(path, O_RDWR | O_CREAT | O_APPEND | O_CLOEXEC |
		    O_NOFOLLOW | O_NONBLOCK, RECEIPT_FILE_MODE);
		if (fd == -1 && errno == ENOENT) {
			if ((rc = receipt_prepare(state_dir, NULL)) < 0)
				return rc;
			continue;
		}
		if (fd == -1)
			return PO_EIO;
		if ((rc = lock_file(fd)) < 0) {
			fd_close(&fd);
			return rc;
		}
		if (is_at(fd, path)) {
			*ret_fd = fd;
			return 0;
		}
		fd_close(&fd);
	}
	return PO_EBUSY;
}

static int
lock_file(int fd)
{
	struct flock lock = { .l_type = F_WRLCK, .l_whence = SEEK_SET };

	while (fcntl(fd, F_OFD_SETLK, &lock) == -1) {
		if (errno == EAGAIN || errno == EACCES)
			return PO_EBUSY;
		if (errno != EINTR)
			return PO_EIO;
	}
	return 0;
}

static bool
is_at(int fd, const char *path)
{
	struct stat ours = { 0 }, named = { 0 };

	return fstat(fd, &ours) == 0 && lstat(path, &named) == 0 &&
	    ours.st_dev == named.st_dev && ours.st_ino == named.st_ino;
}

/* take_over() reads what is there and cuts off a torn line. */
static int
take_over(struct receipt *r, const char *path,
    const struct receipt_facts *intent, bool may_be_sent)
{
	struct receipt_facts facts = { 0 };
	struct receipt_trail trail = { 0 };
	struct stat st = { 0 };
	char *text = NULL;
	size_t len = 0, from = 0, to = 0;
	int rc = 0;

	if (fstat(r->fd, &st) == -1)
		return PO_EIO;
	if (!S_ISREG(st.st_mode))
		return PO_EEXIST;
	if (st.st_size == 0)
		return 0;
	rc = fd_read_file(path, RECEIPT_FILE_MAX, &text, &len);
	if (rc == 0) {
		find_part(text, len, true, intent->task, intent->attempt,
		    &from, &to);
		rc = receipt_parse(text + from, to - from, intent->task,
		    intent->attempt, intent, &facts, &trail);
	}
	mem_free(text);
	if (rc == PO_EINVAL || rc == PO_ERANGE)
		return PO_EEXIST;	/* damaged: who knows what it says */
	if (rc < 0)
		return rc;
	receipt_facts_done(&facts);
	if (trail.has_bought)
		return PO_EEXIST;
	if (!may_be_sent && (trail.has_unknown || trail.has_foreign ||
	    trail.is_marked))
		return PO_EEXIST;
	r->good_len = (off_t)(from + trail.good_len);
	r->is_dirty = st.st_size != r->good_len;
	return 0;
}

/*
 * A failed write or fdatasync may leave any part of the line; and after a
 * failed fdatasync the kernel calls lost pages clean.  So the line is always
 * written anew behind what was known to be good.
 */
static int
append_line(struct receipt *r, const struct buf *line, bool is_synced)
{
	if (r->is_dirty && ftruncate(r->fd, r->good_len) == -1)
		return PO_EIO;
	r->is_dirty = true;
	if (fd_write_all(r->fd, buf_head(line), buf_left(line)) < 0 ||
	    (is_synced && fdatasync(r->fd) == -1)) {
		int saved = errno;

		if (ftruncate(r->fd, r->good_len) == 0)
			r->is_dirty = false;
		errno = saved;
		return PO_EIO;
	}
	r->is_dirty = false;
	r->good_len += (off_t)buf_left(line);
	return 0;
}

static int
put_intent(struct buf *b, const struct receipt_facts *f)
{
	if (buf_printf(b, "{\"v\":%d,\"event\":\"intent\",\"task\":%lld,"
	    "\"attempt\":%d,\"token\":%lld,\"created_us\":%lld,"
	    "\"timeline\":%lld", RECEIPT_VERSION, (long long)f->task,
	    f->attempt, (long long)f->token, (long long)f->created_us,
	    (long long)f->timeline) < 0 ||
	    put_members(b, intent_members, f) < 0)
		return PO_ENOMEM;
	return put_end(b);
}

static int
put_marked(struct buf *b)
{
	if (buf_printf(b, "{\"v\":%d,\"event\":\"marked\"",
	    RECEIPT_VERSION) < 0)
		return PO_ENOMEM;
	return put_end(b);
}

static int
put_stored(struct buf *b)
{
	return buf_puts(b, RECEIPT_STORED) < 0 ? PO_ENOMEM : put_end(b);
}

static int
put_outcome(struct buf *b, const struct receipt_facts *f)
{
	if (f->class == RECEIPT_INTENT ||
	    (unsigned int)f->class >= RECEIPT_CLASS_MAX ||
	    !is_complete(f))
		return PO_EINVAL;
	if (buf_printf(b, "{\"v\":%d,\"event\":\"outcome\",\"class\":\"%s\"",
	    RECEIPT_VERSION, class_names[f->class]) < 0)
		return PO_ENOMEM;
	if (f->http_status != 0 &&
	    buf_printf(b, ",\"http_status\":%d", f->http_status) < 0)
		return PO_ENOMEM;
	if (put_members(b, outcome_members, f) < 0)
		return PO_ENOMEM;
	return put_end(b);
}

static int
put_members(struct buf *b, const struct member *m,
    const struct receipt_facts *f)
{
	const char *s = NULL;

	for (; m->name != NULL; m++) {
		if ((s = *member_at(f, m)) == NULL)
			continue;
		if (buf_printf(b, ",\"%s\":", m->name) < 0 ||
		    text_put_json(b, s, strlen(s)) < 0)
			return PO_ENOMEM;
	}
	return 0;
}

static int
put_end(struct buf *b)
{
	struct timespec now = { 0 };
	struct tm tm = { 0 };

	(void)clock_gettime(CLOCK_REALTIME, &now);	/* only for people */
	(void)gmtime_r(&now.tv_sec, &tm);
	return buf_printf(b,
	    ",\"at\":\"%04d-%02d-%02dT%02d:%02d:%02d.%03ldZ\"}\n",
	    tm.tm_year + 1900, tm.tm_mon + 1, tm.tm_mday, tm.tm_hour,
	    tm.tm_min, tm.tm_sec, now.tv_nsec / 1000000);
}

static bool
is_complete(const struct receipt_facts *f)
{
	const char *need = f->class == RECEIPT_SUBMITTED ? f->request_id :
	    f->class == RECEIPT_RESULT ? f->result : "nothing";

	return need != NULL && *need != '\0';
}

/*
 * Gives the place of a text in the facts.  Only their owner writes there, so
 * that the const can be dropped.
 */
static char **
member_at(const struct receipt_facts *f,
    const struct member *m)
{
	return (char **)((uintptr_t)f + m->offset);
}

static int
load(const char *path, bool is_named, int64_t task, int attempt,
    struct receipt_facts *ret)
{
	struct receipt_facts facts = { 0 };
	struct receipt_trail trail = { 0 };
	char *text = NULL;
	size_t len = 0, from = 0, to = 0;
	int fd = -1, rc = receipt_check_lock(path, &fd);
	/* a living worker writes to the last part alone */
	const bool is_busy = rc == PO_EBUSY && is_named;

	if (rc == 0 || rc == PO_EBUSY)
		rc = fd_read_all(fd, RECEIPT_FILE_MAX, &text, &len);
	if (rc == 0) {
		find_part(text, len, is_named, task, attempt, &from, &to);
		rc = receipt_parse(text + from, to - from, task, attempt,
		    NULL, &facts, &trail);
	} else if (rc == PO_ERANGE)
		rc = PO_EINVAL;
	if (rc < 0)
		goto out;
	if (trail.good_len == 0) {
		receipt_facts_done(&facts);
		rc = PO_ENOENT;
		goto out;
	}
	*ret = facts;
out:
	mem_free(text);
	fd_close(&fd);
	return is_busy ? PO_EBUSY : rc;
}

/*
 * A file has a part for each attempt of its worker.  All but the last one end
 * with a line that says that the database has the outcome.  That line is not
 * synced, and where it was lost the next intent tells.  part_end() is where the
 * part that begins at from ends, or 0.
 */
static size_t
part_end(const char *text, size_t len, size_t from)
{
	const char *first = NULL, *line = NULL;
	size_t at = from, n = 0;

	while ((line = whole_line(text + at, len - at, &n)) != NULL) {
		at = (size_t)(line - text) + n + 1;
		if (n >= strlen(RECEIPT_STORED) &&
		    memcmp(line, RECEIPT_STORED, strlen(RECEIPT_STORED)) == 0)
			return at;
		if (first == NULL)
			first = line;
		else if (is_other_intent(first, line, n))
			return (size_t)(line - text);
	}
	return 0;
}

/*
 * The next line, without its end, or NULL.  What follows the last newline was
 * torn in the write.  A line with zeros was not synced when the power failed:
 * the file has its length, but not all of its bytes.
 */
static const char *
whole_line(const char *text, size_t len, size_t *ret_len)
{
	const char *end = NULL;

	for (; len > 0 && (end = memchr(text, '\n', len)) != NULL;
	    text = end + 1) {
		*ret_len = (size_t)(end - text);
		if (memchr(text, '\0', *ret_len) == NULL)
			return text;
		len -= *ret_len + 1;
	}
	return NULL;
}

/* Whether a line is an intent, and not of the attempt of that first line. */
static bool
is_other_intent(const char *first, const char *line, size_t len)
{
	const char *end = NULL;

	if (len < strlen(RECEIPT_BEGIN) ||
	    memcmp(line, RECEIPT_BEGIN, strlen(RECEIPT_BEGIN)) != 0)
		return false;
	end = memmem(line, len, RECEIPT_TOKEN, strlen(RECEIPT_TOKEN));
	return end != NULL &&
	    memcmp(line, first, (size_t)(end - line) + 1) != 0;
}

/*
 * The attempt of which a part speaks, by its first line.  0, PO_EINVAL (it has
 * none) or PO_ENOMEM.
 */
static int
part_of(const char *text, size_t len, int64_t *ret_task, int *ret_attempt)
{
	size_t n = 0;
	const char *first = whole_line(text, len, &n);
	int64_t task = 0, attempt = 0;
	struct buf line;
	int rc = PO_EINVAL;

	buf_init(&line, 6 * n + 16);
	if (first != NULL)
		rc = clean_line(first, n, &line);
	if (rc == 0 && (read_number(jtext_of(&line), "task", 0, INT64_MAX,
	    &task) < 0 || read_number(jtext_of(&line), "attempt", 0,
	    INT32_MAX, &attempt) < 0))
		rc = PO_EINVAL;
	if (rc == 0) {
		*ret_task = task;
		*ret_attempt = (int)attempt;
	}
	buf_done(&line);
	return rc;
}

/*
 * The newest part of an attempt, or nothing (both offsets are where it would
 * begin).  What stands behind the last ended part belongs to the attempt that
 * the file is named after, whatever it says.
 */
static void
find_part(const char *text, size_t len, bool is_named, int64_t task,
    int attempt, size_t *ret_from, size_t *ret_to)
{
	char begin[96];
	const char *first = NULL;
	size_t at = 0, end = 0, n = 0, nbegin = 0;
	bool is_found = false;

	(void)snprintf(begin, sizeof(begin), RECEIPT_BEGIN ",\"task\":%lld,"
	    "\"attempt\":%d,", (long long)task, attempt);	/* it fits */
	nbegin = strlen(begin);
	for (; (end = part_end(text, len, at)) != 0; at = end) {
		first = whole_line(text + at, end - at, &n);
		if (first == NULL || n < nbegin ||
		    memcmp(first, begin, nbegin) != 0)
			continue;
		*ret_from = at;
		*ret_to = end;
		is_found = true;
	}
	if (is_found && (!is_named ||
	    whole_line(text + at, len - at, &n) == NULL))
		return;
	*ret_from = at;
	*ret_to = is_named ? len : at;
}

int
receipt_each_part(const char *path, int (*fn)(int64_t, int, void *), void *arg,
    int64_t *ret_task, int *ret_attempt)
{
	char *text = mem_alloc(PARTS_MAX);
	size_t len = 0, at = 0, end = 0;
	int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
	int rc = text == NULL ? PO_ENOMEM : 0;
	ssize_t n = 0;

	while (rc == 0 && fd != -1 && len < PARTS_MAX &&
	    (n = read(fd, text + len, PARTS_MAX - len)) != 0) {
		if (n == -1 && errno != EINTR)
			break;
		len += n > 0 ? (size_t)n : 0;
	}
	while (rc == 0 && (end = part_end(text, len, at)) != 0) {
		rc = part_of(text + at, end - at, ret_task, ret_attempt);
		if (rc == 0 && fn != NULL)
			rc = fn(*ret_task, *ret_attempt, arg);
		else if (rc == PO_EINVAL)
			rc = 0;
		at = end;
	}
	if (rc == 0)
		rc = part_of(text + at, len - at, ret_task, ret_attempt);
	if (rc == PO_EINVAL)
		rc = 0;		/* who reads the receipt says so */
	fd_close(&fd);
	mem_free(text);
	return rc;
}

bool
receipt_is_idle(int fd)
{
	char tail[256];
	struct stat st = { 0 };
	size_t len = 0;
	ssize_t n = 0;
	off_t from = 0;

	if (fstat(fd, &st) == -1)
		return false;
	from = st.st_size > (off_t)sizeof(tail) ?
	    st.st_size - (off_t)sizeof(tail) : 0;
	n = pread(fd, tail, sizeof(tail), from);
	if (n <= 0 || tail[n - 1] != '\n')
		return false;
	for (len = (size_t)n - 1; len > 0 && tail[len - 1] != '\n'; len--)
		;
	return (len > 0 || from == 0) && part_end(tail, (size_t)n, len) != 0;
}

/*
 * What jtext_clean() would mend in a line was not written by us, so the line is
 * damaged.  0, PO_EINVAL or PO_ENOMEM.
 */
static int
clean_line(const char *line, size_t len, struct buf *clean)
{
	int rc = 0;

	buf_reset(clean);
	if ((rc = jtext_clean(line, len, clean)) < 0)
		return rc == PO_ENOMEM ? rc : PO_EINVAL;
	return buf_left(clean) == len &&
	    memcmp(buf_head(clean), line, len) == 0 ? 0 : PO_EINVAL;
}

static int
read_line(struct jtext o, struct receipt_facts *f, bool is_first,
    enum event *ret)
{
	struct jtext event = { 0 };
	int64_t version = 0;

	if (read_number(o, "v", RECEIPT_VERSION, RECEIPT_VERSION,
	    &version) < 0)
		return PO_EINVAL;
	event = jtext_child(o, "event");
	if (jtext_is(event, "intent")) {
		*ret = EVENT_INTENT;
		return read_intent(o, f);
	}
	if (is_first)
		return PO_EINVAL;
	if (jtext_is(event, "marked")) {
		*ret = EVENT_MARKED;
		return 0;
	}
	if (jtext_is(event, "outcome")) {
		*ret = EVENT_OUTCOME;
		return read_outcome(o, f);
	}
	if (jtext_is(event, "stored")) {
		*ret = EVENT_STORED;
		return 0;
	}
	return PO_EINVAL;
}

/* A line's time in Unix seconds.  A line without one is still valid. */
static int64_t
read_time(struct jtext o)
{
	const struct jtext at = jtext_child(o, "at");
	struct timestamp stamp = { 0 };

	if (at.at == NULL || !timestamp_find(at.at, at.len, &stamp))
		return 0;
	return stamp.local_s - stamp.offset_s;
}

/* A later intent of the same attempt replaces what an earlier one said. */
static int
read_intent(struct jtext o, struct receipt_facts *f)
{
	int64_t task = 0, attempt = 0, token = 0, timeline = 0, created = 0;

	if (read_number(o, "task", f->task, f->task, &task) < 0 ||
	    read_number(o, "attempt", f->attempt, f->attempt,
	    &attempt) < 0 ||
	    read_number(o, "token", 0, INT64_MAX, &token) < 0 ||
	    read_number(o, "timeline", 0, INT64_MAX, &timeline) < 0)
		return PO_EINVAL;
	if (jtext_child(o, "created_us").at != NULL &&
	    read_number(o, "created_us", INT64_MIN, INT64_MAX,
	    &created) < 0)
		return PO_EINVAL;
	f->created_us = created;
	f->intent_s = read_time(o);
	f->token = token;
	f->timeline = timeline;
	/* What was bought stays bought, whatever is tried afterwards. */
	if (f->class != RECEIPT_SUBMITTED && f->class != RECEIPT_RESULT)
		f->class = RECEIPT_INTENT;
	return read_members(o, intent_members, f);
}

static int
read_outcome(struct jtext o, struct receipt_facts *f)
{
	struct jtext name = jtext_child(o, "class");
	struct receipt_facts line = { 0 };
	const struct member *m = NULL;
	int64_t status = 0;
	int class = 0, rc = 0;

	for (class = RECEIPT_UNSENT; class < RECEIPT_CLASS_MAX; class++)
		if (jtext_is(name,
		    receipt_class_name((enum receipt_class)class)))
			break;
	if (class == RECEIPT_CLASS_MAX)
		return PO_EINVAL;
	line.class = (enum receipt_class)class;
	if (jtext_child(o, "http_status").at != NULL &&
	    read_number(o, "http_status", 0, 999, &status) < 0)
		return PO_EINVAL;
	if ((rc = read_members(o, outcome_members, &line)) < 0)
		goto out;
	if (!is_complete(&line)) {
		rc = PO_EINVAL;
		goto out;
	}
	if ((f->class == RECEIPT_SUBMITTED || f->class == RECEIPT_RESULT) &&
	    line.class != RECEIPT_SUBMITTED && line.class != RECEIPT_RESULT)
		goto out;
	for (m = outcome_members; m->name != NULL; m++) {
		mem_free(*member_at(f, m));
		*member_at(f, m) = *member_at(&line, m);
		*member_at(&line, m) = NULL;
	}
	f->class = line.class;
	f->http_status = (int)status;
out:
	receipt_facts_done(&line);
	return rc;
}

static int
read_members(struct jtext o, const struct member *m,
    struct receipt_facts *f)
{
	struct jtext value = { 0 };
	char *copy = NULL;

	for (; m->name != NULL; m++) {
		copy = NULL;
		value = jtext_child(o, m->name);
		if (value.at != NULL && jtext_type(value) != JTEXT_STRING)
			return PO_EINVAL;
		if (value.at != NULL && jtext_dup_text(value, &copy) < 0)
			return PO_ENOMEM;
		mem_free(*member_at(f, m));
		*member_at(f, m) = copy;
	}
	return 0;
}

static int
read_number(struct jtext o, const char *name, int64_t min,
    int64_t max, int64_t *ret)
{
	struct jtext value = jtext_child(o, name);
	char digits[24] = "";

	if (jtext_type(value) != JTEXT_NUMBER || value.len >= sizeof(digits))
		return PO_EINVAL;
	memcpy(digits, value.at, value.len);
	return num_parse_i64(digits, min, max, ret) < 0 ? PO_EINVAL : 0;
}

static void
follow(struct receipt_trail *trail, enum event event,
    const struct receipt_facts *f, const struct receipt_facts *here)
{
	if (event == EVENT_MARKED) {
		trail->is_marked = true;
		return;
	}
	if (event == EVENT_STORED)
		return;
	if (event == EVENT_OUTCOME) {
		trail->is_marked = false;
		if (f->class == RECEIPT_SUBMITTED || f->class == RECEIPT_RESULT)
			trail->has_bought = true;
		else if (f->class == RECEIPT_UNKNOWN)
			trail->has_unknown = true;
		else	/* proof that nothing was bought so far */
			trail->has_foreign = false;
		return;
	}
	/*
	 * A new intent follows a mark that has no outcome: nobody knows what
	 * became of that first request.
	 */
	if (trail->is_marked)
		trail->has_unknown = true;
	trail->is_marked = false;
	if (here != NULL && !is_same_history(f, here))
		trail->has_foreign = true;
}

/*
 * The incarnation decides, as in the supervisor's replay: a lossless failover
 * keeps it, although the timeline changes.  Early receipts have none.
 */
static bool
is_same_history(const struct receipt_facts *a, const struct receipt_facts *b)
{
	if (!is_same(a->incarnation, b->incarnation))
		return false;
	if (!is_same(a->incarnation, ""))
		return true;
	return a->timeline == b->timeline &&
	    is_same(a->system_id, b->system_id);
}

static bool
is_same(const char *a, const char *b)
{
	return strcmp(a != NULL ? a : "", b != NULL ? b : "") == 0;
}
