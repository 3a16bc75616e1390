#!/bin/sh
# t_text.sh - runs text.py; arguments go to unittest.
set -u
srcdir=${srcdir:-.}
. "$srcdir/tests/lib/sandbox.sh"
python3 -B "$srcdir/tests/batch/text.py" "$@"
