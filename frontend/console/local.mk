# frontend/console/: payonce-console
noinst_LIBRARIES += libconsole.a
libconsole_a_SOURCES = \
	frontend/console/amount.c \
	frontend/console/answers.c \
	frontend/console/assets.c \
	frontend/console/bulk.c \
	frontend/console/console.c \
	frontend/console/console.h \
	frontend/console/decide.c \
	frontend/console/decision.c \
	frontend/console/entered.c \
	frontend/console/find.c \
	frontend/console/finding.c \
	frontend/console/history.c \
	frontend/console/home.c \
	frontend/console/html.c \
	frontend/console/job.c \
	frontend/console/kept.c \
	frontend/console/latest.c \
	frontend/console/live.c \
	frontend/console/money.c \
	frontend/console/run.c \
	frontend/console/selection.c \
	frontend/console/serve.c \
	frontend/console/task.c \
	frontend/console/timeline.c \
	frontend/console/trend.c \
	frontend/console/unadopt.c
EXTRA_DIST += frontend/console/style.css frontend/console/refresh.js \
	frontend/console/selection.js

pkglibexec_PROGRAMS += payonce-console
payonce_console_SOURCES = frontend/console/main.c
payonce_console_LDADD = libconsole.a $(LIBS_SERVER) \
	$(LIBS_PROVIDER) $(LIBS_COMMON) $(EVENT_LIBS) $(PQ_LIBS) $(EVHTTP_LIBS)
