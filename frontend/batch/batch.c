/*
 * batch.c - payonce batch: check, quote, confirm, enqueue, and collect.
 *
 * All rows are enqueued in one transaction, and the database decides which are
 * new, so the command can be killed and repeated at any point.
 */
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>

#include "common/choice.h"
#include "common/jout.h"
#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "frontend/batch/batch.h"
#include "frontend/batch/job/command_line.h"
#include "frontend/batch/job/early_stop.h"
#include "frontend/batch/match/model.h"
#include "frontend/batch/sheet/choosers.h"
#include "frontend/batch/terminal/preview.h"
#include "frontend/batch/verb.h"
#include "frontend/instance/command/exit_wait.h"
#include "frontend/instance/instance.h"
#include "frontend/instance/site/requirements.h"
#include "frontend/instance/start.h"
#include "frontend/lib/command/input.h"
#include "frontend/lib/command/wait.h"
#include "frontend/lib/db/execute.h"
#include "frontend/lib/report/progress.h"
#include "frontend/tasks/retry.h"

struct options {
	const char		*template;
	const char		*prompt, *system, *fields, *schema;
	const char		*settings[REPEATS_MAX + 1];
	const char		*limit;
	const char		*max_spend;
	const char		*max_tokens;
	int64_t			 tokens;
	const char		*files;
	const char		*dedupe;
	bool			 is_retry;
	bool			 is_detached;
	struct retry_options	 order;
	PGresult		*failed;	/* what --retry buys again */
	PGresult		*parked;	/* and --retry-parked */
	struct instance		 real;
	struct start		 start;
	char			*kind;		/* in that instance */
};

static int
read_template(struct batch *b, const char *word)
{
	SCOPED_TEXT char *text = NULL;
	const int rc = encoding_read_json(b, word, "a template is an input or "
	    "a job, with \"{{column}}\" where a cell goes", &text);

	if (rc != 0)
		return rc;
	if (jtext_clean(text, strlen(text), &b->request.template) != 0)
		return cli_usage(b->cli,
		    "the template exceeds 16 MB or 60 levels");
	if (strstr(text, "{{") == NULL)
		return cli_usage(b->cli, "the template has no {{column}}");
	b->request.has_steps = jtext_type(jtext_child(
	    jtext_of(&b->request.template), "steps")) == JTEXT_OBJECT;
	if (b->request.has_steps) {
		b->request.step_model = b->model;
		b->kind = b->model = NULL;
	}
	return 0;
}

static int
read_request(struct batch *b, const struct options *o)
{
	struct prompt *p = &b->prompt;
	int rc;

	if (o->prompt == NULL && (o->system || o->fields || o->schema))
		return cli_usage(b->cli, "--system, --fields and --schema need "
		    "--prompt, such as --prompt '{{text}}'");
	if (o->prompt != NULL && o->template != NULL)
		return cli_usage(b->cli, "give --prompt or --template, "
		    "not both");
	if (o->fields != NULL && o->schema != NULL)
		return cli_usage(b->cli, "give --fields or --schema, not both");
	if (o->template != NULL && (rc = read_template(b, o->template)) != 0)
		return rc;
	if (o->prompt != NULL &&
	    (rc = prompt_read(b, "--prompt", o->prompt, &p->text)) != 0)
		return rc;
	if (o->system != NULL &&
	    (rc = prompt_read(b, "--system", o->system, &p->system)) != 0)
		return rc;
	if (o->fields != NULL && (rc = fields_parse(b, o->fields)) != 0)
		return rc;
	if (o->schema != NULL && (rc = fields_read_schema(b, o->schema)) != 0)
		return rc;
	if (b->request.has_steps && (o->settings[0] || o->tokens > 0))
		return cli_usage(b->cli, "%s does not apply to a job's steps",
		    o->tokens > 0 ? "--max-tokens" : "--set");
	source_take_options(b, o->fields, o->settings);
	return settings_parse(b, o->settings);
}

static int
read_job(struct batch *b, const char *sql)
{
	SCOPED_ROWS PGresult *res =
	    db_query(b->cli, sql, 1, (const char *[]){ b->job.key });

	if (res == NULL)
		return EXIT_CODE_FAILED;
	(void)strlcpy(b->job.id, PQgetvalue(res, 0, 0), sizeof(b->job.id));
	return 0;
}

static int
refuse_unknown(const struct batch *b)
{
	if (b->real != NULL)
		return instance_refuse_missing(b->cli, b->out);
	cli_fail(b->cli, "after a failover, run it again once `payonce status` "
	    "awaits no host; otherwise use the database that has it, or "
	    "--real-money if it was started with that. Another --out buys "
	    "every row again", "%s belongs to a batch that was purged, is in "
	    "another database, or was lost in a failover", b->out);
	return EXIT_CODE_FAILED;
}

/* An answer that arrived while no command was collecting may be unusable. */
static int
judge_answers(struct batch *b)
{
	return db_execute(b->cli, "SELECT count(*) "
	    "FROM payonce.batch_read($1, ARRAY(SELECT DISTINCT line FROM "
	    "payonce.batch_task WHERE job_id = $1 AND line IS NOT NULL AND "
	    "fault IS NULL), nullif($2, '')::jsonb)", 2,
	    (const char *[]){ b->job.id, buf_text(&b->request.rules) });
}

static int
plan(struct batch *b, struct preview *p)
{
	if (read_job(b, "SELECT max(id) FROM payonce.job WHERE dedupe_key = "
	    "$1") != 0)
		return EXIT_CODE_FAILED;
	if (b->folder.is_resumed && b->job.id[0] == '\0')
		return refuse_unknown(b);
	if (b->is_retry && b->job.id[0] != '\0' && judge_answers(b) != 0)
		return EXIT_CODE_FAILED;
	if (server_check(b) != 0 || match_rows(b) != 0)
		return EXIT_CODE_FAILED;
	return preview_show(b, p);
}

static int
add_chunk(struct batch *b, const char *const *params, void *arg)
{
	(void)arg;
	return db_execute(b->cli, "SELECT count(*) FROM " ADD_ROWS("false"), 5,
	    params);
}

/* The job that was quoted may have been purged since. */
static int
begin_job(struct batch *b)
{
	char quoted[sizeof(b->job.id)];

	memcpy(quoted, b->job.id, sizeof(quoted));
	if (b->match.choices != NULL && takes_number(b) != 0)
		return EXIT_CODE_FAILED;
	if (read_job(b, "SELECT payonce.batch_begin($1)") != 0)
		return EXIT_CODE_FAILED;
	if (quoted[0] != '\0' && strcmp(quoted, b->job.id) != 0)
		return refuse_unknown(b);
	return 0;
}

/* With this set first, most new rows are written only once. */
static int
announce_price(struct batch *b)
{
	if (!b->job.is_half_price)
		return 0;
	return db_execute(b->cli,
	    "SELECT payonce.batch_half_price($1, NULL, true)", 1,
	    (const char *[]){ b->job.id });
}

static int
end_job(struct batch *b, bool is_detached)
{
	const struct prompt *p = &b->prompt;

	if (!is_detached && collect_begin(b) != 0)
		return EXIT_CODE_FAILED;
	return db_execute(b->cli, "SELECT payonce.batch_expect($1, $2, "
	    "nullif($3, '')::json), payonce.batch_end($1), "
	    "payonce.batch_half_price($1, $4, $5)", 5,
	    (const char *[]){ b->job.id, bool_text(p->text != NULL),
	    buf_text(&p->schema), b->kind, bool_text(b->job.is_half_price) });
}

/* Names the vendor batches that have only rows which this run has replaced. */
static void
report_replaced(struct batch *b, FILE *out)
{
	SCOPED_ROWS PGresult *res = db_query(b->cli, "SELECT s.carrier "
	    "FROM payonce.vendor_batch_status s JOIN payonce.vendor_batch v "
	    "USING (carrier) WHERE s.is_open AND s.job_id = $1 AND s.status = "
	    "'SUBMITTED' AND s.cancel_requested_at IS NULL AND NOT EXISTS "
	    "(SELECT FROM payonce.batch_task t WHERE t.task_id = ANY (v.tasks) "
	    "AND t.line IS NOT NULL) ORDER BY 1", 1,
	    (const char *[]){ b->job.id });
	SCOPED_TEXT char *command = advice_command(b->cli);

	if (PQntuples(res) > 0)
		(void)fputs("Rows that are no longer in this batch are already "
		    "at the vendor, which bills those that it runs.  To stop "
		    "them, which costs nothing:\n", out);
	for (int i = 0; i < PQntuples(res); i++)
		(void)fprintf(out, "    %s cancel %s\n", command,
		    db_text(res, i, "carrier"));
}

/*
 * This must precede the order's commit.  Afterwards a row that this command has
 * bought may already have stopped, and it would be bought a second time.
 */
static int
list_retries(struct batch *b, struct options *o)
{
	if (b->job.id[0] == '\0')
		return 0;
	if (b->is_retry) {
		o->failed = retry_list(b->cli, b->job.id);
		if (o->failed == NULL)
			return EXIT_CODE_FAILED;
	}
	if (b->retries_parked) {
		o->parked = parked_list(b->cli, b->job.id);
		if (o->parked == NULL)
			return EXIT_CODE_FAILED;
	}
	return 0;
}

/* After an error the transaction is rolled back when the connection closes. */
static int
commit_order(struct batch *b, struct options *o)
{
	if (db_execute(b->cli, "BEGIN", 0, NULL) != 0)
		return EXIT_CODE_FAILED;
	if (begin_job(b) != 0 || folder_record_save(b) != 0)
		return EXIT_CODE_FAILED;
	if (server_resume(b) != 0 || announce_price(b) != 0)
		return EXIT_CODE_FAILED;
	if (chunks_send(b, add_chunk, NULL) != 0 || match_commit(b) != 0)
		return EXIT_CODE_FAILED;
	if (end_job(b, o->is_detached) != 0 || early_stop_begin(b) != 0)
		return EXIT_CODE_FAILED;
	if (limit_set(b) != 0 || list_retries(b, o) != 0)
		return EXIT_CODE_FAILED;
	return db_execute(b->cli, "COMMIT", 0, NULL);
}

static int
enqueue(struct batch *b, struct options *o)
{
	if (output_create(b) != 0)
		return EXIT_CODE_FAILED;
	if (attach_store(b->cli, &b->request.attachments) != 0)
		return EXIT_CODE_FAILED;
	if (commit_order(b, o) != 0)
		return EXIT_CODE_FAILED;
	(void)fprintf(batch_text_stream(b), "job     %s\n", b->job.id);
	report_replaced(b, batch_text_stream(b));
	if (output_mark(b) != 0)
		return EXIT_CODE_FAILED;
	return folder_record_confirm(b);
}

static int
request_rechecks(struct batch *b)
{
	return db_execute(b->cli, "SELECT payonce.request_job_rechecks($1)", 1,
	    (const char *[]){ b->job.id });
}

/* Takes up the tasks of the last start.  A private batch's kind stays held. */
static int
resume(struct batch *b)
{
	const char *params[] = { b->job.id, buf_text(&b->match.kept_lines) };

	if (output_create(b) != 0 || db_execute(b->cli, "BEGIN", 0, NULL) != 0)
		return EXIT_CODE_FAILED;
	if (db_execute(b->cli, "SELECT payonce.batch_keep_rows($1, "
	    "string_to_array($2, ',')::int[])", 2, params) != 0)
		return EXIT_CODE_FAILED;
	if (folder_record_save(b) != 0 || server_resume(b) != 0)
		return EXIT_CODE_FAILED;
	if (collect_begin(b) != 0 || limit_set(b) != 0)
		return EXIT_CODE_FAILED;
	if (db_execute(b->cli, "COMMIT", 0, NULL) != 0)
		return EXIT_CODE_FAILED;
	if (output_mark(b) != 0 || folder_record_confirm(b) != 0)
		return EXIT_CODE_FAILED;
	return request_rechecks(b);
}

static int
print_order(const struct batch *b, const struct preview *p)
{
	SCOPED_BUF struct buf json = { .max = JSON_OUTPUT_MAX };

	if (!b->cli->is_json)
		return 0;
	jout_object(&json, NULL);
	jout_raw(&json, "job", text_filled_or(b->job.id, "null"));
	jout_int(&json, "rows", (int64_t)b->nrows);
	quote_put_json(&json, &p->added);
	jout_int(&json, "waiting_tasks", p->all.tasks - p->added.tasks);
	quote_put_sums(&json, "total_estimate", &p->all);
	json_print_object(&json);
	return 0;
}

static int
connect_kind(struct batch *b, struct options *o, bool is_real)
{
	int rc;

	/* A batch that an older release began may be one of pictures. */
	o->real.wants_text = o->prompt != NULL &&
	    (!b->folder.is_earlier || buf_left(&b->prompt.schema) > 0);
	o->real.has_steps = b->request.has_steps;
	o->real.rows_name_model = b->request.has_steps;
	for (size_t i = 0; o->settings[i] != NULL; i++)
		if (strncmp(o->settings[i], "model=", strlen("model=")) == 0)
			o->real.rows_name_model = true;
	if (is_real) {
		rc = instance_join_batch(b->cli, &o->real, b->job.key,
		    b->folder.is_resumed ? b->out : NULL);
		b->real = &o->real;
	} else {
		rc = start_need_service(b->cli);
	}
	if (rc != 0)
		return rc;
	if (o->real.guest[0] != '\0')
		b->kind = o->kind = guest_kind(o->real.provider, o->real.guest);
	if ((rc = db_open(b->cli)) != 0)
		return rc;
	return prompt_load_rules(b);
}

struct connection {
	struct options	*options;
	bool		 is_real, is_made;
};

static int
connect_once(struct batch *b, void *arg)
{
	struct connection	*c = arg;

	if (c->is_made)
		return 0;
	c->is_made = true;
	return connect_kind(b, c->options, c->is_real);
}

/* Bad rows are found without a database, unless reading them needs rules. */
static int
prepare(struct batch *b, struct options *o, bool is_real)
{
	struct connection c = { .options = o, .is_real = is_real };
	const bool needs_rules = o->prompt != NULL || o->tokens > 0;
	int rc;

	if ((rc = takes_parse(b)) != 0)
		return rc;
	if ((rc = read_request(b, o)) != 0)
		return rc;
	rc = attach_init(b->cli, &b->request.attachments, b->path, o->files);
	if (rc != 0)
		return rc;
	if ((rc = output_identify(b, o->dedupe)) != 0)
		return rc;
	if (needs_rules && (rc = connect_once(b, &c)) != 0)
		return rc;
	if (o->tokens > 0 && (rc = settings_limit(b, o->tokens)) != 0)
		return rc;
	if ((rc = rows_read(b, connect_once, &c)) != 0)
		return rc;
	if ((rc = connect_once(b, &c)) != 0)
		return rc;
	return check_endpoint(b);
}

static int
collect_only(struct batch *b, const struct options *o, const struct preview *p)
{
	if (o->order.is_dry || o->is_detached)
		(void)print_order(b, p);
	else if (resume(b) != 0)
		return EXIT_CODE_FAILED;
	else
		(void)follow_batch(b);
	return legacy_rows_refuse(b);
}

/* Asks the user, and orders the rows.  A dry run only lists its retries. */
static int
order(struct batch *b, struct options *o, const struct preview *p)
{
	if (o->order.is_dry)
		return list_retries(b, o);
	if (p->added.tasks > 0 && !o->order.is_yes && !input_confirm(b->cli))
		return EXIT_CODE_FAILED;
	if (enqueue(b, o) != 0)
		return EXIT_CODE_FAILED;
	if (b->real != NULL)
		start_remember(&o->real, &o->start);
	return request_rechecks(b);
}

static int
run(struct batch *b, struct options *o, bool is_real)
{
	struct preview q = { .buys_again = o->is_retry || b->retries_parked };
	int rc;

	if ((rc = prepare(b, o, is_real)) != 0)
		return rc;
	if ((rc = plan(b, &q)) != 0)
		return rc;
	if ((rc = savings_begin(b)) != 0)
		return rc;
	if (wait_is_interrupted())
		return EXIT_CODE_FAILED;
	if (b->match.only_collects)
		return collect_only(b, o, &q);
	if (q.added.tasks > 0)
		choosers_warn(b);
	if (order(b, o, &q) != 0)
		return EXIT_CODE_FAILED;
	if (o->failed != NULL && (rc = retry_ids(b->cli,
	    db_text(o->failed, 0, "ids"), &o->order)) != 0)
		return rc;
	if (o->parked != NULL &&
	    (rc = parked_retry(b->cli, o->parked, &(struct retry_options){
	    o->order.actor, "batch --retry-parked", o->order.is_yes,
	    o->order.is_dry }, batch_text_stream(b))) != 0)
		return rc;
	if (o->order.is_dry || o->is_detached)
		return print_order(b, &q);
	if (is_real && o->real.limit_left[0] == '\0' &&
	    !wait_is_interrupted() &&
	    (rc = instance_release(b->cli, o->real.guest)) != 0)
		return rc;
	if ((rc = follow_batch(b)) != 0)
		model_advise(b);
	return rc;
}

static int
check_choices(struct batch *b)
{
	const char	*hidden = b->sheet.hidden;

	if (hidden != NULL && strcmp(hidden, "skip") != 0 &&
	    strcmp(hidden, "buy") != 0)
		return cli_usage(b->cli, "--hidden takes skip or buy");
	if (!b->match.buys_changed || !b->match.ignores_signatures)
		return 0;
	if (!opts_find("ignore-signatures")->is_stored)
		return cli_usage(b->cli, "give --ignore-signatures or "
		    "--buy-changed, not both");
	b->match.ignores_signatures = false;
	return 0;
}

int
cmd_batch(struct cli *cli, int argc, char **argv)
{
	struct batch b = { .cli = cli };
	struct options o = { .order.actor = cli_who() };
	bool is_real = false;
	const struct opt opts[] = {
		OPT("out", "DIR", &b.out, NULL),
		OPT_FLAG("real-money", &is_real,
		    "buys with your key: OPENAI_API_KEY, FAL_KEY, ..."),
		OPT("env-file", "FILE", &o.start.env_file,
		    "reads that key from a file such as .env", OPT_PATH),
		OPT("prompt", "TEXT", &o.prompt,
		    "or @FILE, with {{column}}; for text and media",
		    OPT_AT_FILE),
		OPT("name", "COLUMN", &b.sheet.name_column,
		    "names the rows and their files, such as SKU"),
		OPT("fields", "A,B", &o.fields,
		    "a column each: 'team:billing|tech,rank:int'"),
		OPT("limit", "N", &o.limit,
		    "buys the first N rows, or all with --limit none"),
		OPT("max-spend", "USD", &o.max_spend,
		    "a limit over all starts of this batch, or none"),
		OPT_FLAG("half-price", &b.job.is_half_price,
		    "uses vendor batches, which may take a day"),
		OPT("take", "NAME=N", b.match.take,
		    "chooses take N of a row; buys it only if new",
		    OPT_REPEATS | OPT_ONCE),
		OPT_FLAG("retry", &o.is_retry,
		    "buys failed and canceled rows again", OPT_ONCE),
		OPT_FLAG("retry-parked", &b.retries_parked, "buys parked rows "
		    "again, whose responses were lost", OPT_ONCE),
		OPT_FLAG("dry-run", &o.order.is_dry,
		    "only shows the first request and the price", OPT_UNSTORED),
		OPT_FLAG("yes", &o.order.is_yes, "does not ask", OPT_ONCE),
		OPT_GROUP("The request"),
		OPT("system", "TEXT", &o.system, "or @FILE: the system prompt",
		    OPT_AT_FILE),
		OPT("schema", "FILE", &o.schema,
		    "a JSON Schema instead of --fields", OPT_PATH),
		OPT("max-tokens", "N", &o.max_tokens,
		    "limits each answer, thoughts included"),
		OPT("set", "NAME=VALUE", o.settings,
		    "a member of each input; may be repeated", OPT_REPEATS),
		OPT("template", "FILE", &o.template,
		    "an input or a job with {{column}} placeholders", OPT_PATH),
		OPT("model", "M", &b.model,
		    "the model, if a provider or a kind was named"),
		OPT_GROUP("The file"),
		OPT("sheet", "NAME", &b.sheet.name,
		    "of a workbook; the first visible by default"),
		OPT("hidden", "skip|buy", &b.sheet.hidden,
		    "what to do with hidden and filtered rows"),
		OPT("encoding", "NAME", &b.sheet.encoding,
		    "of text that is not UTF-8: windows-1252"),
		OPT("text", "A,B", &b.sheet.text_columns,
		    "columns that are always strings"),
		OPT("attach", "A,B", &b.sheet.attach_columns,
		    "columns of local files; or write @photo.png"),
		OPT("ignore", "A,B", &b.sheet.ignored_columns,
		    "columns that are not sent"),
		OPT_FLAG("paths-as-text", &b.sheet.has_paths_as_text,
		    "sends the names of files that are not attached"),
		OPT("files", "DIR", &o.files,
		    "another directory that attachments may be in", OPT_PATH),
		OPT_FLAG("xlsx", &b.folder.wants_workbook,
		    "writes answers.xlsx too, as a workbook does"),
		OPT_GROUP("What is bought"),
		OPT("redo", "A,B", b.match.redo,
		    "buys these rows again, once", OPT_REPEATS | OPT_ONCE),
		OPT_FLAG("redo-misread", &b.match.redoes_misread,
		    "buys the rows that an older release misread", OPT_ONCE),
		OPT_FLAG("ignore-signatures", &b.match.ignores_signatures,
		    "keeps the rows whose URLs were only signed anew"),
		OPT_FLAG("buy-changed", &b.match.buys_changed,
		    "buys those rows again", OPT_ONCE),
		OPT("dedupe", "KEY", &o.dedupe,
		    "identifies the batch, instead of DIR"),
		OPT("customer", "C", &b.customer,
		    "whose costs and budget it counts for"),
		OPT_FLAG("no-wait", &o.is_detached,
		    "only enqueues, at a service", OPT_UNSTORED),
		OPT_GROUP("With --real-money"),
		OPT("state", "DIR", &o.real.state, "holds the recorded calls",
		    OPT_PATH),
		INSTANCE_OPTIONS(o.real),
		OPT_FLAG("stop", &o.real.has_stop_option, "leaves nothing "
		    "running in the background", OPT_UNSTORED),
		OPT("new-address", "A", &b.job.new_address,
		    "at a new base URL: replay the answers, or buy",
		    OPT_UNSTORED) };
	const size_t nopts = countof(opts);
	int rc;

	if (!opts_scan(argc, argv, opts, nopts))
		return EXIT_CODE_FAILED;
	if ((rc = command_line_recall(cli, opts, nopts)) != 0)
		return rc;
	if ((rc = suggest_batch(cli)) != 0)
		return rc;
	if ((rc = opts_apply(cli, argv, opts, nopts, 2, 2)) < 0)
		return opts_status(rc);
	if (b.out == NULL || b.out[0] == '\0')
		return cli_usage(cli, "--out needs a directory");
	if (!is_real && instance_has_options(&o.real))
		return start_refuse_option(cli, INSTANCE_NEEDED);
	if (!is_real && o.start.env_file != NULL)
		return start_refuse_option(cli, START_NEEDED);
	if (!is_real && o.real.has_stop_option)
		return start_refuse_option(cli, "--stop needs --real-money");
	if (is_real && o.is_detached)
		return cli_usage(cli, "--no-wait needs an installed service");
	if (o.limit != NULL && strcmp(o.limit, "none") != 0 &&
	    !opts_i64(cli, "--limit", o.limit, 1, &b.limit))
		return EXIT_CODE_USAGE;
	if (o.max_tokens != NULL &&
	    !opts_i64(cli, "--max-tokens", o.max_tokens, 1, &o.tokens))
		return EXIT_CODE_USAGE;
	if ((rc = check_choices(&b)) != 0)
		return rc;
	if (encoding_check(&b) != 0 || server_parse(&b, is_real) != 0)
		return EXIT_CODE_USAGE;
	if ((rc = limit_parse(&b, o.max_spend)) != 0)
		return rc;
	b.is_retry = o.is_retry;
	b.path = argv[1];
	o.real.provider = argv[0];
	o.real.model = b.model;
	o.real.max_spend = b.job.max_spend;
	o.start.out = b.out;
	o.start.has_dedupe = o.dedupe != NULL;
	if (is_real && (rc = needs_proc(cli)) != 0)
		return rc;
	if (is_real && (rc = start_batch(cli, &o.real, &o.start)) != 0)
		return rc;
	b.kind = o.real.provider;
	b.model = o.real.model;
	o.real.is_final = o.real.has_stop_option || container_ends_with_us();
	o.real.asks_nothing = o.order.is_yes || o.order.is_dry;
	buf_init(&b.request.template, INPUT_BYTES_MAX);
	buf_init(&b.request.settings, INPUT_BYTES_MAX);
	buf_init(&b.request.token_limit, INPUT_BYTES_MAX);
	buf_init(&b.prompt.adapted, INPUT_BYTES_MAX);
	buf_init(&b.request.rules, INPUT_BYTES_MAX);
	buf_init(&b.prompt.schema, INPUT_BYTES_MAX);
	buf_init(&b.prompt.closed, INPUT_BYTES_MAX);
	buf_init(&b.folder.moves, SIZE_MAX / 4);
	buf_init(&b.match.moves, SIZE_MAX / 4);
	buf_init(&b.match.kept_lines, SIZE_MAX / 4);
	rc = run(&b, &o, is_real);
	output_print_moves(&b);
	buf_done(&b.folder.moves);
	summary_abandon(&b);
	db_close(cli);
	instance_leave(&o.real);
	mem_free(o.kind);
	PQclear(o.failed);
	PQclear(o.parked);
	mem_free(b.match.predecessors);
	mem_free(b.match.shifts);
	buf_done(&b.match.moves);
	buf_done(&b.match.kept_lines);
	choosers_done(&b);
	legacy_rows_done(&b);
	rows_done(&b);
	takes_done(&b);
	prompt_done(&b.prompt);
	attach_done(&b.request.attachments);
	buf_done(&b.request.template);
	buf_done(&b.request.settings);
	buf_done(&b.request.token_limit);
	buf_done(&b.request.rules);
	return rc;
}
