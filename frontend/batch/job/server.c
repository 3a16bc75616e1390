/*
 * server.c - ties a private batch to its server and its account.
 *
 * sql/functions/batch/batch_server.sql has the rules.
 */
#include <string.h>

#include "common/choice.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "conf/conf.h"
#include "frontend/batch/batch.h"
#include "frontend/instance/instance.h"
#include "frontend/lib/advice/again.h"
#include "frontend/lib/vendors/sdks.h"

static const char	check_sql[] =
    "SELECT s.*, f.* FROM payonce.batch_server($1, $2, $3, $4) s, LATERAL ("
    "SELECT count(parked_at) AS parked, count(*) - count(parked_at) AS open "
    "FROM payonce.batch_foreign_tasks($1, s.salt, $5) WHERE job_id = $1) f";

static const struct conf_provider *
provider_of(const struct batch *b)
{
	return conf_find_provider(b->cli->conf, b->real->provider);
}

/* The parameters are those of payonce.batch_resume(). */
static PGresult *
query(struct batch *b, const char *sql)
{
	const struct conf_provider	*p = provider_of(b);
	char				 headers[ACCOUNT_DIGEST_SIZE];

	if (p != NULL && provider_digest_account(p->desc, headers) == 0)
		return db_query(b->cli, sql, 5, (const char *[]){ b->job.id,
		    b->real->provider, provider_base(p->provider),
		    b->job.new_address, headers });
	cli_fail(b->cli, "run this command again", "the instance no longer "
	    "serves %s", b->real->provider);
	return NULL;
}

static void
advise(const char *text, const char *choice)
{
	(void)fprintf(stderr, "  %s:\n", text);
	again_print(stderr, &(struct again){ .option = "--new-address",
	    .value = choice, .is_whole = true });
}

static int
refuse_address(const struct batch *b, const char *former)
{
	const long long	 rows = db_count(b->cli, "SELECT FROM payonce.job_task "
			    "WHERE job_id = $1 AND status = 'SUCCEEDED'", 1,
			    (const char *[]){ b->job.id });
	char		 text[128];

	if (rows < 0)
		return EXIT_CODE_FAILED;
	cli_fail(b->cli, NULL, "%s has rows from %s, but %s is now at %s; "
	    "nothing was bought", b->out, former, b->real->provider,
	    provider_base(provider_of(b)->provider));
	advise("If that is the same server, keep its answers", "replay");
	(void)snprintf(text, sizeof(text), "If it is another one, buy every "
	    "row again there (%lld finished)", rows);
	advise(text, "buy");
	return EXIT_CODE_FAILED;
}

static void
list_variables(const struct batch *b, char *ret, size_t size)
{
	const char *vendor = provider_secret_name(provider_of(b)->provider);
	const struct sdk *s = sdks_list();

	while (s->vendor != NULL && strcmp(s->vendor, vendor) != 0)
		s++;
	ret[0] = '\0';
	for (size_t i = 0; s->accounts[i] != NULL; i++) {
		(void)strlcat(ret, s->accounts[i], size);
		(void)strlcat(ret, ", ", size);
	}
	(void)strlcat(ret, text_or(s->custom_headers, "account_header"), size);
}

/* Another account would not know these requests, so it is not asked. */
static int
report_account(const struct batch *b, long long open, long long parked)
{
	const long long rows = open > 0 ? open : parked;
	char variables[512];

	list_variables(b, variables, sizeof(variables));
	cli_fail(b->cli, NULL, "%lld %s %s bought for another organization, "
	    "project or workspace; %s\n  next: repeat the command with these "
	    "variables as they were then: %s", rows,
	    open > 0 ? "open" : "parked", plural(rows, "row was", "rows were"),
	    open > 0 ? "nothing was sent" : "this start does not ask for them",
	    variables);
	return open > 0 ? EXIT_CODE_FAILED : 0;
}

int
server_check(struct batch *b)
{
	if (b->real == NULL || b->job.id[0] == '\0')
		return 0;

	SCOPED_ROWS PGresult *res = query(b, check_sql);

	if (res == NULL)
		return EXIT_CODE_FAILED;
	if (db_text(res, 0, "salt") == NULL)
		return refuse_address(b, db_text(res, 0, "former"));

	const int64_t open = db_i64(res, 0, "open", 0);
	const int64_t parked = db_i64(res, 0, "parked", 0);

	if (open + parked > 0 && report_account(b, open, parked) != 0)
		return EXIT_CODE_FAILED;
	source_take_salt(b, db_text(res, 0, "salt"));
	return 0;
}

int
server_resume(struct batch *b)
{
	if (b->real == NULL)
		return 0;

	SCOPED_ROWS PGresult *res =
	    query(b, "SELECT payonce.batch_resume($1, $2, $3, $4, $5)");

	return res != NULL ? 0 : EXIT_CODE_FAILED;
}

int
server_parse(const struct batch *b, bool is_real)
{
	if (b->job.new_address == NULL)
		return 0;
	if (!is_real)
		return cli_usage(b->cli, "--new-address needs --real-money");
	if (strcmp(b->job.new_address, "replay") != 0 &&
	    strcmp(b->job.new_address, "buy") != 0)
		return cli_usage(b->cli, "--new-address takes replay or buy");
	return 0;
}
