"""The packages of clients/, installed outside the checkout, and applications that call them or the guide's shop."""

import base64
import functools
import json
import os
import re
import shutil
import subprocess

from harness import processes, testcase
from harness.installation import SOURCES

WEBHOOK_SECRET = "whsec_" + base64.b64encode(b"s" * 32).decode()
# Debian's Python has the oldest httpx that the package allows, and that of the SDKs a recent one.
RUNTIMES = {
    "node": ["node", "--no-warnings", "driver.mjs"],
    "bun": ["bun", "--no-install", "driver.mjs"],
    "python": ["/usr/bin/python3", "driver.py", "Payonce"],
    "asyncio": [os.environ.get("PAYONCE_SDK_PYTHON", ""), "driver.py", "AsyncPayonce"],
}


def guide(language, number=0, page="doc/APPLICATION.md"):
    """A block of code.  The guide's Python is the shop, its orders, the portraits, the caption and a test."""
    return re.findall(f"(?s)```{language}\n(.*?)```", (SOURCES / page).read_text())[number]


def typescript(name):
    """A file of the guide's shop in TypeScript."""
    return (SOURCES / "etc/examples/portraits" / name).read_text()


def film():
    return guide("python", page="etc/examples/portraits/README.md")


def need_tools():
    testcase.need_programs("node", "npm", "bun", "tsc", "git")
    testcase.need(os.access(RUNTIMES["asyncio"][0], os.X_OK), "needs PAYONCE_SDK_PYTHON, see .ci/install")


def run(directory, *words):
    done = subprocess.run(words, cwd=directory, capture_output=True, text=True, check=False)
    assert done.returncode == 0, f"{words}: {done.stdout}{done.stderr}"
    return done.stdout


@functools.cache
def project():
    """A directory with the drivers and the shops.  A hasty shop's timer runs five times a second."""
    top = testcase.scratch() / "project"
    shutil.copytree(SOURCES / "tests/application/clients", top)
    (top / "package.json").write_text('{"type": "module"}')
    for suffix, code, minute, moment in (
        ("ts", typescript("shop.ts"), "60_000", "200"),
        ("py", guide("python"), "sleep(60)", "sleep(0.2)"),
    ):
        (top / f"shop.{suffix}").write_text(code)
        (top / f"hasty_shop.{suffix}").write_text(code.replace(minute, moment))
    for name in "shop", "hasty_shop":
        (top / f"{name}_of_films.py").write_text((top / f"{name}.py").read_text() + film())
    return top


def copy_of(language):
    """PAYONCE_CLIENTS may name a commit, whose clients are then used."""
    top = testcase.scratch() / "payonce"
    if commit := os.environ.get("PAYONCE_CLIENTS"):
        top.mkdir()
        run(SOURCES, "git", "archive", "-o", top / "clients.tar", commit, f"clients/{language}")
        run(top, "tar", "xf", "clients.tar")
        return top
    ignored = shutil.ignore_patterns("node_modules", "dist", "*.tgz")
    shutil.copytree(SOURCES / "clients" / language, top / "clients" / language, ignore=ignored)
    return top


@functools.cache
def install_typescript():
    sources = copy_of("typescript") / "clients/typescript"
    offline = "--offline", "--no-audit", "--no-fund", "--no-update-notifier", f"--cache={sources}/cache"
    run(sources, "npm", "pack", *offline)
    run(project(), "npm", "install", *offline, *sources.glob("payonce-client-*.tgz"))


@functools.cache
def install_python():
    top = copy_of("python")
    run(top, "git", "init", "-q")
    run(top, "git", "add", ".")
    run(top, "git", "-c", "user.name=test", "-c", "user.email=test@example.com", "commit", "-qm", "Add the client")
    options = "--no-build-isolation", "--no-index", "--no-deps", "--no-cache-dir", "--target", project()
    run(top, "/usr/bin/python3", "-m", "pip", "install", *options, f"git+file://{top}#subdirectory=clients/python")


class Raised(Exception):
    """`error` is the name of the class, and `text` all that a log could show of the error and the client."""

    def __init__(self, result):
        super().__init__(result["text"])
        self.error, self.text = result["error"], result["text"]
        self.type, self.status = result.get("type"), result.get("status")


class Application:
    """A process that runs calls, which have Python's names.  Those of the shop begin with "shop_"."""

    def __init__(self, runtime, url, key, directory=None, is_hasty=False, user=None, sells_films=False):
        program, *words = RUNTIMES[runtime]
        shop = "hasty_shop" if is_hasty else "shop"
        if sells_films:
            shop += "_of_films"
        self.is_python = "driver.py" in words
        install_python() if self.is_python else install_typescript()
        self.runtime, self.directory = runtime, directory or testcase.scratch()
        self.directory.chmod(0o777)
        environment = processes.ENVIRONMENT | {
            "PAYONCE_URL": url,
            "PAYONCE_KEY": key,
            "PAYONCE_WEBHOOK_SECRET": WEBHOOK_SECRET,
            "SHOP": shop if self.is_python else f"./{shop}.ts",
        }
        words = [project() / word if word.startswith("driver") else word for word in words]
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
        self.process = processes.start(
            shutil.which(program), *words, user=user, cwd=self.directory, env=environment, **pipes
        )

    def begin(self, name, *values, **options):
        line = json.dumps([name, values, options], default=lambda data: {"bytes": base64.b64encode(data).decode()})
        print(line, file=self.process.stdin, flush=True)

    def result(self):
        result = json.loads(self.process.stdout.readline(), object_hook=decode_bytes)
        if "value" not in result:
            raise Raised(result)
        return result["value"]

    def call(self, name, *values, **options):
        self.begin(name, *values, **options)
        return self.result()

    def failure(self, name, *values, **options):
        try:
            value = self.call(name, *values, **options)
        except Raised as raised:
            return raised
        raise AssertionError(f"{name} returned {value!r}")

    def settled(self, order_id):
        """The ids of an order's usable tasks by step, or None while it is open."""
        path = self.directory / f"{order_id}.settled"
        return json.loads(path.read_text()) if path.exists() else None

    def kill(self):
        with self.process:
            self.process.kill()


def decode_bytes(value):
    return base64.b64decode(value["bytes"]) if list(value) == ["bytes"] else value
