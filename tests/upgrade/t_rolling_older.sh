#!/bin/sh
# t_rolling_older.sh - t_rolling.sh for the releases before the last.
# Release 0.3 finds no attachment beside a sheet in /dev/shm.
unset TMPDIR
exec "${srcdir:-.}/tests/upgrade/t_rolling.sh" f4d989e b7da2d4 ba82f125 bb18dbcb a806b6b2 f8e59107 acbd1b4a 0b7dc01f 2569e828 e2b87551
