#!/bin/sh
# t_neighbor.sh - twenty stories beside another project.
# With seed 254 it adopts a key while the job of the user is being collected.
{ seq 19; echo 254; } | xargs "${srcdir:-.}/tests/audit/user/neighbor"
