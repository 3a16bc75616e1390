# tests/integration/isolation: races between SQL sessions
TESTS += tests/integration/isolation/t_isolation.sh
EXTRA_DIST += \
	tests/integration/isolation/block-during-poll.spec \
	tests/integration/isolation/lost-refusal.spec \
	tests/integration/isolation/reload-during-reconnect.spec \
	tests/integration/isolation/repeat-during-purge.spec \
	tests/integration/isolation/retry-during-cancel.spec \
	tests/integration/isolation/retry-during-refusal.spec \
	tests/integration/isolation/retry-during-restore.spec \
	tests/integration/isolation/sample-during-delivery.spec \
	tests/integration/isolation/setup.sql \
	tests/integration/isolation/t_isolation.sh \
	tests/integration/isolation/twin-during-delivery.spec
