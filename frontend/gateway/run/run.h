/*
 * run.h - calls under /run/NAME/ATTEMPT; see sql/functions/run/run.sql.
 *
 * Such a call takes one more step in CALL_ADMIT.  It opens a slot, which is its
 * place among the identical requests of its attempt, and so learns its key.
 */
#ifndef PAYONCE_GATEWAY_RUN_RUN_H
#define PAYONCE_GATEWAY_RUN_RUN_H

#include "common/statedir/recording.h"
#include "common/text.h"
#include "frontend/gateway/gateway.h"

enum { RUN_ALIASES = 12 };

/* What run_admit() sends next. */
enum run_step {
	RUN_NONE, RUN_TAKE, RUN_MISS, RUN_SAVE, RUN_ROUTE, RUN_REPORT, RUN_COPY,
	RUN_TICKET, RUN_BYTES,	/* ticket.h */
	RUN_CONTENT, RUN_UPLOAD, RUN_DOWNLOAD /* preload.h */
};
enum run_slot { SLOT_NONE, SLOT_OPEN, SLOT_RENEWING, SLOT_CLOSING };

struct run_call {
	char		 name[RUN_NAME_MAX + 1];	/* "": not in a run */
	char		 attempt[RUN_NAME_MAX + 1];
	const char	*account;	/* in its URL; NULL or "": none */
	char		 print[SHA256_TEXT];	/* these two: identity.c */
	char		 identity[SHA256_TEXT];
	/* Without the signatures of URLs, or ""; p_unsigned of run_admit(). */
	char		 unsigned_identity[8 * SHA256_TEXT];
	/* If it has several, all its identities in order of precedence. */
	char		 aliases[RUN_ALIASES * (SHA256_TEXT + 1) + 1];
	/* p_timeless and p_times of run_admit(). */
	char		 timeless_identity[2 * SHA256_TEXT];
	struct buf	 times;
	struct buf	 inner;		/* p_inner of run_admit() */
	char		*former;	/* from legacy_paths_url() */
	/* Reads a free call again, if 0.6 has recorded it as unlisted. */
	int		(*read_unlisted)(struct call *);
	enum run_step	 step;
	enum run_slot	 slot;
	char		 token[RECORDING_TOKEN];	/* of the slot */
	char		 holder[ID_TEXT];	/* the lease that has it */
	char		*upload;	/* the key of an upload to be saved */
	char		*upload_type;	/* see google_upload.c */
	int64_t		 rebought_attempt; /* requeued for it; 0: none */
	bool		 is_retry;	/* its SDK says so */
	bool		 is_polled;	/* its job, to the end, by the run */
	bool		 may_wait;	/* a report, for calls in flight */
	bool		 awaits_failure; /* a report, for a job's cost */
	/* RUN_ROUTE sets the rest. */
	bool		 serves_all;	/* the attempt may use any path */
	bool		 only_replays;	/* so nothing is relayed */
	bool		 lacks_price;	/* which a budget requires */
	bool		 has_parts;	/* order.digest covers them all */
	bool		 owns_object;	/* the run made what the URL names */
	bool		 is_about_object; /* or what it names a part of */
	bool		 is_object_gone; /* it was deleted, or has expired */
	bool		 is_status_kept; /* by count_seen() */
	bool		 is_examined;	/* by object_status_intercept() */
	char		*last_seen;	/* the response to this GET, or NULL */
};

/* run.c */

/* The rest of a URI after its run, if it has one; NULL: it is malformed. */
const char	*run_parse(const struct gateway *, const char *uri,
		    struct run_call *ret);
/* Removes the run from the request's URI.  False: it was refused. */
bool	run_split(const struct gateway *, struct evhttp_request *,
	    struct run_call *ret);
/* Takes a request for the run's own URL; false for any other. */
bool	run_begin(struct call *);
void	run_admit(struct call *);
/* Reports the slots whose callers are over, or whose lease was replaced. */
void	run_closes(struct gateway *);
/* Adds the statement that applies --rebuy-below to a call's parked task. */
void	run_rebuy(struct call *);

/* count.c */

/* Begins an object for payonce.run_refused(). */
void	count_begin_entry(struct buf *, const struct run_call *,
	    const char *client, const char *code);
/* Ends and queues it.  A full list, or no memory, loses only the count. */
void	count_end_entry(struct gateway *, struct buf *);
/* Counts a request for the report, if it is in a run.  client may be "". */
void	count_request(struct gateway *, const struct run_call *,
	    const char *client, const char *code, const char *path);
/* Notes what --price would have to name for a refused request. */
void	count_to_price(struct gateway *, const struct run_call *,
	    const char *client, const char *vendor, const char *path);
/* The call has got its job's end; response is to be kept, or NULL. */
void	count_collected(struct call *, const char *response);
/* The call has got this status of one of the run's objects. */
void	count_seen(struct call *, const char *response);
/* The prefix of the account that a URL (or NULL) names, or "". */
const char	*count_account(const struct gateway *, const char *url);
/* Counts the call, once, if its caller got an error of ours. */
void	count_refusal(struct call *);
/* Adds the statement with all that were counted. */
void	count_send(struct gateway *);

/* unlisted_path.c */

/* Whether this URL, or NULL, is where OpenAI's Agents SDK posts its traces. */
bool	unlisted_path_is_trace(const char *url);
/* Whether gateway.owner has sent the request, in a run. */
bool	run_is_owned(const struct gateway *, const struct run_call *,
	    const char *client);
/* Routes such a request to its account's unlisted kind; false: it has none. */
bool	unlisted_path_route(struct call *);
const struct conf_kind *unlisted_path_kind(const struct call *);
/* The bare URL of an unlisted request; the caller frees. */
char	*unlisted_path_bare_url(const struct conf_kind *, const char *url);

/* legacy_paths.c */

/* The bare URL under which 0.6 served this POST as unlisted, or NULL. */
char	*legacy_paths_url(const struct call *);
/* Whether release 0.10 may have kept this poll as an unlisted GET. */
bool	legacy_paths_is_poll(const struct call *);
/* Turns a paid call whose envelope is packed into an unlisted one. */
bool	legacy_paths_unlist(struct call *);

/* rules.c */

/* Takes a free call that needs the step RUN_ROUTE; false for any other. */
bool	rules_begin(struct call *);
void	rules_admit(struct call *);
/* Refuses a new purchase that a budget cannot count; false for any other. */
bool	unlisted_refuse(struct call *);

/* object_status.c */

/* Examines a relay's response; true if the caller has got another one. */
bool	object_status_intercept(struct call *);
/* Notes it if a poll or a fetch has brought the caller its job's end. */
void	object_status_note_poll(struct call *);
/* The same without a relay's recording; see count_collected(). */
void	object_status_note_end(struct call *, const char *response);
/* Responds in place of a relay, under --replay-only. */
void	object_status_withhold(struct call *);

/* report.c */

void	report_admit(struct call *);
/* Notes how a request differs that --replay-only refuses. */
void	report_miss(struct call *);

/* upload.c */

/* Whether this free call is an upload that can be replayed. */
bool	upload_begin(struct call *);
/* Whether the relay's response is kept back, to be saved first. */
bool	upload_holds(struct call *);
void	upload_save(struct call *);
/* Sends the response in the columns status and response. */
void	upload_send(struct call *, const PGresult *, bool is_replay);
/* Forgets the upload that a DELETE is about to remove. */
void	upload_drop(struct call *);

#endif
