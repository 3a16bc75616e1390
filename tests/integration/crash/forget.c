/*
 * forget.c - see forget.h.
 */
#include "tests/integration/crash/forget.h"

#include <sys/wait.h>

#include <signal.h>

#define WORKERS_MAX	64
/* Ends the barrier's lease.  Each host that connects sets it again. */
#define EXPIRE	"UPDATE payonce.incarnation SET lease_s = 0 " \
		"WHERE lease_s > 0 AND why <> 'first'; "

void
forget_know(int hosts)
{
	int h;

	for (h = 0; h < hosts; h++)
		rig_start_host(rig, h);
	rig_wait_sql(rig, 10000, "SELECT count(*) = %d FROM payonce.host "
	    "WHERE incarnation IS NOT NULL", hosts);
	for (h = 0; h < hosts; h++)
		rig_stop_host(rig, h, 10000);
}

/*
 * A worker that is just starting has another title, or the fork server as its
 * parent.  So this stops every descendant, until a pass finds none that runs.
 */
static size_t
stop_host(struct rig_proc *procs)
{
	const int64_t end = rig_deadline(5000);
	size_t i, n = 0, before, running;

	(void)kill(rig->hosts[0].pid, SIGSTOP);
	ck_assert_int_eq(waitid(P_PID, (id_t)rig->hosts[0].pid,
	    &(siginfo_t){ 0 }, WSTOPPED | WEXITED | WNOWAIT), 0);
	do {
		before = n;
		n = rig_list_tree(rig->hosts[0].pid, procs, WORKERS_MAX);
		for (i = running = 0; i < n; i++)
			if (procs[i].state != 'T' && procs[i].state != 'Z' &&
			    kill(procs[i].pid, SIGSTOP) == 0)
				running++;
		ck_assert_msg(rig_now_ms() < end, "the host does not stop");
		rig_pause_ms(1);
	} while (running > 0 || n != before);
	return n;
}

void
forget_signal_host(int sig)
{
	struct rig_proc procs[WORKERS_MAX];
	size_t i, n = stop_host(procs);

	if (sig != SIGKILL)
		return;
	for (i = 0; i < n; i++)
		(void)kill(procs[i].pid, sig);
	(void)kill(rig->hosts[0].pid, sig);
	(void)rig_wait_exit(rig, 0, 5000);
	for (i = 0; i < n; i++)
		rig_wait_gone(rig, procs[i].pid, 5000);
}

void
forget_check_charges(void)
{
	int64_t id = 0;
	int charges;
	bool is_done;

	while ((id = rig_sql_int(rig, "SELECT coalesce(min(id), 0) FROM "
	    "payonce.generation_task WHERE id > %lld", (long long)id)) != 0) {
		charges = rig_count_charges(rig, id);
		is_done = rig_sql_int(rig, "SELECT count(*) FROM "
		    "payonce.generation_task WHERE id = %lld AND status = "
		    "'SUCCEEDED'", (long long)id) == 1;
		ck_assert_msg(charges == 1 || (charges == 0 && !is_done),
		    "task %lld is charged %d times", (long long)id, charges);
	}
}

void
forget_wait_all(int64_t count)
{
	rig_wait_sql(rig, 60000, "SELECT count(*) = %lld FROM "
	    "payonce.generation_task WHERE status IN ('SUCCEEDED', "
	    "'OUTCOME_UNKNOWN')", (long long)count);
	forget_check_charges();
	ck_assert_int_le(rig_sql_int(rig, "SELECT count(*) FROM "
	    "payonce.generation_task WHERE status = 'OUTCOME_UNKNOWN'"),
	    FORGET_SLOTS);
}

void
forget_lift_barrier(void)
{
	rig_wait_sql(rig, 60000, EXPIRE "SELECT why <> 'first' AND "
	    "lifted_at IS NOT NULL FROM payonce.incarnation "
	    "ORDER BY n DESC LIMIT 1");
}

void
forget_check_barrier(void)
{
	const int posts = rig_count_posts(rig, 0);

	rig_wait_sql(rig, 20000, "SELECT count(*) = 1 FROM payonce.awaited");
	(void)rig_sql(rig, EXPIRE "NOTIFY payonce_new, '*'");
	rig_wait_status(rig, rig_enqueue(rig, "image", NULL), "SUCCEEDED",
	    20000);
	ck_assert_int_gt(rig_sql_int(rig, "SELECT payonce.barrier_floor()"), 0);
	ck_assert_int_eq(rig_count_posts(rig, 0), posts + 1);
}

void
forget_host_waits(int timeout_ms)
{
	rig_wait_sql(rig, timeout_ms, "SELECT count(*) = 1 FROM "
	    "payonce.awaited");
	forget_check_barrier();
}
