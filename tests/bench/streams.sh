#!/bin/sh
# streams.sh - streamed answers through the gateway, Portkey's and a bare relay.
# Run it in a build folder.  It needs Node.js 26 and npm, and takes under four
# minutes.  portkey/streams.mjs lists the variables that select a part.
# PREVIOUS may name the build folder of another release, to measure beside it.
set -u
srcdir=$(dirname "$0")/../..
# shellcheck source=tests/lib/sandbox.sh
. "$srcdir/tests/lib/sandbox.sh"

peer=$build/portkey
mkdir -p "$peer"
cp "$srcdir"/tests/bench/portkey/* "$peer"
[ -d "$peer/node_modules" ] ||
	(cd "$peer" && npm install --ignore-scripts --no-audit --no-fund) || exit 1
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes \
	-subj /CN=vendor -addext subjectAltName=IP:127.0.0.1 \
	-keyout "$top/key.pem" -out "$top/cert.pem" 2>/dev/null
cat "$top/key.pem" "$top/cert.pem" >"$top/vendor.pem"
cat /etc/ssl/certs/ca-certificates.crt "$top/cert.pem" >"$top/bundle.pem"
if [ -n "${PREVIOUS-}" ]; then
	bin=$PREVIOUS/payonce dir=$top/previous
	up
	previous_pid=$pid
	trap 'kill -TERM "$previous_pid"; wait "$previous_pid"; finish' EXIT
	bin=$build/payonce dir=$top/s
fi
up
node "$peer/streams.mjs" "$dir" "$bin"
