# tests/preload: unchanged programs that call the vendors' own addresses
CI_TESTS += tests/preload/t_adopt.py tests/preload/t_settings.py
CI_TESTS += tests/preload/t_clients.py
FULL_TESTS += tests/preload/t_rules.py
CI_TESTS += tests/preload/t_connections.py
CI_TESTS += tests/preload/t_bypass.py
FULL_TESTS += tests/preload/t_refusals.py
CI_TESTS += tests/preload/t_protect_short.sh
FULL_TESTS += tests/preload/t_media_jobs.py tests/preload/t_protect.py
FULL_TESTS += tests/preload/t_all_clients.sh
CI_TESTS += tests/preload/t_channels.py
FULL_TESTS += tests/preload/t_host_advice.py
CI_TESTS += tests/preload/t_uploads_short.sh
FULL_TESTS += tests/preload/t_uploads.py

EXTRA_DIST += \
	tests/preload/connections.mjs \
	tests/preload/host.mjs \
	tests/preload/libraries.mjs \
	tests/preload/libraries.py \
	tests/preload/sdks.mjs \
	tests/preload/sdks.py \
	tests/preload/settings.py \
	tests/preload/t_adopt.py \
	tests/preload/t_all_clients.sh \
	tests/preload/t_bypass.py \
	tests/preload/t_channels.py \
	tests/preload/t_clients.py \
	tests/preload/t_connections.py \
	tests/preload/t_host_advice.py \
	tests/preload/t_media_jobs.py \
	tests/preload/t_protect.py \
	tests/preload/t_protect_short.sh \
	tests/preload/t_refusals.py \
	tests/preload/t_rules.py \
	tests/preload/t_settings.py \
	tests/preload/t_uploads.py \
	tests/preload/t_uploads_short.sh \
	tests/preload/uploads.mjs \
	tests/preload/uploads.py
