"""SQL's estimates equal the workers' prices, over the whole price list."""

import json
import pathlib
import random
import re
import subprocess
import unittest
from decimal import Decimal

from harness import sandbox as v
from harness.money import file
from harness.testcase import TestCase
from t_media import LIST, configure, estimate

RATES = "model own *own-*\n about=0.001*length:/text+0.01*characters:/text"
dice = random.Random(1)


def blocks_by_vendor():
    found = {}
    for block in re.split(r"(?m)^(?=vendor )", LIST)[1:]:
        found[block.split()[1]] = found.get(block.split()[1], "") + block
    unpriced = "(.*-)?maxima|output-tokens|end-of-conversion|.*-(ends|fees|superseded)"
    return {name: block for name, block in found.items() if not re.fullmatch(unpriced, name)}


def spellings(pattern):
    """The name, one that its pattern may allow, and one that only looks so."""
    name = pattern.strip("*")
    prefix = dice.choice(["us.", "eu.anthropic.", "models/", "x"]) if pattern[0] == "*" else ""
    suffix = dice.choice(["-v1:0", "-001", "-preview-05-20", "-2026-01-31", "@20260131", "-5", "x"])
    return name, prefix + name + suffix


def request(rules):
    given = {"duration": dice.choice([4, "6", "8s", 2.5, -1, "auto"]), "num_images": 3, "max_tokens": 7}
    for key, values in re.findall(r"\s/(\w+)=(\S+)", rules):
        if dice.random() < 0.5 and key != "duration":
            word = dice.choice(values.split(","))
            given[key] = {"-": None, "true": True, "false": False}.get(word, word)
    for key in re.findall(r"(?:length|characters):/(\w+)", rules):
        given[key] = '日本語\n"😀'
    return given | {"image_size": {"width": dice.randint(1, 3000), "height": 1024}}


def workers(conf, lines):
    program = pathlib.Path(v.PAYONCE).parent / "tests/money/list_costs"
    text = "".join(line + "\n" for line in lines).encode()
    return subprocess.check_output([program, conf], input=text).decode().splitlines()


def database(query):
    script = v.SANDBOX / "agreement.sql"
    script.write_text(query)
    return v.run("psql", "-XqAt", "-vON_ERROR_STOP=1", v.DATABASE, "-f", script)


class Agreement(TestCase):
    def test_azure_and_bedrock(self):
        configure(v.kind("a_azure", "azure_openai_chat", "/a"), v.kind("a_aws", "bedrock_converse", "/b"))
        self.assertEqual(estimate("a_azure", {}, "gpt-4o"), 0.01)
        self.assertEqual(estimate("a_aws", {}, "us.amazon.nova-pro-v1:0"), 0.0032)
        self.assertIsNone(estimate("a_azure", {}, "gpt-4o-minor"))

    def test_whole_list(self):
        blocks, cases = blocks_by_vendor(), []
        text, names = v.CONF.read_text().split("\n\n")[0] + "\n", []
        for n, (vendor, block) in enumerate(blocks.items()):
            like = "openai_compatible" if re.search(r"\sin=", block) else "stability"
            names.append(f"l{n}")
            text += f"""provider l{n} {{ like = {like}  base = "{v.VENDOR}"
                cost {{ list = {vendor}  platform = vertex  rates = '{RATES}' }} }}\n"""
            resold = re.search(r"resells=(\S+)|$", block)[1]
            entries = block + "".join(blocks[other] for other in resold.split(",")) if resold else block
            entries += blocks.get(f"{vendor}-catalog", "")
            for patterns, rules in re.findall(r"(?m)^model (.*)\n(\t.*\n(?:\t.*\n)*)", entries):
                for pattern in patterns.split():
                    cases += [(f"l{n}", model, request(rules)) for model in spellings(pattern)]
            cases.append((f"l{n}", "a/own-01", request(RATES)))
        conf = file(text)
        exports = ",".join(f'"{n}":{e}' for n, e in zip(names, workers(conf, names), strict=True))
        compact = {"separators": (",", ":"), "ensure_ascii": False}
        ours = workers(conf, (f"{p}\t{m}\t{json.dumps(i, **compact)}" for p, m, i in cases))
        theirs = database(f"""BEGIN; SELECT FROM payonce.store_prices($j${{{exports}}}$j$);
            SELECT coalesce(e.cost, 0), octet_length((c->2)::text) / 4
              FROM jsonb_array_elements($j${json.dumps(cases)}$j$) c,
                   payonce.list_estimate(c->>0, c->>1, c->2) e; ROLLBACK""").split()
        faults, priced = [], 0
        for case, price, row in zip(cases, ours, theirs, strict=True):
            (cost, tokens), rates = map(Decimal, row.split("|")), [*map(Decimal, price.split())]
            expected = rates[0] if len(rates) == 1 else rates[0] * tokens + rates[1] * 7
            priced += expected > 0
            if cost != expected:
                faults.append((*case, expected, cost))
        self.assertEqual(faults[:8], [], f"{len(faults)} of {len(cases)}")
        self.assertGreater(priced, len(cases) / 2)
        print(f"{len(cases)} requests, {priced} priced")


if __name__ == "__main__":
    v.start()
    unittest.main(verbosity=2)
