/*
 * own.c - joins and leaves the private instance; see own.h.
 */
#include "cli/run/own.h"

#include "common/fdutil.h"

bool
own_has_options(const struct own *o)
{
	return real_has_options(&o->options);
}

int
own_join(struct cli *cli, struct own *o)
{
	int	 rc;

	o->has_state_option = o->options.state != NULL;
	o->share.fd = -1;
	if ((rc = share_join(cli, &o->options, &o->share)) != 0)
		return rc;
	o->origin = o->share.origin;
	o->key = o->share.key;
	o->vendors = o->share.vendors;
	o->state = o->options.state;
	(void)snprintf(o->conf, sizeof(o->conf), "%s/payonce.conf", o->state);
	return 0;
}

void
own_leave(struct own *o)
{
	if (o->origin != NULL)
		fd_close(&o->share.fd);
}
