/*
 * bounds.c - tells the preview how firmly a limit can bound a batch's rows.
 *
 * It asks provider_bound(), as the worker will for each row.
 */
#include "frontend/batch/request/bounds.h"

#include <string.h>

#include "common/choice.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "conf/conf.h"
#include "frontend/batch/job/prices.h"
#include "provider/json.h"
#include "provider/parts.h"
#include "provider/price/pricing.h"

static const char	kind_sql[] =
    "SELECT k.provider, k.model, k.input_model, k.estimate IS NOT NULL OR "
    "EXISTS (SELECT FROM payonce.budgets_of(t) b WHERE b.estimate IS NOT NULL) "
    "AS is_stated, EXISTS (SELECT FROM payonce.budgets_of(t) b WHERE b.hard IS "
    "NOT NULL) AS has_budget FROM payonce.kind k, jsonb_populate_record("
    "NULL::payonce.generation_task, jsonb_build_object('kind', k.kind, "
    "'provider', k.provider, 'customer', $2::text)) t WHERE k.kind = $1";

struct survey {
	const struct batch	*batch;
	FILE			*notes;		/* NULL after the first */
	char			 noted[256];	/* the last model looked up */
	const char		*name;		/* of the provider */
	const struct provider	*provider;
	const char		*model, *input_model;
	bool			 is_stated;	/* a person gave an estimate */
	struct bounds		*ret;
};

static enum bounds_class
classify(const struct survey *s, const struct bound *bound)
{
	if ((bound->amount[0] == '\0' && bound->guess[0] == '\0') ||
	    bound->lacks_fee)
		return s->is_stated ? BOUNDS_STATED : BOUNDS_UNKNOWN;
	if (bound->is_unbilled && !s->is_stated)
		return BOUNDS_UNBILLED;
	if (bound->guess[0] != '\0' && s->is_stated)
		return BOUNDS_STATED;
	if (bound->guess[0] != '\0')
		return bound->caveat != NULL ? BOUNDS_GUESSED : BOUNDS_MAXIMUM;
	if (bound->caveat != NULL)
		return BOUNDS_STATED;
	return bound->most[0] != '\0' ? BOUNDS_OPEN : BOUNDS_FIRM;
}

static void
note_price(struct survey *s, const char *model)
{
	if (s->notes == NULL || model == NULL || strcmp(s->noted, model) == 0)
		return;
	(void)strlcpy(s->noted, model, sizeof(s->noted));
	if (prices_note_model(s->batch, s->name, model, s->ret->has_limit,
	    s->notes))
		s->notes = NULL;
}

static int
survey_row(struct survey *s, struct jtext input)
{
	struct task_context	 task = { .model = s->model, .input = input.at,
				    .input_len = input.len,
				    .created_us = INT64_MAX };
	struct bound		 bound;
	enum bounds_class	 class;
	char			 own[256] = "";

	if (s->input_model != NULL)
		json_copy(jtext_child(input, s->input_model), own, sizeof(own));
	if (own[0] != '\0')
		task.model = own;
	note_price(s, task.model);
	if (provider_bound(s->provider, &task, &bound) != 0)
		return EXIT_CODE_FAILED;
	s->ret->has_tools |= bound.has_tools;
	if ((class = classify(s, &bound)) > s->ret->weakest)
		s->ret->weakest = class;
	if (class == BOUNDS_MAXIMUM && (s->ret->maximum[0] == '\0' ||
	    decimal_is_above(bound.amount, s->ret->maximum)))
		(void)strlcpy(s->ret->maximum, bound.amount,
		    sizeof(s->ret->maximum));
	return 0;
}

static int
survey_chunk(struct batch *b, const char *const *params, void *arg)
{
	SCOPED_BUF struct buf rows = { .max = 6 * strlen(params[1]) + 64 };
	struct jtext_iter it;
	struct jtext row;

	if (jtext_clean(params[1], strlen(params[1]), &rows) != 0)
		return batch_fail_memory(b);
	jtext_iter_init(&it, jtext_of(&rows));
	while (jtext_iter_next(&it, NULL, &row)) {
		const struct jtext input = jtext_child(row, "input");

		if (input.at == NULL || jtext_child(row, "skip").at != NULL)
			continue;
		if (survey_row(arg, input) != 0)
			return batch_fail_memory(b);
	}
	return 0;
}

int
bounds_read(struct batch *b, FILE *notes, struct bounds *ret)
{
	SCOPED_ROWS PGresult *res = db_query(b->cli, kind_sql, 2,
	    (const char *[]){ b->kind, b->customer });
	const char *name = db_text(res, 0, "provider");
	struct survey s = { .batch = b, .notes = notes, .name = name,
	    .ret = ret };

	*ret = (struct bounds){ .weakest = BOUNDS_UNKNOWN,
	    .has_limit = b->job.max_spend[0] != '\0' ||
	    db_bool(res, 0, "has_budget") };
	if (res == NULL)
		return EXIT_CODE_FAILED;
	if (name == NULL || b->cli->conf == NULL || b->request.has_steps)
		return 0;

	const struct conf_provider *p = conf_find_provider(b->cli->conf, name);

	if (p == NULL)
		return 0;
	if (!ret->has_limit) {
		note_price(&s, b->model);
		return 0;
	}
	s.provider = p->provider;
	s.model = text_or(b->model, db_text(res, 0, "model"));
	s.input_model = db_text(res, 0, "input_model");
	s.is_stated = db_bool(res, 0, "is_stated");
	ret->weakest = BOUNDS_FIRM;
	return chunks_send(b, survey_chunk, &s);
}
