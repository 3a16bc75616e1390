"""A program for t_advised_commands.py.  It sends each argument as a prompt, and prints the responses.

A prompt may be a request as JSON: {"path": ..., "body": ..., "headers": ..., "key": ...}.
Words in a prompt:

    retries=N   it is sent again after an error, up to N times
    strict      an error ends the program
    bad=TEXT    a response with this text ends the program
"""

import http.client
import json
import os
import re
import sys
import urllib.parse


def send(request):
    url = urllib.parse.urlsplit(os.environ["PAYONCE_RUN_URL"])
    connection = http.client.HTTPConnection(url.netloc, timeout=100)
    key = request.get("key", os.environ["PAYONCE_KEY"])
    try:
        connection.request(
            "POST",
            url.path + request["path"],
            json.dumps(request["body"]),
            {"authorization": f"Bearer {key}", **request.get("headers", {})},
        )
        response = connection.getresponse()
        return response.status, response.read().decode()
    except (OSError, http.client.HTTPException):
        return 0, ""
    finally:
        connection.close()


def main():
    for prompt in sys.argv[1:]:
        request = (
            json.loads(prompt)
            if prompt[0] == "{"
            else {
                "path": "/openai/v1/chat/completions",
                "body": {
                    "model": "gpt-4o-mini",
                    "max_tokens": 1200,
                    "stream": "stream" in prompt,
                    "messages": [{"role": "user", "content": re.sub(r" bad=\S+", "", prompt)}],
                },
            }
        )
        for _ in range(1 + int((re.findall(r"retries=(\d+)", prompt) or [0])[0])):
            status, text = send(request)
            is_good = status == 200 and '"error"' not in text
            print(status, *re.findall(r"gen\d+x", text)[:1], flush=True)
            if is_good or status == 424:
                break
        if ("strict" in prompt and not is_good) or any(bad in text for bad in re.findall(r"bad=(\S+)", prompt)):
            sys.exit(3)


if __name__ == "__main__":
    main()
