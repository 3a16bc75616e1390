#!/usr/bin/env bash
# t_passes.sh - the full check continues after an interruption, and takes over only true passes.
set -eu
sources=$(cd "${srcdir:-.}" && pwd)
top=$(mktemp -d)
trap 'rm -rf "$top"' EXIT
trap 'echo "FAIL: line $LINENO"; cat "$top/build/out"' ERR
export TMPDIR=$top/build/tmp GIT_CONFIG_GLOBAL=/dev/null
mkdir -p "$top"/{tools,tests} "$TMPDIR"
cp "$sources"/tools/{run-tests,test-{driver,passes,summary,times}} "$top/tools"
cd "$top"
echo build >.gitignore
echo '1 1 a' >tests/times.txt
git init -q

commit()
{
	git -C "$top" add -A
	git -C "$top" -c user.name=test -c user.email=test@example.org commit -qm test --allow-empty
}

commit
cd build
# Each test notes its name, and runs the commands in NAME.do.
cat >Makefile <<EOT
TESTS = a b c
SERIAL_TESTS = a b c
all:
print-list: ; @printf '%s\n' \$(LIST)
check: \$(TESTS)
a b c: ; @../tools/test-driver sh '$sources/build-aux/test-driver' --test-name \$@ --log-file \$@.log \
	--trs-file \$@.trs -- sh -c 'echo \$@ >>ran; [ ! -e \$@.do ] || . ./\$@.do'
EOT

# check SET TESTS [STATUS]: these tests run, and no others.
check()
{
	local status=0
	rm -f ./*.trs ./*.log
	: >ran
	setsid -w sh -c 'echo $$ >session; exec ../tools/run-tests "$0"' "$1" >out 2>&1 || status=1
	[ "$(sort ran | xargs)" = "$2" ] && [ "$status" = "${3-0}" ]
}

totals()
{
	[ "$(../tools/test-summary . | tail -n 1)" = "$1" ]
}

# Tests without a time start first, so the order is b, c, a.
interrupt='kill -s KILL -- "-$(cat session)"; exit 1'
echo "$interrupt" >c.do
check full 'b c' 1
rm c.do
check full 'a c'
totals '3 passed, 0 failed, 0 skipped'
check full ''
totals '3 passed, 0 failed, 0 skipped'
check quick 'a b c'

# A failure, a skip and a skipped part are no passes.
commit
echo 'exit 1' >a.do
echo 'exit 77' >b.do
echo 'echo SKIP: a part' >c.do
check full 'a b c'
check full 'a b c'
rm ./*.do
check full 'a b c'

# Another build has its own record.
install /dev/null payonce
check full 'a b c'
check full ''

# A changed tree neither uses a record nor adds to it, even if it changes during the check.
touch ../new
check full 'a b c'
rm ../new
commit
echo 'touch ../new' >c.do
check full 'a b c'
rm ../new c.do
check full 'a c'

# A report outlasts an interruption.  That of a test that has ended also outlasts /tmp.
for reporter in b c; do
	commit
	echo 'echo overflow >"$PAYONCE_REPORTS/report"' >$reporter.do
	echo "$interrupt" >>c.do
	check full 'b c' 1
	rm ./*.do
	[ $reporter = c ] || rm -r "${TMPDIR:?}"/*
	check full 'a c' 1
	grep -qx overflow out
	check full '' 1
done
commit
check full 'a b c'
