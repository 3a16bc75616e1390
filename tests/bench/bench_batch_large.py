"""Large files, a limit on concurrent requests and too many rows, beside a plain client.

usage, in a build directory: bench_batch_large.py [--release COMMIT] [REGEX OF A CASE]...
"""

import argparse
import concurrent.futures
import contextlib
import os
import pathlib
import re
import threading
import time
import urllib.request

from harness import home, processes
from harness.account import finish
from mocks.rate_limited_vendor import RateLimitedVendor
from mocks.server import Handler, Server

MB = 1 << 20
SEND = """import base64, concurrent.futures, json, sys, urllib.request
def send(name):
    body = json.dumps({"file": base64.b64encode(open(name, "rb").read()).decode()}).encode()
    urllib.request.urlopen(sys.argv[1], body).read()
list(concurrent.futures.ThreadPoolExecutor(8).map(send, sys.argv[2:]))"""
FETCH = """import json, os, shutil, urllib.request
def ask(url, data=None):
    return urllib.request.urlopen(urllib.request.Request(url, data, {
        "Authorization": "Bearer " + os.environ["REPLICATE_API_TOKEN"], "Content-Type": "application/json"}))
base = os.environ["REPLICATE_BASE_URL"] + "/v1/"
job = json.load(ask(base + "models/a/b/predictions", b'{"input": {"prompt": "a clip"}}'))
while job["status"] != "succeeded":
    job = json.load(ask(base + "predictions/" + job["id"]))
shutil.copyfileobj(urllib.request.urlopen(job["output"]), open("clip.mp4", "wb"))
assert os.path.getsize("clip.mp4") == 500 << 20"""
COUNT = "import csv; assert sum(1 for _ in csv.reader(open('rows.csv'))) > 1000001"


class Vendor(Handler):
    """Answers a chat request after a second, and each prediction with a clip of 500 MB."""

    def do_GET(self):
        if self.path.endswith(".mp4"):
            self.server.downloads += 1
            return self.send(200, {"Content-Type": "video/mp4"}, (b"\0\0\0\x18ftypmp42".ljust(MB) for _ in range(500)))
        return self.reply(200, {"id": "p", "status": "succeeded", "output": f"{self.server.url}/clip.mp4", "data": []})

    def do_POST(self):
        self.server.sizes.append(len(self.body()))
        if "/predictions" in self.path:
            return self.reply(
                201, {"id": "p", "status": "starting", "urls": {"get": f"{self.server.url}/v1/predictions/p"}}
            )
        time.sleep(1)
        return self.reply(200, {"id": "a", "choices": [{"message": {"content": "yes"}, "finish_reason": "stop"}]})


def megabytes(user, is_plain=False):
    """The PSS of the user's processes without and with the pages of files, which the kernel can drop."""
    kept = whole = 0
    for path in pathlib.Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError, KeyError):
            if is_ours(user, path) and (not is_plain or b"python3" in (path / "cmdline").read_bytes()):
                sizes = dict(re.findall(r"(?m)^(Pss\w*): +(\d+)", (path / "smaps_rollup").read_text()))
                kept += int(sizes["Pss_Anon"]) + int(sizes["Pss_Shmem"])
                whole += int(sizes["Pss"])
    return kept / 1024, whole / 1024


def is_ours(user, path):
    """A worker has left the home directory, but its ancestors have not."""
    while path.name != "0":
        with contextlib.suppress(PermissionError):
            if os.readlink(path / "cwd").startswith(str(user.dir)):
                return True
        if str(user.dir).encode() in (path / "cmdline").read_bytes():
            return True
        path = path.parent / (path / "stat").read_text().rpartition(") ")[2].split()[1]
    return False


def watch(user, process, idle=None, status=0):
    """The peak of memory above that of the idle instance, or else of a plain client; and the time."""
    start, peak, done = time.monotonic(), [0, 0], threading.Event()

    def sample():
        while not done.wait(0.05):
            peak[:] = map(max, peak, megabytes(user, idle is None))

    threading.Thread(target=sample, daemon=True).start()
    try:
        finish(process, status)
    finally:
        done.set()
    kept, whole = (most - base for most, base in zip(peak, idle or (0, 0), strict=True))
    return f"{kept:.0f} MB ({whole:.0f} MB with files), {time.monotonic() - start:.1f} s"


@contextlib.contextmanager
def instance(name):
    """Gives a user whose instance serves an idle run, a vendor, and the memory of that instance."""
    vendor = Server(Vendor).start()
    vendor.sizes, vendor.downloads = [], 0
    with home.Home(re.sub(r"\W", "", name)) as user:
        if arguments.release:
            user.environment = {k: v for k, v in user.environment.items() if not k.startswith("PAYONCE_")}
            user.environment["PATH"] = home.released_path(arguments.release)
        user.environment |= {
            "OPENAI_BASE_URL": f"{vendor.url}/v1",
            "REPLICATE_BASE_URL": vendor.url,
            "REPLICATE_API_TOKEN": home.KEY,
        }
        holder = user.hold()
        yield user, vendor, megabytes(user)
        finish(holder)


def batch(user, *words):
    return user.start("payonce", "batch", words[0], "rows.csv", "--out", "out", "--real-money", "--yes", *words[1:])


def attachments(name, count, size):
    with instance(name) as (user, vendor, idle):
        names = [f"{n}.pdf" for n in range(count)]
        for file in names:
            (user.dir / file).write_bytes(b"%PDF-1.7\n" + os.urandom(size * MB - 9))
        user.write("rows.csv", "file\n" + "".join(f"@{file}\n" for file in names))
        ours = watch(user, batch(user, "openai_chat", "--model", "gpt-4o-mini", "--prompt", "Sum it up"), idle)
        plain = watch(user, user.start("python3", "-c", SEND, f"{vendor.url}/v1/chat/completions", *names))
        assert len(vendor.sizes) == 2 * count and min(vendor.sizes) > size * MB * 4 // 3, vendor.sizes
        return f"{ours}; plain client {plain}"


def result(name):
    with instance(name) as (user, vendor, idle):
        user.write("rows.csv", "prompt\na clip\n")
        figures = [
            f"{what} {watch(user, start(), idle)}"
            for what, start in (
                *[(what, lambda: batch(user, "replicate", "--model", "a/b")) for what in ("batch", "its rerun")],
                *[(what, lambda: user.start_run("clip", "python3", "-c", FETCH)) for what in ("run", "its rerun")],
            )
        ]
        assert len(vendor.sizes) == 2 and [path.stat().st_size for path in user.dir.glob("out/*.mp4")] == [500 * MB]
        return "; ".join([*figures, "plain client " + watch(user, user.start("python3", "-c", FETCH))])


def two_at_once(name):
    ours, peers = RateLimitedVendor(), RateLimitedVendor()
    ours.at_once = peers.at_once = 2
    with instance(name) as (user, _, _), concurrent.futures.ThreadPoolExecutor(2) as pool:
        user.environment["OPENAI_BASE_URL"] = f"{ours.url}/v1"
        user.write("rows.csv", "text\n" + "".join(f"tag{n}\n" for n in range(40)))
        process = batch(user, "gpt-4o-mini", "--prompt", "{{text}}")
        processes.wait(lambda: ours.accepted, "the first request")
        list(pool.map(lambda _: urllib.request.urlopen(peers.url, b'{"model": "m"}').read(), range(40)))
        finish(process)
    assert list(ours.charges.values()) == [1] * 40
    shares = [40 / (vendor.answered[-1] - vendor.accepted[0]) for vendor in (ours, peers)]
    return f"{shares[0]:.0%} of its pace, {len(ours.refused)} refused; plain client {shares[1]:.0%}"


def too_many_rows(name):
    with instance(name) as (user, vendor, idle):
        user.write("rows.csv", "name,text\n" + "".join(f"r{n},A short text number {n}\n" for n in range(1000001)))
        ours = watch(user, batch(user, "gpt-4o-mini", "--prompt", "{{text}}"), idle, status=1)
        assert not vendor.sizes
        return f"{ours}; plain client {watch(user, user.start('python3', '-c', COUNT))}"


CASES = {
    "eight attachments of 20 MB": lambda name: attachments(name, 8, 20),
    "two attachments of 99 MB": lambda name: attachments(name, 2, 99),
    "a result of 500 MB": result,
    "two requests at once": two_at_once,
    "1,000,001 rows": too_many_rows,
}


if __name__ == "__main__":
    parser = argparse.ArgumentParser()
    parser.add_argument("--release")
    parser.add_argument("cases", nargs="*", default=[""])
    arguments = parser.parse_args()
    for case, measure in CASES.items():
        if any(re.search(part, case) for part in arguments.cases):
            print(f"{case}: {measure(case)}; load {os.getloadavg()[0]:.0f}", flush=True)
