"""Each statement of the programs can be planned, and its program's role has the rights to run it."""

import ctypes
import os
import pathlib
import re
import subprocess
import unittest
from collections.abc import Iterator
from typing import NamedTuple

from harness import testcase
from harness.postgres import Refused, Session

TOP = pathlib.Path(__file__).resolve().parents[3]
STATEMENT = re.compile(rb"(?<=\0)\(?(?:SELECT|WITH|INSERT INTO|UPDATE|DELETE FROM)\s[^\0]+")
OWNER = "postgres"
# The first expression that matches a source's path gives its role.
# Some statements are only for a private instance, whose database the command owns.
ROLES = {
    r"supervisor/": "payonce_supervisor",
    r"sql/|frontend/instance/": OWNER,
    r"frontend/batch/.*/(early_stop|folder_record|server|duplicates)\.c": OWNER,
    r"frontend/cli/cmd/(budget|cancel_sent|fetch)\.c|frontend/gateway/verb\.c": OWNER,
    r"frontend/gateway/": "payonce_gateway",
    r"frontend/(console|lib/report|lib/server)/": "payonce_reader",
    r"frontend/": "payonce_operator",
}
# The console calls these over its second connection.
DECISION = re.compile(r"payonce\.(resolve|adopt_found|retry_tasks|(resolve|retry|cancel)_shown|switch_shown_hold)\(")
# Parts from which a program builds a statement as it runs, and the script that begins a migration.
PART = re.compile(r"WITH n AS \(|b AS MATERIALIZED|BEGIN |SELECT %s|\(SELECT|NULL AS text_only|CASE WHEN")


class Statement(NamedTuple):
    source: str
    text: str


def objects() -> Iterator[tuple[str, pathlib.Path]]:
    """Yields each source with its objects.  Automake puts a target's name in front of some."""
    for top in "frontend", "supervisor", "sql":
        for path in sorted(pathlib.Path(top).rglob("*.o")):
            source = path.with_name(path.stem.rpartition("-")[2] + ".c")
            is_generated = source.name in ("migrations.c", "queries.c") and top == "sql"
            if (TOP / source).exists() and not is_generated and "mock" not in source.parts:
                yield str(source), path


def compiled_queries() -> dict[str, str]:
    """The files of sql/queries, with their fragments filled in."""
    path = testcase.scratch() / "queries.so"
    subprocess.run(["cc", "-shared", "-fPIC", "-I.", f"-I{TOP}", "-o", path, "sql/queries.c"], check=True)
    library = ctypes.CDLL(str(path))
    names = [f"sql_{file.stem}" for file in (TOP / "sql/queries").glob("*.sql")]
    return {name: ctypes.string_at(ctypes.addressof(ctypes.c_char.in_dll(library, name))).decode() for name in names}


def statements() -> Iterator[Statement]:
    queries = compiled_queries()
    for source, path in objects():
        data = path.read_bytes()
        for text in sorted(set(STATEMENT.findall(data))):
            yield Statement(source, text.decode())
        for name in sorted(set(re.findall(rb"(?<=\0)sql_\w+(?=\0)", data))):
            if name.decode() in queries:
                yield Statement(source, queries[name.decode()])


def role_of(statement: Statement) -> str:
    role = next(role for pattern, role in ROLES.items() if re.match(pattern, statement.source))
    if role == "payonce_reader" and DECISION.search(statement.text):
        return "payonce_operator"
    return role


def plan(db: Session, role: str, text: str) -> str:
    """PREPARE alone checks no rights.  A generic plan keeps the parts that NULL arguments would remove."""
    db.execute(f"BEGIN; SET LOCAL ROLE {role}; SET LOCAL plan_cache_mode = force_generic_plan")
    try:
        db.execute(f"PREPARE p AS {text}")
        count = int(db.execute("SELECT cardinality(parameter_types) FROM pg_prepared_statements"))
        arguments = f"({', '.join(['NULL'] * count)})" if count else ""
        return str(db.text(f"EXPLAIN (VERBOSE) EXECUTE p{arguments}"))
    finally:
        db.execute("ROLLBACK")
        db.execute("DEALLOCATE ALL")


class Queries(unittest.TestCase):
    db: Session
    whole: list[Statement]

    @classmethod
    def setUpClass(cls) -> None:
        server = os.environ["PAYONCE_TEST_PG"]
        Session(f"{server} dbname=postgres").execute("CREATE DATABASE queries")
        cls.db = Session(f"{server} dbname=queries")
        subprocess.run(["./payonce", "-d", cls.db.conninfo, "migrate"], check=True)
        cls.whole = [statement for statement in statements() if not PART.match(statement.text)]

    def test_each_is_planned_under_its_role(self) -> None:
        self.assertGreater(len(self.whole), 400)
        for statement in self.whole:
            with self.subTest(source=statement.source, text=statement.text[:80]):
                plan(self.db, role_of(statement), statement.text)

    def test_the_rules_of_reports_are_inlined(self) -> None:
        files = [TOP / "sql/functions/operator" / name for name in ("held_kinds.sql", "hosts.sql", "shown.sql")]
        names = [name for file in files for name in re.findall(r"FUNCTION (payonce\.\w+)", file.read_text())]
        for name in names:
            for statement in self.whole:
                if f"{name}(" in statement.text:
                    with self.subTest(name, source=statement.source):
                        self.assertNotRegex(plan(self.db, OWNER, statement.text), rf"{name}\b")

    def test_a_missing_right_or_column_is_noticed(self) -> None:
        for text, state in [
            ("SELECT payonce.hold($1, $2, $3)", "42501"),
            ("SELECT FROM payonce.call WHERE $1::int IS NOT NULL", "42501"),
            ("SELECT nothing FROM payonce.host", "42703"),
        ]:
            with self.subTest(text), self.assertRaisesRegex(Refused, state):
                plan(self.db, "payonce_reader", text)


if __name__ == "__main__":
    testcase.restart_under("with-pg")
    unittest.main()
