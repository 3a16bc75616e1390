#!/bin/sh
# t_half_upgrade.sh - runs half_upgrade.py for each release with vendor batches.
set -u
srcdir=${srcdir:-.}
. "$srcdir/tests/lib/sandbox.sh"
for release in bb18dbcb a806b6b2; do
	python3 -B "$srcdir/tests/batch/half_upgrade.py" $release || exit
done
