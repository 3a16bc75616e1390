#!/bin/sh
# t_providers.sh - holds the provider files against what is said of them: each
# is installed, has its row in doc/reference/PROVIDERS.md with its own words about how it
# was tried, and has answers to be tested with.
set -u
dir=${srcdir:-.}
bad=0

say() {
	echo "$*"
	bad=1
}

for file in "$dir"/etc/providers.d/*.conf; do
	name=$(basename "$file" .conf)
	tried=$(sed -n 's/^	tried *= "\(.*\)"$/\1/p' "$file")
	awk -F ' ?[|] ?' -v tried="$tried" '
	    $2 == "vendor" { for (i = 3; i < NF; i++) if ($i == tried) n = i }
	    n && /^[|]/ { print $n }' "$dir/doc/reference/PROVIDERS.md" |
	    grep -qF "[$name](../../etc/providers.d/$name.conf)" ||
	    say "doc/reference/PROVIDERS.md: $name is not in the column \"$tried\""
	grep -q "etc/providers.d/$name.conf" "$dir/etc/local.mk" ||
	    say "etc/local.mk: $name.conf is not there"
	[ -s "$dir/tests/lib/vendors/$name.txt" ] ||
	    say "tests/lib/vendors: no answers of $name"
done
# shellcheck disable=SC2013 # names have no blanks
for name in $(grep -o 'providers\.d/[a-z0-9_]*\.conf' "$dir/doc/reference/PROVIDERS.md" |
    sed 's,.*/,,; s/\.conf$//'); do
	[ -s "$dir/etc/providers.d/$name.conf" ] ||
	    say "doc/reference/PROVIDERS.md: there is no $name.conf"
done
exit $bad
