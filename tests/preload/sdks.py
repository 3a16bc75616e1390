"""Buys one result as its vendor's documentation does, and prints it.  usage: sdks.py CLIENT PROMPT [CONTENT]"""

import base64
import io
import os
import sys


def openai():
    from openai import OpenAI

    return base64.b64decode(OpenAI().images.generate(model="gpt-image-2", prompt=prompt).data[0].b64_json)


def openai_at_deepseek():
    from openai import OpenAI

    client = OpenAI(api_key=os.environ["DEEPSEEK_API_KEY"], base_url="https://api.deepseek.com")
    return client.chat.completions.create(model="deepseek-chat", messages=messages).choices[0].message.content


def google():
    from google import genai

    with genai.Client() as client:
        return client.models.generate_content(model="gemini-2.5-flash", contents=prompt).text


def google_video():
    from google import genai

    with genai.Client() as client:
        operation = client.models.generate_videos(model="veo-3.1-fast-generate-preview", prompt=prompt)
        while not operation.done:
            operation = client.operations.get(operation)
        return client.files.download(file=operation.response.generated_videos[0].video)


def mistral():
    from mistralai import Mistral

    with Mistral(api_key=os.environ["MISTRAL_API_KEY"]) as client:
        return client.chat.complete(model="mistral-small-latest", messages=messages).choices[0].message.content


def replicate_upload():
    import replicate

    return replicate.run(
        "black-forest-labs/flux-schnell", input={"prompt": prompt, "image": io.BytesIO(content.encode())}
    )[0].read()


def replicate_briefly():
    import replicate

    return replicate.run("black-forest-labs/flux-schnell", input={"prompt": prompt}, wait=5)[0].read()


def bfl_region():
    import requests

    key = {"x-key": os.environ["BFL_API_KEY"]}
    job = requests.post("https://api.eu.bfl.ai/v1/flux-pro-1.1", headers=key, json={"prompt": prompt}).json()
    while (state := requests.get(job["polling_url"], headers=key).json())["status"] == "Pending":
        pass
    return requests.get(state["result"]["sample"]).content


def fal_uploads():
    """The four ways in which fal's clients upload: with a token or a signed URL, whole or in parts."""
    import httpx

    client = httpx.Client(timeout=60, event_hooks={"response": [httpx.Response.raise_for_status]})
    key, data = {"Authorization": "Key " + os.environ["FAL_KEY"]}, content.encode() * 5000
    grant = client.post("https://rest.fal.ai/storage/auth/token", headers=key, json={}).json()
    token = {"Authorization": "Bearer " + grant["token"]}
    whole = client.post("https://v3.fal.media/files/upload", headers=token, content=data).json()
    parts = client.post(grant["base_url"] + "/files/upload/multipart", headers=token).json()
    signed, signed_parts = (
        client.post(f"https://rest.fal.ai/storage/upload/{step}", headers=key, json={}).json()
        for step in ("initiate", "initiate-multipart")
    )
    client.put(signed["upload_url"], content=data)
    path, mark, query = signed_parts["upload_url"].partition("?")
    for method, part, body in ("PUT", 2, data), ("PUT", 1, b"head"), ("POST", "complete", os.urandom(8)):
        client.request(
            method, f"{parts['access_url']}/multipart/{parts['uploadId']}/{part}", headers=token, content=body
        )
        client.request(method, f"{path}/{part}{mark}{query}", content=body)
    urls = whole["access_url"], parts["access_url"], signed["file_url"], signed_parts["file_url"]
    results = [
        client.post("https://fal.run/fal-ai/flux/dev", headers=key, json={"prompt": prompt, "image_url": url})
        for url in urls
    ]
    return [client.get(result.json()["images"][0]["url"]).content for result in results]


if __name__ == "__main__":
    name, prompt, content = [*sys.argv[1:], "a local picture"][:3]
    messages = [{"role": "user", "content": prompt}]

    print(globals()[name.replace("-", "_")]())
