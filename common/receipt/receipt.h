/*
 * receipt.h - the local, fsynced lines that say what an attempt sent and got.
 *
 * JSON lines in a file of the worker's, that a person can read:
 *
 *   {"v":1,"event":"intent","task":42,"attempt":1,"token":7,"own_id":"...",
 *    "kind":"image","provider":"fal","system":"7312...","timeline":1,
 *    "created_us":1769860800000000,"incarnation":"...","host":"...",
 *    "order":"{\"key\":...}","at":"2026-01-31T12:00:00.123Z"}
 *   {"v":1,"event":"marked","at":"..."}
 *   {"v":1,"event":"outcome","class":"submitted","request_id":"...",...}
 *   {"v":1,"event":"stored","at":"..."}
 *
 * Open attempts live in <state_dir>/receipts/open/<task>.<attempt>; once the
 * database has acknowledged the outcome the file moves to
 * <state_dir>/receipts/<YYYY-MM-DDTHH>/, so a start reads only what is open.
 * The worker holds a lock (fcntl F_OFD_SETLK, which unlike flock(2) can be
 * tested without being taken) on the file for as long as it lives.
 *
 * A new file with its name on the disk costs as much as the rest of a purchase.
 * So after "stored" the worker goes on in the same file with its next attempt,
 * by whose name the file is called then: it has a part for each attempt, and
 * the last one is that of its name.  A file that ends with "stored" is as good
 * as closed, whoever has it open.
 *
 * A torn last line is normal (the process died in the write) and is ignored,
 * and so is a line with zeros, which was not synced when the power failed.  A
 * file that is foreign or damaged otherwise is reported and set aside as
 * <state_dir>/receipts/damaged/<name>, never guessed at.  One whose task the
 * database does not know goes to <state_dir>/receipts/orphaned/<name>.
 */
#ifndef PAYONCE_RECEIPT_H
#define PAYONCE_RECEIPT_H

#include <stddef.h>
#include <stdint.h>

enum receipt_class {
	RECEIPT_INTENT,		/* no outcome in the file */
	RECEIPT_UNSENT,		/* proof that no byte of the request left */
	RECEIPT_SUBMITTED,	/* request_id is set */
	RECEIPT_RESULT,		/* a sync provider's answer: result is set */
	RECEIPT_REJECTED,	/* refused for free; result may say why */
	RECEIPT_THROTTLED,
	RECEIPT_ACCOUNT,
	RECEIPT_UNKNOWN,	/* sent, no usable answer */
	RECEIPT_CLASS_MAX
};

/* All strings may be NULL; receipt_facts_done() frees them. */
struct receipt_facts {
	int64_t			 task;
	int			 attempt;
	int64_t			 token;
	char			*own_id;
	char			*kind;
	char			*provider;
	int64_t			 created_us;	/* of the task; 0: ? */
	int64_t			 intent_s;	/* when it was written; 0: ? */
	char			*incarnation;	/* of the database's history */
	char			*system_id;	/* the database's */
	int64_t			 timeline;
	char			*host;
	char			*order;		/* payonce.order_json() */
	enum receipt_class	 class;
	bool			 may_have_left;	/* no line denies it */
	bool			 is_filed;	/* in the folder of an hour */
	char			*request_id;
	char			*poll_url;
	char			*result_url;
	char			*cancel_url;
	char			*result;	/* JSON text */
	char			*cost;		/* decimal text */
	char			*currency;
	char			*reason;
	char			*detail;
	int			 http_status;	/* 0: none */
};

struct receipt;		/* an open, locked file of a living worker */

/* receipt.c, the writing side: a worker */

/*
 * receipt_open() makes the file with its intent line; file and folder are
 * fsynced and the lock is held when it returns 0.  A file that an earlier,
 * unmarked try of the same attempt left (only intents, unsent, rejected,
 * throttled or account lines) is taken over and gets one more intent line.
 * PO_EEXIST: the file holds evidence of a request that left (submitted,
 * result, unknown, or an intent that was marked, or written under another
 * database, and that no outcome follows), or it is damaged and might: do not
 * send.  PO_EBUSY: another living worker holds it: do not send.  PO_EIO: the
 * disk refused, errno says why: do not send.  PO_ENOMEM.
 * spare: from receipt_keep(), used up here; NULL, or a pointer to NULL: none.
 */
int	receipt_open(const char *state_dir, const struct receipt_facts *intent,
	    struct receipt **spare, struct receipt **ret);
/*
 * receipt_reopen() is for a row that allows a resend with the same key: a lone
 * intent or an unknown outcome is no obstacle there.
 */
int	receipt_reopen(const char *state_dir,
	    const struct receipt_facts *intent, struct receipt **ret);
/*
 * receipt_note_marked() appends that the mark is committed.  It is not
 * synced: it tells a database that forgot the mark from one that never had
 * it, after the death of processes; the outcome's sync covers it.  A disk that
 * refuses takes nothing but this hint.
 */
void	receipt_note_marked(struct receipt *);
/*
 * receipt_write_outcome() appends the outcome and fdatasyncs.  PO_EIO: keep
 * the answer in memory and call again later; nothing half-written stays.
 * PO_EINVAL: the class lacks what it needs (submitted: request_id, result:
 * result), or is RECEIPT_INTENT.
 */
int	receipt_write_outcome(struct receipt *, const struct receipt_facts *);
/*
 * receipt_keep() is for an outcome that the database has.  The file of what was
 * bought goes on with this worker's next attempt: then it is in *spare, until
 * receipt_open() or receipt_close() takes it.  Any other is closed as stored.
 */
void	receipt_keep(struct receipt **, struct receipt **spare);
/*
 * receipt_close() unlocks and closes.  With is_stored the file moves to the
 * folder of the hour: the database has the outcome.
 */
void	receipt_close(struct receipt **, bool is_stored);

/* receipt.c, the reading side: a supervisor */

/*
 * receipt_read() fills facts from <state_dir>/receipts/open.  0, PO_ENOENT
 * (also: a file without one whole line, whose worker died before it could
 * ask for a mark), PO_EBUSY (its worker is alive; facts has what is written so
 * far), PO_EINVAL (damaged; set aside), PO_EIO, PO_ENOMEM.
 */
int	receipt_read(const char *state_dir, int64_t task, int attempt,
	    struct receipt_facts *ret);
/*
 * receipt_note_unsent() is for a dead worker that was never allowed to send.
 * It ends that try's intent, which would count as sent in another history.
 */
void	receipt_note_unsent(const char *state_dir, int64_t task, int attempt,
	    int64_t token);
void	receipt_facts_done(struct receipt_facts *);
const char	*receipt_class_name(enum receipt_class);

/* receipt_folder.c */

/*
 * receipt_prepare() makes the folders below state_dir and, when called by
 * root with a user, hands them to that user: a dropped worker writes there.
 * 0, PO_ENOENT (no such user) or PO_EIO.
 */
int	receipt_prepare(const char *state_dir, const char *user);
/*
 * receipt_acknowledge() moves an open file to its hour (UTC), now; or in the
 * next one, where this one has a file of that name with other attempts in it.
 * 0, PO_ENOENT, PO_EBUSY (a living worker holds it, and moves it itself) or
 * PO_EIO.
 */
int	receipt_acknowledge(const char *state_dir, int64_t task, int attempt);
/* receipt_is_locked(): a living worker holds the open file of the attempt. */
bool	receipt_is_locked(const char *state_dir, int64_t task, int attempt);
/*
 * receipt_clean() removes folders of hours older than retention_s, but at most
 * max files of them; before, it notes in <state_dir>/kept_since when the last
 * of them ended.  0, RECEIPT_MORE (not all are gone), PO_EIO, PO_ENOMEM.
 */
#define RECEIPT_MORE	1
int	receipt_clean(const char *state_dir, int64_t retention_s, size_t max);
/*
 * receipt_kept_since(): none that was filed then or later (Unix seconds of
 * this host's clock) has been removed; 0: none at all.  0, PO_EINVAL (the
 * note is damaged), PO_EIO, PO_ENOMEM.
 */
int	receipt_kept_since(const char *state_dir, int64_t *ret);
/*
 * receipt_scan_aside() calls fn with each path in receipts/<name>: "damaged"
 * or "orphaned".  fn returns non-zero to stop, which is then returned.
 */
int	receipt_scan_aside(const char *state_dir, const char *name,
	    int (*fn)(const char *path, void *), void *arg);

/*
 * A walk gives the receipts that were there when it was opened, by task and
 * attempt: the open ones, and those that were filed at or after since (Unix
 * seconds of this host's clock), for a database that may have forgotten
 * (DESIGN, 7).  Of several files of one attempt it gives the newest, or if that
 * cost nothing, one with a greater token.  Damaged files are set aside.  Of
 * more than four million receipts it lists the first, and the folders again for
 * the others, so it may also give some that came since.
 * receipt_walk_open(): 0, PO_EIO, PO_ENOMEM; freed by receipt_walk_free().
 */
#define RECEIPT_ALL		INT64_MIN	/* all of the retention */
#define RECEIPT_OPEN_ONLY	INT64_MAX	/* the open ones alone */
struct receipt_walk;
int	receipt_walk_open(const char *state_dir, int64_t since,
	    struct receipt_walk **ret);
/*
 * Also leaves out the hours that had ended by from.  It goes by the folders'
 * names, which unlike the files' times survive a copy.
 */
int	receipt_walk_open_from(const char *state_dir, int64_t since,
	    int64_t from, struct receipt_walk **ret);
/*
 * receipt_walk_next(): 0 and the facts, the caller's to be done with; a
 * locked one (its worker is alive) has what is written so far.  PO_ENOENT:
 * that was all.  PO_EIO, PO_ENOMEM.
 */
int	receipt_walk_next(struct receipt_walk *, struct receipt_facts *ret,
	    bool *ret_is_locked);
/*
 * receipt_walk_orphan() keeps what the walk found of that attempt in
 * receipts/orphaned/, too: the database knows no such task, so only a person
 * can say what it is worth, and nothing removes it but that person.  0,
 * PO_EEXIST (it was there already), PO_EBUSY (a later walk gives it again),
 * PO_ENOENT, PO_EIO, PO_ENOMEM.
 */
int	receipt_walk_orphan(struct receipt_walk *, int64_t task, int attempt);
/*
 * receipt_walk_again() is for the end of a walk.  Files that were named anew or
 * filed before the walk came to them are given now, and with them others that
 * were given before.  0, PO_ENOENT (there are none), PO_EIO, PO_ENOMEM.
 */
int	receipt_walk_again(struct receipt_walk *);
/* receipt_walk_back() returns to where receipt_walk_keep() was called last. */
void	receipt_walk_keep(struct receipt_walk *);
void	receipt_walk_back(struct receipt_walk *);
void	receipt_walk_free(struct receipt_walk **);

#endif
