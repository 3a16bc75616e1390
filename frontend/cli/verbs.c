/*
 * verbs.c - the list of verbs, each with its usage and help.
 *
 * The help of an option is in its row, in the verb's own file.
 */
#include "frontend/cli/verbs.h"

#include <stdcountof.h>
#include <string.h>

#include "common/process/exitcodes.h"
#include "frontend/batch/verb.h"
#include "frontend/cli/setup/setup.h"
#include "frontend/cli/try/try.h"
#include "frontend/instance/instance.h"
#include "frontend/lib/report/servers.h"
#include "frontend/run/verb.h"
#include "frontend/sandbox/verb.h"

static int	cmd_version(struct cli *, int, char **);

const struct verb verbs[] = {
	{ "run", cmd_run,
	    "NAME [--real-money] [OPTION...] -- COMMAND...",
	    "run a program; run it again and pay only for what is new",
	    "  payonce run my-eval --real-money --max-spend 5 -- python3 "
	    "eval.py\n\n"
	    "The program needs no change.  Under the same NAME, the calls "
	    "that it has\n"
	    "made before are replayed for free.  A new NAME buys every call "
	    "again.\n" },
	{ "enqueue", cmd_enqueue,
	    "KIND [JSON | @FILE | -] [--model M] [--dedupe KEY]\n"
	    "        [--priority N] [--at TIME] [--job N] [--after ID,ID]\n"
	    "        [--customer C] [--files DIR] [--wait] [--dry-run]",
	    "add a task to the queue",
	    "JSON is an object, {} when it is left out and not piped in\n"
	    "{\"$file\": \"PATH\"} in it attaches a file\n" },
	{ "list", cmd_list,
	    "[TEXT] [--kind K] [--status S] [--customer C] [--job N]\n"
	    "        [--since TIME] [--until TIME] [--search TEXT]\n"
	    "        [--answers] [--limit N] | --runs",
	    "list and search tasks with their prompts, newest first",
	    "TEXT is a task's id, its dedupe key, or the provider's id of its "
	    "request\nor response\n" },
	{ "job", cmd_job,
	    "FILE [--dedupe KEY] [--customer C] [--files DIR] [--dry-run]",
	    "enqueue steps that feed each other, and print the job's number",
	    "FILE is - for stdin; for the format see \"Jobs\" in "
	    "reference/SQL.md\n" },
	{ "batch", cmd_batch,
	    "MODEL FILE --out DIR [--real-money] [OPTION...]\n"
	    "       payonce batch DIR [OPTION...]",
	    "run each row of a spreadsheet, and save the results by name",
	    "  payonce batch gpt-5.4-mini tickets.csv --out answers "
	    "--real-money \\\n"
	    "      --prompt 'Classify: {{ticket}}' --max-spend 5\n\n"
	    "FILE is CSV, TSV, XLSX or JSON Lines.  With the same DIR, only "
	    "new and changed\n"
	    "rows are bought.  A new DIR buys every row again.  `payonce "
	    "models` lists the\n"
	    "models and providers; at a service, MODEL is the name of a "
	    "kind.\n"
	    "DIR alone continues a --real-money batch with its stored command, "
	    "--limit\nincluded.  Further options override the stored ones.\n" },
	{ "retry", cmd_retry,
	    "ID... | --job N [--actor A] [--note N] [--yes] [--dry-run]",
	    "order failed or canceled tasks again",
	    "shows the cost and asks; steps canceled because of them follow\n"
	    "parked tasks need resolve instead\n" },
	{ "show", cmd_show, "ID | --job N",
	    "show a task, its event history and the next step",
	    "ID        a task's number, or its request id at the provider\n" },
	{ "watch", cmd_watch, "[ID...] [--job N]",
	    "follow tasks until they end",
	    "without ID and --job: all, until it is interrupted\n" },
	{ "parked", cmd_parked, "[--candidates ID]",
	    "list parked tasks and how to resolve them", NULL },
	{ "resolve", cmd_resolve,
	    "ID...|FILTER adopt|requeue|failed|succeeded|correct|unadopt\n"
	    "        --actor A --note N [--request-id R] [--result JSON] "
	    "[--cost C]\n"
	    "        [--currency C] [--attempt N] [--if-absent | "
	    "--if-unlisted]\n"
	    "        [--force] [--yes] [--dry-run]",
	    "resolve parked tasks",
	    "adopt       polls --request-id, or rereads a saved response, or "
	    "else\n            searches the provider for each task's request; "
	    "free\n"
	    "requeue     resubmits; pays twice if the first was billed\n"
	    "failed      ends it as failed\n"
	    "succeeded   accepts the saved result, or --result\n"
	    "correct     sets the --cost of an attempt that was given up or "
	    "requeued\n"
	    "unadopt     takes back an id that was entered for the wrong task\n"
	    "FILTER      --kind K, --provider P, --reason R, --since 2h or a "
	    "time:\n            lists the matching tasks, and asks\n" },
	{ "console", cmd_server, CONSOLE_USAGE },
	{ "gateway", cmd_server, GATEWAY_USAGE },
	{ "cancel", cmd_cancel, "ID... | --job N",
	    "cancel a task, at its provider if it was sent", NULL },
	{ "status", cmd_status, "[--events]",
	    "summarize queues, holds, hosts and spend", NULL },
	{ "metrics", cmd_metrics, "",
	    "print Prometheus metrics, like the console's /metrics", NULL },
	{ "trace", cmd_trace,
	    "TEXT | --since TIME [--until TIME] [--endpoint URL]\n"
	    "        [--header 'NAME: VALUE']",
	    "export tasks and jobs as OpenTelemetry spans",
	    "TEXT        a task's id, its dedupe key, or a request's id at the "
	    "provider\n" },
	{ "doctor", cmd_doctor, "[--age SECONDS]",
	    "check the installation and suggest fixes", NULL },
	{ "cost", cmd_cost,
	    "[--by kind|provider|model|customer|day|month|job]... "
	    "[--attempts]\n"
	    "        [--month MONTH] [--since DAY] [--until DAY] [--csv]\n"
	    "        [--kind K] [--provider P] [--model M] [--customer C] "
	    "[--job N]",
	    "report costs", NULL },
	{ "budget", cmd_budget, "[--customer C]\n"
	    "        [--limit AMOUNT|none [--per PERIOD] [--currency C] "
	    "[--budget NAME]]",
	    "show budgets, or set a spending limit",
	    "reserved is for requests in flight, at risk for lost "
	    "responses\n" },
	{ "reconcile", cmd_reconcile,
	    "PROVIDER FILE [--apply] [--actor A] [--csv]\n"
	    "        [--id COLUMN] [--date COLUMN] [--model COLUMN] "
	    "[--amount COLUMN]\n"
	    "        [--currency C] [--scale N] [--decimal MARK] "
	    "[--day-first|--month-first]",
	    "compare a vendor's usage export with the books",
	    "FILE is CSV or JSON.  Rows match by request id, else by day and "
	    "model.\n" },
	{ "rebuy", cmd_rebuy, "[yes [--below USD] [--per-day USD] | no]",
	    "show or change whether cheap lost calls are bought again",
	    "it applies to your runs and batches with --real-money, and may "
	    "pay twice\n" },
	{ "models", cmd_models, "[TEXT] [--all] [--env-file FILE]",
	    "list providers and models, with their prices and keys",
	    "TEXT lists those with it in their name or their provider's\n" },
	{ "prices", cmd_prices, "[MODEL | PROVIDER MODEL...]\n"
	    "        | import [FILE|URL|fal [MODEL...]] [--dry-run] [--date "
	    "DAY] [--print]\n"
	    "        | set [PROVIDER] MODEL --input USD --output USD | "
	    "--remove",
	    "show the prices in use, import newer ones, or set your own",
	    "import     downloads the lists of genai-prices and models.dev, "
	    "reads a\n           copy of either, or asks fal's pricing API\n"
	    "set        gives a model your rates, which imports do not "
	    "change\n" },
	{ "catalog", cmd_catalog, "",
	    "compare estimates with billed prices",
	    "documented is the estimate of payonce.conf; a price is known from "
	    "the\nthird bill on\n" },
	{ "hold", cmd_hold, "KIND|--all [--actor A] --note N",
	    "stop claiming a kind, or all kinds",
	    "tasks in flight continue; release lifts the hold\n" },
	{ "release", cmd_release, "KIND|--all [--actor A]",
	    "claim a held kind again", NULL },
	{ "waive", cmd_waive, "HOST [--actor A] --note N [--unsent] "
	    "[--force]",
	    "give up a host that tasks wait for; status names them",
	    "steps that wait for its files run anywhere\n"
	    "after a restore or a failover it also\n"
	    "parks the old tasks that the host may have paid for\n" },
	{ "fetch", cmd_fetch, "ID [--parents | --body FILE]",
	    "copy a task's files from object storage to this host", NULL },
	{ "purge", cmd_purge, "--older-than AGE | --task ID | --customer C\n"
	    "        | --job NAME | --expired [--store] [--dry-run]",
	    "remove old tasks, or a task's, run's or customer's content",
	    "AGE is such as 90d or '6 months'; costs stay in `payonce cost`\n"
	    "run it on one host: the others remove their copies themselves\n" },
	{ "state", cmd_state, "[--run-dir DIR]",
	    "show the state of this host's payonced", NULL },
	{ "health", cmd_health, "[--run-dir DIR]",
	    "liveness check: whether this host's payonced responds", NULL },
	{ "ready", cmd_ready, "[--run-dir DIR]",
	    "readiness check: whether it can claim tasks",
	    "fails without the database, during a shutdown, and while a\n"
	    "configured gateway or console is not running\n" },
	{ "reload", cmd_reload, "[--run-dir DIR]",
	    "reload this host's configuration",
	    "an invalid file is reported and changes nothing\n" },
	{ "drain", cmd_drain, "[--run-dir DIR] [--retire]",
	    "finish this host's sent requests, then stop payonced",
	    "waits for that, however long it takes\n" },
	{ "migrate", cmd_migrate, "",
	    "create or update the schema in the database",
	    "called by the owner of the database; safe to repeat\n" },
	{ "try", cmd_try,
	    "KIND|PROVIDER|FILE [--input JSON] [--model M]\n"
	    "        [--answer FILE [--to submit|quote|poll|result|find]\n"
	    "         [--status N] [--header H]]\n"
	    "        [--live [--yes] [--keep DIR]] [--key]",
	    "test a provider file",
	    "prints the request that a task would send, and sends nothing\n" },
	{ "setup", cmd_setup, "[PROVIDER] [--model M] [--key-file FILE]\n"
	    "        [--database D] [--dry-run]",
	    "make this host ready for its first task; as root",
	    "creates the user, directories, database, a kind and the key if "
	    "missing,\nand starts payonced; safe to repeat\n"
	    "a vendor, such as openai, gets a kind for each of its APIs\n" },
	{ "sandbox", cmd_sandbox, "DIR [--settings FILE] [--webhook NAME=URL]\n"
	    "        [--run KIND,...] [--listen ADDRESS] [--tasks N] "
	    "[--port P] [--demo]",
	    "try the service against a mock vendor, without a key", NULL },
	{ "version", cmd_version, "", "print the version", NULL },
	{ "help", cmd_help, "[VERB] [--all]", "list verbs, or explain one",
	    NULL },
	{ NULL, NULL, NULL, NULL, NULL }
};

const struct verb *
verb_find(const char *name)
{
	const struct verb	*v;

	for (v = verbs; v->name != NULL; v++)
		if (strcmp(v->name, name) == 0)
			return v;
	return NULL;
}

int
verb_unknown(const struct cli *cli, const char *word)
{
	const char *names[countof(verbs)];
	size_t n;

	for (n = 0; verbs[n].name != NULL; n++)
		names[n] = verbs[n].name;
	return opts_unknown(cli, "verb", word, names, n);
}

static int
cmd_version(struct cli *cli, int argc, char **argv)
{
	int	 n = opts_parse(cli, argc, argv, NULL, 0, 0, 0);

	if (n < 0)
		return opts_status(n);
	(void)printf("payonce %s\n", PACKAGE_VERSION);
	return EXIT_CODE_OK;
}
