/*
 * upkeep.c - periodic work on the disk and the tables, in child processes.
 *
 * One child archives recordings and measures state_dir.  Another is `payonce
 * purge --expired`, which has its own database connection and the store's key.
 * A third does that only for erasures, which must not wait for retention.
 */
#include "supervisor/session/upkeep.h"

#include <sys/mman.h>
#include <sys/param.h>

#include <unistd.h>

#include "common/statedir/backup.h"
#include "common/statedir/disk.h"
#include "common/log.h"
#include "common/statedir/recording.h"
#include "supervisor/pool/child.h"
#include "supervisor/supervisor.h"

enum {
	RESTORE_MS = 60000,
	MEASURE_MS = 60000,
	MEASURE_SHARE = 100,	/* it takes at most 1 % of the time */
	PURGE_MIN_S = 1,
	PURGE_MAX_S = 3600,
	PURGES_PER_AGE = 20
};

struct chore {
	pid_t		 pid;		/* 0: it is not running */
	struct mono	 began, next;
};

static struct chore	 measure, purge, erase;
static bool		 has_erase_failed;
static struct chore	 restore;	/* what killed programs have damaged */
static struct disk_use	*use;		/* shared with the child */

static bool
is_due(const struct chore *c)
{
	return c->pid == 0 && !mono_is_before(mono_now(), c->next);
}

static void
begin(struct chore *c, pid_t pid, int64_t every_ms)
{
	if (pid == -1)
		log_warn("cannot start a process for upkeep");
	c->pid = MAX(pid, 0);
	c->began = mono_now();
	c->next = mono_add_ms(c->began, every_ms);
}

static int
restore_files(const struct conf *conf, const char *unused)
{
	(void)unused;
	backup_recover(conf->state_dir, NULL, NULL);
	return 0;
}

static int
tidy_and_measure(const struct conf *conf, const char *unused)
{
	(void)unused;
	recording_archive(conf->state_dir);
	disk_measure(conf->state_dir, use);
	return 0;
}

/* Hourly for ages of days, and more often for short ones. */
static int64_t
purge_interval_ms(const struct conf_retain *r)
{
	int	 s = r->content_s > 0 ? r->content_s : r->tasks_s;

	if (r->local_s > 0 && (s == 0 || r->local_s < s))
		s = r->local_s;
	s /= PURGES_PER_AGE;
	return MAX(PURGE_MIN_S, MIN(s, PURGE_MAX_S)) * INT64_C(1000);
}

void
upkeep_run(struct super *super)
{
	const struct conf_retain	*r = &super->conf->retain;

	if (!spawn_may_fork(super))
		return;
	if (is_due(&restore))
		begin(&restore, spawn_function(super, restore_files, NULL),
		    RESTORE_MS);
	if (use == NULL && (use = mmap(NULL, sizeof(*use), PROT_READ |
	    PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0)) == MAP_FAILED)
		use = NULL;
	if (use != NULL && is_due(&measure))
		begin(&measure, spawn_function(super, tidy_and_measure, NULL),
		    MEASURE_MS);
	if ((r->content_s > 0 || r->tasks_s > 0 || r->local_s > 0) &&
	    is_due(&purge))
		begin(&purge, spawn_purge(super, true), purge_interval_ms(r));
}

void
upkeep_erase(struct super *super)
{
	if (spawn_may_fork(super) && is_due(&erase))
		begin(&erase, spawn_purge(super, false), 0);
}

void
upkeep_reload(void)
{
	measure.next = purge.next = (struct mono){ 0 };
}

void
upkeep_restore_soon(void)
{
	restore.next = (struct mono){ 0 };
}

static void
on_reported(struct super *super, enum db_outcome outcome, PGresult *res,
    void *arg)
{
	(void)super;
	(void)res;
	(void)arg;
	if (outcome != DB_OK)
		log_debug("disk use was not reported");
}

static void
report(struct super *super)
{
	struct db_call	*c = db_call_new("host_disk", "select "
			    "payonce.host_disk($1, $2, $3, $4, $5)");

	db_call_add_text(c, super->host);
	db_call_add_i64(c, use->bytes);
	db_call_add_i64(c, use->free_bytes);
	db_call_add_i64(c, super->conf->retain.content_s);
	db_call_add_i64(c, super->conf->retain.tasks_s);
	(void)db_call_send(super->db, &c, on_reported, NULL);
}

bool
upkeep_has_ended(struct super *super, pid_t pid, int status)
{
	int64_t	 rest_ms;

	if (pid == purge.pid) {
		purge.pid = 0;
		if (status != 0)
			log_warnx("retention has not finished; `payonce purge "
			    "--expired` shows why");
		return true;
	}
	if (pid == erase.pid) {
		erase.pid = 0;
		if (status != 0 && !has_erase_failed)
			log_warnx("an erasure has not finished; `payonce "
			    "doctor` shows what remains");
		has_erase_failed = status != 0;
		return true;
	}
	if (pid == restore.pid) {
		restore.pid = 0;
		return true;
	}
	if (pid != measure.pid)
		return false;
	measure.pid = 0;
	rest_ms = mono_diff_ms(mono_now(), measure.began) * MEASURE_SHARE;
	if (rest_ms > MEASURE_MS && mono_is_set(measure.next))
		measure.next = mono_add_ms(measure.began, rest_ms);
	if (status == 0 && super->state == SUPER_READY &&
	    super->session.state == SESSION_READY)
		report(super);
	return true;
}
