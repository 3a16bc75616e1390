/*
 * console.h - the pages where a person decides: what their files share.
 *
 * A request is answered whole before the next one is read: few people look, and
 * a statement ends after two seconds.  Reading and deciding are two connections
 * with two roles; no other file opens one.
 */
#ifndef PAYONCE_CLI_CONSOLE_H
#define PAYONCE_CLI_CONSOLE_H

#include <sys/queue.h>

#include <stddef.h>

#include <event2/buffer.h>
#include <event2/http.h>
#include <event2/keyvalq_struct.h>

#include "common/buf.h"
#include "common/jtext.h"
#include "frontend/lib/report/folder.h"
#include "frontend/lib/report/report.h"
#include "frontend/lib/server/fetch.h"
#include "frontend/lib/server/service.h"

enum { KEPT_MAX = 128, KEPT_KEY = 17 };

/* A form that was posted, for the page to which it was redirected. */
struct kept {
	char			 key[KEPT_KEY];	/* in that page's address */
	const struct account	*account;
	char			*form;		/* the request's body */
	const char		*problem;	/* why nothing was done */
	struct evbuffer		*result;	/* the page about its outcome */
	int			 status;	/* of result */
};

struct console {
	const struct conf	*conf;
	struct cli	 reader;	/* may write nothing */
	struct cli	 actor;		/* may decide */
	struct accounts	 accounts;
	const struct service	*service;
	const char	*name;		/* that it answers to, too; or NULL */
	char		*files;		/* where artifacts lie */
	struct kept	 kept[KEPT_MAX];
	size_t		 next_kept;	/* the oldest, which is replaced next */
};

/* An answer in the making. */
struct page {
	struct console		*console;
	const struct account	*account;
	char			 token[33];	/* in each of its forms */
	const char		*path;		/* behind the route's own */
	struct evkeyvalq	 form;		/* of a POST, or the address */
	char			*body;		/* of a POST */
	char			 key[KEPT_KEY];	/* under which it is kept */
	const char		*problem;	/* of the kept form */
	struct evkeyvalq	*headers;	/* of the answer */
	struct evkeyvalq	*request_headers;
	struct evbuffer		*out;
	bool			 is_short;	/* no memory for all of it */
	bool			 is_connected;	/* it may ask the database */
	bool			 is_unanswered;	/* the database failed it */
	bool			 is_static;	/* it does not update itself */
	bool			 is_result;	/* shown after a redirect */
	char			 missing[24];	/* task that lacks a file */
	char			*search;	/* ids to search for first */
	const char		*found;		/* what that search printed */
};

/* console.c */

int	 cmd_console(struct cli *, int argc, char **argv);
/* console_connect() renews what was lost: 0, or an exit code. */
int	 console_connect(struct console *);

/* serve.c */

/* serve_request() is evhttp's callback; arg is the console. */
void	 serve_request(struct evhttp_request *, void *arg);

/* html.c */

/*
 * html_put() writes markup.  The format knows %s and %d alone, and each %s is a
 * text: whatever stands in it, it is shown and never becomes markup.
 */
void	 html_put(struct page *, const char *fmt, ...)
	    __attribute__((format(printf, 2, 3)));
/* html_begin() and html_end() are what all pages have; tab: "/money". */
void	 html_begin(struct page *, const char *tab, const char *title);
void	 html_end(struct page *);
/* Puts the beginning before what is written, so that its count is current. */
void	 html_begin_late(struct page *, const char *tab, const char *title);
/* html_form() begins a form that this account alone can send. */
void	 html_form(struct page *, const char *action);
void	 html_money(struct page *, const char *amount, const char *currency);
/* A cell whose decimal point is aligned.  A phone shows the label, if any. */
void	 html_amount_cell(struct page *, const char *text, const char *label);
/* The same for a row's column and "currency"; with a label NULL is unknown. */
void	 html_money_cell(struct page *, const PGresult *, int row,
	    const char *column, const char *label);
/* A badge for a word of words_status(). */
void	 html_status(struct page *, const char *word);
/* html_query() asks with the reader's rights; NULL: html_end() tells it. */
PGresult	*html_query(struct page *, const char *sql, int nparams,
		    const char *const *params);
/* html_field() is a value of the form; NULL: absent or empty. */
const char	*html_field(const struct page *, const char *name);

/* A link to prefix plus the URL-encoded value; nothing for NULL. */
void	 html_link(struct page *, const char *prefix, const char *value);
void	 html_link_text(struct page *, const char *prefix, const char *value,
	    const char *text);

/* A list item about a task. */
void	 html_task_note(struct page *, const char *id, const char *note);
/* A link to each of these tasks, whose ids are separated by spaces. */
void	 html_task_links(struct page *, const char *ids);
/* How many tasks are "decided" or the like now, were before, or are not. */
void	 html_outcome(struct page *, const char *verb, int done, int repeated,
	    int refused);
/* A link to the page on which the tasks were selected, or else to href. */
void	 html_back(struct page *, const char *href);

/* kept.c */

void	 kept_new_key(struct page *);
/* Keeps the form, and redirects to prefix plus its key; problem is static. */
int	 kept_redirect(struct page *, const char *prefix, const char *problem);
/* Keeps the form and the page that was written, and redirects to that page. */
int	 kept_result(struct page *, int status);
/* Shows the kept form that the address names, with this page. */
int	 kept_form_page(struct page *, int (*show)(struct page *));
int	 kept_result_page(struct page *);
void	 kept_free(struct console *);

/* selection.c */

/* An attempt that a page has shown.  Forms have its payonce.form_word(). */
struct shown {
	char		 id[24];
	char		 attempt[12];
	char		 seen[24];	/* the time of its last change */
	char		 word[56];
	const char	*request_id;	/* that was entered; or NULL */
};

struct selection {
	struct shown	*tasks;
	size_t		 count;
	size_t		 entered;	/* left out for their entered ids */
	struct buf	 ids, attempts, seen;	/* as PostgreSQL reads arrays */
};

/*
 * Reads the ticked tasks, or with is_found those with an entered id.  False: a
 * field is malformed.  Call selection_done() in either case.
 */
bool	 selection_read(struct page *, bool is_found, struct selection *ret);
void	 selection_done(struct selection *);
/*
 * Lists the tasks that have changed since they were shown.  Returns the ids of
 * the others as an array, to be freed; NULL if there are none.
 */
char	*selection_check(struct page *, const struct selection *,
	    const char *action);
/* Whether no entered id would belong to two tasks; it may list those. */
bool	 selection_has_own_ids(struct page *, const struct selection *,
	    bool is_listing);
/* Lists these tasks in a confirmation, and adds their field to its form. */
void	 selection_list(struct page *, const char *ids, bool is_retry);
/* Ends a table after its first rows, and folds the others into a second one. */
enum { FIRST_ROWS = 5 };
void	 selection_fold(struct page *, int more, bool is_open);
/* The cell with a row's prompt and customer. */
void	 selection_describe(struct page *, const PGresult *, int row);
void	 selection_checkbox(struct page *, const PGresult *, int row,
	    bool is_ticked);

/* amount.c; ids is an array */

void	 amount_field(struct page *, const char *ids, bool is_required);
/* False: the form has an unusual amount, whose total is not confirmed. */
bool	 amount_is_agreed(struct page *, const char *ids);
/* On a task's page, each amount that can be corrected, with its button. */
void	 amount_buttons(struct page *, const char *task);
/* In a correction's form, the amounts that it replaces; false: it has none. */
bool	 amount_present(struct page *, const struct selection *);
/* The form for the attempts of these days that are left without a bill. */
void	 amount_list_unbilled(struct page *, const char *since,
	    const char *until);

/* bulk.c: parts of a form for /tasks; a NULL label leaves its button out */
void	 bulk_checkbox(struct page *, const PGresult *, int row);
void	 bulk_buttons(struct page *, const char *retry, const char *cancel);
void	 bulk_selection_end(struct page *);

/*
 * answers.c: shows job_page()'s rows and returns them, or NULL if the job is
 * no text batch.
 */
PGresult	*answers_table(struct page *, const char *const *params,
		    int most);

/* task.c: shows file n of a task if it is media; false: not on this host */
bool	 task_media(struct page *, const char *id, const char *n,
	    const char *path, const char *type);

/* task.c: lead, and "clip (submitted), voice (parked)"; false: there is none */
bool	 task_awaited(struct page *, const char *id, const char *lead);
/* task.c: if the row has fallen back, a link to its fallback, and its fate */
void	 task_fell_back(struct page *, const PGresult *, int row);

/* timeline.c: one bar, or a section with one for each step; not for a batch */
void	 timeline_task(struct page *, const char *task);
void	 timeline_job(struct page *, const char *job);

/* run.c: parts of a job's page, if the job is a run */

/* Its name and client, to be cleared; NULL for any other job. */
PGresult	*run_find(struct page *, const char *job);
void	 run_savings(struct page *, const char *job);
/* The searchable table; status may be NULL. */
void	 run_calls(struct page *, const char *job, const char *status);

/* trend.c: takes the rows of sql_kind_trend */
void	 trend_cell(struct page *, const PGresult *);

/* finding.c: takes the rows of sql_findings */
bool	 finding_is(const PGresult *, int row, const char *code);
void	 finding_card(struct page *, const PGresult *, int row);

/* history.c: the decisions that were made */
void	 history_latest(struct page *);
int	 history_page(struct page *);

/* latest.c: the latest runs and batches */
void	 latest_table(struct page *);
/* The stopped ones, each with the command that continues it; false: none. */
bool	 latest_stopped(struct page *);
/* The batches that have an instance of their own, with their totals. */
void	 latest_others(struct page *);

/* pages: each returns the HTTP status */
int	 home_page(struct page *);		/* home.c */
int	 decide_page(struct page *);		/* decide.c */
/* The parked tasks, or those of one task or job; false: there are none. */
bool	 decide_groups(struct page *, const char *task, const char *job);
int	 decision_confirm(struct page *);	/* decision.c */
int	 decision_act(struct page *);
/* unadopt.c */
/* What identifies a task's request in its vendor's dashboard. */
void	 unadopt_describe(struct page *, const char *task);
void	 unadopt_button(struct page *, const char *task);
/* The head of the confirmation; false if the task has no such id. */
bool	 unadopt_present(struct page *, const struct shown *);
void	 unadopt_outcome(struct page *, const char *task);

/* entered.c: task may be NULL for all; false: there are none */
bool	 entered_list(struct page *, const char *task);
int	 task_page(struct page *);		/* task.c */
int	 task_file(struct page *);
#define JOB_NAME_MAX	512
/* Returns ret, with "Batch pictures", "Run nightly" or "Job 7". */
const char *job_name(struct page *, const char *job, char ret[JOB_NAME_MAX]);
int	 jobs_page(struct page *);		/* job.c */
int	 job_page(struct page *);
int	 bulk_confirm(struct page *);		/* bulk.c */
int	 bulk_act(struct page *);
void	 live_errors(struct page *, struct jtext list);	/* see errors.h */
/* The button that ends the hold of a row, and what that risks. */
void	 live_resume(struct page *, const char *kind, const PGresult *,
	    int row);
/* Who holds the kind of a row, and why. */
void	 live_hold(struct page *, const PGresult *, int row);
int	 live_page(struct page *);		/* live.c */
int	 live_act(struct page *);
int	 money_page(struct page *);		/* money.c */
int	 money_csv(struct page *);
int	 find_page(struct page *);		/* find.c */

/* assets.c */
extern const char	console_style[], console_script[], console_selection[];

#endif
