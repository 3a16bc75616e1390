#!/bin/sh
# t_console.sh - payonce console over plain HTTP: who is let in, what is shown,
# and decisions about thirty parked tasks, held against the provider's bill.
set -u
srcdir=${srcdir:-.}
command -v curl >/dev/null || { echo 'curl is not installed; skipped'; exit 77; }
. "$srcdir/tests/lib/sandbox.sh"
. "$srcdir/tests/lib/console.sh"

# get PATH curl's words...: the page is in $top/page, its head in $top/head
get()
{
	path=$1
	shift
	status=$(curl -s -L -m 40 -o "$top/page" -D "$top/head" \
		-w '%{http_code}' "$@" "$at$path")
}
# gets STATUS PATH words...
gets()
{
	wanted=$1
	shift
	get "$@"
	is "the status of $*" "$status" "$wanted"
}
has() { checks=$((checks + 1)); grep -qF -e "$1" "$top/page" ||
	fail "$path lacks $1: $(head -c 3000 "$top/page")"; }
lacks() { checks=$((checks + 1)); ! grep -qF -e "$1" "$top/page" ||
	fail "$path has $1"; }
token_of()
{
	get / -u "$1"
	sed -n 's/.*name="token" value="\([0-9a-f]*\)".*/\1/p' "$top/page" |
		head -n 1
}
# ids FIRST LAST: the fields of a form that has these tasks ticked
ids() { seq -f 'id=%.0f.1' -s '&' "$1" "$2"; }
parked() { sql "SELECT count(*) FROM payonce.parked"; }
posts() { wc -l <"$dir/ledger.jsonl"; }
settled() { [ "$(sql "SELECT count(*) FROM payonce.generation_task
	WHERE status = 'SUCCEEDED'")" = "$1" ]; }

up
patient_image
park 30 '<script>alert(1)</script> "a" & '\''b'\'
ann=ann:$(account ann)
bob=bob:$(account bob)
eve=eve:$(account eve --read-only)
sed -i '/^console {/s/}/name = "pay.example.org:8443" }/' "$dir/payonce.conf"
begin_console

# --- who is let in ----------------------------------------------------------
gets 401 /
gets 401 / -u ann:wrong
gets 401 /style.css
gets 200 / -u "$ann"
for host in evil.com 127.0.0.1.evil.com localhost.evil.com 127.0.0.2 ''; do
	gets 403 / -u "$ann" -H "Host: $host"
	lacks 'alert(1)'
	has 'set it in payonce.conf, console { name = '
done
gets 200 / -u "$ann" -H "Host: localhost:$port"
gets 200 / -u "$ann" -H 'Host: pay.example.org'
gets 404 /nothing -u "$ann"

# --- whose forms are taken --------------------------------------------------
token=$(token_of "$ann")
others=$(token_of "$bob")
is 'the length of a token' "${#token}" 32
form="action=failed&note=x&id=1.1"
gets 403 /decide -u "$ann" -d "$form"
gets 403 /decide -u "$ann" -d "$form&token=$others"
gets 403 /decide -u "$ann" -d "$form&token=0$token"
gets 401 /decide -d "$form&token=$token"
for from in 'Origin: https://evil.com' 'Origin: null' \
	"Origin: http://127.0.0.1:1" 'Sec-Fetch-Site: cross-site' \
	'Sec-Fetch-Site: same-site' 'Host: evil.com'; do
	gets 403 /decide -u "$ann" -d "$form&token=$token" -H "$from"
	gets 403 /kind -u "$ann" -d "action=hold&kind=image&note=x&token=$token" \
		-H "$from"
done
# behind another server the browser's address is not the one that we see
gets 200 /confirm -u "$ann" -d "$form&token=$token" \
	-H 'Origin: https://pay.example.org:8443'
gets 200 /confirm -u "$ann" -d "$form&token=$token" -H 'Host: pay.example.org' \
	-H 'Origin: https://pay.example.org:8443'
for from in https://pay.example.org https://pay.example.org:8443.evil.com \
	https://evil.com/pay.example.org:8443 x://pay.example.org:8443; do
	gets 403 /confirm -u "$ann" -d "$form&token=$token" -H "Origin: $from"
	has "This form came from $from, which is not a known address of this console"
done
gets 403 /confirm -u "$ann" -d "$form" -H 'Origin: https://pay.example.org:8443'
gets 404 "/decide?$form&token=$token" -u "$ann"
# who may only look is refused with a token of his own, too
for order in /decide /confirm /kind; do
	gets 403 $order -u "$eve" \
		-d "$form&kind=image&token=$(token_of "$eve")"
	has 'This account is read-only'
done
gets 200 /metrics -u "$eve"
has payonce_tasks
is 'the tasks that still wait' "$(parked)" 30
is 'the held kinds' "$(sql 'SELECT count(*) FROM payonce.kind_hold')" 0

# --- what others wrote is text, on each page --------------------------------
sql "SET payonce.evidence = 'resolve'; UPDATE payonce.generation_task SET
	detail = '<img src=x onerror=alert(2)>', customer = '\"><b>acme'
	WHERE id = 1"
for page in / /task/1 /live /money /find /nothing /task/0 /task/x; do
	get "$page" -u "$ann"
	lacks '<script>alert'
	lacks '<img src=x'
	lacks '<b>acme'
	checks=$((checks + 1))
	grep -qi "^content-security-policy: default-src 'none';" "$top/head" ||
		fail "$page has no policy"
done
get / -u "$ann"
has '&lt;script&gt;alert(1)&lt;/script&gt; &quot;a&quot; &amp; &#39;b&#39;'
get /task/1 -u "$ann"
has '&lt;img src=x onerror=alert(2)&gt;'
has '&quot;&gt;&lt;b&gt;acme'
get /live -u "$ann"
for status in Waiting Pending Running Submitted Parked; do
	has "<th class=\"n\">$status</th>"
done

# --- the money of many customers: the largest sums --------------------------
get /money -u "$ann"
lacks 'the 50 largest'
sql "INSERT INTO payonce.spend_day (day, kind, customer, attempts, billed,
	unpriced, spent, estimated) SELECT now() AT TIME ZONE 'UTC', 'old',
	'c' || n, 1, 1, 0, n, 0 FROM generate_series(1, 60) n"
get /money -u "$ann"
has '<td><a href="/find?customer=c60">c60</a></td>'
lacks '>c10<'
has 'the 50 largest'
sql "INSERT INTO payonce.spend_day (day, kind, customer, attempts, billed,
	unpriced, spent, estimated) VALUES ('2024-02-29', 'old', '=A1', 1, 1, 0,
	7.12545, 0)"
get '/money?month=2024-02' -u "$ann"
has '7.13</b><span>in this period'
has '8.00</text>'
lacks '>c60<'
get '/money.csv?month=2024-02' -u "$ann"
has "'=A1"
has '7.12545'
get '/money?since=soon' -u "$ann"
has 'role="alert">since'

# --- files: artifacts of this host alone, and only what cannot run ------------
ask enqueue image '{"prompt": "a fox"}' --wait >/dev/null
gets 200 /file/31/0 -u "$ann"
is 'a picture' "$(head -c 4 "$top/page" | tail -c 3)" PNG
is 'its type' "$(sed -n 's/^content-type: \([a-z/]*\).*/\1/Ip' "$top/head")" \
	image/png
file=$(sql "SELECT result->'artifacts'->0->>'path' FROM payonce.generation_task
	WHERE id = 31")
# artifact PATH TYPE: what the row says of the file
artifact()
{
	sql "UPDATE payonce.generation_task SET result = jsonb_set(jsonb_set(
		result, '{artifacts,0,path}', to_jsonb('$1'::text)),
		'{artifacts,0,type}', to_jsonb('$2'::text)) WHERE id = 31"
}
artifact "$file" text/html
gets 200 /file/31/0 -u "$ann"
is 'a download' "$(grep -Ec ': (attachment|application/octet)' "$top/head")" 2
artifact "$file" image/svg+xml
gets 200 /file/31/0 -u "$ann"
is 'a download' "$(grep -Ec ': (attachment|application/octet)' "$top/head")" 2
ln -s "$dir/secrets/fal" "$dir/state/artifacts/link"
for other in "$dir/secrets/fal" "$dir/state/artifacts/../../secrets/fal" \
	"$dir/state/artifacts/link" "$dir/state/artifacts" /etc/passwd; do
	artifact "$other" image/png
	gets 404 /file/31/0 -u "$ann"
done
# what another host has is named, and is no broken picture
artifact /elsewhere/31.1/0.png image/png
get /task/31 -u "$ann"
has "on $(cat "$dir/state/host_id"): /elsewhere/31.1/0.png"
lacks '<img src="/file/31/0"'
artifact "$file" image/png
get /task/31 -u "$ann"
has '<img src="/file/31/0"'
gets 200 /file/31/0 -u "$eve"
gets 404 /file/31/1 -u "$ann"
gets 404 /file/31/0x -u "$ann"
gets 404 /file/31 -u "$ann"

# --- without its database ---------------------------------------------------
database_away
gets 503 / -u "$ann"
has 'The database cannot be reached'
gets 503 /task/1 -u "$ann"
gets 503 /decide -u "$ann" -d "$form&token=$token"
kept=$(sed -n 's/^location: \([a-z0-9/]*\).*/\1/Ip' "$top/head")
database_back
gets 200 "$kept" -u "$ann"
has 'Nothing was done, because the database could not be reached'
has 'name="note" value="x"'
gets 200 / -u "$ann"
has '30 × image'
database_away
database_back
gets 200 /confirm -u "$ann" -d "action=requeue&$(ids 1 30)&token=$token"
has '30 tasks for about $0.90'

# --- decisions --------------------------------------------------------------
# the provider has the first two: their ids are entered, and nothing is bought
request() { sed -n "s/.*\"task\":$1,.*\"request_id\":\"\([^\"]*\)\".*/\1/p" \
	"$dir/ledger.jsonl"; }
found="found-1.1=$(request 1)&found-2.1=$(request 2)"
gets 200 /confirm -u "$ann" -d "action=found&$(ids 1 30)&$found&token=$token"
has '2 tasks'
has "name=\"found-1.1\" value=\"$(request 1)\""
has 'name="id" value="1.1 2.1"'
before=$(posts)
gets 200 /decide -u "$ann" -d "action=found&$found&note=seen+there&token=$token"
has '2 tasks decided'
wait_for 20 settled 3
is 'what that cost' "$(posts)" "$before"
is 'who decided' "$(sql "SELECT DISTINCT decided_by FROM payonce.generation_task
	WHERE id <= 2")" ann

# an id that was entered is not bought again with the rest of its group
gets 200 /confirm -u "$ann" \
	-d "action=requeue&$(ids 3 5)&found-3.1=there&token=$token"
has '2 tasks for about $0.06'
has 'name="id" value="4.1 5.1"'

# a refusal is told, and loses nothing: 1 is decided, 31 never waited, and the
# answer to 3 may still come, as after a timeout
sql "UPDATE payonce.generation_task SET send_until = now() + interval '1 hour'
	WHERE id BETWEEN 3 AND 30"
gets 200 /decide -u "$ann" \
	-d "action=requeue&id=1.1&id=31.1&id=3.1&note=x&token=$token"
has '1 task was already decided; 2 refused'
has '<a href="/task/1">#1</a>: ann already asked the provider for it at '
has '<a href="/task/31">#31</a>: task 31 is SUCCEEDED'
has '<a href="/task/3">#3</a>: the request of task 3 may still be running'
is 'the tasks that still wait' "$(parked)" 28
gets 200 "$(grep -o '/confirm/[0-9a-f]*' "$top/page")" -u "$ann"
has 'name="id" value="3.1"'
has 'name="note" value="x"'
gets 404 "$path" -u "$bob"
has 'This page has expired'
gets 200 /decide -u "$ann" \
	-d "action=failed&id=1.1&id=3.1&note=x&token=$token"
has '1 task decided; 1 task was already decided'
is 'the tasks that still wait' "$(parked)" 27
# nor is a decision without a reason one
gets 200 /decide -u "$ann" -d "action=failed&id=4.1&token=$token"
has 'give a reason'
gets 400 /decide -u "$ann" -d "action=nothing&note=x&id=4.1&token=$token"
# nor is one that names no attempt, or another
for task in 4 4. .1 4.x 4.1.1 4.1- 4.1-0 4.1-x 4.1-2-3 4-1 4.1,5.1 4.99999999999 "$(printf '%060d.1' 4)"; do
	gets 400 /decide -u "$ann" -d "action=failed&note=x&id=$task&token=$token"
	gets 400 /tasks -u "$ann" \
		-d "action=cancel&confirmed=yes&id=$task&token=$token"
done
gets 200 /decide -u "$ann" -d "action=failed&note=x&id=4.2&token=$token"
has 'the decision is about attempt 2 of task 4, which is now at attempt 1'
gets 200 /tasks -u "$ann" -d "action=retry&confirmed=yes&id=3.2&token=$token"
has 'Nothing was done; 1 refused'
is 'the tasks that still wait' "$(parked)" 27

# the host that has sent them may know, once it is back
here=$(sql "SELECT owner FROM payonce.host")
sql "SELECT payonce.host_seen('gone', 'box', 7, '1', '{}', 0, '{}', false, 60);
	UPDATE payonce.task_event SET host = 'gone' WHERE reason = 'marked'
	AND host = '$here'" >/dev/null
gets 200 / -u "$ann"
has 'Host gone may have sent them and is silent'
ask show 4 | grep -q 'Host gone may have sent it' || fail 'show omits the silent host'
sql "UPDATE payonce.task_event SET host = '$here' WHERE host = 'gone'" >/dev/null

# the rest of the group at once: the mock fails a task's first request only
gets 200 /confirm -u "$ann" -d "action=requeue&$(ids 4 30)&token=$token"
has 'name="force"'
has 'name="cost"'
gets 200 /decide -u "$ann" \
	-d "force=yes&action=requeue&$(ids 4 30)&note=x&cost=3e-2&token=$token"
has 'an amount is written like 0.03'
gets 200 /decide -u "$ann" -d "force=yes&action=requeue&$(ids 4 30)&note=$(
	)not+there&cost=0.03&token=$token"
has '27 tasks decided'
is 'whose first bill is known' "$(sql 'SELECT count(*) FROM payonce.past_attempt
	WHERE cost_actual = 0.03')" 27
wait_for 60 settled 30
is 'the tasks that still wait' "$(parked)" 0
bill_agrees
gets 200 / -u "$ann"
has 'Nothing waits for you'

# --- hosts, in the words of payonce status --------------------------------------
sql "SELECT payonce.host_seen('b', 'box', 7, '1', '{}', 0, '{}', false, 60),
	payonce.host_seen('c', 'box', 8, '1', '{}', 0, '{}', false, 60);
	SELECT payonce.host_left('b', 7);
	UPDATE payonce.host SET seen_at = now() - interval '2 min'
	WHERE owner = 'c'" >/dev/null
gets 200 /live -u "$ann"
has '<li>b, payonce 1: stopped '
has '<li>c, payonce 1: silent, seen 2 min ago'

# --- a kind is held and released ----------------------------------------------
gets 200 /kind -u "$ann" -d "action=hold&kind=image&note=why&token=$token"
gets 200 / -u "$ann"
has 'image is held'
has 'Held by ann: why'
hold=$(sed -n 's/.*name="hold" value="\([^"]*\)".*/\1/p' "$top/page")
gets 200 /kind -u "$ann" -d "action=release&kind=image&hold=$hold&token=$token"
is 'the held kinds' "$(sql 'SELECT count(*) FROM payonce.kind_hold')" 0
gets 400 /kind -u "$ann" -d "action=hold&kind=image&token=$token"

# --- tasks are found --------------------------------------------------------
# finds "IDS" 'field=value'...: these tasks and no others, newest first
finds()
{
	wanted=$1
	shift
	get /find -u "$ann" -G $(printf -- '--data-urlencode %s ' "$@")
	is "what $* finds" "$(sed 's/<tr>/\n&/g' "$top/page" | sed -n \
		's/^<tr><td.*<a href="\/task\/\([0-9]*\)".*/\1/p' |
		paste -s -d ' ')" "$wanted"
}
newest=$(seq -s ' ' 31 -1 1)
sql "SELECT payonce.enqueue('clip', '{}', dedupe_key => 'order-1',
	customer => 'Bob&Co', run_at => '2100-01-01')" >/dev/null
sql "INSERT INTO payonce.past_attempt (task_id, attempt, status,
	remote_request_id, action, superseded_by) VALUES (5, 1,
	'OUTCOME_UNKNOWN', 'first-of-5', 'requeue', 'ann')"
finds "32 $newest" word=
has '<td class="what">a fox</td>'
finds 7 word=7
finds 7 'word=#7'
finds 32 word=order-1
finds 5 word=first-of-5
finds '' word=order-1 kind=image
finds '' word=9999999999999999999999
finds "$newest" kind=image
finds 3 status=failed
finds 32 status=pending since=1h
finds 32 'customer=Bob&Co'
finds '' until=1h
finds '' job=9
finds '4 3 2 1' before=5
has 'Newest'
for bad in status=open job=x before=x since=lastweek until=2027-13-01 \
	'customer=%ff'; do
	gets 400 "/find?$bad" -u "$ann"
	has 'The search is invalid: '
done
sql "DELETE FROM payonce.past_attempt"
# the next page begins where this one ended
sql "SELECT count(payonce.enqueue('clip', '{}', run_at => '2100-01-01'))
	FROM generate_series(1, 49)" >/dev/null
finds "$(seq -s ' ' 81 -1 32)" word=
has 'name="before" value="32"'
finds "$newest" before=32
lacks '>Older<'

# --- a provider whose answer is the result takes no id ------------------------
sql "SELECT payonce.enqueue('picture', '{\"prompt\": \"lost\", \"mock\":
	{\"submit\": \"drop_after_read\"}}')" >/dev/null
wait_for 60 all_parked 1
get / -u "$ann"
has 'openai_image gives no result by an id'
lacks 'name="found-'
lacks 'value="found"'
get /task/82 -u "$ann"
has '<a href="/?task=82">Resolve it'
gets 200 /decide -u "$ann" -d "action=search&id=82.1&note=x&token=$token"
has '0 tasks found and adopted'
gets 200 /decide -u "$ann" -d "action=search&id=82.2&note=x&token=$token"
has 'attempt 2 was shown, and it is now at attempt 1'
lacks 'found and adopted'

# --- a task that can be looked up has other advice, and so its own group -------
sql "SELECT payonce.enqueue('picture', '{\"prompt\": \"lost\", \"mock\":
	{\"submit\": \"drop_after_read\"}}')" >/dev/null
wait_for 60 all_parked 2
forge() { sql "SET session_replication_role = replica;
	UPDATE payonce.generation_task SET $1"; }
get / -u "$ann"
has '2 × picture'
lacks 'Pay again anyway'
forge 'lookup_until = now() WHERE id = 82'
end_console
cat >>"$dir/payonce.conf" <<'END'
provider stored {
	base = "http://127.0.0.1:9"
	submit { url = '/x' body = '{"tag": "{own}"}' accept = {200} id = {"/id"} }
	poll { url = '/x/{id}' status = {"/status"} done = {done} }
	find { url = '/x?tag={own}' rows = '/x/*' id = {"/id"}
	       match = {'/tag={own}'} keep = 600 }
}
END
begin_console
forge "provider = 'stored' WHERE id >= 82"
get / -u "$ann"
lacks '2 × picture'
for button in 'Search the provider for them' 'Pay again anyway' 'send them again'; do
	is "the groups with $button" "$(grep -o "$button" "$top/page" | wc -l)" 1
done

end_console
down
echo "$checks checks, $failures failed"
[ "$failures" = 0 ]
