"""The figures of doc/BENCHMARKS.md.  The backdated orders are staged, and count only as forgeries."""

import collections
from collections.abc import Iterable
from typing import Any

import forgery
import verdict

Figures = dict[str, dict[str, float]]
CAUSES = {"nothing": "without a cause", "loss": "after lost commits",
          "decision": "by unknown { }"}


def figures(events: list[dict[str, Any]]) -> Figures:
    books = verdict.Books(events)
    tags = {tag for tag, order in books.orders.items() if not order["is_old"]}
    charges = [charge for charge in books.events["charge"] if charge["tag"] in tags]
    rows = [row for row in books.events["row"] if not books.orders.get(
        books.tag_of(row), {}).get("is_old")]
    parked = [row for row in rows if row["status"] == "OUTCOME_UNKNOWN"]
    billed = {charge["task"] for charge in charges}
    faults, forged = books.events["fault"], forgery.rates(events)
    return {
        "time": {"minutes": events[-1]["at"] / 60},
        "faults": {"in all": len(faults)} | collections.Counter(f["lane"] for f in faults),
        "faults by name": collections.Counter(f["name"] for f in faults),
        "traffic": {"orders": len(tags), "charges": len(charges), "calls": sum(
            call["tags"][0] in tags for call in books.events["call"])},
        "lost by a failover": {"orders that had been billed": len(
            {charge["tag"] for charge in charges if books.is_forgotten(charge)})},
        "tasks at the end": {
            "parked": len(parked), "of those paid for": sum(row["id"] in billed for row in parked),
            "open on a destroyed disk": sum(row["is_stranded"] for row in rows)},
        "orders billed twice": {text: len({tag for tag, *_ in books.second_charges(cause)} & tags)
                                for cause, text in CAUSES.items()},
        "forged charges": {name: made for name, (_, made) in forged.items()},
        "of those caught": {name: caught for name, (caught, _) in forged.items()},
    }


def totals(successes: list[bool], each_figures: Iterable[Figures]) -> str:
    sums: dict[str, collections.Counter[str]] = collections.defaultdict(collections.Counter)
    for groups in each_figures:
        for group, counts in groups.items():
            sums[group].update(counts)
    return "\n".join([f"totals: {len(successes)} seeds, {successes.count(False)} failed", *(
        f"  {group}: " + "; ".join(f"{count:.0f} {name}" for name, count in counts.items())
        for group, counts in sums.items())])
