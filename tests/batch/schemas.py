"""Schemas from Pydantic and Zod, compared with what the vendors' SDKs make of them."""
import copy
import datetime
import enum
import json
import subprocess
import unittest
import uuid
from typing import Annotated, Any, Literal

import anthropic
from mistralai.extra import response_format_from_pydantic_model
from openai.lib._pydantic import to_strict_json_schema
from pydantic import BaseModel, Field
from rig import HERE
from talker import TextRig


class Team(enum.StrEnum):
    BILLING = "Billing and Refunds"
    TECH = "tech"


class Person(BaseModel):
    """Who wrote."""
    name: str
    born: datetime.date | None = None


class Ticket(BaseModel):
    team: Team = Field(description="Who handles it")
    stars: int = Field(ge=1, le=5, description="How angry")
    tags: list[str] = Field(min_length=1, max_length=3)
    code: str = Field(pattern="^[A-Z]+$")
    author: Person = Field(description="The sender")
    others: list[Person]
    ref: uuid.UUID | None = None
    count: int = 0


class Flat(BaseModel):
    team: Team
    author: Person | None = None


class Cat(BaseModel):
    kind: Literal["cat"]


class Dog(BaseModel):
    kind: Literal["dog"]


class Owner(BaseModel):
    pet: Annotated[Cat | Dog, Field(discriminator="kind")]


class Tree(BaseModel):
    label: str
    children: list["Tree"]


class Loose(BaseModel):
    scores: dict[str, int]
    anything: Any


TICKET = {"team": "billing and refunds", "stars": 5, "tags": ["a"], "code": "AB", "others": [],
          "author": {"name": "Ann", "born": None}, "ref": None, "count": 1}
ZOD = """
const z = require("zod"), {zodResponseFormat} = require("openai/helpers/zod");
const plain = z.object({team: z.enum(["a", "b"]).describe("Who"), stars: z.number().int().min(1).max(5),
                        note: z.string().nullable(), tags: z.array(z.object({t: z.string()})).max(3)});
const rich = z.object({mail: z.email(), site: z.url().optional(), pet: z.discriminatedUnion("kind", [
    z.object({kind: z.literal("cat")}), z.object({kind: z.literal("dog")})])});
console.log(JSON.stringify([z.toJSONSchema(plain), zodResponseFormat(plain, "x").json_schema.schema,
                            z.toJSONSchema(rich)]));
"""
PLACES = {"chat": "response_format.json_schema.schema", "responses": "text.format.schema",
          "fast": "response_format.json_schema.schema", "mistral": "response_format.json_schema.schema",
          "claude": "output_config.format.schema", "gemini": "generationConfig.responseJsonSchema",
          "bedrock": "toolConfig.tools.0.toolSpec.inputSchema.json"}
MODELS = {"fast": "openai/gpt-oss-20b", "bedrock": "us.amazon.nova-micro-v1:0"}
# From the description of response_json_schema in Google's SDK.
GEMINI = {"$id", "$defs", "$ref", "$anchor", "type", "format", "title", "description", "enum", "items", "prefixItems",
          "minItems", "maxItems", "minimum", "maximum", "anyOf", "oneOf", "properties", "additionalProperties",
          "required", "propertyOrdering"}


def setUpModule():
    global rig
    rig = TextRig()
    rig.serve("state")
    unittest.addModuleCleanup(rig.stop)


def parts(schema):
    yield schema
    for key, value in schema.items():
        if key in ("properties", "$defs"):
            value = list(value.values())
        if key in ("properties", "$defs", "anyOf", "oneOf", "allOf", "items"):
            for part in value if isinstance(value, list) else [value]:
                yield from parts(part)


def inlined(schema):
    schema = copy.deepcopy(schema)
    for part in parts(schema):
        if "$ref" in part:
            part |= schema["$defs"][part.pop("$ref").split("/")[-1]] | part
    return schema


class Schemas(unittest.TestCase):
    def send(self, kind, schema, answer, status=0):
        """The schema as the vendor gets it, or None."""
        self.out = f"out{len(list(rig.dir.iterdir()))}"
        rig.write("schema.json", json.dumps(schema))
        rig.batch(kind, json.dumps({"t": "say:" + json.dumps(answer)}), self.out, "--prompt", "{{t}}",
                  "--schema", "schema.json", "--model", MODELS.get(kind, "gpt-4o"), status=status)
        self.request = value = rig.bought[0]
        for key in PLACES[kind].split("."):
            value = value and (value[0] if key == "0" else value.get(key))
        return value

    def test_as_openai(self):
        for model, answer in (Ticket, TICKET), (Tree, {"label": "a", "children": []}):
            for kind in "chat", "responses", "fast":
                self.assertEqual(self.send(kind, model.model_json_schema(), answer), to_strict_json_schema(model))
                self.assertIn('"strict": true', json.dumps(self.request))

    def test_as_anthropic(self):
        # Its SDK drops a description beside a reference, which is kept here.
        schema = Ticket.model_json_schema()
        ours, theirs = inlined(self.send("claude", schema, TICKET)), anthropic.transform_schema(inlined(schema))
        for part in parts(theirs):
            if part.get("description") == "{default: None}":
                del part["description"]
        self.assertEqual(ours, theirs)
        self.assertEqual(rig.typed(self.out)[0]["team"], "Billing and Refunds")

    def test_as_mistral(self):
        theirs = response_format_from_pydantic_model(Flat).json_schema.schema_definition
        for part in parts(theirs):
            part.pop("default", None)
        self.assertEqual(self.send("mistral", Flat.model_json_schema(), {"team": "tech"}), theirs)
        self.assertTrue(self.request["response_format"]["json_schema"]["strict"])

    def test_bounds_are_checked_here(self):
        schema = json.loads((HERE / "saved/bounds.schema.json").read_text())
        self.assertEqual(self.send("claude", schema, {"stars": 3}), anthropic.transform_schema(schema))
        self.send("claude", schema, {"stars": 6}, status=1)
        self.assertIn("maximum", rig.typed(self.out)[0]["error"])

    def test_zod(self):
        plain, theirs, rich = json.loads(subprocess.check_output(["node", "-e", ZOD]))
        theirs.pop("$schema", None)
        self.assertEqual(self.send("chat", plain, {"team": "a", "stars": 1, "note": None, "tags": []}), theirs)
        for schema, answer in [(rich, {"mail": "a@b.org", "pet": {"kind": "Dog"}}),
                               (Owner.model_json_schema(), {"pet": {"kind": "Dog"}})]:
            for kind in PLACES:
                sent = self.send(kind, schema, answer)
                self.assertEqual(rig.typed(self.out)[0]["pet"], {"kind": "dog"})
                self.assertEqual(sent["type"], "object")
                for word in "$schema", "discriminator", *["oneOf"] * (kind not in ("mistral", "bedrock")):
                    self.assertFalse(any(word in part for part in parts(sent)), (kind, word))
                if kind == "chat":
                    self.assertNotRegex(json.dumps([[p.get("pattern"), p.get("format")] for p in parts(sent)]),
                                        r"\(\?!|uri")

    def test_gemini(self):
        for model, answer in (Ticket, TICKET), (Owner, {"pet": {"kind": "cat"}}):
            for part in parts(self.send("gemini", model.model_json_schema(), answer)):
                self.assertLessEqual(set(part), {"$ref"} if "$ref" in part else GEMINI)

    def test_what_an_api_cannot_enforce(self):
        loose = {"scores": {"a": 1}, "anything": [1]}
        self.assertEqual(self.send("chat", Loose.model_json_schema(), loose)["properties"],
                         Loose.model_json_schema()["properties"])
        self.assertFalse(self.request["response_format"]["json_schema"]["strict"])
        for kind, schema, answer in [("claude", Loose.model_json_schema(), loose),
                                     ("claude", Tree.model_json_schema(), {"label": "a", "children": []}),
                                     ("chat", {"type": "array", "items": {"type": "integer"}}, [1])]:
            self.assertIsNone(self.send(kind, schema, answer))
            self.assertIn("Answer with JSON", json.dumps(self.request))


unittest.main()
