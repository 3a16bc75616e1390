# frontend/: the payonce command; everything but its main() as a library
noinst_LIBRARIES += libcli.a
libcli_a_SOURCES = \
	frontend/batch/batch.c \
	frontend/batch/batch.h \
	frontend/batch/folder/answer_index.c \
	frontend/batch/folder/answers.c \
	frontend/batch/folder/collect.c \
	frontend/batch/folder/edits.c \
	frontend/batch/folder/export.c \
	frontend/batch/folder/file_index.c \
	frontend/batch/folder/file_index.h \
	frontend/batch/folder/folder.h \
	frontend/batch/folder/output.c \
	frontend/batch/folder/page.c \
	frontend/batch/folder/page_assets.c \
	frontend/batch/folder/renames.c \
	frontend/batch/folder/renames.h \
	frontend/batch/folder/take_files.c \
	frontend/batch/folder/tree.c \
	frontend/batch/folder/tree.h \
	frontend/batch/job/chunks.c \
	frontend/batch/job/command_line.c \
	frontend/batch/job/command_line.h \
	frontend/batch/job/early_stop.c \
	frontend/batch/job/early_stop.h \
	frontend/batch/job/folder_record.c \
	frontend/batch/job/job.h \
	frontend/batch/job/limit.c \
	frontend/batch/job/prices.c \
	frontend/batch/job/prices.h \
	frontend/batch/job/server.c \
	frontend/batch/job/service_words.c \
	frontend/batch/job/service_words.h \
	frontend/batch/match/key.c \
	frontend/batch/match/legacy_rows.c \
	frontend/batch/match/match.c \
	frontend/batch/match/match.h \
	frontend/batch/match/model.c \
	frontend/batch/match/model.h \
	frontend/batch/match/source.c \
	frontend/batch/match/takes.c \
	frontend/batch/request/bounds.c \
	frontend/batch/request/bounds.h \
	frontend/batch/request/dialect.c \
	frontend/batch/request/fields.c \
	frontend/batch/request/fill.c \
	frontend/batch/request/placeholder.c \
	frontend/batch/request/prompt.c \
	frontend/batch/request/request.h \
	frontend/batch/request/settings.c \
	frontend/batch/row.h \
	frontend/batch/sheet/chain.c \
	frontend/batch/sheet/chained_cells.c \
	frontend/batch/sheet/chained_cells.h \
	frontend/batch/sheet/choosers.c \
	frontend/batch/sheet/choosers.h \
	frontend/batch/sheet/check.c \
	frontend/batch/sheet/count.c \
	frontend/batch/sheet/count.h \
	frontend/batch/sheet/doubts.c \
	frontend/batch/sheet/doubts.h \
	frontend/batch/sheet/encoding.c \
	frontend/batch/sheet/inputs.c \
	frontend/batch/sheet/inputs.h \
	frontend/batch/sheet/json_rows.c \
	frontend/batch/sheet/missing_files.c \
	frontend/batch/sheet/missing_files.h \
	frontend/batch/sheet/reader.c \
	frontend/batch/sheet/reader.h \
	frontend/batch/sheet/request_file.c \
	frontend/batch/sheet/rows.c \
	frontend/batch/sheet/sheet.h \
	frontend/batch/sheet/sheet_rows.c \
	frontend/batch/sheet/workbook.c \
	frontend/batch/terminal/duplicates.c \
	frontend/batch/terminal/follow.c \
	frontend/batch/terminal/names.c \
	frontend/batch/terminal/preview.c \
	frontend/batch/terminal/preview.h \
	frontend/batch/terminal/prompt_hint.c \
	frontend/batch/terminal/savings.c \
	frontend/batch/terminal/suggest.c \
	frontend/batch/terminal/summary.c \
	frontend/batch/terminal/terminal.h \
	frontend/batch/verb.h \
	frontend/batch/xlsx/xlsx.h \
	frontend/batch/xlsx/xlsx_book.c \
	frontend/batch/xlsx/xlsx_date.c \
	frontend/batch/xlsx/xlsx_drawing.c \
	frontend/batch/xlsx/xlsx_format.c \
	frontend/batch/xlsx/xlsx_number.c \
	frontend/batch/xlsx/xlsx_parts.h \
	frontend/batch/xlsx/xlsx_sheet.c \
	frontend/batch/xlsx/xlsx_write.c \
	frontend/batch/xlsx/xlsx_write.h \
	frontend/batch/xlsx/xlsx_xml.c \
	frontend/cli/cmd/bill.c \
	frontend/cli/cmd/bill.h \
	frontend/cli/cmd/budget.c \
	frontend/cli/cmd/cancel_sent.c \
	frontend/cli/cmd/catalog.c \
	frontend/cli/cmd/cmd.h \
	frontend/cli/cmd/control.c \
	frontend/cli/cmd/cost.c \
	frontend/cli/cmd/enqueue.c \
	frontend/cli/cmd/fetch.c \
	frontend/cli/cmd/hold.c \
	frontend/cli/cmd/job.c \
	frontend/cli/cmd/list.c \
	frontend/cli/cmd/metrics.c \
	frontend/cli/cmd/migrate.c \
	frontend/cli/cmd/models.c \
	frontend/cli/cmd/own.c \
	frontend/cli/cmd/own.h \
	frontend/cli/cmd/parked.c \
	frontend/cli/cmd/prices.c \
	frontend/cli/cmd/prices.h \
	frontend/cli/cmd/prices_set.c \
	frontend/cli/cmd/purge.c \
	frontend/cli/cmd/purge_local.c \
	frontend/cli/cmd/reconcile.c \
	frontend/cli/cmd/resolve.c \
	frontend/cli/cmd/retry.c \
	frontend/cli/cmd/server.c \
	frontend/cli/cmd/show.c \
	frontend/cli/cmd/status.c \
	frontend/cli/cmd/stop.c \
	frontend/cli/cmd/trace.c \
	frontend/cli/cmd/waive.c \
	frontend/cli/cmd/watch.c \
	frontend/cli/doctor/accounts.c \
	frontend/cli/doctor/disk.c \
	frontend/cli/doctor/doctor.c \
	frontend/cli/doctor/doctor.h \
	frontend/cli/doctor/host.c \
	frontend/cli/doctor/lost_files.c \
	frontend/cli/doctor/money.c \
	frontend/cli/doctor/password.c \
	frontend/cli/doctor/password.h \
	frontend/cli/doctor/programs.c \
	frontend/cli/doctor/server.c \
	frontend/cli/doctor/services.c \
	frontend/cli/doctor/store.c \
	frontend/cli/doctor/system.c \
	frontend/cli/doctor/work.c \
	frontend/cli/prices/apply.c \
	frontend/cli/prices/apply.h \
	frontend/cli/prices/decreases.c \
	frontend/cli/prices/decreases.h \
	frontend/cli/prices/import.c \
	frontend/cli/prices/import.h \
	frontend/cli/prices/merge.c \
	frontend/cli/prices/merge.h \
	frontend/cli/prices/models_dev.c \
	frontend/cli/prices/models_dev.h \
	frontend/cli/prices/models_dev_cost.c \
	frontend/cli/prices/models_dev_cost.h \
	frontend/cli/prices/tiers.c \
	frontend/cli/prices/tiers.h \
	frontend/cli/setup/choose.c \
	frontend/cli/setup/conf.c \
	frontend/cli/setup/database.c \
	frontend/cli/setup/host.c \
	frontend/cli/setup/key.c \
	frontend/cli/setup/logins.c \
	frontend/cli/setup/setup.c \
	frontend/cli/setup/setup.h \
	frontend/cli/try/answer.c \
	frontend/cli/try/candidates.c \
	frontend/cli/try/live.c \
	frontend/cli/try/try.c \
	frontend/cli/try/try.h \
	frontend/instance/command/batch_site.c \
	frontend/instance/command/budget_guard.c \
	frontend/instance/command/certificates.c \
	frontend/instance/command/container.c \
	frontend/instance/command/defaults.c \
	frontend/instance/command/exit_wait.c \
	frontend/instance/command/exit_wait.h \
	frontend/instance/command/guest_rules.c \
	frontend/instance/command/hold.c \
	frontend/instance/command/join.c \
	frontend/instance/command/packaged_conf.c \
	frontend/instance/command/rebuy.c \
	frontend/instance/command/rebuy.h \
	frontend/instance/command/request.c \
	frontend/instance/command/request.h \
	frontend/instance/command/resume.c \
	frontend/instance/command/service.c \
	frontend/instance/command/service.h \
	frontend/instance/command/verbs.c \
	frontend/instance/instance.h \
	frontend/instance/keeper/account.c \
	frontend/instance/keeper/base_url.c \
	frontend/instance/keeper/conf_plan.c \
	frontend/instance/keeper/conf_plan.h \
	frontend/instance/keeper/drain.c \
	frontend/instance/keeper/drain.h \
	frontend/instance/keeper/guest.c \
	frontend/instance/keeper/guest.h \
	frontend/instance/keeper/keeper.c \
	frontend/instance/keeper/listen.c \
	frontend/instance/keeper/network.c \
	frontend/instance/keeper/options.c \
	frontend/instance/keeper/protected_host.c \
	frontend/instance/keeper/settings.c \
	frontend/instance/keeper/stale_keys.c \
	frontend/instance/keeper/totals.c \
	frontend/instance/keeper/totals.h \
	frontend/instance/keeper/vendors.c \
	frontend/instance/message.c \
	frontend/instance/message.h \
	frontend/instance/site/child.c \
	frontend/instance/site/directory.c \
	frontend/instance/site/host_lock.c \
	frontend/instance/site/host_lock.h \
	frontend/instance/site/lock_owner.c \
	frontend/instance/site/passwd_shim_bytes.c \
	frontend/instance/site/postgres.c \
	frontend/instance/site/repair.c \
	frontend/instance/site/requirements.c \
	frontend/instance/site/requirements.h \
	frontend/instance/site/site.c \
	frontend/instance/site/site.h \
	frontend/instance/start.c \
	frontend/instance/start.h \
	frontend/instance/unserved.c \
	frontend/instance/unserved.h \
	frontend/lib/advice/again.c \
	frontend/lib/advice/again.h \
	frontend/lib/advice/former_store.h \
	frontend/lib/advice/hidden_keys.c \
	frontend/lib/advice/hidden_keys.h \
	frontend/lib/advice/limits.c \
	frontend/lib/advice/limits.h \
	frontend/lib/advice/line.c \
	frontend/lib/advice/line.h \
	frontend/lib/advice/stops.c \
	frontend/lib/command/attach.c \
	frontend/lib/command/attach.h \
	frontend/lib/command/control.c \
	frontend/lib/command/control.h \
	frontend/lib/command/exchange.c \
	frontend/lib/command/exchange.h \
	frontend/lib/command/input.c \
	frontend/lib/command/input.h \
	frontend/lib/command/json_text.h \
	frontend/lib/command/place.c \
	frontend/lib/command/place.h \
	frontend/lib/command/settings_file.c \
	frontend/lib/command/settings_file.h \
	frontend/lib/command/statedir.c \
	frontend/lib/command/statedir.h \
	frontend/lib/command/statements.c \
	frontend/lib/command/statements.h \
	frontend/lib/command/wait.c \
	frontend/lib/command/wait.h \
	frontend/lib/prices/pricefile.c \
	frontend/lib/prices/pricefile.h \
	frontend/lib/prices/renewal.c \
	frontend/lib/prices/renewal.h \
	frontend/lib/vendors/envfile.c \
	frontend/lib/vendors/envfile.h \
	frontend/lib/vendors/example.c \
	frontend/lib/vendors/example.h \
	frontend/lib/vendors/models.c \
	frontend/lib/vendors/models.h \
	frontend/lib/vendors/sdks.c \
	frontend/lib/vendors/sdks.h \
	frontend/run/bypass.c \
	frontend/run/cap.c \
	frontend/run/cap.h \
	frontend/run/channels.c \
	frontend/run/command.c \
	frontend/run/context.c \
	frontend/run/keep_advice.c \
	frontend/run/key_adoption.c \
	frontend/run/keyring.c \
	frontend/run/keyring.h \
	frontend/run/keys.c \
	frontend/run/keys.h \
	frontend/run/notes.c \
	frontend/run/objects.c \
	frontend/run/preload.c \
	frontend/run/preload.h \
	frontend/run/preload_map.c \
	frontend/run/prices.c \
	frontend/run/prices.h \
	frontend/run/protect_advice.c \
	frontend/run/protect_advice.h \
	frontend/run/protected_host.c \
	frontend/run/protected_host.h \
	frontend/run/refusals.c \
	frontend/run/remembered.c \
	frontend/run/repeat_failure.c \
	frontend/run/report.c \
	frontend/run/room.c \
	frontend/run/room.h \
	frontend/run/run.c \
	frontend/run/run.h \
	frontend/run/run_instance.c \
	frontend/run/run_instance.h \
	frontend/run/run_options.c \
	frontend/run/suggest.c \
	frontend/run/summary.c \
	frontend/run/variables.c \
	frontend/run/verb.h \
	frontend/run/watcher.c \
	frontend/run/withhold.c \
	frontend/run/withhold.h \
	frontend/sandbox/addresses.c \
	frontend/sandbox/demo.c \
	frontend/sandbox/files.c \
	frontend/sandbox/programs.c \
	frontend/sandbox/provider_files.c \
	frontend/sandbox/sandbox.c \
	frontend/sandbox/sandbox.h \
	frontend/sandbox/secrets.c \
	frontend/sandbox/settings.c \
	frontend/sandbox/verb.h \
	frontend/tasks/here.c \
	frontend/tasks/here.h \
	frontend/tasks/live.c \
	frontend/tasks/live.h \
	frontend/tasks/recheck.c \
	frontend/tasks/retry.c \
	frontend/tasks/retry.h \
	frontend/tasks/retry_parked.c \
	frontend/tasks/search.c
libcli_a_CFLAGS = $(AM_CFLAGS) $(PQ_CFLAGS) $(XLSX_CFLAGS)

nodist_libcli_a_SOURCES = frontend/lib/vendors/sdks_shipped.c
frontend/lib/vendors/sdks_shipped.c: $(dist_sysconf_providers_DATA) tools/sdks2c
	$(AM_V_GEN)$(MKDIR_P) frontend/lib/vendors && (cd $(srcdir) && \
	    sh tools/sdks2c $(dist_sysconf_providers_DATA)) > $@.tmp && mv $@.tmp $@
CLEANFILES += frontend/lib/vendors/sdks_shipped.c
EXTRA_DIST += tools/sdks2c

EXTRA_DIST += frontend/batch/folder/page.css frontend/batch/folder/page.js \
	frontend/batch/README.md

# Without CFLAGS, since a sanitizer's runtime cannot be loaded into initdb.
frontend/instance/site/passwd_shim.so: frontend/instance/site/passwd_shim.c
	$(AM_V_GEN)$(MKDIR_P) frontend/instance/site && \
	    $(CC) -O1 -fPIC -shared -nostdlib -fno-sanitize=all -s -o $@ \
	    $(srcdir)/frontend/instance/site/passwd_shim.c
CLEANFILES += frontend/instance/site/passwd_shim.so
EXTRA_DIST += frontend/instance/site/passwd_shim.c

# These embed files of the build.  Named directly, they would lose automake's rules.
embedding_objects = \
	frontend/instance/command/libcli_a-packaged_conf.$(OBJEXT) \
	frontend/instance/site/libcli_a-passwd_shim_bytes.$(OBJEXT)
$(embedding_objects): etc/payonce.conf frontend/instance/site/passwd_shim.so

bin_PROGRAMS += payonce
payonce_SOURCES = frontend/cli/help.c frontend/cli/main.c frontend/cli/verbs.c frontend/cli/verbs.h
payonce_CFLAGS = $(AM_CFLAGS) $(PQ_CFLAGS)
payonce_LDADD = libcli.a $(LIBS_SERVER) $(LIBS_TRANSFER) \
	$(PQ_LIBS) $(EVHTTP_LIBS) $(XLSX_LIBS) -lpthread

# It looks for payonce beside itself, so a build tree has a copy.
bin_SCRIPTS = payonce-vendor-check
payonce-vendor-check: frontend/cli/check/vendor_check.py
	$(AM_V_GEN)cp $(srcdir)/frontend/cli/check/vendor_check.py $@.tmp && \
	    chmod 755 $@.tmp && mv $@.tmp $@
CLEANFILES += payonce-vendor-check
EXTRA_DIST += frontend/cli/check/vendor_check.py

# where a build tree finds the files that an installation has in etc/
noinst_DATA += uninstalled.dir
uninstalled.dir: Makefile
	$(AM_V_GEN)echo '$(abs_top_srcdir)' > $@
CLEANFILES += uninstalled.dir
EXTRA_DIST += frontend/README.md frontend/cli/README.md frontend/instance/README.md
