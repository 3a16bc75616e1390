/*
 * envelope.h - the request of a gateway call, as the worker sends it.
 */
#ifndef PAYONCE_WORKER_SUBMIT_ENVELOPE_H
#define PAYONCE_WORKER_SUBMIT_ENVELOPE_H

#include "provider/forward.h"
#include "worker/worker.h"

/*
 * Applies the terms of a run's call to its job.  If its cap changes the body,
 * that becomes the job's input too, so the bound is that of what is sent.
 */
[[nodiscard]] int envelope_apply_terms(const struct provider *, struct job *);
/* ret points into the job and into *ret_text, which the caller frees anyway. */
[[nodiscard]] int envelope_read(const struct job *, char **ret_text,
    struct forward *ret);

#endif
