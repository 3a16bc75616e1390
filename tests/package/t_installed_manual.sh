#!/bin/sh
# t_installed_manual.sh - every relative link in the installed manual has a target.
#
# usage: t_installed_manual.sh [DEB]      checks that package instead of `make install`
set -eu
root=$(mktemp -d)
trap 'rm -rf "$root"' EXIT
docs=$root/usr/share/doc/payonce

fail()
{
	echo "FAIL: $*"
	exit 1
}

run_make()
{
	MAKEFLAGS='' make -s "$@" DESTDIR="$root" prefix=/usr >/dev/null
}

dead_links()
{
	find "$docs" -name '*.md' | while read -r page; do
		grep -o ']([^)#]*' "$page" | cut -c 3- | grep -Ev '^https?:' |
		    while read -r target; do
			[ -e "${page%/*}/$target" ] || echo "$page: $target"
		done
	done
}

# has PAGE TEXT
has()
{
	grep -qF "$2" "$docs/doc/$1" || fail "$1 lacks $2"
}

if [ $# -eq 1 ]; then
	dpkg -x "$1" "$root"
else
	run_make install-data
fi

dead=$(dead_links)
[ -z "$dead" ] || fail "dead links: $dead"
has RUNS.md '](COSTS.md#limits)'
has PROMISE.md '](../SECURITY.md)'
has APPLICATION.md '](../etc/examples/studio/README.md)'
has APPLICATION.md '](reference/HTTP.md#the-task-api)'
has ../etc/examples/studio/README.md '](../../../doc/studio.png)'
has ../etc/examples/studio/README.md '/payonce/examples/studio/films.ts)'
has ../README.md '/payonce/examples)'
has reference/SQL.md '### enqueue'
has reference/CLUSTERS.md ' payonce.conf(5) '
has RUNS.md 'payonce-run(1) has all options'
has DESIGN.md "mark.sql\` in the sources)"

if [ $# -eq 0 ]; then
	run_make uninstall-hook
	left=$(find "$docs" -type f)
	[ -z "$left" ] || fail "make uninstall has left $left"
fi
