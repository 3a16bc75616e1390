#!/bin/sh
# t_cli.sh - the verbs of the payonce command against a real database: what
# they print, what they answer, and what they say when they cannot.
set -u
srcdir=${srcdir:-.}
[ -n "${PAYONCE_TEST_PG:-}" ] || exec "$srcdir/tests/lib/with-pg" sh "$0" "$@"

. "$srcdir/tests/lib/cli.sh"

# --- before there is anything -------------------------------------------
conninfo="$PAYONCE_TEST_PG dbname=not_there password=very-secret"
run 1 list
err 'no connection to the database dbname=not_there'
err 'next:'
checks=$((checks + 1))
! grep -q very-secret "$dir/err" || fail 'the password is shown'

psql -X -q "$PAYONCE_TEST_PG dbname=postgres" -c 'CREATE DATABASE t_cli'
conninfo="$PAYONCE_TEST_PG dbname=t_cli"
for verb in list parked status cost 'show 1' 'enqueue image' 'cancel 1'; do
	run 1 $verb
	err 'has no payonce schema'
	err 'payonce migrate'
done

# --- usage: the word and the nearest one ---------------------------------
run 2 lsit
err 'no verb "lsit"; did you mean "list"'
run 2 foo
err 'no verb "foo"$'
run 2 list --stauts parked
err 'no option --stauts; did you mean --status'
err 'usage: payonce list'
run 2 list --status perked
err 'status perked is none of'
run 2 list --limit many
err 'must be a number, not "many"'
run 2 list --limit 0
err 'the minimum is 1'
run 2 show
err 'an argument is missing'
run 2 show 1 2
err 'unexpected argument "2"'
run 2 resolve 1 adapt --actor a --note b
err 'did you mean "adopt"'
run 2 resolve 13
err 'the action is missing.*payonce show 13'
run 2 resolve 12 13 --actor a --note b
err 'the action is missing'
run 2 list --status unneeded
err 'fallback that did not have to run'
run 0 --help
for verb in sandbox status doctor resolve; do
	out "^  $verb "
done
run 2 resolve 1 failed --note b
err 'actor is missing'
run 2 resolve 1 failed --actor a
err 'note is missing'
run 2 resolve 1 succeeded --actor a --note b --result '{}' --cost 1e5
err 'cost must be an amount'
run 2 hold image
err 'note is missing'
run 2 resolve 1 failed --actor a --note n --cost 1 --currency dollars
err 'three capital'
run 0 help list
out 'usage: payonce list'
run 0 list --help
out 'usage: payonce list'
run 0 help status
no_out ' $'
"$bin" >"$dir/out" 2>"$dir/err"
is 'the status without words' $? 2

# --- a configuration that cannot be read -----------------------------------
echo 'no_such_word = {' >"$dir/broken.conf"
called='-c broken.conf list'
"$bin" -c "$dir/broken.conf" list >"$dir/out" 2>"$dir/err"
is 'the status with a broken configuration' $? 1
err "broken.conf:1"
err 'next: correct the file'
called='-c missing.conf list'
"$bin" -c "$dir/missing.conf" list >"$dir/out" 2>"$dir/err"
is 'the status with no configuration' $? 1
err 'next: give -c FILE'

# --- migrate ---------------------------------------------------------------
run 0 migrate
out 'the database is ready'
run 0 migrate
out 'up to date'
run 2 list --job many
err 'there is no run "many"'
run 0 migrate --json
is applied "$(field applied)" 0
run 0 catalog
out '^no prices'
psql -X -q "$conninfo" -f "$srcdir/tests/lib/claim.sql"

# --- enqueue and list ---------------------------------------------------------
run 0 list
out 'no tasks'
run 0 list --json
lines 0
run 0 enqueue image '{"prompt":"a fox"}' --model m/one --priority 7 --job 9
a=$(cat "$dir/out")
err 'no running host serves the kind image'
run 0 enqueue image '{"prompt":"a fox"}' --dedupe k1 --json
json
b=$(field id)
run 0 enqueue image '{"prompt" : "a fox"}' --dedupe k1
out "^$b\$"
run 1 enqueue clip '{"prompt":"another"}' --dedupe k1
err "dedupe_key 'k1' is that of task $b, which has another kind (image, not clip) and another input"
err "payonce show $b"
printf '{"prompt":\n"from a file"}' >"$dir/in.json"
run 0 enqueue clip "@$dir/in.json" --after "$a,$b"
c=$(cat "$dir/out")
printf '{"prompt":"from stdin","seed":987654321098765432109876}' |
	"$bin" -d "$conninfo" enqueue clip - >"$dir/out" 2>"$dir/err"
is 'the status of enqueue -' $? 0
d=$(cat "$dir/out")
is 'the input from stdin' "$(sql "SELECT input->>'prompt'
	FROM payonce.generation_task WHERE id = $d")" 'from stdin'
run 0 enqueue image --at '2099-01-01 00:00:00+00'
e=$(cat "$dir/out")
printf '{"prompt":\n"no end' >"$dir/bad.json"
run 1 enqueue image "@$dir/bad.json"
err 'bad.json is not JSON: .*line 2'
run 1 enqueue image '[1]'
err 'must be a JSON object, not an array'
err 'next: the input is a JSON object'
run 1 enqueue image '{}' --after "$a,999"
err 'do not exist: 999'
run 2 show one
err 'must be a number'
run 2 show 99999999999999999999
err 'too large'
run 2 enqueue image '{}' --after 1,x
err 'must be a number, not "x"'
run 1 enqueue Image
err "kind 'Image'"
run 1 enqueue image @/nonexistent
err '/nonexistent: No such file'

run 0 list
silent
lines 6
out '^ID  KIND '
out " $a  image  pending"
out " $c  clip   waiting"
run 0 list --kind clip --status waiting
lines 2
run 0 list --job 9
lines 2
out 'pending .* a fox$'
run 0 list "$c" --since 1h
lines 2
run 0 list --until 1h
out 'no such tasks'
run 2 list --since 'last week'
err 'since and until take an age such as 2h'
run 0 list --limit 2
out 'there are more'
run 0 list --json
json
lines 5
is kind "$(field kind)" image
is status "$(field status)" PENDING
is job_id "$(field job_id)" 9
run 0 list --json --limit 2
lines 2

# Text from outside cannot drive the terminal.
run 0 enqueue image "$(printf '{"prompt":"x"}')" --model "$(printf 'm\033[2J')"
run 0 list
no_out "$(printf '\033')"

# --- show ------------------------------------------------------------------
run 0 show "$c"
out "^task $c  clip  waiting"
out "after  *#$a (image, pending), #$b (image, pending)"
out 'enqueued, waits for the tasks before it'
run 0 show "$c" --json
json
lines 1
is 'the event' "$(field events.0.to_status)" WAITING
is 'the parent' "$(field parents.1.id)" "$b"
run 0 show "$d" --json
out '"seed": *987654321098765432109876'
run 1 show 4711
err 'there is no task 4711'

# Sixteen megabytes are no reason to wait, and nobody reads base64.
run 0 enqueue big
big=$(cat "$dir/out")
park "$big" big '' answer_too_big
sql "SELECT payonce.resolve($big, 'succeeded', 'ann', 'seen', result =>
	jsonb_build_object('image', repeat('QUJD', 4194304), 'seed', 7,
	'artifacts', '[{\"path\": \"/tmp/a.png\"}]'::jsonb))" >/dev/null
run 0 show "$big"
out '"image": "QUJDQUJD[QUJD]*\.\.\." (16385 KB)'
out '"seed": 7'
out '(16385 KB in all; --json has it whole)'
out 'artifacts */tmp/a.png'
checks=$((checks + 1))
[ "$(wc -c <"$dir/out")" -lt 4000 ] || fail 'show has no end'
run 0 show "$big" --json
checks=$((checks + 1))
[ "$(wc -c <"$dir/out")" -gt 16777216 ] || fail 'show --json is cut'

# --- cancel: and what waits for it -----------------------------------------
run 0 cancel "$b"
out "task $b is canceled"
run 1 cancel "$b"
err "payonce show $b"
err 'has ended already'
run 1 cancel 4711
err 'there is no task 4711'
run 0 show "$c"
out "^task $c  clip  canceled"
out 'a task before it did not succeed'

# --- a parked task, by the functions of the supervisor ----------------------
run 0 parked
out 'nothing is parked'
park "$a" image '' died_in_send_window
park "$d" clip req-77 poll_deadline
is 'the parked task' "$(sql "SELECT status FROM payonce.generation_task
	WHERE id = $a")" OUTCOME_UNKNOWN
run 0 list --status parked
lines 3
me=${SUDO_USER:-$(id -un)}
run 0 parked
out "^#$a  image"
out '\$0.05 at risk'
out "resolve $a adopt --request-id ID --actor $me"
out "resolve $a requeue --actor $me"
out 'http://p/req-77'
out "resolve $d adopt --actor $me"
run 0 parked --json
json
lines 2
is 'the request id' "$(field request_id)" req-77
run 0 show "$a"
out '^a person decides'
out "resolve $a failed --actor $me"
out 'about to send: from here on it may be billed'
run 0 status
out '^alarm 2 tasks wait for a person'
out 'at risk in lost responses \$0.10'
run 0 cost
out '^image  *1  *\$0.00  *-  *\$0.05 '
out '^all  *3  *\$0.05  *\$0.05  *\$0.10$'
out '^at risk: '
no_out '^unpriced: '
run 0 cost --json
json
run 1 cancel "$a"
err 'the cancel was recorded'

# --- cost: each currency for itself, and what is no bill is told ----------------
# buy KIND ESTIMATE CURRENCY BILL: a task that succeeded
buy()
{
	id=$(sql "SELECT payonce.enqueue('$1', '{}', customer => 'c-$1')")
	sql "SELECT 1 FROM test.claim('h', ARRAY['$1'], ARRAY['p-$1'],
		ARRAY['m'], ARRAY[1], 60, true)" >/dev/null
	write "$id" mark "\"cost\": $2, \"currency\": $3"
	write "$id" done "\"result\": \"{}\", \"cost\": $4"
}
buy song 2 '"EUR"' 2.505
buy song 2 '"EUR"' null
buy text null null null
run 0 cost
out '^song  *2  *4.51 EUR  *2.00 EUR  *-  *-  '
out '^all  *2  *4.51 EUR  *2.00 EUR'
out '^text  *1  *unknown  *-  *-  *1$'
out '^all  *4  *\$0.05  *\$0.05  *\$0.10  *1$'
out '^estimated: '
out '^unpriced: '
out '^this month 4.51 EUR, today 4.51 EUR$'
run 0 cost --by provider --since today --until today --json
json
lines 5
is 'the sum' "$(field spent)" 0.05
run 0 cost --by customer
out '^c-song  *2  *4.51 EUR'
run 0 cost --by job
out '^no job  *2  *4.51 EUR'
run 0 cost --since tomorrow
out '^nothing was spent'
run 2 cost --until gestern
err 'until "gestern": '
run 2 cost --by knd
err 'there is no --by "knd"; did you mean "kind"'

# --- budgets --------------------------------------------------------------------
run 0 budget
out 'no budget; payonce.conf can have some'
sql "SELECT payonce.configure('h', '{\"kinds\": {}, \"budgets\": {
	\"each\": {\"hard\": 5, \"currency\": \"EUR\", \"per\": \"ever\",
	    \"customer\": \"*\"},
	\"songs\": {\"soft\": 100, \"currency\": \"EUR\", \"per\": \"day\"},
	\"lost\": {\"hard\": 1, \"currency\": \"USD\", \"per\": \"month\"}}}')"
run 0 budget
out '^each: c-song  *4.51 EUR  *0.00 EUR  *0.00 EUR  *0.495 EUR  *5.00 EUR  *never '
out '^lost  *\$0.05  *\$0.00  *\$0.10  *\$0.85  *\$1.00  *in '
out '^songs  *4.51 EUR  *0.00 EUR  *0.00 EUR  *-  *soft 100.00 EUR  *in '
run 0 budget --customer nobody
out '^no budget has spent anything of that customer'
run 0 budget --json
json
lines 3
run 0 status
out '^budget each is near its end for c-song: 4.51 EUR of 5.00 EUR; it resets never$'
no_out '^budget lost'
sql "SELECT payonce.configure('h', '{\"kinds\": {}, \"budgets\": {}}')"

# --- catalog: a price that has changed ------------------------------------------
run 0 catalog
out '^song  *m  *1  *2.00 EUR  *2.51 EUR  *+25.3 %$'
sql "SELECT payonce.configure('h', '{\"kinds\": {
	\"still\": {\"provider\": \"fal\", \"model\": \"m1\", \"estimate\": 0.03,
	    \"currency\": \"USD\"},
	\"new\": {\"provider\": \"fal\"}}, \"budgets\": {\"all\": {\"hard\": 0.04,
	\"currency\": \"USD\", \"per\": \"day\", \"kind\": \"still\",
	\"customer\": \"*\"}}}');
	INSERT INTO payonce.spend_day (day, kind, provider, model, currency,
	    attempts, billed, unpriced, spent, estimated)
	SELECT (now() AT TIME ZONE 'UTC')::date - n, 'still', 'fal', model,
	    'USD', 4, 4, 0, 4 * CASE WHEN n > 2 AND model = 'm1' THEN 0.03
	    ELSE 0.045 END, 0
	  FROM generate_series(0, 9) n, unnest(ARRAY['m1', 'm2']) model;
	SELECT payonce.add_up_spend()" >/dev/null
since=$(sql "SELECT (now() AT TIME ZONE 'UTC')::date - 2")
run 0 catalog
out "^still  *m1  *\\\$0.03  *\\\$0.045  *+50 %  *$since  *12$"
out "^still  *m2  *unknown  *\\\$0.045  *-  *20..-..-..  *40$"
out "^new  *unknown  *unknown  *-  *0$"
is 'the worst' "$(sed -n '2s/ .*//p' "$dir/out")" still
run 0 enqueue still --customer acme --dedupe trial --dry-run
out '^dedupe  no task has this key'
out '^cost    about \$0.045, by 12 bills'
out '^hosts   no running host serves the kind still'
out '^budget  all of acme: \$0.04 left of \$0.04; it would wait'
out '^nothing was enqueued'
run 0 enqueue still --customer acme --dedupe trial
made=$(cat "$dir/out")
is 'the customer' "$(sql "SELECT customer FROM payonce.generation_task
	WHERE id = $made")" acme
run 0 enqueue still --customer acme --dedupe trial --dry-run
out "^dedupe  task $made has this key (pending): nothing would be"
run 0 enqueue still --dry-run --json
json
is 'the cost' "$(field cost)" 0.045000
run 1 enqueue still '{"a": 1}' --dedupe trial --dry-run
err "which has another input"
run 2 enqueue still --dry-run --wait
is 'the tasks' "$(sql "SELECT count(*) FROM payonce.generation_task
	WHERE kind = 'still'")" 1
is 'an estimate' "$(sql "SELECT payonce.estimate('still')")" \
	'(0.045000,USD,"12 bills")'
run 0 catalog --json
json
sql "DELETE FROM payonce.spend_day WHERE kind = 'still';
	SELECT payonce.configure('h', '{\"kinds\": {}, \"budgets\": {}}')"

# --- resolve -----------------------------------------------------------------
run 1 resolve "$e" failed --actor ann --note 'why not'
err "task $e is not parked, it is pending"
run 1 resolve 4711 failed --actor ann --note 'why not'
err 'there is no task 4711'
run 1 resolve "$a" adopt --actor ann --note 'no id'
err 'adopt needs the request_id'
run 1 resolve "$a" succeeded --actor ann --note 'no result'
err 'needs the result'
sql "UPDATE payonce.generation_task SET send_until = now() + interval '30 s'
	WHERE id = $a"
run 1 resolve "$a" requeue --actor ann --note hasty
err 'wait [0-9]* seconds before a requeue'
run 0 resolve "$a" requeue --force --actor ann --note 'surely not there'
out "task $a is pending now"
run 0 show "$a"
out 'attempt 1 ended by ann (requeue): surely not there'
out 'a person decided to send it again'
is 'a late receipt' "$(sql "SELECT verdict FROM payonce.apply_receipts('h9',
    json_build_array(json_build_object('id', $a, 'attempt', 1, 'class', 'submitted',
    'request_id', 'late-7', 'cost', 0.75, 'currency', 'USD', 'deadline_s', 60)))")" superseded
run 0 show "$a"
out 'its request id was late-7; billed $0.75'
out 'a late receipt arrived'
run 1 resolve "$a" requeue --actor ann --note again
err 'is not parked, it is pending'
run 0 resolve "$d" adopt --request-id req-77 --actor ann --note found --json
json
is 'the new status' "$(field status)" SUBMITTED

# --- hold, release, status ------------------------------------------------
run 1 hold imagr --note 'a typing error'
err 'nothing was held: there is no kind "imagr"; the kinds are .*image'
run 0 hold image --note 'a first hold'
run 0 release image
run 0 hold image --note 'too dear' --actor ann
out 'back: payonce .*release image'
run 0 show "$a"
out 'its kind is held (operator)'
run 0 enqueue image '{"prompt" : "a fox"}' --dedupe k1
err 'the kind image is held, and the task waits'
run 0 status
out '^image .*HELD'
out 'ann: too dear'
out 'release image'
out 'pending of kind image, which no running host serves'
run 0 hold still --note "$(printf '\033[2J')$(head -c 2000 /dev/zero |
	tr '\0' x)" --actor ann
run 0 status
out 'ann: ?\[2Jxxx*\.\.\. (2 KB in all; --json has it whole)$'
run 0 release still
run 0 status --json
json
lines 1
is 'the hold' "$(field kinds.1.hold_detail)" 'ann: too dear'
run 0 status --events
out '^20..-.*  image held by .*(operator): a first hold'
out '  image released by .*; was held (operator): '
out '  image held by ann (operator): too dear'
run 0 status --events --json
json
is 'the last event' "$(field events.2.actor)" ann
run 0 release image --json
json
is was_held "$(field was_held)" true
run 0 release image
out 'was not held'

# --- a host is alive for as long as others leave its tasks to it ---------------
sql "SELECT payonce.host_seen(h, 'box', 7, '1', '{}', 0, '{}', false, s) FROM
	(VALUES ('quick', 15), ('slow', 60), ('ended', 60)) v(h, s);
	SELECT payonce.host_left('ended', 7);
	UPDATE payonce.host SET seen_at = now() - interval '40 s'" >/dev/null
run 0 status
out '^host quick  silent, seen [45][0-9] s ago'
out '^host slow  alive, seen [45][0-9] s ago'
out '^host ended  stopped '
sql "DELETE FROM payonce.host"

# --- a step that waits for the files on a host that is not there ---------------
cut=$(sql "INSERT INTO payonce.host (owner, hostname, pid, version, kinds)
	VALUES ('attic/1', 'attic', 1, '1', '{\"cut\": 1}');
	INSERT INTO payonce.generation_task (kind, input, files_host)
	VALUES ('cut', '{}', 'attic/1') RETURNING id" | tail -n 1)
run 0 list --kind cut
out 'for files on attic/1'
run 0 show "$cut"
out 'on attic/1: start payonced there.*payonce -d .* waive attic/1'
run 0 status
out "^alarm 1 of kind cut, whose files are on attic/1"
run 0 waive attic/1 --note 'the disk is broken'
out '^1 task that waited for the files on attic/1 may run elsewhere'
lines 1
run 1 waive attic/1 --note again
err 'nobody waits for host attic/1'
sql "SELECT payonce.cancel($cut)" >/dev/null

# --- a host that is gone for good is given up, whoever waits for it --------------
sql "INSERT INTO payonce.host (owner, hostname, pid, version, kinds, seen_at)
	VALUES ('cellar/1', 'cellar', 1, '1', '{}', now() - interval '1 hour')"
run 0 metrics
out 'host_seen_timestamp_seconds{host="cellar/1"}'
run 0 waive cellar/1 --note sold
out '^cellar/1 is given up'
run 0 status
out '^host cellar/1  stopped 60 min ago'
run 0 metrics
no_out 'cellar/1'
run 1 waive cellar/1 --note again
err 'nobody waits for host cellar/1, which has ended'

# --- watch and --wait: from another process, until it has ended ---------------
# watched LINE: waits until watch has printed it
watched()
{
	n=0
	until grep -q "$1" "$dir/watch"; do
		n=$((n + 1))
		[ "$n" -lt 450 ] || break
		sleep 0.1
	done
}
timeout 100 "$bin" -d "$conninfo" watch "$e" >"$dir/watch" 2>&1 &
watcher=$!
watched "task $e image pending"
run 0 hold image --note 'while somebody watches'
watched "task $e .*held"
run 0 release image
sql "SELECT payonce.cancel($e)" >/dev/null
wait "$watcher"
is 'the status of watch' $? 1
cp "$dir/watch" "$dir/out"
out "task $e image pending: no running host serves its kind"
out "task $e image pending: its kind is held (operator)"
out "task $e image canceled"
run 1 watch 4711
err 'there is no such task'

# --- a big table makes dear plans: none is compiled ---------------------------
sql "CREATE FUNCTION not_compiled() RETURNS boolean LANGUAGE plpgsql AS \$\$
	BEGIN IF current_setting('jit') <> 'off' THEN RAISE 'compiled';
	END IF; RETURN true; END \$\$;
	ALTER VIEW payonce.attempt_cost RENAME TO attempts;
	CREATE VIEW payonce.attempt_cost AS SELECT * FROM payonce.attempts
	WHERE not_compiled()"
is 'jit of a session' "$(sql 'SHOW jit')" on
sql "UPDATE payonce.generation_task SET job_id = 5" >/dev/null
run 0 cost --job 5 --by provider
out '^fal  *3  *\$0.80  *\$0.05  *\$0.05'
silent

# --- rights --------------------------------------------------------------
sql "GRANT SELECT ON payonce.attempt_cost TO payonce_app" >/dev/null	# it was replaced above
sql "CREATE ROLE t_cli_app LOGIN IN ROLE payonce_app" >/dev/null 2>&1
conninfo="$(echo "$conninfo" | sed 's/user=[^ ]*/user=t_cli_app/')"
run 0 list --limit 1
run 1 resolve "$d" failed --actor ann --note 'not mine'
run 1 migrate
err 'payonce migrate: '

finish
