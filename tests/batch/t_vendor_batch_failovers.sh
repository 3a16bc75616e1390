#!/bin/sh
# The cases of t_vendor_batch.py in which lost commits could buy rows again.
exec "$(dirname "$0")/../python" batch/t_vendor_batch.py Failovers
