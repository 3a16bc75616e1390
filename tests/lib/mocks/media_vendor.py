"""A vendor of pictures and speech on loopback, which is also a proxy that connects to nothing.

A request with "lost" is billed and gets a 500.  A model in `ended` is refused for free, and so is
a request with "forbidden", or whose prompt "lacks" something.
"""

import base64
import json

from mocks.server import Handler, Server

PNG = b"\x89PNG\r\n\x1a\n"


class MediaHandler(Handler):
    def do_CONNECT(self):
        self.server.hosts.append(self.path.removesuffix(":443"))
        self.reply(503, {})

    def do_GET(self):
        if self.path.startswith("/tasks?task_ids=clip"):
            task = {"id": self.path.partition("=")[2], "status": "succeeded"}
            task["outputs"] = [{"url": f"{self.server.url}/clip.png"}]
            return self.reply(200, {"code": 0, "data": [task | {"billing": [{"charge_type": "unit", "amount": "5"}]}]})
        if self.path == "/clip.png":
            return self.reply(200, PNG, "image/png")
        if "/requests/" not in self.path:
            return self.reply(200, {})
        if "/stream" in self.path:
            return self.reply(404, {})
        if self.path.endswith("/status"):
            return self.reply(200, {"status": "COMPLETED"})
        if "text" in self.server.bought[int(self.path.rpartition("/")[2])]:
            return self.reply(200, {"text": "spoken"})
        return self.reply(422, {"detail": [{"loc": ["body", "text"], "msg": "Field required"}]})

    def do_POST(self):
        media_vendor, request = self.server, json.loads(self.body())
        media_vendor.paths.append(self.path)
        if request.get("model") in media_vendor.ended:
            return self.reply(404, {"error": {"message": "No such model", "code": "model_not_found"}})
        if missing := request.get("prompt", "").partition("lacks ")[2]:
            return self.reply(404, {"error": {"message": f"The {missing} was not found"}})
        if "forbidden" in str(request):
            return self.reply(
                400,
                {
                    "error": {
                        "message": "Rejected by the safety system",
                        "code": "moderation_blocked",
                        "moderation_details": {"moderation_stage": "input"},
                    }
                },
            )
        media_vendor.bought.append(request)
        if "lost" in str(request):
            return self.reply(500, {})
        if self.path.startswith("/text-to-video/"):
            return self.reply(200, {"code": 0, "data": {"id": f"clip{len(media_vendor.bought)}"}})
        if self.path.startswith("/fal-ai/"):
            url = f"{media_vendor.url}/requests/{len(media_vendor.bought) - 1}"
            return self.reply(
                200,
                {"request_id": str(len(media_vendor.bought) - 1), "status_url": f"{url}/status", "response_url": url},
            )
        picture = base64.b64encode(PNG + json.dumps([len(media_vendor.bought), request]).encode()).decode()
        return self.reply(
            200,
            {
                "data": [{"b64_json": picture}],
                "usage": {"cost_in_usd_ticks": 300000000, "cost": 0.05, "generated_images": 1},
            },
        )


class MediaVendor(Server):
    def __init__(self):
        self.bought, self.paths, self.hosts, self.ended = [], [], [], set()
        self.taken = 0
        super().__init__(MediaHandler)
        self.start()

    def variables(self):
        """Whatever is not redirected to this server goes to it as a proxy."""
        keys = "ARK_API_KEY", "FAL_KEY", "GEMINI_API_KEY", "OPENROUTER_API_KEY", "XAI_API_KEY"
        return {name: f"made-up:{name}" for name in keys} | {
            "OPENAI_BASE_URL": f"{self.url}/v1",
            "HTTPS_PROXY": self.url,
        }

    def redirect(self, *providers, path=""):
        """Lines for --settings."""
        return "".join(
            f"provider {name} {{ base = '{self.url}{path}' key_hosts = {{}} key_check = '/key' }}\n"
            for name in providers
        )

    def take(self):
        """The prompts and models that were bought since the last call."""
        new = self.bought[self.taken :]
        self.taken = len(self.bought)
        return sorted((request.get("prompt", ""), request.get("model", "")) for request in new)
