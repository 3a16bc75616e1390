#!/bin/sh
# The cases of t_lost_photos.py that need no private instance.
exec "$(dirname "$0")/../python" batch/t_lost_photos.py Service Failover
