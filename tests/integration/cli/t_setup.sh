#!/bin/sh
# t_setup.sh - payonce setup, from `make install` to the first picture: a root
# of its own, a PostgreSQL that asks who calls (peer), the mock as provider, and
# a user that is made and removed again.
set -u
srcdir=${srcdir:-.}
if [ "$(id -u)" != 0 ]; then
	echo 'only root can create a user; skipped'
	exit 77
fi
[ -n "${PAYONCE_TEST_PG:-}" ] || exec "$srcdir/tests/lib/with-pg" sh "$0" "$@"

. "$srcdir/tests/lib/cli.sh"
chmod 755 "$dir"
user=payonce-t$$
pg=$PGHOST
mock=
init=

clean()
{
	[ -z "$init" ] || sh "$init" stop >/dev/null
	[ -z "$mock" ] || kill "$mock" 2>/dev/null
	# userdel refuses while a last worker ends, or somebody else has the lock
	n=0
	while id "$user" >/dev/null 2>&1 && ! userdel "$user" 2>"$dir/err"; do
		n=$((n + 1))
		[ "$n" -lt 300 ] || { echo "user $user is left: $(cat "$dir/err")"
			exit 99; }
		sleep 0.1
	done
	rm -rf "$dir"
}
trap clean EXIT
trap 'exit 130' INT TERM HUP

# --- an installation below $dir, with a configuration that says so ------------
env -u MAKEFLAGS -u MFLAGS -u MAKELEVEL make -s install DESTDIR="$dir/root" \
	>"$dir/out" 2>&1 || { cat "$dir/out"; exit 99; }
place() { find "$dir/root" -path "*/$1" | head -n 1; }
bin=$(place bin/payonce)
conf=$(place etc/payonce/payonce.conf)
etc=$(dirname "$conf")
PAYONCED=$(place sbin/payonced)
export PAYONCED
sed -i -e "s|\"/|\"$dir/root/|g" -e "s/^user .*/user = \"$user\"/" \
	-e "s|^database .*|database = \"host=$pg dbname=payonce\"|" "$conf"
"$(place libexec/payonce/payonce-mock)" -p 0 -P "$dir/port" \
	-l "$dir/ledger" -k a-good-key >"$dir/mock.log" 2>&1 &
mock=$!
n=0
until [ -s "$dir/port" ] || [ "$n" -gt 450 ]; do
	n=$((n + 1))
	sleep 0.1
done
port=$(cat "$dir/port")
cat >>"$conf" <<END
worker_path = "$(place libexec/payonce/payonce-worker)"
provider fal {
	base = "http://127.0.0.1:$port/fal"
	key_hosts = {"127.0.0.1:$port"}
	hosts = {"127.0.0.1:$port"}
	key_check = 'http://127.0.0.1:$port/_mock/summary'
}
provider openai_image {
	base = "http://127.0.0.1:$port/_mock"
	key_check = '/summary'
}
END
chmod 664 "$conf"
chgrp daemon "$conf"

# PostgreSQL as Debian installs it: a login is for the user of its name.
chmod 711 "$pg"
# The servers' own logins have passwords, as over TCP there.
printf 'local all %s\n' "postgres,root,$user peer" 'all scram-sha-256' \
	>"$PAYONCE_TEST_PGDATA/pg_hba.conf"
psql -X -q -d postgres -c 'SELECT pg_reload_conf()' >/dev/null
as_postgres()
{
	setpriv --reuid=postgres --regid=postgres --init-groups \
		psql -X -q -A -t -h "$pg" "$@"
}

unset PGUSER PGHOST	# a login of their own for those who call

is_json()
{
	echo "SELECT jsonb_typeof(:'line'::jsonb)" | as_postgres -d postgres \
		-v ON_ERROR_STOP=1 -v line="$1" >/dev/null 2>&1
}

# setup WANTED_STATUS words...: stdin is the caller's
setup()
{
	wanted=$1
	shift
	called="setup $*"
	timeout 60 "$bin" -c "$conf" setup "$@" >"$dir/out" 2>"$dir/err"
	is 'the exit status' $? "$wanted"
}

# --- not for everybody ---------------------------------------------------------
called='setup as nobody'
setpriv --reuid=nobody --clear-groups "$bin" setup fal >"$dir/out" 2>"$dir/err"
is 'the exit status' $? 1
err 'only root can create a user'
err 'next: sudo payonce setup'

# --- a vendor gets all its APIs, unless its key is for another base ------------
setup 0 openai --dry-run </dev/null
out '^todo  conf .*kind essay { provider = openai .*concurrency = 64 }$'
for api in chat edit embeddings image transcription; do
	out "^todo  kind .*openai_$api { provider = openai_$api .*concurrency = 64 }$"
done
no_out 'openai_speech'
setup 2 gemini_veo --dry-run </dev/null
err 'gemini_veo is retired: '
setup 0 openai_chat --dry-run </dev/null
no_out '^todo  kind '
setup 0 bedrock --dry-run </dev/null
out '^todo  conf .*provider = bedrock_converse '
out '^todo  kind .*bedrock_invoke '
setup 0 fal --dry-run </dev/null
out '^skip  conf .*fal_direct is left out'

# --- a dry run tells, and does nothing -----------------------------------------
cp "$conf" "$dir/before"
setup 0 fal --dry-run </dev/null
silent
out "^todo  user .*$user, with a group of its own"
out '^todo  folder .*/lib/payonce, '
out '^todo  conf .*payonce.conf: kind image { provider = fal model = "fal-'
out '^todo  database .*payonce$'
out '^todo  schema '
out "^todo  login .*$user"
out '^todo  key .*secrets/fal$'
out '^todo  service '
no_out '^done'
id "$user" >/dev/null 2>&1
is 'the status of id' $? 1
cmp -s "$conf" "$dir/before"
is 'the status of cmp' $? 0
is 'the number of databases' "$(as_postgres -d postgres -c "SELECT count(*)
	FROM pg_database WHERE datname = 'payonce'")" 0

# --- what is refused, before anything was changed --------------------------------
setup 2 flal </dev/null
err 'did you mean "fal"'
setup 2 </dev/null
err 'which provider? there are anthropic, '
setup 2 elevenlabs </dev/null
err 'elevenlabs needs --model'
setup 1 fal </dev/null
err 'stdin: there is no key'
setup 1 fal --key-file "$dir/nowhere" </dev/null
err 'nowhere: No such file'
echo 'two words' >"$dir/key"
setup 1 fal --key-file "$dir/key" </dev/null
err 'key: that is not a key'
# The file is valid, but has no room for the kind.
yes '# padding' | head -c $((1048566 - $(wc -c <"$dir/before"))) >>"$conf"
setup 1 fal --dry-run </dev/null
err 'payonce.conf is unchanged, because it would exceed 1 MiB'
cat "$dir/before" >"$conf"
id "$user" >/dev/null 2>&1
is 'the status of id' $? 1

# --- for real ---------------------------------------------------------------------
echo a-good-key >"$dir/key"
init=$(place etc/init.d/payonce)
PAYONCE_CONF=$conf
export PAYONCE_CONF
setup 0 fal <"$dir/key"
as_server()
{
	psql -X -At "host=$pg dbname=payonce $(cat "$etc/secrets/$1.login")" \
		-c "$2" 2>&1
}
is "what the gateway's login reads" "$(as_server gateway 'TABLE payonce.kind')" \
	'ERROR:  permission denied for table kind'
is "whether the console's login is a supervisor" "$(as_server console \
	"SELECT pg_has_role('payonce_supervisor', 'MEMBER')")" f
silent
no_out '^todo'
out '^ok    check .*fal accepts the key$'
out "^done  user .*$user, with a group of its own"
out '^done  conf .*kind image, concurrency 64; the old one is .*payonce.conf.[0-9]*$'
out '^done  login '
out '^done  service .*payonced is ready'
is 'the group' "$(id -gn "$user")" "$user"
is 'the key' "$(cat "$etc/secrets/fal")" a-good-key
is 'its owner and mode' "$(stat -c '%U %a' "$etc/secrets/fal")" "$user 400"
is 'its folder' "$(stat -c '%U %a' "$etc/secrets")" "$user 700"
is 'the new configuration' "$(stat -c '%U %G %a' "$conf")" 'root daemon 664'
cmp -s "$dir/before" "$conf".[0-9]*
is 'the status of cmp with the old configuration' $? 0
pid=$(cat "$(place payonced.pid | head -n 1)")
is 'the user of payonced' "$(ps -o user:32= -p "$pid" | tr -d ' ')" "$user"

# the command that it names makes a picture, paid once
next=$(sed -n 's/^next: payonce //p' "$dir/out")
called="$next"
eval "timeout 60 '$bin' $next" >"$dir/out" 2>"$dir/err" </dev/null
is 'the exit status' $? 0
out '"artifacts"'
is 'the number of bills' "$(grep -c '"charged":"0\.' "$dir/ledger")" 1
called=doctor
timeout 30 "$bin" doctor >"$dir/out" 2>"$dir/err"
is 'the exit status of doctor' $? 0

# --- again: nothing changes ----------------------------------------------------------
state() { (cd "$dir/root" && find . -path '*/etc/*' -exec stat -c '%n %i %Y' {} + |
	sort; cat "$(place payonced.pid)"); }
state >"$dir/before"
setup 0 </dev/null
silent
no_out '^done\|^todo'
out '^ok    database .*payonce, schema version [0-9]*, login '
out "^ok    service "
state >"$dir/after"
is 'what changed' "$(diff "$dir/before" "$dir/after")" ''

# a key that the provider refuses does not stay in the place of a good one
sed -i "s|^	key_check = .*summary'|	key_check = '/a/b/requests/none/status'|" \
	"$conf"
echo another-key >"$dir/key"
setup 1 fal --key-file "$dir/key" </dev/null
err 'fal refuses the key fal: HTTP 401'
err 'the key does not work, and was removed'
is 'the key' "$(cat "$etc/secrets/fal")" a-good-key
is 'the keys' "$(ls "$etc/secrets" | xargs)" 'console.login fal gateway.login'
setup 0 fal </dev/null
err 'fal does not say whether it accepts the key'
out '^skip  check '

# nor does a key go because nobody answers
sed -i 's|^	base = .*/fal"|	base = "http://127.0.0.1:1"|' "$conf"
echo another-key >"$dir/key"
setup 0 fal --key-file "$dir/key" </dev/null
out '^skip  check '
is 'the key' "$(cat "$etc/secrets/fal")" another-key

# a second provider reaches the payonced that runs
setup 0 openai_image --key-file "$dir/key" </dev/null
out '^done  conf .*kind sketch'
out "^next: .*enqueue sketch '{\"prompt\": \"a red fox\""
is 'the key of its own name' "$(cat "$etc/secrets/openai")" another-key
"$bin" state >"$dir/out"
out '^kind=sketch '
is 'the pid' "$(cat "$(place payonced.pid)")" "$pid"

# a team's gateway in three commands
for api in mistral mistral_embeddings mistral_transcription; do
	echo "provider $api { base = 'http://127.0.0.1:$port/_mock'
		key_check = '/summary' }"
done >>"$conf"
setup 0 mistral --key-file "$dir/key" </dev/null
"$bin" state >"$dir/out"
for kind in chat mistral_embeddings mistral_transcription; do
	out "^kind=$kind "
done
setup 0 mistral </dev/null
no_out '^done\|^todo'
called='gateway --add'
"$bin" gateway --add ann --limit 20 >"$dir/out" 2>"$dir/err"
is 'the exit status' $? 0
out 'ann may spend 20 USD a month'

# --- the standing decision needs a yes on a terminal ---------------------------------
for answer in '':0 yes:1; do
	called="setup, answered '${answer%:*}'"
	echo "${answer%:*}" | timeout 60 script -qec "'$bin' -c '$conf' setup fal" \
		/dev/null >"$dir/out" 2>"$dir/err"
	is 'the exit status' $? 0
	out 'may pay twice'
	is 'the decisions' "$(grep -c '^unknown { by = ' "$conf")" "${answer#*:}"
done

# --- a move to another database ---------------------------------------------------------
setup 0 fal --database "dbname=payonce host=$pg" </dev/null
is 'the warnings about another spelling' "$(grep -c 'another database' "$dir/out")" 0
for dry in --dry-run ''; do
	setup 0 fal --database "host=$pg dbname=shop" $dry </dev/null
	out '^warn  database .*has used another database'
done
back=$(sed -n 's/.*to return to it: //p' "$dir/out")
for _ in 1 2; do
	eval "setup 0 ${back#* setup }" </dev/null
	out '^ok    database .*payonce, schema'
	# shellcheck disable=SC2016 # for the inner shell
	timeout 120 sh -c 'until "$@"; do sleep 0.1; done' sh "$bin" -c "$conf" ready >"$dir/out" 2>&1
	is 'the status of ready after the return' $? 0
done

# --- a managed PostgreSQL: one login, which owns one database ---------------------------
sh "$init" stop >/dev/null
there=127.$(($$ / 62500 % 250 + 1)).$(($$ / 250 % 250 + 1)).$(($$ % 250 + 1))
as_postgres -d postgres -c "CREATE ROLE pay LOGIN PASSWORD 'very-secret'" \
	-c 'GRANT payonce_operator TO pay' -c 'CREATE ROLE other LOGIN' \
	-c 'CREATE DATABASE managed OWNER pay' \
	-c "ALTER SYSTEM SET listen_addresses = '$there'"
printf 'host all other all trust\nhost all all all scram-sha-256\n' \
	>>"$PAYONCE_TEST_PGDATA/pg_hba.conf"
"$srcdir/tests/lib/pg-ctl" restart
managed="host=$there dbname=managed passfile=$dir/pgpass user"
echo '*:*:*:*:wrong' >"$dir/pgpass"
chmod 600 "$dir/pgpass"
setup 1 fal --database "$managed=pay" </dev/null
err 'pay cannot create the schema .*password authentication failed for user "pay"'
setup 1 fal --database "$managed=other" </dev/null
err 'other cannot create the schema in the database managed: it is not the owner'
echo '*:*:*:*:very-secret' >"$dir/pgpass"
setup 1 fal --database "$managed=pay" </dev/null
out '^done  schema '
err "next: $user cannot read $dir/pgpass: the file must belong to $user"
chown "$user" "$dir/pgpass"
setup 0 fal </dev/null
out '^ok    database .*managed, schema version [0-9]*, login pay$'
out '^done  service '

# --- no public file has the password, also if an earlier release wrote it there ---------
published() { find "$etc" -type f -perm -o=r -exec grep -l very-secret {} +; }
setup 0 fal --database "postgres://pay:very-secret@$there/managed" </dev/null
is 'files with the password' "$(published)" ''
sed -i "s/^database.*/database = \"host=$there dbname=managed user=pay password=very-secret\"/" "$conf"
cp -p "$conf" "$conf.1"
is 'files that doctor names' "$("$bin" -c "$conf" doctor | grep -c '^warn.* password ')" 2
for round in 1 2; do
	setup 0 fal </dev/null
	[ "$round" = 2 ] || out 'conf.1 contains a database password'
	out '^ok    database .*managed'
	is 'files with the password' "$(published)" ''
done

# --- a key or a program that the service cannot use ------------------------------------
told() { "$bin" -c "$conf" "$@" >"$dir/out" 2>&1; }
key=$(find "$etc" -name fal -type f)
chown root "$key"
told reload
out "the key $key cannot be read"
for _ in 1 2; do
	sh -c "$(grep -o "chown [0-9]* $key" "$dir/out")"
done
told reload
no_out "the key $key"
echo "kind late { command = {\"$dir/late\"} }" >>"$conf"
for verb in reload doctor; do
	told "$verb" && fail "$verb accepts a missing program"
	out "kind late: "
done
sh "$init" restart >"$dir/out" 2>&1 || fail 'a missing program stops the start'
told enqueue late '{}'
task=$(grep -o '[0-9][0-9]*' "$dir/out" | head -n 1)
install -m 755 /bin/true "$dir/late"
told watch "$task" || fail 'the task did not wait for its program'

# --- each provider's file shows a kind and an input, and the kind is made so ----------
setup 2 vertex_veo --dry-run </dev/null
err 'vertex_veo needs values from you: project=my-project'
err 'next: write yours into .*payonce.conf, as shown at the top of .*vertex_veo.conf'
cat >>"$conf" <<'END'
provider vertex_veo { vars = {'project=p', 'region=us-central1'} }
provider bedrock { vars = {'region=us-west-2', 'bucket=s3://b'} }
provider vertex_gemini { vars = {'project=p', 'region=r', 'host=a.example'} }
provider azure_openai_chat { vars = {'resource=r'} }
provider azure_openai { vars = {'resource=r'} }
provider azure_openai_compact { vars = {'resource=r'} }
provider azure_openai_image { vars = {'resource=r', 'version=v'} }
END
for file in "$etc"/providers.d/*.conf; do
	name=$(basename "$file" .conf)
	sed -n 's/^#	input: //p' "$file" >"$dir/out"
	lines 1
	json
	more=$(sed -n "s/^#	kind .*{ provider = $name  model = \"[^\"]*\" *//p" \
		"$file")
	setup 0 "$name" --model some --dry-run </dev/null
	# of these there is a kind by now
	[ "$name" = fal ] || [ "$name" = openai_image ] ||
		[ "${name#mistral}" != "$name" ] ||
		out "^todo  conf .*: kind [a-z_]* { provider = $name model = \"some\" ${more%?}concurrency = [0-9]* }$"
	sed -n 's/^todo  conf .*: kind [a-z_]*/kind k_'"$name"'/p' "$dir/out" \
		>>"$dir/kinds"
done
grep -q 'anthropic_batch .*poll_deadline = 90000 concurrency = 1000 }' "$dir/kinds"
is 'the status of grep for the deadline of a batch' $? 0
cat "$dir/kinds" >>"$conf"
called='payonced -t with all kinds'
"$PAYONCED" -t -c "$conf" >"$dir/out" 2>"$dir/err"
is 'the exit status' $? 0

# a first kind gets the host of its model
sed -i '/^kind k_/d' "$conf"
for api in ark ark_image; do
	echo "provider $api { key_check = 'http://127.0.0.1:$port/_mock/summary'
		key_hosts = {'127.0.0.1:$port'} }"
done >>"$conf"
setup 0 ark --model seedance-1-5-pro-251215 --key-file "$dir/key" </dev/null
is "ark's host" "$(grep -c "^provider ark .*host=ark.ap-southeast.bytepluses" "$conf")" 1

finish
