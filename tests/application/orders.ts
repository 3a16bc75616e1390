// orders.ts - uses the types that are generated from doc/openapi.json.  t_developer.sh compiles it.
import type { components, operations } from "./payonce-api";

type Schemas = components["schemas"];
type Body<Name extends "createTask" | "createJob" | "estimate"> =
  operations[Name]["requestBody"]["content"]["application/json"];

export const tasks: (Body<"createTask"> & Body<"estimate">)[] = [
  { kind: "image", input: { prompt: "a red fox" } },
  { kind: "chat", input: { messages: [{ role: "user", content: "Hello" }] }, model: "m", dedupe_key: "k",
    priority: 1, run_at: "2027-01-31T03:00:00Z", job_id: 1, after: [1], customer: "ann" },
];

const still: Schemas["Reference"] = { from: "still", as: "url", index: 0 };
export const job: Body<"createJob"> = { dedupe_key: "film 1", customer: "ann", steps: {
  still: { kind: "image", model: "m", priority: 1, input: { prompt: "a red fox" } },
  clip: { kind: "clip", try: 2, input: { prompt: { from: "plan", as: "answer", at: "/title" }, image_url: still } },
  film: { kind: "render", after: ["clip"] },
} };

export const mistakes: Body<"createJob"> = { steps: {
  // @ts-expect-error: a step needs a kind
  a: { input: {} },
  // @ts-expect-error: steps are named, not numbered
  b: { kind: "render", after: [1] },
} };
