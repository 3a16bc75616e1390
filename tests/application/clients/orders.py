"""The table of API.md's shop, as files in the current directory."""

import json
import uuid
from pathlib import Path


def write_once(name, value):
    if not Path(name).exists():
        draft = Path(f"{uuid.uuid4()}.new")
        draft.write_text(json.dumps(value))
        draft.rename(name)


def add(**order):
    write_once(f"{order['id']}.order", order)
    return json.loads(Path(f"{order['id']}.order").read_text())


def all_open():
    return [json.loads(p.read_text()) for p in Path().glob("*.order") if not p.with_suffix(".settled").exists()]


def find_open(id):
    return next((order for order in all_open() if order["id"] == id), None)


def settle(id, usable):
    write_once(f"{id}.settled", {task["step"]: task["id"] for task in usable})
