#!/bin/sh
# t_from_76441298.sh - the upgrade in place from 0.16.0.
set -u
srcdir=${srcdir:-.}
[ -n "${PAYONCE_TEST_PG:-}" ] || exec "$srcdir/tests/lib/with-pg" sh "$0"
release=76441298
# shellcheck source=tests/upgrade/scenario.sh
. "$srcdir/tests/upgrade/scenario.sh"

install_old "cost { price = {'fal-ai/flux/dev: 2'} }  quote { ask = no }
	find { url = {} }"
work_old
kill_old
# This release's views need these.
sql 'GRANT EXECUTE ON FUNCTION payonce.count_open TO analyst;
	GRANT EXECUTE ON FUNCTION payonce.silent_sender, payonce.carrier_of, payonce.task_cause,
		payonce.has_free_step, payonce.unwanted, payonce.parked_explanation TO guest'
is "the guest's view before the upgrade" "$(sql 'SET ROLE guest; SELECT count(advice)
	FROM advice')" 1
refuse_to_serve
upgrade '^function_set'
finish_new
