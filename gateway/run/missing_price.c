/*
 * missing_price.c - admits a new call with the vendor's own key, which a limit
 * must not refuse for lack of a price.  If `payonce run` is to warn of it, the
 * call waits until that warning is printed.
 */
#include <string.h>
#include <time.h>

#include "gateway/call.h"
#include "provider/price/pricing.h"

enum { POLL_MS = 50, MICROSECONDS = 1000000 };

int
missing_price_examine(struct call *c)
{
	const struct order	*o = &c->order;
	struct task_context	 task = { .model = o->model != NULL ? o->model :
				    c->route.kind->model, .created_us =
				    (int64_t)time(NULL) * MICROSECONDS };
	struct bound		 bound;
	int			 rc;

	if (!c->preloaded.has_vendor_key || c->route.is_unlisted)
		return 0;
	(void)provider_read_input(c->route.provider, buf_text(&o->body),
	    buf_left(&o->body), &task.input, &task.input_len, NULL);
	rc = provider_bound(c->route.provider, &task, &bound);
	c->preloaded.has_bound = rc == 0 && bound.amount[0] != '\0' &&
	    strcmp(bound.currency, "USD") == 0;
	return rc;
}

static void
on_admitted(void *arg, const PGresult *res)
{
	struct call	*c = arg;

	call_move(c, CALL_ADMIT);
	if (res == NULL || call_is_refused(c, res))
		return;
	if (db_bool(res, 0, "must_wait"))
		c->due_at = mono_add_ms(mono_now(), POLL_MS);
	else
		c->run.step = RUN_NONE;
}

/* The amount of --price follows the first byte of the envelope. */
void
missing_price_admit(struct call *c)
{
	const bool	 has_price = c->preloaded.has_bound ||
			    buf_text(&c->order.envelope)[1] != ' ';

	call_send(c, "SELECT * FROM payonce.run_exempt($1, $2, $3, $4, $5, $6)",
	    6, (const char *[]){ c->run.token,
	    provider_secret_name(c->route.provider), c->route.kind->name,
	    c->order.model, c->route.is_unlisted ? "t" : "f",
	    has_price ? "t" : "f" }, NULL, on_admitted);
}
