# frontend/lib/: report/, and the directories that it uses
noinst_LIBRARIES += libreport.a
libreport_a_SOURCES = \
	frontend/lib/db/db.c \
	frontend/lib/db/db.h \
	frontend/lib/db/execute.h \
	frontend/lib/opts/opts.c \
	frontend/lib/opts/opts.h \
	frontend/lib/opts/when.c \
	frontend/lib/opts/when.h \
	frontend/lib/report/advice.c \
	frontend/lib/report/causes.c \
	frontend/lib/report/causes.h \
	frontend/lib/report/comparison.c \
	frontend/lib/report/comparison.h \
	frontend/lib/report/entered.c \
	frontend/lib/report/entered.h \
	frontend/lib/report/errors.c \
	frontend/lib/report/errors.h \
	frontend/lib/report/findings.c \
	frontend/lib/report/findings.h \
	frontend/lib/report/folder.c \
	frontend/lib/report/folder.h \
	frontend/lib/report/json.c \
	frontend/lib/report/metrics.c \
	frontend/lib/report/others.c \
	frontend/lib/report/others.h \
	frontend/lib/report/paths.c \
	frontend/lib/report/paths.h \
	frontend/lib/report/pending.c \
	frontend/lib/report/pending.h \
	frontend/lib/report/progress.c \
	frontend/lib/report/progress.h \
	frontend/lib/report/quote.c \
	frontend/lib/report/reasons.c \
	frontend/lib/report/report.h \
	frontend/lib/report/servers.h \
	frontend/lib/report/spend.c \
	frontend/lib/report/spend.h \
	frontend/lib/report/table.c \
	frontend/lib/report/tasks.c \
	frontend/lib/report/watch_summary.c \
	frontend/lib/report/words.c \
	frontend/lib/sheet/sheet.h \
	frontend/lib/sheet/sheet_cell.c \
	frontend/lib/sheet/sheet_read.c \
	frontend/lib/term/fail.c \
	frontend/lib/term/term.c \
	frontend/lib/term/term.h
EXTRA_DIST += frontend/lib/README.md
