"""The private instance behind a company's proxy, which decrypts with certificates of its own authority."""

import base64
import contextlib
import functools
import os
import re
import signal
import ssl
import subprocess
import unittest

from harness import home, processes
from harness.account import counts, finish
from harness.home import ask, read_until
from harness.testcase import TestCase
from mocks.billing_vendor import BillingHandler
from mocks.server import Handler, Server

PASSWORD = "made-up-pass'w@r#d"
BATCH = "batch", "openai_chat", "rows.csv", "--out", "out", "--real-money", "--yes", "--prompt", "{{tag}}"
ADOPTER = """
import json, os, sys, urllib.request
body = json.dumps({"model": "gpt-4o-mini", "messages": [{"role": "user", "content": sys.argv[1]}]}).encode()
urllib.request.urlopen(urllib.request.Request(os.environ["OPENAI_BASE_URL"] + "/chat/completions", body, {
    "Authorization": "Bearer made-up-adopted", "Content-Type": "application/json"})).read()
"""


@functools.cache
def authority():
    """Its certificate, and the context of a server for localhost."""
    top = home.scratch()
    new = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"
    for command in (
        f"{new} -subj /CN=Company -keyout ca.key -out ca.pem",
        f"{new} -subj /CN=localhost -addext subjectAltName=DNS:localhost -CA ca.pem -CAkey ca.key "
        "-keyout server.key -out server.pem",
    ):
        subprocess.run(command.split(), cwd=top, check=True, capture_output=True)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(top / "server.pem", top / "server.key")
    return (top / "ca.pem").read_text(), context


def decrypt(connection, vendor):
    with authority()[1].wrap_socket(connection, server_side=True) as inner:
        BillingHandler(inner, None, vendor)


class Tunnel(Handler):
    """It connects to nothing, and answers as the vendor."""

    def do_CONNECT(self):
        if self.headers["Proxy-Authorization"] != "Basic " + base64.b64encode(f"ann:{PASSWORD}".encode()).decode():
            return self.reply(407, "")
        self.server.tunnels.append(self.path)
        self.wfile.write(b"HTTP/1.1 200 Connection established\r\n\r\n")
        self.close_connection = True
        return decrypt(self.connection, self.server.vendor)


class Direct(Server):
    def serve(self, request, _):
        self.visits += 1
        decrypt(request, self.vendor)


class Proxy(TestCase):
    def setUp(self):
        h = self.h = home.Home()
        self.addCleanup(h.close)
        self.proxy, self.direct = Server(Tunnel).start(), Direct(None).start()
        self.proxy.vendor = self.direct.vendor = h.vendor
        self.proxy.tunnels, self.direct.visits = [], 0
        h.write("company.pem", authority()[0])
        h.environment |= {
            "OPENAI_BASE_URL": f"https://localhost:{self.direct.server_port}/v1",
            "HTTPS_PROXY": f"http://ann:{PASSWORD}@{self.proxy.host}",
            "SSL_CERT_FILE": "company.pem",
        }

    def route(self, tag, **options):
        """Whether the proxy and the vendor's own port were used."""
        self.proxy.tunnels, self.direct.visits = [], 0
        self.assertEqual(counts(self.h.run(tag, *ask(tag), **options)), (0, 1))
        self.h.await_stop()
        return bool(self.proxy.tunnels), bool(self.direct.visits)

    def test_runs_and_batches_use_it_and_its_password_is_deleted(self):
        h = self.h
        run = h.hold()
        for process in processes.family({h.keeper().session}):
            with contextlib.suppress(OSError), open(f"/proc/{process.pid}/environ", "rb") as file:
                self.assertNotIn(b"made-up-pass", file.read(), process.title)
        h.cut_power()
        self.assertEqual([(h.dir / name).stat().st_mode & 0o77 for name in h.files_with("made-up-pass")], [0])
        finish(run, None)
        h.verb("list")
        self.assertEqual(h.files_with("made-up-pass"), [])
        h.write("rows.csv", "tag\ntag1\n")
        finish(h.start("payonce", *BATCH, SSL_CERT_FILE=None, NODE_EXTRA_CA_CERTS="company.pem"))
        self.assertEqual(self.direct.visits, 0)
        self.assertEqual(self.route("tag2"), (True, False))
        self.assertEqual(h.files_with("made-up-pass"), [])

    def test_a_vendor_has_the_options_of_the_command_that_brought_its_key(self):
        h = self.h
        holder = h.hold(more=["--concurrency", 3], OPENAI_API_KEY=None, SSL_CERT_FILE=None)
        adopter = "python3", "-c", ADOPTER, "tag3"
        for command, variables in (
            (ask("tag1"), {"HTTPS_PROXY": None}),
            (ask("tag2"), {}),
            (adopter, {"HTTPS_PROXY": None, "OPENAI_API_KEY": None}),
        ):
            self.proxy.tunnels, self.direct.visits = [], 0
            self.assertEqual(counts(h.run("second", *command, **variables)), (0, 1))
            self.assertEqual((bool(self.proxy.tunnels), bool(self.direct.visits)), (not variables, bool(variables)))
            self.assertRegex((h.state / "payonce.conf").read_text(), r"kind openai_chat .* = 256")
        sharer = h.hold("sharer", more=["--concurrency", 5])
        self.assertRegex(
            h.run("third", "true", HTTPS_PROXY=None), r"which is 5\n.*using openai, so calls there use its proxy"
        )
        self.assertIn(
            "another --estimate", finish(h.start("payonce", "gateway", "--real-money", "--estimate", "0.01"), 1)
        )
        finish(sharer)
        finish(holder)

    def test_exceptions_and_settings_take_precedence(self):
        self.assertEqual(self.route("tag1", NO_PROXY="a.test, localhost"), (False, True))
        self.h.write("own.conf", "provider openai_chat { no_proxy = {'*'} }")
        self.assertEqual(self.route("tag2", more=("--settings", "own.conf")), (False, True))

    def test_errors_name_the_setting(self):
        h = self.h
        self.assertIn("SSL_CERT_FILE=gone.pem cannot be used", h.run("a", "true", SSL_CERT_FILE="gone.pem", status=1))
        out = h.run("a", "true", HTTPS_PROXY=f"ftp://ann:{PASSWORD}@{self.proxy.host}", status=1)
        self.assertEqual(re.findall("HTTPS_PROXY must be|made-up-pass", out), ["HTTPS_PROXY must be"])
        for name, value in ("SSL_CERT_FILE", None), ("HTTPS_PROXY", f"ann:wrong@{self.proxy.host}"):
            run = h.start_run(name, *ask("tag1"), **{name: value})
            self.assertIn(name, read_until(run, "nothing was sent").partition("nothing was sent")[2])
            os.killpg(run.pid, signal.SIGINT)
            finish(run, None)
            h.await_stop()
        self.assertFalse(h.vendor.charges)


if __name__ == "__main__":
    unittest.main(warnings="ignore")
