/*
 * status.c - payonce status: is all well, and if not, what to do.
 *
 * Whatever stands still is told with its reason and the way back.
 */
#include <string.h>

#include "frontend/cli/cmd/cmd.h"
#include "frontend/instance/instance.h"
#include "common/mem.h"
#include "transfer/store.h"
#include "common/process/exitcodes.h"
#include "frontend/lib/report/findings.h"
#include "frontend/lib/report/pending.h"
#include "frontend/lib/report/spend.h"
#include "common/text.h"
#include "sql/connect.h"

enum { DETAIL_SHOWN = 300 };
static constexpr size_t CAUSE_SHOWN = DETAIL_SHOWN + 100;

static const char	pauses_sql[] =
    "SELECT kind, owner, reason, detail, until_at, left_s, model "
    "FROM payonce.pause_status ORDER BY kind, owner";

static const char	hosts_sql[] =
    "SELECT owner, hostname, pid, version, kinds, started_at, seen_at, "
    "left_at, payonce.is_alive(h), payonce.host_state(h) AS state, "
    "extract(epoch FROM now() - coalesce(left_at, seen_at))::bigint "
    "AS seen_s, extract(epoch FROM CASE WHEN payonce.is_alive(h) THEN now() "
    "ELSE coalesce(left_at, seen_at) END - started_at)::bigint AS up_s "
    "FROM payonce.host h WHERE seen_at > now() - interval '1 day' "
    "AND pid <> 0 ORDER BY owner";

/* The hosts whose receipts old tasks wait for after a restore or failover. */
static const char	awaited_sql[] =
    "SELECT owner, hostname, seen_at, noted_at, why, max_task_id, "
    "extract(epoch FROM now() - seen_at)::bigint AS seen_s, "
    "extract(epoch FROM now() - noted_at)::bigint AS noted_s, "
    "is_applying FROM payonce.awaited_status ORDER BY owner";

static const char	files_sql[] =
    "SELECT owner, kind, tasks, advice FROM payonce.files_awaited "
    "ORDER BY owner, kind";

/* What was paid for and cannot go where it belongs. */
static const char	store_sql[] =
    "SELECT kind, count(*) AS tasks, substring(min(progress_note) FROM "
    "': (.*)') AS answer FROM payonce.generation_task WHERE "
    WAITS_FOR_STORE " GROUP BY kind ORDER BY kind";

/* One line for all customers of a budget who are as far. */
static const char	budgets_sql[] =
    "SELECT name, currency, is_spent, count(*) AS count, "
    "min(customer) AS customer, max(spent + reserved) AS used, "
    "min(coalesce(hard, soft)) AS cap, min(turns_at) AS turns_at, "
    "CASE WHEN isfinite(min(turns_at)) THEN "
    "extract(epoch FROM min(turns_at) - now())::bigint END AS turns_s "
    "FROM payonce.budget_status b, payonce.budget_level(b) "
    "WHERE is_spent OR is_near "
    "GROUP BY name, currency, is_spent ORDER BY name, is_spent DESC";

static const char	unserved_sql[] =
    "SELECT uncollected, collect_by, NULL AS text_only, advice "
    "FROM payonce.uncollected() WHERE job_id IS NULL";

static const char	events_sql[] =
    "SELECT * FROM (SELECT id, kind, action, reason, detail, actor, at, "
    "to_char(at, 'YYYY-MM-DD HH24:MI:SS') AS at_text, NULL AS text_only, "
    "kind || ' ' || action || ' by ' || actor || coalesce(CASE action WHEN "
    "'released' THEN '; was held (' ELSE ' (' END || reason || ')', '') || "
    "coalesce(': ' || left(detail, 2000), '') AS told "
    "FROM payonce.kind_event ORDER BY id DESC LIMIT 20) e ORDER BY id";

enum query { KINDS, PAUSES, HOSTS, AWAITED, FILES, STORE, SPEND, BUDGETS,
	DEFERRED, ERRORS, STOPPED, UNSERVED, ELSEWHERE, PREFIXES, PROVIDERS,
	FAILURES, BARRIER, FINDINGS, EVENTS, QUERY_MAX };

/* What is asked, and the member of --json that has the answer. */
static const struct {
	const char	*name;
	const char	*sql;
} queries[QUERY_MAX] = {
	[KINDS] = { "kinds", sql_status_kinds },
	[PAUSES] = { "pauses", pauses_sql },
	[HOSTS] = { "hosts", hosts_sql },
	[AWAITED] = { "awaited", awaited_sql },
	[FILES] = { "files_awaited", files_sql },
	[STORE] = { "store", store_sql },
	[SPEND] = { "spend", sql_status_spend },
	[BUDGETS] = { "budgets", budgets_sql },
	[DEFERRED] = { "deferred", sql_status_deferred },
	[ERRORS] = { "errors", "SELECT * FROM payonce.errors()" },
	[STOPPED] = { "stopped", sql_stopped_jobs },
	[UNSERVED] = { "unserved", unserved_sql },
	[ELSEWHERE] = { "stopped_elsewhere", "TABLE payonce.other_stopped" },
	[PREFIXES] = { "store_conflicts", "SELECT url, other, has_stored FROM "
	    "payonce.store_prefix WHERE other IS NOT NULL ORDER BY url" },
	[PROVIDERS] = { "missing_providers",
	    "SELECT * FROM payonce.missing_providers()" },
	[FAILURES] = { "account_failures",
	    "SELECT * FROM payonce.account_failures()" },
	[BARRIER] = { "barrier", "TABLE payonce.barrier" },
	[FINDINGS] = { "findings", sql_findings },
	[EVENTS] = { "events", events_sql },
};

static void	print_json(PGresult *const *, int count);
static int	print_text(struct cli *, PGresult *const *);
static int	kinds_table(const struct cli *, const PGresult *kinds,
		    const PGresult *pauses);
static void	count_cell(struct table *, const PGresult *, int row,
		    const char *column, enum colour);
static const char	*stop_word(const PGresult *kinds, int row,
		    const PGresult *pauses);
static void	hosts_list(const struct cli *, const PGresult *);
static void	spend_list(const PGresult *);
static void	budgets_list(const struct cli *, const PGresult *,
		    const char *command);
static void	barrier_tell(const struct cli *, const PGresult *);
static void	errors_list(const struct cli *, const PGresult *);
static void	pauses_list(const struct cli *, const PGresult *);
static char	*detail_of(const PGresult *, int row, const char *column);
static void	events_list(const struct cli *, const PGresult *);

int
cmd_status(struct cli *cli, int argc, char **argv)
{
	PGresult	*res[QUERY_MAX] = { NULL };
	bool		 has_events = false;
	const struct opt opts[] = {
		OPT_FLAG("events", &has_events,
		    "the last twenty holds, releases and pauses, too") };
	int		 i, n, rc;

	if ((rc = opts_parse(cli, argc, argv, opts, 1, 0, 0)) < 0)
		return opts_status(rc);
	if ((rc = db_open(cli)) != 0)
		return rc;
	n = has_events ? QUERY_MAX : EVENTS;
	for (i = 0; i < n; i++)
		if ((res[i] = db_query(cli, queries[i].sql, 0, NULL)) == NULL)
			break;
	if (i < n)
		rc = EXIT_CODE_FAILED;
	else if (cli->is_json)
		print_json(res, n);
	else
		rc = print_text(cli, res);
	for (i = 0; i < n; i++)
		PQclear(res[i]);
	return rc;
}

static void
print_json(PGresult *const *res, int count)
{
	int	 i;

	for (i = 0; i < count; i++) {
		(void)printf("%s\"%s\":", i == 0 ? "{" : ",",
		    queries[i].name);
		json_put_rows(res[i]);
	}
	(void)puts("}");
}

/* Its hosts come and go with its commands, and nobody starts payonced. */
static bool
is_private(void)
{
	return instance_site_of(NULL) != NULL;
}

static void
stopped_list(const struct cli *cli, const PGresult *res)
{
	for (int i = 0; i < PQntuples(res); i++) {
		term_wrap(cli, stdout, "stopped ", "     ", db_text(res, i,
		    "text"));
		if (db_text(res, i, "sent") != NULL)
			term_wrap(cli, stdout, "     ", "     ", db_text(res, i,
			    "sent"));
		if (db_text(res, i, "command") != NULL)
			(void)printf("     %s\n", db_text(res, i, "command"));
		else
			term_wrap(cli, stdout, "     ", "     ", db_text(res, i,
			    "advice"));
	}
}

static void
elsewhere_list(const struct cli *cli, const PGresult *res)
{
	char	*text, *command;

	for (int i = 0; i < PQntuples(res); i++) {
		text = mem_printf("batch %s has an instance of its own. %s",
		    db_text(res, i, "folder"), db_text(res, i, "advice"));
		command = term_clean(db_text(res, i, "command"));
		if (text != NULL && command != NULL) {
			term_wrap(cli, stdout, "stopped ", "     ", text);
			(void)printf("     %s\n", command);
		}
		mem_free(text);
		mem_free(command);
	}
}

static void
deferred_list(const struct cli *cli, const PGresult *res)
{
	for (int i = 0; i < PQntuples(res); i++) {
		(void)printf("%sdeferred%s %s of kind %s, such as task %s:\n",
		    colour_on(cli, COLOUR_YELLOW),
		    colour_off(cli, COLOUR_YELLOW), db_text(res, i, "tasks"),
		    folder_label(cli, db_text(res, i, "kind")),
		    db_text(res, i, "task"));
		term_wrap(cli, stdout, "     ", "     ",
		    db_text(res, i, "detail"));
	}
}

/* How long each kind's oldest ready task has waited, and for which limit. */
static void
queued_list(struct cli *cli, const PGresult *kinds, const PGresult *pauses)
{
	for (int i = 0; i < PQntuples(kinds); i++) {
		const char	*kind = db_text(kinds, i, "kind");
		const char	*stop = stop_word(kinds, i, pauses);
		const int64_t	 age = db_i64(kinds, i, "oldest_pending_s", -1);
		char		 span[32], *limits = NULL;

		if (age < 0 || text_is_same(stop, "stopped"))
			continue;
		words_span(age, span, sizeof(span));
		(void)printf("%squeued%s %s: the oldest ready task has waited "
		    "%s\n", colour_on(cli, COLOUR_CYAN),
		    colour_off(cli, COLOUR_CYAN), folder_label(cli, kind),
		    span);
		/* Holds and pauses are explained below. */
		if (stop == NULL)
			limits = pending_explain_kind(cli, kind);
		if (limits != NULL)
			term_wrap(cli, stdout, "     ", "     ", limits);
		mem_free(limits);
	}
}

static void
prefixes_list(const struct cli *cli, const PGresult *res)
{
	for (int i = 0; i < PQntuples(res); i++) {
		(void)printf("%sstore%s %s is marked by another installation, "
		    "%s\n", colour_on(cli, COLOUR_YELLOW),
		    colour_off(cli, COLOUR_YELLOW), db_text(res, i, "url"),
		    db_text(res, i, "other"));
		term_wrap(cli, stdout, "     ", "     ", STORE_MARKER_ADVICE);
	}
}

/* The command has a line of its own, so that it can be pasted. */
static void
finding_tell(const struct cli *cli, const PGresult *res, int row)
{
	const bool is_alarm = db_bool(res, row, "is_alarm");
	const enum colour colour = is_alarm ? COLOUR_RED : COLOUR_YELLOW;
	char *headline = finding_headline(res, row);
	char *command = finding_command(cli, res, row);
	char *advice = advice_text(cli, db_text(res, row, "advice"));
	char *next = mem_printf("%s%s", advice, command != NULL ? ":" : "");
	char *shown = term_clean(command != NULL ? command : "");

	(void)printf("%s%s%s", colour_on(cli, colour),
	    is_alarm ? "alarm" : "notice", colour_off(cli, colour));
	term_wrap(cli, stdout, " ", "     ", headline);
	if (db_text(res, row, "cause") != NULL) {
		char *cause = term_brief(db_text(res, row, "cause"),
		    CAUSE_SHOWN);

		term_wrap(cli, stdout, "     ", "     ", cause);
		mem_free(cause);
	}
	term_wrap(cli, stdout, "     next: ", "     ", next);
	if (command != NULL)
		(void)printf("       %s\n", shown);
	mem_free(shown);
	mem_free(next);
	mem_free(advice);
	mem_free(command);
	mem_free(headline);
}

static int
print_text(struct cli *cli, PGresult *const *res)
{
	char	*command = advice_command(cli);
	int	 rc = 0;

	if (command == NULL)
		return EXIT_CODE_FAILED;
	if (PQntuples(res[KINDS]) == 0)
		(void)printf("no open tasks\n");
	else
		rc = kinds_table(cli, res[KINDS], res[PAUSES]);
	hosts_list(cli, res[HOSTS]);
	spend_list(res[SPEND]);
	budgets_list(cli, res[BUDGETS], command);
	queued_list(cli, res[KINDS], res[PAUSES]);
	deferred_list(cli, res[DEFERRED]);
	barrier_tell(cli, res[BARRIER]);
	prefixes_list(cli, res[PREFIXES]);
	errors_list(cli, res[ERRORS]);
	stopped_list(cli, res[STOPPED]);
	elsewhere_list(cli, res[ELSEWHERE]);
	if (connect_is_read_only(cli->db))
		(void)printf("%swarning%s " CONNECT_READ_ONLY "\n     if that "
		    "applies to payonced too, it waits, and appears to be "
		    "down\n", colour_on(cli, COLOUR_YELLOW),
		    colour_off(cli, COLOUR_YELLOW));
	for (int i = 0; i < PQntuples(res[FINDINGS]); i++)
		finding_tell(cli, res[FINDINGS], i);
	pauses_list(cli, res[PAUSES]);
	if (res[EVENTS] != NULL)
		events_list(cli, res[EVENTS]);
	mem_free(command);
	return rc == 0 ? EXIT_CODE_OK : EXIT_CODE_FAILED;
}

static int
kinds_table(const struct cli *cli, const PGresult *res,
    const PGresult *pauses)
{
	struct table	*t = table_new();
	const char	*stop;
	int		 i, rc;

	table_column(t, "KIND", 0);
	table_column(t, "WAITING", COLUMN_RIGHT);
	table_column(t, "PENDING", COLUMN_RIGHT);
	table_column(t, "RUNNING", COLUMN_RIGHT);
	table_column(t, "SUBMITTED", COLUMN_RIGHT);
	table_column(t, "PARKED", COLUMN_RIGHT);
	table_column(t, "HOSTS", COLUMN_RIGHT);
	table_column(t, "SLOTS", COLUMN_RIGHT);
	table_column(t, "", COLUMN_SHRINK);
	for (i = 0; i < PQntuples(res); i++) {
		table_cell(t, COLOUR_BOLD, folder_label(cli, db_text(res, i,
		    "kind")));
		count_cell(t, res, i, "waiting", COLOUR_NONE);
		count_cell(t, res, i, "pending", COLOUR_NONE);
		count_cell(t, res, i, "running", COLOUR_CYAN);
		count_cell(t, res, i, "submitted", COLOUR_CYAN);
		count_cell(t, res, i, "parked", COLOUR_YELLOW);
		count_cell(t, res, i, "hosts", COLOUR_NONE);
		if (db_i64(res, i, "hosts", 0) == 0)
			table_cell(t, COLOUR_DIM, "-");
		else
			table_cellf(t, COLOUR_NONE, "%s/%s", db_text(res, i,
			    "slots_used"), db_text(res, i, "slots"));
		stop = stop_word(res, i, pauses);
		if (stop == NULL && db_i64(res, i, "canceling", 0) > 0)
			table_cellf(t, COLOUR_NONE, "%s to be canceled",
			    db_text(res, i, "canceling"));
		else
			table_cell(t, COLOUR_YELLOW, stop);
	}
	rc = table_print(t, cli, stdout);
	table_free(&t);
	return rc;
}

static void
count_cell(struct table *t, const PGresult *res, int row, const char *column,
    enum colour colour)
{
	const char	*s = db_text(res, row, column);

	if (s == NULL || strcmp(s, "0") == 0)
		table_cell(t, COLOUR_DIM, "-");
	else if (db_i64(res, row, column, 0) > COUNT_MAX)
		table_cell(t, colour, ">10000");
	else
		table_cell(t, colour, s);
}

/* That hold belongs to a batch that is not buying, and `release` keeps it. */
static bool
is_held_by_batch(const PGresult *kinds, int row)
{
	return text_is_same(db_text(kinds, row, "held_by"), "payonce batch");
}

/* What stands beside a kind in the table; NULL when it goes on. */
static const char *
stop_word(const PGresult *kinds, int row, const PGresult *pauses)
{
	const char	*kind = db_text(kinds, row, "kind");
	int		 i;

	if (db_text(kinds, row, "hold_reason") != NULL)
		return is_held_by_batch(kinds, row) ? "stopped" : "HELD";
	if (is_private() && db_i64(kinds, row, "hosts", 0) == 0)
		return "stopped";
	for (i = 0; i < PQntuples(pauses); i++)
		if (strcmp(db_text(pauses, i, "kind"), kind) == 0)
			return "paused";
	return NULL;
}

static void
hosts_list(const struct cli *cli, const PGresult *res)
{
	char		 seen[32], up[32];
	enum colour	 colour;
	bool		 has_left;
	int		 i;

	for (i = 0; i < PQntuples(res); i++) {
		if (is_private() && !db_bool(res, i, "is_alive"))
			continue;
		has_left = db_text(res, i, "left_at") != NULL;
		colour = db_bool(res, i, "is_alive") ? COLOUR_GREEN :
		    has_left ? COLOUR_DIM : COLOUR_RED;
		words_ago(db_i64(res, i, "seen_s", 0), seen, sizeof(seen));
		words_span(db_i64(res, i, "up_s", 0), up, sizeof(up));
		(void)printf("host %s  %s%s%s%s %s, up %s, pid %s, "
		    "version %s\n", folder_label(cli, db_text(res, i, "owner")),
		    colour_on(cli, colour), db_text(res, i, "state"),
		    colour_off(cli, colour), has_left ? "" : ", seen", seen,
		    up, db_text(res, i, "pid"), db_text(res, i, "version"));
	}
}

static void
spend_list(const PGresult *res)
{
	const char	*currency, *at_risk;
	char		 spent[64], today[64], reserved[64], risk[64];
	int		 i;

	for (i = 0; i < PQntuples(res); i++) {
		currency = db_text(res, i, "currency");
		at_risk = db_text(res, i, "at_risk");
		words_money(db_text(res, i, "settled"), currency, spent,
		    sizeof(spent));
		words_money(db_text(res, i, "settled_today"), currency, today,
		    sizeof(today));
		words_money(at_risk, currency, risk, sizeof(risk));
		(void)printf("spent %s%s%s", spent[0] != '\0' ? spent :
		    "an unknown sum", today[0] != '\0' ? ", today " : "",
		    today);
		words_money(db_text(res, i, "reserved"), currency, reserved,
		    sizeof(reserved));
		if (reserved[0] != '\0')
			(void)printf("; reserved %s", reserved);
		if (at_risk != NULL && strspn(at_risk, "0.") !=
		    strlen(at_risk))
			(void)printf("; at risk in lost responses %s", risk);
		if (db_i64(res, i, "unpriced", 0) > 0)
			(void)printf("; requests without a price: %s",
			    db_text(res, i, "unpriced"));
		(void)putchar('\n');
	}
}

static void
budgets_list(const struct cli *cli, const PGresult *res, const char *command)
{
	const char	*currency, *customer;
	char		 used[64], limit[64], turns[32], *clean;
	int		 i;

	for (i = 0; i < PQntuples(res); i++) {
		currency = db_text(res, i, "currency");
		customer = db_text(res, i, "customer");
		words_money(db_text(res, i, "used"), currency, used,
		    sizeof(used));
		words_price(db_text(res, i, "cap"), currency, limit,
		    sizeof(limit));
		words_ago(-db_i64(res, i, "turns_s", 0), turns, sizeof(turns));
		clean = term_clean(customer != NULL ? customer : "");
		(void)printf("%sbudget%s %s is %s", colour_on(cli,
		    COLOUR_YELLOW), colour_off(cli, COLOUR_YELLOW),
		    db_text(res, i, "name"), db_bool(res, i, "is_spent") ?
		    "spent" : "near its end");
		if (db_i64(res, i, "count", 0) > 1)
			(void)printf(" for %s customers (%s budget)",
			    db_text(res, i, "count"), command);
		else
			(void)printf("%s%s: %s of %s", customer != NULL ?
			    " for " : "", clean != NULL ? clean : "", used,
			    limit);
		(void)printf("; it resets %s\n", db_text(res, i, "turns_s") !=
		    NULL ? turns : "never");
		mem_free(clean);
	}
}

static void
barrier_tell(const struct cli *cli, const PGresult *res)
{
	char	 ago[32], left[32];
	int64_t	 left_s;

	if (PQntuples(res) == 0)
		return;
	words_ago(db_i64(res, 0, "noted_s", 0), ago, sizeof(ago));
	left_s = db_i64(res, 0, "left_s", 0);
	words_span(left_s, left, sizeof(left));
	(void)printf("%sbarrier%s since %s the database may have lost records "
	    "of payments\n     (%s):\n"
	    "     tasks up to %s, and newer ones with a key, wait\n",
	    colour_on(cli, COLOUR_YELLOW), colour_off(cli, COLOUR_YELLOW), ago,
	    db_text(res, 0, "cause"), db_text(res, 0, "max_task_id"));
	if (left_s > 0)
		(void)printf("     for another %s, since a host that the "
		    "database has forgotten may connect\n", left);
	else if (db_i64(res, 0, "awaited", 0) == 0)
		(void)printf("     until a payonced is running\n");
	if (db_i64(res, 0, "awaited", 0) > 0)
		(void)printf("     %suntil all hosts have applied their "
		    "receipts\n", left_s > 0 ? "and " : "");
}

static void
errors_list(const struct cli *cli, const PGresult *res)
{
	for (int i = 0; i < PQntuples(res); i++) {
		(void)printf("%sfailing%s %s of kind %s, such as task %s:\n",
		    colour_on(cli, COLOUR_YELLOW), colour_off(cli,
		    COLOUR_YELLOW), db_text(res, i, "tasks"), folder_label(cli,
		    db_text(res, i, "kind")), db_text(res, i, "task"));
		term_wrap(cli, stdout, "     ", "     ", db_text(res, i,
		    "last_error"));
	}
}

static void
pauses_list(const struct cli *cli, const PGresult *pauses)
{
	const char	*reason;
	char		 left[32], *detail, *model;
	int		 i;

	for (i = 0; i < PQntuples(pauses); i++) {
		reason = db_text(pauses, i, "reason");
		detail = detail_of(pauses, i, "detail");
		model = detail_of(pauses, i, "model");
		words_span(db_i64(pauses, i, "left_s", 0), left,
		    sizeof(left));
		(void)printf("%spaused%s %s%s%s, %s left (%s): %s%s\n"
		    "     back: by itself; a reload of payonced (SIGHUP) tries "
		    "at once\n", colour_on(cli, COLOUR_YELLOW),
		    colour_off(cli, COLOUR_YELLOW), folder_label(cli,
		    db_text(pauses, i, "kind")), is_private() ? "" : " on ",
		    is_private() ? "" : db_text(pauses, i, "owner"), left,
		    reason,
		    strcmp(reason, "throttled") == 0 ?
		    "the provider is rate limiting" :
		    "nothing can be sent", detail != NULL ? detail : "");
		if (model != NULL && model[0] != '\0')
			(void)printf("     only the model%s\n", model);
		mem_free(model);
		mem_free(detail);
	}
}

/* ": why", in a line's length: a provider's answer may be a page of HTML. */
static char *
detail_of(const PGresult *res, int row, const char *column)
{
	const char	*detail = db_text(res, row, column);
	char		*brief, *clean = NULL, *s;

	if (detail == NULL)
		return mem_strdup("");
	if ((brief = term_brief(detail, DETAIL_SHOWN)) != NULL)
		clean = term_clean(brief);
	s = mem_printf(": %s", clean != NULL ? clean : "(out of memory)");
	mem_free(clean);
	mem_free(brief);
	return s;
}

static void
events_list(const struct cli *cli, const PGresult *events)
{
	char	 first[32];
	int	 i;

	for (i = 0; i < PQntuples(events); i++) {
		(void)snprintf(first, sizeof(first), "%s  ",
		    db_text(events, i, "at_text"));
		term_wrap(cli, stdout, first, "                     ",
		    db_text(events, i, "told"));
	}
}
