"""A lost request that carried a picture is never bought twice, and never gets another's result."""

import base64
import datetime
import itertools
import json
import re
import shutil
import subprocess
import unittest
import urllib.parse
import urllib.request

from harness import home, processes
from harness.testcase import TestCase, logs_on_failure
from harness.vendor_batch_rig import SOURCES, Site
from mocks.server import Handler, Server

PNG = b"\x89PNG\r\n\x1a\n"
# These are searched as ElevenLabs and OpenAI are.
VARIANTS = """
    provider by_member { like = replicate  key = openai
        find { match = {'/model={model}', '/input/image={input:/image}'} } }
    provider by_label { like = replicate  key = openai
        find { match = {'/input/label={own}'}  lag = 900 }
        submit { body = '{"input":{"+":"{input}", "label":"{own}"}}' } }
    """
numbers = itertools.count()


def data_uri(photo):
    return "data:image/png;base64," + base64.b64encode(PNG + f"<{photo}>".encode()).decode()


class Shop(Handler):
    """Replicate and fal.  A photo is a name in angle brackets, and its result repeats that name."""

    def photo_of(self, image):
        if image.startswith("data:"):
            return re.search(rb"<(.*)>", base64.b64decode(image.split(",")[1]))[1].decode()
        name = image.rsplit("/", 1)[1].split("?")[0]
        return shop.uploads.get(name, name)

    def store(self, name, body):
        shop.uploads[name] = re.search(rb"<(.*)>", body)[1].decode()

    def job(self, number):
        photo, copy, time = shop.jobs[number]
        url = f"{shop.url}/out/{photo}.png"
        replicate = {"id": number, "model": "a/b", "input": copy, "created_at": time, "status": "succeeded"}
        fal = {"request_id": number, "endpoint_id": "a/b", "json_input": copy, "sent_at": time}
        return replicate | {"output": url} if self.path.startswith("/v1") else fal

    def buy(self, order):
        photo, number = self.photo_of(order["image"]), f"r{next(numbers)}"
        fault = shop.faults.pop(photo, None)
        if order["image"].startswith("data:"):
            order["image"] = shop.shorten(order["image"])
        if fault != "dropped":
            now = datetime.datetime.now(datetime.UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
            shop.jobs[number] = photo, order, now
        if fault:
            self.close_connection = True
        else:
            self.reply(200, self.job(number))

    def do_POST(self):
        body, url = self.body(), f"{shop.url}/in/u{next(numbers)}"
        if self.path == "/v1/files":
            self.store(url.rsplit("/", 1)[1], body)
            self.reply(201, {"urls": {"get": url}})
        elif self.path == "/upload":
            self.reply(200, {"upload_url": url, "file_url": url})
        else:
            self.buy(json.loads(body).get("input") or json.loads(body))

    def do_PUT(self):
        self.store(self.path.rsplit("/", 1)[1], self.body())
        self.reply(200, {})

    def list_jobs(self):
        start = int(self.path.partition("cursor=")[2] or 0)
        listed = list(shop.jobs)[::-1] if shop.is_listing else []
        rows = [self.job(number) for number in listed[start : start + shop.page]]
        page = {"results": rows, "items": rows}
        if start + shop.page < len(listed):
            cursor = str(start + shop.page)
            page |= {"has_more": True, "next_cursor": cursor, "next": f"{shop.url}/v1/predictions?cursor={cursor}"}
        self.reply(200, page)

    def do_GET(self):
        name = self.path.rsplit("/", 1)[1]
        if "?" in self.path:
            self.list_jobs()
        elif self.path.startswith("/out/"):
            self.reply(200, PNG + name.encode(), "image/png")
        elif self.path.startswith("/v1/predictions/"):
            self.reply(200, self.job(name))
        elif name in shop.jobs:
            self.reply(200, {"images": [{"url": f"{shop.url}/out/{shop.jobs[name][0]}.png"}]})
        else:
            self.reply(200, {"status": "COMPLETED"})


def providers():
    local = f'key_hosts = {{"{shop.host}"}}  hosts = {{"{shop.host}"}}  poll {{ interval = 0.05  stream = {{}} }}'
    return f"""
        provider replicate {{ {local}  base = "{shop.url}/v1"  find {{ retry_for = 1 }} }}
        provider fal {{ {local}  base = "{shop.url}"  key_check = '/check'  upload {{ url = '/upload' }}
            quote {{ url = '/quote' }}  cost {{ url = '/prices' }}  gateway {{ free = {{}} }}
            callback {{ keys = '/keys' }}  find {{ url = '/list?start={{since:iso}}'  lag = 0 }} }}
        """


class ShopSite(Site):
    def create(self):
        super().create()
        for name in "replicate", "fal":
            shutil.copy(SOURCES / f"etc/providers.d/{name}.conf", self.top / "providers")

    def common_settings(self):
        kinds = "".join(
            f'kind {name} {{ provider = {name}  model = "a/b"  estimate = 3.2  breaker = 1000 }}\n'
            for name in ("replicate", "fal", "by_member", "by_label")
        )
        return super().common_settings() + providers().replace("base =", "key = openai  base =") + VARIANTS + kinds


def adoptions(out):
    """The printed commands, by the photo that the vendor's dashboard shows for each request."""
    return {shop.jobs[m[1]][0]: m[0] for m in re.finditer(r"payonce .* adopt --request-id (r\d+) .*", out)}


class Case(TestCase):
    def setUp(self):
        shop.jobs, shop.uploads, shop.faults = {}, {}, {}
        shop.is_listing, shop.page = True, 2
        shop.shorten = lambda uri: uri.split(",")[0] + ",..."
        self.prompt = f"style {next(numbers)}"

    def assert_billed(self, *photos):
        self.assertCountEqual([job[0] for job in shop.jobs.values()], photos)


class SiteCase(Case):
    @classmethod
    @logs_on_failure()
    def setUpClass(cls):
        cls.site = ShopSite()
        cls.addClassCleanup(cls.site.close, keep=False)
        cls.site.open()

    def value(self, query):
        return self.site.db.execute(query)

    def paste(self, command):
        return processes.run("sh", "-c", f"PATH={self.site.top}/bin:$PATH; {command} </dev/null", check=False)[1]

    def verb(self, *words):
        return self.site.host.payonce(*map(str, words), check=False)[1]

    def enqueue(self, kind, form, photo, key=None):
        link = f"https://photos.example/{photo}"
        signed = f"{link}?X-Amz-Signature={next(numbers)}"
        image = {"link": link, "signed": signed, "data": data_uri(photo)}.get(form)
        if image is None:
            data = data_uri(photo).split(",")[1]
            image = {"from": self.value(f"SELECT payonce.attach(decode('{data}', 'base64'), 'image/png')"), "as": form}
        order = {"prompt": self.prompt, "image": image}
        return self.site.db.execute("SELECT payonce.enqueue(%s, %s, dedupe_key => %s)", kind, order, key)

    def order(self, kind, form, photo, fault=None):
        shop.faults[photo] = fault
        task = self.enqueue(kind, form, photo)
        self.settle(task)
        return task

    def settle(self, task):
        query = f"SELECT FROM payonce.generation_task WHERE id = {task} AND num_nonnulls(parked_at, finished_at) > 0"
        processes.wait(lambda: self.site.db.rows(query), "the task to stop")

    def buy_if_absent(self, task):
        out = self.verb("resolve", task, "requeue", "--if-absent", "--force", "--actor", "ann", "--note", "lost")
        self.settle(task)
        return out

    def assert_result(self, task, photo):
        self.settle(task)
        url = self.value(f"SELECT result #>> '{{artifacts,0,url}}' FROM payonce.generation_task WHERE id = {task}")
        self.assertEqual(url, f"{shop.url}/out/{photo}.png")


class Service(SiteCase):
    def test_links_and_whole_data_uris_are_found(self):
        for kind, form in itertools.product(("replicate", "fal"), ("link", "data")):
            with self.subTest(kind=kind, form=form):
                self.setUp()
                shop.shorten = str
                self.order(kind, form, "ann")
                shop.jobs["foreign"] = next(iter(shop.jobs.values()))
                task = self.order(kind, form, "bob", "lost")
                self.buy_if_absent(task)
                self.assert_result(task, "bob")
                self.assert_billed("ann", "ann", "bob")

    def console(self):
        """Starts a console.  Returns a function that gets a page or posts a form, and one that searches in Chromium."""
        host, address = self.site.host, f"127.0.0.1:{processes.free_port()}"
        shutil.copy(self.site.build / "payonce-console", self.site.top / "bin")
        self.value("GRANT payonce_reader, payonce_operator TO service")
        password = self.verb("console", "--add", "ann").split("again: ")[1].split()[0]
        login = {"Authorization": "Basic " + base64.b64encode(f"ann:{password}".encode()).decode()}
        log = self.site.top / "console.log"
        with log.open("w") as out:
            server = processes.start(*host.command("console", "--listen", address), stdout=out, stderr=out)
        self.addCleanup(server.wait)
        self.addCleanup(server.terminate)
        processes.wait(lambda: "the console is at" in log.read_text(), "the console")

        def ask(path, form=None):
            body = urllib.parse.urlencode(form).encode() if form else None
            with urllib.request.urlopen(urllib.request.Request(f"http://{address}{path}", body, login)) as page:
                return page.read().decode()

        def search():
            script, profile = SOURCES / "tests/batch/search.mjs", self.site.top / "profile"
            words = shutil.which("chromium"), profile, f"http://{address}/", login["Authorization"]
            return subprocess.check_output(["node", script, *words], text=True, timeout=240)

        return ask, search

    def test_the_console_searches_and_adopts(self):
        if not (shutil.which("chromium") and shutil.which("node")):
            self.skipTest("no browser")
        ask, search = self.console()
        shop.is_listing = False
        found = self.order("replicate", "link", "bob", "lost")
        dropped = self.order("replicate", "link", "eve", "dropped")
        shop.is_listing = True
        page = ask(f"/?task={found}")
        self.assertIn('value="search"', page)
        token = re.search(r'name="token" value="(\w+)"', page)[1]
        form = {"token": token, "action": "search", "id": f"{found}.1 {dropped}.1"}
        self.assertRegex(search(), rf"(?s)1 task found and adopted.*1 left.*#{dropped}\b")
        self.assert_result(found, "bob")
        self.assertIn("0 tasks found and adopted", ask("/decide", form | {"note": "lost"}))
        status = self.value(f"SELECT status FROM payonce.generation_task WHERE id = {dropped}")
        self.assertEqual(status, "OUTCOME_UNKNOWN")
        self.assert_billed("bob")

    def test_a_person_adopts_a_candidate(self):
        for kind, form in ("replicate", "upload"), ("replicate", "data"), ("fal", "auto"), ("fal", "upload"):
            with self.subTest(kind=kind, form=form):
                self.setUp()
                task = self.order(kind, form, "bob", "lost")
                self.assertEqual(list(adoptions(self.verb("parked", "--candidates", task))), ["bob"])
                # These move the lost request to the second page.
                self.order(kind, form, "ann")
                self.order(kind, form, "eve")
                self.assertEqual(list(adoptions(self.buy_if_absent(task))), ["bob"])
                searched = self.verb("resolve", task, "adopt", "--actor", "ann", "--note", "search")
                self.assertEqual(list(adoptions(searched)), ["bob"])
                self.assertEqual(self.value(f"SELECT cause FROM payonce.parked WHERE id = {task}"), "ambiguous")
                shown = self.verb("show", task)
                self.assertNotIn(" requeue --", shown)
                self.assertEqual(adoptions(shown), adoptions(self.verb("parked")))
                for _ in range(2):
                    self.paste(adoptions(shown)["bob"])
                self.assert_result(task, "bob")
                self.assert_billed("ann", "bob", "eve")

    def test_a_request_that_never_arrived_is_bought_once_the_candidate_has_an_owner(self):
        for kind in "replicate", "fal":
            with self.subTest(kind=kind):
                self.setUp()
                lost = self.order(kind, "auto", "bob", "lost")
                dropped = self.order(kind, "auto", "eve", "dropped")
                self.buy_if_absent(dropped)
                self.assert_billed("bob")
                self.paste(adoptions(self.buy_if_absent(lost))["bob"])
                self.buy_if_absent(dropped)
                self.assert_result(lost, "bob")
                self.assert_result(dropped, "eve")
                self.assert_billed("bob", "eve")

    def test_an_exact_match_beside_a_candidate_is_not_taken(self):
        for kind in "replicate", "fal":
            with self.subTest(kind=kind):
                self.setUp()
                self.order(kind, "data", "ann")
                shop.jobs[f"r{next(numbers)}"] = next(iter(shop.jobs.values()))
                shop.shorten = str
                task = self.order(kind, "data", "bob", "lost")
                commands = adoptions(self.buy_if_absent(task))
                self.assertEqual(list(commands), ["bob", "ann"])
                self.paste(commands["bob"])
                self.assert_result(task, "bob")


class Failover(SiteCase):
    """The database loses the marks, and with them the orders or what their claims made of them."""

    # photo: kind, form, what the database has afterwards, and what a search does.
    BILLED = {
        "ann": ("replicate", "auto", "nothing", "offers"),
        "bob": ("replicate", "auto", "a repeat", "offers"),
        "cat": ("replicate", "auto", "the order", "offers"),
        "dan": ("fal", "link", "nothing", "offers"),
        "eve": ("by_member", "link", "nothing", "offers"),
        "fay": ("replicate", "signed", "the order", "offers"),
        "gus": ("by_label", "link", "nothing", "adopts"),
        "hal": ("by_label", "link", "the order", "adopts"),
    }
    DROPPED = {
        "ida": ("replicate", "auto", "a repeat", None),
        "joe": ("replicate", "link", "nothing", None),
        "kim": ("by_label", "link", "the order", None),
    }
    ORDERS = BILLED | DROPPED

    def enqueue_all(self, *wanted):
        orders = self.ORDERS.items()
        return {
            photo: self.enqueue(kind, form, photo, photo) for photo, (kind, form, has, _) in orders if has in wanted
        }

    def lose_commits(self):
        site = self.site
        shop.faults = dict.fromkeys(self.BILLED, "lost") | dict.fromkeys(self.DROPPED, "dropped")
        shop.is_listing = False
        site.host.kill()
        self.enqueue_all("the order")
        site.cluster.build_standby()
        site.cluster.cut_replication()
        tasks = self.enqueue_all("the order", "a repeat", "nothing")
        site.host.start()
        for task in tasks.values():
            self.settle(task)
        site.cluster.primary.kill()
        site.cluster.promote()
        query = "SELECT FROM payonce.parked HAVING count(*) = %s"
        processes.wait(lambda: site.db.try_rows(query, len(tasks)), "the restored tasks to park")
        self.enqueue_all("a repeat")
        shop.is_listing, shop.page = True, 100
        return tasks

    def test_only_what_the_provider_lacks_is_bought_again(self):
        tasks = self.lose_commits()
        for photo, (*_, search) in self.BILLED.items():
            with self.subTest(photo):
                shown = self.verb("show", tasks[photo])
                listed = self.verb("parked", "--candidates", tasks[photo])
                out = self.buy_if_absent(tasks[photo])
                self.assertIn("is not bought again", out)
                self.assertNotIn("requeue --actor", shown)
                self.assertEqual(bool(adoptions(out)), search == "offers")
                for _ in range(2 if search == "offers" else 0):
                    self.paste(adoptions(listed)[photo])
                self.assert_result(tasks[photo], photo)
        self.assertIn("lists requests late", self.buy_if_absent(tasks["kim"]))
        self.assert_billed(*self.BILLED)

        self.buy_if_absent(tasks["ida"])
        self.assert_result(tasks["ida"], "ida")
        # Without its input, the task can only release its key.
        self.assertIn("is failed now", self.buy_if_absent(tasks["joe"]))
        self.assert_result(self.enqueue("replicate", "link", "joe", "joe"), "joe")
        self.assert_billed(*self.BILLED, "ida", "joe")


class Sheet(Case):
    PHOTOS = "ann", "bob", "eve"

    def setUp(self):
        super().setUp()
        self.home = home.Home()
        self.addCleanup(self.home.close)
        self.home.environment |= {"REPLICATE_API_TOKEN": "made-up-replicate-key"}
        del self.home.environment["OPENAI_API_KEY"]
        self.home.write("shop.conf", providers().split("provider fal")[0])
        rows = "".join(f"{name},{self.prompt},@{name}.png\n" for name in self.PHOTOS)
        self.home.write("photos.csv", "name,prompt,image\n" + rows)
        for name in self.PHOTOS:
            (self.home.dir / f"{name}.png").write_bytes(PNG + f"<{name}>".encode())

    def batch(self, *more, status=0):
        words = "batch replicate photos.csv --model a/b --real-money --settings shop.conf --estimate 0.01 --out out"
        return self.home.verb(*words.split(), "--yes", *more, status=status)

    def assert_finished(self):
        self.assert_billed(*self.PHOTOS)
        for name in self.PHOTOS:
            self.assertEqual((self.home.dir / f"out/{name}.png").read_bytes(), PNG + f"{name}.png".encode())

    def test_no_option_or_standing_decision_buys_a_billed_row(self):
        shop.faults["bob"] = "lost"
        self.home.verb("rebuy", "yes")
        out = self.batch(status=None)
        self.assertNotIn("--retry-parked", out)
        self.assertEqual(adoptions(self.batch("--retry-parked", status=None)), adoptions(out))
        self.home.paste(adoptions(out)["bob"])
        self.home.paste(adoptions(out)["bob"], status=1)
        self.batch()
        self.assert_finished()

    def test_a_standing_decision_buys_a_row_that_never_arrived(self):
        shop.faults["bob"] = "dropped"
        self.home.verb("rebuy", "yes")
        self.batch()
        self.assert_finished()

    def test_retry_parked_buys_a_row_that_never_arrived(self):
        shop.faults["bob"] = "dropped"
        self.assertIn("--retry-parked", self.batch(status=None))
        self.batch("--retry-parked")
        self.assert_finished()


shop = Server(Shop).start()

if __name__ == "__main__":
    unittest.main()
