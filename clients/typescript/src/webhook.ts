// webhook.ts - verifies an event as Standard Webhooks specifies.
import { InvalidSignatureError } from "./errors.js";
import type { WebhookBody, WebhookEvent, WebhookHeaders } from "./types.js";

const TOLERANCE_S = 300;

/** Returns the event, or throws `InvalidSignatureError`. `body` is the request's raw body, not parsed JSON. */
export async function verifyWebhook(secret: string, headers: WebhookHeaders, body: WebhookBody): Promise<WebhookEvent> {
  const keyBytes = decodeBase64(typeof secret === "string" ? secret.trim().replace(/^whsec_/, "") : "");
  if (keyBytes.length === 0) throw new TypeError("secret must be the webhook's secret: whsec_ and then base64");
  if (typeof body !== "string" && !(body instanceof ArrayBuffer) && !ArrayBuffer.isView(body)) {
    throw new TypeError("body must be the request's raw text or bytes, such as express.raw() gives");
  }

  const timestamp = header(headers, "webhook-timestamp");
  if (!/^\d+$/.test(timestamp) || Math.abs(Date.now() / 1000 - Number(timestamp)) > TOLERANCE_S) {
    throw new InvalidSignatureError("webhook-timestamp is missing, or over five minutes from this machine's clock");
  }

  const content = new Blob([body as BlobPart]);
  const signed = await new Blob([`${header(headers, "webhook-id")}.${timestamp}.`, content]).arrayBuffer();
  const key = await crypto.subtle.importKey("raw", keyBytes, { name: "HMAC", hash: "SHA-256" }, false, ["verify"]);
  for (const signature of header(headers, "webhook-signature").split(" ")) {
    if (!signature.startsWith("v1,")) continue;
    if (await crypto.subtle.verify("HMAC", key, decodeBase64(signature.slice(3)), signed)) {
      return JSON.parse(await content.text());
    }
  }
  throw new InvalidSignatureError("webhook-signature does not match. Check the secret, and pass the body unchanged");
}

function header(headers: WebhookHeaders, name: string): string {
  if (typeof headers.get === "function") return headers.get(name) ?? "";
  const found = Object.entries(headers).find(([other]) => other.toLowerCase() === name);
  return [found?.[1] ?? ""].flat().join(" ");
}

/** Invalid text gives no bytes. */
function decodeBase64(text: string): Uint8Array<ArrayBuffer> {
  try {
    return Uint8Array.from(atob(text), (character) => character.charCodeAt(0));
  } catch {
    return new Uint8Array();
  }
}
