/*
 * verb.c - the options of `payonce gateway`.
 */
#include <string.h>

#include "common/mem.h"
#include "common/num.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "frontend/gateway/gateway.h"

/* A new key must not free its client from the limit. */
static bool
is_bound(const struct conf *conf, const char *name)
{
	struct accounts	 all;
	bool		 is = false;

	accounts_read(conf, "gateway", &all);
	for (size_t i = 0; i < all.count; i++)
		is |= all.list[i].is_bound && strcmp(all.list[i].name,
		    name) == 0;
	mem_free(all.list);
	return is;
}

static int
set_limit(struct cli *cli, const struct conf *conf, const char *name,
    const char *limit)
{
	const struct conf_client *c = conf_find_client(conf, name);
	const char *customer = name;

	if (c != NULL && c->customer != NULL)
		customer = c->customer;
	if (num_decimal_check(limit) != 0 || limit[0] == '-')
		return cli_usage(cli, "--limit takes an amount such as 20 or "
		    "0.50, not \"%s\"", limit);

	const int rc = db_open(cli);

	if (rc != 0)
		return rc;

	SCOPED_ROWS PGresult *set = db_query(cli,
	    "SELECT payonce.set_customer_limit($1, $2)", 2,
	    (const char *[]){ customer, limit });

	if (set == NULL)
		return EXIT_CODE_FAILED;

	SCOPED_ROWS PGresult *res = db_query(cli, "SELECT concat_ws(' ', hard, "
	    "currency, CASE per WHEN 'ever' THEN 'in all' ELSE 'a ' || per "
	    "END) AS text FROM payonce.budget WHERE name = $1", 1,
	    (const char *[]){ PQgetvalue(set, 0, 0) });

	if (res == NULL)
		return EXIT_CODE_FAILED;
	if (PQntuples(res) > 0)
		(void)printf("The customer %s may spend %s.\n", customer,
		    db_text(res, 0, "text"));
	return 0;
}

/* The limit comes first, so that no key exists without it. */
static int
add_client(struct cli *cli, const struct conf *conf, const char *name,
    const char *limit)
{
	char	 password[PASSWORD_LEN + 1], key[ACCOUNT_KEY_MAX];
	int	 rc;

	if (conf->gateway.npass > 0) {
		cli_fail(cli, "remove `pass` from payonce.conf first", "a call "
		    "that is passed on brings a key for its provider, in the "
		    "place of one for the gateway");
		return EXIT_CODE_CONFIG;
	}
	if ((rc = accounts_check_name(cli, name)) != 0)
		return rc;
	if (limit != NULL && (rc = set_limit(cli, conf, name, limit)) != 0)
		return rc;
	if (limit != NULL || is_bound(conf, name))
		rc = accounts_add_bound(cli, conf->secrets_dir, name, key);
	else
		rc = accounts_add(cli, conf->secrets_dir, "gateway", name,
		    false, password, key);
	if (rc == 0)
		(void)printf("%s buys with this API key, which is not shown "
		    "again: %s\nFrom the next `payonce reload` on the gateway "
		    "takes no other client.\n", name, key);
	return rc;
}

int
cmd_gateway(struct cli *cli, int argc, char **argv)
{
	struct service		 s = { .name = "gateway", .fd = -1,
	    .methods = EVHTTP_REQ_HEAD | EVHTTP_REQ_PUT |
	    EVHTTP_REQ_DELETE | EVHTTP_REQ_PATCH | EVHTTP_REQ_OPTIONS };
	const char		*add = NULL, *revoke = NULL, *limit = NULL;
	const struct opt	 opts[] = {
		OPT("listen", "ADDRESS", &s.listen, "default " GATEWAY_LISTEN),
		OPT("add", "NAME", &add,
		    "prints a client's API key; all clients then need one"),
		OPT("limit", "USD", &limit, "binds that key to the customer "
		    "NAME, with a monthly limit"),
		OPT("remove", "NAME", &revoke,
		    "revokes a client's key; reload afterwards"),
		OPT_FLAG("service", &s.is_started, NULL),
		OPT_FLAG("stderr", &s.to_stderr, NULL) };
	struct conf		*conf;
	int			 rc;

	if ((rc = opts_parse(cli, argc, argv, opts, 6, 0, 0)) < 0)
		return opts_status(rc);
	if (add != NULL && revoke != NULL)
		return cli_usage(cli, "give --add or --remove, not both");
	if (add == NULL && limit != NULL)
		return cli_usage(cli, "--limit goes with --add NAME");
	if (add == NULL && revoke == NULL)
		return monitor_run(cli, &s);
	if ((conf = db_conf(cli, "correct the file", "give -c FILE")) == NULL)
		return EXIT_CODE_FAILED;
	if (add != NULL)
		rc = add_client(cli, conf, add, limit);
	else
		rc = accounts_remove(cli, conf->secrets_dir, "gateway", revoke);
	conf_free(&conf);
	return rc;
}
