# The worker: libcurl and libevent, never libpq, never libconfuse.
EXTRA_DIST += worker/README.md
noinst_LIBRARIES += libworker.a
libworker_a_SOURCES = \
	worker/exec/attachments.c \
	worker/exec/exec.c \
	worker/exec/exec.h \
	worker/exec/folders.c \
	worker/exec/guard.c \
	worker/exec/parents.c \
	worker/exec/run.c \
	worker/fence/confine.c \
	worker/fence/fence.h \
	worker/file/input.c \
	worker/file/input.h \
	worker/file/splice.c \
	worker/file/splice.h \
	worker/forkserver.c \
	worker/job.c \
	worker/loop.c \
	worker/poll/ask.c \
	worker/poll/download.c \
	worker/poll/parts.c \
	worker/poll/poll.c \
	worker/poll/poll.h \
	worker/poll/queue.c \
	worker/poll/stream.c \
	worker/poll/unload.c \
	worker/poll/unload.h \
	worker/report.c \
	worker/sse.c \
	worker/sse.h \
	worker/store/marker.c \
	worker/store/marker.h \
	worker/store/store.c \
	worker/submit/answer.c \
	worker/submit/background.c \
	worker/submit/deadman.c \
	worker/submit/deadman.h \
	worker/submit/envelope.c \
	worker/submit/envelope.h \
	worker/submit/find.c \
	worker/submit/identify.c \
	worker/submit/key_check.c \
	worker/submit/load.c \
	worker/submit/prepare.c \
	worker/submit/record.c \
	worker/submit/record.h \
	worker/submit/send.c \
	worker/submit/submit.c \
	worker/submit/submit.h \
	worker/webhook.c \
	worker/worker.h
WORKER_CFLAGS = $(AM_CFLAGS) $(CURL_CFLAGS) $(EVENT_CFLAGS) $(SECCOMP_CFLAGS)
libworker_a_CFLAGS = $(WORKER_CFLAGS)
LIBS_WORKER = libworker.a $(LIBS_PROTO) $(LIBS_CONFINE) $(LIBS_TRANSFER)

pkglibexec_PROGRAMS += payonce-worker
payonce_worker_SOURCES = worker/main.c
payonce_worker_CFLAGS = $(WORKER_CFLAGS)
payonce_worker_LDADD = $(LIBS_WORKER)
