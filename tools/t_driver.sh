#!/bin/sh
# t_driver.sh - a test that hangs fails by name, keeps its output, and its
# processes are ended.
# A test does not get the user's environment, and a skip in Python counts.
set -eu
top=$(mktemp -d)
trap 'rm -rf "$top"' EXIT
PAYONCE_TEST_SECONDS=2 "${srcdir:=.}/tools/test-driver" sh "$srcdir/build-aux/test-driver" \
	--test-name stuck --log-file "$top/log" --trs-file "$top/stuck.trs" -- \
	sh -c 'echo begun; setsid -f env --default-signal sleep 987; exec sleep 986' >"$top/out"
grep -q '^FAIL: stuck did not end within 2 seconds' "$top/out"
grep -qx ':test-result: FAIL' "$top/stuck.trs"
grep -qx begun "$top/log"
pids=$(sed -n 's/^ *\([0-9]*\) .*sleep 98.*/\1/p' "$top/log")
[ -n "$pids" ]
for pid in $pids; do
	[ ! -e "/proc/$pid" ]
done
rm "$top/stuck.trs"

drive()
{
	"$srcdir/tools/test-driver" sh "$srcdir/build-aux/test-driver" --test-name one \
		--log-file "$top/one.log" --trs-file "$top/one.trs" -- "$@" >/dev/null
}

(
	umask 077
	export PGPORT=users http_proxy=users HTTPS_PROXY=users FAL_KEY=users \
		REPLICATE_API_TOKEN=users XAI_BASE_URL=users PAYONCE_KEEP=users
	drive sh -c 'umask; env | grep =users$'
)
[ "$(head -n 2 "$top/one.log" | xargs)" = '0022 PAYONCE_KEEP=users' ]
[ "$(grep -c =users "$top/one.log")" = 1 ]

# summary CASE...: the totals, and those if no skip is allowed
summary()
{
	drive python3 -c 'import unittest
class T(unittest.TestCase):
    def runs(self): pass
    def skips(self): self.skipTest("no")
unittest.main()' "$@"
	"$srcdir/tools/test-summary" "$top" | tail -n 1
	"$srcdir/tools/test-summary" -a /dev/null "$top" | tail -n 1 | cut -d , -f 2
}

[ "$(summary T.runs | xargs)" = '1 passed, 0 failed, 0 skipped 0 failed' ]
[ "$(summary T.skips | xargs)" = '0 passed, 0 failed, 1 skipped 1 failed' ]
[ "$(summary T.runs T.skips T.skips | xargs)" = '1 passed, 0 failed, 2 skipped 2 failed' ]
