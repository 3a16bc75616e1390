# tests/integration: real databases, real processes, a provider that bills.
# The longest are first, so that none of them runs alone at the end.
life_programs = \
	tests/integration/crash/check_crash \
	tests/integration/life/check_cases
sql_programs = \
	tests/integration/sql/check_sql_barrier \
	tests/integration/sql/check_sql_batch \
	tests/integration/sql/check_sql_claim \
	tests/integration/sql/check_sql_deps \
	tests/integration/sql/check_sql_edges \
	tests/integration/sql/check_sql_guard \
	tests/integration/sql/check_sql_job \
	tests/integration/sql/check_sql_lease \
	tests/integration/sql/check_sql_migrate \
	tests/integration/sql/check_sql_people \
	tests/integration/sql/check_sql_pooler \
	tests/integration/sql/check_sql_receipts \
	tests/integration/sql/check_sql_restore \
	tests/integration/sql/check_sql_shared \
	tests/integration/sql/check_sql_tick \
	tests/integration/sql/check_sql_turns
EXTRA_PROGRAMS += $(life_programs) $(sql_programs)
TESTS += $(life_programs) $(sql_programs)

TESTS += tests/integration/sql/t_erasure.py
EXTRA_DIST += tests/integration/sql/t_erasure.py
TESTS += tests/integration/sql/t_laws.py tests/integration/sql/t_jobs.py
TESTS += tests/integration/sql/t_lost_jobs.py tests/integration/sql/t_barrier.py
TESTS += tests/integration/sql/t_job_edits.py
TESTS += tests/integration/sql/t_attempts.py tests/integration/sql/t_fallbacks.py
TESTS += tests/integration/sql/t_unadopt.py tests/integration/sql/t_late_receipts.py
EXTRA_DIST += tests/integration/sql/t_attempts.py tests/integration/sql/t_fallbacks.py
EXTRA_DIST += tests/integration/sql/t_unadopt.py tests/integration/sql/t_late_receipts.py
TESTS += tests/integration/sql/t_rights.py tests/integration/sql/t_signature_schemes.py
EXTRA_DIST += tests/integration/sql/t_rights.py tests/integration/sql/entry_points.py
EXTRA_DIST += tests/integration/sql/t_signature_schemes.py
TESTS += tests/integration/sql/t_changed_kind.py tests/integration/sql/t_queries.py
EXTRA_DIST += tests/integration/sql/t_changed_kind.py tests/integration/sql/t_queries.py
TESTS += tests/integration/sql/t_moves.py tests/integration/sql/t_lost_marks.py
EXTRA_DIST += tests/integration/sql/t_moves.py tests/integration/sql/t_lost_marks.py
CI_TESTS += tests/integration/sql/t_every_cut.py
EXTRA_DIST += tests/integration/sql/t_every_cut.py tests/integration/sql/cut_stories.py
CI_TESTS += tests/integration/sql/t_findings.py
EXTRA_DIST += tests/integration/sql/t_findings.py
CI_TESTS += tests/integration/life/t_vendor_health.py
EXTRA_DIST += tests/integration/life/t_vendor_health.py
TESTS += tests/integration/sql/t_health.py
EXTRA_DIST += tests/integration/sql/t_health.py
CI_TESTS += tests/integration/sql/t_job_stories.py
EXTRA_DIST += tests/integration/sql/t_job_stories.py
EXTRA_DIST += tests/integration/sql/t_laws.py tests/integration/sql/t_jobs.py
EXTRA_DIST += tests/integration/sql/t_lost_jobs.py tests/integration/sql/t_job_edits.py
EXTRA_DIST += tests/integration/sql/t_barrier.py
CI_TESTS += tests/integration/life/t_operation.py
EXTRA_DIST += tests/integration/life/t_operation.py
CI_TESTS += tests/integration/life/t_waits.py
EXTRA_DIST += tests/integration/life/t_waits.py
CI_TESTS += tests/integration/life/t_ready.py
EXTRA_DIST += tests/integration/life/t_ready.py
CI_TESTS += tests/integration/life/t_accepted_configuration.py
EXTRA_DIST += tests/integration/life/t_accepted_configuration.py

# These fill large tables to check the plans of queries.
plan_programs = \
	tests/integration/sql/check_sql_big \
	tests/integration/sql/check_sql_snapshot
EXTRA_PROGRAMS += $(plan_programs)
FULL_TESTS += $(plan_programs)

full_programs = \
	tests/integration/life/check_database \
	tests/integration/crash/check_forget \
	tests/integration/crash/check_stall \
	tests/integration/crash/check_power \
	tests/integration/crash/check_failover \
	tests/integration/life/check_signals \
	tests/integration/hostile/check_answers \
	tests/integration/life/check_submit \
	tests/integration/life/check_exec \
	tests/integration/life/check_hosts \
	tests/integration/life/check_control \
	tests/integration/crash/check_deadman \
	tests/integration/crash/check_disk \
	tests/integration/crash/check_receipts \
	tests/integration/crash/check_restore \
	tests/integration/hostile/check_hostile \
	tests/integration/hostile/check_hostile_hold \
	tests/integration/hostile/check_hostile_poll \
	tests/integration/hostile/check_hostile_tls \
	tests/integration/hostile/check_download \
	tests/integration/hostile/check_isolation \
	tests/integration/hostile/check_proxy \
	tests/integration/hostile/check_trust \
	tests/integration/hostile/check_ways_back \
	tests/integration/life/check_budget \
	tests/integration/life/check_cancel \
	tests/integration/life/check_confine \
	tests/integration/life/check_cost \
	tests/integration/life/check_find \
	tests/integration/life/check_forkserver \
	tests/integration/life/check_job \
	tests/integration/life/check_key \
	tests/integration/life/check_lives \
	tests/integration/life/check_notice \
	tests/integration/life/check_paid \
	tests/integration/life/check_prepare \
	tests/integration/life/check_resend \
	tests/integration/life/check_vendors_live \
	tests/integration/worker/check_cage \
	tests/integration/worker/check_cage_etc \
	tests/integration/worker/check_server_cage \
	tests/integration/worker/check_worker_confine \
	tests/integration/worker/check_worker_exec \
	tests/integration/worker/check_worker_poll \
	tests/integration/worker/check_worker_receipt \
	tests/integration/worker/check_worker_submit
EXTRA_PROGRAMS += $(full_programs)
CI_TESTS += $(full_programs)

CI_TESTS += tests/integration/crash/t_lost_orders.py
CI_TESTS += tests/integration/crash/t_lossless.py \
	tests/integration/crash/t_old_dumps.py \
	tests/integration/crash/t_lost_files.py
FULL_TESTS += tests/integration/crash/t_patroni.py
EXTRA_DIST += tests/integration/crash/t_lost_orders.py \
	tests/integration/crash/t_lossless.py \
	tests/integration/crash/t_old_dumps.py \
	tests/integration/crash/t_lost_files.py \
	tests/integration/crash/t_patroni.py
CI_TESTS += tests/integration/life/t_retention.py
EXTRA_DIST += tests/integration/life/t_retention.py
CI_TESTS += tests/integration/life/t_stop_without_database.py
EXTRA_DIST += tests/integration/life/t_stop_without_database.py
CI_TESTS += tests/integration/life/t_long_stop.py
EXTRA_DIST += tests/integration/life/t_long_stop.py
CI_TESTS += tests/integration/life/t_stop_polls.py tests/integration/life/t_hold.py
EXTRA_DIST += tests/integration/life/t_stop_polls.py tests/integration/life/t_hold.py
CI_TESTS += tests/integration/life/t_moved_vendor.py
EXTRA_DIST += tests/integration/life/t_moved_vendor.py
CI_TESTS += tests/integration/life/t_store_refusals.py
EXTRA_DIST += tests/integration/life/t_store_refusals.py
CI_TESTS += tests/integration/life/t_local_copies.py tests/integration/crash/t_step_attempts.py
EXTRA_DIST += tests/integration/life/t_local_copies.py tests/integration/crash/t_step_attempts.py
CI_TESTS += tests/integration/life/t_slow_claims.py
EXTRA_DIST += tests/integration/life/t_slow_claims.py
CI_TESTS += tests/integration/crash/t_fallback_bills.py
EXTRA_DIST += tests/integration/crash/t_fallback_bills.py
CI_TESTS += tests/integration/life/t_local.py
EXTRA_DIST += tests/integration/life/t_local.py
CI_TESTS += tests/integration/life/t_decisions.py
EXTRA_DIST += tests/integration/life/t_decisions.py
CI_TESTS += tests/integration/life/t_shared_database.py
EXTRA_DIST += tests/integration/life/t_shared_database.py

# the command line and the init script, as people use them
people_scripts = \
	tests/integration/cli/t_app.sh \
	tests/integration/cli/t_sandbox.sh \
	tests/integration/cli/t_cli.sh \
	tests/integration/cli/t_browser.sh \
	tests/integration/cli/t_console.sh \
	tests/integration/cli/t_decisions.sh \
	tests/integration/cli/t_findings.sh \
	tests/integration/cli/t_console_layout.sh \
	tests/integration/cli/t_undo.sh \
	tests/integration/cli/t_pages.sh \
	tests/integration/cli/t_support.sh \
	tests/integration/cli/t_init.sh \
	tests/integration/cli/t_minio.sh \
	tests/integration/cli/t_parked.sh \
	tests/integration/cli/t_purge.sh \
	tests/integration/cli/t_roles.sh \
	tests/integration/cli/t_runbook.sh \
	tests/integration/cli/t_job.sh \
	tests/integration/cli/t_render.sh \
	tests/integration/cli/t_try.sh \
	tests/integration/cli/t_start.sh \
	tests/integration/cli/t_store.sh \
	tests/integration/cli/t_trace.sh
CI_TESTS += $(people_scripts)
administration_scripts = \
	tests/integration/cli/t_doctor.sh \
	tests/integration/cli/t_metrics.sh \
	tests/integration/cli/t_setup.sh
FULL_TESTS += $(administration_scripts)
EXTRA_DIST += $(administration_scripts)

# documents and lists against what they speak of
text_scripts = tests/integration/t_cases.sh tests/integration/t_manual.py \
	tests/integration/t_testcase.py \
	tests/integration/t_providers.sh tests/integration/t_promises.sh
TESTS += $(text_scripts)
EXTRA_DIST += $(people_scripts) $(text_scripts) SECURITY.md \
	tests/integration/cli/findings.mjs tests/integration/cli/unadopt.mjs \
	tests/integration/cli/stale.mjs tests/integration/cli/support.mjs \
	tests/integration/cli/glance.mjs tests/integration/cli/slips.mjs \
	tests/integration/cli/decisions.mjs tests/integration/cli/operator.mjs \
	tests/integration/cli/pages.mjs \
	tests/integration/cli/browser.mjs tests/integration/cli/otlp.mjs \
	tests/integration/cli/store.mjs \
	tests/integration/cli/alerts.yml \
	tests/integration/cases.txt tests/integration/hostile/hostile.txt \
	tests/integration/job
