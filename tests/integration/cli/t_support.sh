#!/bin/sh
# t_support.sh - in a browser, stale forms are refused, and support finds what became of an order.
set -u
srcdir=${srcdir:-.}
command -v chromium >/dev/null ||
	{ echo 'chromium is not installed; skipped'; exit 77; }
command -v node >/dev/null || { echo 'Node.js is not installed; skipped'; exit 77; }
# shellcheck source=tests/lib/sandbox.sh
. "$srcdir/tests/lib/sandbox.sh"
# shellcheck source=tests/lib/console.sh
. "$srcdir/tests/lib/console.sh"

up_diverted
patient_image
login=ann:$(account ann)
begin_console
in_browser stale.mjs
in_browser support.mjs
end_console
down
echo "$checks checks, $failures failed"
[ "$failures" = 0 ]
