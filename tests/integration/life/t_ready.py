"""`payonce ready` succeeds only when the gateway and the console accept requests."""

import shutil
import time
import unittest
import urllib.error
import urllib.request

from harness import installation, processes
from harness.testcase import TestCase

# The gateway asks for the installation's id as the last step of its start.
GATE = """
    CREATE SEQUENCE public.gate MINVALUE 0;
    CREATE ROLE console LOGIN IN ROLE payonce_operator, payonce_reader;
    ALTER FUNCTION payonce.installation RENAME TO ungated_installation;
    CREATE FUNCTION payonce.installation() RETURNS text LANGUAGE plpgsql SECURITY DEFINER AS $$ BEGIN
        WHILE session_user = 'gateway' AND (SELECT last_value FROM public.gate) = 1 LOOP
            PERFORM pg_sleep(0.01);
        END LOOP;
        RETURN payonce.ungated_installation();
    END $$;
    GRANT EXECUTE ON FUNCTION payonce.installation TO PUBLIC"""


def set_gate(is_closed):
    site.db.execute("SELECT setval('public.gate', %s)", int(is_closed))


def status(port, path):
    try:
        with urllib.request.urlopen(f"http://127.0.0.1:{port}{path}", timeout=120) as response:
            return response.status
    except urllib.error.HTTPError as error:
        return error.code


class Ready(TestCase):
    def setUp(self):
        self.host = installation.Host(site, self.id().split(".")[-1][-20:])
        site.hosts.append(self.host)
        self.addCleanup(self.host.kill)
        self.addCleanup(set_gate, False)

    def add_console(self):
        """Returns the socket that reserves its port."""
        holder = processes.reserve_port()
        self.addCleanup(holder.close)
        self.host.write_secret("console.login", "user=console password=unchecked")
        self.host.configure(f'console {{ listen = "127.0.0.1:{holder.getsockname()[1]}" }}')
        self.host.payonce("console", "--add", "admin")
        return holder

    def await_refusal(self, reason):
        def is_refused():
            code, output = self.host.payonce("ready", check=False)
            self.assertEqual(code, 1, output)
            return reason in output

        processes.wait(is_refused, reason)

    def test_a_gateway_that_is_starting(self):
        set_gate(True)
        began = time.monotonic()
        self.host.start()
        self.await_refusal("the gateway is starting")
        # Until then `ready` waits, since a script may run it as soon as payonced has started.
        self.assertGreaterEqual(time.monotonic() - began, 3)
        set_gate(False)
        self.host.wait_until_ready()
        self.assertEqual(status(self.host.port, "/healthz"), 200)

    def test_a_gateway_without_its_port(self):
        self.host.listener.listen()
        self.host.start()
        self.await_refusal("the gateway is not running")

    def test_a_console_without_its_port(self):
        self.add_console().listen()
        self.host.start()
        self.await_refusal("the console is not running")

    def test_a_reload_leaves_it_ready(self):
        """The sockets stay open, so requests wait for the new servers."""
        port = self.add_console().getsockname()[1]
        self.host.start()
        self.host.wait_until_ready()
        self.assertEqual(status(port, "/"), 401)
        set_gate(True)
        self.host.payonce("reload")
        processes.wait(lambda: self.host.log.read_text().count("the console is at") == 2, "the new console")
        self.host.payonce("ready")


if __name__ == "__main__":
    with installation.temporary(lease=60) as site:
        site.create()
        shutil.copy("payonce-console", site.top / "bin")
        site.db.execute(GATE)
        unittest.main()
