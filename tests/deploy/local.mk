# tests/deploy: see README.md
CI_TESTS += tests/deploy/t_container.sh
EXTRA_DIST += \
	tests/deploy/README.md \
	tests/deploy/container.py \
	tests/deploy/debian \
	tests/deploy/image.py \
	tests/deploy/in-root \
	tests/deploy/systemd \
	tests/deploy/systemd-guest.sh \
	tests/deploy/t_container.sh
