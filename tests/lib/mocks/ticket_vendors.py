"""Uploads in two steps, as routes of real_name_vendors.

A photo is a name in angle brackets, and a result is billed to "tag-" and that name.  The bucket takes
each ticket once, and only with its signature and without a key.
"""

import json
import re

from mocks.real_name_vendors import ROUTES

BUCKET = "https://files.example"
SIGNATURE = "?X-Amz-Credential=a%2Fb&X-Amz-Signature=00&key=k"
UUID = "00000000-0000-4000-8000-000000000000"
LEONARDO, LUMA, TOGETHER = "cloud.leonardo.ai/api/rest/v1", "agents.lumalabs.ai/v1", "api.together.ai/v1"
unused, photos = set(), {}


def issue(request):
    name = f"up{next(request.server.numbers)}x"
    unused.add(name)
    return name


def store(request):
    name = re.search(rb"up\d+x", request.path.encode() + request.data)[0].decode()
    is_signed = request.command == "POST" or request.path.endswith(SIGNATURE)
    has_key = any(re.search("key|authorization|payonce", header, re.IGNORECASE) for header in request.headers)
    if name not in unused or has_key or not is_signed:
        return request.reply(403, "AccessDenied")
    unused.remove(name)
    photos[name] = re.search(rb"<([\w-]+)>", request.data)[1].decode()
    return request.reply(200 if request.command == "PUT" or b"success_action" in request.data else 204, b"")


def buy(request):
    request.data = ("tag-" + "-".join(photos[name] for name in re.findall(r"up\d+x", request.data.decode()))).encode()
    return request.charge(0.5)


def runway(request, bucket=BUCKET):
    name = issue(request)
    return {"uploadUrl": bucket, "fields": {"key": name, "acl": "private"}, "runwayUri": f"runway://{name}"}


def leonardo(request, url, name, fields):
    made = issue(request)
    return {url: f"{BUCKET}/", name: f"{made}-{UUID}", fields: json.dumps({"key": f"users/{made}.jpg"})}


def canvas(request):
    init, mask = (leonardo(request, f"{x}Url", f"{x}ImageId", f"{x}Fields") for x in ("init", "mask"))
    return {"uploadCanvasInitImage": init | mask}


def luma(request):
    name = issue(request)
    if request.data.startswith(b"--"):
        photos[name] = re.search(rb"<([\w-]+)>", request.data)[1].decode()
        return {"id": name, "upload": None}
    return {"id": name, "upload": {"url": f"{BUCKET}:443/%7Ein/{name}{SIGNATURE}"}}


def together(request):
    name = issue(request)
    request.send(302, {"location": f"{BUCKET}/{name}{SIGNATURE}", "x-together-file-id": name}, b"")


def install():
    ROUTES[:0] = [
        (r"P\w+ files.example/.*", store),
        (r"POST api.dev.runwayml.com/v1/uploads", runway),
        (r"POST api.dev.runwayml.com/v1/image_to_video", lambda r: {"id": buy(r)}),
        (rf"POST {LEONARDO}/init-image", lambda r: {"uploadInitImage": leonardo(r, "url", "id", "fields")}),
        (rf"POST {LEONARDO}/canvas-init-image", canvas),
        (rf"POST {LUMA}/files", luma),
        (rf"POST {TOGETHER}/files", together),
        (r"\S+ \S+/v1/files/(up\d+x)\S*", lambda _, name: {"id": name, "state": "ready"}),
        (r"GET dashscope\S+/uploads", lambda r: {"data": {"upload_host": BUCKET, "upload_dir": issue(r)}}),
        (r"POST \S+/edits", lambda r: {"result": r.server.bill[buy(r)].answer}),
    ]
