/*
 * options.c - a command's concurrency, proxy and certificates.
 *
 * They are settings of a vendor's kinds and providers, so each vendor has those
 * of the command that brought its key.  Only commands that use one vendor at
 * the same time have to share them.
 */
#include "common/choice.h"
#include "common/process/exitcodes.h"
#include "frontend/instance/keeper/conf_plan.h"
#include "frontend/instance/message.h"
#include "frontend/lib/report/report.h"
#include "provider/protected_host.h"

int
options_read(const struct site *s, const struct buf *request, struct buf *ret)
{
	buf_done(ret);
	buf_init(ret, MESSAGE_MAX);
	if (!message_add(ret, "concurrency",
	    message_get(request, "concurrency")))
		return EXIT_CODE_FAILED;
	return network_read(s, request, ret);
}

bool
options_differ(const struct buf *a, const struct buf *b)
{
	return network_differs(a, b) || !text_is_same(message_get(a,
	    "concurrency"), message_get(b, "concurrency"));
}

static void
say_shared(const struct cli *cli, const struct vendor *known,
    const struct buf *own)
{
	const char	*first = message_get(&known->options, "concurrency");
	const bool	 is_host = protected_host_is_name(known->name);

	if (!is_host && !text_is_same(first, message_get(own, "concurrency")))
		cli_fail(cli, NULL, "note: another command is using %s, so "
		    "this one shares its --concurrency, which is %s",
		    known->name, text_or(first, "the default"));
	if (network_differs(own, &known->options))
		cli_fail(cli, "to use your own, repeat this command when that "
		    "one has ended", "warning: another command is using %s, so "
		    "calls there use its proxy and certificates, which differ "
		    "from this one's", is_host ? known->base : known->name);
}

int
options_assign(const struct conf_plan *p, struct vendor *v,
    const struct vendor *known, const struct buf *options)
{
	if (known != NULL && known->is_used) {
		say_shared(p->site->cli, known, options);
		options = &known->options;
	}
	buf_init(&v->options, MESSAGE_MAX);
	buf_put(&v->options, buf_head(options), buf_left(options));
	return buf_status(&v->options) == 0 ? 0 : EXIT_CODE_FAILED;
}
