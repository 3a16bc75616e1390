/*
 * check_disk.c - a real disk that is full: before the mark nothing is sent,
 * after the send nothing is lost, and a download goes on when there is room.
 */
#include <sys/mount.h>
#include <sys/stat.h>

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "tests/integration/hostile/hostile.h"

#define DISK		"size=8m,mode=755"

static bool	disk_mount(void);
static void	disk_umount(void);
static void	disk_fill(void);
static void	disk_free(void);
static char	*disk_filler(void);

/* No room for the intent: no mark, no request, and the task says why. */
START_TEST(test_before_the_mark)
{
	int64_t task;

	if (!disk_mount())
		return;
	rig_start(rig);
	disk_fill();
	task = rig_enqueue(rig, "image", NULL);
	rig_wait_sql(rig, 20000, "SELECT EXISTS (SELECT FROM "
	    "payonce.task_event WHERE task_id = %lld AND to_status = "
	    "'PENDING' AND detail LIKE '%%No space left on device%%')",
	    (long long)task);
	ck_assert_int_eq(rig_count_posts(rig, 0), 0);
	ck_assert_int_eq(rig_sql_int(rig, "SELECT count(submit_started_at) "
	    "FROM payonce.generation_task"), 0);
	disk_free();
	rig_wait_status(rig, task, "SUCCEEDED", 90000);
	ck_assert_int_eq(rig_count_posts(rig, task), 1);
	disk_umount();
}
END_TEST

/*
 * It fills while the provider works: the answer is kept, and gets there.  The
 * answer is longer than a page, for the last page of the receipt has room.
 */
START_TEST(test_after_the_send)
{
	static const struct hostile_row row = { .name = "long", .head =
	    RAW_OK("{\"id\":\"a\",\"poll\":\"http://127.0.0.1:{port}/p/"),
	    .piece = "xxxxxxxxxxxxxxxx", .times = 250, .is_held = true,
	    .tail = "\"}" };
	struct rawd rawd;
	int64_t task;

	if (!disk_mount())
		return;
	hostile_start(&rawd, &row, 1, NULL, 0);
	task = hostile_enqueue(&row);
	rig_wait_sql(rig, 10000, "SELECT submit_started_at IS NOT NULL FROM "
	    "payonce.generation_task WHERE id = %lld", (long long)task);
	disk_fill();
	rawd_go(&rawd);
	rig_wait_log(rig, 20000, "its outcome is not on "
	    "the disk .*No space left on device");
	rig_wait_sql(rig, 20000, "SELECT remote_request_id = 'a' FROM "
	    "payonce.generation_task WHERE id = %lld", (long long)task);
	disk_free();
	rig_wait_status(rig, task, "SUCCEEDED", 90000);
	ck_assert_int_eq(rawd_count(&rawd, "/s/long"), 1);
	ck_assert_int_eq(rig_sql_int(rig, "SELECT count(*) FROM "
	    "payonce.task_event WHERE to_status = 'OUTCOME_UNKNOWN'"), 0);
	disk_umount();
	rawd_stop(rig, &rawd);
}
END_TEST

/*
 * The answer is the picture itself, and the disk is full while it comes.  A
 * short one waits in memory, then on the row; for a long one the sender waits.
 */
static const struct {
	long		 times;		/* 1024 letters */
	const char	*log;
	bool		 is_on_row;
} answers[] = {
	{ 32, "its response cannot be read now, retrying: No space left on "
	    "device", true },
	{ 128, "a paid response is waiting for memory or disk space: No space "
	    "left on device", false },
};

static void
disk_run_answer(size_t i)
{
	static char piece[1025];
	struct hostile_row row = { .name = "inline", .kind = "once",
	    .head = RAW_OK("{\"data\":\""), .piece = piece,
	    .times = answers[i].times, .is_held = true, .tail = "\"}" };
	struct rawd rawd;
	int64_t task;

	if (!disk_mount())
		return;
	memset(piece, 'A', sizeof(piece) - 1);
	hostile_start(&rawd, &row, 1, NULL, 0);
	task = hostile_enqueue(&row);
	rig_wait_sql(rig, 10000, "SELECT submit_started_at IS NOT NULL FROM "
	    "payonce.generation_task WHERE id = %lld", (long long)task);
	disk_fill();
	rawd_go(&rawd);
	rig_wait_log(rig, 20000, answers[i].log);
	if (answers[i].is_on_row)
		rig_wait_sql(rig, 30000, "SELECT length(result->'output'->>"
		    "'data') = %ld FROM payonce.generation_task WHERE id = "
		    "%lld", answers[i].times * 1024, (long long)task);
	disk_free();
	rig_wait_status(rig, task, "SUCCEEDED", 90000);
	ck_assert_int_eq(rawd_count(&rawd, "/s/inline"), 1);
	ck_assert_int_eq(rig_sql_int(rig, "SELECT "
	    "(result->'artifacts'->0->>'bytes')::int FROM "
	    "payonce.generation_task"), answers[i].times * 768);
	disk_umount();
	rawd_stop(rig, &rawd);
}

START_TEST(test_short_answer)
{
	disk_run_answer(0);
}
END_TEST

START_TEST(test_long_answer)
{
	disk_run_answer(1);
}
END_TEST

/* No room for what was bought: it is fetched when there is. */
START_TEST(test_download)
{
	int64_t task;

	if (!disk_mount())
		return;
	rig_start(rig);
	task = rig_enqueue(rig, "image", "{\"mock\": {\"latency_ms\": "
	    "900000}}");
	rig_wait_status(rig, task, "SUBMITTED", 10000);
	disk_fill();
	rig_finish(rig);
	rig_wait_log(rig, 20000, "No space left on device");
	ck_assert_str_eq(rig_status(rig, task), "SUBMITTED");
	disk_free();
	rig_wait_status(rig, task, "SUCCEEDED", 90000);
	ck_assert_int_eq(rig_count_posts(rig, task), 1);
	ck_assert_int_ge(rig_sql_int(rig, "SELECT "
	    "jsonb_array_length(result->'artifacts') FROM "
	    "payonce.generation_task"), 1);
	disk_umount();
}
END_TEST

static bool
disk_mount(void)
{
	const char *dir = rig->hosts[0].state_dir;

	rig->lenient_log = true;
	ck_assert(mkdir(dir, 0755) == 0 || errno == EEXIST);
	/* in a world of this test's own: it goes with its last process */
	if (unshare(CLONE_NEWNS) == 0 &&
	    mount("none", "/", NULL, MS_REC | MS_PRIVATE, NULL) == 0 &&
	    mount("payonce-test", dir, "tmpfs", MS_NOSUID | MS_NODEV,
	    DISK) == 0)
		return true;
	ck_assert_int_eq(errno, EPERM);
	skip_if(true, "no right to mount");
	return false;
}

static void
disk_umount(void)
{
	rig_stop(rig);
	/* the checks of the rig read receipts: they see an empty folder */
	ck_assert_int_eq(umount2(rig->hosts[0].state_dir, MNT_DETACH), 0);
}

static char *
disk_filler(void)
{
	return rig_printf("%s/filler", rig->hosts[0].state_dir);
}

static void
disk_fill(void)
{
	static const char zeros[4096];
	int fd = open(disk_filler(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600);

	ck_assert_int_ne(fd, -1);
	while (write(fd, zeros, sizeof(zeros)) > 0)
		;
	ck_assert_int_eq(errno, ENOSPC);
	(void)close(fd);
}

static void
disk_free(void)
{
	ck_assert_int_eq(unlink(disk_filler()), 0);
}

int
main(int argc, char **argv)
{
	const TTest *tests[] = { test_before_the_mark, test_after_the_send,
	    test_short_answer, test_long_answer, test_download };

	return suite_run(argc, argv, "disk", tests, SUITE_COUNT(tests), 180);
}
