#!/bin/sh
# t_old_programs.sh - the programs of the last release beside a schema that no
# longer serves them: a live host, a frozen one, a restarted one, and a gateway.
set -u
srcdir=${srcdir:-.}
[ -n "${PAYONCE_TEST_PG:-}" ] || exec "$srcdir/tests/lib/with-pg" sh "$0"
release=76441298
# shellcheck source=tests/upgrade/scenario.sh
. "$srcdir/tests/upgrade/scenario.sh"

has_none() { [ "$(sql "SELECT count(*) FROM $1")" = 0 ]; }
has_renewed() { ! has_none "payonce.host_lease WHERE expires_at > now() + '5 s'"; }
logs() { grep -q "$1" "$dir/log/payonced.log"; }
# call PORT: a keyed call with the vendor's key; prints the request's id
call()
{
	curl -s -m 60 -H 'Idempotency-Key: call' -H 'Authorization: Key key' \
		-H 'Content-Type: application/json' -d '{"prompt": "a call"}' \
		"http://127.0.0.1:$1/fal/fal-ai/flux/dev" |
		sed -n 's/.*"request_id": *"\([^"]*\)".*/\1/p'
}
# gateway BUILD_DIRECTORY: sets $port and $gateway
gateway()
{
	# A connection in TIME_WAIT keeps the kernel from giving the port to others.
	port=$(python3 -c 'import socket; s = socket.create_server(("127.0.0.1", 0))
c = socket.create_connection(s.getsockname())
s.accept()[0].close(); print(s.getsockname()[1])')
	"$1/payonce" -c "$conf" gateway --listen "127.0.0.1:$port" \
		>"$top/gateway.$port" 2>&1 &
	gateway=$!
	wait_for 30 grep -q 'the gateway is at' "$top/gateway.$port"
}

install_old 'quote { ask = no }  find { url = {} }'
sed -i 's/^lease = 15/lease = 6/' "$conf"
start "$old"
gateway "$old"
trap 'kill -CONT $pid; kill $provider $gateway; finish' EXIT
add image first ''
wait_for 30 has first SUCCEEDED

# --- a live host is named, and keeps working ----------------------------------
dump app -s >"$top/before"
for _ in 1 2; do
	# The locks of a refused migration can outlast the lease.
	wait_for 30 has_renewed
	ask migrate >"$top/out" 2>&1
	is 'the status of migrate beside a live host' $? 1
	says "running on $(hostname) (version 0.16.0, pid $pid)"
	says 'nothing was changed'
done
dump app -s >"$top/after"
same 'what the refused migration changed' "$top/before" "$top/after"
add image second ''
wait_for 30 has second SUCCEEDED

# --- a frozen one wakes after the migration -----------------------------------
add image polled '"latency_ms": 600000'
wait_for 30 has polled SUBMITTED
add image sent '"delay_ms": 600000'
wait_for 30 curl -sf "http://$at/_mock/wait?open=1"
kill -STOP "$pid"
mock answer
add image before ''
wait_for 30 has_none 'payonce.host_lease WHERE expires_at > now()'
ask migrate >"$top/out" 2>&1
is 'the status of migrate beside a frozen host' $? 0
sql "SELECT payonce.enqueue('image', '{}', dedupe_key => 'after')" >/dev/null
kill -CONT "$pid"
wait_for 30 logs 'not claiming tasks: .* install the newer payonced'
call "$port" >"$top/id" &
caller=$!
is 'the leases' "$(sql 'SELECT count(*) FROM payonce.host_lease')" 0
kill -TERM "$pid"
wait "$pid"
pid=

# --- a restarted one refuses to start -----------------------------------------
timeout 60 "$old/payonced" -f -c "$conf" >"$top/out" 2>&1
is 'the status of the old payonced' $? 10
says 'install the newer payonced'
is 'the tasks that the old host has claimed since' "$(sql "SELECT count(*)
	FROM payonce.generation_task WHERE dedupe_key IN ('before', 'after')
	AND (status <> 'PENDING' OR lease_token IS NOT NULL)")" 0
is 'the charges so far' "$(summary charged_posts)" 4

# --- the new host finishes all, also the call at the old gateway --------------
start "$build"
wait "$caller"
kill "$gateway"
wait "$gateway"
gateway "$build"
wait_for 30 has_none "payonce.generation_task WHERE status IN ('PENDING', 'RUNNING')"
is 'a retry at the new gateway' "$(call "$port" | grep -c .)" 1
mock finish
wait_for 30 has_none "payonce.generation_task WHERE status <> 'SUCCEEDED'"
is 'the tasks' "$(sql 'SELECT count(*) FROM payonce.generation_task')" 7
is 'the charges' "$(summary charged_posts)" 7
is 'the tasks charged twice' "$(summary tasks_charged_twice)" 0
echo "$checks checks, $failures failed"
[ "$failures" = 0 ]
