/*
 * own.c - joins and leaves the private instance; see own.h.
 */
#include "cli/run/own.h"

bool
own_has_options(const struct own *o)
{
	return instance_has_options(&o->options);
}

int
own_join(struct cli *cli, struct own *o)
{
	int	 rc;

	o->has_state_option = o->options.state != NULL ||
	    instance_is_shadowed();
	if ((rc = instance_join(cli, &o->options, INSTANCE_RUN)) != 0)
		return rc;
	o->origin = o->options.origin;
	o->key = o->options.key;
	o->vendors = o->options.vendors;
	o->state = o->options.state;
	(void)snprintf(o->conf, sizeof(o->conf), "%s/payonce.conf", o->state);
	return 0;
}

void
own_leave(struct own *o)
{
	instance_leave(&o->options);
}
