# supervisor/: payonced, and everything but its main() as a library
noinst_LIBRARIES += libsupervisor.a
libsupervisor_a_SOURCES = \
	supervisor/background.c \
	supervisor/base/capacity.c \
	supervisor/base/usable.c \
	supervisor/base/usable.h \
	supervisor/base/wake.c \
	supervisor/control.c \
	supervisor/db/batch.c \
	supervisor/db/call.c \
	supervisor/db/conn.c \
	supervisor/db/conn.h \
	supervisor/db/db.c \
	supervisor/db/db.h \
	supervisor/db/expected.c \
	supervisor/db/probe.c \
	supervisor/db/probe.h \
	supervisor/db/receipt_list.c \
	supervisor/db/write.c \
	supervisor/init.c \
	supervisor/lease/claim.c \
	supervisor/lease/lease.h \
	supervisor/lease/renew.c \
	supervisor/lease/tick.c \
	supervisor/loop.c \
	supervisor/pool/carrier.c \
	supervisor/pool/ceiling.c \
	supervisor/pool/ceiling.h \
	supervisor/pool/channel.c \
	supervisor/pool/check.c \
	supervisor/pool/child.c \
	supervisor/pool/child.h \
	supervisor/pool/flow.c \
	supervisor/pool/flow.h \
	supervisor/pool/forkserver.c \
	supervisor/pool/forkserver.h \
	supervisor/pool/hold.c \
	supervisor/pool/hold.h \
	supervisor/pool/kind.c \
	supervisor/pool/kind.h \
	supervisor/pool/limit.c \
	supervisor/pool/limit.h \
	supervisor/pool/pace.c \
	supervisor/pool/pace.h \
	supervisor/pool/refusal.c \
	supervisor/pool/refusal.h \
	supervisor/pool/restart.c \
	supervisor/pool/restart.h \
	supervisor/pool/send.c \
	supervisor/pool/slots.c \
	supervisor/pool/slots.h \
	supervisor/pool/spawn.c \
	supervisor/pool/window.c \
	supervisor/pool/window.h \
	supervisor/reap.c \
	supervisor/reload.c \
	supervisor/services.c \
	supervisor/session/history.c \
	supervisor/session/history.h \
	supervisor/session/purged.c \
	supervisor/session/receipts.c \
	supervisor/session/replay_bound.c \
	supervisor/session/rules.c \
	supervisor/session/session.c \
	supervisor/session/session.h \
	supervisor/session/upkeep.c \
	supervisor/session/upkeep.h \
	supervisor/statedir.c \
	supervisor/status.c \
	supervisor/stop.c \
	supervisor/super.c \
	supervisor/supervisor.h \
	supervisor/task/fetch.c \
	supervisor/task/fetch.h \
	supervisor/task/health.c \
	supervisor/task/health.h \
	supervisor/task/marker.c \
	supervisor/task/marker.h \
	supervisor/task/progress.c \
	supervisor/task/recover.c \
	supervisor/task/reports.c \
	supervisor/task/sched.c \
	supervisor/task/table.c \
	supervisor/task/task.c \
	supervisor/task/task.h
libsupervisor_a_CFLAGS = $(AM_CFLAGS) $(EVENT_CFLAGS) $(PQ_CFLAGS)
LIBS_SUPERVISOR = libsupervisor.a $(LIBS_CONFIG) $(LIBS_PROVIDER) \
	$(LIBS_PROTO) $(LIBS_SQL) $(LIBS_COMMON) $(EVENT_LIBS) $(PQ_LIBS) \
	$(SECCOMP_LIBS)
sbin_PROGRAMS += payonced
payonced_SOURCES = supervisor/main.c
payonced_CFLAGS = $(AM_CFLAGS) $(EVENT_CFLAGS) $(PQ_CFLAGS)
payonced_LDADD = $(LIBS_SUPERVISOR)

EXTRA_DIST += doc/internals/STATES.md supervisor/README.md
dist_man_MANS += doc/payonced.8
