"""Verifies an event as Standard Webhooks specifies."""

import base64
import hmac
import json
import re
import time

from ._errors import InvalidSignatureError
from ._types import WebhookEvent, WebhookHeaders

TOLERANCE_S = 300


def verify_webhook(secret: str, headers: WebhookHeaders, body: bytes | str) -> WebhookEvent:
    """Returns the event, or raises InvalidSignatureError. `body` is the request's raw body, not parsed JSON."""
    encoded = secret.strip().removeprefix("whsec_")
    if not re.fullmatch(r"[A-Za-z0-9+/]{2,}=*", encoded):
        raise ValueError("secret must be the webhook's secret: whsec_ and then base64")
    key = base64.b64decode(encoded + "==")

    found = {name.lower(): value for name, value in headers.items()}
    timestamp = found.get("webhook-timestamp", "")
    if not re.fullmatch(r"[0-9]{1,18}", timestamp) or abs(time.time() - int(timestamp)) > TOLERANCE_S:
        raise InvalidSignatureError("webhook-timestamp is missing, or over five minutes from this machine's clock")

    content = body.encode() if isinstance(body, str) else body
    signed = f"{found.get('webhook-id', '')}.{timestamp}.".encode(errors="replace") + content
    expected = b"v1," + base64.b64encode(hmac.digest(key, signed, "sha256"))
    signatures = found.get("webhook-signature", "").encode(errors="replace").split()
    if not any(hmac.compare_digest(signature, expected) for signature in signatures):
        raise InvalidSignatureError("webhook-signature does not match. Check the secret, and pass the body unchanged")
    event: WebhookEvent = json.loads(content)
    return event
