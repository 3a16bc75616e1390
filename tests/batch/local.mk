# tests/batch: payonce batch, retry and their pages, against a local vendor
CI_TESTS += tests/batch/t_pace.py
EXTRA_DIST += tests/batch/bench_pace.py tests/batch/metered.py tests/batch/t_pace.py
TESTS += tests/batch/t_batch.sh
CI_TESTS += tests/batch/t_text.sh
FULL_TESTS += tests/batch/t_shop.sh
CI_TESTS += tests/batch/t_outside.sh \
	tests/batch/t_workbook.sh tests/batch/t_schemas.sh
CI_TESTS += tests/batch/t_free_steps.py
EXTRA_DIST += tests/batch/t_free_steps.py
FULL_TESTS += tests/batch/t_half.sh tests/batch/t_half_wanted.sh
CI_TESTS += tests/batch/t_half_results.sh
EXTRA_DIST += tests/batch/t_half_wanted.sh tests/batch/half_wanted.py \
	tests/batch/t_half_results.sh tests/batch/half_results.py \
	tests/batch/t_half_upgrade.sh tests/batch/half_upgrade.py
EXTRA_DIST += tests/batch/t_half.sh tests/batch/half.py tests/batch/half_rig.py \
	tests/batch/bench_half.py tests/batch/bench_pictures.py \
	tests/batch/half_sdk.py
CI_TESTS += tests/batch/t_paid_once.py tests/batch/t_released_keys.py
EXTRA_DIST += tests/batch/t_paid_once.py tests/batch/t_released_keys.py
EXTRA_DIST += tests/batch/t_batch.sh tests/batch/t_shop.sh tests/batch/rig.py \
	tests/batch/batch.py tests/batch/shop.py tests/batch/pages.mjs \
	tests/batch/bench.py tests/batch/saved tests/batch/t_text.sh \
	tests/batch/text.py tests/batch/bench_text.py tests/batch/talker.py \
	tests/batch/t_outside.sh tests/batch/outside.py \
	tests/batch/t_workbook.sh tests/batch/workbook.py tests/batch/books.py \
	tests/batch/t_schemas.sh tests/batch/schemas.py \
	tests/batch/t_upgrade.sh tests/batch/upgrade.py
CI_TESTS += tests/batch/t_futile.py tests/batch/t_large.py
FULL_TESTS += tests/batch/t_large_old_host.py
EXTRA_DIST += tests/batch/t_futile.py tests/batch/t_large.py \
	tests/batch/t_large_old_host.py tests/batch/bench_large.py
FULL_TESTS += tests/batch/t_errors.sh
EXTRA_DIST += tests/batch/t_errors.sh tests/batch/errors.py
EXTRA_DIST += tests/batch/calc.sh tests/batch/calc.py
FULL_TESTS += tests/batch/t_half_old_host.py tests/batch/t_half_upgrade.sh \
	tests/batch/t_upgrade.sh tests/batch/t_upgrade_cells.sh
EXTRA_DIST += tests/batch/t_half_old_host.py
EXTRA_DIST += tests/batch/t_upgrade_cells.sh tests/batch/upgrade_cells.py
CI_TESTS += tests/batch/t_models.py
EXTRA_DIST += tests/batch/t_models.py tests/batch/painter.py
CI_TESTS += tests/batch/t_media.py tests/batch/t_export.sh
FULL_TESTS += tests/batch/t_export_calc.sh
EXTRA_DIST += tests/batch/t_media.py tests/batch/t_export.sh \
	tests/batch/t_export_calc.sh tests/batch/export.py
CI_TESTS += tests/batch/t_takes.py
EXTRA_DIST += tests/batch/t_takes.py tests/batch/gallery.py tests/batch/takes.mjs \
	tests/batch/long_page.mjs
FULL_TESTS += tests/batch/t_takes_upgrade.py
EXTRA_DIST += tests/batch/t_takes_upgrade.py
CI_TESTS += tests/batch/t_stories.py
EXTRA_DIST += tests/batch/t_stories.py tests/batch/meaning.py tests/batch/story.py
FULL_TESTS += tests/batch/t_stories_upgrade.py
EXTRA_DIST += tests/batch/t_stories_upgrade.py
