"""The table of the guide's shop, as files in the current directory.

A test can pause one read: the file pause-NAME becomes "paused", and the read returns once that is deleted.
The file "blocked" says that somebody has had to wait for a lock.
"""

import contextlib
import errno
import json
import socket
import time
import uuid
from pathlib import Path


def write(name, value):
    draft = Path(f"{uuid.uuid4()}.new")
    draft.write_text(json.dumps(value))
    draft.rename(name)


def write_once(name, value):
    if not Path(name).exists():
        write(name, value)


def read(id):
    return json.loads(Path(f"{id}.order").read_text())


def read_open():
    return [read(path.stem) for path in Path().glob("*.order") if not path.with_suffix(".settled").exists()]


def pause_if_asked(name):
    with contextlib.suppress(FileNotFoundError):
        Path(f"pause-{name}").rename("paused")
        while Path("paused").exists():
            time.sleep(0.01)


@contextlib.contextmanager
def lock(id):
    """The lock is an abstract socket's name, which a killed process gives up."""
    with socket.socket(socket.AF_UNIX) as holder:
        while not try_to_bind(holder, f"\0{Path.cwd().name}/{id}"):
            Path("blocked").touch()
            time.sleep(0.01)
        yield


def try_to_bind(holder, name):
    try:
        holder.bind(name)
    except OSError as error:
        if error.errno != errno.EADDRINUSE:
            raise
        return False
    return True


def add(**order):
    write_once(f"{order['id']}.order", order)
    return read(order["id"])


def all_open():
    found = read_open()
    pause_if_asked("list")
    return found


def find_open(id):
    found = next((order for order in read_open() if order["id"] == id), None)
    pause_if_asked("order")
    return found


def find(id):
    return read(id)


def update(id, **changes):
    write(f"{id}.order", read(id) | changes)
    Path(f"{id}.settled").unlink(missing_ok=True)


def settle(id, usable):
    write_once(f"{id}.settled", {task["step"]: task["id"] for task in usable})
