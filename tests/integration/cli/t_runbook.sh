#!/bin/sh
# t_runbook.sh - each command of doc/RUNBOOK.md, in the trouble that it is for.
# The sandbox is the service; what the page calls by the place of an installed
# payonce lies in its folder.
set -u
srcdir=${srcdir:-.}
. "$srcdir/tests/lib/sandbox.sh"
page=$top/RUNBOOK.md
# A fenced block is a sample of output.
sed '/^```/,/^```/d' "$srcdir/doc/RUNBOOK.md" >"$page"
host=nobody
there=
sections=0

# A host that is no sandbox is set up in t_setup.sh; here the string counts.
payonce()
{
	if [ "$1" = setup ]; then
		while [ $# -gt 1 ]; do shift; done
		"$bin" -d "$1" migrate
	else
		ask "$@"
	fi
}
service()
{
	case $2 in
	restart) down && up ;;
	stop) down ;;
	start) up ;;
	esac
}

# try HEADING [PAGE]: its commands, one after another; the last one's words are
# kept.  The page is the runbook, unless another is named.
try()
{
	[ $# = 2 ] || sections=$((sections + 1))
	sed '/^```/,/^```/d' "$srcdir/doc/${2:-RUNBOOK.md}" |
		sed -n "/^## $1/,/^## /s/^    //p" | sed -e "s|HOST|$host|" \
		-e "s|/etc/payonce/secrets|$dir/secrets|" -e "s|new.key|$top/&|" \
		-e "s|/var/lib/payonce|$dir/state|" -e "s|/new/place|$top/moved|" \
		-e "s|host=DB|host=$there|" -e 's|ADMIN|admin|' \
		-e "s| pgpass | $top/pgpass |" -e "s|pay.sql|$top/&|" \
		>"$top/commands"
	checks=$((checks + 1))
	[ -s "$top/commands" ] || fail "no commands under \"$1\""
	while IFS= read -r line <&3; do
		eval "$line" >"$top/told" 2>&1 </dev/null
		status=$?
		is "the status of \"$line\"" $status 0
		[ $status = 0 ] || cat "$top/told"
	done 3<"$top/commands"
}
told()
{
	checks=$((checks + 1))
	grep -q -- "$1" "$top/told" || fail "no \"$1\" in: $(cat "$top/told")"
}
is_told()	# WORDS: payonce status says so
{
	ask status >"$top/told" && grep -q -- "$1" "$top/told"
}
image() { ask enqueue image "$@"; }
lost='{"mock": {"submit": "drop_after_read"}}'
mock() { curl -s -o /dev/null -X POST -d '' "http://127.0.0.1:$(cat "$dir/mock.port")/_mock/$1"; }

PAYONCE_CONF=$dir/payonce.conf
export PAYONCE_CONF
up
sed -n '1,/^## /s/^    //p' "$page" >"$top/commands"
is 'the first commands' "$(paste -s -d, "$top/commands")" \
	'payonce status,payonce doctor'
payonce status >/dev/null
is 'the status of payonce status' $? 0

try 'Stop all spending'
told 'claimed again: .*image'

# --- an outage holds the kind, and parks its probe ------------------------------------
for n in 1 2 3 4; do
	image "$lost" >/dev/null
done
wait_for 20 is_told '^alarm image is held'
wait_for 20 is_told 'image .* 4  '
told 'next: it resumes by itself when the provider responds'
# the answer cannot come any more: a day has passed
sql "SET session_replication_role = replica; UPDATE payonce.generation_task
	SET send_until = now() - interval '1 day'"
try 'Tasks are parked'
told '4 parked tasks, at risk: \$0.12'
told 'task 3 would be pending'
try 'A vendor is down'

# --- a key that was withdrawn ----------------------------------------------------------
mock key/a-new-key
id=$(image '{"prompt": "a fox that waits for a key"}')
wait_for 20 is_told 'Held by .* (account)'
# whichever host has met it
sql "UPDATE payonce.kind_hold SET by_host = 'another/1'"
wait_for 20 is_told 'Held by another/1 (account)'
wait_for 20 is_told '^failing'
try 'Requests keep failing'
told 'submit: http 401'
DATABASE_URL="host=$dir/run port=5432 user=payonce dbname=payonce"
export DATABASE_URL
try 'Vendor batches' reference/FINDINGS.md
told 'carrier | kind | status'
echo a-new-key >"$top/new.key"
try 'A key is refused'
checks=$((checks + 1))
ask watch "$id" >/dev/null || fail 'the new key does not help'

# --- another model ------------------------------------------------------------------------
id=$(image '{"prompt": "a fox", "mock": {"submit": "status:404"}}')
ask watch "$id" >/dev/null 2>&1
cp "$dir/payonce.conf" "$top/before"
sed -i '/^kind image/s|flux/dev|flux/schnell|' "$dir/payonce.conf"
try "Changing a kind"
ask retry "$id" --yes >/dev/null 2>&1
id=$(sql "SELECT payonce.latest_retry($id)")
ask watch "$id" >/dev/null 2>&1
is "the retry's model" "$(sql "SELECT model FROM payonce.generation_task
	WHERE id = $id")" fal-ai/flux/schnell
cat "$top/before" >"$dir/payonce.conf"

# --- a store that refuses what it gets ---------------------------------------------------
(umask 077 && echo id:secret >"$dir/secrets/store")
chown --reference="$dir/secrets/fal" "$dir/secrets/store"
echo "store { url = \"http://127.0.0.1:$(cat "$dir/mock.port")/films\" }" \
	>>"$dir/payonce.conf"
ask reload >/dev/null
id=$(image '{"prompt": "a fox for the store"}')
wait_for 20 is_told '^alarm 1 finished of kind image, '
told 'Its response: http 4'
sed -i '/^store {/d' "$dir/payonce.conf"
try 'Object storage rejects uploads'
checks=$((checks + 1))
ask watch "$id" >/dev/null || fail 'it still waits for the store'

# --- no room for a receipt ----------------------------------------------------------------
[ "$(id -u)" = 0 ] || echo 'SKIP: some checks need root'
if [ "$(id -u)" = 0 ]; then
	down
	mv "$dir/state" "$top/small"
	mkdir "$dir/state"
	mount -t tmpfs -o size=4m,mode=700 none "$dir/state" && trap \
		'umount -l "$dir/state"; finish' EXIT
	cp -a "$top/small/." "$dir/state"
	chown postgres "$dir/state"
	up
	cat /dev/zero >"$dir/state/filler" 2>/dev/null
	id=$(image '{"prompt": "a fox without room"}')
	wait_for 20 is_told 'receipt'
fi
try 'The disk is full'
told '^0 tasks were deleted'
rm -f "$dir/state/filler"
checks=$((checks + 1))
ask watch "$id" >/dev/null || fail 'there is room, and nothing goes on'
if [ "$(id -u)" = 0 ]; then
	down
	rm -rf "$top/small"
	cp -a "$dir/state" "$top/small"
	umount "$dir/state"
	rmdir "$dir/state"
	mv "$top/small" "$dir/state"
	trap finish EXIT
	up
fi

# Another host is another folder, since that says who it is.
new_host()
{
	down
	mv "$dir/state" "$top/$1"
	up
	host=$(cat "$dir/state/host_id")
}
# gone HOST: nobody has seen it for an hour
gone()
{
	wait_for 20 is_told "$host"
	sql "UPDATE payonce.host SET seen_at = now() - interval '1 hour'
		WHERE owner = '$host'"
}

# --- a copy of the database from before a payment, and a host that is lost ------------------
new_host here
down
rm -rf "$dir/state"		# this one does not come back
mv "$top/here" "$dir/state"
cp -a "$dir/pg" "$top/copy"
up
image '{"prompt": "a fox that is forgotten"}' --wait >/dev/null
bill=$(wc -l <"$dir/ledger.jsonl")
down
rm -rf "$dir/pg"
mv "$top/copy" "$dir/pg"
up
gone
try 'After a restore'
is 'the bill' "$(wc -l <"$dir/ledger.jsonl")" "$bill"

# --- its files are gone with it -----------------------------------------------------------------
id=$(image '{"prompt": "a fox on a host that burns"}')
ask watch "$id" >/dev/null
burnt=$(cat "$dir/state/host_id")
new_host burnt
here=$host
host=$burnt
id=$(ask enqueue render --after "$id")
gone
try 'A host is gone for good'
checks=$((checks + 1))
ask watch "$id" >/dev/null
is 'the host that ran the step' "$(sql "SELECT DISTINCT host FROM
	payonce.task_event WHERE task_id = $id AND host IS NOT NULL")" "$here"

# --- a planned move, and a new version ---------------------------------------------------------
try 'Moving a host' reference/CLUSTERS.md
checks=$((checks + 1))
[ -d "$top/moved/receipts" ] || fail 'the receipts did not move along'
try 'Upgrade a service' UPGRADING.md
image '{"prompt": "a fox at the end"}' --wait >/dev/null
is 'the status of a picture after all that' $? 0

# --- another server, whose administrator is no superuser ----------------------------------------
mkfifo "$top/end"
"$srcdir/tests/lib/with-pg" sh -c 'echo "$PGHOST" >"$0"; cat "$1"' \
	"$top/there" "$top/end" &
managed=$!
wait_for 60 [ -s "$top/there" ] || exit 1
exec 4>"$top/end"	# the server ends when this is closed
there=$(cat "$top/there")
roles() { psql -X -q -A -t "host=$there user=postgres dbname=postgres" -c "$1"; }
roles 'CREATE ROLE admin LOGIN CREATEROLE CREATEDB'
echo '*:*:*:*:SECRET' >"$top/pgpass"
try 'Managed PostgreSQL' DEPLOYMENT.md
is 'the roles that stay' "$(roles "SELECT string_agg(rolname, ',' ORDER BY
	rolname) FROM pg_roles WHERE rolname !~ '^pg_'")" admin,pay,postgres,shop
checks=$((checks + 1))
grep -q 'CREATE TABLE payonce.generation_task' "$top/pay.sql" ||
	fail 'the dump has no tasks'
exec 4>&-
wait "$managed"
# tests/application/manual.mjs runs the sections on keys and backups.  Five have
# no block of commands: the alerts, the console, local programs, the reference,
# and results, which tests/gateway/t_vendor_waits.py follows.
is 'the sections' $((sections + 7)) "$(grep -c '^## ' "$page")"
down
echo "$checks checks, $failures failures"
[ "$failures" = 0 ]
