# tests/lib: see README.md
CLEANFILES += tests/lib/pg-template-*.tar tests/lib/pg-template.lock

# What tests share.  A program takes from an archive only what it calls.
EXTRA_LIBRARIES = libtest.a
CLEANFILES += libtest.a
libtest_a_SOURCES = \
	tests/gateway/caller.c \
	tests/gateway/caller.h \
	tests/integration/crash/crash.c \
	tests/integration/crash/crash.h \
	tests/integration/crash/fault_table.c \
	tests/integration/crash/fault_table.h \
	tests/integration/crash/forget.c \
	tests/integration/crash/forget.h \
	tests/integration/hostile/hostile.c \
	tests/integration/hostile/hostile.h \
	tests/integration/life/pooler.c \
	tests/integration/life/pooler.h \
	tests/integration/sql/sqltask.c \
	tests/integration/sql/sqltask.h \
	tests/integration/suite.c \
	tests/integration/suite.h \
	tests/integration/worker/boss.c \
	tests/integration/worker/boss.h \
	tests/lib/mock.c \
	tests/lib/mock.h \
	tests/lib/netns.c \
	tests/lib/netns.h \
	tests/lib/pgtest.c \
	tests/lib/pgtest.h \
	tests/lib/rawd.c \
	tests/lib/rawd.h \
	tests/lib/rig.c \
	tests/lib/rig.h \
	tests/lib/rig_conf.c \
	tests/lib/rig_db.c \
	tests/lib/rig_inject.c \
	tests/lib/rig_laws.c \
	tests/lib/rig_mock.c \
	tests/lib/rig_proc.c \
	tests/lib/rig_super.c \
	tests/lib/skip.c \
	tests/lib/skip.h \
	tests/lib/vendor.c \
	tests/lib/vendor.h \
	tests/unit/provider/provider_tool.c \
	tests/unit/provider/provider_tool.h \
	tests/unit/common/receipt_tool.c \
	tests/unit/common/receipt_tool.h \
	tests/unit/proto/message_tool.c \
	tests/unit/proto/message_tool.h \
	tests/unit/suite.h
libtest_a_CPPFLAGS = $(AM_CPPFLAGS) -DTEST_SRCDIR='"$(abs_top_srcdir)"' \
	-DTEST_BUILDDIR='"$(abs_top_builddir)"'

# What every test program is linked with, unless it says otherwise.
LDADD = libtest.a libcli.a libgateway.a libserver.a libreport.a $(CSV_LIBS) \
	libsupervisor.a libworker.a libtransfer.a libconfine.a $(LIBS_CONFIG) \
	$(LIBS_PROVIDER) $(LIBS_PROTO) $(LIBS_SQL) $(LIBS_COMMON) \
	$(CHECK_LIBS) $(CURL_LIBS) $(EVENT_LIBS) $(JSON_LIBS) $(SECCOMP_LIBS) \
	$(XLSX_LIBS)

EXTRA_DIST += \
	tests/lib/README.md \
	tests/lib/chromium.mjs \
	tests/lib/claim.sql \
	tests/lib/cli.sh \
	tests/lib/console.sh \
	tests/lib/harness/__init__.py \
	tests/lib/harness/account.py \
	tests/lib/harness/aged_service.py \
	tests/lib/harness/batch_model.py \
	tests/lib/harness/distance.py \
	tests/lib/harness/dumps.py \
	tests/lib/harness/shop.py \
	tests/lib/harness/batch_rig.py \
	tests/lib/harness/batch_story.py \
	tests/lib/harness/bill.py \
	tests/lib/harness/clients.py \
	tests/lib/harness/history.py \
	tests/lib/harness/home.py \
	tests/lib/harness/installation.py \
	tests/lib/harness/job_rig.py \
	tests/lib/harness/local_rig.py \
	tests/lib/harness/money.py \
	tests/lib/harness/patroni.py \
	tests/lib/harness/plans.py \
	tests/lib/harness/postgres.py \
	tests/lib/harness/preload_rig.py \
	tests/lib/harness/processes.py \
	tests/lib/harness/replay_rig.py \
	tests/lib/harness/run_rig.py \
	tests/lib/harness/offline.py \
	tests/lib/harness/sandbox.py \
	tests/lib/harness/sdk.py \
	tests/lib/harness/sheet_case.py \
	tests/lib/harness/takes_rig.py \
	tests/lib/harness/task_clients.py \
	tests/lib/harness/testcase.py \
	tests/lib/harness/text_rig.py \
	tests/lib/harness/tutorial.py \
	tests/lib/harness/two_projects.py \
	tests/lib/harness/vendor_batch_case.py \
	tests/lib/harness/vendor_batch_rig.py \
	tests/lib/harness/web.py \
	tests/lib/harness/workbooks.py \
	tests/lib/llama.sh \
	tests/lib/mocks/__init__.py \
	tests/lib/mocks/bad_day_vendor.py \
	tests/lib/mocks/batch_apis.py \
	tests/lib/mocks/billing_vendor.py \
	tests/lib/mocks/callback_vendors.py \
	tests/lib/mocks/docker_daemon.py \
	tests/lib/mocks/drawings.py \
	tests/lib/mocks/example_vendors.py \
	tests/lib/mocks/failing_vendor.py \
	tests/lib/mocks/image_vendor.py \
	tests/lib/mocks/job_apis.py \
	tests/lib/mocks/media_vendor.py \
	tests/lib/mocks/object_vendor.py \
	tests/lib/mocks/own_api_vendor.py \
	tests/lib/mocks/photo_vendor.py \
	tests/lib/mocks/rate_limited_vendor.py \
	tests/lib/mocks/real_name_vendors.py \
	tests/lib/mocks/sample_vendor.py \
	tests/lib/mocks/server.py \
	tests/lib/mocks/takes_vendor.py \
	tests/lib/mocks/text_vendor.py \
	tests/lib/mocks/ticket_vendors.py \
	tests/lib/mocks/timed_vendor.py \
	tests/lib/mocks/tls_vendor.py \
	tests/lib/mocks/token_vendor.py \
	tests/lib/mocks/two_project_vendors.py \
	tests/lib/mocks/vector_store_vendor.py \
	tests/lib/pg-ctl \
	tests/lib/pg-standby \
	tests/lib/prepared-pg \
	tests/lib/sandbox.sh \
	tests/lib/scratch-dir \
	tests/lib/tiny_gguf.py \
	tests/lib/tools.jinja \
	tests/lib/vendors \
	tests/lib/with-llama \
	tests/lib/with-pg \
	tests/lib/with-sandbox
