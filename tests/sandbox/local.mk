# tests/sandbox: `payonce sandbox` with a service's configuration
sandbox_tests = tests/sandbox/t_beside_service.py \
	tests/sandbox/t_providers.py tests/sandbox/t_runs.py \
	tests/sandbox/t_samples.py tests/sandbox/t_sdks.py \
	tests/sandbox/t_settings.py tests/sandbox/t_shop.py \
	tests/sandbox/t_trace.py tests/sandbox/t_vendor_down.py \
	tests/sandbox/t_steps.py
CI_TESTS += $(sandbox_tests)
EXTRA_DIST += $(sandbox_tests) tests/sandbox/sdks.mjs
