#!/bin/sh
# t_purge.sh - payonce purge: what ended long ago goes with its files, and what
# somebody may still need stays; the money is counted as before.
set -u
srcdir=${srcdir:-.}
. "$srcdir/tests/lib/sandbox.sh"

files() { find "$dir/state/artifacts" -mindepth 1 -maxdepth 1 -name "$1.*" |
	wc -l; }
purge()
{
	ask purge "$@" >"$top/told" 2>&1
	is "the status of purge $*" $? "$wanted"
}
told()
{
	checks=$((checks + 1))
	grep -q -- "$1" "$top/told" || fail "no \"$1\" in: $(cat "$top/told")"
}
# age IDS: these tasks are of half a year ago
age()
{
	sql "SET session_replication_role = replica;
		UPDATE payonce.generation_task SET created_at = created_at -
		interval '180 days', finished_at = finished_at - interval
		'180 days' WHERE id IN ($1)"
}
left() { sql 'SELECT string_agg(id::text, $$ $$ ORDER BY id) FROM
	payonce.generation_task'; }
image() { ask enqueue image "$1" --wait >/dev/null 2>&1; }

up
image '{"prompt": "1: an old fox"}'
image '{"prompt": "2: a lost fox", "mock": {"submit": "drop_after_read"}}'
image '{"prompt": "3: a fox of yesterday"}'
echo '{"steps": {"still": {"kind": "image"}, "clip": {"kind": "clip",
	"input": {"image_url": {"from": "still", "as": "url"}}}}}' |
	ask job - >/dev/null
ask watch --job 1 >/dev/null
image '{"prompt": "6: a fox that was bought twice", "mock": {"submit":
	"drop_after_read", "once": true}}'
ask resolve 6 requeue --force --actor ann --note 'not there' >/dev/null
ask watch 6 >/dev/null
image '{"prompt": "7: a fox on another host"}'
sql "UPDATE payonce.task_event SET host = 'elsewhere' WHERE task_id = 7"
is 'the tasks' "$(left)" '1 2 3 4 5 6 7'

wanted=2
purge
told 'older-than is missing'
purge --older-than soon
told 'must be an age such as 90d'
purge --older-than 1h
told 'must be more than a day, and "1h" is 3600 seconds'
purge --task 1 --customer ann
told 'only one of'
purge --task one
purge --task 1 --store
told 'needs a store'
wanted=1
purge --task 99
told 'no such task'
purge --customer nobody
told 'has no tasks'

age 1,2,4,6,7
money=$(ask cost)
wanted=0
purge --older-than 90d --dry-run
told '^2 tasks would be deleted'
is 'the tasks after a dry run' "$(left)" '1 2 3 4 5 6 7'
is 'the folders of task 1' "$(files 1)" 1
purge --older-than 90d
told '^2 tasks were deleted'
is 'the folders of task 1' "$(files 1)" 0
# parked; young; a step whose job has a young one; money that only its past
# attempt knows
is 'the tasks that stay' "$(left)" '2 3 4 5 6'
is 'the folders of task 4' "$(files 4)" 1

age 5
purge --older-than 90d
told '^2 tasks were deleted'
is 'the tasks without the job' "$(left)" '2 3 6'
is 'the jobs' "$(sql 'SELECT count(*) FROM payonce.job')" 0
is 'what is left of their stories' "$(sql 'SELECT count(*) FROM
	payonce.task_event WHERE task_id IN (1, 4, 5)')" 0
is 'what was spent' "$(ask cost)" "$money"

# Whoever cannot remove the files keeps the tasks.
[ "$(id -u)" = 0 ] || echo 'SKIP: some checks need root'
if [ "$(id -u)" = 0 ]; then
	age 3
	chown root "$dir/state/artifacts"
	chmod 755 "$dir/state/artifacts"
	setpriv --reuid=postgres --regid=postgres --clear-groups "$bin" -c \
		"$dir/payonce.conf" purge --older-than 90d >"$top/told" 2>&1
	is 'the status of somebody else' $? 1
	told 'cannot remove'
	is 'the tasks whose files stay' "$(left)" '2 3 6'
	chown postgres "$dir/state/artifacts"
fi
down
echo "$checks checks, $failures failures"
[ "$failures" = 0 ]
