# doc/: see README.md
# the command line
dist_man_MANS += doc/payonce.1 doc/payonce-vendor-check.1
dist_man_MANS += doc/payonce-run.1 doc/payonce-batch.1
# the configuration
dist_man_MANS += doc/payonce.conf.5 doc/provider.conf.5

# The installed guides; the shell expands these patterns in $(srcdir).
manual_files = *.md doc/*.md doc/internals/*.md doc/*.png doc/*.svg doc/openapi.json \
	frontend/mock/README.md
EXTRA_DIST += doc/install-manual
install-data-hook: install-manual
uninstall-hook: uninstall-manual
.PHONY: install-manual uninstall-manual
install-manual:
	docs=$$(realpath -ms '$(DESTDIR)$(docdir)') && \
	data=$$(realpath -ms '$(DESTDIR)$(pkgdatadir)') && \
	cd $(srcdir) && doc/install-manual "$$docs" "$$data" $(manual_files)
uninstall-manual:
	for file in $$(cd $(srcdir) && echo $(manual_files)); do \
	    rm -f '$(DESTDIR)$(docdir)'/"$$file"; done

TESTS += tests/package/t_installed_manual.sh
EXTRA_DIST += tests/package/t_installed_manual.sh

# the laws, the words, who does what; a picture of a task's life
EXTRA_DIST += doc/BATCH.md doc/BENCHMARKS.md
EXTRA_DIST += doc/COMPARE.md doc/DESIGN.md doc/PROMISE.md doc/RUNBOOK.md \
	doc/COSTS.md doc/GLOSSARY.md \
	doc/API.md doc/GATEWAY.md doc/SANDBOX.md \
	doc/WEBHOOKS.md doc/openapi.json \
	doc/DEPLOYMENT.md doc/INSTANCE.md \
	doc/PURGE.md doc/RUNS.md \
	doc/TUTORIAL.md doc/tutorial-run.png doc/tutorial-takes.png \
	doc/PROVIDERS.md doc/UPGRADING.md doc/run.svg doc/console.png doc/task-life.svg
EXTRA_DIST += doc/APPLICATION.md doc/OWN-API.md doc/SQL.md doc/studio.png
EXTRA_DIST += doc/internals/TERMS.md doc/internals/CALLS.md doc/internals/ESTIMATES.md \
	doc/internals/BATCHES.md doc/internals/GUARANTEES.md doc/OLD-NEWS.md \
	doc/internals/OPERATION.md doc/internals/TASKS.md
