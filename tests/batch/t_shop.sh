#!/bin/sh
# t_shop.sh - runs shop.py; arguments go to unittest.
set -u
srcdir=${srcdir:-.}
. "$srcdir/tests/lib/sandbox.sh"
python3 -B "$srcdir/tests/batch/shop.py" "$@"
