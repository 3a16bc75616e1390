"""Boots the guest, runs steps in it, and halts it.  See ../README.md."""

import argparse
import sys
import time
from functools import partial

import stack
import wrapper
from checks import failures
from vm import guest

STACK = {
    "compose": stack.compose,
    "paid": stack.paid,
    "engine_restart": stack.engine_restart,
    "graceful:stop": partial(stack.graceful, "stop"),
    "graceful:down": partial(stack.graceful, "down"),
    "kill": stack.kill,
    "cut_stack": stack.cut_stack,
    "reload": stack.reload,
    "reboot": stack.reboot,
    "database_restart": stack.database_restart,
    "totals": stack.totals,
}
WRAPPER = {
    f"{step.__name__}:{user}": partial(step, user)
    for user in wrapper.ENGINES
    for step in (wrapper.batch, wrapper.killed, wrapper.interrupted, wrapper.console, wrapper.cut_batch)
}
STEPS = STACK | WRAPPER


def plan(names):
    """Adds the steps that the named ones need."""
    steps = []
    for name in names:
        if name not in STEPS:
            sys.exit(f"no step {name}; the steps are: {' '.join(STEPS)}")
        first = "compose" if name in STACK else "batch:" + name.partition(":")[2]
        steps += [first, name]
    return list(dict.fromkeys(steps))


def run(names):
    try:
        guest.boot()
        guest.sh("systemctl is-system-running --wait", 600)
        for name in names:
            began = time.monotonic()
            earlier = len(failures)
            STEPS[name]()
            verdict = "held" if len(failures) == earlier else "FAILED"
            print(f"== {name}: {verdict}, {time.monotonic() - began:.0f} s")
    finally:
        guest.cut_power()
    if failures:
        sys.exit("FAILED: " + "; ".join(failures))
    print("all steps held")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--images", action="store_true", help="only print the images that the steps need")
    parser.add_argument("steps", nargs="*", default=list(STACK))
    options = parser.parse_args()
    names = plan(options.steps)
    if options.images:
        print(*{"stack" if name in STACK else "cli" for name in names})
    else:
        run(names)


if __name__ == "__main__":
    main()
