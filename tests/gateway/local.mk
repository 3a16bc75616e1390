# tests/gateway: what sends a request again by itself, against `payonce gateway`
EXTRA_PROGRAMS += tests/gateway/check_gateway
TESTS += \
	tests/gateway/check_gateway \
	tests/gateway/t_gateway.sh
TESTS += tests/gateway/t_keys.py tests/gateway/t_routing.py
CI_TESTS += tests/gateway/t_clients.sh
CI_TESTS += tests/gateway/t_stopping.py
CI_TESTS += tests/gateway/t_fairness.py tests/gateway/t_fal_polls.py
TESTS += tests/gateway/t_api_costs.py tests/gateway/t_api_groups.py
CI_TESTS += tests/gateway/t_erase.py
CI_TESTS += tests/gateway/t_other_server.py
CI_TESTS += tests/gateway/t_large.py tests/gateway/t_launcher.py
TESTS += tests/gateway/t_joint_admission.py tests/gateway/t_runs.py
TESTS += tests/gateway/t_api.py tests/gateway/t_callbacks.py \
	tests/gateway/t_record_replay.py
FULL_TESTS += tests/gateway/t_addresses.py
CI_TESTS += tests/gateway/t_callback_kills.py
CI_TESTS += tests/gateway/t_hosts.py tests/gateway/t_reuse.py
CI_TESTS += tests/gateway/t_spare_connections.py
CI_TESTS += tests/gateway/t_outages.py tests/gateway/t_vendor_waits.py
CI_TESTS += tests/gateway/t_webhook_clients.py tests/gateway/t_client_leaks.py
CI_TESTS += tests/gateway/t_refusals.py tests/gateway/t_repeated_key.py
CI_TESTS += tests/gateway/t_providers.py tests/gateway/t_vendors.py
CI_TESTS += tests/gateway/t_provider_files.py
CI_TESTS += tests/gateway/t_promised_media.py
CI_TESTS += tests/gateway/t_pictures.py tests/gateway/t_late_results.py
FULL_TESTS += tests/gateway/t_moved_state.py
FULL_TESTS += tests/gateway/t_recorded.py
CI_TESTS += tests/gateway/t_sdks.py tests/gateway/t_proxy.py
TESTS += tests/gateway/t_choice.py tests/gateway/t_reads.py
CI_TESTS += tests/gateway/t_statements.py tests/gateway/t_timers.sh
FULL_TESTS += tests/gateway/t_resuming.py
gateway_clients = \
	tests/gateway/clients/accounts.mjs \
	tests/gateway/clients/ai.mjs \
	tests/gateway/clients/anthropic.mjs \
	tests/gateway/clients/bill.mjs \
	tests/gateway/clients/fal.mjs \
	tests/gateway/clients/openai.mjs \
	tests/gateway/clients/package-lock.json \
	tests/gateway/clients/package.json \
	tests/gateway/clients/passed.mjs \
	tests/gateway/clients/record.mjs \
	tests/gateway/clients/replicate.mjs \
	tests/gateway/clients/trouble.mjs \
	tests/gateway/clients/webhooks.mjs

clean-local: clean-clients
.PHONY: clean-clients
clean-clients:
	-rm -rf tests/gateway/clients/node_modules
	-rm -f tests/gateway/clients/npm.log
	-test '$(srcdir)' = . || rm -rf tests/gateway/clients
TESTS += tests/gateway/t_ended_tasks.py
CI_TESTS += tests/gateway/t_recovered_results.py
if SANITIZER
CI_TESTS += tests/gateway/t_sanitizer_reports.py
endif

EXTRA_DIST += \
	$(gateway_clients) \
	tests/gateway/long-lease.sql \
	tests/gateway/sent.txt \
	tests/gateway/serve.sh \
	tests/gateway/t_addresses.py \
	tests/gateway/t_api.py \
	tests/gateway/t_api_costs.py \
	tests/gateway/t_api_groups.py \
	tests/gateway/t_callback_kills.py \
	tests/gateway/t_callbacks.py \
	tests/gateway/t_choice.py \
	tests/gateway/t_clients.sh \
	tests/gateway/t_ended_tasks.py \
	tests/gateway/t_erase.py \
	tests/gateway/t_record_replay.py \
	tests/gateway/t_fal_polls.py \
	tests/gateway/t_gateway.sh \
	tests/gateway/t_hosts.py \
	tests/gateway/t_joint_admission.py \
	tests/gateway/t_keys.py \
	tests/gateway/t_large.py \
	tests/gateway/t_launcher.py \
	tests/gateway/t_moved_state.py \
	tests/gateway/t_other_server.py \
	tests/gateway/t_promised_media.py \
	tests/gateway/t_pictures.py \
	tests/gateway/t_late_results.py \
	tests/gateway/t_provider_files.py \
	tests/gateway/t_providers.py \
	tests/gateway/t_reads.py \
	tests/gateway/t_recorded.py \
	tests/gateway/t_recovered_results.py \
	tests/gateway/t_refusals.py \
	tests/gateway/t_repeated_key.py \
	tests/gateway/t_resuming.py \
	tests/gateway/t_reuse.py \
	tests/gateway/t_routing.py \
	tests/gateway/t_proxy.py \
	tests/gateway/t_runs.py \
	tests/gateway/t_sanitizer_reports.py \
	tests/gateway/t_sdks.py \
	tests/gateway/t_spare_connections.py \
	tests/gateway/t_statements.py \
	tests/gateway/t_stopping.py \
	tests/gateway/t_timers.sh \
	tests/gateway/t_outages.py \
	tests/gateway/t_fairness.py \
	tests/gateway/t_vendor_waits.py \
	tests/gateway/t_webhook_clients.py \
	tests/gateway/t_client_leaks.py \
	tests/gateway/t_vendors.py
