# doc/: see README.md
# the command line
dist_man_MANS += doc/payonce.1 doc/payonce-vendor-check.1
dist_man_MANS += doc/payonce-run.1 doc/payonce-batch.1
# the configuration
dist_man_MANS += doc/payonce.conf.5 doc/provider.conf.5

# The installed manual; the shell expands these patterns in $(srcdir).
manual_files = *.md doc/*.md doc/reference/*.md doc/internals/*.md \
	doc/*.png doc/*.svg doc/openapi.json \
	bundle/README.md etc/examples/*/README.md frontend/mock/README.md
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

# the guides, and their pictures
EXTRA_DIST += doc/APPLICATION.md doc/BATCH.md doc/COMPARE.md doc/CONCEPTS.md \
	doc/COSTS.md doc/DEPLOYMENT.md doc/GATEWAY.md doc/INSTANCE.md \
	doc/OWN-API.md doc/PURGE.md doc/RUNBOOK.md doc/RUNS.md doc/SANDBOX.md \
	doc/TUTORIAL.md doc/UPGRADING.md doc/VENDORS.md doc/WEBHOOKS.md \
	doc/console.png doc/run.svg doc/studio.png doc/task-life.svg \
	doc/tutorial-run.png doc/tutorial-takes.png
EXTRA_DIST += bundle/README.md etc/examples/portraits/README.md \
	etc/examples/studio/README.md
# the reference
EXTRA_DIST += doc/BENCHMARKS.md doc/OLD-NEWS.md doc/PROMISE.md doc/openapi.json \
	doc/reference/CLUSTERS.md doc/reference/CONSOLE.md \
	doc/reference/CONTAINERS.md \
	doc/reference/FINDINGS.md doc/reference/GLOSSARY.md \
	doc/reference/HTTP.md doc/reference/LIMITS.md \
	doc/reference/PROVIDERS.md doc/reference/RETENTION.md \
	doc/reference/SANDBOX.md doc/reference/SDKS.md doc/reference/SQL.md \
	doc/reference/UPGRADES.md
# the design
EXTRA_DIST += doc/DESIGN.md doc/internals/BATCHES.md doc/internals/CALLS.md \
	doc/internals/CONFINEMENT.md doc/internals/ESTIMATES.md \
	doc/internals/GUARANTEES.md doc/internals/OPERATION.md \
	doc/internals/TASKS.md doc/internals/TERMS.md
