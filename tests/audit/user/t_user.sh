#!/bin/sh
# t_user.sh - one seed of the user for each flow, and results that have expired.
run=${srcdir:-.}/tests/audit/user/run
"$run" 1 2 3 4 5 6 &&
	"$run" --flows clip,half-anthropic --actions expired-results --length 1 1 2
