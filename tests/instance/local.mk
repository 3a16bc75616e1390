# tests/instance: the private instance of --real-money, and the bundle
CI_TESTS += tests/instance/t_instance.py tests/instance/t_state_directories.py
FULL_TESTS += tests/instance/t_proxy.py
FULL_TESTS += tests/instance/t_shared_instance.py
CI_TESTS += tests/instance/t_ownership.py
FULL_TESTS += tests/instance/t_folders.py
FULL_TESTS += tests/instance/t_bundle.py tests/instance/t_kills.py
CI_TESTS += tests/instance/t_readme.py
FULL_TESTS += tests/instance/t_quotes.py
CI_TESTS += tests/instance/t_limits.py tests/instance/t_fees.py
CI_TESTS += tests/instance/t_signed_urls.py
FULL_TESTS += tests/instance/t_container.py
FULL_TESTS += tests/instance/t_missing_features.py
FULL_TESTS += tests/instance/t_file_systems.py
FULL_TESTS += tests/instance/t_purges.py
CI_TESTS += tests/instance/t_collection.py
CI_TESTS += tests/instance/t_totals.py
FULL_TESTS += tests/instance/t_collection_ends.py
# It builds programs of its own, which have no sanitizer.
UNSANITIZED_TESTS = tests/instance/t_bundle.py
# It needs seccomp, and hides /proc, without which ASan cannot run.
UNSANITIZED_TESTS += tests/instance/t_missing_features.py
CI_TESTS += tests/instance/t_overbilling.py
CI_TESTS += tests/instance/t_fake_ip.py
FULL_TESTS += tests/instance/t_environment.py
FULL_TESTS += tests/instance/t_pg_upgrade.py

EXTRA_DIST += \
	tests/instance/t_bundle.py \
	tests/instance/t_collection.py \
	tests/instance/t_collection_ends.py \
	tests/instance/t_container.py \
	tests/instance/t_environment.py \
	tests/instance/t_fake_ip.py \
	tests/instance/t_fees.py \
	tests/instance/t_file_systems.py \
	tests/instance/t_folders.py \
	tests/instance/t_instance.py \
	tests/instance/t_kills.py \
	tests/instance/t_limits.py \
	tests/instance/t_minimal_root.py \
	tests/instance/t_missing_features.py \
	tests/instance/t_overbilling.py \
	tests/instance/t_ownership.py \
	tests/instance/t_pg_upgrade.py \
	tests/instance/t_proxy.py \
	tests/instance/t_purges.py \
	tests/instance/t_quotes.py \
	tests/instance/t_readme.py \
	tests/instance/t_shared_instance.py \
	tests/instance/t_signed_urls.py \
	tests/instance/t_state_directories.py \
	tests/instance/t_totals.py \
	tests/instance/without.py
