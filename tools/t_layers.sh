#!/bin/sh
# t_layers.sh - this build keeps to its layers, and check-layers finds each kind
# of wrong use in a small tree that has the same tables.
set -eu
sources=$(cd "${srcdir:-.}" && pwd)
check=$sources/tools/check-layers
"$check" "$sources" .

tree=$(mktemp -d)
trap 'rm -rf "$tree"' EXIT
cd "$tree"
mkdir tools supervisor
cp "$sources/tools/layers.txt" tools
cp "$sources/supervisor/README.md" supervisor

# add FILE TEXT
add()
{
	mkdir -p "$(dirname "$1")"
	touch "${1%%/*}/local.mk"
	printf '%b\n' "$2" >"$1"
	cc -I. -c -o "${1%.c}.o" "$1"
}

# calls FILE FUNCTION: without an include
calls()
{
	add "$1" "int $2(void); int caller(void) { return $2(); }"
}

# refuses FILE MESSAGE
refuses()
{
	if output=$("$check" . . 2>&1); then
		echo "FAIL: check-layers accepts $1"
		exit 1
	fi
	echo "$output" | grep "$2"
	rm -f "$1" "${1%.c}.o"
}

for directory in common frontend/batch frontend/cli/cmd supervisor/pool worker; do
	add $directory/own.c "int of_${directory##*/}(void) { return 0; }"
done
touch frontend/batch/own.h config.h
calls frontend/cli/allowed.c of_batch
calls supervisor/task/allowed.c of_pool
calls worker/allowed.c curl_easy_init
add frontend/gateway/http/own.c 'int of_http(void) { return 0; }'
add frontend/gateway/alone.c 'int of_gateway(void) { return 0; }'
add frontend/gateway/route.c 'int of_http(void); int of_route(void) { return of_http(); }'
add frontend/batch/batch.c 'int of_batch(void); int of_verb(void) { return of_batch(); }'
# This tree is its own build directory, so it also has the generated sources.
add sql/queries.c '/* Made by tools/sql2c from sql/; do not edit. */\n#include "config.h"'
"$check" . .

while read -r file function; do
	calls "$file" "$function"
	refuses "$file" "$file: may not call $function"
done <<END
common/upward.c of_worker
frontend/run/sideways.c of_batch
frontend/batch/upward.c of_cmd
supervisor/sideways.c of_worker
supervisor/db/upward.c of_pool
supervisor/network.c curl_easy_init
worker/database.c PQexec
frontend/gateway/http/upward.c of_gateway
frontend/batch/step.c of_verb
END

add frontend/gateway/ping.c 'int pong(void); int ping(void) { return pong(); }'
add frontend/gateway/pong.c 'int ping(void); int pong(void) { return ping(); }'
refuses frontend/gateway/pong.c 'frontend/gateway: these files call each other: .*ping.c'
rm frontend/batch/batch.[co]
refuses frontend/batch/batch.c 'finds no call of frontend/batch/batch.c'

add frontend/run/macro.c '#include "frontend/batch/own.h"'
refuses frontend/run/macro.c 'may not include frontend/batch/own.h'
calls frontend/new/file.c of_common
refuses frontend/new/file.c 'has no row'
touch common/unbuilt.c
refuses common/unbuilt.c 'has no object'
sed -i 's/^provider:/& worker/' tools/layers.txt
refuses tools/layers.txt 'provider names worker, which is no row below it'
