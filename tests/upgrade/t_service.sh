#!/bin/sh
# t_service.sh - a busy service of the last release, or of those that are named,
# is stopped.  The current programs take over its directory, and finish its job,
# batch and undelivered call.
set -u
srcdir=${srcdir:-.}
. "$srcdir/tests/lib/sandbox.sh"

count() { sql "SELECT count(*) FROM payonce.generation_task WHERE $1"; }
has_begun() { [ "$(count "status = 'SUCCEEDED'")" -gt 5 ]; }
has_ended() { [ "$(count "status <> 'SUCCEEDED' AND job_id IS NULL")" = 0 ]; }
own_origin() { sed -n 's/.*OPENAI_BASE_URL=\([^ ]*\)\/openai.*/\1/p' "$top/out"; }
# post PATH KEY BODY: the status of a request to the gateway
post()
{
	curl -s -m 60 -o /dev/null -w '%{http_code}' -H "Idempotency-Key: $2" \
		-H 'Content-Type: application/json' -d "$3" "$(own_origin)$1"
}
# draw KEY [BASE]
draw()
{
	post "${2:-/openai/v1}/images/generations" "$1" \
		'{"model": "gpt-image-2", "prompt": "a fox"}'
}
# large KEY: a call whose body does not travel with the claim
large()
{
	printf '{"model": "gpt-image-2", "prompt": "a fox", "note": "%s"}' \
		"$(seq -s ' ' 10000)" >"$top/large.json"
	post /openai/v1/images/generations "$1" "@$top/large.json"
}
order() { post /payonce/v1/tasks api '{"kind": "image", "input": {}}'; }
start()
{
	bin=$1/payonce
	up_diverted
	sed -i 's/^lease .*/lease = 30/' "$dir/payonce.conf"
	ask reload >/dev/null
	curl -s -d '' -o /dev/null \
		"http://127.0.0.1:$(cat "$dir/mock.port")/_mock/latency/50"
	wait_for 30 answers before
}
answers() { [ "$(draw "$1")" = 200 ]; }

slow='"mock": {"latency_ms": 600000}'
film() { ask job "$top/film.json" --dedupe film 2>/dev/null; }
left='{"model": "gpt-image-2", "prompt": "left"}'
has_count() { [ "$(count "$1")" = "$2" ]; }

# begin_work RELEASE: what the old programs leave unfinished
begin_work()
{
	# a job in its first step
	cat >"$top/film.json" <<END
{"steps": {"still": {"kind": "image", "input": {$slow}}, "clip": {"kind": "clip",
    "input": {"image_url": {"from": "still", "as": "url"}}}}}
END
	job=$(film)
	unfinished=3 open=1
	# a paid response that its caller has not received
	vendor=$(pgrep -P "$pid" -x payonce-mock)
	kill -STOP "$vendor"
	curl -s -o /dev/null -H 'Content-Type: application/json' -d "$left" \
		"$(own_origin)/openai/v1/images/generations" &
	wait_for 30 has_count "input->>'prompt' = 'left'
		AND submit_started_at IS NOT NULL" 1
	kill $! && wait $! 2>/dev/null
	kill -CONT "$vendor"
	wait_for 30 has_count "input->>'prompt' = 'left' AND status = 'SUCCEEDED'" 1
	# a batch with an attachment, whose command is interrupted
	if [ "$1" != f4d989e ]; then
		echo photo >"$top/photo.txt"
		printf '%s\n' name,image_url,mock 'done,@photo.txt,{}' \
			'open,@photo.txt,"{""latency_ms"": 600000}"' >"$top/rows.csv"
		"$bin" -c "$dir/payonce.conf" batch image "$top/rows.csv" \
			--out "$dir/pictures" --yes >/dev/null 2>&1 &
		wait_for 30 test -s "$dir/pictures/done.png"
		kill $! && wait $! 2>/dev/null
		unfinished=5 open=2
	fi
	wait_for 30 has_count "status = 'SUBMITTED'" $open
}

# finish_work RELEASE: the current programs complete it, and buy nothing again
finish_work()
{
	is 'the job again' "$(film)" "$job"
	is 'a retry of the call' "$(post /openai/v1/images/generations '' "$left")" 200
	curl -s -d '' -o /dev/null \
		"http://127.0.0.1:$(cat "$dir/mock.port")/_mock/finish"
	ask watch --job "$job" >/dev/null
	is 'the status of the job' $? 0
	[ "$1" != f4d989e ] || return 0
	ask batch image "$top/rows.csv" --out "$dir/pictures" --yes >/dev/null 2>&1
	is 'the status of the batch' $? 0
	is 'its files' "$(cd "$dir/pictures" && echo ./*.png)" './done.png ./open.png'
}

# upgrade RELEASE
upgrade()
{
	old=$("$srcdir/tests/upgrade/build-release" "$1") || exit
	dir=$top/$1 tasks=82
	start "$old"
	begin_work "$1"
	is "a call through the gateway of $1" "$(draw after)" 200
	if [ "$1" != f4d989e ]; then
		tasks=84
		is 'an order by the old task API' "$(order)" 201
		is 'a large call at the old gateway' "$(large one)" 200
	fi
	sql "SELECT payonce.enqueue('image', '{\"prompt\": \"a fox\"}')
		FROM generate_series(1, 80)" >/dev/null
	wait_for 30 has_begun
	"$build/payonce" -c "$dir/payonce.conf" migrate >"$top/said" 2>&1
	is 'the status of migrate beside it' $? 1
	is 'the hosts that it names' "$(grep -c 'running on .*pid' "$top/said")" 1
	is 'the deadlocks' "$(cat "$dir"/log/* | grep -c 'deadlock detected')" 0
	down

	start "$build"
	is 'an old idempotency key at the new gateway' "$(draw after)" 200
	is 'the same under a prefix' "$(draw after /openai_image/v1)" 200
	if [ "$1" != f4d989e ]; then
		is 'the old order again' "$(order)" 201
		is 'the large call again' "$(large one)" 200
	fi
	wait_for 60 has_ended
	finish_work "$1"
	tasks=$((tasks + unfinished))
	is 'the tasks' "$(count true)" $tasks
	is 'the charges' "$(grep -c '"charged":"0\.[0-9]*[1-9]' \
		"$dir/ledger.jsonl")" $tasks
	down
}

[ $# -gt 0 ] || set -- 76441298
for release; do
	upgrade "$release"
done
echo "$checks checks, $failures failed"
[ "$failures" = 0 ]
