/*
 * scoped_evbuffer.h - a buffer of libevent that is freed when its scope ends;
 * see common/scope.h.
 */
#ifndef PAYONCE_GATEWAY_SCOPED_EVBUFFER_H
#define PAYONCE_GATEWAY_SCOPED_EVBUFFER_H

#include <event2/buffer.h>

#include "common/scope.h"

#define SCOPED_EVBUFFER	SCOPED(scope_free_evbuffer)

static inline void
scope_free_evbuffer(struct evbuffer **buffer)
{
	if (*buffer != NULL)
		evbuffer_free(*buffer);
}

#endif
