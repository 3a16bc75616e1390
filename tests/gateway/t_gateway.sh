#!/bin/sh
# t_gateway.sh - a request that is sent again buys nothing: by curl, and across
# the death of the gateway.
set -u
srcdir=${srcdir:-.}
. "$srcdir/tests/gateway/serve.sh"
command -v curl >/dev/null || { echo 'curl is not installed; skipped'; exit 77; }

# draw BODY OPTIONS...: the status; the answer is in $top/answer
draw()
{
	body=$1
	shift
	curl -s -o "$top/answer" -D "$top/head" -w '%{http_code}' -d "$body" \
		"$@" "$base/images/generations"
}
says()
{
	checks=$((checks + 1))
	grep -q "$1" "$top/answer" "$top/head" ||
		fail "the answer has no $1: $(head -c 500 "$top/answer")"
}
picture() { says '"b64_json": *"iVBORw0KGgo'; }
sent() { [ "$(charges)" = "$1" ]; }
finish_it() { curl -s -d '' "$mock/_mock/finish" >/dev/null; }
# slow PROMPT: its picture is done when finish_it says so
slow() { slow="{\"prompt\": \"$1\", \"mock\": {\"latency_ms\": 900000}}"; }
again()
{
	draw "$slow" >"$top/again" &
	finish_it
	wait $!
	cat "$top/again"
}

serve
sql "$(cat "$srcdir/tests/gateway/long-lease.sql")"

is 'a call' "$(draw '{"prompt": "a fox"}')" 200
picture
is 'the same once more' "$(draw '{"prompt": "a fox"}')" 200
is 'two answers that were received: charges' "$(charges)" 2

# It gives up once it is paid for, and somebody asks again.
slow 'a slow fox'
curl -s -d "$slow" "$base/images/generations" &
first=$!
wait_for 20 sent 3
kill "$first"
wait "$first"
is 'a call that gives up' $? 143
is 'the same again' "$(again)" 200
picture
says 'x-payonce-attached: yes'
ask show 3 >"$top/answer"
says 'its client sent the same again'
is 'charges' "$(charges)" 3

# The gateway dies while somebody waits.
slow 'a fox that outlives it'
draw "$slow" >"$top/first" &
first=$!
wait_for 20 sent 4
kill -KILL "$(ps -eo pid,args | awk -v c="$dir/payonce.conf" '
	index($0, c) && /payonce-gateway .*--service/ && !/awk/ { print $1; exit }')"
wait "$first"
is 'a call whose gateway died' "$(cat "$top/first")" 000
wait_for 20 serves /openai/v1/messages
is 'the same, to its successor' "$(again)" 200
picture
is 'charges' "$(charges)" 4

# It loses its database while somebody waits, and before somebody else comes.
slow 'a fox that waits on'
draw "$slow" >"$top/first" &
first=$!
wait_for 20 sent 5
cut_off()
{
	[ "$(sql "SELECT count(pg_terminate_backend(pid)) FROM pg_stat_activity
		WHERE query ~ 'payonce[.](gateway|call)_'")" = 1 ]
}
wait_for 20 cut_off
is 'a call behind that' "$(draw '{"prompt": "a new fox"}')" 200
finish_it
wait "$first"
is 'the one that waited' "$(cat "$top/first")" 200
is 'charges' "$(charges)" 6

# Nobody knows what came of it: no client asks again after a 424.
lost='{"prompt": "a lost fox", "mock": {"submit": "drop_after_read"}}'
is 'a lost answer' "$(draw "$lost")" 424
says '"code":"outcome_unknown"'
is 'asked for again' "$(draw "$lost")" 424
is 'charges' "$(charges)" 7

# Speech is a file, and has the voice in its path at ElevenLabs.
for path in audio/speech text-to-speech/another; do
	is "speech of $path" "$(curl -s -o "$top/answer" -w '%{http_code}' \
		-d '{"text": "Hello"}' "$base/$path")" 200
	is "its first bytes" "$(head -c 4 "$top/answer")" RIFF
done
is 'charges' "$(charges)" 9

# A photo is larger than what a model makes.
edit()
{
	head -c "${1}000000" /dev/urandom >"$top/photo"
	curl -s -o "$top/answer" -w '%{http_code}' -F prompt=fox \
		-F "image=@$top/photo" "$base/images/edits"
}
is 'an edit of 13 MB' "$(edit 13)" 200
is 'charges' "$(charges)" 10

ask gateway --listen 0.0.0.0:0 >"$top/answer" 2>&1
is 'a gateway for everybody' $? 2
is 'a page in a browser' "$(draw '{"prompt": "x"}' -H 'Origin: http://a')" 403
is 'no JSON' "$(draw 'prompt=x')" 400
is 'another path' "$(curl -s -o "$top/answer" -w '%{http_code}' "$base/x")" 404
says 'POST /openai/v1/images/generations'
is 'charges' "$(charges)" 10

# What is passed on brings a key for its provider where a client's would be.
sed 's:^gateway {:& pass = {"/openai/v1/messages"}:' "$dir/payonce.conf" \
	>"$dir/pass.conf"
"$bin" -c "$dir/pass.conf" gateway --add app >"$top/answer" 2>&1
is 'a client of a gateway that passes calls on' $? 13
says 'remove `pass`'

# With keys it listens to others, and each client has its own orders.
key() { sed -n 's/.* again: //p'; }
one=$(ask gateway --add app | key)
two=$(ask gateway --add other | key)
ask reload >/dev/null
refuses() { [ "$(draw 'no order' -H 'Authorization: Bearer no')" = 401 ]; }
wait_for 20 refuses
"$bin" -c "$dir/pass.conf" gateway >"$top/answer" 2>&1
is 'a gateway with keys that passes calls on' $? 1
says 'pass: expected a gateway without keys'
asks() { draw "$1" -H "$2" -H 'Idempotency-Key: order-1'; }
is 'an order of one' "$(asks '{"prompt": "1"}' "Authorization: Bearer $one")" 200
is 'the same key of another' "$(asks '{"prompt": "2"}' "x-api-key: $two")" 200
is 'the first once more' "$(asks '{"prompt": "1"}' "Authorization: Key $one")" 200
is 'another order of that key' "$(asks '{"prompt": "3"}' "api-key: $one")" 422
is 'charges' "$(charges)" 12
is 'who paid' "$(sql "SELECT string_agg(customer, ' ' ORDER BY id)
	FROM payonce.generation_task WHERE customer <> ''")" 'app other'
"$bin" -c "$dir/payonce.conf" gateway --listen 0.0.0.0:0 >"$top/all" 2>&1 &
other=$!
wait_for 20 grep -q 'the gateway is at' "$top/all"
kill "$other"

down
echo "$checks checks, $failures failures"
[ "$failures" = 0 ]
