#!/bin/sh
# t_half.sh - runs half.py; arguments go to unittest.
set -u
srcdir=${srcdir:-.}
. "$srcdir/tests/lib/sandbox.sh"
python3 -B "$srcdir/tests/batch/half.py" "$@"
