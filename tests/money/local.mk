# tests/money: see doc/COSTS.md
CI_TESTS += tests/money/t_money.py
FULL_TESTS += tests/money/t_recorded.py
CI_TESTS += tests/money/t_sdk.py
CI_TESTS += tests/money/t_content.py tests/money/t_renewal.py
CI_TESTS += tests/money/t_history.py tests/money/t_billed_errors.py
EXTRA_PROGRAMS += tests/money/list_costs
TEST_HELPERS += tests/money/list_costs
# With two targets, this adds to automake's rule instead of replacing it.
tests/money/t_money.py.log tests/money/t_money.py.trs: tests/money/list_costs
tests_money_list_costs_LDADD = $(LIBS_CONFIG) $(LIBS_PROVIDER) $(LIBS_COMMON)
CI_TESTS += tests/money/t_corrections.py tests/money/t_estimates.py
CI_TESTS += tests/money/t_reloads.py tests/money/t_wakeups.py
CI_TESTS += tests/money/t_customer_fairness.py tests/money/t_wrong_entries.py
CI_TESTS += tests/money/t_new_models.py
tests/money/t_new_models.py.log tests/money/t_new_models.py.trs: \
	tests/money/list_costs

EXTRA_DIST += \
	tests/money/history.sql \
	tests/money/package.json \
	tests/money/reference.mjs \
	tests/money/t_agreement.py \
	tests/money/t_billed_errors.py \
	tests/money/t_bills.py \
	tests/money/t_catalog.py \
	tests/money/t_compaction.py \
	tests/money/t_content.py \
	tests/money/t_corrections.py \
	tests/money/t_estimates.py \
	tests/money/t_fees.py \
	tests/money/t_attempt_lookups.py \
	tests/money/t_free_failures.py \
	tests/money/t_guesses.py \
	tests/money/t_history.py \
	tests/money/t_lengths.py \
	tests/money/t_limits.py \
	tests/money/t_media.py \
	tests/money/t_money.py \
	tests/money/t_customer_fairness.py \
	tests/money/t_new_models.py \
	tests/money/t_prices.py \
	tests/money/t_recorded.py \
	tests/money/t_reloads.py \
	tests/money/t_renewal.py \
	tests/money/t_sdk.py \
	tests/money/t_wrong_entries.py \
	tests/money/t_stated_bills.py \
	tests/money/t_tools.py \
	tests/money/t_true_bounds.py \
	tests/money/t_unbounded.py \
	tests/money/t_wakeups.py
