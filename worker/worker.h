/*
 * worker.h - what the files of worker/ share: the process, its channel and
 * the table of what a role does with a message.
 */
#ifndef PAYONCE_WORKER_H
#define PAYONCE_WORKER_H

#include <stddef.h>
#include <stdint.h>

#include "common/mono.h"
#include "common/task/note.h"
#include "provider/price/pricing.h"
#include "provider/provider.h"
#include "common/sha256.h"
#include "proto/proto.h"
#include "transfer/attempt.h"

struct event;
struct event_base;
struct flush;
struct worker;

/*
 * What a role does.  No handler keeps a pointer into its message.  marked,
 * refused and renewed exist for submit alone, and proto/ refuses these messages
 * to the others: nothing that poll and exec do ends with a lease.
 * Likewise, poll_now exists for poll alone.
 */
struct role_ops {
	int	 (*start)(struct worker *);	/* SETUP is known; 0 or PO_E* */
	void	 (*assign)(struct worker *, const struct msg_assign *);
	void	 (*marked)(struct worker *, const struct msg_marked *);
	void	 (*refused)(struct worker *, const struct msg_mark_refused *);
	void	 (*renewed)(struct worker *, const struct msg_renewed *);
	void	 (*stored)(struct worker *, const struct msg_stored *);
	void	 (*cancel)(struct worker *, const struct msg_cancel *);
	void	 (*poll_now)(struct worker *, const struct msg_poll_now *);
	void	 (*drain)(struct worker *, int64_t stop_ms);
	void	 (*orphan)(struct worker *);	/* the supervisor is gone */
	uint64_t (*count)(const struct worker *);
	void	 (*stop)(struct worker *);	/* free; the loop has ended */
};

struct worker {
	enum worker_role	  role;
	bool			  is_sandboxed;
	bool			  is_forked;	/* by the fork server */
	const struct role_ops	 *ops;
	void			 *state;	/* the role's own, or NULL */
	char			 *kind;		/* of the command line */
	const char		 *secret_path;	/* NULL: none */
	const char		 *secrets_dir;	/* hidden from programs */
	char			 *secret;	/* NULL: none */
	size_t			  secret_len;
	char			  key_digest[34];	/* see ENDED */
	struct mono		  token_at;	/* if a program gave the key */

	/* SETUP; the strings are ours */
	char			 *state_dir;
	char			 *host;
	char			 *system_id;
	char			 *incarnation;
	char			 *installation;	/* "": unknown */
	char			 *provider_name;
	char			 *model;	/* for a check; or "" */
	struct provider		 *provider;	/* NULL for exec, store */
	char			**command;	/* exec, store: NULL last */
	int64_t			  timeline;
	int64_t			  lease_ms;
	int64_t			  timeout_ms;
	int64_t			  max_artifact;
	unsigned int		  max_requests;
	uint64_t		  checks;
	bool			  checks_url;

	struct chan		 *chan;
	struct event_base	 *base;
	struct flush		 *flush;	/* NULL until it is needed */
	struct event		 *ev_read;
	struct event		 *ev_write;
	struct event		 *ev_beat;
	struct mono		  beat_at;	/* the next beat is due */
	struct mono		  silent_since;	/* see BEAT; or not set */
	bool			  has_told_silence;
	bool			  is_ready;	/* HELLO is out */
	bool			  is_draining;
	bool			  is_orphan;
	bool			  is_leaving;
	int			  exit_code;
};

/* One assigned task: a copy of ASSIGN that the worker may keep. */
struct job {
	uint64_t	 task;
	uint64_t	 attempt;
	uint64_t	 token;
	int64_t		 created_us;
	int64_t		 marked_us;
	enum assign_mode mode;
	struct mono	 lease_end;	/* CLOCK_BOOTTIME */
	char		*model;		/* all NULL when empty */
	char		*order;
	char		*own_id;
	char		*idem_key;
	char		*request_id;
	char		*trace_id;
	const char	*finding;	/* see ENDED; NULL: none */
	const char	*lookalikes;	/* see SUBMITTED; borrowed */
	bool		 has_own_error;	/* see ENDED */
	bool		 is_overload;	/* see ENDED */
	struct cost_estimate estimate;	/* reported with the ending */
	bool		 is_budgeted;
	bool		 omits_account;
	bool		 is_id_unconfirmed;
	char		 callback[SHA256_TEXT];	/* its secret's hash, or "" */
	const char	*rows;		/* see MARK; borrowed, or NULL */
	char		*poll_url;
	char		*result_url;
	char		*cancel_url;
	char		*origin;	/* that a gateway call has named */
	char		*saved;		/* see struct attempt */
	char		*input;
	size_t		 input_len;
	bool		 is_capped;	/* input replaces the request's body */
	int64_t		 stored_tokens;	/* see struct task_context */
	char		*parents;	/* for who needs their files */
	size_t		 parents_len;
	char		*request;	/* a gateway caller's, in base64 */
	size_t		 request_len;
	char		*body;		/* file: the rest, or attachments */
	size_t		 body_len;
	struct splice	*splice;	/* of those attachments, or NULL */
	const char	*noted;		/* the request of the last FAILURE */
	uint64_t	 cause;		/* its failure_hash() */
	bool		 is_failing;	/* it had a cause */
};

extern const struct role_ops submit_ops;
extern const struct role_ops poll_ops;
extern const struct role_ops exec_ops;
extern const struct role_ops store_ops;
extern const struct role_ops webhook_ops;	/* exec, with a secret */

/* loop.c */

int	loop_run(struct worker *);		/* the exit code */
void	loop_leave(struct worker *, int exit_code);
/* loop_flush() has what is packed sent at the end of this turn of the loop. */
void	loop_flush(struct worker *);
/* loop_is_heard() sends it now; false: the supervisor has not read it all. */
bool	loop_is_heard(struct worker *);
/* loop_dispatch_all() hands out every whole frame that has been read. */
void	loop_dispatch_all(struct worker *);
/*
 * loop_wait_frame() blocks until a frame was dispatched or until is over, and
 * beats meanwhile.  Only for the gate, inside libcurl's callback.
 */
void	loop_wait_frame(struct worker *, struct mono until);
/* loop_beat_due() is for what takes long in one piece; arg: the worker. */
void	loop_beat_due(void *);
/* Ends silent_since, since the response has begun or the request is over. */
void	loop_end_silence(struct worker *);
void	loop_set_title(struct worker *, const char *fmt, ...)
	    __attribute__((format(printf, 2, 3)));

/* forkserver.c */

/* Returns true in each new worker, and false in the server when it ends. */
bool	forkserver_run(const struct worker *, const char *ca_file);

/* job.c */

/*
 * job_init() copies the assignment: 0, PO_EINVAL, PO_ENOMEM, or PO_EIO when
 * its input cannot be read (errno); then the job has only its numbers.
 */
int	job_init(struct job *, const struct msg_assign *);
/*
 * job_read_text() copies a text of ASSIGN, out of its file if it came by one.
 * An empty one is NULL.  0, PO_ENOMEM or PO_EIO.
 */
int	job_read_text(struct mp_bytes, char **ret, size_t *ret_len);
void	job_done(struct job *);
bool	job_is(const struct job *, uint64_t task, uint64_t attempt);
struct attempt	job_attempt(const struct job *, struct worker *);
void	job_context(const struct job *, const struct worker *,
	    struct task_context *ret);
/*
 * job_check_bill() drops a price or a currency that no message can hold.
 * Neither is ever cut: half a number is another one.
 */
void	job_check_bill(char **cost, char **currency);

/* report.c: a report that cannot be packed ends the worker; the row decides */

/* cost: what the provider has quoted, or NULL */
void	report_mark(struct worker *, const struct job *, const char *cost,
	    const char *currency, const struct bound *);
void	report_submitted(struct worker *, const struct job *,
	    const struct submit_verdict *);
void	report_streaming(struct worker *, const struct job *);
void	report_marker(struct worker *, const struct job *, const char *url,
	    const char *other);
void	report_progress(struct worker *, const struct job *, int permille,
	    const char *code, const char *note);
/*
 * report_failure() puts the cause of a failed request on the row, if it is new,
 * and report_success() removes it.  request is a literal: "upload", "quote",
 * "submit", "create", "look-up", "poll", "result", "download" or "cancel".
 * call and why are as for failure_describe().  They precede the task's report.
 */
struct http_call;
void	report_failure(struct worker *, struct job *, const char *request,
	    const struct http_call *, const char *why);
void	report_success(struct worker *, struct job *, const char *request);
/* report_download() calls one of the two, as the state of the fetch demands. */
struct fetch;
void	report_download(struct worker *, struct job *, const struct fetch *);
struct quota;
void	report_quota(struct worker *, const struct job *, const struct quota *);
/* report_account() is a note that also holds the kind. */
void	report_account(struct worker *, const struct job *, const char *note);
void	report_result(struct worker *, const struct job *, const char *result,
	    size_t len, const char *cost, const char *currency,
	    int64_t fetch_within_ms, bool has_links);
void	report_done(struct worker *, const struct job *, const char *result,
	    size_t len, const char *cost, const char *currency);
/* result: the provider's answer for the row, or NULL */
void	report_refused(struct worker *, const struct job *,
	    enum verdict, const char *reason, const char *detail,
	    const char *result, int64_t retry_after_ms);
void	report_billable_refusal(struct worker *, const struct job *,
	    enum verdict, const char *reason, const struct submit_verdict *);
void	report_failed(struct worker *, const struct job *, const char *reason,
	    const char *detail, const char *result, const char *cost,
	    const char *currency);
void	report_unknown(struct worker *, const struct job *, const char *reason,
	    const char *detail, bool is_provider);
void	report_unsent(struct worker *, const struct job *, const char *reason,
	    const char *detail);

#endif
