#!/bin/sh
# t_undo.sh - an operator's slips can be undone, in a browser and by command.
set -u
srcdir=${srcdir:-.}
command -v chromium >/dev/null ||
	{ echo 'chromium is not installed; skipped'; exit 77; }
command -v node >/dev/null || { echo 'Node.js is not installed; skipped'; exit 77; }
# shellcheck source=tests/lib/sandbox.sh
. "$srcdir/tests/lib/sandbox.sh"
# shellcheck source=tests/lib/console.sh
. "$srcdir/tests/lib/console.sh"

# at_terminal ANSWER WORD...: the output is in $top/said
at_terminal()
{
	answer=$1
	shift
	echo "$answer" | python3 -c 'import os, pty, sys
sys.exit(os.waitstatus_to_exitcode(pty.spawn(sys.argv[1:])))' \
		"$bin" -c "$dir/payonce.conf" resolve "$@" --actor bob --note x >"$top/said"
}
said() { is "whether it said $1" "$(grep -cF -e "$1" "$top/said")" 1; }
cost_of() { sql "SELECT cost_actual FROM payonce.generation_task WHERE id = $1"; }

up_diverted
login=ann:$(account ann)
echo 'budget daily { limit = 50  per = day }' >>"$dir/payonce.conf"
patient_image
# This is the service's own console, which a reload replaces.
at=http://$(sed -n 's/^console *{.*listen *= *"\([^"]*\)".*/\1/p' "$dir/payonce.conf")
wait_for 60 curl -sf -u "$login" "$at/"
in_browser slips.mjs

# A form ends with its account, also if another one gets that name.
token=$(curl -s -u "$login" "$at/live" | sed -n 's/.*name="token" value="\([0-9a-f]*\)".*/\1/p')
posts() { [ "$(curl -s -o /dev/null -w '%{http_code}' -u "$1" -d "token=$token" "$at/confirm")" = "$2" ]; }
wait_for 60 posts "$login" 303
ask console --remove ann >/dev/null
other=ann:$(account ann)
ask reload >/dev/null
wait_for 60 posts "$login" 401
wait_for 60 posts "$other" 403

park 3 'by command'
# shellcheck disable=SC2046
set -- $(sql 'SELECT id FROM payonce.parked ORDER BY 1')
at_terminal no "$1" "$2" failed --cost 3
is 'the status after a no' $? 1
said "\$3.00 is more than ten times the estimate of \$0.03. This books \$6.00 for 2 tasks."
is 'what a no books' "$(cost_of "$1")" ''
at_terminal yes "$1" failed --cost 3
is 'what a yes books' "$(cost_of "$1")" 3
at_terminal no "$2" failed --cost 0.3
is 'ten times the estimate, without a question' "$(cost_of "$2")" 0.3
ask resolve "$3" failed --cost 3 --actor bob --note x </dev/null >/dev/null
is 'what a script books' "$(cost_of "$3")" 3
at_terminal no "$1" correct --cost 30
is 'what a refused correction books' "$(cost_of "$1")" 3
for _ in 1 2; do
	ask resolve "$@" correct --cost 0.03 --actor bob --note 'a slip' >/dev/null
	is 'the status of a correction' $? 0
done
is 'the corrections' "$(sql "SELECT count(*) FROM payonce.cost_correction WHERE actor = 'bob'")" 3
ask resolve 1 correct --cost 0 --actor bob --note x 2>"$top/said"
said 'task 1 has no amount to correct: the provider has billed it'

# A filter finds the attempts that have no bill, and leaves entered amounts alone.
unbilled() { sql 'SELECT count(*) FROM payonce.correctable_cost WHERE NOT is_entered'; }
before=$(unbilled)
at_terminal no --kind image correct --cost 0.02
said 'COUNTS AS'
ask resolve --kind image --since 1h correct --cost 0.02 --actor bob --note x --dry-run >/dev/null
is 'the unbilled attempts after a no and a dry run' "$(unbilled)" "$before"
at_terminal yes --kind image --since 1h correct --cost 0.03
is 'the corrected attempts' "$(grep -c ', attempt . is now 0.03' "$top/said")" "$before"
is 'the unbilled attempts' "$(unbilled)" 0
at_terminal yes --kind image correct --cost 0.02
said 'no such attempt was given up or requeued without a bill'
bill_agrees
login=$other
in_browser unadopt.mjs
down
echo "$checks checks, $failures failed"
[ "$failures" = 0 ]
