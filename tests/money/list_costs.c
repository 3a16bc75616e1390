/*
 * list_costs.c - what the workers make of the price list, for t_agreement.py.
 *
 * list_costs CONF reads lines "PROVIDER" and prints its export for SQL, or
 * "PROVIDER\tMODEL\tINPUT" and prints a formula's value or the token rates.
 * With "\tmark" after that, it prints the request's bound as a mark has it.
 */
#include <stdio.h>
#include <string.h>

#include "conf/conf.h"
#include "provider/parts.h"
#include "provider/price/pricing.h"

static int
print_export(const struct provider *p)
{
	struct buf	 out;
	int		 rc;

	buf_init(&out, 64 << 20);
	if ((rc = provider_put_estimates(p, NULL, &out)) == 0)
		(void)printf("[null%s]\n", buf_text(&out));
	buf_done(&out);
	return rc;
}

static void
print_price(const struct provider *p, const char *model, const char *input)
{
	const struct task_context	 task = { .model = model };
	struct rate_query		 q = listed_query(p, &task, "", 0);
	struct slice			 vendor;
	struct rates			 rates;
	char				 in[DECIMAL_MAX] = "0";
	char				 out[DECIMAL_MAX] = "0";

	q.input = (struct jtext){ input, strlen(input) };
	pricelist_rates(provider_listing(p, model, &vendor), &q, &rates);
	if (rates.formula.at != NULL || p->cost.format == NULL) {
		(void)formula_value(rates.formula, q.input, in);
		(void)printf("%s\n", in);
		return;
	}
	(void)rates_get(&rates, "in", in);
	(void)rates_get(&rates, "out", out);
	(void)rates_get(&rates, "out_image", out);
	(void)printf("%s %s\n", in, out);
}

static int
print_mark(const struct provider *p, const char *model, const char *input)
{
	const struct task_context	 task = { .model = model,
	    .input = input, .input_len = strlen(input) };
	struct bound			 b;

	if (provider_bound(p, &task, &b) != 0)
		return 1;
	const char *const members[][2] = { { "bound", b.amount },
	    { "most", b.most }, { "guess", b.guess }, { "caveat", b.caveat },
	    { "caveat_code", b.caveat_code }, { "tariff", b.tariff },
	    { "lacks_fee", b.lacks_fee ? "true" : "" } };

	(void)printf("{\"bound_in\":\"%s\"", b.currency);
	for (size_t i = 0; i < sizeof(members) / sizeof(*members); i++)
		if (members[i][1] != NULL && members[i][1][0] != '\0')
			(void)printf(",\"%s\":\"%s\"", members[i][0],
			    members[i][1]);
	(void)puts("}");
	return 0;
}

int
main(int argc, char **argv)
{
	const struct conf_provider	*p;
	struct conf			*conf = NULL;
	char				 line[8192], *rest, *error = NULL;
	const char			*model;
	int				 rc = 0;

	if (argc != 2 || conf_load(argv[1], &conf, &error) != 0) {
		(void)fprintf(stderr, "%s\n", error != NULL ? error :
		    "usage: list_costs CONF");
		return 1;
	}
	while (rc == 0 && (rest = fgets(line, sizeof(line), stdin)) != NULL) {
		*strchrnul(line, '\n') = '\0';
		p = conf_find_provider(conf, strsep(&rest, "\t"));
		model = strsep(&rest, "\t");
		if (p == NULL)
			rc = 1;
		else if (rest == NULL)
			rc = print_export(p->provider);
		else if (strchr(rest, '\t') != NULL)
			rc = print_mark(p->provider, model,
			    strsep(&rest, "\t"));
		else
			print_price(p->provider, model, rest);
	}
	conf_free(&conf);
	return rc != 0;
}
