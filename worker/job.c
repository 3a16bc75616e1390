/*
 * job.c - one assigned task, copied out of its frame.
 *
 * Owns its strings.  Knows nothing of what is done with them.  It also checks
 * the price that a role is about to report for its task.
 */
#include "worker/worker.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <string.h>
#include <unistd.h>

#include "common/err.h"
#include "common/fdutil.h"
#include "common/mem.h"
#include "common/num.h"
#include "worker/file/splice.h"

#define JOB_TEXT_MAX	(1u << 30)	/* PostgreSQL holds no longer one */

int
job_read_text(struct mp_bytes from, char **ret, size_t *ret_len)
{
	char *path = NULL;
	int rc = 0;

	*ret_len = from.len;
	if (from.len == 0 || *from.p != '/')
		return mp_dup_opt(from, ret);
	if ((path = mp_dup(from)) == NULL)
		return PO_ENOMEM;
	rc = fd_read_file(path, JOB_TEXT_MAX, ret, ret_len);
	if (rc == 0)
		(void)unlink(path);	/* each ASSIGN brings a new file */
	mem_free(path);
	return rc;
}

static int
job_read_body_input(struct job *j)
{
	int fd = open(j->body, O_RDONLY | O_CLOEXEC | O_NOFOLLOW), rc = PO_EIO;

	if (fd != -1 && lseek(fd, (off_t)j->body_len, SEEK_SET) != -1)
		rc = fd_read_all(fd, JOB_TEXT_MAX, &j->input, &j->input_len);
	fd_close(&fd);
	if (rc != 0 || j->input_len > 0)
		return rc;
	errno = ENODATA;
	return PO_EIO;
}

int
job_init(struct job *j, const struct msg_assign *a)
{
	size_t order_len = 0;
	int rc = 0;

	memset(j, 0, sizeof(*j));
	if (a->task > INT64_MAX || a->attempt > INT_MAX ||
	    a->token > INT64_MAX || a->mode >= ASSIGN_MODE_MAX ||
	    a->deadline_ns > INT64_MAX || a->out_ms > INT64_MAX ||
	    a->early_ms > INT32_MAX || a->late_ms > INT32_MAX)
		return PO_EINVAL;
	j->task = a->task;
	j->attempt = a->attempt;
	j->token = a->token;
	j->created_us = a->created_us;
	j->marked_us = a->marked_us;
	j->is_budgeted = a->is_budgeted;
	j->omits_account = a->omits_account;
	j->is_id_unconfirmed = a->is_id_unconfirmed;
	j->mode = (enum assign_mode)a->mode;
	j->lease_end.ns = (int64_t)a->deadline_ns;
	if (mp_dup_opt(a->model, &j->model) < 0 ||
	    mp_dup_opt(a->own_id, &j->own_id) < 0 ||
	    mp_dup_opt(a->idem_key, &j->idem_key) < 0 ||
	    mp_dup_opt(a->request_id, &j->request_id) < 0 ||
	    mp_dup_opt(a->origin, &j->origin) < 0 ||
	    mp_dup_opt(a->poll_url, &j->poll_url) < 0 ||
	    mp_dup_opt(a->result_url, &j->result_url) < 0 ||
	    mp_dup_opt(a->cancel_url, &j->cancel_url) < 0)
		rc = PO_ENOMEM;
	j->body_len = (size_t)a->body_len;
	if (rc == 0 && (rc = mp_dup_opt(a->body, &j->body)) == 0)
		rc = j->body != NULL && a->input.len == 0 ?
		    job_read_body_input(j) :
		    job_read_text(a->input, &j->input, &j->input_len);
	if (rc == 0)
		rc = job_read_text(a->order, &j->order, &order_len);
	if (rc == 0)
		rc = job_read_text(a->parents, &j->parents, &j->parents_len);
	if (rc == 0)
		rc = job_read_text(a->request, &j->request, &j->request_len);
	if (rc == PO_ENOMEM)
		job_done(j);
	return rc;
}

void
job_done(struct job *j)
{
	mem_free(j->model);
	mem_free(j->order);
	mem_free(j->own_id);
	mem_free(j->idem_key);
	mem_free(j->request_id);
	mem_free(j->trace_id);
	mem_free(j->poll_url);
	mem_free(j->result_url);
	mem_free(j->cancel_url);
	mem_free(j->origin);
	mem_free(j->saved);
	mem_free(j->input);
	mem_free(j->parents);
	mem_free(j->request);
	mem_free(j->body);
	splice_free(&j->splice);
	memset(j, 0, sizeof(*j));
}

bool
job_is(const struct job *j, uint64_t task, uint64_t attempt)
{
	return j->task == task && j->attempt == attempt;
}

void
job_check_bill(char **cost, char **currency)
{
	if (*cost != NULL && num_decimal_check(*cost) < 0) {
		mem_free(*cost);
		*cost = NULL;
	}
	if (*currency != NULL && strlen(*currency) > LIM_WORD) {
		mem_free(*currency);
		*currency = NULL;
	}
}

void
job_context(const struct job *j, const struct worker *w,
    struct task_context *ret)
{
	memset(ret, 0, sizeof(*ret));
	ret->task = (int64_t)j->task;
	ret->attempt = (int)j->attempt;
	ret->created_us = j->created_us;
	ret->marked_us = j->marked_us;
	ret->omits_account = j->omits_account;
	ret->key = w->secret;
	ret->model = j->model;
	ret->own_id = j->own_id;
	ret->idem_key = j->idem_key;
	ret->request_id = j->request_id;
	ret->poll_url = j->poll_url;
	ret->result_url = j->result_url;
	ret->cancel_url = j->cancel_url;
	ret->origin = j->origin;
	ret->input = j->input;
	ret->input_len = j->input_len;
	ret->stored_tokens = j->stored_tokens;
}

struct attempt
job_attempt(const struct job *j, struct worker *w)
{
	struct attempt a = { .task = j->task, .attempt = j->attempt,
	    .provider = w->provider, .state_dir = w->state_dir,
	    .max_artifact = w->max_artifact, .timeout_ms = w->timeout_ms,
	    .lease_ms = w->lease_ms, .base = w->base, .flush = &w->flush,
	    .on_busy = loop_beat_due, .arg = w, .saved = j->saved };

	job_context(j, w, &a.context);
	return a;
}
