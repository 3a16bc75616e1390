"""The clients' types are those of doc/openapi.json, and both packages have the same names and payonce's version."""

import copy
import importlib
import json
import os
import re
import site
import subprocess
import types
import typing
import unittest

from harness import task_clients, testcase
from harness.installation import SOURCES
from harness.task_clients import project, run

SPEC = json.loads((SOURCES / "doc/openapi.json").read_text())
SCALARS = {str: "string", int: "integer", float: "number", bool: "boolean", type(None): "null"}
# The clients unwrap these schemas, or raise them.
HIDDEN = "Attachment", "Problem", "TaskList"
RENAMED = {"createAttachment": "upload", "getFile": "download"}


def client_schemas():
    """The API's schemas as the clients present them: Task is split by its uses, and the key is an argument."""
    schemas = json.loads(json.dumps(SPEC["components"]["schemas"]).replace('/File"', '/TaskFile"'))
    schemas = {name: schema for name, schema in schemas.items() if name not in HIDDEN}
    schemas["TaskFile"] = schemas.pop("File")
    whole = schemas["Task"]
    for name, added in ("TaskSummary", []), ("Task", ["output", "answer", "error"]), ("Cancellation", ["cancel"]):
        required = whole["required"] + added
        schemas[name] = whole | {"required": required, "properties": {m: whole["properties"][m] for m in required}}
    assert set(whole["properties"]) == {*schemas["Task"]["required"], "cancel"}
    schemas["Job"]["properties"]["tasks"]["items"] = {"$ref": "#/components/schemas/TaskSummary"}
    result = schemas["JobResult"] = copy.deepcopy(schemas["Job"])
    result["properties"]["tasks"]["items"] = task = {"$ref": "#/components/schemas/Task"}
    result["properties"]["steps"] = {"type": "object", "additionalProperties": task}
    result["required"].append("steps")
    for name in "NewTask", "NewJob":
        del schemas[name]["properties"]["dedupe_key"]
    events = [
        hook["post"]["requestBody"]["content"]["application/json"]["schema"] for hook in SPEC["webhooks"].values()
    ]
    return schemas | {"WebhookEvent": {"oneOf": events}}


def shape_of_schema(schema, schemas):
    """A list of the alternatives."""
    match schema:
        case {"$ref": path}:
            return shape_of_schema(schemas[path.split("/")[-1]], schemas)
        case {"oneOf": alternatives}:
            return [shape for other in alternatives for shape in shape_of_schema(other, schemas)]
        case {"enum": values}:
            return [{"enum": sorted(values)}]
        case {"type": [*names]}:
            return [shape for name in names for shape in shape_of_schema(schema | {"type": name}, schemas)]
        case {"type": "array", "items": items}:
            return [{"items": shape_of_schema(items, schemas)}]
        case {"type": "object", "properties": members}:
            return [{m + "?" * (m not in schema["required"]): shape_of_schema(members[m], schemas) for m in members}]
        case {"type": "object", "additionalProperties": values}:
            return [{"values": shape_of_schema(values, schemas)}]
        case {"type": name}:
            return [name]
    return ["any"]


def shape_of_hint(hint):
    origin, arguments = typing.get_origin(hint), typing.get_args(hint)
    if origin in (types.UnionType, typing.Union):
        return [shape for argument in arguments for shape in shape_of_hint(argument)]
    if origin is typing.Literal:
        return [{"enum": sorted(arguments)}]
    if origin in (list, dict):
        return [{"items" if origin is list else "values": shape_of_hint(arguments[-1])}]
    if typing.is_typeddict(hint):
        members = typing.get_type_hints(hint)
        return [{m + "?" * (m in hint.__optional_keys__): shape_of_hint(members[m]) for m in members}]
    return ["any" if hint is typing.Any else SCALARS[hint]]


def compile_typescript(schemas):
    """Compares the installed package with what openapi-typescript generates, and checks the guide's shop."""
    spec = {"openapi": SPEC["openapi"], "info": SPEC["info"], "components": {"schemas": schemas}}
    (project() / "api.json").write_text(json.dumps(spec))
    run(project(), "openapi-typescript", "api.json", "-o", "api.ts")
    (project() / "same.ts").write_text(
        """import type * as client from "payonce-client";
        import type { components } from "./api.ts";
        // This asks for identical types.  Mutual assignability would overlook an optional member.
        type Same<A, B> = (<T>() => T extends A ? 1 : 0) extends <T>() => T extends B ? 1 : 0 ? true : false;\n"""
        + "".join(f'export const is{n}: Same<client.{n}, components["schemas"]["{n}"]> = true;\n' for n in schemas)
    )
    options = "--noEmit --strict --skipLibCheck --module nodenext --allowImportingTsExtensions --types node".split()
    words = "tsc", *options, "--typeRoots", f"{os.environ['NODE_PATH']}/@types", "same.ts", "shop.ts"
    compiled = subprocess.run(words, cwd=project(), capture_output=True, text=True, check=False)
    return compiled.returncode, compiled.stdout


def snake_case(name):
    return re.sub("([A-Z])", r"_\1", name).lower()


class Types(testcase.TestCase):
    maxDiff = None

    def test_python(self):
        schemas = client_schemas()
        for name, schema in schemas.items():
            self.assertEqual(shape_of_hint(getattr(payonce_client, name)), shape_of_schema(schema, schemas), name)

    def test_typescript(self):
        self.assertEqual(compile_typescript(client_schemas()), (0, ""))

    def test_a_difference_fails_in_typescript(self):
        schemas = client_schemas()
        schemas["Estimate"]["properties"]["newer"] = {"type": "string"}
        schemas["Erasure"]["properties"]["remaining"]["items"]["properties"]["reason"]["enum"].pop()
        schemas["Step"]["required"].append("input")
        del schemas["Reference"]["properties"]["at"]
        lines = re.findall(r"same.ts\((\d+)", compile_typescript(schemas)[1])
        text = (project() / "same.ts").read_text().splitlines()
        differing = {re.search(r"is(\w+):", text[int(line) - 1])[1] for line in lines}
        self.assertEqual(differing, {"Estimate", "Erasure", "Step", "NewJob", "Reference"})

    def test_each_operation_has_the_same_name_in_both(self):
        program = """const client = await import("payonce-client");
            console.log(JSON.stringify([Object.keys(client), Object.getOwnPropertyNames(client.Payonce.prototype)]))"""
        exported, methods = json.loads(run(project(), "node", "--input-type=module", "-e", program))
        operations = {operation["operationId"] for path in SPEC["paths"].values() for operation in path.values()}
        self.assertLessEqual({RENAMED.get(name, name) for name in operations}, set(methods))
        for python_class, own in (payonce_client.Payonce, "close"), (payonce_client.AsyncPayonce, "aclose"):
            public = {name for name in dir(python_class) if not name.startswith("_")}
            self.assertEqual(public - {own}, set(map(snake_case, methods)) - {"constructor"})
        self.assertLessEqual({n if n[0].isupper() else snake_case(n) for n in exported}, set(dir(payonce_client)))

    def test_versions(self):
        version = re.search(r"AC_INIT\(\[payonce\], \[(.*?)\]", (SOURCES / "configure.ac").read_text())[1]
        manifest = json.loads((project() / "node_modules/payonce-client/package.json").read_text())
        self.assertEqual(manifest["version"], version)
        self.assertTrue((project() / f"payonce_client-{version}.dist-info").is_dir())
        self.assertTrue((project() / "payonce_client/py.typed").exists())

    def test_the_shop_is_short(self):
        formatted = subprocess.check_output(
            ["ruff", "format", "--isolated", "-"], input=task_clients.guide("python"), text=True
        )
        for code in formatted, task_clients.typescript("shop.ts"), task_clients.film():
            lines = list(filter(None, code.splitlines()))
            self.assertLessEqual(len(lines), 45)
            self.assertLessEqual(max(map(len, lines)), 88)


if __name__ == "__main__":
    task_clients.need_tools()
    testcase.need_programs("openapi-typescript", "ruff")
    task_clients.install_typescript()
    task_clients.install_python()
    site.addsitedir(project())
    payonce_client = importlib.import_module("payonce_client")
    unittest.main()
