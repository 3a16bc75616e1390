#!/bin/sh
# t_promises.sh - holds CONFINEMENT.md and GUARANTEES.md against the tests:
# each sentence of a list names its tests, and each of them is there.
set -u
dir=${srcdir:-.}
bad=0

say() {
	echo "$list: $*"
	bad=1
}

# hold LIST FEWEST: with at least so many tests
hold() {
	list=$1
	[ -s "$dir/$list" ] || { say 'it is not there'; return; }
	held=$(sed '/^## What is not /,$d' "$dir/$list")
	bare=$(echo "$held" | grep '^- ' | grep -v '\]$')
	[ -z "$bare" ] || say "no test behind: $bare"

	# one place a line: file, and a name or nothing
	places=$(echo "$held" | sed -n 's/^- .*\[\(.*\)\]$/\1/p' | tr ';' '\n' |
	    awk '{
		file = $1
		sub(/:$/, "", file)
		if (NF < 2)
			print file
		for (i = 2; i <= NF; i++)
			print file, $i
	}')
	[ "$(echo "$places" | wc -l)" -ge "$2" ] || say "few tests: $places"
	while read -r file name; do
		path=$(find "$dir/tests" -name "$file")
		if [ -z "$path" ]; then
			say "there is no test $file"
		elif [ -n "$name" ]; then
			# shellcheck disable=SC2086 # two rooms may have a file of that name
			grep -q "^START_TEST($name)" $path ||
			    say "$file has no $name"
		fi
	done <<END
$places
END
}

# Each law in doc/DESIGN.md names functions and tests, and all of them exist.
check_laws() {
	list=doc/DESIGN.md
	laws=$(sed -n '/^## 1\. /,/^## 2\. /p' "$dir/$list")
	[ -n "$laws" ] || say 'section 1 is missing'
	for law in $(echo "$laws" | sed -n 's/^\([0-9][0-9]*\)\. .*/\1/p'); do
		row=$(echo "$laws" | grep "^| $law | .*(). | ..* |\$") ||
		    say "law $law lacks a function or a test"
		for name in $(echo "${row#| "$law"}" | tr -d '|`,'); do
			case $name in
			payonce.*) grep -rqF "REPLACE FUNCTION ${name%?}" \
			    "$dir/sql/functions" ;;
			*'()') grep -rq --include='*.c' "^${name%?}" "$dir/frontend" \
			    "$dir/conf" "$dir/transfer" \
			    "$dir/common" "$dir/supervisor" "$dir/worker" ;;
			*) [ -n "$(find "$dir/tests" -name "$name")" ] ;;
			esac || say "law $law: $name does not exist"
		done
	done
}

check_laws
hold doc/internals/CONFINEMENT.md 20
hold doc/internals/GUARANTEES.md 40
exit $bad
