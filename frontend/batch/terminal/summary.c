/*
 * summary.c - the advice at the end of a batch: where its results are, why rows
 * have stopped, and the commands that go on.
 */
#include "common/choice.h"
#include "common/mem.h"
#include "common/scope.h"
#include "common/text.h"
#include "frontend/batch/job/early_stop.h"
#include "frontend/batch/match/model.h"
#include "frontend/instance/command/exit_wait.h"
#include "frontend/instance/instance.h"
#include "frontend/lib/advice/again.h"
#include "frontend/lib/report/progress.h"
#include "sql/queries.h"

/* What a content filter refused before $3 was explained at that start. */
static const char	causes_sql[] =
    "WITH stopped AS (SELECT t.id, (t.finished_at < nullif($3, '')::timestamptz"
    " AND payonce.task_cause(t) = 'moderated') IS TRUE AS is_known FROM "
    "payonce.generation_task t WHERE t.id = ANY (ARRAY(SELECT task_id FROM "
    "payonce.job_task WHERE job_id = $1 AND (status IN ('FAILED', 'CANCELED') "
    "OR status = 'OUTCOME_UNKNOWN' AND NOT payonce.awaits_resend(task_id)) "
    "EXCEPT SELECT unnest(payonce.refused_like(nullif($2, '')::bigint))))) "
    "SELECT payonce.causes_of(array_agg(id) FILTER (WHERE NOT is_known)), "
    "count(*) FILTER (WHERE is_known) AS moderated FROM stopped";

static const char	sent_sql[] =
    "SELECT coalesce(u.collecting, 0) AS collecting, coalesce(u.uncollected, "
    "0) AS uncollected, u.collect_by, NULL AS text_only, u.advice FROM "
    "payonce.job j LEFT JOIN payonce.uncollected() u ON u.job_id = j.id WHERE "
    "j.dedupe_key = $1";

static PGresult *
read_sent(struct batch *b)
{
	if (b->real == NULL)
		return NULL;
	return db_query(b->cli, sent_sql, 1, (const char *[]){ b->job.key });
}

static void
print_sent(struct batch *b, FILE *out)
{
	SCOPED_ROWS PGresult *res = read_sent(b);

	if (PQntuples(res) > 0 && db_text(res, 0, "advice") != NULL)
		term_wrap(b->cli, out, "", "  ", db_text(res, 0, "advice"));
}

void
summary_put_sent(struct batch *b)
{
	SCOPED_ROWS PGresult *res = read_sent(b);

	if (PQntuples(res) > 0) {
		(void)putchar(',');
		json_put_members(res, 0);
	}
}

void
summary_await(struct batch *b)
{
	exit_wait_stop_job(b->cli, b->job.id);
	exit_wait_expect_kill(b->real);
	exit_wait_await(b->cli, b->real, b->job.id);
}

int
summary_stop(struct batch *b)
{
	if (db_count(b->cli, "SELECT FROM payonce.generation_task t JOIN "
	    "payonce.job j ON j.id = t.job_id WHERE j.dedupe_key = $1 AND "
	    "t.status IN ('RUNNING', 'SUBMITTED') LIMIT 1", 1,
	    (const char *[]){ b->job.key }) <= 0)
		return 0;
	if (b->real->is_final && b->job.id[0] != '\0')
		summary_await(b);
	return instance_stop_buying(b->cli, b->real);
}

/* A transaction that an error has left open would block the keeper. */
void
summary_abandon(struct batch *b)
{
	if (b->real == NULL || !b->real->is_joined || b->terminal.is_closed ||
	    PQstatus(b->cli->db) != CONNECTION_OK)
		return;
	/* db_try() begins with a query, which fails after an error. */
	if (PQtransactionStatus(b->cli->db) != PQTRANS_IDLE)
		PQclear(PQexec(b->cli->db, "ROLLBACK"));
	(void)fflush(stdout);
	if (summary_stop(b) == 0)
		print_sent(b, stderr);
}

static void
advise(const char *text, const char *option, const char *value,
    const char *dropped)
{
	(void)printf("  %s:\n", text);
	again_print(stdout, &(struct again){ .option = option, .value = value,
	    .dropped = dropped, .may_ask = true });
}

static void
advise_skipped(const struct batch *b)
{
	const bool	 skips_hidden = text_is_same(b->sheet.hidden, "skip");
	size_t		 hidden = 0, limited;

	for (const struct slot *s = b->slots; s < b->slots + b->nrows; s++)
		hidden += skips_hidden && s->source.is_hidden && !s->is_member;
	limited = b->nrows - b->job.members - hidden;
	if (hidden > 0)
		(void)printf("--hidden skip left out %zu of %zu rows.\n",
		    hidden, b->nrows);
	if (limited == 0)
		return;
	(void)printf("--limit left out %zu of %zu rows.\n", limited, b->nrows);
	advise("To buy the rest", NULL, NULL, "--limit");
}

static void
advise_purged(const struct batch *b)
{
	SCOPED_TEXT char *names = term_clean(b->folder.purged_names);

	(void)printf("%zu rows were purged, and the directory has no record of "
	    "their results;\n  results.csv lists them.\n", b->folder.purged);
	advise("To buy them again", "--redo", names, NULL);
}

/* Whether --retry covers the unusable answers. */
static bool
retries_unusable(const struct batch *b)
{
	return b->prompt.text != NULL || b->folder.page[0] != '\0';
}

static void
advise_unusable(const struct batch *b)
{
	const bool	 has_prompt = b->prompt.text != NULL;

	(void)printf("answers.jsonl has the unusable answers (%zu).\n",
	    b->folder.unusable);
	if (b->folder.has_truncated && prompt_limit_name(b).at != NULL)
		advise("To buy the truncated ones with a higher limit N, which "
		    "buys no other row", has_prompt ? "--retry --max-tokens N" :
		    "--redo NAMES --max-tokens N", NULL, "--max-tokens");
	advise("To buy them again as they are", retries_unusable(b) ?
	    "--retry" : "--redo NAMES", NULL, NULL);
}

static void
print_unknown_reasons(const struct batch *b)
{
	SCOPED_ROWS PGresult *res = db_query(b->cli, sql_batch_stop_reasons, 1,
	    (const char *[]){ b->job.id });

	for (int i = 0; i < PQntuples(res); i++) {
		const long long count = db_i64(res, i, "answers", 0);
		SCOPED_TEXT char *text = mem_printf("%lld %s the unknown stop "
		    "reason \"%s\", and may be incomplete; see row %s", count,
		    plural(count, "answer has", "answers have"), db_text(res, i,
		    "reason"), text_or(db_text(res, i, "name"), "?"));

		term_wrap(b->cli, stdout, "", "  ", text);
	}
}

char *
summary_command(const struct batch *b)
{
	if (b->real == NULL)
		return advice_command(b->cli);
	return again_command("--state",
	    b->real->guest[0] != '\0' ? b->out : b->real->state);
}

static void
advise_linked(const struct batch *b)
{
	SCOPED_TEXT char *command = summary_command(b);

	(void)printf("%zu %s a link instead of a file; results.csv has the "
	    "tasks.\n  To see the first link:\n    %s show %lld\n",
	    b->folder.linked, plural(b->folder.linked, "row has", "rows have"),
	    command, (long long)b->folder.linked_task);
}

static void
advise_steps(const struct batch *b, struct stops s)
{
	SCOPED_TEXT char *change = NULL;
	char retry[SUMMARY_MAX];

	if ((s.steps & STEP(CORRECT_MODEL)) != 0 && !model_is_refused(b))
		s.steps = (s.steps & ~STEP(CORRECT_MODEL)) |
		    STEP(RETRY_CORRECTED);
	if ((s.steps & STEP(CORRECT_MODEL)) != 0)
		change = model_describe_change(b);
	s.effects[STEP_CORRECT_MODEL] = change;
	if (b->folder.unusable > 0 && retries_unusable(b)) {
		(void)snprintf(retry, sizeof(retry), "That also buys the "
		    "unusable answers (%zu) again", b->folder.unusable);
		s.effects[STEP_RETRY] = retry;
		s.effects[STEP_RETRY_CORRECTED] = retry;
	}
	stops_advise(&s);
}

static void
advise_stops(struct batch *b, const struct progress *p)
{
	const struct instance *real = b->real;
	SCOPED_TEXT char *command = summary_command(b);
	SCOPED_ROWS PGresult *res = db_query(b->cli, causes_sql, 3,
	    (const char *[]){ b->job.id, b->job.stopper, b->job.began });
	const long long moderated = db_i64(res, 0, "moderated", 0);
	struct stops s = { .cli = b->cli, .out = stdout, .prefix = "",
	    .noun = b->request.has_steps ? "step" : "row", .command = command,
	    .is_batch = true };
	const bool is_open = p->open > 0 && !p->is_blocked &&
	    !b->job.is_at_limit;
	const char *are = plural(p->open, " is", "s are");
	SCOPED_BUF struct buf causes = { .max = INPUT_BYTES_MAX };

	if (moderated > 0)
		(void)printf("a content filter refused %lld %s%s earlier; edit "
		    "%s, or add --retry\n", moderated, s.noun,
		    plural_s(moderated), plural(moderated, "it", "them"));
	early_stop_explain(b, &s);
	if (res != NULL && jtext_clean(PQgetvalue(res, 0, 0),
	    (size_t)PQgetlength(res, 0, 0), &causes) == 0)
		stops_explain(&s, jtext_of(&causes));
	if (is_open && real != NULL && real->limit_left[0] != '\0') {
		(void)printf("%lld %s%s not finished, because the limit of "
		    "`payonce budget` cannot count this batch.\n",
		    (long long)p->open, s.noun, are);
		instance_advise_limited(real, stdout);
	} else if (is_open) {
		(void)printf("%lld %s%s not finished%s.\n", (long long)p->open,
		    s.noun, are, text_if(real == NULL,
		    ", and the batch continues at the service"));
		/* Another start that only collects would not send them. */
		if (real == NULL || !b->match.only_collects || p->in_flight > 0)
			s.steps |= STEP(REPEAT);
		if (real != NULL)
			instance_advise_hold(b->cli, real, b->kind);
	}
	if (p->refusal != REFUSED_NOTHING)
		stops_explain_cause(&s, p->refusal == REFUSED_BATCHES ?
		    "batch_key" : "key");
	advise_steps(b, s);
	if (is_open && real == NULL)
		(void)printf("  To stop it:\n    %s cancel --job %s\n", command,
		    b->job.id);
}

void
summary_advise(struct batch *b, const struct progress *p, bool has_answers)
{
	if (b->folder.succeeded + b->folder.unusable + b->folder.purged == 0)
		(void)printf("no row has a result; %s/results.csv has each "
		    "row's status\n", b->out);
	else if (b->folder.has_workbook && has_answers)
		(void)printf("answers are in %s/answers.xlsx and answers.csv; "
		    "results.csv has each row's status\n", b->out);
	else if (has_answers)
		(void)printf("answers are in %s/answers.csv; results.csv has "
		    "each row's status\n", b->out);
	else
		(void)printf("results are in %s; results.csv lists every row\n",
		    b->out);
	if (b->folder.page[0] != '\0' && b->folder.succeeded == 0)
		(void)printf("%s/%s shows the rows\n", b->out, b->folder.page);
	else if (b->folder.page[0] != '\0')
		(void)printf("to look and choose, open %s/%s; answers.%s joins "
		    "each row to its file\n", b->out, b->folder.page,
		    b->folder.has_workbook ? "xlsx" : "csv");
	output_print_moves(b);
	print_unknown_reasons(b);
	if (b->folder.linked > 0)
		advise_linked(b);
	if (b->folder.unsaved > b->folder.linked)
		(void)printf("%zu rows were not copied; run this command where "
		    "their files are readable\n",
		    b->folder.unsaved - b->folder.linked);
	print_sent(b, stdout);
	limit_advise(b, p);
	advise_stops(b, p);
	if (p->failed > 0 && (p->failed == p->total ||
	    (b->job.stopper[0] != '\0' && p->done == 0)))
		prompt_hint_after_failure(b);
	if (b->folder.unusable > 0)
		advise_unusable(b);
	if (b->folder.purged > 0)
		advise_purged(b);
	if (!b->match.only_collects)
		advise_skipped(b);
}
