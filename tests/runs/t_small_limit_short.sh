#!/bin/sh
# The cases of t_small_limit.py that run at every change.
exec "$(dirname "$0")/../python" runs/t_small_limit.py -k vercel -k each_api \
    -k cap_and_a_decision -k each_turn -k exported_key -k handled_refusal
