# tests/bench: measured and printed, never a reason to fail
bench_programs = \
	tests/bench/noop_worker \
	tests/bench/run \
	tests/bench/sql_ceiling
EXTRA_PROGRAMS += $(bench_programs)
tests_bench_run_SOURCES = \
	tests/bench/bench.c \
	tests/bench/bench.h \
	tests/bench/bench_ceiling.c \
	tests/bench/bench_death.c \
	tests/bench/bench_growth.c \
	tests/bench/bench_life.c \
	tests/bench/bench_memory.c \
	tests/bench/bench_notice.c \
	tests/bench/bench_receipts.c \
	tests/bench/bench_scale.c \
	tests/bench/bench_snapshot.c \
	tests/bench/bench_status.c \
	tests/bench/bench_sync.c \
	tests/bench/bench_turns.c

.PHONY: bench
bench: all $(bench_programs)
	tests/bench/run

EXTRA_DIST += \
	tests/bench/README.md \
	tests/bench/bench_backlog.py \
	tests/bench/bench_batch_enqueue.py \
	tests/bench/bench_batch_large.py \
	tests/bench/bench_batch_pace.py \
	tests/bench/bench_batch_text.py \
	tests/bench/bench_busy.py \
	tests/bench/bench_client_outputs.py \
	tests/bench/bench_commands.py \
	tests/bench/bench_failover.py \
	tests/bench/bench_restore.py \
	tests/bench/bench_console.py \
	tests/bench/bench_history.py \
	tests/bench/bench_space.py \
	tests/bench/bench_instance.py \
	tests/bench/bench_instructions.py \
	tests/bench/bench_job_edit.py \
	tests/bench/bench_moves.py \
	tests/bench/bench_life.py \
	tests/bench/bench_error_rates.py \
	tests/bench/bench_outage.py \
	tests/bench/bench_preload.py \
	tests/bench/bench_reconcile.py \
	tests/bench/bench_render.py \
	tests/bench/bench_runs.py \
	tests/bench/bench_sandbox.py \
	tests/bench/bench_uploads.py \
	tests/bench/bench_vendor_batch.py \
	tests/bench/bench_vendor_batch_pictures.py \
	tests/bench/bench_waiting.py \
	tests/bench/console.sh \
	tests/bench/engines.py \
	tests/bench/gateway.sh \
	tests/bench/peer/application.mjs \
	tests/bench/peer/caller.mjs \
	tests/bench/peer/dbos.mjs \
	tests/bench/peer/graphile.mjs \
	tests/bench/peer/package-lock.json \
	tests/bench/peer/package.json \
	tests/bench/peer/restate.mjs \
	tests/bench/peer/temporal-workflow.mjs \
	tests/bench/peer/temporal.mjs \
	tests/bench/peer/work.mjs \
	tests/bench/portkey/gateway.mjs \
	tests/bench/portkey/mutable-headers.mjs \
	tests/bench/portkey/package.json \
	tests/bench/portkey/relay.mjs \
	tests/bench/portkey/stream-events.mjs \
	tests/bench/portkey/streams.mjs \
	tests/bench/read_task.cjs \
	tests/bench/streams.sh \
	tests/bench/waiting_sdks.cjs
