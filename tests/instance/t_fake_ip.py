"""A VPN whose DNS answers from 198.18.0.0/15, in a network namespace that has only its loopback."""

import os
import ssl
import subprocess
import sys
import unittest

from harness import home, processes, testcase
from harness.account import finish
from mocks.server import Handler, Server
from mocks.tls_vendor import PNG

ADDRESS = "198.18.0.10"
SETTINGS = """provider painter { base = "https://api.example"  key = openai  hosts = {"*"}  ca_file = "%s"
    submit { url = '/paint'  body = '{"+": "{input}"}'  sync = yes }  result { artifact = {'url /url'} } }
    kind paint { provider = painter  model = brush  concurrency = 8 }\n"""


class MediaHandler(Handler):
    """The result is the URL in the request."""

    def do_POST(self):
        self.send(200, {"Content-Type": "application/json"}, self.body())

    def do_GET(self):
        self.server.fetched.append(self.path)
        self.reply(200, PNG, "image/png")


class Vendor(Server):
    def __init__(self, top):
        super().__init__(MediaHandler, ADDRESS)
        self.fetched, self.certificate = [], top / "vendor.crt"
        subprocess.run(
            [
                "openssl",
                "req",
                "-x509",
                "-newkey",
                "ec",
                "-pkeyopt",
                "ec_paramgen_curve:P-256",
                "-nodes",
                "-subj",
                "/CN=v",
                "-addext",
                f"subjectAltName=DNS:api.example,DNS:files.example,IP:{ADDRESS}",
                "-keyout",
                top / "vendor.key",
                "-out",
                self.certificate,
            ],
            check=True,
            capture_output=True,
        )
        self.tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self.tls.load_cert_chain(self.certificate, top / "vendor.key")
        self.start()

    def server_bind(self):
        self.server_address = ADDRESS, 443
        super().server_bind()

    def serve(self, request, address):
        with self.tls.wrap_socket(request, server_side=True) as connection:
            super().serve(connection, address)


class FakeAddresses(testcase.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.vendor = Vendor(home.scratch())

    def setUp(self):
        self.h = home.Home()
        self.addCleanup(self.h.close)
        self.settings = SETTINGS % self.vendor.certificate

    def outcome(self, state, origin):
        task = self.h.sql(
            f"""SELECT payonce.enqueue('paint', '{{"url": "{origin}/{origin.partition("//")[2]}.png"}}')""", state
        ).split()[-1]
        return processes.wait(
            lambda: self.h.sql(
                f"SELECT coalesce(substring(status::text, 'SUCCEEDED'), last_error, detail) FROM payonce.generation_task WHERE id = {task}",
                state,
            )
        )

    def test_a_private_instance_accepts_verified_names(self):
        h = self.h
        run = h.hold(
            more=("--settings", h.write("own.conf", self.settings), "--stop"),
            OPENAI_BASE_URL="https://api.example/v1",
            SSL_CERT_FILE=self.vendor.certificate,
        )
        self.assertEqual(self.outcome(h.state, "https://files.example"), "SUCCEEDED")
        self.assertIn("certificate", self.outcome(h.state, "https://other.example"))
        for origin in f"https://{ADDRESS}", "https://0xc612000a", "http://files.example":
            self.assertRegex(self.outcome(h.state, origin), "not a public address|not allowed")
        self.assertNotIn(ADDRESS, (h.state / "payonce.conf").read_text())
        self.assertEqual([path for path in self.vendor.fetched if path.endswith(".png")], ["/files.example.png"])
        h.run(
            "relay",
            "sh",
            "-c",
            'curl -sSf -o file "$OPENAI_BASE_URL/relayed" -H "Authorization: Bearer $OPENAI_API_KEY"',
            OPENAI_BASE_URL="https://api.example/v1",
            SSL_CERT_FILE=self.vendor.certificate,
        )
        self.assertIn("/v1/relayed", self.vendor.fetched)
        run.kill()
        h.cut_power()

    def test_a_service_refuses_them_and_names_the_cause(self):
        h = self.h
        sandbox = h.start("payonce", "sandbox", "box")
        home.read_until(sandbox, "ready")
        (h.dir / "box/sandbox.port").unlink()  # Without it, the sandbox connects as a service does.
        with open(h.dir / "box/payonce.conf", "a") as conf:
            conf.write(self.settings)
        h.verb("-c", "box/payonce.conf", "reload")
        self.assertRegex(
            self.outcome(h.dir / "box", "https://files.example"), f"{ADDRESS} is not a public address.*VPN"
        )
        sandbox.terminate()
        finish(sandbox)


if __name__ == "__main__":
    if "PAYONCE_HOSTS" not in os.environ:
        testcase.need(
            subprocess.run(["unshare", "-nm", "true"], check=False).returncode == 0,
            "a network namespace cannot be made",
        )
        os.execvp(
            "unshare",
            [
                "unshare",
                "-nm",
                "sh",
                "-ec",
                f"""
            ip link set lo up; ip address add {ADDRESS} dev lo
            hosts=$(mktemp); chmod 644 $hosts
            printf '127.0.0.1 localhost\\n{ADDRESS} api.example files.example other.example\\n' >$hosts
            mount --bind $hosts /etc/hosts; rm $hosts
            exec env PAYONCE_HOSTS=yes "$@" """,
                "sh",
                sys.executable,
                "-B",
                *sys.argv,
            ],
        )
    unittest.main(warnings="ignore")
