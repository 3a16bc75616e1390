#!/bin/sh
# t_neighbor.sh - twenty stories beside another project.
seq 20 | xargs "${srcdir:-.}/tests/audit/user/neighbor"
