# `make check` runs TESTS, the selection for each change; `make check-full`
# adds FULL_TESTS.  A test's program is in EXTRA_PROGRAMS: it is compiled when
# the test runs, so nobody waits for programs that do not run.
# Tests start in this order, so the longest come first.
include tests/lib/local.mk
include tests/package/local.mk
include tests/model/local.mk
include tests/audit/local.mk
include tests/upgrade/local.mk
include tests/integration/local.mk
include tests/integration/isolation/local.mk
include tests/batch/local.mk
include tests/countdown/local.mk
include tests/provider/local.mk
include tests/fuzz/local.mk
include tests/gateway/local.mk
include tests/runs/local.mk
include tests/instance/local.mk
include tests/replay/local.mk
include tests/money/local.mk
include tests/unit/local.mk
include tests/deploy/local.mk
include tests/bench/local.mk
include tests/compare/local.mk
CLEANFILES += $(EXTRA_PROGRAMS)
EXTRA_DIST += tests/README.md

# Never true: automake writes a rule for each test that it sees in TESTS.
if NEVER
TESTS += $(CI_TESTS) $(FULL_TESTS)
endif
.PHONY: check-full
check-full: all
	$(MAKE) $(AM_MAKEFLAGS) -j1 check TESTS='$(SERIAL_TESTS)'; rc=$$?; \
	$(MAKE) $(AM_MAKEFLAGS) check TESTS="$$(printf '%s\n' $(CI_TESTS) $(FULL_TESTS) \
	    $(TESTS) | grep -vxF "$$(printf '%s\n' $(SERIAL_TESTS))" | \
	    xargs)" && exit $$rc

# What runs in a build with sanitizers.  Reports go to files, and any report is a
# failure: payonce survives a worker's crash, so the test alone might pass.
.PHONY: check-sanitized sanitized-programs
only_sanitized = tr -s ' ' '\n' | grep -E '^tests/(unit|fuzz|gateway)/' | xargs
sanitized-programs: all
	$(MAKE) $(AM_MAKEFLAGS) $$(echo $(EXTRA_PROGRAMS) | $(only_sanitized))
check-sanitized: all
	reports=$$(mktemp -d) && chmod 1777 "$$reports" || exit; \
	ASAN_OPTIONS=log_path=$$reports/error \
	    UBSAN_OPTIONS=log_path=$$reports/error:print_summary=1 \
	    $(MAKE) $(AM_MAKEFLAGS) check TESTS="$$(echo $(CI_TESTS) $(FULL_TESTS) \
	    $(TESTS) | $(only_sanitized))"; rc=$$?; \
	if grep -rh '' "$$reports"; then rc=1; fi; rm -rf "$$reports"; exit $$rc

# A unit test that hangs is ended; four seconds are little on a busy machine.
AM_TESTS_ENVIRONMENT = CK_DEFAULT_TIMEOUT=60; export CK_DEFAULT_TIMEOUT;
# Debian's /usr/bin/psql is a Perl script that costs five times as much as the
# newest psql, which it runs.
AM_TESTS_ENVIRONMENT += for pg in /usr/lib/postgresql/*/bin; do \
	test ! -x "$$pg/psql" || PATH=$$pg:$$PATH; done;
# A sanitizer makes every process a few times slower.
if SANITIZER
AM_TESTS_ENVIRONMENT += CK_TIMEOUT_MULTIPLIER=5; \
	export CK_TIMEOUT_MULTIPLIER;
endif
