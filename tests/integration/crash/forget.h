/*
 * forget.h - what the tests of a database that forgets share.
 */
#ifndef PAYONCE_TEST_FORGET_H
#define PAYONCE_TEST_FORGET_H

#include "tests/integration/suite.h"

#define FORGET_TASKS	24
#define FORGET_SLOTS	14	/* submit workers of two hosts, as configured */
/* A task that takes a while: a copy is put back in the middle of them. */
#define FORGET_SLOW	"{\"mock\": {\"latency_ms\": 400, \"delay_ms\": 30}}"

/* The database gets to know its hosts, which then stop. */
void	forget_know(int hosts);
void	forget_check_charges(void);
/* SIGSTOP or SIGKILL to all of host 0.  What is open stays open. */
void	forget_signal_host(int sig);
/*
 * forget_wait_all() waits for so many tasks.  A worker that was killed while
 * it waited for a mark that is lost, or on the row without an answer, has sent
 * nothing, but only a person may say so: it is parked.  Who has its result is
 * charged once, who is parked at most once.
 */
void	forget_wait_all(int64_t count);
/*
 * forget_host_waits(): host 0 is dead and the database has forgotten what it
 * bought.  Host 1 notices in time, and claims a new task and no old one,
 * even after the barrier's lease.
 */
void	forget_host_waits(int timeout_ms);
/*
 * forget_lift_barrier() expires the lease of the new history's barrier, and
 * waits until the known hosts have reported and the barrier is down.
 */
void	forget_lift_barrier(void);
/*
 * forget_check_barrier() expires that lease while a host is awaited.  A new
 * task must then be bought, and none of the old ones ahead of it in the queue.
 */
void	forget_check_barrier(void);

#endif
