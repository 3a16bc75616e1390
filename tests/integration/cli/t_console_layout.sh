#!/bin/sh
# t_console_layout.sh - the console with a day's data, wide and on a phone,
# light and dark.
# With PAYONCE_PICTURES=DIR, DIR/console.png is the picture of README.md.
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
echo 'budget daily { limit = 50  per = day }' >>"$dir/payonce.conf"
patient_image
login=ann:$(account ann)
READER=eve:$(account eve --read-only)
export READER
begin_console
in_browser glance.mjs
end_console
down
echo "$checks checks, $failures failed"
[ "$failures" = 0 ]
