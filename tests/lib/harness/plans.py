"""How many rows each execution of a statement reads or changes, according to auto_explain."""

import re
from typing import NamedTuple

from harness.postgres import Server

SETTINGS = {
    "session_preload_libraries": "auto_explain",
    "auto_explain.log_min_duration": "0",
    "auto_explain.log_analyze": "on",
    "auto_explain.log_timing": "off",
    "auto_explain.log_nested_statements": "on",
}
ENTRY = re.compile(r"\n\d{4}-\S+ \S+ \S+ \[\d+\] (?!CONTEXT)")
FUNCTION = re.compile(r'(?:PL/pgSQL function (?:payonce\.)?|SQL function ")(\w+)')
COUNTS = re.compile(r"(.*)  \(cost=.*actual rows=([\d.]+) loops=(\d+)")
SCAN = re.compile(r"(Parallel )?(Seq|Index|Index Only|Bitmap Heap|Tid) Scan")


class Execution(NamedTuple):
    name: str  # the function, a colon, and the beginning of the statement
    rows: int
    scans: str  # the nodes that had many of them


def parse(entry: str) -> Execution:
    """An UPDATE or DELETE scans the rows that it changes, and an INSERT takes them from its first node."""
    text, _, context = entry.partition("] CONTEXT:")
    start = text.rfind("\n", 0, text.index("  (cost="))
    nodes, is_inserted = [], False
    for node in text[start:].strip().split("->  "):
        counts = COUNTS.match(node)
        if counts and (is_inserted or SCAN.match(node)):
            removed = sum(map(int, re.findall(r"Rows Removed by (?:Filter|Index Recheck): (\d+)", node)))
            nodes.append((round((float(counts[2]) + removed) * int(counts[3])), counts[1]))
        is_inserted = node.startswith("Insert on")
    function = FUNCTION.search(context)
    statement = " ".join(text[:start].partition("Query Text:")[2][:300].split())[:100]
    return Execution(
        f"{function[1] if function else ''}: {statement}",
        sum(rows for rows, _ in nodes),
        "\n".join(f"    {rows} {name}" for rows, name in nodes if rows > 100),
    )


class Log:
    """Covers the later sessions of these roles.  Autovacuum is off, so that the test decides when statistics change."""

    def __init__(self, server: Server, roles: list[str]) -> None:
        self.path, self.position = server.dir.with_suffix(".log"), 0
        server.admin.execute("ALTER SYSTEM SET autovacuum = off")
        server.admin.execute("SELECT pg_reload_conf()")
        for role in roles:
            for name, value in SETTINGS.items():
                server.admin.execute(f"ALTER ROLE {role} SET {name} = {value}")

    def skip(self) -> None:
        self.position = self.path.stat().st_size

    def read(self) -> list[Execution]:
        """The executions since the last call."""
        with open(self.path, errors="replace") as log:
            log.seek(self.position)
            entries = ENTRY.split(log.read())
            self.position = log.tell()
        return [parse(entry) for entry in entries if "Query Text:" in entry[:80] and "  (cost=" in entry]
