"""usage: python uploads.py PHOTO WAY...

Uploads a photo in each of these ways, buys an edit of it, and prints the result.
With TELL, it first sends that text to a chat model, with the upload's name in place of NAME.
With AS_PHP, the text is encoded as by json_encode().
"""

import json
import os
import subprocess
import sys

import httpx
import requests

LEONARDO = "https://cloud.leonardo.ai/api/rest/v1", "LEONARDO_API_KEY"
LUMA = "https://agents.lumalabs.ai/v1", "LUMA_AGENTS_API_KEY"
TOGETHER = "https://api.together.ai/v1", "TOGETHER_API_KEY"
DASHSCOPE = "https://dashscope-intl.aliyuncs.com/api/v1", "DASHSCOPE_API_KEY"
OPENAI = "https://api.openai.com/v1", "OPENAI_API_KEY"
RUNWAY = "https://api.dev.runwayml.com/v1", "RUNWAYML_API_SECRET"


def credentials(vendor):
    return {"Authorization": "Bearer " + os.environ.get(f"OWN_{vendor[1]}", os.environ.get(vendor[1], ""))}


def call(vendor, path, method="POST", **options):
    response = requests.request(method, vendor[0] + path, headers=credentials(vendor), allow_redirects=False, **options)
    assert response.ok, response.text
    return response


def post(url, fields, photo, status=204, **options):
    response = requests.post(url, data=fields, files={"file": photo}, **options)
    assert response.status_code == status, (response, response.text)


def runway(photo):
    """It sends its key to the bucket too, and retries once."""
    try:
        ticket = call(RUNWAY, "/uploads", json={"filename": "a.jpg"}).json()
    except AssertionError:
        ticket = call(RUNWAY, "/uploads", json={"filename": "a.jpg"}).json()
    if os.environ.get("USE_CURL"):
        form = "-F", f"key={ticket['fields']['key']}", "-F", "file=@-"
        subprocess.run(["curl", "-fsS", *form, ticket["uploadUrl"]], input=photo, check=True)
    else:
        post(ticket["uploadUrl"], ticket["fields"], photo, headers=credentials(RUNWAY))
    return RUNWAY, ticket["runwayUri"]


def leonardo(photo):
    ticket = call(LEONARDO, "/init-image", json={"extension": "jpg"}).json()["uploadInitImage"]
    post(ticket["url"], json.loads(ticket["fields"]), photo)
    return LEONARDO, ticket["id"]


def canvas(photo):
    ticket = call(LEONARDO, "/canvas-init-image", json={"initExtension": "jpg"}).json()["uploadCanvasInitImage"]
    post(ticket["initUrl"], json.loads(ticket["initFields"]), photo)
    post(ticket["maskUrl"], json.loads(ticket["maskFields"]), b"<mask>")
    return LEONARDO, [ticket["initImageId"], ticket["maskImageId"]]


def luma(photo):
    ticket = call(LUMA, "/files", json={"mime_type": "image/jpeg"}).json()
    requests.put(ticket["upload"]["url"], photo).raise_for_status()
    call(LUMA, f"/files/{ticket['id']}/complete")
    return LUMA, {"file_id": call(LUMA, f"/files/{ticket['id']}", "GET").json()["id"]}


def inline(photo):
    return LUMA, call(LUMA, "/files", files={"file": photo}).json()["id"]


def together(photo):
    ticket = call(TOGETHER, "/files", data={"file_name": "a.jpg"})
    assert ticket.status_code == 302
    httpx.put(ticket.headers["Location"], content=iter([photo])).raise_for_status()
    return TOGETHER, call(TOGETHER, f"/files/{ticket.headers['X-Together-File-Id']}/preprocess").json()["id"]


def dashscope(photo):
    ticket = call(DASHSCOPE, "/uploads?action=getPolicy&model=m", "GET").json()["data"]
    key = f"{ticket['upload_dir']}/my café.jpg"
    post(ticket["upload_host"], {"key": key, "success_action_status": "200"}, photo, 200)
    return DASHSCOPE, f"oss://{key}"


if __name__ == "__main__":
    for way in sys.argv[2:]:
        seller, name = globals()[way](f"<{sys.argv[1]}-{way}>".encode())
        if text := os.environ.get("TELL"):
            text = text.replace("NAME", name)
            if os.environ.get("AS_PHP"):
                text = json.dumps(text).replace("/", r"\/")
            message = {"role": "user", "content": text}
            call(OPENAI, "/chat/completions", json={"model": "gpt-4o-mini", "max_tokens": 9, "messages": [message]})
        print(call(seller, "/edits", json={"image": name}).json()["result"])
