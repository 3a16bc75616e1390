/*
 * identity.h - what a provider file says about a request's identity at the
 * gateway.
 */
#ifndef PAYONCE_PROVIDER_IDENTITY_H
#define PAYONCE_PROVIDER_IDENTITY_H

#include "provider/provider.h"

/* The i-th path of gateway.labels, such as "metadata.user_id"; or NULL. */
const char	*provider_label(const struct provider *, size_t i);
/* Whether this header can change the response. */
bool	 provider_counts_header(const struct provider *, const char *name,
	    const char *value);

#endif
