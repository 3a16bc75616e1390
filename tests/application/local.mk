# tests/application: the example studio, and the page that follows it
CI_TESTS += tests/application/t_service.sh tests/application/t_developer.sh
FULL_TESTS += tests/application/t_studio.mjs tests/application/t_charges.mjs
EXTRA_DIST += tests/application/manual.mjs tests/application/studio.mjs \
	tests/application/orders.ts tests/application/t_charges.mjs \
	tests/application/t_developer.sh \
	tests/application/t_service.sh tests/application/t_studio.mjs
CI_TESTS += tests/application/t_shop.py tests/application/t_client_edits.py
EXTRA_DIST += tests/application/t_shop.py tests/application/t_client_edits.py
FULL_TESTS += tests/application/t_film.py
EXTRA_DIST += tests/application/t_film.py
CI_TESTS += tests/application/t_clients.py tests/application/t_client_calls.py \
	tests/application/t_client_types.py
FULL_TESTS += tests/application/t_client_runtimes.py
EXTRA_DIST += tests/application/t_clients.py tests/application/t_client_calls.py \
	tests/application/t_client_runtimes.py tests/application/t_client_types.py \
	tests/application/clients/runtime.mjs tests/application/clients/runtime.py \
	tests/application/clients/driver.mjs tests/application/clients/driver.py \
	tests/application/clients/orders.py tests/application/clients/orders.ts
