#!/bin/sh
# t_try.sh - payonce try: the request, what an answer means, a free question
# about the key, and one real request, to the mock provider.  The examples of
# the manual page are tried as well.
set -u
srcdir=${srcdir:-.}
. "$srcdir/tests/lib/cli.sh"

top=$(cd "$srcdir" && pwd)
"${top_builddir:-.}/payonce-mock" -p 0 -P "$dir/port" -l "$dir/ledger" -k good \
	>"$dir/mock" 2>&1 &
mock=$!
trap 'kill $mock; rm -rf "$dir"' EXIT
n=0
while [ ! -s "$dir/port" ] && [ $n -lt 450 ]; do n=$((n + 1)); sleep 0.1; done
port=$(cat "$dir/port")

mkdir -m 700 "$dir/secrets"
echo good >"$dir/secrets/fal"
echo bad >"$dir/secrets/wrong"
echo good >"$dir/secrets/away"
chmod 600 "$dir/secrets/"*
cat >"$dir/payonce.conf" <<END
worker_path = /bin/true
secrets_dir = $dir/secrets
providers   = {'$top/etc/providers.d/*.conf'}
provider fal {
	base  = "http://127.0.0.1:$port/fal"
	hosts = {"127.0.0.1:$port"}
	key_check = 'http://127.0.0.1:$port/_mock/summary'
}
provider wrong {
	like = fal
	key_check = '/a/b/requests/none/status'
}
provider away {
	like = fal
	base = "http://127.0.0.1:1"
	key_check = '/'
}
kind picture { provider = fal  model = "fal-ai/flux/dev" }
END
export PAYONCE_CONF="$dir/payonce.conf"

# without a database
try()
{
	wanted=$1
	shift
	called="try $*"
	(cd "$dir" && timeout 30 "$bin" try "$@" >"$dir/out" 2>"$dir/err" \
		</dev/null)
	got=$?
	checks=$((checks + 1))
	[ "$got" = "$wanted" ] ||
		fail "payonce $called: exit $got, wanted $wanted"
}
bin=$(cd "$(dirname "$bin")" && pwd)/payonce

# ---- the request -----------------------------------------------------------
try 0 picture --input '{"prompt": "a fox"}'
out "^POST http://127.0.0.1:$port/fal/fal-ai/flux/dev\$"
out '^Authorization: Key \*\*\*$'
out '^{"prompt":"a fox"}$'
try 1 fal
err '{model}: the task has none'
err 'next: give what is missing by --input or --model'
try 2 pictur
err 'there is no kind or provider "pictur"'
try 2 picture --key --live
err 'mutually exclusive'

# ---- what an answer means --------------------------------------------------
printf 'HTTP/1.1 200 OK\r\nx: y\r\n\r\n{"request_id": "r1"}' >"$dir/a"
try 0 picture --answer a
out '^accepted: '
out '^  id  *r1$'
out "^  next  *GET http://127.0.0.1:$port/fal/fal-ai/flux/requests/r1/status\$"
echo '{"detail": "no such thing"}' >"$dir/a"
try 0 picture --answer a --status 404
out '^rejected: nothing was bought'
line=$(grep -n 'rejected_if = ' "$top/etc/providers.d/fal.conf" | cut -d: -f1)
out "submit.rejected_if = '404 /detail'  (.*/fal.conf:$line)"
out '^  error  *no such thing$'
try 0 picture --answer a --status 503
out '^unclear: it may have been billed'
out 'no rule in the file matches it'
try 0 picture --answer a --status 429 --header 'Retry-After: 7' --json
out '^{"class":"unclear",.*"wait":"7 seconds".*}$'
echo '{"status": "COMPLETED"}' >"$dir/a"
try 0 picture --answer a --to poll --id r1
out '^done: '
out "^  next  *GET .*/fal/fal-ai/flux/requests/r1\$"
try 1 picture --answer none
err 'none: No such file'
try 2 picture --answer a --to pol
err 'there is no request "pol"; did you mean "poll"?'

# ---- the key, for free -----------------------------------------------------
try 0 picture --key
out '^fal accepts the key fal$'
try 1 wrong --key
err 'wrong refuses the key wrong: HTTP 401'
try 2 away --key
err 'no response: '
try 1 openai --key
err 'no key in .*/secrets/openai'

# ---- one real request ------------------------------------------------------
try 2 picture --live
err 'there is no terminal to confirm it'
checks=$((checks + 1))
[ ! -s "$dir/ledger" ] || fail "something was bought without a yes"
try 0 picture --live --yes --input '{"prompt": "a fox"}'
out '^accepted: '
out '^done: '
file=$(tail -n 1 "$dir/out")
is "the type of the file" "$(head -c 4 "$file" | tail -c 3)" PNG
is "requests that were billed" "$(wc -l <"$dir/ledger")" 1
for kept in submit poll result; do
	try 0 picture --answer "payonce-try/fal/$kept.http" --to "$kept"
done
out '^done: '

# ---- the examples of provider.conf(5) --------------------------------------
awk -v dir="$dir" '/^provider acme/ { n++; is_in = 1 }
	is_in { gsub(/\\-/, "-"); print > (dir "/acme" n ".conf") }
	/^}/ { is_in = 0 }' "$top/doc/provider.conf.5"
for n in 1 2; do
	try 0 "./acme$n.conf" --model m1 --input '{"prompt": "a fox"}'
	out '^POST https://api.acme.example/v1/'
done
sed -i 's/base /bass /' "$dir/acme1.conf"
try 1 ./acme1.conf
err '/acme1.conf:2: bass: there is no such key in provider'

# CR LF and CR end a line, also within a predicate; no worker is needed.
printf '%s\r\n' 'shared_artifacts = true' >"$dir/bare.conf"
echo '{"a": 1, "b": 2}' >"$dir/a"
export PAYONCE_CONF="$dir/bare.conf"
for end in '\r\n' '\r'; do
	printf "%s$end" '# a comment' "provider saved { base = 'http://127.0.0.1:1'" \
		"submit { url = '/' sync = yes failed_if = '200 /a=1" \
		"/b=2' } }" >"$dir/saved.conf"
	try 0 ./saved.conf --answer a
	out '^failed'
done

echo "$checks checks, $failures failures"
[ "$failures" = 0 ]
