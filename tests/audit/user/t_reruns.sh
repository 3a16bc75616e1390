#!/bin/sh
# t_reruns.sh - the user's actions that no default story has, beside two others.
set -e
"${srcdir:-.}/tests/audit/user/run" --flows chat --actions hopeless 1 2
"${srcdir:-.}/tests/audit/user/run" --flows chat --actions retired-model,interrupt --length 2 1
"${srcdir:-.}/tests/audit/user/run" --flows chat --actions searches --length 1 1
"${srcdir:-.}/tests/audit/user/run" --flows clip --actions retouch-and-move,interrupt,edit-sheet 1 2
exec "${srcdir:-.}/tests/audit/user/run" --flows chat,run --length 5 --actions \
	full-pace,edit-turn,edit-document,free-failure,interrupt,late-list 1 2
