/*
 * send.c - what a worker is told: SETUP, ASSIGN, MARKED, STORED, ...
 *
 * A message for a worker that is gone or dying is dropped: its tasks hear DEAD.
 */
#include "supervisor/pool/child.h"

#include <sys/stat.h>

#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "common/err.h"
#include "common/fdutil.h"
#include "common/log.h"
#include "common/mem.h"
#include "common/statedir/installation.h"
#include "common/process/inject.h"
#include "supervisor/supervisor.h"

static bool
can_hear(const struct child *c)
{
	return c != NULL && c->chan != NULL && child_state_bit(c->state) != 0;
}

static void
sent(struct child *c, int err, unsigned int type)
{
	if (err == 0) {
		child_dirty(c);
		return;
	}
	log_warnx("worker=%s cannot be sent %s: %s", c->name, msg_name(type),
	    po_strerror(err));
	child_kill(c, "a message was lost");
}

static int
pack_words(struct buf *b, char *const *words)
{
	int err = 0;

	for (; *words != NULL && err == 0; words++)
		err = buf_put(b, *words, strlen(*words) + 1);
	return err;
}

void
child_send_setup(struct child *c)
{
	const struct super *super = c->super;
	const struct conf *conf = super->conf;
	const struct pool *p = c->pool;
	const struct conf_provider *cp = NULL;
	struct msg_setup m = { .version = PROTO_VERSION };
	struct buf desc, command;
	char id[INSTALLATION_ID_SIZE];
	int err = 0;

	buf_init(&desc, LIM_DESC);
	buf_init(&command, LIM_SMALL);
	if (p->provider != NULL)
		cp = conf_find_provider(conf, p->provider);
	if (cp != NULL)
		err = desc_serialize(cp->desc, &desc);
	if (err == 0 && p->role == ROLE_EXEC && p->kind->conf != NULL &&
	    p->kind->conf->command != NULL)
		err = pack_words(&command, p->kind->conf->command);
	if (err == 0 && p->role == ROLE_STORE)
		err = pack_words(&command, (char *const []){ conf->store.url,
		    conf->store.region, conf->store.proxy, NULL });
	m.role = p->role;
	m.checks = c->is_check ? p->kind->checks : 0;
	m.checks_url = p->kind->checks_url;
	m.kind = mp_str(p->kind->name);
	m.slot = c->slot;
	m.generation = c->generation;
	m.lease_ms = (uint64_t)conf->lease_s * 1000;
	m.state_dir = mp_str(conf->state_dir);
	m.host = mp_str(super->host);
	m.system_id = mp_str(super->session.system_id);
	m.timeline = (uint64_t)super->session.timeline;
	m.incarnation = mp_str(super->history.incarnation);
	if (p->role == ROLE_STORE)
		m.installation = mp_str(installation_read(conf->state_dir, id));
	m.provider = mp_str(p->provider);
	m.desc = mp_bytes(buf_head(&desc), buf_left(&desc));
	m.command = mp_bytes(buf_head(&command), buf_left(&command));
	if (p->kind->conf != NULL) {
		m.timeout_ms = (uint64_t)p->kind->conf->timeout_s * 1000;
		m.max_requests = (uint64_t)p->kind->conf->concurrency;
		m.model = mp_str(c->is_check ? p->kind->conf->model : NULL);
	}
	m.max_artifact = (uint64_t)conf->max_artifact;
	if (err == 0)
		err = msg_pack_setup(chan_out(c->chan), &m);
	buf_done(&desc);
	buf_done(&command);
	sent(c, err, MSG_SETUP);
}

/* What is left of a span that the claim counted; < 0 stays "none". */
static int64_t
left_of(int64_t ms, struct mono at)
{
	int64_t gone = 0;

	if (ms < 0)
		return -1;
	gone = mono_diff_ms(mono_now(), at);
	return ms > gone ? ms - gone : 0;
}

/*
 * Writes a text into a file that belongs to who owns the folder.  That is the
 * workers' user, and whatever he has put there is not followed.
 */
static int
write_text(const char *dir, const char *path, const char *text)
{
	struct stat st;
	int fd = -1, err = PO_EIO;

	(void)unlink(path);	/* of a former worker that did not come to it */
	fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC,
	    0600);
	if (fd != -1 && stat(dir, &st) == 0 &&
	    (geteuid() != 0 || fchown(fd, st.st_uid, st.st_gid) == 0))
		err = fd_write_all(fd, text, strlen(text));
	fd_close(&fd);
	return err;
}

/*
 * A text of megabytes travels as a file.  As a part of the message it did not
 * fit, and that cost the worker: with it every task of the kind that was being
 * polled, again and again.  Where the disk refuses, the worker finds no file
 * and says so about this task.
 */
static struct mp_bytes
pack_text(const struct task *t, const char *name, const char *text,
    char **ret_path)
{
	const char *state_dir = t->child->super->conf->state_dir;
	char *dir = NULL;

	if (text == NULL ||
	    strlen(text) <= (text == t->order ? LIM_ORDER : LIM_INLINE))
		return mp_str(text);
	dir = mem_printf("%s/artifacts", state_dir);
	if (dir != NULL)
		*ret_path = mem_printf("%s/%lld.%d.%s", dir, (long long)t->id,
		    t->attempt, name);
	if (*ret_path != NULL && write_text(dir, *ret_path, text) != 0)
		log_warn("task=%lld: cannot write %s", (long long)t->id,
		    *ret_path);
	mem_free(dir);
	return mp_str(*ret_path);
}

void
child_send_assign(struct task *t)
{
	struct child *c = t->child;
	struct msg_assign m = { .task = (uint64_t)t->id };
	char *paths[5] = { NULL };
	size_t i = 0;

	if (!can_hear(c))
		return;
	m.attempt = (uint64_t)t->attempt;
	m.token = (uint64_t)t->token;
	m.mode = t->mode;
	m.deadline_ns = (uint64_t)t->deadline.ns;
	m.model = mp_str(t->model);
	m.own_id = mp_str(t->own_id);
	m.idem_key = mp_str(t->idem_key);
	m.request_id = mp_str(t->request_id);
	m.origin = mp_str(t->origin);
	m.poll_url = mp_str(t->poll_url);
	m.result_url = mp_str(t->result_url);
	m.cancel_url = mp_str(t->cancel_url);
	m.poll_left_ms = left_of(t->poll_left_ms, t->read_at);
	m.fetch_left_ms = left_of(t->fetch_left_ms, t->read_at);
	m.out_ms = (uint64_t)(t->out_ms + mono_diff_ms(mono_now(),
	    t->read_at));
	m.early_ms = (uint64_t)t->early_ms;
	m.late_ms = (uint64_t)t->late_ms;
	if (t->mode != ASSIGN_POLL && t->mode != ASSIGN_FETCH)
		m.order = pack_text(t, "order", t->order, &paths[4]);
	m.is_budgeted = t->is_budgeted;
	m.omits_account = t->omits_account;
	m.is_id_unconfirmed = t->is_id_unconfirmed;
	m.created_us = t->created_us;
	m.marked_us = t->marked_us;
	m.input = pack_text(t, "input", t->input, &paths[0]);
	m.result = pack_text(t, "result", t->result, &paths[1]);
	/* who polls has the input already, with all that it took from them */
	if (t->mode != ASSIGN_POLL && t->mode != ASSIGN_FETCH)
		m.parents = pack_text(t, "parents", t->parents, &paths[2]);
	if (t->mode == ASSIGN_SUBMIT || t->mode == ASSIGN_RESEND)
		m.request = pack_text(t, "request", t->request, &paths[3]);
	if (t->mode != ASSIGN_STORE) {
		m.body = mp_str(t->body);
		m.body_len = (uint64_t)t->body_len;
	}
	INJECT("super.assigned");
	sent(c, msg_pack_assign(chan_out(c->chan), &m), MSG_ASSIGN);
	for (i = 0; i < sizeof(paths) / sizeof(paths[0]); i++)
		mem_free(paths[i]);
}

void
child_send_marked(struct task *t)
{
	struct msg_marked m = { .task = (uint64_t)t->id,
	    .attempt = (uint64_t)t->attempt };

	if (can_hear(t->child))
		sent(t->child, msg_pack_marked(chan_out(t->child->chan), &m),
		    MSG_MARKED);
}

void
child_send_refused(struct super *super, struct task *t)
{
	struct msg_mark_refused m = { .task = (uint64_t)t->id,
	    .attempt = (uint64_t)t->attempt };

	(void)super;	/* the task knows its worker */
	if (can_hear(t->child))
		sent(t->child,
		    msg_pack_mark_refused(chan_out(t->child->chan), &m),
		    MSG_MARK_REFUSED);
}

/*
 * Where the receipt is still needed, because the row does not have what it says
 * or the next claim goes by it, the worker hears CANCEL in the place of STORED,
 * and does not file it.
 */
void
child_send_stored(struct task *t, bool is_final)
{
	struct msg_stored m = { .task = (uint64_t)t->id,
	    .attempt = (uint64_t)t->attempt, .what = t->report.what,
	    .is_final = is_final };
	struct child *c = t->child;

	if (t->keeps_receipt_open && c->pool->role == ROLE_SUBMIT)
		child_send_cancel(t, "unstorable");
	else if (can_hear(c))
		sent(c, msg_pack_stored(chan_out(c->chan), &m), MSG_STORED);
}

void
child_send_cancel(struct task *t, const char *why)
{
	struct msg_cancel m = { .task = (uint64_t)t->id,
	    .attempt = (uint64_t)t->attempt, .reason = mp_str(why) };
	struct child *c = t->child;

	if (can_hear(c) && c->state != CS_IDLE)
		sent(c, msg_pack_cancel(chan_out(c->chan), &m), MSG_CANCEL);
	/* A poll is forgotten without an answer, but "canceled" goes on. */
	if (c != NULL && pool_is_shared(c->pool) &&
	    strcmp(why, "canceled") != 0)
		child_drop_task(c, t);
}

void
child_send_poll_now(const struct task *t)
{
	struct msg_poll_now m = { .task = (uint64_t)t->id,
	    .attempt = (uint64_t)t->attempt };
	struct child *c = t->child;

	if (can_hear(c))
		sent(c, msg_pack_poll_now(chan_out(c->chan), &m), MSG_POLL_NOW);
}

void
child_send_renewed(struct child *c, const struct task *t)
{
	struct msg_renewed m = { .task = (uint64_t)t->id,
	    .attempt = (uint64_t)t->attempt,
	    .deadline_ns = (uint64_t)t->deadline.ns };

	if (can_hear(c))
		sent(c, msg_pack_renewed(chan_out(c->chan), &m), MSG_RENEWED);
}

/* Not sent yet, lease lost: the kernel is surer than a message. */
void
child_send_kill(struct super *super, struct task *t)
{
	(void)super;	/* the task knows its worker */
	if (t->child != NULL)
		child_kill(t->child, "the lease of its unsent task is lost");
}
