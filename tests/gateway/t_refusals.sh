#!/bin/sh
# t_refusals.sh - a request that is always refused, or a model's rate limit,
# stops nothing else; restricted keys; billed refusals; a nearly full disk.
set -u
# shellcheck source=tests/gateway/python.sh
. "${srcdir:=.}/tests/gateway/python.sh"
in_sandbox python3 refusals.py "$@"
