#!/bin/sh
# t_isolation.sh - runs the specs of this directory with PostgreSQL's
# isolationtester.
#
# usage: t_isolation.sh [SPEC ...]
#
# Each permutation runs once to count the table reads of the step that calls
# test.interruptible(), and then once for each read, with a pause at that read.
# The specs check their results with test.expect(), so any error is a failure.
set -eu
here=$(dirname "$0")
[ -n "${PAYONCE_TEST_PG:-}" ] || exec "$here/../../lib/with-pg" "$0" "$@"
[ $# -gt 0 ] || set -- "$here"/*.spec

tester=$PGBIN/../lib/pgxs/src/test/isolation/isolationtester
[ -x "$tester" ] || { echo "SKIP: $tester is not installed"; exit 77; }

sql() { "$PGBIN/psql" -XqAt -v ON_ERROR_STOP=1 "$@"; }

# repeat SPEC PERMUTATION COUNT: leaves the tester's output in $out.
repeat()
{
	out=$({ grep -v '^permutation' "$1"; yes "$2" | head -n "$3"; } |
		"$tester" "$PAYONCE_TEST_PG" 2>&1) &&
		! echo "$out" | grep -q ERROR
}

explore()
{
	sql -c 'ALTER SEQUENCE test.pause_at RESTART'
	repeat "$1" "$2" 1 || return
	reads=$(sql -c 'SELECT last_value FROM test.reads')
	[ "$reads" -eq 0 ] || repeat "$1" "$2" "$reads" || return
	# If no step has waited, no race was tested.
	echo "$out" | grep -q '<waiting'
}

./payonce -d "$PAYONCE_TEST_PG dbname=postgres" migrate >/dev/null
sql -f "$here/../../lib/claim.sql" -f "$here/setup.sql"

status=0
for spec; do
	while read -r permutation; do
		if explore "$spec" "$permutation"; then
			echo "ok: ${spec##*/}: $permutation ($reads reads)"
		else
			echo "FAIL: ${spec##*/}: $permutation"
			echo "$out" | grep ERROR || echo "$out"
			status=1
		fi
	done <<-END
	$(grep '^permutation' "$spec")
	END
done
exit $status
