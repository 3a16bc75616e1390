/*
 * resolve.c - payonce resolve: a person's decision about parked tasks.
 *
 * resolve() in the database decides about one task and refuses what may not
 * be decided; this file asks it for each task by itself, and says it well.
 */
#include <string.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/choice.h"
#include "common/mem.h"
#include "common/num.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "common/text.h"
#include "frontend/cli/cmd/cmd.h"
#include "frontend/instance/instance.h"
#include "frontend/lib/command/input.h"
#include "frontend/lib/report/causes.h"
#include "frontend/lib/report/entered.h"
#include "frontend/tasks/here.h"
#include "frontend/tasks/retry.h"
#include "sql/queries.h"

enum { IDS_SHOWN = 10, IDS_MAX = 64 << 20 };

struct decision {
	const char	*action;
	const char	*actor;
	const char	*note;
	const char	*request_id;
	const char	*result;
	const char	*cost;
	const char	*currency;
	const char	*attempt;
	const PGresult	*listed;	/* a filter's attempts, row by id */
	bool		 is_forced;
	bool		 is_yes;
	bool		 is_if_absent;
	bool		 is_if_unlisted;	/* also while the list lags */
	bool		 is_trial;	/* --dry-run: asked for and undone */
};

/* What was not decided.  Told at the end, where it is not overlooked. */
struct refusal {
	const char	*id;
	PGresult	*answer;	/* NULL: its worker still waits */
};

static bool
is_correction(const struct decision *d)
{
	return strcmp(d->action, "correct") == 0;
}

static bool
is_taking_back(const struct decision *d)
{
	return strcmp(d->action, "unadopt") == 0;
}

static int
check_decision(struct cli *cli, const struct decision *d)
{
	static const char *const	 actions[] = { "adopt", "requeue",
		    "failed", "succeeded", "correct", "unadopt" };
	const size_t			 count = sizeof(actions) /
					    sizeof(actions[0]);
	size_t				 i;
	int64_t				 n;

	for (i = 0; i < count; i++)
		if (strcmp(d->action, actions[i]) == 0)
			break;
	if (num_parse_i64(d->action, 1, INT64_MAX, &n) == 0)
		return cli_usage(cli, "the action is missing after the task's "
		    "id; `payonce show %s` has the actions that fit this task",
		    d->action);
	if (i == count)
		return opts_unknown(cli, "action", d->action, actions, count);
	if (is_correction(d) && d->cost == NULL)
		return cli_usage(cli, "--cost is missing; give the amount that "
		    "was billed");
	if (is_taking_back(d) && (d->cost != NULL || d->request_id != NULL ||
	    d->result != NULL))
		return cli_usage(cli, "unadopt takes no id, result or cost; "
		    "give those with the next decision");
	if (d->attempt != NULL && !is_correction(d))
		return cli_usage(cli, "--attempt applies only to correct");
	if (d->attempt != NULL &&
	    num_parse_i64(d->attempt, 1, INT32_MAX, &n) != 0)
		return cli_usage(cli, "--attempt must be a number from 1, not "
		    "\"%s\"", d->attempt);
	if (d->is_if_absent && strcmp(d->action, "requeue") != 0)
		return cli_usage(cli, "--if-absent applies only to requeue");
	if (d->is_if_unlisted && (d->is_if_absent ||
	    strcmp(d->action, "requeue") != 0))
		return cli_usage(cli, "--if-unlisted applies only to requeue, "
		    "in place of --if-absent");
	if (d->actor == NULL || d->actor[0] == '\0')
		return cli_usage(cli, "--actor is missing; name who decides");
	if (d->note == NULL || d->note[0] == '\0')
		return cli_usage(cli, "--note is missing; give the reason");
	if (d->request_id != NULL && strcmp(d->request_id, "ID") == 0)
		return cli_usage(cli, "replace ID with the provider's request "
		    "id");
	if (d->result != NULL && input_check_json(cli, "--result", "it is "
	    "JSON, such as '{\"artifacts\":[{\"path\":\"/path/of/it.png\"}]}'",
	    d->result) != 0)
		return EXIT_CODE_USAGE;
	if (d->cost != NULL && num_decimal_check(d->cost) != 0)
		return cli_usage(cli, "--cost must be an amount such as 0.03, "
		    "not \"%s\"", d->cost);
	if (d->currency != NULL && (strlen(d->currency) != 3 ||
	    strspn(d->currency, "ABCDEFGHIJKLMNOPQRSTUVWXYZ") != 3))
		return cli_usage(cli, "--currency must be three capital "
		    "letters such as USD, not \"%s\"", d->currency);
	return 0;
}

/* What a person found for one task cannot be true of two. */
static int
check_single(struct cli *cli, const struct decision *d)
{
	const char	*name = d->request_id != NULL ? "--request-id" :
	    d->result != NULL ? "--result" : NULL;

	if (name == NULL)
		return 0;
	return cli_usage(cli, "%s belongs to one task: resolve that one by "
	    "itself", name);
}

/* Says whether the task is missing, not parked, or was refused, and why. */
static void
say_refusal(struct cli *cli, const struct refusal *r, const struct decision *d)
{
	const char	*params[] = { r->id };
	PGresult	*now;
	const char	*state = PQresultErrorField(r->answer,
	    PG_DIAG_SQLSTATE);
	const char	*status;

	if (r->answer == NULL) {
		cli_fail(cli, "wait for it, or end that worker; --force "
		    "discards its response and may pay twice",
		    "task %s: a worker of "
		    "this host is still waiting for its response",
		    r->id);
		return;
	}
	now = db_try(cli, "SELECT status::text AS status "
	    "FROM payonce.generation_task WHERE id = $1::bigint", 1, params);
	if (state != NULL && (strcmp(state, "22P02") == 0 ||
	    strcmp(state, "22003") == 0)) {
		(void)input_refused(cli, "--result or --cost", r->answer);
	} else if (PQresultStatus(now) != PGRES_TUPLES_OK) {
		db_explain(cli, r->answer);
	} else if (PQntuples(now) == 0) {
		cli_fail(cli, "`payonce parked` lists what can be decided",
		    "there is no task %s", r->id);
	} else {
		status = db_text(now, 0, "status");
		if (strcmp(status, "OUTCOME_UNKNOWN") == 0 ||
		    is_correction(d) || is_taking_back(d))
			db_explain(cli, r->answer);
		else
			cli_fail(cli, "`payonce parked` lists what can be "
			    "decided", "task %s is not parked, it is %s; only "
			    "a parked task can be resolved", r->id,
			    words_status(status));
	}
	PQclear(now);
}

/*
 * Asks the database for one decision.  A trial is a transaction of its own that
 * ends in a rollback.  NULL: the connection was lost.
 */
static PGresult *
ask(struct cli *cli, const char *id, const struct decision *d)
{
	const char	*params[] = { id, d->action, d->actor, d->note,
		    d->request_id, d->result, d->cost, d->currency,
		    d->is_forced ? "t" : "f", d->attempt };
	PGresult	*res;

	if (d->is_trial)
		PQclear(PQexec(cli->db, "BEGIN"));
	res = db_try(cli, "SELECT $1::bigint AS id, payonce.resolve("
	    "$1::bigint, $2::text, $3::text, $4::text, request_id => "
	    "$5::text, result => $6::jsonb, cost => $7::numeric, currency => "
	    "$8::text, force => $9::boolean, attempt => $10::int) AS status",
	    10, params);
	if (d->is_trial)
		PQclear(PQexec(cli->db, "ROLLBACK"));
	return res;
}

/* A decision about a carrier is one about its rows; "" for other tasks. */
static void
describe_rows(struct cli *cli, const char *id, char ret[ROWS_TEXT])
{
	PGresult	*res = db_try(cli, "SELECT open_rows AS batch_rows, "
			    "amount AS batch_amount, currency FROM "
			    "payonce.vendor_batch_status WHERE carrier = $1", 1,
			    &id);

	words_batch_rows(res, 0, ret);
	PQclear(res);
}

static void
say_taken_back(struct cli *cli, const char *id)
{
	SCOPED_ROWS PGresult *res = db_query(cli, sql_taken_back, 1, &id);
	const char *parked = db_text(res, 0, "parked");

	if (parked == NULL)
		return;
	advice_printf(cli, stdout, "the order is parked as task %s; `payonce "
	    "show %s` has the next steps\n", parked, parked);
	if (db_text(res, 0, "named") == NULL)
		return;
	advice_printf(cli, stdout, "these tasks were made from the wrong "
	    "result, so theirs are withheld too: %s; once they have ended, "
	    "`payonce retry %s` makes them again\n", db_text(res, 0, "named"),
	    db_text(res, 0, "ids"));
}

/* One correction sets one attempt, so this also names the task's others. */
static void
say_corrected(struct cli *cli, const char *id, const struct decision *d)
{
	(void)printf("the entered amount of task %s%s%s %s %s\n", id,
	    text_if(d->attempt != NULL, ", attempt "), text_or(d->attempt, ""),
	    d->is_trial ? "would be" : "is now", d->cost);
	if (d->is_trial || d->listed != NULL)
		return;

	SCOPED_ROWS PGresult *res = db_query(cli, "SELECT attempt FROM "
	    "payonce.correctable_cost WHERE task_id = $1 AND NOT is_entered "
	    "ORDER BY 1", 1, &id);
	for (int i = 0; i < PQntuples(res); i++) {
		const char *attempt = db_text(res, i, "attempt");

		(void)printf("its attempt %s has no bill either; --attempt %s "
		    "corrects that one\n", attempt, attempt);
	}
}

/* True when it is decided; else *ret_answer says why not (struct refusal). */
static bool
decide(struct cli *cli, const char *id, const struct decision *d,
    PGresult **ret_answer)
{
	PGresult	*res;
	char		 rows[ROWS_TEXT];

	*ret_answer = NULL;
	if (strcmp(d->action, "requeue") == 0 && !d->is_forced &&
	    worker_is_sending(cli, id))
		return false;
	describe_rows(cli, id, rows);
	res = ask(cli, id, d);
	if (PQresultStatus(res) != PGRES_TUPLES_OK) {
		*ret_answer = res;
		return false;
	}
	if (cli->is_json)
		json_print_rows(res);
	else if (is_taking_back(d) && !d->is_trial)
		say_taken_back(cli, id);
	else if (is_correction(d))
		say_corrected(cli, id, d);
	else
		(void)printf("task %s %s %s%s%s%s%s%s\n", id, d->is_trial ?
		    "would be" : "is", words_status(db_text(res, 0,
		    "status")), d->is_trial ? "" : " now", d->cost != NULL ?
		    "; billed: " : "", d->cost != NULL ? d->cost : "",
		    rows[0] != '\0' ? ": " : "", rows);
	PQclear(res);
	return true;
}

/*
 * Each by itself: one that is refused does not keep the others.  Once the
 * connection is lost, nobody knows what became of the last one, and the others
 * are not tried.
 */
static int
decide_all(struct cli *cli, const char *const *ids, int n,
    const struct decision *d)
{
	struct refusal	*refused = mem_array((size_t)n, sizeof(*refused));
	int		 i, count = 0;

	if (refused == NULL) {
		cli_fail(cli, NULL, "out of memory");
		return EXIT_CODE_FAILED;
	}
	for (i = 0; i < n && PQstatus(cli->db) == CONNECTION_OK; i++) {
		struct decision one = *d;

		if (d->listed != NULL)
			one.attempt = db_text(d->listed, i, "attempt");
		if (!decide(cli, ids[i], &one, &refused[count].answer))
			refused[count++].id = ids[i];
	}
	if (PQstatus(cli->db) != CONNECTION_OK)
		db_explain(cli, NULL);
	else if (count > 0 && n > 1)
		cli_fail(cli, NULL, "%d of %d tasks %s refused:", count, n,
		    d->is_trial ? "would be" : "were");
	for (i = 0; i < count; i++) {
		if (PQstatus(cli->db) == CONNECTION_OK)
			say_refusal(cli, &refused[i], d);
		PQclear(refused[i].answer);
	}
	mem_free(refused);
	return count > 0 ? EXIT_CODE_FAILED : EXIT_CODE_OK;
}

/* Names the tasks that a search has left for one reason. */
static void
say_left(const struct cli *cli, const PGresult *res,
    const struct search_miss *miss)
{
	char	 ids[256] = "";
	int	 n = 0;

	for (int i = 0; i < PQntuples(res); i++)
		if (strcmp(db_text(res, i, "outcome"), miss->outcome) == 0 &&
		    n++ < IDS_SHOWN)
			(void)snprintf(ids + strlen(ids), sizeof(ids) -
			    strlen(ids), " %s", db_text(res, i, "id"));
	if (n > 0)
		cli_fail(cli, miss->next, "%d left, %s:%s%s", n, miss->why, ids,
		    n > IDS_SHOWN ? " ..." : "");
}

static void
offer_candidates(struct cli *cli, const char *task)
{
	PGresult	*res = db_query(cli, "SELECT to_json("
			    "payonce.candidates($1)) AS ids", 1, &task);

	advice_print_candidates(cli, stderr, "", task, db_text(res, 0, "ids"));
	PQclear(res);
}

static int
report_search(struct cli *cli, const PGresult *res, bool is_trial)
{
	int	 n = 0;

	for (int i = 0; i < PQntuples(res); i++) {
		if (db_text(res, i, "status") == NULL)
			continue;
		n++;
		if (cli->is_json)
			json_print_row(res, i);
		else
			(void)printf("task %s %s request %s\n", db_text(res, i,
			    "id"), is_trial ? "would adopt" : "adopts",
			    db_text(res, i, "request_id"));
	}
	if (!cli->is_json && PQntuples(res) > 1)
		(void)printf("%d of %d found at the provider\n", n,
		    PQntuples(res));
	(void)fflush(stdout);
	for (size_t i = 0; search_misses[i].outcome != NULL; i++)
		say_left(cli, res, &search_misses[i]);
	if (!cli->is_json && PQntuples(res) == 1)
		offer_candidates(cli, db_text(res, 0, "id"));
	return n == PQntuples(res) ? EXIT_CODE_OK : EXIT_CODE_FAILED;
}

/* The caller frees. */
static char *
list_of(const char *const *ids, int n)
{
	struct buf	 list;

	buf_init(&list, IDS_MAX);
	for (int i = 0; i < n; i++)
		(void)buf_printf(&list, "%c%s", i == 0 ? '{' : ',', ids[i]);
	(void)buf_putc(&list, '}');
	return buf_steal(&list, NULL);
}

static int
find_id(const PGresult *res, const char *id)
{
	int	 row = PQntuples(res) - 1;

	while (row >= 0 && strcmp(PQgetvalue(res, row, 0), id) != 0)
		row--;
	return row;
}

/* A row of a vendor batch is not in the plan, and so is never bought alone. */
static int
requeue_absent(struct cli *cli, const char **ids, int n,
    const struct decision *d, const struct retry_options *o)
{
	char		*list = list_of(ids, n);
	FILE		*out = cli->is_json ? stderr : stdout;
	PGresult	*plan = list != NULL ? recheck_run(cli, list, o, out) :
			    NULL;
	int		 rest = 0, rc = plan != NULL ? 0 : EXIT_CODE_FAILED;

	for (int i = 0, row; plan != NULL && i < n; i++)
		if ((row = find_id(plan, ids[i])) < 0)
			cli_advise(cli, out, "task %s is not bought again; "
			    "`payonce show %s` has its status\n", ids[i],
			    ids[i]);
		else if (d->is_if_absent &&
		    cause_is_lagging(db_text(plan, row, "cause"))) {
			cli_advise(cli, out, "task %s is not bought again: the "
			    "provider lists requests late, so it may still "
			    "have it; `payonce show %s` has the next steps\n",
			    ids[i], ids[i]);
			rc = EXIT_CODE_FAILED;
		} else if (text_is_same(db_text(plan, row, "action"),
		    "requeue"))
			ids[rest++] = ids[i];
		else if (text_is_same(db_text(plan, row, "action"), "failed"))
			(void)fprintf(out, "task %s was canceled or replaced, "
			    "and is not bought again\n", ids[i]);
		else if (db_text(plan, row, "action") == NULL)
			rc = EXIT_CODE_FAILED;
	PQclear(plan);
	mem_free(list);
	return rest > 0 && decide_all(cli, ids, rest, d) != 0 ?
	    EXIT_CODE_FAILED : rc;
}

/* Adopt without an id searches first; other tasks are decided singly. */
static int
search_and_decide(struct cli *cli, const char **ids, int n,
    const struct decision *d)
{
	const struct retry_options	 o = { .actor = d->actor,
					    .note = d->note,
					    .is_dry = d->is_trial };
	PGresult			*res;
	char				*list;
	int				 rc, rest = 0;

	if (d->is_if_absent || d->is_if_unlisted)
		return requeue_absent(cli, ids, n, d, &o);
	if (strcmp(d->action, "adopt") != 0 || d->request_id != NULL)
		return decide_all(cli, ids, n, d);
	list = list_of(ids, n);
	res = list != NULL ? search_adopt(cli, list, &o, d->cost,
	    d->currency) : NULL;
	mem_free(list);
	if (res == NULL)
		return EXIT_CODE_FAILED;
	rc = report_search(cli, res, d->is_trial);
	for (int i = 0; i < n; i++)
		if (find_id(res, ids[i]) < 0)
			ids[rest++] = ids[i];
	PQclear(res);
	return rest > 0 && decide_all(cli, ids, rest, d) != 0 ?
	    EXIT_CODE_FAILED : rc;
}

static bool
can_ask(const struct cli *cli)
{
	return !cli->is_json && cli->is_tty && isatty(STDIN_FILENO) == 1;
}

/* Prints the total of an amount that is far above the estimate. */
static int
warn_of_amount(struct cli *cli, const char *const *ids, int n,
    const struct decision *d, bool *ret_is_unusual)
{
	struct entered_total	 e;
	char			*list;
	int			 rc;

	if (d->cost == NULL || !can_ask(cli))
		return 0;
	list = list_of(ids, n);
	if (list == NULL) {
		cli_fail(cli, NULL, "out of memory");
		return EXIT_CODE_FAILED;
	}
	rc = entered_total(cli, list, d->cost, d->currency, &e);
	mem_free(list);
	*ret_is_unusual = e.warning[0] != '\0';
	if (*ret_is_unusual)
		(void)printf("%s This books %s.\n", e.warning, e.total);
	return rc;
}

static bool
is_agreed(const struct cli *cli, int n, const struct decision *d)
{
	char	 answer[16] = "";

	if (can_ask(cli)) {
		(void)printf("resolve %s as %s%s%s%s? Type yes: ", n == 1 ?
		    "it" : "them", d->action, d->cost != NULL ? ", billed " :
		    "", d->cost != NULL ? d->cost : "", d->cost != NULL &&
		    n > 1 ? " each" : "");
		(void)fflush(stdout);
		if (fgets(answer, sizeof(answer), stdin) != NULL &&
		    strcmp(answer, "yes\n") == 0)
			return true;
	}
	cli_fail(cli, "--yes confirms without a prompt",
	    "nothing was decided");
	return false;
}

/* Who gave a filter has not seen which tasks it means, and is always asked. */
static int
confirm_and_decide(struct cli *cli, const char **ids, int n,
    const struct decision *d, bool is_filtered)
{
	bool	 is_unusual = false;

	if (warn_of_amount(cli, ids, n, d, &is_unusual) != 0)
		return EXIT_CODE_FAILED;
	if ((is_filtered || is_unusual) && !d->is_yes && !d->is_trial &&
	    !is_agreed(cli, n, d))
		return EXIT_CODE_FAILED;
	return search_and_decide(cli, ids, n, d);
}

static void
say_lost_again(const PGresult *res)
{
	char	 again[AGAIN_TEXT];

	for (int i = 0; i < PQntuples(res); i++)
		if (*tasks_lost_again(res, i, again) != '\0')
			(void)printf("Task %s was lost again. %s\n",
			    db_text(res, i, "id"), again);
}

/* Decides about the tasks that were shown, whatever is parked meanwhile. */
static int
resolve_filtered(struct cli *cli, const struct parked_filter *f,
    const struct decision *d)
{
	PGresult	*res;
	const char	**ids = NULL;
	int		 i, n, rc;

	if ((rc = parked_find(cli, f, &res)) != 0)
		return rc;
	rc = EXIT_CODE_FAILED;
	if ((n = PQntuples(res)) == 0) {
		cli_fail(cli, "`payonce parked` lists what can be decided",
		    "no such task is parked");
		goto out;
	}
	if (!cli->is_json && parked_table(cli, res, 0, n) != 0)
		goto out;
	if (!cli->is_json)
		say_lost_again(res);
	if ((ids = mem_array((size_t)n, sizeof(*ids))) == NULL) {
		cli_fail(cli, NULL, "out of memory");
		goto out;
	}
	for (i = 0; i < n; i++)
		ids[i] = db_text(res, i, "id");
	rc = confirm_and_decide(cli, ids, n, d, true);
out:
	mem_free(ids);
	PQclear(res);
	return rc;
}

static int
print_unbilled(struct cli *cli, const PGresult *res)
{
	struct table *t = table_new();

	table_column(t, "ID", COLUMN_RIGHT);
	table_column(t, "ATTEMPT", COLUMN_RIGHT);
	table_column(t, "KIND", 0);
	table_column(t, "MODEL", COLUMN_SHRINK);
	table_column(t, "REASON", COLUMN_SHRINK);
	table_column(t, "SENT", 0);
	table_column(t, "COUNTS AS", COLUMN_RIGHT);
	for (int i = 0; i < PQntuples(res); i++) {
		char money[64];

		words_money(db_text(res, i, "cost"),
		    db_text(res, i, "currency"), money, sizeof(money));
		table_cell(t, COLOUR_BOLD, db_text(res, i, "id"));
		table_cell(t, COLOUR_NONE, db_text(res, i, "attempt"));
		table_cell(t, COLOUR_NONE,
		    folder_label(cli, db_text(res, i, "kind")));
		table_cell(t, COLOUR_NONE, db_text(res, i, "model"));
		table_cell(t, COLOUR_NONE, db_text(res, i, "reason"));
		table_cell(t, COLOUR_NONE, db_text(res, i, "sent"));
		table_cell(t, COLOUR_NONE, money);
	}

	const int rc = table_print(t, cli, stdout);
	table_free(&t);
	return rc;
}

/* A filter leaves entered amounts alone, so a repeat finds nothing to do. */
static int
correct_filtered(struct cli *cli, const struct parked_filter *f,
    struct decision *d)
{
	SCOPED_ROWS PGresult *res = NULL;
	int rc = parked_find_unbilled(cli, f, &res);

	if (rc != 0)
		return rc;

	const int n = PQntuples(res);
	if (n == 0) {
		cli_fail(cli, "to change an entered amount, give its task's id",
		    "no such attempt was given up or requeued without a bill");
		return EXIT_CODE_FAILED;
	}
	if (!cli->is_json && print_unbilled(cli, res) != 0)
		return EXIT_CODE_FAILED;

	const char **ids = mem_array((size_t)n, sizeof(*ids));
	for (int i = 0; i < n; i++)
		ids[i] = db_text(res, i, "id");
	d->listed = res;
	rc = confirm_and_decide(cli, ids, n, d, true);
	d->listed = NULL;
	mem_free(ids);
	return rc;
}

int
cmd_resolve(struct cli *cli, int argc, char **argv)
{
	struct decision		 d = { .actor = NULL };
	struct parked_filter	 f = { .kind = NULL };
	bool			 has_filter;
	const struct opt	 opts[] = {
		OPT("kind", "K", &f.kind, NULL),
		OPT("provider", "P", &f.provider, NULL),
		OPT("reason", "R", &f.reason, NULL),
		OPT("since", "TIME", &f.since, NULL),
		OPT("actor", "A", &d.actor, NULL),
		OPT("note", "N", &d.note, NULL),
		OPT("request-id", "R", &d.request_id, NULL),
		OPT("result", "JSON", &d.result, NULL),
		OPT("cost", "C", &d.cost, NULL),
		OPT("currency", "C", &d.currency, NULL),
		OPT("attempt", "N", &d.attempt, "whose amount is corrected"),
		OPT_FLAG("force", &d.is_forced, "requeues while a response may "
		    "still arrive, or adopts another task's id"),
		OPT_FLAG("if-absent", &d.is_if_absent,
		    "asks the provider first, and requeues only what it lacks"),
		OPT_FLAG("if-unlisted", &d.is_if_unlisted,
		    "the same while its list may lag, which may pay twice"),
		OPT_FLAG("dry-run", &d.is_trial,
		    "prints the outcome and changes nothing"),
		OPT_FLAG("yes", &d.is_yes, "does not ask", OPT_ONCE) };
	int64_t			 id;
	int			 i, n, rc;

	n = opts_parse(cli, argc, argv, opts, sizeof(opts) / sizeof(opts[0]),
	    1, -1);
	if (n < 0)
		return opts_status(n);
	d.action = argv[--n];
	has_filter = f.kind != NULL || f.provider != NULL ||
	    f.reason != NULL || f.since != NULL;
	for (i = 0; i < n; i++)
		if (!opts_i64(cli, "the task's id", argv[i], 1, &id))
			return EXIT_CODE_USAGE;
	if ((rc = check_decision(cli, &d)) != 0 ||
	    (n != 1 && (rc = check_single(cli, &d)) != 0))
		return rc;
	if (has_filter == (n > 0))
		return cli_usage(cli, has_filter ? "give ids or filters, not "
		    "both" : "which tasks? Give "
		    "their ids, or --kind, --provider, --reason or --since");
	if (has_filter && d.attempt != NULL)
		return cli_usage(cli, "--attempt takes the ids of tasks, since "
		    "a filter finds every attempt");
	if (has_filter && is_taking_back(&d))
		return cli_usage(cli, "%s takes the ids of tasks, since a "
		    "filter finds only parked ones", d.action);
	if ((rc = db_open(cli)) != 0)
		return rc;
	if (has_filter && is_correction(&d))
		rc = correct_filtered(cli, &f, &d);
	else if (has_filter)
		rc = resolve_filtered(cli, &f, &d);
	else
		rc = confirm_and_decide(cli, (const char **)(uintptr_t)argv, n,
		    &d, false);
	if (rc == 0)
		instance_warn_idle(cli);
	return rc;
}
