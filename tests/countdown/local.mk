# tests/countdown: each fallible call fails once
failat_sources = \
	tests/countdown/failat.c \
	tests/countdown/failat_lib.c \
	tests/countdown/failat_libc.c
EXTRA_DIST += $(failat_sources) tests/countdown/failat.h \
	tests/countdown/README.md
CLEANFILES += tests/countdown/failat.so
countdown_programs = \
	tests/countdown/check_countdown \
	tests/countdown/check_leak
EXTRA_PROGRAMS += $(countdown_programs)
CI_TESTS += tests/countdown/check_countdown
FULL_TESTS += tests/countdown/check_leak
tests_countdown_check_countdown_SOURCES = \
	tests/countdown/check_countdown.c \
	tests/countdown/countdown.c \
	tests/countdown/countdown.h
tests_countdown_check_leak_SOURCES = \
	tests/countdown/check_leak.c \
	tests/countdown/countdown.c \
	tests/countdown/countdown.h
tests/countdown/check_countdown.log tests/countdown/check_leak.log: \
	tests/countdown/failat.so
# loaded by ld.so, so it is no program and has no other flags
tests/countdown/failat.so: $(failat_sources) tests/countdown/failat.h
	$(AM_V_CCLD)$(MKDIR_P) $(@D) && $(CC) $(WARN_CFLAGS) -D_GNU_SOURCE \
	    -I$(srcdir) -O2 -fPIC -shared -o $@ \
	    `for f in $(failat_sources); do echo $(srcdir)/$$f; done`

# every place of every row: hours
.PHONY: check-countdown
check-countdown: all $(countdown_programs) tests/countdown/failat.so
	@status=0; for who in payonced submit poll exec; do \
	    for t in $(countdown_programs); do \
		PAYONCE_COUNTDOWN=1 PAYONCE_COUNTDOWN_ONLY=$$who $$t || \
		    status=1; \
	    done; \
	done; exit $$status
