"""Every provider file at the gateway, against its vendor's samples.  A new file needs no entry here."""

import concurrent.futures
import dataclasses
import json
import re
import unittest
from collections.abc import Callable
from typing import Any

from harness import processes
from harness import sandbox as v
from harness.testcase import TestCase
from mocks.sample_vendor import SOURCES, Api, Reply, Sample, provider_names, setting
from mocks.server import Request, Scripted

LINK = r'https://[^"]+'
OFFLINE = "key_check = '/check'  find { url = {} }  cost { url = {} }  callback { use = no }"


def route(request: Request) -> Reply:
    """Only workers get a job's status, so the gateway must answer callers by itself."""
    api = APIS[request.path.split("/")[1]]
    if request.headers["X-Worker"]:
        return api.poll(request)
    return api.submit(request) if request.method == "POST" else (404, v.JSON, "{}")


def kind(api: Api) -> str:
    more = OFFLINE
    if setting(api.name, r"\n\t(quote) \{"):
        more += " upload { url = '/upload' }  quote { url = '/quote' }  gateway { free = {} }"
    model = api.first("model").text
    return v.kind(f"k_{api.name}", api.name, f"/{api.name}", more, f'concurrency = 1  model = "{model}"')


def order(api: Api) -> Any:
    """Sends the sample request; a form is sent as JSON."""
    sample = api.first("request submit")
    line, *_, body = sample.meaning.splitlines()
    path = re.sub(api.base, "", line.split()[1])
    return gateway.call(f"/x_k_{api.name}{path}", body if body[0] in "[{" else sample.text)


def moved(sample: Sample, url: str) -> Sample:
    return dataclasses.replace(sample, text=re.sub(LINK, url, sample.text))


def members(value: Any, path: str = "") -> dict[str, Any]:
    """The values in nested objects, by JSON pointer."""
    if not isinstance(value, dict):
        return {path: value}
    return {at: leaf for name, inner in value.items() for at, leaf in members(inner, f"{path}/{name}").items()}


def word(api: Api, text: str | bytes) -> Any:
    """Google omits a status that is false."""
    return members(json.loads(text)).get(setting(api.name, r'\n\tpoll \{.*?\tstatus *= \{"(.*?)"'), False)


def wait_for(task: str, status: str, column: str = "1") -> str:
    query = f"SELECT {column} FROM payonce.generation_task t WHERE id = {task} AND status::text ~ '{status}'"
    return processes.wait(lambda: database.submit(v.sql, query).result(), f"task {task} to be {status}")


class Providers(TestCase):
    def each(self, check: Callable[[Api], None], apis: list[Api], at_once: int = 4) -> None:
        self.assertTrue(apis)
        with concurrent.futures.ThreadPoolExecutor(at_once) as pool:
            for api, outcome in [(api, pool.submit(check, api)) for api in apis]:
                with self.subTest(api.name):
                    outcome.result()

    def test_each_step_has_a_sample(self) -> None:
        def check(api: Api) -> None:
            api.first("life")
            is_copy = setting(api.name, r"\n\t(like) ")
            if setting(api.name, r"\bartifact *= \{[^}]*'(url|base64|files)") and not is_copy:
                api.first("answer", r"done, [1-9]")
            if api.is_async:
                api.first("answer submit", "accepted")
                api.first("answer poll", "pending")
                api.first("answer poll", "done")
                api.first("answer result" if api.has_result_url else "answer poll", "failed")

        self.each(check, list(APIS.values()))

    def test_the_manual_names_the_unserved_files(self) -> None:
        self.each(lambda api: self.assertEqual(order(api).status, 404), [APIS[name] for name in UNSERVED])

    def test_a_synchronous_call_gets_its_result(self) -> None:
        def check(api: Api) -> None:
            api.endings.append(result := moved(api.results()[0], FILE))
            response = order(api)
            self.assertEqual((response.status, response.body.decode()), (result.reply()[0], result.text))
            wait_for(response.headers["x-payonce-task"], "SUCCEEDED")

        self.each(check, [api for api in SERVED if not api.is_async])

    def test_a_signed_link_at_another_host_parks_its_task(self) -> None:
        def with_links(api: Api) -> list[Sample]:
            return [s for s in api.results() if re.search(LINK, s.text) and re.match("done, [1-9]", s.meaning)]

        def check(api: Api) -> None:
            for sample in with_links(api):
                api.endings.append(moved(sample, FOREIGN))
                api.gate.release()
                text = api.first("request submit").text
                task = processes.sql(f"SELECT payonce.enqueue('k_{api.name}', $${text}$$)", v.DATABASE)
                cause = wait_for(task, "UNKNOWN|SUCCEEDED|FAILED", "coalesce(payonce.task_cause(t), 'none')")
                self.assertEqual(cause, "foreign_host", sample.text)

        self.each(check, [api for api in APIS.values() if with_links(api)])
        self.assertEqual(other_host.seen, [])

    def test_calls_that_wait(self) -> None:
        self.each(self.check_waiting, [api for api in SERVED if api.is_async], at_once=32)

    def check_waiting(self, api: Api) -> None:
        """The first call takes the only slot, and the others get task numbers."""
        result, failure = moved(api.results()[0], FILE), api.first("answer poll", "failed")
        endings = [result, failure, moved(api.results()[0], FOREIGN)]
        endings += api.all("answer poll 5", "failed")[:1] + api.all("answer result", "failed")[:1]
        api.endings.extend([result, *endings])
        api.asked.clear()
        api.bought.clear()
        first = order(api).headers["x-payonce-task"]
        processes.wait(lambda: api.asked, "the first poll")
        *tasks, canceled = [self.check_queued(api, order(api)) for _ in range(len(endings) + 1)]
        processes.sql(f"SELECT payonce.cancel({canceled})", v.DATABASE)
        self.check_canceled(api, canceled)
        api.gate.release()
        wait_for(first, "SUCCEEDED")
        self.check_ended(api, api.bought[0], result)
        for task, ending in zip(tasks, endings, strict=True):
            request_id = wait_for(task, "SUBMITTED", "remote_request_id")
            self.check_running(api, task)
            api.gate.release()
            wait_for(task, "UNKNOWN|SUCCEEDED|FAILED")
            self.check_ended(api, task, ending)
            self.check_ended(api, request_id, ending)
        self.assertEqual(len(api.bought), len(endings) + 1)

    def ask(self, api: Api, request_id: str, for_result: bool = False) -> Any:
        """Uses the paths at which the worker has asked about the first job."""
        paths = [path for path in api.asked if api.bought[0] in path]
        return gateway.call("/x_k_" + paths[-1 if for_result else 0][1:].replace(api.bought[0], request_id))

    def check_queued(self, api: Api, response: Any) -> str:
        task = response.headers["x-payonce-task"]
        status, _, text = api.first("answer submit", "accepted").reply(task)
        self.assertEqual(response.status, status)
        ours = members(json.loads(response.body))
        for at, value in members(json.loads(text)).items():
            if task == value:
                self.assertEqual(ours[at], task)
            elif re.match(LINK, str(value)):
                self.assertRegex(ours[at], f"^{gateway.url}/.*{task}")
        queued = word(api, text) or word(api, api.first("answer poll 200", "pending").text)
        self.assertEqual([word(api, response.body), word(api, self.ask(api, task).body)], [queued, queued])
        return task

    def check_running(self, api: Api, task: str) -> None:
        response, sample = self.ask(api, task), api.all("answer poll 200", "pending")[-1]
        self.assertEqual((response.status, word(api, response.body)), (200, word(api, sample.text)))
        self.assertEqual(members(json.loads(sample.text)).keys() - members(json.loads(response.body)).keys(), set())
        if api.has_result_url:
            self.check_ended(api, task, api.first("answer result", "pending"))

    def check_ended(self, api: Api, request_id: str, sample: Sample) -> None:
        response = self.ask(api, request_id, sample.title.startswith("answer result"))
        status, _, text = sample.reply(request_id)
        if status != 200:  # An HTTP error is passed on unchanged.
            text = sample.reply(json.loads(response.body).get("id", ""))[2]
        ours, theirs = members(json.loads(response.body)), members(json.loads(text))
        self.assertEqual((response.status, {at: ours.get(at, "absent") for at in theirs}), (status, theirs))

    def check_canceled(self, api: Api, task: str) -> None:
        response = self.ask(api, task)
        ours = word(api, response.body)
        self.assertEqual(response.status, 200)
        self.assertIn(ours, [word(api, sample.text) for sample in api.all("answer poll 200", "canceled|failed")])
        if ours == word(api, api.first("answer poll", "done").text):
            self.assertIn("canceled", str(json.loads(response.body)["error"]))


if __name__ == "__main__":
    v.start()
    other_host, database = Scripted(lambda _: (404, {}, "")), concurrent.futures.ThreadPoolExecutor(1)
    FILE, FOREIGN = f"{v.VENDOR}/file/1.png", f"{other_host.url}/outputs/1?X-Amz-Signature=00"
    APIS = {name: Api(name, f"{v.VENDOR}/{name}") for name in provider_names()}
    sentence = re.findall(r"The gateway cannot serve (.*?)\.", (SOURCES / "doc/reference/PROVIDERS.md").read_text())[0]
    UNSERVED = re.findall(r"`(\w+)`", sentence)
    SERVED = [api for api in APIS.values() if api.name not in UNSERVED]
    v.server.poll = route
    v.script(route)
    v.configure(*map(kind, APIS.values()))
    gateway = v.Gateway()
    unittest.main(warnings="ignore")
