"""The vendors' own SDKs under `payonce run`: early stops, Azure, completions and Gemini's files."""

import os
import shutil
import unittest

from harness import run_rig
from harness.account import finish_both, last_counts
from harness.testcase import TestCase, need

SAMPLES = """
import OpenAI from "openai";
for (let i = 0; i < 20; i++) {
    const stream = await new OpenAI().chat.completions.create({ model: "gpt-4o-mini", stream: true,
        messages: [{ role: "user", content: "tag1 gap=0.01" }] });
    for await (const { choices: [choice] } of stream) {
        if (choice.finish_reason) break;
        console.log(choice.delta.content);
    }
}"""
AZURE = """
import { AzureOpenAI } from "openai";
const client = new AzureOpenAI({ endpoint: process.env.AZURE_OPENAI_ENDPOINT, apiVersion: "2024-10-21" });
const reply = await client.chat.completions.create({ model: "mine", messages: ["tag2"] });
console.log(reply.choices[0].message.content);"""
COMPLETIONS = """
import openai
print(openai.OpenAI().completions.create(model="davinci-002", prompt="tag3").choices[0].text)"""
GEMINI = """
import io, sys
from google import genai
client = genai.Client()
file = client.files.upload(file=io.BytesIO(b"x" * int(sys.argv[1])), config={"mime_type": sys.argv[2]})
print(client.models.generate_content(model="gemini-2.5-flash", contents=["tag4", file]).text)
print(client.interactions.create(model="gemini-2.5-flash", input="tag5").id)"""


class Sdks(TestCase):
    def twice(self, calls, *command, **options):
        outputs = [
            finish_both(site.payonce("run", self.id(), "--real-money", "--", *command, **options)) for _ in range(2)
        ]
        self.assertEqual([last_counts(err) for _, err in outputs], [(0, calls), (calls, 0)], outputs)
        self.assertEqual(outputs[0][0], outputs[1][0])
        return outputs[0][0].splitlines()

    def test_samples_that_stop_at_the_stop_reason(self):
        samples = self.twice(20, "node", "--input-type=module", "-e", SAMPLES, keys=["OPENAI_API_KEY"])
        self.assertEqual(samples, site.vendor.charges["tag1"])

    def test_azure_by_its_endpoint(self):
        del site.environment["OPENAI_BASE_URL"]
        self.addCleanup(site.environment.update, OPENAI_BASE_URL=f"{site.vendor.url}/v1")
        self.twice(
            1,
            "node",
            "--input-type=module",
            "-e",
            AZURE,
            keys=(),
            AZURE_OPENAI_API_KEY="made-up-azure",
            AZURE_OPENAI_ENDPOINT=site.vendor.url,
        )

    def test_completions(self):
        self.twice(1, python, "-c", COMPLETIONS, keys=["OPENAI_API_KEY"])

    def test_geminis_uploads_and_interactions(self):
        self.twice(2, python, "-c", GEMINI, 100000, "text/plain", keys=["GEMINI_API_KEY"])
        for size, kind in (100001, "text/plain"), (100000, "text/csv"), (9 << 20, "text/plain"):
            err = finish_both(
                site.payonce(
                    "run", self.id(), "--real-money", "--", python, "-c", GEMINI, size, kind, keys=["GEMINI_API_KEY"]
                )
            )[1]
            self.assertEqual(last_counts(err), (1, 1))


python, modules = os.environ.get("PAYONCE_SDK_PYTHON"), os.environ.get("NODE_PATH")


if __name__ == "__main__":
    need(python and modules and shutil.which("node"), "the SDKs of .ci/install are not installed")
    with run_rig.RunRig() as site:
        (site.top / "node_modules").symlink_to(modules)
        unittest.main(warnings="ignore")
