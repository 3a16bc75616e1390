/*
 * run_options.c - the options of payonce run that decide what is bought.
 *
 * A client may choose its limit, its answers and their address, so those go to
 * the gateway.  Whatever may pay twice or bypass the books needs an operator,
 * and goes to the database.
 */
#include <string.h>

#include "common/choice.h"
#include "common/codec.h"
#include "common/num.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "common/text.h"
#include "frontend/run/keyring.h"
#include "frontend/run/run.h"
#include "frontend/run/run_instance.h"
#include "frontend/tasks/retry.h"
#include "provider/json.h"
#include "provider/output_cap.h"

#define VENDOR_LETTERS	"abcdefghijklmnopqrstuvwxyz0123456789_.:-"

enum { QUERY_MAX = 1 << 16 };
constexpr int64_t OUTPUT_MAX = 100000000;

static bool
is_amount(const char *text)
{
	return text == NULL || (text[0] != '-' && num_decimal_check(text) == 0);
}

static bool
is_path(const char *text, size_t len)
{
	return len > 1 && text[0] == '/' && strcspn(text, " ?#") >= len;
}

/* Commas separate several. */
static bool
is_tasks(const char *text)
{
	for (;; text++) {
		text += strspn(text, "0");
		if (strspn(text, "0123456789") == 0)
			return false;
		text += strspn(text, "0123456789");
		if (*text != ',')
			return *text == '\0';
	}
}

/* [VENDOR]/PATH=USD, where VENDOR may be a host. */
static bool
is_price(const char *text)
{
	const char	*path = text + strspn(text, VENDOR_LETTERS);
	const char	*amount = strchr(path, '=');

	/* Two slashes follow the scheme of a URL. */
	if (amount == NULL || !is_amount(amount + 1) ||
	    (path > text && strncmp(path, "//", 2) == 0))
		return false;
	return strncmp(path, "/=", 2) == 0 ||
	    is_path(path, (size_t)(amount - path));
}

static int
check_lists(const struct cli *cli, const struct run_options *c)
{
	int64_t	 id;

	for (size_t i = 0; c->redo[i] != NULL; i++)
		if (strcmp(c->redo[i], "last") != 0 && !is_tasks(c->redo[i]))
			return cli_usage(cli, "--redo takes a task's number, "
			    "or last");
	if (c->park != NULL && (c->park[0] == '+' ||
	    num_parse_i64(c->park, 1, INT64_MAX, &id) != 0))
		return cli_usage(cli, "--park takes a task's number");
	for (size_t i = 0; c->pass[i] != NULL; i++)
		if (!is_path(c->pass[i], strlen(c->pass[i])))
			return cli_usage(cli, "--pass takes a path such as "
			    "/v1/vector_stores");
	for (size_t i = 0; c->price[i] != NULL; i++)
		if (!is_price(c->price[i]))
			return cli_usage(cli, "--price takes a path and an "
			    "amount in USD, such as /v1/batches=25, "
			    "openai/v1/batches=25 or api.example.com/say=0.01");
	return 0;
}

int
run_options_merge(const struct cli *cli, struct run_options *c,
    const char *max_spend, const char *expected)
{
	if (max_spend != NULL && c->limit != NULL)
		return cli_usage(cli, "--max-spend and --limit are the same "
		    "option; give one of them");
	if (expected != NULL && c->rebuy_below != NULL)
		return cli_usage(cli, "give --rebuy-below or " REBUY_EXPECTED
		    ", not both");
	if (c->max_output_text != NULL && num_parse_i64(c->max_output_text,
	    OUTPUT_CAP_MIN, OUTPUT_MAX, &c->max_output) != 0)
		return cli_usage(cli, "--max-output takes a number of tokens "
		    "from %lld up, such as 8000", (long long)OUTPUT_CAP_MIN);
	c->limit_option = c->limit != NULL ? "--limit" : "--max-spend";
	c->limit = text_or(max_spend, c->limit);
	c->rebuy_option = expected != NULL ? REBUY_EXPECTED : "--rebuy-below";
	c->rebuy_below = text_or(expected, c->rebuy_below);
	return 0;
}

int
run_options_check(const struct attempt *a, bool is_own)
{
	const struct run_options	*c = &a->choices;
	const bool			 has_limit = c->limit != NULL &&
					    strcmp(c->limit, "none") != 0;

	if (c->only_replays && (c->redo[0] != NULL || c->retries_parked ||
	    c->is_fresh || c->buys_changed || c->park != NULL ||
	    text_is_same(c->new_address, "buy")))
		return cli_usage(a->cli, "--replay-only buys and discards "
		    "nothing, so it takes no option that asks for that");
	if (has_limit && !is_amount(c->limit))
		return cli_usage(a->cli, "%s takes an amount in USD such as "
		    "2.50, or none", c->limit_option);
	if (!is_amount(c->rebuy_below) || !is_amount(c->rebuy_total))
		return cli_usage(a->cli, "%s and --rebuy-total take an amount "
		    "in USD such as 0.10", c->rebuy_option);
	if (!is_amount(c->estimate) && strcmp(c->estimate, "none") != 0)
		return cli_usage(a->cli, "--estimate takes an amount such as "
		    "0.03, or none");
	if (c->is_strict && c->is_lenient)
		return cli_usage(a->cli, "give --strict or --no-strict, not "
		    "both");
	if (c->rebuy_total != NULL && c->rebuy_below == NULL)
		return cli_usage(a->cli, "--rebuy-total needs --rebuy-below or "
		    REBUY_EXPECTED);
	if (!is_own && c->rebuy_below != NULL)
		return cli_usage(a->cli, "%s needs --real-money; at a service, "
		    "unknown { } in payonce.conf decides", c->rebuy_option);
	if (!is_own && c->max_output > 0)
		return cli_usage(a->cli, "--max-output needs --real-money; at "
		    "a service, lower max_tokens in the program");
	if (!is_own && (c->pass[0] != NULL || c->price[0] != NULL))
		return cli_usage(a->cli, "%s needs --real-money; at a service, "
		    "the provider files list the paths", c->pass[0] != NULL ?
		    "--pass" : "--price");
	if (has_limit && c->pass[0] != NULL)
		return cli_usage(a->cli, "--pass would bypass the limit that "
		    "%s sets", c->limit_option);
	if (c->new_address != NULL && strcmp(c->new_address, "buy") != 0 &&
	    strcmp(c->new_address, "replay") != 0)
		return cli_usage(a->cli, "--new-address takes replay or buy");
	return check_lists(a->cli, c);
}

/* The accounts of other runs do not count. */
static struct jtext
find_moved(const struct attempt *a)
{
	struct jtext_iter	 it;
	struct jtext		 moved, account;
	char			 text[TEXT_MAX];

	jtext_iter_init(&it, report_member(a, "moved"));
	while (jtext_iter_next(&it, NULL, &moved)) {
		account = report_find(a, "accounts", "prefix",
		    text_of(jtext_child(moved, "account"), "", text));
		if (a->own == NULL || keyring_is_accepted(a,
		    text_of(jtext_child(account, "key"), "", text)))
			return moved;
	}
	return (struct jtext){ 0 };
}

static int
refuse_address(const struct attempt *a, struct jtext moved)
{
	char	 account[TEXT_MAX] = "", from[TEXT_MAX] = "", to[TEXT_MAX] = "";

	json_copy(jtext_child(moved, "account"), account, TEXT_MAX);
	json_copy(jtext_child(moved, "from"), from, TEXT_MAX);
	json_copy(jtext_child(moved, "to"), to, TEXT_MAX);
	cli_fail(a->cli, NULL, "run %s has responses from %s at %s, but that "
	    "account is now at %s", a->name, account, from, to);
	if (a->cli->is_json)
		return EXIT_CODE_FAILED;
	(void)fputs("  If that is the same server, replay its responses:\n",
	    stderr);
	summary_print_again("--new-address", "replay");
	(void)fputs("  If it is another one, buy every call again there",
	    stderr);
	if (report_count(a, "recorded") > 0)
		(void)fprintf(stderr, " (up to %lld finished)",
		    report_count(a, "recorded"));
	(void)fputs(":\n", stderr);
	summary_print_again("--new-address", "buy");
	return EXIT_CODE_FAILED;
}

/* A limit of the run's own can be removed, which is then the way on. */
static int
refuse_pass(const struct attempt *a)
{
	const bool has_limit =
	    jtext_type(report_member(a, "limit")) == JTEXT_STRING;
	char name[TEXT_MAX] = "";

	json_copy(report_member(a, "budget"), name, sizeof(name));
	if (has_limit)
		cli_fail(a->cli, NULL, "--pass would bypass the run's limit");
	else
		cli_fail(a->cli, NULL, "--pass would bypass the budget \"%s\"",
		    name);
	if (a->cli->is_json)
		return EXIT_CODE_FAILED;
	if (has_limit) {
		(void)fputs("  To run without its limit:\n", stderr);
		summary_print_again(a->choices.limit_option, "none");
		return EXIT_CODE_FAILED;
	}

	SCOPED_TEXT char *command = summary_verb_command(a);

	if (command != NULL)
		(void)fprintf(stderr, "  Leave out --pass, or remove that "
		    "budget: from the --settings, or with\n    %s budget "
		    "--limit none\n", command);
	return EXIT_CODE_FAILED;
}

static void
put_escaped(struct buf *out, const char *before, const char *text)
{
	buf_puts(out, before);
	(void)codec_put_percent(out, text, strlen(text), CODEC_COMPONENT);
}

/* The values were checked, and only paths need escapes. */
static void
put_query(const struct attempt *a, struct buf *out)
{
	const struct run_options *c = &a->choices;

	buf_puts(out, "?begin=");
	if (c->limit != NULL)
		buf_printf(out, "&limit=%s", c->limit);
	if (c->max_output > 0 && !c->only_replays)
		buf_printf(out, "&max_output=%lld", (long long)c->max_output);
	if (c->new_address != NULL)
		buf_printf(out, "&new_address=%s", c->new_address);
	for (size_t i = 0; c->redo[i] != NULL; i++)
		buf_printf(out, "%s%s", i == 0 ? "&redo=" : ",", c->redo[i]);
	if (c->is_fresh)
		buf_puts(out, "&replay=unreceived");
	else if (c->only_replays)
		buf_puts(out, "&replay=only");
	if (c->ignores_signatures)
		buf_puts(out, "&signatures=ignore");
	if (c->ignores_clock)
		buf_puts(out, "&clock=ignore");
	if (c->buys_changed)
		buf_puts(out, "&changed=buy");
	context_put(a, out);
	if (c->park != NULL)
		buf_printf(out, "&park=%s", c->park);
	if (a->own != NULL)
		buf_puts(out, "&paths=all");
	if (a->own != NULL && !c->only_replays)
		put_escaped(out, "&vendors=", a->own->vendors);
	for (size_t i = 0; c->price[i] != NULL; i++)
		put_escaped(out, i == 0 ? "&price=" : "%20", c->price[i]);
}

static int
tell_gateway(struct attempt *a)
{
	SCOPED_BUF struct buf query = { .max = QUERY_MAX };

	put_query(a, &query);
	if (buf_status(&query) == 0 && report_put(a, buf_text(&query)))
		return 0;
	cli_fail(a->cli, NULL, "run %s: %s", a->name, a->error);
	return EXIT_CODE_FAILED;
}

static void
say_redo_last(const struct attempt *a)
{
	const long long	 task = json_count(report_member(a, "redo_last/task"));
	const char	*is_new = report_member(a, "redo_last/is_new").at;

	if (task <= 0 || is_new == NULL || a->cli->is_json)
		return;
	if (*is_new == 't')
		(void)fprintf(stderr, "payonce: --redo last discards the "
		    "response of task %lld\n", task);
	else
		(void)fprintf(stderr, "payonce: --redo last has already "
		    "discarded the response of task %lld; another one must be "
		    "named by its task\n", task);
}

static int
decide(struct attempt *a, const char *job)
{
	const struct run_options *c = &a->choices;
	const char *by = c->remembered.is_yes ? c->remembered.by : cli_who();
	SCOPED_BUF struct buf paths = { .max = QUERY_MAX };

	for (size_t i = 0; c->pass[i] != NULL; i++)
		buf_printf(&paths, "%s%s", text_if(i > 0, " "), c->pass[i]);
	if (buf_status(&paths) != 0)
		return EXIT_CODE_FAILED;

	SCOPED_ROWS PGresult *res = db_query(a->cli, "SELECT "
	    "payonce.run_decide($1, $2, $3, $4, $5, string_to_array($6, ' ')) "
	    "AS is_known", 6, (const char *[]){ job, a->id, by, c->rebuy_below,
	    text_or(c->rebuy_total, REBUY_TOTAL), buf_text(&paths) });

	if (res == NULL)
		return EXIT_CODE_FAILED;
	if (!db_bool(res, 0, "is_known")) {
		cli_fail(a->cli, "give the service's payonce.conf with -c",
		    "that database is not the one of the gateway at %s",
		    a->origin);
		return EXIT_CODE_FAILED;
	}
	if (strcmp(c->rebuy_option, "--rebuy-below") != 0 &&
	    db_count(a->cli, "SELECT payonce.run_decide_expected($1, $2, $3)",
	    3, (const char *[]){ job, a->id,
	    bool_param(c->remembered.is_yes) }) != 1)
		return EXIT_CODE_FAILED;
	if (c->estimate != NULL &&
	    db_count(a->cli, "SELECT payonce.run_set_estimate($1, $2, "
	    "nullif($3, 'none')::numeric)", 3,
	    (const char *[]){ job, a->id, c->estimate }) != 1)
		return EXIT_CODE_FAILED;
	return 0;
}

/* The note is a stored code, and must equal payonce.run_retry_note(). */
static int
tell_database(struct attempt *a)
{
	const struct retry_options o = { .actor = cli_who(),
	    .note = "run --retry-parked", .is_yes = a->choices.is_yes };
	const char *conf_path = a->cli->conf_path;
	char job[24];
	int rc;

	(void)snprintf(job, sizeof(job), "%lld",
	    (long long)json_count(report_member(a, "job_id")));
	if (a->own != NULL)
		a->cli->conf_path = a->own->conf;
	if ((rc = db_open(a->cli)) == 0)
		rc = decide(a, job);
	if (rc != 0 && a->own == NULL)
		cli_fail(a->cli, "an operator can run this command with -c and "
		    "your client key, or decide with `payonce resolve`",
		    "at a service, --retry-parked needs an operator's rights");
	if (rc == 0 && a->choices.retries_parked) {
		SCOPED_ROWS PGresult *parked = parked_list(a->cli, job);

		rc = parked_retry(a->cli, parked, &o, stderr);
	}
	db_close(a->cli);
	a->cli->conf_path = conf_path;
	return rc;
}

/* An unknown { } of the instance takes precedence. */
static void
recall_decision(struct attempt *a)
{
	struct run_options	*c = &a->choices;

	if (!is_true(report_member(a, "has_decision")))
		rebuy_read(&c->remembered);
	if (!c->remembered.is_yes)
		return;
	c->rebuy_option = "the remembered decision";
	c->rebuy_below = c->remembered.below;
	c->rebuy_total = c->remembered.per_day;
}

int
run_options_apply(struct attempt *a)
{
	struct run_options *c = &a->choices;
	int rc;

	/* These only permit purchases, and a limit would stay behind. */
	if (c->only_replays)
		c->limit = c->rebuy_below = c->pass[0] = NULL;
	else if (a->own != NULL && c->rebuy_below == NULL)
		recall_decision(a);
	if (find_moved(a).at != NULL && c->new_address == NULL)
		return refuse_address(a, find_moved(a));
	if ((rc = tell_gateway(a)) != 0)
		return rc;
	say_redo_last(a);
	if (c->pass[0] != NULL &&
	    jtext_type(report_member(a, "budget")) == JTEXT_STRING)
		return refuse_pass(a);
	/* The other choices need an operator. */
	if (c->rebuy_below == NULL && c->pass[0] == NULL &&
	    !c->retries_parked && c->estimate == NULL)
		return 0;
	return tell_database(a);
}

bool
run_options_lack_rebuy(const struct attempt *a)
{
	return a->own != NULL && !a->choices.only_replays &&
	    a->choices.rebuy_below == NULL && !a->choices.remembered.is_known &&
	    !is_true(report_member(a, "has_decision"));
}
