"""What the steps of the stack and of the wrapper share."""

import secrets

from vm import bills, guest

VENDOR = "http://198.51.100.1:8000"
failures = []


def check(what, is_so, *seen):
    print("HELD" if is_so else "FAILED", what, *seen)
    if not is_so:
        failures.append(what)


def billed_once(prefix, count):
    return list(bills(prefix).values()) == [1] * count


def new_prefix():
    """The prompts of a step begin with it, which identifies their bills."""
    return f"t{secrets.token_hex(4)}-"


def append(user, name, text):
    guest.sh(f"cat >>~{user}/{name} <<'END'\n{text}END")
    guest.sh(f"chown {user}: ~{user}/{name}")
