#!/bin/sh
# t_service_older.sh - t_service.sh for the releases before the last.
# Release 0.3 finds no attachment beside a sheet in /dev/shm.
unset TMPDIR
exec "${srcdir:-.}/tests/upgrade/t_service.sh" f4d989e b7da2d4 ba82f125 bb18dbcb a806b6b2 f8e59107 acbd1b4a 0b7dc01f 2569e828 e2b87551 5c32834f 38782c24 5dc86b6a 5b32a366
