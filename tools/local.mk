# tools/: what make check asks of the text of the sources
TEXT_CHECKS = tools/check-style
dist_check_SCRIPTS += $(TEXT_CHECKS)
TESTS += $(TEXT_CHECKS)

EXTRA_DIST += tools/check-plpgsql tools/lint tools/new-files tools/run-tests \
	tools/test-driver tools/test-summary tools/test-times \
	tools/test-passes tools/t_passes.sh tools/make-prices \
	tools/mypy.ini tools/t_lint.sh tools/t_driver.sh \
	tools/affected-tests tools/t_affected.sh tools/check-python-tests \
	tools/t_style.sh tools/check-layers tools/layers.txt tools/t_layers.sh \
	tools/check-sql-layers tools/t_sql_layers.sh tools/t_compiler.sh
TESTS += tools/t_driver.sh tools/t_affected.sh tools/t_style.sh tools/t_layers.sh \
	tools/t_sql_layers.sh
CI_TESTS += tools/t_compiler.sh
FULL_TESTS += tools/t_lint.sh tools/t_passes.sh
.PHONY: lint
lint: all
	@$(srcdir)/tools/check-layers $(srcdir) .
	@$(srcdir)/tools/check-sql-layers $(srcdir)/sql
	@LINT_CC='$(CC)' LINT_CFLAGS="$$(printf "'%s' " $(DEFS) \
	    $(libtest_a_CPPFLAGS) $(AM_CFLAGS:-f%=) $(CHECK_CFLAGS) \
	    $(CONFUSE_CFLAGS) $(MSGPACK_CFLAGS))" $(srcdir)/tools/lint $(FILES)

TESTS += tools/check-schema
EXTRA_DIST += tools/check-schema tools/schema.sql sql/schema.sql
.PHONY: schema
schema: payonce$(EXEEXT)
	$(srcdir)/tools/check-schema --update
