/*
 * verbs.c - the list of verbs, each with its usage and help.
 *
 * The rarer options of run and batch are in help.c.
 */
#include "cli/verbs.h"

#include <string.h>

#include "common/conf/conf.h"
#include "common/process/exitcodes.h"
#include "common/report/servers.h"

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
	    "again.\n\n"
	    "--real-money     buys with your keys: OPENAI_API_KEY, "
	    "ANTHROPIC_API_KEY, ...\n"
	    "--env-file FILE  reads those keys from a file such as .env\n"
	    "--max-spend USD  a limit over all starts of this run, or none\n"
	    "--retry-parked   buys parked calls again, whose responses were "
	    "lost; it asks\n"
	    "--redo TASK      buys that call again; \"last\" is the last "
	    "one\n"
	    "--replay-only    needs no key and buys nothing\n"
	    "--yes            does not ask\n\n"
	    "`payonce help run --all` lists every option; payonce-run(1) "
	    "has the details.\n" },
	{ "enqueue", cmd_enqueue,
	    "KIND [JSON | @FILE | -] [--model M] [--dedupe KEY]\n"
	    "        [--priority N] [--at TIME] [--job N] [--after ID,ID]\n"
	    "        [--customer C] [--files DIR] [--wait] [--dry-run]",
	    "add a task to the queue",
	    "JSON is an object, {} when it is left out and not piped in\n"
	    "{\"$file\": \"PATH\"} in it attaches a file\n"
	    "--dedupe KEY    idempotency key: a repeat returns the same task\n"
	    "--priority N    0 (first) to 32767; default 100\n"
	    "--after ID,ID   waits until these have succeeded\n"
	    "--customer C    whose costs and budget it counts for\n"
	    "--wait          prints the result; exit 0 only on success\n"
	    "--dry-run       only prints the estimate and what blocks it\n" },
	{ "list", cmd_list,
	    "[TEXT] [--kind K] [--status S] [--customer C] [--job N]\n"
	    "        [--since TIME] [--until TIME] [--search TEXT]\n"
	    "        [--answers] [--limit N] | --runs",
	    "list and search tasks with their prompts, newest first",
	    "--runs     lists runs instead, with their dates, calls and money\n"
	    "TEXT       a task's id, its dedupe key, or the provider's id of "
	    "its request\n           or response\n"
	    "--search   finds this text in prompts and answers\n"
	    "--job      a job's number, or a run's name\n"
	    "--answers  adds them; with --json, all prompts and answers in "
	    "full\n"
	    "--status   waiting, pending, running, submitted, succeeded, "
	    "failed,\n           canceled, parked\n"
	    "--since    and --until filter by creation: 2h, or a time\n"
	    "--limit    default 50\n" },
	{ "job", cmd_job,
	    "FILE [--dedupe KEY] [--customer C] [--files DIR] [--dry-run]",
	    "enqueue steps that feed each other, and print the job's number",
	    "FILE is - for stdin; for the format see JOBS in payonce(1)\n"
	    "--dedupe KEY   updates that job, and buys only changed steps\n" },
	{ "batch", cmd_batch, "MODEL FILE --out DIR [--real-money] [OPTION...]",
	    "run each row of a spreadsheet, and save the results by name",
	    "  payonce batch gpt-5.4-mini tickets.csv --out answers "
	    "--real-money \\\n"
	    "      --prompt 'Classify: {{ticket}}' --max-spend 5\n\n"
	    "FILE is CSV, TSV, XLSX or JSON Lines.  With the same DIR, only "
	    "new and changed\n"
	    "rows are bought.  A new DIR buys every row again.  `payonce "
	    "models` lists the\n"
	    "models and providers; at a service, MODEL is the name of a "
	    "kind.\n\n"
	    "--real-money      buys with your key: OPENAI_API_KEY, FAL_KEY, "
	    "...\n"
	    "--env-file FILE   reads that key from a file such as .env\n"
	    "--prompt TEXT     or @FILE, with {{column}}; for text and "
	    "media\n"
	    "--fields A,B      a column each: 'team:billing|tech,rank:int'\n"
	    "--limit N         tries the first N rows, and projects the "
	    "cost\n"
	    "--max-spend USD   a limit over all starts of this batch, or "
	    "none\n"
	    "--half-price      uses vendor batches, which may take a day\n"
	    "--retry           buys failed and canceled rows again\n"
	    "--retry-parked    buys parked rows again, whose responses were "
	    "lost\n"
	    "--dry-run         only shows the first request and the price\n"
	    "--yes             does not ask\n\n"
	    "`payonce help batch --all` lists every option; see also "
	    "payonce-batch(1).\n" },
	{ "retry", cmd_retry,
	    "ID... | --job N [--actor A] [--note N] [--yes] [--dry-run]",
	    "order failed or canceled tasks again",
	    "shows the cost and asks; steps canceled because of them follow\n"
	    "parked tasks need resolve instead\n" },
	{ "show", cmd_show, "ID | --job N",
	    "show a task, its event history and the next step",
	    "ID        a task's number, or its request id at the provider\n"
	    "--job N   shows all tasks of a job\n" },
	{ "watch", cmd_watch, "[ID...] [--job N]",
	    "follow tasks until they end",
	    "without ID and --job: all, until it is interrupted\n" },
	{ "parked", cmd_parked, "[--candidates ID]",
	    "list parked tasks and how to resolve them",
	    "--candidates  asks the provider for requests with that task's "
	    "input; needs its key\n"
	    "--search      for the console: the same for the ids on stdin, as "
	    "JSON\n" },
	{ "resolve", cmd_resolve,
	    "ID...|FILTER adopt|requeue|failed|succeeded --actor A\n"
	    "        --note N [--request-id R] [--result JSON] [--cost C] "
	    "[--currency C]\n"
	    "        [--if-absent | --if-unlisted] [--force] [--yes] "
	    "[--dry-run]",
	    "resolve parked tasks",
	    "adopt       polls --request-id, or rereads a saved response, or "
	    "else\n            searches the provider for each task's request; "
	    "free\n"
	    "requeue     resubmits; pays twice if the first was billed\n"
	    "--if-absent asks the provider first, and requeues only what it "
	    "lacks\n"
	    "--if-unlisted  the same while its list may lag, which may pay "
	    "twice\n"
	    "failed      ends it as failed\n"
	    "succeeded   accepts the saved result, or --result\n"
	    "--force     requeues while a response may still arrive, or "
	    "adopts\n            another task's id\n"
	    "FILTER      --kind K, --provider P, --reason R, --since 2h or a "
	    "time:\n            lists the matching tasks, and asks\n"
	    "--yes       does not ask\n"
	    "--dry-run   prints the outcome and changes nothing\n" },
	{ "console", cmd_server, CONSOLE_USAGE },
	{ "gateway", cmd_server, GATEWAY_USAGE },
	{ "cancel", cmd_cancel, "ID | --job N",
	    "cancel a task, at its provider if it was sent",
	    "--job N          all its tasks that have not ended\n"
	    "--key-file FILE  the key, if a stopped private instance must tell "
	    "the vendor\n" },
	{ "status", cmd_status, "[--events]",
	    "summarize queues, holds, hosts and spend",
	    "--events   the last twenty holds, releases and pauses, too\n" },
	{ "metrics", cmd_metrics, "",
	    "print Prometheus metrics, like the console's /metrics", NULL },
	{ "trace", cmd_trace,
	    "TEXT | --since TIME [--until TIME] [--endpoint URL]",
	    "export provider requests as OpenTelemetry spans",
	    "TEXT        a task's id, its dedupe key, or a request's id at the "
	    "provider\n"
	    "--since     and --until filter by creation: 2h, or a time\n"
	    "--endpoint  an OTLP collector; default: standard output\n" },
	{ "doctor", cmd_doctor, "[--age SECONDS]",
	    "check the installation and suggest fixes",
	    "--age   reports older transactions and leases; default 300\n" },
	{ "cost", cmd_cost,
	    "[--by kind|provider|model|customer|day|month|job]... "
	    "[--attempts]\n"
	    "        [--month MONTH] [--since DAY] [--until DAY] [--csv]\n"
	    "        [--kind K] [--provider P] [--model M] [--customer C] "
	    "[--job N]",
	    "report costs",
	    "--by        groups the sums; repeat it, or write customer,model\n"
	    "--attempts  lists each attempt with the vendor's request id\n"
	    "--month     2026-11, last or this\n"
	    "--since     the first day, --until the last; in UTC, by the time "
	    "of the request\n"
	    "--csv       for a spreadsheet, without a total row\n" },
	{ "budget", cmd_budget, "[--customer C]\n"
	    "        [--limit AMOUNT|none [--per PERIOD] [--currency C] "
	    "[--budget NAME]]",
	    "show budgets, or set a spending limit",
	    "reserved is for requests in flight, at risk for lost responses\n"
	    "--limit  limits your own runs and batches together; with "
	    "--customer,\n"
	    "         that customer, in place of the budget for customer:*\n"
	    "--per    day, month, or for a customer ever; default: as before, "
	    "else month\n" },
	{ "reconcile", cmd_reconcile,
	    "PROVIDER FILE [--apply] [--actor A] [--csv]\n"
	    "        [--id COLUMN] [--date COLUMN] [--model COLUMN] "
	    "[--amount COLUMN]\n"
	    "        [--currency C] [--scale N] [--decimal MARK] "
	    "[--day-first|--month-first]",
	    "compare a vendor's usage export with the books",
	    "FILE is CSV or JSON.  Rows match by request id, else by day and "
	    "model.\n"
	    "--apply     records the billed amounts; nothing is ever sent\n"
	    "--id ...    name columns that are not recognized; none ignores "
	    "one\n"
	    "--currency  of amounts that name none; default USD\n"
	    "--scale     multiplies each amount, such as 0.01 for cents\n" },
	{ "rebuy", cmd_rebuy, "[yes [--below USD] [--per-day USD] | no]",
	    "show or change whether cheap lost calls are bought again",
	    "it applies to your runs and batches with --real-money, and may "
	    "pay twice\n"
	    "--below USD    a call's expected cost must be less (default: "
	    RESEND_BELOW ")\n"
	    "--per-day USD  the most that is bought again in a day (default: "
	    RESEND_PER_DAY ")\n" },
	{ "models", cmd_models, "[TEXT] [--env-file FILE]",
	    "list providers and models, with their prices and keys",
	    "TEXT        only those with it in their name or their provider's\n"
	    "--env-file  also looks for keys there\n" },
	{ "prices", cmd_prices, "[MODEL | PROVIDER MODEL...]\n"
	    "        | import FILE|URL|fal [MODEL...] [--dry-run] [--date DAY] "
	    "[--print]",
	    "show the prices in use, or import newer ones",
	    "import     reads the data.json of genai-prices, or asks fal's "
	    "pricing API\n"
	    "--dry-run  shows the changes without saving them\n"
	    "--date     when the source was published; default today\n"
	    "--print    prints the converted list without saving it\n" },
	{ "catalog", cmd_catalog, "",
	    "compare estimates with billed prices",
	    "documented is the estimate of payonce.conf; a price is known from "
	    "the\nthird bill on\n" },
	{ "hold", cmd_hold, "KIND [--actor A] --note N",
	    "stop claiming a kind",
	    "tasks in flight continue; release lifts the hold\n" },
	{ "release", cmd_release, "KIND [--actor A]",
	    "claim a held kind again", NULL },
	{ "waive", cmd_waive, "HOST [--actor A] --note N [--unsent] "
	    "[--force]",
	    "give up a host that tasks wait for; status names them",
	    "steps that wait for its files run anywhere\n"
	    "after a restore or a failover it also\n"
	    "parks the old tasks that the host may have paid for\n"
	    "--unsent   it sent nothing in the lost period: they resume\n"
	    "--force    even if it was seen recently\n" },
	{ "fetch", cmd_fetch, "ID [--parents | --body FILE]",
	    "copy a task's files from object storage to this host",
	    "--parents   the files of the steps before it\n" },
	{ "purge", cmd_purge, "--older-than AGE | --task ID | --customer C\n"
	    "        | --job NAME | --expired [--store] [--dry-run]",
	    "remove old tasks, or a task's, run's or customer's content",
	    "AGE is such as 90d or '6 months'; costs stay in `payonce cost`\n"
	    "run it on one host: the others remove their copies themselves\n"
	    "--job NAME  erase a run's content, and free its name\n"
	    "--expired   apply retain { } now, as payonced does by itself\n"
	    "--batches   include the batches of the private instance\n"
	    "--store     also delete the files from the object store\n"
	    "--dry-run   count the tasks and change nothing\n" },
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
	    "waits for that, however long it takes\n"
	    "--retire   leave for good: no failover waits for this host\n" },
	{ "migrate", cmd_migrate, "",
	    "create or update the schema in the database",
	    "called by the owner of the database; safe to repeat\n" },
	{ "try", cmd_try,
	    "KIND|PROVIDER|FILE [--input JSON] [--model M]\n"
	    "        [--answer FILE [--to submit|poll|result|find] "
	    "[--status N] [--header H]]\n"
	    "        [--live [--yes] [--keep DIR]] [--key]",
	    "test a provider file",
	    "prints the request that a task would send, and sends nothing\n"
	    "--answer FILE   classifies a response: a body, or the output "
	    "of `curl -i`\n"
	    "--live          sends one request, which may cost money, and "
	    "saves the result\n"
	    "--key           checks the API key for free\n" },
	{ "setup", cmd_setup, "[PROVIDER] [--model M] [--key-file FILE]\n"
	    "        [--database D] [--dry-run]",
	    "make this host ready for its first task; as root",
	    "creates the user, directories, database, a kind and the key if "
	    "missing,\nand starts payonced; safe to repeat\n"
	    "a vendor, such as openai, gets a kind for each of its APIs\n"
	    "--model M         instead of the one in the provider's file\n"
	    "--key-file FILE   has the provider's key; else it is asked for, "
	    "or read\n                  from stdin\n"
	    "--database D      such as dbname=payonce\n"
	    "--dry-run         says what it would do\n" },
	{ "sandbox", cmd_sandbox, "DIR [--tasks N] [--port P] [--demo]",
	    "run a private database, a mock provider and a supervisor",
	    "--demo   runs tasks while it kills processes, and compares the "
	    "bills\n"
	    "--real-money PROVIDER   uses that provider and your own key; takes"
	    "\n         --model M, --key-file FILE, --concurrency N, "
	    "--settings FILE\n" },
	{ "version", cmd_version, "", "print the version", NULL },
	{ "help", cmd_help, "[VERB] [--all]", "list verbs, or explain one",
	    "--all   includes the rarer verbs or options\n" },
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
	const char	*names[sizeof(verbs) / sizeof(verbs[0])];
	size_t		 n;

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
