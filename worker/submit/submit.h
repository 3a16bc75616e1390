/*
 * submit.h - the one task of a submit worker, shared by the files of submit/.
 */
#ifndef PAYONCE_WORKER_SUBMIT_H
#define PAYONCE_WORKER_SUBMIT_H

#include <stddef.h>

#include "common/receipt/receipt.h"
#include "transfer/http.h"
#include "worker/worker.h"

struct event;
struct fetch;
struct outcome;
struct record;

/*
 *  IDLE -> PREPARING -> UNSENT -> SENT -> REPORTED -> IDLE
 *              |          |        |         | sync: the result is on the row
 *              |          |        |         v
 *              |          |        |      FETCHING -> REPORTED
 *              |          |        +-> LOOKING (duplicate) -> REPORTED
 *              +----------+-> REPORTED (unsent)    LOOKING also from IDLE
 *
 * PREPARING is for what the paid request needs and what costs nothing: there is
 * no mark, no receipt and no dead-man timer, and whoever has the task next does
 * it again.  It ends with the timeout of its requests.  UNSENT ends with the
 * lease, by the dead-man timer.  SENT and LOOKING end with the timeout of their
 * request, REPORTED when the supervisor says that the row has the report, or at
 * the next ASSIGN.
 */
enum submit_state {
	SUBMIT_STATE_IDLE,
	SUBMIT_STATE_PREPARING,	/* free requests, before anything else */
	SUBMIT_STATE_UNSENT,	/* building, connecting, asking for the mark */
	SUBMIT_STATE_SENT,	/* a request may have left: wait for it */
	SUBMIT_STATE_LOOKING,	/* a read by our own id */
	SUBMIT_STATE_FETCHING,	/* a sync provider's artifacts */
	SUBMIT_STATE_REPORTED,	/* STORED is awaited */
	SUBMIT_STATE_CHECKING	/* no task: key_check.c, and then the end */
};

/* How far the question at the gate is: may this request leave? */
enum submit_gate {
	SUBMIT_GATE_CLOSED,	/* the connection is not up yet */
	SUBMIT_GATE_ASKING,	/* MARK is out */
	SUBMIT_GATE_MARKED,
	SUBMIT_GATE_REFUSED	/* why has the reason */
};

/* What load.c knows of a carrier. */
struct load {
	struct buf		 mark;		/* "rows" of MARK */
	size_t			 rows;
	int64_t			 refusals;	/* of these rows' creates */
	bool			 keeps_file;	/* for the next create */
};

struct submit {
	struct worker		*w;
	struct http		*http;		/* made at the first request */
	enum submit_state	 state;
	enum submit_gate	 gate;
	char			 why[LIM_WORD + 1];	/* of a refusal */
	struct job		 job;
	struct http_call	 call;
	struct record		*record;	/* of the paid request */
	struct receipt		*receipt;	/* NULL: none (lookup) */
	struct receipt		*spare;		/* a file for the next one */
	struct receipt_facts	 facts;		/* strings borrowed */
	char			 reason[LIM_WORD + 1];	/* facts' own */
	char			*detail;	/* facts' own */
	bool			 is_unwritten;	/* the outcome is not on disk */
	struct upload		 upload;	/* on its way there, or none */
	char			*upload_mark;	/* for it in the input */
	char			*upload_address;	/* what comes there */
	char			*quote;		/* the price, or NULL */
	char			*quote_currency;
	bool			 is_foreground;	/* see task_context */
	struct bound		 bound;
	struct submit_verdict	 verdict;
	struct find_pages	 pages;		/* of the look-up */
	struct buf		 candidates;	/* identify.c: ids of batches */
	struct buf		 first_line;	/* of one's results */
	unsigned int		 redirects;	/* of that download */
	bool			 has_open;	/* another may yet be ours */
	bool			 has_unclear;	/* one's results do not tell */
	struct load		 load;
	struct http_call	 removal;	/* load.c; outlives its task */
	struct poll_verdict	 final;		/* sync: result and artifacts */
	struct fetch		*fetch;		/* sync: from FETCHING on */
	struct event		*ev_retry;	/* whatever is tried again */
	struct event		*ev_limit;	/* ends the paid request */
	struct event		*ev_trim;	/* if that request is slow */
	bool			 is_canceled;	/* after it was sent */
	bool			 has_used_key;	/* for an earlier task */
	unsigned int		 tries;		/* of the lookup, of reading */
};

/* submit.c */

void	submit_set_state(struct submit *, enum submit_state);
/* submit_reported() waits for STORED, or leaves when nobody will send it. */
void	submit_reported(struct submit *);
int	submit_need_http(struct submit *);

/* prepare.c */

void	submit_prepare(struct submit *);
void	submit_upload_done(struct submit *);
typedef int	free_builder(const struct provider *,
		    const struct task_context *, struct request *, char **);
/* These two send a request that costs nothing. */
void	submit_ask_free(struct submit *, free_builder *,
	    void (*on_done)(struct http_call *, void *));
void	submit_ask(struct submit *, struct request *,
	    void (*on_done)(struct http_call *, void *));
void	submit_unprepared(struct submit *, const struct submit_verdict *,
	    const char *reason);

/* load.c */

void	submit_load(struct submit *);
/* Deletes a carrier's upload, given proof that no vendor batch uses it. */
void	submit_discard(struct submit *);
/*
 * Decides what a carrier's throttled create means.  For payonce.dissolve(), the
 * reason ends in "_busy" to try the same rows again, or in "_full".
 */
void	submit_judge_create(struct submit *, struct outcome *);

/* identify.c: goes on from the list in call, unless it returns an error */

int	submit_identify(struct submit *);

/* send.c */

void	submit_send(struct submit *);
/*
 * submit_refuse() keeps a request from leaving that has not left yet, or ends
 * a look-up.
 */
void	submit_refuse(struct submit *, const char *why);
/* submit_unsent() proves and reports that nothing left. */
void	submit_unsent(struct submit *, const char *reason, const char *detail);
/*
 * submit_unbuilt() reports why there is no request, by what its maker returned.
 * An input that does not fit the provider's template is the task's own fault,
 * so the task is rejected.  In a resend it is not: the request before may have
 * been accepted, so the report only says that this one did not leave.
 */
void	submit_unbuilt(struct submit *, int rc, const char *error);
/* submit_limit() begins the wait for the response, or a stream's next piece. */
void	submit_limit(struct submit *);
void	submit_on_limit(int, short, void *);
/* submit_disarm() stops the dead-man timer: nothing can leave any more. */
void	submit_disarm(const struct submit *);

/* answer.c */

void	submit_on_answer(struct http_call *, void *);
/* submit_conclude() reads the answer that is here, and acts by it. */
void	submit_conclude(struct submit *);
/*
 * submit_fill_facts() collects what a receipt says of this attempt.
 * submit_keep_outcome() also writes it to the disk; should the disk refuse,
 * submit_write_outcome() is called again until it does not.
 */
void	submit_fill_facts(struct submit *, enum receipt_class,
	    const char *reason, const char *detail);
void	submit_keep_outcome(struct submit *, enum receipt_class,
	    const char *reason, const char *detail);
void	submit_write_outcome(struct submit *);
/*
 * submit_result_stored() goes on when the row has a sync provider's result;
 * submit_fetch() brings the next of its artifacts to the disk.
 */
void	submit_result_stored(struct submit *);
void	submit_fetch(struct submit *);

/* background.c */

void	background_begin(struct submit *, const struct answer *first_event);
/* Turns the outcome of a stream that ended early into an acceptance. */
void	background_end(struct submit *, const struct answer *events,
	    struct outcome *);

/* key_check.c */

void	submit_check(struct submit *);

/* find.c */

void	submit_find(struct submit *);

#endif
