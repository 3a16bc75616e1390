"""What the preload adds to an interpreter's start.  Run it in a build directory, as root.

Starts with and without the preload alternate.  Python cannot cache the modules, as under /usr/share.
"""

import json
import resource
import statistics
import subprocess

from harness import preload_rig
from harness.account import finish
from harness.preload_rig import PYTHON, PreloadRig

STARTS = 40
PROGRAMS = [
    [PYTHON, "-c", "pass"],
    [PYTHON, "-c", "import urllib.request"],
    ["node", "-e", "0"],
    ["node", "-e", "require('https')"],
]


def processor_s():
    return sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])


def start_ms(command, environment):
    began = processor_s()
    subprocess.run(command, env=environment | {"PYTHONDONTWRITEBYTECODE": "1", "NODE_EXTRA_CA_CERTS": ""}, check=True)
    return 1000 * (processor_s() - began)


if __name__ == "__main__":
    preload_rig.isolate()
    with PreloadRig() as rig:
        environments = [
            json.loads(finish(rig.start_run("bench", "node", "-p", "JSON.stringify(process.env)", more=more)))
            for more in (["--no-preload"], ["--stop"])
        ]
        print(
            f"The map has {len(environments[1]['PAYONCE_PRELOAD'])} bytes.  Medians of {STARTS} starts, in ms of processor time:"
        )
        for program in PROGRAMS:
            times = [[start_ms(program, environment) for environment in environments] for _ in range(STARTS)]
            plain, preloaded = map(statistics.median, zip(*times, strict=True))
            print(
                f"{' '.join(program).rpartition('/')[2]:36} without {plain:5.1f}  with {preloaded:5.1f}"
                f"  added {preloaded - plain:4.1f}"
            )
