# tests/runs: programs that are killed and run again under a name
TESTS += tests/runs/t_command.py
CI_TESTS += tests/runs/t_sdks.py
FULL_TESTS += tests/runs/t_advised_commands.py tests/runs/t_published_programs.py
CI_TESTS += tests/runs/t_reruns.py tests/runs/t_tutorial.py
FULL_TESTS += tests/runs/t_background.py
CI_TESTS += tests/runs/t_media.py
FULL_TESTS += tests/runs/t_new_user.py
FULL_TESTS += tests/runs/t_listed_results.py
CI_TESTS += tests/runs/t_objects.py
FULL_TESTS += tests/runs/t_paths.py
FULL_TESTS += tests/runs/t_vendor_check.py
CI_TESTS += tests/runs/t_vendor_check_one.sh tests/runs/t_manual_picture.py
CI_TESTS += tests/runs/t_ci.py
CI_TESTS += tests/runs/t_buying_again.py
CI_TESTS += tests/runs/t_rebuy.py
FULL_TESTS += tests/runs/t_rebuy_amounts.py
CI_TESTS += tests/runs/t_expired_jobs.py
CI_TESTS += tests/runs/t_refusal_advice.py
FULL_TESTS += tests/runs/t_long_recording.py
CI_TESTS += tests/runs/t_rerun_progress_short.sh
FULL_TESTS += tests/runs/t_rerun_progress.py
CI_TESTS += tests/runs/t_advice_short.sh
FULL_TESTS += tests/runs/t_advice.py
CI_TESTS += tests/runs/t_replayed_objects.py
CI_TESTS += tests/runs/t_small_limit_short.sh
FULL_TESTS += tests/runs/t_small_limit.py
FULL_TESTS += tests/runs/t_queued_jobs.py tests/runs/t_request_bytes.py

EXTRA_DIST += \
	tests/runs/agent.mjs \
	tests/runs/caller.py \
	tests/runs/forgotten.mjs \
	tests/runs/found.mjs \
	tests/runs/main.mjs \
	tests/runs/own_jobs.py \
	tests/runs/pairs.jsonl \
	tests/runs/picture.mjs \
	tests/runs/programs.mjs \
	tests/runs/programs.py \
	tests/runs/published \
	tests/runs/t_advice.py \
	tests/runs/t_advice_short.sh \
	tests/runs/t_buying_again.py \
	tests/runs/t_rebuy_amounts.py \
	tests/runs/t_background.py \
	tests/runs/t_advised_commands.py \
	tests/runs/t_ci.py \
	tests/runs/t_command.py \
	tests/runs/t_new_user.py \
	tests/runs/t_expired_jobs.py \
	tests/runs/t_listed_results.py \
	tests/runs/t_rerun_progress.py \
	tests/runs/t_rerun_progress_short.sh \
	tests/runs/t_long_recording.py \
	tests/runs/t_media.py \
	tests/runs/t_objects.py \
	tests/runs/t_paths.py \
	tests/runs/t_published_programs.py \
	tests/runs/t_queued_jobs.py \
	tests/runs/t_manual_picture.py \
	tests/runs/t_rebuy.py \
	tests/runs/t_replayed_objects.py \
	tests/runs/t_reruns.py \
	tests/runs/t_sdks.py \
	tests/runs/t_small_limit.py \
	tests/runs/t_small_limit_short.sh \
	tests/runs/ten_calls.mjs \
	tests/runs/t_refusal_advice.py \
	tests/runs/t_tutorial.py \
	tests/runs/t_request_bytes.py \
	tests/runs/t_vendor_check.py \
	tests/runs/t_vendor_check_one.sh
